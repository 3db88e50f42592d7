//! Parses the texts of stored records as queries do: SQL statements, URLs, patterns, stack traces,
//! and the lines that steps take apart.

use std::sync::LazyLock;

use needle_query::{Query, StepRunner, certain_ids, convert, fits};
use needle_storage::line_forms::{json_labels, json_member, logfmt_pairs};
use needle_storage::model::labels::{Derived, LabelSource, is_same_request};
use needle_storage::model::{Record, RecordId, RecordsView, Span, SpanKind, Value};
use needle_storage::{BodyFormat, operation_of, readable, short_message, split, template_of};
use serde_json::json;

use super::{decode, same};
use crate::Target;
use crate::files::workload;
use crate::workload::Signal;

pub(super) const MESSAGES: Target = Target {
    name: "messages",
    read: messages,
    seeds: || SEEDS.map(Vec::from).into(),
    words: &[
        "'",
        "\"",
        "`",
        "--",
        "/*",
        "$$",
        " FROM ",
        "(?, ?)",
        "://",
        "%",
        "\\u",
        "<_>",
        "=",
        "é",
        "\n\tat ",
        "\nCaused by: ",
        "1e400",
        "99999999999999999999",
    ],
    bytes_max: 1024,
    memory_bytes: 1 << 20,
    soak_runs: 50_000,
};
pub(super) const FUNCTIONS: Target = Target {
    name: "functions",
    read: functions,
    memory_bytes: 2 * PLAN_BYTES_MAX,
    soak_runs: 100,
    ..MESSAGES
};

const PLAN_BYTES_MAX: usize = 32 << 20;

const SEEDS: [&str; 19] = [
    "%g %x %5.2s",
    "/* a */ WITH t AS (SELECT 1.5e3) SELECT * FROM \"s\".`t` WHERE a IN (1, 'it''s', $1) -- b",
    "INSERT INTO [orders] (a, b) VALUES (0x1f, $q$x$q$), (:b, E'\\'')",
    "https://user@shop.example:8443/cart/7d3f9a52-11c0-4f0e-8000-000000000001/%C3%A4?a=b+c#d",
    "GET /orders/{id}/items/17",
    "2026-06-01 12:00:00,123 INFO [main] a.Cart - bob@example.org at 10.0.0.1:80 took 12ms /a/b",
    r#"{"a":{"b":[1,2.5,"\u00e4\n"]},"c d":null,"msg":"paid"}"#,
    r#"a=1 b="x \"y\" \u00e4" c= d trace_id=4bf92f3577b34da6a3ce929d0e0e4736"#,
    "a.Failed: no\n\tat a.B.c(B.java:7)\nCaused by: java.io.IOException: x\n\tat a.D$1.e(D.java:1)",
    "Traceback (most recent call last):\n  File \"/a/b.py\", line 7, in c\n    d()\nKeyError: 'e'",
    "TypeError: no\n    at async a.b (/c/d.js:1:2)\n    at /node_modules/e.js:3:4",
    "panic: no\n\ngoroutine 1 [running]:\nmain.a(0x1)\n\t/b/c.go:7 +0x1d",
    "/a/b.rb:7:in `c': no (KeyError)\n#0 /a/b.php(7): C->d()",
    "1h30m2.5s",
    "1,024.5 KiB",
    "2001:db8::1",
    "2026-06-01T12:00:00.5+02:00",
    "%-8.2f <_> %05d %q %%",
    "a=b,ot=rv:1;th:c8",
];

static SPAN: LazyLock<Span> = LazyLock::new(|| {
    let decoded = decode(BodyFormat::OtlpTracesProtobuf, &workload(Signal::Spans)[0]).unwrap();
    match RecordsView::new(decoded.signal, &decoded.records).record(0) {
        Record::Span(span) => *span,
        Record::Log(_) => unreachable!("the request has only spans"),
    }
});

/// Makes the span of a call that has the text in each of these attributes.
fn span_with(keys: &[&str], text: &str) -> Span {
    let mut span = Span { kind: SpanKind::CLIENT, name: "GET".to_owned(), ..SPAN.clone() };
    let attributes = keys.iter().map(|key| ((*key).to_owned(), Value::String(text.into())));
    span.common.attributes = attributes.collect();
    span
}

fn messages(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    for keys in [["db.system", "db.statement"], ["http.method", "url.full"]] {
        let span = span_with(&keys, &text);
        let source = LabelSource::of_span(&span);
        drop([Derived::Label, Derived::Target, Derived::StatementPattern].map(|it| source.get(it)));
    }
    assert_ne!(is_same_request(&text, &text), Some(false), "a request differs from itself");

    let template = template_of(&text);
    drop(readable(&template));
    drop(split(&template));
    drop(operation_of(&text));
    drop(short_message(&SPAN.common, &text));
    drop(certain_ids(&text));

    // Loki's parsers.
    json_labels(&text, &mut |name, _| assert!(name.is_ascii(), "{name:?} is no label"));
    drop(json_member(&text, &["a", "b", "2"].map(str::to_owned)));
    let object = json!({ "a": text }).to_string();
    if !text.contains(char::REPLACEMENT_CHARACTER) {
        same(&json_member(&object, &["a".to_owned()]), &Some(text.clone()), "a quoted text");
    }
    assert!(logfmt_pairs(&text).count() <= text.len(), "it has more pairs than bytes");
    fits(&text, &text);
    for unit in ["number", "seconds", "bytes"] {
        assert!(!convert(&text, unit).is_some_and(f64::is_nan), "NaN as {unit}");
    }
}

/// Runs the steps and functions that parse a text. No text may fail the query or lose its row.
fn functions(input: &[u8]) {
    // Planning takes most of the time, and each assignment would be another step.
    const STEPS: &str = "| set a = concat(error_group(), duration(t), bytes(t), url_decode(t), \
        subnet(t, 24), t - t, sample_weight(), template_call('printf', t, 1.5, 7, 'a')) \
        | parse json from t | parse logfmt from t";
    static QUERY: LazyLock<Query> = LazyLock::new(|| Query::parse(STEPS).unwrap());
    static RUNNER: LazyLock<StepRunner> =
        LazyLock::new(|| StepRunner::new(QUERY.clone(), PLAN_BYTES_MAX, (None, None)));
    let text = String::from_utf8_lossy(input);
    let mut span = span_with(&["exception.stacktrace", "t"], &text);
    span.common.record_id = RecordId(1);
    span.status_message = Some(text.to_string());
    span.trace_state = Some(text.to_string());
    let result = RUNNER.run(&[Record::Span(span.into())], QUERY.filter().clone());
    same(&result.unwrap().rows.len(), &1, "the number of rows");
}
