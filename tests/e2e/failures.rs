//! Tests that all commands count the same failed requests, and name the same reasons.

use serde_json::{Value, json};

use crate::harness::{Server, json_lines, needle, run, stdout_of};

const ID: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const SPAN_ID: &str = "00f067aa0ba902b7";
const CALL_ID: &str = "10f067aa0ba902b7";
const OK: u8 = 1;
const ERROR: u8 = 2;

/// Sends the records of one request of the service `shop`.
type Sender = fn(&Server);

/// Requests that have failed, each with the title of its error.
const FAILED: [(&str, Sender); 11] = [
    ("GET /cart", |server| send_spans(server, &[span(json!({"status": {"code": ERROR}}))])),
    ("GET /cart: 500", |server| send_spans(server, &[answered("http.status_code", "500")])),
    ("GET /cart: 503", |server| {
        let span = answered("http.response.status_code", "503");
        send_spans(server, &[with(span, json!({"status": {"code": OK}}))]);
    }),
    ("GET /cart: UNAVAILABLE", |server| {
        send_spans(server, &[answered("rpc.grpc.status_code", "14")]);
    }),
    ("GET /cart: INTERNAL", |server| {
        send_spans(server, &[answered("rpc.status_code", "INTERNAL")]);
    }),
    ("get /cart: 500", |server| {
        let spans = json!([{"traceId": ID, "id": SPAN_ID, "name": "get /cart", "kind": "SERVER",
            "timestamp": 1_772_334_000_000_000_u64, "duration": 100_000,
            "localEndpoint": {"serviceName": "shop"}, "tags": {"http.status_code": "500"}}]);
        assert_eq!(server.post("/api/v2/spans", "application/json", spans.to_string()).status, 202);
    }),
    ("GET /cart: 502: cart", |server| send_log(server, access_line(502))),
    ("GET /cart: no response: cart", |server| send_log(server, access_line(0))),
    ("GET /cart: 504: cart", |server| {
        send_spans(server, &[span(json!({}))]);
        send_log(server, in_span(access_line(504)));
    }),
    ("500: cart", |server| {
        send_log(server, json!({"level": "info", "request_id": ID, "status": 500}));
    }),
    ("cart", |server| send_log(server, json!({"level": "error", "request_id": ID}))),
];

/// Requests that have not failed, each with the number of its errors.
const NOT_FAILED: [(u64, Sender); 7] = [
    (1, |server| send_spans(server, &[span(json!({})), failed_call(json!({}))])),
    (1, |server| {
        send_spans(server, &[span(json!({}))]);
        send_log(server, in_span(json!({"level": "error"})));
    }),
    (1, |server| {
        let events = json!([{"name": "exception", "attributes": texts(&THROWN)}]);
        send_spans(server, &[span(json!({"events": events}))]);
    }),
    (0, |server| send_spans(server, &[answered("http.status_code", "404")])),
    (0, |server| send_spans(server, &[answered("rpc.status_code", "NOT_FOUND")])),
    (0, |server| send_log(server, access_line(404))),
    (1, |server| send_log(server, with(access_line(404), json!({"level": "error"})))),
];

const THROWN: [(&str, &str); 3] = [
    ("exception.type", "java.io.EOFException"),
    ("exception.message", "rope ended"),
    ("exception.stacktrace", "java.io.EOFException: rope ended\n\tat a.Rope.pull(Rope.java:7)"),
];

#[test]
fn every_command_counts_a_failed_request() {
    for (title, send) in FAILED {
        let server = Server::start();
        send(&server);
        for _ in ["in memory", "in a shard"] {
            assert_failed_requests(&server, 1, title);
            let errors = server.get("/api/v1/errors", &[]).expect(200);
            let group = &errors["groups"][0];
            let found = json!([errors["total"], errors["total_requests"], group["title"]]);
            assert_eq!(found, json!([1, 1, title]));
            assert_eq!(server.search(group["query"].as_str().unwrap()).len(), 1, "{group}");
            let listed = server.get("/api/v1/journeys", &[("q", "is:failure")]).expect(200);
            let journey = &listed["journeys"][0];
            assert_eq!(journey["errors"], 1, "{title}");
            assert_eq!(journey["first_error"]["service"], "shop", "{title}");
            server.flush();
        }
    }
}

#[test]
fn no_command_counts_a_request_that_was_rejected_or_has_recovered() {
    for (number, (errors, send)) in NOT_FAILED.into_iter().enumerate() {
        let server = Server::start();
        send(&server);
        assert_failed_requests(&server, 0, &format!("case {number}"));
        assert_eq!(server.get("/api/v1/errors", &[]).expect(200)["total"], errors, "{number}");
    }
}

#[track_caller]
fn assert_failed_requests(server: &Server, expected: usize, case: &str) {
    let services = server.get("/api/v1/services", &[]).expect(200);
    let is_marked = server.journey(ID)["nodes"][0]["status"] == "error";
    let failed = server.search("is:failed").len();
    let counts = json!([failed, services["services"][0]["failed_requests"], u8::from(is_marked)]);
    assert_eq!(counts, json!([expected, expected, expected]), "{case}");
}

#[test]
fn the_failed_lines_of_a_file_are_a_group() {
    let line = |(second, agent)| {
        let time = format!("01/Mar/2026:03:00:0{second} +0000");
        format!("10.0.0.1 - - [{time}] \"GET /cart HTTP/1.1\" 503 12 \"-\" \"{agent}\"\n")
    };
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("nginx.log");
    std::fs::write(&file, [(1, "curl"), (2, "Wget"), (3, "Lynx")].map(line).concat()).unwrap();
    let output = run(&mut needle(&["errors", "--json", "--file", file.to_str().unwrap()]));
    let [group] = &json_lines(&stdout_of(&output))[..] else { panic!("{output:?}") };
    let found = json!([group["title"], group["count"], group["requests"]]);
    assert_eq!(found, json!(["GET /cart: 503", 3, 3]));
}

#[test]
fn an_access_line_adds_no_error_to_the_exception_of_its_request() {
    let server = Server::start();
    for number in 0..5 {
        let id = json!({"request_id": format!("req-7f3a9c1e-{number}")});
        send_log(&server, with(access_line(500), id.clone()));
        if number < 3 {
            send_log(&server, with(json!({"level": "error", "msg": "no stock"}), id));
        }
    }
    let errors = server.get("/api/v1/errors", &[]).expect(200);
    let counts = |group: &Value| {
        json!([
            group["title"],
            group["count"],
            server.search(group["query"].as_str().unwrap()).len()
        ])
    };
    let groups = Vec::from_iter(errors["groups"].as_array().unwrap().iter().map(counts));
    assert_eq!(groups, [json!(["no stock", 3, 3]), json!(["GET /cart: 500: cart", 2, 2])]);
    assert_eq!(json!([errors["total"], errors["total_requests"]]), json!([5, 5]));

    send_log(&server, json!({"service": "proxy", "method": "GET", "path": "/", "status": 502}));
    let notes = server.get("/api/v1/errors", &[]).expect(200)["notes"].to_string();
    assert!(notes.contains("between 5 and 6 requests"), "{notes}");
}

#[test]
fn the_first_error_is_that_of_a_callee_that_logs_only_its_status() {
    // A busy callee writes its line after its caller has logged the response.
    for written in ["040", "070"] {
        let server = Server::start();
        let at = |ms: &str, service: &str, duration_ms: u32| {
            let time = format!("2026-03-01T03:00:00.{ms}Z");
            json!({"time": time, "service": service, "duration_ms": duration_ms})
        };
        send_log(&server, with(access_line(500), at(written, "stock", 30)));
        send_log(&server, json!({"level": "error", "msg": "bad gateway", "request_id": ID}));
        send_log(&server, with(access_line(502), at("090", "shop", 89)));
        let first = &server.journey(ID)["first_error"];
        let found = json!([first["service"], first["text"]]);
        assert_eq!(found, json!(["stock", "GET /cart failed with 500"]), "{written}");
    }
}

#[test]
fn calls_count_alike_under_the_old_and_the_new_keys() {
    let old = [("peer.service", "tax"), ("rpc.grpc.status_code", "14")];
    let new = [("server.service.name", "tax"), ("rpc.status_code", "UNAVAILABLE")];
    for (keys, system) in [(old, "messaging.system"), (new, "messaging.system.name")] {
        let server = Server::start();
        let call = json!({"spanId": CALL_ID, "parentSpanId": SPAN_ID, "kind": 3, "name": "Charge",
            "attributes": texts(&[keys[0], keys[1], ("server.address", "10.0.0.7")])});
        let message = json!({"spanId": "20f067aa0ba902b7", "parentSpanId": SPAN_ID, "kind": 4,
            "attributes": texts(&[(system, "kafka"), ("messaging.destination.name", "orders")])});
        send_spans(&server, &[span(json!({})), span(call), span(message)]);
        server.flush();

        let queues = [("messaging.system", "kafka"), ("messaging.system.name", "kafka")];
        for (key, value) in old.into_iter().chain(new).chain(queues) {
            assert_eq!(server.search(&format!("{key}:{value}")).len(), 1, "{key} in {keys:?}");
        }
        assert_eq!(server.search("rpc.grpc.status_code>0").len(), 1);
        assert!(server.search("rpc.grpc.status_code!=14").is_empty());

        let errors_by = |path: &str, list: &str, name: &str| {
            let answer = server.get(path, &[]).expect(200);
            let all = answer[list].as_array().unwrap().iter();
            Value::from_iter(all.map(|it| (it[name].as_str().unwrap(), it["errors"].clone())))
        };
        let calls = errors_by("/api/v1/services/calls", "calls", "target");
        assert_eq!(calls, json!({"tax": 1, "kafka orders": 0}));
        assert_eq!(errors_by("/api/v1/services/graph", "edges", "callee")["tax"], 1);
        assert_eq!(server.journey(ID)["first_error"]["text"], "Charge failed with UNAVAILABLE");
    }
}

#[test]
fn an_exception_in_a_log_says_as_much_as_an_event() {
    let call = json!({"attributes": texts(&[("error.type", THROWN[0].1)])});
    let as_event = Server::start();
    let events = json!({"events": [{"name": "exception", "attributes": texts(&THROWN)}]});
    send_spans(&as_event, &[span(json!({})), failed_call(with(call.clone(), events))]);
    let expected = as_event.journey(ID)["first_error"].clone();
    assert_eq!(expected["text"], "rope ended");

    // The log is written before the end of the span, with it, or after it.
    for time in ["1772334000099980000", "1772334000100000000", "1772334000100020000"] {
        let server = Server::start();
        send_spans(&server, &[span(json!({})), failed_call(call.clone())]);
        let log = json!({"timeUnixNano": time, "severityNumber": 13, "traceId": ID,
            "spanId": CALL_ID, "eventName": "http.client.request.exception",
            "attributes": texts(&THROWN)});
        let started = json!({"timeUnixNano": time, "eventName": "app.started"});
        let batch = json!({"resource": shop(), "scopeLogs": [{"logRecords": [log, started]}]});
        let body = json!({"resourceLogs": [batch]}).to_string();
        server.post("/v1/logs", "application/json", body).expect(200);

        for _ in ["in memory", "in a shard"] {
            assert_eq!(server.journey(ID)["first_error"], expected, "{time}");
            let errors = server.get("/api/v1/errors", &[]).expect(200);
            let groups = errors["groups"].as_array().unwrap().iter();
            assert_eq!(Vec::from_iter(groups.map(|it| &it["location"])), ["a.Rope.pull"], "{time}");

            let patterns = stdout_of(&server.cli(&["patterns", "--since", "2020"]));
            assert!(patterns.contains("rope ended") && patterns.contains("app.started"));
            let query = "kind:log | count() by message | sort message";
            let table = stdout_of(&server.cli(&["grep", "--since", "2020", "-o", "csv", query]));
            assert_eq!(Vec::from_iter(table.lines().skip(1)), ["app.started,1", "rope ended,1"]);
            server.flush();
        }
    }
}

#[test]
fn an_exception_adds_no_error_to_its_failed_span() {
    for (span_id, errors) in [(CALL_ID, 1), (SPAN_ID, 2)] {
        let server = Server::start();
        send_spans(&server, &[span(json!({})), failed_call(json!({}))]);
        let log = json!({"timeUnixNano": "1772334000050000000", "severityNumber": 17,
            "traceId": ID, "spanId": span_id, "attributes": texts(&THROWN)});
        let batch = json!({"resource": shop(), "scopeLogs": [{"logRecords": [log]}]});
        let body = json!({"resourceLogs": [batch]}).to_string();
        server.post("/v1/logs", "application/json", body).expect(200);
        for _ in ["in memory", "in a shard"] {
            assert_eq!(server.journey(ID)["services"][0]["errors"], errors);
            assert_eq!(server.get("/api/v1/errors", &[]).expect(200)["total"], errors);
            server.flush();
        }
    }
}

#[test]
fn the_query_of_a_group_omits_the_spans_that_an_exception_explains() {
    let server = Server::start();
    let other_call = failed_call(json!({"spanId": "20f067aa0ba902b7"}));
    send_spans(&server, &[span(json!({})), failed_call(json!({})), other_call]);
    let log =
        json!({"level": "warn", "trace_id": ID, "span_id": CALL_ID, THROWN[0].0: THROWN[0].1});
    send_log(&server, log);

    let errors = server.get("/api/v1/errors", &[]).expect(200);
    let counts = |group: &Value| {
        json!([group["count"], server.search(group["query"].as_str().unwrap()).len()])
    };
    let groups = Vec::from_iter(errors["groups"].as_array().unwrap().iter().map(counts));
    assert_eq!(groups, [json!([1, 1]), json!([1, 1])]);
}

#[test]
fn the_first_error_is_the_exception_of_a_grpc_server_whose_span_has_no_status() {
    for (code, service) in [("UNKNOWN", "stock"), ("DEADLINE_EXCEEDED", "shop")] {
        let server = Server::start();
        let call = failed_call(json!({"attributes": texts(&[("rpc.status_code", code)])}));
        send_spans(&server, &[span(json!({})), call]);
        let handler = span(json!({"spanId": "20f067aa0ba902b7", "parentSpanId": CALL_ID,
            "endTimeUnixNano": "1772334000090000000",
            "attributes": texts(&[("rpc.grpc.status_code", "0")]),
            "events": [{"name": "exception", "attributes": texts(&THROWN)}]}));
        let resource = json!({"attributes": texts(&[("service.name", "stock")])});
        let batch = json!({"resource": resource, "scopeSpans": [{"spans": [handler]}]});
        let body = json!({"resourceSpans": [batch]}).to_string();
        server.post("/v1/traces", "application/json", body).expect(200);
        assert_eq!(server.journey(ID)["first_error"]["service"], service, "{code}");
    }
}

fn texts(pairs: &[(&str, &str)]) -> Value {
    pairs.iter().map(|(key, text)| json!({"key": key, "value": {"stringValue": text}})).collect()
}

fn shop() -> Value {
    json!({"attributes": texts(&[("service.name", "shop")])})
}

/// A server span without a status, and with the code of its response.
fn answered(key: &str, code: &str) -> Value {
    span(json!({"attributes": texts(&[(key, code)])}))
}

fn failed_call(fields: Value) -> Value {
    let call = json!({"spanId": CALL_ID, "parentSpanId": SPAN_ID, "kind": 3});
    with(span(with(call, json!({"status": {"code": ERROR}}))), fields)
}

fn in_span(log: Value) -> Value {
    with(log, json!({"trace_id": ID, "span_id": SPAN_ID}))
}

/// A server span with some other fields.
fn span(fields: Value) -> Value {
    let span = json!({"traceId": ID, "spanId": SPAN_ID, "name": "GET /cart", "kind": 2,
        "startTimeUnixNano": "1772334000000000000", "endTimeUnixNano": "1772334000100000000"});
    with(span, fields)
}

fn send_spans(server: &Server, spans: &[Value]) {
    let batch = json!({"resource": shop(), "scopeSpans": [{"spans": spans}]});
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
