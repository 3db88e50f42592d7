//! Encodes the header of a run: what the run contains, and where.

use super::block::{BLOCK_BYTES, EntryEncoding, KEY_BITS, KEY_BYTES};
use super::group_pages;

const MAGIC: &[u8; 4] = b"NDLI";
/// The version of the run format.
pub(crate) const VERSION: u8 = 3;
pub(super) const HEADER_BYTES: usize = 80;
/// The bits of a key in runs of version 2, and in those of version 3 that were merged from them.
const SHORT_KEY_BITS: u8 = 36;

/// The metadata of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    /// The run's number, also its name.
    pub(super) run: u64,
    /// How often its entries were merged at most.
    pub(super) generation: u8,
    pub(super) coding: EntryEncoding,
    pub(super) entries: u64,
    pub(super) blocks: u32,
    pub(super) last_block_bytes: u32,
    /// Blocks of a piece; the last piece, which may have fewer, follows the tables.
    pub(super) piece_blocks: u32,
    /// The tables have the first key of every block whose number is a multiple of this.
    pub(super) fence_blocks: u32,
    /// The ranges of flush ids with their groups, and without them.
    pub(super) flush_ranges: u32,
    pub(super) covered_ranges: u32,
    /// The number of runs that it replaces once all its slices exist.
    pub(super) sources: u32,
    /// The day on which it was closed, counted from 1970; 0 for an open run.
    pub(super) closed_on: u32,
    pub(super) slice: Slice,
    /// Checksum of the tables.
    pub(super) tables_crc32: u32,
}

/// Which of the keys a run has: one of some equal ranges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Slice {
    /// The run with the first range. Only that one has the table of flush ids.
    pub(super) lead: u64,
    pub(super) number: u16,
    pub(super) count: u16,
}

impl Slice {
    /// The only slice of a run that has all keys.
    pub(super) fn whole(run: u64) -> Slice {
        Slice { lead: run, number: 0, count: 1 }
    }

    /// Its keys.
    pub(super) fn keys(self) -> std::ops::Range<u64> {
        let start = |number: u128| ((number << KEY_BITS) / u128::from(self.count)) as u64;
        start(self.number.into())..start(u128::from(self.number) + 1)
    }
}

/// Why bytes are not a valid header.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum HeaderError {
    Damaged,
    /// This version is no longer supported.
    Older(u8),
    /// This version is not supported yet.
    Newer(u8),
}

impl Header {
    /// Length of the tables that are in memory. They end with the fences.
    pub(super) fn tables_bytes(&self) -> u64 {
        let fences = u64::from(self.blocks.div_ceil(self.fence_blocks));
        let numbers = 2 * u64::from(self.covered_ranges) + u64::from(self.sources);
        8 * numbers + 4 * group_pages::count(self.flush_ranges) + fences * KEY_BYTES as u64
    }

    /// Where the pages of flush ids are. They follow the tables.
    pub(super) fn pages(&self) -> std::ops::Range<u64> {
        let start = HEADER_BYTES as u64 + self.tables_bytes();
        start..start + group_pages::length(self.flush_ranges)
    }

    /// The number of pieces that are objects of their own.
    pub(super) fn pieces(&self) -> u32 {
        self.blocks.saturating_sub(1) / self.piece_blocks
    }

    /// Length of a piece in an object of its own.
    pub(super) fn piece_bytes(&self) -> u64 {
        u64::from(self.piece_blocks) * BLOCK_BYTES as u64
    }

    /// Where a block begins in its piece.
    pub(super) fn piece_offset(&self, block: u32) -> u64 {
        u64::from(block % self.piece_blocks) * BLOCK_BYTES as u64
    }

    /// Where a block of the last piece begins, after the tables.
    pub(super) fn last_piece_offset(&self, block: u32) -> u64 {
        self.pages().end + self.piece_offset(block)
    }

    pub(super) fn block_bytes(&self, block: u32) -> u64 {
        if block + 1 == self.blocks { u64::from(self.last_block_bytes) } else { BLOCK_BYTES as u64 }
    }

    /// Length of the object that this header begins.
    pub(super) fn object_bytes(&self) -> u64 {
        self.last_piece_offset(self.blocks.saturating_sub(1)) + u64::from(self.last_block_bytes)
    }

    pub(super) fn to_bytes(self) -> Vec<u8> {
        let EntryEncoding { gap_bits, groups } = self.coding;
        let mut bytes = MAGIC.to_vec();
        bytes.extend([VERSION, self.generation, gap_bits as u8, KEY_BITS as u8]);
        bytes.extend(self.run.to_le_bytes());
        bytes.extend(self.entries.to_le_bytes());
        let numbers = [
            self.blocks,
            self.last_block_bytes,
            self.piece_blocks,
            groups,
            self.flush_ranges,
            self.tables_crc32,
            self.fence_blocks,
            self.covered_ranges,
            self.sources,
            self.closed_on,
        ];
        bytes.extend(numbers.into_iter().flat_map(u32::to_le_bytes));
        bytes.extend(self.slice.lead.to_le_bytes());
        bytes.extend(self.slice.number.to_le_bytes());
        bytes.extend(self.slice.count.to_le_bytes());
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        bytes
    }

    /// Reads the header that some bytes begin with.
    pub(super) fn parse(bytes: &[u8]) -> Result<Header, HeaderError> {
        // The version first, because another one may have a longer header, or its checksum
        // elsewhere.
        match bytes.strip_prefix(MAGIC).and_then(<[u8]>::first) {
            None | Some(0) => return Err(HeaderError::Damaged),
            Some(&older @ 1..VERSION) => return Err(HeaderError::Older(older)),
            Some(&VERSION) => {}
            Some(&newer) => return Err(HeaderError::Newer(newer)),
        }
        let header = bytes.get(..HEADER_BYTES).and_then(<[u8]>::split_last_chunk);
        let (fields, checksum) = header.ok_or(HeaderError::Damaged)?;
        if crc32fast::hash(fields) != u32::from_le_bytes(*checksum) {
            return Err(HeaderError::Damaged);
        }
        let header = Header::of_fields(fields);
        match fields[7] {
            SHORT_KEY_BITS => Err(HeaderError::Older(2)),
            bits if u32::from(bits) == KEY_BITS && header.is_possible() => Ok(header),
            _ => Err(HeaderError::Damaged),
        }
    }

    fn of_fields(bytes: &[u8]) -> Header {
        let u16_at = |at: usize| u16::from_le_bytes([bytes[at], bytes[at + 1]]);
        let u32_at = |at: usize| u32::from_le_bytes(std::array::from_fn(|n| bytes[at + n]));
        let u64_at = |at: usize| u64::from_le_bytes(std::array::from_fn(|n| bytes[at + n]));
        Header {
            run: u64_at(8),
            generation: bytes[5],
            coding: EntryEncoding { gap_bits: u32::from(bytes[6]), groups: u32_at(36) },
            entries: u64_at(16),
            blocks: u32_at(24),
            last_block_bytes: u32_at(28),
            piece_blocks: u32_at(32),
            fence_blocks: u32_at(48),
            flush_ranges: u32_at(40),
            covered_ranges: u32_at(52),
            sources: u32_at(56),
            closed_on: u32_at(60),
            slice: Slice { lead: u64_at(64), number: u16_at(72), count: u16_at(74) },
            tables_crc32: u32_at(44),
        }
    }

    fn is_possible(&self) -> bool {
        self.piece_blocks > 0
            && self.fence_blocks > 0
            && self.coding.gap_bits <= KEY_BITS
            && self.last_block_bytes as usize <= BLOCK_BYTES
            && self.slice.number < self.slice.count
            && (self.slice.number == 0) == (self.slice.lead == self.run)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header(blocks: u32) -> Header {
        Header {
            run: 12,
            generation: 3,
            coding: EntryEncoding { gap_bits: 17, groups: 900 },
            entries: 1 << 33,
            blocks,
            last_block_bytes: 99,
            piece_blocks: 4,
            fence_blocks: 4,
            flush_ranges: 10,
            covered_ranges: 2,
            sources: 5,
            closed_on: 20_000,
            slice: Slice { lead: 11, number: 6, count: 7 },
            tables_crc32: 0xfeed_beef,
        }
    }

    #[test]
    fn a_header_reads_back_and_any_flipped_bit_is_detected() {
        let bytes = header(9).to_bytes();
        assert_eq!(Header::parse(&bytes), Ok(header(9)));
        for bit in 0..HEADER_BYTES * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(Header::parse(&flipped).is_err(), "bit {bit}");
        }
        assert_eq!(Header::parse(&bytes[..HEADER_BYTES - 1]), Err(HeaderError::Damaged));
    }

    #[test]
    fn an_unsupported_version_is_reported() {
        let of_version = |version| {
            let mut bytes = header(9).to_bytes();
            bytes[4] = version;
            Header::parse(&bytes)
        };
        assert_eq!(of_version(9), Err(HeaderError::Newer(9)));
        assert_eq!(of_version(1), Err(HeaderError::Older(1)));
        assert_eq!(of_version(2), Err(HeaderError::Older(2)));
        assert_eq!(of_version(0), Err(HeaderError::Damaged));
    }

    #[test]
    fn a_run_that_was_merged_from_runs_of_version_2_counts_as_one_of_them() {
        let mut bytes = header(9).to_bytes();
        bytes[7] = SHORT_KEY_BITS;
        let (fields, checksum) = bytes.split_last_chunk_mut().unwrap();
        *checksum = crc32fast::hash(fields).to_le_bytes();
        assert_eq!(Header::parse(&bytes), Err(HeaderError::Older(2)));
    }

    #[test]
    fn the_last_piece_is_never_empty() {
        let tables = |blocks| header(blocks).pages().end;
        let shape =
            |blocks| (header(blocks).pieces(), header(blocks).object_bytes() - tables(blocks));
        assert_eq!(shape(1), (0, 99));
        assert_eq!(shape(4), (0, 3 * BLOCK_BYTES as u64 + 99));
        assert_eq!(shape(5), (1, 99));
        assert_eq!(shape(8), (1, 3 * BLOCK_BYTES as u64 + 99));
        assert_eq!(shape(9), (2, 99));
    }
}
