//! Explains why a span failed, and lists its exceptions.
//!
//! A service may set the status of a span, record an exception as a span event (the older form), or
//! log an error or an exception in the span (the form that OpenTelemetry recommends since 2026, see
//! the semantic conventions, "Exceptions in logs"). All of them look the same in the answer.

use needle_model::conventions::EXCEPTION_KEYS;
use needle_model::{Attributes, Log, Record, Severity, Span, StatusCode};

use needle_api::{Failure, FailureSource, Node, RecordedException};

/// Sets the exceptions and the failure of a node whose records were read as a whole.
pub(crate) fn explain_failure(node: &mut Node) {
    let logs: Vec<&Log> = node
        .logs
        .iter()
        .filter_map(|log| if let Record::Log(log) = &log.record { Some(log) } else { None })
        .collect();
    let of_logs = logs.iter().filter_map(|log| {
        exception_of(FailureSource::Log, log.common.time, &log.common.attributes)
    });
    let mut exceptions: Vec<RecordedException> = of_logs.collect();
    let span = node.span.as_deref();
    let events = span.map_or_else(Vec::new, exceptions_in_events);
    // While a service changes from the older to the newer form, it sends each exception in both.
    let is_new = |event: &RecordedException| {
        let is_same =
            |log: &RecordedException| log.kind == event.kind && log.message == event.message;
        !exceptions.iter().any(is_same)
    };
    let events: Vec<RecordedException> = events.into_iter().filter(is_new).collect();
    exceptions.extend(events);
    exceptions.sort_by_key(|exception| exception.time);

    let status = span.map_or(StatusCode::UNSET, |span| span.status);
    let last = exceptions.last();
    let of_exception = || last.and_then(text_of);
    let failure = if status == StatusCode::ERROR {
        let message = span.and_then(|span| span.status_message.clone());
        let message = message.filter(|message| !message.is_empty()).or_else(of_exception);
        Some(Failure { source: FailureSource::Status, message })
    } else if node.status == StatusCode::ERROR {
        let error = logs.iter().rev().find(|log| log.severity.is_error());
        let logged = error.and_then(|log| log.message()).map(String::from);
        let message = logged.filter(|text| !text.is_empty()).or_else(of_exception);
        Some(Failure { source: FailureSource::Log, message })
    } else if status == StatusCode::UNSET && last.is_some_and(|e| e.source == FailureSource::Event)
    {
        Some(Failure { source: FailureSource::Event, message: of_exception() })
    } else {
        None
    };
    if failure.is_some() {
        node.status = StatusCode::ERROR;
    }
    (node.failure, node.exceptions) = (failure, exceptions);
}

/// Whether a log record shows that the span around it failed.
///
/// Exceptions with the severity WARN are expected to be handled, except in a client or producer
/// span: there they mean that the call failed. Lower severities mean no problem. (Semantic
/// conventions, "Exceptions in logs", section "Severity".)
pub(crate) fn shows_failure(severity: Severity, is_exception: bool, is_calling: bool) -> bool {
    let is_unhandled =
        severity == Severity::UNSPECIFIED || (is_calling && severity >= Severity::WARN);
    severity.is_error() || (is_exception && is_unhandled)
}

fn exceptions_in_events(span: &Span) -> Vec<RecordedException> {
    let of_event = |event: &needle_model::SpanEvent| {
        // `exception.escaped` is false if the exception was handled within the span.
        let is_handled = text(&event.attributes, "exception.escaped").as_deref() == Some("false");
        let exception = exception_of(FailureSource::Event, event.time, &event.attributes);
        exception.filter(|_| event.name == "exception" && !is_handled)
    };
    span.events.iter().filter_map(of_event).collect()
}

fn exception_of(
    source: FailureSource,
    time: needle_model::UnixNanos,
    attributes: &Attributes,
) -> Option<RecordedException> {
    let [kind, message, stacktrace] = EXCEPTION_KEYS.map(|key| text(attributes, key));
    (kind.is_some() || message.is_some()).then_some(RecordedException {
        source,
        time,
        kind,
        message,
        stacktrace,
    })
}

fn text(attributes: &Attributes, key: &str) -> Option<String> {
    let value = attributes.iter().find(|(name, _)| name == key).map(|(_, value)| value.text());
    value.filter(|text| !text.is_empty())
}

/// `java.io.IOException: connection reset`.
fn text_of(exception: &RecordedException) -> Option<String> {
    let parts = [exception.kind.as_deref(), exception.message.as_deref()];
    let text = parts.into_iter().flatten().collect::<Vec<_>>().join(": ");
    (!text.is_empty()).then_some(text)
}
