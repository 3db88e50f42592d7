//! Finds the innermost span around a point in time.
//!
//! Queries come in time order, so all of them together need one pass over the spans.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use needle_model::UnixNanos;

use super::node::NodeKind;
use super::span_tree::Tree;

/// Spans by their corrected clocks, with a position in time that moves forward.
pub(crate) struct EnclosingSpans<'a> {
    tree: &'a Tree,
    depths: &'a [usize],
    by_start: Vec<usize>,
    /// How many spans of `by_start` have begun.
    begun: usize,
    /// Spans that have begun and may not have ended: the shortest first, the deepest of equal ones.
    open: BTreeSet<(i64, Reverse<usize>, usize)>,
    /// Among the spans that have begun, the one that ends last.
    last_to_end: Option<usize>,
}

impl<'a> EnclosingSpans<'a> {
    pub(crate) fn new(
        tree: &'a Tree,
        depths: &'a [usize],
        spans: impl IntoIterator<Item = usize>,
    ) -> EnclosingSpans<'a> {
        let is_span = |index: &usize| tree.nodes[*index].node_kind == NodeKind::Span;
        let mut by_start: Vec<usize> = spans.into_iter().filter(is_span).collect();
        by_start.sort_by_key(|&index| (tree.nodes[index].corrected_start(), index));
        EnclosingSpans {
            tree,
            depths,
            by_start,
            begun: 0,
            open: BTreeSet::new(),
            last_to_end: None,
        }
    }

    /// The shortest accepted span that contains the time from `from` to `to`, and whether the
    /// choice is ambiguous: a second span contains the time too and is no ancestor of the first.
    /// `from` never goes back.
    pub(crate) fn innermost_with_ambiguity(
        &mut self,
        from: UnixNanos,
        to: UnixNanos,
        accept: impl Fn(usize) -> bool,
    ) -> Option<(usize, bool)> {
        let two = self.innermost_two(from, to, accept);
        let innermost = *two.first()?;
        let is_ambiguous = two.get(1).is_some_and(|&next| !self.tree.is_ancestor(next, innermost));
        Some((innermost, is_ambiguous))
    }

    fn innermost_two(
        &mut self,
        from: UnixNanos,
        to: UnixNanos,
        accept: impl Fn(usize) -> bool,
    ) -> Vec<usize> {
        self.advance_to(from);
        let mut ended = Vec::new();
        let mut enclosing = Vec::new();
        for entry in &self.open {
            let end = self.tree.nodes[entry.2].corrected_end();
            if end < from {
                ended.push(*entry);
            } else if end >= to && accept(entry.2) {
                enclosing.push(entry.2);
                if enclosing.len() == 2 {
                    break;
                }
            }
        }
        ended.iter().for_each(|entry| {
            self.open.remove(entry);
        });
        enclosing
    }

    /// The span that is nearest in time, for a time that no span contains.
    pub(crate) fn nearest(&mut self, at: UnixNanos) -> Option<usize> {
        self.advance_to(at);
        let before = self.last_to_end;
        let after = self.by_start.get(self.begun).copied();
        let distance = |index: &usize| {
            let node = &self.tree.nodes[*index];
            at.since(node.corrected_end()).max(node.corrected_start().since(at))
        };
        before.into_iter().chain(after).min_by_key(distance)
    }

    fn advance_to(&mut self, time: UnixNanos) {
        while let Some(&index) = self.by_start.get(self.begun) {
            let node = &self.tree.nodes[index];
            if node.corrected_start() > time {
                break;
            }
            let end_of = |index: usize| self.tree.nodes[index].corrected_end();
            if self.last_to_end.is_none_or(|last| end_of(last) < node.corrected_end()) {
                self.last_to_end = Some(index);
            }
            self.open.insert((node.duration_ns(), Reverse(self.depths[index]), index));
            self.begun += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use needle_model::SpanKind;
    use proptest::prelude::*;

    use super::*;
    use crate::test_records::{Shop, at, tree_of};

    proptest! {
        #[test]
        fn one_pass_finds_what_comparing_every_span_finds(
            spans in prop::collection::vec((0..50_i64, 0..30_i64), 1..30),
            mut ranges in prop::collection::vec((-5..60_i64, 0..10_i64), 1..20),
        ) {
            let mut shop = Shop::default();
            for (id, (start, length)) in (1..).zip(&spans) {
                shop.span("a", SpanKind::INTERNAL, id, 0, *start, start + length);
            }
            let tree = tree_of(&shop);
            let nodes = &tree.nodes;
            let depths = vec![0; nodes.len()];
            let mut enclosing = EnclosingSpans::new(&tree, &depths, 0..nodes.len());
            ranges.sort_unstable();
            for (from, length) in ranges {
                let (from, to) = (at(from), at(from + length));
                let contains = |&n: &usize| nodes[n].start <= from && to <= nodes[n].end;
                let expected =
                    (0..nodes.len()).filter(contains).min_by_key(|&n| (nodes[n].duration_ns(), n));
                let innermost = enclosing.innermost_with_ambiguity(from, to, |_| true);
                prop_assert_eq!(innermost.map(|(span, _)| span), expected);
                if enclosing.innermost_with_ambiguity(from, from, |_| true).is_none() {
                    let distance = |n: usize| from.since(nodes[n].end).max(nodes[n].start.since(from));
                    let nearest = enclosing.nearest(from).expect("there are spans");
                    let expected = (0..nodes.len()).map(distance).min();
                    prop_assert_eq!(Some(distance(nearest)), expected);
                }
            }
        }
    }
}
