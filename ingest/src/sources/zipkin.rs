//! Receives spans in the JSON of Zipkin's API v2 (openzipkin/zipkin-api, zipkin2-api.yaml).
//!
//! A `shared` server span has the id of its client span. Both are stored as they are, and the
//! journey puts the one below the other.

use std::cell::OnceCell;
use std::collections::HashMap;

use axum::Router;
use axum::extract::{Request, State};
use axum::routing::post;
use needle_storage::model::Value;
use needle_storage::{BodyFormat, RawRequest};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::drivers::http::{plain_refusal, wrong_method};
use super::foreign_spans::{self, ForeignSpan, SpanWriter};
use super::json::{self, Text};
use super::source::{HttpSource, Source};
use crate::decode::{DecodeError, DecodeResult, Decoder};
use crate::lines::{FieldValue, Object, object};
use crate::service::Ingest;

const PATH: &str = "/api/v2/spans";

pub(super) static SOURCE: Source = Source {
    name: "zipkin",
    title: "Zipkin JSON v2",
    paths: &[PATH],
    mistaken_paths: &["/api/v1/spans"],
    formats: &[(BodyFormat::Zipkin, decode)],
    http: Some(HttpSource {
        routes: || Router::new().route(PATH, post(push).fallback(wrong_method)),
        open_routes: Router::new,
        refusal: plain_refusal,
    }),
    ..Source::NONE
};

async fn push(State(ingest): State<Ingest>, request: Request) -> axum::response::Response {
    foreign_spans::push(&ingest, &SOURCE, BodyFormat::Zipkin, request).await
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Span<'t> {
    trace_id: &'t str,
    id: &'t str,
    parent_id: Option<&'t str>,
    name: Option<&'t RawValue>,
    kind: Option<&'t str>,
    timestamp: Option<f64>,
    duration: Option<f64>,
    local_endpoint: Option<Endpoint<'t>>,
    remote_endpoint: Option<Endpoint<'t>>,
    annotations: Option<&'t RawValue>,
    tags: Option<&'t RawValue>,
    /// Only v1 has them.
    binary_annotations: Option<&'t RawValue>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Endpoint<'t> {
    #[serde(borrow)]
    service_name: Option<Text<'t>>,
    ipv4: Option<&'t str>,
    ipv6: Option<&'t str>,
    port: Option<i64>,
}

#[derive(Deserialize)]
struct Annotation<'t> {
    timestamp: f64,
    #[serde(borrow)]
    value: &'t RawValue,
}

impl Span<'_> {
    /// Its own start, or else the time of its first annotation.
    fn start(&self) -> Option<f64> {
        let of_annotations = || {
            let all: Vec<Annotation<'_>> = serde_json::from_str(self.annotations?.get()).ok()?;
            all.iter().map(|it| it.timestamp).reduce(f64::min)
        };
        self.timestamp.filter(|micros| *micros > 0.0).or_else(of_annotations)
    }
}

/// The earliest start of each span of a request, and of each trace under the empty id. A client may
/// report a span in pieces, of which only one has the time (zipkin-api, `timestamp`).
struct Starts<'t>(HashMap<(&'t str, &'t str), f64>);

impl<'t> Starts<'t> {
    fn of(text: &'t str) -> Starts<'t> {
        let mut starts = HashMap::new();
        let all: Vec<&RawValue> = serde_json::from_str(text).unwrap_or_default();
        for span in all.iter().filter_map(|it| serde_json::from_str::<Span<'_>>(it.get()).ok()) {
            let Some(start) = span.start() else { continue };
            for id in [span.id, ""] {
                let known = starts.entry((span.trace_id, id)).or_insert(start);
                *known = start.min(*known);
            }
        }
        Starts(starts)
    }

    /// The start of another piece of a span, else that of its parent, else that of its trace.
    fn near(&self, span: &Span<'t>) -> Option<f64> {
        let mut ids = [span.id].into_iter().chain(span.parent_id).chain([""]);
        ids.find_map(|id| self.0.get(&(span.trace_id, id)).copied())
    }
}

fn decode(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let (mut writer, mut last) = (SpanWriter::new(decoder, request), None);
    let text = json::text_of(&request.body);
    let starts = OnceCell::new();
    json::each(&text, |sent: &RawValue| {
        let mut span = match serde_json::from_str::<Span<'_>>(sent.get()) {
            Ok(span) if span.binary_annotations.is_some() => {
                return writer.reject("it is a span of Zipkin v1: send v2");
            }
            Ok(span) => span,
            Err(error) => return writer.reject(format!("it is no span of Zipkin v2: {error}")),
        };
        if span.start().is_none() {
            span.timestamp = starts.get_or_init(|| Starts::of(&text)).near(&span);
        }
        let service = span.local_endpoint.as_ref().and_then(|it| it.service_name.as_ref());
        let service = service.map(|name| name.0.to_string());
        if last.as_ref() != Some(&service) {
            writer.set_process(last.insert(service).as_deref(), Vec::new());
        }
        match append(&mut writer, span, sent.get().len()) {
            Err(DecodeError::Json(reason)) => writer.reject(reason),
            outcome => outcome,
        }
    })?;
    Ok(writer.finish())
}

fn append(writer: &mut SpanWriter<'_>, span: Span<'_>, bytes: usize) -> Result<(), DecodeError> {
    let fields = match span.tags.map(|tags| object(tags.get(), &mut writer.budget)).transpose()? {
        None => Vec::new(),
        Some(Object::Read(fields, _)) => fields,
        Some(_) => return writer.reject("its tags are no object of strings"),
    };
    // All tags are strings. Queries compare a status code as a number.
    let mut tags = Vec::from_iter(fields.into_iter().map(|field| {
        let value = match FieldValue::typed(field.value.to_text()) {
            FieldValue::Int(code) if field.key.ends_with(".status_code") => Value::Int(code),
            _ => Value::String(field.value.to_text().into_owned()),
        };
        (field.key.into_owned(), value)
    }));
    let [local, remote] =
        [span.local_endpoint, span.remote_endpoint].map(Option::unwrap_or_default);
    let text = |text: Option<&str>| text.map(|text| Value::String(text.to_owned()));
    for (key, value) in [
        ("network.local.address", text(local.ipv4.or(local.ipv6))),
        ("network.local.port", local.port.map(Value::Int)),
        ("peer.service", text(remote.service_name.as_ref().map(|name| &*name.0))),
        ("network.peer.address", text(remote.ipv4.or(remote.ipv6))),
        ("network.peer.port", remote.port.map(Value::Int)),
    ] {
        let value = value.filter(|_| tags.iter().all(|(own, _)| own != key));
        tags.extend(value.map(|value| (key.to_owned(), value)));
    }
    let mut events = Vec::new();
    json::each_of(span.annotations, |Annotation { timestamp, value }| {
        events.push((timestamp as u64, json::string(value).unwrap_or_default().into(), Vec::new()));
        writer.budget.element()
    })?;
    writer.append(ForeignSpan {
        trace_id: span.trace_id,
        span_id: span.id,
        parent_id: span.parent_id,
        name: &span.name.and_then(json::string).unwrap_or_default(),
        kind: span.kind,
        // A double holds microseconds exactly until the year 2255.
        start_us: span.timestamp.map(|micros| micros as u64).filter(|micros| *micros > 0),
        duration_us: span.duration.unwrap_or_default() as u64,
        tags,
        events,
        links: Vec::new(),
        bytes,
    })
}
