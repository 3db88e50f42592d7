//! Answers for charts over time.

use needle_model::UnixNanos;
use serde::Serialize;
use utoipa::ToSchema;

use crate::completeness::Completeness;
use crate::remark::Notes;
use crate::time::{self, Rfc3339Time};

/// Numbers of records over time. Each list of counts has an entry for each bucket, in the same
/// order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct HistogramAnswer {
    /// The number of all matching records in each bucket. Empty if there are neither records nor a
    /// time range.
    pub buckets: Vec<Bucket>,
    /// Width of a bucket in nanoseconds. Buckets start at multiples of it since 1970, UTC.
    pub interval_ns: u64,
    /// Number of matching records in all buckets.
    pub total: u64,
    /// With `by`: the groups, largest first, and the records without a value last.
    pub groups: Vec<HistogramGroup>,
    /// With `by`: the records that are in no group, or null if there are none.
    #[schema(required)]
    pub other: Option<OtherValues>,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The number of records in a period of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct Bucket {
    /// Start of the bucket. The first one can start before `start`, but only contains records from
    /// then on.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub start: UnixNanos,
    /// Number of matching records.
    pub count: u64,
}

/// Numbers of records with the same value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct HistogramGroup {
    /// The value, or null for records without one.
    #[schema(required)]
    pub value: Option<String>,
    /// Number of records in all buckets.
    pub total: u64,
    /// Number of records in each bucket.
    pub counts: Vec<u64>,
}

/// Numbers of records whose values have no group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct OtherValues {
    /// Number of these values, or null if there are too many to count. Then even a frequent value
    /// can be missing from the groups, if it first occurs late.
    #[schema(required)]
    pub values: Option<usize>,
    /// Number of records in all buckets.
    pub total: u64,
    /// Number of records in each bucket.
    pub counts: Vec<u64>,
}

/// How many records took how long, over time: the numbers of a heat map.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct LatencyAnswer {
    /// Where the first bucket of time begins; null when there is no record and no time range.
    #[serde(with = "time")]
    #[schema(required, value_type = Option<Rfc3339Time>)]
    pub buckets_start: Option<UnixNanos>,
    /// The width of a bucket of time. Buckets begin at whole multiples of it since 1970, UTC.
    pub interval_ns: u64,
    /// Buckets of time.
    pub buckets: usize,
    /// By duration, the shortest first, without gaps. A band ends at 1.4 times its beginning.
    pub bands: Vec<LatencyBand>,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// What was searched.
    pub completeness: Completeness,
}

/// Records of about the same duration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct LatencyBand {
    /// From this duration on, inclusive.
    pub from_ns: i64,
    /// Up to this duration, exclusive.
    pub to_ns: i64,
    /// Spans, and logs that state a duration, by bucket of time.
    pub counts: Vec<u64>,
    /// Those that `is:failure` finds, by bucket of time.
    pub errors: Vec<u64>,
}

/// New versions of services.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct ReleasesAnswer {
    /// The oldest first.
    pub releases: Vec<Release>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The first record of a service with a new `service.version`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct Release {
    /// `service.name`.
    pub service: String,
    /// The value of `env`.
    #[schema(required)]
    pub environment: Option<String>,
    /// The new version.
    pub version: String,
    /// The version that began last before it.
    pub previous: String,
    /// The time of the record.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub time: UnixNanos,
}
