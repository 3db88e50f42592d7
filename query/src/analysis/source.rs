//! What an analysis reads from, and how much it may read.

use std::ops::Range;

use needle_storage::model::UnixNanos;
use needle_storage::predicate::Predicate;

use crate::error::QueryError;
use crate::language::Query;

/// Runs the steps of a query in a time range. Returns the predicate for the records that pass them.
pub(crate) type Select<'a> =
    dyn Fn(&Query, &Range<UnixNanos>) -> Result<Predicate, QueryError> + 'a;

/// The largest number of records of a time range that is read whole.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Budget(pub(crate) u64);

/// Where the requests come from.
pub(crate) struct Source<'a, R> {
    pub(crate) reader: &'a R,
    /// The requests have a record that matches it.
    pub(crate) predicate: Predicate,
    /// The query of that predicate. None if it selects all requests.
    pub(crate) scope: Option<Query>,
    pub(crate) select: &'a Select<'a>,
    pub(crate) budget: Budget,
    pub(crate) now: UnixNanos,
    pub(crate) is_late: &'a dyn Fn() -> bool,
}
