//! Queries and flags as people type them out of habit: each does what was meant, or the answer says
//! in one sentence what to type.

use std::io::Write;
use std::process::{Output, Stdio};

use serde_json::{Value, json};

use crate::harness::{Server, finish, json_lines, stdout_of};
use crate::otlp::{self, MS};

const REQUEST: &str = "req-5b0d58aa-0fd6-4a52-9d20-6f7a2b1d9c22";

/// Records of the last minute, and one that is two days old.
fn server() -> Server {
    let server = Server::start();
    let now = otlp::now();
    let line = |age_ms: u64, service: &str, level: &str, text: &str| {
        json!({"ts": now - age_ms * MS, "service": service, "level": level, "msg": text,
               "request_id": REQUEST})
    };
    server.send_lines(&[
        line(172_800_000, "till", "info", "delivered yesterday"),
        line(50_000, "till", "info", "opened"),
        line(40_000, "till", "error", "drawer jammed"),
        line(30_000, "shelf", "warn", "nearly empty"),
        line(20_000, "shelf", "error", "empty"),
    ]);
    server
}

fn bodies(output: &Output) -> Vec<Value> {
    json_lines(&stdout_of(output)).into_iter().map(|record| record["body"].clone()).collect()
}

fn stderr_of(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

#[test]
fn habits_of_other_tools_find_what_was_meant() {
    let server = server();
    for (typed, found) in [
        (&["service:till and level:error"][..], &["drawer jammed"][..]),
        (&["service : till", "and", "level : error"], &["drawer jammed"]),
        (&["-service:till"], &["nearly empty", "empty"]),
        (&["level IN ('warn', 'fatal')"], &["nearly empty"]),
        (&[r#"{service="till"} |= "jammed""#], &["drawer jammed"]),
        (&[r#"{service="till"} |= "amme" |~ "\\w+ \\w+" |= """#], &["drawer jammed"]),
        (&["-jammed", "-nearly"], &["opened", "empty"]),
        (&["opened OR nearly", "service:shelf"], &["nearly empty"]),
        (&["-v", "opened", "--service", "till"], &["drawer jammed"]),
        (&["--level", "error"], &["drawer jammed", "empty"]),
        (&["--service", "shelf", "--level", "warn"], &["nearly empty", "empty"]),
        (&["--service", "till", "--last", "30m", "-n", "1"], &["drawer jammed"]),
        (&["-e", "JAMMED$", "-i"], &["drawer jammed"]),
        (&["jammed", "--since", "-1h"], &["drawer jammed"]),
    ] {
        let output = server.cli(&[&["grep", "--json"], typed].concat());
        assert_eq!(bodies(&output), found, "{typed:?}: {}", stderr_of(&output));
    }
}

#[test]
fn an_id_may_be_copied_with_its_bracket() {
    let server = server();
    let bracket = format!("[{REQUEST}");
    assert_eq!(bodies(&server.cli(&["grep", "--json", &bracket])).len(), 5, "of all times");
    assert!(stdout_of(&server.cli(&["trace", &bracket])).contains("drawer jammed"));
}

#[test]
fn every_id_is_searched_for_in_all_time() {
    let server = Server::start();
    let old = otlp::now() - 259_200_000 * MS;
    let trace = "4bf92f3577b34da6a3ce929d0e0e4736";
    let requests =
        ["01HV3K8MXW2T9Q4R6Y7Z0ABCDE", "6554734444506566495", "req-7f3a9c1e", "walnut", "a.42"];
    let lines = requests.map(|id| json!({"ts": old, "msg": "paid", "request_id": id}));
    server.send_lines(&lines);
    server.send_lines(&[json!({"ts": old, "msg": "paid", "trace_id": trace})]);
    let header = "Root=1-4bf92f35-77b34da6a3ce929d0e0e4736;Sampled=1";
    let named = [&format!("trace_id:{trace}"), "request_id:walnut", header];
    for query in requests.into_iter().chain(named) {
        assert_eq!(bodies(&server.cli(&["grep", "--json", query])), ["paid"], "{query}");
    }
    assert_eq!(server.cli(&["grep", "paid"]).status.code(), Some(1), "only the last hour");
}

#[test]
fn a_file_after_stdin_and_tls_to_a_plain_port_are_named() {
    let server = server();
    let output = server.cli(&["grep", "--stdin", "x", "Cargo.toml"]);
    assert!(stderr_of(&output).contains("write --file Cargo.toml"), "{output:?}");
    let output = server.cli(&["grep", "--url", &server.url().replace("http:", "https:")]);
    assert!(stderr_of(&output).contains("does not use TLS: write http://"), "{output:?}");
}

#[test]
fn an_empty_result_is_explained() {
    let server = server();
    for (typed, reason) in [
        (&["delivered"][..], "the newest match is from"),
        (&["my", "drawer", "jammed"], "without `my`: try `drawer jammed`"),
        (&["--service", "shlef"], "2 records match in another spelling: try `service:shelf`"),
        (&["req-5b0d58a"], "try `*req-5b0d58a*`"),
        (&["drawer", "empty"], "try `drawer | where journey(empty)`"),
        (&["jammed", "Cargo.toml"], "to read it, write --file Cargo.toml"),
    ] {
        let output = server.cli(&[&["grep"], typed].concat());
        assert_eq!(output.status.code(), Some(1), "{typed:?}");
        assert!(stderr_of(&output).contains(reason), "{typed:?}: {}", stderr_of(&output));
    }
}

#[test]
fn times_and_fields_that_mean_nothing_are_refused_or_named() {
    let server = server();
    let output = server.cli(&["grep", "jammed", "--since", "1:30h"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(stderr_of(&output).contains("can't read \"1:30h\" as a time"), "{output:?}");
    let output = server.cli(&["grep", "jammed", "--fields", "service,levl"]);
    assert_eq!(stdout_of(&output), "till  -\n");
    assert!(stderr_of(&output).contains("did you mean `level`?"), "{}", stderr_of(&output));
    let output = server.cli(&["grep", "jammed", "--fields", "timestamp", "-Z", "+05:00"]);
    assert!(stdout_of(&output).trim_end().ends_with("+05:00"), "{output:?}");
}

#[test]
fn a_pipe_that_is_not_read_is_named() {
    let server = server();
    let mut child = server
        .command(&["grep", "jammed"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = child.stdin.take().expect("stdin is piped");
    stdin.write_all(b"the drawer jammed here too\n").unwrap();
    let output = finish(&mut child, "the end of a command");
    assert!(stderr_of(&output).contains("did you mean --stdin?"), "{}", stderr_of(&output));
}

#[test]
fn tail_begins_at_a_time() {
    let server = server();
    let output = server.cli(&[
        "tail",
        "-f",
        "--since",
        "10m",
        "--level",
        "error",
        "--timeout",
        "3s",
        "--json",
    ]);
    assert_eq!(bodies(&output), ["drawer jammed", "empty"], "{}", stderr_of(&output));
}
