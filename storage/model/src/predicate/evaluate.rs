//! Evaluates a predicate on a row.

use super::attributes::attribute;
use super::durations::duration_of;
use super::every_value::ValueSearch;
use super::failure::FailureReader;
use super::id_values::id_of;
use super::texts::{main_text, some_text, some_text_of_body};
use super::value_set::ValueSet;
use super::value_test::{is_plain, owned_value_holds, text_matches, value_holds};
use super::within::{WithinReader, places_of};
use super::{Comparison, Field, FieldTest, IdKind, IdTest, Literal, Predicate, TextTest};
use crate::conventions::EXCEPTION_KEYS;
use crate::labels::LabelSourceReader;
use crate::{
    CanonicalId, ColumnValue, ORIGINAL_KEY, RecordsView, SENDER_KEY, Severity, Signal, SpanKind,
    StatusCode, TraceId, UnixNanos, Value, ValueKind, words_lowercase,
};

/// Whether the record of a row matches.
pub fn holds(predicate: &Predicate, view: &RecordsView<'_>, row: usize) -> bool {
    match predicate {
        Predicate::All => true,
        Predicate::And(all) => all.iter().all(|p| holds(p, view, row)),
        Predicate::Or(any) => any.iter().any(|p| holds(p, view, row)),
        Predicate::Not(inner) => !holds(inner, view, row),
        Predicate::Signal(signal) => view.signal == *signal,
        Predicate::Text(TextTest::Regex(regex)) => {
            main_text(view, row).is_some_and(|text| regex.is_match(text))
                || view.inner_message(row).is_some_and(|message| regex.is_match(&message))
                || view.app_line(row).is_some_and(|line| regex.is_match(line))
                || view
                    .attributes(row)
                    .any(|(key, value)| key == ORIGINAL_KEY && regex.is_match(&value.text()))
        }
        Predicate::Text(test) => text_holds(test, view, row),
        Predicate::AnyValue(test) => {
            ValueSearch::new(view).holds(row, |text| text_matches(test, text))
        }
        Predicate::Field { field, test } => field_holds(field, test, view, row),
        Predicate::Id(test) => id_holds(test, view, row),
        Predicate::HasId(kind) => has_id(*kind, view, row),
        Predicate::HasResource => has_resource(view, row),
        Predicate::IsRoot => view.signal == Signal::Spans && view.parent_span_id(row).is_none(),
        Predicate::HasException => has_exception(view, row),
        Predicate::HasFailedResponse => FailureReader::new(view).response(row).is_some(),
        Predicate::IsRequest { .. } => false,
        Predicate::Among(records) => records.contains(view.record_id(row)),
    }
}

fn text_holds(test: &TextTest, view: &RecordsView<'_>, row: usize) -> bool {
    some_text(view, row, |text| text_matches(test, text))
}

fn id_holds(test: &IdTest, view: &RecordsView<'_>, row: usize) -> bool {
    let has_trace = |trace| test.ids.iter().any(|wanted| trace_is(trace, wanted));
    let has_request = |text| CanonicalId::of(text).is_some_and(|id| test.ids.contains(&id));
    let has_span = |span| test.spans.contains(&span);
    test.looks_at(IdKind::Trace) && view.trace_id(row).is_some_and(has_trace)
        || test.looks_at(IdKind::Request) && view.request_ids(row).any(has_request)
        || test.looks_at(IdKind::Span) && view.span_id(row).is_some_and(has_span)
}

/// Whether a trace id equals the wanted one, ends in it, or is its 64-bit form.
fn trace_is(trace: TraceId, wanted: &CanonicalId) -> bool {
    match wanted {
        CanonicalId::Short(short) => trace.0[8..] == *short,
        CanonicalId::Wide(whole) => {
            CanonicalId::of_trace(trace) == *wanted || trace.is_cut_from(TraceId(*whole))
        }
        CanonicalId::Opaque(_) => false,
    }
}

fn has_id(kind: IdKind, view: &RecordsView<'_>, row: usize) -> bool {
    match kind {
        IdKind::Any => [IdKind::Trace, IdKind::Request, IdKind::Span]
            .iter()
            .any(|kind| has_id(*kind, view, row)),
        IdKind::Trace => view.trace_id(row).is_some(),
        IdKind::Request => view.request_ids(row).next().is_some(),
        IdKind::Span => view.span_id(row).is_some(),
    }
}

fn has_exception(view: &RecordsView<'_>, row: usize) -> bool {
    let names_exception =
        |event: &Value| event.get("name").and_then(Value::as_str) == Some("exception");
    view.event_name(row) == Some("exception")
        || view.attributes(row).any(|(key, _)| EXCEPTION_KEYS.contains(&key))
        || view
            .events_json(row)
            .is_some_and(|json| matches!(Value::from_json(json), Ok(Value::Array(events)) if events.iter().any(names_exception)))
}

pub(super) fn field_holds(
    field: &Field,
    test: &FieldTest,
    view: &RecordsView<'_>,
    row: usize,
) -> bool {
    match field {
        Field::Time => time_holds(test, view.time(row)),
        Field::Severity => severity_holds(test, view, row),
        Field::Duration => duration_of(view, row).is_some_and(|ns| duration_holds(test, ns)),
        Field::Service => text_field_holds(test, Some(view.service(row))),
        Field::Body
            if matches!(test, FieldTest::Text(_) | FieldTest::Compare(Comparison::Equal, _)) =>
        {
            some_text_of_body(view, row, |text| body_holds(test, text))
        }
        Field::Body => view.body(row).is_some_and(|body| body_holds(test, body)),
        Field::Message => {
            view.event_message(row).or(view.body(row)).is_some_and(|text| body_holds(test, text))
                || view.inner_message(row).is_some_and(|message| body_holds(test, &message))
        }
        Field::EventMessage => text_field_holds(test, view.event_message(row)),
        Field::AppLine => text_field_holds(test, view.app_line(row)),
        Field::LineForm => view.line_form(row).is_some_and(|form| form_holds(test, form)),
        Field::SeverityText => text_field_holds(test, view.severity_text(row)),
        Field::Name => text_field_holds(test, view.name(row)),
        Field::Derived(derived) => {
            text_field_holds(test, LabelSourceReader::new(view).get(row).get(*derived).as_deref())
        }
        Field::Status => text_field_holds(test, view.status(row).map(StatusCode::name)),
        Field::StatusMessage => text_field_holds(test, view.status_message(row)),
        Field::SpanKind => text_field_holds(test, view.kind(row).map(SpanKind::name)),
        Field::EventName => text_field_holds(test, view.event_name(row)),
        Field::Attribute(keys) => {
            attribute(keys, view, row).is_some_and(|value| value_holds(test, value))
        }
        Field::Resource(keys) => resource_holds(keys, test, view, row),
        Field::Any(keys) => match attribute(keys, view, row) {
            Some(value) => value_holds(test, value),
            None => resource_holds(keys, test, view, row),
        },
        Field::Anywhere(keys) => places_of(keys).any(|place| field_holds(&place, test, view, row)),
        Field::Within(within, keys) => WithinReader::new(*within, keys, view)
            .is_some_and(|reader| reader.holds(row, &ValueSet::of(&[test]), &mut Vec::new())),
        Field::Signal => word_holds(test, view.signal.of_record()),
        Field::Id(kind, key) => {
            text_field_holds(test, id_of(*kind, key.as_deref(), view, row).as_deref())
        }
        Field::Path(field) => {
            field_holds(field, &FieldTest::OfPath(test.clone().into()), view, row)
        }
        Field::OfPlainLog(field) => is_plain_log(view, row) && field_holds(field, test, view, row),
    }
}

/// Whether a row is a log without a resource.
pub(super) fn is_plain_log(view: &RecordsView<'_>, row: usize) -> bool {
    view.signal == Signal::Logs && !has_resource(view, row)
}

/// Whether a row has a resource with other keys than those that ingest takes from an envelope.
fn has_resource(view: &RecordsView<'_>, row: usize) -> bool {
    let is_of_envelope =
        |member: &str| member.starts_with("k8s.") || member.starts_with(SENDER_KEY);
    let json = view.resource().and_then(|all| all.get(row));
    json.is_some_and(|json| !json.trim_start_matches("{\"").split(",\"").all(is_of_envelope))
}

fn resource_holds(keys: &[String], test: &FieldTest, view: &RecordsView<'_>, row: usize) -> bool {
    view.resource()
        .and_then(|resources| resources.get(row))
        .is_some_and(|json| resource_test_holds(keys, test, json))
}

/// Whether a resource, as typed JSON, passes the test.
pub fn resource_test_holds(keys: &[String], test: &FieldTest, json: &str) -> bool {
    resource_value_passes(keys, json, |value| owned_value_holds(test, value))
}

/// Whether the value of a resource under the first of some keys passes a test.
pub(super) fn resource_value_passes(
    keys: &[String],
    json: &str,
    passes: impl FnOnce(&Value) -> bool,
) -> bool {
    // Most resources can be skipped without parsing them.
    if keys.iter().all(|key| is_plain(key) && !json.contains(key.as_str())) {
        return false;
    }
    let Ok(resource) = Value::from_json(json) else { return false };
    keys.iter().find_map(|key| resource.get(key)).is_some_and(passes)
}

/// A level word stands for its four numbers: `level:warn` is 13 to 16, `level>warn` is 17 and
/// above.
fn severity_holds(test: &FieldTest, view: &RecordsView<'_>, row: usize) -> bool {
    let severity = view.severity(row);
    if view.signal != Signal::Logs {
        return false;
    }
    if let Some(known) = severity_number_holds(test, severity) {
        return known;
    }
    match test {
        FieldTest::Exists => severity.0 > 0 || view.severity_text(row).is_some(),
        // The source's own level, such as `notice2`.
        FieldTest::Compare(..) => text_field_holds(test, view.severity_text(row)),
        _ => text_field_holds(test, Some(view.severity_text(row).unwrap_or(severity.name()))),
    }
}

/// The result for a level, if its number alone determines it.
pub(super) fn severity_number_holds(test: &FieldTest, severity: Severity) -> Option<bool> {
    let FieldTest::Compare(comparison, literal) = test else { return None };
    match (literal.severity, literal.number) {
        (Some(level), _) => Some(
            severity.0 > 0
                && comparison
                    .matches(((severity.0.saturating_sub(1)) / 4).cmp(&((level.0 - 1) / 4))),
        ),
        (None, Some(number)) => Some(comparison.matches(f64::from(severity.0).total_cmp(&number))),
        (None, None) => None,
    }
}

fn time_holds(test: &FieldTest, time: UnixNanos) -> bool {
    match test {
        FieldTest::Exists => true,
        FieldTest::Compare(comparison, Literal { time: Some(wanted), .. }) => {
            comparison.matches(time.cmp(wanted))
        }
        _ => false,
    }
}

/// `body:refused` and `body:"connection refused"` search for words, because the complete body is
/// rarely known.
pub(super) fn body_holds(test: &FieldTest, body: &str) -> bool {
    match test {
        FieldTest::Compare(Comparison::Equal, literal) => {
            let mut wanted = Vec::new();
            words_lowercase(&literal.text, |word| wanted.push(word.to_owned()));
            text_matches(&TextTest::Phrase(wanted), body)
        }
        _ => value_holds(test, ColumnValue::Text(ValueKind::String, body)),
    }
}

fn text_field_holds(test: &FieldTest, text: Option<&str>) -> bool {
    text.is_some_and(|text| word_holds(test, text))
}

/// Whether a word of the form of a line passes a test.
pub(super) fn form_holds(test: &FieldTest, form: &str) -> bool {
    form.split(' ').any(|word| word_holds(test, word))
}

/// Tests a text, or the name of a number.
pub(super) fn word_holds(test: &FieldTest, text: &str) -> bool {
    value_holds(test, ColumnValue::Text(ValueKind::String, text))
}

pub(super) fn duration_holds(test: &FieldTest, nanos: i64) -> bool {
    match test {
        FieldTest::Compare(comparison, Literal { duration_ns: Some(wanted), .. }) => {
            comparison.matches((nanos as f64).total_cmp(wanted))
        }
        _ => value_holds(test, ColumnValue::Text(ValueKind::String, &nanos.to_string())),
    }
}
