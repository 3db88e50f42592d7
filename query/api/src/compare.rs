//! Answers that compare two sets of records.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::completeness::Completeness;
use crate::remark::Notes;

/// The differences between the selected records and the baseline.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CompareAnswer {
    /// The fields, most different first.
    pub fields: Vec<FieldDifference>,
    /// Number of all fields that differ, including those beyond the limit.
    pub total: usize,
    /// Number of selected records.
    pub selected_total: u64,
    /// Number of records in the baseline.
    pub baseline_total: u64,
    /// Fields that were not compared.
    pub skipped: Vec<SkippedField>,
    /// Whether some fields are missing because there are too many.
    pub more: bool,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// A field whose values have different shares in the two sets.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FieldDifference {
    /// The name of the field in queries.
    pub field: String,
    /// The most different values, up to ten.
    pub values: Vec<ValueDifference>,
    /// The largest absolute score of its values.
    pub score: f64,
    /// Whether the records are selected by their failure, and this field only says how they ended,
    /// as a status code does.
    pub is_outcome: bool,
}

/// The frequency of a value in both sets. All counts are exact.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ValueDifference {
    /// The value as text, or null for records without the field.
    #[schema(required)]
    pub value: Option<String>,
    /// Number of selected records with the value.
    pub selected: u64,
    /// Number of selected records with the field, or of all selected records if `value` is null.
    pub selected_total: u64,
    /// Number of baseline records with the value.
    pub baseline: u64,
    /// Number of baseline records with the field, or of all baseline records if `value` is null.
    pub baseline_total: u64,
    /// The statistically certain difference of the two shares (at 99.9 %), from -1 to 1. It is
    /// positive if the value is more frequent in the selected records.
    pub score: f64,
}

/// A field that was not compared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SkippedField {
    /// The name of the field in queries.
    pub field: String,
    /// The reason, as text.
    pub reason: String,
    /// Whether the reason is that nearly every record has a value of its own.
    pub nearly_unique: bool,
}

/// What to compare, to find out why some records differ from the others.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct ComparePlan {
    /// The conditions on all compared records.
    pub of: String,
    /// The condition on the selected ones. Null if a preset finds no errors or no durations.
    #[schema(required)]
    pub pick: Option<String>,
    /// The query of the selected records, for `q` of `/api/v1/compare`.
    pub selected: String,
    /// The query of the others.
    pub baseline: String,
    /// The six steps with the most extra time. Empty if `pick` is about errors.
    pub steps: Vec<ComparedStep>,
    /// The index of the step that takes at least 30 % of the extra time.
    #[schema(required)]
    pub culprit: Option<usize>,
    /// The journeys that were read for the steps.
    pub journeys: ComparedJourneys,
    /// Where the errors begin, if `pick` is about errors.
    #[schema(required)]
    pub origin: Option<ErrorOrigin>,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The journeys that were read.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct ComparedJourneys {
    /// Of the selected records.
    pub selected: u64,
    /// Of the others.
    pub baseline: u64,
    /// Whether there are more.
    pub sampled: bool,
}

/// The self time of an operation in the selected journeys and in the others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct ComparedStep {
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
    /// Whether the service only logs.
    pub inferred: bool,
    /// For each selected journey.
    pub selected_ns: i64,
    /// For each other journey.
    pub baseline_ns: i64,
    /// Its slow calls and its other calls. Null without spans.
    #[schema(required)]
    pub slow_calls: Option<Sides>,
}

/// The queries of a comparison.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = ComparedQueries)]
pub struct Sides {
    /// The selected records.
    pub selected: String,
    /// The others.
    pub baseline: String,
}

/// The service in which most of the newest failed journeys began to fail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct ErrorOrigin {
    /// `service.name`.
    pub service: String,
    /// Number of these journeys.
    pub journeys: usize,
    /// Number of the journeys that were read.
    pub of: usize,
    /// The query of its failures.
    pub selected: String,
    /// The query of its other requests.
    pub baseline: String,
}
