//! Finds the frames in the bytes of a log file, and the damaged regions between them.

use std::ops::Range;

use bytes::Bytes;

use crate::wal::SeqNo;
use crate::wal::frame::{Frame, FrameReadResult};

pub(super) const HEADER: &[u8; 8] = b"NDLWAL01";
pub(super) const HEADER_BYTES: usize = HEADER.len();
/// The smallest unit that a disk stores or loses in a power cut. Larger units are its multiples
/// (SQLite, "Atomic Commit In SQLite", section 2).
const SECTOR_BYTES: usize = 512;

/// The content of a log file.
#[derive(Debug)]
pub(crate) struct SegmentFile {
    pub(crate) bytes: Bytes,
    /// Whether no file follows it. Only the last write of that file can be unfinished.
    pub(crate) is_newest: bool,
}

impl SegmentFile {
    /// Whether it begins with the header of a log file.
    pub(crate) fn has_header(&self) -> bool {
        self.bytes.starts_with(HEADER)
    }
}

/// One region of a log file.
#[derive(Debug)]
pub(crate) enum ScannedRegion {
    /// A complete frame.
    Frame(Box<Frame>),
    /// These bytes are no frame, but frames follow.
    Damaged(Range<usize>),
    /// The rest of the file: an unfinished write, or damage to the last frame.
    Torn(Range<usize>),
}

/// Passes each region of a log file to `visit`. Frames up to `last` are in earlier files. Returns
/// the offset for the next frame.
pub(crate) fn for_each_region<E>(
    file: &SegmentFile,
    last: SeqNo,
    visit: &mut dyn FnMut(ScannedRegion) -> Result<(), E>,
) -> Result<usize, E> {
    let mut cursor = ScanPosition { last, ..ScanPosition::new(file.bytes.clone()) };
    while let Some(region) = cursor.region() {
        let torn = match region {
            ScannedRegion::Torn(range) => range,
            ScannedRegion::Damaged(hole)
                if file.is_newest && cursor.is_in_unsynced_write(&hole) =>
            {
                hole.start..file.bytes.len()
            }
            region => {
                visit(region)?;
                continue;
            }
        };
        let end = torn.start;
        visit(ScannedRegion::Torn(torn))?;
        return Ok(end);
    }
    Ok(cursor.offset)
}

/// A read position in a log file.
#[derive(Clone, Debug)]
pub(super) struct ScanPosition {
    pub(super) bytes: Bytes,
    pub(super) offset: usize,
    pub(super) last: SeqNo,
}

impl ScanPosition {
    /// Starts at the first frame of a file.
    pub(super) fn new(bytes: Bytes) -> ScanPosition {
        ScanPosition { offset: HEADER_BYTES.min(bytes.len()), bytes, last: SeqNo(0) }
    }

    /// The next frame.
    pub(super) fn next(&mut self) -> Option<Frame> {
        loop {
            match self.region()? {
                ScannedRegion::Frame(frame) => return Some(*frame),
                ScannedRegion::Damaged(_) => {}
                ScannedRegion::Torn(_) => return None,
            }
        }
    }

    /// Whether the damaged bytes before this position are sectors of the last write that a power
    /// cut kept from the disk. A disk stores the sectors of a write in any order, so whole frames
    /// may follow them. The server acknowledged none of these, because it syncs a write as a whole.
    fn is_in_unsynced_write(&self, hole: &Range<usize>) -> bool {
        // Preallocated space reads as zeros until it is written (fallocate(2)).
        let first_end = (hole.start + 1).next_multiple_of(SECTOR_BYTES).min(hole.end);
        let first = &self.bytes[hole.start..first_end];
        let (others, _) = self.bytes[first_end..hole.end].as_chunks::<SECTOR_BYTES>();
        if first.iter().any(|byte| *byte != 0) && !others.contains(&[0; SECTOR_BYTES]) {
            return false;
        }
        let missing = SeqNo(self.last.0.saturating_add(1));
        let mut rest = self.clone();
        while let Some(frame) = rest.next() {
            let header = &self.bytes[rest.offset - frame.bytes()..];
            if frame.sequence <= missing || Frame::first_of_write(header) > missing {
                return false;
            }
        }
        true
    }

    /// The next region; none at the unwritten end of the file. Nothing follows a torn region.
    pub(super) fn region(&mut self) -> Option<ScannedRegion> {
        let from = self.offset;
        match Frame::parse(&self.bytes.slice(from..)) {
            FrameReadResult::Frame(frame, length) => {
                self.offset += length;
                self.last = self.last.max(frame.sequence);
                Some(ScannedRegion::Frame(frame))
            }
            FrameReadResult::Blank if is_all_zeros(&self.bytes[from..]) => None,
            FrameReadResult::Blank | FrameReadResult::Damaged => {
                match next_frame(&self.bytes, from, self.last) {
                    Some(next) => {
                        self.offset = next;
                        Some(ScannedRegion::Damaged(from..next))
                    }
                    None => Some(ScannedRegion::Torn(from..self.bytes.len())),
                }
            }
        }
    }
}

/// The offset after `from` at which a complete frame later than `last` begins.
pub(super) fn next_frame(bytes: &Bytes, from: usize, last: SeqNo) -> Option<usize> {
    let mut at = from + 1;
    loop {
        at = Frame::find_magic(bytes, at)?;
        if let FrameReadResult::Frame(frame, _) = Frame::parse(&bytes.slice(at..))
            && frame.sequence > last
        {
            return Some(at);
        }
        at += 1;
    }
}

/// Checks a page at a time, because the unwritten end of a file has megabytes.
fn is_all_zeros(bytes: &[u8]) -> bool {
    static ZEROS: [u8; 4_096] = [0; 4_096];
    bytes.chunks(ZEROS.len()).all(|page| ZEROS.starts_with(page))
}
