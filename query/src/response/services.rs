//! Services and their calls.

use needle_storage::model::UnixNanos;

use super::Completeness;
use crate::language::Query;

/// Parameters for the list of services.
#[derive(Clone, Debug, Default)]
pub struct ServicesRequest {
    /// The query. Only its records are counted.
    pub query: crate::Query,
    /// Start of the time range, inclusive.
    pub start: Option<UnixNanos>,
    /// End of the time range, exclusive.
    pub end: Option<UnixNanos>,
    /// Whether the percentiles of a large time range may come from the sketches of rollups.
    pub approximate: bool,
}

/// The services with matching records in the time range.
#[derive(Clone, Debug, Default)]
pub struct ServicesAnswer {
    /// The services, by name.
    pub services: Vec<ServiceSummary>,
    /// Length of the time range in seconds.
    pub seconds: f64,
    /// Notes on the query.
    pub notes: Vec<String>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The statistics of a service.
#[derive(Clone, Debug, Default)]
pub struct ServiceSummary {
    /// `service.name`.
    pub name: String,
    /// Number of spans.
    pub spans: u64,
    /// Number of logs.
    pub logs: u64,
    /// Number of spans with status error, plus logs of severity error and above.
    pub errors: u64,
    /// Records per second.
    pub rate: f64,
    /// Errors per record, from 0 to 1.
    pub error_ratio: f64,
    /// Median duration in nanoseconds: of its server and consumer spans, or of all spans if it has
    /// none of these.
    pub p50_ns: Option<i64>,
    /// 95th percentile of the duration.
    pub p95_ns: Option<i64>,
    /// 99th percentile of the duration.
    pub p99_ns: Option<i64>,
    /// Whether the percentiles are exact. With very many durations, the error is up to half a
    /// percent.
    pub exact: bool,
    /// Time of the last record.
    pub last_seen: UnixNanos,
    /// Its requests.
    pub requests: RequestSummary,
}

/// The requests of a service whose record matches the query.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RequestSummary {
    /// What they are counted from. `None` if no record of the service stands for a request.
    pub source: Option<RequestSource>,
    /// Number of requests.
    pub count: u64,
    /// Number of failed requests.
    pub failed: u64,
    /// Requests per second.
    pub rate: f64,
    /// Failed requests per request, from 0 to 1. `None` without requests.
    pub failed_share: Option<f64>,
    /// Their durations.
    pub percentiles: Percentiles,
}

/// The records that stand for the requests of a service, in order of priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestSource {
    /// Server and consumer spans.
    ServerSpans,
    /// Internal spans and spans without a kind whose parent is no span of the same service.
    EntrySpans,
    /// Logs with the method, the path and the status of an HTTP request.
    AccessLines,
    /// One log for each request id or trace id.
    LogIds,
}

/// Percentiles of durations in nanoseconds. They are `None` without durations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Percentiles {
    /// The median.
    pub p50_ns: Option<i64>,
    /// The 95th percentile.
    pub p95_ns: Option<i64>,
    /// The 99th percentile.
    pub p99_ns: Option<i64>,
    /// Whether they are exact. With very many durations, the error is up to half a percent.
    pub exact: bool,
}

impl Default for Percentiles {
    fn default() -> Percentiles {
        Percentiles { p50_ns: None, p95_ns: None, p99_ns: None, exact: true }
    }
}

/// Parameters for the service graph.
#[derive(Clone, Debug, Default)]
pub struct GraphRequest {
    /// The query. A call is included if its caller or callee matches.
    pub query: Query,
    /// Start of the time range, inclusive. It applies to the start of a call.
    pub start: Option<UnixNanos>,
    /// End of the time range, exclusive.
    pub end: Option<UnixNanos>,
    /// Whether the percentiles of a large time range may come from the sketches of rollups.
    pub approximate: bool,
}

/// The service graph.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GraphAnswer {
    /// The services and other peers, by name.
    pub nodes: Vec<GraphNode>,
    /// The calls, by caller and callee.
    pub edges: Vec<GraphEdge>,
    /// Number of spans whose caller is unknown, because the parent is outside of the time range or
    /// was not received.
    pub missing_parents: u64,
    /// Number of calling spans without a child span that name a known service or no peer at all.
    pub unanswered: u64,
    /// The sample of journeys that inferred calls were found in.
    pub inferred_from: InferredFrom,
    /// Remarks on the query and on the result of its steps.
    pub notes: Vec<String>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// A service or another peer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GraphNode {
    /// `service.name`, or the name of the peer in its callers' spans.
    pub service: String,
    /// Number of matching spans.
    pub spans: u64,
    /// Number of matching logs.
    pub logs: u64,
    /// Number of spans with status error, plus logs of severity error and above.
    pub errors: u64,
    /// Whether the service only logs, so that calls to it are inferred.
    pub inferred: bool,
    /// Whether the peer sends no records: a database, a queue, or an external service.
    pub external: bool,
    /// The type of the peer according to its callers: `postgresql`, `kafka`.
    pub system: Option<String>,
}

/// The calls from one service to another.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GraphEdge {
    /// The calling service.
    pub caller: String,
    /// The called service or peer.
    pub callee: String,
    /// Number of calls. Inferred calls are counted only in the sampled journeys.
    pub calls: u64,
    /// Number of failed calls: the calling or the called span has status error, or a log of the
    /// callee is an error.
    pub errors: u64,
    /// Median duration in nanoseconds, as measured by the caller. For messages, and without a span
    /// of the caller, it is the duration of the callee.
    pub p50_ns: Option<i64>,
    /// 95th percentile of the duration.
    pub p95_ns: Option<i64>,
    /// 99th percentile of the duration.
    pub p99_ns: Option<i64>,
    /// Whether the percentiles are exact. With very many durations, the error is up to half a
    /// percent.
    pub exact: bool,
    /// Whether the calls are messages, for which the caller does not wait.
    pub is_message: bool,
    /// The confidence of an inferred call, from 0 to 1, or `None` if spans show the call.
    pub confidence: Option<f64>,
}

/// The sample of journeys in which calls to services that only log were searched.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct InferredFrom {
    /// Number of sampled ids.
    pub ids: u64,
    /// Number of ids that the sample was taken from.
    pub of: u64,
    /// Whether there are more ids than `of`, or may be.
    pub more: bool,
}
