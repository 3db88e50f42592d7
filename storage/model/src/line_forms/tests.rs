//! `tests/e2e/grafana/parsers.rs` holds the answers with forms equal to those of the parsers.

use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::{LogRow, LogsBuilder, RowIds, TraceId, Value, ValueKind};

const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";

/// The form of a line whose record has these attributes, the service `cart`, the level `WARN`, the
/// message `slow` and a trace.
fn form_of(line: &str, attributes: &str) -> String {
    let mut logs = LogsBuilder::with_capacity(1);
    let Ok(Value::Map(attributes)) = Value::from_json(attributes) else { panic!("{attributes}") };
    attributes.iter().for_each(|(key, value)| logs.attributes().push(key, value));
    logs.set_service(Some("cart"));
    logs.append(&LogRow {
        ids: RowIds { trace_id: TraceId::from_hex(TRACE), ..RowIds::default() },
        severity_text: "WARN",
        body: Some((ValueKind::String, "slow")),
        app_line: Some(line),
        ..LogRow::default()
    });
    let batch = with_forms(Signal::Logs, logs.finish());
    RecordsView::new(Signal::Logs, &batch).line_form(0).unwrap().to_owned()
}

#[test]
fn a_form_lists_the_labels_that_are_not_their_attributes() {
    for (line, attributes, expected) in [
        ("slow", "{}", "text"),
        (r#"{"a":1,"b":{"c":"x"},"d":[1],"e":null}"#, r#"{"a":1,"b.c":"x"}"#, "json"),
        (
            r#"{"time":"10:00:07","level":"WARN","msg":"slow","app":"cart","took":0.250}"#,
            r#"{"took":0.25}"#,
            "json json.time json.level=severity_text json.msg=message json.app=service \
             json.took=number",
        ),
        (r#"{"level":"WARN"}"#, r#"{"level":"other"}"#, "json json.level"),
        (r#"{"a_b":1}"#, r#"{"a_b":1,"a.b":2}"#, "json json.a_b"),
        (r#"{"a":1,"a":2}"#, r#"{"a":2}"#, "json json.a"),
        (r#"{"a":"WARN","a":"slow"}"#, "{}", "json json?"),
        (r#"{"__error__":"x"}"#, r#"{"__error__":"x"}"#, "json json?"),
        (
            r#"{"p95":1.50,"k1234":1.50}"#,
            r#"{"p95":1.5,"k1234":1.5}"#,
            "json json.p95=number json.*",
        ),
        (r#"{"a":-0}"#, r#"{"a":0}"#, "json json.a"),
        (r#"{"a":1,"b":"cut o"#, "{}", "broken"),
        (&format!(r#"{{"trace_id":"{TRACE}"}}"#), "{}", "json"),
        (r#"{"trace_id":"abc"}"#, r#"{"trace_id":"abc"}"#, "json json.trace_id"),
        (
            r#"level=WARN msg="slow" n=5 m=6 empty="#,
            r#"{"n":5}"#,
            "text logfmt.level=severity_text logfmt.msg=message logfmt.m",
        ),
        (r#"{"msg":"GET /a/17?b=1 /a/18?b=2 ok"}"#, "{}", "json json.msg logfmt.*"),
    ] {
        assert_eq!(form_of(line, attributes), expected, "{line}");
    }
}

#[test]
fn a_line_with_very_many_labels_has_a_short_form() {
    let line = String::from_iter((0..100_000).map(|number| format!("k{number}=1 ")));
    assert_eq!(form_of(&line, "{}"), "text logfmt?");
}

#[test]
fn a_log_that_may_have_lost_its_line_has_no_form() {
    let mut logs = LogsBuilder::with_capacity(2);
    for resource in [None, Some(r#"{"service.name":"cart"}"#)] {
        logs.set_resource(resource, None);
        logs.append(&LogRow { body: Some((ValueKind::String, "slow")), ..LogRow::default() });
    }
    let batch = with_forms(Signal::Logs, logs.finish());
    let view = RecordsView::new(Signal::Logs, &batch);
    assert_eq!([view.line_form(0), view.line_form(1)], [None, Some("text")]);
}

/// Values of each kind and spelling, and some that are no JSON.
#[rustfmt::skip]
const VALUES: [&str; 26] = [
    "1", "0", "-0", "01", "-", "1.", "1.50", "1.5", "2.0", "1e2", "true", "truer", "null", "[1, 2]",
    "[", "{}", r#"{"x":1}"#, r#""""#, r#""slow""#, r#""WARN""#, r#""NaN""#, r#""a\"b=c""#,
    r#""\q""#, r#""\ud800""#, "\"a\tb\"", "\"4bf92f3577b34da6a3ce929d0e0e4736\"",
];

/// A line with one of few sequences of keys, and its attributes. These may lack a key.
fn any_log() -> impl Strategy<Value = (String, Vec<(&'static str, Value)>)> {
    let keys = select(
        &[
            ["a", "b.c", "msg"],
            ["a", "b.c", "trace_id"],
            ["a", "a", "b_c"],
            ["b_c", "b.c", "__error__"],
        ][..],
    );
    let value = || prop_oneof![Just(VALUES[0]), select(&VALUES[..])];
    let end = prop_oneof![8 => Just("}"), 1 => select(&["", "} more"][..])];
    (keys, [value(), value(), value()], 0..8_usize, end).prop_map(|(keys, values, lacking, end)| {
        let member = |(key, value): (&str, &str)| match key.split_once('.') {
            Some((outer, inner)) => format!(r#""{outer}":{{"{inner}":{value}}}"#),
            None => format!(r#""{key}": {value}"#),
        };
        let members = Vec::from_iter(keys.into_iter().zip(values).map(member));
        let stored = values.map(|json| Value::from_json(json).unwrap_or(Value::Empty));
        let attributes = keys.into_iter().zip(stored).enumerate().filter(|(at, _)| *at != lacking);
        (format!("{{{}{end}", members.join(",")), attributes.map(|(_, it)| it).collect())
    })
}

proptest! {
    #[test]
    fn the_search_for_values_finds_those_of_all_pairs(line in r#"[a="\\ \t]{0,16}"#) {
        let all = logfmt_pairs(&line).flatten().filter(|(_, value)| !value.is_empty());
        prop_assert_eq!(Vec::from_iter(parsers::logfmt_values(&line)), Vec::from_iter(all));
    }

    #[test]
    fn a_shape_gives_the_form_that_the_parser_gives(
        all in prop::collection::vec(any_log(), 1..60),
    ) {
        let mut logs = LogsBuilder::with_capacity(0);
        for (line, attributes) in &all {
            attributes.iter().for_each(|(key, value)| logs.attributes().push(key, value));
            logs.append(&LogRow {
                ids: RowIds { trace_id: TraceId::from_hex(TRACE), ..RowIds::default() },
                severity_text: "WARN",
                body: Some((ValueKind::String, "slow")),
                app_line: Some(line),
                ..LogRow::default()
            });
        }
        let batch = with_forms(Signal::Logs, logs.finish());
        let view = RecordsView::new(Signal::Logs, &batch);
        for (row, (line, _)) in all.iter().enumerate() {
            // A line that does not borrow from its batch has no shape.
            let mut writer = FormWriter::new(&view);
            let parsed = writer.form(row, line.clone().into());
            prop_assert_eq!(view.line_form(row), Some(parsed), "{}", line);
        }
    }
}
