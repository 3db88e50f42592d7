//! Puts orphans under the innermost span around them.
//!
//! Calls are left out, because they have callees of their own. Log records are divided at long gaps
//! first: each part may belong to another span.

use std::collections::{BTreeMap, BTreeSet};

use needle_model::TraceId;

use super::orphan::{Orphan, OrphanKind};
use super::placer::OrphanPlacer;
use crate::collect::{SECOND_NS, ServiceProcess};
use crate::infer::attach::lowest_common_ancestor;
use crate::limits::UNNAMED_CALLS_MAX;
use crate::matching::Interval;
use crate::tree::{EnclosingSpans, Tree, depths};

/// A parent that was chosen by time only.
#[derive(Clone, Copy)]
struct TimePlacement {
    parent: usize,
    /// Whether another span is as likely.
    is_ambiguous: bool,
    /// How far the orphan's clock must be moved.
    shift_ns: i64,
    /// Whether the parent contains the orphan.
    is_within: bool,
}

/// Attaches all orphans for which there is any parent.
pub(super) fn attach_by_time(placer: &mut OrphanPlacer<'_>, orphans: Vec<Orphan>) {
    let mut by_traces: BTreeMap<BTreeSet<TraceId>, Vec<Orphan>> = BTreeMap::new();
    for orphan in orphans {
        by_traces.entry(traces_to_search(placer, &orphan)).or_default().push(orphan);
    }
    for (traces, orphans) in by_traces {
        let mut pieces: Vec<Orphan> = orphans.into_iter().flat_map(Orphan::split_at_gaps).collect();
        pieces.sort_by_key(Orphan::core);
        let placements = choose_parents(placer, &traces, &pieces);
        attach_pieces(placer, pieces, placements);
    }
}

/// The traces among whose spans the parent is searched. For a root, the others of its request.
fn traces_to_search(placer: &OrphanPlacer<'_>, orphan: &Orphan) -> BTreeSet<TraceId> {
    if !orphan.is_root() {
        return orphan.traces.clone();
    }
    let Some(own) = orphan.traces.first().copied() else { return BTreeSet::new() };
    let all = placer.traces.spans_of.keys().copied();
    all.filter(|trace_id| placer.traces.are_related(own, *trace_id)).collect()
}

fn choose_parents(
    placer: &OrphanPlacer<'_>,
    traces: &BTreeSet<TraceId>,
    pieces: &[Orphan],
) -> Vec<Option<TimePlacement>> {
    let tree = &*placer.tree;
    let by_start = |mut spans: Vec<usize>| {
        spans.sort_by_key(|&index| (tree.nodes[index].corrected_start(), index));
        spans
    };
    let all = placer.traces.spans_in(traces);
    let is_no_call = |index: &usize| !tree.nodes[*index].is_calling();
    let without_calls: Vec<usize> = all.iter().copied().filter(is_no_call).collect();
    let depths = depths(tree);
    let mut enclosing = EnclosingSpans::new(tree, &depths, without_calls.iter().copied());
    let (all, without_calls) = (by_start(all), by_start(without_calls));
    let choose = |piece: &Orphan| {
        let innermost = innermost_around(tree, &mut enclosing, piece);
        let by_duration = best_by_duration(tree, &without_calls, piece);
        let around = by_duration.or(innermost);
        let before = around.or_else(|| last_root_before(tree, &all, piece));
        before.or_else(|| first_in_same_second(tree, &without_calls, piece))
    };
    pieces.iter().map(choose).collect()
}

/// Attaches pieces of log records. Neighbouring pieces with the same parent become one node.
fn attach_pieces(
    placer: &mut OrphanPlacer<'_>,
    pieces: Vec<Orphan>,
    placements: Vec<Option<TimePlacement>>,
) {
    let mut joined: Vec<(Orphan, Option<TimePlacement>)> = Vec::new();
    let mut last_of: BTreeMap<ServiceProcess, usize> = BTreeMap::new();
    for (piece, placement) in pieces.into_iter().zip(placements) {
        let process = (piece.service.clone(), piece.process.clone());
        let last = last_of.get(&process).map(|&last| &mut joined[last]);
        let continues = |(last, at): &&mut (Orphan, Option<TimePlacement>)| {
            let same_parent = at.map(|at| at.parent) == placement.map(|at| at.parent);
            !last.is_root() && !piece.is_root() && same_parent
        };
        match last.filter(continues) {
            Some((last, _)) => last.extend(piece),
            None => {
                last_of.insert(process, joined.len());
                joined.push((piece, placement));
            }
        }
    }
    for (orphan, placement) in joined {
        let Some(placement) = placement else {
            placer.add_root(orphan, "it wrote before any span of the request began", 0.2);
            continue;
        };
        // Of two roots that lie within each other's trees, only one can be above the other.
        if let OrphanKind::Root(root) = orphan.kind
            && placer.tree.root_of(placement.parent) == root
        {
            continue;
        }
        let (reason, confidence) = explain(placer.tree, placement);
        placer.attach(orphan, placement.parent, placement.shift_ns, &reason, confidence);
    }
}

/// The reason for a parent, and the confidence.
fn explain(tree: &Tree, placement: TimePlacement) -> (String, f64) {
    let parent = tree.describe(placement.parent);
    if !placement.is_within {
        let reason = "no span contains it, and this root began last before it";
        (reason.to_owned(), 0.1)
    } else if placement.shift_ns != 0 {
        let moved_ms = placement.shift_ns as f64 / 1e6;
        let reason = format!(
            "it fills {parent} if its clock is moved by {moved_ms:+.1} ms, like other clocks"
        );
        (reason, 0.5)
    } else if placement.is_ambiguous {
        (format!("it falls within {parent}, and within others"), 0.7)
    } else {
        (format!("it falls within {parent}, the innermost span around it"), 0.85)
    }
}

/// The root of the span that began last before log records that no span contains.
fn last_root_before(tree: &Tree, by_start: &[usize], orphan: &Orphan) -> Option<TimePlacement> {
    if orphan.is_root() {
        return None;
    }
    let has_begun = |&index: &usize| tree.nodes[index].corrected_start() <= orphan.interval.start;
    let begun = by_start.partition_point(has_begun);
    let last = by_start.get(begun.checked_sub(1)?)?;
    let parent = tree.root_of(*last);
    Some(TimePlacement { parent, is_ambiguous: true, shift_ns: 0, is_within: false })
}

/// The first access line, if it begins in the second of log records that have whole seconds.
fn first_in_same_second(tree: &Tree, by_start: &[usize], orphan: &Orphan) -> Option<TimePlacement> {
    let start = orphan.interval.start;
    let parent = *by_start.first().filter(|first| tree.nodes[**first].access.is_some())?;
    let is_coarse = !orphan.is_root() && start.0.is_multiple_of(SECOND_NS.unsigned_abs());
    let is_within = is_coarse && tree.nodes[parent].corrected_start().since(start) < SECOND_NS;
    is_within.then_some(TimePlacement { parent, is_ambiguous: true, shift_ns: 0, is_within })
}

/// The span that log records fill best, if the clocks of the journey are off. Their clock is moved
/// no farther than the others.
fn best_by_duration(tree: &Tree, by_start: &[usize], orphan: &Orphan) -> Option<TimePlacement> {
    let (prior, length_ns) = (orphan.prior, orphan.length_ns());
    if prior.spread_ns == 0 || length_ns == 0 || orphan.is_root() {
        return None;
    }
    let Interval { start, end } = orphan.interval;
    let reach_ns = prior.middle_ns.saturating_add(prior.spread_ns);
    let may_begin = |&index: &usize| tree.nodes[index].corrected_start().since(start) <= reach_ns;
    let begun = by_start.partition_point(may_begin);
    let near = by_start[begun.saturating_sub(UNNAMED_CALLS_MAX)..begun].iter().copied();
    let filled = near.filter_map(|index| {
        let node = &tree.nodes[index];
        let unfilled_ns = node.duration_ns().saturating_sub(length_ns);
        let least_ns = node.corrected_start().since(start);
        let most_ns = node.corrected_end().since(end);
        let is_filled = (0..=length_ns.saturating_mul(2)).contains(&unfilled_ns);
        if !is_filled || least_ns > most_ns {
            return None;
        }
        let shift_ns = prior.middle_ns.clamp(least_ns, most_ns);
        let cost_ns = unfilled_ns.saturating_add(prior.distance_ns(shift_ns) / 2);
        (prior.excess_ns(shift_ns) == 0).then_some((cost_ns, index, shift_ns))
    });
    let filled: Vec<(i64, usize, i64)> = filled.collect();
    let &(_, best, shift_ns) = filled.iter().min()?;
    let parent = lowest_common_ancestor(tree, best, filled.iter().map(|(_, index, _)| *index));
    Some(TimePlacement { parent, is_ambiguous: true, shift_ns, is_within: true })
}

/// The innermost span around an orphan. It is not shorter than the orphan; for a root, it is longer
/// and belongs to another tree.
fn innermost_around(
    tree: &Tree,
    enclosing: &mut EnclosingSpans<'_>,
    orphan: &Orphan,
) -> Option<TimePlacement> {
    let Interval { start, end } = orphan.core();
    let length_ns = orphan.length_ns();
    let may_contain = |index: usize| {
        let duration_ns = tree.nodes[index].duration_ns();
        match orphan.kind {
            OrphanKind::Logs(_) => duration_ns >= length_ns,
            OrphanKind::Root(root) => duration_ns > length_ns && tree.root_of(index) != root,
        }
    };
    let found = enclosing.innermost_with_ambiguity(start, end, may_contain);
    found.map(|(parent, is_ambiguous)| TimePlacement {
        parent,
        is_ambiguous,
        shift_ns: 0,
        is_within: true,
    })
}
