//! Attaches log records to spans.
//!
//! 1. A log record that names a span of its own service belongs to that span.
//! 2. A log record without a span id belongs to the innermost span of its service that was at work
//!    when it was written, else to the span nearest in time.
//! 3. Log records of services without spans are returned; they become inferred spans.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use needle_model::{SpanId, TraceId, UnixNanos};

use super::log_facts::resolution_ns;
use super::related_traces::RelatedTraces;
use crate::collect::{LogHeader, LogPlacement, ProcessId};
use crate::tree::{EnclosingSpans, NodeKind, SpanKey, Tree, TreeNode};

/// Attaches log records to the spans that they name, whatever their service. Returns the others.
pub(crate) fn attach_by_span_id(tree: &mut Tree, logs: Vec<LogHeader>) -> Vec<LogHeader> {
    let span_ids = SpanIdIndex::of(tree);
    let mut others = Vec::new();
    for log in logs {
        match span_ids.node_named_by(tree, &log) {
            Some(node) => tree.nodes[node].logs.push(log),
            None => others.push(log),
        }
    }
    others
}

/// Log records that are not attached yet.
pub(crate) struct UnattachedLogs {
    /// With the node of the span that they name.
    pub(crate) naming_caller: Vec<(usize, LogHeader)>,
    pub(crate) without_span_id: Vec<LogHeader>,
}

/// Attaches log records to the spans of their own service that they name.
///
/// A service cannot write within the span of another service. If it names one, it logged the trace
/// context that it received, and the span is its caller.
pub(crate) fn attach_to_own_spans(tree: &mut Tree, logs: Vec<LogHeader>) -> UnattachedLogs {
    let span_ids = SpanIdIndex::of(tree);
    let mut left = UnattachedLogs { naming_caller: Vec::new(), without_span_id: Vec::new() };
    for log in logs {
        let Some(node) = span_ids.node_named_by(tree, &log) else {
            left.without_span_id.push(log);
            continue;
        };
        let named = &mut tree.nodes[node];
        if named.node_kind == NodeKind::MissingParent || named.service == log.source.service {
            named.logs.push(log);
        } else {
            left.naming_caller.push((node, log));
        }
    }
    left
}

/// Finds spans by their id, also for log records that contain no trace id.
pub(crate) struct SpanIdIndex {
    /// The trace of each span id. `None` if several traces contain it.
    trace_of: HashMap<SpanId, Option<Option<TraceId>>, ahash::RandomState>,
}

impl SpanIdIndex {
    pub(crate) fn of(tree: &Tree) -> SpanIdIndex {
        let mut trace_of: HashMap<SpanId, _, ahash::RandomState> = HashMap::default();
        for (trace_id, span_id) in tree.by_span.keys().chain(tree.missing.keys()) {
            let known = trace_of.entry(*span_id).or_insert(Some(*trace_id));
            *known = known.filter(|known| known == trace_id);
        }
        SpanIdIndex { trace_of }
    }

    /// The node of the span that a log record names.
    pub(crate) fn node_named_by(&self, tree: &Tree, log: &LogHeader) -> Option<usize> {
        let span_id = log.span_id?;
        let trace_id = match log.trace_id {
            Some(trace_id) => Some(trace_id),
            None => self.trace_of.get(&span_id).copied().flatten()?,
        };
        node_of(tree, (trace_id, span_id), &log.source.service)
    }
}

/// The node of a span. If several spans have the id, the one of this service.
fn node_of(tree: &Tree, key: SpanKey, service: &str) -> Option<usize> {
    let same_id = tree.by_span.get(&key).map_or(&[][..], Vec::as_slice);
    let own = same_id.iter().copied().find(|&index| *tree.nodes[index].service == *service);
    own.or_else(|| same_id.first().copied()).or_else(|| tree.missing.get(&key).copied())
}

/// Log records that belong to no span, by their traces, service and process.
pub(crate) type LogGroups = BTreeMap<(BTreeSet<TraceId>, Arc<str>, Arc<ProcessId>), Vec<LogHeader>>;

/// Attaches log records to spans of their service by time. Returns those of services without spans.
pub(crate) fn attach_by_time(
    tree: &mut Tree,
    depths: &[usize],
    traces: &RelatedTraces,
    logs: Vec<LogHeader>,
) -> LogGroups {
    let mut groups = LogGroups::new();
    for log in logs {
        let (service, process) = (log.source.service.clone(), log.source.process.clone());
        groups.entry((traces.traces_of_log(&log), service, process)).or_default().push(log);
    }
    let mut spans_of: BTreeMap<(BTreeSet<TraceId>, Arc<str>), Vec<usize>> = BTreeMap::new();
    for traces_of_group in groups.keys().map(|(traces, ..)| traces).collect::<BTreeSet<_>>() {
        // An outbound line does not show when its service was at work.
        let is_outbound = |node: &TreeNode| node.access.is_some() && node.is_calling();
        let spans = traces.spans_in(traces_of_group).into_iter();
        for index in spans.filter(|index| !is_outbound(&tree.nodes[*index])) {
            let service = tree.nodes[index].service.clone();
            spans_of.entry((traces_of_group.clone(), service)).or_default().push(index);
        }
    }
    let mut without_spans = LogGroups::new();
    for ((traces, service, process), logs) in groups {
        match spans_of.get(&(traces.clone(), service.clone())) {
            Some(spans) => attach_to_spans(tree, depths, spans, process.instance.as_ref(), logs),
            None => {
                without_spans.insert((traces, service, process), logs);
            }
        }
    }
    without_spans
}

/// Attaches the log records of one process to the spans of its service.
fn attach_to_spans(
    tree: &mut Tree,
    depths: &[usize],
    spans: &[usize],
    instance: Option<&String>,
    logs: Vec<LogHeader>,
) {
    let nodes = &tree.nodes;
    let is_same_instance =
        |index: &usize| instance.is_some() && nodes[*index].process.instance.as_ref() == instance;
    let spans = only_or_all(spans, is_same_instance);
    // While a call waits, the service's own code runs in the span above it.
    let spans = only_or_all(&spans, |index| !nodes[*index].is_waiting());
    // Logs and spans of one instance have the same clock.
    let offset_ns = nodes[spans[0]].offset_ns;
    let nested = NestedSpans::of(nodes, &spans, &logs);
    let mut enclosing = EnclosingSpans::new(tree, depths, spans);
    let span_at = |log: &LogHeader| {
        let at = log.time.saturating_add_signed(offset_ns);
        match enclosing.innermost_with_ambiguity(at, at, |_| true) {
            Some((span, true)) => (span, LogPlacement::WithinSeveral),
            Some((span, false)) if nested.contains(span) => {
                (nested.written_in(nodes, span, at), LogPlacement::WithinNested)
            }
            Some((span, false)) => (span, LogPlacement::WithinSpan),
            None => {
                let nearest = enclosing.nearest(at);
                let nearest = nearest.expect("a service with a span has a nearest one");
                (nested.ended_before(nodes, nearest, at), LogPlacement::NearestSpan)
            }
        }
    };
    let spans: Vec<(usize, LogPlacement)> = logs.iter().map(span_at).collect();
    for (log, (span, placement)) in logs.into_iter().zip(spans) {
        tree.nodes[span].logs.push(LogHeader { placement, ..log });
    }
}

/// Container runtimes write the time at which they read a line: up to so much after it was written
/// (measured, 99 % of the lines).
const READ_DELAY_MAX_NS: i64 = 1_000_000;

/// Spans of one process that lie within each other.
///
/// A log record that was read late lies in the span after the one that it was written in.
struct NestedSpans {
    delay_ns: i64,
    parents: HashMap<usize, usize>,
    /// By their ends.
    children: HashMap<usize, Vec<usize>>,
}

impl NestedSpans {
    fn of(nodes: &[TreeNode], spans: &[usize], logs: &[LogHeader]) -> NestedSpans {
        // Loggers round times to microseconds or more. Container runtimes do not.
        let is_read_time = resolution_ns(logs) == 0;
        let delay_ns = if is_read_time { READ_DELAY_MAX_NS } else { 0 };
        let same_process: HashSet<usize> = spans.iter().copied().collect();
        let mut nested =
            NestedSpans { delay_ns, parents: HashMap::new(), children: HashMap::new() };
        for &span in spans {
            if let Some(parent) = nodes[span].parent.filter(|parent| same_process.contains(parent))
            {
                nested.parents.insert(span, parent);
                nested.children.entry(parent).or_default().push(span);
            }
        }
        for children in nested.children.values_mut() {
            children.sort_by_key(|&child| (nodes[child].corrected_end(), child));
        }
        nested
    }

    fn contains(&self, span: usize) -> bool {
        self.parents.contains_key(&span) || self.children.contains_key(&span)
    }

    /// The span in which a log record was written that was read at `at`, while `span` was at work.
    fn written_in(&self, nodes: &[TreeNode], mut span: usize, at: UnixNanos) -> usize {
        while at.since(nodes[span].corrected_start()) < self.delay_ns
            && let Some(parent) = self.parents.get(&span)
        {
            span = *parent;
        }
        self.ended_before(nodes, span, at)
    }

    /// The innermost span below `span` that ended just before `at`.
    fn ended_before(&self, nodes: &[TreeNode], mut span: usize, at: UnixNanos) -> usize {
        while let Some(children) = self.children.get(&span) {
            let ended = children.partition_point(|&child| nodes[child].corrected_end() <= at);
            let last = ended.checked_sub(1).map(|last| children[last]);
            let is_recent = |child: &usize| at.since(nodes[*child].corrected_end()) < self.delay_ns;
            let Some(last) = last.filter(is_recent) else { break };
            span = last;
        }
        span
    }
}

/// The spans that are accepted; all of them if none is.
fn only_or_all(spans: &[usize], accept: impl Fn(&usize) -> bool) -> Vec<usize> {
    let accepted: Vec<usize> = spans.iter().copied().filter(accept).collect();
    if accepted.is_empty() { spans.to_vec() } else { accepted }
}
