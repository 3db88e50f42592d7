//! Journeys: all records of a request as one tree.

use std::sync::Arc;

use needle_storage::model::{
    CanonicalId, Record, Span, SpanId, SpanKind, StatusCode, TraceId, UnixNanos,
};

use super::{Completeness, JourneyError};

/// Parameters for a journey.
#[derive(Clone, Debug)]
pub struct JourneyRequest {
    /// Any id of the journey, in any format.
    pub id: String,
    /// Whether to infer the positions of services that only log and of spans with a lost context.
    pub inferred: bool,
    /// Whether to correct times by the estimated clock offsets.
    pub corrected: bool,
    /// Maximum number of nodes on a page; all by default.
    pub limit: Option<usize>,
    /// The cursor of the previous page.
    pub cursor: Option<String>,
}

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

/// An id that was not followed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hub {
    /// The id as it was sent.
    pub id: String,
    /// The reason, as text.
    pub reason: String,
}

/// The part of a service in a journey.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct JourneyService {
    /// `service.name`.
    pub name: String,
    /// Number of spans.
    pub spans: usize,
    /// Number of logs.
    pub logs: usize,
    /// Number of spans with status error, plus logs of severity error and above.
    pub errors: usize,
    /// The self times of its nodes together, in nanoseconds. For a service
    /// that only logs, it is estimated from the times of its lines.
    pub self_time_ns: i64,
    /// The exclusive times of its nodes together, in nanoseconds.
    pub exclusive_time_ns: i64,
    /// Whether the service sent no span, so that its position in the tree is inferred.
    pub inferred: bool,
}

/// A period within a span without a child span or a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The id of the span's node.
    pub node_id: String,
    /// Start of the gap.
    pub start: UnixNanos,
    /// Length of the gap in nanoseconds.
    pub duration_ns: i64,
}

/// A long period in which no service of the journey recorded anything. For example, the request
/// waited in a queue, or a periodic task used the same id again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pause {
    /// End of the last record before the pause.
    pub start: UnixNanos,
    /// Length of the pause in nanoseconds.
    pub duration_ns: i64,
}

/// Spans with the same parent, service and name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiblingGroup {
    /// The id of the parent node, or `None` for roots.
    pub parent_node_id: Option<String>,
    /// The service.
    pub service: String,
    /// The name of the operation.
    pub name: String,
    /// The kind of the spans.
    pub kind: SpanKind,
    /// Number of spans.
    pub count: usize,
    /// Number of failed spans.
    pub errors: usize,
    /// Sum of their durations in nanoseconds.
    pub total_ns: i64,
    /// The id of the node with the longest duration.
    pub slowest_node_id: String,
    /// The longest duration in nanoseconds.
    pub slowest_ns: i64,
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

/// Why a span failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The source of this information.
    pub source: FailureSource,
    /// The message of the status, the exception or the log record.
    pub message: Option<String>,
}

/// The source of the information that a span failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureSource {
    /// The service set the status `error`.
    Status,
    /// The service set no status, but logged an error or an exception in the span.
    Log,
    /// The service set no status, but recorded an exception as a span event.
    Event,
}

impl FailureSource {
    /// `status`, `log`, `event`.
    pub fn name(self) -> &'static str {
        match self {
            FailureSource::Status => "status",
            FailureSource::Log => "log",
            FailureSource::Event => "event",
        }
    }
}

/// An exception that was recorded as a log or as a span event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedException {
    /// [`FailureSource::Log`] or [`FailureSource::Event`].
    pub source: FailureSource,
    /// Time of the record.
    pub time: UnixNanos,
    /// `exception.type`.
    pub kind: Option<String>,
    /// `exception.message`.
    pub message: Option<String>,
    /// `exception.stacktrace`.
    pub stacktrace: Option<String>,
}

/// Why a record is at its position, if that is inferred.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Inference {
    /// The reason, as text.
    pub reason: String,
    /// The probability that the position is correct, from 0 to 1.
    pub confidence: f64,
    /// The ids of the nodes that are equally likely parents, most likely first. The node is then
    /// below their common ancestor. Empty if the parent is certain enough.
    pub candidates: Vec<String>,
}

impl Inference {
    pub(crate) fn of(reason: String, confidence: f64) -> Inference {
        Inference { reason, confidence, candidates: Vec::new() }
    }

    /// The reason for a parent. `subject` is the sentence that says why no record names it, if any.
    pub(crate) fn placed(subject: &str, because: &str, confidence: f64) -> Inference {
        let reason = format!("{subject} Placed here because {because}.");
        Inference::of(reason.trim_start().to_owned(), confidence)
    }
}

/// Another journey that is connected by a span link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkedJourney {
    /// The trace id of the other journey.
    pub trace_id: TraceId,
    /// The span of this journey at one end of the link.
    pub span_id: Option<SpanId>,
    /// Whether the link is in the other journey and refers to this one.
    pub incoming: bool,
}

/// The estimated clock offset of a service.
#[derive(Clone, Debug, PartialEq)]
pub struct ClockOffset {
    /// `service.name`.
    pub service: String,
    /// `service.instance.id`, if known.
    pub instance: Option<String>,
    /// The offset in nanoseconds. Add it to the recorded times to correct them.
    pub offset_ns: i64,
    /// The confidence of the estimate, from 0 to 1.
    pub confidence: f64,
}

/// An entry in a list of journeys.
#[derive(Clone, Debug)]
pub struct JourneySummary {
    /// An id that opens the journey.
    pub id: String,
    /// Time of the first record.
    pub start: UnixNanos,
    /// Time from the first to the last record, in nanoseconds.
    pub duration_ns: i64,
    /// Service and operation of the root.
    pub root: String,
    /// The services with records.
    pub services: Vec<String>,
    /// Number of spans.
    pub spans: usize,
    /// Number of logs.
    pub logs: usize,
    /// Number of errors.
    pub errors: usize,
    /// The first error.
    pub first_error: Option<JourneyError>,
    /// For a journey without spans: the method and path of its request, or else its first message.
    pub title: Option<String>,
    /// The ids that its records carry.
    pub ids: Vec<CanonicalId>,
}

/// Journeys with a matching record.
#[derive(Clone, Debug, Default)]
pub struct JourneysAnswer {
    /// The journeys, newest match first.
    pub journeys: Vec<JourneySummary>,
    /// The cursor for the next page, or `None` on the last one.
    pub next_cursor: Option<String>,
    /// Remarks on the query and on the result of its steps.
    pub notes: Vec<String>,
    /// Which data was searched.
    pub completeness: Completeness,
}
