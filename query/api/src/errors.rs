//! Errors in groups.

use needle_model::{self as model, UnixNanos};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::completeness::Completeness;
use crate::record::{self, Record};
use crate::remark::Notes;
use crate::time::{self, Rfc3339Time};

/// Errors in groups.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ErrorsAnswer {
    /// The most frequent groups.
    pub groups: Vec<ErrorGroup>,
    /// Number of all groups.
    pub total_groups: usize,
    /// Number of all errors: the records with `is:failure OR has:exception`, except for a failed
    /// response of a request that has another error in the same service.
    pub total: u64,
    /// Number of the requests with an error, counted as in a group. If only some errors have ids,
    /// it is a lower bound, and a note says so.
    pub total_requests: u64,
    /// Start of the first bucket. Null without records and without a time range.
    #[serde(with = "time")]
    #[schema(required, value_type = Option<Rfc3339Time>)]
    pub start: Option<UnixNanos>,
    /// Width of a bucket in nanoseconds.
    pub interval_ns: u64,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The errors of one service that have the same type and stack, or the same pattern.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ErrorGroup {
    /// Names the group in other answers too.
    pub id: String,
    /// `service.name`.
    pub service: String,
    /// The type of the exception.
    #[serde(rename = "type")]
    #[schema(required)]
    pub kind: Option<String>,
    /// The pattern, or for a stack the first line of the newest message.
    pub message: String,
    /// `message`, with the labels of the spans in place of their name: `POST /pay: 503`.
    pub title: String,
    /// The innermost frame of the stack.
    #[schema(required)]
    pub location: Option<String>,
    /// The stack trace of the example.
    #[schema(required)]
    pub stack: Option<String>,
    /// Number of errors.
    pub count: u64,
    /// Number of the affected requests: the different journeys of the errors. A background
    /// journey, such as a job or a poll, is no request. A failed access line without an id is one.
    pub requests: u64,
    /// The `id` of a listed group whose failure causes these errors. The two have the same
    /// requests, or nearly all of these have failed earlier in other groups, most in that one.
    #[schema(required)]
    pub folded_into: Option<String>,
    /// How many of its `requests` also have an error in that group. Absent if it is not folded.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub shared_requests: Option<u64>,
    /// The number of errors in each bucket.
    pub trend: Vec<u64>,
    /// The first one, up to 30 days before the time range.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub first_seen: UnixNanos,
    /// The last one in the time range.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub last_seen: UnixNanos,
    /// `service.version` of the first one that has it.
    #[schema(required)]
    pub first_version: Option<String>,
    /// Whether the first one is in the time range, and earlier records exist.
    pub is_new: bool,
    /// The query for its records.
    pub query: String,
    /// The newest one.
    #[serde(with = "record")]
    #[schema(value_type = Record)]
    pub example: model::Record,
    /// Ids of up to five of the newest ones.
    pub journeys: Vec<String>,
}
