//! Answers about the fields of records and their values.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::completeness::Completeness;
use crate::remark::Notes;

/// The fields of matching records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FieldsAnswer {
    /// The fields, most frequent first.
    pub fields: Vec<FieldSummary>,
    /// Whether some attribute keys are missing because there are too many.
    pub more: bool,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// A field that some of the records have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Field)]
pub struct FieldSummary {
    /// The name of the field in queries.
    pub name: String,
    /// The most frequent type of its values: `string`, `int`, `double`, `bool`, `bytes`, `array`,
    /// `map`, `empty`, `level`, `duration`, `id`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Number of records with the field.
    pub count: u64,
    /// The part of a record that contains the field.
    pub place: FieldPlace,
    /// All types of its values, most frequent first.
    pub types: Vec<FieldType>,
}

/// The part of a record that contains a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = Place)]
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
    /// A newer server has sent one that this program does not know.
    #[serde(other, skip_serializing)]
    Unknown,
}

/// The number of records with values of one type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FieldType {
    /// The name of the type.
    #[serde(rename = "type")]
    pub kind: String,
    /// Number of records.
    pub count: u64,
}

/// The most frequent values of a field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FieldValuesAnswer {
    /// The values, most frequent first.
    pub values: Vec<FieldValue>,
    /// Number of records with other values.
    pub other: u64,
    /// Number of records without the field.
    pub without: u64,
    /// Whether these are certainly the most frequent values. If there are too many different
    /// values, a frequent one can be missing if it first occurs late.
    pub exact: bool,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The fields of matching records, and the most frequent values of some of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct FacetsAnswer {
    /// The fields, most frequent first.
    pub fields: Vec<FieldSummary>,
    /// Whether some attribute keys are missing because there are too many.
    pub more: bool,
    /// The values of the fields in `names`, and of those that `find` has found. A field without
    /// values is left out.
    pub facets: Vec<FacetValues>,
    /// Notes on the query and its result.
    #[serde(flatten)]
    pub notes: Notes,
    /// Which data was searched.
    pub completeness: Completeness,
}

/// The most frequent values of a field, among the records that match the other conditions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = Facet)]
pub struct FacetValues {
    /// The name of the field in queries.
    pub name: String,
    /// The values, most frequent first.
    pub values: Vec<FieldValue>,
    /// Number of records with other values. With `find`, only values with its text count.
    pub other: u64,
    /// Whether these are certainly the most frequent values.
    pub exact: bool,
}

/// A value of a field.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FieldValue {
    /// The value as text.
    pub value: String,
    /// Number of records with the value.
    pub count: u64,
}
