//! What an analysis reads from, and how much it may read.

use needle_storage::model::UnixNanos;
use needle_storage::predicate::Predicate;

/// The largest number of records of a time range that is read whole.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Budget(pub(crate) u64);

/// Where the requests come from.
pub(crate) struct Source<'a, R> {
    pub(crate) reader: &'a R,
    /// The requests have a record that matches it.
    pub(crate) predicate: Predicate,
    pub(crate) budget: Budget,
    pub(crate) now: UnixNanos,
    pub(crate) is_late: &'a dyn Fn() -> bool,
}
