//! Drops the records that the owner of a temporary store has finished with. Unlike a deletion, this
//! reads and writes no record: it drops whole batches and shards.

use crate::model::{RecordId, UnixNanos};
use crate::store::Store;

/// The bounds of the records of a batch or a shard.
#[derive(Clone, Copy, Debug)]
pub struct RecordBounds {
    /// The highest id.
    pub record_max: RecordId,
    /// The latest time.
    pub time_max: UnixNanos,
}

impl Store {
    /// Drops each batch and shard that is no longer needed. Blocks during a flush or a merge.
    pub fn release(&self, is_obsolete: impl Fn(RecordBounds) -> bool) -> Result<(), String> {
        let shared = &self.shared;
        assert!(shared.settings.is_temporary, "a log would bring the records back");

        let no_flush = shared.flushing.lock();
        let mut state = shared.state.write();
        state.accepted.retain(|batch| {
            !is_obsolete(RecordBounds { record_max: batch.record_last(), time_max: batch.time_max })
        });
        shared.measure(&state);
        drop((state, no_flush));

        let mut maintenance = shared.maintenance.lock();
        let mut shards = shared.state.read().published(|_| true);
        shards.retain(|shard| {
            is_obsolete(RecordBounds { record_max: shard.record_max, time_max: shard.time_max })
        });
        if !shards.is_empty() {
            shared.end_whole(&mut maintenance, shards).map_err(|error| error.to_string())?;
        }
        shared.delete_obsolete_files(&mut maintenance).map(drop).map_err(|error| error.to_string())
    }
}
