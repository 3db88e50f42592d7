//! Reads the frames that are still in the log, and decides which of them the next start replays.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::path::Path;

use crate::compaction::ShardName;
use crate::disk::Disk;
use crate::model::RecordId;
use crate::wal::{AcceptedRequest, Frame, ScannedRegion, SegmentFile, SeqNo, for_each_region};

/// The complete frames of a log.
#[derive(Debug, Default)]
pub(super) struct LoggedFrames {
    /// By sequence number: the record id after its last record, and its request.
    frames: BTreeMap<SeqNo, (RecordId, Option<AcceptedRequest>)>,
}

impl LoggedFrames {
    /// Reads the log in a folder.
    pub(super) fn read(disk: &dyn Disk, folder: &Path) -> std::io::Result<LoggedFrames> {
        let mut logged = LoggedFrames::default();
        for (_, file) in SegmentFile::list(disk, folder)? {
            let Ok(_) = for_each_region::<Infallible>(&file?, SeqNo(0), &mut |piece| {
                if let ScannedRegion::Frame(frame) = piece {
                    logged.add(&frame);
                }
                Ok(())
            });
        }
        Ok(logged)
    }

    fn add(&mut self, frame: &Frame) {
        let request = frame.digest.map(|digest| AcceptedRequest {
            digest,
            arrival: frame.arrival(),
            records: frame.record_count,
        });
        self.frames.insert(
            frame.sequence,
            (RecordId(frame.record_first.0 + u64::from(frame.record_count)), request),
        );
    }

    /// Whether all frames of a shard are in the log, so that a replay restores its records.
    pub(super) fn holds(&self, shard: &ShardName) -> bool {
        shard.rewrite.is_none()
            && (shard.first.0..=shard.last.0).all(|frame| self.frames.contains_key(&SeqNo(frame)))
    }

    /// The first gap before `end` between the frames of these shards, as a name.
    pub(super) fn without(&self, shards: &[ShardName], end: SeqNo) -> Option<ShardName> {
        let is_in =
            |frame: SeqNo| shards.iter().any(|shard| shard.first <= frame && frame <= shard.last);
        let first =
            self.frames.range(..end).map(|(frame, _)| *frame).find(|frame| !is_in(*frame))?;
        Some(ShardName { first, last: first, rewrite: None })
    }

    /// The requests up to a frame.
    pub(super) fn requests(&self, through: SeqNo) -> impl Iterator<Item = AcceptedRequest> {
        self.frames.range(..=through).filter_map(|(_, (_, request))| *request)
    }

    /// The first record id that no frame used.
    pub(super) fn next_record(&self) -> RecordId {
        self.frames.values().map(|(next, _)| *next).max().unwrap_or_default()
    }

    /// The number of frames after one.
    pub(super) fn count_after(&self, flushed: SeqNo) -> usize {
        self.frames.range(flushed.next()..).count()
    }
}

/// The last frame that counts as flushed, if the frames of `wanted` must be replayed. No shard may
/// have frames on both sides of it, and all later frames must be in the log. `kept` are the
/// remaining shards.
pub(super) fn flushed_before(
    wanted: &[ShardName],
    kept: &[ShardName],
    flushed: SeqNo,
    log: &LoggedFrames,
) -> SeqNo {
    let boundary = |first: SeqNo| {
        let whole = (first.0..=flushed.0).all(|frame| log.frames.contains_key(&SeqNo(frame)));
        whole
            && kept
                .iter()
                .all(|shard| shard.last < first || (shard.first >= first && log.holds(shard)))
    };
    let firsts = wanted
        .iter()
        .map(|shard| shard.first)
        .filter(|first| *first <= flushed && boundary(*first));
    firsts.min().map_or(flushed, |first| SeqNo(first.0.saturating_sub(1)))
}
