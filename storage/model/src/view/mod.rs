//! Reads the rows of a batch by type, whichever columns the batch has.

mod columns;
mod reader;
mod typed_columns;

use std::borrow::Cow;

use arrow::array::{Array, ArrayRef, AsArray, FixedSizeBinaryArray, RecordBatch, StringArray};

pub use self::columns::AttributeValues;
pub use self::columns::{AttributeColumn, DictionaryView};
pub use self::reader::RecordReader;
use self::typed_columns::{GeneralColumn, ViewColumns};
use super::column;
use super::ids::{SpanId, TraceId};
use super::predicate::attribute_of;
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
    columns: ViewColumns<'a>,
}

impl<'a> RecordsView<'a> {
    /// A view of `batch`, whose columns are those of `signal` or some of them.
    pub fn new(signal: Signal, batch: &'a RecordBatch) -> RecordsView<'a> {
        let mut columns = ViewColumns::default();
        for (field, array) in batch.schema_ref().fields().iter().zip(batch.columns()) {
            columns.add(signal, field.name(), array.as_ref());
        }
        RecordsView { signal, batch, columns }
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
        self.columns.original_time.is_none_or(|times| times.is_null(row))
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
        RecordId(self.columns.record_id.map_or(0, |ids| ids.value(row)))
    }

    /// The raw value of the time column.
    #[inline]
    pub fn time_column(&self, row: usize) -> i64 {
        self.columns.time.map_or(0, |times| times.value(row))
    }

    /// Nanoseconds from the time column of a log to when it was observed.
    pub fn observed_after(&self, row: usize) -> Option<i64> {
        let after = self
            .columns
            .observed_after
            .and_then(|nanos| nanos.is_valid(row).then(|| nanos.value(row)));
        let observed = || {
            self.columns
                .observed_timestamp
                .and_then(|times| times.is_valid(row).then(|| times.value(row)))
        };
        // Wrapping in both directions restores the value, also for extreme times.
        after.or_else(|| Some(observed()?.wrapping_sub(self.time_column(row))))
    }

    /// Event time of a log, start of a span.
    #[inline]
    pub fn time(&self, row: usize) -> UnixNanos {
        let column = self.time_column(row);
        if column == i64::MAX
            && let Some(exact) = self
                .columns
                .original_time
                .and_then(|times| times.is_valid(row).then(|| times.value(row)))
        {
            return UnixNanos(exact);
        }
        UnixNanos::from_column(column)
    }

    /// The trace.
    #[inline]
    pub fn trace_id(&self, row: usize) -> Option<TraceId> {
        binary(self.columns.trace_id, row).and_then(TraceId::from_bytes)
    }

    /// The span, or the span a log belongs to.
    #[inline]
    pub fn span_id(&self, row: usize) -> Option<SpanId> {
        binary(self.columns.span_id, row).and_then(SpanId::from_bytes)
    }

    /// The parent span.
    #[inline]
    pub fn parent_span_id(&self, row: usize) -> Option<SpanId> {
        binary(self.columns.parent_span_id, row).and_then(SpanId::from_bytes)
    }

    /// The first request id, as spelled.
    #[inline]
    pub fn request_id(&self, row: usize) -> Option<&'a str> {
        string(self.columns.request_id, row)
    }

    /// All request ids and further ids, as spelled, the first one first.
    pub fn request_ids(&self, row: usize) -> impl Iterator<Item = &'a str> {
        let more = self.columns.more_ids.filter(|lists| lists.is_valid(row)).map(|lists| {
            let offsets = lists.value_offsets();
            let values = lists.values().as_string::<i32>();
            (offsets[row] as usize..offsets[row + 1] as usize).map(move |n| values.value(n))
        });
        self.request_id(row).into_iter().chain(more.into_iter().flatten())
    }

    /// `service.name`.
    #[inline]
    pub fn service(&self, row: usize) -> &'a str {
        self.columns.service.and_then(|services| services.get(row)).unwrap_or("")
    }

    /// The column of names of spans.
    pub fn names(&self) -> Option<DictionaryView<'a>> {
        self.columns.name
    }

    /// The column of event names of logs.
    pub fn event_names(&self) -> Option<DictionaryView<'a>> {
        self.columns.event_name
    }

    /// The column of levels as the sources wrote them.
    pub fn severity_texts(&self) -> Option<DictionaryView<'a>> {
        self.columns.severity_text
    }

    /// The column of the forms of lines.
    pub(crate) fn line_forms(&self) -> Option<DictionaryView<'a>> {
        self.columns.line_form
    }

    /// The column of services.
    pub fn services(&self) -> Option<DictionaryView<'a>> {
        self.columns.service
    }

    /// The attributes of a row: first those with a separate column, then the others in order of
    /// arrival.
    pub fn attributes(&self, row: usize) -> impl Iterator<Item = (&'a str, ColumnValue<'a>)> {
        let own = self
            .columns
            .attribute_columns
            .iter()
            .filter_map(move |column| Some((column.key, column.get(row)?)));
        own.chain(self.other_attributes(row))
    }

    /// The attributes that have a separate column.
    pub fn attribute_columns(&self) -> &[AttributeColumn<'a>] {
        &self.columns.attribute_columns
    }

    /// Those of them whose text is searched like a body.
    pub(crate) fn text_columns(&self) -> &[AttributeColumn<'a>] {
        &self.columns.text_columns
    }

    /// The keys of attributes that are stored only in the column of request ids.
    pub fn request_keys(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        self.columns.request_id_key.into_iter().flat_map(|keys| keys.values().iter().flatten())
    }

    /// The column with the key of that attribute for each row.
    pub fn request_id_keys(&self) -> Option<DictionaryView<'a>> {
        self.columns.request_id_key
    }

    /// The keys in the general column of attributes, with duplicates.
    pub fn general_keys(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        self.columns.attributes.into_iter().flat_map(|map| map.keys.iter().flatten())
    }

    /// Whether a row may have an attribute with this key, other than its first request id.
    pub fn has_attribute(&self, key: &str) -> bool {
        let is_in = |map: GeneralColumn<'_>| {
            memchr::memmem::find(map.keys.value_data(), key.as_bytes()).is_some()
        };
        self.attribute_columns().iter().any(|column| column.key == key)
            || self.columns.attributes.is_some_and(is_in)
    }

    /// The attribute of a row that is stored only in the column of request ids.
    fn request_attribute(&self, row: usize) -> Option<(&'a str, ColumnValue<'a>)> {
        let key = self.columns.request_id_key.and_then(|keys| keys.get(row))?;
        Some((key, ColumnValue::Text(ValueKind::String, self.request_id(row)?)))
    }

    /// Whether any row may have an attribute without a separate column.
    pub(crate) fn may_have_other_attributes(&self) -> bool {
        self.columns.attributes.is_some() || self.columns.request_id_key.is_some()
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
            self.columns.attribute_types.and_then(|types| types.get(row)).unwrap_or("").as_bytes();
        let map = self.columns.attributes;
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

    /// Whether two rows have the same keys of attributes in the same order, by one comparison.
    /// False if attributes have separate columns.
    #[inline]
    pub(crate) fn has_same_keys(&self, row: usize, other_row: usize) -> bool {
        let ViewColumns { attributes, attribute_columns, request_id_key, .. } = &self.columns;
        attribute_columns.is_empty()
            && request_id_key.is_none()
            && attributes.is_none_or(|map| map.has_same_keys(row, other_row))
    }

    /// The value of the attribute with this number in the general column of a row.
    #[inline]
    pub(crate) fn general_value(&self, row: usize, number: usize) -> Option<ColumnValue<'a>> {
        let map = self.columns.attributes?;
        let letters = self.columns.attribute_types.and_then(|types| types.get(row));
        let letter = letters.and_then(|letters| letters.as_bytes().get(number).copied());
        let kind = letter.map_or(ValueKind::String, ValueKind::from_letter);
        Some(ColumnValue::Text(kind, map.values.value(map.offsets[row] as usize + number)))
    }

    /// The resource as typed JSON.
    pub fn resource(&self) -> Option<DictionaryView<'a>> {
        self.columns.resource
    }

    /// The scope as typed JSON.
    pub fn scope(&self) -> Option<DictionaryView<'a>> {
        self.columns.scope
    }

    /// Severity of a log.
    #[inline]
    pub fn severity(&self, row: usize) -> Severity {
        Severity(self.columns.severity_number.map_or(0, |numbers| numbers.value(row)))
    }

    /// The level as the source wrote it.
    pub fn severity_text(&self, row: usize) -> Option<&'a str> {
        self.columns.severity_text.and_then(|texts| texts.get(row))
    }

    /// The event name of a log.
    #[inline]
    pub fn event_name(&self, row: usize) -> Option<&'a str> {
        self.columns.event_name.and_then(|names| names.get(row))
    }

    /// The body's column text.
    #[inline]
    pub fn body(&self, row: usize) -> Option<&'a str> {
        string(self.columns.body, row)
    }

    /// The [message](crate::message) of a log.
    #[inline]
    pub fn message(&self, row: usize) -> Option<Cow<'a, str>> {
        match self.body(row) {
            body @ (None | Some("")) => self.event_message(row).or(body).map(Cow::Borrowed),
            Some(body) => Some(crate::message::of(body, self.message_place(row))),
        }
    }

    /// The [event message](crate::message) of a log; none if it has a body.
    #[inline]
    pub(crate) fn event_message(&self, row: usize) -> Option<&'a str> {
        if self.signal != Signal::Logs || self.body(row).is_some_and(|body| !body.is_empty()) {
            return None;
        }
        let text = |key: &str| match attribute_of(key, self, row)? {
            ColumnValue::Text(ValueKind::String, text) => Some(text),
            _ => None,
        };
        crate::message::without_body(text, self.event_name(row))
    }

    /// Whether some row has an [event message](Self::event_message).
    pub(crate) fn has_event_messages(&self) -> bool {
        let may_have = self.array(column::EVENT_NAME).is_some_and(|it| it.null_count() < it.len())
            || self.has_attribute(crate::message::EVENT_MESSAGE_KEY);
        may_have && (0..self.len()).any(|row| self.event_message(row).is_some())
    }

    /// The message that ingest has found within the body; none if it is the whole body.
    #[inline]
    pub fn inner_message(&self, row: usize) -> Option<Cow<'a, str>> {
        crate::message::inner(self.body(row)?, self.message_place(row)?)
    }

    /// Whether a row may have an [inner message](Self::inner_message).
    pub(crate) fn has_inner_messages(&self) -> bool {
        self.columns.message_place.is_some_and(|places| !places.value_data().is_empty())
    }

    /// Whether a log has the place of its message, and that place is not [late](crate::message).
    #[inline]
    pub fn has_ordinary_place(&self, row: usize) -> bool {
        self.message_place(row).is_some_and(|place| !place.starts_with(crate::message::LATE_MARK))
    }

    /// The value of the column `message_place`.
    #[inline]
    pub(crate) fn message_place(&self, row: usize) -> Option<&'a str> {
        string(self.columns.message_place, row)
    }

    /// The value of the column `app_line`.
    #[inline]
    pub fn app_line(&self, row: usize) -> Option<&'a str> {
        string(self.columns.app_line, row)
    }

    /// The value of the column `line_form`.
    pub(crate) fn line_form(&self, row: usize) -> Option<&'a str> {
        self.columns.line_form?.get(row)
    }

    /// The span's name.
    #[inline]
    pub fn name(&self, row: usize) -> Option<&'a str> {
        self.columns.name.and_then(|names| names.get(row))
    }

    /// End minus start, in nanoseconds.
    #[inline]
    pub fn duration_ns(&self, row: usize) -> Option<i64> {
        self.columns.duration.map(|durations| durations.value(row))
    }

    /// The role of the span.
    #[inline]
    pub fn kind(&self, row: usize) -> Option<SpanKind> {
        self.columns.kind.map(|kinds| SpanKind(kinds.value(row)))
    }

    /// The status of the span.
    #[inline]
    pub fn status(&self, row: usize) -> Option<StatusCode> {
        self.columns.status_code.map(|codes| StatusCode(codes.value(row)))
    }

    /// The text of the span's status.
    #[inline]
    pub fn status_message(&self, row: usize) -> Option<&'a str> {
        string(self.columns.status_message, row)
    }

    /// The length of those texts of a row that can be long. Its record has at least this size.
    pub fn text_bytes(&self, row: usize) -> usize {
        let ViewColumns { body, app_line, status_message, events, links, .. } = self.columns;
        let texts = [body, app_line, status_message, events, links].into_iter();
        let own = self.attribute_columns().iter().filter_map(|column| match column.get(row)? {
            ColumnValue::Text(_, text) => Some(text),
            _ => None,
        });
        let general = self.columns.attributes.map_or(0, |map| {
            let ends = map.values.value_offsets();
            ends[map.offsets[row + 1] as usize] - ends[map.offsets[row] as usize]
        });
        let texts = texts.filter_map(|column| string(column, row)).chain(own);
        texts.map(str::len).sum::<usize>() + general as usize
    }

    /// The span's events as typed JSON.
    #[inline]
    pub fn events_json(&self, row: usize) -> Option<&'a str> {
        string(self.columns.events, row)
    }

    /// Whether some span has events.
    pub(crate) fn has_events(&self) -> bool {
        self.columns.events.is_some_and(|events| events.null_count() < events.len())
    }

    /// Whether some span has links.
    pub(crate) fn has_links(&self) -> bool {
        self.columns.links.is_some_and(|links| links.null_count() < links.len())
    }

    /// The span's links as typed JSON.
    #[inline]
    pub fn links_json(&self, row: usize) -> Option<&'a str> {
        string(self.columns.links, row)
    }

    /// The W3C trace state of a span.
    pub(crate) fn trace_state(&self, row: usize) -> Option<&'a str> {
        string(self.columns.trace_state, row)
    }
}

#[inline]
fn binary(column: Option<&FixedSizeBinaryArray>, row: usize) -> Option<&[u8]> {
    column.filter(|ids| ids.is_valid(row)).map(|ids| ids.value(row))
}

#[inline]
fn string(column: Option<&StringArray>, row: usize) -> Option<&str> {
    column.filter(|texts| texts.is_valid(row)).map(|texts| texts.value(row))
}
