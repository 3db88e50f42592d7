//! Defines the right to write new objects. A *claim* gives them their numbers, and owns them until
//! they are published.

use std::collections::HashSet;
use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::catalog::CatalogError;
use crate::ownership::{Rewrite, ShardName, shard_name};
use crate::shard::ShardMeta;

/// The outcome of an attempt to claim work.
pub(crate) enum Claimed<C: ?Sized = dyn Claim> {
    Won(Arc<C>),
    /// The wanted names that are claimed or done, and the others that are claimed.
    Taken(HashSet<String>),
}

/// One piece of work: a flush, a merge or a purge. On one machine it is always granted.
pub(crate) trait Claim: Send + Sync + Debug {
    /// The first of so many flush ids. Ids of failed flushes are not reused.
    fn take_flush_ids(&self, count: u64) -> Result<u64, CatalogError>;

    /// The name of a shard that replaces others.
    fn rewritten_id(&self, shards: &[&ShardMeta]) -> Result<String, CatalogError>;

    /// Announces a run of the id index, and returns its number. None if the index counts by itself.
    fn next_run(&self) -> Result<Option<u64>, CatalogError> {
        Ok(None)
    }

    /// Notes shards before they are written, so that they are deleted unless they are published.
    fn announce(&self, paths: &[&str]) -> Result<(), CatalogError>;

    /// Extends the claim after a step of the work. A timer would also extend that of hung work.
    /// Fails if another process has taken the work over.
    fn note_progress(&self) -> Result<(), CatalogError> {
        Ok(())
    }

    /// How many objects are written side by side.
    fn writes_at_once(&self) -> usize {
        1
    }
}

/// The claim of the only process that writes shards. Their names derive from the frames of its
/// log, so that repeating a flush after a crash overwrites a file and creates no duplicate.
#[derive(Debug, Default)]
pub(crate) struct LocalClaim {
    next_flush_id: AtomicU64,
    /// The paths of the latest rewritten shards, which may not be published.
    pub(super) drafts: Mutex<Vec<String>>,
}

impl LocalClaim {
    pub(crate) fn new(next_flush_id: u64) -> LocalClaim {
        LocalClaim { next_flush_id: AtomicU64::new(next_flush_id), drafts: Mutex::default() }
    }

    /// The flush id that the next start continues with.
    pub(crate) fn next_flush_id(&self) -> u64 {
        self.next_flush_id.load(Ordering::Relaxed)
    }
}

impl Claim for LocalClaim {
    fn take_flush_ids(&self, count: u64) -> Result<u64, CatalogError> {
        Ok(self.next_flush_id.fetch_add(count, Ordering::Relaxed))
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

    /// A failed flush needs no note, because its repetition has the same name.
    fn announce(&self, paths: &[&str]) -> Result<(), CatalogError> {
        let is_rewritten = |path: &&&str| shard_name(path).is_some_and(|it| it.rewrite.is_some());
        self.drafts.lock().extend(paths.iter().filter(is_rewritten).map(|path| (*path).to_owned()));
        Ok(())
    }
}
