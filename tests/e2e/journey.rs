//! Tests the journey of an id: a tree of spans, their logs, and services that only log.

use prost::Message;
use serde_json::{Value, json};

use crate::harness::{Server, post};
use crate::otlp::{self, MS, hex, text_attribute};

/// A request to `edge` and `stock`, which have spans, and `ledger`, which only logs its request id.
struct Purchase {
    trace: String,
    request: String,
}

fn purchase(server: &Server) -> Purchase {
    let (trace, request, time) = (otlp::unique(16), otlp::unique_uuid(), otlp::now() - 60_000 * MS);
    let mut edge = otlp::span(&trace, "POST /buy", time, time + 300 * MS);
    edge.attributes = vec![otlp::attribute(
        "http.request.header.x-request-id",
        otlp::texts(&[&request]).value.expect("a list"),
    )];
    let mut call = otlp::child_of(&edge, "POST", time + 10 * MS, time + 200 * MS);
    call.kind = 3;
    let mut reserve = otlp::child_of(&call, "reserve", time + 20 * MS, time + 190 * MS);
    reserve.status = otlp::failed("sold out");
    let mut log = otlp::log_in(&reserve, "no item left on shelf", time + 100 * MS);
    log.severity_number = 17;
    let loose =
        otlp::logs_of("edge", vec![otlp::log_of_trace(&trace, "answered 409", time + 299 * MS)]);

    send(
        server,
        "/v1/traces",
        &otlp::traces(vec![
            otlp::spans_of("edge", vec![edge, call]),
            otlp::spans_of("stock", vec![reserve]),
        ]),
    );
    send(server, "/v1/logs", &otlp::logs(vec![otlp::logs_of("stock", vec![log]), loose]));
    let line = |offset: u64, text: &str| {
        json!({"time": time + offset * MS, "service": "ledger",
        "msg": text, "request_id": request.to_uppercase()})
    };
    server.send_lines(&[line(210, "booking opened"), line(250, "booking cancelled")]);
    Purchase { trace: hex(&trace), request }
}

fn send(server: &Server, path: &str, request: &impl Message) {
    let answer = post(
        &(server.otlp_http() + path),
        &[("content-type", "application/x-protobuf")],
        &request.encode_to_vec(),
    );
    assert_eq!(answer.status, 200, "{}", answer.text());
}

#[test]
fn every_id_in_any_format_opens_the_same_journey() {
    let server = Server::start();
    let other = purchase(&server);
    let Purchase { trace, request } = purchase(&server);
    let undashed = request.replace('-', "");
    for is_flushed in [false, true] {
        if is_flushed {
            server.flush();
        }
        let nodes = server.journey(&trace)["nodes"].clone();
        assert_eq!(
            nodes.as_array().unwrap().len(),
            4,
            "three spans and the log-only service: {nodes}"
        );
        for id in [
            trace.to_uppercase(),
            request.clone(),
            request.to_uppercase(),
            undashed.clone(),
            format!("%7B{request}%7D"),
        ] {
            assert_eq!(server.journey(&id)["nodes"], nodes, "{id}");
        }
        assert!(!nodes.to_string().contains(&other.trace));
    }
}

#[test]
fn services_have_numbers_of_spans_logs_and_errors() {
    let server = Server::start();
    let journey = server.journey(&purchase(&server).request);
    let mut services: Vec<Value> = journey["services"].as_array().unwrap().clone();
    services.sort_by_key(|service| service["name"].to_string());
    assert_eq!(
        services,
        [
            json!({"name": "edge", "spans": 2, "logs": 1, "errors": 0, "self_time_ns": 90 * MS,
                "exclusive_time_ns": 90 * MS, "waiting_time_ns": 0, "inferred": false}),
            json!({"name": "ledger", "spans": 0, "logs": 2, "errors": 0, "self_time_ns": 40 * MS,
                "exclusive_time_ns": 40 * MS, "waiting_time_ns": 0, "inferred": true}),
            json!({"name": "stock", "spans": 1, "logs": 1, "errors": 2, "self_time_ns": 170 * MS,
                "exclusive_time_ns": 170 * MS, "waiting_time_ns": 0, "inferred": false}),
        ]
    );
    assert_eq!(journey["completeness"]["missing_parents"], 0, "{journey}");
    assert_eq!(journey["duration_ns"], 300 * MS);
}

#[test]
fn a_service_that_only_logs_has_a_position_with_a_reason() {
    let server = Server::start();
    let Purchase { trace, .. } = purchase(&server);
    let journey = server.journey(&trace);
    let nodes = journey["nodes"].as_array().unwrap();
    let ledger = nodes
        .iter()
        .find(|node| node["service"] == "ledger")
        .expect("a node of the log-only service");
    assert!(!ledger["inferred"]["reason"].as_str().unwrap().is_empty());
    let confidence = ledger["inferred"]["confidence"].as_f64().unwrap();
    assert!(confidence > 0.0 && confidence <= 1.0, "{confidence}");
    assert_eq!(bodies(ledger), ["booking opened", "booking cancelled"]);
    // 210 to 250 ms is within the span of `edge` (0 to 300) but not within its call to `stock` (10
    // to 200).
    let parent =
        nodes.iter().find(|node| node["node_id"] == ledger["parent_node_id"]).expect("its parent");
    assert_eq!((&parent["service"], &parent["name"]), (&json!("edge"), &json!("POST /buy")));
    assert!(nodes.iter().all(|node| node["service"] == "ledger" || node["inferred"].is_null()));

    let reported =
        server.get(&format!("/api/v1/journey/{trace}"), &[("inferred", "false")]).expect(200);
    assert!(
        reported["nodes"].as_array().unwrap().iter().all(|node| node["inferred"].is_null()),
        "{reported}"
    );
}

#[test]
fn logs_belong_to_their_spans() {
    let server = Server::start();
    let journey = server.journey(&purchase(&server).trace);
    let nodes = journey["nodes"].as_array().unwrap();
    let node = |name: &str| {
        nodes
            .iter()
            .find(|node| node["name"] == name)
            .unwrap_or_else(|| panic!("no node {name}: {journey}"))
    };
    assert_eq!(bodies(node("reserve")), ["no item left on shelf"]);
    // This log contains only the trace id. It belongs to the span of its service at that time.
    assert_eq!(bodies(node("POST /buy")), ["answered 409"]);
}

#[test]
fn nodes_are_in_tree_order_below_existing_parents() {
    let server = Server::start();
    let journey = server.journey(&purchase(&server).trace);
    assert_is_a_tree(&journey);
    let names: Vec<_> = journey["nodes"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|node| !node["span"].is_null())
        .map(|node| node["name"].clone())
        .collect();
    assert_eq!(names, ["POST /buy", "POST", "reserve"]);
}

#[test]
fn a_missing_parent_is_reported() {
    let server = Server::start();
    let (trace, time) = (otlp::unique(16), otlp::now() - 60_000 * MS);
    let root = otlp::span(&trace, "root", time, time + 9 * MS);
    let lost = otlp::child_of(&root, "lost", time, time + 8 * MS);
    let orphans =
        ["left", "right"].map(|name| otlp::child_of(&lost, name, time + MS, time + 5 * MS));
    let spans = std::iter::once(root).chain(orphans).collect();
    send(&server, "/v1/traces", &otlp::traces(vec![otlp::spans_of("mill", spans)]));

    let journey = server.journey(&hex(&trace));
    assert_is_a_tree(&journey);
    let nodes = journey["nodes"].as_array().unwrap();
    let missing: Vec<_> = nodes.iter().filter(|node| node["missing"] == true).collect();
    assert_eq!(missing.len(), 1, "both orphans stand below one placeholder: {journey}");
    assert_eq!(
        nodes.iter().filter(|node| node["parent_node_id"] == missing[0]["node_id"]).count(),
        2
    );
    assert_eq!(
        (&journey["completeness"]["state"], &journey["completeness"]["missing_parents"]),
        (&json!("partial"), &json!(1))
    );
}

#[test]
fn a_span_sent_twice_is_one_node() {
    let server = Server::start();
    let (trace, time) = (otlp::unique(16), otlp::now());
    let span = otlp::span(&trace, "twice", time, time + MS);
    let extra = otlp::child_of(&span, "once", time, time + MS);
    send(&server, "/v1/traces", &otlp::traces(vec![otlp::spans_of("mill", vec![span.clone()])]));
    server.flush();
    send(&server, "/v1/traces", &otlp::traces(vec![otlp::spans_of("mill", vec![span, extra])]));
    assert_eq!(server.journey(&hex(&trace))["nodes"].as_array().unwrap().len(), 2);
}

#[test]
fn an_id_of_many_requests_is_reported_and_not_followed() {
    let server = Server::start();
    let (trace, request) = (otlp::unique(16), otlp::unique_uuid());
    let time = otlp::now();
    let mut span = otlp::span(&trace, "mine", time, time + MS);
    span.attributes =
        vec![text_attribute("request_id", "-"), text_attribute("correlation_id", &request)];
    send(&server, "/v1/traces", &otlp::traces(vec![otlp::spans_of("mill", vec![span])]));
    server.send_lines(&[json!({"msg": "someone else's", "request_id": "-", "service": "mine"})]);
    let journey = server.journey(&request);
    assert_eq!(
        journey["nodes"].as_array().unwrap().len(),
        1,
        "a placeholder does not connect records: {journey}"
    );
}

#[test]
fn an_id_without_records_is_not_found() {
    let server = Server::start();
    purchase(&server);
    let id = hex(&otlp::unique(16));
    let answer = server.get(&format!("/api/v1/journey/{id}"), &[]);
    assert_eq!(answer.status, 404);
    assert!(answer.text().contains(&id), "the error contains the id: {}", answer.text());
}

#[test]
fn an_id_that_stands_only_in_text_is_offered_as_a_search() {
    let server = Server::start();
    let volume = otlp::unique_uuid();
    server.send_lines(&[json!({"service": "disk", "msg": format!("volume {volume} is in error")})]);
    let answer = server.get(&format!("/api/v1/journey/{volume}"), &[]);
    assert_eq!(answer.status, 404);
    assert!(answer.text().contains("search for it in quotes"), "{}", answer.text());
}

#[test]
fn the_request_id_in_the_status_message_of_a_client_joins_it() {
    let server = Server::start();
    let (trace, request, time) = (otlp::unique(16), otlp::unique_uuid(), otlp::now() - 60_000 * MS);
    let mut call = otlp::span(&trace, "request", time, time + 90 * MS);
    call.kind = 3;
    call.status = otlp::failed(&format!("no such volume (Request-ID: req-{request})"));
    send(&server, "/v1/traces", &otlp::traces(vec![otlp::spans_of("client", vec![call])]));
    let line = json!({"time": time + 40 * MS, "service": "api", "msg": "returned 400", "request_id": request});
    server.send_lines(&[line]);
    let journey = server.journey(&request);
    let services: Vec<&Value> =
        journey["nodes"].as_array().unwrap().iter().map(|node| &node["service"]).collect();
    assert_eq!(services, ["client", "api"], "{journey}");
}

#[test]
fn an_error_that_was_only_logged_marks_its_step_and_not_its_request() {
    let server = Server::start();
    let (trace, time) = (otlp::unique(16), otlp::now() - 60_000 * MS);
    let request = otlp::span(&trace, "POST /reserve", time, time + 90 * MS);
    let mut span = otlp::child_of(&request, "reserve", time + MS, time + 89 * MS);
    span.kind = 1;
    let mut exception = otlp::log_in(&span, "", time + 50 * MS);
    exception.severity_number = 17;
    exception.event_name = "exception".to_owned();
    exception.attributes = vec![
        text_attribute("exception.type", "KeyError"),
        text_attribute("exception.message", "apples"),
    ];
    let loose = otlp::log_of_trace(&trace, "checking", time + 20 * MS);
    send(&server, "/v1/traces", &otlp::traces(vec![otlp::spans_of("stock", vec![request, span])]));
    send(&server, "/v1/logs", &otlp::logs(vec![otlp::logs_of("stock", vec![exception, loose])]));
    let nodes = &server.journey(&hex(&trace))["nodes"];
    assert_eq!(nodes[0]["status"], "unset", "{nodes}");
    let node = &nodes[1];
    assert_eq!(
        (&node["status"], &node["span"]["status"]),
        (&json!("error"), &json!("unset")),
        "{node}"
    );
    assert_eq!(node["failure"], json!({"source": "log", "message": "KeyError: apples"}));
    assert_eq!(
        (&node["exceptions"][0]["type"], &node["exceptions"][0]["source"]),
        (&json!("KeyError"), &json!("log"))
    );
    assert!(node["logs"][0]["inferred"]["reason"].is_string(), "it names no span: {node}");
    assert!(node["logs"][1]["inferred"].is_null(), "it names its span: {node}");
}

/// Checks that nodes are in pre-order, and that depths, numbers of children and parents match.
pub(crate) fn assert_is_a_tree(journey: &Value) {
    let nodes = journey["nodes"].as_array().expect("a journey has nodes");
    let mut open: Vec<&Value> = Vec::new();
    for node in nodes {
        let depth = usize::try_from(node["depth"].as_u64().expect("a depth")).unwrap();
        open.truncate(depth);
        let above = open.last().map_or(&Value::Null, |parent| &parent["node_id"]);
        assert_eq!(&node["parent_node_id"], above, "not in pre-order at {node}");
        assert_eq!(open.len(), depth, "a depth without a parent at {node}");
        let children =
            nodes.iter().filter(|child| child["parent_node_id"] == node["node_id"]).count();
        assert_eq!(node["children"], children, "{node}");
        open.push(node);
    }
}

fn bodies(node: &Value) -> Vec<&str> {
    node["logs"].as_array().unwrap().iter().map(|log| log["body"].as_str().unwrap()).collect()
}

#[test]
fn pages_belong_to_one_stitching_until_records_are_deleted() {
    let server = Server::start();
    let Purchase { trace, request } = purchase(&server);
    let whole = server.journey(&trace)["nodes"].clone();
    let page = |cursor: Option<&str>| {
        let parameters: Vec<(&str, &str)> =
            [("limit", "1")].into_iter().chain(cursor.map(|cursor| ("cursor", cursor))).collect();
        server.get(&format!("/api/v1/journey/{trace}"), &parameters)
    };
    let first = page(None).expect(200);
    // This record is earlier than all others. In a new stitching, it would shift the other nodes.
    let late = json!({"time": otlp::now() - 120_000 * MS, "service": "early-bird",
        "msg": "first of all", "request_id": request});
    server.send_lines(&[late]);
    let (mut nodes, mut cursor) = (
        first["nodes"].as_array().unwrap().clone(),
        first["next_cursor"].as_str().map(str::to_owned),
    );
    let second = cursor.clone();
    while let Some(at) = cursor {
        let next = page(Some(&at)).expect(200);
        nodes.extend(next["nodes"].as_array().unwrap().clone());
        cursor = next["next_cursor"].as_str().map(str::to_owned);
    }
    assert_eq!(Value::from(nodes), whole);
    assert_eq!(page(None).expect(200)["nodes_total"], 5, "a new request includes it");
    assert_eq!(
        server.get(&format!("/api/v1/journey/{trace}/skeleton"), &[]).expect(200)["nodes_total"],
        5
    );

    let answer =
        crate::harness::request("DELETE", &format!("{}/api/v1/records?id={trace}", server.url()));
    assert_eq!(answer.status, 200, "{}", answer.text());
    assert_eq!(page(second.as_deref()).status, 404, "deleted records are on no page");
}

#[test]
fn each_of_many_backends_stands_below_the_service_that_calls_it() {
    let server = Server::start();
    let id = |request: u64| format!("4bf92f3577b34da6a3ce929d0e{request:06}");
    let backend = |request: u64| format!("backend-{}", request % 7);
    let lines = (0..200).flat_map(|request| {
        let time_ms = |ms: u64| 1_796_119_200_000 + 100 * request + ms;
        let line = |ms, service: &str, text: &str| {
            json!({"time": time_ms(ms), "service": service, "msg": text,
                "request_id": id(request)})
        };
        [
            line(2, "front", "handling request"),
            line(8, &backend(request), "call received"),
            line(30, &backend(request), "call served"),
            line(36, "front", "request done"),
            json!({"time": time_ms(38), "service": "proxy", "request": "GET /a HTTP/1.1",
                "status": 200, "request_time": 0.038, "request_id": id(request)}),
        ]
    });
    server.send_lines(&Vec::from_iter(lines));

    // The first 16 requests have each backend at most three times.
    for request in 150..157 {
        let journey = server.journey(&id(request));
        let nodes = journey["nodes"].as_array().unwrap();
        let node = |service: &str| nodes.iter().find(|node| node["service"] == service).unwrap();
        assert_eq!(
            node(&backend(request))["parent_node_id"],
            node("front")["node_id"],
            "{journey}"
        );
    }
}
