//! Runs the program as in `deploy/systemd/needle.service`: with the system calls that the unit
//! allows, and with a notification when it is ready.
#![cfg(target_os = "linux")]

use std::collections::BTreeSet;
use std::os::unix::net::UnixDatagram;
use std::process::Command;
use std::time::Duration;

use seccompiler::{BpfProgram, apply_filter, compile_from_json};
use serde_json::json;

use crate::harness::{FREE_PORTS, Process, Server, needle, repository};

fn unit() -> String {
    std::fs::read_to_string(repository().join("deploy/systemd/needle.service")).unwrap()
}

fn serve(data: &tempfile::TempDir) -> Command {
    let mut command = needle(&["serve", "--data"]);
    command.arg(data.path()).args(FREE_PORTS);
    command
}

/// The system calls in a group such as `@system-service`. `None` if systemd is not installed.
fn calls_of(group: &str) -> Option<BTreeSet<String>> {
    let listed = Command::new("systemd-analyze")
        .args(["--no-pager", "syscall-filter", group])
        .output()
        .ok()?;
    let listed = String::from_utf8(listed.stdout).ok()?;
    let mut calls = BTreeSet::new();
    // The first line contains only the name of the group.
    for name in listed
        .lines()
        .skip(1)
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        match name.starts_with('@') {
            true => calls.extend(calls_of(name)?),
            false => drop(calls.insert(name.to_owned())),
        }
    }
    (!calls.is_empty()).then_some(calls)
}

/// The system calls that the lines `SystemCallFilter=` of the unit allow. `~` removes calls.
fn allowed_calls() -> Option<BTreeSet<String>> {
    let mut allowed = BTreeSet::new();
    for line in unit().lines().filter_map(|line| line.strip_prefix("SystemCallFilter=")) {
        let removes = line.starts_with('~');
        for name in line.trim_start_matches('~').split_whitespace() {
            let calls =
                if name.starts_with('@') { calls_of(name)? } else { [name.to_owned()].into() };
            match removes {
                true => allowed.retain(|call| !calls.contains(call)),
                false => allowed.extend(calls),
            }
        }
    }
    Some(allowed)
}

/// A filter that allows these system calls, and ends the process at any other. Names that this
/// processor does not have are ignored.
fn filter(calls: &BTreeSet<String>) -> BpfProgram {
    let compiled = |calls: &[&String]| {
        let rules: Vec<_> = calls.iter().map(|call| json!({"syscall": call})).collect();
        let filter =
            json!({"mismatch_action": "kill_process", "match_action": "allow", "filter": rules});
        let filters = json!({"unit": filter}).to_string();
        compile_from_json(filters.as_bytes(), std::env::consts::ARCH.try_into().unwrap())
    };
    let known: Vec<&String> = calls.iter().filter(|call| compiled(&[*call]).is_ok()).collect();
    compiled(&known).unwrap().remove("unit").unwrap()
}

/// Starts a command with a filter. A thread passes its filter on to the processes that it starts.
fn spawn_filtered(mut command: Command, filter: BpfProgram) -> Process {
    let spawned = std::thread::spawn(move || {
        apply_filter(&filter).unwrap();
        Process::spawn(&mut command)
    });
    spawned.join().unwrap()
}

#[test]
fn the_server_only_needs_the_system_calls_of_its_unit() {
    let mut allowed = allowed_calls().expect("systemd-analyze lists the calls of each group");
    // If it runs as root, unlike the service, SQLite changes the owner of its files to that of the
    // catalog.
    allowed.insert("fchown".to_owned());
    let data = tempfile::tempdir().unwrap();
    let process = spawn_filtered(serve(&data), filter(&allowed));
    let mut server = Server::started(process, data);
    for batch in 0..3 {
        let line = |n: u32| {
            json!({"message": format!("order {n}"), "service": "shop",
            "request_id": n, "batch": batch})
        };
        server.send_lines(&(0..100).map(line).collect::<Vec<_>>());
        server.flush();
    }
    server.post("/api/v1/admin/flush?merge=true", "application/json", "").expect(200);
    assert_eq!(server.search("order").len(), 300);
    let sql =
        json!({"query": "SELECT count(*) FROM logs a JOIN logs b USING (service)"}).to_string();
    let answer = server.post("/api/v1/sql", "application/json", sql);
    assert_eq!(answer.status, 200, "{}", answer.text());
    assert!(!server.process().has_ended(), "{}", server.process().stderr());
    assert_eq!(server.stop(), Some(0));

    // Checks that the filter works: without this call, the program must fail.
    allowed.remove("setpriority");
    let data = tempfile::tempdir().unwrap();
    let mut forbidden = spawn_filtered(serve(&data), filter(&allowed));
    assert_eq!(forbidden.wait(), None, "the kernel ends it");
}

#[test]
fn systemd_is_notified_when_the_server_is_ready_and_when_it_stops() {
    assert!(unit().lines().any(|line| line == "Type=notify"));
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let report = || {
        let mut bytes = [0; 100];
        let length = socket.recv(&mut bytes).unwrap();
        String::from_utf8(bytes[..length].to_vec()).unwrap()
    };
    let data = tempfile::tempdir().unwrap();
    let process = Process::spawn(serve(&data).env("NOTIFY_SOCKET", &path));
    assert_eq!(report(), "READY=1\n");
    let mut server = Server::started(process, data);
    server.send_lines(&[json!({"message": "accepted"})]);
    assert_eq!(server.stop(), Some(0));
    assert_eq!(report(), "STOPPING=1\n");
}

/// With `confirm_conf`, jemalloc prints each option that it sets (jemalloc(3), `opt.confirm_conf`).
#[test]
fn the_allocator_has_the_options_of_a_server_and_then_those_of_the_operator() {
    let data = tempfile::tempdir().unwrap();
    let mut command = serve(&data);
    command.env("MALLOC_CONF", "confirm_conf:true,dirty_decay_ms:7");
    let mut server = Server::started(Process::spawn(&mut command), data);
    let stderr = server.process().stderr();
    let decays = stderr.lines().filter_map(|line| line.split_once("value: dirty_decay_ms:"));
    // The first is from before the restart.
    assert_eq!(Vec::from_iter(decays.map(|(_, value)| value)), ["7", "1000", "7"], "{stderr}");
    assert!(!stderr.contains("Invalid conf"), "{stderr}");
    assert_eq!(server.stop(), Some(0));
}
