//! Gives the store the behaviour of a node.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::Node;
use super::log::unlisted;
use super::postgres::database::CallError;
use crate::catalog::CatalogError;
use crate::compaction::{Claimed, MergeMode};
use crate::metrics::Step;
use crate::model::UnixNanos;
use crate::read::snapshot::ScanPeers;
use crate::store::StoreInner;
use crate::store::group_commit::PendingWrite;
use crate::store::maintenance::MaintenanceRound;
use crate::store::mode::{Mode, Thread, thread};
use crate::store::write_request::AppendError;
use crate::wal::RequestDigest;

/// How often a round is repeated before the caller of a merge is told of its failure.
const MERGE_RETRIES: u32 = 2;
const MERGE_RETRY_AFTER: Duration = Duration::from_millis(500);
/// How often a node looks whether others have finished their part of a merge that a caller wants.
const MERGE_POLL_INTERVAL: Duration = Duration::from_millis(200);

impl Mode for Node {
    fn threads(self: Arc<Self>, _store: &StoreInner) -> Vec<Thread> {
        let own = |name, run: fn(&Node, &StoreInner)| {
            let node = self.clone();
            thread(name, move |store| run(&node, store))
        };
        let roles = self.settings.roles;
        let mut threads = vec![
            own("needle-session", Node::run_session),
            own("needle-journal", Node::run_journal_loop),
        ];
        if roles.ingest {
            threads.push(thread("needle-commit", StoreInner::run_commit_loop));
        }
        if roles.reads() {
            threads.push(own("needle-follow", Node::run_follow_loop));
            threads.push(own("needle-reread", Node::run_reread_loop));
        }
        if roles.index {
            threads.push(own("needle-flush", Node::run_flush_loop));
            threads.push(own("needle-garbage", Node::run_garbage_loop));
            threads.push(thread("needle-maintain", StoreInner::run_maintenance_loop));
        }
        threads
    }

    fn is_shared(&self) -> bool {
        true
    }

    fn peers(self: Arc<Self>) -> Option<Arc<dyn ScanPeers>> {
        Some(self)
    }

    fn commit(&self, store: &StoreInner, group: Vec<PendingWrite>) {
        self.commit_group(store, group);
    }

    fn arrival_clock(&self, _store: &StoreInner) -> Result<UnixNanos, CatalogError> {
        self.catalog.arrival_clock()
    }

    fn arrival_of(
        &self,
        _store: &StoreInner,
        digest: &RequestDigest,
    ) -> Result<Option<UnixNanos>, CatalogError> {
        self.catalog.arrival_of(digest)
    }

    fn refusal(&self, store: &StoreInner) -> Option<AppendError> {
        let old_copy = self.journal.refusal().map(|error| AppendError::Disk(error.to_string()));
        old_copy.or_else(|| self.backlog_refusal(store))
    }

    fn commit_all(&self, store: &StoreInner) {
        self.write_all(store);
    }

    fn catch_up(&self, store: &StoreInner) {
        self.follow_now(store);
    }

    fn flush_all(&self, store: &StoreInner) -> Result<(), String> {
        self.request_flush(store)
    }

    fn merge_all(&self, store: &StoreInner) -> Result<(), String> {
        self.request_merge(store)
    }

    fn stop_reason(&self) -> Option<String> {
        let is_stopped = self.catalog.database.is_stopped();
        let stopped = is_stopped.then(|| self.catalog.failed(CallError::Stopped).to_string());
        self.journal.refusal().map(|error| error.to_string()).or(stopped)
    }

    fn claim(&self, _store: &StoreInner, names: &[&str]) -> Result<Claimed, CatalogError> {
        Ok(match self.catalog.claim(names, self.work_term())? {
            Claimed::Won(claim) => Claimed::Won(claim),
            Claimed::Taken(names) => Claimed::Taken(names),
        })
    }

    fn end_claims(&self) {
        if let Err(error) = self.catalog.end_claims() {
            tracing::debug!(%error, "a claim stays until the catalog answers again");
        }
    }

    fn begin_maintenance(&self, round: &mut MaintenanceRound<'_>) -> bool {
        self.follow_now(round.store);
        // After a repair, an outdated copy may have shards of lost commits.
        if round.store.state.read().outdated.is_some() || self.journal.refusal().is_some() {
            return false;
        }
        round.requested_at = *self.follower.merge_wanted.lock();
        if round.requested_at.is_some() {
            round.effort = MergeMode::Full;
        }
        true
    }

    fn end_maintenance(&self, round: &mut MaintenanceRound<'_>) {
        let Some(version) = round.requested_at.filter(|_| !round.has_more) else { return };
        if round.waits_for_others {
            round.store.closed_within(MERGE_POLL_INTERVAL);
            round.has_more = true;
            return;
        }
        let failure = round.failure.clone();
        if failure.is_some() && self.failed_rounds.fetch_add(1, Ordering::Relaxed) < MERGE_RETRIES {
            round.store.closed_within(MERGE_RETRY_AFTER);
            round.has_more = true;
            return;
        }
        self.failed_rounds.store(0, Ordering::Relaxed);
        round.step(Step::Merge, || self.merge_done(version, failure.as_deref()));
    }

    /// The catalog may lack acknowledged records without knowing it. Listed later, they would count
    /// as newer than the deletion.
    fn prepare_deletion(&self, store: &StoreInner) -> Result<(), String> {
        self.follow_now(store);
        if let Some(reason) = &store.state.read().outdated {
            return Err(reason.clone());
        }
        let in_doubt = unlisted::in_doubt(&self.objects, &self.catalog);
        self.adopt(&in_doubt.map_err(|error| error.to_string())?)?;
        self.follow_now(store);
        store.state.read().outdated.clone().map_or(Ok(()), Err)
    }

    /// A failover may lose a deletion that is only in the catalog.
    fn secure_deletions(&self) -> Result<(), String> {
        self.journal.write().map(drop).map_err(|error| error.to_string())
    }

    /// Ends the session, so that others need not wait for its end.
    fn stop(&self, _store: &StoreInner) {
        let settled = self.settle_refused().and_then(|()| self.catalog.end_claims());
        if let Err(error) = settled.and_then(|()| self.catalog.close_session()) {
            tracing::info!(%error, "the other nodes notice later that this one has stopped");
            return;
        }
        self.write_last_entry();
    }
}
