//! Refuses new records while the index nodes are far behind.
//!
//! The *backlog* is the records of the cluster that are in no shard. It lies in the object store,
//! so it is limited by its age. A backlog that fits into memory is never refused for: otherwise one
//! damaged log object would stop all senders.

use std::time::Duration;

use super::Node;
use crate::store::StoreInner;
use crate::store::write_request::AppendError;

/// What a node last heard of the backlog.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Backlog {
    /// The memory that its records would take.
    pub(super) bytes: u64,
    /// How long the oldest waits.
    pub(super) age: Duration,
}

impl Node {
    pub(super) fn backlog_refusal(&self, store: &StoreInner) -> Option<AppendError> {
        let Backlog { bytes, age } = *self.backlog.lock();
        let is_old = age >= Duration::from_millis(self.settings.backlog_age_max_ms);
        // The rest of the memory of a query node is for the requests that are in flight.
        let is_large = bytes >= store.settings.memtable_bytes_max as u64 / 4 * 3;
        (self.settings.roles.ingest && is_old && is_large)
            .then_some(AppendError::Backlog { age_s: age.as_secs() })
    }
}
