//! Tests that a word in a drop rule does not match a JSON key.

use needle_test_support::protocols::{PORTS, recorded_with};
use serde_json::json;

use crate::harness::{Server, needle, poll, run};
use crate::otlp::configured;

const ERROR: &str = r#"{"level":"error","msg":"charge failed","debug":false}"#;

/// A query, a line, and whether the line is dropped.
const CASES: &[(&str, &str, bool)] = &[
    ("debug", ERROR, false),
    ("debug", r#"{"msg":"a", "b": [{"c": {"debug" : 1}}]}"#, false),
    ("debug", r#"{"msg":"a","config":"{\n \"debug\":1}"}"#, false),
    ("debug", r#"ERROR invalid settings {"debug":false,"po"#, false),
    ("debug", r#"{"debug":false}"#, false),
    ("debug", r#"{"msg":"debug output","debug":true}"#, true),
    ("debug", r#"{"msg":"a","tags":["b","debug"],"debug":1}"#, true),
    ("debug", "DEBUG cache warm", true),
    ("healthz", r#"Get "/healthz": ok"#, true),
    ("deb*", ERROR, false),
    ("*ebu*", ERROR, false),
    ("body:debug", ERROR, false),
    ("*:debug", ERROR, false),
    ("debug OR trace", ERROR, false),
    ("debug OR charge", ERROR, true),
    ("cache.hit", r#"{"msg":"a","cache":{"hit":false}}"#, false),
    (r#""cache hit""#, r#"{"msg":"a","cache_hit":false}"#, false),
    (r#""debug false""#, ERROR, true),
    ("debug:false", ERROR, true),
    ("/debug/", ERROR, true),
    ("NOT debug", ERROR, false),
    ("NOT trace", ERROR, true),
    ("NOT (trace OR NOT debug)", ERROR, false),
];

#[test]
fn a_match_of_keys_alone_drops_nothing() {
    let rules = CASES.iter().enumerate().map(|(at, (query, ..))| {
        format!("[[drop]]\nname = 'r{at}'\nquery = 'service:s{at} AND ({query})'\n")
    });
    let (_folder, server) = configured(&String::from_iter(rules));
    for (at, (query, line, is_dropped)) in CASES.iter().enumerate() {
        server.post(&format!("/api/v1/logs?service=s{at}"), "text/plain", line).expect(200);
        let service = json!({"key": "service.name", "value": {"stringValue": format!("s{at}")}});
        let logs = json!({"resourceLogs": [{"resource": {"attributes": [service]},
            "scopeLogs": [{"logRecords": [{"body": {"stringValue": line}}]}]}]});
        server.post("/v1/logs", "application/json", logs.to_string()).expect(200);
        let stored = server.search(&format!("service:s{at}")).len();
        assert_eq!(stored, if *is_dropped { 0 } else { 2 }, "{query} on {line}");
    }
}

#[test]
fn a_bare_word_gets_a_warning_and_matches_a_key_of_no_protocol() {
    let folder = tempfile::tempdir().unwrap();
    let settings = folder.path().join("needle.toml");
    let rules = "drop = [{ name = 'bare', query = 'debug' }, { name = 'b', query = 'body:ping' }]";
    std::fs::write(&settings, rules).unwrap();
    let config = format!("--config={}", settings.display());
    let server = Server::start_with(&[&PORTS[..], &[&config]].concat());

    let all = recorded_with(|_| ERROR.to_owned());
    all.iter().for_each(|it| it.send(server.process()));
    let map = json!({"kvlistValue": {"values": [{"key": "debug", "value": {"boolValue": false}}]}});
    let logs = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [{"body": map}]}]}]});
    server.post("/v1/logs", "application/json", logs.to_string()).expect(200);
    poll("all records", || (server.search("*").len() > all.len()).then_some(()));

    let dry_run = run(&mut needle(&["send", "--dry-run", &config, settings.to_str().unwrap()]));
    for said in [server.process().stderr(), String::from_utf8(dry_run.stderr).unwrap()] {
        assert_eq!(said.matches("body:WORD").count(), 1, "{said}");
    }
}
