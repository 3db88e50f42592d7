//! Places parents that were never received.
//!
//! If spans name a parent that was lost, the parent was called by somebody: most likely by a call
//! of the same trace that has no callee and lasted at the time.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use needle_api::Inference;
use needle_model::TraceId;

use super::calls::CallIndex;
use crate::tree::{EnclosingSpans, NodeKind, Tree, depths};

const NOT_RECEIVED: &str = "This parent span was not received.";

/// Attaches each missing parent to the innermost call around it that has no callee, else to the
/// innermost span around it that is no call.
pub(crate) fn attach_missing_parents(tree: &mut Tree, calls: &CallIndex) {
    if tree.missing.is_empty() {
        return;
    }
    let is_unanswered = |index: usize| {
        calls.of_node(index).is_some_and(|call| calls.all[call].may_have_lost_callee())
    };
    let unanswered_calls = spans_around_missing(tree, is_unanswered);
    let other_spans = spans_around_missing(tree, |index| !tree.nodes[index].is_calling());
    let mut missing: Vec<usize> = tree.missing.values().copied().collect();
    // The longest first: if two lie in each other's trees, only one can be above the other.
    missing.sort_by_key(|&index| {
        let node = &tree.nodes[index];
        (Reverse(node.duration_ns()), node.start, index)
    });
    for index in missing {
        let is_outside = |parent: &&usize| tree.root_of(**parent) != index;
        let call = unanswered_calls.get(&index).filter(is_outside);
        let choice = match (call, other_spans.get(&index).filter(is_outside)) {
            (Some(&call), _) => Some((call, "which has no other callee", 0.6)),
            (None, Some(&span)) => Some((span, "the innermost span around it", 0.5)),
            (None, None) => None,
        };
        let Some((parent, what, confidence)) = choice else { continue };
        let parent_name = tree.describe(parent);
        let because = format!("it falls within {parent_name}, {what}");
        tree.nodes[index].parent = Some(parent);
        tree.nodes[index].inferred = Some(Inference::placed(NOT_RECEIVED, &because, confidence));
    }
}

/// For each missing parent, the innermost accepted span of its trace that contains it in time.
fn spans_around_missing(tree: &Tree, accept: impl Fn(usize) -> bool) -> BTreeMap<usize, usize> {
    let mut missing_by_trace: BTreeMap<Option<TraceId>, Vec<usize>> = BTreeMap::new();
    for &index in tree.missing.values() {
        missing_by_trace.entry(tree.nodes[index].trace_id).or_default().push(index);
    }
    let mut spans_by_trace: BTreeMap<Option<TraceId>, Vec<usize>> = BTreeMap::new();
    for (index, node) in tree.nodes.iter().enumerate() {
        if missing_by_trace.contains_key(&node.trace_id) && accept(index) {
            spans_by_trace.entry(node.trace_id).or_default().push(index);
        }
    }
    let depths = depths(tree);
    let mut parents = BTreeMap::new();
    for (trace_id, mut missing) in missing_by_trace {
        let spans = spans_by_trace.remove(&trace_id).unwrap_or_default();
        let mut enclosing = EnclosingSpans::new(tree, &depths, spans);
        missing.sort_by_key(|&index| (tree.nodes[index].corrected_start(), index));
        for index in missing {
            let node = &tree.nodes[index];
            let (start, end) = (node.corrected_start(), node.corrected_end());
            let is_outside = |parent| tree.root_of(parent) != index;
            let found = enclosing.innermost_with_ambiguity(start, end, is_outside);
            parents.extend(found.map(|(parent, _)| (index, parent)));
        }
    }
    parents
}

/// Moves missing parents under inferred spans.
///
/// A call has one callee. If a service that only logs answered the call around a missing parent,
/// then that service called the missing parent.
pub(crate) fn move_under_inferred_spans(tree: &mut Tree, calls: &CallIndex) {
    for &index in tree.missing.values() {
        let call = tree.nodes[index].parent.and_then(|parent| calls.of_node(parent));
        let callee = call.and_then(|call| calls.all[call].callee);
        let is_inferred = |callee: &usize| tree.nodes[*callee].node_kind == NodeKind::FromLogs;
        let Some(callee) = callee.filter(is_inferred) else { continue };
        let service = &tree.nodes[callee].service;
        let because = format!("it falls within a call that {service} answered");
        tree.nodes[index].parent = Some(callee);
        tree.nodes[index].inferred = Some(Inference::placed(NOT_RECEIVED, &because, 0.6));
    }
}
