//! Writes a trace in the JSON of Jaeger's UI. Fields of OTLP that Jaeger lacks become tags
//! (OpenTelemetry specification, "Transformation to non-OTLP Formats").

use base64::Engine as _;
use needle_query::TraceView;
use needle_query::model::{Span, SpanEvent, StatusCode, TraceId, Value};
use serde_json::{Map, Value as Json, json};

use crate::api::foreign::otlp::with_member;

pub(super) fn trace(view: &TraceView) -> Json {
    let (mut ids, mut processes) = (std::collections::HashMap::new(), Map::new());
    let spans = Vec::from_iter(view.spans.iter().map(|span| {
        let own = span.common.resource.iter().filter(|(key, _)| key != "service.name");
        let tags = Json::from_iter(own.map(|(key, value)| tag(key, value)));
        let process = json!({"serviceName": span.common.service, "tags": tags});
        let next = format!("p{}", ids.len() + 1);
        let id: &String = ids.entry(process.to_string()).or_insert(next);
        processes.entry(id).or_insert(process);
        span_of(span, view.id, id)
    }));
    let warnings = Some(&view.warnings).filter(|warnings| !warnings.is_empty());
    let id = id_text(view.id);
    let trace = json!({"traceID": id, "spans": null, "processes": processes, "warnings": warnings});
    with_member(trace, "spans", Json::Array(spans))
}

/// An id of 64 bits has 16 digits.
fn id_text(id: TraceId) -> String {
    let text = id.to_string();
    text.strip_prefix("0000000000000000").unwrap_or(&text).to_owned()
}

fn span_of(span: &Span, trace: TraceId, process: &str) -> Json {
    let reference = |kind, trace, span: String| {
        let trace = id_text(trace);
        json!({"refType": kind, "traceID": trace, "spanID": span})
    };
    let parent = span.parent_span_id.map(|id| reference("CHILD_OF", trace, id.to_string()));
    let links = span
        .links
        .iter()
        .filter_map(|it| Some(reference("FOLLOWS_FROM", it.trace_id?, it.span_id?.to_string())));
    let own = json!({
        "traceID": id_text(trace),
        "spanID": span.common.span_id.map(|id| id.to_string()),
        "operationName": span.name,
        "references": Json::from_iter(parent.into_iter().chain(links)),
        "startTime": span.common.time.0 / 1_000,
        "duration": span.duration_ns.max(0) / 1_000,
        "tags": tags_of(span),
        "logs": null,
        "processID": process,
        "warnings": null,
    });
    with_member(own, "logs", span.events.iter().map(log_of).collect())
}

fn tags_of(span: &Span) -> Json {
    let text = |text: &str| (!text.is_empty()).then(|| Value::String(text.to_owned()));
    let of_scope = |name: &str| {
        span.common.scope.iter().find(|it| it.0 == name).and_then(|it| text(&it.1.text()))
    };
    let has_status = [StatusCode::OK, StatusCode::ERROR].contains(&span.status);
    let added = [
        ("span.kind", text(span.kind.name()).filter(|_| span.kind.name() != "unspecified")),
        ("error", (span.status == StatusCode::ERROR).then_some(Value::Bool(true))),
        ("otel.status_code", text(&span.status.name().to_uppercase()).filter(|_| has_status)),
        ("otel.status_description", span.status_message.as_deref().and_then(text)),
        ("otel.scope.name", of_scope("name")),
        ("otel.scope.version", of_scope("version")),
        ("w3c.tracestate", span.trace_state.as_deref().and_then(text)),
    ];
    let added = Vec::from_iter(added.into_iter().filter_map(|(key, value)| Some((key, value?))));
    let own = span.common.attributes.iter().filter(|(key, _)| added.iter().all(|it| it.0 != key));
    own.map(|(key, value)| tag(key, value))
        .chain(added.iter().map(|(key, value)| tag(key, value)))
        .collect()
}

fn log_of(event: &SpanEvent) -> Json {
    let has_name = !event.name.is_empty() && event.attributes.iter().all(|(key, _)| key != "event");
    let name = has_name.then(|| tag("event", &Value::String(event.name.clone())));
    let fields =
        name.into_iter().chain(event.attributes.iter().map(|(key, value)| tag(key, value)));
    json!({"timestamp": event.time.0 / 1_000, "fields": Json::from_iter(fields)})
}

fn tag(key: &str, value: &Value) -> Json {
    /// Beyond it, JavaScript would round an integer.
    const EXACT_MAX: u64 = (1 << 53) - 1;
    let (kind, value) = match value {
        Value::Bool(truth) => ("bool", json!(truth)),
        Value::Int(number) if number.unsigned_abs() <= EXACT_MAX => ("int64", json!(number)),
        Value::Int(number) => ("int64", json!(number.to_string())),
        Value::Double(number) if number.is_finite() => ("float64", json!(number)),
        Value::Bytes(bytes) => {
            ("binary", json!(base64::engine::general_purpose::STANDARD.encode(bytes)))
        }
        other => ("string", json!(other.text())),
    };
    json!({"key": key, "type": kind, "value": value})
}
