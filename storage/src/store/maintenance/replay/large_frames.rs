//! Replays large frames without the risk that a lack of memory ends every start.
//!
//! A request may have been accepted under a higher memory limit than there is now. If the kernel
//! kills the process while it replays the request, the next start would end in the same way. So a
//! large frame is replayed alone: earlier records are flushed before it and its own after it, and
//! its number is noted in a file meanwhile. If two starts in a row ended during the same frame, the
//! third one postpones it: the frame moves to a file of its own, and responses report that its
//! records are missing. A start with more memory replays it from there.

use std::io;
use std::sync::Arc;

use super::{Replay, ReplayError};
use crate::compaction::{FlushError, FlushOutput};
use crate::memtable::{ImmutableMemtable, MemBatch};
use crate::model::column;
use crate::predicate::RequiredColumns;
use crate::shard::{Projection, ShardMeta};
use crate::store::StoreInner;
use crate::wal::{Frame, PostponedFrame, SeqNo};

/// The number of starts in a row that may end during the same frame.
const INTERRUPTIONS_MAX: u32 = 2;
/// Smaller frames are replayed like all others, however low the limits are.
const LARGE_BYTES_MIN: usize = 1 << 20;

impl StoreInner {
    /// Prepares the replay of a frame of the log. Returns false if the frame is postponed.
    pub(super) fn begin_frame(
        &self,
        replay: &mut Replay,
        frame: &Frame,
    ) -> Result<bool, ReplayError> {
        let postponed = self.state.read().postponed.clone();
        let copy = postponed.iter().find(|postponed| postponed.is_copy_of(frame));
        if copy.is_some_and(|copy| !copy.is_due(replay.memory_limit)) {
            return Ok(false);
        }
        let large_bytes = self.settings.flush_bytes.max(LARGE_BYTES_MIN);
        if copy.is_none() && frame.payload_bytes() < large_bytes {
            return Ok(true);
        }
        self.begin_large_frame(replay, frame, copy)
    }

    /// Flushes what is in memory, and notes the frame. Postpones it if it ended too many starts.
    fn begin_large_frame(
        &self,
        replay: &mut Replay,
        frame: &Frame,
        copy: Option<&PostponedFrame>,
    ) -> Result<bool, ReplayError> {
        if replay.attempt.interruptions(frame.sequence) >= INTERRUPTIONS_MAX {
            self.postpone(replay, frame, copy.cloned())?;
            return Ok(false);
        }
        self.flush_replayed(replay)?;
        replay.attempt.begin(frame.sequence);
        Ok(true)
    }

    fn postpone(
        &self,
        replay: &mut Replay,
        frame: &Frame,
        copy: Option<PostponedFrame>,
    ) -> Result<(), ReplayError> {
        let (disk, limit) = (replay.disk.as_ref(), replay.memory_limit);
        let folder = &replay.postponed_folder;
        let written = match copy {
            Some(mut copy) => copy.set_limit(disk, limit).map(|()| copy),
            None => PostponedFrame::write(disk, folder, frame, limit),
        };
        let written =
            written.map_err(|error| ReplayError::SetAside { path: folder.clone(), error })?;
        tracing::error!(path = %written.path.display(), "needle ended {INTERRUPTIONS_MAX} times \
                                                         while it replayed the same frame: \
                                                         {written}");
        replay.attempt.end();
        replay.due.retain(|due| !due.is_copy_of(frame));
        let mut state = self.state.write();
        state.postponed.retain(|postponed| !postponed.is_copy_of(frame));
        state.postponed.push(written);
        Ok(())
    }

    /// Completes a large frame whose records are in shards now.
    pub(super) fn end_large_frame(&self, replay: &mut Replay, frame: &Frame) {
        let postponed = self.state.read().postponed.clone();
        if let Some(copy) = postponed.into_iter().find(|copy| copy.is_copy_of(frame)) {
            self.remove_postponed(replay, &copy);
        }
        replay.attempt.end();
    }

    /// Removes the file of a frame that was replayed. Until this succeeds, deletions that apply to
    /// its records are kept.
    fn remove_postponed(&self, replay: &mut Replay, done: &PostponedFrame) {
        match done.remove(replay.disk.as_ref()) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                tracing::warn!(%error, path = %done.path.display(), "cannot remove the file of a \
                                                                     replayed frame");
            }
            _ => self.state.write().postponed.retain(|postponed| postponed != done),
        }
        replay.due.retain(|due| due != done);
    }

    /// Replays the next postponed frame that is no longer in the log. Returns whether there was
    /// one.
    pub(super) fn replay_postponed(&self, replay: &mut Replay) -> Result<bool, ReplayError> {
        let Some(postponed) = replay.due.front().cloned() else { return Ok(false) };
        match self.has_records_of(&postponed.header) {
            Ok(true) => self.remove_postponed(replay, &postponed),
            Ok(false) => {
                if self.begin_large_frame(replay, &postponed.header, Some(&postponed))? {
                    self.replay_file(replay, &postponed)?;
                }
            }
            Err(error) => tracing::error!(%error, "{postponed}, and cannot be replayed now"),
        }
        replay.due.retain(|due| *due != postponed);
        Ok(true)
    }

    fn replay_file(
        &self,
        replay: &mut Replay,
        postponed: &PostponedFrame,
    ) -> Result<(), ReplayError> {
        match postponed.read(replay.disk.as_ref()) {
            Ok(frame) => {
                self.flush_alone(replay, &frame)?;
                self.end_large_frame(replay, &frame);
            }
            Err(error) => {
                tracing::error!(%error, "{postponed}, and its file cannot be read");
                replay.attempt.end();
            }
        }
        Ok(())
    }

    /// Whether a shard has records of this frame: the process ended after they were published and
    /// before the file of the frame was removed.
    fn has_records_of(&self, frame: &Frame) -> Result<bool, FlushError> {
        let records = frame.record_first..frame.record_next();
        let columns = RequiredColumns::default().with(&[column::RECORD_ID]);
        let shards = self.state.read().shards.clone();
        let mut found = false;
        let overlaps =
            |shard: &ShardMeta| shard.record_min < records.end && shard.record_max >= records.start;
        for shard in shards.iter().filter(|shard| overlaps(shard)) {
            self.read_segments(shard, overlaps, |reader| {
                let columns = Projection::Columns(&columns);
                reader.read_once(&reader.all(), columns, &mut |view, _| {
                    found |= (0..view.len()).any(|row| records.contains(&view.record_id(row)));
                    Ok(!found)
                })
            })?;
        }
        Ok(found)
    }

    /// Flushes the records of a frame to shards of their own, with the ids that they got when they
    /// were accepted. The position of the log does not change.
    fn flush_alone(&self, replay: &mut Replay, frame: &Frame) -> Result<(), ReplayError> {
        let batch: MemBatch = match replay.batch(frame) {
            Ok(Some(batch)) => batch,
            Ok(None) => return Ok(()),
            Err(reason) => return replay.keep_undecodable(frame, &reason),
        };
        let _one_at_a_time = self.flushing.lock();
        let next_record = self.state.read().next_record;
        let rows = batch.records.num_rows() as u64;
        let alone = ImmutableMemtable {
            batches: vec![Arc::new(batch)],
            seen: frame.seen().into_iter().collect(),
            first: frame.sequence,
            last: frame.sequence,
            next_record,
        };
        let FlushOutput { shards, keys } = self.write_shards(&alone)?;
        self.note_flush(self.shard_writer.publish(&shards, &alone.seen, SeqNo(0), next_record))?;
        self.metrics.records_replayed.inc_by(rows);
        let mut state = self.state.write();
        state.install_replayed(shards);
        self.measure(&state);
        drop(state);
        self.after_flush(&keys, SeqNo(0));
        Ok(())
    }
}
