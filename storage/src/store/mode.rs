//! Defines what differs between one machine and a node of a cluster: where a request becomes
//! durable, who flushes it, and how queries learn of changes.

use std::sync::Arc;

use super::StoreInner;
use super::group_commit::PendingWrite;
use super::maintenance::MaintenanceRound;
use super::write_request::AppendError;
use crate::catalog::CatalogError;
use crate::compaction::Claimed;
use crate::model::UnixNanos;
use crate::read::snapshot::ScanPeers;
use crate::wal::{RequestDigest, SeqNo};

/// The name of a thread, and what it does until the store closes.
pub(crate) type Thread = (&'static str, Box<dyn FnOnce(&StoreInner) + Send>);

pub(crate) fn thread(name: &'static str, run: impl FnOnce(&StoreInner) + Send + 'static) -> Thread {
    (name, Box::new(run))
}

/// One machine (`local.rs`) or a node (`cluster/`). All methods may block.
pub(crate) trait Mode: Send + Sync {
    /// The threads that the store starts.
    fn threads(self: Arc<Self>, store: &StoreInner) -> Vec<Thread>;

    /// Whether other processes change the catalog too. Then only [`Mode::catch_up`] changes the
    /// list of shards that queries read.
    fn is_shared(&self) -> bool;

    /// The other processes that answer queries.
    fn peers(self: Arc<Self>) -> Option<Arc<dyn ScanPeers>> {
        None
    }

    /// Makes a group of requests durable, and answers their senders.
    fn commit(&self, store: &StoreInner, group: Vec<PendingWrite>);

    /// Reads the clock that dates requests.
    fn arrival_clock(&self, store: &StoreInner) -> Result<UnixNanos, CatalogError> {
        Ok(store.shard_writer.clock.now())
    }

    /// Returns when a request was stored; none after the deduplication window.
    fn arrival_of(
        &self,
        store: &StoreInner,
        digest: &RequestDigest,
    ) -> Result<Option<UnixNanos>, CatalogError> {
        Ok(store.dedup_window.arrival_of(digest))
    }

    /// Why no request is accepted at the moment, whatever its size.
    fn refusal(&self, _store: &StoreInner) -> Option<AppendError> {
        None
    }

    /// Why writes are stopped and answers are partial until a repair.
    fn stop_reason(&self) -> Option<String> {
        None
    }

    /// Commits the requests of the queue until it is closed.
    fn commit_all(&self, store: &StoreInner) {
        while let Some(group) = store.queue.take(usize::MAX, |waiting| waiting.last_arrival) {
            store.commit(group);
        }
    }

    /// Makes every record readable that any process acknowledged before this call.
    fn catch_up(&self, _store: &StoreInner) {}

    /// Has all records flushed that are accepted by now, and waits for it.
    fn flush_all(&self, store: &StoreInner) -> Result<(), String>;

    /// Frees the frames of this process's log up to this one, which are in shards.
    fn release_log(&self, _through: SeqNo) {}

    /// Lets the next frame begin a file of this process's log, so that the next flush frees all
    /// earlier ones.
    fn end_log_file(&self) {}

    /// Flushes the frames that this process's log has now, and deletes their files.
    fn empty_log(&self, _store: &StoreInner) -> Result<(), String> {
        Ok(())
    }

    /// Has shards merged and purged until nothing is left to do, and no file has deleted records.
    fn merge_all(&self, store: &StoreInner) -> Result<(), String>;

    /// Runs the first steps of a round. Returns whether this process may run the others.
    fn begin_maintenance(&self, _round: &mut MaintenanceRound<'_>) -> bool {
        true
    }

    /// Claims shards by their paths, or other work by its name: all of them or none.
    fn claim(&self, store: &StoreInner, _names: &[&str]) -> Result<Claimed, CatalogError> {
        Ok(Claimed::Won(store.shard_writer.local_claim.clone()))
    }

    /// Tells the other processes of the claims that were dropped.
    fn end_claims(&self) {}

    /// Runs the last steps of a round.
    fn end_maintenance(&self, _round: &mut MaintenanceRound<'_>) {}

    /// Makes every record readable that a deletion has to cover.
    fn prepare_deletion(&self, _store: &StoreInner) -> Result<(), String> {
        Ok(())
    }

    /// Makes the deletions in the catalog as durable as the records that they hide.
    fn secure_deletions(&self) -> Result<(), String> {
        Ok(())
    }

    /// Runs after the threads have ended.
    fn stop(&self, store: &StoreInner);
}
