//! Finds the spans by which a second instrumentation records a statement again.
//!
//! `opentelemetry-bootstrap` installs one instrumentation for SQLAlchemy and one for its driver.
//! The two spans of a statement are siblings, or parent and only child. That of the driver lies
//! within the other. The outer span counts, unless only the inner one has failed.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::ops::Range;

use needle_storage::model::{SpanId, UnixNanos};

/// The outer span of a pair is at most so much longer than the inner one.
const OVERHEAD_NS_MAX: i64 = 50_000_000;
/// The outer span is sought among so many that began last.
const CANDIDATES_MAX: usize = 32;

/// The span of a call to a database.
pub(crate) struct Statement<G, S> {
    /// Equal for the spans of one trace and one service that may have the same statement.
    pub(crate) group: G,
    /// Its instrumentation.
    pub(crate) scope: S,
    pub(crate) id: SpanId,
    pub(crate) parent: Option<SpanId>,
    pub(crate) has_failed: bool,
    pub(crate) time: Range<UnixNanos>,
    pub(crate) number: usize,
}

impl<G, S: PartialEq> Statement<G, S> {
    /// Whether another instrumentation has recorded this one, about as long as `inner`.
    fn may_repeat(&self, inner: &Self) -> bool {
        let length = |it: &Self| it.time.end.since(it.time.start);
        self.scope != inner.scope && length(self).saturating_sub(length(inner)) <= OVERHEAD_NS_MAX
    }
}

/// The numbers of two spans that record one statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Recordings {
    pub(crate) outer: usize,
    pub(crate) inner: usize,
    /// The one of them that does not count.
    pub(crate) duplicate: usize,
}

impl Recordings {
    fn of<G, S>(outer: &Statement<G, S>, inner: &Statement<G, S>) -> Recordings {
        let duplicate = if inner.has_failed && !outer.has_failed { outer } else { inner };
        Recordings { outer: outer.number, inner: inner.number, duplicate: duplicate.number }
    }
}

/// Finds the pairs. A span is in at most one.
pub(crate) fn duplicates<G: Ord + Copy, S: Ord + Copy>(
    statements: &[Statement<G, S>],
) -> Vec<Recordings> {
    let mut pairs = Vec::new();
    if statements.windows(2).all(|pair| pair[0].scope == pair[1].scope) {
        return pairs;
    }
    let mut sorted = Vec::from_iter(statements);
    sorted.sort_by_key(|it| (it.group, it.parent, it.time.start, Reverse(it.time.end), it.scope));
    for group in sorted.chunk_by(|one, other| one.group == other.group).filter(|it| it.len() > 1) {
        let single = pair_with_parents(group, &mut pairs);
        let siblings = single.chunk_by(|one, other| one.parent == other.parent);
        siblings.for_each(|siblings| pair_siblings(siblings, &mut pairs));
    }
    pairs
}

/// Pairs each only child with its parent, and returns the others. Siblings follow each other.
fn pair_with_parents<'s, G, S: PartialEq>(
    group: &[&'s Statement<G, S>],
    pairs: &mut Vec<Recordings>,
) -> Vec<&'s Statement<G, S>> {
    let mut single: HashMap<SpanId, _, ahash::RandomState> =
        group.iter().map(|it| (it.id, *it)).collect();
    for siblings in group.chunk_by(|one, other| one.parent == other.parent) {
        if let [inner] = siblings
            && let Some(outer) = inner.parent.and_then(|parent| single.get(&parent).copied())
            && outer.may_repeat(inner)
            && single.remove(&inner.id).is_some()
        {
            single.remove(&outer.id);
            pairs.push(Recordings::of(outer, inner));
        }
    }
    group.iter().copied().filter(|it| single.contains_key(&it.id)).collect()
}

/// Pairs each statement with a sibling that encloses it. They are ordered by their start.
fn pair_siblings<G, S: PartialEq>(siblings: &[&Statement<G, S>], pairs: &mut Vec<Recordings>) {
    let mut single: Vec<&Statement<G, S>> = Vec::new();
    for inner in siblings {
        let encloses =
            |at: &usize| single[*at].time.end >= inner.time.end && single[*at].may_repeat(inner);
        // The one that ends first leaves the others for later statements.
        let candidates = (0..single.len()).rev().take(CANDIDATES_MAX).filter(encloses);
        match candidates.min_by_key(|at| single[*at].time.end) {
            Some(at) => pairs.push(Recordings::of(single.remove(at), inner)),
            None => single.push(inner),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_span_is_the_duplicate_of_at_most_one_that_is_about_as_long() {
        let inner_ones = |spans: &[(char, u64, u64)]| {
            let statements = spans.iter().enumerate().map(|(number, &(scope, start, end))| {
                let time = UnixNanos(start * 1_000_000)..UnixNanos(end * 1_000_000);
                let id = SpanId([number as u8; 8]);
                Statement { group: (), scope, id, parent: None, has_failed: false, time, number }
            });
            Vec::from_iter(duplicates(&Vec::from_iter(statements)).iter().map(|pair| pair.inner))
        };
        assert_eq!(inner_ones(&[('a', 0, 10), ('a', 1, 6), ('b', 2, 5), ('b', 3, 9)]), [2, 3]);
        assert_eq!(inner_ones(&[('a', 0, 10), ('b', 1, 3), ('b', 4, 9)]), [1]);
        for apart in [('a', 1, 199), ('b', 1, 5), ('b', 190, 380)] {
            assert!(inner_ones(&[('a', 0, 200), apart]).is_empty(), "{apart:?}");
        }
    }
}
