//! Defines the columns that a table scan can read.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field as ArrowField};
use serde::{Deserialize, Serialize};

use super::{Facet, Field, Predicate, RequiredColumns};
use crate::{column, time_type};

/// A column for rows of either signal. It is null for records without a value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TableColumn {
    /// A field of the record itself.
    Record(RecordColumn),
    /// The value of a facet, as text.
    Text(Facet),
    /// The first of these fields that has a value, if it is of this type.
    Value(Vec<Field>, ValueType),
    /// The first of these fields that has a value, as a [`Scalar`](crate::Scalar).
    Scalar(Vec<Field>),
    /// The first of these fields that has a value, as an id in its own spelling.
    Id(Vec<Field>),
    /// The same as a text that all spellings of the id share.
    Identity(Vec<Field>),
    /// Whether the record matches.
    Matches(ColumnPredicate),
}

/// The predicate of a column. Two are equal if one is a clone of the other.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ColumnPredicate(pub Arc<Predicate>);

impl PartialEq for ColumnPredicate {
    fn eq(&self, other: &ColumnPredicate) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for ColumnPredicate {}

/// Types of values that are not text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ValueType {
    /// Integers.
    Int,
    /// Any numbers, also those that are written as text.
    Double,
    /// Booleans.
    Bool,
}

/// Fields of the record itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordColumn {
    /// The record id.
    RecordId,
    /// Event time of a log, start of a span; times after 2262-04-11 are that day.
    Time,
    /// 32 hex digits.
    TraceId,
    /// 16 hex digits.
    SpanId,
    /// 16 hex digits.
    ParentSpanId,
    /// The first request id, as spelled.
    RequestId,
    /// All of them, and further ids.
    RequestIds,
    /// Of a log: the level as the source wrote it, otherwise the short name of the number.
    Severity,
    /// Of a log: 1 to 24.
    SeverityNumber,
    /// Of a log: the message; if it is not text, its text form.
    Body,
    /// Of a log: when it was observed.
    ObservedTime,
    /// Of a span, in nanoseconds.
    Duration,
    /// Of a span: text of the status.
    StatusMessage,
    /// All attributes by key, as typed JSON.
    Attributes,
    /// The resource as typed JSON.
    Resource,
    /// The instrumentation scope as typed JSON.
    Scope,
    /// Of a span: events as typed JSON.
    Events,
    /// Of a span: links as typed JSON.
    Links,
    /// Of a span: W3C `tracestate`.
    TraceState,
    /// OTLP flags.
    Flags,
    /// Attributes the sender dropped.
    DroppedAttributesCount,
    /// Of a span: events the sender dropped.
    DroppedEventsCount,
    /// Of a span: links the sender dropped.
    DroppedLinksCount,
}

impl TableColumn {
    /// Its Arrow type.
    pub fn data_type(&self) -> DataType {
        match self {
            TableColumn::Record(record) => record.data_type(),
            TableColumn::Text(_) | TableColumn::Id(_) | TableColumn::Identity(_) => {
                DataType::Utf8View
            }
            TableColumn::Value(_, ValueType::Int) => DataType::Int64,
            TableColumn::Value(_, ValueType::Double) => DataType::Float64,
            TableColumn::Value(_, ValueType::Bool) | TableColumn::Matches(_) => DataType::Boolean,
            TableColumn::Scalar(_) => DataType::BinaryView,
        }
    }

    /// Whether the time of each row is needed.
    pub fn shows_time(&self) -> bool {
        match self {
            TableColumn::Record(record) => {
                matches!(record, RecordColumn::Time | RecordColumn::ObservedTime)
            }
            TableColumn::Text(Facet::First(fields))
            | TableColumn::Value(fields, _)
            | TableColumn::Scalar(fields) => fields.iter().any(Field::is_time),
            TableColumn::Matches(predicate) => {
                RequiredColumns::of(&predicate.0).contain(column::TIMESTAMP)
            }
            TableColumn::Text(Facet::Signal) | TableColumn::Id(_) | TableColumn::Identity(_) => {
                false
            }
        }
    }

    /// Adds the columns that this one is computed from.
    pub fn add_to(&self, columns: RequiredColumns) -> RequiredColumns {
        match self {
            TableColumn::Record(RecordColumn::Attributes) => {
                columns.with(&[column::ATTRIBUTES, column::ATTRIBUTE_TYPES]).with_every_attribute()
            }
            TableColumn::Record(record) => columns.with(record.made_of()),
            TableColumn::Text(facet) => columns.with_facet(facet),
            TableColumn::Value(fields, _)
            | TableColumn::Scalar(fields)
            | TableColumn::Id(fields)
            | TableColumn::Identity(fields) => columns.with_facet(&Facet::First(fields.clone())),
            TableColumn::Matches(predicate) => columns.with_predicate(&predicate.0),
        }
    }
}

impl RecordColumn {
    /// Its Arrow type.
    pub fn data_type(self) -> DataType {
        match self {
            RecordColumn::RecordId => DataType::UInt64,
            RecordColumn::Time | RecordColumn::ObservedTime => time_type(),
            RecordColumn::RequestIds => {
                DataType::List(Arc::new(ArrowField::new("item", DataType::Utf8View, true)))
            }
            RecordColumn::SeverityNumber => DataType::UInt8,
            RecordColumn::Duration => DataType::Int64,
            RecordColumn::Flags
            | RecordColumn::DroppedAttributesCount
            | RecordColumn::DroppedEventsCount
            | RecordColumn::DroppedLinksCount => DataType::UInt32,
            RecordColumn::TraceId
            | RecordColumn::SpanId
            | RecordColumn::ParentSpanId
            | RecordColumn::RequestId
            | RecordColumn::Severity
            | RecordColumn::Body
            | RecordColumn::StatusMessage
            | RecordColumn::Attributes
            | RecordColumn::Resource
            | RecordColumn::Scope
            | RecordColumn::Events
            | RecordColumn::Links
            | RecordColumn::TraceState => DataType::Utf8View,
        }
    }

    /// The columns of a batch that it is computed from.
    fn made_of(self) -> &'static [&'static str] {
        match self {
            RecordColumn::RecordId => &[column::RECORD_ID],
            RecordColumn::Time => &[column::TIMESTAMP, column::START],
            RecordColumn::TraceId => &[column::TRACE_ID],
            RecordColumn::SpanId => &[column::SPAN_ID],
            RecordColumn::ParentSpanId => &[column::PARENT_SPAN_ID],
            RecordColumn::RequestId => &[column::REQUEST_ID],
            RecordColumn::RequestIds => &[column::REQUEST_ID, column::MORE_IDS],
            RecordColumn::Severity => &[column::SEVERITY_NUMBER, column::SEVERITY_TEXT],
            RecordColumn::SeverityNumber => &[column::SEVERITY_NUMBER],
            RecordColumn::Body => &[column::BODY],
            RecordColumn::ObservedTime => {
                &[column::TIMESTAMP, column::OBSERVED_TIMESTAMP, column::OBSERVED_AFTER]
            }
            RecordColumn::Duration => &[column::DURATION],
            RecordColumn::StatusMessage => &[column::STATUS_MESSAGE],
            RecordColumn::Attributes => &[column::ATTRIBUTES, column::ATTRIBUTE_TYPES],
            RecordColumn::Resource => &[column::RESOURCE],
            RecordColumn::Scope => &[column::SCOPE],
            RecordColumn::Events => &[column::EVENTS],
            RecordColumn::Links => &[column::LINKS],
            RecordColumn::TraceState => &[column::TRACE_STATE],
            RecordColumn::Flags => &[column::FLAGS],
            RecordColumn::DroppedAttributesCount => &[column::DROPPED_ATTRIBUTES_COUNT],
            RecordColumn::DroppedEventsCount => &[column::DROPPED_EVENTS_COUNT],
            RecordColumn::DroppedLinksCount => &[column::DROPPED_LINKS_COUNT],
        }
    }
}
