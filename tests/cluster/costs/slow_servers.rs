//! What queries and senders wait for when the object store and the catalog answer slowly.

use std::time::{Duration, Instant};

use serde_json::json;

use super::load::{self, REQUEST_RECORDS};
use super::{on_s3, size};
use crate::delay::{DelayProxy, in_sequence};
use crate::harness::{Server, needle, run, say, stdout_of};
use crate::nodes::{Cluster, Node};
use crate::records::lines;
use crate::servers::catalog_at;

type TimeOfLine = fn(u64) -> String;

const SHARD_READS: (&str, &str) = ("GET", ".parquet");

fn node_behind(cluster: &Cluster, role: &str, store: &DelayProxy) -> Node {
    Node::start(cluster.serve(role).env("AWS_ENDPOINT_URL", store.url()))
}

#[test]
#[ignore = "needs soak"]
fn a_cold_query_reads_shards_side_by_side() {
    let (cluster, shards) = (on_s3(), size("CLUSTER_COLD_SHARDS", 32));
    cluster.configure("[storage]\nmerge_rows_max = 1");
    let mut one = Server::start_with(&["--config", &cluster.path("needle.toml")]);
    for shard in 0..shards {
        let shared = json!({"msg": "of all shards", "request_id": "order-of-all"});
        one.send_lines(&[lines(shard * 60..(shard + 1) * 60), vec![shared]].concat());
        one.flush();
    }
    one.stop();
    cluster.succeeds(&["migrate", "--data", one.data().to_str().unwrap()]);
    cluster.node("all").flush(true);
    let store = DelayProxy::to(cluster.s3().port);
    for (route, query) in
        [("journey/order-of-all", ""), ("search", "zebra"), ("histogram", "ms>50")]
    {
        store.set_delay(Duration::ZERO);
        let node = node_behind(&cluster, "query", &store);
        // The node reads its catalog first. A search without matches would also read some shards,
        // for its suggestions.
        node.get("/api/v1/aggregate", &[("q", "time<2000-01-01 | count()")]).expect(200);
        store.set_delay(Duration::from_millis(30));
        let (parameters, began) =
            (Vec::from_iter((!query.is_empty()).then_some(("q", query))), Instant::now());
        let ask = || drop(node.get(&format!("/api/v1/{route}"), &parameters).expect(200));
        let reads = store.during(SHARD_READS, ask);
        let (count, depth, seconds) =
            (reads.len(), in_sequence(&reads), began.elapsed().as_secs_f64());
        say(&format!(
            "{route} {query}, {shards} cold shards, 30 ms: {count} GET, {depth} in sequence, {seconds:.2} s"
        ));
        // A debug build on busy cores begins the requests of one wave at different times.
        assert!(count as u64 >= shards && depth <= count / 2, "{depth} of {count}");
    }
}

#[test]
#[ignore = "needs soak"]
fn senders_share_writes() {
    let (cluster, requests) = (on_s3(), size("CLUSTER_RECORDS", 8_000) / REQUEST_RECORDS);
    cluster.configure("");
    let (store, catalog) =
        (DelayProxy::to(cluster.s3().port), DelayProxy::to(cluster.postgres.port));
    let mut command = cluster.serve("ingest");
    command.env("AWS_ENDPOINT_URL", store.url()).env("NEEDLE_CATALOG", catalog_at(catalog.port()));
    let ingest = [Node::start(&mut command)];
    // A node that was idle writes at once, 240 times.
    (0..requests.min(300)).for_each(|number| ingest[0].send(&lines(number..number + 1)));
    for (round, [store_ms, catalog_ms]) in (0..).zip([[0, 0], [100, 5]]) {
        store.set_delay(Duration::from_millis(store_ms));
        catalog.set_delay(Duration::from_millis(catalog_ms));
        let (commits, began) =
            (|| ingest[0].metric("needle_storage_wal_groups_total"), Instant::now());
        let before = commits();
        load::send(&ingest, round * requests..(round + 1) * requests, 160);
        let (commits, records) = (commits() - before, requests * REQUEST_RECORDS);
        say(&format!(
            "160 senders, store {store_ms} ms, catalog {catalog_ms} ms: {:.0} records a second, {} commits a million",
            records as f64 / began.elapsed().as_secs_f64(),
            commits * 1_000_000 / records
        ));
        assert!((1..=requests).contains(&commits), "{commits}");
    }
}

#[test]
#[ignore = "needs soak"]
fn a_cold_filter_reads_at_most_a_quarter_of_the_shards() {
    let (cluster, requests) = (on_s3(), size("CLUSTER_RECORDS", 80_000) / REQUEST_RECORDS);
    cluster.configure("");
    load::send(&[cluster.node("ingest")], 0..requests, 4);
    cluster.node("index,query").flush(true);
    let store = DelayProxy::to(cluster.s3().port);
    for filter in ["took>500", "took>1020", "host:node-7.shop.example"] {
        let query = node_behind(&cluster, "query", &store);
        let count = || drop(query.get("/api/v1/count", &[("q", filter)]).expect(200));
        let reads = store.during(SHARD_READS, count);
        let read: u64 = reads.iter().map(|it| it.answer_bytes as u64).sum();
        let all = query.metric("needle_storage_shards_bytes");
        say(&format!("{filter}, cold: {} GET, {} % of the shards", reads.len(), 100 * read / all));
        assert!((1..=all / 4).contains(&read), "{filter}: {read} of {all} bytes");
    }
}

#[test]
#[ignore = "needs soak"]
fn send_has_several_requests_in_flight_unless_their_order_matters() {
    const LINES: u64 = 5_000;
    let (server, folder) = (Server::start(), tempfile::tempdir().unwrap());
    let proxy = DelayProxy::to(server.url().rsplit(':').next().unwrap().parse().unwrap());
    proxy.set_delay(Duration::from_millis(200));
    let times: [(&str, TimeOfLine); 4] = [
        ("distinct", |number| format!("2026-01-05T10:00:00.{number:06}Z ")),
        ("equal", |_| "2026-01-05T10:00:00Z ".to_owned()),
        ("repeated", |number| format!("2026-01-05T10:00:00.{:06}Z ", number % 500)),
        ("absent", |_| String::new()),
    ];
    for (name, time) in times {
        let line = |number| format!("{}INFO {} line {number}\n", time(number), "x".repeat(1_000));
        let file = folder.path().join(format!("{name}.log"));
        std::fs::write(&file, (0..LINES).map(line).collect::<String>()).unwrap();
        let mut send = needle(&["send", "--service", name, "--url", &proxy.url()]);
        let requests = proxy.during(("POST", "/logs"), || drop(stdout_of(&run(send.arg(&file)))));
        let overlap = in_sequence(&requests) < requests.len();
        assert_eq!((requests.len() >= 5, overlap), (true, name == "distinct"), "{name}");
        let found = server.search_with(&[("q", &format!("service:{name}")), ("order", "asc")]);
        let numbers =
            found.iter().map(|it| it["body"].as_str().unwrap().rsplit(' ').next().unwrap());
        let mut expected = Vec::from_iter(0..LINES);
        expected.sort_by_key(|number| time(*number));
        assert!(numbers.map(|it| it.parse::<u64>().unwrap()).eq(expected), "{name}");
    }
}
