//! Tests what clients get when a query times out. No test depends on the moment of the timeout.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;

use serde_json::{Value, json};

use crate::harness::{Server, json_lines, needle, poll, run, stdout_of};
use crate::search::START;

const SHARDS: u64 = 40;
const SHARD_RECORDS: u64 = 50;
/// Every tenth record matches.
const MATCHES: u64 = SHARDS * SHARD_RECORDS / 10;
/// A query that is cheap to plan, and slow in each shard. The fast engine of the crate `regex`
/// gives up on `\b` in text that is not ASCII (its documentation, "Unicode can impact memory usage
/// and search speed").
const SLOW_QUERY: &str = r"-/\b[é ]+\b[a-z]/ (rest:0 OR /\b[é ]+\b[a-z]/)";

fn server_with_shards() -> Server {
    let server = Server::start();
    for shard in 0..SHARDS {
        // Shards of different days are not merged.
        let day = START + shard * 86_400_000_000_000;
        let text = "é ".repeat(300);
        let line = |n: u64| json!({"ts": day + n, "msg": format!("{text}{n}"), "rest": n % 10});
        server.send_lines(&Vec::from_iter((0..SHARD_RECORDS).map(line)));
        server.flush();
    }
    server
}

/// Timeouts from one that nothing can meet to one that everything can.
fn growing_timeouts() -> impl Iterator<Item = String> {
    (0..40).map(|step| format!("{}ms", 1.4_f64.powi(step).ceil().min(300_000.0)))
}

fn has_timed_out(answer: &Value) -> bool {
    answer["completeness"].get("covered").is_some()
}

#[test]
fn a_count_or_a_table_has_a_part_only_if_the_client_allows_it() {
    let server = server_with_shards();
    let table = format!("{SLOW_QUERY} | count()");
    for (path, query, pointer) in [
        ("/api/v1/count", SLOW_QUERY, "/count"),
        ("/api/v1/aggregate", table.as_str(), "/rows/0/0"),
    ] {
        // Returns whether one of the timeouts has given a part.
        let gives_part = |more: &[(&str, &str)]| {
            for timeout in growing_timeouts() {
                // The server would answer a repeated query from the results that it keeps.
                let new_query = format!("-rest:{} {query}", uuid::Uuid::new_v4().simple());
                let asked = [("q", new_query.as_str()), ("timeout", &timeout)];
                let answer = server.get(path, &[&asked, more].concat());
                if answer.status != 200 {
                    assert_eq!(answer.expect(504)["error"]["code"], "timeout");
                    continue;
                }
                let answer = answer.json();
                let count = answer.pointer(pointer).and_then(Value::as_u64).unwrap();
                assert!(count == MATCHES || has_timed_out(&answer) && count < MATCHES, "{answer}");
                return has_timed_out(&answer);
            }
            panic!("{path} never answers");
        };
        assert!(!gives_part(&[]), "{path}");
        poll("a partial answer", || gives_part(&[("allow_partial", "true")]).then_some(()));
    }
}

#[test]
fn the_pages_of_a_search_that_times_out_have_every_match_once() {
    let server = server_with_shards();
    let whole = server.search_with(&[("q", SLOW_QUERY), ("timeout", "5m")]);
    assert_eq!(whole.len() as u64, MATCHES);
    poll("a page that times out", || {
        let mut timeouts = growing_timeouts().peekable();
        let mut records = Vec::new();
        let mut cursor = None::<String>;
        let mut any_timed_out = false;
        loop {
            let timeout = timeouts.peek().unwrap();
            let mut parameters = vec![("q", SLOW_QUERY), ("limit", "1000"), ("timeout", timeout)];
            parameters.extend(cursor.as_deref().map(|cursor| ("cursor", cursor)));
            let answer = server.get("/api/v1/search", &parameters);
            if answer.status == 504 {
                timeouts.next();
                continue;
            }
            let page = answer.expect(200);
            records.extend(page["records"].as_array().unwrap().iter().cloned());
            any_timed_out |= has_timed_out(&page);
            cursor = page["next_cursor"].as_str().map(str::to_owned);
            if cursor.is_none() {
                assert_eq!(records, whole);
                return any_timed_out.then_some(());
            }
        }
    });
}

/// Starts a server that answers each request by its first line, and returns its address.
fn scripted_server(answer: fn(&str) -> (u16, Value)) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map(Result::unwrap) {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
            let (status, body) = answer(&head[0]);
            let body = body.to_string();
            let headers = format!("content-length: {}\r\nconnection: close", body.len());
            write!(stream, "HTTP/1.1 {status} X\r\n{headers}\r\n\r\n{body}").unwrap();
        }
    });
    url
}

fn completeness(has_timed_out: bool) -> Value {
    let mut completeness =
        json!({"state": "complete", "reasons": [], "shards_searched": 1, "shards_failed": 0});
    if has_timed_out {
        completeness["state"] = json!("partial");
        completeness["reasons"] = json!(["timed out"]);
        completeness["covered"] = json!({"end": "2026-03-01T00:00:00Z"});
    }
    completeness
}

/// Three pages. The first two time out, and the second has no record.
fn pages_with_timeouts(request: &str) -> (u16, Value) {
    let (records, next_cursor) = match request {
        _ if request.contains("cursor=third") => (json!([{"body": "two"}]), None),
        _ if request.contains("cursor=second") => (json!([]), Some("third")),
        _ => (json!([{"body": "one"}]), Some("second")),
    };
    let completeness = completeness(next_cursor.is_some());
    (200, json!({"records": records, "next_cursor": next_cursor, "completeness": completeness}))
}

#[test]
fn an_export_resumes_after_the_timeout_of_a_page_and_prints_a_cursor_at_its_own() {
    let url = scripted_server(pages_with_timeouts);
    let export = |more: &[&str]| run(needle(&["export", "--url", &url]).args(more));
    let whole = export(&[]);
    assert_eq!(json_lines(&stdout_of(&whole)), [json!({"body": "one"}), json!({"body": "two"})]);

    let stopped = export(&["--timeout", "5m"]);
    assert_eq!(stopped.status.code(), Some(3), "{stopped:?}");
    assert_eq!(json_lines(&String::from_utf8_lossy(&stopped.stdout)), [json!({"body": "one"})]);
    assert!(String::from_utf8_lossy(&stopped.stderr).contains("--cursor second"), "{stopped:?}");
    assert_eq!(json_lines(&stdout_of(&export(&["--cursor", "second"]))), [json!({"body": "two"})]);
}

#[test]
fn a_parquet_export_that_stops_has_its_footer_and_prints_a_cursor() {
    let url = scripted_server(|request| {
        if request.contains("cursor=") {
            return (504, json!({"error": {"code": "timeout", "message": "timed out"}}));
        }
        let record = json!({"kind": "log", "timestamp": "2026-03-01T00:00:00Z", "body": "one"});
        let whole = completeness(false);
        (200, json!({"records": [record], "next_cursor": "second", "completeness": whole}))
    });
    let stopped = run(&mut needle(&["export", "--url", &url, "-o", "parquet", "--timeout", "5m"]));
    assert_eq!(stopped.status.code(), Some(3), "{stopped:?}");
    assert!(stopped.stdout.len() > 8 && stopped.stdout.ends_with(b"PAR1"), "{stopped:?}");
    assert!(String::from_utf8_lossy(&stopped.stderr).contains("--cursor second"), "{stopped:?}");
}

#[test]
fn the_command_line_allows_a_part() {
    let count = |url: &str| run(&mut needle(&["grep", "--url", url, "--count", "paid"]));
    let current = scripted_server(|request| match request.contains("allow_partial=true") {
        true => (200, json!({"count": 44, "completeness": completeness(true)})),
        false => (504, json!({"error": {"code": "timeout", "message": "timed out"}})),
    });
    let part = count(&current);
    assert_eq!((part.status.code(), part.stdout.as_slice()), (Some(3), b"44\n".as_slice()));
}
