//! Rebuilds the catalog from the shards, whose footers have all its data. Damaged and duplicate
//! files are moved to quarantine, never deleted. A repair can be interrupted at any point and
//! repeated; an intact folder is not changed.

mod cluster;
mod examine;
mod log;
mod loss;
mod plan;
mod saved_rows;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use object_store::{ObjectMeta, ObjectStore};

use crate::catalog::{
    CatalogCopy, Checkpoint, FlushCommit, JOURNAL_SUFFIX, RecoveredCatalog, TombstoneRow,
    write_catalog,
};
use crate::check::list;
use crate::compaction::ShardName;
use crate::disk::{Disk, FolderLock, LocalDisk, exists, with_suffix};
use crate::id_index::{VerifiedRuns, run_file};
use crate::layout::{
    CATALOG_FILE, COPIES_FOLDER, DAMAGED_FOLDER, ID_INDEX_DIR, POSTPONED_DIR, SYSTEM_DIR, WAL_DIR,
};
use crate::local_object_store::{DurableLocalStore, spell_as_known};
use crate::metadata::DocumentKey;
use crate::model::{RecordId, UnixNanos};
use crate::ownership::{NestedPlaces, shard_file_name, shard_name, system_name};
use crate::read::snapshot::Summarizer;
use crate::shard::{FlushIdSet, ShardMeta};
use crate::store::open::{self, OpenError};
use crate::wal::{AcceptedRequest, PostponedFolder, SeqNo};
use examine::Examiner;
use log::{LoggedFrames, flushed_before};
use plan::{IntactShard, QuarantinedShard, without_copies};

pub use cluster::{RepairOptions, repair_cluster};

/// The result of a repair.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct RepairReport {
    /// Whether this was a dry run, which changes nothing.
    pub dry_run: bool,
    /// Each step, in order; empty when there was nothing to repair.
    pub steps: Vec<String>,
    /// Data that could not be restored.
    pub losses: Vec<String>,
    /// The number of shards in the catalog.
    pub shards: usize,
    /// Records in them.
    pub rows: u64,
}

/// Repairs a data folder that no process has open. With `dry_run` it only reports the steps. With
/// a summarizer, a shard whose rollups do not match its records counts as damaged.
pub fn repair(
    folder: &Path,
    dry_run: bool,
    summarizer: Option<Summarizer>,
) -> Result<RepairReport, OpenError> {
    let disk: Arc<dyn Disk> = Arc::new(LocalDisk);
    let objects: Arc<dyn ObjectStore> =
        Arc::new(DurableLocalStore::new(disk.clone(), folder.to_owned()));
    let mut listed = list(folder, &objects)?;
    let _lock = lock(folder, disk.as_ref(), dry_run)?;
    let mut repair = Repair {
        own: folder.join(SYSTEM_DIR),
        folder,
        disk: disk.as_ref(),
        objects,
        summarizer,
        report: RepairReport { dry_run, ..RepairReport::default() },
    };
    repair.run(&mut listed)?;
    Ok(repair.report)
}

fn lock(folder: &Path, disk: &dyn Disk, dry_run: bool) -> Result<Option<FolderLock>, OpenError> {
    if dry_run {
        return open::lock_for_reading(folder);
    }
    let own = folder.join(SYSTEM_DIR);
    disk.create_folder(&own).map_err(|error| OpenError::Unusable {
        action: "create",
        path: own.clone(),
        error,
    })?;
    open::lock(folder, &own).map(Some)
}

struct Repair<'a> {
    folder: &'a Path,
    own: PathBuf,
    disk: &'a dyn Disk,
    objects: Arc<dyn ObjectStore>,
    summarizer: Option<Summarizer>,
    report: RepairReport,
}

/// The content of the new catalog, and the files to quarantine.
struct RepairPlan {
    publication: FlushCommit,
    tombstones: Vec<TombstoneRow>,
    quarantined: Vec<QuarantinedShard>,
    /// Shards whose records a replay of the log restores.
    left_to_log: Vec<IntactShard>,
    /// Files that are named like shards, and are not where needle writes them.
    ignored: Vec<String>,
}

impl Repair<'_> {
    fn run(&mut self, listed: &mut [ObjectMeta]) -> Result<(), OpenError> {
        if !self.report.dry_run {
            self.finish_swap()?;
        }
        let old = self.salvage()?;
        spell_as_known(listed, old.shards.iter().map(|shard| shard.path.as_str()));
        let log_folder = self.own.join(WAL_DIR);
        let log =
            LoggedFrames::read(self.disk, &log_folder).map_err(unusable("read", &log_folder))?;
        let id_index =
            VerifiedRuns::read(self.objects.clone(), object_store::path::Path::from(ID_INDEX_DIR))
                .ok();
        let plan = self.plan(listed, &old, &log, id_index.as_ref())?;
        self.report.shards = plan.publication.shards.len();
        self.report.rows = plan.publication.shards.iter().map(|shard| shard.rows).sum();
        if !self.report.dry_run && loss::is_possible(&plan, listed, &old, &log) {
            loss::note(self.objects.as_ref())?;
        }
        if !old.is_sound || !is_equal_to(&old, &plan.publication) {
            self.replace_catalog(&old, &plan, &log)?;
        }
        for quarantined in &plan.quarantined {
            self.move_away(quarantined)?;
        }
        self.report_ignored(&plan.ignored);
        if !self.report.steps.is_empty() || id_index.is_none_or(|runs| !runs.complaints.is_empty())
        {
            self.delete_id_index(listed)?;
        }
        self.retry_postponed()
    }

    /// Tells how to get the records of ignored shards: if a rebuilt catalog lacks them, or if a
    /// server would report them as missing.
    fn report_ignored(&mut self, ignored: &[String]) {
        let is_intact = self.report.steps.is_empty();
        let mut folders: BTreeMap<&str, usize> = BTreeMap::new();
        for path in ignored.iter().filter(|path| !is_intact || shard_name(path).is_some()) {
            *folders.entry(path.rsplit_once('/').map_or(".", |(folder, _)| folder)).or_default() +=
                1;
        }
        self.report.losses.extend(folders.into_iter().map(|(folder, shards)| {
            format!(
                "{shards} shards in {folder} are ignored, because they are not in the folder of \
                 their tenant, signal and day: if their records belong here, move them to \
                 TENANT/SIGNAL/DAY and repair again; otherwise move them out of the data folder"
            )
        }));
    }

    /// Lets the next start replay the frames that an earlier one postponed.
    fn retry_postponed(&mut self) -> Result<(), OpenError> {
        let folder = self.own.join(POSTPONED_DIR);
        let found = PostponedFolder::read(self.disk, &folder).map_err(unusable("read", &folder))?;
        for mut postponed in found.frames {
            if postponed.is_retry_requested() {
                continue;
            }
            let frame = postponed.header.sequence.0;
            self.report.steps.push(format!(
                "scheduled frame {frame} of the log, which was postponed for lack of memory: the \
                 next start replays it"
            ));
            if !self.report.dry_run {
                let path = postponed.path.clone();
                postponed.request_retry(self.disk).map_err(unusable("rename", &path))?;
            }
        }
        Ok(())
    }

    /// The readable rows of the catalog, or if there is none, of the last one that a repair
    /// quarantined. A catalog that cannot be read at the moment is an error, because it may be
    /// intact, and lists the deletions.
    fn salvage(&self) -> Result<RecoveredCatalog, OpenError> {
        let mut candidates = vec![self.own.join(CATALOG_FILE)];
        candidates
            .extend(self.old_catalogs()?.into_iter().rev().map(|number| self.old_catalog(number)));
        for (n, path) in candidates.iter().enumerate() {
            if let Some(copy) = CatalogCopy::of(self.disk, path)? {
                let salvage = copy.recover()?;
                return Ok(RecoveredCatalog { is_sound: salvage.is_sound && n == 0, ..salvage });
            }
        }
        Ok(RecoveredCatalog::default())
    }

    fn plan(
        &mut self,
        listed: &[ObjectMeta],
        old: &RecoveredCatalog,
        log: &LoggedFrames,
        id_index: Option<&VerifiedRuns>,
    ) -> Result<RepairPlan, OpenError> {
        let (objects, summarizer) = (self.objects.as_ref(), self.summarizer);
        let examiner = Examiner { objects, summarizer, dry_run: self.report.dry_run };
        let (sound, mut quarantined) = examiner.listed(listed, old)?;
        let ignored = ignored_shards(listed, &sound, &quarantined);
        let (kept, copies) = without_copies(sound, old);
        let flushed = self.flushed(&kept, &quarantined, old, log);
        quarantined.extend(copies);
        let (mut kept, left_to_log): (Vec<IntactShard>, Vec<IntactShard>) =
            kept.into_iter().partition(|shard| shard.name.first <= flushed);
        let known =
            |shard: &ShardMeta| listed.iter().any(|object| object.location.as_ref() == shard.path);
        let missing = old.shards.iter().filter(|shard| !known(shard));
        let numbers = kept
            .iter()
            .map(|shard| &shard.meta.flush_ids)
            .chain(quarantined.iter().map(|quarantined| &quarantined.flush_ids));
        let highest = numbers
            .chain(missing.clone().map(|shard| &shard.flush_ids))
            .flat_map(FlushIdSet::iter)
            .max();
        let highest = highest.max(id_index.and_then(VerifiedRuns::highest_flush_id)).unwrap_or(0);
        let mut next_flush_id =
            old.checkpoint.map_or(1, |position| position.next_flush_id).max(highest + 1);
        for shard in kept.iter_mut().filter(|shard| shard.meta.flush_ids == FlushIdSet::default()) {
            shard.meta.flush_ids = FlushIdSet::one(next_flush_id);
            next_flush_id += 1;
        }
        let next_record = kept
            .iter()
            .map(|shard| shard.meta.record_max.0 + 1)
            .max()
            .unwrap_or(1)
            .max(log.next_record().0);
        let next_record = RecordId(
            old.checkpoint.map_or(next_record, |position| position.next_record.0.max(next_record)),
        );
        self.report.losses.extend(missing.map(|shard| {
            format!(
                "{} with {} records is missing: restore it from a backup",
                shard.path, shard.rows
            )
        }));
        Ok(RepairPlan {
            publication: FlushCommit {
                shards: kept.into_iter().map(|shard| shard.meta).collect(),
                checkpoint: Checkpoint { flushed, next_record, next_flush_id },
                seen: seen(old, log, flushed),
                seen_since: UnixNanos::MIN,
                id_run: None,
            },
            tombstones: old.tombstones.clone(),
            quarantined,
            left_to_log,
            ignored,
        })
    }

    /// The last frame that counts as flushed. The newest flush may have been unfinished when the
    /// catalog was lost, and the records of damaged shards may still be in the log: then the log is
    /// replayed from there.
    fn flushed(
        &self,
        kept: &[IntactShard],
        damaged: &[QuarantinedShard],
        old: &RecoveredCatalog,
        log: &LoggedFrames,
    ) -> SeqNo {
        let known = old.checkpoint.map(|position| position.flushed).filter(|_| old.is_sound);
        let names: Vec<ShardName> = kept.iter().map(|shard| shard.name).collect();
        let damaged: Vec<ShardName> = damaged.iter().map(|shard| shard.name).collect();
        let unpublished = |name: &&ShardName| {
            known.is_some_and(|flushed| name.first > flushed) && log.holds(name)
        };
        let published =
            names.iter().chain(&damaged).filter(|name| !unpublished(name)).map(|name| name.last);
        let newest = published.max().max(known).unwrap_or_default();
        let uncertain =
            names.iter().filter(|name| known.is_none() && name.last == newest && log.holds(name));
        // Deleted records are no longer in shards, but still in the log.
        let restored = damaged.iter().filter(|_| !(old.is_sound && old.has_deletions));
        // Without a catalog: frames in no shard, before frames that are in one. During a replay,
        // later records may have been flushed before the replayed ones, without being published.
        let made: Vec<ShardName> = names.iter().chain(&damaged).copied().collect();
        let skipped = log.without(&made, newest).filter(|_| known.is_none());
        let wanted: Vec<ShardName> = uncertain.chain(restored).copied().chain(skipped).collect();
        flushed_before(&wanted, &names, newest, log)
    }

    fn replace_catalog(
        &mut self,
        old: &RecoveredCatalog,
        plan: &RepairPlan,
        log: &LoggedFrames,
    ) -> Result<(), OpenError> {
        let FlushCommit { shards, checkpoint, seen, .. } = &plan.publication;
        self.report.steps.push(format!(
            "rebuilt {SYSTEM_DIR}/{CATALOG_FILE}: {} shards with all frames of the log up to {}; \
             {} frames are later",
            shards.len(),
            checkpoint.flushed.0,
            log.count_after(checkpoint.flushed)
        ));
        for shard in &plan.left_to_log {
            self.report
                .steps
                .push(format!("left {} to the log, which still has its records", shard.meta.path));
        }
        if !old.is_sound {
            // Nothing tells a folder that has lost the file from one that never had it.
            let tokens = self.own.join(DocumentKey::TOKENS.path());
            let access = match exists(self.disk, &tokens).map_err(unusable("read", &tokens))? {
                true => "",
                false => {
                    "; the folder has no tokens: if it had some, run `needle token create` \
                          before the server starts"
                }
            };
            self.report.losses.push(format!(
                "the old catalog could not be read completely: duplicates of {} requests are \
                 recognised, \
                 duplicates of earlier ones would be stored; {} deletions are known, \
                 records of other deletions may reappear{access}",
                seen.len(),
                plan.tombstones.len()
            ));
        }
        if self.report.dry_run {
            return Ok(());
        }
        let new = self.own.join(format!("{CATALOG_FILE}.new"));
        for suffix in ["", JOURNAL_SUFFIX, "-shm"] {
            self.remove(&with_suffix(&new, suffix))?;
        }
        write_catalog(&new, &plan.publication, &plan.tombstones)?;
        self.quarantine_catalog()?;
        self.rename(&new, &self.own.join(CATALOG_FILE))
    }

    /// Renames the old catalog and its SQLite log.
    fn quarantine_catalog(&mut self) -> Result<(), OpenError> {
        let path = self.own.join(CATALOG_FILE);
        if exists(self.disk, &path).map_err(unusable("read", &path))? {
            let number = self.old_catalogs()?.last().map_or(1, |last| last + 1);
            self.rename(&path, &self.old_catalog(number))?;
            self.report
                .steps
                .push(format!("kept the old one as {}", self.old_catalog(number).display()));
        }
        self.finish_swap()
    }

    /// Renames the SQLite log of a quarantined catalog, also after an interruption. (SQLite would
    /// apply a log beside a new catalog to it.)
    fn finish_swap(&self) -> Result<(), OpenError> {
        let path = self.own.join(CATALOG_FILE);
        if exists(self.disk, &path).map_err(unusable("read", &path))? {
            return Ok(());
        }
        let journal = with_suffix(&path, JOURNAL_SUFFIX);
        if exists(self.disk, &journal).map_err(unusable("read", &journal))? {
            let number = self.old_catalogs()?.last().copied().unwrap_or(0);
            self.rename(&journal, &with_suffix(&self.old_catalog(number), JOURNAL_SUFFIX))?;
        }
        self.remove(&with_suffix(&path, "-shm"))
    }

    fn old_catalog(&self, number: u32) -> PathBuf {
        self.own.join(format!("{CATALOG_FILE}.{number}.old"))
    }

    /// The numbers of quarantined catalogs, ascending.
    fn old_catalogs(&self) -> Result<Vec<u32>, OpenError> {
        let entries = self.disk.list(&self.own).map_err(unusable("list", &self.own))?;
        let names = entries.iter().filter_map(|entry| entry.name.to_str());
        let mut numbers: Vec<u32> = names
            .filter_map(|name| {
                name.strip_prefix(CATALOG_FILE)?
                    .strip_prefix('.')?
                    .strip_suffix(".old")?
                    .parse()
                    .ok()
            })
            .collect();
        numbers.sort_unstable();
        Ok(numbers)
    }

    fn move_away(&mut self, quarantined: &QuarantinedShard) -> Result<(), OpenError> {
        let place = if quarantined.is_copy { COPIES_FOLDER } else { DAMAGED_FOLDER };
        let to = self.own.join(place).join(&quarantined.path);
        self.report.steps.push(format!(
            "moved {} to {SYSTEM_DIR}/{place}: {}",
            quarantined.path, quarantined.why
        ));
        if let Some(lost) =
            quarantined.rows.lost(&quarantined.path).filter(|_| !quarantined.is_copy)
        {
            self.report.losses.push(format!(
                "queries do not find {lost} unless they are still in the log: restore it from a \
                 backup"
            ));
        }
        if self.report.dry_run {
            return Ok(());
        }
        // An earlier repair may have moved a file of the same name there.
        let (mut free, mut number) = (to.clone(), 0);
        while exists(self.disk, &free).map_err(unusable("read", &free))? {
            number += 1;
            free = with_suffix(&to, &format!(".{number}"));
        }
        let folder = to.parent().expect("it is below the data folder");
        self.disk.create_folder(folder).map_err(unusable("create", folder))?;
        let from = self.folder.join(&quarantined.path);
        self.rename(&from, &free)?;
        let left = from.parent().expect("it is below the data folder");
        self.disk.sync_folder(left).map_err(unusable("sync", left))
    }

    /// Deletes the id index, because the list of shards may have changed; the store rebuilds it.
    fn delete_id_index(&mut self, listed: &[ObjectMeta]) -> Result<(), OpenError> {
        let runs = listed
            .iter()
            .map(|object| object.location.as_ref())
            .filter(|path| run_file(&ID_INDEX_DIR.into(), path).is_some());
        let runs: Vec<&str> = runs.collect();
        if runs.is_empty() {
            return Ok(());
        }
        self.report.steps.push(format!(
            "removed the id index, which is rebuilt from the shards: {} files",
            runs.len()
        ));
        if self.report.dry_run {
            return Ok(());
        }
        runs.iter().try_for_each(|path| self.remove(&self.folder.join(path)))
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<(), OpenError> {
        let folder = to.parent().expect("it is below the data folder");
        self.disk
            .rename(from, to)
            .and_then(|()| self.disk.sync_folder(folder))
            .map_err(unusable("move", from))
    }

    fn remove(&self, path: &Path) -> Result<(), OpenError> {
        match self.disk.remove(path) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                Err(unusable("remove", path)(error))
            }
            _ => Ok(()),
        }
    }
}

/// The requests for deduplication: those of the old catalog, and those in the log.
fn seen(old: &RecoveredCatalog, log: &LoggedFrames, flushed: SeqNo) -> Vec<AcceptedRequest> {
    let mut seen = old.seen.clone();
    if !old.is_sound {
        seen.extend(log.requests(flushed));
    }
    seen
}

/// Whether the new catalog would equal the old one.
fn is_equal_to(old: &RecoveredCatalog, new: &FlushCommit) -> bool {
    let sorted = |shards: &[ShardMeta]| {
        // A column saturates in the year 2262.
        let times =
            |shard: &ShardMeta| (shard.time_min.saturating_i64(), shard.time_max.saturating_i64());
        let mut shards: Vec<_> = shards
            .iter()
            .map(|shard| {
                (
                    times(shard),
                    ShardMeta {
                        time_min: UnixNanos::MIN,
                        time_max: UnixNanos::MIN,
                        ..shard.clone()
                    },
                )
            })
            .collect();
        shards.sort_by(|(_, one), (_, other)| one.path.cmp(&other.path));
        shards
    };
    old.checkpoint.is_some_and(|position| {
        position.flushed == new.checkpoint.flushed
            && position.next_flush_id == new.checkpoint.next_flush_id
    }) && sorted(&old.shards) == sorted(&new.shards)
}

fn unusable(action: &'static str, path: &Path) -> impl Fn(std::io::Error) -> OpenError {
    let path = path.to_owned();
    move |error| OpenError::Unusable { action, path: path.clone(), error }
}

/// The files that are named like shards, and belong neither to this folder nor to a place in it.
fn ignored_shards(
    listed: &[ObjectMeta],
    sound: &[IntactShard],
    damaged: &[QuarantinedShard],
) -> Vec<String> {
    let paths = || listed.iter().map(|object| object.location.as_ref());
    let nested = NestedPlaces::in_listing(paths());
    let own = sound.iter().map(|shard| shard.meta.path.as_str());
    let own: HashSet<&str> = own.chain(damaged.iter().map(|shard| shard.path.as_str())).collect();
    paths()
        .filter(|path| shard_file_name(path).is_some() && system_name(path).is_none())
        .filter(|path| !own.contains(path) && nested.owner(path).is_none())
        .map(str::to_owned)
        .collect()
}
