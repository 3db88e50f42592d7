//! A short failure has a short effect, and a failing step stops no other.

use rustix::process::Signal;

use crate::harness::poll;
use crate::nodes::{Cluster, Node};
use crate::proxy::{Fault, Proxy};
use crate::records::{assert_has_lines, lines};
use crate::servers::catalog_at;

fn failures(node: &Node, step: &str) -> u64 {
    node.metric(&format!("needle_storage_step_failures_total{{step=\"{step}\"}}"))
}

#[test]
fn a_query_does_not_wait_for_a_catalog_that_is_known_to_be_silent() {
    let cluster = Cluster::on_files();
    let proxy = Proxy::to(cluster.postgres.port);
    let node = Node::start(cluster.serve("all").env("NEEDLE_CATALOG", catalog_at(proxy.port)));
    node.send(&lines(0..10));
    assert_has_lines(&node.url(), 10);
    *proxy.fault.lock() = Fault::CutOff;
    assert!(!node.is_complete());
    // Each try ends with a failure, so a query that tried would add one.
    let before = failures(&node, "catch_up");
    assert!((0..10).all(|_| !node.is_complete()));
    assert!((before..before + 5).contains(&failures(&node, "catch_up")) && before > 0);
    let failed_calls = || node.metric("needle_cluster_catalog_failures_total");
    let before = failed_calls();
    assert!((0..30).all(|_| node.get("/api/v1/saved-searches", &[]).status >= 500));
    assert!(failed_calls() < before + 30, "each request has waited for the catalog");
    *proxy.fault.lock() = Fault::None;
    poll("complete answers", || node.is_complete().then_some(()));
}

#[test]
fn a_silent_catalog_does_not_keep_a_node_past_its_shutdown_timeout() {
    let cluster = Cluster::on_files();
    cluster.configure("shutdown_timeout_ms = 500\n[server]\ndrain_timeout_ms = 100\n");
    let proxy = Proxy::to(cluster.postgres.port);
    let mut command = cluster.serve("all");
    command.env("NEEDLE_CATALOG", catalog_at(proxy.port)).args(["--log", "info"]);
    let mut node = Node::start(&mut command);
    node.send(&lines(0..10));
    *proxy.fault.lock() = Fault::CutOff;
    node.process.signal(Signal::TERM);
    assert_eq!(node.process.wait(), Some(0));
    let warning = "the shutdown was not complete after 0.5 s";
    let said = poll(warning, || Some(node.process.stderr()).filter(|said| said.contains(warning)));
    // A node logs this when it has waited 10 s for the catalog to close its session.
    assert!(!said.contains("the other nodes notice later"), "{said}");
    assert_has_lines(&cluster.node("query").url(), 10);
}

#[test]
fn objects_that_could_not_be_read_are_read_in_the_background() {
    let cluster = Cluster::on_files();
    cluster.configure("");
    let node = cluster.node("all");
    node.send(&lines(0..30));
    node.flush(false);
    drop(node);
    cluster.node("ingest").send(&lines(30..60));
    let away = [cluster.objects(".ids"), cluster.objects("_needle/log/")].concat();
    away.iter().for_each(|path| std::fs::rename(path, path.with_added_extension("x")).unwrap());
    let query = cluster.node("query");
    assert!(!query.is_complete());
    poll("counted retries", || (failures(&query, "id_index") > 0).then_some(()));
    assert_eq!(query.metric("needle_directory_runs"), 0);
    away.iter().for_each(|path| std::fs::rename(path.with_added_extension("x"), path).unwrap());
    poll("the id index", || (query.metric("needle_directory_runs") == 1).then_some(()));
    poll("complete answers", || query.is_complete().then_some(()));
    assert_has_lines(&query.url(), 60);
}

#[test]
fn shards_are_merged_while_an_object_cannot_be_deleted() {
    let cluster = Cluster::on_files();
    let node = cluster.node("ingest,query");
    node.send(&lines(0..30));
    assert_has_lines(&node.url(), 30);
    let object = cluster.objects("_needle/log/").remove(0);
    // While this session is open, no node deletes the flushed object.
    cluster.postgres.sql(
        "insert into needle.nodes (session, name, roles, program, alive_until, reads_from)
        values (1, 'reader', '', '', 'infinity', 0)",
    );
    let index = cluster.node("index");
    node.flush(false);
    std::fs::remove_file(&object).unwrap();
    std::fs::create_dir_all(object.join("in the way")).unwrap();
    cluster.postgres.sql("delete from needle.nodes where session = 1");
    poll("a counted failure", || (failures(&index, "garbage") > 0).then_some(()));
    node.send(&lines(30..60));
    node.flush(true);
    assert_eq!(index.metric("needle_storage_merges_total"), 1);
    poll("the deletion of shards", || (cluster.objects(".parquet").len() == 1).then_some(()));
}

#[test]
fn a_flush_that_no_index_node_can_do_fails_with_their_reason() {
    let cluster = Cluster::on_files();
    let node = cluster.node("all");
    let tenant_folder = cluster.path("store/default");
    std::fs::write(&tenant_folder, "in the way").unwrap();
    node.send(&lines(0..30));
    let flushed = node.cli(&["flush"]);
    assert!(String::from_utf8_lossy(&flushed.stderr).contains("store failed"), "{flushed:?}");
    std::fs::remove_file(tenant_folder).unwrap();
    node.flush(false);
}

#[test]
fn the_age_of_unflushed_records_is_a_metric() {
    let cluster = Cluster::on_files();
    let node = cluster.node("ingest");
    let age = || -> f64 {
        let metrics = node.get("/metrics", &[]).text();
        let line =
            |line: &str| line.strip_prefix("needle_cluster_unflushed_age_seconds ")?.parse().ok();
        metrics.lines().find_map(line).unwrap()
    };
    node.send(&lines(0..1));
    cluster.postgres.sql("update needle.log_objects set created = now() - interval '5 minutes'");
    poll("the age", || (age() >= 300.0).then_some(()));
    let _index = cluster.node("index");
    poll("the flush", || (age() == 0.0).then_some(()));
}
