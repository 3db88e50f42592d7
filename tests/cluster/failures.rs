//! Nodes and servers die, hang and return while records arrive.

use std::collections::BTreeSet;

use rustix::process::Signal;

use crate::harness::poll;
use crate::nodes::Cluster;
use crate::records::{BATCH_RECORDS, audit, batch};

#[test]
fn a_suspended_index_node_is_replaced_and_publishes_nothing_late() {
    let cluster = Cluster::start();
    let (ingest, query) = (cluster.node("ingest"), cluster.node("query"));
    let (slow, mut acknowledged) = (cluster.node("index"), BTreeSet::new());
    let mut send = |number: u64| {
        ingest.send(&batch(0, number));
        acknowledged.insert((0, number));
        audit(&query, &acknowledged);
    };
    // It is suspended again and again, so that it stops in the middle of flushes.
    for number in 0..15 {
        send(number);
        slow.process.signal(Signal::STOP);
        send(100 + number);
        slow.process.signal(Signal::CONT);
    }
    slow.process.signal(Signal::STOP);
    cluster.end_leases();
    let _other = cluster.node("index");
    query.flush(false);
    slow.process.signal(Signal::CONT);
    (200..210).for_each(&mut send);
    query.flush(false);
    send(300);
}

#[test]
fn without_the_catalog_senders_keep_their_records_and_answers_say_what_is_missing() {
    let mut cluster = Cluster::start();
    let (ingest, query) = (cluster.node("ingest"), cluster.node("query,index"));
    ingest.send(&batch(0, 0));
    assert_eq!(query.search("*").len() as u64, BATCH_RECORDS);
    cluster.postgres.stop();
    assert!(!ingest.try_send(&batch(0, 1)));
    let answer = query.get("/api/v1/search", &[("q", "*")]).expect(200);
    assert_eq!(answer["records"].as_array().unwrap().len() as u64, BATCH_RECORDS);
    let completeness = answer["completeness"].to_string();
    assert!(completeness.contains("may be missing"), "{completeness}");
    cluster.postgres.start_again();
    // A load balancer sends nothing before the node says that it is ready.
    poll("readiness", || (ingest.get("/readyz", &[]).status == 200).then_some(()));
    ingest.send(&batch(0, 1));
    poll("complete answers", || {
        let answer = query.get("/api/v1/search", &[("q", "*")]).expect(200);
        (answer["completeness"]["state"] == "complete").then_some(())
    });
    audit(&query, &BTreeSet::from([(0, 0), (0, 1)]));
}

#[test]
fn without_the_object_store_senders_keep_their_records() {
    let cluster = Cluster::start();
    let (mut ingest, mut query) = (cluster.node("ingest"), cluster.node("query"));
    ingest.send(&batch(0, 0));
    audit(&query, &BTreeSet::from([(0, 0)]));
    cluster.s3().signal(Signal::STOP);
    assert!(!ingest.try_send(&batch(0, 1)));
    cluster.s3().signal(Signal::CONT);
    poll("readiness", || (ingest.get("/readyz", &[]).status == 200).then_some(()));
    ingest.send(&batch(0, 1));
    audit(&query, &BTreeSet::from([(0, 0), (0, 1)]));
    cluster.s3().signal(Signal::KILL);
    assert!(!ingest.try_send(&batch(0, 2)));
    // What a node has read before is still there.
    audit(&query, &BTreeSet::from([(0, 0), (0, 1)]));
    // A new node cannot tell whether the cluster requires tokens, unless the catalog has some.
    let mut new = cluster.node("query");
    new.get("/api/v1/count", &[]).expect(503);
    new.get("/readyz", &[]).expect(503);
    let token = crate::tokens_required::insert_token(&cluster);
    let count = |node: &_| crate::tokens_required::count_with(node, &token).expect(200);
    // It reads the records from the node that wrote them, and says what is missing without that.
    let answer = count(&new);
    assert_eq!(answer["count"], 2 * batch(0, 0).len(), "{answer}");
    assert_eq!(answer["completeness"]["state"], "complete", "{answer}");
    // The query nodes may hold the records, too.
    [&mut ingest, &mut query, &mut new].into_iter().for_each(|node| node.process.kill());
    let last = cluster.node("query");
    let answer = count(&last);
    assert_eq!(answer["completeness"]["state"], "partial", "{answer}");
}
