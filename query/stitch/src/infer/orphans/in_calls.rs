//! Puts orphans into calls.
//!
//! A callee is at work for the whole time of its call, apart from the trip through the network. So
//! an orphan belongs into the call that it fills best. If a service that only logs answered the
//! call around an orphan, then that service called the orphan: a call has one callee.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

use needle_model::UnixNanos;

use super::orphan::{Orphan, OrphanKind};
use super::placer::{OrphanPlacer, late_cost_ns};
use crate::infer::attach::{ParentCandidate, PendingAttachment};
use crate::limits::UNNAMED_CALLS_MAX;
use crate::matching::CallWindow;
use crate::tree::NodeKind;

/// Two calls are equally good if they differ by less than this share of the orphan's length,
/// between the two bounds below: nobody writes all the time, and trips through the network vary.
const TOLERANCE_SHARE: i64 = 20;
const TOLERANCE_MIN_NS: i64 = 10_000;
const TOLERANCE_MAX_NS: i64 = 1_000_000;
/// An orphan that fills less than this part of a span without a kind says little about it.
const LOOSE_SHARE: i64 = 4;
/// Alternatives that are less likely are dropped.
const WEIGHT_MIN: f64 = 0.02;

/// An orphan and a call that may contain it.
struct OrphanCall {
    orphan: usize,
    call: usize,
    /// How far the orphan's clock must be moved.
    shift_ns: i64,
    /// Whether the orphan goes on shortly after the call.
    is_late: bool,
    /// Whether the call may be something else, such as a function of the service, and the orphan
    /// fills little of it.
    is_loose: bool,
    /// Whether no callee of the call was known before orphans were placed.
    is_open: bool,
    /// The time of the call that the orphan does not fill, and a part of `shift_ns`.
    cost_ns: i64,
    /// Costs that differ by less are equal.
    tolerance_ns: i64,
    /// Whether the clock would be farther off than the others.
    is_clock_unlikely: bool,
    /// Whether clocks are off at all in this journey. If not, the best call is certain.
    are_clocks_skewed: bool,
}

impl OrphanCall {
    /// How likely another call is compared with this one, by their costs.
    fn likelihood_of(&self, other: &OrphanCall) -> f64 {
        let cost = |pair: &OrphanCall| pair.cost_ns.max(0).saturating_add(pair.tolerance_ns) as f64;
        cost(self) / cost(other)
    }
}

/// Orders pairs of orphans and calls. The lowest rank is placed first.
type Rank = (u8, bool, i64, usize, usize);

/// An orphan that was attached, with the number of its [`OrphanCall`].
struct PlacedOrphan {
    pair: usize,
    node: usize,
}

/// Puts each orphan into the call that it fills best. Returns those that fit into no call.
pub(super) fn attach_to_calls(placer: &mut OrphanPlacer<'_>, orphans: Vec<Orphan>) -> Vec<Orphan> {
    let pairs = pairs(placer, &orphans);
    let ranked = pairs
        .iter()
        .enumerate()
        .map(|(number, pair)| Reverse((rank(placer, &orphans[pair.orphan], pair), number)));
    let mut next: BinaryHeap<Reverse<(Rank, usize)>> = ranked.collect();
    let mut waiting: Vec<Option<Orphan>> = orphans.into_iter().map(Some).collect();
    let mut placed: Vec<PlacedOrphan> = Vec::new();
    while let Some(Reverse((old_rank, number))) = next.pop() {
        let pair = &pairs[number];
        let Some(orphan) = &waiting[pair.orphan] else { continue };
        // Another orphan may have become the callee of this call.
        let new_rank = rank(placer, orphan, pair);
        if new_rank > old_rank {
            next.push(Reverse((new_rank, number)));
            continue;
        }
        let Some((parent, reason, confidence)) = parent_in(placer, orphan, pair) else { continue };
        let orphan = waiting[pair.orphan].take().expect("it was still waiting above");
        let node = placer.attach(orphan, parent, pair.shift_ns, &reason, confidence);
        placer.calls.all[pair.call].callee.get_or_insert(node);
        placed.push(PlacedOrphan { pair: number, node });
    }
    weigh_alternatives(placer, &pairs, &placed);
    waiting.into_iter().flatten().collect()
}

/// All pairs of orphans and calls that fit together.
fn pairs(placer: &OrphanPlacer<'_>, orphans: &[Orphan]) -> Vec<OrphanCall> {
    let (tree, calls) = (&*placer.tree, &*placer.calls);
    let is_inferred = |node: usize| tree.nodes[node].node_kind == NodeKind::FromLogs;
    let answered_by_logs = |call: &usize| calls.all[*call].callee.is_some_and(is_inferred);
    let open: BTreeSet<usize> = calls.without_target().collect();
    let is_usable = |call: &usize| open.contains(call) || answered_by_logs(call);
    let mut usable: Vec<usize> = (0..calls.all.len()).filter(is_usable).collect();
    calls.sort_by_start(tree, &mut usable);
    let windows = calls.windows(tree, &usable);
    let mut pairs = Vec::new();
    for (number, orphan) in orphans.iter().enumerate() {
        let start = orphan.interval.start;
        let has_begun = |window: &CallWindow| window.start.since(start) <= orphan.shift_max_ns();
        let begun = windows.partition_point(has_begun);
        for at in begun.saturating_sub(UNNAMED_CALLS_MAX)..begun {
            let (call, window) = (usable[at], windows[at]);
            let fit = fit_into(orphan, window, placer.late_max_ns(orphan));
            let Some((shift_ns, unfilled_ns)) = fit else { continue };
            if !placer.is_of_request(call, orphan) {
                continue;
            }
            let prior = orphan.prior;
            let is_clock_unlikely = prior.excess_ns(shift_ns) != 0;
            // If the call has a callee, a part of the orphan must lie in it without moving clocks.
            let is_open = open.contains(&call);
            let late_ns =
                if shift_ns == 0 { orphan.interval.end.since(window.end).max(0) } else { 0 };
            let overlaps = shift_ns.saturating_abs() < orphan.length_ns();
            if !is_open && is_clock_unlikely && !overlaps {
                continue;
            }
            // Where clocks are off, the length of a call says more than the offset.
            let away_ns = prior.distance_ns(shift_ns);
            let are_clocks_skewed = prior.spread_ns > 0;
            let offset_cost_ns =
                if are_clocks_skewed { away_ns / 10 } else { away_ns.saturating_mul(2) };
            let tolerance_ns = orphan.length_ns() / TOLERANCE_SHARE;
            pairs.push(OrphanCall {
                orphan: number,
                call,
                shift_ns,
                is_late: late_ns > 0,
                is_loose: !calls.all[call].is_certain
                    && orphan.length_ns() < window.duration_ns() / LOOSE_SHARE,
                is_open,
                cost_ns: unfilled_ns
                    .saturating_add(offset_cost_ns)
                    .saturating_add(late_cost_ns(late_ns)),
                tolerance_ns: tolerance_ns.clamp(TOLERANCE_MIN_NS, TOLERANCE_MAX_NS),
                is_clock_unlikely,
                are_clocks_skewed,
            });
        }
    }
    pairs
}

/// How far the clock of an orphan must be moved to lie in a call, and how much of the call it
/// leaves unfilled. `None` if it does not fit.
fn fit_into(orphan: &Orphan, window: CallWindow, late_max_ns: i64) -> Option<(i64, i64)> {
    let is_message = window.end == UnixNanos::MAX;
    let early_ns = window.start.since(orphan.interval.start);
    let late_ns = orphan.interval.end.since(window.end);
    let late_max_ns = late_max_ns.min(window.duration_ns().max(0));
    let unfilled_ns = if is_message {
        early_ns.saturating_abs()
    } else {
        window.duration_ns().saturating_sub(orphan.length_ns())
    };
    if unfilled_ns < -orphan.resolution_ns - late_max_ns {
        return None;
    }
    let expected_ns = orphan.prior.middle_ns;
    let is_early = early_ns.saturating_sub(expected_ns) > orphan.resolution_ns;
    let is_late = late_ns.saturating_add(expected_ns) > late_max_ns && !is_message;
    let shift_ns = match (is_early, is_late) {
        (true, _) => early_ns,
        (false, true) => -late_ns,
        (false, false) => expected_ns,
    };
    let is_allowed = shift_ns.saturating_abs() <= orphan.shift_max_ns();
    is_allowed.then_some((shift_ns, unfilled_ns))
}

/// Calls without a callee that contain the orphan come first. Moving a clock to fit into a call
/// that a log-only service answered comes last.
fn rank(placer: &OrphanPlacer<'_>, orphan: &Orphan, pair: &OrphanCall) -> Rank {
    let call = &placer.calls.all[pair.call];
    let are_clocks_right = pair.shift_ns == 0 && orphan.prior.spread_ns == 0;
    let class = match call.callee {
        None if pair.is_clock_unlikely || call.is_external => 2,
        None if pair.is_late || pair.is_loose => 1,
        None => 0,
        // Where clocks are right, filling a call says more than another callee in it.
        Some(_) if pair.is_open && are_clocks_right => 0,
        Some(_) if pair.is_clock_unlikely => 3,
        Some(_) => 2,
    };
    (class, call.asynchronous, pair.cost_ns, pair.orphan, pair.call)
}

/// The parent of an orphan in a call, with the reason and the confidence.
fn parent_in(
    placer: &OrphanPlacer<'_>,
    orphan: &Orphan,
    pair: &OrphanCall,
) -> Option<(usize, String, f64)> {
    let (tree, call) = (&*placer.tree, &placer.calls.all[pair.call]);
    if let OrphanKind::Root(root) = orphan.kind
        && tree.root_of(call.node) == root
    {
        return None;
    }
    let moved = if pair.shift_ns == 0 {
        String::new()
    } else {
        format!(", if its clock is moved by {:+.1} ms", pair.shift_ns as f64 / 1e6)
    };
    let caller = tree.describe(call.node);
    let (parent, reason, confidence) = match call.callee {
        None if call.asynchronous => {
            let reason = format!("it follows {caller}, which has no other consumer{moved}");
            (call.node, reason, 0.8)
        }
        None => {
            let reason = if pair.is_late {
                format!("its last log came shortly after {caller}, which has no other callee")
            } else {
                format!("it falls within {caller}, which has no other callee{moved}")
            };
            let confidence = match (pair.is_late, pair.is_loose) {
                (false, false) => 0.93,
                (true, false) => 0.8,
                (_, true) => 0.5,
            };
            (call.node, reason, confidence)
        }
        Some(callee) if tree.nodes[callee].node_kind != NodeKind::FromLogs => return None,
        // Another process, or another clock: a service does not call itself here.
        Some(callee) if tree.nodes[callee].service == orphan.service => {
            let reason =
                format!("it falls within {caller}, which the same service answered{moved}");
            (call.node, reason, 0.3)
        }
        Some(callee) => {
            let parent = innermost_inferred_span(placer, callee, orphan, pair.shift_ns);
            let service = &tree.nodes[parent].service;
            let reason = format!("it falls within {caller}, whose callee is {service}{moved}");
            // Measured: if the clock had to be moved, two of three were right (`make
            // stitch-accuracy`).
            (parent, reason, if pair.shift_ns == 0 { 0.87 } else { 0.66 })
        }
    };
    let clock_confidence = if pair.is_clock_unlikely { 0.8 } else { 1.0 };
    Some((parent, reason, confidence * clock_confidence))
}

/// Among an inferred span and those below it, the innermost one that contains most of an orphan.
fn innermost_inferred_span(
    placer: &OrphanPlacer<'_>,
    callee: usize,
    orphan: &Orphan,
    shift_ns: i64,
) -> usize {
    let interval = orphan.interval.shifted(shift_ns);
    let mut parent = callee;
    // Inferred spans are added after their callers.
    for (index, node) in placer.tree.nodes.iter().enumerate().skip(callee + 1) {
        let end = interval.end.min(node.corrected_end());
        let shared_ns = end.since(interval.start.max(node.corrected_start()));
        let contains = node.duration_ns() >= orphan.length_ns()
            && shared_ns >= orphan.length_ns() / 2
            && shared_ns >= 0;
        if node.parent == Some(parent) && node.node_kind == NodeKind::FromLogs && contains {
            parent = index;
        }
    }
    parent
}

/// Finds orphans that fill other calls about as well, alone or in exchange with another orphan, and
/// attaches them above all these calls.
fn weigh_alternatives(
    placer: &mut OrphanPlacer<'_>,
    pairs: &[OrphanCall],
    placed: &[PlacedOrphan],
) {
    let mut of_orphan: BTreeMap<usize, Vec<&OrphanCall>> = BTreeMap::new();
    pairs.iter().for_each(|pair| of_orphan.entry(pair.orphan).or_default().push(pair));
    let mut in_call: BTreeMap<usize, Vec<&OrphanCall>> = BTreeMap::new();
    for pair in placed.iter().map(|placed| &pairs[placed.pair]) {
        in_call.entry(pair.call).or_default().push(pair);
    }
    let uncertain = placed.iter().filter(|placed| pairs[placed.pair].are_clocks_skewed);
    let candidates = |placed: &PlacedOrphan| {
        (placed.node, parent_candidates(placer, placed, pairs, &of_orphan, &in_call))
    };
    let found: Vec<(usize, Vec<ParentCandidate>)> = uncertain.map(candidates).collect();
    for (node, candidates) in found {
        let Some(mut inference) = placer.tree.nodes[node].inferred.take() else { continue };
        inference.confidence /= candidates.iter().map(|candidate| candidate.weight).sum::<f64>();
        let subject = placer.subject_of(node);
        PendingAttachment { candidates, subject, inference }.attach(placer.tree, node);
    }
}

/// The parent of a placed orphan, and the other calls that it may belong to.
fn parent_candidates(
    placer: &OrphanPlacer<'_>,
    placed: &PlacedOrphan,
    pairs: &[OrphanCall],
    of_orphan: &BTreeMap<usize, Vec<&OrphanCall>>,
    in_call: &BTreeMap<usize, Vec<&OrphanCall>>,
) -> Vec<ParentCandidate> {
    let (tree, calls) = (&*placer.tree, &*placer.calls);
    let own = &pairs[placed.pair];
    let parent = tree.nodes[placed.node].parent.unwrap_or(placed.node);
    let mut candidates = vec![ParentCandidate { node: parent, weight: 1.0 }];
    // No clock is moved farther for the sake of another call.
    let is_comparable = |other: &&&OrphanCall| {
        let is_clock_as_likely = other.is_clock_unlikely <= own.is_clock_unlikely;
        other.call != own.call && other.is_open && own.is_open && is_clock_as_likely
    };
    for other in of_orphan[&own.orphan].iter().filter(is_comparable) {
        let exchange = match in_call.get(&other.call).map(Vec::as_slice) {
            None if calls.all[other.call].callee.is_none() => 1.0,
            Some([there]) => {
                let back = of_orphan[&there.orphan].iter().find(|pair| pair.call == own.call);
                back.map_or(0.0, |back| there.likelihood_of(back))
            }
            _ => continue,
        };
        let kind_weight = kind_weight(placer, other) / kind_weight(placer, own);
        let weight = own.likelihood_of(other) * exchange * kind_weight;
        let node = calls.all[other.call].node;
        let is_possible = node != placed.node
            && tree.root_of(node) == tree.root_of(parent)
            && !tree.is_ancestor(placed.node, node);
        if weight >= WEIGHT_MIN && is_possible {
            candidates.push(ParentCandidate { node, weight });
        }
    }
    candidates
}

/// How likely the kind of call is: services on the public internet rarely send records to us.
fn kind_weight(placer: &OrphanPlacer<'_>, pair: &OrphanCall) -> f64 {
    let external = if placer.calls.all[pair.call].is_external { 0.1 } else { 1.0 };
    let late = if pair.is_late { 0.5 } else { 1.0 };
    external * late
}
