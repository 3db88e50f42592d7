//! Runs the store's background threads. Each function does one step, so that tests can call it
//! directly.

mod claims;
mod coalesce;
mod disk_limit;
mod disk_reserve;
mod gc;
mod id_index;
mod merge;
mod purge;
mod release;
mod replay;
mod retention_guard;
mod retention_preview;
mod round;
mod skipped;
#[cfg(test)]
mod tests;
mod upgrade;
mod wakeup;

use std::collections::{HashMap, HashSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::compaction::{Claim, FlushError, FlushOutput, MergeMode, TrustedClock};
use crate::id_index::ShardKeys;
use crate::memtable::{ImmutableMemtable, ShardList};
use crate::metrics::Step;
use crate::retention::RetentionInForce;
use crate::shard::ShardMeta;
use crate::store::StoreInner;
use crate::thread_priority::lower_thread_priority;
use crate::wal::{SeqNo, short_segment_bytes};

pub(crate) use disk_reserve::DiskReserve;
pub(crate) use gc::ObsoleteFile;
use purge::PurgeState;
pub use release::RecordBounds;
pub(crate) use replay::Replay;
pub(crate) use retention_guard::RetentionGuard;
pub use retention_preview::{ExpiringRecords, RetentionChange};
pub(crate) use round::MaintenanceRound;
use skipped::SkippedShards;
pub(crate) use wakeup::Wakeup;

/// How often the flush thread checks for work when nothing wakes it.
pub(super) const FLUSH_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How often the maintenance thread checks for shards to merge, to purge and to delete.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(5);

/// The state of the maintenance thread between its rounds.
pub(crate) struct MaintenanceState {
    /// Files of replaced shards.
    obsolete_files: Vec<ObsoleteFile>,
    /// Shards that need too much memory to be merged.
    too_large: HashSet<String>,
    /// Shards that cannot share a file with the one before them.
    misfits: HashSet<String>,
    skipped: SkippedShards,
    /// What other processes have claimed, as far as this round has found.
    of_others: HashSet<String>,
    /// Compound shards that may have legacy segments, the newest last; none until they are listed.
    unexamined: Option<Vec<Arc<ShardMeta>>>,
    /// Shards whose records all belong to services that are kept for ever.
    kept_longest: HashSet<String>,
    /// What earlier rounds found in shards, so that they are not read again.
    purge_states: HashMap<String, PurgeState>,
    trusted_clock: TrustedClock,
    retention: Arc<RetentionInForce>,
    /// Whether the operator allowed `disk_limit` to delete more than half of the data, once.
    large_deletion_is_meant: bool,
}

impl MaintenanceState {
    pub(crate) fn new(
        obsolete_files: Vec<ObsoleteFile>,
        trusted_clock: TrustedClock,
        retention: Arc<RetentionInForce>,
        large_deletion_is_meant: bool,
    ) -> MaintenanceState {
        MaintenanceState {
            obsolete_files,
            too_large: HashSet::new(),
            misfits: HashSet::new(),
            skipped: SkippedShards::default(),
            of_others: HashSet::new(),
            unexamined: None,
            kept_longest: HashSet::new(),
            purge_states: HashMap::new(),
            trusted_clock,
            retention,
            large_deletion_is_meant,
        }
    }

    /// Whether a shard is skipped, or another process has claimed it.
    fn is_unavailable(&self, path: &str) -> bool {
        self.skipped.contains(path) || self.of_others.contains(path)
    }

    /// The size of the files of replaced shards.
    fn garbage_bytes(&self) -> u64 {
        self.obsolete_files.iter().map(ObsoleteFile::bytes).sum()
    }

    /// Removes the state of shards that no longer exist.
    fn keep_only(&mut self, shards: &ShardList) {
        let sets = [&self.too_large, &self.misfits, &self.kept_longest];
        if self.purge_states.len() + sets.map(HashSet::len).iter().sum::<usize>() > 2 * shards.len()
        {
            let there: HashSet<&str> = shards.iter().map(|shard| shard.path.as_str()).collect();
            self.purge_states.retain(|path, _| there.contains(path.as_str()));
            self.too_large.retain(|path| there.contains(path.as_str()));
            self.misfits.retain(|path| there.contains(path.as_str()));
            self.kept_longest.retain(|path| there.contains(path.as_str()));
        }
    }
}

impl StoreInner {
    /// Commits until the queue is closed. After a panic it is unknown what is on disk, so nothing
    /// is accepted any more.
    pub(crate) fn run_commit_loop(shared: &StoreInner) {
        if catch_unwind(AssertUnwindSafe(|| shared.mode.commit_all(shared))).is_err() {
            let reason = shared.poisoned.get_or_init(|| "the commit thread failed".to_owned());
            tracing::error!(%reason, "no more records are accepted until a restart");
            shared.queue.close();
            shared.queue.discard();
        }
    }

    /// After a failed write to the log, checks whether writing works again. A server that is not
    /// ready receives no requests, so it would not notice otherwise.
    pub(super) fn retry_after_full_disk(&self) {
        if self.last_append_failure.lock().is_none() || self.poisoned.get().is_some() {
            return;
        }
        let bytes = short_segment_bytes(self.settings.wal_segment_bytes);
        if self.disk_reserve.try_lock().is_some_and(|reserve| reserve.probe(bytes).is_ok()) {
            *self.last_append_failure.lock() = None;
        }
    }

    pub(crate) fn tick_flush(&self) -> Result<bool, FlushError> {
        // The immutable batches are already being flushed. Waiting for that would flush later
        // records too early.
        if self.flushing.is_locked() {
            return Ok(false);
        }
        // A flush frees the files of the log, and leaves deleted records out.
        let lacks_space = self.last_append_failure.lock().is_some();
        let due = {
            let state = self.state.read();
            let age = state
                .accepted
                .oldest
                .map(|since| self.shard_writer.clock.monotonic().saturating_sub(since));
            let old = age
                .is_some_and(|age| age >= Duration::from_millis(self.settings.flush_interval_ms));
            old || state.accepted.immutable.is_some()
                || state.accepted.bytes() >= self.settings.flush_bytes
        };
        if due || lacks_space { self.flush_once() } else { Ok(false) }
    }

    /// Flushes all records that were accepted before this call. It does not wait for an empty
    /// memtable, which a server with many senders never has.
    pub(crate) fn flush_all(&self) -> Result<(), FlushError> {
        // Batches whose flush runs or has failed come first, then later ones.
        if self.state.read().accepted.immutable.is_some() {
            self.flush_once()?;
        }
        self.flush_once().map(drop)
    }

    /// Flushes the accepted records. Returns whether there were any.
    fn flush_once(&self) -> Result<bool, FlushError> {
        if self.state.read().accepted.is_empty() {
            return Ok(false);
        }
        self.make_headroom();
        let has_flushed = self.with_reserve(|| self.flush_memtable())?;
        self.resize_reserve();
        Ok(has_flushed)
    }

    fn flush_memtable(&self) -> Result<bool, FlushError> {
        let _one_at_a_time = self.flushing.lock();
        let (frozen, is_replaying) = {
            let mut state = self.state.write();
            let Some(frozen) = state.rotate() else { return Ok(false) };
            // The replay ends under the same lock.
            (frozen, state.replay.is_some())
        };
        let FlushOutput { shards, keys } = self.write_shards(&frozen)?;
        if !is_replaying {
            self.note_flush(self.shard_writer.publish(
                &shards,
                &frozen.seen,
                frozen.last,
                frozen.next_record,
            ))?;
        }
        {
            let mut state = self.state.write();
            if is_replaying {
                state.defer_publication(&shards, &frozen);
            }
            state.install_flushed(shards);
            self.measure(&state);
        }
        self.after_flush(&keys, if is_replaying { SeqNo(0) } else { frozen.last });
        Ok(true)
    }

    /// Writes the shards of immutable batches on one machine.
    pub(crate) fn write_shards(
        &self,
        frozen: &ImmutableMemtable,
    ) -> Result<FlushOutput, FlushError> {
        self.write_claimed(frozen, self.shard_writer.local_claim.as_ref())
    }

    /// Writes the shards of batches that this process has claimed.
    pub(crate) fn write_claimed(
        &self,
        frozen: &ImmutableMemtable,
        claim: &dyn Claim,
    ) -> Result<FlushOutput, FlushError> {
        let flushed = self.shard_writer.flush(frozen, &self.tombstones(), claim);
        self.note_flush(flushed)
    }

    /// Stores the error of a flush, or clears it after a success.
    pub(crate) fn note_flush<T>(&self, result: Result<T, FlushError>) -> Result<T, FlushError> {
        *self.last_flush_failure.lock() = result.as_ref().err().map(ToString::to_string);
        result.inspect_err(|_| {
            self.metrics.flush_failures.inc();
        })
    }

    /// Runs after the shards of a flush are installed: updates the id index, and removes the frames
    /// up to `through` from the log.
    pub(crate) fn after_flush(&self, keys: &[ShardKeys], through: SeqNo) {
        self.metrics.flushes.inc();
        // Only now, because the index removes flushes that belong to no shard. Until then lookups
        // read these shards directly.
        self.shard_writer.id_index.add_flushed(keys);
        if self.shard_writer.id_index.has_too_many_parts() {
            self.closed.1.notify_all();
        }
        self.mode.release_log(through);
    }

    /// Maintains the shards until the store closes, one round at a time.
    pub(crate) fn run_maintenance_loop(shared: &StoreInner) {
        lower_thread_priority();
        while !shared.is_closing() {
            if shared.run_maintenance(MergeMode::Background) != Ok(true) {
                shared.closed_within(MAINTENANCE_INTERVAL);
            }
        }
    }

    /// Runs one maintenance round: purges and merges shards, deletes obsolete files, and maintains
    /// the id index. Returns whether there was anything to write. A failure is returned only when
    /// the other steps have nothing left to do.
    pub(crate) fn run_maintenance(&self, effort: MergeMode) -> Result<bool, String> {
        let mut round = MaintenanceRound::new(self, effort);
        if self.mode.begin_maintenance(&mut round) {
            // First the steps that free space, because the others may fail without it.
            round.step(Step::Garbage, || self.free_space(Self::tick_gc));
            round.write(Step::Purge, || self.free_space(Self::tick_purge));
            round.step(Step::Garbage, || self.free_space(Self::tick_gc));
            round.write(Step::DiskLimit, || self.free_space(Self::keep_below_limit));
            if !round.has_more {
                let effort = round.effort;
                round.write(Step::Merge, || self.tick_merge(effort));
                round.step(Step::Garbage, || self.tick_gc());
            }
            self.resize_reserve();
            round.write(Step::IdIndex, || self.tick_id_index());
            round.waits_for_others =
                !std::mem::take(&mut self.maintenance.lock().of_others).is_empty();
            self.mode.end_maintenance(&mut round);
        }
        match round.failure {
            Some(failure) if !round.has_more => Err(failure),
            _ => Ok(round.has_more),
        }
    }

    /// Runs a step that frees space, and needs a little space for that.
    fn free_space(&self, step: fn(&Self) -> Result<bool, FlushError>) -> Result<bool, FlushError> {
        // Space does not help with a shard that cannot be read.
        let attempt = || match step(self) {
            result @ (Ok(_) | Err(FlushError::Read { .. })) => Ok(result),
            Err(error) => Err(error),
        };
        let result = self.with_reserve(attempt).flatten();
        self.resize_reserve();
        result
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.closing.load(Ordering::Relaxed)
    }

    /// Waits for this interval, until there is urgent work, or until the store closes. Returns
    /// whether it closed.
    pub(crate) fn closed_within(&self, interval: Duration) {
        let (closed, condition) = &self.closed;
        let mut closed = closed.lock();
        if !*closed {
            condition.wait_for(&mut closed, interval);
        }
    }
}
