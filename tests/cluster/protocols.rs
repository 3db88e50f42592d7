//! The protocols of other programs in a cluster.

use needle_test_support::kafka::{Broker, assert_each_is_stored_once};
use needle_test_support::protocols::{PORTS, Way, assert_are_recorded, recorded};

use crate::harness::poll;
use crate::nodes::{Cluster, Node};

#[test]
fn the_records_of_each_shipper_outlive_their_ingest_node() {
    let (cluster, all) = (Cluster::on_files(), recorded(1));
    let (query, mut first) = (cluster.node("query"), cluster.node_with("ingest", &PORTS));
    all.iter().for_each(|it| it.send(&first.process));
    poll("all records", || (query.search("*").len() >= all.len()).then_some(()));
    first.process.kill();
    let second = cluster.node("ingest");
    all.iter().filter(|it| matches!(it.way, Way::Post(..))).for_each(|it| it.send(&second.process));
    let _index = cluster.node("index");
    query.flush(false);
    assert_are_recorded(&query.search("*"), 1);
}

#[test]
fn other_nodes_read_what_an_ingest_node_has_redacted() {
    let cluster = Cluster::on_files();
    let mut ingest = cluster.node_with("ingest", &["--redact=email"]);
    ingest.send(&[serde_json::json!({"msg": "to a@example.org"})]);
    ingest.process.kill();
    let other = cluster.node("index,query");
    assert_eq!(other.search("*")[0]["body"], "to [redacted:email]");
    other.flush(false);
    assert_eq!(other.search("*")[0]["body"], "to [redacted:email]");
}

#[test]
#[ignore = "needs outside clients"]
fn each_message_of_kafka_is_stored_once_while_ingest_nodes_come_and_go() {
    let cluster = Cluster::on_files();
    let (query, _index) = (cluster.node("query"), cluster.node("index"));
    // An ingest node measures the lease of the others on its own clock.
    cluster.configure("[cluster]\nlease_ms = 10000\ncommit_interval_ms = 20");
    let broker = Broker::start(6_000, &[]);
    let start = || cluster.node_with("ingest", &[&broker.flag(), "--kafka-topics=logs"]);
    let is_reading = |node: &Node| node.get("/metrics", &[]).text().contains("kafka_lag{");
    let mut nodes = vec![start()];
    for _ in 0..2 {
        nodes.push(start());
        poll("a share for each node", || nodes.iter().all(is_reading).then_some(()));
        nodes.remove(0).process.kill();
    }
    assert_each_is_stored_once(&query.url(), 6_000);
}
