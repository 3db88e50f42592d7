//! The nodes repair a catalog that has lost commits, and no other database can stop them.

use std::time::Duration;

use serde_json::json;

use crate::harness::{Process, needle, poll, post, request, run, stdout_of};
use crate::nodes::{Cluster, Node, SHORT_LEASE};
use crate::records::{assert_has_lines, lines};
use crate::relay::Relay;
use crate::servers::{Postgres, catalog_at};
use crate::tokens_required::create_token;

const KINDS: [&str; 3] = ["saved-searches", "boards", "alerts/rules"];
const RIVAL: &str = "nodes of another database";

/// Saves a search, a board and an alert rule with this name.
fn save_documents(node: &Node, name: &str) {
    let documents = [
        json!({"query": "level:error", "link": "/explore"}),
        json!({"panels": [{"title": "", "query": "paid", "show": "number"}]}),
        json!({"name": name, "query": "level:fatal"}),
    ];
    for (kind, document) in KINDS.into_iter().zip(documents) {
        ureq::put(format!("{}/api/v1/{kind}/{name}", node.url())).send_json(document).unwrap();
    }
}

fn has_documents(node: &Node, name: &str) -> [bool; 3] {
    KINDS.map(|kind| node.get(&format!("/api/v1/{kind}"), &[]).text().contains(name))
}

#[test]
fn after_a_failover_to_a_lagging_standby_a_node_restores_records_deletions_and_documents() {
    let mut cluster = Cluster::on_files();
    cluster.configure(SHORT_LEASE);
    let relay = Relay::to(cluster.postgres.port);
    let nodes = ["ingest", "index", "index", "query"]
        .map(|role| Node::start(cluster.serve(role).env("NEEDLE_CATALOG", catalog_at(relay.port))));
    let [ingest, .., query] = &nodes;
    ingest.send(&lines(0..60));
    save_documents(query, "removed");
    let standby = Postgres::standby_of(cluster.postgres.port);
    standby.promote();
    ingest.send(&lines(60..126));
    query.flush(true);
    stdout_of(&query.cli(&["delete", "order-20", "--yes"]));
    save_documents(query, "added");
    for kind in KINDS {
        request("DELETE", &format!("{}/api/v1/{kind}/removed", query.url())).expect(200);
    }
    relay.point_to(None);
    cluster.postgres = standby;
    relay.point_to(Some(cluster.postgres.port));

    ingest.send(&lines(126..127));
    poll("complete answers", || query.is_complete().then_some(()));
    assert_eq!(query.search("*").len(), 121);
    assert_eq!(query.search("id:order-20").len(), 0);
    assert_eq!(has_documents(query, "added"), [true; 3]);
    assert_eq!(has_documents(query, "removed"), [false; 3]);
    let repairs = nodes.iter().map(|it| it.process.stderr().matches("rebuilt the catalog").count());
    assert_eq!(repairs.sum::<usize>(), 1);
    cluster.succeeds(&["check"]);
}

#[test]
fn a_sender_whose_token_the_standby_lacks_is_told_to_retry_until_the_repair() {
    let mut cluster = Cluster::on_files();
    cluster.configure(SHORT_LEASE);
    create_token(&cluster);
    let relay = Relay::to(cluster.postgres.port);
    let node = Node::start(cluster.serve("all").env("NEEDLE_CATALOG", catalog_at(relay.port)));
    let standby = Postgres::standby_of(cluster.postgres.port);
    standby.promote();
    let bearer = format!("Bearer {}", create_token(&cluster));
    let send = || {
        let headers = [("authorization", &*bearer), ("content-type", "text/plain")];
        let answer = post(&format!("{}/api/v1/logs", node.url()), &headers, b"hello\n");
        assert!([200, 503].contains(&answer.status), "{}", answer.text());
        (answer.status == 200).then_some(())
    };
    poll("the first request", send);
    relay.point_to(Some(standby.port));
    cluster.postgres = standby;
    poll("a request after the repair", send);
    assert!(node.process.stderr().contains("lost commits"));
}

#[test]
fn two_repairs_at_once_fill_an_empty_database_once_and_restore_the_documents() {
    let cluster = Cluster::on_files();
    cluster.configure(SHORT_LEASE);
    let node = cluster.node("all");
    node.send(&lines(0..60));
    node.flush(false);
    save_documents(&node, "saved");
    drop(node);
    cluster.postgres.sql("drop schema needle cascade");
    let reports = std::thread::scope(|scope| {
        [(); 2].map(|()| scope.spawn(|| cluster.succeeds(&["repair"]))).map(|it| it.join().unwrap())
    });
    assert_eq!(reports.concat().matches("rebuilt the catalog").count(), 1, "{reports:?}");
    let node = cluster.node("all");
    node.send(&lines(60..90));
    assert_has_lines(&node.url(), 90);
    assert_eq!(has_documents(&node, "saved"), [true; 3]);
}

#[test]
fn a_restore_drill_does_not_stop_the_cluster() {
    for is_older in [true, false] {
        let cluster = Cluster::on_files();
        cluster.configure(SHORT_LEASE);
        let node = cluster.node("all");
        node.send(&lines(0..30));
        let copy = cluster.postgres.copy_by_dump();
        if is_older {
            node.send(&lines(30..60));
            node.flush(false);
        }
        let on_copy = |arguments: &[&str]| {
            run(needle(arguments).envs(cluster.environment()).env("NEEDLE_CATALOG", copy.url()))
        };
        on_copy(&["check"]);
        let refused = on_copy(&["repair"]);
        assert_eq!(refused.status.code(), Some(78), "{refused:?}");
        assert!(String::from_utf8_lossy(&refused.stderr).contains(RIVAL), "{refused:?}");
        let mut start = cluster.serve("all");
        let waiting = Process::spawn(start.env("NEEDLE_CATALOG", copy.url()));
        poll("the reason", || waiting.stderr().contains(RIVAL).then_some(()));

        node.send(&lines(30..60));
        node.flush(true);
        assert_has_lines(&node.url(), 60);
        assert!(!node.process.stderr().contains("lost"), "{}", node.process.stderr());
    }
}

#[test]
fn with_two_primaries_the_nodes_of_one_stay_stopped_and_say_why() {
    let cluster = Cluster::on_files();
    cluster.configure(SHORT_LEASE);
    let relay = Relay::to(cluster.postgres.port);
    let staying = cluster.node("all");
    let moved = Node::start(cluster.serve("all").env("NEEDLE_CATALOG", catalog_at(relay.port)));
    let second = Postgres::standby_of(cluster.postgres.port);
    second.promote();
    moved.send(&lines(0..30));
    moved.flush(false);
    relay.point_to(Some(second.port));

    poll("the reason", || moved.get("/readyz", &[]).text().contains(RIVAL).then_some(()));
    // Several times as long as a silence.
    for first in (30..90).step_by(5) {
        assert!(!moved.try_send(&lines(first..first + 5)));
        assert!(staying.try_send(&lines(first..first + 5)));
        crate::harness::let_pass(Duration::from_secs(1));
    }
    relay.point_to(Some(cluster.postgres.port));
    moved.send(&lines(90..120));
    poll("complete answers", || moved.is_complete().then_some(()));
    assert_has_lines(&moved.url(), 120);
}

#[test]
fn a_catalog_that_was_moved_by_a_dump_finds_every_id_also_beyond_32_bits() {
    let mut cluster = Cluster::on_files();
    cluster.configure(SHORT_LEASE);
    let flush_orders = |node: &Node, orders: std::ops::Range<u64>| {
        for order in orders {
            node.send(&lines(order * 6..(order + 1) * 6));
            node.flush(false);
        }
    };
    let node = cluster.node("all");
    flush_orders(&node, 0..3);
    cluster
        .postgres
        .sql("update needle.counters set issued = issued + 4294967290 where name <> 'journalled'");
    flush_orders(&node, 3..8);
    drop(node);
    // Logical replication copies tables, and nothing else.
    assert_eq!(cluster.postgres.sql("select count(*) from pg_sequences"), "0\n");
    cluster.postgres = cluster.postgres.copy_by_dump();
    let node = cluster.node("all");
    flush_orders(&node, 8..16);
    for merge in [false, true] {
        node.flush(merge);
        let query = cluster.node("query");
        assert!((0..16).all(|order| query.search(&format!("id:order-{order}")).len() == 6));
    }
    cluster.succeeds(&["check"]);
}

/// 608b8a4 gave flush ids out again after a move by logical replication.
#[test]
fn a_repair_makes_the_ids_of_shards_with_the_same_flush_id_findable() {
    for is_merged in [false, true] {
        let cluster = Cluster::on_files();
        let mut node = cluster.node("all");
        for order in 0..8 {
            if order == 4 {
                drop(node);
                let sql = "update needle.counters set issued = 0 where name = 'flush_ids'";
                cluster.postgres.sql(sql);
                node = cluster.node("all");
            }
            node.send(&lines(order * 6..(order + 1) * 6));
            node.flush(is_merged && order == 7);
        }
        let check = cluster.run(&["check"]);
        assert!(
            String::from_utf8_lossy(&check.stdout).contains("the id index misses"),
            "{check:?}"
        );
        assert!(cluster.succeeds(&["repair"]).contains("removed the id index"));
        let runs = "select count(*) from needle.id_runs where removed is null";
        poll("the new id index", || (cluster.postgres.sql(runs) != "0\n").then_some(()));
        for order in 0..8 {
            let journey = node.get(&format!("/api/v1/journey/order-{order}"), &[]);
            assert_eq!(journey.status, 200, "order {order}");
        }
        cluster.succeeds(&["check"]);
    }
}

#[test]
fn a_repair_keeps_no_copy_that_a_deletion_would_miss() {
    let cluster = Cluster::on_files();
    let node = cluster.node("all");
    node.send(&lines(0..30));
    node.flush(false);
    drop(node);
    cluster.postgres.sql("drop schema needle cascade");
    cluster.succeeds(&["repair", "--force"]);
    let node = cluster.node("all");
    node.flush(true);
    assert_has_lines(&node.url(), 30);
    poll("a bucket with only listed shards", || cluster.unlisted_shards().is_empty().then_some(()));
}
