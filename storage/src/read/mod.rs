//! Answers queries from memory and shards.

mod derived_cache;
mod partial_cache;
pub(crate) mod shard_cache;
pub(crate) mod snapshot;
pub(crate) mod table;
pub(crate) mod templates;

pub(crate) use shard_cache::ShardCache;
