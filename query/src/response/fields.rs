//! Requests and responses about the fields, patterns and differences of records.

use needle_storage::model::{Record, UnixNanos};

use super::Completeness;
use crate::language::Query;

/// Parameters for the fields of records.
#[derive(Clone, Debug, Default)]
pub struct FieldsRequest {
    /// The query. An empty one matches everything.
    pub query: Query,
    /// Start of the time range, inclusive.
    pub start: Option<UnixNanos>,
    /// End of the time range, exclusive.
    pub end: Option<UnixNanos>,
}

/// The fields of matching records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FieldsAnswer {
    /// The fields, most frequent first.
    pub fields: Vec<FieldSummary>,
    /// Whether some attribute keys are missing because there are too many.
    pub more: bool,
    /// Remarks on the query and on the result of its steps.
    pub notes: Vec<String>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// A field that some of the records have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldSummary {
    /// The name of the field in queries.
    pub name: String,
    /// The part of a record that contains the field.
    pub place: FieldPlace,
    /// Number of records with the field.
    pub count: u64,
    /// The types of the values and their number of records, most frequent first.
    pub types: Vec<(&'static str, u64)>,
}

/// The part of a record that contains a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FieldPlace {
    /// A field that all logs or all spans have.
    Record,
    /// An attribute of the record.
    Attribute,
    /// An attribute of the resource that sent the record.
    Resource,
    /// The name, version or an attribute of the instrumentation scope.
    Scope,
    /// The name or an attribute of a span event.
    Event,
    /// An id or an attribute of a span link.
    Link,
}

/// Parameters for the values of a field.
#[derive(Clone, Debug, Default)]
pub struct FieldValuesRequest {
    /// Any name of the field.
    pub name: String,
    /// The query and the time range.
    pub of: FieldsRequest,
    /// Only values with this prefix, compared without case.
    pub prefix: String,
    /// Maximum number of values; 20 by default.
    pub limit: Option<usize>,
}

/// The most frequent values of a field.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FieldValuesAnswer {
    /// The values and their number of records, most frequent first.
    pub values: Vec<(String, u64)>,
    /// Number of records with other values.
    pub other: u64,
    /// Number of records without the field.
    pub without: u64,
    /// Whether these are certainly the most frequent values. If there are too many different
    /// values, this is uncertain.
    pub exact: bool,
    /// Remarks on the query and on the result of its steps.
    pub notes: Vec<String>,
    /// Which data was searched.
    pub completeness: Completeness,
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

/// The patterns of log messages.
#[derive(Clone, Debug, Default)]
pub struct PatternsAnswer {
    /// The patterns: new ones first, then the most frequent.
    pub patterns: Vec<Pattern>,
    /// Number of all patterns, including those beyond the limit.
    pub total: usize,
    /// Number of new patterns, or `None` if the request had no `since`.
    pub new_total: Option<usize>,
    /// Number of records with a pattern.
    pub records: u64,
    /// Number of records without a pattern, because there are too many different messages.
    pub overflow: u64,
    /// Start of the first bucket, or `None` if there are neither records nor a time range.
    pub start: Option<UnixNanos>,
    /// Width of a bucket in nanoseconds.
    pub interval_ns: u64,
    /// Remarks on the query and on the result of its steps.
    pub notes: Vec<String>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// Messages that differ only in their variables.
#[derive(Clone, Debug, PartialEq)]
pub struct Pattern {
    /// The text with placeholders: `user <*> logged in from <ip>`.
    pub pattern: String,
    /// Number of records.
    pub count: u64,
    /// Time of the first record.
    pub first: UnixNanos,
    /// Time of the last record.
    pub last: UnixNanos,
    /// Whether the first record is not older than `since`.
    pub is_new: bool,
    /// The services and their number of records, most frequent first.
    pub services: Vec<(String, u64)>,
    /// The levels and their number of records, from trace to fatal.
    pub levels: Vec<(&'static str, u64)>,
    /// Number of records in each bucket.
    pub buckets: Vec<u64>,
    /// Some of the records, newest first.
    pub samples: Vec<Record>,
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

/// The differences between the selected records and the baseline.
#[derive(Clone, Debug, Default, PartialEq)]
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
    /// Remarks on the query and on the result of its steps.
    pub notes: Vec<String>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// A field whose values have different shares in the two sets.
#[derive(Clone, Debug, PartialEq)]
pub struct FieldDifference {
    /// The name of the field in queries.
    pub field: String,
    /// Some of its values, most different first.
    pub values: Vec<ValueDifference>,
    /// The largest absolute score of its values.
    pub score: f64,
}

/// The frequency of a value in both sets.
#[derive(Clone, Debug, PartialEq)]
pub struct ValueDifference {
    /// The value, or `None` for records without the field.
    pub value: Option<String>,
    /// Number of selected records with the value.
    pub selected: u64,
    /// Number of selected records with the field, or of all selected records if `value` is `None`.
    pub selected_total: u64,
    /// Number of baseline records with the value.
    pub baseline: u64,
    /// Number of baseline records with the field, or of all baseline records if `value` is `None`.
    pub baseline_total: u64,
    /// The statistically certain difference of the two shares, from -1 to 1. It is positive if the
    /// value is more frequent in the selected records.
    pub score: f64,
}

/// A field that was not compared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SkippedField {
    /// The name of the field in queries.
    pub field: String,
    /// The reason, as text.
    pub reason: String,
}
