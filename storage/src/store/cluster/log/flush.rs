//! Flushes the records of log objects to shards. Any number of index nodes do this at once: each
//! reads and flushes only what it has claimed.

use std::collections::HashSet;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::thread::ScopedJoinHandle;
use std::time::Duration;

use super::follow::RETRY_AFTER;
use super::log_object;
use super::unflushed::{FlushRule, Flushable};
use crate::catalog::{Catalog as _, Checkpoint, FlushCommit};
use crate::compaction::{Claim as _, Claimed, FlushError, FlushOutput};
use crate::memtable::{ImmutableMemtable, LogObject};
use crate::metrics::Step;
use crate::store::StoreInner;
use crate::store::cluster::Node;
use crate::store::cluster::postgres::claims::{HeldClaim, log_name};
use crate::store::mode::Mode as _;
use crate::thread_priority::lower_thread_priority;
use crate::wal::SeqNo;

/// How often an index node looks for records to flush.
const FLUSH_CHECK_INTERVAL: Duration = Duration::from_millis(250);

impl Node {
    /// Flushes until the store closes. A panic ends only the current attempt.
    pub(crate) fn run_flush_loop(&self, store: &StoreInner) {
        lower_thread_priority();
        let mut reported = None;
        while !store.is_closing() {
            store.flush_wakeup.wait_for(FLUSH_CHECK_INTERVAL);
            let flushed = catch_unwind(AssertUnwindSafe(|| {
                while self.flush_due(store)? {}
                Ok::<(), FlushError>(())
            }));
            let reason = match flushed {
                Ok(Ok(())) => None,
                Ok(Err(error)) => Some(error.to_string()),
                Err(_) => Some("background work failed and was restarted".to_owned()),
            };
            // A new session has a new row.
            let state = (self.catalog.session(), reason.clone());
            if (reason.is_some() || reported.is_some())
                && reported.as_ref() != Some(&state)
                && self.report_flush_failure(reason.as_deref()).is_ok()
            {
                reported = reason.is_some().then_some(state);
            }
            if let Some(reason) = &reason {
                store.metrics.count_failure(Step::Flush);
                tracing::warn!(%reason, "a flush failed and will be retried; its records stay in \
                                         the log");
                store.closed_within(FLUSH_CHECK_INTERVAL * 4);
            }
            *store.last_flush_failure.lock() = reason;
        }
    }

    /// Claims log objects that are due, and flushes them. Returns whether there were any.
    fn flush_due(&self, store: &StoreInner) -> Result<bool, FlushError> {
        let rule = FlushRule {
            now: store.shard_writer.clock.monotonic(),
            age_max: Duration::from_millis(store.settings.flush_interval_ms),
            bytes_max: store.settings.flush_bytes as u64,
        };
        let may_write = !store.is_closing() && self.journal.refusal().is_none();
        if !may_write || self.follower.due(rule, &HashSet::new()).is_empty() {
            return Ok(false);
        }
        let mut claimed = self.catalog.claimed_log_objects(self.work_term())?;
        let outcome = std::thread::scope(|scope| {
            let mut flushes = Vec::new();
            while flushes.len() < self.claims_max(store) {
                let due = self.follower.due(rule, &claimed);
                if due.is_empty() {
                    break;
                }
                let names: Vec<String> = due.iter().map(|(object, _)| log_name(object)).collect();
                let names: Vec<&str> = names.iter().map(String::as_str).collect();
                let versions = due.iter().map(|(object, _)| object.version);
                match self.catalog.claim(&names, self.work_term())? {
                    Claimed::Won(claim) => {
                        claimed.extend(versions);
                        flushes.push(scope.spawn(move || {
                            let read = self.read_claim(store, &claim, due)?;
                            self.flush(store, &claim, read)
                        }));
                    }
                    // Another node was faster. The next objects may be free.
                    Claimed::Taken(taken) => {
                        let named = versions.zip(names).filter(|(_, name)| taken.contains(*name));
                        claimed.extend(named.map(|(version, _)| version));
                    }
                }
            }
            let any = !flushes.is_empty();
            let join = |flush: ScopedJoinHandle<'_, _>| {
                flush.join().unwrap_or_else(|it| resume_unwind(it))
            };
            flushes.into_iter().try_for_each(join).map(|()| any)
        });
        self.end_claims();
        self.follow_now(store);
        outcome
    }

    /// How many claims this node flushes at once. A query node needs its memory for the newest
    /// records.
    fn claims_max(&self, store: &StoreInner) -> usize {
        let fitting = store.settings.memtable_bytes_max / store.settings.flush_bytes.max(1);
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        if self.settings.roles.query { 1 } else { fitting.clamp(1, cores) }
    }

    /// Reads the records of a claim. It gives back the objects that this node cannot read.
    fn read_claim(
        &self,
        store: &StoreInner,
        claim: &HeldClaim,
        mut objects: Vec<Flushable>,
    ) -> Result<Vec<Flushable>, FlushError> {
        let unread = objects.iter().filter(|(_, batches)| batches.is_none());
        let unread: Vec<LogObject> = unread.map(|(object, _)| object.clone()).collect();
        if unread.is_empty() {
            return Ok(objects);
        }
        let mut failed = Vec::new();
        self.learn_writers(&unread);
        let fetched = self.fetch(&Vec::from_iter(&unread), Duration::MAX);
        for (object, bytes) in unread.iter().zip(fetched) {
            claim.note_progress()?;
            let at = objects.partition_point(|(other, _)| other.version < object.version);
            match self.decode(object, bytes, None) {
                Ok(batches) => objects[at].1 = Some(batches),
                Err(reason) => failed.push((object, reason)),
            }
        }
        if let Some((object, reason)) = failed.first() {
            let path = log_object::path(object.session, object.number);
            tracing::warn!(%path, %reason, "a log object cannot be read; its flush will be retried");
            store.metrics.count_failure(Step::CatchUp);
            let versions: Vec<u64> = failed.iter().map(|(object, _)| object.version).collect();
            self.follower.postpone(&versions, store.shard_writer.clock.monotonic() + RETRY_AFTER);
            claim.give_back(&Vec::from_iter(failed.iter().map(|(object, _)| log_name(object))))?;
            objects.retain(|(_, batches)| batches.is_some());
        }
        Ok(objects)
    }

    fn flush(
        &self,
        store: &StoreInner,
        claim: &HeldClaim,
        objects: Vec<Flushable>,
    ) -> Result<(), FlushError> {
        if objects.is_empty() {
            return Ok(());
        }
        let number = SeqNo(claim.number as u64);
        let next_record = store.state.read().next_record;
        let batches: Option<Vec<_>> = objects.into_iter().map(|(_, batches)| batches).collect();
        // The publication marks every object of the claim as flushed.
        let batches = batches.expect("unread objects were given back").concat();
        // Shards are named by their first and last frame, so that no two have one name. Here the
        // claim, whose number is used once, takes the place of both.
        let frozen = ImmutableMemtable {
            batches,
            seen: Vec::new(),
            first: number,
            last: number,
            next_record,
        };
        let FlushOutput { shards, keys } = store.write_claimed(&frozen, claim)?;
        let next_run = || claim.next_run().map_err(|error| error.to_string());
        let id_run = store.shard_writer.id_index.write(&keys, &next_run).unwrap_or_else(|error| {
            store.metrics.count_failure(Step::IdIndex);
            tracing::warn!(%error, "a new shard is not in the id index yet");
            None
        });
        self.catalog.publish(&FlushCommit {
            shards,
            checkpoint: Checkpoint { flushed: number, next_record, next_flush_id: 0 },
            id_run,
            ..FlushCommit::default()
        })?;
        store.metrics.flushes.inc();
        Ok(())
    }
}
