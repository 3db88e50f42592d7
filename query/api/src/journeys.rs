//! Answers about several journeys.

use needle_model::{CanonicalId, UnixNanos};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::completeness::Completeness;
use crate::remark::Notes;
use crate::row::Row;
use crate::services::InferredFrom;
use crate::time::{self, Rfc3339Time};
use crate::value::Attributes;

/// Journeys with a matching record.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct JourneysAnswer {
    /// The journeys, in the requested order.
    pub journeys: Vec<JourneySummary>,
    /// `cursor` for the next page, or null on the last one.
    #[schema(required)]
    pub next_cursor: Option<String>,
    /// Whether the server has met a journey that `only` leaves out. Absent if it has not.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub has_others: bool,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The numbers of the journeys with a matching record.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct JourneyCounts {
    /// Number of those that `only=requests` lists.
    pub requests: u64,
    /// Number of those that `only=background` lists.
    pub background: u64,
    /// Number of the matching records that have no id, and so belong to no journey.
    pub without_id: u64,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// An entry in a list of journeys.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub struct JourneySummary {
    /// An id that opens the journey.
    pub id: String,
    /// Time of the first record.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub start: UnixNanos,
    /// Time from the first to the last record, in nanoseconds.
    pub duration_ns: i64,
    /// Service and operation of the root.
    pub root: String,
    /// The service of the root.
    pub root_service: String,
    /// The label of the root: `GET /products/{id}`.
    pub root_label: String,
    /// The services with records.
    pub services: Vec<String>,
    /// Number of spans.
    pub spans: usize,
    /// Number of logs.
    pub logs: usize,
    /// Number of errors.
    pub errors: usize,
    /// Whether the journey has reached a limit, so that it may have more records and services.
    /// Absent if it has not.
    #[serde(rename = "partial", skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub is_partial: bool,
    /// The first error: the reason of those after it. Null when there is none.
    #[schema(required)]
    pub first_error: Option<JourneyError>,
    /// For a journey without spans: the method and path of its request, or else its first message.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub title: Option<String>,
    /// The values that it has under the names in the parameter `fields`. Absent without that.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub fields: Option<Attributes>,
    /// The row of its first match, with only what the query has marked. Only with the parameter
    /// `rows`, and absent if the query marks nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub matched: Option<Row>,
    /// The ids that its records carry. They are not sent.
    #[serde(skip)]
    pub ids: Vec<CanonicalId>,
}

/// An error of a journey.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct JourneyError {
    /// The service that reported it.
    pub service: String,
    /// What it says; the first 1,000 bytes of it.
    pub text: String,
    /// The span that failed, or that the log belongs to, with 16 hex digits.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub span_id: Option<String>,
    /// The first exception of that service. Absent if it recorded none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub exception: Option<ThrownException>,
}

/// An exception, as the groups of errors name it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ThrownException {
    /// Its type, or that of its first cause.
    #[serde(rename = "type")]
    pub kind: String,
    /// The first line of its message.
    pub message: String,
    /// The innermost frame of the first stack that the service recorded, with its line.
    #[schema(required)]
    pub location: Option<String>,
}

/// Where the time of many journeys goes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct TimeSpentAnswer {
    /// By service, label and target, the most self time first.
    pub steps: Vec<TimeSpentStep>,
    /// The journeys that were read: all, or a random sample.
    pub journeys: InferredFrom,
    /// The durations of these journeys together. The steps add up to it.
    pub total_ns: i64,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// What was searched.
    pub completeness: Completeness,
}

/// One operation of one service, over the journeys that were read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct TimeSpentStep {
    /// `service.name`.
    pub service: String,
    /// The operation. `logs only` stands for lines without spans, `between steps` for no service.
    pub name: String,
    /// What it does: `SELECT orders`.
    pub label: String,
    /// What it calls: `postgresql pg-main:5432`. Absent if it is no call, or does not say.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub target: Option<String>,
    /// The service sends no spans here: its time is estimated from the times of its lines.
    pub inferred: bool,
    /// How often it was done.
    pub calls: u64,
    /// In how many journeys.
    pub journeys: u64,
    /// Time without waiting for other steps. Parallel steps share their time equally.
    pub self_time_ns: i64,
    /// The exclusive times of its nodes together, in nanoseconds.
    pub exclusive_time_ns: i64,
}

/// Two journeys, step by step.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct JourneyDiff {
    /// The journey of the path.
    pub this: JourneyTotals,
    /// The other one. Null if there is no normal journey of this kind.
    #[schema(required)]
    pub other: Option<JourneyTotals>,
    /// The largest difference in self time first.
    pub steps: Vec<StepDiff>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// One side of a diff.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct JourneyTotals {
    /// An id that opens the journey.
    pub id: String,
    /// From its first to its last record.
    pub duration_ns: i64,
    /// Number of errors.
    pub errors: usize,
}

/// One operation of one service in two journeys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StepDiff {
    /// `service.name`.
    pub service: String,
    /// The operation.
    pub name: String,
    /// What it does: `SELECT orders`.
    pub label: String,
    /// What it calls: `postgresql pg-main:5432`. Absent if it is no call, or does not say.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub target: Option<String>,
    /// In the journey of the path.
    pub this: StepTotals,
    /// In the other one.
    pub other: StepTotals,
    /// Whether it takes half as long again as in the other one, and at least 1 ms longer.
    pub is_slower: bool,
}

/// The nodes of one step in one journey.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StepTotals {
    /// Their number.
    pub count: u64,
    /// The number of failed ones.
    pub errors: u64,
    /// Their self time.
    pub self_time_ns: i64,
}
