//! Deletes records by id. New queries no longer find them at once; their bytes leave the files when
//! the shards are rewritten.

use crate::catalog::Deletion;
use crate::model::{IdTerm, Tenant};
use crate::read::snapshot::Coverage;
use crate::store::{Store, StoreInner};

/// The result of a deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeletionResult {
    /// The number of records that were deleted.
    pub records: u64,
    /// Where the records were counted. Records of an unreadable shard are deleted too, but not
    /// counted.
    pub coverage: Coverage,
}

impl Store {
    /// A number that grows when this node learns of a deletion by any node. Records that were read
    /// at a lower number may be deleted.
    pub fn deletion_epoch(&self) -> u64 {
        self.shared.state.read().deletion_epoch
    }
}

impl StoreInner {
    /// Deletes every record that has one of the ids and was accepted before this call.
    pub(crate) fn delete(
        &self,
        tenant: &Tenant,
        terms: &[IdTerm],
    ) -> Result<DeletionResult, String> {
        let _one_at_a_time = self.deleting.lock();
        let prepared = self.mode.prepare_deletion(self);
        prepared.map_err(|reason| format!("nothing was deleted, because {reason}"))?;
        let snapshot = self.snapshot(tenant);
        let (records, coverage) = snapshot.count_with(terms, snapshot.next_record_id());
        if records > 0 || !coverage.failures.is_empty() {
            let time = self.shard_writer.clock.now();
            let tombstones = self.shard_writer.catalog.add_tombstones(&Deletion {
                tenant,
                terms,
                before: snapshot.next_record_id(),
                time,
            });
            let tombstones = tombstones.map_err(|error| error.to_string())?;
            let mut state = self.state.write();
            state.add_tombstones(tombstones);
            self.measure(&state);
            self.metrics.records_deleted.inc_by(records);
        }
        // Also without a new tombstone, because the caller may repeat a deletion that failed here.
        let secured = self.mode.secure_deletions();
        secured
            .map_err(|reason| format!("the deletion is not durable yet: {reason}; repeat it"))?;
        Ok(DeletionResult { records, coverage })
    }
}
