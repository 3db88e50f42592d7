//! Defines the metadata of a shard, which is known without reading its file.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

use crate::model::{RecordId, Signal, Tenant, UnixNanos};
use crate::ownership::COMPOUND_MARK;
use crate::shard::FooterRegion;
use crate::shard::flush_ids::FlushIdSet;

/// A row of the catalog: one shard. It also describes a segment of a compound shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShardMeta {
    /// Derived from its frames, so that repeating a flush after a crash overwrites the file and
    /// creates no duplicate.
    pub(crate) id: String,
    /// The tenant of its records.
    pub(crate) tenant: Tenant,
    /// The signal of its records.
    pub(crate) signal: Signal,
    /// The path of its object below the data folder.
    pub(crate) path: String,
    /// Where a segment begins in that object. Its other offsets count from there.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) offset: u64,
    /// The earliest time.
    pub(crate) time_min: UnixNanos,
    /// The latest time.
    pub(crate) time_max: UnixNanos,
    /// The lowest record id.
    pub(crate) record_min: RecordId,
    /// The highest record id.
    pub(crate) record_max: RecordId,
    /// The number of records.
    pub(crate) rows: u64,
    /// Its length.
    pub(crate) bytes: u64,
    /// The version of the shard format.
    pub(crate) format: u32,
    /// The flushes in it.
    pub(crate) flush_ids: FlushIdSet,
    /// The offset and the checksum of its footer region.
    pub(crate) footer: FooterRegion,
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl ShardMeta {
    /// The id of a compound shard with this name.
    pub(crate) fn compound_id(name: &str) -> String {
        format!("{name}{COMPOUND_MARK}")
    }

    /// Whether it has segments. Its id says so, so that no other shard is opened to find out.
    pub(crate) fn is_compound(&self) -> bool {
        self.id.ends_with(COMPOUND_MARK)
    }

    /// The bytes of a segment, from those of its compound shard.
    pub(crate) fn bytes_in(&self, file: &Bytes) -> Bytes {
        file.slice(self.offset as usize..(self.offset + self.bytes) as usize)
    }

    pub(crate) fn cache_key(&self) -> CacheKey {
        CacheKey { offset: self.offset, ..CacheKey::of_file(&self.path) }
    }
}

/// Identifies a shard or a segment in a cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct CacheKey {
    /// Two hashes of its path.
    file: [u64; 2],
    offset: u64,
}

impl CacheKey {
    /// That of the shard at this path, and of its first segment.
    pub(crate) fn of_file(path: &str) -> CacheKey {
        let file = [0, 1].map(|seed| XxHash3_64::oneshot_with_seed(seed, path.as_bytes()));
        CacheKey { file, offset: 0 }
    }

    pub(crate) fn is_in_file_of(&self, other: &CacheKey) -> bool {
        self.file == other.file
    }
}
