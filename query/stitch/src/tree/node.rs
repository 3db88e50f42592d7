//! Defines the nodes of the tree.

use std::sync::Arc;

use needle_api::Inference;
use needle_model::{RecordId, SpanId, SpanKind, TraceId, UnixNanos};

use super::dedup::FlaggedSpan;
use crate::collect::{AccessLine, LogHeader, ProcessId, Role, SpanHeader};
use crate::limits::LONG_SPAN_NS;

/// What a node stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeKind {
    /// A span that was received, or the request of an access line: its times were measured.
    Span,
    /// A span that others name as their parent and that was never received.
    MissingParent,
    /// Log records of a service without spans: an inferred span.
    FromLogs,
}

/// A node. Other nodes are named by their index in the tree.
#[derive(Clone, Debug)]
pub(crate) struct TreeNode {
    pub(crate) node_kind: NodeKind,
    pub(crate) span: Option<SpanHeader>,
    /// In the place of a span: the request of an access line, which is among `logs`.
    pub(crate) access: Option<Arc<AccessLine>>,
    pub(crate) trace_id: Option<TraceId>,
    /// The id of the span, also of one that was never received.
    pub(crate) span_id: Option<SpanId>,
    pub(crate) service: Arc<str>,
    pub(crate) process: Arc<ProcessId>,
    pub(crate) kind: SpanKind,
    /// Whether a span without a kind is a call, by its children or its name. The request of a proxy
    /// is one, too.
    pub(crate) calls_other_service: bool,
    /// As recorded.
    pub(crate) start: UnixNanos,
    /// As recorded, and never before `start`.
    pub(crate) end: UnixNanos,
    /// The clock offset: nanoseconds to add to the recorded times.
    pub(crate) offset_ns: i64,
    pub(crate) parent: Option<usize>,
    /// Whether it is not the callee of its parent, but was called by that callee.
    pub(crate) is_indirect: bool,
    /// Whether it only logs, and its parent usually ends before it.
    pub(crate) is_job: bool,
    pub(crate) logs: Vec<LogHeader>,
    pub(crate) flags: Vec<&'static str>,
    /// Why the node has this parent, if no record names the parent.
    pub(crate) inferred: Option<Inference>,
    /// Other possible parents, if they are about as likely.
    pub(crate) candidates: Vec<usize>,
    /// Orders nodes that start at the same time.
    pub(crate) first_record: RecordId,
}

impl TreeNode {
    /// The start by the corrected clock.
    pub(crate) fn corrected_start(&self) -> UnixNanos {
        self.start.saturating_add_signed(self.offset_ns)
    }

    /// The end by the corrected clock.
    pub(crate) fn corrected_end(&self) -> UnixNanos {
        self.end.saturating_add_signed(self.offset_ns)
    }

    pub(crate) fn duration_ns(&self) -> i64 {
        self.end.since(self.start)
    }

    /// The name of its span or its request.
    pub(crate) fn name(&self) -> Option<&Arc<str>> {
        self.span.as_ref().map(|span| &span.name).or(self.access.as_ref().map(|line| &line.name))
    }

    /// The label of its span or its request.
    pub(crate) fn label(&self) -> Option<&Arc<str>> {
        self.span.as_ref().map(|span| &span.label).or(self.access.as_ref().map(|line| &line.label))
    }

    /// Whether the span waits for another service or sends a message. The service's own code
    /// runs in the span above it.
    pub(crate) fn is_calling(&self) -> bool {
        matches!(self.kind, SpanKind::CLIENT | SpanKind::PRODUCER)
    }

    /// The same, also for a span without a kind. Its service writes nothing in it, but another
    /// service that only logs may have been called there.
    pub(crate) fn is_waiting(&self) -> bool {
        self.is_calling() || self.calls_other_service
    }

    /// Whether the span is a database statement, by its name: `SELECT shop.orders`.
    pub(crate) fn is_statement(&self) -> bool {
        const VERBS: [&str; 4] = ["SELECT", "INSERT", "UPDATE", "DELETE"];
        let name = self.span.as_ref().map_or("", |span| &*span.name);
        name.split_once(' ').is_some_and(|(verb, _)| VERBS.contains(&verb))
    }

    /// Whether the span sends a message, by its name: `orders send`, `orders publish`.
    pub(crate) fn sends_message(&self) -> bool {
        let name = self.span.as_ref().map_or("", |span| &*span.name);
        name.rsplit_once(' ').is_some_and(|(_, verb)| matches!(verb, "send" | "publish"))
    }

    pub(super) fn of_span(FlaggedSpan { span, mut flags }: FlaggedSpan) -> TreeNode {
        if span.duration_ns < 0 {
            flags.push("negative_duration");
        }
        if span.duration_ns > LONG_SPAN_NS {
            flags.push("long_duration");
        }
        TreeNode {
            node_kind: NodeKind::Span,
            trace_id: span.trace_id,
            span_id: span.span_id,
            service: span.source.service.clone(),
            process: span.source.process.clone(),
            kind: span.kind,
            start: span.start,
            end: span.end(),
            flags,
            first_record: span.record_id,
            span: Some(span),
            ..TreeNode::empty(NodeKind::Span)
        }
    }

    /// The request of an access line. It covers all the time in which the request may have run.
    pub(crate) fn of_request(
        line: AccessLine,
        log: LogHeader,
        trace_id: TraceId,
        offset_ns: i64,
    ) -> TreeNode {
        TreeNode {
            trace_id: Some(trace_id),
            service: log.source.service.clone(),
            process: log.source.process.clone(),
            kind: if line.role == Role::Outbound { SpanKind::CLIENT } else { SpanKind::SERVER },
            calls_other_service: matches!(line.role, Role::Balancer | Role::Proxy | Role::Envoy),
            start: line.start,
            end: line.end().saturating_add_signed(line.slack_ns()),
            offset_ns,
            first_record: log.record_id,
            logs: vec![log],
            access: Some(Arc::new(line)),
            ..TreeNode::empty(NodeKind::Span)
        }
    }

    /// A parent that was never received. Its times are set when its children are known.
    pub(super) fn missing_parent(trace_id: Option<TraceId>, span_id: SpanId) -> TreeNode {
        TreeNode {
            trace_id,
            span_id: Some(span_id),
            start: UnixNanos::MAX,
            end: UnixNanos::MIN,
            first_record: RecordId(u64::MAX),
            ..TreeNode::empty(NodeKind::MissingParent)
        }
    }

    /// A node for log records that belong to no span.
    pub(crate) fn from_logs(
        service: &Arc<str>,
        process: Arc<ProcessId>,
        logs: Vec<LogHeader>,
        offset_ns: i64,
    ) -> TreeNode {
        let times = || logs.iter().map(|log| log.time);
        let start_of =
            |log: &LogHeader| if log.is_response { log.request_range().0 } else { log.time };
        let starts = logs.iter().map(start_of);
        let (start, end) = match logs.as_slice() {
            [log] => log.request_range(),
            _ => (starts.min().unwrap_or_default(), times().max().unwrap_or_default()),
        };
        TreeNode {
            service: service.clone(),
            process,
            start,
            end,
            offset_ns,
            first_record: logs.iter().map(|log| log.record_id).min().unwrap_or(RecordId(0)),
            logs,
            ..TreeNode::empty(NodeKind::FromLogs)
        }
    }

    fn empty(node_kind: NodeKind) -> TreeNode {
        TreeNode {
            node_kind,
            span: None,
            access: None,
            is_indirect: false,
            is_job: false,
            trace_id: None,
            span_id: None,
            service: "".into(),
            process: Arc::default(),
            kind: SpanKind::default(),
            calls_other_service: false,
            start: UnixNanos::default(),
            end: UnixNanos::default(),
            offset_ns: 0,
            parent: None,
            logs: Vec::new(),
            flags: Vec::new(),
            inferred: None,
            candidates: Vec::new(),
            first_record: RecordId(0),
        }
    }
}
