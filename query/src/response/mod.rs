//! Requests and responses as plain structs. The web crate defines their JSON format.

pub(crate) mod cursor;
mod explore;
mod fields;
mod journey;
mod services;
mod tail;
mod views;
mod why;

use needle_storage::model::{Record, UnixNanos};

use crate::language::Query;

pub use needle_storage::CoveredTime;

pub use self::explore::*;
pub use self::fields::*;
pub use self::journey::*;
pub use self::services::*;
pub use self::tail::*;
pub use self::views::*;
pub use self::why::*;
pub use crate::output::completeness::{Completeness, CompletenessState};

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
}

/// The result of a search.
#[derive(Clone, Debug, Default)]
pub struct SearchAnswer {
    /// The records, in the requested order.
    pub records: Vec<Record>,
    /// The cursor for the next page, or `None` on the last one.
    pub next_cursor: Option<String>,
    /// Warnings that the query may not mean what the user intended, for example because no record
    /// has one of its fields.
    pub notes: Vec<String>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The number of matching records.
#[derive(Clone, Debug, Default)]
pub struct CountAnswer {
    /// Number of matching records.
    pub count: u64,
    /// Warnings that the query may not mean what the user intended, for example because no record
    /// has one of its fields.
    pub notes: Vec<String>,
    /// Which data was searched.
    pub completeness: Completeness,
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

/// Parameters for a histogram.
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

/// Numbers of records over time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HistogramAnswer {
    /// Start of the first bucket, or `None` if there are neither records nor a time range.
    pub start: Option<UnixNanos>,
    /// Width of a bucket in nanoseconds.
    pub interval_ns: u64,
    /// Number of all records in each bucket.
    pub counts: Vec<u64>,
    /// The groups, largest first, records without a value last. Empty if the request has no `by`.
    pub groups: Vec<HistogramGroup>,
    /// The records that are in no group.
    pub other: Option<OtherValues>,
    /// Remarks on the query and on the result of its steps.
    pub notes: Vec<String>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// Numbers of records with the same value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistogramGroup {
    /// The value, or `None` for records without one.
    pub value: Option<String>,
    /// Number of records in each bucket.
    pub counts: Vec<u64>,
    /// Number of records in all buckets.
    pub total: u64,
}

/// Numbers of records whose values have no group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OtherValues {
    /// Number of these values, or `None` if there are too many to count. Then even a frequent value
    /// can be missing from the groups, if it first occurs late.
    pub values: Option<usize>,
    /// Number of records in each bucket.
    pub counts: Vec<u64>,
    /// Number of records in all buckets.
    pub total: u64,
}
