//! Marks the nodes that have failed, explains why, and lists their exceptions.
//!
//! The node of a request has failed exactly if `is:failed` says so. Any other span is a *step*. A
//! step without a status also gets the mark if it has recorded an error, which leads to that place.
//!
//! A service may set the status of a span, record an exception as a span event (the older form), or
//! log an error or an exception in the span (the form that OpenTelemetry recommends since 2026, see
//! the semantic conventions, "Exceptions in logs"). All of them look the same in the answer.

use needle_api::{Failure, FailureSource, Node, RecordedException};
use needle_model::conventions::EXCEPTION_KEYS;
use needle_model::failure::FailedResponse;
use needle_model::{Attributes, Log, Record, Severity, Span, SpanKind, StatusCode};

use crate::collect::{LogHeader, Role};
use crate::tree::{Tree, TreeNode};

/// Whether a node is a span that does not stand for a request of its service.
pub(super) fn is_step(tree: &Tree, node: &TreeNode) -> bool {
    let is_served = matches!(node.kind, SpanKind::SERVER | SpanKind::CONSUMER);
    let is_inner = node.parent.is_some_and(|parent| tree.nodes[parent].service == node.service);
    node.span.is_some() && !is_served && (is_inner || node.is_calling())
}

/// The status of a node with these logs.
pub(super) fn node_status(node: &TreeNode, logs: &[LogHeader], is_step: bool) -> StatusCode {
    let stated = node.span.as_ref().map_or(StatusCode::UNSET, |span| span.status);
    let own = logs.iter().filter(|log| log.source.service == node.service);
    let mut lines = own.filter_map(|log| log.access.as_deref()).peekable();
    let has_failed = if is_step {
        stated == StatusCode::UNSET && logs.iter().any(|log| shows_failure(log, node.is_calling()))
    } else if let Some(line) = &node.access {
        line.has_failed
    } else if node.span.is_some() {
        lines.any(|line| line.has_failed && line.role != Role::Outbound)
    } else if lines.peek().is_some() {
        lines.any(|line| line.has_failed)
    } else {
        logs.iter().any(|log| log.severity.is_error() || log.has_failed_response)
    };
    if has_failed { StatusCode::ERROR } else { stated }
}

/// Sets the exceptions and the failure of a node whose records were read as a whole.
pub(crate) fn explain_failure(node: &mut Node, is_step: bool) {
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
    let failure = if span.is_some_and(Span::has_failed) {
        let message = span.and_then(|span| span.status_message.clone());
        let message = message.filter(|message| !message.is_empty()).or_else(of_exception);
        let response = span.filter(|_| status != StatusCode::ERROR).and_then(Span::failed_response);
        Some(Failure { source: FailureSource::Status, message: message.or(response.map(describe)) })
    } else if node.status == StatusCode::ERROR {
        let error = logs.iter().rev().find(|log| log.severity.is_error());
        // Without a body, the exception says more: it also has a type.
        let logged =
            error.filter(|log| log.has_body()).and_then(|log| log.message()).map(String::from);
        let message = logged.filter(|text| !text.is_empty()).or_else(of_exception);
        let response = || logs.iter().rev().find_map(|log| log.failed_response()).map(describe);
        Some(Failure { source: FailureSource::Log, message: message.or_else(response) })
    } else if is_step
        && status == StatusCode::UNSET
        && last.is_some_and(|e| e.source == FailureSource::Event)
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

fn describe(response: FailedResponse) -> String {
    match response {
        FailedResponse::Http(status) => format!("HTTP {status}"),
        other => other.to_string(),
    }
}

/// Whether a log record shows that the step around it failed.
///
/// Exceptions with the severity WARN are expected to be handled, except in a client or producer
/// span: there they mean that the call failed. Lower severities mean no problem. (Semantic
/// conventions, "Exceptions in logs", section "Severity".)
fn shows_failure(log: &LogHeader, is_calling: bool) -> bool {
    let severity = log.severity;
    let is_unhandled =
        severity == Severity::UNSPECIFIED || (is_calling && severity >= Severity::WARN);
    severity.is_error() || (log.has_exception() && is_unhandled)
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
