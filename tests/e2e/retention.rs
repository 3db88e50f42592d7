//! Checks that deleted and expired records are not found: in memory, in shards, after merges, after
//! a restart and after a crash.

use serde_json::{Value, json};

use crate::harness::{Server, metric, poll, program, request, request_with, run, stdout_of};
use crate::otlp::{self, MS};

const DAY_MS: u64 = 86_400_000;

fn line(time: u64, service: &str, id: &str, text: &str) -> Value {
    json!({"time": time, "service": service, "request_id": id, "msg": text})
}

fn bodies(server: &Server, query: &str) -> Vec<String> {
    let mut bodies: Vec<String> = server
        .search(query)
        .iter()
        .map(|record| record["body"].as_str().or(record["name"].as_str()).unwrap().to_owned())
        .collect();
    bodies.sort();
    bodies
}

/// The size of all shards in bytes.
fn shard_bytes(server: &Server) -> u64 {
    fn below(folder: &std::path::Path) -> u64 {
        let Ok(entries) = std::fs::read_dir(folder) else { return 0 };
        entries
            .map(Result::unwrap)
            .map(|entry| {
                if entry.path().is_dir() {
                    below(&entry.path())
                } else {
                    entry.metadata().unwrap().len()
                }
            })
            .sum()
    }
    below(&server.data().join("default"))
}

fn delete(server: &Server, id: &str) -> Value {
    request("DELETE", &format!("{}/api/v1/records?id={id}", server.url())).expect(200)
}

/// Records with three ids, the first half of them flushed. One id is also in a span.
fn with_orders(server: &Server) -> [String; 3] {
    let ids = [(); 3].map(|()| otlp::unique_uuid());
    let time = otlp::now() - 60_000 * MS;
    for part in ["first", "second"] {
        let lines: Vec<Value> = ids
            .iter()
            .zip(["a", "b", "c"])
            .map(|(id, name)| line(time, "till", id, &format!("{name} {part}")))
            .collect();
        server.send_lines(&lines);
        if part == "first" {
            server.flush();
        }
    }
    ids
}

#[test]
fn no_query_finds_the_records_of_a_deleted_id() {
    let mut server = Server::start();
    let [a, _, c] = with_orders(&server);
    let answer = delete(&server, &a.to_uppercase().replace('-', ""));
    assert_eq!(
        (answer["deleted"].as_u64(), answer["completeness"]["state"].as_str()),
        (Some(2), Some("complete")),
        "{answer}"
    );
    let check = |server: &Server, when: &str| {
        assert_eq!(bodies(server, "*"), ["b first", "b second", "c first", "c second"], "{when}");
        assert_eq!(bodies(server, &format!("id:{a}")), Vec::<String>::new(), "{when}");
        assert_eq!(server.get("/api/v1/count", &[("q", "*")]).expect(200)["count"], 4, "{when}");
        assert_eq!(server.get(&format!("/api/v1/journey/{a}"), &[]).status, 404, "{when}");
        let services = server.get("/api/v1/services", &[]).expect(200);
        assert_eq!(services["services"][0]["logs"], 4, "{when}: {services}");
        assert!(
            !stdout_of(&server.cli(&["grep", "till OR first OR second", "--json"])).contains(&a),
            "{when}"
        );
    };
    check(&server, "at once");
    server.kill();
    server.start_again();
    check(&server, "after a crash");
    server.flush();
    check(&server, "flushed");
    server.post("/api/v1/admin/flush?merge=true", "application/json", "").expect(200);
    check(&server, "merged");
    assert_eq!(server.stop(), Some(0));
    server.start_again();
    check(&server, "after a restart");
    assert_eq!(delete(&server, &a)["deleted"], 0, "it is gone");

    server.send_lines(&[line(otlp::now(), "till", &a, "a came later")]);
    assert_eq!(
        bodies(&server, &format!("id:{a}")),
        ["a came later"],
        "a later record is a new one"
    );
    delete(&server, &c);
    assert_eq!(bodies(&server, "*"), ["a came later", "b first", "b second"]);
}

#[test]
fn the_files_no_longer_contain_deleted_records() {
    let mut server = Server::start();
    let [a, b, c] = with_orders(&server);
    server.post("/api/v1/admin/flush?merge=true", "application/json", "").expect(200);
    let before = shard_bytes(&server);
    for id in [&a, &b, &c] {
        assert_eq!(delete(&server, id)["deleted"], 2);
    }
    server.post("/api/v1/admin/flush?merge=true", "application/json", "").expect(200);
    assert!(before > 0);
    assert_eq!(shard_bytes(&server), 0, "an empty shard has no file");
    // A server without the list of deletions reads everything in the files.
    assert_eq!(server.stop(), Some(0));
    server.start_again();
    assert_eq!(bodies(&server, "*"), Vec::<String>::new());
}

#[test]
fn the_command_asks_for_confirmation_and_reports_the_result() {
    let server = Server::start();
    let [a, ..] = with_orders(&server);
    let unasked = server.cli(&["delete", &a]);
    assert_eq!(unasked.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&unasked.stderr).contains("--yes"), "{unasked:?}");
    assert_eq!(bodies(&server, &format!("id:{a}")).len(), 2);
    assert_eq!(stdout_of(&server.cli(&["delete", &a, "--yes"])), "deleted 2 records\n");
    let again = server.cli(&["delete", &a, "-y"]);
    assert_eq!(
        (again.status.code(), again.stdout.as_slice()),
        (Some(1), &b"deleted 0 records\n"[..])
    );
    let no_id = server.cli(&["delete", "-y", "null"]);
    assert_eq!(no_id.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&no_id.stderr).contains("is not an id"), "{no_id:?}");
    assert_eq!(bodies(&server, "*").len(), 4);
}

#[test]
fn other_websites_cannot_delete_and_a_missing_id_is_reported() {
    let server = Server::start();
    let [a, ..] = with_orders(&server);
    let url = format!("{}/api/v1/records", server.url());
    assert!(
        request("DELETE", &url).expect(400)["error"]["message"].as_str().unwrap().contains("id")
    );
    assert_eq!(request("DELETE", &format!("{url}?id=-")).status, 400);
    assert_eq!(request("DELETE", &format!("{url}?ids={a}")).status, 400);
    assert_eq!(
        request_with("DELETE", &format!("{url}?id={a}"), &[("sec-fetch-site", "cross-site")])
            .status,
        403
    );
    assert_eq!(bodies(&server, "*").len(), 6);
}

/// Writes a settings file next to the data folder.
fn settings_file(folder: &tempfile::TempDir, text: &str) -> String {
    let path = folder.path().join("needle.toml");
    std::fs::write(&path, text).unwrap();
    path.to_str().unwrap().to_owned()
}

#[test]
fn records_expire_by_signal_and_service() {
    let mut server = Server::start();
    let (now, id) = (otlp::now(), otlp::unique_uuid());
    let ago = |days: u64| now - days * DAY_MS * MS;
    server
        .send_lines(&[line(ago(40), "till", &id, "till 40"), line(ago(2), "till", &id, "till 2")]);
    server.flush();
    server.send_lines(&[
        line(ago(40), "audit", &id, "audit 40"),
        line(ago(400), "audit", &id, "audit 400"),
        line(ago(40), "till", &id, "till 40 too"),
    ]);
    server.flush();
    let settings = tempfile::tempdir().unwrap();
    let file = settings_file(
        &settings,
        "[retention]\nlogs = \"30d\"\n[[retention.services]]\nservice = \"audit\"\n\
         logs = \"365d\"\n[storage]\nclock_trust_ms = 0\n",
    );
    assert_eq!(server.stop(), Some(0));
    server.start_again_with(&["--config", &file]);
    // Three of five records would expire.
    poll("the message that the deletion is paused", || {
        server.process().stderr().contains("start once with --yes").then_some(())
    });
    assert_eq!(bodies(&server, "*").len(), 5);
    assert_eq!(server.stop(), Some(0));
    server.start_again_with(&["--config", &file, "--yes"]);
    let left = poll("the deletion of expired records", || {
        Some(bodies(&server, "*")).filter(|left| left.len() == 2)
    });
    assert_eq!(left, ["audit 40", "till 2"]);
    let refused = server.post(
        "/api/v1/logs",
        "application/x-ndjson",
        line(ago(40), "till", &id, "late").to_string(),
    );
    assert!(
        refused.status == 400 && refused.text().contains("past the retention"),
        "{}",
        refused.text()
    );
    server.send_lines(&[line(ago(40), "audit", &id, "late")]);
    server.kill();
    server.start_again_with(&["--config", &file]);
    assert_eq!(bodies(&server, "*"), ["audit 40", "late", "till 2"]);
}

#[test]
fn by_default_records_only_expire_after_the_clock_was_stable() {
    let mut server = Server::start();
    let id = otlp::unique_uuid();
    server.send_lines(&[line(otlp::now() - 40 * DAY_MS * MS, "till", &id, "old")]);
    assert_eq!(server.stop(), Some(0));
    server.start_again_with(&["--retention", "30d"]);
    server.post("/api/v1/admin/flush?merge=true", "application/json", "").expect(200);
    assert_eq!(bodies(&server, "*"), ["old"]);
}

#[test]
fn the_help_describes_what_is_deleted() {
    let help = |command: &str| {
        stdout_of(&run(std::process::Command::new(program()).args([command, "--help"])))
    };
    for part in
        ["span id", "same journey stay", "arrive later", "cannot be restored", "flush --merge"]
    {
        assert!(
            help("delete").split_whitespace().collect::<Vec<_>>().join(" ").contains(part),
            "{part}"
        );
    }
    let serve = help("serve").split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(serve.contains("The settings file can set it by signal, tenant and service"));
}

/// The disk space of a folder, as in `du`.
fn disk_bytes(folder: &std::path::Path) -> u64 {
    let Ok(entries) = std::fs::read_dir(folder) else { return 0 };
    let bytes = entries.filter_map(Result::ok).filter_map(|entry| {
        let metadata = entry.metadata().ok()?;
        Some(if metadata.is_dir() {
            disk_bytes(&entry.path())
        } else {
            metadata.len().next_multiple_of(4096)
        })
    });
    bytes.sum()
}

#[test]
fn a_disk_limit_deletes_the_oldest_records_while_new_ones_arrive() {
    const LIMIT_BYTES: u64 = 6_000_000;
    let settings = tempfile::tempdir().unwrap();
    let file = settings_file(
        &settings,
        "[storage]\nwal_segment_bytes = 65536\ndisk_reserve_bytes = 4096\n",
    );
    let server = Server::start_with(&["--config", &file, "--disk-limit", &LIMIT_BYTES.to_string()]);
    let (now, count) = (otlp::now(), 90_u64);
    let mut was_near = false;
    for number in 0..count {
        // The text can be compressed by half at most.
        let text: String = (0..4_000).map(|_| otlp::unique_uuid()).collect();
        let time = now - (count - number) * 1_000 * MS;
        let record =
            line(time, "till", &otlp::unique_uuid(), &format!("{number} {text}")).to_string();
        // With such a small limit, only little fits into memory, so clients wait for a flush and
        // retry.
        poll("memory for the record", || {
            let answer = server.post("/api/v1/logs", "application/x-ndjson", &record);
            assert!([200, 503].contains(&answer.status), "{}", answer.text());
            (answer.status == 200).then_some(())
        });
        let used = disk_bytes(server.data());
        assert!(used <= LIMIT_BYTES, "{used} bytes after {number}");
        // A deletion or a flush can free over a tenth of this limit, and then the gauge is 0 again.
        was_near |= metric(&server, "needle_storage_disk_limit_near") == 1;
    }
    server.flush();
    let numbers: Vec<u64> = bodies(&server, "*")
        .iter()
        .map(|body| body.split_once(' ').unwrap().0.parse().unwrap())
        .collect::<std::collections::BTreeSet<u64>>()
        .into_iter()
        .collect();
    assert!(numbers[0] > 0, "the oldest are gone");
    assert_eq!(numbers, (numbers[0]..count).collect::<Vec<_>>(), "and only they");
    assert!(server.process().stderr().contains("nearly reached disk_limit"));
    assert!(was_near, "the gauge needle_storage_disk_limit_near was never 1");
}
