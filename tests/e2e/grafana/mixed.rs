//! Asks about records of several senders, whose keys, types and ids collide.

use needle_test_support::grafana::{
    REQUEST, START, ask, attributes, check_cases_in, nanos, span, spans_of, trace_id,
};
use serde_json::{Value, json};

use crate::harness::{Server, repository, stdout_of};

const SHORT_TRACE: &str = "c6299d6a15e07b3f";

/// The traces `a` and `b` share a request. The trace `c` runs from the second 30 to the second 230.
fn traces() -> String {
    let with = |mut span: Value, own: Value| {
        span["attributes"] = attributes(&own);
        span
    };
    let event = |name: &str, own| json!({"name": name, "attributes": attributes(&own)});
    let mut retried = with(span('a', [2, 1], "call", 3, [1_001, 1_005]), json!({"z": "5"}));
    retried["events"] = json!([
        event("retry", json!({"n": 1})),
        event("exception", json!({"n": 2, "exception.message": "m1"})),
        event("exception", json!({"exception.message": "m2"})),
    ]);
    let spans = vec![
        with(span('a', [1, 0], "first", 2, [1_000, 1_010]), json!({"request.id": REQUEST, "z": 5})),
        retried,
        with(span('b', [3, 0], "second", 2, [3_000, 3_020]), json!({"request.id": REQUEST})),
        span('c', [4, 0], "long", 2, [30_000, 230_000]),
        span('c', [5, 4], "late", 1, [220_000, 220_001]),
    ];
    spans_of(&[("api", spans)])
}

fn mixed() -> Server {
    let lines = json!({"streams": [{"stream": {"service_name": "web", "app": "shop"}, "values": [
        [nanos(1_000), "level=info user=line msg=loaded", {"user": "meta", "trace_id": SHORT_TRACE}],
        [nanos(2_000), "level=info msg=loaded app=own", {"detected_level": "critical"}],
    ]}]});
    let record = json!({
        "timeUnixNano": nanos(3_000), "severityText": "SEVERE", "severityNumber": 17,
        "body": {"stringValue": "failed"},
        "attributes": attributes(&json!({"user_agent.original": "curl", "m": {"x": 1}})),
    });
    let otlp = json!({"resourceLogs": [{
        "resource": {"attributes": attributes(&json!({"service.name": "otel", "k8s.pod-name": "p"}))},
        "scopeLogs": [{"scope": {"name": "my.logger"}, "logRecords": [record]}],
    }]});
    let object = json!({
        "ts": START + 9, "service": "auth", "level": "WARNING", "msg": "late", "requestId": REQUEST,
    });
    let server = Server::start();
    for (path, body) in [
        ("/loki/api/v1/push", lines.to_string()),
        ("/v1/logs", otlp.to_string()),
        ("/api/v1/logs", object.to_string()),
        ("/v1/traces", traces()),
    ] {
        assert!(server.post(path, "application/json", body).status < 300, "{path}");
    }
    server
}

fn lines(server: &Server, query: &str) -> u64 {
    let answer = ask(&server.url(), &format!("/loki/api/v1/query_range?start=@0&query={query}"));
    let streams = answer.expect(200)["data"]["result"].as_array().unwrap().clone();
    streams.iter().map(|stream| stream["values"].as_array().unwrap().len() as u64).sum()
}

#[test]
fn every_case_has_its_answer_in_memory_and_in_shards() {
    let server = mixed();
    check_cases_in("tests/e2e/grafana/mixed.txt", &server.url());
    server.flush();
    check_cases_in("tests/e2e/grafana/mixed.txt", &server.url());
}

#[test]
fn the_provisioned_link_finds_the_logs_of_a_journey() {
    let file =
        std::fs::read_to_string(repository().join("deploy/grafana/datasources.yaml")).unwrap();
    let link = file.split("query: '").nth(1).unwrap().split('\'').next().unwrap();
    let server = mixed();
    for id in [trace_id('a'), REQUEST.replace('-', ""), SHORT_TRACE.to_owned()] {
        assert_eq!(lines(&server, &link.replace("$${__trace.traceId}", &id)), 1, "{id}");
    }
}

#[test]
fn the_command_line_translates_with_the_stored_keys() {
    let server = mixed();
    for (query, count) in [
        (r#"{k8s_pod_name="p"} | user_agent_original="curl""#, "1"),
        (r#"{app="shop"}"#, "2"),
        (r#"{app="auth"}"#, "1"),
        (r#"{rootName="first"}"#, "2"),
    ] {
        let output = server.cli(&["grep", "-c", query, "--since", "2026-01-01T00:00:00Z"]);
        assert_eq!(stdout_of(&output).trim(), count, "{query}");
        // So does the browser.
        let described = server.get("/api/v1/query", &[("q", query), ("position", "0")]).json();
        assert_eq!(
            server.search(described["translated"].as_str().unwrap()).len().to_string(),
            count
        );
    }
}

#[test]
fn each_pattern_finds_its_lines_however_they_hold_the_message() {
    let server = mixed();
    let values =
        [r#"{"msg":"\u00fcber 5 kg"}"#, "l\tb   c 5"].map(|line| json!([nanos(3_000), line]));
    let more = json!({"streams": [{"stream": {"app": "shop"}, "values": values}]});
    assert_eq!(server.post("/loki/api/v1/push", "application/json", more.to_string()).status, 204);
    let found = ask(&server.url(), r#"/loki/api/v1/patterns?start=@0&end=@9&query={app="shop"}"#);
    let patterns = found.json()["data"].as_array().unwrap().clone();
    let of = |it: &Value| lines(&server, &format!(r#"{{app="shop"}} |> {}"#, it["pattern"]));
    assert_eq!(Vec::from_iter(patterns.iter().map(of)), [1; 4], "{patterns:?}");
}

#[test]
fn a_search_describes_the_spans_that_it_has_tested() {
    let server = mixed();
    let search = |query: &str| {
        ask(&server.url(), &format!("/tempo/api/search?{query}")).expect(200)["traces"].take()
    };
    let found = &search(r#"q={event.exception.message="m2"} | select(span:childCount)"#)[0];
    assert_eq!(json!([found["rootTraceName"], found["durationMs"]]), json!(["first", 10]));
    let expected = attributes(&json!({"exception.message": "m2"}));
    assert_eq!(found["spanSet"]["spans"][0]["attributes"][0], expected[0]);
    assert_eq!(found["spanSet"]["spans"][0]["attributes"][1]["value"], json!({"intValue": "0"}));
    for (range, count) in
        [([40, 50], 1), ([20, 31], 1), ([225, 300], 1), ([231, 300], 0), ([0, 29], 0)]
    {
        let found = search(&format!(r#"q={{name="late"}}&start=@{}&end=@{}"#, range[0], range[1]));
        assert_eq!(found.as_array().unwrap().len(), count, "{range:?}");
    }
    let again = spans_of(&[("api", vec![span('c', [5, 4], "late", 1, [220_000, 220_001])])]);
    server.post("/v1/traces", "application/json", again).expect(200);
    assert_eq!(search(r#"q={name="late"}"#)[0]["spanSet"]["matched"], 1);
}

#[test]
fn a_field_of_a_protocol_is_kept_beside_that_of_its_line() {
    let server = Server::start();
    let body = json!([{"message": "level=info msg=paid zone=a", "ddtags": "zone:b"}]);
    server.post("/api/v2/logs", "application/json", body.to_string()).expect(202);
    let event =
        json!({"host": "h", "event": {"msg": "paid", "zone": "a"}, "fields": {"zone": "b"}});
    server.post("/services/collector/event", "application/json", event.to_string()).expect(200);
    assert_eq!(server.search("zone:a zone_envelope:b").len(), 2);
    let bulk = "{\"create\":{}}\n{\"message\":\"paid\"}\n";
    server.post("/elasticsearch/logs/_bulk", "application/x-ndjson", bulk).expect(200);
    assert_eq!(lines(&server, r#"{} | json | __error__="""#), 2, "both objects pass");
}
