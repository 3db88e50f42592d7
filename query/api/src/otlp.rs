//! Writes records as OTLP requests in JSON
//! (<https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding>):
//! ids in hex, 64-bit integers as text, enumerations as numbers.

use std::collections::BTreeMap;

use needle_model::{self as model, ORIGINAL_KEY};
use serde_json::{Value, json};

use crate::record::{AnyValue, Event, Link, Record, RecordKind};

/// The keys of the three levels of a request.
const LOG_KEYS: [&str; 3] = ["resourceLogs", "scopeLogs", "logRecords"];
const SPAN_KEYS: [&str; 3] = ["resourceSpans", "scopeSpans", "spans"];

/// The names in the order of their numbers.
const SPAN_KINDS: [&str; 6] =
    ["unspecified", "internal", "server", "client", "producer", "consumer"];
const STATUS_CODES: [&str; 3] = ["unset", "ok", "error"];

/// A request with one record.
pub fn request(record: &Record) -> Value {
    let ([resources, scopes, records], converted) = match record.kind {
        RecordKind::Log => (LOG_KEYS, log(record)),
        RecordKind::Span => (SPAN_KEYS, span(record)),
    };
    let member = |key: &str| record.scope.0.iter().find(|(name, _)| name == key).map(|(_, it)| it);
    let text = |key| member(key).map(model::Value::text).unwrap_or_default();
    let attributes = match member("attributes") {
        Some(model::Value::Map(members)) => key_values(members, None),
        _ => json!([]),
    };
    let scope = json!({"name": text("name"), "version": text("version"), "attributes": attributes});

    // The service of a log line is not among the attributes of its resource.
    let service = Some(("service.name", &*record.service)).filter(|it| it.1 != "unknown_service");
    json!({resources: [{
        "resource": {"attributes": key_values(&record.resource.0, service)},
        scopes: [{"scope": scope, "schemaUrl": text("schema_url"), records: [converted]}],
    }]})
}

/// Joins the results of [`request`] into one request of logs and one of spans. Each keeps the order
/// of its records.
pub fn joined(mut requests: Vec<Value>) -> Vec<Value> {
    let of_signal = |[resources, scopes, records]: [&str; 3]| {
        // Consecutive records share their resource and scope, if these are equal.
        let mut groups: Vec<(Value, Vec<Value>)> = Vec::new();
        for request in requests.iter_mut().filter(|it| it.get(resources).is_some()) {
            let mut head = request[resources][0].take();
            let record = head[scopes][0][records][0].take();
            match groups.last_mut() {
                Some((last, own)) if *last == head => own.push(record),
                _ => groups.push((head, vec![record])),
            }
        }
        let groups = Vec::from_iter(groups.into_iter().map(|(mut head, own)| {
            head[scopes][0][records] = own.into();
            head
        }));
        (!groups.is_empty()).then(|| Value::from_iter([(resources, groups)]))
    };
    [LOG_KEYS, SPAN_KEYS].into_iter().filter_map(of_signal).collect()
}

fn log(log: &Record) -> Value {
    // OTLP has no other place for the line.
    let line = log.app_line.as_deref().map(|line| (ORIGINAL_KEY, line));
    without_defaults(json!({
        "timeUnixNano": log.timestamp.0.0.to_string(),
        "observedTimeUnixNano": log.observed_timestamp.map(|time| time.0.0.to_string()),
        "severityNumber": log.severity_number,
        "severityText": log.severity,
        "eventName": log.event_name,
        "body": log.body.as_ref().map(|body| any_value(&body.0)),
        "traceId": log.trace_id,
        "spanId": log.span_id,
        "flags": log.flags,
        "attributes": key_values(&log.attributes.0, line),
        "droppedAttributesCount": log.dropped_attributes_count,
    }))
}

fn span(span: &Record) -> Value {
    let start = span.timestamp.0.0;
    let number = |name: Option<&str>, names: &[&str]| {
        names.iter().position(|it| Some(*it) == name).unwrap_or(0)
    };
    let mut converted = without_defaults(json!({
        "traceId": span.trace_id,
        "spanId": span.span_id,
        "parentSpanId": span.parent_span_id,
        "traceState": span.trace_state,
        "flags": span.flags,
        "name": span.name,
        "startTimeUnixNano": start.to_string(),
        "endTimeUnixNano": start.saturating_add_signed(span.duration_ns.unwrap_or(0)).to_string(),
        "status": without_defaults(json!({"message": span.status_message})),
        "attributes": key_values(&span.attributes.0, None),
        "droppedAttributesCount": span.dropped_attributes_count,
        "events": Value::from_iter(span.events.iter().flatten().map(event)),
        "droppedEventsCount": span.dropped_events_count,
        "links": Value::from_iter(span.links.iter().flatten().map(link)),
        "droppedLinksCount": span.dropped_links_count,
    }));
    converted["kind"] = number(span.span_kind, &SPAN_KINDS).into();
    converted["status"]["code"] = number(span.status, &STATUS_CODES).into();
    converted
}

fn event(event: &Event) -> Value {
    without_defaults(json!({
        "timeUnixNano": event.timestamp.0.0.to_string(),
        "name": event.name,
        "attributes": key_values(&event.attributes.0, None),
        "droppedAttributesCount": event.dropped_attributes_count,
    }))
}

fn link(link: &Link) -> Value {
    without_defaults(json!({
        "traceId": link.trace_id,
        "spanId": link.span_id,
        "traceState": link.trace_state,
        "flags": link.flags,
        "attributes": key_values(&link.attributes.0, None),
        "droppedAttributesCount": link.dropped_attributes_count,
    }))
}

/// Removes the members of an object that are null or 0.
fn without_defaults(mut object: Value) -> Value {
    if let Value::Object(members) = &mut object {
        members.retain(|_, value| !value.is_null() && *value != 0);
    }
    object
}

/// The attributes, and `missing` unless they have its key. OTLP allows each key once.
fn key_values(attributes: &model::Attributes, missing: Option<(&str, &str)>) -> Value {
    let missing = missing.map(|(key, text)| (key, json!({"stringValue": text})));
    let own = attributes.iter().map(|(key, value)| (key.as_str(), any_value(value)));
    let mut by_key = BTreeMap::from_iter(missing);
    by_key.extend(own);
    let pair = |(key, value)| Value::from_iter([("key", Value::from(key)), ("value", value)]);
    by_key.into_iter().map(pair).collect()
}

fn any_value(value: &model::Value) -> Value {
    // The API writes these values as protobuf's JSON does: bytes in base64, NaN as a text.
    let plain = || json!(AnyValue(value.clone()));
    let (key, value) = match value {
        model::Value::Empty => return json!({}),
        model::Value::Bool(_) => ("boolValue", plain()),
        model::Value::Double(_) => ("doubleValue", plain()),
        model::Value::Bytes(_) => ("bytesValue", plain()),
        model::Value::String(text) => ("stringValue", text.as_str().into()),
        model::Value::Int(number) => ("intValue", number.to_string().into()),
        model::Value::Array(values) => ("arrayValue", list(values.iter().map(any_value).collect())),
        model::Value::Map(members) => ("kvlistValue", list(key_values(members, None))),
    };
    Value::from_iter([(key, value)])
}

fn list(values: Value) -> Value {
    Value::from_iter([("values", values)])
}

#[cfg(test)]
mod tests {
    use needle_model::{CommonFields, Log, Span, SpanKind, StatusCode, UnixNanos};

    use super::*;

    #[test]
    fn records_of_one_resource_are_together_and_types_are_kept() {
        let common = |service: &str| CommonFields {
            time: UnixNanos(1_000_000_000),
            service: service.to_owned(),
            ..CommonFields::default()
        };
        let log = |body| Log { common: common("till"), body: Some(body), ..Log::default() };
        let values = vec![
            model::Value::Int(7),
            model::Value::Double(1.0),
            model::Value::Double(f64::NAN),
            model::Value::Bytes(vec![0, 1]),
        ];
        let (kind, status) = (SpanKind::SERVER, StatusCode::ERROR);
        let span = Span { common: common("web"), duration_ns: 5, kind, status, ..Span::default() };
        let records = [
            model::Record::Log(log(model::Value::String("late".to_owned()))),
            model::Record::Span(Box::new(span)),
            model::Record::Log(log(model::Value::Array(values))),
        ];

        let requests = joined(records.map(|it| request(&it.into())).into());
        let till = &requests[0]["resourceLogs"][0];
        assert_eq!(
            till["resource"]["attributes"],
            json!([{"key": "service.name", "value": {"stringValue": "till"}}])
        );
        let logs = &till["scopeLogs"][0]["logRecords"];
        assert_eq!(logs.as_array().map(Vec::len), Some(2), "{logs}");
        assert_eq!(logs[0]["timeUnixNano"], "1000000000");
        assert_eq!(
            logs[1]["body"]["arrayValue"]["values"],
            json!([{"intValue": "7"}, {"doubleValue": 1.0}, {"doubleValue": "NaN"},
                {"bytesValue": "AAE="}])
        );
        let span = &requests[1]["resourceSpans"][0]["scopeSpans"][0]["spans"][0];
        assert_eq!((&span["kind"], &span["status"]["code"]), (&json!(2), &json!(2)));
        assert_eq!(span["endTimeUnixNano"], "1000000005");
    }
}
