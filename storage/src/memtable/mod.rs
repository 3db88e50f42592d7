//! Holds what queries can see: records in memory, and the lists of shards and deletions.

mod log_batch;
pub(crate) mod mem_batch;
pub(crate) mod shard_list;
pub(crate) mod state;
pub(crate) mod tombstones;
mod word_filter;

pub(crate) use log_batch::{BatchSummary, LogBatch, LogObject};
pub(crate) use mem_batch::MemBatch;
pub(crate) use shard_list::{Extent, ShardList};
pub(crate) use state::{
    DataGap, ImmutableMemtable, ReplayProgress, StoreState, TombstonesByTenant,
};
pub(crate) use tombstones::Tombstones;
