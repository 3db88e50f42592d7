//! Reads the rows of a batch by type, whichever columns the batch has.

mod columns;
mod reader;

use std::borrow::Cow;

use arrow::array::{
    Array, ArrayRef, AsArray, FixedSizeBinaryArray, Int32Array, Int64Array, ListArray, MapArray,
    RecordBatch, StringArray, TimestampNanosecondArray, UInt8Array, UInt32Array, UInt64Array,
};
use arrow::datatypes::{
    Int32Type, Int64Type, TimestampNanosecondType, UInt8Type, UInt32Type, UInt64Type,
};

pub use self::columns::AttributeValues;
pub use self::columns::{AttributeColumn, DictionaryView};
pub use self::reader::RecordReader;
use super::column_specs::column;
use super::column_specs::is_text_attribute;
use super::ids::{SpanId, TraceId};
use super::record::{RecordId, SpanKind, StatusCode};
use super::schema::Signal;
use super::severity::Severity;
use super::time::UnixNanos;
use super::value::{ColumnValue, ValueKind};

/// The rows of a batch of either signal. Columns that were not read are treated as empty.
#[derive(Clone, Debug)]
pub struct RecordsView<'a> {
    /// The signal of the rows.
    pub signal: Signal,
    batch: &'a RecordBatch,
    record_id: Option<&'a UInt64Array>,
    time: Option<&'a TimestampNanosecondArray>,
    original_time: Option<&'a UInt64Array>,
    trace_id: Option<&'a FixedSizeBinaryArray>,
    span_id: Option<&'a FixedSizeBinaryArray>,
    request_id: Option<&'a StringArray>,
    request_id_key: Option<DictionaryView<'a>>,
    more_ids: Option<&'a ListArray>,
    service: Option<DictionaryView<'a>>,
    attributes: Option<GeneralColumn<'a>>,
    attribute_types: Option<DictionaryView<'a>>,
    attribute_columns: Vec<AttributeColumn<'a>>,
    text_columns: Vec<AttributeColumn<'a>>,
    resource: Option<DictionaryView<'a>>,
    scope: Option<DictionaryView<'a>>,
    flags: Option<&'a UInt32Array>,
    dropped_attributes_count: Option<&'a UInt32Array>,
    observed_timestamp: Option<&'a TimestampNanosecondArray>,
    observed_after: Option<&'a Int64Array>,
    severity_number: Option<&'a UInt8Array>,
    severity_text: Option<DictionaryView<'a>>,
    event_name: Option<DictionaryView<'a>>,
    body: Option<&'a StringArray>,
    body_type: Option<DictionaryView<'a>>,
    app_line: Option<&'a StringArray>,
    message_place: Option<&'a StringArray>,
    line_form: Option<DictionaryView<'a>>,
    duration: Option<&'a Int64Array>,
    parent_span_id: Option<&'a FixedSizeBinaryArray>,
    name: Option<DictionaryView<'a>>,
    kind: Option<&'a Int32Array>,
    status_code: Option<&'a Int32Array>,
    status_message: Option<&'a StringArray>,
    events: Option<&'a StringArray>,
    links: Option<&'a StringArray>,
    trace_state: Option<&'a StringArray>,
    dropped_events_count: Option<&'a UInt32Array>,
    dropped_links_count: Option<&'a UInt32Array>,
}

impl<'a> RecordsView<'a> {
    /// A view of `batch`, whose columns are those of `signal` or some of them.
    pub fn new(signal: Signal, batch: &'a RecordBatch) -> RecordsView<'a> {
        let column = |name: &str| batch.column_by_name(name).map(AsRef::as_ref);
        let text = |name: &str| column(name).map(|array: &dyn Array| array.as_string::<i32>());
        let dictionary = |name: &str| column(name).map(DictionaryView::new);
        let id = |name: &str| column(name).map(|array: &dyn Array| array.as_fixed_size_binary());
        let time = |name: &str| {
            column(name).map(|array: &dyn Array| array.as_primitive::<TimestampNanosecondType>())
        };
        let u32s =
            |name: &str| column(name).map(|array: &dyn Array| array.as_primitive::<UInt32Type>());
        let u64s =
            |name: &str| column(name).map(|array: &dyn Array| array.as_primitive::<UInt64Type>());
        let i32s =
            |name: &str| column(name).map(|array: &dyn Array| array.as_primitive::<Int32Type>());
        let attribute_columns = attribute_columns(batch);
        let texts = attribute_columns.iter().filter(|column| is_text_attribute(column.key));
        RecordsView {
            signal,
            batch,
            record_id: u64s(column::RECORD_ID),
            time: time(signal.time_column()),
            original_time: u64s(column::ORIGINAL_TIME),
            trace_id: id(column::TRACE_ID),
            span_id: id(column::SPAN_ID),
            request_id: text(column::REQUEST_ID),
            request_id_key: dictionary(column::REQUEST_ID_KEY),
            more_ids: column(column::MORE_IDS).map(|array| array.as_list()),
            service: dictionary(column::SERVICE_NAME),
            attributes: column(column::ATTRIBUTES).map(|array| GeneralColumn::of(array.as_map())),
            attribute_types: dictionary(column::ATTRIBUTE_TYPES),
            text_columns: texts.copied().collect(),
            attribute_columns,
            resource: dictionary(column::RESOURCE),
            scope: dictionary(column::SCOPE),
            flags: u32s(column::FLAGS),
            dropped_attributes_count: u32s(column::DROPPED_ATTRIBUTES_COUNT),
            observed_timestamp: time(column::OBSERVED_TIMESTAMP),
            observed_after: column(column::OBSERVED_AFTER)
                .map(|array| array.as_primitive::<Int64Type>()),
            severity_number: column(column::SEVERITY_NUMBER)
                .map(|array| array.as_primitive::<UInt8Type>()),
            severity_text: dictionary(column::SEVERITY_TEXT),
            event_name: dictionary(column::EVENT_NAME),
            body: text(column::BODY),
            body_type: dictionary(column::BODY_TYPE),
            app_line: text(column::APP_LINE),
            message_place: text(column::MESSAGE_PLACE),
            line_form: dictionary(column::LINE_FORM),
            duration: column(column::DURATION).map(|array| array.as_primitive::<Int64Type>()),
            parent_span_id: id(column::PARENT_SPAN_ID),
            name: dictionary(column::NAME),
            kind: i32s(column::KIND),
            status_code: i32s(column::STATUS_CODE),
            status_message: text(column::STATUS_MESSAGE),
            events: text(column::EVENTS),
            links: text(column::LINKS),
            trace_state: text(column::TRACE_STATE),
            dropped_events_count: u32s(column::DROPPED_EVENTS_COUNT),
            dropped_links_count: u32s(column::DROPPED_LINKS_COUNT),
        }
    }

    /// The number of rows.
    pub fn len(&self) -> usize {
        self.batch.num_rows()
    }

    /// Whether there is no row.
    pub fn is_empty(&self) -> bool {
        self.batch.num_rows() == 0
    }

    /// Whether the time of a row is the one that was sent, and not that of its arrival.
    pub fn has_own_time(&self, row: usize) -> bool {
        self.original_time.is_none_or(|times| times.is_null(row))
    }

    /// All its columns.
    pub fn batch(&self) -> &'a RecordBatch {
        self.batch
    }

    /// A column of the batch.
    pub fn array(&self, name: &str) -> Option<&'a ArrayRef> {
        self.batch.column_by_name(name)
    }

    /// The record's id.
    #[inline]
    pub fn record_id(&self, row: usize) -> RecordId {
        RecordId(self.record_id.map_or(0, |ids| ids.value(row)))
    }

    /// The raw value of the time column.
    #[inline]
    pub fn time_column(&self, row: usize) -> i64 {
        self.time.map_or(0, |times| times.value(row))
    }

    /// Nanoseconds from the time column of a log to when it was observed.
    pub fn observed_after(&self, row: usize) -> Option<i64> {
        let after =
            self.observed_after.and_then(|nanos| nanos.is_valid(row).then(|| nanos.value(row)));
        let observed = || {
            self.observed_timestamp.and_then(|times| times.is_valid(row).then(|| times.value(row)))
        };
        // Wrapping in both directions restores the value, also for extreme times.
        after.or_else(|| Some(observed()?.wrapping_sub(self.time_column(row))))
    }

    /// Event time of a log, start of a span.
    #[inline]
    pub fn time(&self, row: usize) -> UnixNanos {
        let column = self.time_column(row);
        if column == i64::MAX
            && let Some(exact) =
                self.original_time.and_then(|times| times.is_valid(row).then(|| times.value(row)))
        {
            return UnixNanos(exact);
        }
        UnixNanos::from_column(column)
    }

    /// The trace.
    #[inline]
    pub fn trace_id(&self, row: usize) -> Option<TraceId> {
        binary(self.trace_id, row).and_then(TraceId::from_bytes)
    }

    /// The span, or the span a log belongs to.
    #[inline]
    pub fn span_id(&self, row: usize) -> Option<SpanId> {
        binary(self.span_id, row).and_then(SpanId::from_bytes)
    }

    /// The parent span.
    #[inline]
    pub fn parent_span_id(&self, row: usize) -> Option<SpanId> {
        binary(self.parent_span_id, row).and_then(SpanId::from_bytes)
    }

    /// The first request id, as spelled.
    #[inline]
    pub fn request_id(&self, row: usize) -> Option<&'a str> {
        string(self.request_id, row)
    }

    /// All request ids and further ids, as spelled, the first one first.
    pub fn request_ids(&self, row: usize) -> impl Iterator<Item = &'a str> {
        let more = self.more_ids.filter(|lists| lists.is_valid(row)).map(|lists| {
            let offsets = lists.value_offsets();
            let values = lists.values().as_string::<i32>();
            (offsets[row] as usize..offsets[row + 1] as usize).map(move |n| values.value(n))
        });
        self.request_id(row).into_iter().chain(more.into_iter().flatten())
    }

    /// `service.name`.
    #[inline]
    pub fn service(&self, row: usize) -> &'a str {
        self.service.and_then(|services| services.get(row)).unwrap_or("")
    }

    /// The column of names of spans.
    pub fn names(&self) -> Option<DictionaryView<'a>> {
        self.name
    }

    /// The column of event names of logs.
    pub fn event_names(&self) -> Option<DictionaryView<'a>> {
        self.event_name
    }

    /// The column of levels as the sources wrote them.
    pub fn severity_texts(&self) -> Option<DictionaryView<'a>> {
        self.severity_text
    }

    /// The column of the forms of lines.
    pub(crate) fn line_forms(&self) -> Option<DictionaryView<'a>> {
        self.line_form
    }

    /// The column of services.
    pub fn services(&self) -> Option<DictionaryView<'a>> {
        self.service
    }

    /// The attributes of a row: first those with a separate column, then the others in order of
    /// arrival.
    pub fn attributes(&self, row: usize) -> impl Iterator<Item = (&'a str, ColumnValue<'a>)> {
        let own = self
            .attribute_columns
            .iter()
            .filter_map(move |column| Some((column.key, column.get(row)?)));
        own.chain(self.other_attributes(row))
    }

    /// The attributes that have a separate column.
    pub fn attribute_columns(&self) -> &[AttributeColumn<'a>] {
        &self.attribute_columns
    }

    /// Those of them whose text is searched like a body.
    pub(crate) fn text_columns(&self) -> &[AttributeColumn<'a>] {
        &self.text_columns
    }

    /// The keys of attributes that are stored only in the column of request ids.
    pub fn request_keys(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        self.request_id_key.into_iter().flat_map(|keys| keys.values().iter().flatten())
    }

    /// The column with the key of that attribute for each row.
    pub fn request_id_keys(&self) -> Option<DictionaryView<'a>> {
        self.request_id_key
    }

    /// The keys in the general column of attributes, with duplicates.
    pub fn general_keys(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        self.attributes.into_iter().flat_map(|map| map.keys.iter().flatten())
    }

    /// Whether a row may have an attribute with this key, other than its first request id.
    pub fn has_attribute(&self, key: &str) -> bool {
        let is_in = |map: GeneralColumn<'_>| {
            memchr::memmem::find(map.keys.value_data(), key.as_bytes()).is_some()
        };
        self.attribute_columns().iter().any(|column| column.key == key)
            || self.attributes.is_some_and(is_in)
    }

    /// The attribute of a row that is stored only in the column of request ids.
    fn request_attribute(&self, row: usize) -> Option<(&'a str, ColumnValue<'a>)> {
        let key = self.request_id_key.and_then(|keys| keys.get(row))?;
        Some((key, ColumnValue::Text(ValueKind::String, self.request_id(row)?)))
    }

    /// Whether any row may have an attribute without a separate column.
    pub(crate) fn may_have_other_attributes(&self) -> bool {
        self.attributes.is_some() || self.request_id_key.is_some()
    }

    /// The attributes of a row that have no separate column.
    pub fn other_attributes(
        &self,
        row: usize,
    ) -> impl Iterator<Item = (&'a str, ColumnValue<'a>)> + use<'a> {
        self.request_attribute(row).into_iter().chain(self.general_attributes(row))
    }

    /// The attributes of a row in the general column.
    #[inline]
    pub fn general_attributes(
        &self,
        row: usize,
    ) -> impl Iterator<Item = (&'a str, ColumnValue<'a>)> + use<'a> {
        let letters =
            self.attribute_types.and_then(|types| types.get(row)).unwrap_or("").as_bytes();
        let map = self.attributes;
        let entries =
            map.map_or(0..0, |map| map.offsets[row] as usize..map.offsets[row + 1] as usize);
        entries.enumerate().filter_map(move |(n, at)| {
            let GeneralColumn { keys, values, .. } = map?;
            let kind =
                letters.get(n).map_or(ValueKind::String, |letter| ValueKind::from_letter(*letter));
            Some((
                keys.value(at),
                ColumnValue::Text(kind, if values.is_valid(at) { values.value(at) } else { "" }),
            ))
        })
    }

    /// The resource as typed JSON.
    pub fn resource(&self) -> Option<DictionaryView<'a>> {
        self.resource
    }

    /// The scope as typed JSON.
    pub fn scope(&self) -> Option<DictionaryView<'a>> {
        self.scope
    }

    /// Severity of a log.
    #[inline]
    pub fn severity(&self, row: usize) -> Severity {
        Severity(self.severity_number.map_or(0, |numbers| numbers.value(row)))
    }

    /// The level as the source wrote it.
    pub fn severity_text(&self, row: usize) -> Option<&'a str> {
        self.severity_text.and_then(|texts| texts.get(row))
    }

    /// The event name of a log.
    #[inline]
    pub fn event_name(&self, row: usize) -> Option<&'a str> {
        self.event_name.and_then(|names| names.get(row))
    }

    /// The body's column text.
    #[inline]
    pub fn body(&self, row: usize) -> Option<&'a str> {
        string(self.body, row)
    }

    /// The [message](crate::message) of a log.
    #[inline]
    pub fn message(&self, row: usize) -> Option<Cow<'a, str>> {
        Some(crate::message::of(self.body(row)?, self.message_place(row)))
    }

    /// The message that ingest has found within the body; none if it is the whole body.
    #[inline]
    pub fn inner_message(&self, row: usize) -> Option<Cow<'a, str>> {
        crate::message::inner(self.body(row)?, self.message_place(row)?)
    }

    /// Whether a row may have an [inner message](Self::inner_message).
    pub(crate) fn has_inner_messages(&self) -> bool {
        self.message_place.is_some_and(|places| !places.value_data().is_empty())
    }

    /// The value of [`column::MESSAGE_PLACE`].
    #[inline]
    pub(crate) fn message_place(&self, row: usize) -> Option<&'a str> {
        string(self.message_place, row)
    }

    /// The value of [`column::APP_LINE`].
    #[inline]
    pub fn app_line(&self, row: usize) -> Option<&'a str> {
        string(self.app_line, row)
    }

    /// The value of [`column::LINE_FORM`].
    pub(crate) fn line_form(&self, row: usize) -> Option<&'a str> {
        self.line_form?.get(row)
    }

    /// The span's name.
    #[inline]
    pub fn name(&self, row: usize) -> Option<&'a str> {
        self.name.and_then(|names| names.get(row))
    }

    /// End minus start, in nanoseconds.
    #[inline]
    pub fn duration_ns(&self, row: usize) -> Option<i64> {
        self.duration.map(|durations| durations.value(row))
    }

    /// The role of the span.
    #[inline]
    pub fn kind(&self, row: usize) -> Option<SpanKind> {
        self.kind.map(|kinds| SpanKind(kinds.value(row)))
    }

    /// The status of the span.
    #[inline]
    pub fn status(&self, row: usize) -> Option<StatusCode> {
        self.status_code.map(|codes| StatusCode(codes.value(row)))
    }

    /// The text of the span's status.
    #[inline]
    pub fn status_message(&self, row: usize) -> Option<&'a str> {
        string(self.status_message, row)
    }

    /// The span's events as typed JSON.
    #[inline]
    pub fn events_json(&self, row: usize) -> Option<&'a str> {
        string(self.events, row)
    }

    /// Whether some span has events.
    pub(crate) fn has_events(&self) -> bool {
        self.events.is_some_and(|events| events.null_count() < events.len())
    }

    /// Whether some span has links.
    pub(crate) fn has_links(&self) -> bool {
        self.links.is_some_and(|links| links.null_count() < links.len())
    }

    /// The span's links as typed JSON.
    #[inline]
    pub fn links_json(&self, row: usize) -> Option<&'a str> {
        string(self.links, row)
    }

    /// The W3C trace state of a span.
    pub(crate) fn trace_state(&self, row: usize) -> Option<&'a str> {
        string(self.trace_state, row)
    }
}

/// The map of the attributes without a separate column.
#[derive(Clone, Copy, Debug)]
struct GeneralColumn<'a> {
    offsets: &'a [i32],
    keys: &'a StringArray,
    values: &'a StringArray,
}

impl GeneralColumn<'_> {
    fn of(map: &MapArray) -> GeneralColumn<'_> {
        let (keys, values) = (map.keys().as_string(), map.values().as_string());
        GeneralColumn { offsets: map.value_offsets(), keys, values }
    }
}

fn attribute_columns(batch: &RecordBatch) -> Vec<AttributeColumn<'_>> {
    let named = batch.schema_ref().fields().iter().zip(batch.columns());
    named.filter_map(|(field, array)| AttributeColumn::of(field.name(), array.as_ref())).collect()
}

#[inline]
fn binary(column: Option<&FixedSizeBinaryArray>, row: usize) -> Option<&[u8]> {
    column.filter(|ids| ids.is_valid(row)).map(|ids| ids.value(row))
}

#[inline]
fn string(column: Option<&StringArray>, row: usize) -> Option<&str> {
    column.filter(|texts| texts.is_valid(row)).map(|texts| texts.value(row))
}
