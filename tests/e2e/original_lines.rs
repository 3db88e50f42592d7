//! Checks that text lines come back as they were sent, although a shard stores only their fields
//! and their templates.

use needle_test_support::text_lines::Form;
use serde_json::{Value, json};

use crate::harness::{Server, json_lines, needle, run, stdout_of};

const LINES: u64 = 400;
const ORIGINAL: &str = "log.record.original";

fn sorted<'a>(lines: impl Iterator<Item = &'a Value>) -> Vec<String> {
    let mut lines: Vec<String> = lines.map(|line| line.as_str().unwrap().to_owned()).collect();
    lines.sort();
    lines
}

fn assert_lines(server: &Server, sent: &[String], when: &str) {
    let found = |query| {
        let records = server.search_with(&[("q", query), ("limit", "1000")]);
        sorted(records.iter().map(|record| &record["attributes"][ORIGINAL]))
    };
    assert_eq!(found("*"), sent, "{when}");
    for (query, part) in [("/\" 404 /", "\" 404 "), ("\"exec 7\"", "exec-7]"), ("caller", "caller")]
    {
        let expected: Vec<_> = sent.iter().filter(|line| line.contains(part)).cloned().collect();
        assert!(!expected.is_empty(), "{part}");
        assert_eq!(found(query), expected, "{query} {when}");
    }
    let statement = json!({"query": format!("SELECT attributes['{ORIGINAL}'] FROM logs")});
    let table = server.post("/api/v1/sql", "application/json", statement.to_string()).expect(200);
    assert_eq!(sorted(table["rows"].as_array().unwrap().iter().map(|row| &row[0])), sent, "{when}");
    let exported = json_lines(&stdout_of(&server.cli(&["export", "--since", "2026-01-01", "*"])));
    assert_eq!(sorted(exported.iter().map(|it| &it["attributes"][ORIGINAL])), sent, "{when}");
}

#[test]
fn every_route_returns_the_lines_byte_for_byte() {
    check_lines(Server::start());
}

#[test]
fn a_setting_also_writes_the_lines_as_a_column_and_changes_no_answer() {
    let folder = tempfile::tempdir().unwrap();
    let settings = folder.path().join("needle.toml");
    std::fs::write(&settings, "[storage]\noriginal_line_column = true\n").unwrap();
    let server = check_lines(Server::start_with(&["--config", settings.to_str().unwrap()]));
    let days = std::fs::read_dir(server.data().join("default/logs")).unwrap();
    let shards = days.flat_map(|day| std::fs::read_dir(day.unwrap().path()).unwrap());
    let shards = Vec::from_iter(shards.map(|shard| shard.unwrap().path()));
    assert!(!shards.is_empty());
    for shard in shards {
        let layout = stdout_of(&run(needle(&["shard"]).arg(shard)));
        for column in ["line_template", &format!("attributes.{ORIGINAL}")] {
            assert!(layout.contains(column), "{layout}");
        }
    }
}

/// Checks lines of every form after a flush and after a merge. Returns the stopped server.
fn check_lines(mut server: Server) -> Server {
    let mut sent = Vec::new();
    for form in Form::ALL {
        let lines: Vec<String> = (0..LINES).map(|number| form.line(1, number)).collect();
        server.post("/api/v1/logs", "text/plain", lines.join("\n")).expect(200);
        server.flush();
        sent.extend(lines);
    }
    sent.sort();
    assert_lines(&server, &sent, "after a flush");
    stdout_of(&server.cli(&["flush", "--merge"]));
    assert_lines(&server, &sent, "after a merge");
    assert_eq!(server.stop(), Some(0));
    stdout_of(&run(needle(&["check", "--data"]).arg(server.data())));
    server
}

#[test]
fn numbers_under_the_key_of_lines_do_not_keep_later_lines_from_their_templates() {
    let server = Server::start();
    let attribute = json!({"key": ORIGINAL, "value": {"intValue": "7"}});
    let record = json!({"body": {"stringValue": "a number"}, "attributes": [attribute]});
    let records = vec![record; LINES as usize];
    let logs = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": records}]}]});
    server.post("/v1/logs", "application/json", logs.to_string()).expect(200);
    server.flush();
    let lines: Vec<String> = (0..LINES).map(|number| Form::ALL[0].line(1, number)).collect();
    server.post("/api/v1/logs", "text/plain", lines.join("\n")).expect(200);
    server.flush();
    let days = std::fs::read_dir(server.data().join("default/logs")).unwrap();
    let shards = days.flat_map(|day| std::fs::read_dir(day.unwrap().path()).unwrap());
    let mut reports = shards.map(|shard| run(needle(&["shard"]).arg(shard.unwrap().path())));
    assert!(reports.any(|report| stdout_of(&report).contains("line_template")));
}
