//! Runs a server in a container with 256 MB. It must handle concurrent writes and queries, and
//! restart after a crash, without being killed by the kernel. A request that was accepted with more
//! memory must not end every start.

use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use serde_json::json;
use tempfile::TempDir;

use crate::harness::{FREE_PORTS, Process, StopOnDrop, post, program, try_get, try_post};
use crate::memory_limit::Cage;
use crate::senders::wait_replayed;

const LIMIT_BYTES: u64 = 256 << 20;
/// Records of 1 KiB in bodies of 1 MiB. Each client sends one body at a time.
const RECORDS: u64 = 8_000;
const RECORDS_OF_A_BODY: u64 = 1 << 10;
const SENDERS: u64 = 8;

/// Starts a server, in the control group of `cage` if there is one.
fn spawn(cage: Option<&Cage>, data: &TempDir) -> Process {
    let mut command = cage.map_or_else(|| Command::new(program()), |cage| cage.command(program()));
    Process::spawn(command.args(["serve", "--data"]).arg(data.path()).args(FREE_PORTS))
}

pub(crate) fn serve(cage: Option<&Cage>, data: &TempDir) -> Process {
    let process = spawn(cage, data);
    process.wait_until_ready();
    process
}

fn body(first: u64) -> String {
    let padding = "every record has a body that takes some room ".repeat(20);
    let line = |n| {
        json!({"message": format!("{n} {padding}"), "service": "shop",
        "request_id": n / 7, "n": n})
    };
    (first..first + RECORDS_OF_A_BODY).map(|n| format!("{}\n", line(n))).collect()
}

/// Sends all records, and retries each body until it is accepted.
fn send(url: &str, next: &AtomicU64) {
    loop {
        let first = next.fetch_add(RECORDS_OF_A_BODY, Ordering::Relaxed);
        if first >= RECORDS {
            return;
        }
        let body = body(first);
        let headers = [("content-type", "application/x-ndjson")];
        // Rejected with a retry hint while there is no memory for it.
        while post(&format!("{url}/api/v1/logs"), &headers, body.as_bytes()).status != 200 {
            std::thread::park_timeout(Duration::from_millis(50));
        }
    }
}

/// Runs queries with the largest possible responses, and queries that need memory to compute.
fn send_queries(url: &str, stop: &AtomicBool) {
    let sql = "SELECT body, count(*) AS n FROM logs GROUP BY body ORDER BY n DESC LIMIT 5";
    while !stop.load(Ordering::Relaxed) {
        let found = try_get(&format!("{url}/api/v1/search"), &[("q", "room"), ("limit", "100000")]);
        assert!(matches!(found.expect("an answer").status, 200 | 504));
        let headers = [("content-type", "application/json")];
        let body = json!({"query": sql}).to_string();
        // The statement fails if it needs more memory than allowed.
        try_post(&format!("{url}/api/v1/sql"), &headers, body.as_bytes()).expect("an answer");
    }
}

#[test]
fn a_container_with_256_mb_is_sufficient() {
    let cage = Cage::with_limit("small", LIMIT_BYTES);
    let data = tempfile::tempdir().unwrap();
    let mut server = serve(Some(&cage), &data);
    let url = server.url();
    let (next, stop) = (AtomicU64::new(0), AtomicBool::new(false));
    std::thread::scope(|scope| {
        let _stop = StopOnDrop(&stop);
        let senders: Vec<_> = (0..SENDERS).map(|_| scope.spawn(|| send(&url, &next))).collect();
        let queriers = [0; 2].map(|_| scope.spawn(|| send_queries(&url, &stop)));
        senders.into_iter().for_each(|sender| sender.join().unwrap());
        stop.store(true, Ordering::Relaxed);
        queriers.into_iter().for_each(|querier| querier.join().unwrap());
    });
    assert!(!server.has_ended(), "the kernel killed it: {}", server.stderr());
    server.kill();

    let server = serve(Some(&cage), &data);
    let url = server.url();
    wait_replayed(&url);
    post(&format!("{url}/api/v1/admin/flush?merge=true"), &[], b"").expect(200);
    let count = try_get(&format!("{url}/api/v1/count"), &[("q", "room")]).unwrap().expect(200);
    assert_eq!(count["count"], RECORDS.next_multiple_of(RECORDS_OF_A_BODY));
}

/// Records of 1 MB in one body. A replay needs about four times the size of the body.
const LARGE_RECORDS: u64 = 24;
/// Sufficient for a server that does not replay that body.
const LARGE_LIMIT_BYTES: u64 = 50 << 20;

fn large_body() -> String {
    let word = "z".repeat(1_000_000);
    let line = |n| json!({"message": format!("paid {n} {word}"), "service": "shop"});
    (0..LARGE_RECORDS).map(|n| format!("{}\n", line(n))).collect()
}

fn count(server: &Process) -> serde_json::Value {
    let url = format!("{}/api/v1/count", server.url());
    try_get(&url, &[("q", "paid")]).unwrap().expect(200)["count"].clone()
}

#[test]
fn a_request_that_needs_more_memory_than_there_is_does_not_end_every_start() {
    let cage = Cage::with_limit("large", LARGE_LIMIT_BYTES);
    let data = tempfile::tempdir().unwrap();
    let mut server = serve(None, &data);
    let url = format!("{}/api/v1/logs", server.url());
    let headers = [("content-type", "application/x-ndjson")];
    post(&url, &headers, large_body().as_bytes()).expect(200);
    server.kill();

    let mut killed = 0;
    let server = loop {
        // Cached pages of the log count for their first reader. Just below its limit, the server
        // would evict and read its own pages for minutes before the kernel kills it.
        for file in data.path().join("_needle/wal").read_dir().unwrap() {
            std::fs::read(file.unwrap().path()).unwrap();
        }
        let mut server = spawn(Some(&cage), &data);
        if server.becomes_ready() {
            break server;
        }
        assert_eq!(server.wait(), None, "the kernel killed it: {}", server.stderr());
        killed += 1;
        assert!(killed <= 2, "it starts after two kills: {}", server.stderr());
    };
    assert_eq!(killed, 2, "the request fits into the memory, so this tests nothing");
    let readiness = try_get(&format!("{}/readyz", server.url()), &[]).unwrap().expect(200);
    assert!(readiness["partial"][0].as_str().unwrap().contains("postponed"), "{readiness}");
    post(&format!("{}/api/v1/logs", server.url()), &headers, b"{\"message\":\"paid\"}").expect(200);
    assert_eq!(count(&server), 1);
    drop(server);

    let server = serve(None, &data);
    wait_replayed(&server.url());
    assert_eq!(count(&server), LARGE_RECORDS + 1);
}
