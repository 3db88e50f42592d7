//! Addresses of object stores, and the cache of their objects on the disk of a node.

use std::path::Path;

use serde_json::json;

use crate::harness::{Process, Server, needle, poll, request, run, search_at, stdout_of};
use crate::nodes::Cluster;
use crate::records::{assert_has_lines, lines};
use crate::servers::S3;

#[test]
fn a_store_that_is_not_durable_is_refused() {
    let cluster = Cluster::on_files();
    for refused in [
        run(cluster.serve("all").env("NEEDLE_STORE", "memory:///")),
        cluster.run(&["check", "--store", "memory:///"]),
    ] {
        assert_eq!(refused.status.code(), Some(78), "{refused:?}");
        assert!(
            String::from_utf8_lossy(&refused.stderr).contains("memory:// loses"),
            "{refused:?}"
        );
    }
}

#[test]
fn a_backup_has_its_own_endpoint() {
    back_up_elsewhere(&Cluster::start(), &S3::start(), "other-secret");
}

/// Copies a cluster to a server that takes this secret, and from there to one machine.
pub(crate) fn back_up_elsewhere(cluster: &Cluster, other: &S3, secret: &str) {
    let node = cluster.node("all");
    node.send(&lines(0..50));
    node.flush(false);
    let keys = cluster.path("credentials");
    let profile = format!("aws_access_key_id = {}\naws_secret_access_key = {secret}", S3::KEY_ID);
    std::fs::write(&keys, format!("[far]\n{profile}")).unwrap();
    let mut backup =
        needle(&["backup", &format!("s3://needle/b?profile=far&endpoint={}", other.url())]);
    stdout_of(&run(backup.envs(cluster.environment()).env("AWS_SHARED_CREDENTIALS_FILE", &keys)));

    let data = tempfile::tempdir().unwrap();
    let mut restore = needle(&["restore", "s3://needle/b", "--data"]);
    restore.env("AWS_SHARED_CREDENTIALS_FILE", &keys).env("AWS_PROFILE", "far");
    stdout_of(&run(restore.env("AWS_ENDPOINT_URL_S3", other.url()).arg(data.path())));
    assert_has_lines(&Server::start_on(data).url(), 50);
}

#[test]
fn deleted_records_leave_the_disks_of_running_and_of_restarted_nodes() {
    let cluster = Cluster::on_files();
    let node = cluster.node("all");
    node.send(&[json!({"service": "erased-service", "msg": "a", "request_id": "order-deleted-1"})]);
    node.send(&lines(0..20));
    node.flush(false);
    let start = |data: &str| {
        let process = Process::spawn(cluster.serve("query").env("NEEDLE_DATA", cluster.path(data)));
        process.wait_until_ready();
        process
    };
    let has_record = |data: &str| has_text(cluster.path(data).as_ref(), "erased-service");
    let [_running, mut stopped] = ["running", "stopped"].map(|data| {
        let process = start(data);
        let url = process.url();
        assert_eq!(search_at(&url, &[("q", "*")]).len(), 21);
        assert!(has_record(data));
        process
    });
    stopped.kill();
    // Otherwise the purge would wait for the end of its lease.
    cluster.postgres.sql(
        "update needle.nodes set closed = now()
        where session = (select max(session) from needle.nodes)",
    );
    request("DELETE", &format!("{}/api/v1/records?id=order-deleted-1", node.url())).expect(200);
    node.flush(true);
    poll("the cache of the running node", || (!has_record("running")).then_some(()));
    let _restarted = start("stopped");
    poll("the cache of the restarted node", || (!has_record("stopped")).then_some(()));
}

/// Whether a file at or below this path contains a text.
fn has_text(path: &Path, text: &str) -> bool {
    match path.read_dir() {
        Ok(entries) => entries.flatten().any(|entry| has_text(&entry.path(), text)),
        Err(_) => std::fs::read(path)
            .is_ok_and(|bytes| memchr::memmem::find(&bytes, text.as_bytes()).is_some()),
    }
}
