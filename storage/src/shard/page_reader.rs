//! Reads selected pages of the column chunks of a shard, for Parquet's decoders.
//!
//! The parquet crate's page reader creates a compressor and a decompressor for every column that it
//! opens, which costs more than the page of a lookup itself. Here each thread has one decompressor
//! for all of them. The pages of a lookup are cached for the next step of the same query, which
//! first tests the ids and then fetches the rows. Only pages with requested rows are read.

use std::cell::RefCell;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use parquet::arrow::arrow_reader::RowGroups;
use parquet::basic::{Compression, Encoding};
use parquet::column::page::{Page, PageIterator, PageMetadata, PageReader};
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::{ColumnChunkMetaData, ParquetMetaData, RowGroupMetaData};
use parquet::file::page_index::offset_index::PageLocation;
use zstd::bulk::Decompressor;

use super::file::ShardFile;
use super::page_header;

thread_local! {
    static DECOMPRESSOR: RefCell<Option<Decompressor<'static>>> = const { RefCell::new(None) };
}

/// The rows of a row group to read. Each range starts and ends at a page boundary of every column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct GroupRows {
    pub(super) group: usize,
    /// The first row of the group.
    pub(super) first: u32,
    /// Relative to the first row of the group.
    pub(super) ranges: Vec<Range<u32>>,
}

impl GroupRows {
    /// Each row, relative to the first row of the group.
    pub(super) fn rows(&self) -> Vec<u32> {
        self.ranges.iter().cloned().flatten().collect()
    }
}

/// Presents the selected rows of a shard as if there were no others.
pub(super) struct SelectedPages {
    pub(super) file: ShardFile,
    pub(super) metadata: Arc<ParquetMetaData>,
    pub(super) groups: Arc<[GroupRows]>,
    /// Whether pages are cached for the next read.
    pub(super) keep: bool,
}

impl RowGroups for SelectedPages {
    fn num_rows(&self) -> usize {
        self.groups.iter().flat_map(|group| &group.ranges).map(ExactSizeIterator::len).sum()
    }

    fn column_chunks(&self, column: usize) -> Result<Box<dyn PageIterator>> {
        let (file, metadata, keep) = (self.file.clone(), self.metadata.clone(), self.keep);
        Ok(Box::new(ColumnChunks {
            file,
            metadata,
            column,
            groups: self.groups.clone(),
            next: 0,
            keep,
        }))
    }

    fn row_groups(&self) -> Box<dyn Iterator<Item = &RowGroupMetaData> + '_> {
        Box::new(self.groups.iter().map(|rows| self.metadata.row_group(rows.group)))
    }

    fn metadata(&self) -> &ParquetMetaData {
        &self.metadata
    }
}

/// One column, row group by row group.
struct ColumnChunks {
    file: ShardFile,
    metadata: Arc<ParquetMetaData>,
    column: usize,
    groups: Arc<[GroupRows]>,
    next: usize,
    keep: bool,
}

impl Iterator for ColumnChunks {
    type Item = Result<Box<dyn PageReader>>;

    fn next(&mut self) -> Option<Self::Item> {
        let wanted = self.groups.get(self.next)?;
        self.next += 1;
        let group = self.metadata.row_group(wanted.group);
        let chunk = group.column(self.column);
        let rows = usize::try_from(group.num_rows()).unwrap_or(0);
        let file = self.file.clone();
        let Some(locations) = page_locations(&self.metadata, wanted.group, self.column) else {
            return Some(Err(ParquetError::General("a column has no page index".to_owned())));
        };
        let dictionary = dictionary_before(chunk, locations);
        let pages = pages_of(locations, rows, &wanted.ranges);
        let bytes = PrefetchReader::new(
            file,
            dictionary.iter().chain(pages.iter().map(|(place, _)| place)),
        );
        Some(Ok(Box::new(Pages {
            bytes,
            dictionary,
            pages: pages.into_iter(),
            chunk: chunk.clone(),
            keep: self.keep,
        })))
    }
}

impl PageIterator for ColumnChunks {}

/// The locations of the pages of a column in a row group.
pub(super) fn page_locations(
    metadata: &ParquetMetaData,
    group: usize,
    column: usize,
) -> Option<&[PageLocation]> {
    Some(metadata.offset_index()?.get(group)?.get(column)?.page_locations())
}

/// The rows at which a page begins in every column, and the number of rows: the range between two
/// of them can be read separately. In a row group without a page index only the first row is one.
pub(super) fn cuts(metadata: &ParquetMetaData) -> Vec<u32> {
    let mut cuts = Vec::new();
    let mut first = 0_u32;
    for (number, group) in metadata.row_groups().iter().enumerate() {
        let starts = |column| page_locations(metadata, number, column).unwrap_or_default();
        let mut common: Vec<i64> = starts(0).iter().map(|page| page.first_row_index).collect();
        for column in 1..group.num_columns() {
            let mut starts = starts(column).iter().map(|page| page.first_row_index).peekable();
            common.retain(|row| {
                while starts.next_if(|start| start < row).is_some() {}
                starts.peek() == Some(row)
            });
        }
        cuts.push(first);
        cuts.extend(
            common
                .into_iter()
                .filter(|row| *row > 0)
                .map(|row| first.saturating_add(u32::try_from(row).unwrap_or(u32::MAX))),
        );
        first = first.saturating_add(u32::try_from(group.num_rows()).unwrap_or(0));
    }
    cuts.push(first);
    cuts
}

/// The pages with these rows of a group, and the number of rows in each.
pub(super) fn pages_of(
    locations: &[PageLocation],
    rows: usize,
    ranges: &[Range<u32>],
) -> Vec<(PageLocation, usize)> {
    let first_row = |page: &PageLocation| usize::try_from(page.first_row_index).unwrap_or(0);
    let mut pages = Vec::new();
    for range in ranges {
        let start = locations.partition_point(|page| first_row(page) < range.start as usize);
        let end = locations.partition_point(|page| first_row(page) < range.end as usize);
        pages.extend((start..end).map(|at| {
            let next = locations.get(at + 1).map_or(rows, first_row);
            (locations[at].clone(), next.saturating_sub(first_row(&locations[at])))
        }));
    }
    pages
}

/// The dictionary is stored before the first data page of its chunk.
pub(super) fn dictionary_before(
    chunk: &ColumnChunkMetaData,
    locations: &[PageLocation],
) -> Option<PageLocation> {
    let start = i64::try_from(chunk.byte_range().0).ok()?;
    let bytes = locations.first()?.offset.checked_sub(start).filter(|bytes| *bytes > 0)?;
    Some(PageLocation {
        offset: start,
        compressed_page_size: i32::try_from(bytes).ok()?,
        first_row_index: 0,
    })
}

/// Iterates over pages of one column in one row group.
struct Pages {
    bytes: PrefetchReader,
    dictionary: Option<PageLocation>,
    /// The data pages, with their rows.
    pages: std::vec::IntoIter<(PageLocation, usize)>,
    chunk: ColumnChunkMetaData,
    keep: bool,
}

/// Reads and decompresses a page of a chunk.
pub(super) fn read_page(
    bytes: &mut PrefetchReader,
    chunk: &ColumnChunkMetaData,
    place: &PageLocation,
    keep: bool,
) -> Result<Page> {
    let offset = u64::try_from(place.offset)?;
    if let Some(page) = bytes.file.kept_page(offset) {
        return Ok(page);
    }
    let mut page = decompressed(page_header::page(&bytes.read(place)?)?, chunk.compression())?;
    if keep {
        if chunk.compression() == Compression::UNCOMPRESSED {
            own_bytes(&mut page);
        }
        bytes.file.keep_page(offset, &page);
    }
    Ok(page)
}

thread_local! {
    /// A buffer for one page that the next column reuses: recently used memory is still in the CPU
    /// cache.
    static BUFFER: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// A thread keeps no larger buffer, so a page of large records does not stay in its memory.
const KEPT_BUFFER_BYTES_MAX: usize = 8 << 20;

/// A page whose values are consumed before the next one is read.
pub(super) struct TransientPage {
    /// Its header, and its values if they were cached or are not compressed.
    page: Page,
    /// Its decompressed values otherwise.
    buffer: Option<Vec<u8>>,
}

impl TransientPage {
    /// Reads a page of a chunk. A cached page is already decompressed.
    pub(super) fn read(
        bytes: &mut PrefetchReader,
        chunk: &ColumnChunkMetaData,
        place: &PageLocation,
        keep: bool,
    ) -> Result<TransientPage> {
        let is_compressed = chunk.compression() != Compression::UNCOMPRESSED;
        if keep || !is_compressed {
            return Ok(TransientPage { page: read_page(bytes, chunk, place, keep)?, buffer: None });
        }
        if let Some(page) = bytes.file.kept_page(u64::try_from(place.offset)?) {
            return Ok(TransientPage { page, buffer: None });
        }
        let page = page_header::page(&bytes.read(place)?)?;
        if !matches!(page, Page::DataPage { .. }) {
            return Ok(TransientPage {
                page: decompressed(page, chunk.compression())?,
                buffer: None,
            });
        }
        let mut buffer = BUFFER.take();
        decompress_into(page.buffer(), chunk.compression(), &mut buffer)?;
        Ok(TransientPage { page, buffer: Some(buffer) })
    }

    /// The encoding of its values, and their bytes.
    pub(super) fn values(&self) -> Option<(Encoding, &[u8])> {
        let Page::DataPage { buf, encoding, .. } = &self.page else { return None };
        Some((*encoding, self.buffer.as_deref().unwrap_or(buf)))
    }

    /// The number of its values, with nulls and empty maps.
    pub(super) fn levels(&self) -> usize {
        self.page.num_values() as usize
    }
}

impl Drop for TransientPage {
    fn drop(&mut self) {
        if let Some(buffer) = self.buffer.take().filter(|it| it.capacity() <= KEPT_BUFFER_BYTES_MAX)
        {
            BUFFER.set(buffer);
        }
    }
}

/// Pages at most this far apart are read with one request.
const GAP_BYTES: u64 = 8 << 10;
/// The maximum length of such a request, unless a single page is longer.
const AHEAD_BYTES: u64 = 256 << 10;

/// Reads the bytes of pages, together with those of the next requested ones. Their blocks are not
/// cached: the operating system caches them, and verifying them again costs less than looking up
/// each block.
pub(super) struct PrefetchReader {
    file: ShardFile,
    /// The ranges that are read with one request each, ascending.
    runs: Vec<Range<u64>>,
    /// The last read: its offset and its bytes.
    read: (u64, Bytes),
}

impl PrefetchReader {
    /// For pages that will be read in this order.
    pub(super) fn new<'p>(
        file: ShardFile,
        places: impl Iterator<Item = &'p PageLocation>,
    ) -> PrefetchReader {
        let mut runs: Vec<Range<u64>> = Vec::new();
        for place in places {
            let range = range_of(place);
            match runs.last_mut() {
                Some(run)
                    if range.start >= run.end
                        && range.start - run.end <= GAP_BYTES
                        && range.end - run.start <= AHEAD_BYTES =>
                {
                    run.end = range.end;
                }
                _ => runs.push(range),
            }
        }
        PrefetchReader { file, runs, read: (0, Bytes::new()) }
    }

    fn read(&mut self, place: &PageLocation) -> Result<Bytes> {
        let range = range_of(place);
        let (start, bytes) = &self.read;
        if range.start < *start || range.end > start + bytes.len() as u64 {
            let run = self
                .runs
                .iter()
                .find(|run| run.start <= range.start && range.end <= run.end)
                .unwrap_or(&range);
            self.read = (run.start, self.file.read_once(run.clone())?);
        }
        let (start, bytes) = &self.read;
        Ok(bytes.slice((range.start - start) as usize..(range.end - start) as usize))
    }
}

/// The byte range of a page; empty if its location is damaged.
pub(super) fn range_of(place: &PageLocation) -> Range<u64> {
    let start = u64::try_from(place.offset).unwrap_or(u64::MAX);
    start..start.saturating_add(u64::try_from(place.compressed_page_size).unwrap_or(0))
}

/// Copies a page out of the blocks that it was read with, which would otherwise stay in memory.
fn own_bytes(page: &mut Page) {
    match page {
        Page::DataPage { buf, .. }
        | Page::DictionaryPage { buf, .. }
        | Page::DataPageV2 { buf, .. } => *buf = Bytes::copy_from_slice(buf),
    }
}

impl Iterator for Pages {
    type Item = Result<Page>;

    fn next(&mut self) -> Option<Self::Item> {
        self.get_next_page().transpose()
    }
}

impl PageReader for Pages {
    fn get_next_page(&mut self) -> Result<Option<Page>> {
        let place = self.dictionary.take().or_else(|| self.pages.next().map(|(place, _)| place));
        place.map(|place| read_page(&mut self.bytes, &self.chunk, &place, self.keep)).transpose()
    }

    fn peek_next_page(&mut self) -> Result<Option<PageMetadata>> {
        if self.dictionary.is_some() {
            return Ok(Some(PageMetadata { num_rows: None, num_levels: None, is_dict: true }));
        }
        let next = self.pages.as_slice().first();
        Ok(next.map(|(_, rows)| PageMetadata {
            num_rows: Some(*rows),
            num_levels: None,
            is_dict: false,
        }))
    }

    fn skip_next_page(&mut self) -> Result<()> {
        if self.dictionary.take().is_none() {
            self.pages.next();
        }
        Ok(())
    }

    /// Pages in a page index begin with a row (Parquet's format, `PageLocation::first_row_index`).
    fn at_record_boundary(&mut self) -> Result<bool> {
        Ok(true)
    }
}

/// Decompresses a page.
fn decompressed(mut page: Page, compression: Compression) -> Result<Page> {
    match &mut page {
        Page::DataPage { buf, .. } | Page::DictionaryPage { buf, .. } => {
            *buf = plain(buf, compression)?;
        }
        // Levels are never compressed in a data page of version 2.
        Page::DataPageV2 {
            buf, def_levels_byte_len, rep_levels_byte_len, is_compressed, ..
        } => {
            let levels = *def_levels_byte_len as usize + *rep_levels_byte_len as usize;
            if *is_compressed && levels <= buf.len() {
                let values = plain(&buf.slice(levels..), compression)?;
                *buf = [&buf[..levels], &values].concat().into();
            }
        }
    }
    Ok(page)
}

fn plain(bytes: &Bytes, compression: Compression) -> Result<Bytes> {
    match compression {
        Compression::UNCOMPRESSED => Ok(bytes.clone()),
        Compression::ZSTD(_) => decompress(bytes),
        other => Err(ParquetError::General(format!("shards do not use the compression {other}"))),
    }
}

/// A Zstandard block takes at least four bytes, and expands to at most 128 KiB (RFC 8878, section
/// 3.1.1.2).
const EXPANSION_MAX: u64 = (128 << 10) / 4;

/// Decompresses a Zstandard frame that states its length.
pub(super) fn decompress(bytes: &Bytes) -> Result<Bytes> {
    let mut values = Vec::new();
    decompress_into(bytes, Compression::ZSTD(Default::default()), &mut values)?;
    Ok(values.into())
}

/// Replaces the content of the buffer by the decompressed bytes.
fn decompress_into(bytes: &Bytes, compression: Compression, buffer: &mut Vec<u8>) -> Result<()> {
    buffer.clear();
    if bytes.is_empty() {
        return Ok(());
    }
    if !matches!(compression, Compression::ZSTD(_)) {
        return Err(ParquetError::General(format!(
            "shards do not use the compression {compression}"
        )));
    }
    let size = zstd::zstd_safe::get_frame_content_size(bytes).ok().flatten();
    let size = size.ok_or_else(|| {
        ParquetError::General("a compressed page does not state its length".to_owned())
    })?;
    // The buffer is allocated before decompression, so a length that the bytes cannot expand to is
    // rejected.
    if size > (bytes.len() as u64 + 1).saturating_mul(EXPANSION_MAX) {
        return Err(ParquetError::General(format!(
            "a compressed page of {} bytes states an impossible length of {size} bytes",
            bytes.len()
        )));
    }
    DECOMPRESSOR.with_borrow_mut(|decompressor| {
        let decompressor = match decompressor {
            Some(decompressor) => decompressor,
            None => decompressor.insert(Decompressor::new()?),
        };
        buffer.reserve_exact(usize::try_from(size)?);
        decompressor.decompress_to_buffer(bytes, buffer)?;
        Ok(())
    })
}
