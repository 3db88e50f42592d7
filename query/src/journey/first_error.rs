//! The first error of a journey: what failed before everything that failed because of it.
//!
//! A span reports its error when it ends, so the callee's error ends before the caller's. Of the
//! errors, the one that ended first is the reason; of those that ended
//! together, the one that began last, as it lies deepest.
//!
//! A *bare response* is a log whose only sign of an error is its failed response. Its time says
//! little, because it may have whole seconds, or be written after the caller has got the response.
//! So between a bare response and another error, the tree decides.

use std::cmp::Reverse;
use std::collections::HashSet;

use needle_sql::ErrorText;
use needle_storage::model::conventions::{
    Convention, EXCEPTION_MESSAGE, EXCEPTION_TYPE, OUTCOME, STACK_TRACE, STATUS,
};
use needle_storage::model::failure::{FailedResponse, GRPC_CODES, IS_FAILURE, grpc_code};
use needle_storage::model::labels::LabelSource;
use needle_storage::model::{
    Attributes, Record, Signal, SpanEvent, SpanId, SpanKind, StatusCode, UnixNanos, Value,
};
use needle_storage::predicate::{IdKind, IdTest, Predicate};
use needle_storage::{ReadError, short_message};

use super::records::first_records;
use crate::journey::{SearchReader, ids_of};
use crate::limits::{FIRST_ERROR_BYTES_MAX, FIRST_ERROR_RECORDS};
use crate::output::record_error::RecordError;
use crate::response::{Journey, JourneyError, JourneySummary, Node, ThrownException};
use crate::stitch::request_range_of;

const SECOND_NS: u64 = 1_000_000_000;

/// The first error among the records of a journey with these nodes.
pub(crate) fn of(
    read: &impl SearchReader,
    nodes: &[Node],
    journey: &JourneySummary,
) -> Result<Option<JourneyError>, ReadError> {
    let is_error = Predicate::Or(vec![IS_FAILURE.clone(), exceptions_of_failed_spans(nodes)]);
    let search = |condition| read.search(&first_records(journey, condition, FIRST_ERROR_RECORDS));
    let mut errors = search(is_error)?.records;
    if let Some(crashed) = crashed_servers(&errors, nodes) {
        for mut record in search(crashed)?.records {
            if let Record::Span(span) = &mut record {
                span.status = StatusCode::ERROR;
            }
            errors.push(record);
        }
    }
    Ok(first(&with_exceptions_as_events(errors), nodes))
}

/// Selects the logs with an exception of a failed span. Those of a call are only warnings
/// (OpenTelemetry, "Semantic conventions for exceptions in logs").
fn exceptions_of_failed_spans(nodes: &[Node]) -> Predicate {
    let failed = nodes.iter().filter(|node| node.is_span && node.status == StatusCode::ERROR);
    exceptions_in(Signal::Logs, failed)
}

/// Selects the spans that have not failed, although their caller has got their exception.
///
/// gRPC answers `UNKNOWN` if a handler throws (gRPC, `doc/statuscodes.md`). Python's
/// instrumentation then records the exception, but leaves the status of the span unset.
fn crashed_servers(errors: &[Record], nodes: &[Node]) -> Option<Predicate> {
    let unknown = Some(FailedResponse::Grpc("UNKNOWN"));
    let calls = errors.iter().filter(|record| record.failed_response() == unknown);
    let calls = HashSet::<SpanId>::from_iter(calls.filter_map(|call| call.common().span_id));
    let is_server = |node: &&Node| {
        let parent = node.parent_node_id.as_deref().and_then(span_of_node);
        node.kind == SpanKind::SERVER
            && node.status != StatusCode::ERROR
            && parent.is_some_and(|parent| calls.contains(&parent))
    };
    let mut servers = nodes.iter().filter(|_| !calls.is_empty()).filter(is_server).peekable();
    servers.peek().is_some().then(|| exceptions_in(Signal::Spans, servers))
}

/// Selects the records of a signal that have an exception, and the span id of one of the nodes.
fn exceptions_in<'n>(signal: Signal, nodes: impl Iterator<Item = &'n Node>) -> Predicate {
    let spans = nodes.filter_map(|node| span_of_node(&node.node_id));
    let spans = spans.take(FIRST_ERROR_RECORDS).collect();
    let of_spans = Predicate::Id(IdTest { kind: IdKind::Span, ids: Vec::new(), spans });
    Predicate::And(vec![Predicate::Signal(signal), of_spans, Predicate::HasException])
}

/// The id of a node begins with that of its span.
fn span_of_node(node_id: &str) -> Option<SpanId> {
    SpanId::from_hex(node_id.split('-').next()?)
}

/// Turns each log that only records an exception into an event of its span.
fn with_exceptions_as_events(mut errors: Vec<Record>) -> Vec<Record> {
    let is_event = |record: &mut Record| {
        let is_bare = matches!(record, Record::Log(log) if !log.has_body());
        !record.is_failure() || is_bare && exception_of(record).is_some()
    };
    for log in Vec::from_iter(errors.extract_if(.., is_event)) {
        let own = log.common();
        let ids = (&own.service, own.span_id);
        let span = errors.iter_mut().find_map(|record| match record {
            Record::Span(span) if (&span.common.service, span.common.span_id) == ids => Some(span),
            _ => None,
        });
        if let Some(span) = span {
            let attributes = own.attributes.clone();
            span.events.push(SpanEvent { time: own.time, attributes, ..SpanEvent::default() });
        } else if log.is_failure() {
            errors.push(log);
        }
    }
    errors
}

/// The first error of a stitched journey, whose times may be corrected.
pub(crate) fn of_journey(
    read: &impl SearchReader,
    journey: &Journey,
    mut summary: JourneySummary,
) -> Result<Option<JourneyError>, ReadError> {
    if summary.errors == 0 {
        return Ok(None);
    }
    let moved = journey.nodes.iter().map(|node| node.corrected_by_ns.saturating_abs());
    let margin_ns = moved.max().unwrap_or(0);
    summary.start = summary.start.saturating_add_signed(-margin_ns);
    summary.duration_ns = summary.duration_ns.saturating_add(margin_ns.saturating_mul(2));
    summary.ids = ids_of(journey);
    of(read, &journey.nodes, &summary)
}

fn first(errors: &[Record], nodes: &[Node]) -> Option<JourneyError> {
    // A call without a text is harmless if the request went on and failed in a later span.
    let spans = errors.iter().filter(|record| matches!(record, Record::Span(_)));
    let last_start = spans.map(|span| span.common().time).max();
    let counts = |it: &&Record| error_text(it).is_some() || Some(latest_end(it)) >= last_start;
    let first = origin(errors.iter().filter(counts).min_by_key(|it| order(it))?, errors, nodes);
    // A service often logs the reason after its span has ended.
    let own = errors.iter().filter(|record| record.common().service == first.common().service);
    let thrown = own.clone().filter_map(|record| Some((record, exception_of(record)?)));
    let mut thrown = Vec::from_iter(thrown);
    thrown.sort_by_key(|it| (is_bare_response(it.0), order(it.0)));
    // The client of a library records no stack. The code that lets its exception pass does.
    let location = thrown.iter().find_map(|(_, exception)| exception.location.clone());
    let exception = thrown.into_iter().next().map(|(_, it)| ThrownException { location, ..it });
    let said = own.filter_map(|record| Some((record, error_text(record)?)));
    let text = match said.min_by_key(|it| (is_bare_response(it.0), order(it.0))) {
        Some((record, text)) => short_message(record.common(), &text),
        None => outcome(first),
    };
    Some(JourneyError {
        service: first.common().service.clone(),
        text: clip(text),
        span_id: first.common().span_id.map(|id| id.to_string()),
        exception,
    })
}

fn order(record: &Record) -> impl Ord + use<> {
    (latest_end(record), Reverse(record.common().time), record.common().record_id)
}

fn is_bare_response(record: &Record) -> bool {
    matches!(record, Record::Log(_)) && !record.is_error()
}

/// The last moment at which the failure of a record may have been known.
fn latest_end(record: &Record) -> UnixNanos {
    if !is_bare_response(record) {
        return ended(record);
    }
    let common = record.common();
    let (_, end) = request_range_of(common.time, &common.attributes);
    let is_cut = common.time.0.is_multiple_of(SECOND_NS);
    UnixNanos(end.0.saturating_add(if is_cut { SECOND_NS - 1 } else { 0 }))
}

/// Follows an error down to the failed callees of its service, while it or theirs is bare.
fn origin<'e>(mut error: &'e Record, errors: &'e [Record], nodes: &[Node]) -> &'e Record {
    let mut passed = HashSet::new();
    loop {
        let service = error.common().service.as_str();
        passed.insert(service);
        let callees = &failed_callees(nodes, service, latest_end(error)) - &passed;
        let below = errors.iter().filter(|it| callees.contains(it.common().service.as_str()));
        let Some(next) = below.clone().min_by_key(|it| order(it)) else { return error };
        let mut of_callee = below.filter(|it| it.common().service == next.common().service);
        if !is_bare_response(error) && !of_callee.all(is_bare_response) {
            return error;
        }
        error = next;
    }
}

/// The services of the failed nodes below a service that have begun by some time.
fn failed_callees<'n>(nodes: &'n [Node], service: &str, until: UnixNanos) -> HashSet<&'n str> {
    let mut callees = HashSet::new();
    let mut caller_depth = None;
    for node in nodes {
        caller_depth = caller_depth.filter(|depth| *depth < node.depth);
        let recorded = node.start.saturating_add_signed(node.corrected_by_ns.saturating_neg());
        if *node.service == *service {
            caller_depth = caller_depth.or(Some(node.depth));
        } else if caller_depth.is_some() && node.status == StatusCode::ERROR && recorded <= until {
            callees.insert(&*node.service);
        }
    }
    callees
}

/// The exception in the attributes of a record, in its events, or in its message.
fn exception_of(record: &Record) -> Option<ThrownException> {
    let (body, events) = match record {
        Record::Log(log) => (log.message(), &[][..]),
        Record::Span(span) => {
            (span.status_message.as_deref().map(Into::into), span.events.as_slice())
        }
    };
    let of_events = events.iter().rev().map(|event| &event.attributes);
    of_events.chain([&record.common().attributes]).find_map(|attributes| {
        let text = |convention: Convention| convention.value_in(attributes)?.as_str();
        let message = text(EXCEPTION_MESSAGE).or(body.as_deref());
        let parts = [text(EXCEPTION_TYPE), text(STACK_TRACE), message, None];
        let error = ErrorText::thrown(parts.map(Option::unwrap_or_default));
        // `error.type` may be a status code.
        let kind = error.exception_type().filter(|kind| kind.contains(char::is_alphabetic))?;
        Some(ThrownException {
            kind: clip(kind.to_owned()),
            message: clip(error.title()),
            location: error.trace().and_then(|trace| trace.place()).map(clip),
        })
    })
}

/// For an error without a text. The conventions for HTTP spans ask for none where the status code
/// gives the reason (OpenTelemetry, "Semantic conventions for HTTP spans", section "Status").
fn outcome(record: &Record) -> String {
    let attributes = &record.common().attributes;
    let subject = match record {
        Record::Span(span) => span.name.as_str().into(),
        Record::Log(_) => LabelSource::of_log(attributes).label().unwrap_or("request".into()),
    };
    let of_call = OUTCOME.value_in(attributes).map(Value::text).and_then(|text| {
        let name = grpc_code(&text).map_or(text, |code| GRPC_CODES[code].to_owned());
        Some(name).filter(|name| name != GRPC_CODES[0])
    });
    let other = || STATUS.value_in(attributes).or(EXCEPTION_TYPE.value_in(attributes));
    let code = match record.failed_response() {
        Some(FailedResponse::Missing) => return format!("{subject} got no response"),
        Some(response) => Some(response.to_string()),
        None => of_call.or_else(|| other().map(Value::text)),
    };
    let code = code.map_or_else(String::new, |code| format!(" with {code}"));
    format!("{subject} failed{code}").trim_start().to_owned()
}

/// The time of a log, or the end of a span.
pub(crate) fn ended(record: &Record) -> UnixNanos {
    match record {
        Record::Log(log) => log.common.time,
        Record::Span(span) => span.common.time.saturating_add_signed(span.duration_ns.max(0)),
    }
}

/// What an error says. The message of a bare response is the same as that of a good one.
fn error_text(record: &Record) -> Option<String> {
    if is_bare_response(record) { RecordError::of(record).reason() } else { text(record) }
}

/// What a record says; none where it only says that there was an error.
pub(crate) fn text(record: &Record) -> Option<String> {
    let exception = |attributes: &Attributes| {
        let message = EXCEPTION_MESSAGE.value_in(attributes).and_then(Value::as_str);
        message.or_else(|| EXCEPTION_TYPE.value_in(attributes)?.as_str()).map(str::to_owned)
    };
    let text = match record {
        Record::Log(log) => {
            log.message().map(String::from).or_else(|| exception(&log.common.attributes))
        }
        Record::Span(span) => {
            let message = span.status_message.clone().filter(|message| !message.trim().is_empty());
            message.or_else(|| span.events.iter().find_map(|event| exception(&event.attributes)))
        }
    };
    text.filter(|text| !text.trim().is_empty())
}

fn clip(mut text: String) -> String {
    if text.len() > FIRST_ERROR_BYTES_MAX {
        text.truncate(text.floor_char_boundary(FIRST_ERROR_BYTES_MAX));
        text.push('…');
    }
    text
}

#[cfg(test)]
mod tests {
    use needle_storage::model::{CommonFields, Log, RecordId, Severity, Span};

    use super::*;

    fn common(service: &str, time: u64) -> CommonFields {
        CommonFields {
            service: service.to_owned(),
            time: UnixNanos(time),
            record_id: RecordId(time),
            ..CommonFields::default()
        }
    }

    fn span(service: &str, time: u64, duration_ns: i64, message: Option<&str>) -> Record {
        Record::Span(Box::new(Span {
            common: common(service, time),
            duration_ns,
            status_message: message.map(str::to_owned),
            ..Span::default()
        }))
    }

    #[test]
    fn the_reason_is_what_ended_first() {
        let errors = [
            span("gateway", 0, 100, Some("502")),
            span("orders", 10, 50, None),
            span("tax", 20, 30, Some("region missing")),
            span("checkout", 5, 80, Some("orders failed")),
        ];
        assert_eq!(
            first(&errors, &[]),
            Some(JourneyError {
                service: "tax".to_owned(),
                text: "region missing".to_owned(),
                ..JourneyError::default()
            })
        );
        let Record::Span(mut silent) = span("stock", 25, 5, None) else { unreachable!() };
        silent.name = "GET /stock".to_owned();
        silent.common.attributes = vec![("http.response.status_code".to_owned(), Value::Int(503))];
        let deepest = first(&[&errors[..], &[Record::Span(silent)]].concat(), &[]).unwrap();
        assert_eq!((&*deepest.service, &*deepest.text), ("stock", "GET /stock failed with 503"));
        let miss = first(&[&errors[..], &[span("cache", 1, 2, None)]].concat(), &[]).unwrap();
        assert_eq!(miss.service, "tax");
    }

    #[test]
    fn an_exception_speaks_for_a_span_without_a_message_and_long_texts_are_clipped() {
        let attributes = vec![(
            "exception.message".to_owned(),
            Value::String("é".repeat(FIRST_ERROR_BYTES_MAX)),
        )];
        let event = SpanEvent { attributes, ..SpanEvent::default() };
        let span = Record::Span(Box::new(Span {
            common: common("tax", 1),
            events: vec![event],
            ..Span::default()
        }));
        let late = Record::Log(Log {
            common: common("web", 9),
            severity: Severity::ERROR,
            body: Some(Value::String("late".to_owned())),
            ..Log::default()
        });
        let error = first(&[late, span], &[]).expect("two errors");
        assert_eq!(error.service, "tax");
        assert!(
            error.text.ends_with("é…")
                && error.text.len() <= FIRST_ERROR_BYTES_MAX + '…'.len_utf8()
        );
    }
}
