//! Sends the traces and logs of a real shop (Nezha's part of Train Ticket), which are converted
//! from CSV.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::harness::Server;
use crate::trace_formats::{
    Says, SourceLine, SourceSpan, assert_matches_source, by_trace, parents, send_lines, send_spans,
};
use needle_test_support::csv::{Row, rows};
use needle_test_support::public_data;

#[test]
fn csv_with_quotes_is_parsed() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("log.csv"), "a,b\r\n\"1,\"\"x\"\"\n2\",\n").unwrap();
    let row = [("a", "1,\"x\"\n2"), ("b", "")].map(|(name, value)| (name.into(), value.into()));
    assert_eq!(rows(folder.path(), ".csv"), [Row::from(row)]);
}

#[test]
#[ignore = "needs public data"]
fn journeys_are_complete_and_every_log_is_on_its_span() {
    let (spans, lines) = source();
    assert!(spans.len() > 10_000 && lines.len() > 5_000);
    let server = Server::start();
    // Half of the records are flushed. The time ranges of both halves overlap, so that some spans
    // are in both.
    let numbered: Vec<_> = lines.iter().enumerate().collect();
    send_spans(&server, &spans[..spans.len() / 2]);
    send_lines(&server, numbered[..lines.len() / 2].iter().copied(), Says::Span);
    server.flush();
    send_spans(&server, &spans[spans.len() / 2..]);
    send_lines(&server, numbered[lines.len() / 2..].iter().copied(), Says::Span);

    let traces = by_trace(&spans);
    assert!(traces.len() > 100);
    for (trace, spans) in traces {
        let journey = server.journey(trace);
        assert_matches_source(&journey, &spans, &parents(&spans));
        assert_logs(&journey, lines.iter().filter(|line| line.trace_id == trace));
    }
}

/// Checks that each log is on the span that it refers to, or on the node for it if the span is
/// missing.
fn assert_logs<'lines>(journey: &Value, lines: impl Iterator<Item = &'lines SourceLine>) {
    let mut expected: BTreeMap<&str, usize> = BTreeMap::new();
    for line in lines {
        *expected.entry(&line.span_id).or_default() += 1;
    }
    let nodes = journey["nodes"].as_array().unwrap();
    let logs = nodes
        .iter()
        .flat_map(|node| node["logs"].as_array().unwrap().iter().map(move |log| (node, log)));
    let mut found: BTreeMap<&str, usize> = BTreeMap::new();
    for (node, log) in logs {
        let at = node["span"]["span_id"]
            .as_str()
            .or_else(|| node["node_id"].as_str().unwrap().strip_prefix("missing-"));
        assert_eq!(log["span_id"].as_str(), at, "{}: {log}", journey["id"]);
        *found.entry(at.unwrap()).or_default() += 1;
    }
    assert_eq!(found, expected, "{}", journey["id"]);
}

/// The spans and logs of the shop.
pub(crate) fn source() -> (Vec<SourceSpan>, Vec<SourceLine>) {
    let data = public_data("nezha_trainticket/2023-01-29");
    let spans = rows(&data, "_trace.csv").iter().map(span).collect();
    (spans, rows(&data, "_log.csv").iter().map(line).collect())
}

/// `ts-user-service` for the pod `ts-user-service-687d654649-lrcwv`.
fn service(pod: &str) -> String {
    pod.rsplitn(3, '-').nth(2).unwrap_or(pod).to_owned()
}

fn span(row: &Row) -> SourceSpan {
    SourceSpan {
        trace_id: row["TraceID"].clone(),
        span_id: row["SpanID"].clone(),
        parent_id: Some(row["ParentID"].clone()).filter(|parent| parent != "root"),
        service: service(&row["PodName"]),
        instance: Some(row["PodName"].clone()),
        name: row["OperationName"].clone(),
        kind: kind(&row["OperationName"]),
        start_ns: number(&row["StartTimeUnixNano"]),
        end_ns: number(&row["EndTimeUnixNano"]),
        ..SourceSpan::default()
    }
}

/// The CSV does not contain the kinds of spans. The Java agent of OpenTelemetry uses these for such
/// names.
fn kind(name: &str) -> i32 {
    const INTERNAL: i32 = 1;
    const SERVER: i32 = 2;
    const CLIENT: i32 = 3;
    const PRODUCER: i32 = 4;
    const CONSUMER: i32 = 5;
    let statement = ["SELECT", "INSERT", "UPDATE", "DELETE"]
        .iter()
        .any(|verb| name.starts_with(&format!("{verb} ts.")));
    match name {
        _ if name.starts_with('/') => SERVER,
        _ if name.starts_with("HTTP ") || statement => CLIENT,
        _ if name.ends_with(" send") => PRODUCER,
        _ if name.ends_with(" process") => CONSUMER,
        _ => INTERNAL,
    }
}

fn line(row: &Row) -> SourceLine {
    // The text is within the JSON of the container runtime.
    let wrapped: Value = serde_json::from_str(&row["Log"]).unwrap();
    SourceLine {
        trace_id: row["TraceID"].clone(),
        span_id: row["SpanID"].clone(),
        service: service(&row["PodName"]),
        instance: Some(row["PodName"].clone()),
        time_ns: number(&row["TimeUnixNano"]),
        text: wrapped["log"].as_str().expect("a text").to_owned(),
    }
}

fn number(text: &str) -> u64 {
    text.parse().unwrap()
}
