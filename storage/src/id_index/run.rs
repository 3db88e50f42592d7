//! Reads a run: its coverage and its *fences*, the first keys of blocks, are in memory. Its entries
//! are on disk.
//!
//! An open run has a fence for each block. A closed one has a fence for each piece, and its table
//! of flush ids stays on disk. Keys are hashes, so the place of a key between two fences can be
//! computed, and is almost always right to two blocks.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;

use super::IdIndexError;
use super::block::{Block, BlockAddress, Entry};
use super::flush_groups::{FlushGroups, FlushRange};
use super::group_pages::{self, PAGE_BYTES};
use super::header::{HEADER_BYTES, Header, HeaderError, VERSION};
use super::run_store::{RunFiles, RunStore, damaged};
use super::tables::Tables;

/// A lookup reads so many blocks before and after the computed one.
const GUESS_MARGIN_BLOCKS: u32 = 3;
const DAMAGED_TABLES: &str = "its tables do not match their checksum";

/// An immutable, sorted set of entries.
#[derive(Debug)]
pub(super) struct Run {
    pub(super) header: Header,
    pub(super) tables: Tables,
    folder: RunStore,
}

impl Run {
    /// The run that a writer has finished.
    pub(super) fn written(folder: RunStore, header: Header, tables: Tables) -> Run {
        Run { header, tables, folder }
    }

    /// Reads and verifies the header and the tables of a run, and checks that all its objects
    /// exist.
    pub(super) fn open(
        folder: &RunStore,
        run: u64,
        listed: &RunFiles,
    ) -> Result<Run, IdIndexError> {
        let path = folder.run(run);
        let bytes = listed.bytes.ok_or_else(|| damaged(&path, "is missing"))?;
        if bytes == 0 {
            return Err(damaged(&path, "is cut"));
        }
        let head = folder.read(&path, 0..bytes.min(HEADER_BYTES as u64))?;
        let header = Header::parse(&head).map_err(|error| match error {
            HeaderError::Damaged => damaged(&path, "its header does not match its checksum"),
            HeaderError::Older(found) => {
                IdIndexError::Older { path: path.to_string(), found, known: VERSION }
            }
            HeaderError::Newer(found) => {
                IdIndexError::Newer { path: path.to_string(), found, known: VERSION }
            }
        })?;
        if header.run != run {
            return Err(damaged(&path, format!("it is run {}", header.run)));
        }
        if header.object_bytes() != bytes {
            return Err(damaged(
                &path,
                format!("{bytes} bytes instead of {}", header.object_bytes()),
            ));
        }
        let piece_bytes = header.piece_bytes();
        if let Some(piece) =
            (0..header.pieces()).find(|piece| listed.pieces.get(piece) != Some(&piece_bytes))
        {
            return Err(damaged(&folder.piece(run, piece), "is missing or truncated"));
        }
        let end = if header.closed_on == 0 { header.pages().end } else { header.pages().start };
        let tables = Tables::parse(&header, &folder.read(&path, HEADER_BYTES as u64..end)?);
        let tables = tables.ok_or_else(|| damaged(&path, DAMAGED_TABLES))?;
        Ok(Run { header, tables, folder: folder.clone() })
    }

    /// Length of all its objects.
    pub(super) fn bytes(&self) -> u64 {
        self.header.object_bytes() + u64::from(self.header.pieces()) * self.header.piece_bytes()
    }

    /// Removes its objects.
    pub(super) fn delete(&self) -> Result<(), IdIndexError> {
        self.folder.delete_run(self.header.run, 0..self.header.pieces())
    }

    /// The keys that its entries may have.
    pub(super) fn keys(&self) -> Range<u64> {
        self.header.slice.keys()
    }

    /// Its whole table of flush ids.
    pub(super) fn flush_groups(&self) -> Result<Cow<'_, FlushGroups>, IdIndexError> {
        if let Some(groups) = &self.tables.groups {
            return Ok(Cow::Borrowed(groups));
        }
        let ranges = self.read_pages(0..self.tables.first_groups.len())?;
        let groups = FlushGroups::of_ranges(ranges, self.header.coding.groups);
        groups.map(Cow::Owned).ok_or_else(|| self.damaged(DAMAGED_TABLES))
    }

    /// The flush ids of some groups. It reads once at most.
    pub(super) fn members(
        &self,
        groups: &BTreeSet<u32>,
        reads: &mut usize,
    ) -> Result<Vec<FlushRange>, IdIndexError> {
        // Most lookups find nothing here, and need not scan the flush ids.
        let Some((lowest, highest)) = groups.first().zip(groups.last()) else {
            return Ok(Vec::new());
        };
        if let Some(table) = &self.tables.groups {
            return Ok(table.members(groups).collect());
        }
        let firsts = &self.tables.first_groups;
        let start = firsts.partition_point(|first| first < lowest).saturating_sub(1);
        let end = firsts.partition_point(|first| first <= highest);
        *reads += 1;
        let mut ranges = self.read_pages(start..end)?;
        ranges.retain(|range| groups.contains(&range.group));
        Ok(ranges)
    }

    fn read_pages(&self, pages: Range<usize>) -> Result<Vec<FlushRange>, IdIndexError> {
        let all = self.header.pages();
        let offset = |page: usize| all.end.min(all.start + (page * PAGE_BYTES) as u64);
        let path = self.folder.run(self.header.run);
        let bytes = self.folder.read(&path, offset(pages.start)..offset(pages.end))?;
        group_pages::decode(self.header.run, pages.start, &bytes)
            .ok_or_else(|| self.damaged(DAMAGED_TABLES))
    }

    /// Passes the entries with one of the sorted keys to `take`. `reads` is increased for each
    /// read, also for one that finds nothing.
    pub(super) fn find(
        &self,
        keys: &[u64],
        reads: &mut usize,
        take: &mut dyn FnMut(Entry),
    ) -> Result<(), IdIndexError> {
        let share_blocks =
            |one: &u64, next: &u64| self.likely_blocks(*next).start < self.likely_blocks(*one).end;
        for keys in keys.chunk_by(share_blocks) {
            let blocks = self.blocks_with(keys[0], keys[keys.len() - 1], reads)?;
            let mut wanted = keys.iter().copied().peekable();
            for (at, block) in blocks.iter().enumerate() {
                let Some(&lowest) = wanted.peek() else { break };
                if blocks.get(at + 1).is_some_and(|next| next.first_key() < lowest) {
                    continue;
                }
                for entry in block.entries() {
                    let entry = entry.map_err(|found| self.damaged(found))?;
                    while wanted.next_if(|wanted| *wanted < entry.key).is_some() {}
                    match wanted.peek() {
                        Some(wanted) if *wanted == entry.key => take(entry),
                        Some(_) => {}
                        None => break,
                    }
                }
            }
        }
        Ok(())
    }

    /// Reads the blocks with all entries between two keys. After a wrong guess it reads up to the
    /// next fence.
    fn blocks_with(
        &self,
        lowest: u64,
        highest: u64,
        reads: &mut usize,
    ) -> Result<Vec<Block>, IdIndexError> {
        let likely = self.likely_blocks(lowest).start..self.likely_blocks(highest).end;
        let mut blocks = self.read(likely.clone(), reads)?;
        if blocks.first().is_some_and(|first| first.first_key() >= lowest) {
            let before = self.read(self.possible_blocks(lowest).start..likely.start, reads)?;
            blocks.splice(..0, before);
        }
        if blocks.last().is_some_and(|last| last.first_key() <= highest) {
            blocks.extend(self.read(likely.end..self.possible_blocks(highest).end, reads)?);
        }
        Ok(blocks)
    }

    /// The blocks between the fences around a key.
    pub(super) fn possible_blocks(&self, key: u64) -> Range<u32> {
        let fences = &self.tables.fences;
        // The entries of a key may begin in the block before the first that begins with it.
        let start = fences.partition_point(|first| *first < key).saturating_sub(1);
        let end = fences.partition_point(|first| *first <= key);
        let block = |fence: usize| (fence as u32).saturating_mul(self.header.fence_blocks);
        block(start)..block(end).min(self.header.blocks)
    }

    /// Those of the possible blocks that have the key if the keys are evenly spread.
    fn likely_blocks(&self, key: u64) -> Range<u32> {
        let possible = self.possible_blocks(key);
        if self.header.fence_blocks == 1 || possible.is_empty() {
            return possible;
        }
        let lowest = self.fence(possible.start).unwrap_or(key);
        let end = self.fence(possible.end).unwrap_or(self.keys().end).max(key + 1);
        let share = key.saturating_sub(lowest) as f64 / end.saturating_sub(lowest) as f64;
        let guess = possible.start + (share * possible.len() as f64) as u32;
        let start = guess.saturating_sub(GUESS_MARGIN_BLOCKS).max(possible.start);
        start..guess.saturating_add(GUESS_MARGIN_BLOCKS + 1).min(possible.end)
    }

    /// The first key of a block, if it is in memory.
    fn fence(&self, block: u32) -> Option<u64> {
        let step = self.header.fence_blocks;
        let fence = self.tables.fences.get((block / step) as usize);
        fence.copied().filter(|_| block.is_multiple_of(step))
    }

    /// Reads and verifies neighbouring blocks: one read, or two if they are in two pieces.
    pub(super) fn read(
        &self,
        blocks: Range<u32>,
        reads: &mut usize,
    ) -> Result<Vec<Block>, IdIndexError> {
        let mut read = Vec::with_capacity(blocks.len());
        let mut start = blocks.start;
        while start < blocks.end {
            let piece = start / self.header.piece_blocks;
            let end = blocks.end.min((piece + 1).saturating_mul(self.header.piece_blocks));
            let (path, offset) = if piece == self.header.pieces() {
                (self.folder.run(self.header.run), self.header.last_piece_offset(start))
            } else {
                (self.folder.piece(self.header.run, piece), self.header.piece_offset(start))
            };
            let bytes: u64 = (start..end).map(|block| self.header.block_bytes(block)).sum();
            *reads += 1;
            let mut bytes = self.folder.read(&path, offset..offset + bytes)?;
            for block in start..end {
                let address = BlockAddress { run: self.header.run, block };
                let content = bytes.split_to(self.header.block_bytes(block) as usize);
                let parsed = Block::parse(content, self.header.coding, address, self.fence(block));
                read.push(parsed.map_err(|found| damaged(&path, found))?);
            }
            start = end;
        }
        Ok(read)
    }

    pub(super) fn damaged(&self, found: impl Into<String>) -> IdIndexError {
        damaged(&self.folder.run(self.header.run), found)
    }
}
