//! Any query node continues what another began.

use std::io::{BufRead as _, BufReader};

use serde_json::{Value, json};

use crate::harness::{poll, request};
use crate::nodes::{Cluster, Node};

const ORDER: &str = "order-7f3a9c1e55";
const PART: &str = "0af7651916cd43dd8448eb211c80319c";

/// Lines of one request, each from a service of its own.
fn steps(seconds: std::ops::Range<u64>) -> Vec<Value> {
    let line = |second: u64| {
        json!({"time": format!("2026-01-05T10:00:{second:02}Z"), "msg": format!("step {second}"),
            "service": format!("service-{second}"), "request_id": ORDER})
    };
    seconds.map(line).collect()
}

fn delete(node: &Node, id: &str) {
    request("DELETE", &format!("{}/api/v1/records?id={id}", node.url())).expect(200);
}

#[test]
fn pages_of_a_journey_fit_together_on_any_node_until_a_deletion() {
    let cluster = Cluster::on_files();
    let nodes = [cluster.node("all"), cluster.node("query")];
    let mut lines = steps(20..32);
    lines[11]["trace_id"] = PART.into();
    nodes[0].send(&lines);
    let path = format!("/api/v1/journey/{ORDER}");
    let page = |node: &Node, cursor: &str| node.get(&path, &[("limit", "3"), ("cursor", cursor)]);
    let whole = nodes[0].get(&path, &[]).expect(200)["nodes"].clone();
    let mut last = page(&nodes[0], "").expect(200);
    let second = last["next_cursor"].as_str().unwrap().to_owned();
    let mut shown = last["nodes"].as_array().unwrap().clone();
    for (turn, node) in (0..).zip(nodes.iter().cycle().skip(1)) {
        let Some(cursor) = last["next_cursor"].as_str() else { break };
        nodes[0].send(&steps(turn..turn + 1));
        node.flush(turn > 0);
        last = page(node, cursor).expect(200);
        assert_eq!(last["completeness"]["state"], "complete");
        shown.extend(last["nodes"].as_array().unwrap().clone());
    }
    assert_eq!(Value::from(shown), whole);

    // The first node has the journey in its cache, and is next asked when no tombstone is left.
    delete(&nodes[1], PART);
    std::thread::scope(|scope| {
        // This call returns only when the journey has left that cache.
        scope.spawn(|| nodes[1].flush(true));
        let tombstones = || cluster.postgres.sql("select count(*) from needle.tombstones");
        poll("the purge", || (tombstones().trim() == "0").then_some(()));
        for node in &nodes {
            assert_eq!(page(node, &second).expect(409)["error"]["code"], "stale_cursor");
        }
    });
    delete(&nodes[1], ORDER);
    page(&nodes[0], &second).expect(404);
}

/// The cursors and messages of the records of a tail.
fn tail(node: &Node, cursor: &str) -> impl Iterator<Item = (String, Value)> + use<> {
    let response = ureq::get(format!("{}/api/v1/tail", node.url()))
        .header("last-event-id", cursor)
        .config()
        .timeout_global(Some(std::time::Duration::from_secs(60)))
        .build()
        .call();
    let lines = BufReader::new(response.unwrap().into_body().into_reader()).lines();
    let mut cursor = String::new();
    lines.map(Result::unwrap).filter_map(move |line| {
        if let Some(id) = line.strip_prefix("id:") {
            id.trim().clone_into(&mut cursor);
        }
        let mut data: Value = serde_json::from_str(line.strip_prefix("data:")?).unwrap();
        Some((cursor.clone(), data.get_mut("body")?.take()))
    })
}

#[test]
fn a_tail_resumes_on_any_node_without_repeated_or_deleted_records() {
    let cluster = Cluster::on_files();
    let nodes = [cluster.node("all"), cluster.node("query")];
    let mut open = tail(&nodes[0], "0");
    // The second node looks for changes only now and then, so it is mostly behind the cursor.
    for second in (0..10).step_by(2) {
        nodes[0].send(&steps(second..second + 1));
        let mut resumed = tail(&nodes[1], &open.next().unwrap().0);
        nodes[0].send(&steps(second + 1..second + 2));
        assert_eq!(resumed.next(), open.next());
    }
    // The buffer of the open tail has the deleted records.
    delete(&nodes[1], ORDER);
    nodes[0].send(&steps(50..51));
    assert_eq!(tail(&nodes[0], "2").next().unwrap().1, "step 50");
}
