//! The patterns of log messages.

use needle_model::{self as model, UnixNanos};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::completeness::Completeness;
use crate::record::{self, Record};
use crate::remark::Notes;
use crate::time::{self, Rfc3339Time};

/// The patterns of log messages.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PatternsAnswer {
    /// The patterns: new ones first, then the most frequent.
    pub patterns: Vec<Pattern>,
    /// Number of all patterns, including those beyond the limit.
    pub total: usize,
    /// Number of new patterns, or null without `since`.
    #[schema(required)]
    pub new_total: Option<usize>,
    /// Number of records with a pattern.
    pub records: u64,
    /// Number of records without a pattern, because there are too many different messages.
    pub beyond: u64,
    /// Start of the first bucket, or null if there are neither records nor a time range.
    #[serde(with = "time")]
    #[schema(required, value_type = Option<Rfc3339Time>)]
    pub buckets_start: Option<UnixNanos>,
    /// Width of a bucket in nanoseconds. Buckets start at multiples of it since 1970, UTC.
    pub interval_ns: u64,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// Messages that differ only in their variables.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Pattern {
    /// The message, with `<num>`, `<hex>`, `<uuid>`, `<ip>`, `<time>`, `<duration>`, `<path>`,
    /// `<url>` or `<*>` in place of variables.
    #[schema(example = "user <*> logged in from <ip>")]
    pub pattern: String,
    /// Number of records.
    pub count: u64,
    /// Time of the first record.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub first: UnixNanos,
    /// Time of the last record.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub last: UnixNanos,
    /// Whether the first record is not older than `since`.
    #[serde(rename = "new")]
    pub is_new: bool,
    /// The services, most frequent first.
    pub services: Vec<NamedCount>,
    /// The levels, from trace to fatal.
    pub levels: Vec<NamedCount>,
    /// Number of records in each bucket.
    pub buckets: Vec<u64>,
    /// Up to three of the newest records, newest first.
    #[serde(with = "record")]
    #[schema(value_type = Vec<Record>)]
    pub samples: Vec<model::Record>,
}

/// The number of records for a service or level.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NamedCount {
    /// The name of the service or level.
    pub name: String,
    /// Number of records.
    pub count: u64,
}
