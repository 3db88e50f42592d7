//! Services and their calls.

use needle_model::UnixNanos;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::calls::TargetKind;
use crate::completeness::Completeness;
use crate::remark::Notes;
use crate::time::{self, Rfc3339Time};

/// The services with matching records in the time range.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ServicesAnswer {
    /// The services, by name.
    pub services: Vec<ServiceSummary>,
    /// With `baseline`: the services that have matching records only in the earlier time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub silent: Option<Vec<ServiceSummary>>,
    /// Length of the time range in seconds.
    pub seconds: f64,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The statistics of a service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = Service)]
pub struct ServiceSummary {
    /// `service.name`.
    pub name: String,
    /// Number of spans.
    pub spans: u64,
    /// Number of logs.
    pub logs: u64,
    /// Number of failed spans and logs: the records that `is:failure` finds.
    pub errors: u64,
    /// Records per second.
    pub rate: f64,
    /// Errors per record, from 0 to 1.
    pub error_ratio: f64,
    /// Median duration in nanoseconds: of its server and consumer spans, or of all spans if it has
    /// none of these.
    #[schema(required)]
    pub p50_ns: Option<i64>,
    /// 95th percentile of the duration.
    #[schema(required)]
    pub p95_ns: Option<i64>,
    /// 99th percentile of the duration.
    #[schema(required)]
    pub p99_ns: Option<i64>,
    /// Whether the percentiles are exact. With millions of durations, the error is up to half a
    /// percent.
    pub percentiles_exact: bool,
    /// Time of the last record.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub last_seen: UnixNanos,
    /// The records that stand for its requests. Null if it has none in the time range.
    #[schema(required)]
    pub requests_from: Option<RequestSource>,
    /// Number of requests: the records that `is:request` finds.
    pub requests: u64,
    /// Number of failed requests: the records that `is:failed` finds.
    pub failed_requests: u64,
    /// Requests per second.
    pub request_rate: f64,
    /// Failed requests per request, from 0 to 1. Null without requests.
    #[schema(required)]
    pub failed_share: Option<f64>,
    /// Median duration of the requests in nanoseconds. Null if none of them has a duration.
    #[schema(required)]
    pub request_p50_ns: Option<i64>,
    /// 95th percentile of their duration.
    #[schema(required)]
    pub request_p95_ns: Option<i64>,
    /// 99th percentile of their duration.
    #[schema(required)]
    pub request_p99_ns: Option<i64>,
    /// Whether these percentiles are exact, like `percentiles_exact`.
    pub request_percentiles_exact: bool,
    /// With `baseline`: the service in the earlier time, if it has matching records there.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, no_recursion)]
    pub before: Option<Box<ServiceSummary>>,
    /// With `baseline`: how much worse it is. Without `before`, its percentage of errors.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub change: Option<f64>,
    /// With `baseline`: whether a clearly larger share of it fails.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub has_more_errors: Option<bool>,
    /// With `baseline`: whether its requests take clearly longer.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub is_slower: Option<bool>,
}

/// The records that stand for the requests of a service: the first of these that it has. Logs take
/// the place of sampled spans.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RequestSource {
    /// Server and consumer spans.
    ServerSpans,
    /// Internal spans and spans without a kind whose parent is no span of the same service.
    EntrySpans,
    /// Logs with the method, the path and the status of an HTTP request.
    AccessLines,
    /// One log for each request id or trace id.
    LogIds,
    /// A newer server has sent one that this program does not know.
    #[serde(other, skip_serializing)]
    Unknown,
}

/// The services and their calls.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GraphAnswer {
    /// The services and other peers, by name.
    pub nodes: Vec<GraphNode>,
    /// The calls, by caller and callee.
    pub edges: Vec<GraphEdge>,
    /// Number of matching spans whose caller is unknown, because the parent is outside of the time
    /// range or was not received.
    pub missing_parents: u64,
    /// Number of matching calling spans without a child span that name a service in `nodes` or no
    /// peer at all. Calls to services that only log are also shown as inferred calls.
    pub unanswered: u64,
    /// The sample of journeys in which inferred calls were counted.
    pub inferred_from: InferredFrom,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// A service or another peer. The counts include matching records only.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GraphNode {
    /// `service.name`, or the name of the peer in its callers' spans.
    pub service: String,
    /// Number of spans.
    pub spans: u64,
    /// Number of logs.
    pub logs: u64,
    /// Number of failed spans and logs: the records that `is:failure` finds.
    pub errors: u64,
    /// Whether the service only logs, so that calls to it are inferred.
    pub inferred: bool,
    /// Whether the peer sends no records: a database, a queue, or an external service.
    pub external: bool,
    /// The type of the peer according to its callers, such as `postgresql` or `kafka`, or null.
    #[schema(required)]
    pub system: Option<String>,
    /// With `targets`: what the peer is. Its name is then that of the target.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub target_kind: Option<TargetKind>,
}

/// The kind of a call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum CallKind {
    /// The caller waits for the response.
    #[default]
    Call,
    /// The caller sends a message and does not wait.
    Message,
    /// A newer server has sent one that this program does not know.
    #[serde(other, skip_serializing)]
    Unknown,
}

/// The calls from one service to another. Inferred calls have separate edges and are never added to
/// counted ones.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GraphEdge {
    /// The calling service.
    pub caller: String,
    /// The called service or peer.
    pub callee: String,
    /// Number of calls. Inferred calls are counted only in the journeys of `inferred_from`.
    pub calls: u64,
    /// Number of failed calls: the span of the caller or the request of the callee has failed.
    pub errors: u64,
    /// Median duration in nanoseconds, as measured by the caller. For messages, and without a span
    /// of the caller, it is the duration of the callee.
    #[schema(required)]
    pub p50_ns: Option<i64>,
    /// 95th percentile of the duration.
    #[schema(required)]
    pub p95_ns: Option<i64>,
    /// 99th percentile of the duration.
    #[schema(required)]
    pub p99_ns: Option<i64>,
    /// Whether the percentiles are exact. With millions of durations, the error is up to half a
    /// percent.
    pub percentiles_exact: bool,
    /// Whether the caller waits for the response.
    pub kind: CallKind,
    /// With `targets`: the queues that the messages have passed, the first three by name. Absent if
    /// there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub queues: Vec<String>,
    /// Whether the call is inferred from logs, because the callee sent no span for it.
    pub inferred: bool,
    /// The confidence of an inferred call, from 0 to 1, or null if spans show the call.
    #[schema(required)]
    pub confidence: Option<f64>,
}

/// The sample of journeys in which inferred calls were counted. The counts are not extrapolated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct InferredFrom {
    /// Number of sampled ids.
    pub ids: u64,
    /// Number of ids that the sample was taken from.
    pub of: u64,
    /// Whether there are more ids than `of`, because counting stopped there or read only a part of
    /// a large time range.
    pub more: bool,
}
