//! Compares what each command counts as a failure with the table in `docs/errors.md`.

use serde_json::{Value, json};

use crate::harness::{Server, repository};

const ID: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const SPAN_ID: &str = "00f067aa0ba902b7";
const ERROR: u8 = 2;

/// Sends the records of one request of the service `shop`.
type Sender = fn(&Server);

/// The first cell of each row of the table, with its example.
const CASES: [(&str, Sender); 11] = [
    ("a server span with the status `error`", |server| {
        send_spans(server, &[span(json!({"status": {"code": ERROR}}))]);
    }),
    ("a failed call below a server span without a status", |server| {
        let call = json!({"spanId": "10f067aa0ba902b7", "parentSpanId": SPAN_ID, "kind": 3,
            "status": {"code": ERROR}});
        send_spans(server, &[span(json!({})), span(call)]);
    }),
    ("an error log in a server span without a status", |server| {
        send_spans(server, &[span(json!({}))]);
        send_log(server, json!({"level": "error", "trace_id": ID, "span_id": SPAN_ID}));
    }),
    ("an exception event in a server span without a status", |server| {
        let kind = json!({"key": "exception.type", "value": {"stringValue": "KeyError"}});
        let events = json!([{"name": "exception", "attributes": [kind]}]);
        send_spans(server, &[span(json!({"events": events}))]);
    }),
    ("a warning with an exception in a server span without a status", |server| {
        send_spans(server, &[span(json!({}))]);
        let warning = json!({"level": "warn", "exception.type": "KeyError"});
        send_log(server, with(warning, json!({"trace_id": ID, "span_id": SPAN_ID})));
    }),
    ("an error log of a service that only logs ids", |server| {
        send_log(server, json!({"level": "error", "request_id": ID}));
    }),
    ("a server span without a status, whose HTTP code is 500", |server| {
        let code = json!({"key": "http.response.status_code", "value": {"intValue": "500"}});
        send_spans(server, &[span(json!({"attributes": [code]}))]);
    }),
    ("an access line with 5xx and no level, in a server span without a status", |server| {
        send_spans(server, &[span(json!({}))]);
        send_log(server, with(access_line(502), json!({"trace_id": ID, "span_id": SPAN_ID})));
    }),
    ("an access line with 5xx and no level, in a service without spans", |server| {
        send_log(server, access_line(502));
    }),
    ("an access line with 4xx, and no level", |server| send_log(server, access_line(404))),
    ("an access line with 4xx, and the level error", |server| {
        send_log(server, with(access_line(404), json!({"level": "error"})));
    }),
];

#[test]
fn each_command_counts_the_failures_that_the_manual_lists() {
    let manual = std::fs::read_to_string(repository().join("docs/errors.md")).unwrap();
    let rows = CASES.map(|(name, send)| {
        let server = Server::start();
        send(&server);
        let cells = failures(&server).map(|counts| if counts { "yes" } else { "no" });
        format!("| {name} | {} |", cells.join(" | "))
    });
    let table = rows.join("\n");
    assert!(manual.contains(&format!("---|\n{table}\n\n")), "docs/errors.md lacks:\n{table}");
}

/// Whether `trace`, `errors`, `has:error` and `is:failed` show a failure.
fn failures(server: &Server) -> [bool; 4] {
    let tree = server.cli(&["trace", ID]).stdout;
    let is_marked = String::from_utf8(tree).unwrap().contains('✗');
    let has_group = server.cli(&["errors", "--since", "2020"]).status.success();
    let has_error = !server.search("has:error").is_empty();
    let failed = server.search("is:failed").len();

    let services = server.get("/api/v1/services", &[]).expect(200);
    assert_eq!(services["services"][0]["failed_requests"], failed, "{services}");
    [is_marked, has_group, has_error, failed > 0]
}

/// A server span with some other fields.
fn span(fields: Value) -> Value {
    let span = json!({"traceId": ID, "spanId": SPAN_ID, "name": "GET /cart", "kind": 2,
        "startTimeUnixNano": "1772334000000000000", "endTimeUnixNano": "1772334000100000000"});
    with(span, fields)
}

fn send_spans(server: &Server, spans: &[Value]) {
    let service = json!({"key": "service.name", "value": {"stringValue": "shop"}});
    let batch = json!({"resource": {"attributes": [service]}, "scopeSpans": [{"spans": spans}]});
    let body = json!({"resourceSpans": [batch]}).to_string();
    server.post("/v1/traces", "application/json", body).expect(200);
}

fn send_log(server: &Server, fields: Value) {
    let line = json!({"time": "2026-03-01T03:00:00.050Z", "service": "shop", "msg": "cart"});
    server.send_lines(&[with(line, fields)]);
}

fn access_line(status: u16) -> Value {
    json!({"request_id": ID, "method": "GET", "path": "/cart", "status": status})
}

fn with(mut object: Value, fields: Value) -> Value {
    let Value::Object(fields) = fields else { panic!("{fields} is no object") };
    object.as_object_mut().unwrap().extend(fields);
    object
}
