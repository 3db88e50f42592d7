//! Opens a data folder: the lock, the catalog, the shards, the end of the log. It can be
//! interrupted at any point and repeated. The log is replayed afterwards
//! (`store/maintenance/replay.rs`), while new records are accepted.

use std::collections::{HashMap, HashSet};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::Arc;

use futures::StreamExt as _;
use futures::executor::block_on;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};

use super::dedup::DedupWindow;
use super::maintenance::{DiskReserve, ObsoleteFile, Replay, RetentionGuard};
use crate::catalog::{
    Catalog, CatalogError, Checkpoint, CopyError, JOURNAL_SUFFIX, SqliteCatalog, Tombstone,
};
use crate::clock::Clock;
use crate::compaction::{FlushError, LocalClaim, Rewrite, ShardName, ShardWriter};
use crate::disk::{Disk, FolderLock, LocalDisk, LockError, is_bad_medium, is_own_folder};
use crate::id_index::{IdIndexError, MeteredIdIndex};
use crate::layout::{BACKUP_SOURCE_FILE, CATALOG_FILE, POSTPONED_DIR, SYSTEM_DIR, WAL_DIR};
use crate::local_object_store::{
    DurableLocalStore, TEMPORARY_SUFFIX, is_disk_full, spell_as_known,
};
use crate::memtable::{DataGap, ShardList, StoreState};
use crate::metadata::{FolderMetadata, MemoryMetadata, MetadataStore};
use crate::metrics::Metrics;
use crate::model::{RecordId, Tenant};
use crate::ownership::{Identity, UnfinishedCopy, shard_name};
use crate::read::snapshot::Summarizer;
use crate::settings::{Durability, StoreSettings};
use crate::shard::{LineColumns, ShardMeta};
use crate::store::local::OneMachine;
use crate::store::mode::Mode;
use crate::store::temporary::NoLog;
use crate::wal::{
    PostponedFolder, PostponedFrame, RecoveredLog, RecoveryReport, ReplayReader, SegmentedWal,
    SeqNo, SharedDecoder, Wal, WalConfig, WalError,
};

/// Why a data folder could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process uses it.
    #[error(
        "data folder {folder} is in use by process {holder}: stop that process, or give this one \
         another folder with --data"
    )]
    Locked {
        /// The folder.
        folder: PathBuf,
        /// The id of that process, and its machine.
        holder: String,
    },
    /// The file system has no locks, so another process could use the folder at the same time.
    #[error(
        "the file system of {path} cannot lock files ({error}), which keeps two processes from \
         writing to one folder: on NFS start the lock service (rpc.statd) or mount with nfsvers=4, \
         or give a folder on a local disk with --data"
    )]
    NoLocks {
        /// The lock file.
        path: PathBuf,
        /// The error of the operating system.
        error: std::io::Error,
    },
    /// It has no files of needle.
    #[error("{0} is no data folder: give the data folder of `needle serve` with --data")]
    NoFolder(PathBuf),
    /// The operating system returned an error.
    #[error("cannot {action} {path}: {error}{}", remedy(.error))]
    Unusable {
        /// The operation that failed.
        action: &'static str,
        /// The path.
        path: PathBuf,
        /// The error of the operating system.
        error: std::io::Error,
    },
    /// Settings contradict each other.
    #[error("{0}")]
    Settings(String),
    /// The catalog cannot be used.
    #[error("{0}")]
    Catalog(String),
    /// The log cannot be used.
    #[error("{0}")]
    Log(String),
    /// The shards cannot be listed or written.
    #[error("{0}")]
    Shards(String),
    /// This process cannot be a node of the cluster.
    #[error("{0}")]
    Cluster(String),
    /// The catalog or the object store of a cluster is away. The same settings can work later.
    #[error("{0}")]
    Unavailable(String),
}

impl OpenError {
    /// Why this process cannot join a cluster after an error of its catalog.
    pub(crate) fn of_joining(error: CatalogError) -> OpenError {
        match error.into() {
            OpenError::Catalog(reason) => OpenError::Cluster(reason),
            error => error,
        }
    }
}

/// What the operator can do about an error of the operating system.
fn remedy(error: &std::io::Error) -> &'static str {
    match error.kind() {
        _ if is_bad_medium(error) => {
            "; check the kernel log for disk errors, and copy the folder to an intact disk"
        }
        std::io::ErrorKind::PermissionDenied => {
            "; give this user write permission there, or give another folder with --data"
        }
        std::io::ErrorKind::NotADirectory | std::io::ErrorKind::AlreadyExists => {
            "; give a folder with --data, or a path where one can be created"
        }
        std::io::ErrorKind::ReadOnlyFilesystem => {
            "; mount it writable, or give another folder with --data"
        }
        std::io::ErrorKind::StorageFull => {
            "; free some space, or give a folder on another disk with --data"
        }
        _ => "",
    }
}

impl From<CopyError> for OpenError {
    fn from(CopyError { action, path, error }: CopyError) -> Self {
        OpenError::Unusable { action, path, error }
    }
}

impl From<CatalogError> for OpenError {
    fn from(error: CatalogError) -> Self {
        match error {
            CatalogError::Postgres { is_temporary: true, .. } => {
                OpenError::Unavailable(error.to_string())
            }
            _ => OpenError::Catalog(error.to_string()),
        }
    }
}

impl From<WalError> for OpenError {
    fn from(error: WalError) -> Self {
        OpenError::Log(format!("cannot {error}"))
    }
}

impl From<IdIndexError> for OpenError {
    fn from(error: IdIndexError) -> Self {
        OpenError::Shards(error.to_string())
    }
}

impl From<object_store::Error> for OpenError {
    fn from(error: object_store::Error) -> Self {
        OpenError::Shards(error.to_string())
    }
}

impl From<FlushError> for OpenError {
    fn from(error: FlushError) -> Self {
        OpenError::Shards(error.to_string())
    }
}

/// An opened data folder.
pub(crate) struct OpenedStore {
    pub(crate) lock: FolderLock,
    pub(crate) shard_writer: ShardWriter,
    pub(crate) state: StoreState,
    pub(crate) mode: Arc<dyn Mode>,
    pub(crate) window: Arc<DedupWindow>,
    /// Files of replaced shards.
    pub(crate) garbage: Vec<ObsoleteFile>,
    pub(crate) retention: RetentionGuard,
    /// The records that are in the log and in no shard. A node of a cluster has no log.
    pub(crate) replay: Option<Replay>,
    pub(crate) reserve: DiskReserve,
}

/// Opens the folder and verifies the log, so that new records can be appended.
pub(crate) fn recover(
    settings: &StoreSettings,
    decode: &SharedDecoder,
    disk: &Arc<dyn Disk>,
    clock: Arc<dyn Clock>,
    summarizer: Option<Summarizer>,
    metrics: &Metrics,
) -> Result<OpenedStore, OpenError> {
    let own = settings.data.join(SYSTEM_DIR);
    let lock = create_and_lock(settings, disk.as_ref())?;
    sync_leftovers(settings, disk.as_ref(), &own)?;
    let mut reserve = DiskReserve::open(disk.clone(), &own, settings.disk_reserve_bytes);
    let objects = DurableLocalStore::new(disk.clone(), settings.data.clone());
    let objects: Arc<dyn ObjectStore> = Arc::new(objects.with_loan(reserve.loan()));
    refuse_unfinished_copy(&objects, &settings.data.display())?;
    refuse_lost_catalog(disk.as_ref(), objects.as_ref(), &own.join(CATALOG_FILE))?;
    reserve.make_room_to_open();
    end_backup(disk.as_ref(), &own)?;
    let catalog = Arc::new(SqliteCatalog::open(&catalog_path(settings))?);
    let position = catalog.checkpoint()?;
    let id_index = Arc::new(MeteredIdIndex::open(objects.clone(), metrics.clone())?);
    // A restored catalog may be older than the id index. A flush id that is in either is never used
    // again.
    let after_index = id_index.covered().last().map_or(0, |last| last.saturating_add(1));
    let next_flush_id = position.next_flush_id.max(after_index);
    let shard_writer = ShardWriter {
        objects,
        catalog: catalog.clone(),
        clock,
        dedup_window_ms: settings.dedup_window_ms,
        line_columns: LineColumns::new(settings.original_line_column),
        merge_bytes_max: settings.merge_bytes_max as u64,
        local_claim: Arc::new(LocalClaim::new(next_flush_id)),
        id_index,
        summarizer,
        parser: decode.message_parser(),
    };

    let shards = catalog.shards()?;
    let replaced = replaced_shards(&catalog, &shard_writer, settings)?;
    let mut state = state_of(shards, position, shard_writer.catalog.tombstones()?);
    read_postponed(disk.as_ref(), &own, &mut state)?;
    let log = open_log(settings, disk, &own, &catalog, position, &mut state)?;
    let frames = log.replayable();
    let CrashLeftovers { unlisted, waiting } =
        remove_leftovers(&shard_writer, &state.shards, &replaced, frames, &state.postponed)?;
    state.unreadable.extend(unreadable(&unlisted, &log.report)?);
    note(&log.report, metrics);
    begin_epoch(&shard_writer.objects, state.next_record, &log.report)?;
    let is_empty = state.shards.is_empty() && log.first.is_none();
    let documents = documents(settings);
    let retention =
        RetentionGuard::open(shard_writer.catalog.as_ref(), documents, settings, is_empty, true)?;
    let since = shard_writer.clock.monotonic();
    let garbage = replaced.into_iter().map(|path| ObsoleteFile::left(path, since)).collect();
    let replay = Replay::new(
        log.unreplayed,
        decode.clone(),
        waiting,
        &own,
        disk.clone(),
        &state.postponed,
        settings.memory_limit_bytes.unwrap_or(u64::MAX),
    );
    state.replay = replay.progress(log.first.map_or(state.next_record, |(_, record)| record));
    let wal: Box<dyn Wal> = if settings.is_temporary { Box::new(NoLog) } else { Box::new(log.wal) };
    Ok(OpenedStore {
        lock,
        garbage,
        retention,
        state,
        mode: Arc::new(OneMachine::new(wal, log.report.last)),
        window: log.window,
        shard_writer,
        replay: Some(replay),
        reserve,
    })
}

/// A temporary store keeps its catalog in memory (<https://www.sqlite.org/inmemorydb.html>).
fn catalog_path(settings: &StoreSettings) -> PathBuf {
    match settings.is_temporary {
        true => PathBuf::from(":memory:"),
        false => settings.data.join(SYSTEM_DIR).join(CATALOG_FILE),
    }
}

/// The documents of a data folder.
pub(super) fn documents(settings: &StoreSettings) -> Arc<dyn MetadataStore> {
    match settings.is_temporary {
        true => Arc::new(MemoryMetadata::default()),
        false => Arc::new(FolderMetadata::of(&settings.data)),
    }
}

/// The files of replaced shards that still exist. Without a grace period they are deleted now.
fn replaced_shards(
    catalog: &SqliteCatalog,
    shard_writer: &ShardWriter,
    settings: &StoreSettings,
) -> Result<Vec<String>, OpenError> {
    let replaced = catalog.replaced()?;
    if settings.delete_grace_ms > 0 {
        return Ok(replaced);
    }
    shard_writer.collect(&replaced.iter().map(String::as_str).collect::<Vec<_>>())?;
    Ok(Vec::new())
}

/// Creates the data folder if there is none, and locks it.
pub(crate) fn create_and_lock(
    settings: &StoreSettings,
    disk: &dyn Disk,
) -> Result<FolderLock, OpenError> {
    let own = settings.data.join(SYSTEM_DIR);
    disk.create_folder(&own).map_err(|error| OpenError::Unusable {
        action: "create data folder",
        path: settings.data.clone(),
        error,
    })?;
    lock(&settings.data, &own)
}

/// Syncs what a killed process left in the data folder.
fn sync_leftovers(
    settings: &StoreSettings,
    disk: &dyn Disk,
    own: &std::path::Path,
) -> Result<(), OpenError> {
    if settings.durability == Durability::Disk && !settings.is_temporary {
        sync_folders(disk, &settings.data)?;
        [CATALOG_FILE.to_owned(), format!("{CATALOG_FILE}{JOURNAL_SUFFIX}")]
            .into_iter()
            .try_for_each(|name| sync_file(own.join(name)))?;
    }
    Ok(())
}

/// Makes the directory entries of a data folder durable. If a killed process created or renamed
/// files and could not sync the folder, the entries may be only in the kernel's memory. Everything
/// that is accepted or deleted from here on relies on them.
fn sync_folders(disk: &dyn Disk, folder: &std::path::Path) -> Result<(), OpenError> {
    let unusable =
        |action| move |error| OpenError::Unusable { action, path: folder.to_owned(), error };
    let entries = disk.list(folder).map_err(unusable("list"))?;
    for entry in entries.into_iter().filter(|entry| entry.is_folder && is_own_folder(&entry.name)) {
        sync_folders(disk, &folder.join(entry.name))?;
    }
    disk.sync_folder(folder).map_err(unusable("sync"))
}

/// Syncs a file of the catalog, if it exists. SQLite treats transactions as committed that a killed
/// process wrote and could not sync.
fn sync_file(path: PathBuf) -> Result<(), OpenError> {
    match LocalDisk.open_read(&path).and_then(|file| file.sync_data()) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(OpenError::Unusable { action: "sync", path, error })
        }
        _ => Ok(()),
    }
}

/// The log after opening.
struct OpenedLog {
    wal: SegmentedWal,
    report: RecoveryReport,
    unreplayed: ReplayReader,
    window: Arc<DedupWindow>,
    /// The first frame to replay, and its first record.
    first: Option<(SeqNo, RecordId)>,
}

impl OpenedLog {
    /// The frames that will be replayed, if none between them is missing. Then unpublished shards
    /// of these frames are redundant.
    fn replayable(&self) -> Option<RangeInclusive<SeqNo>> {
        self.first
            .filter(|_| self.report.lost_frames == 0)
            .map(|(first, _)| first..=self.report.last)
    }
}

/// Adds the frames that an earlier start postponed. Their record ids stay reserved.
fn read_postponed(
    disk: &dyn Disk,
    own: &std::path::Path,
    state: &mut StoreState,
) -> Result<(), OpenError> {
    let path = own.join(POSTPONED_DIR);
    let PostponedFolder { frames, damaged } = PostponedFolder::read(disk, &path)
        .map_err(|error| OpenError::Unusable { action: "read", path, error })?;
    let next_record = frames.iter().map(|frame| frame.header.record_next()).max();
    state.next_record = state.next_record.max(next_record.unwrap_or_default());
    state.unreadable.extend(damaged.iter().map(|path| DataGap::damaged_frame(path)));
    state.postponed = frames;
    Ok(())
}

/// Opens and verifies the log: finds its end, the assigned ids, and the requests in it.
fn open_log(
    settings: &StoreSettings,
    disk: &Arc<dyn Disk>,
    own: &std::path::Path,
    catalog: &SqliteCatalog,
    position: Checkpoint,
    state: &mut StoreState,
) -> Result<OpenedLog, OpenError> {
    let window = Arc::new(DedupWindow::default());
    catalog
        .recent_requests()?
        .into_iter()
        .chain(state.postponed.iter().filter_map(|postponed| postponed.header.seen()))
        .for_each(|request| window.remember(request, SeqNo(0)));
    let place = WalConfig {
        disk: disk.clone(),
        folder: own.join(WAL_DIR),
        segment_bytes: settings.wal_segment_bytes,
        durability: settings.durability,
    };
    let mut first = None;
    let recovered = SegmentedWal::recover(place, position.flushed, &mut |frame| {
        frame.seen().into_iter().for_each(|request| window.remember(request, frame.sequence));
        if frame.sequence > position.flushed {
            first.get_or_insert((frame.sequence, frame.record_first));
            state.next_record = state.next_record.max(frame.record_next());
        }
    });
    let RecoveredLog { wal, report, unreplayed } = recovered?;
    state.opened_at = state.next_record;
    Ok(OpenedLog { wal, report, unreplayed, window, first })
}

fn note(report: &RecoveryReport, metrics: &Metrics) {
    metrics.wal_torn_tails.inc_by(u64::from(report.torn_tail));
    metrics.wal_lost_frames.inc_by(report.lost_frames);
    if report.lost_frames > 0 {
        tracing::error!(
            frames = report.lost_frames,
            quarantined = ?report.quarantined,
            "part of the log is damaged and cannot be replayed"
        );
    }
}

/// The state from the catalog. A tombstone applies to records below an id, so no later record may
/// get a lower one, even if the end of the log was lost.
fn state_of(
    shards: Vec<ShardMeta>,
    position: Checkpoint,
    tombstones: Vec<Tombstone>,
) -> StoreState {
    let before = tombstones.iter().map(|tombstone| tombstone.before).max().unwrap_or_default();
    let mut state = StoreState::default();
    state.next_record = position.next_record.max(before);
    state.set_shards(&Vec::from_iter(shards.into_iter().map(Arc::new)));
    state.add_tombstones(tombstones);
    state
}

/// Refuses a place that a copy has not filled yet. It would look whole, and lack records.
pub(crate) fn refuse_unfinished_copy(
    objects: &dyn ObjectStore,
    place: &dyn std::fmt::Display,
) -> Result<(), OpenError> {
    let copy = block_on(UnfinishedCopy::read(objects))?;
    copy.map_or(Ok(()), |copy| Err(OpenError::Settings(copy.refusal(place))))
}

/// Refuses to create a new catalog where there are shards. Otherwise frame numbers and record ids
/// would be assigned twice, and new shards would overwrite old ones.
fn refuse_lost_catalog(
    disk: &dyn Disk,
    objects: &dyn ObjectStore,
    path: &std::path::Path,
) -> Result<(), OpenError> {
    match disk.open_read(path).and_then(|file| file.is_empty()) {
        Ok(false) => return Ok(()),
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            return Err(OpenError::Unusable { action: "read", path: path.to_owned(), error });
        }
        _ => {}
    }
    let mut listed = objects.list(None);
    while let Some(object) = block_on(listed.next()) {
        let object = object.map_err(|error| OpenError::Shards(error.to_string()))?;
        if shard_name(object.location.as_ref()).is_some() {
            return Err(OpenError::Catalog(format!(
                "catalog {} is missing or empty, and there are shards ({}): restore it from a \
                 backup, or run `needle repair`, which rebuilds it from them",
                path.display(),
                object.location
            )));
        }
    }
    Ok(())
}

pub(crate) fn lock(data: &std::path::Path, own: &std::path::Path) -> Result<FolderLock, OpenError> {
    let path = own.join("lock");
    FolderLock::take(&path).map_err(|error| not_locked(data, path, error))
}

/// Locks a folder against processes that write, without changing it.
pub(crate) fn lock_for_reading(data: &std::path::Path) -> Result<Option<FolderLock>, OpenError> {
    let path = data.join(SYSTEM_DIR).join("lock");
    FolderLock::take_for_reading(&path).map_err(|error| not_locked(data, path, error))
}

fn not_locked(data: &std::path::Path, path: PathBuf, error: LockError) -> OpenError {
    match error {
        LockError::Held(holder) => OpenError::Locked { folder: data.to_owned(), holder },
        LockError::Unsupported(error) => OpenError::NoLocks { path, error },
        LockError::Io(error) => OpenError::Unusable { action: "lock", path, error },
    }
}

/// Makes a backup an ordinary data folder: an update would delete the records that a server adds.
fn end_backup(disk: &dyn Disk, own: &std::path::Path) -> Result<(), OpenError> {
    let path = own.join(BACKUP_SOURCE_FILE);
    let removed = crate::disk::exists(disk, &path)
        .and_then(|exists| if exists { disk.remove(&path) } else { Ok(()) });
    removed.map_err(|error| OpenError::Unusable { action: "delete", path, error })
}

/// Gives the records of this start an epoch of their own. The file is replaced in one step.
fn begin_epoch(
    objects: &dyn ObjectStore,
    next_record: RecordId,
    log: &RecoveryReport,
) -> Result<(), OpenError> {
    let mut identity = Identity::read(objects)?;
    identity.begin_epoch(next_record);
    // A backup may have the only copy of the records in damaged frames.
    if log.lost_frames > 0 {
        identity.note_loss();
    }

    match block_on(objects.put(&Identity::path().into(), identity.to_bytes().into())) {
        // Only a server that starts can free space. Its records continue the last epoch.
        Err(error) if is_disk_full(&error) => {
            tracing::warn!(%error, "the identity of the data folder does not record this start");
            Ok(())
        }
        written => Ok(written.map(drop)?),
    }
}

/// Shards that are not in the catalog.
struct CrashLeftovers {
    /// They stay, and are reported.
    unlisted: Vec<(Path, ShardName)>,
    /// They become redundant once the log is replayed, if every frame can be decoded.
    waiting: Vec<(Path, SeqNo)>,
}

/// Removes the leftovers of a crash: unfinished files, and shards that were never published. Only
/// files whose records certainly exist elsewhere are removed; any other unknown shard stays, and is
/// reported. So a lost or an old catalog makes records unsearchable, and deletes none.
fn remove_leftovers(
    shard_writer: &ShardWriter,
    known: &ShardList,
    garbage: &[String],
    replayed: Option<RangeInclusive<SeqNo>>,
    postponed: &[PostponedFrame],
) -> Result<CrashLeftovers, OpenError> {
    let mut leftovers = CrashLeftovers { unlisted: Vec::new(), waiting: Vec::new() };
    let listed: Vec<_> = block_on(shard_writer.objects.list(None).collect());
    let failed = |error: object_store::Error| OpenError::Shards(error.to_string());
    let mut listed: Vec<ObjectMeta> =
        listed.into_iter().collect::<Result<_, _>>().map_err(failed)?;
    spell_as_known(
        &mut listed,
        known.iter().map(|shard| shard.path.as_str()).chain(garbage.iter().map(String::as_str)),
    );
    let listed: Vec<Path> = listed.into_iter().map(|object| object.location).collect();
    let present: HashSet<&str> = listed.iter().map(Path::as_ref).collect();
    let known: HashMap<&str, &ShardMeta> =
        known.iter().map(|shard| (shard.path.as_str(), shard.as_ref())).collect();
    let is_known = |location: &Path| {
        known.contains_key(location.as_ref())
            || garbage.iter().any(|path| path == location.as_ref())
    };
    for location in listed.iter().filter(|location| !is_known(location)) {
        let unfinished = location.as_ref().strip_suffix(TEMPORARY_SUFFIX);
        let Some(name) = shard_name(unfinished.unwrap_or(location.as_ref())) else { continue };
        // If it begins in shards and ends in the log, a replay wrote it that other flushes have
        // overtaken: a published flush ends where the next begins.
        let in_log = |frames: &RangeInclusive<SeqNo>| frames.contains(&name.last);
        if unfinished.is_none() && name.rewrite.is_none() && replayed.as_ref().is_some_and(in_log) {
            leftovers.waiting.push((location.clone(), name.last));
            continue;
        }
        let twice = match name.rewrite {
            // The shard of a postponed frame, which is still in its file.
            None => {
                let is_copied = |frame: &PostponedFrame| frame.header.sequence == name.first;
                name.first == name.last && postponed.iter().any(is_copied)
            }
            Some(Rewrite { rows, .. }) => {
                let sources = known.values().filter(|shard| {
                    present.contains(shard.path.as_str()) && is_source(shard, &name, location)
                });
                sources.map(|shard| shard.rows).sum::<u64>() >= rows
            }
        };
        if unfinished.is_some() || twice {
            block_on(shard_writer.objects.delete(location)).map_err(failed)?;
        } else {
            tracing::warn!(shard = %location, "this shard is not in the catalog; it is kept and \
                                               not searched");
            leftovers.unlisted.push((location.clone(), name));
        }
    }
    Ok(leftovers)
}

/// Data that exists and cannot be read, which every response reports. It is an error if shards are
/// newer than everything in the catalog and the log: then the catalog is an old one, and would
/// assign frame numbers and record ids twice.
fn unreadable(
    unlisted: &[(Path, ShardName)],
    report: &RecoveryReport,
) -> Result<Vec<DataGap>, OpenError> {
    if let Some((location, _)) = unlisted.iter().find(|(_, name)| name.last > report.last) {
        return Err(OpenError::Catalog(format!(
            "the catalog is older than the shards ({location} came later): restore a newer one, \
             or run `needle repair`, which rebuilds it from them"
        )));
    }
    let mut unreadable: Vec<DataGap> =
        unlisted.iter().map(|(location, _)| DataGap::unlisted(location)).collect();
    if report.lost_frames > 0 {
        let quarantined = report
            .quarantined
            .iter()
            .map(|path| format!(", quarantined as {}", path.display()))
            .collect::<String>();
        let reason =
            format!("{} frames of the log are damaged or missing{quarantined}", report.lost_frames);
        unreadable.push(DataGap { tenant: None, reason });
    }
    Ok(unreadable)
}

/// Whether a shard may be a source of the merge with that name at `location`.
fn is_source(shard: &ShardMeta, merge: &ShardName, location: &Path) -> bool {
    let mut folders = location.parts();
    let is_of_tenant = folders
        .next()
        .and_then(|folder| Tenant::of_folder(folder.as_ref()))
        .is_some_and(|tenant| tenant == shard.tenant);
    let same_place = is_of_tenant
        && folders.next().is_some_and(|signal| signal.as_ref() == shard.signal.as_str());
    let within = ShardName::parse(&shard.id)
        .is_some_and(|name| name.first >= merge.first && name.last <= merge.last);
    same_place && within
}
