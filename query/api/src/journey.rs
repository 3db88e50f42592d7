//! The parts of a journey beside its nodes.

use needle_model::{SpanId, TraceId, UnixNanos};
use serde::{Deserialize, Serialize, Serializer};
use utoipa::ToSchema;

use crate::record::{self, Record};
use crate::time::{self, Rfc3339Time};
use crate::{Completeness, CompletenessState, JourneyError, TargetSummary};

/// The properties of the journey as a whole.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub struct JourneyHead {
    /// The id in the request.
    pub id: String,
    /// The trace ids of the records, with 32 hex digits.
    #[serde(serialize_with = "all_in_digits")]
    #[schema(value_type = Vec<String>)]
    pub trace_ids: Vec<TraceId>,
    /// The request ids of the records, as they were sent.
    pub request_ids: Vec<String>,
    /// Ids that were not followed, because too many requests share them.
    pub hubs: Vec<Hub>,
    /// Time of the first record.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub start: UnixNanos,
    /// End of the last record.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub end: UnixNanos,
    /// Duration in nanoseconds.
    pub duration_ns: i64,
    /// The services, in order of their first record.
    pub services: Vec<JourneyService>,
    /// The databases, queues, models and partners that the services waited for, the most time
    /// first.
    pub targets: Vec<TargetSummary>,
    /// The first error: the reason of those after it. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub first_error: Option<JourneyError>,
    /// Number of nodes in the whole tree, including other pages.
    pub nodes_total: usize,
    /// Periods without a child or a log in spans of the critical path, if they take at least a
    /// tenth of the journey. Longest first.
    pub gaps: Vec<Gap>,
    /// Long periods in which no service recorded anything, in time order. User interfaces should
    /// shorten them, and show the time until the first one by default.
    pub pauses: Vec<Pause>,
    /// Groups of five or more similar siblings, in tree order of their first member.
    pub groups: Vec<SiblingGroup>,
    /// Journeys that are connected by span links.
    pub linked: Vec<LinkedJourney>,
    /// Records that have an id of the journey in a value, but not as an id. Only on the first page,
    /// and absent if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub mentions: Option<Mentions>,
    /// The estimated clock offsets.
    pub clock: Vec<ClockOffset>,
    /// Whether records are missing.
    pub completeness: JourneyCompleteness,
}

/// Records that mention a long id of a journey, for example under a key that is not known as an id.
/// They are not in its tree, and lead to no further records.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub struct Mentions {
    /// The first of them, in time order.
    #[serde(with = "record")]
    #[schema(value_type = Vec<Record>)]
    pub records: Vec<needle_model::Record>,
    /// Whether there are more.
    pub has_more: bool,
    /// Whether the search of all values took too long, so that these are only the records whose
    /// line or message has the id.
    pub partial: bool,
    /// The query that finds them.
    pub query: String,
}

/// Whether a journey is complete.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct JourneyCompleteness {
    /// Whether the journey is complete.
    pub state: CompletenessState,
    /// Number of spans whose parent was not received.
    pub missing_parents: usize,
    /// What is missing, as text.
    pub reasons: Vec<String>,
    /// Number of shards that were read, or skipped because of their index, time range or ids.
    pub shards_searched: usize,
    /// Number of shards that could not be read.
    pub shards_failed: usize,
    /// Only if the journey is too large: its last records, which it lacks.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub omitted: Option<OmittedRecords>,
}

/// The last records of a journey that is too large. A search for its ids finds them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct OmittedRecords {
    /// Number of spans.
    pub spans: usize,
    /// Number of logs.
    pub logs: usize,
    /// Number of failed spans, error logs and logs of failed responses.
    pub errors: usize,
    /// Time of the first of them.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub start: UnixNanos,
    /// End of the last of them.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub end: UnixNanos,
}

impl From<&JourneyCompleteness> for Completeness {
    fn from(journey: &JourneyCompleteness) -> Completeness {
        let JourneyCompleteness { state, reasons, shards_searched, shards_failed, .. } =
            journey.clone();
        Completeness { state, reasons, shards_searched, shards_failed, covered: None }
    }
}

/// An id that was not followed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Hub {
    /// The id as it was sent.
    pub id: String,
    /// The reason, as text.
    pub reason: String,
}

/// The part of a service in a journey.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct JourneyService {
    /// `service.name`.
    pub name: String,
    /// Number of spans.
    pub spans: usize,
    /// Number of logs.
    pub logs: usize,
    /// Number of failed spans, plus logs of severity error and above. In a service without a failed
    /// span, each log of a failed response counts too.
    pub errors: usize,
    /// The self times of its nodes together, in nanoseconds.
    pub self_time_ns: i64,
    /// The part of that in which it waited for one of the `targets` of the journey.
    pub waiting_time_ns: i64,
    /// The exclusive times of its nodes together, in nanoseconds.
    pub exclusive_time_ns: i64,
    /// Whether the service sent no span, so that its position in the tree is inferred.
    pub inferred: bool,
}

/// A period within a span without a child span or a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Gap {
    /// The id of the span's node.
    pub node_id: String,
    /// Start of the gap.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub start: UnixNanos,
    /// Length of the gap in nanoseconds.
    pub duration_ns: i64,
}

/// A long period in which no service of the journey recorded anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Pause {
    /// End of the last record before the pause.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub start: UnixNanos,
    /// Length of the pause in nanoseconds.
    pub duration_ns: i64,
}

/// Spans with the same parent, service, name, label and target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SiblingGroup {
    /// The id of the parent node, or null for roots.
    #[schema(required)]
    pub parent_node_id: Option<String>,
    /// The service.
    pub service: String,
    /// The name of the operation.
    pub name: String,
    /// What it does: `SELECT orders`.
    pub label: String,
    /// What it calls: `postgresql pg-main:5432`. Absent if it is no call, or does not say.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub target: Option<String>,
    /// `internal`, `server`, `client`, `producer`, `consumer`, `unspecified`.
    pub kind: String,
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

/// The estimated clock offset of a service.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ClockOffset {
    /// `service.name`.
    pub service: String,
    /// `service.instance.id`, if known.
    #[schema(required)]
    pub instance: Option<String>,
    /// The offset in nanoseconds. Add it to the recorded times to correct them.
    pub offset_ns: i64,
    /// The confidence of the estimate, from 0 to 1.
    pub confidence: f64,
}

/// Why a record is at its position.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Inference {
    /// The reason, as text.
    pub reason: String,
    /// The probability that the position is correct, from 0 to 1.
    pub confidence: f64,
    /// The ids of the nodes that may be the parent, most likely first. The node is then below an
    /// ancestor that is certain. Empty if the parent is certain enough.
    pub candidates: Vec<String>,
    /// What the logs lack to settle an uncertain parent: `api logs no duration`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub lack: Option<String>,
}

impl Inference {
    /// An inference with one parent.
    pub fn of(reason: String, confidence: f64) -> Inference {
        Inference { reason, confidence, candidates: Vec::new(), lack: None }
    }

    /// The reason for a parent. `subject` is the sentence that says why no record names it, if any.
    pub fn placed(subject: &str, because: &str, confidence: f64) -> Inference {
        let reason = format!("{subject} Placed here because {because}.");
        Inference::of(reason.trim_start().to_owned(), confidence)
    }
}

/// Why a span failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Failure {
    /// The source of this information. `status`: the service set the status of the span. `log`: it
    /// set none, but logged an error or an exception. `event`: it set none, but recorded an
    /// exception as a span event.
    #[schema(value_type = String)]
    pub source: FailureSource,
    /// The message of the status, the exception or the log record.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub message: Option<String>,
}

/// The source of the information that a span failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureSource {
    /// The span has the status `error`, or a failed response.
    Status,
    /// A log has a failed response, or an error in a step without a status or in a row of logs.
    Log,
    /// A step within a request has no status, but an exception as a span event.
    Event,
    /// A newer server has sent one that this program does not know.
    #[serde(other, skip_serializing)]
    Unknown,
}

/// An exception that was recorded in a span.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct RecordedException {
    /// `log` or `event`.
    #[schema(value_type = String)]
    pub source: FailureSource,
    /// Time of the record.
    #[serde(rename = "timestamp", with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub time: UnixNanos,
    /// `exception.type`.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub kind: Option<String>,
    /// `exception.message`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub message: Option<String>,
    /// `exception.stacktrace`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub stacktrace: Option<String>,
}

/// Another journey that is connected by a span link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct LinkedJourney {
    /// The trace id of the other journey, with 32 hex digits.
    #[serde(serialize_with = "in_digits")]
    #[schema(value_type = String)]
    pub trace_id: TraceId,
    /// The span of this journey at one end of the link, with 16 hex digits.
    #[serde(serialize_with = "optional_in_digits")]
    #[schema(required, value_type = Option<String>)]
    pub span_id: Option<SpanId>,
    /// Whether the link is in the other journey and refers to this one.
    pub incoming: bool,
}

fn in_digits<S: Serializer>(id: &TraceId, json: S) -> Result<S::Ok, S::Error> {
    json.collect_str(id)
}

fn all_in_digits<S: Serializer>(ids: &[TraceId], json: S) -> Result<S::Ok, S::Error> {
    json.collect_seq(ids.iter().map(ToString::to_string))
}

fn optional_in_digits<S: Serializer>(id: &Option<SpanId>, json: S) -> Result<S::Ok, S::Error> {
    id.map(|id| id.to_string()).serialize(json)
}
