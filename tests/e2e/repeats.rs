//! Tests which equal requests are retries, and an import that is repeated after a deletion.

use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::harness::{Server, stdout_of};

const TIME: &str = "2026-12-01T10:00:00Z";

fn file_of(lines: impl IntoIterator<Item = Value>) -> NamedTempFile {
    let file = NamedTempFile::with_prefix("app").unwrap();
    let lines = lines.into_iter().map(|line| format!("{line}\n"));
    std::fs::write(&file, String::from_iter(lines)).unwrap();
    file
}

fn line(service: &str, second: u32) -> Value {
    let time = format!("2026-12-01T10:00:{second:02}Z");
    json!({"time": time, "service": service, "msg": "paid", "n": second})
}

#[track_caller]
fn delete(server: &Server, query: &str) {
    stdout_of(&server.cli(&["delete", "--query", query, "--yes"]));
}

/// Sends a file, and returns whether that failed because of a deletion.
#[track_caller]
fn is_refused(server: &Server, file: &NamedTempFile, flags: &[&str]) -> bool {
    let output = server.cli(&[&["send", "--quiet", file.path().to_str().unwrap()], flags].concat());
    let is_refused = String::from_utf8_lossy(&output.stderr).contains("--resend-deleted");
    assert_eq!(output.status.code(), Some(if is_refused { 2 } else { 0 }), "{output:?}");
    is_refused
}

#[test]
fn ids_identify_a_batch_of_different_lines_within_one_second() {
    let server = Server::start();
    let of_request = |id: &str, text: &str| json!({"time": TIME, "msg": text, "request_id": id});
    let of_trace = |id: &str| json!({"time": TIME, "msg": "a", "trace_id": id.repeat(16)});
    let without_time = |id: &str| json!({"msg": "a", "request_id": id});
    for (lines, stored) in [
        (vec![of_request("r-1", "a"), of_request("r-2", "a")], 2),
        (vec![of_request("r-3", "a"), of_request("r-3", "b")], 2),
        (vec![of_trace("ab"), of_trace("cd")], 2),
        (vec![of_request("r-4", "retrying")], 2),
        (vec![of_request("r-5", "retrying"); 2], 4),
        (vec![without_time("r-6"), without_time("r-7")], 4),
        (vec![json!({"time": TIME, "msg": "a"}), json!({"time": TIME, "msg": "b"})], 4),
    ] {
        let before = server.search("*").len();
        server.send_lines(&lines);
        server.send_lines(&lines);
        assert_eq!(server.search("*").len() - before, stored, "{lines:?}");
    }
}

#[test]
fn an_import_after_its_deletion_fails_until_it_is_resent() {
    let mut server = Server::start();
    let service = json!({"key": "service.name", "value": {"stringValue": "shop"}});
    let without_time = json!({"resourceLogs": [{"resource": {"attributes": [service]},
        "scopeLogs": [{"logRecords": [{"body": {"stringValue": "a"}}]}]}]});
    let files = [file_of((0..50).map(|second| line("shop", second))), file_of([without_time])];
    let of_shipper = [line("shop", 1), line("shop", 2)];
    server.send_lines(&of_shipper);
    assert!(files.iter().all(|file| !is_refused(&server, file, &[])));

    for restarts in [false, true] {
        delete(&server, "service:shop");
        if restarts {
            stdout_of(&server.cli(&["flush", "--merge"]));
            server.kill();
            server.start_again();
        }
        server.send_lines(&of_shipper);
        assert!(files.iter().all(|file| is_refused(&server, file, &[])));
        assert_eq!(server.search("*").len(), 0);
        for _ in 0..2 {
            assert!(files.iter().all(|file| !is_refused(&server, file, &["--resend-deleted"])));
            assert_eq!(server.search("*").len(), 51);
        }
    }
}

#[test]
fn an_unrelated_or_partial_deletion_doubles_no_import() {
    let server = Server::start();
    let file = file_of((0..50).map(|second| line("shop", second)));
    server.send_lines(&[line("shop", 7), line("shop", 55), line("cart", 8)]);
    delete(&server, "n:7");
    assert!(!is_refused(&server, &file, &[]));
    delete(&server, "service:cart OR n:55");
    assert!(!is_refused(&server, &file, &[]));
    assert!(!is_refused(&server, &file, &["--resend-deleted"]));

    delete(&server, "n:7");
    assert!(is_refused(&server, &file, &[]));
    assert_eq!(server.search("*").len(), 49);
}

#[test]
fn a_deletion_is_remembered_after_that_of_many_other_services() {
    let server = Server::start();
    let file = file_of([line("shop", 1)]);
    assert!(!is_refused(&server, &file, &[]));
    server.send_lines(&Vec::from_iter((0..300).map(|number| line(&format!("s{number}"), 2))));
    delete(&server, "n:1");
    delete(&server, "n:2");
    assert!(is_refused(&server, &file, &[]));
}
