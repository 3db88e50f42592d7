//! Compiles steps to a plan of DataFusion.
//!
//! Some values are needed before a plan can be finished: those of relations, totals, and the ends
//! of an open time range. The planner computes each of them with a plan of its own.

mod aggregate;
mod append;
mod buckets;
mod expression;
mod kinship;
mod plain_summary;
mod plan;
mod planner;
mod rarest;
mod relations;
mod result;
mod same;
mod skips;
mod step;
mod summary;
mod totals;

pub(super) use planner::Planner;
