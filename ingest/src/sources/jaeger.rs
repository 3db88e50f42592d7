//! Receives traces as the page and the HTTP API of Jaeger return them (jaegertracing/jaeger,
//! internal/uimodel/model.go). Jaeger has no route that takes this JSON; ours is for `needle send`.

use std::cell::LazyCell;
use std::collections::{BTreeMap, HashMap};

use axum::Router;
use axum::extract::{Request, State};
use axum::routing::post;
use needle_storage::model::{Attributes, Value};
use needle_storage::{BodyFormat, RawRequest};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::drivers::http::{plain_refusal, wrong_method};
use super::foreign_spans::{self, ForeignSpan, SpanWriter, id};
use super::json::{self, Text};
use super::source::{HttpSource, Source};
use crate::decode::{DecodeBudget, DecodeError, DecodeResult, Decoder};
use crate::service::Ingest;

const PATH: &str = "/jaeger/import";

pub(super) static SOURCE: Source = Source {
    name: "jaeger",
    title: "Jaeger JSON",
    paths: &[PATH],
    formats: &[(BodyFormat::Jaeger, decode)],
    http: Some(HttpSource {
        routes: || Router::new().route(PATH, post(push).fallback(wrong_method)),
        open_routes: Router::new,
        refusal: plain_refusal,
    }),
    ..Source::NONE
};

async fn push(State(ingest): State<Ingest>, request: Request) -> axum::response::Response {
    foreign_spans::push(&ingest, &SOURCE, BodyFormat::Jaeger, request).await
}

#[derive(Deserialize)]
struct Traces<'t> {
    #[serde(borrow)]
    data: &'t RawValue,
}

#[derive(Deserialize)]
struct Trace<'t> {
    #[serde(borrow)]
    spans: &'t RawValue,
    processes: Option<BTreeMap<&'t str, &'t RawValue>>,
}

#[derive(Deserialize)]
struct Process<'t> {
    #[serde(borrow, rename = "serviceName")]
    service: Text<'t>,
    tags: Option<&'t RawValue>,
}

/// Where a span names its process.
#[derive(Deserialize)]
struct Owner<'t> {
    #[serde(rename = "processID")]
    id: Option<&'t str>,
    process: Option<&'t RawValue>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Span<'t> {
    #[serde(rename = "traceID")]
    trace_id: &'t str,
    #[serde(rename = "spanID")]
    span_id: &'t str,
    #[serde(rename = "parentSpanID")]
    parent_id: Option<&'t str>,
    operation_name: Option<&'t RawValue>,
    start_time: u64,
    #[serde(default)]
    duration: u64,
    references: Option<&'t RawValue>,
    tags: Option<&'t RawValue>,
    logs: Option<&'t RawValue>,
}

#[derive(Deserialize)]
struct Reference<'t> {
    #[serde(rename = "refType")]
    kind: &'t str,
    #[serde(rename = "traceID")]
    trace_id: &'t str,
    #[serde(rename = "spanID")]
    span_id: &'t str,
}

#[derive(Deserialize)]
struct Tag<'t> {
    #[serde(borrow)]
    key: Text<'t>,
    value: Option<&'t RawValue>,
}

#[derive(Deserialize)]
struct Log<'t> {
    timestamp: u64,
    #[serde(borrow)]
    fields: Option<&'t RawValue>,
}

fn decode(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let (mut writer, text) = (SpanWriter::new(decoder, request), json::text_of(&request.body));
    json::each(json::parse::<Traces<'_>>(&text)?.data.get(), |Trace { spans, processes }| {
        // By process, so that each is read once.
        let mut spans_of: BTreeMap<Option<&str>, (Option<&RawValue>, Vec<&RawValue>)> =
            BTreeMap::new();
        json::each(spans.get(), |span: &RawValue| {
            let Ok(Owner { id, process }) = serde_json::from_str(span.get()) else {
                return writer.reject("it is no span of Jaeger");
            };
            let key = process.map(RawValue::get).or(id);
            let process = process.or_else(|| processes.as_ref()?.get(id?).copied());
            spans_of.entry(key).or_insert((process, Vec::new())).1.push(span);
            writer.budget.element()
        })?;
        let parents = LazyCell::new(|| parents_of(spans));
        for (process, spans) in spans_of.into_values() {
            let process = process.map(|it| json::parse::<Process<'_>>(it.get())).transpose()?;
            let tags = tags_of(process.as_ref().and_then(|it| it.tags), &mut writer.budget)?;
            writer.set_process(process.as_ref().map(|it| &*it.service.0), tags);
            for span in spans {
                match append(&mut writer, span.get(), &|span| begins_circle(&parents, span)) {
                    Err(DecodeError::Json(why)) => {
                        writer.reject(format!("it is no span of Jaeger: {why}"))?;
                    }
                    outcome => outcome?,
                }
            }
        }
        Ok(())
    })?;
    Ok(writer.finish())
}

fn tags_of(list: Option<&RawValue>, budget: &mut DecodeBudget) -> Result<Attributes, DecodeError> {
    let mut tags = Attributes::new();
    json::each_of(list, |Tag { key, value }| {
        let value = value.map_or(Value::Empty, |value| match json::string(value) {
            Some(text) => Value::String(text.into_owned()),
            None if value.get().starts_with(['{', '[']) => Value::String(value.get().to_owned()),
            None => Value::from_json(value.get()).unwrap_or(Value::Empty),
        });
        tags.push((key.0.into_owned(), value));
        budget.element()
    })?;
    Ok(tags)
}

/// The span that another one names first, of those with the strongest kind of reference.
struct Parent<'t> {
    id: &'t str,
    /// The start of the child, if it only follows from this span.
    follower_start: Option<u64>,
}

/// The parent of each span of a trace.
fn parents_of(spans: &RawValue) -> HashMap<&str, Parent<'_>> {
    let spans: Vec<&RawValue> = serde_json::from_str(spans.get()).unwrap_or_default();
    let spans = spans.into_iter().filter_map(|it| serde_json::from_str::<Span<'_>>(it.get()).ok());
    let with_parents = spans.filter_map(|span| {
        let references: Vec<Reference<'_>> = serde_json::from_str(span.references?.get()).ok()?;
        let parent = references.iter().min_by_key(|it| it.kind != "CHILD_OF")?;
        let follower_start = (parent.kind != "CHILD_OF").then_some(span.start_time);
        Some((span.span_id, Parent { id: parent.span_id, follower_start }))
    });
    with_parents.collect()
}

/// Whether a span is its own ancestor, and the first of those in that circle that only follow.
fn begins_circle(parents: &HashMap<&str, Parent<'_>>, span: &Span<'_>) -> bool {
    /// Bounds the work for each span, and ends a circle.
    const DEPTH_MAX: usize = 256;
    let ancestors = std::iter::successors(parents.get(span.span_id), |it| parents.get(it.id));
    let is_later = |it: &&Parent<'_>| it.follower_start.is_none_or(|it| it >= span.start_time);
    ancestors.take(DEPTH_MAX).take_while(is_later).any(|parent| parent.id == span.span_id)
}

fn append(
    writer: &mut SpanWriter<'_>,
    sent: &str,
    begins_circle: &dyn Fn(&Span<'_>) -> bool,
) -> Result<(), DecodeError> {
    let (span, budget) = (json::parse::<Span<'_>>(sent)?, &mut writer.budget);
    let (mut references, mut events) = (Vec::new(), Vec::new());
    json::each_of(span.references, |reference: Reference<'_>| {
        references.push(reference);
        budget.element()
    })?;
    // As Jaeger's `ParentSpanID`: the first CHILD_OF of the same trace, else the first other one.
    let own =
        (0..references.len()).filter(|at| id::<16>(references[*at].trace_id) == id(span.trace_id));
    let parent = own.min_by_key(|at| references[*at].kind != "CHILD_OF");
    // A span may follow from its own descendant. That reference is a link.
    let parent = parent.filter(|at| references[*at].kind == "CHILD_OF" || !begins_circle(&span));
    let parent_id = parent.map(|at| references.remove(at).span_id).or(span.parent_id);
    json::each_of(span.logs, |Log { timestamp, fields }| {
        let mut fields = tags_of(fields, budget)?;
        let name = fields.iter().position(|(key, _)| key == "event").map(|at| fields.remove(at).1);
        events.push((timestamp, name.map(|name| name.text()).unwrap_or_default(), fields));
        budget.element()
    })?;
    let tags = tags_of(span.tags, budget)?;
    writer.append(ForeignSpan {
        trace_id: span.trace_id,
        span_id: span.span_id,
        parent_id,
        name: &span.operation_name.and_then(json::string).unwrap_or_default(),
        kind: None,
        start_us: Some(span.start_time),
        duration_us: span.duration,
        tags,
        events,
        links: references.iter().map(|it| (it.trace_id, it.span_id)).collect(),
        bytes: sent.len(),
    })
}
