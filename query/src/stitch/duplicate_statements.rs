//! Finds the spans by which a second instrumentation records a statement again.
//!
//! `opentelemetry-bootstrap` installs one instrumentation for SQLAlchemy and one for its driver.
//! The two spans of a statement are siblings, and that of the driver lies within the other.

use std::cmp::Reverse;
use std::ops::Range;

use needle_storage::model::UnixNanos;

/// The outer span of a pair is at most so much longer than the inner one.
const OVERHEAD_NS_MAX: i64 = 50_000_000;
/// The outer span is sought among so many that began last.
const CANDIDATES_MAX: usize = 32;

/// The span of a call to a database.
pub(crate) struct Statement<G, S> {
    /// Equal for the siblings that call the same database.
    pub(crate) group: G,
    /// Its instrumentation.
    pub(crate) scope: S,
    pub(crate) time: Range<UnixNanos>,
    pub(crate) number: usize,
}

/// The numbers of two spans that record one statement.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Recordings {
    pub(crate) outer: usize,
    pub(crate) inner: usize,
}

/// Pairs each statement with one of its group that encloses it and has another scope.
pub(crate) fn duplicates<G: Ord + Copy, S: Ord + Copy>(
    mut statements: Vec<Statement<G, S>>,
) -> Vec<Recordings> {
    let mut pairs = Vec::new();
    if statements.windows(2).all(|pair| pair[0].scope == pair[1].scope) {
        return pairs;
    }
    statements.sort_by_key(|it| (it.group, it.time.start, Reverse(it.time.end), it.scope));
    let length = |statement: &Statement<G, S>| statement.time.end.since(statement.time.start);
    for siblings in statements.chunk_by(|one, other| one.group == other.group) {
        let mut single: Vec<&Statement<G, S>> = Vec::new();
        for inner in siblings {
            let encloses = |at: &usize| {
                let outer = single[*at];
                outer.scope != inner.scope
                    && outer.time.end >= inner.time.end
                    && length(outer).saturating_sub(length(inner)) <= OVERHEAD_NS_MAX
            };
            // The one that ends first leaves the others for later statements.
            let candidates = (0..single.len()).rev().take(CANDIDATES_MAX).filter(encloses);
            match candidates.min_by_key(|at| single[*at].time.end) {
                Some(at) => {
                    pairs.push(Recordings { outer: single.remove(at).number, inner: inner.number });
                }
                None => single.push(inner),
            }
        }
    }
    pairs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_span_is_the_duplicate_of_at_most_one_that_is_about_as_long() {
        let inner_ones = |spans: &[(char, u64, u64)]| {
            let statements = spans.iter().enumerate().map(|(number, &(scope, start, end))| {
                let time = UnixNanos(start * 1_000_000)..UnixNanos(end * 1_000_000);
                Statement { group: (), scope, time, number }
            });
            Vec::from_iter(duplicates(statements.collect()).iter().map(|pair| pair.inner))
        };
        assert_eq!(inner_ones(&[('a', 0, 10), ('a', 1, 6), ('b', 2, 5), ('b', 3, 9)]), [2, 3]);
        assert_eq!(inner_ones(&[('a', 0, 10), ('b', 1, 3), ('b', 4, 9)]), [1]);
        for apart in [('a', 1, 199), ('b', 1, 5), ('b', 190, 380)] {
            assert!(inner_ones(&[('a', 0, 200), apart]).is_empty(), "{apart:?}");
        }
    }
}
