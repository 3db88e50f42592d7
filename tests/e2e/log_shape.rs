//! Checks that a log has the same message, fields and words in a file and as the body of OTLP.

use needle_test_support::files::is_on_disk;
use serde_json::{Value, json};

use crate::harness::{Server, stdout_of};
use crate::otlp::configured;

const LINES: [&str; 4] = [
    r#"{"time":"2026-12-01T10:00:00.1Z","level":"INFO","trace_id":"4bf92f3577b34da6a3ce929d0e0e4736","msg":"not paid"}"#,
    r#"{"time":"2026-12-01T10:00:00.2Z","level":"INFO","msg":"sent to Z\u00fcrich","status":502}"#,
    r#"{"time":"2026-12-01T10:00:00.3Z","level":"INFO","msg":"not paid","note":"Traceback\nKeyError: 4"}"#,
    r#"{"time":"2026-12-01T10:00:00.4Z","level":"INFO","msg":"\u001b[31mdeclined\u001b[0m","to":{"city":"K\u00f6ln"}}"#,
];

fn any_value(value: &Value) -> Value {
    match value {
        Value::Object(_) => json!({"kvlistValue": {"values": key_values(value)}}),
        Value::Number(number) => json!({"intValue": number}),
        text => json!({"stringValue": text}),
    }
}

fn key_values(object: &Value) -> Value {
    let members = object.as_object().into_iter().flatten();
    members.map(|(key, value)| json!({"key": key, "value": any_value(value)})).collect()
}

/// Sends one log of OTLP. The severity 0 is none.
fn send(server: &Server, service: &str, severity: u8, body: &Value, attributes: &Value) {
    let record = json!({"severityNumber": severity, "body": any_value(body), "attributes": key_values(attributes)});
    let names = json!({"service.name": service, "region": "eu", "deployment.environment": "prod"});
    let resource = json!({"attributes": key_values(&names)});
    let logs = json!({"resource": resource, "scopeLogs": [{"logRecords": [record]}]});
    server
        .post("/v1/logs", "application/json", json!({"resourceLogs": [logs]}).to_string())
        .expect(200);
}

fn table(server: &Server, query: &str) -> Value {
    server.get("/api/v1/aggregate", &[("q", query)]).expect(200)["rows"].take()
}

#[test]
fn rows_groups_patterns_and_searches_are_the_same_by_every_way_in() {
    let server = Server::start();
    server.post("/api/v1/logs?service=way0", "application/json", LINES.join("\n")).expect(200);
    for line in LINES {
        let map: Value = serde_json::from_str(line).unwrap();
        send(&server, "way1", 0, &json!(line), &Value::Null);
        send(&server, "way2", 9, &json!(line), &Value::Null);
        send(&server, "way3", 0, &map, &Value::Null);
        send(&server, "way4", 9, &map, &Value::Null);
    }
    let printed = |service: &str| {
        let output =
            server.cli(&["grep", "--since=2026-01-01", "--until=2027-01-01", "--service", service]);
        stdout_of(&output).replace(service, "way")
    };
    let patterns = |query: &str| {
        let found = server.get("/api/v1/patterns", &[("q", query)]).expect(200);
        Value::from_iter(
            found["patterns"].as_array().unwrap().iter().map(|it| it["pattern"].clone()),
        )
    };
    for _ in ["in memory", "in a shard"] {
        for service in ["way0", "way1", "way2", "way3", "way4"] {
            let only = format!("service:{service}");
            assert_eq!(printed(service), printed("way0"));
            assert_eq!(patterns(&only), json!(["not paid", "declined", "sent to Zürich"]));
            let groups = table(&server, &format!("{only} | count() by message | sort message"));
            assert_eq!(groups, json!([["declined", 1], ["not paid", 2], ["sent to Zürich", 1]]));
            for query in [
                "Zürich",
                "body:Zür*",
                "/^sent to/",
                "message:/^declined$/",
                "declined",
                "Köln",
                "KeyError",
                "\"traceback keyerror\"",
                "status>=500",
                "to.city:Köln",
            ] {
                assert_eq!(server.search(&format!("{only} {query}")).len(), 1, "{only} {query}");
                assert_eq!(server.search(&format!("{only} -{query}")).len(), 3, "{only} -{query}");
            }
        }
        server.flush();
    }

    // The body stays as it was sent, also for parsers and for a filter on the line.
    let first = &server.search("service:way2 trace:*")[0];
    assert_eq!([&first["body"], &first["short_body"]], [LINES[0], "not paid"]);
    assert_eq!(table(&server, "service:way2 trace:* | count() by body"), json!([[LINES[0], 1]]));
    let parsed = "service:way2 Zürich | parse /status..(?<code>5)/ from message | sum(code)";
    assert_eq!(table(&server, parsed), json!([[5]]));
    assert!(server.search("needle.line:/^sent/").is_empty());

    // People get the message as a field too. A script keeps the body.
    let field = |format: &str| {
        let query = "service:way2 trace:4bf92f3577b34da6a3ce929d0e0e4736";
        stdout_of(&server.cli(&["grep", query, "--fields=message", "-o", format]))
    };
    assert_eq!(field("human").trim_end(), "not paid");
    assert_eq!(field("raw").trim_end(), LINES[0]);
}

#[test]
fn ids_levels_and_exceptions_are_found_in_all_parts_of_an_otlp_log() {
    let server = Server::start();
    let request = json!({"headers": {"x-request-id": "r-7f3a9c1e"}});
    send(&server, "a", 9, &json!("done"), &json!({"req": request, "res": {"statusCode": 502}}));
    send(&server, "b", 0, &json!({"object": {"reason": "BackOff"}}), &json!({"level": "warn"}));
    send(&server, "c", 0, &json!("slow"), &json!({"log": {"level": "warn"}}));
    send(&server, "d", 9, &json!(r#"{"level":"warn","service":"x","a":1}"#), &json!({"a": 2}));
    assert_eq!(server.search("id:r-7f3a9c1e status>=500")[0]["attributes"]["req"], request);
    let header = format!("00-{}-{}-01", "ab".repeat(16), "cd".repeat(8));
    server.send_lines(&[json!({"req": {"traceparent": header}, "span_id": "ef".repeat(8)})]);
    assert_eq!(server.search("trace:*")[0]["span_id"], "ef".repeat(8), "not that of the caller");
    assert_eq!(server.search("object.reason:BackOff").len(), 1);
    assert_eq!(server.search("level:warn").len(), 2);
    assert_eq!(server.search("service:d level:info a:2").len(), 1, "what OTLP states wins");

    for key in ["Exception", "stackTrace", "STACK-TRACE", "ExcInfo"] {
        for kind in ["Timeout", "Format"] {
            let stack =
                format!("System.{kind}Exception: no\n   at Shop.Pay.Run() in /Pay.cs:line 4");
            let line = json!({"LogLevel": "Error", "Message": "unhandled", key: stack});
            send(&server, "e", 17, &json!("unhandled"), &json!({key: stack}));
            send(&server, "e", 17, &line, &Value::Null);
            server.send_lines(&[line]);
        }
    }
    let groups =
        table(&server, "level:error | set text = error_group() | count() by text | sort text");
    let group = |kind| json!([format!("System.{kind}Exception\n  at Shop.Pay.Run"), 12]);
    assert_eq!(groups, json!([group("Format"), group("Timeout")]));
}

#[test]
fn the_errors_of_one_second_count_the_same_in_batches_of_any_size() {
    let python = |file: &str, error: &str| {
        format!("Traceback (most recent call last):\n  File \"{file}\", line 1, in f\n{error}")
    };
    let node = "RangeError: no\n    at b (/b.js:1:1)".to_owned();
    let java = "ERROR not paid\njava.io.IOException: closed\n\tat a.B.c(B.java:1)".to_owned();
    let unrelated = "ERROR the disk is full\n2026-12-01 10:00:00 INFO going on".to_owned();
    let (key, value) = (python("a.py", "KeyError: p"), python("b.py", "ValueError: q"));
    let traces = [&key, &value, &key, &node, &node, &unrelated, &value, &java, &java];
    let of_runtime = |line: &str| format!("2026-12-01T10:00:00.000000000Z stderr F {line}\n");
    let lines = Vec::from_iter(traces.iter().flat_map(|trace| trace.lines()).map(of_runtime));

    // Each service has the same lines, in batches of its own size.
    let server = Server::start();
    let sizes = [1, 2, 3, 4, 5, lines.len()];
    for size in sizes {
        let url = format!("/api/v1/logs?service=s{size}");
        for batch in lines.chunks(size) {
            server.post(&url, "text/plain", batch.concat()).expect(200);
        }
    }

    for _ in ["in memory", "in a shard"] {
        for size in sizes {
            let service = format!("service:s{size}");
            let range = [("start", "2026-12-01T09:00:00Z"), ("end", "2026-12-01T11:00:00Z")];
            let answer = server.get("/api/v1/errors", &[range[0], range[1], ("q", &service)]);
            let answer = answer.expect(200);
            let groups = answer["groups"].as_array().unwrap().iter();
            let name = |group: &Value| group["type"].as_str().unwrap_or("none").to_owned();
            let counts = Value::from_iter(groups.map(|it| (name(it), it["count"].clone())));
            let expected = json!({
                "KeyError": 2, "ValueError": 2, "RangeError": 2, "java.io.IOException": 2, "none": 1
            });
            assert_eq!(counts, expected, "batches of {size}: {answer}");
        }
        server.flush();
    }
}

/// Sends lines of a container in batches, and returns the groups of errors that a query finds.
fn groups_of_batches(lines: &[String], size: usize, query: &str) -> Vec<Value> {
    let server = Server::start();
    let of_runtime = |line: &String| format!("2026-12-01T10:00:00.000000000Z stderr F {line}\n");
    for batch in lines.chunks(size) {
        let body = String::from_iter(batch.iter().map(of_runtime));
        server.post("/api/v1/logs?service=a", "text/plain", body).expect(200);
    }
    let asked = [("start", "2026-12-01T09:00:00Z"), ("end", "2026-12-01T11:00:00Z"), ("q", query)];
    let answer = server.get("/api/v1/errors", &asked).expect(200);
    let groups = answer["groups"].as_array().unwrap().iter();
    groups.map(|it| json!([it["type"], it["count"], it["location"]])).collect()
}

#[test]
fn a_very_long_trace_keeps_its_innermost_frame_in_batches() {
    let frame = |n| format!("  File \"/app/{}/m{n}.py\", line 1, in f{n}", "deep".repeat(60));
    let mut lines = vec!["Traceback (most recent call last):".to_owned()];
    lines.extend((0..387).map(frame));
    lines.push("ValueError: no".to_owned());
    let whole = groups_of_batches(&lines, lines.len(), "*");
    assert!(matches!(&whole[..], [group] if group[2].to_string().contains("f386")), "{whole:?}");
    assert_eq!(groups_of_batches(&lines, 43, "*"), whole);
}

#[test]
fn a_negated_word_of_the_first_batch_hides_its_error() {
    let lines = [
        "java.lang.IllegalStateException: boom",
        "\tat com.shop.Cart.pay(Cart.java:10)",
        "Caused by: java.io.IOException: closed",
        "\tat com.shop.Bank.call(Bank.java:20)",
    ]
    .map(str::to_owned);
    assert_eq!(groups_of_batches(&lines, 2, "-other").len(), 1);
    assert_eq!(groups_of_batches(&lines, 2, "-boom"), [Value::Null; 0]);
}

#[test]
fn a_path_ends_before_its_query_also_in_a_map_and_in_a_shard() {
    let server = Server::start();
    server.send_lines(&[json!({"RequestPath": "/checkout?fail=1"}), json!({"path": "/checkout"})]);
    send(&server, "a", 9, &json!("done"), &json!({"req": {"url": "/checkout?fail=2"}}));
    for _ in ["in memory", "in a shard"] {
        assert_eq!(table(&server, "path:/checkout | count() by path"), json!([["/checkout", 3]]));
        assert_eq!(server.search(r#"path:"/checkout?fail=1""#).len(), 1);
        assert_eq!(table(&server, "* | parse /fail=(?<n>.)/ from path | sum(n)"), json!([[3]]));
        server.flush();
    }
}

#[test]
fn a_comparison_has_the_path_without_its_query() {
    let server = Server::start();
    for (level, path) in [("error", "/pay"), ("info", "/cart")] {
        let line = |n| json!({"level": level, "msg": "done", "uri": format!("{path}?n={n}")});
        server.send_lines(&Vec::from_iter((0..40).map(line)));
    }
    let answer = server.get("/api/v1/compare", &[("q", "level:error")]).expect(200);
    assert_eq!(answer["fields"][0]["field"], "path", "{answer}");
    let values = answer["fields"][0]["values"].as_array().unwrap();
    assert!(values.iter().any(|it| it["value"] == "/pay" && it["selected"] == 40), "{answer}");
}

#[test]
fn a_body_hides_no_value_that_otlp_states() {
    let server = Server::start();
    let body = json!({"msg": "x", "status": 200, "path": "/tmp", "region": "us", "env": "dev"});
    let attributes = json!({"http.response.status_code": 502, "url.path": "/pay"});
    send(&server, "a", 9, &body, &attributes);
    send(&server, "a", 9, &json!(body.to_string()), &attributes);
    assert_eq!(
        server.search("status>=500 path:/pay region:eu env:prod env_extracted:dev").len(),
        2
    );
}

#[test]
fn the_members_of_an_object_do_not_copy_a_long_key() {
    let server = Server::start();
    let key = "k".repeat(300);
    let body = json!({&key: {"a": 1, "b": 2}});
    send(&server, "a", 9, &body, &Value::Null);
    send(&server, "a", 9, &json!(body.to_string()), &Value::Null);
    let found = server.search(&format!("{key}.b:2"));
    assert_eq!([&found[0]["attributes"], &found[1]["attributes"]], [&body; 2]);
}

#[test]
fn a_word_of_a_drop_rule_matches_the_texts_that_a_search_finds() {
    let (_folder, server) = configured(
        r#"drop = [
            { name = "with", query = "service:with (KeyError OR body:Zürich)" },
            { name = "without", query = "service:without NOT (KeyError OR body:Zürich)" },
        ]"#,
    );
    for service in ["with", "without"] {
        let exception = json!({"exception": {"type": "KeyError"}});
        send(&server, service, 0, &json!(LINES[0]), &Value::Null);
        send(&server, service, 0, &json!(LINES[1]), &Value::Null);
        send(&server, service, 0, &json!(LINES[2]), &Value::Null);
        send(&server, service, 17, &json!("failed"), &exception);
    }
    assert_eq!(table(&server, "KeyError OR Zürich | count() by service"), json!([["without", 3]]));
    assert_eq!(table(&server, "-KeyError -Zürich | count() by service"), json!([["with", 1]]));
}

#[test]
fn no_origin_is_copied_out_of_a_redacted_attribute() {
    let (_folder, server) = configured("redact_keys = ['kubernetes']");
    for severity in [0, 9] {
        let attributes = json!({"kubernetes": {"pod_name": "hunter2"}});
        send(&server, "unknown_service", severity, &json!("up"), &attributes);
    }
    assert_eq!(server.search("up -*:hunter2").len(), 2);
}

#[test]
fn a_message_is_redacted_with_its_body() {
    let (_folder, server) =
        configured("redact = ['email', 'secret']\nredact_keys = ['kubernetes.pod_name']");
    server.send_lines(&[
        json!({"log": "up", "kubernetes": {"pod_name": "hunter2", "container_name": "b"}}),
    ]);
    let line = r#"{"password":"hunter2","msg":"mail to bob@example.org in Z\u00fcrich"}"#;
    for severity in [0, 9] {
        send(&server, "a", severity, &json!(line), &Value::Null);
        send(&server, "a", severity, &serde_json::from_str(line).unwrap(), &Value::Null);
    }
    assert_eq!(
        table(&server, "service:a | count() by message"),
        json!([["mail to [redacted:email] in Zürich", 4]])
    );
    assert!(!is_on_disk(server.data(), "bob@") && !is_on_disk(server.data(), "hunter2"));
}
