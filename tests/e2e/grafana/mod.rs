//! Tests the APIs of Loki, Tempo and Jaeger. `clients` compares them with the real programs.

mod clients;
mod mixed;
mod parsers;
mod tail;

use needle_test_support::files::files_with;
use needle_test_support::grafana::{
    REQUEST, START, ask, check_cases, nanos, send, span, spans_of, trace_id,
};
use opentelemetry_proto::tonic::trace::v1::TracesData;
use prost::Message;
use serde_json::{Value, json};

use crate::guard::token;
use crate::harness::{Server, json_lines, post, request_with, stdout_of};

fn shop() -> Server {
    let server = Server::start();
    send(&server.url());
    server
}

#[test]
fn every_case_has_its_answer_in_memory_and_in_shards() {
    let server = shop();
    check_cases(&server.url());
    server.flush();
    check_cases(&server.url());
}

#[test]
fn a_collector_sends_logs_to_the_path_of_loki() {
    let server = Server::start();
    let record =
        json!({"timeUnixNano": format!("{START}000000000"), "body": {"stringValue": "hi"}});
    let body = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [record]}]}]}).to_string();
    let headers = [("content-type", "application/json"), ("x-scope-orgid", "fake")];
    post(&format!("{}/otlp/v1/logs", server.url()), &headers, body.as_bytes()).expect(200);
    let found = ask(&server.url(), "/loki/api/v1/query_range?query={}&start=@0&end=@1").json();
    assert_eq!(found["data"]["result"][0]["values"][0][1], "hi");
}

#[test]
fn grafana_gets_the_labels_of_a_line_by_category_and_in_its_order() {
    let server = shop();
    let query = "%7Bpod=%22a3%22%7D|=%22done%22|logfmt%20r=%22rows%22|drop%20size,app";
    let url = format!("{}/loki/api/v1/query_range?start={START}&query={query}", server.url());
    let flags = [("x-loki-response-encoding-flags", "categorize-labels")];
    let answer = request_with("GET", &url, &flags);
    let places = ["encodingFlags", "\"result\"", "\"stream\"", "\"values\""];
    assert!(places.map(|it| answer.text().find(it).unwrap()).is_sorted(), "{}", answer.text());
    let stream = &answer.json()["data"]["result"][0];
    assert_eq!(stream["stream"], json!({"pod": "a3", "service_name": "db"}));
    let more = &stream["values"][0][2];
    assert_eq!(more["parsed"], json!({"r": "30"}));
    assert_eq!(more["structuredMetadata"]["detected_level"], "info");
}

#[test]
fn fields_have_their_types_and_a_pattern_finds_its_lines() {
    let server = shop();
    let of = |route: &str, query: &str| {
        ask(&server.url(), &format!("/loki/api/v1/{route}?start=@0&end=@20&query={query}")).json()
    };
    let fields = of("detected_fields", r#"{app=~"web|db"}"#);
    for (label, kind, count, parser) in [
        ("n", "int", 3, "json"),
        ("d", "duration", 3, "json"),
        ("a_b", "string", 1, "json"),
        ("size", "bytes", 2, "logfmt"),
    ] {
        let field = fields["fields"].as_array().unwrap().iter().find(|it| it["label"] == label);
        let found = ["type", "cardinality", "parsers"].map(|key| field.unwrap()[key].clone());
        assert_eq!(found, [json!(kind), json!(count), json!([parser])], "{label}");
    }
    let stats = of("index/stats", r#"{app=~"db|proxy"}"#);
    assert_eq!(
        ["streams", "entries", "bytes"].map(|key| stats[key].as_u64().unwrap()),
        [2, 5, 145]
    );

    let length = |list: &Value| list.as_array().unwrap().len();
    let (patterns, mut total) = (of("patterns", r#"{app=~".+"}"#), 0);
    for pattern in patterns["data"].as_array().unwrap() {
        let counts =
            pattern["samples"].as_array().unwrap().iter().map(|it| it[1].as_u64().unwrap());
        let count = counts.sum::<u64>() as usize;
        let found = of("query_range", &format!(r#"{{app=~".+"}} |> {}"#, pattern["pattern"]));
        let lines =
            found["data"]["result"].as_array().unwrap().iter().map(|it| length(&it["values"]));
        assert!(lines.sum::<usize>() >= count && pattern["pattern"] != "<_>", "{pattern}");
        total += count;
    }
    assert_eq!(total, 9);
}

#[test]
fn a_service_that_only_logs_is_a_span_of_the_trace_of_any_id() {
    #[derive(Message)]
    struct Wrapped {
        #[prost(message, optional, tag = "1")]
        trace: Option<TracesData>,
    }
    let server = shop();
    let get = |path: String| {
        let accept = [("accept", "application/protobuf")];
        request_with("GET", &format!("{}/tempo/api/{path}", server.url()), &accept)
    };
    let trace = TracesData::decode(&*get(format!("traces/{}", trace_id('a'))).body).unwrap();
    server.flush();
    let by_request = get(format!("v2/traces/{}", REQUEST.replace('-', "")));
    assert_eq!(Wrapped::decode(&*by_request.body).unwrap().trace.as_ref(), Some(&trace));
    assert_eq!(get(format!("v2/traces/{}", trace_id('e'))).status, 404);

    let scopes = Vec::from_iter(trace.resource_spans.iter().flat_map(|it| &it.scope_spans));
    let spans = Vec::from_iter(scopes.iter().flat_map(|it| &it.spans));
    assert!(trace.resource_spans.iter().all(|it| it.resource.is_some()));
    assert!(scopes.iter().all(|it| it.scope.is_some()));
    assert!(spans.iter().all(|it| it.status.is_some() && it.trace_id == [0xaa; 16]));
    let inferred =
        spans.iter().find(|it| it.attributes.iter().any(|it| it.key == "needle.inferred"));
    let inferred = inferred.unwrap();
    assert_eq!((spans.len(), &*inferred.events[0].name), (5, "bounced"));
    assert_eq!(inferred.parent_span_id, 1_u64.to_be_bytes());

    let of_jaeger = server.get(&format!("/jaeger/api/traces/{REQUEST}"), &[]).expect(200);
    let of_jaeger = &of_jaeger["data"][0];
    let last = &of_jaeger["spans"][4];
    assert_eq!(last["spanID"], crate::otlp::hex(&inferred.span_id));
    assert_eq!(of_jaeger["processes"][last["processID"].as_str().unwrap()]["serviceName"], "mail");
}

#[test]
fn a_search_numbers_the_spans_by_a_walk_of_the_tree() {
    let query = "{duration<1s} | select(nestedSetParent, nestedSetLeft, nestedSetRight)";
    let found = shop().get("/tempo/api/search", &[("q", query), ("limit", "1"), ("spss", "2")]);
    let traces = found.expect(200)["traces"].take();
    let summary = ["traceID", "rootServiceName", "rootTraceName", "durationMs"];
    let expected = json!([trace_id('b'), "web", "GET /cart", 4]);
    assert_eq!(json!(summary.map(|key| &traces[0][key])), expected);
    let set = &traces[0]["spanSets"][0];
    let numbers = set["spans"].as_array().unwrap().iter().map(|span| {
        let values = span["attributes"].as_array().unwrap().iter();
        Value::from_iter(values.map(|it| it["value"]["intValue"].clone()))
    });
    assert_eq!(Value::from_iter(numbers), json!([["-1", "1", "6"], ["1", "2", "5"]]));
    assert_eq!((&set["matched"], traces.get(1)), (&json!(3), None));
}

#[test]
fn a_pasted_query_runs_and_shows_its_translation() {
    let server = shop();
    for (query, count) in [
        (r#"{app="web"} | json | __error__="" | n > 5"#, 2),
        ("{kind=server} >> {status=error}", 1),
        (r#"{resource.service.name="pay"}"#, 2),
    ] {
        let answer = server.get("/api/v1/search", &[("q", query)]).expect(200);
        assert_eq!(answer["records"].as_array().unwrap().len(), count, "{query}");
        let shown = answer["notes"][0].as_str().unwrap().strip_prefix("searching for: ").unwrap();
        assert_eq!(server.search(shown), answer["records"].as_array().unwrap().clone(), "{shown}");
    }
    let query = r#"sum by (pod) (count_over_time({app="web"}[1h]))"#;
    let output = server.cli(&["grep", query, "--since", "2026-01-01T00:00:00Z", "--json"]);
    let rows = json_lines(&stdout_of(&output));
    let rows = Value::from_iter(rows.iter().map(|row| json!([row["pod"], row["value"]])));
    assert_eq!(rows, json!([["a1", 3], ["b2", 1]]));
    assert!(String::from_utf8_lossy(&output.stderr).contains("count() as value by"), "{output:?}");
}

#[test]
fn the_fields_of_translations_hide_no_attribute() {
    let server = shop();
    let line = r#"{"msg":"own keys","log":{"line":42},"span":{"duration":7,"status":"error"}}"#;
    server.post("/api/v1/logs", "application/json", line).expect(200);
    for query in ["log.line:42", "span.duration>5", "span.status:error"] {
        let found = server.search(query);
        assert_eq!(Vec::from_iter(found.iter().map(|it| &it["body"])), ["own keys"], "{query}");
    }
}

#[test]
fn the_counters_of_spans_outlive_a_crash_and_a_deletion() {
    let mut server = shop();
    let has = |server: &Server, lines: &[&str]| {
        let text = server.get("/metrics/spans", &[]).text();
        for line in lines {
            assert!(
                text.lines().any(|it| it.strip_prefix("traces_") == Some(line)),
                "{line}\n{text}"
            );
        }
    };
    let failed = r#"service="pay",span_name="charge",span_kind="SPAN_KIND_SERVER",status_code="STATUS_CODE_ERROR""#;
    let once = [
        &*format!("spanmetrics_calls_total{{{failed}}} 1"),
        &format!(r#"spanmetrics_latency_bucket{{{failed},le="0.032"}} 0"#),
        &format!(r#"spanmetrics_latency_bucket{{{failed},le="0.064"}} 1"#),
        r#"service_graph_request_failed_total{client="web",server="pay"} 1"#,
    ];
    let calls =
        |count| format!(r#"service_graph_request_total{{client="web",server="pay"}} {count}"#);
    has(&server, &once);
    for (service, kind, ids, count) in [("pay", 2, [2, 1], 2), ("web", 3, [1, 0], 3)] {
        let body = spans_of(&[(service, vec![span('d', ids, "a\"\\\n", kind, [0, 1])])]);
        server.post("/v1/traces", "application/json", body).expect(200);
        has(&server, &[&calls(count)]);
        server.kill();
        server.start_again();
    }
    let deletion = format!("{}/api/v1/records?id={}", server.url(), trace_id('a'));
    request_with("DELETE", &deletion, &[]).expect(200);
    has(&server, &[&once[..], &[&calls(3)]].concat());
    assert!(server.get("/metrics/spans", &[]).text().contains(r#"span_name="a\"\\\n""#));
}

#[test]
fn a_parameter_that_would_change_the_answer_is_read_or_refused() {
    let server = shop();
    let trace = format!("traces/{}", trace_id('a'));
    for (path, name) in [
        (format!("/tempo/api/v2/{trace}?q={{status=error}}&keep_hierarchy=true"), "filter"),
        (format!("/tempo/api/v2/{trace}?span_pruning_min_spans=2"), "span_pruning_min_spans"),
        ("/tempo/api/search?service.name=web".to_owned(), "service.name"),
        ("/loki/api/v1/query_range?query={}&shards=0_of_2".to_owned(), "shards"),
        (format!("/tempo/api/{trace}?start=x"), "start"),
        (format!("/tempo/api/v2/{trace}?start=2&end=1"), "start"),
        (format!("/tempo/api/v2/{trace}?mode=blocks"), "mode"),
        ("/tempo/api/v2/search/tags?q={event:timeSinceStart>1s}".to_owned(), "timeSinceStart"),
        (format!("/jaeger/api/{trace}?start=x"), "start"),
        ("/loki/api/v1/series?shards=0_of_2".to_owned(), "shards"),
        ("/loki/api/v1/tail?query={}&regexp=a".to_owned(), "regexp"),
        ("/loki/api/v1/index/volume?query={}&aggregateBy=label".to_owned(), "aggregateBy"),
        (format!("/jaeger/api/{trace}?raw=true"), "raw"),
        (format!("/jaeger/api/v3/{trace}?rawTraces=true"), "raw_traces"),
        ("/jaeger/api/v3/traces?query.serviceName=web&query.filter={}".to_owned(), "query.filter"),
    ] {
        let answer = ask(&server.url(), &path);
        assert!(answer.status == 400 && answer.text().contains(name), "{path}: {}", answer.text());
    }

    let get = |path: &str| ask(&server.url(), path).expect(200);
    let whole = get(&format!("/tempo/api/v2/{trace}"));
    assert_eq!(get(&format!("/tempo/api/v2/{trace}?span_pruning=true&q={{}}")), whole);
    assert_eq!(get(&format!("/tempo/api/v2/{trace}?start=@0&end=@20&mode=all")), whole);
    get(&format!("/jaeger/api/{trace}?raw=false"));
    get("/jaeger/api/traces?service=web&lookback=1h");
    get("/tempo/api/v2/search/tags?q={bad");
    assert_ne!(get("/tempo/api/search?q={}")["traces"], json!([]));
    assert_eq!(get("/tempo/api/search?q={}&since=1h")["traces"], json!([]));
    let names = get("/tempo/api/v2/search/tags?scope=resource&limit=1");
    assert_eq!(names["scopes"][0]["tags"], json!(["service.name"]));

    let rates = "/tempo/api/metrics/query_range?q={}|rate()by(name)&start=@0&end=@20";
    let [all, first] = [0, 1].map(|max| get(&format!("{rates}&maxSeries={max}")));
    assert_eq!([&all["status"], &first["status"]], [&json!(null), &json!("PARTIAL")]);
    assert_eq!(first["series"], json!([all["series"][0]]));
}

#[test]
fn an_answer_without_the_records_of_a_damaged_shard_is_marked() {
    let mut server = shop();
    server.flush();
    let late = spans_of(&[("latecomer", vec![span('a', [9, 1], "late", 2, [1_010, 1_020])])]);
    server.post("/v1/traces", "application/json", late).expect(200);
    let line = json!({"stream": {"app": "latecomer"}, "values": [[nanos(2_000), "late"]]});
    let streams = json!({"streams": [line]}).to_string();
    assert_eq!(server.post("/loki/api/v1/push", "application/json", streams).status, 204);
    server.flush();
    let lists = [
        "/loki/api/v1/label/app/values?start=@0&end=@20",
        "/tempo/api/v2/search/tag/resource.service.name/values?start=@0&end=@20",
    ];
    let marks = |server: &Server| {
        let trace = ask(&server.url(), &format!("/tempo/api/traces/{}", trace_id('a')));
        let is_marked = |path| ask(&server.url(), path).header("needle-completeness") == "partial";
        (lists.map(is_marked), trace.text().contains("needle.partial"))
    };
    assert_eq!(marks(&server), ([false; 2], false));

    server.stop();
    for shard in files_with(&server.data().join("default"), "latecomer") {
        std::fs::write(shard, "damaged").unwrap();
    }
    server.start_again();
    assert_eq!(marks(&server), ([true; 2], true));
}

#[test]
fn every_route_needs_the_scope_read_and_limits_hold() {
    let server = shop();
    let deep = "(".repeat(10_000);
    for (path, expected) in [
        (format!("/loki/api/v1/query?query={deep}"), "levels"),
        (format!("/tempo/api/search?q={deep}"), "levels"),
        ("/loki/api/v1/query_range?query=vector(1)&start=@0&end=@99999&step=1".to_owned(), "11000"),
        ("/loki/api/v1/query_range?query={a=\"b\"}&limit=99999999".to_owned(), "limit"),
    ] {
        let answer = ask(&server.url(), &path);
        assert!(answer.status == 400 && answer.text().contains(expected), "{}", answer.text());
    }
    let writer = format!("Bearer {}", token(&server, "ingest", "default"));
    let prefixes = ["/loki/", "/tempo/", "/jaeger/", "/metrics/spans"];
    let mut routes = crate::routes::described();
    routes.retain(|(_, path)| prefixes.iter().any(|it| path.starts_with(it)));
    assert!(routes.len() > 35);
    for (method, path) in routes {
        let url = server.url() + &path.replace(['{', '}'], "");
        let status = |headers| request_with(&method, &url, headers).status;
        assert_eq!([status(&[]), status(&[("authorization", &writer)])], [401, 403], "{path}");
    }
}

#[test]
fn newer_fast_spans_do_not_hide_the_exemplar_of_a_slow_one() {
    let server = Server::start();
    let durations_ms = [("a", 7_000), ("b", 5_000), ("b", 200)].into_iter().chain([("b", 10); 30]);
    let spans = Vec::from_iter((1_u64..).zip(durations_ms).map(|(number, (name, duration_ms))| {
        let start = (1_767_225_600 + number) * 1_000_000_000;
        json!({
            "traceId": format!("{number:032x}"),
            "spanId": format!("{number:016x}"),
            "name": name,
            "startTimeUnixNano": start.to_string(),
            "endTimeUnixNano": (start + duration_ms * 1_000_000_u64).to_string(),
        })
    }));
    let body = json!({ "resourceSpans": [{ "scopeSpans": [{ "spans": spans }] }] });
    server.post("/v1/traces", "application/json", body.to_string()).expect(200);
    for function in [
        "avg_over_time(duration)",
        "histogram_over_time(duration)",
        "quantile_over_time(duration, 0.5, 0.99)",
    ] {
        let query = format!("{{}} | {function} by(name)");
        let asked =
            [("q", &*query), ("start", "1767225600"), ("end", "1767225900"), ("step", "60")];
        let answer = server.get("/tempo/api/metrics/query_range", &asked).expect(200);
        let mut all = answer["series"].as_array().unwrap().iter();
        assert!(all.all(|series| series["exemplars"][0].is_object()), "{query}: {answer}");
        assert!(answer.to_string().contains(&format!("{:032x}", 2)), "{query}: {answer}");
    }
}
