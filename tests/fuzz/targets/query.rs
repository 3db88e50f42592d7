//! Parses queries. Any text must be parsed or rejected with a valid position. A parsed query must
//! have the same meaning in parentheses and when it is repeated, and the opposite one when it is
//! negated.

use std::sync::LazyLock;

use needle_query::{Query, QueryError, describe};
use needle_storage::BodyFormat;
use needle_storage::DecodedRequest;
use needle_storage::model::RecordsView;
use needle_storage::predicate::Predicate;

use super::{decode, same};
use crate::Target;
use crate::examples::queries;
use crate::files::workload;
use crate::workload::Signal;

pub(super) const QUERY: Target = Target {
    name: "query",
    read: query,
    seeds,
    words: &[
        "(",
        ")",
        " AND ",
        " OR ",
        "NOT ",
        "-",
        "service:",
        "level>=",
        "duration>",
        "500ms",
        "kind:span",
        "kind:log",
        "status:error",
        "has:exception",
        "is:root",
        "id:",
        "trace:",
        "request:",
        "span:",
        "attr.",
        "resource.",
        "body:",
        "name:",
        "/a(b|c)+/",
        "\"",
        "'",
        "*",
        "|",
        " | count() by service",
        " | p95(duration) by ",
        " every 1m",
        " | top 3 ",
        " | sort -count",
        " | limit 5",
        "=~",
        "!=",
        "<=",
        "[",
        " TO ",
        "&&",
        "||",
        "\\",
        "\u{202e}",
        "\u{0}",
        "4bf92f3577b34da6a3ce929d0e0e4736",
        "2026-11-01T10:00:00Z",
        "(a{1000}){1000}",
        ",",
        "timestamp>",
        "_exists_:",
        "{n}",
        "http.response.status_code",
        "patterns",
        "1e400",
        "-9223372036854775808",
        "nan",
        "true",
    ],
    bytes_max: 512,
    // Compiled regular expressions have their own limit.
    memory_bytes: 64 << 20,
    soak_runs: 100_000,
};

pub(super) const EDITOR: Target =
    Target { name: "editor", read: editor, soak_runs: 20_000, ..QUERY };

/// Steps and functions that the examples of the manual lack.
pub(super) const RARE_STEPS: [&str; 11] = [
    "{service_name=~\".+\"} |= \"a\" level:info | count()",
    "| set a = template_call('add', '0x1f', '2.0'), b = template_call('mulf', '1.5e3', 0.1)",
    "| set a = template_call('substr', 1, 3, body), b = template_call('lt', body, 'b')",
    "| set a = template_call('printf', '%g %5.2s %x', 0.5, body, 7)",
    "| set a = if(level:error, lower(body), concat('x', 1.5s)), b = replace(body, /(a)/, '$1')",
    "| set a = round(pow(-2, 3) % 7, 2), b = subnet('10.1.2.3', 24), c = coalesce(x, bytes('2 kB'))",
    "| set a = event(a:b, 'k'), b = links('k'), c = member(labels(stream_labels(), 'a', 1), 'a')",
    "| where fits(body, '<_> a') | set a = convert(body, 'seconds'), b = template_call('div', 4, 2)",
    "| where trace_group(name, kind:span) | set a = self_time(), b = own_time(), c = total(1)",
    "| p99.9(duration), stddev(duration), last(name) every 1m offset 15s",
    "{service_name=~\".+\"} | line_format `{{printf \"%-5.2f %q\" 1.5 .service_name}}`",
];

/// Logs and spans with fields of all types.
static RECORDS: LazyLock<Vec<DecodedRequest>> = LazyLock::new(|| {
    let json = r#"{"time":"2026-06-01T12:00:00Z","level":"warn","service":"shop","msg":"payment refused: a (b)","request_id":"req-7","code":502,"share":0.5,"ok":true,"none":null,"list":[1,"x"]}
{"time":"2026-06-01T12:00:01Z","level":"info","msg":"\u202eabc","trace_id":"4bf92f3577b34da6a3ce929d0e0e4736","code":"502"}
"#;
    let bodies = [
        (BodyFormat::OtlpLogsProtobuf, Signal::Logs),
        (BodyFormat::OtlpTracesProtobuf, Signal::Spans),
    ];
    let sent = bodies.into_iter().flat_map(|(format, signal)| {
        workload(signal).into_iter().take(2).map(move |body| (format, body))
    });
    let bodies = sent.chain([(BodyFormat::JsonLogs, json.as_bytes().to_vec())]);
    bodies.map(|(format, body)| decode(format, &body).unwrap()).collect()
});

fn query(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let query = match Query::parse(&text) {
        Ok(query) => query,
        Err(error) => return placed(&text, &error),
    };
    let found = matches(query.filter());
    // A whole query of another language is no condition that others can join.
    if query.is_pasted() || Query::pipe_position(&text).is_some() {
        return;
    }
    assert!(!query.makes_table(), "a query without a pipe makes a table");
    // A backslash at the end is a literal one. Before another character, it would escape that
    // character.
    if text.ends_with('\\') {
        return;
    }
    // A single apostrophe is a letter, but two of them would be quotes.
    let forms = if text.contains(['\'', '\u{2018}', '\u{2019}']) { 3 } else { 5 };
    // Only one form is tested for each text. Otherwise most of the time would be spent on parsing
    // the same text.
    let form = crc32fast::hash(input) % forms;
    let again = match form {
        0 => format!("NOT ({text}\n)"),
        1 => format!("({text}\n)"),
        2 => format!(" {text} "),
        3 => format!("({text}\n) OR ({text}\n)"),
        _ => format!("({text}\n) AND ({text}\n)"),
    };
    // A longer or deeper query can be rejected.
    let Ok(other) = Query::parse(&again) else { return };
    let meant = matches(other.filter()).into_iter().map(|found| found != (form == 0)).collect();
    same(&found, &meant, "in other words it means something else");
}

/// Describes and completes a text as for the editor of the browser, which must accept exactly the
/// queries that the parser accepts.
fn editor(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let caret = crc32fast::hash(input) as usize % (text.len() + 1);
    let description = describe(&text, Some(text.floor_char_boundary(caret)));
    same(&description.error.is_none(), &Query::parse(&text).is_ok(), "whether it is valid");
    for token in &description.tokens {
        assert!(token.start <= token.end && token.end <= text.len(), "{token:?} is outside");
    }
}

pub(super) fn placed(text: &str, error: &QueryError) {
    let QueryError::Language { message, position, caret } = error else {
        panic!("not an error of the language: {error}")
    };
    assert!(*position <= text.len() && text.is_char_boundary(*position), "{message} at {position}");
    assert!(caret.contains('^') && !message.is_empty());
}

fn matches(predicate: &Predicate) -> Vec<bool> {
    let mut found = Vec::new();
    for decoded in RECORDS.iter() {
        let view = RecordsView::new(decoded.signal, &decoded.records);
        found.extend((0..view.len()).map(|row| predicate.matches(&view, row)));
    }
    found
}

fn seeds() -> Vec<Vec<u8>> {
    let golden: Vec<serde_json::Value> =
        serde_json::from_str(include_str!("../../../query/language/golden.json")).unwrap();
    let golden =
        golden.iter().filter_map(|entry| Some(entry["query"].as_str()?.as_bytes().to_vec()));
    let examples = ["query", "pipe", "refused"].into_iter().flat_map(queries).map(Vec::from);
    let habits = [
        "a:[1 TO 5} && b IN (1, 'x') || !c",
        "{kind=server} >> {status=error}",
        "level:error | patterns",
    ];
    golden.chain(examples).chain(RARE_STEPS.map(Vec::from)).chain(habits.map(Vec::from)).collect()
}
