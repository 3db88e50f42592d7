//! An old copy of the bucket is refused, a whole one is accepted, and versioning is named.

use std::fs;

use rustix::process::Signal;

use crate::copies::assert_refused;
use crate::harness::{poll, run};
use crate::nodes::{Cluster, Node};
use crate::records::{assert_has_lines, lines};
use crate::servers::{copy, files_below};

const BEHIND: &str = "its journal is behind the catalog";
const MAKE_ENTRY_DUE: &str = "update needle.recovery set journalled = now() - interval '1 minute'";
/// Leaves the catalog as nodes of 0.2.0 do.
const AS_RELEASED: &str = "delete from needle.counters where name ~ '^(store|journalled)'";

/// Copies the store to the folder `copy`, and returns its address.
fn copy_store(cluster: &Cluster) -> String {
    let _ = fs::remove_dir_all(cluster.path("copy"));
    copy(cluster.path("store").as_ref(), cluster.path("copy").as_ref());
    format!("file://{}", cluster.path("copy"))
}

fn copy_store_of_running(cluster: &Cluster, node: &Node) -> String {
    node.process.signal(Signal::STOP);
    let address = copy_store(cluster);
    node.process.signal(Signal::CONT);
    address
}

/// Waits until a node has added an entry with the current version to the journal.
fn write_journal(cluster: &Cluster) {
    cluster.postgres.sql(MAKE_ENTRY_DUE);
    poll("an entry", || is_journal_current(cluster).then_some(()));
}

fn is_journal_current(cluster: &Cluster) -> bool {
    let is_current = "select count(*) from needle.recovery, needle.counters, needle.head
        where journalled > now() - interval '1 minute' and name = 'journalled'
            and issued = version";
    cluster.postgres.sql(is_current).trim() == "1"
}

#[track_caller]
fn assert_node_refuses(cluster: &Cluster, store: &str, reason: &str) {
    assert_refused(&run(cluster.serve("all").args(["--store", store])), reason);
}

#[test]
fn an_old_copy_is_refused_unchanged_and_needs_an_empty_database() {
    let cluster = Cluster::on_files();
    let node = cluster.node("ingest,query");
    node.send(&lines(0..10));
    let old = copy_store_of_running(&cluster, &node);
    let copied = files_below(cluster.path("copy").as_ref());
    node.send(&lines(10..20));
    write_journal(&cluster);

    assert_node_refuses(&cluster, &old, BEHIND);
    let backup = cluster.path("backup");
    for command in [&["check"][..], &["repair"], &["repair", "--force"], &["backup", &backup]] {
        assert_refused(&cluster.run(&[command, &["--store", &old]].concat()), BEHIND);
    }
    assert_has_lines(&node.url(), 20);
    node.stop();

    cluster.postgres.sql(AS_RELEASED);
    assert_node_refuses(&cluster, &old, "it lacks _needle/log/");
    // After an hour, the catalog has forgotten the last commit of the copy.
    cluster.postgres.sql(
        "update needle.head set history_from = version;
        delete from needle.history where version < (select version from needle.head)",
    );
    assert_node_refuses(&cluster, &old, BEHIND);
    assert_eq!(files_below(cluster.path("copy").as_ref()), copied);
    assert_has_lines(&cluster.node("query").url(), 20);

    cluster.postgres.sql("drop schema needle cascade");
    cluster.succeeds(&["repair", "--force", "--store", &old]);
    assert_has_lines(&cluster.node_with("query", &["--store", &old]).url(), 10);
}

#[test]
fn running_nodes_admit_another_address_of_their_store_and_no_copy() {
    let cluster = Cluster::on_files();
    let node = cluster.node("ingest,query");
    node.send(&lines(0..10));
    write_journal(&cluster);
    let idle = copy_store_of_running(&cluster, &node);
    assert_node_refuses(&cluster, &idle, "the running nodes write to another one");

    std::os::unix::fs::symlink(cluster.path("store"), cluster.path("link")).unwrap();
    let link = format!("file://{}", cluster.path("link"));
    cluster.node_with("ingest", &["--store", &link]).send(&lines(10..20));
    assert_has_lines(&node.url(), 20);
}

#[test]
fn a_stopped_cluster_moves_to_a_whole_copy_and_then_refuses_its_first_store() {
    let cluster = Cluster::on_files();
    let node = cluster.node("all");
    node.send(&lines(0..10));
    node.flush(false);
    write_journal(&cluster);
    node.stop();
    let moved = copy_store(&cluster);
    fs::remove_dir_all(cluster.path("copy/default")).unwrap();
    assert_node_refuses(&cluster, &moved, "it lacks default/logs/");

    copy_store(&cluster);
    cluster.succeeds(&["check", "--store", &moved]);
    let node = cluster.node_with("ingest,query", &["--store", &moved]);
    node.send(&lines(10..20));
    assert_has_lines(&node.url(), 20);
    node.stop();
    assert_refused(&run(&mut cluster.serve("all")), "old or incomplete copy");
}

#[test]
fn a_copy_from_just_before_a_clean_stop_is_refused_at_the_same_address() {
    // A stop waits only a second for its journal entry, which a busy machine can miss.
    let cluster = (0..3).find_map(|_| {
        let cluster = Cluster::on_files();
        let node = cluster.node("ingest");
        copy_store_of_running(&cluster, &node);
        node.send(&lines(0..10));
        node.stop();
        is_journal_current(&cluster).then_some(cluster)
    });
    let cluster = cluster.expect("a stop brings the journal up to date");
    fs::remove_dir_all(cluster.path("store")).unwrap();
    fs::rename(cluster.path("copy"), cluster.path("store")).unwrap();
    assert_refused(&run(&mut cluster.serve("all")), BEHIND);
}

#[test]
fn a_running_node_takes_no_records_while_its_address_leads_to_an_old_copy() {
    let cluster = Cluster::on_files();
    let node = cluster.node("ingest,query");
    copy_store_of_running(&cluster, &node);
    node.send(&lines(0..10));
    // This stores the learned format, whose entry would else be written during the swap.
    node.get("/api/v1/formats", &[]).expect(200);
    write_journal(&cluster);
    let swap_stores = || {
        node.process.signal(Signal::STOP);
        for (from, to) in [("store", "aside"), ("copy", "store"), ("aside", "copy")] {
            fs::rename(cluster.path(from), cluster.path(to)).unwrap();
        }
        node.process.signal(Signal::CONT);
    };

    swap_stores();
    cluster.postgres.sql(MAKE_ENTRY_DUE);
    poll("the refusal", || node.get("/readyz", &[]).text().contains(BEHIND).then_some(()));
    assert!(!node.try_send(&lines(10..20)));
    swap_stores();
    node.send(&lines(10..20));
    assert_has_lines(&node.url(), 20);
}

#[test]
fn check_and_doctor_name_a_bucket_with_versioning() {
    let cluster = Cluster::start();
    let node = cluster.node("all");
    let reports = || {
        let doctor = cluster.run(&["doctor", "--url", &node.url()]);
        [cluster.succeeds(&["check"]), String::from_utf8(doctor.stdout).unwrap()]
    };
    for report in reports() {
        assert!(!report.contains("lifecycle rule"), "{report}");
    }

    let enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    ureq::put(format!("{}/needle?versioning", cluster.s3().url())).send(enabled).unwrap();
    node.send(&lines(0..10));
    write_journal(&cluster);
    for report in reports() {
        assert!(report.contains("has versioning") && report.contains("lifecycle rule"), "{report}");
    }
}
