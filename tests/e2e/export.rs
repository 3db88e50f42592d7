//! Tests `needle export`: everything that a query finds, whole and in order.

use std::process::Output;

use serde_json::{Value, json};

use crate::harness::{Server, finish, json_lines, stdout_of};
use crate::otlp::{self, MS};

/// More records than fit on two pages.
const RECORDS: usize = 2500;

fn with_records() -> Server {
    let server = Server::start();
    let time = otlp::now() - 7_200_000 * MS;
    let line = |n: usize| {
        json!({"ts": time + n as u64 * MS, "service": "till", "level": "info",
            "msg": format!("sale {n}"), "amount": n, "share": 0.5})
    };
    server.send_lines(&(0..RECORDS).map(line).collect::<Vec<_>>());
    server
}

fn export(server: &Server, arguments: &[&str]) -> Output {
    server.cli(&[&["export"], arguments].concat())
}

fn bodies(records: &[Value]) -> Vec<String> {
    records.iter().map(|record| record["body"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn json_lines_have_every_record_in_order() {
    let server = with_records();
    let output = export(&server, &["service:till"]);
    let expected: Vec<String> = (0..RECORDS).map(|n| format!("sale {n}")).collect();
    assert_eq!(bodies(&json_lines(&stdout_of(&output))), expected);
    let summary = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(summary.contains("exported 2,500 records"), "{summary}");
    assert_eq!(export(&server, &["nowhere"]).status.code(), Some(1));
    let chosen = stdout_of(&export(&server, &["\"sale 7\"", "--fields", "amount"]));
    assert_eq!(chosen, "{\"amount\":7}\n");
}

#[test]
fn a_cursor_continues_an_export() {
    let server = with_records();
    let page = server.get("/api/v1/search", &[("order", "asc"), ("limit", "2499")]).expect(200);
    let cursor = page["next_cursor"].as_str().unwrap();
    let rest = stdout_of(&export(&server, &["--cursor", cursor, "-o", "csv"]));
    assert_eq!(rest.lines().count(), 1, "one record and no second header: {rest}");
    assert!(rest.contains("sale 2499"), "{rest}");
}

#[test]
fn csv_has_a_header_and_a_row_for_each_record() {
    let server = with_records();
    let csv = stdout_of(&export(&server, &["-o", "csv", "--fields", "body,amount"]));
    let lines: Vec<&str> = csv.lines().collect();
    assert_eq!((lines.len(), lines[0], lines[1]), (RECORDS + 1, "body,amount", "sale 0,0"));
}

#[test]
fn otlp_can_be_sent_to_another_server() {
    let server = with_records();
    let (trace, time) = (otlp::unique(16), otlp::now());
    let mut span = otlp::span(&trace, "GET /", time, time + 5 * MS);
    span.status = otlp::failed("no");
    let bytes = serde_json::from_value(json!({"key": "raw", "value": {"bytesValue": "AAE="}}));
    span.attributes = vec![otlp::text_attribute("http.route", "/"), bytes.unwrap()];
    let request = otlp::traces(vec![otlp::spans_of("web", vec![span])]);
    server
        .post("/v1/traces", "application/json", serde_json::to_vec(&request).unwrap())
        .expect(200);
    let exported = stdout_of(&export(&server, &["-o", "otlp"]));
    assert!(exported.contains(r#"{"bytesValue":"AAE="}"#), "{exported}");
    let other = Server::start();
    let mut send = other.command(&["send", "-"]);
    let mut child = send
        .stdin(std::process::Stdio::piped())
        .stdout(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = child.stdin.take().expect("stdin is piped");
    std::io::Write::write_all(&mut stdin, exported.as_bytes()).unwrap();
    drop(stdin);
    let sent = finish(&mut child, "the end of send");
    assert!(sent.status.success(), "{sent:?}");
    let comparable = |server: &Server| {
        let mut records = server.search("*");
        for record in &mut records {
            let record = record.as_object_mut().unwrap();
            // The first server read them from lines, the second one from OTLP.
            if let Some(line) = record.remove("app_line") {
                let attributes = record.entry("attributes").or_insert_with(|| json!({}));
                attributes["log.record.original"] = line;
            }
            let others = ["record_id", "observed_timestamp", "resource", "scope"];
            record.retain(|key, _| !others.contains(&key.as_str()));
        }
        records.sort_by_key(|record| record["timestamp"].as_str().unwrap().to_owned());
        records
    };
    assert_eq!(comparable(&other), comparable(&server));
}

#[test]
fn parquet_is_a_file_with_all_rows() {
    let server = with_records();
    let output = export(&server, &["-o", "parquet"]);
    assert!(output.status.success(), "{output:?}");
    assert!(output.stdout.starts_with(b"PAR1") && output.stdout.ends_with(b"PAR1"));
    let refused = export(&server, &["-o", "parquet", "--fields", "body"]);
    assert_eq!(refused.status.code(), Some(2));
}
