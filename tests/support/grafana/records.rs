//! Sends three streams of lines, three traces, and one log of a service that sends no spans.

use serde_json::{Value, json};

use crate::harness::post;

/// In seconds since 1970. It is a whole minute.
pub const START: u64 = 1_767_225_600;
/// The request id of the trace `a`.
pub const REQUEST: &str = "7c9e6679-7425-40de-944b-e07fc1f90ae7";

/// The second, the labels `app` and `pod`, and the line.
const LINES: [(u64, &str, &str, &str); 9] = [
    (
        1,
        "web",
        "a1",
        r#"{"level":"info", "msg":"got cart","n":3,"d":"1s","u":"ann","a":{"b":"x"}}"#,
    ),
    (5, "web", "a1", r#"{"level":"error","msg":"put cart","n":9,"d":"3s","u":"bob"}"#),
    (7, "web", "a1", "no json, only a Timeout"),
    (10, "web", "b2", r#"{"level":"info","msg":"got item","n":6,"d":"500ms","u":"ann"}"#),
    (2, "db", "a3", r#"level=warn msg="slow query" rows=10 size=2kB"#),
    (12, "db", "a3", "level=info msg=done rows=30 size=1KiB"),
    (3, "proxy", "c4", "10.0.0.1 user ann ok"),
    (4, "proxy", "c4", "10.0.0.2 user bob failed"),
    (11, "proxy", "c4", "10.0.0.1 user ann ok"),
];

/// The time so long after the start.
pub fn nanos(millis: u64) -> String {
    format!("{}000000", START * 1_000 + millis)
}

/// The id that has only this digit.
pub fn trace_id(digit: char) -> String {
    digit.to_string().repeat(32)
}

/// A span with its number and that of its parent, its kind as in OTLP, and its milliseconds.
pub fn span(trace: char, [id, parent]: [u64; 2], name: &str, kind: u8, times: [u64; 2]) -> Value {
    json!({
        "traceId": trace_id(trace),
        "spanId": format!("{id:016x}"),
        "parentSpanId": if parent == 0 { String::new() } else { format!("{parent:016x}") },
        "name": name,
        "kind": kind,
        "startTimeUnixNano": nanos(times[0]),
        "endTimeUnixNano": nanos(times[1]),
    })
}

/// A request of OTLP in JSON.
pub fn spans_of(services: &[(&str, Vec<Value>)]) -> String {
    let all = services.iter().map(|(service, spans)| {
        let resource = json!({"service.name": service, "zone": format!("{service}-1")});
        let of_scope = json!({"scope": {"name": "shop", "version": "2"}, "spans": spans});
        json!({"resource": {"attributes": attributes(&resource)}, "scopeSpans": [of_scope]})
    });
    json!({"resourceSpans": Value::from_iter(all)}).to_string()
}

/// The members of an object as the attributes of OTLP.
pub fn attributes(object: &Value) -> Value {
    let pair = |(key, value): (&String, &Value)| {
        if value.is_object() {
            return json!({"key": key, "value": {"kvlistValue": {"values": attributes(value)}}});
        }
        let kind = match value {
            Value::String(_) => "stringValue",
            Value::Bool(_) => "boolValue",
            _ if value.is_i64() => "intValue",
            _ => "doubleValue",
        };
        json!({"key": key, "value": {kind: value}})
    };
    object.as_object().unwrap().iter().map(pair).collect()
}

fn traces() -> String {
    let with = |mut span: Value, own: Value| {
        span["attributes"] = attributes(&own);
        span
    };
    let own = json!({"http.status": 500, "request.id": REQUEST});
    let mut failed = with(span('a', [1, 0], "GET /cart", 2, [1_000, 1_100]), own);
    let own = json!({"amount": 7.5, "k": "1", "retry": true});
    let mut declined = with(span('a', [4, 2], "charge", 2, [1_015, 1_055]), own);
    failed["status"] = json!({"code": 2});
    declined["status"] = json!({"code": 2, "message": "declined"});
    let exception = attributes(&json!({"exception.message": "no money"}));
    declined["events"] =
        json!([{"timeUnixNano": nanos(1_050), "name": "exception", "attributes": exception}]);
    let web = vec![
        failed,
        span('a', [2, 1], "call pay", 3, [1_010, 1_060]),
        with(span('a', [3, 1], "SELECT", 3, [1_070, 1_072]), json!({"db.system": "postgresql"})),
        with(
            span('b', [5, 0], "GET /cart", 2, [5_000, 5_004]),
            json!({"http.status": 200, "k": 1}),
        ),
        span('b', [6, 5], "call pay", 3, [5_001, 5_003]),
    ];
    let pay = vec![declined, span('b', [7, 6], "charge", 2, [5_001, 5_002])];
    let queue = vec![span('c', [8, 0], "consume", 5, [12_000, 15_000])];
    spans_of(&[("web", web), ("pay", pay), ("queue", queue)])
}

/// Sends them to the `http` listener of a server.
pub fn send(url: &str) {
    let streams = LINES.map(|(second, app, pod, line)| {
        json!({"stream": {"app": app, "pod": pod}, "values": [[nanos(second * 1_000), line]]})
    });
    let time = nanos(1_080).parse::<u64>().unwrap();
    let log = json!({
        "ts": time, "service": "mail", "level": "warn", "msg": "bounced", "request_id": REQUEST,
    });
    for (path, body) in [
        ("/loki/api/v1/push", json!({"streams": streams}).to_string()),
        ("/v1/traces", traces()),
        ("/api/v1/logs", log.to_string()),
    ] {
        let headers = [("content-type", "application/json")];
        let answer = post(&format!("{url}{path}"), &headers, body.as_bytes());
        assert!(answer.status < 300, "{path}: {}", answer.text());
    }
}
