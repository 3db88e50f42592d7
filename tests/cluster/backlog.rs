//! Records wait in the object store while no index node flushes them.

use std::collections::BTreeSet;

use serde_json::json;

use crate::harness::{Process, needle, poll, request};
use crate::nodes::{Cluster, Node};
use crate::records::{BATCH_RECORDS, audit, batch};

const MEMORY_BYTES: u64 = 131_072;
/// Their records take many times that memory.
const BATCHES: u64 = 150;

fn cluster_with(backlog_age_max_ms: u64) -> Cluster {
    let cluster = Cluster::on_files();
    cluster.configure(&format!(
        "[cluster]\ncommit_interval_ms = 0\n\
         backlog_age_max_ms = {backlog_age_max_ms}\n\
         [storage]\nmemtable_bytes_max = {MEMORY_BYTES}\nflush_bytes = 65536\n"
    ));
    cluster
}

/// The count of all records, and the reasons why it is partial.
fn count(node: &Node) -> (u64, String) {
    let answer = node.get("/api/v1/count", &[]).expect(200);
    (answer["count"].as_u64().unwrap(), answer["completeness"]["reasons"].to_string())
}

#[test]
fn a_backlog_beyond_memory_is_accepted_named_in_answers_and_flushed_later() {
    let cluster = cluster_with(1_800_000);
    let (ingest, query) = (cluster.node("ingest"), cluster.node("query"));
    assert!((0..BATCHES).all(|number| ingest.try_send(&batch(0, number))));
    let late = cluster.node("query");
    for node in [&query, &late] {
        let (found, reasons) = count(node);
        let waiting = BATCHES * BATCH_RECORDS - found;
        assert!(found > 0 && reasons.contains(&format!("\"{waiting} records wait")), "{reasons}");
        assert!(node.metric("needle_storage_live_bytes") <= 2 * MEMORY_BYTES);
    }
    late.stop();
    let newest = [("q", &*format!("id:batch-0-{}", BATCHES - 1))];
    assert_eq!(query.get("/api/v1/count", &newest).expect(200)["count"], BATCH_RECORDS);

    let journey = query.get("/api/v1/journey/batch-0-0", &[]).expect(404);
    assert!(journey["error"]["reasons"][0].as_str().unwrap().contains("records wait"), "{journey}");
    assert_eq!(query.cli(&["trace", "batch-0-0"]).status.code(), Some(2));
    for arguments in
        [&["id:batch-0-0"][..], &["absent | set n = 1"], &["absent", "--since", "2026-01-01"]]
    {
        let tail = Process::spawn(needle(&["tail", "--url", &query.url()]).args(arguments));
        poll("a gap", || tail.stderr().contains("not searched").then_some(()));
    }

    // No node has these records in memory when they are deleted.
    let deleted = format!("{}/api/v1/records?id=batch-0-1", query.url());
    assert_eq!(request("DELETE", &deleted).expect(200)["completeness"]["state"], "partial");
    let index = [(); 2].map(|()| cluster.node("index"));
    query.flush(true);
    audit(&query, &(0..BATCHES).filter(|number| *number != 1).map(|it| (0, it)).collect());
    assert_eq!(query.search("id:batch-0-1").len(), 0);
    assert!(index.iter().all(|node| node.metric("needle_storage_live_bytes") == 0));
}

#[test]
fn an_old_backlog_stops_senders_until_an_index_node_has_flushed_it() {
    let cluster = cluster_with(0);
    let (ingest, query) = (cluster.node("ingest"), cluster.node("query"));
    let refused = (0..BATCHES).find(|number| !ingest.try_send(&batch(0, *number))).unwrap();
    assert!(refused > 1);
    let reasons = ingest.get("/readyz", &[]).expect(503)["reasons"].to_string();
    assert!(reasons.contains("add index nodes"), "{reasons}");
    query.get("/readyz", &[]).expect(200);
    assert!(query.is_complete());
    cluster.node("ingest").get("/readyz", &[]).expect(503);
    assert!(!ingest.try_send(&[json!({"msg": "1/0/0"})]));
    let _index = cluster.node("index");
    ingest.send(&batch(0, refused));
    query.flush(false);
    audit(&query, &(0..=refused).map(|number| (0, number)).collect());
}

#[test]
fn an_unreadable_log_object_holds_up_no_other_and_keeps_its_deletions() {
    let cluster = Cluster::on_files();
    let ingest = cluster.node("ingest");
    (0..3).for_each(|number| ingest.send(&batch(0, number)));
    // Otherwise it would serve the objects from its memory.
    drop(ingest);
    let lost = &cluster.objects("_needle/log/")[1];
    let bytes = std::fs::read(lost).unwrap();
    std::fs::write(lost, b"damaged").unwrap();
    let (index, query) = (cluster.node("index"), cluster.node("query"));
    request("DELETE", &format!("{}/api/v1/records?id=batch-0-1", query.url())).expect(200);
    poll("a shard of the others", || (query.metric("needle_storage_shards") > 0).then_some(()));
    let (found, reasons) = count(&query);
    assert!(found == 2 * BATCH_RECORDS && reasons.contains("cannot be read"), "{reasons}");
    index.get("/readyz", &[]).expect(200);

    std::fs::write(lost, bytes).unwrap();
    query.flush(true);
    audit(&query, &BTreeSet::from([(0, 0), (0, 2)]));
    assert_eq!(query.search("*").len() as u64, 2 * BATCH_RECORDS);
}
