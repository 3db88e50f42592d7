//! Encodes a block of entries, sorted by key, as gaps between keys. A block is read and verified as
//! a whole.

use bytes::Bytes;

use crate::bits::{BitReader, BitWriter, UNARY_MAX};
use crate::model::IdHash;

/// A block's length; only the last block of a run is shorter. Disks read about this much at once.
pub(super) const BLOCK_BYTES: usize = 4 << 10;
/// The checksum and the number of entries. The key of the first entry follows.
const KEY_OFFSET: usize = 4 + 2;

/// The number of high bits of a hash that a run stores. Among 2^40 entries an absent id matches
/// with p = 1/256, which costs a lookup in a shard's own index.
pub(super) const KEY_BITS: u32 = 48;
/// The length of a stored key.
pub(super) const KEY_BYTES: usize = KEY_BITS as usize / 8;
/// The bytes before the entries.
const HEAD_BYTES: usize = KEY_OFFSET + KEY_BYTES;

// Every entry takes at least one bit, so that the number of entries fits into its two bytes.
const _: () = assert!(BLOCK_BYTES * 8 <= u16::MAX as usize);

/// A key, and the group of flush ids that has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry {
    pub(super) key: u64,
    pub(super) group: u32,
}

/// How the entries of a run are encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EntryEncoding {
    /// The number of low bits of a gap that are written unchanged; the higher part is unary (Rice
    /// coding).
    pub(super) gap_bits: u32,
    /// The number of groups; it determines the bits of a group number.
    pub(super) groups: u32,
}

impl EntryEncoding {
    /// The smallest encoding for about this many entries.
    pub(super) fn of(entries: u64, groups: u32) -> EntryEncoding {
        let gap = (1_u64 << KEY_BITS) / entries.max(1);
        EntryEncoding { gap_bits: gap.max(1).ilog2(), groups }
    }

    pub(super) fn group_bits(self) -> u32 {
        u32::BITS - self.groups.saturating_sub(1).leading_zeros()
    }
}

/// The position of a block. It is part of the checksum, so that a misplaced block is detected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BlockAddress {
    pub(super) run: u64,
    pub(super) block: u32,
}

impl BlockAddress {
    fn checksum(self, covered: &[u8]) -> u32 {
        let mut hasher = crc32fast::Hasher::new();
        hasher.update(&self.run.to_le_bytes());
        hasher.update(&self.block.to_le_bytes());
        hasher.update(covered);
        hasher.finalize()
    }
}

/// The keys of some hashes, sorted and each once.
pub(super) fn sorted_keys(hashes: &[IdHash]) -> Vec<u64> {
    let mut keys: Vec<u64> = hashes.iter().map(|hash| hash.key(KEY_BITS)).collect();
    keys.sort_unstable();
    keys.dedup();
    keys
}

/// Appends the stored form of a key.
pub(super) fn write_key(key: u64, out: &mut Vec<u8>) {
    out.extend(&key.to_le_bytes()[..KEY_BYTES]);
}

/// The key in these bytes.
pub(super) fn key_of(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |key, byte| key << 8 | u64::from(*byte))
}

/// A block that is being filled.
#[derive(Debug)]
pub(super) struct BlockWriter {
    coding: EntryEncoding,
    first: u64,
    last: Option<Entry>,
    count: u16,
    bits: BitWriter,
}

impl BlockWriter {
    pub(super) fn new(coding: EntryEncoding) -> BlockWriter {
        BlockWriter { coding, first: 0, last: None, count: 0, bits: BitWriter::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Adds an entry that is greater than the last. Returns whether it fits.
    pub(super) fn push(&mut self, entry: Entry) -> bool {
        let group_bits = self.coding.group_bits();
        match self.last {
            None => self.first = entry.key,
            Some(last) => {
                assert!(entry > last, "entries must be sorted: {entry:?} after {last:?}");
                let gap = entry.key - last.key;
                let unary = gap >> self.coding.gap_bits;
                let more = unary.saturating_add(u64::from(1 + self.coding.gap_bits + group_bits));
                let body_bits = (BLOCK_BYTES - HEAD_BYTES) * 8;
                if unary > UNARY_MAX || self.bits.bits() + more as usize > body_bits {
                    return false;
                }
                self.bits.put_unary(unary);
                self.bits.put(gap & ((1 << self.coding.gap_bits) - 1), self.coding.gap_bits);
            }
        }
        self.bits.put(u64::from(entry.group), group_bits);
        self.last = Some(entry);
        self.count += 1;
        true
    }

    /// The bytes of the block and its first key; the writer is empty then.
    pub(super) fn finish(&mut self, address: BlockAddress, is_last: bool) -> (Vec<u8>, u64) {
        let mut bytes = vec![0; 4];
        bytes.extend(self.count.to_le_bytes());
        write_key(self.first, &mut bytes);
        bytes.extend(self.bits.take_bytes());
        if !is_last {
            bytes.resize(BLOCK_BYTES, 0);
        }
        let checksum = address.checksum(&bytes[4..]);
        bytes[..4].copy_from_slice(&checksum.to_le_bytes());
        (self.last, self.count) = (None, 0);
        (bytes, self.first)
    }
}

/// A block that was read.
#[derive(Debug)]
pub(super) struct Block {
    bytes: Bytes,
    coding: EntryEncoding,
}

impl Block {
    /// Verifies a block, and its `first` key if the run has a fence for it. The error describes the
    /// damage.
    pub(super) fn parse(
        bytes: Bytes,
        coding: EntryEncoding,
        address: BlockAddress,
        first: Option<u64>,
    ) -> Result<Block, String> {
        let wrong = |what: &str| Err(format!("block {} {what}", address.block));
        if bytes.len() < HEAD_BYTES {
            return wrong("is cut");
        }
        if bytes[..4] != address.checksum(&bytes[4..]).to_le_bytes() {
            return wrong("does not match its checksum");
        }
        let block = Block { bytes, coding };
        if first.is_some_and(|first| block.first_key() != first) {
            return wrong("does not begin with the key in the index");
        }
        Ok(block)
    }

    pub(super) fn first_key(&self) -> u64 {
        key_of(&self.bytes[KEY_OFFSET..HEAD_BYTES])
    }

    /// Its entries, in order; an error if the bits encode no entry.
    pub(super) fn entries(&self) -> BlockEntries<'_> {
        BlockEntries {
            coding: self.coding,
            group_bits: self.coding.group_bits(),
            left: u16::from_le_bytes([self.bytes[4], self.bytes[5]]),
            key: self.first_key(),
            is_first: true,
            bits: BitReader::new(&self.bytes[HEAD_BYTES..]),
        }
    }
}

/// The entries of a block.
pub(super) struct BlockEntries<'a> {
    coding: EntryEncoding,
    group_bits: u32,
    left: u16,
    key: u64,
    is_first: bool,
    bits: BitReader<'a>,
}

impl BlockEntries<'_> {
    fn entry(&mut self) -> Option<Entry> {
        if !std::mem::take(&mut self.is_first) {
            let unary = self.bits.take_unary()?;
            self.key += unary << self.coding.gap_bits | self.bits.take(self.coding.gap_bits)?;
        }
        let group = self.bits.take(self.group_bits)? as u32;
        (group < self.coding.groups && self.key >> KEY_BITS == 0)
            .then_some(Entry { key: self.key, group })
    }
}

impl Iterator for BlockEntries<'_> {
    type Item = Result<Entry, String>;

    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        Some(self.entry().ok_or_else(|| "a block has an invalid entry".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    const ADDRESS: BlockAddress = BlockAddress { run: 7, block: 3 };

    fn any_entries(groups: u32) -> impl Strategy<Value = BTreeSet<Entry>> {
        let key = prop_oneof![0..1_u64 << KEY_BITS, 0..1000_u64];
        prop::collection::btree_set(
            (key, 0..groups).prop_map(|(key, group)| Entry { key, group }),
            1..400,
        )
    }

    /// Those of the entries that went into one block, and the block.
    fn written(
        entries: &BTreeSet<Entry>,
        coding: EntryEncoding,
        is_last: bool,
    ) -> (Vec<Entry>, Vec<u8>, u64) {
        let mut writer = BlockWriter::new(coding);
        let fitting: Vec<Entry> =
            entries.iter().copied().take_while(|entry| writer.push(*entry)).collect();
        let (bytes, first) = writer.finish(ADDRESS, is_last);
        (fitting, bytes, first)
    }

    proptest! {
        #[test]
        fn entries_read_back(
            entries in any_entries(1000),
            entries_max in 1..1_u64 << 34, is_last: bool,
        ) {
            let coding = EntryEncoding::of(entries_max, 1000);
            let (fitting, bytes, first) = written(&entries, coding, is_last);
            prop_assert!(!fitting.is_empty());
            prop_assert!(bytes.len() == BLOCK_BYTES || is_last && bytes.len() < BLOCK_BYTES);
            let block = Block::parse(bytes.into(), coding, ADDRESS, Some(first)).unwrap();
            prop_assert_eq!(block.entries().collect::<Result<Vec<_>, _>>().unwrap(), fitting);
        }

        #[test]
        fn a_changed_block_is_rejected(
            entries in any_entries(3),
            at: prop::sample::Index,
            bit in 0..8,
        ) {
            let coding = EntryEncoding::of(entries.len() as u64, 3);
            let (_, bytes, first) = written(&entries, coding, true);
            let mut flipped = bytes.clone();
            flipped[at.index(bytes.len())] ^= 1_u8 << bit;
            prop_assert!(Block::parse(flipped.into(), coding, ADDRESS, Some(first)).is_err());
            let cut = bytes[..at.index(bytes.len())].to_vec();
            prop_assert!(Block::parse(cut.into(), coding, ADDRESS, Some(first)).is_err());
            let elsewhere = BlockAddress { block: 4, ..ADDRESS };
            prop_assert!(Block::parse(bytes.into(), coding, elsewhere, Some(first)).is_err());
        }
    }

    #[test]
    fn groups_take_as_many_bits_as_they_need() {
        let bits = |groups| EntryEncoding::of(1, groups).group_bits();
        assert_eq!([0, 1, 2, 3, 4, 5, 10_000, u32::MAX].map(bits), [0, 0, 1, 2, 2, 3, 14, 32]);
    }

    #[test]
    fn invalid_entries_are_an_error() {
        let coding = EntryEncoding { gap_bits: 4, groups: 3 };
        // A correct checksum over a group that does not exist, and over more entries than there are
        // bits.
        for (count, body) in [(1_u16, [0b11_u8]), (9, [0])] {
            let covered = [count.to_le_bytes().as_slice(), &[5, 0, 0, 0, 0, 0], &body].concat();
            let bytes = [ADDRESS.checksum(&covered).to_le_bytes().as_slice(), &covered].concat();
            let block = Block::parse(bytes.into(), coding, ADDRESS, Some(5)).unwrap();
            assert!(block.entries().any(|entry| entry.is_err()));
        }
    }
}
