//! Defines the parameters of each kind of query.

use needle_storage::model::UnixNanos;

use crate::language::Query;

/// The order of records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Order {
    /// Oldest first.
    Ascending,
    /// Newest first.
    #[default]
    Descending,
}

/// Parameters for a search.
#[derive(Clone, Debug, Default)]
pub struct SearchRequest {
    /// The query. An empty one matches everything.
    pub query: Query,
    /// Start of the time range, inclusive.
    pub start: Option<UnixNanos>,
    /// End of the time range, exclusive.
    pub end: Option<UnixNanos>,
    /// Maximum number of records.
    pub limit: usize,
    /// The cursor of the previous page.
    pub cursor: Option<String>,
    /// The order by time, then by record id.
    pub order: Order,
    /// How long an empty search tries other queries for its suggestion.
    pub suggest: Suggest,
    /// For a list of journeys: the only kind that it has.
    pub only: Option<JourneyKind>,
}

/// Whether a journey is that of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JourneyKind {
    /// Any journey that is not background.
    Request,
    /// It stays within one service, and has no request of that service: a poll or a job.
    Background,
}

/// The effort for a suggestion. Among few records, all other queries are tried in any case.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Suggest {
    /// No other query is tried.
    #[default]
    Untried,
    /// Others are tried for a few times as long as the search took.
    Quick,
    /// Others are tried for up to a second.
    Thorough,
}

/// Parameters for an aggregation.
#[derive(Clone, Debug, Default)]
pub struct AggregateRequest {
    /// The query, with a pipe that says what to count.
    pub query: Query,
    /// Start of the time range, inclusive.
    pub start: Option<UnixNanos>,
    /// End of the time range, exclusive.
    pub end: Option<UnixNanos>,
    /// The zone of `every` without `in`; UTC by default.
    pub zone: Option<jiff::tz::TimeZone>,
    /// Whether the percentiles of a large time range may come from the sketches of rollups.
    pub approximate: bool,
}

/// Parameters for a histogram, or for a heat map of durations.
#[derive(Clone, Debug, Default)]
pub struct HistogramRequest {
    /// The query. An empty one matches everything.
    pub query: Query,
    /// Start of the time range, inclusive; by default the time of the first record.
    pub start: Option<UnixNanos>,
    /// End of the time range, exclusive; by default the time of the last record.
    pub end: Option<UnixNanos>,
    /// Maximum number of buckets. They have a round width. By default, they fill a screen.
    pub buckets: Option<usize>,
    /// The width of a bucket, such as `1m`, instead of their number.
    pub interval: Option<String>,
    /// The field to group by, by any of its names.
    pub by: Option<String>,
    /// Maximum number of groups; 20 by default.
    pub values_max: Option<usize>,
}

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

/// Parameters for the values of a field.
#[derive(Clone, Debug, Default)]
pub struct FieldValuesRequest {
    /// Any name of the field.
    pub name: String,
    /// The query and the time range.
    pub of: Scope,
    /// Only values with this prefix, compared without case.
    pub prefix: String,
    /// Maximum number of values; 20 by default.
    pub limit: Option<usize>,
}

/// Parameters for the fields of matching records and the values of some of them.
#[derive(Clone, Debug, Default)]
pub struct FacetsRequest {
    /// The query and the time range.
    pub of: Scope,
    /// The fields whose values are counted.
    pub names: Vec<String>,
    /// Only values with this text, compared without case. It also adds the fields that have one.
    pub find: String,
    /// Maximum number of values of a field; 20 by default.
    pub limit: Option<usize>,
}

/// Parameters for the patterns of log messages.
#[derive(Clone, Debug, Default)]
pub struct PatternsRequest {
    /// The query, optionally with `| patterns` at the end. An empty one matches everything.
    pub query: Query,
    /// Start of the time range, inclusive.
    pub start: Option<UnixNanos>,
    /// End of the time range, exclusive.
    pub end: Option<UnixNanos>,
    /// Maximum number of time buckets; by default as many as fit into a line.
    pub buckets: Option<usize>,
    /// Maximum number of patterns; 50 by default.
    pub limit: Option<usize>,
    /// Patterns that first occur at or after this time are marked as new and come first. Only the
    /// time range of the query is searched for earlier records.
    pub since: Option<UnixNanos>,
}

/// Parameters for a comparison of records.
#[derive(Clone, Debug, Default)]
pub struct CompareRequest {
    /// The query for the selected records.
    pub query: Query,
    /// The query for the baseline; by default all records that are not selected.
    pub baseline: Option<Query>,
    /// Start of the time range, inclusive.
    pub start: Option<UnixNanos>,
    /// End of the time range, exclusive.
    pub end: Option<UnixNanos>,
    /// Maximum number of fields; 20 by default.
    pub limit: Option<usize>,
}

/// Parameters for the list of services, and for their graph.
#[derive(Clone, Debug, Default)]
pub struct ServicesRequest {
    /// The query. Only its records are counted.
    pub query: Query,
    /// Start of the time range, inclusive.
    pub start: Option<UnixNanos>,
    /// End of the time range, exclusive.
    pub end: Option<UnixNanos>,
    /// Whether the percentiles of a large time range may come from the sketches of rollups.
    pub approximate: bool,
}

/// Parameters for the list of calls.
#[derive(Clone, Debug, Default)]
pub struct CallsRequest {
    /// The calling spans.
    pub scope: Scope,
    /// The name of the only target that is wanted.
    pub target: Option<String>,
    /// The most entries.
    pub limit: Option<usize>,
}

/// How the service graph names the peers that are no services.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PeerNaming {
    /// By their hosts, so all that run on one host are one node.
    #[default]
    Hosts,
    /// By their targets.
    Targets,
}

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
    /// A condition that they also fulfil.
    pub within: Option<String>,
}

/// Parameters for the search for causes.
#[derive(Clone, Debug, Default)]
pub struct WhyRequest {
    /// The requests have a record that matches it.
    pub query: Query,
    /// Start of the time range, inclusive; by default the time of the first record.
    pub start: Option<UnixNanos>,
    /// End of the time range, exclusive; by default after the last record.
    pub end: Option<UnixNanos>,
    /// Start of a time without the trouble. Without both ends, the engine looks for one.
    pub baseline_start: Option<UnixNanos>,
    /// Its end, exclusive.
    pub baseline_end: Option<UnixNanos>,
}
