//! Copies all data from one place to another: for `needle backup`, `restore` and `migrate`.
//!
//! A backup is a data folder, on a disk or in an object store. So one copy serves every direction.
//! Shards are verified and copied as they are, records in the log become new shards, and the
//! catalog is written last. A marker keeps every other command from using the copy until then, and
//! the same command continues it.

mod attempt;
mod destination;
mod earlier;
mod source;
mod target;
#[cfg(test)]
mod tests;

use std::path::PathBuf;

use crate::catalog::{Checkpoint, Tombstone};
use crate::compaction::ShardName;
use crate::metadata::Document;
use crate::model::RecordId;
use crate::ownership::{Identity, Place, UnfinishedCopy};
use crate::retention::Retention;
use crate::shard::ShardMeta;
use crate::store::cluster::{ClusterAdmin, ClusterSettings, ObjectsAt, unlisted};
use crate::store::open::{OpenError, lock_for_reading, refuse_unfinished_copy};
use crate::wal::{AcceptedRequest, Frame, SeqNo, SharedDecoder};
use destination::Destination;

/// How often the copy of a folder goes on after its server has deleted a shard.
const ROUNDS_MAX: usize = 20;

/// Where data is.
#[derive(Clone, Debug)]
pub enum DataLocation {
    /// A data folder or a backup that no server uses.
    Folder(PathBuf),
    /// A data folder whose server may be running.
    LiveFolder(PathBuf),
    /// A backup in an object store, for example `s3://BUCKET/PREFIX`.
    Objects(String),
    /// A cluster, whose nodes may be running.
    Cluster(ClusterSettings),
}

impl DataLocation {
    fn place(&self) -> Place {
        match self {
            DataLocation::Folder(folder) | DataLocation::LiveFolder(folder) => {
                Place::of_folder(folder)
            }
            DataLocation::Objects(address) => Place::of_address(address),
            DataLocation::Cluster(settings) => Place::of_address(&settings.store),
        }
    }
}

/// What a copy is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyCommand {
    /// A new backup.
    Backup,
    /// A backup that replaces an earlier one of the same source, and keeps the shards of both.
    Update,
    /// From a backup.
    Restore,
    /// From one machine to a cluster.
    Migrate,
}

impl CopyCommand {
    /// The arguments of needle that run it.
    fn arguments(self) -> &'static str {
        match self {
            CopyCommand::Backup => "backup",
            CopyCommand::Update => "backup --update",
            CopyCommand::Restore => "restore",
            CopyCommand::Migrate => "migrate",
        }
    }
}

/// What was copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct CopyReport {
    /// The number of shards.
    pub shards: usize,
    /// Records in them, with deleted ones that are not purged yet.
    pub rows: u64,
    /// Their size.
    pub bytes: u64,
    /// Those of the shards that the destination had already.
    pub kept_shards: usize,
}

impl CopyReport {
    fn of(shards: &[ShardMeta]) -> CopyReport {
        CopyReport {
            shards: shards.len(),
            rows: shards.iter().map(|shard| shard.rows).sum(),
            bytes: shards.iter().map(|shard| shard.bytes).sum(),
            kept_shards: 0,
        }
    }
}

/// Everything that a source had at one moment.
struct Contents {
    shards: Vec<ShardMeta>,
    /// Requests that are in no shard, each with the decoder that counted its records.
    unflushed: Vec<(Frame, SharedDecoder)>,
    tombstones: Vec<Tombstone>,
    seen: Vec<AcceptedRequest>,
    retention: Option<Retention>,
    next_record: RecordId,
    /// They are read before the records, because they may say what is stored, as the offsets of
    /// Kafka do.
    documents: Vec<Document>,
    /// It is read after the records, so it has the epoch of each.
    identity: Identity,
}

impl Contents {
    /// The id after that of the last record, which may be in the log.
    fn record_end(&self) -> RecordId {
        let ends = self.unflushed.iter().map(|(frame, _)| frame.record_next());
        ends.fold(checkpoint(self).next_record, Ord::max)
    }
}

/// Copies every record that was acknowledged before this call to a place that has none. Until the
/// copy is finished, that place is refused with a message that names the command.
pub fn copy_data(
    command: CopyCommand,
    from: &DataLocation,
    to: &DataLocation,
    decoder: &SharedDecoder,
) -> Result<CopyReport, OpenError> {
    let copy = UnfinishedCopy {
        command: command.arguments().to_owned(),
        source: from.place().to_string(),
    };
    let open = |contents: &Contents| Destination::open(to, (command, &copy), contents);
    let missing = |path| OpenError::Shards(format!("{path} is missing: run `needle check`"));
    match from {
        DataLocation::Cluster(settings) => {
            let cluster = ClusterAdmin::connect(settings)?;
            if let Some(reason) = cluster.catalog_loss()? {
                return Err(OpenError::Catalog(format!("the catalog cannot be used: {reason}")));
            }
            let documents = source::documents_of(&cluster)?;
            for object in unlisted::in_doubt(&cluster.objects, &cluster.catalog)? {
                object.adopt(&cluster.objects, &cluster.catalog).map_err(OpenError::Log)?;
            }
            // Before the state, so that each of these requests is in it.
            let seen = cluster.recent_requests()?;
            cluster.with_state(|state| {
                let contents = source::of_cluster(&cluster, state, (documents, seen), decoder)?;
                open(&contents)?.fill(&cluster.objects, contents)?.map_err(missing)
            })
        }
        DataLocation::Objects(address) => {
            let backup = ObjectsAt::open(address)?;
            refuse_unfinished_copy(&backup.objects, &copy.source)?;
            let contents = source::of_backup(&backup.objects, address)?;
            open(&contents)?.fill(&backup.objects, contents)?.map_err(missing)
        }
        DataLocation::Folder(folder) | DataLocation::LiveFolder(folder) => {
            let lock = match lock_for_reading(folder) {
                Err(OpenError::Locked { .. }) if matches!(from, DataLocation::LiveFolder(_)) => {
                    None
                }
                lock => Some(lock?),
            };
            let (objects, is_live) = (source::objects_in(folder), lock.is_none());
            refuse_unfinished_copy(&objects, &copy.source)?;
            let mut contents = source::of_folder(folder, is_live, decoder)?;
            let (mut destination, mut round) = (open(&contents)?, 1);
            loop {
                match destination.fill(&objects, contents)? {
                    Err(_) if is_live && round < ROUNDS_MAX => round += 1,
                    filled => return filled.map_err(missing),
                }
                contents = source::of_folder(folder, is_live, decoder)?;
            }
        }
    }
}

/// Where names, record ids and flush ids go on after these contents.
fn checkpoint(contents: &Contents) -> Checkpoint {
    let names = contents.shards.iter().filter_map(|shard| ShardName::parse(&shard.id));
    let flush_ids = contents.shards.iter().filter_map(|shard| shard.flush_ids.last());
    let deleted = contents.tombstones.iter().map(|tombstone| tombstone.before);
    Checkpoint {
        flushed: names.map(|name| name.last).max().unwrap_or(SeqNo(0)),
        next_record: deleted.fold(contents.next_record, Ord::max),
        next_flush_id: flush_ids.max().unwrap_or(0) + 1,
    }
}

fn unusable(
    action: &'static str,
    path: impl Into<PathBuf>,
) -> impl FnOnce(std::io::Error) -> OpenError {
    move |error| OpenError::Unusable { action, path: path.into(), error }
}
