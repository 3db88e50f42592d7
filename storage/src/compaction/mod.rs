//! Writes shards: flushes memory, merges shards, and purges expired and deleted records. Each step
//! is a function that a test can call without a timer.

mod claim;
mod compound_policy;
mod concatenate;
mod flush;
pub(crate) mod merge_policy;
mod purge_filter;
mod rewrite;
mod trusted_clock;
mod upload;

pub(crate) use crate::ownership::{Rewrite, ShardName};
pub(crate) use claim::{Claim, Claimed, LocalClaim};
pub(crate) use compound_policy::{CompoundLimits, choose_compound};
pub(crate) use flush::{FlushError, FlushOutput, NewShard, ShardWriter};
pub(crate) use merge_policy::{MergeMode, choose_shards, is_large, is_mature};
pub(crate) use purge_filter::PurgeFilter;
pub(crate) use rewrite::{RewriteOutcome, reading};
pub(crate) use trusted_clock::TrustedClock;
