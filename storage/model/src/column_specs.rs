//! Lists the columns of records. The schemas of both signals and the lists of fields derive from
//! this table.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Fields, TimeUnit};

/// Names of the columns.
pub mod column {
    /// The record's id in order of acceptance; unique in a data folder.
    pub const RECORD_ID: &str = "record_id";
    /// Logs: event time, else observed time, else arrival.
    pub const TIMESTAMP: &str = "timestamp";
    /// Spans: start time.
    pub const START: &str = "start";
    /// Only in a shard, whose times are microseconds: the remaining nanoseconds, 0 to 999.
    pub const TIME_NANOS: &str = "time_nanos";
    /// The time as sent, if the time column cannot store it: 0, or after the year 2262.
    pub const ORIGINAL_TIME: &str = "original_time";
    /// 16 bytes.
    pub const TRACE_ID: &str = "trace_id";
    /// 8 bytes.
    pub const SPAN_ID: &str = "span_id";
    /// The first request id found, as spelled.
    pub const REQUEST_ID: &str = "request_id";
    /// Only in a shard: the attribute whose value is the request id. The value is stored only once.
    pub const REQUEST_ID_KEY: &str = "request_id_key";
    /// Further ids found on the record, as spelled.
    pub const MORE_IDS: &str = "more_ids";
    /// `service.name` of the resource.
    pub const SERVICE_NAME: &str = "service_name";
    /// Keys and values as text.
    pub const ATTRIBUTES: &str = "attributes";
    /// One letter per attribute for its type (null: all are strings).
    pub const ATTRIBUTE_TYPES: &str = "attribute_types";
    /// The resource as typed JSON.
    pub const RESOURCE: &str = "resource";
    /// The instrumentation scope as typed JSON.
    pub const SCOPE: &str = "scope";
    /// W3C trace flags and OTLP's bits 8 and 9.
    pub const FLAGS: &str = "flags";
    /// Attributes the sender dropped.
    pub const DROPPED_ATTRIBUTES_COUNT: &str = "dropped_attributes_count";
    /// Logs: when the record was observed.
    pub const OBSERVED_TIMESTAMP: &str = "observed_timestamp";
    /// Logs, only in a shard: nanoseconds from the time to when the record was observed. (A second
    /// timestamp would compress worse and take twice the space.)
    pub const OBSERVED_AFTER: &str = "observed_after";
    /// Logs: 0 to 24.
    pub const SEVERITY_NUMBER: &str = "severity_number";
    /// Logs: the level as the source wrote it.
    pub const SEVERITY_TEXT: &str = "severity_text";
    /// Logs: the event name.
    pub const EVENT_NAME: &str = "event_name";
    /// Logs: the message, or the body that a client of OTLP sent.
    pub const BODY: &str = "body";
    /// Logs: the letter of the body's type (null: string).
    pub const BODY_TYPE: &str = "body_type";
    /// Logs: what the application wrote, without any envelope. Null if that is the attribute
    /// `log.record.original`, or the body that a client of OTLP sent.
    pub const APP_LINE: &str = "app_line";
    /// Logs: the [form](crate::line_forms) of the line; null if it is not known.
    pub const LINE_FORM: &str = "line_form";
    /// Logs: the [place](crate::message) of the message.
    pub const MESSAGE_PLACE: &str = "message_place";
    /// Spans: end minus start, nanoseconds.
    pub const DURATION: &str = "duration";
    /// Spans: the end as sent, if start plus duration cannot store it.
    pub const ORIGINAL_END: &str = "original_end";
    /// Spans: 8 bytes.
    pub const PARENT_SPAN_ID: &str = "parent_span_id";
    /// Spans: the operation.
    pub const NAME: &str = "name";
    /// Spans: OTLP's number of the kind.
    pub const KIND: &str = "kind";
    /// Spans: 0 unset, 1 ok, 2 error.
    pub const STATUS_CODE: &str = "status_code";
    /// Spans: text of the status.
    pub const STATUS_MESSAGE: &str = "status_message";
    /// Spans: events as typed JSON.
    pub const EVENTS: &str = "events";
    /// Spans: links as typed JSON.
    pub const LINKS: &str = "links";
    /// Spans: W3C `tracestate`.
    pub const TRACE_STATE: &str = "trace_state";
    /// Spans: events the sender dropped.
    pub const DROPPED_EVENTS_COUNT: &str = "dropped_events_count";
    /// Spans: links the sender dropped.
    pub const DROPPED_LINKS_COUNT: &str = "dropped_links_count";
}

/// A column of records.
#[derive(Debug)]
pub(crate) struct ColumnSpec {
    pub(crate) name: &'static str,
    pub(crate) data_type: fn() -> DataType,
    pub(crate) is_nullable: bool,
    /// The field that it shows to queries; none for ids of records, times, and columns that contain
    /// attributes or complete another column.
    pub(crate) field: Option<RecordField>,
}

/// A field that is not an attribute: records of a signal have it in a column of its own, and
/// queries find it by a fixed name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordField {
    /// `service.name`.
    Service,
    /// Severity of a log.
    Severity,
    /// Event name of a log.
    EventName,
    /// The message of a log.
    Body,
    /// Duration of a span.
    Duration,
    /// Name of a span.
    Name,
    /// Role of a span.
    SpanKind,
    /// Status of a span.
    Status,
    /// Text of a span's status.
    StatusMessage,
    /// The trace id.
    TraceId,
    /// The span id.
    SpanId,
    /// The first request id.
    RequestId,
}

/// A column with a value in every row.
const fn filled(
    name: &'static str,
    data_type: fn() -> DataType,
    field: Option<RecordField>,
) -> ColumnSpec {
    ColumnSpec { name, data_type, is_nullable: false, field }
}

/// A column that may have no value in a row.
const fn nullable(
    name: &'static str,
    data_type: fn() -> DataType,
    field: Option<RecordField>,
) -> ColumnSpec {
    ColumnSpec { name, data_type, is_nullable: true, field }
}

/// The first columns of both signals, so that code that searches by time, id, service or attribute
/// is the same for logs and spans. The column of times is called `start` in spans.
pub(crate) const COMMON_COLUMNS: &[ColumnSpec] = &[
    filled(column::RECORD_ID, || DataType::UInt64, None),
    filled(column::TIMESTAMP, time_type, None),
    nullable(column::ORIGINAL_TIME, || DataType::UInt64, None),
    nullable(column::TRACE_ID, || DataType::FixedSizeBinary(16), Some(RecordField::TraceId)),
    nullable(column::SPAN_ID, || DataType::FixedSizeBinary(8), Some(RecordField::SpanId)),
    nullable(column::REQUEST_ID, || DataType::Utf8, Some(RecordField::RequestId)),
    nullable(column::MORE_IDS, texts_type, None),
    filled(column::SERVICE_NAME, dictionary_type, Some(RecordField::Service)),
    filled(column::ATTRIBUTES, attributes_type, None),
    nullable(column::ATTRIBUTE_TYPES, dictionary_type, None),
    nullable(column::RESOURCE, dictionary_type, None),
    nullable(column::SCOPE, dictionary_type, None),
    filled(column::FLAGS, || DataType::UInt32, None),
    filled(column::DROPPED_ATTRIBUTES_COUNT, || DataType::UInt32, None),
];

/// The other columns of logs.
pub(crate) const LOG_COLUMNS: &[ColumnSpec] = &[
    nullable(column::OBSERVED_TIMESTAMP, time_type, None),
    filled(column::SEVERITY_NUMBER, || DataType::UInt8, Some(RecordField::Severity)),
    nullable(column::SEVERITY_TEXT, dictionary_type, None),
    nullable(column::EVENT_NAME, dictionary_type, Some(RecordField::EventName)),
    nullable(column::BODY, || DataType::Utf8, Some(RecordField::Body)),
    nullable(column::BODY_TYPE, dictionary_type, None),
    nullable(column::APP_LINE, || DataType::Utf8, None),
    nullable(column::LINE_FORM, dictionary_type, None),
    nullable(column::MESSAGE_PLACE, || DataType::Utf8, None),
];

/// The other columns of spans.
pub(crate) const SPAN_COLUMNS: &[ColumnSpec] = &[
    filled(column::DURATION, || DataType::Int64, Some(RecordField::Duration)),
    nullable(column::ORIGINAL_END, || DataType::UInt64, None),
    nullable(column::PARENT_SPAN_ID, || DataType::FixedSizeBinary(8), None),
    filled(column::NAME, dictionary_type, Some(RecordField::Name)),
    filled(column::KIND, || DataType::Int32, Some(RecordField::SpanKind)),
    filled(column::STATUS_CODE, || DataType::Int32, Some(RecordField::Status)),
    nullable(column::STATUS_MESSAGE, || DataType::Utf8, Some(RecordField::StatusMessage)),
    nullable(column::EVENTS, || DataType::Utf8, None),
    nullable(column::LINKS, || DataType::Utf8, None),
    nullable(column::TRACE_STATE, || DataType::Utf8, None),
    filled(column::DROPPED_EVENTS_COUNT, || DataType::UInt32, None),
    filled(column::DROPPED_LINKS_COUNT, || DataType::UInt32, None),
];

/// The prefix of the column of a single attribute.
const ATTRIBUTE_PREFIX: &str = "attributes.";

/// The name of the separate column that a frequent attribute key has in a shard.
pub fn attribute_column(key: &str) -> String {
    format!("{ATTRIBUTE_PREFIX}{key}")
}

/// The attribute key of a separate column; none for other columns.
pub fn attribute_key(column: &str) -> Option<&str> {
    column.strip_prefix(ATTRIBUTE_PREFIX)
}

pub(crate) fn time_type() -> DataType {
    DataType::Timestamp(TimeUnit::Nanosecond, Some("UTC".into()))
}

/// The Arrow type of a column of repeated texts.
pub fn dictionary_type() -> DataType {
    DataType::Dictionary(Box::new(DataType::Int32), Box::new(DataType::Utf8))
}

/// The field names that Arrow's map builder must use, so that arrays match the schema.
pub(crate) const MAP_FIELD_NAMES: (&str, &str, &str) = ("key_value", "key", "value");

fn texts_type() -> DataType {
    DataType::List(Arc::new(Field::new("item", DataType::Utf8, true)))
}

fn attributes_type() -> DataType {
    let (entry, key, value) = MAP_FIELD_NAMES;
    let entries = Fields::from(vec![
        Field::new(key, DataType::Utf8, false),
        Field::new(value, DataType::Utf8, true),
    ]);
    DataType::Map(Arc::new(Field::new(entry, DataType::Struct(entries), false)), false)
}

/// The prefix of attributes that describe an exception.
pub(crate) const EXCEPTION_PREFIX: &str = "exception.";
/// The attribute with the original line of a log record whose body is only a part of it.
pub const ORIGINAL_KEY: &str = "log.record.original";
/// The attribute of a log whose lines go on with a log of an earlier request.
pub const CONTINUES_KEY: &str = "needle.continues";
/// The attribute of such a log with the message of the logs before it.
pub const EARLIER_TEXT_KEY: &str = "needle.earlier_text";
/// The attribute of such a log with the level of the first of them.
pub const EARLIER_LEVEL_KEY: &str = "needle.earlier_level";
/// The attribute of such a log with its whole stack trace so far, named as in ECS.
pub const STACK_TRACE_KEY: &str = "error.stack_trace";
/// The attribute with the message of an error whose body is something else.
pub const MESSAGE_KEY: &str = "needle.message";
/// The key of a resource that holds the name of the sender, if a line names another service.
pub const SENDER_KEY: &str = "sender.name";
/// What the key of an envelope ends with, if its line has that key with another value.
pub const ENVELOPE_SUFFIX: &str = "_envelope";

/// Whether the text of an attribute is searched like a body.
pub fn is_text_attribute(key: &str) -> bool {
    key.starts_with(EXCEPTION_PREFIX) || key == ORIGINAL_KEY
}
