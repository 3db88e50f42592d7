//! Appends spans of all decoders to the columns: finds their ids, validates them and adds a row.

use std::borrow::Cow;

use needle_storage::model::{Signal, SpanId, SpanRow, SpansBuilder, TraceId, UnixNanos};
use needle_storage::{DecodedRequest, RawRequest, Retention};

use super::{Resource, non_empty};
use crate::decode::{DecodeBudget, DecodeResult, Decoder};
use crate::ids::{FoundIds, KnownKeys};
use crate::redaction::TableRows;
use crate::validate::{RecordToValidate, Rejections, validate_record};

/// Collects spans.
pub(crate) struct SpanAppender<'d> {
    pub(crate) builder: SpansBuilder,
    decoder: &'d Decoder,
    arrival: UnixNanos,
    retention: Cow<'d, Retention>,
    default_service: Option<&'d str>,
    resource_ids: FoundIds,
    known_keys: KnownKeys,
    rejections: Rejections,
}

impl<'d> SpanAppender<'d> {
    pub(crate) fn new(
        decoder: &'d Decoder,
        request: &'d RawRequest,
        rows: usize,
    ) -> SpanAppender<'d> {
        let mut builder = SpansBuilder::with_capacity(rows);
        builder.set_service(request.service.as_deref());
        SpanAppender {
            builder,
            decoder,
            arrival: request.arrival,
            retention: crate::notes::retention_of(request, &decoder.settings.retention),
            default_service: request.service.as_deref(),
            resource_ids: FoundIds::default(),
            known_keys: KnownKeys::default(),
            rejections: Rejections::default(),
        }
    }

    pub(crate) fn set_resource(&mut self, resource: Resource) {
        let service = resource.service_name();
        let service = service.as_deref().or(self.default_service);
        self.builder.set_resource(non_empty(&resource.json), service);
        self.resource_ids = resource.ids;
    }

    pub(crate) fn set_scope(&mut self, json: &str) {
        self.builder.set_scope(non_empty(json));
    }

    /// Rejects the span whose attributes are staged.
    pub(crate) fn reject(&mut self, place: usize, reason: impl Into<String>) {
        self.builder.attributes().discard_row();
        self.rejections.add(place, reason);
    }

    /// Finds the ids of the span at `place`, validates it and appends it. `trace_id` and `span_id`
    /// are the bytes as sent.
    pub(crate) fn append(
        &mut self,
        place: usize,
        trace_id: &[u8],
        span_id: &[u8],
        bytes: usize,
        row: SpanRow<'_>,
    ) {
        let (Some(trace), Some(span)) =
            (TraceId::from_bytes(trace_id), SpanId::from_bytes(span_id))
        else {
            let reason = bad_id("trace_id", trace_id, 16).or_else(|| bad_id("span_id", span_id, 8));
            return self.reject(place, reason.unwrap_or_default());
        };
        let (service, time, arrival) =
            (self.builder.service(), row.start.max(row.end), self.arrival);
        let candidate =
            RecordToValidate { signal: Signal::Spans, service, staged: None, bytes, time, arrival };
        if let Err(reason) = validate_record(&self.decoder.settings, &self.retention, &candidate) {
            return self.reject(place, reason);
        }
        let mut found = self.resource_ids.clone();
        self.decoder.ids.attributes(
            self.builder.attributes().staged(),
            &mut self.known_keys,
            &mut found,
        );
        // Some clients write the request id of a failed call only into the status or an exception
        // event.
        self.decoder.ids.text(row.status_message, &mut found);
        self.decoder.ids.text(row.events, &mut found);
        let ids = found.resolve(Some(trace), Some(span));
        self.builder.append(&SpanRow { ids: ids.row(), ..row });
    }

    pub(crate) fn finish(self, budget: &DecodeBudget) -> DecodeResult {
        let decoded = DecodedRequest {
            signal: Signal::Spans,
            records: self.builder.finish(),
            has_own_timestamps: true,
        };
        DecodeResult {
            decoded,
            rejections: self.rejections,
            received: budget.received(),
            warnings: budget.warnings.as_ref().clone(),
            lines: Vec::new(),
            open_rows: Vec::new(),
            table_rows: TableRows::default(),
            continued: Vec::new(),
            sources: Vec::new(),
            formats: String::new(),
        }
    }
}

fn bad_id(name: &str, id: &[u8], length: usize) -> Option<String> {
    if id.len() != length {
        return Some(format!("{name} is {} bytes long, expected {length}", id.len()));
    }
    id.iter()
        .all(|byte| *byte == 0)
        .then(|| format!("{name} is all zero: start the span with a valid one"))
}
