//! The protocols of other programs in a cluster.

use std::time::Duration;

use needle_test_support::kafka::{Kafka, assert_each_is_stored_once};
use needle_test_support::protocols::{PORTS, Way, assert_are_recorded, recorded};
use rdkafka::consumer::Consumer as _;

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

/// Starts a node whose session in the consumer group ends after six seconds.
fn kafka_node(cluster: &Cluster, kafka: &Kafka) -> Node {
    cluster.configure(
        "[cluster]\ncommit_interval_ms = 20\n[kafka_properties]\nsession.timeout.ms = 6000",
    );
    cluster.node_with("ingest", &[&kafka.flag(), "--kafka-topics=logs"])
}

fn kafka_partitions(node: &Node) -> usize {
    node.get("/metrics", &[]).text().matches("kafka_lag{").count()
}

#[test]
fn each_message_of_kafka_is_stored_once_while_ingest_nodes_come_and_go() {
    let cluster = Cluster::on_files();
    let query = cluster.node("query,index");
    let kafka = Kafka::start(3, 4);
    let mut count = 0;
    let mut produce_until_shared = |nodes: &[&Node]| {
        poll("an equal share for each node", || {
            kafka.produce(count..count + 4);
            count += 4;
            nodes.iter().all(|node| kafka_partitions(node) == 4 / nodes.len()).then_some(())
        });
    };
    let mut first = kafka_node(&cluster, &kafka);
    produce_until_shared(&[&first]);
    let second = kafka_node(&cluster, &kafka);
    produce_until_shared(&[&first, &second]);
    first.process.kill();
    produce_until_shared(&[&second]);
    kafka.assert_committed(count.into());
    assert_each_is_stored_once(&query.url(), 0..count);
    assert!(!second.process.stderr().contains("lost messages"));
}

#[test]
fn a_node_that_has_lost_its_session_at_kafka_joins_and_commits_again() {
    let cluster = Cluster::on_files();
    let kafka = Kafka::start(1, 2);
    let frozen = kafka_node(&cluster, &kafka);
    poll("its share", || (kafka_partitions(&frozen) == 2).then_some(()));
    frozen.process.signal(rustix::process::Signal::STOP);
    let _other = kafka_node(&cluster, &kafka);
    kafka.produce(0..20);
    kafka.assert_committed(20);
    frozen.process.signal(rustix::process::Signal::CONT);
    poll("a new share", || (kafka_partitions(&frozen) == 1).then_some(()));
    kafka.produce(20..40);
    kafka.assert_committed(40);
    assert_each_is_stored_once(&cluster.node("query").url(), 0..40);
}

#[test]
fn a_node_reads_the_partitions_of_kafka_that_another_program_gets() {
    let cluster = Cluster::on_files();
    let query = cluster.node("query,index");
    let kafka = Kafka::start(1, 4);
    let other = kafka.consumer();
    other.subscribe(&["logs"]).unwrap();
    let node = kafka_node(&cluster, &kafka);
    let wait_for_share = |count| {
        poll("the share of the node", || {
            other.poll(Duration::from_millis(200));
            (kafka_partitions(&node) == count).then_some(())
        });
    };
    wait_for_share(2);
    kafka.produce(0..40);
    wait_for_share(4);
    assert_each_is_stored_once(&query.url(), 0..40);
    node.process.wait_for_text("another program uses the same consumer group");
}
