//! The catalog loses commits, and no acknowledged record or deletion is lost with them.

use rustix::process::Signal;
use serde_json::json;

use crate::harness::{poll, stdout_of};
use crate::nodes::{Cluster, Node};
use crate::proxy::{Fault, Proxy};
use crate::records::{assert_has_lines, lines};
use crate::recovery::reports;
use crate::relay::Relay;
use crate::servers::{Postgres, catalog_at};

/// The part of a DeleteObjects request that names a log object.
const LOG_DELETION: &str = "<Key>logs/_needle/log/";

fn node_behind(cluster: &Cluster, role: &str, relay: &Relay) -> Node {
    Node::start(cluster.serve(role).env("NEEDLE_CATALOG", catalog_at(relay.port)))
}

#[test]
fn a_version_that_a_failover_gave_out_twice_is_noticed_and_both_commits_are_kept() {
    let mut cluster = Cluster::on_files();
    cluster.configure("");
    let [late, early] = [(); 2].map(|()| Relay::to(cluster.postgres.port));
    let one = node_behind(&cluster, "ingest,query", &late);
    let other = node_behind(&cluster, "ingest", &early);
    other.send(&lines(0..100));
    early.point_to(None);
    let standby = Postgres::standby_of(cluster.postgres.port);
    standby.promote();
    one.send(&lines(100..200));
    assert_has_lines(&one.url(), 200);
    late.point_to(None);
    cluster.postgres = standby;
    early.point_to(Some(cluster.postgres.port));
    other.send(&lines(200..300));

    late.point_to(Some(cluster.postgres.port));
    poll("the loss", || (one.metric("needle_cluster_catalog_lost") == 1).then_some(()));
    assert!(!one.is_complete());
    assert!(!other.try_send(&lines(300..400)));
    assert!(reports(&cluster, &["check"]).contains("DAMAGED catalog"));
    other.send(&lines(300..400));
    poll("complete answers", || one.is_complete().then_some(()));
    assert_has_lines(&one.url(), 400);
    cluster.succeeds(&["check"]);
}

#[test]
fn garbage_of_the_old_primary_does_not_take_a_commit_with_the_same_version_from_the_new_one() {
    let mut cluster = Cluster::start();
    cluster.configure("[cluster]\nlease_ms = 3000");
    let [(collector, late, its_store), (ingest, early, other_store)] =
        ["all", "ingest"].map(|role| {
            let (relay, store) = (Relay::to(cluster.postgres.port), Proxy::to(cluster.s3().port));
            let mut command = cluster.serve(role);
            command.env("NEEDLE_CATALOG", catalog_at(relay.port));
            command.env("AWS_ENDPOINT_URL", format!("http://127.0.0.1:{}", store.port));
            (Node::start(&mut command), relay, store)
        });
    early.point_to(None);
    let standby = Postgres::standby_of(cluster.postgres.port);
    standby.promote();

    // The failover comes while the collector deletes the log object of a lost commit.
    collector.send(&lines(0..100));
    *its_store.fault.lock() = Fault::Hold(LOG_DELETION);
    collector.flush(false);
    poll("the deletion", || {
        (*its_store.fault.lock() == Fault::Holding(LOG_DELETION)).then_some(())
    });
    late.point_to(None);
    cluster.postgres = standby;

    // The journal would show this node the loss.
    *other_store.fault.lock() = Fault::Hold("journal");
    early.point_to(Some(cluster.postgres.port));
    ingest.send(&lines(100..200));
    late.point_to(Some(cluster.postgres.port));
    *its_store.fault.lock() = Fault::None;
    *other_store.fault.lock() = Fault::None;

    poll("the loss", || (collector.metric("needle_cluster_catalog_lost") == 1).then_some(()));
    poll("complete answers", || collector.is_complete().then_some(()));
    assert_has_lines(&collector.url(), 200);
}

/// A cluster whose catalog lacks the last 50 of 100 lines. No process knows of it.
fn with_forgotten_commit(settings: &str) -> Cluster {
    let cluster = Cluster::on_files();
    cluster.configure(settings);
    let ingest = cluster.node("ingest");
    ingest.send(&lines(0..50));
    let dump = cluster.postgres.dump();
    ingest.send(&lines(50..100));
    drop(ingest);
    cluster.postgres.sql(&dump);
    cluster
}

#[test]
fn check_reports_a_lost_commit_that_no_node_remembers_and_repair_lists_it() {
    let cluster = with_forgotten_commit("");
    assert!(reports(&cluster, &["check"]).contains("queries do not find 50 records"));
    assert!(cluster.succeeds(&["repair"]).contains("the catalog lacked 50 records"));
    assert_has_lines(&cluster.node("query").url(), 100);
    cluster.succeeds(&["check"]);
}

#[test]
fn an_index_node_lists_a_lost_commit_of_a_node_that_is_gone() {
    // The lease sets how long the node waits for the writer. No other node runs that could end it.
    let cluster = with_forgotten_commit("[cluster]\nlease_ms = 2000");
    let node = cluster.node("all");
    let recovered = || node.metric("needle_cluster_recovered_records_total");
    poll("the listing", || (recovered() == 50).then_some(()));
    assert_has_lines(&node.url(), 100);
}

#[test]
fn a_backup_has_the_records_of_a_lost_commit() {
    let cluster = with_forgotten_commit("");
    let copied = cluster.succeeds(&["backup", &cluster.path("backup")]);
    assert!(copied.contains("100 records"), "{copied}");
}

#[test]
fn nodes_of_an_old_primary_delete_nothing_after_a_repair_and_their_shards_are_copies() {
    let mut cluster = Cluster::on_files();
    cluster.configure("");
    let old = cluster.node("all");
    old.send(&lines(0..30));
    let standby = Postgres::standby_of(cluster.postgres.port);
    standby.promote();
    old.send(&lines(30..60));
    old.flush(false);
    poll("the garbage collection", || cluster.objects("_needle/log/").is_empty().then_some(()));
    old.send(&lines(60..90));
    old.process.signal(Signal::STOP);
    let old_primary = std::mem::replace(&mut cluster.postgres, standby);
    let before = old_primary.dump();
    cluster.succeeds(&["repair", "--force"]);
    old.process.signal(Signal::CONT);
    poll("the stop", || (old.metric("needle_cluster_catalog_lost") == 1).then_some(()));
    drop(old);

    // The old side as it would go on if it had not read the journal yet.
    old_primary.sql(&before);
    let journal = [cluster.path("store/_needle/journal"), cluster.path("journal")];
    std::fs::rename(&journal[0], &journal[1]).unwrap();
    // With a folder in the place of the first entry, it can write none.
    std::fs::create_dir_all(format!("{}/{:020}/in-the-way", journal[0], 1)).unwrap();
    let old = Node::start(cluster.serve("all").env("NEEDLE_CATALOG", old_primary.url()));
    old.flush(false);
    old.send(&lines(90..120));
    old.flush(false);
    drop(old);
    std::fs::remove_dir_all(&journal[0]).unwrap();
    std::fs::rename(&journal[1], &journal[0]).unwrap();
    assert_eq!(cluster.succeeds(&["repair"]).matches("ids are those of other objects").count(), 2);
    assert_has_lines(&cluster.node("query").url(), 120);
}

#[test]
fn a_missing_shard_that_is_put_back_after_a_repair_is_listed_again() {
    let cluster = Cluster::on_files();
    let node = cluster.node("all");
    node.send(&lines(0..30));
    node.flush(false);
    drop(node);
    let (shard, away) = (cluster.objects(".parquet").remove(0), cluster.path("away"));
    std::fs::rename(&shard, &away).unwrap();
    assert!(reports(&cluster, &["repair"]).contains("it is missing"));
    std::fs::rename(away, shard).unwrap();
    assert!(cluster.succeeds(&["repair"]).contains("the catalog lacked 30 records"));
    assert_has_lines(&cluster.node("query").url(), 30);
}

#[test]
fn a_deletion_covers_the_records_of_a_lost_commit() {
    let cluster = with_forgotten_commit("");
    let node = cluster.node("query");
    stdout_of(&node.cli(&["delete", "order-16", "--yes"]));
    cluster.succeeds(&["repair"]);
    assert_has_lines(&node.url(), 96);
}

#[test]
fn a_deletion_outlives_the_catalog_and_its_id_leaves_the_journal_after_the_purge() {
    let cluster = Cluster::on_files();
    let node = cluster.node("ingest,query");
    node.send(&lines(0..60));
    let index = cluster.node("index");
    node.flush(false);
    drop(index);
    stdout_of(&node.cli(&["delete", "order-9", "--yes"]));
    drop(node);
    cluster.postgres.sql("drop schema needle cascade");
    cluster.succeeds(&["repair", "--force"]);
    let node = cluster.node("all");
    assert_has_lines(&node.url(), 54);
    node.flush(true);
    let has_tombstone = |path: &std::path::PathBuf| {
        let json = std::fs::read(path).and_then(|bytes| zstd::decode_all(&bytes[..]));
        json.is_ok_and(|json| String::from_utf8_lossy(&json).contains("\"term\""))
    };
    let is_gone = || !cluster.objects("_needle/journal/").iter().any(has_tombstone);
    poll("a journal without the id", || is_gone().then_some(()));
    assert_has_lines(&node.url(), 54);
}

#[test]
fn retries_during_an_outage_of_the_catalog_are_not_stored_later() {
    let cluster = Cluster::on_files();
    let relay = Relay::to(cluster.postgres.port);
    let mut ingest = node_behind(&cluster, "ingest", &relay);
    // Without a time, two equal requests are two requests.
    let line = [json!({"msg": "no time"})];
    relay.point_to(None);
    assert!((0..3).all(|_| !ingest.try_send(&line)));
    assert_eq!(cluster.objects("_needle/log/").len(), 1);
    relay.point_to(Some(cluster.postgres.port));
    ingest.send(&line);
    ingest.process.kill();
    let node = cluster.node("all");
    poll("the deletion of the log", || cluster.objects("_needle/log/").is_empty().then_some(()));
    assert_eq!(node.search("*").len(), 1);
}

#[test]
fn a_shard_that_the_catalog_lacks_is_listed_again_and_a_copy_is_not() {
    let cluster = Cluster::on_files();
    cluster.configure("[storage]\nmerge_rows_max = 1");
    let node = cluster.node("all");
    for first in [0, 30] {
        node.send(&lines(first..first + 30));
        node.flush(false);
    }
    drop(node);
    let shards = cluster.objects(".parquet");
    let copy = shards[0].parent().unwrap().with_file_name("2020-01-01");
    std::fs::create_dir(&copy).unwrap();
    std::fs::copy(&shards[0], copy.join(shards[0].file_name().unwrap())).unwrap();
    cluster.postgres.sql("delete from needle.shards where record_min > 1");
    let found = reports(&cluster, &["check"]);
    assert!(found.contains("queries do not find 30 records"), "{found}");
    assert!(found.contains("ids are those of other objects"), "{found}");
    cluster.succeeds(&["repair"]);
    assert_has_lines(&cluster.node("query").url(), 60);
    assert_eq!(cluster.objects("_needle/copies/").len(), 1);
    cluster.succeeds(&["check"]);
}

#[test]
fn a_damaged_journal_is_renewed_or_the_shards_take_its_place() {
    let cluster = Cluster::on_files();
    let node = cluster.node("all");
    node.send(&lines(0..30));
    node.flush(false);
    // Only the journal tells a flushed log object from another.
    poll("the deletion of the log", || cluster.objects("_needle/log/").is_empty().then_some(()));
    drop(node);
    cluster.node("ingest").send(&lines(30..60));
    let damage =
        || std::fs::write(cluster.objects("_needle/journal/0").pop().unwrap(), "x").unwrap();
    damage();
    assert!(reports(&cluster, &["check"]).contains("DAMAGED _needle/journal/"));
    assert!(cluster.succeeds(&["repair"]).contains("started a new journal"));
    cluster.succeeds(&["check"]);
    damage();
    cluster.postgres.sql("drop schema needle cascade");
    assert!(reports(&cluster, &["repair", "--force"]).contains("ignored the journal"));
    cluster.succeeds(&["token", "reset", "--yes"]);
    assert_has_lines(&cluster.node("query").url(), 60);
    cluster.succeeds(&["check"]);
}
