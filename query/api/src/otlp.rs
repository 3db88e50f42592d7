//! Writes records as OTLP requests in JSON
//! (<https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding>):
//! ids in hex, 64-bit integers as text, enumerations as numbers.

use jiff::Timestamp;
use needle_model::ORIGINAL_KEY;
use serde::de::Error as _;
use serde_json::value::RawValue;
use serde_json::{Error, Map, Value, json};

type Object = Map<String, Value>;

/// Requests with these records of the API: one of logs and one of spans. Each keeps the order of
/// its records.
pub fn requests(records: &[Box<RawValue>]) -> serde_json::Result<Vec<Value>> {
    let (mut logs, mut spans) = (Vec::new(), Vec::new());
    for raw in records {
        let record: Object = serde_json::from_str(raw.get())?;
        let is_span = record.get("kind").is_some_and(|kind| kind == "span");
        let converted = if is_span { span(&record)? } else { log(&record)? };
        let groups = if is_span { &mut spans } else { &mut logs };
        add(groups, &record, converted);
    }
    let request = |(groups, request, scopes, records): (Vec<Group>, &str, &str, &str)| {
        let resource = |group: Group| {
            let scope = json!({"scope": group.scope, records: group.records,
                "schemaUrl": group.schema_url});
            json!({"resource": group.resource, scopes: [scope]})
        };
        json!({request: groups.into_iter().map(resource).collect::<Vec<_>>()})
    };
    let signals = [
        (logs, "resourceLogs", "scopeLogs", "logRecords"),
        (spans, "resourceSpans", "scopeSpans", "spans"),
    ];
    Ok(signals.into_iter().filter(|(groups, ..)| !groups.is_empty()).map(request).collect())
}

/// Consecutive records of one resource and scope.
struct Group {
    resource: Value,
    scope: Value,
    schema_url: Value,
    records: Vec<Value>,
}

fn add(groups: &mut Vec<Group>, record: &Object, converted: Value) {
    let (resource, (scope, schema_url)) = (resource(record), scope(record));
    match groups.last_mut() {
        Some(last) if last.resource == resource && last.scope == scope => {
            last.records.push(converted);
        }
        _ => groups.push(Group { resource, scope, schema_url, records: vec![converted] }),
    }
}

/// The resource. The service of a log line is not among its attributes.
fn resource(record: &Object) -> Value {
    let mut attributes = object(record, "resource");
    if let Some(service) = record.get("service").filter(|service| *service != "unknown_service") {
        attributes.entry("service.name").or_insert_with(|| service.clone());
    }
    json!({"attributes": key_values(&attributes)})
}

fn scope(record: &Object) -> (Value, Value) {
    let scope = object(record, "scope");
    let text = |key: &str| scope.get(key).cloned().unwrap_or_else(|| "".into());
    let attributes = key_values(&object(&scope, "attributes"));
    let value = json!({"name": text("name"), "version": text("version"), "attributes": attributes});
    (value, text("schema_url"))
}

fn log(record: &Object) -> serde_json::Result<Value> {
    let mut log = common(record);
    if let Some(line) = record.get("app_line") {
        // OTLP has no other place for the line.
        let mut attributes = object(record, "attributes");
        attributes.entry(ORIGINAL_KEY).or_insert_with(|| line.clone());
        log.insert("attributes".to_owned(), key_values(&attributes));
    }
    log.insert("timeUnixNano".to_owned(), nanoseconds(record, "timestamp", 0)?);
    if record.contains_key("observed_timestamp") {
        let observed = nanoseconds(record, "observed_timestamp", 0)?;
        log.insert("observedTimeUnixNano".to_owned(), observed);
    }
    copy(
        record,
        &mut log,
        &[
            ("severity_number", "severityNumber"),
            ("severity", "severityText"),
            ("event_name", "eventName"),
        ],
    );
    if let Some(body) = record.get("body") {
        log.insert("body".to_owned(), any_value(body));
    }
    Ok(log.into())
}

fn span(record: &Object) -> serde_json::Result<Value> {
    let duration_ns = record.get("duration_ns").and_then(Value::as_i64).unwrap_or(0);
    let mut span = common(record);
    span.insert("startTimeUnixNano".to_owned(), nanoseconds(record, "timestamp", 0)?);
    span.insert("endTimeUnixNano".to_owned(), nanoseconds(record, "timestamp", duration_ns)?);
    copy(
        record,
        &mut span,
        &[
            ("parent_span_id", "parentSpanId"),
            ("name", "name"),
            ("trace_state", "traceState"),
            ("dropped_events_count", "droppedEventsCount"),
            ("dropped_links_count", "droppedLinksCount"),
        ],
    );
    let number = |key: &str, names: &[&str]| {
        let name = record.get(key).and_then(Value::as_str).unwrap_or_default();
        names.iter().position(|known| *known == name).unwrap_or(0)
    };
    const KINDS: [&str; 6] =
        ["unspecified", "internal", "server", "client", "producer", "consumer"];
    span.insert("kind".to_owned(), number("span_kind", &KINDS).into());
    let mut status = Object::new();
    status.insert("code".to_owned(), number("status", &["unset", "ok", "error"]).into());
    copy(record, &mut status, &[("status_message", "message")]);
    span.insert("status".to_owned(), status.into());
    let events = objects(record, "events").map(|event| {
        let mut converted = common(event);
        converted.insert("timeUnixNano".to_owned(), nanoseconds(event, "timestamp", 0)?);
        copy(event, &mut converted, &[("name", "name")]);
        Ok(Value::from(converted))
    });
    span.insert("events".to_owned(), events.collect::<serde_json::Result<Vec<_>>>()?.into());
    let links = objects(record, "links").map(|link| {
        let mut converted = common(link);
        copy(link, &mut converted, &[("trace_state", "traceState")]);
        Value::from(converted)
    });
    span.insert("links".to_owned(), links.collect::<Vec<_>>().into());
    Ok(span.into())
}

/// The fields that logs, spans, events and links share.
fn common(record: &Object) -> Object {
    let mut common = Object::new();
    copy(
        record,
        &mut common,
        &[
            ("trace_id", "traceId"),
            ("span_id", "spanId"),
            ("flags", "flags"),
            ("dropped_attributes_count", "droppedAttributesCount"),
        ],
    );
    common.insert("attributes".to_owned(), key_values(&object(record, "attributes")));
    common
}

fn copy(from: &Object, to: &mut Object, names: &[(&str, &str)]) {
    for (name, otlp_name) in names {
        if let Some(value) = from.get(*name) {
            to.insert((*otlp_name).to_owned(), value.clone());
        }
    }
}

fn object(record: &Object, key: &str) -> Object {
    record.get(key).and_then(Value::as_object).cloned().unwrap_or_default()
}

fn objects<'r>(record: &'r Object, key: &str) -> impl Iterator<Item = &'r Object> {
    record.get(key).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_object)
}

/// A time plus some nanoseconds, since 1970.
fn nanoseconds(record: &Object, key: &str, plus_ns: i64) -> serde_json::Result<Value> {
    let text = record.get(key).and_then(Value::as_str).unwrap_or_default();
    let unreadable = |_| Error::custom(format!("the {key} of a record cannot be read: {text}"));
    let time: Timestamp = text.parse().map_err(unreadable)?;
    let nanoseconds = (time.as_nanosecond() + i128::from(plus_ns)).max(0);
    Ok(nanoseconds.to_string().into())
}

fn key_values(attributes: &Object) -> Value {
    let pair = |(key, value): (&String, &Value)| json!({"key": key, "value": any_value(value)});
    attributes.iter().map(pair).collect::<Vec<_>>().into()
}

fn any_value(value: &Value) -> Value {
    match value {
        Value::Null => json!({}),
        Value::Bool(boolean) => json!({"boolValue": boolean}),
        Value::Number(number) if number.is_f64() => json!({"doubleValue": number}),
        Value::Number(number) => json!({"intValue": number.to_string()}),
        Value::String(text) => json!({"stringValue": text}),
        Value::Array(values) => {
            json!({"arrayValue": {"values": values.iter().map(any_value).collect::<Vec<_>>()}})
        }
        Value::Object(object) => json!({"kvlistValue": {"values": key_values(object)}}),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_one_resource_are_together_and_types_are_kept() {
        let records = [
            r#"{"kind":"log","timestamp":"1970-01-01T00:00:01Z","service":"till","severity":"warn",
                "severity_number":13,"body":"late","attributes":{"n":7,"x":1.0},"resource":{}}"#,
            r#"{"kind":"span","timestamp":"1970-01-01T00:00:01Z","service":"web","name":"GET",
                "duration_ns":5,"span_kind":"server","status":"error","attributes":{},
                "resource":{"service.name":"web"},"events":[],"links":[]}"#,
            r#"{"kind":"log","timestamp":"1970-01-01T00:00:02Z","service":"till","body":[true],
                "attributes":{},"resource":{}}"#,
        ]
        .map(|json| RawValue::from_string(json.to_owned()).unwrap());
        let requests = requests(&records).unwrap();
        let till = &requests[0]["resourceLogs"][0];
        assert_eq!(
            till["resource"]["attributes"],
            json!([{"key": "service.name", "value": {"stringValue": "till"}}])
        );
        let logs = &till["scopeLogs"][0]["logRecords"];
        assert_eq!(logs.as_array().map(Vec::len), Some(2), "{logs}");
        assert_eq!(logs[0]["timeUnixNano"], "1000000000");
        assert_eq!(logs[0]["attributes"][0]["value"], json!({"intValue": "7"}));
        assert_eq!(logs[0]["attributes"][1]["value"], json!({"doubleValue": 1.0}));
        assert_eq!(logs[1]["body"], json!({"arrayValue": {"values": [{"boolValue": true}]}}));
        let span = &requests[1]["resourceSpans"][0]["scopeSpans"][0]["spans"][0];
        assert_eq!((&span["kind"], &span["status"]["code"]), (&json!(2), &json!(2)));
        assert_eq!(span["endTimeUnixNano"], "1000000005");
    }
}
