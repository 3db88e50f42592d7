//! Answers that are made of other queries: errors, releases, lines around a line, comparisons.

use needle_storage::model::{Record, UnixNanos};

use super::{Completeness, FoundIdKind};
use crate::language::Query;

/// A query in a time range.
#[derive(Clone, Debug, Default)]
pub struct Scope {
    /// The query. Its steps that make a table or patterns are left out.
    pub query: Query,
    /// Start of the time range, inclusive.
    pub start: Option<UnixNanos>,
    /// End of the time range, exclusive.
    pub end: Option<UnixNanos>,
}

/// Errors in groups.
#[derive(Clone, Debug, Default)]
pub struct ErrorsAnswer {
    /// The most frequent groups.
    pub groups: Vec<ErrorGroup>,
    /// Number of all groups.
    pub total_groups: usize,
    /// Number of all errors.
    pub total: u64,
    /// Start of the first bucket of the trends.
    pub start: Option<UnixNanos>,
    /// Width of a bucket.
    pub interval_ns: u64,
    /// Notes on the query.
    pub notes: Vec<String>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The errors of one service that have the same type and stack, or the same pattern.
#[derive(Clone, Debug)]
pub struct ErrorGroup {
    /// Names the group in other answers too.
    pub id: String,
    /// `service.name`.
    pub service: String,
    /// The type of the exception.
    pub kind: Option<String>,
    /// The pattern, or for a stack the newest message.
    pub message: String,
    /// The innermost frame.
    pub location: Option<String>,
    /// The stack trace of the example.
    pub stack: Option<String>,
    /// Number of errors.
    pub count: u64,
    /// Their number in each bucket.
    pub trend: Vec<u64>,
    /// The first one, also before the time range.
    pub first_seen: UnixNanos,
    /// The last one in the time range.
    pub last_seen: UnixNanos,
    /// `service.version` of the first one that has it.
    pub first_version: Option<String>,
    /// Whether the first one is in the time range, and the service has earlier records.
    pub is_new: bool,
    /// The query for its records.
    pub query: String,
    /// The newest one.
    pub example: Record,
    /// Ids of the newest ones.
    pub journeys: Vec<String>,
}

/// New versions of services.
#[derive(Clone, Debug, Default)]
pub struct ReleasesAnswer {
    /// The oldest first.
    pub releases: Vec<Release>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The first record of a service with a new `service.version`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Release {
    /// `service.name`.
    pub service: String,
    /// `env`.
    pub environment: Option<String>,
    /// The new version.
    pub version: String,
    /// The version that began last before it.
    pub previous: String,
    /// The time of the record.
    pub time: UnixNanos,
}

/// A request for the records around one.
#[derive(Clone, Debug, Default)]
pub struct ContextRequest {
    /// The record.
    pub record_id: u64,
    /// Its time.
    pub time: UnixNanos,
    /// Number of earlier records.
    pub before: usize,
    /// Number of later records.
    pub after: usize,
    /// What they have in common with it; by default the narrowest source.
    pub same: Option<String>,
}

/// A record and those around it.
#[derive(Clone, Debug)]
pub struct ContextAnswer {
    /// The record.
    pub record: Record,
    /// Earlier records, the oldest first.
    pub before: Vec<Record>,
    /// Later records, the oldest first.
    pub after: Vec<Record>,
    /// Whether there are more earlier records.
    pub more_before: bool,
    /// Whether there are more later records.
    pub more_after: bool,
    /// The source that they come from.
    pub same: &'static str,
    /// The sources of the record, the narrowest first.
    pub sources: Vec<RecordSource>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// Where a record comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordSource {
    /// `file`, `pod`, `instance`, `host` or `service`.
    pub same: &'static str,
    /// Its name.
    pub value: String,
    /// The pod, host, namespace or service within which that name is meant.
    pub within: Vec<String>,
    /// The query for its records.
    pub query: String,
}

/// The stored ids that a text means.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IdsInText {
    /// In the order of the text.
    pub ids: Vec<MeantId>,
    /// Whether there are more.
    pub more: bool,
}

/// An id that records carry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MeantId {
    /// The id.
    pub id: String,
    /// For a whole id: the number of its records.
    pub records: Option<u64>,
    /// For an id that was found by its beginning: its kind, and the service of its last record.
    pub found: Option<(FoundIdKind, String)>,
}

/// Two journeys, step by step.
#[derive(Clone, Debug)]
pub struct JourneyDiff {
    /// The first journey.
    pub this: JourneyTotals,
    /// The second one; none if there is no normal journey of this kind.
    pub other: Option<JourneyTotals>,
    /// The largest difference in self time first.
    pub steps: Vec<StepDiff>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// One side of a diff.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JourneyTotals {
    /// An id that opens the journey.
    pub id: String,
    /// From its first to its last record.
    pub duration_ns: i64,
    /// Number of errors.
    pub errors: usize,
}

/// One operation of one service in two journeys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepDiff {
    /// `service.name`.
    pub service: String,
    /// The operation.
    pub name: String,
    /// In the first journey.
    pub this: StepTotals,
    /// In the second journey.
    pub other: StepTotals,
    /// Whether it takes clearly longer in the first.
    pub is_slower: bool,
}

/// The nodes of one step in one journey.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StepTotals {
    /// Their number.
    pub count: u64,
    /// The number of failed ones.
    pub errors: u64,
    /// Their self time.
    pub self_time_ns: i64,
}

/// What to compare, to find out why some records differ from the others.
#[derive(Clone, Debug, Default)]
pub struct ComparePlan {
    /// The conditions on all compared records.
    pub of: String,
    /// The condition on the selected ones; none if a preset finds nothing.
    pub pick: Option<String>,
    /// The selected records and the others.
    pub sides: Sides,
    /// The steps of their journeys, the most extra time first.
    pub steps: Vec<ComparedStep>,
    /// The index of the step that takes much of the extra time.
    pub culprit: Option<usize>,
    /// Number of the journeys that were read on each side.
    pub journeys: [u64; 2],
    /// Whether there are more journeys.
    pub is_sampled: bool,
    /// Where the selected errors begin.
    pub origin: Option<ErrorOrigin>,
    /// Notes on the plan.
    pub notes: Vec<String>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The queries of a comparison.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sides {
    /// The selected records.
    pub selected: String,
    /// The others.
    pub baseline: String,
}

/// The self time of an operation in the selected journeys and in the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComparedStep {
    /// `service.name`.
    pub service: String,
    /// The operation.
    pub name: String,
    /// Whether the service only logs.
    pub inferred: bool,
    /// For each selected journey.
    pub selected_ns: i64,
    /// For each other journey.
    pub baseline_ns: i64,
    /// Its slow calls and its other calls; none without spans.
    pub slow_calls: Option<Sides>,
}

/// The service in which most of the newest failed journeys began to fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErrorOrigin {
    /// `service.name`.
    pub service: String,
    /// Number of these journeys.
    pub journeys: usize,
    /// Number of the journeys that were read.
    pub of: usize,
    /// Its failures and its other requests.
    pub sides: Sides,
}

/// How a service has changed for the worse.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct ServiceChange {
    /// 0 without a change. Ten points of errors weigh as much as a doubled latency.
    pub score: f64,
    /// Whether a clearly larger share fails.
    pub has_more_errors: bool,
    /// Whether requests take clearly longer.
    pub is_slower: bool,
}
