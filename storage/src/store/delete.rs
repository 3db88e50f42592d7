//! Deletes records, by id or by a list. New queries no longer find them at once. Their bytes leave
//! the files with the next flush and the next maintenance.

use std::sync::Arc;

use super::dead_letter::{self, DeadLetter};
use crate::catalog::{Deletion, RecordList, Target};
use crate::model::{IdTerm, RecordId, Tenant};
use crate::read::snapshot::{Coverage, Snapshot};
use crate::store::{Store, StoreInner};

/// The records of a deletion.
#[derive(Clone, Debug, PartialEq)]
pub enum DeletedRecords {
    /// Those that have one of the ids, also in shards that cannot be read now.
    WithIds {
        /// The ids.
        terms: Vec<IdTerm>,
        /// The records from this one on stay.
        before: RecordId,
    },
    /// Those that were found in the snapshot of [`Store::prepare_list`].
    Listed(RecordList),
}

/// The result of a deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeletionResult {
    /// The number of records that were deleted.
    pub records: u64,
    /// Where the records of an id were counted.
    pub coverage: Coverage,
}

impl From<Vec<IdTerm>> for DeletedRecords {
    fn from(terms: Vec<IdTerm>) -> DeletedRecords {
        DeletedRecords::WithIds { terms, before: RecordId(u64::MAX) }
    }
}

impl DeletedRecords {
    /// The records of a tenant's snapshot that the deletion leaves.
    pub fn remaining(&self, tenant: &Tenant, snapshot: &Snapshot) -> Snapshot {
        snapshot.without_targets(tenant, self.targets(), self.before(snapshot))
    }

    /// The id from which on all records stay.
    fn before(&self, snapshot: &Snapshot) -> RecordId {
        match self {
            DeletedRecords::WithIds { before, .. } => snapshot.next_record_id().min(*before),
            DeletedRecords::Listed(_) => snapshot.next_record_id(),
        }
    }

    fn targets(&self) -> Vec<Target> {
        match self {
            DeletedRecords::WithIds { terms, .. } => {
                terms.iter().cloned().map(Target::Term).collect()
            }
            DeletedRecords::Listed(list) => vec![Target::List(list.clone())],
        }
    }
}

impl Store {
    /// Deletes records of a tenant that were accepted before this call. When it returns, the
    /// deletion is durable, and no query that starts then finds the records.
    pub async fn delete(
        &self,
        tenant: &Tenant,
        records: impl Into<DeletedRecords>,
    ) -> Result<DeletionResult, String> {
        let tenant = tenant.clone();
        let records = records.into();
        self.blocking(move |store| store.delete(&tenant, &records)).await
    }

    /// Makes all accepted records readable under ids that no replay changes. Returns the first id
    /// that a list of deleted records must not have.
    pub async fn prepare_list(&self) -> Result<RecordId, String> {
        self.blocking(|store| {
            store.prepare_deletion()?;
            let next_record = store.state.read().next_record;
            // Other settings may find other records in the log. A full disk prevents no deletion.
            if let Err(error) = store.mode.empty_log(store) {
                tracing::warn!(%error, "the flush before a deletion failed");
            }
            Ok(next_record)
        })
        .await
    }

    /// Lists the dead letters of a tenant, the oldest first.
    pub async fn dead_letters(&self, tenant: &Tenant) -> Result<Vec<DeadLetter>, String> {
        let tenant = tenant.clone();
        self.blocking(move |store| {
            dead_letter::of_tenant(&store.shard_writer.objects, &tenant)
                .map_err(|error| format!("cannot list the dead letters: {error}"))
        })
        .await
    }

    /// Deletes dead letters.
    pub async fn delete_dead_letters(&self, letters: Vec<DeadLetter>) -> Result<(), String> {
        self.blocking(move |store| {
            dead_letter::delete(&store.shard_writer.objects, &letters).map_err(|error| {
                format!("the records are deleted, but not the dead letters: {error}; remove them by hand")
            })
        })
        .await
    }

    /// A number that grows when this node learns of a deletion by any node. Records that were read
    /// at a lower number may be deleted.
    pub fn deletion_epoch(&self) -> u64 {
        self.shared.state.read().deletion_epoch
    }

    /// Runs work on a thread that may block.
    pub(super) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&StoreInner) -> Result<T, String> + Send + 'static,
    ) -> Result<T, String> {
        let store = Arc::clone(&self.shared);
        tokio::task::spawn_blocking(move || work(&store))
            .await
            .map_err(|error| error.to_string())?
    }
}

impl StoreInner {
    fn delete(&self, tenant: &Tenant, deleted: &DeletedRecords) -> Result<DeletionResult, String> {
        let _one_at_a_time = self.deleting.lock();
        self.prepare_deletion()?;
        let snapshot = self.snapshot(tenant);
        let before = deleted.before(&snapshot);
        let (records, coverage) = match deleted {
            DeletedRecords::WithIds { terms, .. } => snapshot.count_with(terms, before),
            DeletedRecords::Listed(list) => (list.count(), Coverage::default()),
        };
        if records > 0 || !coverage.failures.is_empty() {
            let time = self.shard_writer.clock.now();
            let deletion = Deletion { tenant, targets: &deleted.targets(), before, time };
            let catalog = &self.shard_writer.catalog;
            let tombstones = self.with_reserve(|| catalog.add_tombstones(&deletion));
            let tombstones = tombstones.map_err(|error| error.to_string())?;
            let mut state = self.state.write();
            state.add_tombstones(tombstones);
            self.measure(&state);
            self.metrics.records_deleted.inc_by(records);
            drop(state);
            self.mode.end_log_file();
        }
        // Also without a new tombstone, because the caller may repeat a deletion that failed here.
        let secured = self.mode.secure_deletions();
        secured
            .map_err(|reason| format!("the deletion is not durable yet: {reason}; repeat it"))?;
        Ok(DeletionResult { records, coverage })
    }

    fn prepare_deletion(&self) -> Result<(), String> {
        let prepared = self.mode.prepare_deletion(self);
        prepared.map_err(|reason| format!("nothing was deleted, because {reason}"))
    }
}
