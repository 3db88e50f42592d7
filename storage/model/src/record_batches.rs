//! Converts records back to columns, for records that a query has changed or that are not stored.

use std::sync::Arc;

use arrow::array::{RecordBatch, UInt64Array};

use super::builders::{LogRow, LogsBuilder, RowIds, SpanRow, SpansBuilder};
use super::record::{CommonFields, Link, Log, Record, Span, SpanEvent};
use super::schema::Signal;
use super::value::{Attributes, Value, write_json_map};

/// The logs and the spans among some records, each in their order and with their record ids. A
/// signal without records has no batch.
pub fn record_batches<'r>(
    records: impl IntoIterator<Item = &'r Record>,
) -> Vec<(Signal, RecordBatch)> {
    let (mut logs, mut spans) = (Vec::new(), Vec::new());
    for record in records {
        match record {
            Record::Log(log) => logs.push(log),
            Record::Span(span) => spans.push(span.as_ref()),
        }
    }
    let logs = (!logs.is_empty()).then(|| (Signal::Logs, of_logs(&logs)));
    let spans = (!spans.is_empty()).then(|| (Signal::Spans, of_spans(&spans)));
    logs.into_iter().chain(spans).collect()
}

fn of_logs(logs: &[&Log]) -> RecordBatch {
    let mut builder = LogsBuilder::with_capacity(logs.len());
    let (mut resource, mut scope) = (SharedJson::default(), SharedJson::default());
    let mut body = String::new();
    for log in logs {
        let common = &log.common;
        builder.set_resource(resource.of(&common.resource), Some(&common.service));
        builder.set_scope(scope.of(&common.scope));
        common.attributes.iter().for_each(|(key, value)| builder.attributes().push(key, value));
        body.clear();
        log.body.iter().for_each(|value| value.write_text(&mut body));
        builder.append(&LogRow {
            timestamp: common.time,
            original_time: common.original_time,
            observed_timestamp: log.observed_time,
            ids: ids(common),
            severity: log.severity,
            severity_text: log.severity_text.as_deref().unwrap_or(""),
            event_name: log.event_name.as_deref().unwrap_or(""),
            body: log.body.as_ref().map(|value| (value.kind(), body.as_str())),
            app_line: log.app_line.as_deref(),
            message_place: log.message_place.as_deref(),
            flags: common.flags,
            dropped_attributes_count: common.dropped_attributes_count,
        });
    }
    numbered(builder.finish(), logs.iter().map(|log| &log.common))
}

fn of_spans(spans: &[&Span]) -> RecordBatch {
    let mut builder = SpansBuilder::with_capacity(spans.len());
    let (mut resource, mut scope) = (SharedJson::default(), SharedJson::default());
    for span in spans {
        let common = &span.common;
        builder.set_resource(resource.of(&common.resource), Some(&common.service));
        builder.set_scope(scope.of(&common.scope));
        common.attributes.iter().for_each(|(key, value)| builder.attributes().push(key, value));
        builder.append(&SpanRow {
            start: common.time,
            end: span.end(),
            ids: ids(common),
            parent_span_id: span.parent_span_id,
            name: &span.name,
            kind: span.kind.0,
            status_code: span.status.0,
            status_message: span.status_message.as_deref().unwrap_or(""),
            events: &json_list(span.events.iter().map(event).collect()),
            links: &json_list(span.links.iter().map(link).collect()),
            trace_state: span.trace_state.as_deref().unwrap_or(""),
            flags: common.flags,
            dropped_attributes_count: common.dropped_attributes_count,
            dropped_events_count: span.dropped_events_count,
            dropped_links_count: span.dropped_links_count,
        });
    }
    numbered(builder.finish(), spans.iter().map(|span| &span.common))
}

fn ids(common: &CommonFields) -> RowIds<'_> {
    RowIds {
        trace_id: common.trace_id,
        span_id: common.span_id,
        request_id: common.request_ids.first().map(String::as_str),
        more_ids: common.request_ids.get(1..).unwrap_or_default(),
    }
}

fn numbered<'r>(batch: RecordBatch, rows: impl Iterator<Item = &'r CommonFields>) -> RecordBatch {
    let (schema, mut columns, _) = batch.into_parts();
    columns[0] = Arc::new(UInt64Array::from_iter_values(rows.map(|row| row.record_id.0)));
    RecordBatch::try_new(schema, columns).expect("the record id column keeps its type")
}

/// The JSON of the latest resource or scope. Neighbouring records mostly share it.
#[derive(Default)]
struct SharedJson {
    entries: Arc<Attributes>,
    json: String,
}

impl SharedJson {
    fn of(&mut self, entries: &Arc<Attributes>) -> Option<&str> {
        if !Arc::ptr_eq(&self.entries, entries) {
            self.entries = entries.clone();
            self.json.clear();
            write_json_map(entries, &mut self.json);
        }
        (!entries.is_empty()).then_some(&self.json)
    }
}

fn json_list(values: Vec<Value>) -> String {
    let mut json = String::new();
    if !values.is_empty() {
        Value::Array(values).write_json(&mut json);
    }
    json
}

fn event(event: &SpanEvent) -> Value {
    // Integers beyond `i64` are text in JSON.
    let time = i64::try_from(event.time.0)
        .map_or_else(|_| Value::String(event.time.0.to_string()), Value::Int);
    object([
        ("time", Some(time)),
        ("name", Some(Value::String(event.name.clone()))),
        ("attributes", map(&event.attributes)),
        ("dropped_attributes_count", count(event.dropped_attributes_count)),
    ])
}

fn link(link: &Link) -> Value {
    object([
        ("trace_id", link.trace_id.map(|id| Value::String(id.to_string()))),
        ("span_id", link.span_id.map(|id| Value::String(id.to_string()))),
        ("trace_state", link.trace_state.clone().map(Value::String)),
        ("attributes", map(&link.attributes)),
        ("dropped_attributes_count", count(link.dropped_attributes_count)),
        ("flags", count(link.flags)),
    ])
}

fn object<const N: usize>(entries: [(&str, Option<Value>); N]) -> Value {
    let present = entries.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?)));
    Value::Map(present.collect())
}

fn map(entries: &Attributes) -> Option<Value> {
    (!entries.is_empty()).then(|| Value::Map(entries.clone()))
}

fn count(number: u32) -> Option<Value> {
    (number > 0).then_some(Value::Int(number.into()))
}

#[cfg(test)]
mod tests {
    use super::super::{RecordId, RecordsView, Severity, SpanId, StatusCode, TraceId, UnixNanos};
    use super::*;

    #[test]
    fn records_are_read_back_as_they_were() {
        let entries = |key: &str| vec![(key.to_owned(), Value::Array(vec![Value::Int(1)]))];
        let common = |id, resource: &str| CommonFields {
            record_id: RecordId(id),
            time: UnixNanos(id * 10),
            trace_id: Some(TraceId([7; 16])),
            request_ids: vec!["a".to_owned(), "b".to_owned()],
            service: "till".to_owned(),
            attributes: entries("tags"),
            resource: Arc::new(entries(resource)),
            scope: Arc::new(entries("name")),
            ..CommonFields::default()
        };
        let log = |common| {
            let body = Some(Value::Map(entries("items")));
            Record::Log(Log { common, severity: Severity::WARN, body, ..Log::default() })
        };
        let span = Span {
            common: common(3, "zone"),
            duration_ns: 5,
            status: StatusCode::ERROR,
            events: vec![SpanEvent { attributes: entries("x"), ..SpanEvent::default() }],
            links: vec![Link { span_id: Some(SpanId([2; 8])), flags: 1, ..Link::default() }],
            ..Span::default()
        };
        let records = [log(common(9, "host")), log(common(4, "pod")), Record::Span(span.into())];
        let mut read = Vec::new();
        for (signal, batch) in record_batches(&records) {
            let view = RecordsView::new(signal, &batch);
            read.extend((0..view.len()).map(|row| view.record(row)));
        }
        assert_eq!(read, records);
    }
}
