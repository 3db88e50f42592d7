//! Caches recently read data of all open shards: verified blocks of indexes, decompressed pages,
//! dictionaries of texts, and complete records.

use arrow::array::{Array as _, StringArray};
use bytes::Bytes;
use lru::LruCache;
use parking_lot::Mutex;
use parquet::column::page::Page;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::model::Record;

/// A bounded cache of blocks, pages and records; the least recently used are evicted first.
#[derive(Debug)]
pub(crate) struct ReadCache {
    kept: Mutex<CacheInner>,
    bytes_max: usize,
    next_file: AtomicU64,
}

#[derive(Debug)]
struct CacheInner {
    parts: LruCache<(u64, CacheKey), CacheValue, ahash::RandomState>,
    bytes: usize,
}

/// A part of a file: a block by number, a page or a dictionary by offset, or a record by row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum CacheKey {
    Block(u64),
    Page(u64),
    Texts(u64),
    Record(u32),
}

#[derive(Clone, Debug)]
enum CacheValue {
    Block(Bytes),
    Page(Box<Page>),
    Texts(StringArray),
    Record(Box<Record>),
}

/// The approximate memory of an entry besides its data: the key, the list node and the allocation.
const ENTRY_BYTES: usize = 256;

impl CacheValue {
    fn bytes(&self) -> usize {
        let bytes = match self {
            CacheValue::Block(bytes) => bytes.len(),
            CacheValue::Page(page) => page.buffer().len(),
            CacheValue::Texts(texts) => texts.get_buffer_memory_size(),
            CacheValue::Record(record) => record.size_bytes(),
        };
        bytes + ENTRY_BYTES
    }
}

impl ReadCache {
    /// A cache of at most this many bytes.
    pub(crate) fn new(bytes_max: usize) -> ReadCache {
        let kept = Mutex::new(CacheInner {
            parts: LruCache::unbounded_with_hasher(ahash::RandomState::new()),
            bytes: 0,
        });
        ReadCache { kept, bytes_max, next_file: AtomicU64::new(0) }
    }

    /// A number for an opened file. It is unique, so that data of a deleted file is never returned.
    pub(super) fn number(&self) -> u64 {
        self.next_file.fetch_add(1, Ordering::Relaxed)
    }

    /// Consecutive blocks of a file, joined, if all of them are cached.
    pub(super) fn blocks(&self, file: u64, blocks: std::ops::Range<u64>) -> Option<Bytes> {
        let mut kept = self.kept.lock();
        let mut found: Vec<Bytes> = Vec::with_capacity((blocks.end - blocks.start) as usize);
        for block in blocks {
            match kept.parts.get(&(file, CacheKey::Block(block)))? {
                CacheValue::Block(bytes) => found.push(bytes.clone()),
                CacheValue::Page(_) | CacheValue::Texts(_) | CacheValue::Record(_) => return None,
            }
        }
        drop(kept);
        Some(if let [one] = found.as_slice() { one.clone() } else { found.concat().into() })
    }

    /// Caches consecutive blocks of a file, starting with block `first`.
    pub(super) fn keep_blocks(&self, file: u64, block_bytes: u64, first: u64, bytes: &[u8]) {
        // Copied, so that a block does not keep the other ones in memory.
        let blocks = bytes
            .chunks(block_bytes as usize)
            .map(|block| CacheValue::Block(Bytes::copy_from_slice(block)));
        self.keep((first..).map(|block| (file, CacheKey::Block(block))).zip(blocks));
    }

    /// The cached page at an offset of a file.
    pub(super) fn page(&self, file: u64, offset: u64) -> Option<Page> {
        match self.kept.lock().parts.get(&(file, CacheKey::Page(offset)))? {
            CacheValue::Page(page) => Some(page.as_ref().clone()),
            CacheValue::Block(_) | CacheValue::Texts(_) | CacheValue::Record(_) => None,
        }
    }

    /// The cached dictionary of texts at an offset of a file.
    pub(super) fn texts(&self, file: u64, offset: u64) -> Option<StringArray> {
        match self.kept.lock().parts.get(&(file, CacheKey::Texts(offset)))? {
            CacheValue::Texts(texts) => Some(texts.clone()),
            CacheValue::Block(_) | CacheValue::Page(_) | CacheValue::Record(_) => None,
        }
    }

    /// The cached record of a row.
    pub(super) fn record(&self, file: u64, row: u32) -> Option<Record> {
        match self.kept.lock().parts.get(&(file, CacheKey::Record(row)))? {
            CacheValue::Record(record) => Some(record.as_ref().clone()),
            CacheValue::Block(_) | CacheValue::Page(_) | CacheValue::Texts(_) => None,
        }
    }

    /// Caches the record of a row.
    pub(super) fn keep_record(&self, file: u64, row: u32, record: &Record) {
        self.keep([((file, CacheKey::Record(row)), CacheValue::Record(Box::new(record.clone())))]);
    }

    /// Caches the dictionary of texts at an offset of a file.
    pub(super) fn keep_texts(&self, file: u64, offset: u64, texts: &StringArray) {
        self.keep([((file, CacheKey::Texts(offset)), CacheValue::Texts(texts.clone()))]);
    }

    /// Caches the page at an offset of a file.
    pub(super) fn keep_page(&self, file: u64, offset: u64, page: &Page) {
        self.keep([((file, CacheKey::Page(offset)), CacheValue::Page(Box::new(page.clone())))]);
    }

    fn keep(&self, parts: impl IntoIterator<Item = ((u64, CacheKey), CacheValue)>) {
        let mut kept = self.kept.lock();
        // A part that is larger than the cache would evict all others, and then itself.
        for (place, read) in parts.into_iter().filter(|(_, it)| it.bytes() <= self.bytes_max) {
            kept.bytes += read.bytes();
            if let Some(before) = kept.parts.put(place, read) {
                kept.bytes -= before.bytes();
            }
        }
        while kept.bytes > self.bytes_max
            && let Some((_, oldest)) = kept.parts.pop_lru()
        {
            kept.bytes -= oldest.bytes();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOCK_BYTES: usize = 4096;

    #[test]
    fn the_least_recently_used_is_forgotten_when_the_bound_is_reached() {
        let cache = ReadCache::new(3 * (BLOCK_BYTES + ENTRY_BYTES));
        let (one, other) = (cache.number(), cache.number());
        cache.keep_blocks(one, BLOCK_BYTES as u64, 7, &[1; 2 * BLOCK_BYTES]);
        cache.keep_blocks(other, BLOCK_BYTES as u64, 7, &[2; BLOCK_BYTES]);
        assert_eq!(cache.blocks(one, 7..9).map(|bytes| bytes.len()), Some(2 * BLOCK_BYTES));
        cache.keep_blocks(other, BLOCK_BYTES as u64, 8, &[3; BLOCK_BYTES]);
        assert_eq!(cache.blocks(other, 7..8), None, "that block is not cached");
        assert_eq!(cache.blocks(one, 7..9).map(|bytes| bytes[0]), Some(1));
        cache.keep_blocks(other, BLOCK_BYTES as u64, 8, &[4; BLOCK_BYTES]);
        assert_eq!(
            cache.blocks(other, 8..9).map(|bytes| bytes[0]),
            Some(4),
            "cached twice, counted once"
        );
        assert!(cache.blocks(one, 7..9).is_some());
    }

    #[test]
    fn blocks_are_as_long_as_their_file_says() {
        let cache = ReadCache::new(1 << 20);
        let (older, newer) = (cache.number(), cache.number());
        let bytes: Vec<u8> = (0..10 * BLOCK_BYTES).map(|at| (at / BLOCK_BYTES) as u8).collect();
        cache.keep_blocks(older, 4 * BLOCK_BYTES as u64, 2, &bytes);
        cache.keep_blocks(newer, BLOCK_BYTES as u64, 2, &bytes);
        assert_eq!(
            cache.blocks(older, 3..5).as_deref(),
            Some(&bytes[4 * BLOCK_BYTES..]),
            "the last one is shorter"
        );
        assert_eq!(
            cache.blocks(newer, 3..5).as_deref(),
            Some(&bytes[BLOCK_BYTES..3 * BLOCK_BYTES])
        );
        assert_eq!(cache.blocks(older, 4..6), None);
    }
}
