//! Leaves out the batches of a file that cannot have a match.
//!
//! The first record of a batch may continue the last one before it, so that batch is passed on too.

use needle_ingest::{BodyFilter, TextNotice};

use super::{BATCH_BYTES, Batch, Sink, Target};
use crate::cli::client::Parameters;

/// Which batches are skipped.
#[derive(Clone, Copy)]
pub(super) struct Skipping<'f> {
    pub(super) filter: &'f BodyFilter,
    /// So many bytes at the start of each input are never skipped.
    pub(super) first_bytes: usize,
    /// The most bytes of all inputs that are passed on.
    pub(super) bytes_max: u64,
}

#[derive(Debug, thiserror::Error)]
#[error("too many batches may have a match")]
pub(super) struct TooManyCandidates;

/// Passes on the batches of one input that may have a match.
pub(super) struct Candidates<'a> {
    sink: &'a mut dyn Sink,
    skipping: Option<Skipping<'a>>,
    /// The bytes that may still be passed on.
    room_bytes: &'a mut u64,
    read_bytes: usize,
    /// The last batch, if it has no match.
    held: Option<Batch>,
    pub(super) has_skipped: bool,
}

impl<'a> Candidates<'a> {
    pub(super) fn new(
        sink: &'a mut dyn Sink,
        skipping: Option<Skipping<'a>>,
        room_bytes: &'a mut u64,
    ) -> Candidates<'a> {
        Candidates { sink, skipping, room_bytes, read_bytes: 0, held: None, has_skipped: false }
    }

    fn skips(&self, batch: &Batch) -> bool {
        let Some(Skipping { filter, first_bytes, .. }) = self.skipping else { return false };

        // The server may refuse a very long line, which the user must be told.
        let is_short = batch.body.len() < 2 * BATCH_BYTES;
        batch.target == Target::Lines
            && is_short
            && self.read_bytes > first_bytes
            && !filter.may_match(&batch.body)
    }
}

impl Sink for Candidates<'_> {
    fn batch(&mut self, batch: Batch) -> anyhow::Result<()> {
        self.read_bytes += batch.body.len();
        if self.skips(&batch) {
            self.held = Some(batch);
            self.has_skipped = true;
            return Ok(());
        }
        for batch in self.held.take().into_iter().chain([batch]) {
            let room_bytes = self.room_bytes.checked_sub(batch.body.len() as u64);
            *self.room_bytes = room_bytes.ok_or(TooManyCandidates)?;
            self.sink.batch(batch)?;
        }
        Ok(())
    }

    fn describe(&mut self, parameters: Parameters) {
        self.sink.describe(parameters);
    }

    fn reject(&mut self, line: u64, reason: &str) {
        self.sink.reject(line, reason);
    }

    fn notice(&mut self, file: &str, notice: TextNotice) {
        self.sink.notice(file, notice);
    }
}
