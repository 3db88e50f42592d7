//! Finds the traces that belong to one request.
//!
//! A service that loses the trace context begins a new trace. Both traces belong to one request if
//! they have a request id in common, directly or through a third trace.

use std::collections::{BTreeMap, BTreeSet};

use needle_model::{CanonicalId, TraceId};

use crate::collect::{LogHeader, low_half};
use crate::tree::{NodeKind, Tree};

/// The traces of a journey, and which of them belong together.
pub(crate) struct RelatedTraces {
    traces_with: BTreeMap<CanonicalId, BTreeSet<TraceId>>,
    /// The spans of each trace.
    pub(crate) spans_of: BTreeMap<TraceId, Vec<usize>>,
    /// Traces of one request have the same number.
    request_of: BTreeMap<TraceId, usize>,
}

impl RelatedTraces {
    /// `ids_of_traces`: the ids that records of a trace carry, the trace id among them.
    pub(crate) fn of(tree: &Tree, ids_of_traces: &[(TraceId, Vec<CanonicalId>)]) -> RelatedTraces {
        let mut spans_of: BTreeMap<TraceId, Vec<usize>> = BTreeMap::new();
        for (index, node) in tree.nodes.iter().enumerate() {
            if let (Some(trace_id), true) = (node.trace_id, node.node_kind == NodeKind::Span) {
                spans_of.entry(trace_id).or_default().push(index);
            }
        }
        let mut traces_with: BTreeMap<CanonicalId, BTreeSet<TraceId>> = BTreeMap::new();
        for (trace_id, ids) in ids_of_traces {
            if spans_of.contains_key(trace_id) {
                for id in ids.iter().cloned().chain(ids.iter().filter_map(low_half)) {
                    traces_with.entry(id).or_default().insert(*trace_id);
                }
            }
        }
        let request_of = number_requests(&spans_of, &traces_with);
        RelatedTraces { traces_with, spans_of, request_of }
    }

    /// The traces that a log record belongs to: its own, else those with one of its request ids.
    pub(crate) fn traces_of_log(&self, log: &LogHeader) -> BTreeSet<TraceId> {
        if let Some(own) = log.trace_id.filter(|trace_id| self.spans_of.contains_key(trace_id)) {
            return BTreeSet::from([own]);
        }
        let traces = log.source.ids.iter().filter_map(|id| self.traces_with.get(id));
        traces.flatten().copied().collect()
    }

    /// Whether two traces belong to one request.
    pub(crate) fn are_related(&self, a: TraceId, b: TraceId) -> bool {
        self.request_of.get(&a).is_some_and(|request| self.request_of.get(&b) == Some(request))
    }

    /// Whether two nodes belong to different traces of one request.
    pub(crate) fn in_related_traces(&self, tree: &Tree, a: usize, b: usize) -> bool {
        match (tree.nodes[a].trace_id, tree.nodes[b].trace_id) {
            (Some(a), Some(b)) => a != b && self.are_related(a, b),
            _ => false,
        }
    }

    /// The spans of some traces; all spans if no trace is given.
    pub(crate) fn spans_in(&self, traces: &BTreeSet<TraceId>) -> Vec<usize> {
        let is_wanted = |trace_id: &TraceId| traces.is_empty() || traces.contains(trace_id);
        let wanted = self.spans_of.iter().filter(|(trace_id, _)| is_wanted(trace_id));
        wanted.flat_map(|(_, spans)| spans.iter().copied()).collect()
    }
}

/// Gives traces that are connected by ids the same number.
fn number_requests(
    spans_of: &BTreeMap<TraceId, Vec<usize>>,
    traces_with: &BTreeMap<CanonicalId, BTreeSet<TraceId>>,
) -> BTreeMap<TraceId, usize> {
    let mut ids_of: BTreeMap<TraceId, Vec<&CanonicalId>> = BTreeMap::new();
    for (id, traces) in traces_with {
        traces.iter().for_each(|trace_id| ids_of.entry(*trace_id).or_default().push(id));
    }
    let mut request_of = BTreeMap::new();
    let mut visited: BTreeSet<&CanonicalId> = BTreeSet::new();
    for (number, first) in spans_of.keys().enumerate() {
        let mut next = vec![*first];
        while let Some(trace_id) = next.pop() {
            if request_of.contains_key(&trace_id) {
                continue;
            }
            request_of.insert(trace_id, number);
            for id in ids_of.get(&trace_id).into_iter().flatten() {
                if visited.insert(id) {
                    next.extend(traces_with[*id].iter().copied());
                }
            }
        }
    }
    request_of
}
