//! Divides the time of a journey between its nodes.
//!
//! A node is *at work* while it runs and waits for nothing. It waits for its children, and for the
//! calls that its service makes beside it for the same request. Each moment is divided equally
//! between the nodes at work. So the self times add up to the time in which any node ran.
//!
//! ```text
//! gateway  server    0..1000 ms    2 ms
//!   gateway  internal  1..998 ms     1 ms: it waits for the call beside it
//!   gateway  client    2..999 ms     7 ms
//!     shop     server    5..995 ms   990 ms
//! ```

use needle_model::{SpanKind, UnixNanos};

use crate::tree::{NodeKind, Tree, TreeNode};

type Range = (UnixNanos, UnixNanos);

/// Binary places of a share of a nanosecond.
const PLACES: u32 = 60;

/// The self time of each node in nanoseconds. `top_down` has all nodes, parents before children.
pub(crate) fn self_times_ns(tree: &Tree, top_down: &[usize]) -> Vec<i64> {
    let mut edges: Vec<(UnixNanos, bool, usize)> = Vec::new();
    let waits = Waits::of(tree, top_down);
    for (index, node) in tree.nodes.iter().enumerate() {
        if node.node_kind != NodeKind::MissingParent {
            for (from, to) in waits.at_work(index, node) {
                edges.extend([(from, true, index), (to, false, index)]);
            }
        }
    }
    edges.sort_unstable();
    // What a node would have got that was at work from the beginning.
    let mut share: i128 = 0;
    let mut shares = vec![0_i128; tree.nodes.len()];
    let (mut last, mut at_work) = (UnixNanos::default(), 0_i128);
    for (time, begins, index) in edges {
        share += (i128::from(time.0 - last.0) << PLACES).checked_div(at_work).unwrap_or(0);
        shares[index] += if begins { -share } else { share };
        at_work += if begins { 1 } else { -1 };
        last = time;
    }
    // Rounding the running sum keeps the total exact.
    let (mut sum, mut given_ns) = (1_i128 << (PLACES - 1), 0);
    let mut self_times_ns = vec![0; tree.nodes.len()];
    for &index in top_down {
        sum += shares[index];
        self_times_ns[index] = i64::try_from((sum >> PLACES) - given_ns).unwrap_or(i64::MAX);
        given_ns = sum >> PLACES;
    }
    self_times_ns
}

/// The part of a node's duration in which none of its children ran, in nanoseconds. Nodes that work
/// at the same time each count that time in full.
pub(crate) fn exclusive_time_ns(tree: &Tree, node: &TreeNode, children: &[usize]) -> i64 {
    if node.node_kind == NodeKind::MissingParent {
        return 0;
    }
    let range_of = |node: &TreeNode| (node.corrected_start(), node.corrected_end());
    let mut busy: Vec<Range> = children.iter().map(|child| range_of(&tree.nodes[*child])).collect();
    merge(&mut busy);
    without(&[range_of(node)], &busy)
        .into_iter()
        .map(|(from, to)| to.since(from))
        .fold(0, i64::saturating_add)
}

/// What nodes wait for. All lists of ranges are sorted, and their ranges do not touch.
struct Waits {
    /// The times of each node's children.
    children: Vec<Vec<Range>>,
    /// For each node, the topmost node of the same service's work on the same request.
    scopes: Vec<usize>,
    /// The times of the calls in each scope.
    calls: Vec<Vec<Range>>,
    /// For a node without a span, the call above it. If that call has a span as its callee, the
    /// node is a proxy in between, and waits for that span.
    passing: Vec<Option<usize>>,
    /// The times of the spans that answer each call.
    callees: Vec<Vec<Range>>,
}

impl Waits {
    fn of(tree: &Tree, top_down: &[usize]) -> Waits {
        let count = tree.nodes.len();
        let mut waits = Waits {
            children: vec![Vec::new(); count],
            scopes: (0..count).collect(),
            calls: vec![Vec::new(); count],
            passing: vec![None; count],
            callees: vec![Vec::new(); count],
        };
        // The nearest ancestor that was received.
        let mut above: Vec<Option<usize>> = vec![None; count];
        for &index in top_down {
            let node = &tree.nodes[index];
            let is_missing = |index: usize| tree.nodes[index].node_kind == NodeKind::MissingParent;
            above[index] =
                node.parent.and_then(|it| if is_missing(it) { above[it] } else { Some(it) });
            let Some(parent) = above[index].filter(|_| !is_missing(index)) else { continue };
            let (caller, range) =
                (&tree.nodes[parent], (node.corrected_start(), node.corrected_end()));
            waits.children[parent].push(range);
            let is_entry = matches!(node.kind, SpanKind::SERVER | SpanKind::CONSUMER);
            if node.service == caller.service && !is_entry && !caller.is_waiting() {
                waits.scopes[index] = waits.scopes[parent];
            }
            if node.is_waiting() && waits.scopes[index] != index {
                waits.calls[waits.scopes[index]].push(range);
            }
            match (&node.span, &caller.span) {
                (Some(span), Some(_)) if caller.is_waiting() && span.parent_span_id.is_some() => {
                    waits.callees[parent].push(range);
                }
                (None, Some(_)) => waits.passing[index] = Some(parent),
                (None, None) => waits.passing[index] = waits.passing[parent],
                _ => {}
            }
        }
        for lists in [&mut waits.children, &mut waits.calls, &mut waits.callees] {
            lists.iter_mut().for_each(merge);
        }
        waits
    }

    fn at_work(&self, index: usize, node: &TreeNode) -> Vec<Range> {
        let mut ranges = vec![(node.corrected_start(), node.corrected_end())];
        ranges = without(&ranges, &self.children[index]);
        if !node.is_waiting() {
            ranges = without(&ranges, &self.calls[self.scopes[index]]);
        }
        match self.passing[index] {
            Some(call) => without(&ranges, &self.callees[call]),
            None => ranges,
        }
    }
}

/// Sorts ranges, and joins those that touch.
fn merge(ranges: &mut Vec<Range>) {
    ranges.retain(|(from, to)| from < to);
    ranges.sort_unstable();
    ranges.dedup_by(|next, last| {
        let touches = next.0 <= last.1;
        if touches {
            last.1 = last.1.max(next.1);
        }
        touches
    });
}

/// The parts of `ranges` that are not in `others`.
fn without(ranges: &[Range], others: &[Range]) -> Vec<Range> {
    let mut left = Vec::new();
    for &(mut from, to) in ranges {
        let first = others.partition_point(|other| other.1 <= from);
        for other in others[first..].iter().take_while(|other| other.0 < to) {
            left.extend((from < other.0).then_some((from, other.0)));
            from = other.1;
        }
        left.extend((from < to).then_some((from, to)));
    }
    left
}
