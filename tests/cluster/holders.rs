//! Each record that is in no shard yet is in the memory of one query node, and all nodes find it.

use needle_test_support::recipes;
use needle_test_support::relations::{self, Shop};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::answers::{QUESTIONS, without_places};
use crate::harness::{Process, Server, json_lines, needle, poll, request};
use crate::nodes::{Cluster, Node};
use crate::records::lines;

const RECORDS: u64 = 1_200;
const FAILED_PARTS: &str = "needle_cluster_failed_scan_parts_total";
const MORE_QUESTIONS: [(&str, &[(&str, &str)]); 6] = [
    ("/api/v1/search", &[("q", "ms>80"), ("order", "asc"), ("limit", "20")]),
    ("/api/v1/search", &[("q", "id:order-41")]),
    ("/api/v1/search", &[("q", "level:error | set twice = ms * 2 | where twice > 170")]),
    ("/api/v1/count", &[("q", "/step \\d*7$/"), ("start", "2026-01-05T10:03:20Z")]),
    ("/api/v1/aggregate", &[("q", "* | sum(ms), distinct(request_id) by service")]),
    ("/api/v1/graph", &[]),
];

/// A cluster without an index node, in which also the smallest log objects have one holder.
fn cluster() -> Cluster {
    let cluster = Cluster::on_files();
    cluster
        .configure("[cluster]\ndistributed_rows_min = 1\n[storage]\nflush_interval_ms = 3600000");
    cluster
}

fn filled(cluster: &Cluster) -> Server {
    let (ingest, one) = (cluster.node("ingest"), Server::start());
    for part in lines(0..RECORDS).chunks(20) {
        ingest.send(part);
        one.send_lines(part);
    }
    one
}

#[track_caller]
fn assert_same(node: &Node, one: &Server) {
    for (path, parameters) in QUESTIONS.into_iter().chain(MORE_QUESTIONS) {
        let (found, expected) = (node.get(path, parameters), one.get(path, parameters));
        let [found, expected] = [found, expected].map(|answer| answer.json());
        assert_eq!(found["completeness"]["state"], expected["completeness"]["state"], "{found}");
        assert_eq!(without_places(found), without_places(expected), "{path} {parameters:?}");
    }
}

#[test]
fn three_query_nodes_hold_each_record_once_and_answer_as_one_machine() {
    let cluster = cluster();
    let nodes = [(); 3].map(|()| cluster.node("query"));
    let one = filled(&cluster);
    nodes.iter().for_each(|node| assert_same(node, &one));
    let held = nodes.each_ref().map(|node| node.metric("needle_storage_live_records"));
    assert!(held.iter().sum::<u64>() == RECORDS && !held.contains(&0), "{held:?}");
    for id in (0..12).map(|number| 7 + 10 * number) {
        for url in [nodes[id % 3].url(), one.url()] {
            let deleted = request("DELETE", &format!("{url}/api/v1/records?id=order-{id}"));
            assert_eq!(deleted.expect(200)["deleted"], 6);
        }
    }
    nodes.iter().for_each(|node| assert_same(node, &one));
    assert_eq!(nodes.each_ref().map(|node| node.metric(FAILED_PARTS)), [0; 3]);
    // A node that purges does not take the records of other nodes for gone.
    let all = cluster.node("all");
    all.flush(true);
    assert_same(&all, &one);
}

#[test]
fn holders_send_large_records_in_parts_and_pages_have_each_once() {
    const LARGE_RECORDS: u64 = 40;
    let cluster = cluster();
    let (ingest, nodes) = (cluster.node("ingest"), [(); 2].map(|()| cluster.node("query")));
    for n in 0..LARGE_RECORDS {
        ingest.send(&[json!({"time": 1_767_323_045, "service": "shop", "n": n,
            "request_id": "7f3a9c1e5b2d", "msg": "x".repeat(1_000_000)})]);
    }

    // One of the two asks the other for at least half of them.
    for node in &nodes {
        for (path, order) in [("search", Some(("order", "asc"))), ("journey/7f3a9c1e5b2d", None)] {
            let (mut found, mut pages, mut cursor) = (Vec::new(), 0, Some(String::new()));
            while let Some(from) = cursor {
                let parameters = Vec::from_iter(order.into_iter().chain([("cursor", &*from)]));
                let page = node.get(&format!("/api/v1/{path}"), &parameters).expect(200);
                let records = page.get("records").unwrap_or(&page["nodes"][0]["logs"]);
                let number = |record: &Value| record["attributes"]["n"].as_u64().unwrap();
                found.extend(records.as_array().unwrap().iter().map(number));
                (pages, cursor) = (pages + 1, page["next_cursor"].as_str().map(str::to_owned));
            }
            assert_eq!((found, pages), (Vec::from_iter(0..LARGE_RECORDS), 2), "{path}");
        }
        assert_eq!(node.metric(FAILED_PARTS), 0);
    }
}

#[test]
fn a_holder_that_hangs_or_dies_changes_no_answer() {
    let cluster = cluster();
    let [asked, frozen, mut killed] = [(); 3].map(|()| cluster.node("query"));
    let one = filled(&cluster);
    frozen.process.signal(Signal::STOP);
    assert_same(&asked, &one);
    assert!(asked.metric(FAILED_PARTS) > 0);
    killed.process.kill();
    assert_same(&asked, &one);
}

#[test]
fn a_log_object_that_no_node_can_read_makes_the_answers_of_all_partial() {
    let cluster = cluster();
    drop(filled(&cluster));
    let lost = &cluster.objects("_needle/log/")[9];
    std::fs::write(lost, b"damaged").unwrap();
    for node in [(); 3].map(|()| cluster.node("query")) {
        for (path, query) in
            [("count", "*"), ("search", "id:order-31"), ("aggregate", "* | max(ms)")]
        {
            let answer = node.get(&format!("/api/v1/{path}"), &[("q", query)]).expect(200);
            let reasons = answer["completeness"]["reasons"].to_string();
            assert!(reasons.contains("0000000010 cannot be read"), "{answer}");
        }
        assert_eq!(node.get("/api/v1/count", &[]).expect(200)["count"], RECORDS - 20);
    }
}

#[test]
fn a_tail_shows_the_records_of_all_holders_once_and_in_order() {
    let cluster = cluster();
    let (ingest, nodes) = (cluster.node("ingest"), [(); 3].map(|()| cluster.node("query")));
    let mut tail = needle(&["tail", "--json", "--url", &nodes[0].url(), "service:cart"]);
    let (tail, mut sent) = (Process::spawn(&mut tail), 0);
    let mut send = || {
        ingest.send(&lines(sent..sent + 6));
        sent += 6;
        sent
    };
    poll("a record in the tail", || {
        send();
        tail.stdout().contains("handled").then_some(())
    });
    let end = (0..30).map(|_| send()).max().unwrap();
    poll("the last record", || {
        tail.stdout().contains(&format!("step {}\"", end - 2)).then_some(())
    });
    let step =
        |it: &Value| it["body"].as_str().unwrap().rsplit(' ').next().unwrap().parse().unwrap();
    let steps: Vec<u64> = json_lines(&tail.stdout()).iter().map(step).collect();
    assert_eq!(steps, Vec::from_iter((steps[0]..end).step_by(3)));
}

#[test]
fn relations_and_recipes_have_their_results_with_the_records_of_other_nodes() {
    let (cluster, shop) = (cluster(), Shop::of(1, 16));
    let (writer, asked) = (cluster.node("ingest,query"), cluster.node("query"));
    (0..3).for_each(|part| {
        shop.send(&format!("http://{}", writer.process.address("otlp-http")), part, 3);
    });
    relations::check(&asked.url(), &shop, 1, 20);
    assert_eq!(["needle_storage_live_records", FAILED_PARTS].map(|it| asked.metric(it)), [0, 0]);

    let cluster = self::cluster();
    let (writer, asked) = (cluster.node("ingest,query"), cluster.node("query"));
    recipes::send(&writer.url());
    recipes::check(&asked.url());
    assert_eq!(["needle_storage_live_records", FAILED_PARTS].map(|it| asked.metric(it)), [0, 0]);
}
