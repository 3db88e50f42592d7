use needle_api::record::Record;
use needle_query as query;
use needle_query::model::{
    Log, Record as ModelRecord, SpanId, SpanKind, StatusCode, TraceId, UnixNanos,
};
use serde_json::json;

pub(super) fn root() -> query::Node {
    query::Node {
        node_id: "n1".into(),
        parent_node_id: None,
        depth: 0,
        service: "shop".into(),
        name: "GET /cart".into(),
        label: "GET /cart".into(),
        target: None,
        target_kind: None,
        folded: false,
        kind: SpanKind::SERVER,
        start: UnixNanos(10),
        corrected_by_ns: -5,
        duration_ns: 90,
        self_time_ns: 40,
        exclusive_time_ns: 60,
        status: StatusCode::OK,
        failure: None,
        exceptions: Vec::new(),
        critical: true,
        inferred: None,
        missing: false,
        flags: Vec::new(),
        is_span: true,
        span: Some(Box::default()),
        logs: vec![query::NodeLog {
            record: ModelRecord::Log(Log::default()),
            inferred: Some(query::Inference {
                reason: "time".to_owned(),
                confidence: 0.5,
                candidates: Vec::new(),
                lack: None,
            }),
            copies: Vec::new(),
        }],
        logs_total: 1,
        log_errors: 0,
        children: 1,
    }
}

pub(super) fn log_only() -> query::Node {
    query::Node {
        node_id: "n2".into(),
        parent_node_id: Some("n1".into()),
        depth: 1,
        service: "legacy".into(),
        kind: SpanKind(0),
        status: StatusCode::UNSET,
        critical: false,
        inferred: Some(query::Inference {
            reason: "same request id".to_owned(),
            confidence: 0.5,
            candidates: vec!["7".to_owned()],
            lack: None,
        }),
        flags: vec!["conflict"],
        is_span: false,
        span: None,
        children: 0,
        ..root()
    }
}

pub(super) fn journey() -> query::Journey {
    let head = query::JourneyHead {
        id: "req-1".to_owned(),
        trace_ids: vec![TraceId([0xab; 16])],
        request_ids: vec!["req-1".to_owned()],
        hubs: vec![query::Hub {
            id: "session".to_owned(),
            reason: "shared by 900 traces".to_owned(),
        }],
        start: UnixNanos(10),
        end: UnixNanos(100),
        services: vec![query::JourneyService {
            name: "legacy".to_owned(),
            logs: 2,
            inferred: true,
            ..Default::default()
        }],
        duration_ns: 90,
        targets: Vec::new(),
        first_error: None,
        nodes_total: 7,
        gaps: vec![query::Gap { node_id: "n1".to_owned(), start: UnixNanos(20), duration_ns: 30 }],
        pauses: vec![query::Pause { start: UnixNanos(50), duration_ns: 40 }],
        groups: vec![query::SiblingGroup {
            parent_node_id: Some("n1".to_owned()),
            service: "shop".to_owned(),
            name: "SELECT".to_owned(),
            label: "SELECT orders".to_owned(),
            target: Some("mysql db".to_owned()),
            kind: "client".to_owned(),
            count: 6,
            errors: 1,
            total_ns: 60,
            slowest_node_id: "n9".to_owned(),
            slowest_ns: 20,
        }],
        linked: vec![query::LinkedJourney {
            trace_id: TraceId([1; 16]),
            span_id: Some(SpanId([2; 8])),
            incoming: true,
        }],
        mentions: None,
        clock: vec![query::ClockOffset {
            service: "shop".to_owned(),
            instance: None,
            offset_ns: -80,
            confidence: 0.9,
        }],
        completeness: query::JourneyCompleteness {
            state: query::CompletenessState::Arriving,
            missing_parents: 3,
            ..Default::default()
        },
    };
    query::Journey { head, nodes: vec![root(), log_only()], next_cursor: Some("n2".to_owned()) }
}

#[test]
fn a_journey_has_the_fields_of_the_contract() {
    let mut written = serde_json::to_value(journey()).unwrap();
    let nodes = written.as_object_mut().unwrap().remove("nodes").unwrap();
    assert_eq!(nodes.as_array().unwrap().len(), 2);
    assert_eq!(
        written,
        json!({
            "id": "req-1",
            "trace_ids": ["abababababababababababababababab"],
            "request_ids": ["req-1"],
            "hubs": [{"id": "session", "reason": "shared by 900 traces"}],
            "start": "1970-01-01T00:00:00.000000010Z",
            "end": "1970-01-01T00:00:00.000000100Z",
            "duration_ns": 90,
            "services": [{"name": "legacy", "spans": 0, "logs": 2, "errors": 0, "self_time_ns": 0,
                "waiting_time_ns": 0, "exclusive_time_ns": 0, "inferred": true}],
            "targets": [],
            "nodes_total": 7,
            "gaps": [{"node_id": "n1", "start": "1970-01-01T00:00:00.000000020Z",
                "duration_ns": 30}],
            "pauses": [{"start": "1970-01-01T00:00:00.000000050Z", "duration_ns": 40}],
            "groups": [{
                "parent_node_id": "n1", "service": "shop", "name": "SELECT", "kind": "client",
                "label": "SELECT orders", "target": "mysql db",
                "count": 6, "errors": 1, "total_ns": 60,
                "slowest_node_id": "n9", "slowest_ns": 20,
            }],
            "linked": [{"trace_id": "01010101010101010101010101010101",
                "span_id": "0202020202020202", "incoming": true}],
            "clock": [{"service": "shop", "instance": null, "offset_ns": -80, "confidence": 0.9}],
            "completeness":
                {"state": "arriving", "missing_parents": 3, "reasons": [], "shards_searched": 0,
                    "shards_failed": 0},
            "next_cursor": "n2",
        })
    );
}

#[test]
fn a_root_has_no_parent_but_its_span_and_logs() {
    let written = serde_json::to_value(root()).unwrap();
    assert_eq!(written["parent_node_id"], serde_json::Value::Null);
    assert_eq!(
        written["span"],
        serde_json::to_value(Record::from(ModelRecord::Span(Box::default()))).unwrap()
    );
    assert_eq!(written["logs"][0]["kind"], "log");
    assert_eq!(
        written["logs"][0]["inferred"],
        json!({"reason": "time", "confidence": 0.5, "candidates": []})
    );
    assert_eq!(
        (&written["kind"], &written["status"], &written["inferred"]),
        (&json!("server"), &json!("ok"), &json!(null))
    );
}

#[test]
fn a_failed_node_has_the_reason() {
    let failure =
        query::Failure { source: query::FailureSource::Log, message: Some("no stock".to_owned()) };
    let exception = query::RecordedException {
        source: query::FailureSource::Event,
        time: UnixNanos(20),
        kind: Some("IOError".to_owned()),
        message: None,
        stacktrace: None,
    };
    let node = query::Node { failure: Some(failure), exceptions: vec![exception], ..root() };
    let written = serde_json::to_value(node).unwrap();
    assert_eq!(written["failure"], json!({"source": "log", "message": "no stock"}));
    let expected = json!([{"source": "event", "timestamp": "1970-01-01T00:00:00.000000020Z",
        "type": "IOError"}]);
    assert_eq!(written["exceptions"], expected);
}

#[test]
fn an_inferred_node_has_the_reason() {
    let mut written = serde_json::to_value(log_only()).unwrap();
    written.as_object_mut().unwrap().remove("logs");
    assert_eq!(
        written,
        json!({
            "node_id": "n2", "parent_node_id": "n1", "depth": 1, "service": "legacy",
            "name": "GET /cart", "label": "GET /cart", "kind": "unspecified",
            "start": "1970-01-01T00:00:00.000000010Z", "corrected_by_ns": -5, "duration_ns": 90,
            "self_time_ns": 40, "exclusive_time_ns": 60, "status": "unset", "critical": false,
            "inferred": {"reason": "same request id", "confidence": 0.5, "candidates": ["7"]},
            "missing": false, "flags": ["conflict"], "span": null,
            "logs_total": 1, "children": 0,
        })
    );
}
