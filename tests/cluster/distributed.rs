//! Query nodes share scans, SQL statements and aggregations.

use needle_test_support::recipes;
use needle_test_support::relations::{self, Shop};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::harness::{Server, poll, post, request, request_with};
use crate::nodes::{Cluster, Node};
use crate::records::lines;

const DISTRIBUTED: &str = "needle_cluster_distributed_queries_total";
const REPEATED: &str = "needle_cluster_repeated_queries_total";
const REUSED: &str = "needle_storage_partial_results_reused_total";
const PARTS: &str = "needle_cluster_scan_parts_total";
const FAILED_PARTS: &str = "needle_cluster_failed_scan_parts_total";

const STATEMENTS: [&str; 9] = [
    "select service, count(*), sum(ms), max(timestamp) from logs group by 1 order by 1",
    "select count(*) from logs",
    "select max(attributes -> 'ms'), sum(json_get_int(attributes, 'ms')) from logs",
    "select count(distinct request_id), median(ms) from logs where body ~ 'step [12]'",
    "select body, attributes, request_ids from logs order by ms desc, body limit 7",
    "select distinct upper(severity) from logs where ms > 40 and service like 'c%' order by 1",
    "select body, rank() over (order by ms) from logs order by 2, 1 limit 20",
    "select max(n) from (select count(*) as n from logs group by request_id)",
    "select date_bin('1 hour', timestamp), count(*) from logs group by 1 order by 1 limit 30",
];
const JOIN: &str =
    "select count(*) from logs a join logs b on a.request_id = b.request_id and a.ms < b.ms";

fn sql(url: &str, statement: &str) -> [Value; 2] {
    let (headers, body) = ([("content-type", "application/json")], json!({"query": statement}));
    let answer =
        post(&format!("{url}/api/v1/sql"), &headers, body.to_string().as_bytes()).expect(200);
    assert_eq!(answer["completeness"]["state"], "complete", "{answer}");
    [answer["columns"].clone(), answer["rows"].clone()]
}

/// A cluster and one machine with the same records: in shards, in memory, and deleted.
fn filled() -> (Cluster, Server) {
    let (cluster, one) = (Cluster::on_files(), Server::start());
    cluster.configure("[cluster]\ndistributed_rows_min = 1\n[storage]\nmerge_rows_max = 50");
    let (ingest, mut index) = (cluster.node("ingest"), cluster.node("index,query"));
    for part in lines(0..1000).chunks(50) {
        index.flush(false);
        ingest.send(part);
        one.send_lines(part);
    }
    for url in [one.url(), index.url()] {
        request("DELETE", &format!("{url}/api/v1/records?id=order-7")).expect(200);
    }
    index.process.signal(Signal::TERM);
    index.process.wait();
    std::fs::write(cluster.path("secret"), "a secret of all nodes, naïve\n").unwrap();
    (cluster, one)
}

fn query_node(cluster: &Cluster) -> Node {
    cluster.node_with("query", &["--peer-token-file", &cluster.path("secret")])
}

#[test]
fn several_nodes_compute_the_answers_of_one_machine() {
    let (cluster, one) = filled();
    let [asked, other] = [(); 2].map(|()| query_node(&cluster));
    let reads = || other.metric("needle_cluster_object_reads_total");
    other.search("time<2000-01-01");
    let before = reads();
    for (count, statement) in (1..).zip(STATEMENTS) {
        assert_eq!(sql(&asked.url(), statement), sql(&one.url(), statement), "{statement}");
        assert_eq!(asked.metric(DISTRIBUTED), count, "{statement}\n{}", asked.process.stderr());
    }
    assert!(reads() > before, "the other node read no shard");
    assert_eq!(sql(&asked.url(), JOIN), sql(&one.url(), JOIN));
    for pipe in
        ["handled -ms:7 | sum(ms), avg(ms), distinct(ms) by service", "* | max(ms) every 5m"]
    {
        let (path, parameters) = ("/api/v1/aggregate", [("q", pipe)]);
        assert_eq!(
            asked.get(path, &parameters).expect(200)["rows"],
            one.get(path, &parameters).expect(200)["rows"]
        );
    }
    assert_eq!([DISTRIBUTED, REPEATED].map(|name| asked.metric(name)), [11, 0]);
}

#[test]
fn each_node_reuses_its_partial_results_of_a_repeated_plan() {
    let (cluster, one) = filled();
    let nodes = [(); 2].map(|()| query_node(&cluster));
    let asked = &nodes[0];
    nodes[1].search("time<2000-01-01");
    // The last one skips each value, and has to say so each time.
    let queries = [
        ("* | p90(ms), last(ms), distinct(ms) by service, level", true),
        ("* | set v = ms * 2 | stddev(v), count() every 5m", true),
        ("* | set v = service * 2 | sum(v), count() by service, level", false),
    ];
    let assert_answer = |query| {
        let parameters = [("q", query)];
        let answer = asked.get("/api/v1/aggregate", &parameters).expect(200);
        let expected = one.get("/api/v1/aggregate", &parameters).expect(200);
        assert_eq!(rounded(&answer["rows"]), rounded(&expected["rows"]), "{query}");
        assert_eq!(answer["notes"], expected["notes"], "{query}");
    };
    for (query, is_reused) in queries {
        assert_answer(query);
        let before = nodes.each_ref().map(|node| node.metric(REUSED));
        let distributed = asked.metric(DISTRIBUTED);
        assert_answer(query);
        if is_reused {
            assert_eq!(asked.metric(DISTRIBUTED), distributed + 1, "{query}");
            assert!(nodes.iter().zip(before).all(|(node, it)| node.metric(REUSED) > it), "{query}");
        }
    }

    for url in [one.url(), nodes[1].url()] {
        request("DELETE", &format!("{url}/api/v1/records?id=order-8")).expect(200);
    }
    queries.into_iter().for_each(|(query, _)| assert_answer(query));
    assert_eq!(asked.metric(REPEATED), 0, "{}", asked.process.stderr());
}

/// Rows whose doubles do not depend on the order in which they were added.
fn rounded(value: &Value) -> Value {
    match value {
        Value::Array(values) => values.iter().map(rounded).collect(),
        Value::Number(number) => json!(number.as_f64().map(|it| format!("{it:.6}"))),
        other => other.clone(),
    }
}

/// Routes whose scans are shared, with their parameters.
const SCANS: [(&str, &[(&str, &str)]); 7] = [
    ("search", &[("q", "/step \\d*7$/"), ("limit", "30")]),
    ("search", &[("q", "ms:89"), ("order", "asc"), ("limit", "10")]),
    ("count", &[("q", "ms>40"), ("start", "2026-01-05T10:03:20Z")]),
    ("histogram", &[("q", "ms>3"), ("by", "service")]),
    ("fields", &[("q", "ms>80")]),
    ("patterns", &[("q", "ms<70")]),
    ("compare", &[("q", "ms<9")]),
];

fn scan(node: &Node, (route, parameters): (&str, &[(&str, &str)])) -> Value {
    node.get(&format!("/api/v1/{route}"), parameters).expect(200)
}

#[test]
fn shared_scans_have_the_answers_of_one_node() {
    let (cluster, _) = filled();
    let asked = query_node(&cluster);
    let alone = SCANS.map(|it| scan(&asked, it));
    assert!(alone.iter().all(|answer| answer["completeness"]["state"] == "complete"));
    let _others = [(); 2].map(|()| query_node(&cluster));
    for (query, expected) in SCANS.into_iter().zip(alone) {
        let before = asked.metric(PARTS);
        assert_eq!(scan(&asked, query), expected, "{query:?}");
        assert!(asked.metric(PARTS) > before, "{query:?} is not shared");
    }
    assert_eq!(asked.metric(FAILED_PARTS), 0, "{}", asked.process.stderr());

    // A new node has none of the 19 shards in its cache, and leaves most of them to the others.
    let new = query_node(&cluster);
    new.search("time<2000-01-01");
    let reads = || new.metric("needle_cluster_object_reads_total");
    let before = reads();
    scan(&new, SCANS[3]);
    assert!(reads() - before < 19, "{} reads", reads() - before);
}

#[test]
fn a_node_that_refuses_hangs_or_dies_changes_no_answer() {
    let (cluster, one) = filled();
    let other = cluster.node_with("ingest,query", &["--peer-token-file", &cluster.path("secret")]);
    // Random ports decide who holds a log object, unless a query node wrote it. So the only one
    // has to be that of `other`.
    let mut index = cluster.node("index");
    other.flush(false);
    index.process.signal(Signal::TERM);
    index.process.wait();
    other.send(&lines(1000..1050));
    one.send_lines(&lines(1000..1050));
    for signal in [None, Some(Signal::STOP), Some(Signal::KILL)] {
        // The first does not know the secret.
        let mut asked = signal.map_or_else(|| cluster.node("query"), |_| query_node(&cluster));
        signal.into_iter().for_each(|signal| other.process.signal(signal));
        cluster.postgres.sql("update needle.nodes set renewed = now()");
        let statement = "select service, max(timestamp) from logs group by 1 order by 1";
        assert_eq!(sql(&asked.url(), statement), sql(&one.url(), statement));
        cluster.postgres.sql("update needle.nodes set renewed = now()");
        let (_, parameters) = SCANS[3];
        for _ in 0..2 {
            let expected = one.get("/api/v1/histogram", parameters).expect(200);
            assert_eq!(scan(&asked, SCANS[3])["groups"], expected["groups"]);
        }
        assert_eq!([PARTS, FAILED_PARTS].map(|name| asked.metric(name)), [1, 1], "{signal:?}");
        // The statement names no attribute, so its plan is the first to reach the other node.
        assert_eq!(asked.metric(REPEATED), 1, "{signal:?}");
        asked.process.signal(Signal::TERM);
        asked.process.wait();
    }
}

#[test]
fn a_query_that_the_others_refuse_marks_no_node_as_failed() {
    let (cluster, _) = filled();
    let [asked, _other] = [(); 2].map(|()| query_node(&cluster));
    let nested = (0..30).fold("ms>3".to_owned(), |inner, n| format!("(ms:{n} OR (ms>2 {inner}))"));
    let answer = scan(&asked, ("count", &[("q", &nested)]));
    assert_eq!(answer["completeness"]["state"], "complete", "{answer}");
    let before = asked.metric(PARTS);
    scan(&asked, SCANS[3]);
    assert!(asked.metric(PARTS) > before);
}

#[test]
fn nodes_of_different_commits_share_no_work() {
    let (cluster, _) = filled();
    let [asked, _other] = [(); 2].map(|()| query_node(&cluster));
    let expected = scan(&asked, SCANS[3]);
    let shared = asked.metric(PARTS);
    assert!(shared > 0);
    let version = env!("CARGO_PKG_VERSION");
    cluster.postgres.sql(&format!(
        "update needle.nodes set program = '{version} (0123456789ab)'
        where session = (select max(session) from needle.nodes)"
    ));
    poll("a scan on one node", || {
        let before = asked.metric(PARTS);
        assert_eq!(scan(&asked, SCANS[3]), expected);
        (asked.metric(PARTS) == before).then_some(())
    });
    let report = asked.get("/api/v1/cluster", &[]).expect(200);
    let last = report["nodes"].as_array().unwrap().last().unwrap();
    assert_eq!([&last["version"], &last["commit"]], [version, "0123456789ab"]);
}

#[test]
fn queries_with_a_short_timeout_notice_a_frozen_node() {
    let (cluster, _) = filled();
    let [asked, other] = [(); 2].map(|()| query_node(&cluster));
    other.process.signal(Signal::STOP);
    poll("the failure of the other node", || {
        asked.get("/api/v1/count", &[("q", "ms>3"), ("timeout", "1s")]);
        (asked.metric(FAILED_PARTS) > 0).then_some(())
    });
}

#[test]
fn relations_see_the_journeys_of_the_api_on_several_nodes() {
    let (cluster, shop) = (Cluster::on_files(), Shop::of(1, 16));
    cluster.configure("[cluster]\ndistributed_rows_min = 1");
    std::fs::write(cluster.path("secret"), "a secret of all nodes, naïve\n").unwrap();
    let writer =
        cluster.node_with("ingest,index,query", &["--peer-token-file", &cluster.path("secret")]);
    for part in 0..3 {
        writer.flush(false);
        shop.send(&format!("http://{}", writer.process.address("otlp-http")), part, 3);
    }
    let asked = query_node(&cluster);
    relations::check(&asked.url(), &shop, 1, 20);
    for statement in [
        "select count(distinct journey_id), count(*) from logs",
        "select depth, count(*) from nodes group by 1 order by 1",
    ] {
        assert_eq!(sql(&asked.url(), statement), sql(&writer.url(), statement));
    }
    assert_eq!(asked.metric(REPEATED), 0);
}

#[test]
fn the_recipes_of_the_manual_have_their_results_on_several_nodes() {
    let cluster = Cluster::on_files();
    cluster.configure("[cluster]\ndistributed_rows_min = 1");
    std::fs::write(cluster.path("secret"), "a secret of all nodes, naïve\n").unwrap();
    let writer =
        cluster.node_with("ingest,index,query", &["--peer-token-file", &cluster.path("secret")]);
    recipes::send(&writer.url());
    writer.flush(false);
    let asked = query_node(&cluster);
    recipes::check(&asked.url());
    assert!(asked.metric(DISTRIBUTED) >= 8, "the other node computes steps, too");
    assert_eq!(asked.metric(REPEATED), 0, "{}", asked.process.stderr());
}

#[test]
fn other_nodes_apply_the_filter_of_a_reader() {
    let (cluster, one) = filled();
    let [asked, _other] = [(); 2].map(|()| query_node(&cluster));
    let token = cluster.succeeds(&["token", "create", "--scope=read", "--filter=ms>40"]);
    let bearer = format!("Bearer {}", token.trim());
    let headers = [("authorization", &*bearer), ("content-type", "application/json")];
    let url = |path: &str| format!("{}/api/v1/{path}", asked.url());
    for (path, part) in
        [("count", "count"), ("fields/ms/values", "values"), ("patterns", "records")]
    {
        let expected = one.get(&format!("/api/v1/{path}"), &[("q", "ms>40")]).expect(200);
        let found = request_with("GET", &url(path), &headers).expect(200);
        assert_eq!(found.get(part), Some(&expected[part]), "{path}");
    }
    let statement = "select count(distinct body), min(ms) from logs";
    let body = json!({"query": statement}).to_string();
    let [_, rows] = sql(&one.url(), &format!("{statement} where ms > 40"));
    assert_eq!(post(&url("sql"), &headers, body.as_bytes()).expect(200)["rows"], rows);
    let all = format!("Bearer {}", cluster.succeeds(&["token", "create", "--scope=read"]).trim());
    let metrics =
        request_with("GET", &(asked.url() + "/metrics"), &[("authorization", &all)]).text();
    for (name, is_zero) in
        [(DISTRIBUTED, false), (PARTS, false), (REPEATED, true), (FAILED_PARTS, true)]
    {
        assert_eq!(metrics.contains(&format!("{name} 0")), is_zero, "{name}");
    }
}
