//! Runs the store on one machine: requests go to the write-ahead log, and this process flushes
//! and merges all records.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::StoreInner;
use super::group_commit::{PendingWrite, refuse};
use super::maintenance::FLUSH_CHECK_INTERVAL;
use super::mode::{Mode, Thread, thread};
use super::write_request::AppendError;
use crate::compaction::MergeMode;
use crate::metrics::Step;
use crate::model::RecordId;
use crate::thread_priority::lower_thread_priority;
use crate::wal::{AcceptedRequest, Frame, SeqNo, Wal, WalError};

/// How long a merge that a caller wants waits for queries that read deleted records.
const READERS_WAIT_MAX: Duration = Duration::from_secs(120);
const READERS_POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) struct OneMachine {
    wal: Mutex<Box<dyn Wal>>,
    last_sequence: Mutex<SeqNo>,
}

impl Mode for OneMachine {
    fn threads(self: Arc<Self>, store: &StoreInner) -> Vec<Thread> {
        // The previous process may have ended between a deletion and the next flush.
        if !store.state.read().tombstones.is_empty() {
            self.end_log_file();
        }
        let replay = store.is_replaying().then(|| thread("needle-replay", StoreInner::run_replay));
        let others = [
            thread("needle-commit", StoreInner::run_commit_loop),
            thread("needle-coalesce", StoreInner::run_coalesce_loop),
            thread("needle-flush", move |store| self.run_flush_loop(store)),
            thread("needle-maintain", StoreInner::run_maintenance_loop),
        ];
        replay.into_iter().chain(others).collect()
    }

    fn is_shared(&self) -> bool {
        false
    }

    /// Appends the group to the log with one sync, makes its records readable, then acknowledges
    /// it: in this order for every request.
    fn commit(&self, shared: &StoreInner, mut group: Vec<PendingWrite>) {
        self.number(shared, &mut group);
        let frames: Vec<Frame> = group.iter().map(|pending| pending.frame.clone()).collect();
        drop(shared.reserve_lent.lock());
        let appended = self.wal.lock().append(&frames);
        match appended {
            Ok(()) => {
                *shared.last_append_failure.lock() = None;
                shared.metrics.wal_groups.inc();
                shared.metrics.wal_frames.inc_by(frames.len() as u64);
                shared
                    .metrics
                    .wal_bytes
                    .inc_by(frames.iter().map(|frame| frame.bytes() as u64).sum());
                self.apply(shared, group);
            }
            Err(WalError::Poisoned { .. }) => {
                let reason = appended.expect_err("matched as an error").to_string();
                tracing::error!(%reason, "the log is closed: no more records are accepted until a \
                                      restart");
                let reason = shared.poisoned.get_or_init(|| reason).clone();
                shared.metrics.wal_failures.inc();
                refuse(group, &AppendError::Poisoned(reason));
            }
            Err(error @ WalError::Refused { .. }) => {
                tracing::warn!(%error, "the log was not written; clients receive an error and may \
                                    retry");
                shared.metrics.wal_failures.inc();
                let error = AppendError::Disk(error.to_string());
                *shared.last_append_failure.lock() = Some(error.to_string());
                refuse(group, &error);
            }
        }
    }

    fn flush_all(&self, store: &StoreInner) -> Result<(), String> {
        store.wait_replayed()?;
        store.flush_all().map_err(|error| error.to_string())
    }

    fn release_log(&self, through: SeqNo) {
        if let Err(error) = self.wal.lock().forget(through) {
            tracing::warn!(%error, "an obsolete file of the log could not be deleted; the next \
                                    flush retries");
        }
    }

    fn end_log_file(&self) {
        self.wal.lock().end_file();
        self.release_log(SeqNo(0));
    }

    fn empty_log(&self, store: &StoreInner) -> Result<(), String> {
        self.end_log_file();
        self.flush_all(store)
    }

    fn merge_all(&self, store: &StoreInner) -> Result<(), String> {
        if !store.state.read().tombstones.is_empty() {
            self.empty_log(store)?;
        }
        let deadline = Instant::now() + READERS_WAIT_MAX;
        loop {
            while store.run_maintenance(MergeMode::Full)? {}
            if !store.has_files_with_deleted() {
                // A query may have ended after the last purge. Its file is gone now, and this step
                // removes the tombstones that waited for it.
                if store.tick_purge().map_err(|error| error.to_string())? {
                    continue;
                }
                return Ok(());
            }
            if Instant::now() >= deadline || store.is_closing() {
                return Err("a query still reads a file with deleted records: retry".to_owned());
            }
            store.closed_within(READERS_POLL_INTERVAL);
        }
    }

    fn stop(&self, store: &StoreInner) {
        if store.is_replaying() {
            return tracing::info!("the log was not replayed completely; the next start continues");
        }
        if let Err(error) = store.flush_all() {
            tracing::warn!(%error, "the flush failed; its records stay in the log and are \
                                    replayed at the next start");
        }
    }
}

impl OneMachine {
    pub(crate) fn new(wal: Box<dyn Wal>, last_sequence: SeqNo) -> OneMachine {
        OneMachine { wal: Mutex::new(wal), last_sequence: Mutex::new(last_sequence) }
    }

    /// Numbers frames and records. The numbers are written to the log, so that replay assigns the
    /// same ones.
    fn number(&self, shared: &StoreInner, group: &mut [PendingWrite]) {
        let mut sequence: SeqNo = *self.last_sequence.lock();
        let mut record: RecordId = shared.state.read().next_record;
        for pending in group {
            sequence = sequence.next();
            pending.frame.sequence = sequence;
            pending.frame.record_first = record;
            pending.batch.number(record);
            record = RecordId(record.0 + u64::from(pending.frame.record_count));
        }
    }

    fn apply(&self, shared: &StoreInner, group: Vec<PendingWrite>) {
        let now = shared.shard_writer.clock.monotonic();
        let mut acknowledgements = Vec::with_capacity(group.len());
        let mut state = shared.state.write();
        let numbered_before = state.next_record;
        for PendingWrite { frame, batch, claim, entry, done } in group {
            let stored = batch.records.num_rows();
            let seen: Option<AcceptedRequest> = claim
                .map(|claim| claim.stored(frame.arrival(), frame.record_count, frame.sequence));
            *self.last_sequence.lock() = frame.sequence;
            state.apply(frame.sequence, batch, seen, now);
            entry.stored(stored);
            acknowledgements.push((done, stored));
        }
        let next_record = state.next_record;
        shared.accounting.number(next_record.0 - numbered_before.0);
        shared.measure(&state);
        drop(state);
        shared.accepted.send_replace(next_record);
        shared.coalesce_wakeup.notify();
        for (done, stored) in acknowledgements {
            // The caller may no longer wait; its records are stored all the same.
            let _ = done.send(Ok(stored));
        }
    }

    /// Flushes until the store closes. A panic ends only the current attempt.
    fn run_flush_loop(&self, store: &StoreInner) {
        lower_thread_priority();
        while catch_unwind(AssertUnwindSafe(|| self.flush_when_due(store))).is_err() {
            store.metrics.count_failure(Step::Flush);
            *store.last_flush_failure.lock() =
                Some("background work failed and was restarted".to_owned());
        }
    }

    fn flush_when_due(&self, store: &StoreInner) {
        while !store.is_closing() {
            store.flush_wakeup.wait_for(FLUSH_CHECK_INTERVAL);
            store.dedup_window.forget(store.shard_writer.seen_since(), self.wal.lock().oldest());
            store.retry_after_full_disk();
            if let Err(error) = store.tick_flush() {
                store.metrics.count_failure(Step::Flush);
                tracing::warn!(%error, "the flush failed and will be retried; its records stay in \
                                        memory and in the log");
            }
        }
    }
}
