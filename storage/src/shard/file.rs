//! Reads byte ranges of a shard's object, for parquet and tantivy.

use std::fmt;
use std::io::{self, Read};
use std::ops::Range;
use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arrow::array::StringArray;
use bytes::{Buf, Bytes};
use object_store::path::Path;
use object_store::{GetOptions, ObjectStore};
use parquet::column::page::Page;
use parquet::errors::ParquetError;
use parquet::file::reader::{ChunkReader, Length};
use serde::{Deserialize, Serialize};
use tantivy::HasLen;
use tantivy::directory::error::{DeleteError, LockError, OpenReadError, OpenWriteError};
use tantivy::directory::{
    Directory, DirectoryLock, FileHandle, Lock, OwnedBytes, WatchCallback, WatchHandle, WritePtr,
};

use super::checksums::BlockChecksums;
use super::meta::ShardMeta;
use super::read_cache::ReadCache;
use super::store_failure;
use crate::model::Record;
use crate::scan_threads::wait_for;

/// A shard's object. All returned bytes are verified.
#[derive(Clone, Debug)]
pub(crate) struct ShardFile {
    objects: Arc<dyn ObjectStore>,
    path: Path,
    /// Where the shard begins in its object.
    offset: u64,
    bytes: u64,
    tail_offset: u64,
    /// The page indexes and the footer: read once, with one request.
    tail: Bytes,
    /// Bytes before the footer region that the same request read, and their offset. Kept until
    /// their checksums are known.
    before_tail: Option<(u64, Bytes)>,
    /// The checksums of the blocks before the footer region; none until the footer is parsed.
    blocks: Option<Arc<BlockChecksums>>,
    cache: Arc<ReadCache>,
    /// The number of the file in the cache.
    number: u64,
    ahead: Option<ReadAhead>,
}

/// The first read extends the footer region to a multiple of this, because the bytes before it are
/// needed to open an index. It is a multiple of the block size of any file.
const STEP_BEFORE_TAIL_BYTES: u64 = 16 << 10;
const STEPS_BEFORE_TAIL: u64 = 2;
/// The length of a sequential read.
const SEQUENTIAL_BYTES: u64 = 16 << 10;
/// Longer reads are not cached, because they would evict everything else.
const CACHED_BYTES_MAX: u64 = 1 << 20;
/// A shard up to this size is read ahead as a whole.
const SMALL_SHARD_BYTES: u64 = 512 << 10;
/// Of a larger one, a first read up to this size is narrow.
const NARROW_TAIL_BYTES: u64 = 256 << 10;
/// It also fetches this much before it: tantivy next reads the end of its postings, which is often
/// there.
const AHEAD_OF_TAIL_BYTES: u64 = 32 << 10;

impl ShardFile {
    /// Reads and verifies the footer region.
    pub(super) fn open(
        objects: Arc<dyn ObjectStore>,
        meta: &ShardMeta,
        cache: Arc<ReadCache>,
    ) -> io::Result<ShardFile> {
        let (path, bytes, tail) = (Path::from(meta.path.as_str()), meta.bytes, meta.footer);
        let offset = tail.offset.min(bytes);
        let start = (offset.div_ceil(STEP_BEFORE_TAIL_BYTES).saturating_sub(STEPS_BEFORE_TAIL))
            * STEP_BEFORE_TAIL_BYTES;
        let whole = meta.offset..meta.offset + bytes;
        let wanted = whole.start + start..whole.end;
        let ahead = match bytes <= SMALL_SHARD_BYTES {
            true => ReadAhead::of([whole]),
            false => {
                let is_narrow = bytes - start <= NARROW_TAIL_BYTES;
                let before = wanted.start - AHEAD_OF_TAIL_BYTES.min(start)..wanted.start;
                ReadAhead { is_narrow, ..ReadAhead::of(is_narrow.then_some(before)) }
            }
        };
        let mut before = get(objects.as_ref(), &path, wanted, Some(ahead))?;
        let read = before.split_off(before.len().min((offset - start) as usize));
        if crc32fast::hash(&read) != tail.crc32 {
            return Err(damaged(&path, meta.offset + tail.offset));
        }
        // Copied, so that the footer does not keep the other bytes in memory.
        let read = Bytes::copy_from_slice(&read);
        let number = cache.number();
        let before_tail = Some((start, before));
        Ok(ShardFile {
            objects,
            path,
            offset: meta.offset,
            bytes,
            tail_offset: tail.offset,
            tail: read,
            before_tail,
            blocks: None,
            cache,
            number,
            ahead: None,
        })
    }

    /// The same file for a reader that will read these ranges.
    pub(super) fn reading_ahead(&self, ranges: impl Iterator<Item = Range<u64>>) -> ShardFile {
        self.with_ahead(ranges, false)
    }

    /// The same for a reader that will read nothing near these ranges.
    pub(super) fn reading_only(&self, ranges: impl Iterator<Item = Range<u64>>) -> ShardFile {
        self.with_ahead(ranges, true)
    }

    fn with_ahead(&self, ranges: impl Iterator<Item = Range<u64>>, is_narrow: bool) -> ShardFile {
        let stored = |at: u64| self.offset + at.min(self.bytes);
        let ranges = ranges.map(|range| stored(range.start)..stored(range.end));
        ShardFile { ahead: Some(ReadAhead { is_narrow, ..ReadAhead::of(ranges) }), ..self.clone() }
    }

    /// Sets the checksums, after which everything before the footer region can be read.
    pub(super) fn cover(&mut self, blocks: BlockChecksums) {
        // Damaged blocks are not cached: the next read reports them.
        if let Some((start, before)) = self.before_tail.take()
            && blocks.bytes == self.tail_offset
            && start.is_multiple_of(blocks.block_bytes)
            && blocks.damaged(start, &before).is_none()
        {
            self.cache.keep_blocks(
                self.number,
                blocks.block_bytes,
                start / blocks.block_bytes,
                &before,
            );
        }
        self.blocks = Some(Arc::new(blocks));
    }

    /// Reads a range and caches its blocks. This blocks, so it must run on a thread that may.
    pub(super) fn read(&self, range: Range<u64>) -> io::Result<Bytes> {
        self.read_range(range, true)
    }

    /// Reads a range without caching it, because the caller caches its decoded form.
    pub(super) fn read_once(&self, range: Range<u64>) -> io::Result<Bytes> {
        self.read_range(range, false)
    }

    fn read_range(&self, range: Range<u64>, keep: bool) -> io::Result<Bytes> {
        if range.end > self.bytes || range.start > range.end {
            return Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                format!("{} ends at byte {}, not {}", self.path, self.bytes, range.end),
            ));
        }
        if range.start >= self.tail_offset {
            return Ok(self.tail.slice(
                (range.start - self.tail_offset) as usize..(range.end - self.tail_offset) as usize,
            ));
        }
        if range.end > self.tail_offset {
            let head = self.read_blocks(range.start..self.tail_offset, keep)?;
            return Ok([&head, &self.tail[..(range.end - self.tail_offset) as usize]]
                .concat()
                .into());
        }
        self.read_blocks(range, keep)
    }

    /// The cached page at an offset.
    pub(super) fn kept_page(&self, offset: u64) -> Option<Page> {
        self.cache.page(self.number, offset)
    }

    /// Caches a page.
    pub(super) fn keep_page(&self, offset: u64, page: &Page) {
        self.cache.keep_page(self.number, offset, page);
    }

    /// The cached record of a row.
    pub(super) fn kept_record(&self, row: u32) -> Option<Record> {
        self.cache.record(self.number, row)
    }

    /// Caches the record of a row.
    pub(super) fn keep_record(&self, row: u32, record: &Record) {
        self.cache.keep_record(self.number, row, record);
    }

    /// The cached dictionary of texts at an offset.
    pub(super) fn kept_texts(&self, offset: u64) -> Option<StringArray> {
        self.cache.texts(self.number, offset)
    }

    /// Caches a dictionary of texts.
    pub(super) fn keep_texts(&self, offset: u64, texts: &StringArray) {
        self.cache.keep_texts(self.number, offset, texts);
    }

    fn read_blocks(&self, range: Range<u64>, keep: bool) -> io::Result<Bytes> {
        let blocks = self.blocks.as_ref().filter(|blocks| blocks.bytes == self.tail_offset);
        let blocks = blocks.ok_or_else(|| {
            io::Error::other(format!("{}: its checksums are not loaded yet", self.path))
        })?;
        let whole = blocks.widen(range.start, range.end);
        let within = |read: Bytes| {
            read.slice((range.start - whole.start) as usize..(range.end - whole.start) as usize)
        };
        let cached = whole.end - whole.start <= CACHED_BYTES_MAX;
        let first = whole.start / blocks.block_bytes;
        if cached
            && let Some(found) =
                self.cache.blocks(self.number, first..whole.end.div_ceil(blocks.block_bytes))
        {
            return Ok(within(found));
        }
        let stored = self.offset + whole.start..self.offset + whole.end;
        let read = get(self.objects.as_ref(), &self.path, stored, self.ahead.clone())?;
        let read_end = whole.start + read.len() as u64;
        let cut = (read_end < whole.end).then_some(read_end);
        if let Some(offset) = cut.or_else(|| blocks.damaged(whole.start, &read)) {
            return Err(damaged(&self.path, self.offset + offset));
        }
        if cached && keep {
            self.cache.keep_blocks(self.number, blocks.block_bytes, first, &read);
        }
        Ok(within(read))
    }
}

/// Tells a cache which ranges of an object the reader needs next, so that a miss fetches them too.
#[derive(Clone, Debug)]
pub(crate) struct ReadAhead {
    pub(crate) ranges: Arc<[Range<u64>]>,
    /// Whether the reader needs few bytes, and none near them.
    pub(crate) is_narrow: bool,
}

impl ReadAhead {
    pub(crate) fn of(ranges: impl IntoIterator<Item = Range<u64>>) -> ReadAhead {
        ReadAhead { ranges: ranges.into_iter().collect(), is_narrow: false }
    }
}

/// Reads a range of an object.
pub(super) fn get(
    objects: &dyn ObjectStore,
    path: &Path,
    range: Range<u64>,
    ahead: Option<ReadAhead>,
) -> io::Result<Bytes> {
    let end = range.end;
    let mut options = GetOptions::new().with_range(Some(range));
    if let Some(ahead) = ahead {
        options.extensions.insert(ahead);
    }
    wait_for(async { objects.get_opts(path, options).await?.bytes().await })
        .map_err(|error| store_failure::note(error, objects, path, end))
}

fn damaged(path: &Path, offset: u64) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        format!("{path} is damaged at byte {offset}: its checksum does not match"),
    )
}

impl Length for ShardFile {
    fn len(&self) -> u64 {
        self.bytes
    }
}

impl ChunkReader for ShardFile {
    type T = SequentialReader;

    fn get_read(&self, start: u64) -> Result<SequentialReader, ParquetError> {
        Ok(SequentialReader { file: self.clone(), position: start, buffer: Bytes::new() })
    }

    fn get_bytes(&self, start: u64, length: usize) -> Result<Bytes, ParquetError> {
        Ok(self.read(start..start.saturating_add(length as u64))?)
    }
}

/// Reads sequentially from an offset, some blocks at a time.
#[derive(Debug)]
pub(crate) struct SequentialReader {
    file: ShardFile,
    position: u64,
    buffer: Bytes,
}

impl Read for SequentialReader {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.buffer.is_empty() {
            let end = self.position.saturating_add(SEQUENTIAL_BYTES).min(self.file.bytes);
            self.buffer = self.file.read(self.position..end)?;
            self.position = end;
        }
        let count = self.buffer.len().min(out.len());
        self.buffer.copy_to_slice(&mut out[..count]);
        Ok(count)
    }
}

/// The name of the fingerprint index among the files of the index.
pub(super) const PAGES_FILE: &str = "pages";

/// The position of an index file in the shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct IndexFile {
    pub(super) name: PathBuf,
    pub(super) offset: u64,
    pub(super) bytes: u64,
}

impl IndexFile {
    fn whole(&self) -> Range<u64> {
        self.offset..self.offset.saturating_add(self.bytes)
    }

    /// The position of a range of the file in the shard.
    fn range(&self, range: Range<u64>) -> io::Result<Range<u64>> {
        let within = (range.start <= range.end && range.end <= self.bytes).then_some(range);
        let placed = within.and_then(|range| {
            Some(self.offset.checked_add(range.start)?..self.offset.checked_add(range.end)?)
        });
        placed.ok_or_else(|| {
            let name = self.name.display();
            io::Error::new(
                io::ErrorKind::UnexpectedEof,
                format!("{name} of the index ends at its byte {}", self.bytes),
            )
        })
    }
}

/// The index inside a shard, as a read-only tantivy directory.
#[derive(Clone, Debug)]
pub(super) struct IndexDirectory {
    file: ShardFile,
    files: Arc<Vec<IndexFile>>,
    /// The same file for searches of words, which read in several files of tantivy.
    for_words: ShardFile,
    /// Opening reads only the ends of those files, and most queries search no word.
    is_open: Arc<AtomicBool>,
}

impl IndexDirectory {
    /// In a shard with sections, most queries read few bytes of the columns. So it fetches little
    /// of the index ahead.
    pub(super) fn new(
        file: ShardFile,
        files: Vec<IndexFile>,
        has_sections: bool,
    ) -> IndexDirectory {
        // The files of tantivy have an extension, and ours have none.
        let is_ahead = |name: &FilePath| {
            name.extension().is_some_and(|extension| !has_sections || extension == "term")
        };
        let of_words = files.iter().filter(|file| is_ahead(&file.name)).map(IndexFile::whole);
        let for_words = file.with_ahead(of_words, has_sections);
        let file = file.with_ahead(std::iter::empty(), has_sections);
        IndexDirectory { file, files: Arc::new(files), for_words, is_open: Arc::default() }
    }

    /// Notes that tantivy has opened its files.
    pub(super) fn set_open(&self) {
        self.is_open.store(true, Ordering::Relaxed);
    }

    /// Reads a range of a file.
    pub(super) fn read(&self, name: &str, range: Range<u64>) -> io::Result<Bytes> {
        let place = self.find(FilePath::new(name)).map_err(io::Error::other)?;
        self.file.read(place.range(range)?)
    }

    /// Reads one of many ranges of a file.
    pub(super) fn read_one_of_many(&self, name: &str, range: Range<u64>) -> io::Result<Bytes> {
        let place = self.find(FilePath::new(name)).map_err(io::Error::other)?;
        self.file.reading_ahead(std::iter::once(place.whole())).read(place.range(range)?)
    }

    /// The words of the dictionary, from the cache if it has them.
    pub(super) fn words(
        &self,
        read: impl FnOnce() -> io::Result<StringArray>,
    ) -> io::Result<StringArray> {
        // No dictionary of a column begins there.
        let offset = self.file.tail_offset;
        let kept = self.file.kept_texts(offset).map(Ok);
        kept.unwrap_or_else(|| read().inspect(|words| self.file.keep_texts(offset, words)))
    }

    /// Reads a whole file without caching it; none if the shard does not have it.
    pub(super) fn read_optional(&self, name: &str) -> io::Result<Option<Bytes>> {
        let place = self.find(FilePath::new(name)).ok();
        place.map(|place| self.file.read_once(place.range(0..place.bytes)?)).transpose()
    }

    fn find(&self, path: &FilePath) -> Result<&IndexFile, OpenReadError> {
        self.files
            .iter()
            .find(|file| file.name == path)
            .ok_or_else(|| OpenReadError::FileDoesNotExist(path.to_owned()))
    }
}

struct IndexFileHandle {
    directory: IndexDirectory,
    place: IndexFile,
}

impl fmt::Debug for IndexFileHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in {}", self.place.name.display(), self.directory.file.path)
    }
}

impl HasLen for IndexFileHandle {
    fn len(&self) -> usize {
        self.place.bytes as usize
    }
}

impl FileHandle for IndexFileHandle {
    fn read_bytes(&self, range: Range<usize>) -> io::Result<OwnedBytes> {
        let IndexDirectory { file, for_words, is_open, .. } = &self.directory;
        let file = if is_open.load(Ordering::Relaxed) { for_words } else { file };
        let bytes = file.read(self.place.range(range.start as u64..range.end as u64)?)?;
        Ok(OwnedBytes::new(bytes.to_vec()))
    }
}

fn read_only() -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, "a shard's index is never written")
}

impl Directory for IndexDirectory {
    fn get_file_handle(&self, path: &FilePath) -> Result<Arc<dyn FileHandle>, OpenReadError> {
        let (directory, place) = (self.clone(), self.find(path)?.clone());
        Ok(Arc::new(IndexFileHandle { directory, place }))
    }

    fn exists(&self, path: &FilePath) -> Result<bool, OpenReadError> {
        Ok(self.find(path).is_ok())
    }

    fn atomic_read(&self, path: &FilePath) -> Result<Vec<u8>, OpenReadError> {
        let place = self.find(path)?;
        let bytes = place.range(0..place.bytes).and_then(|range| self.file.read(range));
        bytes
            .map(|bytes| bytes.to_vec())
            .map_err(|error| OpenReadError::wrap_io_error(error, path.to_owned()))
    }

    fn delete(&self, path: &FilePath) -> Result<(), DeleteError> {
        Err(DeleteError::IoError { io_error: Arc::new(read_only()), filepath: path.to_owned() })
    }

    fn open_write(&self, path: &FilePath) -> Result<WritePtr, OpenWriteError> {
        Err(OpenWriteError::wrap_io_error(read_only(), path.to_owned()))
    }

    fn atomic_write(&self, _path: &FilePath, _data: &[u8]) -> io::Result<()> {
        Err(read_only())
    }

    fn sync_directory(&self) -> io::Result<()> {
        Ok(())
    }

    fn acquire_lock(&self, _lock: &Lock) -> Result<DirectoryLock, LockError> {
        Err(LockError::wrap_io_error(read_only()))
    }

    fn watch(&self, _callback: WatchCallback) -> tantivy::Result<WatchHandle> {
        Ok(WatchHandle::empty())
    }
}
