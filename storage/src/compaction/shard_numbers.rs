//! Gives numbers and names to new shards, so that no two of them have the same.

use std::fmt::Debug;
use std::sync::atomic::{AtomicU32, Ordering};

use crate::catalog::CatalogError;
use crate::ownership::{Rewrite, ShardName};
use crate::shard::ShardMeta;

/// Where the numbers come from: from this process, or from the catalog of a cluster.
pub(crate) trait ShardNumbers: Send + Sync + Debug {
    /// The id of the next flush of a tenant's signal. Ids of failed flushes are not reused.
    fn take_flush_id(&self) -> Result<u32, CatalogError>;

    /// The flush id that the next start continues with; 0 in a cluster, whose catalog knows it.
    fn next_flush_id(&self) -> u32;

    /// The name of a shard that replaces others.
    fn rewritten_id(&self, shards: &[&ShardMeta]) -> Result<String, CatalogError>;

    /// Notes a shard before it is written, so that it is deleted if its process dies before it is
    /// published. On one machine the next start finds such files.
    fn announce(&self, path: &str) -> Result<(), CatalogError>;
}

/// The numbers of the only process that writes shards. Their names derive from the frames of its
/// log, so that repeating a flush after a crash overwrites a file and creates no duplicate.
#[derive(Debug)]
pub(crate) struct LocalNumbers {
    next_flush_id: AtomicU32,
}

impl LocalNumbers {
    pub(crate) fn new(next_flush_id: u32) -> LocalNumbers {
        LocalNumbers { next_flush_id: AtomicU32::new(next_flush_id) }
    }
}

impl ShardNumbers for LocalNumbers {
    fn take_flush_id(&self) -> Result<u32, CatalogError> {
        Ok(self.next_flush_id.fetch_add(1, Ordering::Relaxed))
    }

    fn next_flush_id(&self) -> u32 {
        self.next_flush_id.load(Ordering::Relaxed)
    }

    /// The first and last frame of the log with its records, and the number of source rows.
    fn rewritten_id(&self, shards: &[&ShardMeta]) -> Result<String, CatalogError> {
        let names = || shards.iter().filter_map(|shard| ShardName::parse(&shard.id));
        let first = names().map(|name| name.first).min().unwrap_or_default();
        let last = names().map(|name| name.last).max().unwrap_or_default();
        let rows = shards.iter().map(|shard| shard.rows).sum();
        let rewrites = names().filter_map(|name| name.rewrite);
        let times = rewrites.map(|rewrite| rewrite.times).max().unwrap_or(0) + 1;
        Ok(ShardName { first, last, rewrite: Some(Rewrite { rows, times }) }.id())
    }

    fn announce(&self, _path: &str) -> Result<(), CatalogError> {
        Ok(())
    }
}
