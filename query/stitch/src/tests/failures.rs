//! Tests which nodes are marked as failed.

use needle_api::{FailureSource, Node};
use needle_model::{Severity, SpanEvent, SpanKind, StatusCode, Value};

use crate::test_records::{Shop, at};

const SERVER: SpanKind = SpanKind::SERVER;
const STEP: SpanKind = SpanKind::INTERNAL;

fn attributes() -> Vec<(String, Value)> {
    let text = |key: &str, text: &str| (key.to_owned(), Value::String(text.to_owned()));
    vec![text("exception.type", "IOError"), text("exception.message", "reset")]
}

/// A span of this kind below the request of its service.
fn shop(kind: SpanKind) -> Shop {
    let mut shop = Shop::default();
    shop.span("stock", SERVER, 2, 0, 0, 100);
    shop.span("stock", kind, 1, 2, 0, 100);
    shop
}

fn with_event(shop: &mut Shop) {
    shop.edit_span(|span| {
        let event =
            SpanEvent { time: at(50), name: "exception".to_owned(), ..SpanEvent::default() };
        span.events.push(SpanEvent { attributes: attributes(), ..event });
    });
}

fn with_exception_log(shop: &mut Shop, severity: Severity) {
    shop.log("stock", 50, "failed").of_trace(1).on_span(1).severity(severity);
    shop.edit(|common| common.attributes.extend(attributes()));
}

fn node(shop: &Shop) -> Node {
    shop.stitched().nodes.remove(1)
}

fn source(node: &Node) -> Option<FailureSource> {
    node.failure.as_ref().map(|failure| failure.source)
}

#[test]
fn an_error_log_marks_its_step_and_says_so() {
    let mut shop = shop(STEP);
    assert_eq!((node(&shop).status, source(&node(&shop))), (StatusCode::UNSET, None));
    shop.log("stock", 50, "no apples").of_trace(1).on_span(1).severity(Severity::ERROR);
    let failed = node(&shop);
    assert_eq!((failed.status, source(&failed)), (StatusCode::ERROR, Some(FailureSource::Log)));
    assert_eq!(failed.failure.and_then(|failure| failure.message).as_deref(), Some("no apples"));
    assert_eq!(failed.span.map(|span| span.status), Some(StatusCode::UNSET), "the span is as sent");
}

#[test]
fn a_status_that_the_service_set_counts_more_than_its_logs() {
    let mut succeeded = shop(STEP);
    succeeded.edit_span(|span| span.status = StatusCode::OK);
    succeeded.log("stock", 50, "retried").of_trace(1).on_span(1).severity(Severity::ERROR);
    assert_eq!((node(&succeeded).status, source(&node(&succeeded))), (StatusCode::OK, None));

    let mut failed = shop(STEP);
    failed.failed().edit_span(|span| span.status_message = Some("no such volume".to_owned()));
    with_exception_log(&mut failed, Severity::ERROR);
    let failure = node(&failed).failure.expect("it failed");
    assert_eq!(failure.source, FailureSource::Status);
    assert_eq!(failure.message.as_deref(), Some("no such volume"));
}

#[test]
fn an_exception_looks_the_same_as_a_log_and_as_an_event() {
    let (mut as_event, mut as_log) = (shop(STEP), shop(STEP));
    with_event(&mut as_event);
    with_exception_log(&mut as_log, Severity::ERROR);
    let shown = |shop: &Shop| {
        let node = node(shop);
        let [exception] = node.exceptions.as_slice() else { panic!("{:?}", node.exceptions) };
        (node.status, exception.time, exception.kind.clone(), exception.message.clone())
    };
    assert_eq!(shown(&as_event), shown(&as_log));
    assert_eq!(shown(&as_event).0, StatusCode::ERROR);

    let mut as_both = as_event;
    with_exception_log(&mut as_both, Severity::ERROR);
    assert_eq!(node(&as_both).exceptions.len(), 1, "it was sent in both forms");
}

#[test]
fn a_warning_with_an_exception_fails_only_the_call_that_threw_it() {
    for (kind, severity, expected) in [
        (STEP, Severity::WARN, StatusCode::UNSET),
        (SpanKind::CLIENT, Severity::WARN, StatusCode::ERROR),
        (SpanKind::CLIENT, Severity::DEBUG, StatusCode::UNSET),
        (STEP, Severity::UNSPECIFIED, StatusCode::ERROR),
    ] {
        let mut shop = shop(kind);
        with_exception_log(&mut shop, severity);
        assert_eq!(node(&shop).status, expected, "{kind:?} {severity:?}");
    }
}

#[test]
fn a_request_is_marked_by_its_response_and_not_by_the_errors_within_it() {
    let mut recovered = shop(SERVER);
    with_event(&mut recovered);
    with_exception_log(&mut recovered, Severity::ERROR);
    assert_eq!(
        (node(&recovered).status, node(&recovered).exceptions.len()),
        (StatusCode::UNSET, 1)
    );

    let mut broken = shop(SERVER);
    broken.attribute("http.status_code", "500").edit_span(|span| span.status = StatusCode::OK);
    let message = node(&broken).failure.and_then(|failure| failure.message);
    assert_eq!((node(&broken).status, message.as_deref()), (StatusCode::ERROR, Some("HTTP 500")));
}
