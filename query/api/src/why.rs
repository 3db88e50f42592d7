//! The root causes of incidents.

use needle_model::UnixNanos;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::completeness::Completeness;
use crate::remark::Notes;
use crate::time::{self, Rfc3339Time};

/// The root causes of the incidents of a time range.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct WhyAnswer {
    /// The highest score first. Empty if nothing is wrong.
    pub causes: Vec<Cause>,
    /// Whether there are causes, or why not.
    pub verdict: Verdict,
    /// The verdict as a sentence.
    pub summary: String,
    /// Start of the time range, not before the first record.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub start: UnixNanos,
    /// Its end, not in the future.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub end: UnixNanos,
    /// Start of the newest baseline, if there is one.
    #[serde(with = "time")]
    #[schema(value_type = Option<Rfc3339Time>)]
    pub baseline_start: Option<UnixNanos>,
    /// Its end.
    #[serde(with = "time")]
    #[schema(value_type = Option<Rfc3339Time>)]
    pub baseline_end: Option<UnixNanos>,
    /// The requests that were judged. A log without ids counts as one.
    pub requests: u64,
    /// The requests that they stand for. It is larger, and an estimate, if they are a sample.
    pub requests_total: u64,
    /// The requests that were read of the newest baseline.
    pub baseline_requests: u64,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// What was searched.
    pub completeness: Completeness,
}

/// The outcome of a search for causes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// There is at least one.
    Causes,
    /// Nothing has changed enough.
    Quiet,
    /// The time range or the baseline has too few requests, or not all records could be read.
    #[default]
    TooLittleData,
    /// A newer server has sent one that this program does not know.
    #[serde(other, skip_serializing)]
    Unknown,
}

/// The root cause of one incident.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Cause {
    /// Identifies it in later answers: a hash of its culprit, and of its error group or its kind.
    pub id: String,
    /// The name of the culprit. For a customer, the `service.name` with the strongest evidence.
    pub service: String,
    /// What is at fault.
    pub culprit: Culprit,
    /// The operation of the strongest evidence, if it has one.
    pub operation: Option<String>,
    /// What kind of incident it is.
    pub kind: CauseKind,
    /// Its harm, in failed requests. It only orders the causes of an answer.
    pub score: f64,
    /// The estimated probability that the culprit is right, from 0 to 1.
    pub confidence: f64,
    /// Another culprit that explains the same requests nearly as well.
    #[schema(required)]
    pub alternative: Option<Alternative>,
    /// What has happened.
    pub summary: String,
    /// The time of the first affected request, which may be before the time range.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub began: UnixNanos,
    /// The time of the last one, if the incident is over.
    #[serde(with = "time")]
    #[schema(value_type = Option<Rfc3339Time>)]
    pub ended: Option<UnixNanos>,
    /// Start of the time that it is compared with.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub baseline_start: UnixNanos,
    /// Its end.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub baseline_end: UnixNanos,
    /// The affected requests of the time range, without those that usually have the symptom. A
    /// silence has none.
    pub requests: u64,
    /// Those of them that have failed in the service with the error, or in one of its callers.
    pub failed_requests: u64,
    /// The time that they have lost together, in nanoseconds.
    pub lost_ns: i64,
    /// Whether `requests` and `trend` are estimated, and not counted.
    pub is_estimate: bool,
    /// False if it rests on logs without ids. Each then counts as a request.
    pub has_ids: bool,
    /// The affected requests in equal parts of the time range.
    pub trend: Vec<u64>,
    /// The services that it affects, the most affected first.
    pub affected: Vec<AffectedService>,
    /// The `service.name` with the strongest evidence. Only the labels of alerts show it.
    #[serde(skip)]
    pub evidence_service: String,
    /// The values that set the affected requests apart, the clearest first.
    pub fields: Vec<CauseField>,
    /// The query of the strongest evidence. For a silence, it finds the records of the service.
    pub query: String,
    /// The records of that evidence among their like, if a condition tells them apart.
    pub comparison: Option<CauseComparison>,
    /// The strongest first.
    pub evidence: Vec<Evidence>,
}

/// What is at fault for an incident.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Culprit {
    /// What it is.
    pub kind: CulpritKind,
    /// `service.name`, the name of a target, or the value of the attribute that names it.
    pub name: String,
    /// The version of a service that has the fault, if others do not.
    #[schema(required)]
    pub version: Option<String>,
    /// The only instance of a service that has it.
    #[schema(required)]
    pub instance: Option<String>,
    /// The pattern of the only statement of a database that has it.
    #[schema(required)]
    pub statement: Option<String>,
}

/// What a culprit is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum CulpritKind {
    /// A service, as the callee or as the caller.
    Service,
    /// A database.
    Database,
    /// Redis, Valkey or Memcached.
    Cache,
    /// A queue or a topic.
    Queue,
    /// The product behind several queues.
    Broker,
    /// The provider of a language model.
    Model,
    /// Any other server that sends no records.
    Partner,
    /// An availability zone.
    Zone,
    /// A host or a node of Kubernetes.
    Machine,
    /// A customer, a tenant or a user.
    Customer,
    /// A newer server has sent one that this program does not know.
    #[serde(other, skip_serializing)]
    Unknown,
}

/// The second most likely culprit of an incident.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Alternative {
    /// What may be at fault instead.
    pub culprit: Culprit,
    /// What would tell the two apart.
    pub summary: String,
}

impl Cause {
    /// The name of its culprit, with what that is unless it is a service: `eu-1b (zone)`.
    pub fn title(&self) -> String {
        match self.culprit.kind {
            CulpritKind::Service => self.service.clone(),
            kind => format!("{} ({})", self.culprit.name, crate::name_of(kind)),
        }
    }
}

/// What kind of incident a cause has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum CauseKind {
    /// The culprit takes longer.
    Slow,
    /// Calls take longer outside of the service.
    Network,
    /// It fails or reports errors.
    Errors,
    /// It skips steps, makes more calls, is silent, or gets or sends far more requests.
    Changed,
    /// A newer server has sent one that this program does not know.
    #[serde(other, skip_serializing)]
    Unknown,
}

/// A service that suffers from a cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AffectedService {
    /// `service.name`.
    pub service: String,
    /// Its affected requests. A silence has none.
    pub requests: u64,
}

/// A value that affected requests have more often than others.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CauseField {
    /// The name of the field in a query.
    pub field: String,
    /// The value as text.
    pub value: String,
    /// Its share of the affected requests that have the field, from 0 to 1.
    pub share: f64,
    /// Its share of the others.
    pub usual_share: f64,
}

/// Two sets of records for `/api/v1/compare/plan`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CauseComparison {
    /// The query within which both sets lie. It is empty for all records.
    pub query: String,
    /// The conditions for both sets.
    pub of: String,
    /// The condition for the affected ones.
    pub pick: String,
}

/// One thing that has changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Evidence {
    /// What has changed.
    pub summary: String,
    /// Ids of example journeys. Logs without ids have none.
    pub journeys: Vec<String>,
    /// A query for the records that show it.
    pub query: String,
    /// The number of records that `query` finds in the time range. Null if the time ran out.
    #[schema(required)]
    pub count: Option<u64>,
    /// The number of requests that these records belong to. Null if they were not counted.
    #[schema(required)]
    pub requests: Option<u64>,
}
