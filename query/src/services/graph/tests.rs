//! Compares the service graph with a comparison of every pair of spans, in every state of the
//! store.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use needle_storage::model::{
    LogRow, LogsBuilder, RowIds, Severity, Signal, SpanId, SpanKind, SpanRow, SpansBuilder, Tenant,
    TraceId, UnixNanos, Value, ValueKind,
};
use needle_storage::{BodyFormat, DecodedRequest, RawRequest, Store, StoreSettings, WriteRequest};
use prometheus_client::registry::Registry;
use proptest::prelude::*;

use crate::engine::QueryEngine;
use crate::response::{GraphAnswer, GraphEdge, InferredFrom, ServicesRequest};
use crate::tests::test_store::open_with;

const SERVICES: [&str; 4] = ["web", "cart", "pay", "mail"];
const PEERS: [&str; 4] = ["db-1", "cart.shop.svc", "bank", "web"];
const START: u64 = 1_772_334_000_000_000_000;
const ERROR: i32 = 2;

#[derive(Clone, Debug)]
struct Row {
    trace: u8,
    id: u8,
    parent: u8,
    kind: i32,
    service: usize,
    peer: Option<usize>,
    status: i32,
    start: u64,
    duration_ns: u64,
}

fn any_row() -> impl Strategy<Value = Row> {
    let ids = (1..6_u8, 1..9_u8, 0..9_u8, 0..6_i32, 0..SERVICES.len());
    (ids, prop::option::of(0..PEERS.len()), 0..3_i32, 0..20_u64, 0..1_000_u64).prop_map(
        |(ids, peer, status, start, duration_ns)| {
            let (trace, id, parent, kind, service) = ids;
            Row { trace, id, parent, kind, service, peer, status, start, duration_ns }
        },
    )
}

fn spans_of(rows: &[Row]) -> DecodedRequest {
    let mut spans = SpansBuilder::with_capacity(rows.len());
    for row in rows {
        spans.set_service(Some(SERVICES[row.service]));
        if let Some(peer) = row.peer {
            spans.attributes().push("server.address", &Value::String(PEERS[peer].to_owned()));
        }
        let start = UnixNanos(START + row.start);
        let ids = RowIds {
            trace_id: Some(TraceId([row.trace; 16])),
            span_id: Some(SpanId([row.id; 8])),
            ..RowIds::default()
        };
        spans.append(&SpanRow {
            start,
            end: start.saturating_add_signed(row.duration_ns as i64),
            ids,
            parent_span_id: SpanId::from_bytes(&[row.parent; 8]),
            kind: row.kind,
            status_code: row.status,
            name: "x",
            ..SpanRow::default()
        });
    }
    DecodedRequest { signal: Signal::Spans, records: spans.finish(), has_own_timestamps: true }
}

/// A store that receives requests by their numbers.
struct Shop {
    runtime: tokio::runtime::Runtime,
    store: Arc<Store>,
    requests: Arc<Vec<DecodedRequest>>,
    _folder: tempfile::TempDir,
}

impl Shop {
    fn of(requests: Vec<DecodedRequest>) -> Shop {
        let folder = tempfile::tempdir().expect("a folder");
        // With so little memory, a merge gives each shard a rollup of its own.
        let data = folder.path().to_owned();
        let settings = StoreSettings { data, merge_bytes_max: 1, ..StoreSettings::default() };
        let requests = Arc::new(requests);
        let known = requests.clone();
        let decode =
            Arc::new(move |request: &RawRequest| Ok(known[usize::from(request.body[0])].clone()));
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        Shop { runtime, store: open_with(&settings, decode, true), requests, _folder: folder }
    }

    fn send(&self, number: u8) {
        let decoded = self.requests[usize::from(number)].clone();
        let format = if decoded.signal == Signal::Spans {
            BodyFormat::OtlpTracesJson
        } else {
            BodyFormat::OtlpLogsJson
        };
        let body = Bytes::from(vec![number]);
        let request = RawRequest {
            tenant: Tenant::default(),
            format,
            arrival: UnixNanos(1),
            service: None,
            timezone: None,
            options: Vec::new(),
            body,
        };
        self.runtime
            .block_on(self.store.append(WriteRequest { request, decoded, idempotency_key: None }))
            .expect("accepted");
    }

    fn graph(&self, request: &ServicesRequest) -> GraphAnswer {
        let engine = QueryEngine::new(self.store.clone(), &mut Registry::default());
        let mut graph = self
            .runtime
            .block_on(engine.graph(&Tenant::default(), request.clone(), crate::PeerNaming::Hosts))
            .expect("a graph");
        // The number of shards depends on the state of the store.
        graph.completeness.shards_searched = 0;
        graph
    }
}

/// The durations of the calls on each edge, and how many of them failed.
type Counted = BTreeMap<(&'static str, &'static str, bool), (Vec<i64>, u64)>;

/// The expected graph.
struct Expected {
    counted: Counted,
    missing_parents: u64,
    unanswered: u64,
    /// The services with records.
    sent: BTreeSet<&'static str>,
}

fn calls(row: &Row) -> bool {
    row.kind == 3 || row.kind == 4
}

fn handles(row: &Row) -> bool {
    row.kind == 2 || row.kind == 5
}

/// The rows without copies of the same span.
fn without_copies<'r>(rows: &[&'r Row]) -> Vec<&'r Row> {
    let mut spans: Vec<&Row> = Vec::new();
    for &row in rows {
        let is_copy = |other: &&Row| {
            (other.trace, other.id, other.kind, other.service)
                == (row.trace, row.id, row.kind, row.service)
        };
        if !spans.iter().any(is_copy) {
            spans.push(row);
        }
    }
    spans
}

/// The position of the span that called this one: a client span with the same id, or the parent.
fn caller_of(span: &Row, spans: &[&Row]) -> Option<usize> {
    let calling = if span.kind == 2 { 3 } else { 4 };
    let same_id = |other: &&Row| {
        other.trace == span.trace && other.id == span.id && handles(span) && other.kind == calling
    };
    let with_id = |other: &Row| {
        span.parent != 0
            && span.parent != span.id
            && other.trace == span.trace
            && other.id == span.parent
    };
    let nearness = |at: &usize| {
        (spans[*at].service == span.service, handles(spans[*at]), std::cmp::Reverse(*at))
    };
    let by_parent = || (0..spans.len()).filter(|at| with_id(spans[*at])).max_by_key(nearness);
    spans.iter().position(same_id).or_else(by_parent)
}

/// Finds the calls between the rows by comparing all pairs.
fn brute_force(rows: &[Row], matches: impl Fn(&Row) -> bool, from: u64, to: u64) -> Expected {
    let rows: Vec<&Row> = rows.iter().filter(|row| (from..to).contains(&row.start)).collect();
    let spans = without_copies(&rows);
    let sent: BTreeSet<&'static str> = rows.iter().map(|row| SERVICES[row.service]).collect();
    let (mut counted, mut missing, mut unanswered) = (Counted::new(), 0, 0);
    let mut answered = vec![false; spans.len()];
    for span in &spans {
        let Some(at) = caller_of(span, &spans) else {
            missing += u64::from(span.parent != 0 && span.parent != span.id && matches(span));
            continue;
        };
        let parent = spans[at];
        answered[at] |= parent.service != span.service || handles(span) || calls(span);
        if parent.service != span.service && (matches(parent) || matches(span)) {
            let is_message = parent.kind == 4 || span.kind == 5;
            let counts = counted
                .entry((SERVICES[parent.service], SERVICES[span.service], is_message))
                .or_default();
            counts.0.push(if parent.kind == 3 && !is_message {
                parent.duration_ns
            } else {
                span.duration_ns
            } as i64);
            counts.1 +=
                u64::from(span.status == ERROR || (calls(parent) && parent.status == ERROR));
        }
    }
    for (span, _) in spans
        .iter()
        .zip(&answered)
        .filter(|(span, answered)| calls(span) && matches(span) && !**answered)
    {
        // Peer 1 is in the domain of the service `cart`.
        let peer = span.peer.map(|peer| PEERS[peer]);
        match peer
            .filter(|peer| !sent.iter().any(|service| peer.split('.').next() == Some(service)))
        {
            None => unanswered += 1,
            Some(peer) => {
                let counts =
                    counted.entry((SERVICES[span.service], peer, span.kind == 4)).or_default();
                counts.0.push(span.duration_ns as i64);
                counts.1 += u64::from(span.status == ERROR);
            }
        }
    }
    Expected { counted, missing_parents: missing, unanswered, sent }
}

fn assert_same(graph: &GraphAnswer, expected: &Expected) {
    let shown: Vec<_> = graph
        .edges
        .iter()
        .map(|edge| {
            (edge.caller.as_str(), edge.callee.as_str(), edge.kind == crate::CallKind::Message)
        })
        .collect();
    assert_eq!(shown, expected.counted.keys().copied().collect::<Vec<_>>());
    for (edge, (durations, errors)) in graph.edges.iter().zip(expected.counted.values()) {
        let mut sorted = durations.clone();
        sorted.sort_unstable();
        let percentile = |percent: u8| {
            let rank = f64::from(percent) / 100.0 * (sorted.len() - 1) as f64;
            let (low, high) = (sorted[rank as usize] as f64, sorted[rank.ceil() as usize] as f64);
            Some((low + (high - low) * rank.fract()).round() as i64)
        };
        let GraphEdge { calls, errors: failed, p50_ns, p95_ns, p99_ns, .. } = *edge;
        assert_eq!(
            (calls, failed, p50_ns, p95_ns, p99_ns),
            (sorted.len() as u64, *errors, percentile(50), percentile(95), percentile(99)),
            "{edge:?}"
        );
        assert!(edge.percentiles_exact && !edge.inferred && edge.confidence.is_none());
        let named = |name: &str| {
            graph.nodes.iter().find(|node| node.service == name).expect("a node for each end")
        };
        assert_eq!(named(&edge.callee).external, !expected.sent.contains(edge.callee.as_str()));
        assert!(!named(&edge.caller).external);
    }
    assert_eq!(
        (graph.missing_parents, graph.unanswered),
        (expected.missing_parents, expected.unanswered)
    );
    assert_eq!(graph.inferred_from, InferredFrom::default());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]
    #[test]
    fn calls_match_a_comparison_of_every_pair_of_spans(
        rows in prop::collection::vec(any_row(), 1..80),
        split in 0..80_usize,
        service in prop::option::of(0..SERVICES.len()),
        range in prop_oneof![Just((0, 21)), (0..10_u64, 10..21_u64)],
    ) {
        let split = split.min(rows.len());
        let shop = Shop::of(vec![spans_of(&rows[..split]), spans_of(&rows[split..])]);
        let request = ServicesRequest {
            query: service.map_or_else(crate::Query::default,
                |at| crate::Query::parse(&format!("service:{}", SERVICES[at])).unwrap()),
            start: Some(UnixNanos(START + range.0)),
            end: Some(UnixNanos(START + range.1)),
            approximate: false,
        };
        let expected = brute_force(&rows,
            |row| service.is_none_or(|service| service == row.service), range.0, range.1);
        if split > 0 {
            shop.send(0);
        }
        shop.runtime.block_on(shop.store.flush()).expect("flushed");
        if split < rows.len() {
            shop.send(1);
        }
        let mixed = shop.graph(&request);
        assert_same(&mixed, &expected);
        shop.runtime.block_on(shop.store.flush()).expect("flushed");
        assert_eq!(mixed, shop.graph(&request), "the graph changes after a flush");
        shop.runtime.block_on(shop.store.merge()).expect("merged");
        assert_eq!(mixed, shop.graph(&request), "a merge changes the graph");
        let counts = |graph: GraphAnswer| {
            let edges = graph.edges.into_iter().map(|it| (it.caller, it.callee, it.calls, it.errors));
            (edges.collect::<Vec<_>>(), graph.nodes, graph.missing_parents, graph.unanswered)
        };
        let of_rollups = shop.graph(&ServicesRequest { approximate: true, ..request });
        assert_eq!(counts(mixed), counts(of_rollups), "rollups change the graph");
    }
}

/// Requests to `web`, each with a call to `auth`, which only logs, and logs of `auth` without a
/// known caller.
fn calls_to_auth(count: u8) -> Shop {
    let mut spans = SpansBuilder::with_capacity(0);
    let mut logs = LogsBuilder::with_capacity(0);
    logs.set_service(Some("auth"));
    for n in 1..=count {
        let request = format!("request-{n}");
        let begun = START + u64::from(n) * 1_000_000_000;
        for (id, parent, kind, offset_ns, duration_ns) in [
            (1, 0, SpanKind::SERVER, 0, 50_000_000),
            (2, 1, SpanKind::CLIENT, 1_000_000, 9_000_000),
        ] {
            spans.set_service(Some("web"));
            if kind == SpanKind::CLIENT {
                spans.attributes().push("server.address", &Value::String("auth".to_owned()));
            }
            let start = UnixNanos(begun + offset_ns);
            let ids = RowIds {
                trace_id: Some(TraceId([n; 16])),
                span_id: Some(SpanId([id; 8])),
                request_id: Some(&request),
                ..RowIds::default()
            };
            let end = start.saturating_add_signed(duration_ns);
            let parent_span_id = SpanId::from_bytes(&[parent; 8]);
            spans.append(&SpanRow {
                start,
                end,
                ids,
                parent_span_id,
                kind: kind.0,
                name: "x",
                ..SpanRow::default()
            });
        }
        let ids = RowIds { request_id: Some(&request), ..RowIds::default() };
        let severity = if n == 1 { Severity::ERROR } else { Severity(9) };
        let body = Some((ValueKind::String, "verified"));
        logs.append(&LogRow {
            timestamp: UnixNanos(begun + 5_000_000),
            ids,
            severity,
            body,
            ..LogRow::default()
        });
    }
    let shop = Shop::of(vec![
        DecodedRequest { signal: Signal::Spans, records: spans.finish(), has_own_timestamps: true },
        DecodedRequest { signal: Signal::Logs, records: logs.finish(), has_own_timestamps: true },
    ]);
    shop.send(0);
    shop.send(1);
    shop
}

#[test]
fn calls_to_a_service_that_only_logs_are_inferred() {
    let graph = calls_to_auth(3).graph(&ServicesRequest::default());
    let [edge] = graph.edges.as_slice() else { panic!("one edge: {:?}", graph.edges) };
    assert_eq!(
        (edge.caller.as_str(), edge.callee.as_str(), edge.calls, edge.errors),
        ("web", "auth", 3, 1)
    );
    assert!(
        edge.confidence.is_some_and(|confidence| confidence > 0.5 && confidence <= 1.0),
        "{edge:?}"
    );
    assert_eq!(edge.p50_ns, Some(9_000_000), "as the caller saw it");
    assert_eq!(graph.inferred_from, InferredFrom { ids: 3, of: 3, more: false });
    assert_eq!(graph.unanswered, 3);
    let inferred: Vec<_> = graph
        .nodes
        .iter()
        .map(|node| (node.service.as_str(), node.inferred, node.external))
        .collect();
    assert_eq!(inferred, [("auth", true, false), ("web", false, false)]);
}

#[test]
fn a_sample_contains_the_number_of_ids_and_is_always_the_same() {
    let shop = calls_to_auth(20);
    let graph = shop.graph(&ServicesRequest::default());
    assert_eq!(graph.inferred_from, InferredFrom { ids: 8, of: 20, more: false });
    assert_eq!(graph.edges[0].calls, 8);
    shop.runtime.block_on(shop.store.flush()).expect("flushed");
    assert_eq!(graph, shop.graph(&ServicesRequest::default()));
    let many = calls_to_auth(40).graph(&ServicesRequest::default());
    assert_eq!(many.inferred_from, InferredFrom { ids: 8, of: 32, more: true });
}

#[test]
fn a_query_selects_the_journeys_of_inferred_calls() {
    let shop = calls_to_auth(5);
    let graph_of = |query: &str| {
        shop.graph(&ServicesRequest {
            query: crate::Query::parse(query).unwrap(),
            ..ServicesRequest::default()
        })
    };
    let graph = graph_of("level:error");
    assert_eq!((graph.edges.len(), graph.edges[0].calls, graph.inferred_from.of), (1, 1, 1));
    assert_eq!(graph.nodes.iter().map(|node| node.logs).sum::<u64>(), 1);
    assert_eq!(graph_of("service:nobody").edges, []);
}
