//! Answers are lost, the object store throttles, and a node is cut off.

use serde_json::json;

use crate::harness::poll;
use crate::nodes::{Cluster, Node};
use crate::proxy::{Fault, Proxy};
use crate::records::{assert_has_lines, lines};

/// A node, and the proxies to its catalog and its object store.
fn behind_proxies(cluster: &Cluster, role: &str) -> (Node, Proxy, Proxy) {
    let (catalog, store) = (Proxy::to(cluster.postgres.port), Proxy::to(cluster.s3().port));
    let mut command = cluster.serve(role);
    command.env("NEEDLE_CATALOG", format!("postgres://needle@127.0.0.1:{}/postgres", catalog.port));
    command.env("AWS_ENDPOINT_URL", format!("http://127.0.0.1:{}", store.port));
    (Node::start(&mut command), catalog, store)
}

#[test]
fn lost_answers_and_throttling_have_one_outcome() {
    let cluster = Cluster::start();
    let (ingest, catalog, store) = behind_proxies(&cluster, "ingest");
    // Without a time of its own, a record is not recognised when it is stored a second time.
    *catalog.fault.lock() = Fault::LostAnswer("insert into log_objects", "commit");
    assert!(ingest.try_send(&[json!({"msg": "step 0"})]), "{}", ingest.process.stderr());
    assert_eq!(*catalog.fault.lock(), Fault::None);
    for (step, fault) in (1..).zip([
        Fault::LostAnswer("PUT ", "NDLOBJ"),
        Fault::Status("PUT ", 503),
        Fault::Status("PUT ", 409),
    ]) {
        *store.fault.lock() = fault;
        ingest.send(&[json!({"msg": format!("step {step}")})]);
        assert_eq!(*store.fault.lock(), Fault::None);
    }
    let (index, catalog, _) = behind_proxies(&cluster, "index,query");
    index.flush(false);
    *catalog.fault.lock() = Fault::LostAnswer("update shards set removed", "commit");
    ingest.send(&lines(4..30));
    index.flush(true);
    assert_eq!(*catalog.fault.lock(), Fault::None);
    drop((ingest, index));
    assert_has_lines(&cluster.node("query").url(), 30);
    cluster.succeeds(&["check"]);
}

#[test]
fn a_node_that_is_cut_off_is_closed_and_returns() {
    let cluster = Cluster::start();
    let (cut_off, catalog, store) = behind_proxies(&cluster, "all");
    // A node closes other sessions only after it has run for its own lease.
    cluster.configure("[cluster]\nlease_ms = 3000");
    let other = cluster.node("all");
    cut_off.send(&lines(0..30));
    let set = |fault| [&catalog, &store].map(|proxy| *proxy.fault.lock() = fault);
    set(Fault::CutOff);
    assert!(!cut_off.try_send(&lines(30..60)));
    other.send(&lines(30..60));
    cluster.end_leases();
    let nodes = || other.get("/api/v1/cluster", &[]).expect(200)["nodes"].as_array().unwrap().len();
    poll("the end of its session", || (nodes() == 1).then_some(()));
    other.flush(true);
    assert_has_lines(&other.url(), 60);
    assert!(!cut_off.is_complete());
    set(Fault::None);
    cut_off.send(&lines(60..90));
    poll("complete answers", || cut_off.is_complete().then_some(()));
    assert_has_lines(&cut_off.url(), 90);
}

#[test]
fn merged_shards_stay_while_a_node_may_read_them() {
    let cluster = Cluster::on_files();
    let node = cluster.node("all");
    node.send(&lines(0..30));
    node.flush(false);
    let shard = cluster.objects(".parquet").remove(0);
    let slow = cluster.node("query");
    slow.process.signal(rustix::process::Signal::STOP);
    node.send(&lines(30..60));
    node.flush(true);
    let ahead = "select count(*) from needle.nodes where closed is null
        and reads_from >= (select max(removed) from needle.shards)";
    poll("the other node", || (cluster.postgres.sql(ahead).trim() == "1").then_some(()));
    node.flush(true);
    assert!(shard.exists());
    slow.process.signal(rustix::process::Signal::CONT);
    poll("the deletion", || (!shard.exists()).then_some(()));
    assert_has_lines(&slow.url(), 60);
}
