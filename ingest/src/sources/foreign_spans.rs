//! Turns the spans of Zipkin and Jaeger into those of OpenTelemetry. Their tags hold the kind and
//! the status (OpenTelemetry specification, "Transformation to non-OTLP formats").

use axum::extract::Request;
use axum::response::Response;
use http::StatusCode;
use needle_storage::model::{
    Attributes, Signal, SpanId, SpanKind, SpanRow, StatusCode as SpanStatus, TraceId, UnixNanos,
    Value,
};
use needle_storage::{BodyFormat, RawRequest};

use super::source::Source;
use crate::decode::{DecodeBudget, DecodeError, DecodeResult, Decoder};
use crate::error::IngestError;
use crate::lines::SpanAppender;
use crate::lines::rows::Resource;
use crate::otlp::response;
use crate::otlp::spans::{RawLink, close_list, event_json, link_json, next_item};
use crate::request::{Reading, json_response, media_type};
use crate::service::{ExportResult, Ingest};

/// Stores the spans of a request. The answer names rejected ones as that of OTLP does.
pub(super) async fn push(
    ingest: &Ingest,
    source: &Source,
    format: BodyFormat,
    request: Request,
) -> Response {
    let given = media_type(request.headers());
    if given.contains("protobuf") || given.contains("thrift") {
        let error = IngestError::ContentType { given, wanted: "application/json" };
        return ingest.refuse_http(source, &error);
    }
    let success =
        |it: &ExportResult| json_response(StatusCode::ACCEPTED, response::json(Signal::Spans, it));
    ingest.answer_http(source, request, Reading::of(format), success).await
}

/// A span whose ids are hex digits, and whose times are microseconds.
#[derive(Default)]
pub(super) struct ForeignSpan<'t> {
    pub(super) trace_id: &'t str,
    pub(super) span_id: &'t str,
    pub(super) parent_id: Option<&'t str>,
    pub(super) name: &'t str,
    /// In any case. By default that of the tag `span.kind`.
    pub(super) kind: Option<&'t str>,
    pub(super) start_us: Option<u64>,
    pub(super) duration_us: u64,
    pub(super) tags: Attributes,
    /// The time, the name and the attributes of each.
    pub(super) events: Vec<(u64, String, Attributes)>,
    /// The trace and the span of each.
    pub(super) links: Vec<(&'t str, &'t str)>,
    /// Its size in the request.
    pub(super) bytes: usize,
}

/// Makes the spans of one request.
pub(super) struct SpanWriter<'d> {
    decoder: &'d Decoder,
    rows: SpanAppender<'d>,
    pub(super) budget: DecodeBudget,
    arrival: UnixNanos,
}

impl<'d> SpanWriter<'d> {
    pub(super) fn new(decoder: &'d Decoder, request: &'d RawRequest) -> SpanWriter<'d> {
        let budget = DecodeBudget::new(&decoder.settings, request.body.len());
        let rows = SpanAppender::new(decoder, request, 0);
        SpanWriter { decoder, rows, budget, arrival: request.arrival }
    }

    /// Sets the resource of the following spans.
    pub(super) fn set_process(&mut self, service: Option<&str>, mut tags: Attributes) {
        tags.retain(|(key, _)| key != "service.name" || service.is_none());
        tags.extend(
            service.map(|name| ("service.name".to_owned(), Value::String(name.to_owned()))),
        );
        self.rows.set_resource(Resource::of(tags, &self.decoder.ids));
    }

    /// Counts a span that cannot be read. Places count from 1.
    pub(super) fn reject(&mut self, reason: impl Into<String>) -> Result<(), DecodeError> {
        self.budget.rows(1)?;
        self.rows.reject(self.budget.received(), reason);
        Ok(())
    }

    pub(super) fn append(&mut self, mut span: ForeignSpan<'_>) -> Result<(), DecodeError> {
        let (Some(trace_id), Some(span_id)) = (id::<16>(span.trace_id), id::<8>(span.span_id))
        else {
            return self.reject("the id of its trace or its own id is not valid: send hex digits");
        };
        self.budget.rows(1)?;
        let mut take = |name: &str| {
            Some(span.tags.remove(span.tags.iter().position(|(key, _)| key == name)?).1.text())
        };
        let [kind, error, code, description] =
            ["span.kind", "error", "otel.status_code", "otel.status_description"].map(&mut take);
        let error = error.filter(|error| error != "false");
        let status = match code.as_deref() {
            _ if error.is_some() => SpanStatus::ERROR,
            Some("ERROR") => SpanStatus::ERROR,
            Some("OK") => SpanStatus::OK,
            _ => SpanStatus::default(),
        };
        span.tags.iter().for_each(|(key, value)| self.rows.builder.attributes().push(key, value));
        let nanos = |micros: u64| micros.saturating_mul(1_000);
        let start = span.start_us.or(span.events.iter().map(|event| event.0).min());
        let start = start.map_or(self.arrival.0, nanos);
        let (mut events, mut links) = (String::new(), String::new());
        for (time, name, attributes) in span.events {
            let mut json = String::new();
            if !attributes.is_empty() {
                Value::Map(attributes).write_json(&mut json);
            }
            event_json(nanos(time), &name, &json, 0, next_item(&mut events));
        }
        for (trace, span) in span.links {
            let trace_id = id::<16>(trace).and_then(|id| TraceId::from_bytes(&id));
            let link = RawLink { trace_id, span_id: span_id_of(span), ..RawLink::default() };
            link_json(&link, next_item(&mut links));
        }
        close_list(&mut events);
        close_list(&mut links);
        let row = SpanRow {
            start: UnixNanos(start),
            end: UnixNanos(start.saturating_add(nanos(span.duration_us))),
            parent_span_id: span.parent_id.and_then(span_id_of),
            name: span.name,
            kind: kind_of(span.kind.or(kind.as_deref()).unwrap_or_default()).0,
            status_code: status.0,
            status_message: &description.or(error.filter(|it| it != "true")).unwrap_or_default(),
            events: &events,
            links: &links,
            ..SpanRow::default()
        };
        self.rows.append(self.budget.received(), &trace_id, &span_id, span.bytes, row);
        Ok(())
    }

    pub(super) fn finish(self) -> DecodeResult {
        self.rows.finish(&self.budget)
    }
}

/// An id of `N` bytes. Jaeger leaves out zeros at its start, and a trace id may have 64 bits.
pub(super) fn id<const N: usize>(hex: &str) -> Option<[u8; N]> {
    let is_hex = hex.len() <= 2 * N && hex.bytes().all(|byte| byte.is_ascii_hexdigit());
    let number = u128::from_str_radix(hex, 16).ok().filter(|_| is_hex)?;
    number.to_be_bytes().last_chunk().copied()
}

fn span_id_of(hex: &str) -> Option<SpanId> {
    SpanId::from_bytes(&id::<8>(hex)?)
}

fn kind_of(name: &str) -> SpanKind {
    let kinds = (1..=5).map(SpanKind);
    kinds.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(name)).unwrap_or_default()
}
