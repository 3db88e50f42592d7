//! Finds the service of log records that name none.
//!
//! A log shipper without a resource sends `unknown_service`. If the record names a span, it belongs
//! to the service of that span.

use std::collections::HashMap;
use std::sync::Arc;

use needle_model::SpanId;

use super::record_order::RecordRef;
use super::records::{LogHeader, RecordSource, SpanHeader};

/// What SDKs and needle write if no service is configured. SDKs add the program:
/// `unknown_service:java`.
const UNKNOWN_SERVICE: &str = "unknown_service";

/// Gives log records without a service the service and process of the span that they name.
pub(crate) fn name_services_of_logs(spans: &[SpanHeader], logs: &mut [LogHeader]) {
    let is_unnamed =
        |log: &LogHeader| log.span_id.is_some() && log.source.service.starts_with(UNKNOWN_SERVICE);
    if !logs.iter().any(is_unnamed) {
        return;
    }
    let mut span_by_id: HashMap<SpanId, &SpanHeader> = HashMap::new();
    for span in spans {
        let Some(span_id) = span.span_id else { continue };
        // Of spans that share an id the latest counts: the callee, where a call has one span id.
        let known = span_by_id.entry(span_id).or_insert(span);
        if RecordRef::Span(span).compare(RecordRef::Span(known)).is_gt() {
            *known = span;
        }
    }
    for log in logs.iter_mut().filter(|log| is_unnamed(log)) {
        let Some(span) = log.span_id.and_then(|span_id| span_by_id.get(&span_id)) else { continue };
        if log.trace_id.is_none_or(|trace_id| span.trace_id == Some(trace_id)) {
            log.source = Arc::new(RecordSource {
                service: span.source.service.clone(),
                process: span.source.process.clone(),
                request_ids: log.source.request_ids.clone(),
                ids: log.source.ids.clone(),
                resource: log.source.resource.clone(),
            });
        }
    }
}
