//! Flushes the records of log objects to shards. Any number of index nodes do this at once: each
//! flushes what it has claimed.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use futures::executor::block_on;
use object_store::ObjectStoreExt as _;

use super::claim::Claim;
use super::follow::Unflushed;
use crate::catalog::{Catalog as _, Checkpoint, FlushCommit};
use crate::compaction::{FlushError, FlushOutput, ShardNumbers as _};
use crate::memtable::ImmutableMemtable;
use crate::metrics::Step;
use crate::store::StoreInner;
use crate::store::cluster::Node;
use crate::store::cluster::flush_note::{self, FlushNote};
use crate::store::cluster::postgres::changes::LogObject;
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
                self.follow_now(store);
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

    /// Flushes log objects if there are enough of them, if they are old enough, or if a caller
    /// waits for them. Returns whether this node flushed any.
    fn flush_due(&self, store: &StoreInner) -> Result<bool, FlushError> {
        let now = store.shard_writer.clock.monotonic();
        let interval = Duration::from_millis(store.settings.flush_interval_ms);
        let is_due = |unflushed: &Unflushed| {
            let is_old =
                unflushed.oldest.is_some_and(|since| now.saturating_sub(since) >= interval);
            is_old || unflushed.is_wanted || unflushed.bytes >= store.settings.flush_bytes
        };
        if store.is_closing() || !is_due(&self.follower.unflushed(&[])) {
            return Ok(false);
        }
        let unflushed = self.follower.unflushed(&self.catalog.claimed()?);
        if !is_due(&unflushed) {
            return Ok(false);
        }
        let objects = first(&unflushed, store.settings.flush_bytes);
        let Some(claim) = self.catalog.claim(&objects, self.settings.lease())? else {
            return Ok(false);
        };
        let flushed = self.flush(store, &unflushed, &claim);
        if flushed.is_err() {
            // A claim that cannot be given back expires.
            let _ = self.catalog.release(&claim);
        }
        self.follow_now(store);
        flushed.map(|()| true)
    }

    fn flush(
        &self,
        store: &StoreInner,
        unflushed: &Unflushed,
        claim: &Claim,
    ) -> Result<(), FlushError> {
        let of_claim = claim.versions.iter().filter_map(|version| unflushed.batches.get(version));
        let number = SeqNo(claim.number);
        let next_record = store.state.read().next_record;
        let batches = of_claim.flatten().cloned().collect();
        // Shards are named by their first and last frame, so that no two have one name. Here the
        // claim, whose number is used once, takes the place of both.
        let frozen = ImmutableMemtable {
            batches,
            seen: Vec::new(),
            first: number,
            last: number,
            next_record,
        };
        let FlushOutput { shards, keys } = store.write_shards(&frozen)?;
        self.catalog.renew_claim(claim, self.settings.lease())?;
        let objects = claim.versions.iter().map(|version| &unflushed.objects[version]);
        let note = FlushNote {
            log_objects: objects.map(|object| (object.session, object.number)).collect(),
            shards: shards.iter().map(|shard| shard.path.clone()).collect(),
        };
        let note = serde_json::to_vec(&note).expect("a note is a plain struct");
        let path = flush_note::path(claim.number);
        self.catalog.announce(path.as_ref())?;
        block_on(self.objects.put(&path, note.into()))?;
        let id_run = store.shard_writer.id_index.write(&keys).unwrap_or_else(|error| {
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

/// The first log objects, up to this size.
fn first(unflushed: &Unflushed, bytes_max: usize) -> Vec<&LogObject> {
    let mut bytes = 0;
    let fitting = unflushed.batches.iter().take_while(|(_, batches)| {
        let is_free = bytes < bytes_max;
        bytes += batches.iter().map(|batch| batch.bytes).sum::<usize>();
        is_free
    });
    fitting.map(|(version, _)| &unflushed.objects[version]).collect()
}
