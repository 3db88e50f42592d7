//! The statements, routes and models that services call.

use needle_model::labels;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::completeness::Completeness;
use crate::remark::Notes;

/// What a span calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum TargetKind {
    /// A database.
    Database,
    /// Redis, Valkey or Memcached.
    Cache,
    /// A queue or a topic.
    Queue,
    /// The provider of a language model.
    Model,
    /// Any other server: a service or a partner.
    #[default]
    Endpoint,
    /// A newer server has sent one that this program does not know.
    #[serde(other, skip_serializing)]
    Unknown,
}

impl From<labels::TargetKind> for TargetKind {
    fn from(kind: labels::TargetKind) -> TargetKind {
        match kind {
            labels::TargetKind::Database => TargetKind::Database,
            labels::TargetKind::Cache => TargetKind::Cache,
            labels::TargetKind::Queue => TargetKind::Queue,
            labels::TargetKind::Model => TargetKind::Model,
            labels::TargetKind::Endpoint => TargetKind::Endpoint,
        }
    }
}

/// The calls of the matching services.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CallsAnswer {
    /// The most total time first. Background calls come after all others.
    pub calls: Vec<CallSummary>,
    /// Number of all entries, including those beyond the limit.
    pub total: usize,
    /// The sums for each target, the most time first. They leave out background calls and
    /// transports.
    pub targets: Vec<TargetSummary>,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The calls of one service that have the same target, label and statement pattern.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CallSummary {
    /// The calling service.
    pub service: String,
    /// What the calls do: `SELECT orders`. Empty for the calls beyond the limit of labels.
    pub label: String,
    /// Their SQL, with `?` for each value.
    #[schema(required)]
    pub statement: Option<String>,
    /// What they call: `postgresql pg-main:5432`. Null if the spans do not say.
    #[schema(required)]
    pub target: Option<String>,
    /// What the target is.
    #[schema(required)]
    pub target_kind: Option<TargetKind>,
    /// The service that receives them behind an endpoint or a queue, by the spans of two calls.
    #[schema(required)]
    pub callee: Option<String>,
    /// Number of calls.
    pub calls: u64,
    /// Number of calls with status error.
    pub errors: u64,
    /// Sum of their durations in nanoseconds.
    pub total_ns: i64,
    /// Median duration in nanoseconds. Its error is at most 0.4 %.
    pub p50_ns: i64,
    /// 95th percentile of the duration.
    pub p95_ns: i64,
    /// The calls divided by the matching requests of the service. Null without requests, and for
    /// background calls.
    #[schema(required)]
    pub calls_per_request: Option<f64>,
    /// The trace with the most of these calls, if it has at least five (N+1). Of very many calls,
    /// a sample of the traces is examined.
    #[schema(required)]
    pub repeated: Option<RepeatedCall>,
    /// Sum of the tokens that a model received. Null if no call states tokens.
    #[schema(required)]
    pub input_tokens: Option<u64>,
    /// Sum of the tokens that it wrote.
    #[schema(required)]
    pub output_tokens: Option<u64>,
    /// Whether the calls belong to no request: `is:background` finds them.
    pub is_background: bool,
    /// Whether these are the HTTP requests by which the client of a model or a database makes its
    /// calls. Their time is also in the entries of those calls.
    pub is_transport: bool,
    /// The query for these spans and their duplicates. For the calls beyond the limit, it finds all
    /// of their target.
    pub query: String,
}

/// A trace that makes one call many times.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RepeatedCall {
    /// Its id, with 32 hex digits.
    pub trace_id: String,
    /// It makes the call at least so many times.
    pub times: u64,
}

/// The calls to one target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TargetSummary {
    /// Its name: `postgresql pg-main:5432`.
    pub name: String,
    /// What it is.
    pub kind: TargetKind,
    /// Number of calls.
    pub calls: u64,
    /// Number of calls with status error.
    pub errors: u64,
    /// In nanoseconds: the sum of their durations, or in a journey, of their self times.
    pub total_ns: i64,
}
