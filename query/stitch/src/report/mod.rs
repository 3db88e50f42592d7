//! Turns the finished tree into the answer.

mod annotations;
mod completeness;
mod copies;
mod critical_path;
mod failure;
mod flatten;
mod folding;
mod self_time;
mod summary;
mod targets;
mod whole_seconds;

pub(crate) use annotations::TreeAnnotations;
pub(crate) use completeness::completeness_of;
pub use completeness::is_arriving;
pub(crate) use copies::fold_copies;
pub(crate) use failure::explain_failure;
pub use flatten::NodeRecords;
pub(crate) use flatten::flatten;
pub(crate) use summary::SummaryBuilder;
