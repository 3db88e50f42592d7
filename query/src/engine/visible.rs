//! Takes the snapshots of a reader. Queries and tails get their records in no other way.

use std::sync::Arc;

use needle_storage::model::Tenant;
use needle_storage::predicate::RecordFilter;
use needle_storage::{Snapshot, Store};

/// The records of one tenant that match the filter of a reader.
pub(super) struct VisibleRecords {
    store: Arc<Store>,
    tenant: Tenant,
    filter: Option<RecordFilter>,
}

impl VisibleRecords {
    pub(super) fn new(store: Arc<Store>, tenant: Tenant, filter: Option<RecordFilter>) -> Self {
        VisibleRecords { store, tenant, filter }
    }

    /// Those that this node knows.
    pub(super) fn snapshot(&self) -> Snapshot {
        self.store.snapshot(&self.tenant).filtered(self.filter.clone())
    }

    /// Those that any node has acknowledged. In a cluster this blocks on the network.
    pub(super) fn latest(&self) -> Snapshot {
        self.store.catch_up();
        self.snapshot()
    }

    pub(super) fn deletion_epoch(&self) -> u64 {
        self.store.deletion_epoch()
    }
}

/// Tells a reader with a filter that journeys may be incomplete. It does so also if nothing is
/// hidden: a difference would tell where something is.
pub(super) fn note_filter(filter: Option<&RecordFilter>, reasons: &mut Vec<String>) {
    let Some(filter) = filter.map(RecordFilter::text) else { return };
    let reason = format!("a journey may be incomplete: you see only records with {filter}");
    if !reasons.contains(&reason) {
        reasons.push(reason);
    }
}
