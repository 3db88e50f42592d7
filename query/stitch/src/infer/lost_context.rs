//! Attaches traces that lost their context.
//!
//! If a service does not forward the trace context, its callee begins a new trace with a root span.
//! Both traces have the same request id. The root belongs under a span link that it contains, or
//! under a call that names its service and contains it in time.

use std::collections::BTreeMap;
use std::sync::Arc;

use needle_api::Inference;

use super::calls::CallIndex;
use super::clock_skew::ClockOffsets;
use super::orphans::Orphan;
use super::related_traces::RelatedTraces;
use crate::collect::ProcessId;
use crate::limits::{CLOCK_ERROR_MAX_NS, LOST_CONTEXT_ROUNDS_MAX};
use crate::matching::{
    AlignOptions, CallWindow, Containment, Interval, ProcessCandidates, alignments, assign_calls,
};
use crate::tree::{NodeKind, Tree};

/// Attaches roots to the span of a related trace that they link to: a consumer links to the span
/// that sent its message.
pub(crate) fn attach_by_links(tree: &mut Tree, traces: &RelatedTraces) {
    for root in tree.roots() {
        let links = tree.nodes[root].span.iter().flat_map(|span| &span.links);
        let same_id = links.filter_map(|link| tree.by_span.get(&(link.trace_id, link.span_id?)));
        let linked: Vec<usize> = same_id.filter_map(|same| same.first().copied()).collect();
        let [sender] = linked.as_slice() else { continue };
        if traces.in_related_traces(tree, root, *sender) && tree.root_of(*sender) != root {
            let (subject, because) =
                ("This trace has the same request id.", "its first span links to this one");
            tree.nodes[root].parent = Some(*sender);
            tree.nodes[root].inferred = Some(Inference::placed(subject, because, 0.9));
        }
    }
}

/// Attaches roots to the calls of related traces that name their service and contain them.
///
/// Each round may show more about clocks, which may place further roots.
pub(crate) fn attach_by_calls(
    tree: &mut Tree,
    traces: &RelatedTraces,
    calls: &mut CallIndex,
    clocks: &mut ClockOffsets,
) {
    if traces.spans_of.len() < 2 {
        return;
    }
    for _ in 0..LOST_CONTEXT_ROUNDS_MAX {
        let mut attached = 0;
        for processes in roots_by_service(tree).into_values() {
            attached += attach_roots(tree, traces, calls, clocks, &processes);
        }
        if attached == 0 {
            return;
        }
        *clocks = clocks.estimate_again(tree);
        clocks.apply(tree);
    }
}

/// The roots that no call names. They are placed by time.
pub(crate) fn remaining_roots(
    tree: &Tree,
    traces: &RelatedTraces,
    clocks: &ClockOffsets,
) -> Vec<Orphan> {
    if traces.spans_of.len() < 2 {
        return Vec::new();
    }
    let is_span_of_trace = |root: &usize| {
        let node = &tree.nodes[*root];
        node.span.is_some() && node.trace_id.is_some()
    };
    let roots = tree.roots().into_iter().filter(is_span_of_trace);
    roots.map(|root| Orphan::of_root(tree, clocks, root)).collect()
}

/// The roots of each process of a service. They have the same clock.
type RootsByProcess = BTreeMap<Arc<ProcessId>, Vec<usize>>;

fn roots_by_service(tree: &Tree) -> BTreeMap<Arc<str>, RootsByProcess> {
    let mut roots: BTreeMap<Arc<str>, RootsByProcess> = BTreeMap::new();
    for index in tree.roots() {
        let node = &tree.nodes[index];
        if node.node_kind == NodeKind::Span {
            let processes = roots.entry(node.service.clone()).or_default();
            processes.entry(node.process.clone()).or_default().push(index);
        }
    }
    roots
}

/// Attaches the roots of all processes of one service, and returns how many it attached.
fn attach_roots(
    tree: &mut Tree,
    traces: &RelatedTraces,
    calls: &mut CallIndex,
    clocks: &ClockOffsets,
    processes: &RootsByProcess,
) -> usize {
    let mut candidates = Vec::new();
    let mut roots_of = Vec::new();
    for (process, roots) in processes {
        let of_process = candidates_of(tree, traces, calls, process, roots);
        // A root that is longer than every call was called by none of them, unless a caller gave
        // up waiting.
        let length_max = |window: &CallWindow| {
            if window.failed { i64::MAX } else { window.duration_ns() }
        };
        let longest_ns = of_process.windows.iter().map(length_max).max().unwrap_or(0);
        let may_fit = |root: &usize| tree.nodes[*root].duration_ns() <= longest_ns;
        let roots: Vec<usize> = roots.iter().copied().filter(may_fit).collect();
        let interval = |&root: &usize| {
            let node = &tree.nodes[root];
            Interval { start: node.corrected_start(), end: node.corrected_end() }
        };
        let intervals: Vec<Interval> = roots.iter().map(interval).collect();
        let service = &tree.nodes[processes[process][0]].service;
        let options = AlignOptions {
            shift_max_ns: CLOCK_ERROR_MAX_NS,
            resolution_ns: 0,
            answers_expected: 0,
            one_per_call: true,
            prior: clocks.prior_of(service, process),
        };
        let alignments = alignments(&intervals, &of_process.windows, options);
        candidates.push(ProcessCandidates { alignments, ..of_process });
        roots_of.push(roots);
    }
    let choices = assign_calls(&candidates).swap_remove(0).choices;
    let mut attached = 0;
    for ((of_process, roots), choice) in candidates.into_iter().zip(roots_of).zip(choices) {
        let ProcessCandidates { calls: callers, windows, mut alignments } = of_process;
        let Some(choice) = choice else { continue };
        let alignment = alignments.swap_remove(choice);
        for (root, (number, containment)) in roots.into_iter().zip(alignment.placements) {
            let window = windows[number];
            let caller_gave_up = containment == Containment::After
                && window.failed
                && tree.nodes[root].corrected_start() <= window.end;
            if containment == Containment::Within || caller_gave_up {
                let call = callers[number];
                let is_attached = attach_root(tree, traces, calls, root, call, alignment.shift_ns);
                attached += usize::from(is_attached);
            }
        }
    }
    attached
}

/// The calls that name a process and may have caused one of its roots.
fn candidates_of(
    tree: &Tree,
    traces: &RelatedTraces,
    calls: &CallIndex,
    process: &ProcessId,
    roots: &[usize],
) -> ProcessCandidates {
    let service = &tree.nodes[roots[0]].service;
    let is_related = |call: &usize| {
        let caller = calls.all[*call].node;
        roots.iter().any(|&root| traces.in_related_traces(tree, root, caller))
    };
    let named = calls.to_service(service, process.instance.as_ref());
    let mut callers: Vec<usize> = named.filter(is_related).collect();
    calls.sort_by_start(tree, &mut callers);
    let windows = calls.windows(tree, &callers);
    ProcessCandidates { calls: callers, windows, alignments: Vec::new() }
}

/// Attaches a root to a call, unless the call has a callee already or belongs to the root's tree.
fn attach_root(
    tree: &mut Tree,
    traces: &RelatedTraces,
    calls: &mut CallIndex,
    root: usize,
    call: usize,
    shift_ns: i64,
) -> bool {
    let call = &mut calls.all[call];
    let is_related = traces.in_related_traces(tree, root, call.node);
    if call.callee.is_some() || !is_related || tree.root_of(call.node) == root {
        return false;
    }
    let similarity = call.target.as_ref().map_or(0.0, |target| target.similarity);
    let (how, confidence) = if shift_ns == 0 {
        ("it falls within a call to its service".to_owned(), 0.98)
    } else {
        let moved_ms = shift_ns as f64 / 1e6;
        let how =
            format!("it fits a call to its service if its clock is moved by {moved_ms:+.1} ms");
        (how, 0.95)
    };
    tree.nodes[root].parent = Some(call.node);
    tree.nodes[root].inferred =
        Some(Inference::placed(super::LOST_CONTEXT, &how, confidence * similarity));
    call.callee = Some(root);
    true
}
