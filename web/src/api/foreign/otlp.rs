//! Writes a trace in OTLP, as Tempo and version 3 of Jaeger's API return it.

use needle_query::model::{Attributes, Link, Span, SpanEvent, Value};
use opentelemetry_proto::tonic::common::v1::any_value::Value as Any;
use opentelemetry_proto::tonic::common::v1::{
    AnyValue, ArrayValue, InstrumentationScope, KeyValue, KeyValueList,
};
use opentelemetry_proto::tonic::resource::v1::Resource;
use opentelemetry_proto::tonic::trace::v1 as otlp;

/// Grafana expects each resource, scope and status to be present.
pub(in crate::api) fn traces_data(spans: &[Span]) -> otlp::TracesData {
    let mut resource_spans: Vec<otlp::ResourceSpans> = Vec::new();
    let mut places = std::collections::HashMap::new();
    for span in spans {
        let (resource, scope) = (&span.common.resource, &span.common.scope);
        let place = *places.entry(format!("{resource:?}{scope:?}")).or_insert(resource_spans.len());
        if place == resource_spans.len() {
            resource_spans.push(otlp::ResourceSpans {
                resource: Some(Resource { attributes: pairs(resource), ..Resource::default() }),
                scope_spans: vec![scope_spans(scope)],
                ..otlp::ResourceSpans::default()
            });
        }
        resource_spans[place].scope_spans[0].spans.push(span_of(span));
    }
    otlp::TracesData { resource_spans }
}

/// The JSON of OTLP, without the fields that have their default.
pub(in crate::api) fn json(data: &otlp::TracesData) -> serde_json::Value {
    fn prune(json: &mut serde_json::Value) {
        use serde_json::Value::{Array, Null, Object};
        match json {
            Array(all) => all.iter_mut().for_each(prune),
            Object(members) => members.retain(|key, value| {
                prune(value);
                let is_default =
                    *value == Null || *value == "" || *value == 0 || *value == Array(Vec::new());
                !is_default || key.ends_with("Value")
            }),
            _ => {}
        }
    }
    let mut json = serde_json::to_value(data).expect("OTLP has a form in JSON");
    prune(&mut json);
    json
}

/// Puts a large value into an object. As an argument of `json!` it would be copied.
pub(in crate::api) fn with_member(
    mut object: serde_json::Value,
    key: &str,
    value: serde_json::Value,
) -> serde_json::Value {
    object[key] = value;
    object
}

fn scope_spans(scope: &Attributes) -> otlp::ScopeSpans {
    let member = |name: &str| scope.iter().find(|(key, _)| key == name).map(|(_, value)| value);
    let text = |name| member(name).map(Value::text).unwrap_or_default();
    let attributes =
        if let Some(Value::Map(all)) = member("attributes") { pairs(all) } else { Vec::new() };
    let (name, version) = (text("name"), text("version"));
    let scope = Some(InstrumentationScope { name, version, attributes, ..Default::default() });
    otlp::ScopeSpans { scope, spans: Vec::new(), schema_url: text("schema_url") }
}

fn span_of(span: &Span) -> otlp::Span {
    let common = &span.common;
    let message = span.status_message.clone().unwrap_or_default();
    otlp::Span {
        trace_id: common.trace_id.map(|id| id.0.into()).unwrap_or_default(),
        span_id: common.span_id.map(|id| id.0.into()).unwrap_or_default(),
        parent_span_id: span.parent_span_id.map(|id| id.0.into()).unwrap_or_default(),
        trace_state: span.trace_state.clone().unwrap_or_default(),
        flags: common.flags,
        name: span.name.clone(),
        kind: span.kind.0,
        start_time_unix_nano: common.time.0,
        end_time_unix_nano: span.end().0,
        attributes: pairs(&common.attributes),
        dropped_attributes_count: common.dropped_attributes_count,
        events: span.events.iter().map(event_of).collect(),
        dropped_events_count: span.dropped_events_count,
        links: span.links.iter().map(link_of).collect(),
        dropped_links_count: span.dropped_links_count,
        status: Some(otlp::Status { message, code: span.status.0 }),
    }
}

fn event_of(event: &SpanEvent) -> otlp::span::Event {
    otlp::span::Event {
        time_unix_nano: event.time.0,
        name: event.name.clone(),
        attributes: pairs(&event.attributes),
        dropped_attributes_count: event.dropped_attributes_count,
    }
}

fn link_of(link: &Link) -> otlp::span::Link {
    otlp::span::Link {
        trace_id: link.trace_id.map_or([0; 16], |id| id.0).into(),
        span_id: link.span_id.map_or([0; 8], |id| id.0).into(),
        trace_state: link.trace_state.clone().unwrap_or_default(),
        attributes: pairs(&link.attributes),
        dropped_attributes_count: link.dropped_attributes_count,
        flags: link.flags,
    }
}

fn pairs(attributes: &Attributes) -> Vec<KeyValue> {
    let pair = |(key, value): &(String, Value)| KeyValue {
        key: key.clone(),
        value: Some(any(value)),
        ..KeyValue::default()
    };
    attributes.iter().map(pair).collect()
}

fn any(value: &Value) -> AnyValue {
    let value = match value {
        Value::Empty => return AnyValue::default(),
        Value::String(text) => Any::StringValue(text.clone()),
        Value::Int(number) => Any::IntValue(*number),
        Value::Double(number) => Any::DoubleValue(*number),
        Value::Bool(truth) => Any::BoolValue(*truth),
        Value::Bytes(bytes) => Any::BytesValue(bytes.clone()),
        Value::Array(all) => Any::ArrayValue(ArrayValue { values: all.iter().map(any).collect() }),
        Value::Map(members) => Any::KvlistValue(KeyValueList { values: pairs(members) }),
    };
    AnyValue { value: Some(value) }
}
