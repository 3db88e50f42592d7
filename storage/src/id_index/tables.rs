//! Encodes what a process keeps of a run in memory.

use super::block::{KEY_BYTES, key_of, write_key};
use super::flush_groups::FlushGroups;
use super::group_pages;
use super::header::Header;
use crate::shard::FlushIdSet;

/// The tables of a run.
#[derive(Debug, Default)]
pub(super) struct Tables {
    /// The flush ids of all groups.
    pub(super) covered: FlushIdSet,
    /// The runs that it replaces once all its slices exist.
    pub(super) sources: Vec<u64>,
    /// The first group in each page of flush ids.
    pub(super) first_groups: Vec<u32>,
    /// The first keys of blocks.
    pub(super) fences: Vec<u64>,
    /// The content of the pages. None for a closed run.
    pub(super) groups: Option<FlushGroups>,
}

impl Tables {
    /// Their bytes, without the pages.
    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let ends = self.covered.ranges().iter().flat_map(|range| [*range.start(), *range.end()]);
        let numbers = ends.chain(self.sources.iter().copied());
        let mut bytes: Vec<u8> = numbers.flat_map(u64::to_le_bytes).collect();
        bytes.extend(self.first_groups.iter().flat_map(|group| group.to_le_bytes()));
        self.fences.iter().for_each(|key| write_key(*key, &mut bytes));
        bytes
    }

    /// Reads the tables, and the pages of an open run after them. None if they are damaged.
    pub(super) fn parse(header: &Header, bytes: &[u8]) -> Option<Tables> {
        let (mut rest, pages) = bytes.split_at_checked(header.tables_bytes() as usize)?;
        if crc32fast::hash(rest) != header.tables_crc32 {
            return None;
        }
        let mut tables = Tables::default();
        let ends = take_numbers(&mut rest, 2 * header.covered_ranges as usize, 8)?;
        let ranges = ends.as_chunks::<2>().0.iter().map(|ends| ends[0]..=ends[1]);
        tables.covered = FlushIdSet::of_ranges(ranges.filter(|it| !it.is_empty()).collect());
        tables.sources = take_numbers(&mut rest, header.sources as usize, 8)?;
        let count = group_pages::count(header.flush_ranges) as usize;
        let first_groups = take_numbers(&mut rest, count, 4)?;
        tables.first_groups = first_groups.into_iter().map(|group| group as u32).collect();
        if header.closed_on == 0 {
            let ranges = group_pages::decode(header.run, 0, pages)?;
            tables.groups = Some(FlushGroups::of_ranges(ranges, header.coding.groups)?);
        }
        tables.fences = rest.as_chunks::<KEY_BYTES>().0.iter().map(|key| key_of(key)).collect();
        (tables.fences.is_sorted() && tables.first_groups.is_sorted()).then_some(tables)
    }

    /// The memory that they take.
    #[cfg(test)]
    pub(super) fn memory_bytes(&self) -> usize {
        size_of_val(self.covered.ranges())
            + size_of_val(&self.sources[..])
            + size_of_val(&self.first_groups[..])
            + size_of_val(&self.fences[..])
            + self.groups.as_ref().map_or(0, |groups| size_of_val(groups.ranges()))
    }
}

/// Takes so many little-endian numbers of one width from the beginning of some bytes.
fn take_numbers(bytes: &mut &[u8], count: usize, width: usize) -> Option<Vec<u64>> {
    Some(bytes.split_off(..count * width)?.chunks_exact(width).map(key_of).collect())
}
