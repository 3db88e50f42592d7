//! Builds record batches row by row, directly from a decoder, without intermediate structs.

use std::sync::Arc;

use arrow::array::{
    ArrayRef, FixedSizeBinaryBuilder, Int32Builder, Int64Builder, ListBuilder, RecordBatch,
    StringBuilder, TimestampNanosecondBuilder, UInt8Builder, UInt32Builder, UInt64Array,
    UInt64Builder,
};

use super::attributes_builder::AttributesBuilder;
use super::column_specs::{COMMON_COLUMNS, LOG_COLUMNS, SPAN_COLUMNS};
use super::dictionary_builder::DictionaryBuilder;
use super::ids::{SpanId, TraceId};
use super::schema::Signal;
use super::severity::Severity;
use super::time::UnixNanos;
use super::value::ValueKind;

/// The service name of a resource without `service.name` (OpenTelemetry semantic conventions,
/// "service").
const UNKNOWN_SERVICE: &str = "unknown_service";

/// The ids found on one record.
#[derive(Clone, Copy, Default, Debug)]
pub struct RowIds<'a> {
    /// The trace the record belongs to.
    pub trace_id: Option<TraceId>,
    /// The span itself, or the span a log belongs to.
    pub span_id: Option<SpanId>,
    /// The first request id, as spelled.
    pub request_id: Option<&'a str>,
    /// Further request or trace ids, as spelled.
    pub more_ids: &'a [String],
}

/// One log record without attributes, resource and scope, which are passed to the builder
/// separately.
#[derive(Clone, Copy, Default, Debug)]
pub struct LogRow<'a> {
    /// Event time, else observed time, else arrival.
    pub timestamp: UnixNanos,
    /// The time as sent if `timestamp` differs from it (0 if it came from another field).
    pub original_time: Option<u64>,
    /// When the record was observed, if the client sent it.
    pub observed_timestamp: Option<UnixNanos>,
    /// Ids.
    pub ids: RowIds<'a>,
    /// 0 to 24.
    pub severity: Severity,
    /// The level as the source wrote it; empty when absent.
    pub severity_text: &'a str,
    /// The event's name; empty when absent.
    pub event_name: &'a str,
    /// The body as [column text](crate::Value::write_text) with its kind; `None` when absent.
    pub body: Option<(ValueKind, &'a str)>,
    /// The value of [`column::APP_LINE`].
    pub app_line: Option<&'a str>,
    /// The value of [`column::MESSAGE_PLACE`].
    pub message_place: Option<&'a str>,
    /// OTLP flags.
    pub flags: u32,
    /// Attributes the sender dropped.
    pub dropped_attributes_count: u32,
}

/// One span, without attributes, resource and scope.
#[derive(Clone, Copy, Default, Debug)]
pub struct SpanRow<'a> {
    /// Start time as sent.
    pub start: UnixNanos,
    /// End time as sent, even if it is before `start`.
    pub end: UnixNanos,
    /// Ids.
    pub ids: RowIds<'a>,
    /// The parent, none for a root.
    pub parent_span_id: Option<SpanId>,
    /// The operation.
    pub name: &'a str,
    /// OTLP's number of the kind, unknown ones kept.
    pub kind: i32,
    /// OTLP's number of the status.
    pub status_code: i32,
    /// Text of the status; empty when absent.
    pub status_message: &'a str,
    /// Typed JSON: `[{"time":<ns>,"name":..,"attributes":{..},"dropped_attributes_count":n}]`;
    /// empty when there are none.
    pub events: &'a str,
    /// Typed JSON:
    /// `[{"trace_id":"<hex>","span_id":"<hex>","trace_state":..,"attributes":{..},"flags":n,..}]`;
    /// empty when there are none.
    pub links: &'a str,
    /// W3C `tracestate`; empty when absent.
    pub trace_state: &'a str,
    /// OTLP flags.
    pub flags: u32,
    /// Attributes the sender dropped.
    pub dropped_attributes_count: u32,
    /// Events the sender dropped.
    pub dropped_events_count: u32,
    /// Links the sender dropped.
    pub dropped_links_count: u32,
}

/// Builds a batch of log records.
pub struct LogsBuilder {
    common: CommonBuilder,
    observed_timestamp: TimestampNanosecondBuilder,
    severity_number: UInt8Builder,
    severity_text: DictionaryBuilder,
    event_name: DictionaryBuilder,
    body: StringBuilder,
    body_type: DictionaryBuilder,
    app_line: StringBuilder,
    message_place: StringBuilder,
}

/// Builds a batch of spans.
pub struct SpansBuilder {
    common: CommonBuilder,
    duration: Int64Builder,
    original_end: UInt64Builder,
    parent_span_id: FixedSizeBinaryBuilder,
    name: DictionaryBuilder,
    kind: Int32Builder,
    status_code: Int32Builder,
    status_message: StringBuilder,
    events: StringBuilder,
    links: StringBuilder,
    trace_state: StringBuilder,
    dropped_events_count: UInt32Builder,
    dropped_links_count: UInt32Builder,
}

macro_rules! row_context {
    () => {
        /// The resource of the rows that follow, as a map in
        /// [typed JSON](crate::Value::write_json), and its `service.name`.
        pub fn set_resource(&mut self, json: Option<&str>, service_name: Option<&str>) {
            self.common.set_resource(json, service_name);
        }

        /// The service of the rows that follow, if it does not come from the resource.
        pub fn set_service(&mut self, service_name: Option<&str>) {
            self.common.set_service(service_name);
        }

        /// The service of the rows that follow.
        pub fn service(&self) -> &str {
            self.common.service.current.as_deref().unwrap_or(UNKNOWN_SERVICE)
        }

        /// The resource of the rows that follow, as typed JSON.
        pub fn resource(&self) -> Option<&str> {
            self.common.resource.current.as_deref()
        }

        /// The scope of the rows that follow, as typed JSON:
        /// `{"name":..,"version":..,"attributes":{..},"schema_url":..}`.
        pub fn set_scope(&mut self, json: Option<&str>) {
            self.common.set_scope(json);
        }

        /// The attributes of the row that will be appended next.
        pub fn attributes(&mut self) -> &mut AttributesBuilder {
            &mut self.common.attributes
        }

        /// The same attributes, for reading.
        pub fn staged_attributes(&self) -> &AttributesBuilder {
            &self.common.attributes
        }

        /// Rows appended so far.
        pub fn len(&self) -> usize {
            self.common.rows
        }

        /// Whether no row was appended.
        pub fn is_empty(&self) -> bool {
            self.common.rows == 0
        }
    };
}

impl LogsBuilder {
    /// A builder with capacity for `rows` records.
    pub fn with_capacity(rows: usize) -> LogsBuilder {
        LogsBuilder {
            common: CommonBuilder::with_capacity(rows),
            observed_timestamp: TimestampNanosecondBuilder::with_capacity(rows)
                .with_timezone("UTC"),
            severity_number: UInt8Builder::with_capacity(rows),
            severity_text: DictionaryBuilder::default(),
            event_name: DictionaryBuilder::default(),
            body: StringBuilder::with_capacity(rows, 0),
            body_type: DictionaryBuilder::default(),
            app_line: StringBuilder::with_capacity(rows, 0),
            message_place: StringBuilder::with_capacity(rows, 0),
        }
    }

    /// The same, with capacity for this many bytes of messages. Without it, growing the buffer of
    /// large messages would copy them.
    pub fn with_message_capacity(rows: usize, bytes: usize) -> LogsBuilder {
        LogsBuilder {
            body: StringBuilder::with_capacity(rows, bytes),
            ..LogsBuilder::with_capacity(rows)
        }
    }

    /// The same, with capacity for this many bytes of the lines of applications.
    pub fn with_line_capacity(rows: usize, bytes: usize) -> LogsBuilder {
        LogsBuilder {
            app_line: StringBuilder::with_capacity(rows, bytes),
            ..LogsBuilder::with_capacity(rows)
        }
    }

    row_context!();

    /// Appends a record with the attributes pushed since the last one.
    pub fn append(&mut self, row: &LogRow<'_>) {
        self.common.append(
            row.timestamp,
            row.original_time,
            &row.ids,
            row.flags,
            row.dropped_attributes_count,
        );
        self.observed_timestamp
            .append_option(row.observed_timestamp.map(UnixNanos::saturating_i64));
        self.severity_number.append_value(row.severity.0);
        self.severity_text.append_option(non_empty(row.severity_text));
        self.event_name.append_option(non_empty(row.event_name));
        self.body.append_option(row.body.map(|(_, text)| text));
        self.body_type.append_option(
            row.body
                .map(|(kind, _)| kind)
                .filter(|kind| *kind != ValueKind::String)
                .map(letter_text),
        );
        self.app_line.append_option(row.app_line);
        self.message_place.append_option(row.message_place);
    }

    /// The batch. The store gives its records their ids and the forms of their lines.
    pub fn finish(mut self) -> RecordBatch {
        let own: [ArrayRef; LOG_COLUMNS.len()] = [
            Arc::new(self.observed_timestamp.finish()),
            Arc::new(self.severity_number.finish()),
            self.severity_text.finish(),
            self.event_name.finish(),
            Arc::new(self.body.finish()),
            self.body_type.finish(),
            Arc::new(self.app_line.finish()),
            DictionaryBuilder::nulls(self.common.rows),
            Arc::new(self.message_place.finish()),
        ];
        let columns = self.common.finish().into_iter().chain(own).collect();
        RecordBatch::try_new(Signal::Logs.schema(), columns)
            .expect("the builders follow the schema")
    }
}

impl SpansBuilder {
    /// A builder with capacity for `rows` spans.
    pub fn with_capacity(rows: usize) -> SpansBuilder {
        SpansBuilder {
            common: CommonBuilder::with_capacity(rows),
            duration: Int64Builder::with_capacity(rows),
            original_end: UInt64Builder::with_capacity(rows),
            parent_span_id: FixedSizeBinaryBuilder::with_capacity(rows, 8),
            name: DictionaryBuilder::default(),
            kind: Int32Builder::with_capacity(rows),
            status_code: Int32Builder::with_capacity(rows),
            status_message: StringBuilder::with_capacity(rows, 0),
            events: StringBuilder::with_capacity(rows, 0),
            links: StringBuilder::with_capacity(rows, 0),
            trace_state: StringBuilder::with_capacity(rows, 0),
            dropped_events_count: UInt32Builder::with_capacity(rows),
            dropped_links_count: UInt32Builder::with_capacity(rows),
        }
    }

    row_context!();

    /// Appends a span with the attributes pushed since the last one.
    pub fn append(&mut self, row: &SpanRow<'_>) {
        self.common.append(row.start, None, &row.ids, row.flags, row.dropped_attributes_count);
        self.duration.append_value(row.end.since(row.start));
        let exact = row.start.saturating_add_signed(row.end.since(row.start)) == row.end;
        self.original_end.append_option((!exact).then_some(row.end.0));
        append_id(&mut self.parent_span_id, row.parent_span_id.map(|id| id.0).as_ref());
        self.name.append_option(Some(row.name));
        self.kind.append_value(row.kind);
        self.status_code.append_value(row.status_code);
        self.status_message.append_option(non_empty(row.status_message));
        self.events.append_option(non_empty(row.events));
        self.links.append_option(non_empty(row.links));
        self.trace_state.append_option(non_empty(row.trace_state));
        self.dropped_events_count.append_value(row.dropped_events_count);
        self.dropped_links_count.append_value(row.dropped_links_count);
    }

    /// The batch; its record ids are zero until the records are committed.
    pub fn finish(mut self) -> RecordBatch {
        let own: [ArrayRef; SPAN_COLUMNS.len()] = [
            Arc::new(self.duration.finish()),
            Arc::new(self.original_end.finish()),
            Arc::new(self.parent_span_id.finish()),
            self.name.finish(),
            Arc::new(self.kind.finish()),
            Arc::new(self.status_code.finish()),
            Arc::new(self.status_message.finish()),
            Arc::new(self.events.finish()),
            Arc::new(self.links.finish()),
            Arc::new(self.trace_state.finish()),
            Arc::new(self.dropped_events_count.finish()),
            Arc::new(self.dropped_links_count.finish()),
        ];
        let columns = self.common.finish().into_iter().chain(own).collect();
        RecordBatch::try_new(Signal::Spans.schema(), columns)
            .expect("the builders follow the schema")
    }
}

/// The columns both signals share.
struct CommonBuilder {
    rows: usize,
    time: TimestampNanosecondBuilder,
    original_time: UInt64Builder,
    trace_id: FixedSizeBinaryBuilder,
    span_id: FixedSizeBinaryBuilder,
    request_id: StringBuilder,
    more_ids: ListBuilder<StringBuilder>,
    service: DictionaryColumn,
    attributes: AttributesBuilder,
    resource: DictionaryColumn,
    scope: DictionaryColumn,
    flags: UInt32Builder,
    dropped_attributes_count: UInt32Builder,
}

impl CommonBuilder {
    fn with_capacity(rows: usize) -> CommonBuilder {
        let mut common = CommonBuilder {
            rows: 0,
            time: TimestampNanosecondBuilder::with_capacity(rows).with_timezone("UTC"),
            original_time: UInt64Builder::with_capacity(rows),
            trace_id: FixedSizeBinaryBuilder::with_capacity(rows, 16),
            span_id: FixedSizeBinaryBuilder::with_capacity(rows, 8),
            request_id: StringBuilder::with_capacity(rows, 0),
            more_ids: ListBuilder::with_capacity(StringBuilder::with_capacity(0, 0), rows),
            service: DictionaryColumn::default(),
            attributes: AttributesBuilder::with_capacity(rows),
            resource: DictionaryColumn::default(),
            scope: DictionaryColumn::default(),
            flags: UInt32Builder::with_capacity(rows),
            dropped_attributes_count: UInt32Builder::with_capacity(rows),
        };
        common.set_service(None);
        common
    }

    fn set_resource(&mut self, json: Option<&str>, service_name: Option<&str>) {
        self.resource.set(json);
        self.set_service(service_name);
    }

    fn set_service(&mut self, service_name: Option<&str>) {
        self.service
            .set(Some(service_name.filter(|name| !name.is_empty()).unwrap_or(UNKNOWN_SERVICE)));
    }

    fn set_scope(&mut self, json: Option<&str>) {
        self.scope.set(json);
    }

    fn append(
        &mut self,
        time: UnixNanos,
        original_time: Option<u64>,
        ids: &RowIds<'_>,
        flags: u32,
        dropped_attributes_count: u32,
    ) {
        self.rows += 1;
        self.time.append_value(time.saturating_i64());
        let beyond_column = (i64::try_from(time.0).is_err()).then_some(time.0);
        self.original_time.append_option(original_time.or(beyond_column));
        append_id(&mut self.trace_id, ids.trace_id.map(|id| id.0).as_ref());
        append_id(&mut self.span_id, ids.span_id.map(|id| id.0).as_ref());
        self.request_id.append_option(ids.request_id);
        for id in ids.more_ids {
            self.more_ids.values().append_value(id);
        }
        self.more_ids.append(!ids.more_ids.is_empty());
        self.service.append();
        self.attributes.finish_row();
        self.resource.append();
        self.scope.append();
        self.flags.append_value(flags);
        self.dropped_attributes_count.append_value(dropped_attributes_count);
    }

    fn finish(&mut self) -> [ArrayRef; COMMON_COLUMNS.len()] {
        let (attributes, attribute_types) = self.attributes.finish();
        [
            Arc::new(UInt64Array::from(vec![0; self.rows])),
            Arc::new(self.time.finish()),
            Arc::new(self.original_time.finish()),
            Arc::new(self.trace_id.finish()),
            Arc::new(self.span_id.finish()),
            Arc::new(self.request_id.finish()),
            Arc::new(self.more_ids.finish()),
            self.service.finish(),
            attributes,
            attribute_types,
            self.resource.finish(),
            self.scope.finish(),
            Arc::new(self.flags.finish()),
            Arc::new(self.dropped_attributes_count.finish()),
        ]
    }
}

/// A dictionary column whose value rarely changes: the text is hashed once per change, not per row.
#[derive(Default)]
struct DictionaryColumn {
    builder: DictionaryBuilder,
    current: Option<String>,
    /// The code of `current`, once a row has it.
    code: Option<i32>,
}

impl DictionaryColumn {
    fn set(&mut self, text: Option<&str>) {
        if self.current.as_deref() != text {
            self.current = text.map(str::to_owned);
            self.code = None;
        }
    }

    fn append(&mut self) {
        self.code = self.code.or_else(|| Some(self.builder.code_of(self.current.as_deref()?)));
        self.builder.append_code(self.code);
    }

    fn finish(&mut self) -> ArrayRef {
        self.code = None;
        self.builder.finish()
    }
}

fn append_id<const N: usize>(builder: &mut FixedSizeBinaryBuilder, id: Option<&[u8; N]>) {
    match id {
        Some(bytes) => builder.append_value(bytes).expect("ids have the width of their column"),
        None => builder.append_null(),
    }
}

fn non_empty(text: &str) -> Option<&str> {
    Some(text).filter(|text| !text.is_empty())
}

fn letter_text(kind: ValueKind) -> &'static str {
    match kind {
        ValueKind::Empty => "e",
        ValueKind::String => "s",
        ValueKind::Int => "i",
        ValueKind::Double => "d",
        ValueKind::Bool => "b",
        ValueKind::Bytes => "x",
        ValueKind::Array => "a",
        ValueKind::Map => "m",
    }
}
