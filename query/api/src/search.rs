//! Answers about the records that a query selects.

use needle_model as model;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::completeness::Completeness;
use crate::record::{self, Record};
use crate::remark::Notes;

/// The number of matching records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CountAnswer {
    /// Number of matching records.
    pub count: u64,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// A record and those around it.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub struct ContextAnswer {
    /// The record.
    #[serde(with = "record")]
    #[schema(value_type = Record)]
    pub record: model::Record,
    /// Earlier records, the oldest first.
    #[serde(with = "record")]
    #[schema(value_type = Vec<Record>)]
    pub before: Vec<model::Record>,
    /// Later records, the oldest first.
    #[serde(with = "record")]
    #[schema(value_type = Vec<Record>)]
    pub after: Vec<model::Record>,
    /// Whether there are more earlier records.
    pub more_before: bool,
    /// Whether there are more later records.
    pub more_after: bool,
    /// The source that they come from.
    pub same: String,
    /// The sources of the record, the narrowest first.
    pub sources: Vec<RecordSource>,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// Where a record comes from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RecordSource {
    /// `file`, `pod`, `instance`, `host` or `service`.
    pub same: String,
    /// Its name.
    pub value: String,
    /// The pod, host, namespace or service within which that name is meant.
    pub within: Vec<String>,
    /// The query for its records.
    pub query: String,
}
