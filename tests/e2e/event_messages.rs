//! Tests that a log without a body has its message in every condition and every output.

use serde_json::{Value, json};

use crate::harness::{Server, stdout_of};

const ID: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const SPAN_ID: &str = "00f067aa0ba902b7";
const DECLINED: &str = "card 0 declined";
const LOGIN: &str = "user.login";
const RETRIED: &str = "retried n=5";
const PAID: &str = "paid";

/// Queries, and the messages that they find.
const CONDITIONS: [(&str, &[&str]); 16] = [
    ("message:declined", &[DECLINED]),
    ("message:\"card 0 declined\"", &[DECLINED]),
    ("| where message=\"card 0 declined\"", &[DECLINED]),
    ("message:decl*", &[DECLINED]),
    ("message:*0*", &[DECLINED]),
    ("message:/^card/", &[DECLINED]),
    ("message:(declined OR login OR a OR b OR c)", &[DECLINED, LOGIN]),
    ("message:*", &[DECLINED, LOGIN, RETRIED, PAID]),
    ("message!=declined", &[LOGIN, RETRIED, PAID]),
    ("-message:login", &[DECLINED, RETRIED, PAID]),
    ("message:\"\"", &[]),
    ("message:exception", &[]),
    ("/0 decl/", &[DECLINED]),
    ("needle.line:/^user/", &[LOGIN]),
    ("needle.line:/rpc/", &[]),
    ("-needle.line:/declined/", &[LOGIN, RETRIED, PAID]),
];

#[test]
fn a_log_without_a_body_has_its_message_everywhere() {
    // Java's SDK sends no body, and Python's an empty value.
    for body in [None, Some(json!({})), Some(json!({"stringValue": ""}))] {
        let server = server_with(body.as_ref());
        for _ in ["in memory", "in a shard"] {
            check_conditions(&server);
            check_outputs(&server);
            check_grafana(&server);
            server.flush();
        }
    }
}

fn check_conditions(server: &Server) {
    for (query, expected) in CONDITIONS {
        let found = server.search(&format!("kind:log {query}"));
        let message = |log: &Value| log.get("short_body").unwrap_or(&log["body"]).clone();
        assert_eq!(Vec::from_iter(found.iter().rev().map(message)), expected, "{query}");
    }
}

fn check_outputs(server: &Server) {
    let grep = |options: &[&str]| {
        stdout_of(&server.cli(&[&["grep", "--since", "2020", "kind:log"], options].concat()))
    };
    for options in [&["-o", "raw"][..], &["-o", "line"], &["-o", "csv", "--fields", "message"]] {
        let printed = grep(options);
        let mut lines = Vec::from_iter(printed.lines().filter(|line| *line != "message"));
        lines.sort_unstable();
        assert_eq!(lines, [DECLINED, PAID, RETRIED, LOGIN], "{options:?}");
    }
    let rows = grep(&[]);
    assert!(rows.contains(LOGIN) && rows.matches(DECLINED).count() == 1, "{rows}");
}

fn check_grafana(server: &Server) {
    for (stages, line) in [
        (r#"|= "declined""#, DECLINED),
        (r#"|> "user.<_>""#, LOGIN),
        (r#"| logfmt | n="5""#, RETRIED),
        (r#"|= "login" | line_format "{{__line__}}!""#, "user.login!"),
    ] {
        let query = format!(r#"{{service_name="shop"}} {stages}"#);
        let parameters = [("query", &*query), ("start", "1772334000"), ("end", "1772334001")];
        let answer = server.get("/loki/api/v1/query_range", &parameters).expect(200);
        let streams = answer["data"]["result"].as_array().unwrap();
        assert_eq!(Vec::from_iter(streams.iter().map(|it| &it["values"][0][1])), [line], "{query}");
    }

    let tempo = server.get(&format!("/tempo/api/traces/{ID}"), &[]).expect(200);
    let events = tempo["batches"][0]["scopeSpans"][0]["spans"][0]["events"].as_array().unwrap();
    let names = Vec::from_iter(events.iter().map(|event| &event["name"]));
    assert_eq!(names, [DECLINED, LOGIN, RETRIED, PAID]);
    let jaeger = server.get(&format!("/jaeger/api/traces/{ID}"), &[]).expect(200);
    let field = &jaeger["data"][0]["spans"][0]["logs"][1]["fields"][0];
    assert_eq!([&field["key"], &field["value"]], ["event", LOGIN]);
}

/// A server with one span and four logs, of which only the last has another body.
fn server_with(body: Option<&Value>) -> Server {
    let pair = |key: &str, text: &str| json!([{"key": key, "value": {"stringValue": text}}]);
    let mut logs = [
        json!({"eventName": "rpc.exception", "attributes": pair("exception.message", DECLINED)}),
        json!({"eventName": LOGIN, "attributes": pair("u", "ann")}),
        json!({"attributes": pair("exception.message", RETRIED)}),
        json!({"eventName": LOGIN, "attributes": pair("exception.message", "late declined"),
            "body": {"stringValue": PAID}}),
    ];
    for (at, log) in logs.iter_mut().enumerate() {
        log["timeUnixNano"] = json!(format!("17723340000{at}0000000"));
        (log["traceId"], log["spanId"]) = (json!(ID), json!(SPAN_ID));
        if let Some(body) = body.filter(|_| log.get("body").is_none()) {
            log["body"] = body.clone();
        }
    }
    let span = json!({"traceId": ID, "spanId": SPAN_ID, "name": "GET /cart", "kind": 2,
        "startTimeUnixNano": "1772334000000000000", "endTimeUnixNano": "1772334000100000000"});
    let resource = json!({"attributes": pair("service.name", "shop")});
    let logs = json!({"resource": resource, "scopeLogs": [{"logRecords": logs}]});
    let spans = json!({"resource": resource, "scopeSpans": [{"spans": [span]}]});

    let server = Server::start();
    for (path, request) in [
        ("/v1/logs", json!({"resourceLogs": [logs]})),
        ("/v1/traces", json!({"resourceSpans": [spans]})),
    ] {
        server.post(path, "application/json", request.to_string()).expect(200);
    }
    server
}
