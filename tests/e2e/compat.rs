//! Checks that data folders of earlier versions can be read. Each folder was written by the program
//! of its time. `search.json` contains the response of that program to a search for all records.

use needle_test_support::compat::{Recording, copy, replay, run_script};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::guard::{as_caller, token};
use crate::harness::{Server, needle, program, repository, run, stdout_of};
use crate::otlp::{self, MS};

#[test]
fn the_folder_of_each_release_gives_the_recorded_answers() {
    replay("folder");
}

#[test]
fn the_restored_backup_of_each_release_gives_the_recorded_answers() {
    replay("backup");
}

#[test]
fn a_fresh_folder_with_the_inputs_of_the_last_release_gives_the_recorded_answers() {
    replay("fresh");
}

#[test]
fn every_route_command_output_format_step_and_function_has_a_case() {
    run_script("gaps.py", &[program()]);
}

#[test]
fn the_comparison_of_answers_finds_planted_changes() {
    run_script("selftest.py", &[]);
}

/// Shards that store ids as terms of tantivy.
#[test]
fn the_first_version_can_be_read_and_merged() {
    is_read_merged_and_read_again("v1");
}

/// Shards with longer fingerprints, and an id index with longer keys.
#[test]
fn the_second_version_can_be_read_and_merged() {
    is_read_merged_and_read_again("v2");
}

/// `v3` was written by commit bb51278.
#[test]
fn the_third_to_seventh_version_can_be_read_and_merged() {
    is_read_merged_and_read_again("v3");
    is_read_merged_and_read_again("v4");
    is_read_merged_and_read_again("v5");
    is_read_merged_and_read_again("v6");
    is_read_merged_and_read_again("v7");
}

/// The check computes the rollups again, so it fails if a file changes its content but not its
/// name.
#[test]
fn compound_shards_of_the_fifth_version_and_their_rollups_can_be_read() {
    let (folder, expected) = copy_of("v5-compound");
    stdout_of(&run(needle(&["check", "--data"]).arg(folder.path())));
    let server = Server::start_on(folder);
    assert_answers(&server, &expected, "as it was");
    let services = server.get("/api/v1/services", &[("approximate", "true")]).expect(200);
    let counts = services["services"].as_array().unwrap().iter();
    let counts = counts.map(|it| it["logs"].as_u64().unwrap() + it["spans"].as_u64().unwrap());
    assert_eq!(counts.sum::<u64>(), expected.len() as u64);
}

/// With redaction the write-ahead log holds columns, so a change of their schema needs a reader for
/// these.
#[test]
fn redacted_records_in_the_write_ahead_log_are_replayed() {
    let (folder, expected) = copy_of("log3-redacted");
    let server = Server::start_on(folder);
    server.flush();
    assert_answers(&server, &expected, "after a flush");
}

#[test]
fn a_folder_of_2e06faa_gives_the_answers_of_its_program() {
    let folder = tempfile::tempdir().unwrap();
    copy("2e06faa/folder", folder.path());
    gives_the_recorded_answers(folder);
}

#[test]
fn a_backup_of_2e06faa_can_be_restored() {
    let [backup, folder] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    copy("2e06faa/backup", backup.path());
    stdout_of(&run(needle(&["restore", "--data"]).args([folder.path(), backup.path()])));
    gives_the_recorded_answers(folder);
}

fn gives_the_recorded_answers(folder: TempDir) {
    let recording = Recording::read("2e06faa/folder.jsonl");
    stdout_of(&run(needle(&["check", "--data"]).arg(folder.path())));
    let mut server = Server::start_on(folder);
    recording.assert_same_at(&server.url(), "as it was");
    stdout_of(&server.cli(&["flush", "--merge", "--token", recording.admin_token()]));
    assert_eq!(server.stop(), Some(0));
    stdout_of(&run(needle(&["check", "--data"]).arg(server.data())));
    server.start_again();
    recording.assert_same_at(&server.url(), "after a merge and a restart");
}

#[test]
fn shards_of_older_formats_are_rewritten_in_the_background() {
    let (folder, expected) = copy_of("v3");
    let server = Server::start_on(folder);
    let rewritten = || crate::harness::metric(&server, "needle_storage_merged_records_total");
    crate::harness::poll("the rewrite", || (rewritten() == expected.len() as u64).then_some(()));
    assert_answers(&server, &expected, "after the rewrite");
}

fn is_read_merged_and_read_again(version: &str) {
    let (folder, expected) = copy_of(version);
    // The server begins to rewrite older shards at once, so this is what surely reads them.
    let mut check = needle(&["check", "--data"]);
    stdout_of(&run(check.arg(folder.path())));
    let mut server = Server::start_on(folder);
    assert_answers(&server, &expected, "as it was");
    // New records that are later than all others, so that there are adjacent shards to merge.
    let time = otlp::now();
    server.send_lines(&[json!({"time": time / MS, "service": "later", "msg": "new"})]);
    let span = otlp::span(&otlp::unique(16), "new", time, time + MS);
    let request =
        prost::Message::encode_to_vec(&otlp::traces(vec![otlp::spans_of("later", vec![span])]));
    assert_eq!(server.post("/v1/traces", "application/x-protobuf", request).status, 200);
    server.post("/api/v1/admin/flush?merge=true", "application/json", "").expect(200);
    assert_answers(&server, &expected, "after a merge");
    assert_eq!(server.stop(), Some(0));
    let report = server.cli(&["check", "--json", "--data", server.data().to_str().unwrap()]);
    let report: Value = serde_json::from_slice(&report.stdout).unwrap();
    assert_eq!((&report["findings"], &report["shards"]), (&json!([]), &json!(2)), "{report}");
    server.start_again();
    assert_answers(&server, &expected, "after a restart");
}

/// The log holds bodies as they came. Where a later reader finds other records in them, nothing is
/// lost and no number is given twice. (`log2` is what bb51278 left when it was killed after seven
/// requests of text.)
#[test]
fn bodies_that_an_earlier_reader_accepted_are_read_again_under_their_numbers() {
    let folder = tempfile::tempdir().unwrap();
    copy("log2", folder.path());
    let mut server = Server::start_on(folder);
    server.send_lines(&[json!({"service": "later", "msg": "new"})]);
    server.flush();
    let records = server.search("*");
    let numbers: std::collections::BTreeSet<&str> =
        records.iter().map(|record| record["record_id"].as_str().unwrap()).collect();
    assert_eq!(numbers.len(), records.len(), "{records:#?}");
    let all = Value::from(records).to_string();
    for sent in [
        "reserve stock failed",
        "502 from orders",
        "listening on :8080",
        "Ready to accept connections",
        "between",
        "banner",
        "json behind a banner",
        "before a trace",
        "ValueError: no",
        "PutObject",
        "GetObject",
        "two",
        "last",
        "new",
    ] {
        assert!(all.contains(sent), "{sent} is missing in {all}");
    }
    assert_eq!(server.stop(), Some(0));
    let report = server.cli(&["check", "--json", "--data", server.data().to_str().unwrap()]);
    let report: Value = serde_json::from_slice(&report.stdout).unwrap();
    assert_eq!(report["findings"], json!([]), "{report}");
}

/// `log2-merged` has three requests of 300 lines each, of which the reader of 2e06faa made 3, 1 and
/// 300 records. `log3` has the same requests with options, in frames of version 3.
#[test]
fn lines_that_an_earlier_reader_merged_are_replayed_whole_and_once() {
    for (name, count) in [("log2-merged", 304), ("log3", 901)] {
        let folder = tempfile::tempdir().unwrap();
        copy(name, folder.path());
        let mut server = Server::start_on(folder);
        server.send_lines(&[json!({"service": "later", "msg": "new"})]);
        server.kill();
        server.start_again();
        let records = server.search("*");
        let numbers: std::collections::BTreeSet<&str> =
            records.iter().map(|record| record["record_id"].as_str().unwrap()).collect();
        assert_eq!((numbers.len(), records.len()), (count + 1, count + 1), "{name}");
        let bodies: String = records.iter().map(|record| record["body"].to_string()).collect();
        for (kind, number) in ["padded", "pairs", "json"]
            .into_iter()
            .flat_map(|kind| (0..300).map(move |n| (kind, n)))
        {
            assert_eq!(
                bodies.matches(&format!("{kind}{number}z")).count(),
                1,
                "{name}: {kind} {number}"
            );
        }
        assert_eq!(server.search("pairs299z").len(), 1, "{name}");
    }
}

/// `catalog6` has a deletion by a condition that is not purged, and a token and a board of a role.
#[test]
fn a_pending_deletion_by_a_condition_and_roles_can_be_read() {
    let folder = tempfile::tempdir().unwrap();
    copy("catalog6", folder.path());
    let settings = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&settings, r#"access.roles = [{ name = "shop", scopes = ["read"] }]"#).unwrap();
    let server = Server::start_on_with(folder, &["--config", settings.path().to_str().unwrap()]);
    let tokens = run(needle(&["token", "list", "--data"]).arg(server.data()));
    assert!(stdout_of(&tokens).contains("(role: shop)"));
    let admin = token(&server, "admin", "default");
    let get = |path| as_caller(&server, "GET", path, &admin).expect(200);
    assert_eq!(get("/api/v1/boards")["boards"][0]["role"], "shop");
    for _ in ["pending", "purged"] {
        assert_eq!(get("/api/v1/count")["count"], 4);
        assert_eq!(get("/api/v1/count?q=user:u-1")["count"], 0);
        as_caller(&server, "POST", "/api/v1/admin/flush?merge=true", &admin).expect(200);
    }
}

/// A copy of the folder of a version, and its records, oldest first.
fn copy_of(version: &str) -> (TempDir, Vec<Value>) {
    let source = repository().join("tests/compat").join(version);
    let folder = tempfile::tempdir().unwrap();
    copy(version, folder.path());
    let answer: Value =
        serde_json::from_slice(&std::fs::read(source.join("search.json")).unwrap()).unwrap();
    (folder, answer["records"].as_array().unwrap().clone())
}

/// Checks a search for all records, and one for each id in them.
fn assert_answers(server: &Server, expected: &[Value], when: &str) {
    let search = |query: &str| {
        let mut found = server.search_with(&[("q", query), ("order", "asc"), ("limit", "1000")]);
        // The server derives this field from the attributes, and these versions lacked it.
        for record in &mut found {
            record.as_object_mut().unwrap().remove("failed_response");
        }
        found
    };
    assert_eq!(search("-service:later"), expected, "{when}");
    let ids = |record: &Value| -> Vec<String> {
        let requests = record["request_ids"].as_array().unwrap().iter();
        requests
            .chain([&record["trace_id"], &record["span_id"]])
            .filter_map(Value::as_str)
            .map(str::to_owned)
            .collect()
    };
    let all: std::collections::BTreeSet<String> = expected.iter().flat_map(ids).collect();
    assert!(all.len() > 10);
    for id in all {
        let carrying: Vec<&Value> =
            expected.iter().filter(|record| ids(record).contains(&id)).collect();
        let found = search(&format!("id:{id}"));
        assert_eq!(found.iter().collect::<Vec<_>>(), carrying, "{when}: {id}");
    }
}
