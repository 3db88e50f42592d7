//! Data moves between one machine, backups and clusters.

use std::process::Output;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use serde_json::json;

use crate::harness::{Server, StopOnDrop, needle, poll, request, run, stdout_of};
use crate::nodes::Cluster;
use crate::proxy::{Fault, Proxy};
use crate::records::{assert_has_lines, lines};

#[test]
fn one_machine_grows_to_three_nodes_of_each_role_and_back() {
    let (cluster, mut one) = (Cluster::start(), Server::start());
    one.send_lines(&lines(0..100));
    one.flush();
    one.send_lines(&lines(100..200));
    one.send_lines(&[json!({"msg": "deleted", "request_id": "order-deleted-1"})]);
    request("DELETE", &format!("{}/api/v1/records?id=order-deleted-1", one.url())).expect(200);
    let data = one.data().to_str().unwrap().to_owned();
    let migrate = ["migrate", "--data", &data];
    assert_eq!(cluster.run(&migrate).status.code(), Some(78), "its server is running");
    one.kill();
    cluster.succeeds(&migrate);
    assert_eq!(cluster.run(&migrate).status.code(), Some(78), "the cluster has records");

    let (mut nodes, mut count) = (Vec::new(), 200);
    for size in [1, 2, 3, 2, 1] {
        if size > nodes.len() {
            nodes.insert(0, ["ingest", "index", "query"].map(|role| cluster.node(role)));
        }
        nodes.truncate(size);
        for [ingest, ..] in &nodes {
            // The last batch again, as after a lost acknowledgement, and a new one.
            ingest.send(&lines(count - 100..count));
            ingest.send(&lines(count..count + 100));
            count += 100;
        }
        nodes.iter().for_each(|[.., query]| assert_has_lines(&query.url(), count));
    }
    drop(nodes);
    cluster.succeeds(&["check"]);

    let folder = tempfile::tempdir().unwrap();
    cluster.succeeds(&["backup", folder.path().to_str().unwrap()]);
    let mut one = Server::start_on(folder);
    one.send_lines(&lines(count - 100..count));
    one.send_lines(&lines(count..count + 100));
    stdout_of(&one.cli(&["flush", "--merge"]));
    assert_has_lines(&one.url(), count + 100);
    one.stop();
    stdout_of(&run(needle(&["check", "--data"]).arg(one.data())));
}

#[test]
fn a_restore_refuses_a_backup_whose_catalog_lacks_one_of_two_shards_with_one_name() {
    let cluster = Cluster::on_files();
    let node = cluster.node("all");
    node.send(&lines(0..30));
    node.flush(false);
    let backup = cluster.path("backup");
    cluster.succeeds(&["backup", &backup]);
    let shard = cluster.objects("2026-01-05/").pop().unwrap();
    let other_day = std::path::Path::new(&backup).join("default/logs/2026-01-06");
    std::fs::create_dir(&other_day).unwrap();
    std::fs::copy(&shard, other_day.join(shard.file_name().unwrap())).unwrap();

    let restore = || run(&mut needle(&["restore", "--data", &cluster.path("restored"), &backup]));
    let refusal = String::from_utf8(restore().stderr).unwrap();
    assert!(refusal.contains("2026-01-06") && refusal.contains("needle repair"), "{refusal}");
    run(&mut needle(&["repair", "--data", &backup]));
    assert!(stdout_of(&restore()).contains("with 30 records"));
}

#[test]
fn a_backup_refuses_a_folder_whose_catalog_lacks_a_flushed_shard() {
    let (mut one, other) = (Server::start(), Server::start());
    for server in [&one, &other] {
        server.send_lines(&lines(0..10));
    }
    one.send_lines(&lines(10..20));
    for server in [&one, &other] {
        server.flush();
    }
    one.stop();
    let day = "default/logs/2026-01-05";
    let stray = std::fs::read_dir(other.data().join(day)).unwrap().next().unwrap().unwrap();
    std::fs::copy(stray.path(), one.data().join(day).join(stray.file_name())).unwrap();
    let backup = tempfile::tempdir().unwrap();
    let refused = run(needle(&["backup", "--data"]).args([one.data(), backup.path()]));
    let refusal = String::from_utf8(refused.stderr).unwrap();
    assert!(refusal.contains("is not in the catalog"), "{refusal}");
}

#[test]
fn a_backup_in_the_object_store_becomes_a_new_cluster() {
    let cluster = Cluster::start();
    let node = cluster.node("all");
    node.send(&lines(0..100));
    node.flush(false);
    node.send(&lines(100..150));
    cluster.succeeds(&["backup", "s3://needle/backup"]);
    for used in ["s3://needle/backup", "s3://needle/logs"] {
        assert_eq!(cluster.run(&["backup", used]).status.code(), Some(78), "{used}");
    }
    drop(node);
    cluster.postgres.sql("drop schema needle cascade");
    cluster.succeeds(&["restore", "s3://needle/backup", "--store", "s3://needle/new"]);
    let node = cluster.node_with("all", &["--store", "s3://needle/new"]);
    node.send(&lines(150..200));
    node.flush(true);
    assert_has_lines(&node.url(), 200);
}

#[test]
fn a_backup_of_a_busy_server_has_all_that_was_acknowledged() {
    let (one, stop, sent) = (Server::start(), AtomicBool::new(false), AtomicU64::new(0));
    let [backup, restored] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let acknowledged = std::thread::scope(|scope| {
        let _stop = StopOnDrop(&stop);
        scope.spawn(|| {
            for first in (0..).step_by(10).take_while(|_| !stop.load(Ordering::Relaxed)) {
                one.send_lines(&lines(first..first + 10));
                sent.store(first + 10, Ordering::Relaxed);
                if first % 30 == 0 {
                    stdout_of(&one.cli(&["flush", "--merge"]));
                }
            }
        });
        let acknowledged =
            poll("records", || Some(sent.load(Ordering::Relaxed)).filter(|sent| *sent > 100));
        stdout_of(&run(needle(&["backup", "--data"]).args([one.data(), backup.path()])));
        acknowledged
    });
    stdout_of(&run(needle(&["check", "--data"]).arg(backup.path())));
    stdout_of(&run(needle(&["restore", "--data"]).args([restored.path(), backup.path()])));
    let restored = Server::start_on(restored);
    assert_has_lines(&restored.url(), acknowledged.max(restored.search("*").len() as u64));
}

/// Runs a command that fails, because the object store refuses the first request with this text.
fn interrupt(cluster: &Cluster, arguments: &[&str], request: &'static str) {
    let store = Proxy::to(cluster.s3().port);
    *store.fault.lock() = Fault::Status(request, 403);
    let mut command = needle(arguments);
    command.envs(cluster.environment());
    let output = run(command.env("AWS_ENDPOINT_URL", format!("http://127.0.0.1:{}", store.port)));
    assert!(!output.status.success() && *store.fault.lock() == Fault::None, "{output:?}");
}

#[track_caller]
pub(crate) fn assert_refused(output: &Output, reason: &str) {
    let is_named = String::from_utf8_lossy(&output.stderr).contains(reason);
    assert!(is_named && output.status.code() == Some(78), "{output:?}");
}

#[test]
fn half_a_migration_is_refused_by_name_and_goes_on() {
    let (cluster, mut one) = (Cluster::start(), Server::start());
    one.send_lines(&lines(0..50));
    one.flush();
    one.send_lines(&lines(50..100));
    one.kill();
    let migrate = ["migrate", "--data", one.data().to_str().unwrap()];
    let early = cluster.node("all");
    interrupt(&cluster, &migrate, "PUT /needle/logs/default/");
    assert!(!early.try_send(&lines(100..150)) && !early.is_complete());
    let continuing = "run the same `needle migrate` again";
    assert_refused(&run(&mut cluster.serve("all")), continuing);
    for command in [&["check"][..], &["repair"], &["backup", "s3://needle/backup"]] {
        assert_refused(&cluster.run(command), continuing);
    }
    assert_refused(&cluster.run(&["restore", "s3://needle/logs"]), continuing);

    // The catalog is filled, the marker stays, and the running node goes on.
    interrupt(&cluster, &migrate, "?delete");
    early.send(&lines(100..150));
    assert_refused(&run(&mut cluster.serve("all")), continuing);
    cluster.succeeds(&migrate);
    assert_has_lines(&cluster.node("query").url(), 150);
    cluster.succeeds(&["check"]);
}

#[test]
fn a_new_prefix_is_refused_inside_and_around_another() {
    let cluster = Cluster::start();
    cluster.node("ingest").send(&lines(0..10));
    for beside in ["s3://needle/logs2", "s3://needle/backups/monday"] {
        cluster.succeeds(&["backup", beside]);
    }
    let nested = [
        ("s3://needle/logs/backups/monday", "at s3://needle/logs:"),
        ("s3://needle/backups", "at s3://needle/backups/monday:"),
    ];
    for (place, other) in nested {
        assert_refused(&cluster.run(&["backup", place]), other);
    }
    cluster.postgres.sql("drop schema needle cascade");
    for (place, other) in nested {
        assert_refused(&run(cluster.serve("all").args(["--store", place])), other);
        assert_refused(&cluster.run(&["restore", "s3://needle/logs2", "--store", place]), other);
    }
}
