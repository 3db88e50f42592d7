//! Journeys: all records of a request as one tree.

use std::sync::Arc;

use needle_storage::model::{Record, Span, SpanKind, StatusCode, TraceId, UnixNanos};

use super::{
    ClockOffset, Completeness, Failure, Gap, Hub, Inference, JourneyService, LinkedJourney, Pause,
    RecordedException, SiblingGroup,
};

/// All records that are connected to an id, as a tree.
#[derive(Clone, Debug)]
pub struct Journey {
    /// The id in the request.
    pub id: String,
    /// The trace ids of the records.
    pub trace_ids: Vec<TraceId>,
    /// The request ids of the records, as they were sent.
    pub request_ids: Vec<String>,
    /// Ids that were not followed, because too many requests share them.
    pub hubs: Vec<Hub>,
    /// Time of the first record.
    pub start: UnixNanos,
    /// End of the last record.
    pub end: UnixNanos,
    /// The services, in order of their first record.
    pub services: Vec<JourneyService>,
    /// The nodes of this page in pre-order.
    pub nodes: Vec<Node>,
    /// Number of nodes in the whole tree, including other pages.
    pub nodes_total: usize,
    /// Long gaps in spans of the critical path, longest first.
    pub gaps: Vec<Gap>,
    /// Long periods in which no service recorded anything, in time order. The first one ends the
    /// period that is shown by default.
    pub pauses: Vec<Pause>,
    /// Groups of similar siblings, in tree order of their first member.
    pub groups: Vec<SiblingGroup>,
    /// Journeys that are connected by span links.
    pub linked: Vec<LinkedJourney>,
    /// The estimated clock offsets.
    pub clock: Vec<ClockOffset>,
    /// Whether records are missing.
    pub completeness: Completeness,
    /// Number of spans that are referred to as parents but were not received.
    pub missing_parents: usize,
    /// The cursor for the next page, or `None` on the last one.
    pub next_cursor: Option<String>,
}

/// A node of the tree: a span, a service that only logs, or a missing parent.
#[derive(Clone, Debug)]
pub struct Node {
    /// An id that is unique in the journey.
    pub node_id: Arc<str>,
    /// The id of the parent node, or `None` for a root.
    pub parent_node_id: Option<Arc<str>>,
    /// Number of ancestors.
    pub depth: usize,
    /// `service.name`, or empty for a missing parent.
    pub service: Arc<str>,
    /// The name of the operation.
    pub name: Arc<str>,
    /// The kind of the span.
    pub kind: SpanKind,
    /// The start time, corrected if the request says so.
    pub start: UnixNanos,
    /// The correction of the start time in nanoseconds. The records of the node keep their original
    /// times, so add this to compare them with `start`.
    pub corrected_by_ns: i64,
    /// The duration in nanoseconds.
    pub duration_ns: i64,
    /// Its share of the journey's time, without waiting for children and calls, in nanoseconds.
    pub self_time_ns: i64,
    /// The part of its duration in which none of its children ran, in nanoseconds.
    pub exclusive_time_ns: i64,
    /// The status that the service set. If it set none, this is `error` if an error was recorded in
    /// the span.
    pub status: StatusCode,
    /// Why the span failed, or `None` if it did not fail. Outlines contain no failures.
    pub failure: Option<Failure>,
    /// The exceptions that were recorded in the span, in time order, as far as they are on this
    /// page.
    pub exceptions: Vec<RecordedException>,
    /// Whether the node is on the estimated critical path.
    pub critical: bool,
    /// Why the node is at this position, if that is inferred.
    pub inferred: Option<Inference>,
    /// Whether the node represents a parent that was not received.
    pub missing: bool,
    /// Irregularities: `self_parent`, `cycle`, `conflict`, `negative_duration`, `long_duration`
    /// (more than 30 days).
    pub flags: Vec<&'static str>,
    /// Whether a span was received for this node.
    pub is_span: bool,
    /// The span. Outlines do not contain it.
    pub span: Option<Box<Span>>,
    /// The logs of the node that are on this page, in time order.
    pub logs: Vec<NodeLog>,
    /// Number of all logs of the node.
    pub logs_total: usize,
    /// Number of its logs with severity error and above.
    pub log_errors: usize,
    /// Number of children.
    pub children: usize,
}

/// A log record of a node.
#[derive(Clone, Debug)]
pub struct NodeLog {
    /// The record.
    pub record: Record,
    /// Why the log belongs to this node, if it does not contain the id of the span.
    pub inferred: Option<Inference>,
}
