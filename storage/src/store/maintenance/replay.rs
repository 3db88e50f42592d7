//! Replays the log: records that are in no shard yet become readable again, in the order in which
//! they were accepted. New records are accepted at the same time.
//!
//! New records are also flushed during the replay, to limit memory. But these flushes are published
//! only at the end of the replay, because the checkpoint in the catalog means that every earlier
//! frame is in shards. A crash before that loses these shards and no record, because the records
//! are still in the log.

mod attempt;
mod large_frames;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::executor::block_on;
use object_store::ObjectStoreExt as _;
use object_store::path::Path;

use crate::compaction::{FlushError, FlushOutput};
use crate::disk::Disk;
use crate::layout::POSTPONED_DIR;
use crate::memtable::{DataGap, ImmutableMemtable, MemBatch, ReplayProgress};
use crate::model::RecordId;
use crate::shard::ShardMeta;
use crate::store::StoreInner;
use crate::wal::{Frame, PostponedFrame, ReplayReader, SeqNo, SharedDecoder};
use attempt::ReplayAttempt;

/// How long a failed replay waits before it retries; the usual reason is a full disk.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Why a replay stopped. It will be retried; its records stay in the log.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReplayError {
    #[error("reading the log: {0}")]
    Read(std::io::Error),
    #[error("writing {path}: {error}")]
    SetAside { path: PathBuf, error: std::io::Error },
    #[error(transparent)]
    Flush(#[from] FlushError),
}

/// The frames that were in the log at the start and are in no shard.
pub(crate) struct Replay {
    unreplayed: ReplayReader,
    decode: SharedDecoder,
    /// The current frame, until it is applied.
    frame: Option<Frame>,
    /// Shards that a crash left unpublished, and their last frames. The log still has their
    /// records.
    leftovers: Vec<(Path, SeqNo)>,
    /// The folder for frames that cannot be decoded.
    quarantine_folder: PathBuf,
    disk: Arc<dyn Disk>,
    /// Whether there was such a frame.
    has_undecodable: bool,
    /// The folder for frames that need more memory than there is.
    postponed_folder: PathBuf,
    /// Postponed frames that are replayed now, because there is more memory.
    due: VecDeque<PostponedFrame>,
    /// The bytes of all of them at the start.
    due_bytes: u64,
    /// The memory limit of this process in bytes; the largest number if it is unknown.
    memory_limit: u64,
    /// The note of the large frame that is being replayed.
    attempt: ReplayAttempt,
    /// A large frame whose records are in memory, without its payload.
    unflushed_large: Option<Frame>,
}

impl Replay {
    /// `own` is the folder for everything that is not a shard, and `postponed` are the frames in
    /// its folder for postponed ones.
    pub(crate) fn new(
        unreplayed: ReplayReader,
        decode: SharedDecoder,
        leftovers: Vec<(Path, SeqNo)>,
        own: &std::path::Path,
        disk: Arc<dyn Disk>,
        postponed: &[PostponedFrame],
        memory_limit: u64,
    ) -> Replay {
        let is_due = |frame: &&PostponedFrame| frame.is_due(memory_limit);
        let due: VecDeque<PostponedFrame> = postponed.iter().filter(is_due).cloned().collect();
        Replay {
            unreplayed,
            decode,
            frame: None,
            leftovers,
            quarantine_folder: own.join("undecodable"),
            disk: disk.clone(),
            has_undecodable: false,
            postponed_folder: own.join(POSTPONED_DIR),
            due_bytes: due.iter().map(|frame| frame.header.payload_bytes() as u64).sum(),
            due,
            memory_limit,
            attempt: ReplayAttempt::open(disk, own.join("replaying")),
            unflushed_large: None,
        }
    }

    /// The bytes of all frames to replay.
    pub(crate) fn bytes(&self) -> u64 {
        self.unreplayed.bytes() + self.due_bytes
    }

    /// The progress, if records below `readable` are readable; none when there is nothing to
    /// replay.
    pub(crate) fn progress(&self, readable: RecordId) -> Option<ReplayProgress> {
        let (bytes_read, bytes) = (self.unreplayed.bytes_read(), self.bytes());
        (bytes > 0).then_some(ReplayProgress { bytes_read, bytes, readable })
    }

    /// The current frame: the next one, or one that failed before.
    fn frame(&mut self) -> Result<Option<Frame>, ReplayError> {
        if self.frame.is_none() {
            self.frame = self.unreplayed.next().map_err(ReplayError::Read)?;
        }
        Ok(self.frame.clone())
    }

    /// The records of a frame, with the ids that they got when they were accepted; none if it has
    /// none.
    fn batch(&self, frame: &Frame) -> Result<Option<MemBatch>, String> {
        MemBatch::of_frame(frame, frame.record_first, &self.decode)
    }

    /// Stores the bytes of a frame that matches its checksum but cannot be decoded: another version
    /// of the decoder accepted it.
    fn keep_undecodable(&mut self, frame: &Frame, reason: &str) -> Result<(), ReplayError> {
        let path = self.quarantine_folder.join(format!("{:020}.frame", frame.sequence.0));
        tracing::error!(%reason, path = %path.display(), "a request of the log cannot be decoded; \
                                                          it was quarantined");
        let mut bytes = Vec::new();
        frame.write(&mut bytes);
        let write = || {
            self.disk.create_folder(&self.quarantine_folder)?;
            let file = self.disk.create(&path)?;
            file.write_at(&bytes, 0)?;
            file.sync_data()?;
            self.disk.sync_folder(&self.quarantine_folder)
        };
        write().map_err(|error| ReplayError::SetAside { path: path.clone(), error })?;
        self.has_undecodable = true;
        Ok(())
    }
}

impl StoreInner {
    /// Whether records of the log are not readable yet.
    pub(crate) fn is_replaying(&self) -> bool {
        self.state.read().replay.is_some()
    }

    /// Replays until all records of the log are readable or the store closes.
    pub(crate) fn run_replay(shared: &StoreInner) {
        while !shared.is_closing() {
            let failure = match catch_unwind(AssertUnwindSafe(|| shared.tick_replay())) {
                Ok(Ok(true)) => continue,
                Ok(Ok(false)) => return,
                Ok(Err(error)) => error.to_string(),
                Err(_) => "an internal error".to_owned(),
            };
            tracing::warn!(%failure, "replaying the log failed and will be retried");
            // A successful flush clears it.
            *shared.last_flush_failure.lock() = Some(failure);
            shared.closed_within(RETRY_AFTER);
        }
        // The process was not killed, so the current frame is not the reason of its end.
        if let Some(replay) = shared.replay.lock().as_mut() {
            replay.attempt.end();
        }
    }

    /// Replays the next frame, or flushes the replayed records when they reach the size limit.
    /// Returns whether there is more to do.
    pub(crate) fn tick_replay(&self) -> Result<bool, ReplayError> {
        let mut replaying = self.replay.lock();
        let Some(replay) = replaying.as_mut() else { return Ok(false) };
        // Batches whose flush failed come first.
        let is_full = {
            let state = self.state.read();
            state.replayed.immutable.is_some()
                || state.replayed.bytes() >= self.settings.flush_bytes
        };
        if is_full || replay.unflushed_large.is_some() {
            self.flush_replayed(replay)?;
        }
        if let Some(large) = replay.unflushed_large.take() {
            self.end_large_frame(replay, &large);
        }
        let Some(frame) = replay.frame()? else {
            if self.replay_postponed(replay)? {
                return Ok(true);
            }
            replay.attempt.end();
            self.finish_replay(replay)?;
            *replaying = None;
            self.replayed.notify_all();
            return Ok(false);
        };
        if !self.begin_frame(replay, &frame)? {
            self.apply_replayed(replay, &frame, None);
            return Ok(true);
        }
        match replay.batch(&frame) {
            Ok(batch) => self.apply_replayed(replay, &frame, batch),
            Err(reason) => {
                replay.keep_undecodable(&frame, &reason)?;
                self.apply_replayed(replay, &frame, None);
            }
        }
        Ok(true)
    }

    fn apply_replayed(&self, replay: &mut Replay, frame: &Frame, batch: Option<MemBatch>) {
        let now = self.shard_writer.clock.monotonic();
        let mut state = self.state.write();
        replay.frame = None;
        if replay.attempt.frame() == Some(frame.sequence) {
            replay.unflushed_large = Some(frame.without_payload());
        }
        if let Some(batch) = batch {
            self.metrics.records_replayed.inc_by(batch.records.num_rows() as u64);
            state.replayed.apply(frame.sequence, batch, frame.seen(), now);
        }
        state.replay = replay.progress(frame.record_next());
        drop(state);
        self.coalesce_wakeup.notify();
        self.metrics
            .replay_left_bytes
            .set((replay.unreplayed.bytes() - replay.unreplayed.bytes_read()) as i64);
    }

    /// Flushes replayed records, as in normal operation.
    fn flush_replayed(&self, replay: &mut Replay) -> Result<(), FlushError> {
        self.make_headroom();
        self.with_reserve(|| self.write_replayed(replay))
    }

    fn write_replayed(&self, replay: &mut Replay) -> Result<(), FlushError> {
        let _one_at_a_time = self.flushing.lock();
        let frozen = self.state.write().rotate_replayed();
        let Some(frozen) = frozen else { return Ok(()) };
        let FlushOutput { shards, keys } = self.write_shards(&frozen)?;
        self.remove_leftovers(replay, &shards, frozen.last);
        self.note_flush(self.shard_writer.publish(
            &shards,
            &frozen.seen,
            frozen.last,
            frozen.next_record,
        ))?;
        let mut state = self.state.write();
        state.install_replayed(shards);
        self.measure(&state);
        drop(state);
        self.after_flush(&keys, frozen.last);
        Ok(())
    }

    /// Ends the replay after the last frame: from now on there is one memtable. If newer records
    /// were already flushed, the remaining replayed records are flushed too, and all of these
    /// shards are published at once.
    fn finish_replay(&self, replay: &mut Replay) -> Result<(), FlushError> {
        // No other thread writes shards now.
        let maintenance = self.maintenance.lock();
        let _one_at_a_time = self.flushing.lock();
        // Unlisted files that stay are reported before responses count as complete.
        let can_join = self.state.read().can_merge_buffers();
        if can_join {
            self.remove_leftovers(replay, &[], replay.unreplayed.last());
            self.merge_buffers();
        } else {
            self.publish_all(replay)?;
        }
        drop(maintenance);
        self.metrics.replay_left_bytes.set(0);
        Ok(())
    }

    fn merge_buffers(&self) {
        let mut state = self.state.write();
        state.merge_buffers();
        self.measure(&state);
    }

    /// Publishes the deferred shards together with the remaining replayed records.
    fn publish_all(&self, replay: &mut Replay) -> Result<(), FlushError> {
        let frozen: Option<Arc<ImmutableMemtable>> = self.state.write().rotate_replayed();
        let FlushOutput { shards, keys } = frozen
            .as_deref()
            .map_or_else(|| Ok(FlushOutput::default()), |frozen| self.write_shards(frozen))?;
        let (mut all, mut seen, flushed, next_record) = {
            let state = self.state.read();
            let held = &state.unpublished;
            (
                held.shards.clone(),
                held.seen.clone(),
                held.last.unwrap_or_default().max(replay.unreplayed.last()),
                state.next_record,
            )
        };
        all.extend(shards.iter().cloned());
        seen.extend(frozen.iter().flat_map(|frozen| &frozen.seen).copied());
        self.remove_leftovers(replay, &shards, flushed);
        self.note_flush(self.shard_writer.publish(&all, &seen, flushed, next_record))?;
        let mut state = self.state.write();
        state.install_replayed(shards);
        state.unpublished = Default::default();
        state.replay = None;
        self.measure(&state);
        drop(state);
        self.after_flush(&keys, flushed);
        Ok(())
    }

    /// Removes unpublished shards of frames up to `through`: their records were replayed and are in
    /// `written` or in memory. This is done before publishing. Afterwards such a shard would look
    /// like one that the catalog lost. If a frame could not be decoded, its records may be only in
    /// such a shard: then the shard stays, and is reported.
    fn remove_leftovers(&self, replay: &mut Replay, written: &[ShardMeta], through: SeqNo) {
        let has_undecodable = replay.has_undecodable;
        // Skips a file that was overwritten by a new shard of the same name.
        replay
            .leftovers
            .retain(|(location, _)| !written.iter().any(|shard| shard.path == location.as_ref()));
        for (location, _) in replay.leftovers.extract_if(.., |(_, last)| *last <= through) {
            if has_undecodable {
                tracing::warn!(shard = %location, "this shard is not in the catalog; it is kept \
                                                   and not searched");
                self.state.write().unreadable.push(DataGap::unlisted(&location));
            } else if let Err(error) = block_on(self.shard_writer.objects.delete(&location)) {
                tracing::warn!(%error, "an unpublished shard cannot be deleted");
            }
        }
    }

    /// Waits until the whole log is readable. An error is the reason why it is not.
    pub(crate) fn wait_replayed(&self) -> Result<(), String> {
        let mut replay = self.replay.lock();
        while replay.is_some() {
            if self.is_closing() {
                return Err(
                    "the server is shutting down and the log is not replayed completely".to_owned()
                );
            }
            if let Some(failure) = self.last_flush_failure.lock().clone() {
                return Err(format!("the log is not replayed completely: {failure}"));
            }
            self.replayed.wait_for(&mut replay, Duration::from_millis(50));
        }
        Ok(())
    }
}
