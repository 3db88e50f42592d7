//! Causes: where a trouble began.

use std::ops::Range;

use needle_storage::model::UnixNanos;

use super::Completeness;
use crate::language::Query;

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

/// The causes of what has changed in a time range.
#[derive(Clone, Debug, Default)]
pub struct WhyAnswer {
    /// The highest score first.
    pub causes: Vec<Cause>,
    /// Whether there are causes, or why not.
    pub verdict: Verdict,
    /// The verdict as a sentence.
    pub summary: String,
    /// The time range, as far as there can be records in it.
    pub range: Range<UnixNanos>,
    /// The newest baseline.
    pub baseline: Option<Range<UnixNanos>>,
    /// The requests that were judged. A log without ids counts as one.
    pub requests: u64,
    /// The requests that they stand for; more if they are a sample.
    pub requests_total: u64,
    /// The requests that were read of the newest baseline.
    pub baseline_requests: u64,
    /// Remarks on the query, on the sample and on rare errors.
    pub notes: Vec<String>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The outcome of a search for causes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Verdict {
    /// There is at least one.
    Causes,
    /// Nothing has changed enough.
    Quiet,
    /// The time range or the baseline has too few requests.
    #[default]
    TooLittleData,
}

/// A service in which a trouble began.
#[derive(Clone, Debug, PartialEq)]
pub struct Cause {
    /// `service.name`.
    pub service: String,
    /// The operation of the strongest evidence, if it has one.
    pub operation: Option<String>,
    /// What kind of trouble it is.
    pub kind: CauseKind,
    /// It grows with the hurt requests and with their harm. It only orders the causes of an answer.
    pub score: f64,
    /// From 0 to 1.
    pub confidence: f64,
    /// What has happened.
    pub summary: String,
    /// The time of the first hurt request, which may be before the time range.
    pub began: UnixNanos,
    /// The time of the last one, if the trouble is over.
    pub ended: Option<UnixNanos>,
    /// The time that it is compared with.
    pub baseline: Range<UnixNanos>,
    /// The hurt requests of the time range, without those that usually have the symptom. A
    /// silence has none.
    pub requests: u64,
    /// False if it rests on logs without ids. Each then counts as a request.
    pub has_ids: bool,
    /// The same in equal parts of the time range.
    pub trend: Vec<u64>,
    /// The services that suffer from it, the most hurt first.
    pub affected: Vec<AffectedService>,
    /// The values that set the hurt requests apart, the clearest first.
    pub fields: Vec<CauseField>,
    /// The query of the strongest evidence.
    pub query: String,
    /// The records of that evidence among their like, if a condition tells them apart.
    pub comparison: Option<CauseComparison>,
    /// The strongest first.
    pub evidence: Vec<Evidence>,
}

/// What kind of trouble a cause is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CauseKind {
    /// The service takes longer.
    Slow,
    /// Calls take longer outside of the service.
    Network,
    /// The service fails or reports errors.
    Errors,
    /// It skips steps, makes more calls, is silent, or gets far more requests.
    Changed,
}

impl CauseKind {
    /// Its name in the API and in alerts.
    pub fn name(self) -> &'static str {
        match self {
            CauseKind::Slow => "slow",
            CauseKind::Network => "network",
            CauseKind::Errors => "errors",
            CauseKind::Changed => "changed",
        }
    }
}

/// A service that suffers from a cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AffectedService {
    /// `service.name`.
    pub service: String,
    /// Its hurt requests. A silence has none.
    pub requests: u64,
}

/// A value that hurt requests have more often than others.
#[derive(Clone, Debug, PartialEq)]
pub struct CauseField {
    /// The name of the field in a query.
    pub field: String,
    /// The value as text.
    pub value: String,
    /// Its share of the hurt requests that have the field.
    pub share: f64,
    /// Its share of the others.
    pub usual_share: f64,
}

/// Two sets of records to compare.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CauseComparison {
    /// The query within which both sets lie. It is empty for all records.
    pub query: String,
    /// The conditions for both sets.
    pub of: String,
    /// The condition for the hurt ones.
    pub pick: String,
}

/// One thing that has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// What has changed.
    pub summary: String,
    /// Ids of example journeys. Logs without ids have none.
    pub journeys: Vec<String>,
    /// A query for the records that show it.
    pub query: String,
}
