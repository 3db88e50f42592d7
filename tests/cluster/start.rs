//! A node that starts during an outage waits, and one with wrong settings exits with 78.

use std::net::TcpListener;
use std::os::unix::net::UnixDatagram;
use std::process::Command;

use rustix::process::Signal;
use serde_json::json;

use crate::harness::{Process, poll, run, try_get, try_post};
use crate::nodes::Cluster;
use crate::proxy::{Fault, Proxy};

/// Waits until the node is alive and not ready for this reason.
#[track_caller]
fn assert_waits(node: &Process, reason: &str) {
    poll(reason, || {
        assert!(!node.has_ended(), "{}", node.stderr());
        node.stderr().contains("listening on http ").then_some(())?;
        let get = |path| try_get(&format!("http://{}{path}", node.address("http")), &[]).unwrap();
        get("/healthz").expect(200);
        get("/health").expect(200);
        get("/readyz").expect(503)["reasons"][0].as_str()?.contains(reason).then_some(())
    });
}

fn send(node: &Process) -> u16 {
    let url = format!("http://{}/api/v1/logs", node.address("otlp-http"));
    let body = json!({"msg": "started"}).to_string();
    try_post(&url, &[("content-type", "application/x-ndjson")], body.as_bytes()).unwrap().status
}

#[test]
fn a_node_waits_for_postgres_and_says_why() {
    let mut cluster = Cluster::on_files();
    cluster
        .postgres
        .sql("create role app login connection limit 0; alter database postgres owner to app");
    cluster.postgres.stop();
    let systemd = UnixDatagram::bind(cluster.path("notify")).unwrap();
    systemd.set_nonblocking(true).unwrap();
    let mut command = cluster.serve("all");
    command.env("NEEDLE_CATALOG", cluster.postgres.url().replace("needle@", "app@"));
    let node = Process::spawn(command.env("NOTIFY_SOCKET", cluster.path("notify")));
    assert_waits(&node, "Connection refused");
    assert_eq!(send(&node), 503);
    assert!(node.stderr().contains("not ready, retrying: catalog postgres://app@"));
    let mut message = [0; 1024];
    let length = poll("a message to systemd", || systemd.recv(&mut message).ok());
    assert!(message[..length].starts_with(b"EXTEND_TIMEOUT_USEC="));
    drop(systemd);

    cluster.postgres.start_again();
    assert_waits(&node, "too many connections");
    // The node must not find the primary without a limit.
    node.signal(Signal::STOP);
    cluster.postgres.sql("alter role app connection limit -1");
    cluster.postgres.restart_with(&[("standby.signal", "")]);
    node.signal(Signal::CONT);
    assert_waits(&node, "standby");
    cluster.postgres.promote();
    node.wait_until_ready();
    assert_eq!(send(&node), 200);
    assert_eq!(node.stderr().matches("listening on http ").count(), 1);
}

#[test]
fn a_signal_ends_the_wait_for_a_silent_server() {
    let folder = tempfile::tempdir().unwrap();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let catalog = format!("postgres://needle@{}/postgres", silent.local_addr().unwrap());
    let store = format!("file://{}/store", folder.path().display());
    let mut command =
        crate::harness::needle(&["serve", "--role", "query", "--http", "127.0.0.1:0"]);
    command.args(["--store", &store, "--catalog", &catalog, "--data"]).arg(folder.path());
    let mut node = Process::spawn(&mut command);
    assert_waits(&node, "answer");
    node.signal(Signal::TERM);
    assert_eq!(node.wait(), Some(0));
}

#[test]
fn an_outage_in_the_middle_of_the_start_is_retried() {
    let cluster = Cluster::on_files();
    let catalog = Proxy::to(cluster.postgres.port);
    let address = crate::servers::catalog_at(catalog.port);
    for statement in ["create table", "insert into nodes", "next_record = 1"] {
        *catalog.fault.lock() = Fault::LostAnswer(statement, statement);
        let node = cluster.node_with("ingest", &["--catalog", &address]);
        assert_eq!(*catalog.fault.lock(), Fault::None, "{statement}");
        assert_eq!(send(&node.process), 200);
    }
}

#[test]
fn a_new_cluster_waits_for_its_store_unless_the_bucket_is_wrong() {
    let cluster = Cluster::start();
    assert_refused(cluster.serve("all").env("NEEDLE_STORE", "s3://none/logs"), "NoSuchBucket");
    cluster.s3().signal(Signal::STOP);
    let node = Process::spawn(&mut cluster.serve("all"));
    assert_waits(&node, "the object store cannot be used");
    cluster.s3().signal(Signal::CONT);
    node.wait_until_ready();
    assert_eq!(send(&node), 200);
}

#[test]
fn a_node_waits_for_the_repair_of_its_catalog() {
    let cluster = Cluster::on_files();
    assert_eq!(send(&cluster.node("ingest").process), 200);
    cluster.postgres.sql("update needle.head set lost = true");
    let node = Process::spawn(&mut cluster.serve("all"));
    assert_waits(&node, "needle repair");
    cluster.run(&["repair"]);
    node.wait_until_ready();
    assert_eq!(send(&node), 200);
}

#[track_caller]
fn assert_refused(command: &mut Command, reason: &str) {
    let output = run(command);
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(78) && error.contains(reason), "{output:?}");
}

#[test]
fn wrong_settings_end_the_start() {
    let mut cluster = Cluster::on_files();
    cluster.postgres.sql("create role app login password 'right'; create role guest login");
    let rules = "host all app 127.0.0.1/32 scram-sha-256\nhost all all 127.0.0.1/32 trust";
    cluster.postgres.restart_with(&[("pg_hba.conf", rules)]);
    let url = cluster.postgres.url();
    for (address, reason) in [
        (format!("{url}?port=x"), "port is invalid"),
        (format!("{url}?user=app&password=wrong"), "password authentication failed"),
        (format!("{url}?dbname=none"), "does not exist"),
        (format!("{url}?sslmode=require"), "does not support TLS"),
        (format!("{url}?user=guest"), "permission denied"),
    ] {
        assert_refused(cluster.serve("all").env("NEEDLE_CATALOG", address), reason);
    }
}

#[test]
fn a_command_refuses_an_unknown_parameter_of_the_store() {
    let cluster = Cluster::on_files();
    let _node = cluster.node("ingest");
    let store = cluster.environment().into_iter().find(|(name, _)| *name == "NEEDLE_STORE");
    let store = format!("{}?acl=hush", store.unwrap().1);
    let checked = cluster.run(&["check", "--store", &store]);
    let stderr = String::from_utf8_lossy(&checked.stderr);
    assert_eq!(checked.status.code(), Some(78), "{checked:?}");
    assert!(stderr.contains("\"acl\" of the object store is not supported"), "{stderr}");
    assert!(!stderr.contains("hush"), "{stderr}");
}
