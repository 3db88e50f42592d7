//! Copies all data from one place to another: for `needle backup`, `restore` and `migrate`.
//!
//! A backup is a data folder, on a disk or in an object store. So one copy serves every direction.
//! Shards are verified and copied as they are, records in the log become new shards, and the
//! catalog is written last. Without its catalog a copy does not open, and the same command
//! continues it.

mod destination;
mod source;

use std::path::PathBuf;

use crate::catalog::Tombstone;
use crate::metadata::Document;
use crate::model::RecordId;
use crate::retention::Retention;
use crate::shard::ShardMeta;
use crate::store::cluster::{ClusterAdmin, ClusterSettings, ObjectsAt};
use crate::store::open::{OpenError, lock_for_reading};
use crate::wal::{AcceptedRequest, Frame, SharedDecoder};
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

/// What was copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct CopyReport {
    /// The number of shards.
    pub shards: usize,
    /// Records in them, with deleted ones that are not purged yet.
    pub rows: u64,
    /// Their size.
    pub bytes: u64,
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
    documents: Vec<Document>,
}

/// Copies every record that was acknowledged before this call to a place that has none.
pub fn copy_data(
    from: &DataLocation,
    to: &DataLocation,
    decoder: &SharedDecoder,
) -> Result<CopyReport, OpenError> {
    let missing = |path| OpenError::Shards(format!("{path} is missing: run `needle check`"));
    match from {
        DataLocation::Cluster(settings) => {
            let cluster = ClusterAdmin::connect(settings)?;
            if let Some(reason) = cluster.catalog_loss()? {
                return Err(OpenError::Catalog(format!("the catalog cannot be used: {reason}")));
            }
            // Before the state, so that each of these requests is in it.
            let seen = cluster.recent_requests()?;
            cluster.with_state(|state| {
                let contents = source::of_cluster(&cluster, state, seen, decoder)?;
                Destination::open(to)?.fill(&cluster.objects, contents)?.map_err(missing)
            })
        }
        DataLocation::Objects(address) => {
            let backup = ObjectsAt::open(address)?;
            let contents = source::of_backup(&backup.objects, address)?;
            Destination::open(to)?.fill(&backup.objects, contents)?.map_err(missing)
        }
        DataLocation::Folder(folder) | DataLocation::LiveFolder(folder) => {
            let lock = match lock_for_reading(folder) {
                Err(OpenError::Locked { .. }) if matches!(from, DataLocation::LiveFolder(_)) => {
                    None
                }
                lock => Some(lock?),
            };
            let (objects, is_live) = (source::objects_in(folder), lock.is_none());
            let mut contents = source::of_folder(folder, is_live, decoder)?;
            let (mut destination, mut round) = (Destination::open(to)?, 1);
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

fn unusable(
    action: &'static str,
    path: impl Into<PathBuf>,
) -> impl FnOnce(std::io::Error) -> OpenError {
    move |error| OpenError::Unusable { action, path: path.into(), error }
}
