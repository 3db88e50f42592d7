//! Writes a run. Entries arrive in order, full pieces are written at once, and the main object
//! comes last. So a run exists completely or not at all, and only one piece and the fences are in
//! memory.

use super::IdIndexError;
use super::block::{BLOCK_BYTES, BlockAddress, BlockWriter, Entry, EntryEncoding};
use super::flush_groups::FlushGroups;
use super::group_pages;
use super::header::{Header, Slice};
use super::run::Run;
use super::run_store::RunStore;
use super::tables::Tables;

/// A run that is being written. If it is dropped before it is finished, its pieces are deleted.
pub(super) struct RunWriter {
    folder: RunStore,
    flush_groups: FlushGroups,
    sources: Vec<u64>,
    header: Header,
    block: BlockWriter,
    /// Complete blocks that are not in an object yet.
    piece: Vec<u8>,
    /// The number of pieces that are written.
    pieces: u32,
    fences: Vec<u64>,
    is_finished: bool,
}

/// What is known of a run before its entries are written.
#[derive(Debug)]
pub(super) struct NewRun {
    pub(super) run: u64,
    pub(super) generation: u8,
    pub(super) coding: EntryEncoding,
    pub(super) piece_blocks: u32,
    /// See [`Header::closed_on`].
    pub(super) closed_on: u32,
    pub(super) slice: Slice,
    /// These two are empty for all slices but the first.
    pub(super) flush_groups: FlushGroups,
    pub(super) sources: Vec<u64>,
}

impl NewRun {
    /// An open run with all keys whose entries were never merged.
    pub(super) fn whole(
        run: u64,
        coding: EntryEncoding,
        piece_blocks: u32,
        flush_groups: FlushGroups,
    ) -> NewRun {
        NewRun {
            run,
            generation: 0,
            coding,
            piece_blocks,
            closed_on: 0,
            slice: Slice::whole(run),
            flush_groups,
            sources: Vec::new(),
        }
    }
}

impl RunWriter {
    pub(super) fn new(folder: &RunStore, new: NewRun) -> RunWriter {
        let header = Header {
            run: new.run,
            generation: new.generation,
            coding: new.coding,
            entries: 0,
            blocks: 0,
            last_block_bytes: 0,
            piece_blocks: new.piece_blocks,
            fence_blocks: if new.closed_on == 0 { 1 } else { new.piece_blocks },
            flush_ranges: new.flush_groups.ranges().len() as u32,
            covered_ranges: 0,
            sources: new.sources.len() as u32,
            closed_on: new.closed_on,
            slice: new.slice,
            tables_crc32: 0,
        };
        RunWriter {
            folder: folder.clone(),
            flush_groups: new.flush_groups,
            sources: new.sources,
            header,
            block: BlockWriter::new(new.coding),
            piece: Vec::new(),
            pieces: 0,
            fences: Vec::new(),
            is_finished: false,
        }
    }

    /// Adds an entry that is greater than the last.
    pub(super) fn push(&mut self, entry: Entry) -> Result<(), IdIndexError> {
        self.header.entries += 1;
        if !self.block.push(entry) {
            self.close_block(false)?;
            assert!(self.block.push(entry), "an entry fits into an empty block");
        }
        Ok(())
    }

    fn close_block(&mut self, is_last: bool) -> Result<(), IdIndexError> {
        if self.piece.len() == self.header.piece_blocks as usize * BLOCK_BYTES {
            let piece = std::mem::take(&mut self.piece);
            self.pieces += 1;
            self.folder.put(&self.folder.piece(self.header.run, self.pieces - 1), piece)?;
        }
        let (bytes, first) = self
            .block
            .finish(BlockAddress { run: self.header.run, block: self.header.blocks }, is_last);
        if self.header.blocks.is_multiple_of(self.header.fence_blocks) {
            self.fences.push(first);
        }
        self.header.blocks += 1;
        self.header.last_block_bytes = bytes.len() as u32;
        self.piece.extend(bytes);
        Ok(())
    }

    /// Writes the rest. When this returns the run is durable.
    pub(super) fn finish(mut self) -> Result<Run, IdIndexError> {
        if !self.block.is_empty() {
            self.close_block(true)?;
        }
        let groups = std::mem::take(&mut self.flush_groups);
        let (pages, first_groups) = group_pages::encode(self.header.run, &groups);
        let tables = Tables {
            covered: groups.covered(),
            sources: std::mem::take(&mut self.sources),
            first_groups,
            fences: std::mem::take(&mut self.fences),
            groups: (self.header.closed_on == 0).then_some(groups),
        };
        let encoded = tables.to_bytes();
        self.header.covered_ranges = tables.covered.ranges().len() as u32;
        self.header.tables_crc32 = crc32fast::hash(&encoded);
        let object = [&self.header.to_bytes()[..], &encoded, &pages, &self.piece].concat();
        self.folder.put(&self.folder.run(self.header.run), object)?;
        self.is_finished = true;
        Ok(Run::written(self.folder.clone(), self.header, tables))
    }
}

impl Drop for RunWriter {
    /// Otherwise cancelled runs would fill the disk.
    fn drop(&mut self) {
        if !self.is_finished
            && let Err(error) = self.folder.delete_run(self.header.run, 0..self.pieces)
        {
            tracing::warn!(%error, "an obsolete part of the id index stays until the next start");
        }
    }
}
