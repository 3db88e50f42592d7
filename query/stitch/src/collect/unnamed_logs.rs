//! Finds the service of log records whose sender does not know it.
//!
//! A log shipper without a resource sends `unknown_service`. If the record names a span, it belongs
//! to the service of that span. A collector names a record after its deployment. If the line names
//! a span and the service of that span, it belongs to that service too.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use needle_model::SpanId;
use needle_model::origin::SERVICE_OF_LINE;

use super::record_order::RecordRef;
use super::records::{LogHeader, RecordSource, SpanHeader};

/// What SDKs and needle write if no service is configured. SDKs add the program:
/// `unknown_service:java`.
const UNKNOWN_SERVICE: &str = "unknown_service";

/// Gives such log records the service and process of the span that they name.
pub(crate) fn name_services_of_logs(spans: &[SpanHeader], logs: &mut [LogHeader]) {
    let is_unnamed = |log: &LogHeader| log.source.service.starts_with(UNKNOWN_SERVICE);
    let may_move = |log: &LogHeader| {
        log.span_id.is_some() && (is_unnamed(log) || other_service(log).is_some())
    };
    if !logs.iter().any(may_move) {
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

    // A sender with spans has its right name, so `service` in its line is another party.
    let traced = HashSet::<_>::from_iter(spans.iter().map(|span| &span.source.service));
    for log in logs.iter_mut().filter(|log| may_move(log)) {
        let Some(span) = log.span_id.and_then(|span_id| span_by_id.get(&span_id)) else { continue };
        let is_own = is_unnamed(log)
            || other_service(log) == Some(&span.source.service)
                && !traced.contains(&log.source.service);
        if is_own && log.trace_id.is_none_or(|trace_id| span.trace_id == Some(trace_id)) {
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

/// The service that the line of a log names, unless it is that of the record.
fn other_service(log: &LogHeader) -> Option<&str> {
    let attribute = |key| log.attributes.iter().find(|(own, _)| own == key);
    let (_, name) = SERVICE_OF_LINE.into_iter().find_map(attribute)?;
    name.as_str().filter(|name| **name != *log.source.service)
}
