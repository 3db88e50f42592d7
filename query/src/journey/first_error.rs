//! The first error of a journey: what failed before everything that failed because of it.
//!
//! A span reports its error when it ends, so the callee's error ends before the caller's. Of the
//! errors, the one that ended first is the reason; of those that ended
//! together, the one that began last, as it lies deepest.

use std::cmp::Reverse;

use needle_sql::ErrorText;
use needle_storage::model::conventions::{
    Convention, EXCEPTION_MESSAGE, EXCEPTION_TYPE, STACK_TRACE, STATUS,
};
use needle_storage::model::{Attributes, Record, UnixNanos, Value};
use needle_storage::{ReadError, short_message};

use super::records::first_records;
use crate::journey::{SearchReader, ids_of};
use crate::language::Query;
use crate::limits::{FIRST_ERROR_BYTES_MAX, FIRST_ERROR_RECORDS};
use crate::response::{Journey, JourneyError, JourneySummary, ThrownException};

/// The first error among the records of a journey.
pub(crate) fn of(
    read: &impl SearchReader,
    journey: &JourneySummary,
) -> Result<Option<JourneyError>, ReadError> {
    let is_error = Query::parse("status:error OR level>=error").expect("a constant query").filter;
    Ok(first(&read.search(&first_records(journey, is_error, FIRST_ERROR_RECORDS))?.records))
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
    of(read, &summary)
}

fn first(errors: &[Record]) -> Option<JourneyError> {
    let order = |record: &&Record| {
        let common = record.common();
        (ended(record), Reverse(common.time), common.record_id)
    };
    // A call without a text is harmless if the request went on and failed in a later span.
    let spans = errors.iter().filter(|record| matches!(record, Record::Span(_)));
    let last_start = spans.map(|span| span.common().time).max();
    let counts = |record: &&Record| text(record).is_some() || Some(ended(record)) >= last_start;
    let first = errors.iter().filter(counts).min_by_key(order)?;
    // A service often logs the reason after its span has ended.
    let own = errors.iter().filter(|record| record.common().service == first.common().service);
    let thrown = own.clone().filter_map(|record| Some((record, exception_of(record)?)));
    let mut thrown = Vec::from_iter(thrown);
    thrown.sort_by_key(|it| order(&it.0));
    // The client of a library records no stack. The code that lets its exception pass does.
    let location = thrown.iter().find_map(|(_, exception)| exception.location.clone());
    let exception = thrown.into_iter().next().map(|(_, it)| ThrownException { location, ..it });
    let said = own.filter_map(|record| Some((record, text(record)?))).min_by_key(|it| order(&it.0));
    let text = match said {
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
        let parts = [text(EXCEPTION_TYPE), text(STACK_TRACE), message, None, None, None];
        let error = ErrorText::of(parts.map(Option::unwrap_or_default));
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
    let mut keys = STATUS.keys().chain(["rpc.grpc.status_code", "error.type"]);
    let code = keys.find_map(|key| attributes.iter().find(|(name, _)| name == key));
    let subject = match record {
        Record::Span(span) => span.name.as_str(),
        Record::Log(_) => "request",
    };
    let code = code.map_or_else(String::new, |(key, code)| {
        let number = code.text().parse::<i32>().ok().filter(|_| key.contains("grpc"));
        let name = number.map(|number| format!("{:?}", tonic::Code::from(number)));
        format!(" with {}", name.unwrap_or_else(|| code.text()))
    });
    format!("{subject} failed{code}").trim_start().to_owned()
}

/// The time of a log, or the end of a span.
pub(crate) fn ended(record: &Record) -> UnixNanos {
    match record {
        Record::Log(log) => log.common.time,
        Record::Span(span) => span.common.time.saturating_add_signed(span.duration_ns.max(0)),
    }
}

/// What an error says; none where it only says that there was one.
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
    use needle_storage::model::{CommonFields, Log, RecordId, Span, SpanEvent, Value};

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
            first(&errors),
            Some(JourneyError {
                service: "tax".to_owned(),
                text: "region missing".to_owned(),
                ..JourneyError::default()
            })
        );
        let Record::Span(mut silent) = span("stock", 25, 5, None) else { unreachable!() };
        silent.name = "GET /stock".to_owned();
        silent.common.attributes = vec![("http.response.status_code".to_owned(), Value::Int(503))];
        let deepest = first(&[&errors[..], &[Record::Span(silent)]].concat()).unwrap();
        assert_eq!((&*deepest.service, &*deepest.text), ("stock", "GET /stock failed with 503"));
        let miss = first(&[&errors[..], &[span("cache", 1, 2, None)]].concat()).unwrap();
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
            body: Some(Value::String("late".to_owned())),
            ..Log::default()
        });
        let error = first(&[late, span]).expect("two errors");
        assert_eq!(error.service, "tax");
        assert!(
            error.text.ends_with("é…")
                && error.text.len() <= FIRST_ERROR_BYTES_MAX + '…'.len_utf8()
        );
    }
}
