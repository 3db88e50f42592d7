//! Overviews of many records: latency over time, where the time goes, ids by their beginning.

use needle_storage::model::UnixNanos;

use super::{Completeness, InferredFrom};
use crate::language::Query;

/// A query for how long records took over time.
#[derive(Clone, Debug, Default)]
pub struct LatencyRequest {
    /// In the query language; empty is every span.
    pub query: Query,
    /// Spans that began from this time on, inclusive.
    pub start: Option<UnixNanos>,
    /// Spans that began up to this time, exclusive.
    pub end: Option<UnixNanos>,
    /// At most this many buckets of time; none for the default.
    pub buckets: Option<usize>,
}

/// How many records took how long, over time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LatencyAnswer {
    /// Where the first bucket of time begins; none where there are no buckets.
    pub start: Option<UnixNanos>,
    /// The width of a bucket of time.
    pub interval_ns: u64,
    /// Buckets of time.
    pub buckets: usize,
    /// By duration, the shortest first; without a gap between the first and the last that has
    /// spans.
    pub bands: Vec<LatencyBand>,
    /// Remarks on the query and on the result of its steps.
    pub notes: Vec<String>,
    /// What was searched.
    pub completeness: Completeness,
}

/// Records of about the same duration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LatencyBand {
    /// From this duration on, inclusive.
    pub from_ns: i64,
    /// Up to this duration, exclusive.
    pub to_ns: i64,
    /// Spans by bucket of time.
    pub counts: Vec<u64>,
    /// Those with status error, by bucket of time.
    pub errors: Vec<u64>,
}

/// A query for ids that begin in a certain way.
#[derive(Clone, Debug, Default)]
pub struct IdsRequest {
    /// The beginning; `98e252f4…9f15` also names the end.
    pub prefix: String,
    /// On records from this time on, inclusive.
    pub start: Option<UnixNanos>,
    /// On records up to this time, exclusive.
    pub end: Option<UnixNanos>,
}

/// Ids that begin in a certain way.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IdsAnswer {
    /// The most recently seen first.
    pub ids: Vec<FoundId>,
    /// Whether there are more than these.
    pub more: bool,
    /// Where the searched time begins; none where the store is empty and no time was given.
    pub start: Option<UnixNanos>,
    /// Where it ends.
    pub end: Option<UnixNanos>,
    /// What was searched.
    pub completeness: Completeness,
}

/// One id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoundId {
    /// As it was sent.
    pub id: String,
    /// What it is the id of.
    pub kind: FoundIdKind,
    /// The latest record in the searched time that has it.
    pub last_seen: UnixNanos,
    /// The service that sent this record.
    pub service: String,
}

/// What an id is the id of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FoundIdKind {
    /// A trace.
    Trace,
    /// A request, or something else that several records share.
    Request,
    /// A span.
    Span,
}

/// A question for where the time goes.
#[derive(Clone, Debug, Default)]
pub struct TimeSpentRequest {
    /// In the query language: journeys with a match.
    pub query: Query,
    /// Matches from this time on, inclusive.
    pub start: Option<UnixNanos>,
    /// Matches up to this time, exclusive.
    pub end: Option<UnixNanos>,
    /// How many journeys are read at most; the most that is read is 100.
    pub limit: Option<usize>,
}

/// Where the time of many journeys goes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TimeSpentAnswer {
    /// By service and operation, the most self time first.
    pub steps: Vec<TimeSpentStep>,
    /// The journeys that were read.
    pub journeys: InferredFrom,
    /// The durations of these journeys together, nanoseconds.
    pub total_ns: i64,
    /// Remarks on the query and on the result of its steps.
    pub notes: Vec<String>,
    /// What was searched.
    pub completeness: Completeness,
}

/// One operation of one service, over many journeys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TimeSpentStep {
    /// `service.name`.
    pub service: String,
    /// The operation.
    pub name: String,
    /// It only logs: its time is estimated from the times of its lines.
    pub inferred: bool,
    /// How often it was done.
    pub calls: u64,
    /// In how many journeys.
    pub journeys: u64,
    /// The self times of its nodes, in nanoseconds, over all journeys.
    pub self_time_ns: i64,
    /// The exclusive times of its nodes together, in nanoseconds.
    pub exclusive_time_ns: i64,
}

/// The first error of a journey.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JourneyError {
    /// The service that reported it.
    pub service: String,
    /// What it says.
    pub text: String,
}
