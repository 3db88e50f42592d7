//! Builds the tree of a journey.
//!
//! Spans stand under the spans that they name as their parents. A parent that was never received
//! gets a node of its own. Later steps add nodes for services that only log.

mod dedup;
mod enclosing;
mod node;
mod order;
mod span_tree;

pub(crate) use dedup::{FlaggedSpan, find_copies, merge_duplicates};
pub(crate) use enclosing::EnclosingSpans;
pub(crate) use node::{NodeKind, TreeNode};
pub(crate) use order::{TreeOrder, depths, shown_start};
pub(crate) use span_tree::{SpanKey, Tree};
