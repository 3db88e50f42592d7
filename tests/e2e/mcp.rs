//! Tests the tools for assistants, at `/mcp` and through `needle mcp`.

use std::io::Write as _;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::harness::{
    Server, finish, json_lines, needle, post, program, repository, run, stdout_of,
};
use crate::tools;
use crate::why::incident;

const SINCE: &str = "2026-01-05T10:10:00Z";
const UNTIL: &str = "2026-01-05T10:20:00Z";

/// The text of the answer of a tool, and whether it is an error.
pub(crate) fn call(server: &Server, token: &str, tool: &str, arguments: Value) -> (String, bool) {
    let bearer = format!("Bearer {token}");
    let headers = [
        ("content-type", "application/json"),
        ("accept", "application/json, text/event-stream"),
        ("authorization", &bearer),
    ];
    let request = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call",
        "params": {"name": tool, "arguments": arguments}});
    let headers = &headers[..if token.is_empty() { 2 } else { 3 }];
    let answer = post(&format!("{}/mcp", server.url()), headers, request.to_string().as_bytes());
    let result = &answer.expect(200)["result"];
    (result["content"][0]["text"].as_str().unwrap().to_owned(), result["isError"] == true)
}

#[test]
fn each_tool_answers_with_text_and_a_link() {
    let server = incident();
    for (tool, query, expected) in [
        ("why", "", "goes with: pod=b"),
        ("search", "level:error", r"id=request-000598 ERROR no \u{1b}[2Jspace left"),
        ("aggregate", "level:error | count() by pod", "b | 50"),
        ("fields", "", "pod | 900"),
        ("services", "", "2 services"),
        ("patterns", "", "order received"),
        ("compare", "level:error", "pod | b | 100.0 % (50)"),
    ] {
        let arguments = json!({"query": query, "since": SINCE, "until": UNTIL});
        let (text, is_error) = call(&server, "", tool, arguments);
        assert!(!is_error && text.contains(expected) && text.contains(&server.url()), "{text}");
    }
    let (journey, _) = call(&server, "", "journey", json!({"id": "request-000451"}));
    assert!(
        journey.contains("space left") && journey.contains("/journey/request-000451"),
        "{journey}"
    );
}

#[test]
fn a_long_answer_says_that_it_is_truncated_and_a_bad_query_is_an_error() {
    let server = incident();
    let arguments = json!({"since": SINCE, "until": UNTIL, "limit": 1000});
    let (text, _) = call(&server, "", "search", arguments);
    assert!((20_000..=32 << 10).contains(&text.len()) && text.contains("truncated"), "{text}");
    let (text, is_error) = call(&server, "", "search", json!({"query": "a AND ("}));
    assert!(is_error && text.contains('^'), "{text}");
}

#[test]
fn the_command_answers_each_request_also_without_a_server() {
    let server = incident();
    let answers = |url: &str| {
        let mut command = needle(&["mcp", "--url", url]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let client = json!({"protocolVersion": "2025-06-18", "capabilities": {},
            "clientInfo": {"name": "test", "version": "1"}});
        let messages = [
            json!({"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": client}),
            json!({"jsonrpc": "2.0", "method": "notifications/initialized"}),
            json!({"jsonrpc": "2.0", "id": "b", "method": "tools/list"}),
        ];
        let lines = messages.map(|message| format!("{message}\r\n")).concat();
        child.stdin.take().unwrap().write_all(lines.as_bytes()).unwrap();
        json_lines(&stdout_of(&finish(&mut child, "needle mcp")))
    };
    let [greeting, list] = &answers(&server.url())[..] else { panic!("not two answers") };
    assert_eq!(greeting["result"]["protocolVersion"], "2025-06-18");
    let tools = list["result"]["tools"].as_array().unwrap();
    assert!(tools.len() == 9 && tools.iter().all(|it| it["annotations"]["readOnlyHint"] == true));
    let (url, mut server) = (server.url(), server);
    server.kill();
    let failed = answers(&url).remove(1);
    assert!(failed["id"] == "b" && failed["error"].to_string().contains("refuses"), "{failed}");
}

#[test]
#[ignore = "needs outside clients"]
fn the_official_sdk_calls_the_tools_in_both_revisions_and_transports() {
    let (server, script) = (incident(), repository().join("tests/sdk/python/assistant.py"));
    let mut command = Command::new(tools::python());
    let output = run(command.arg(script).args([program(), &server.url(), SINCE, UNTIL]));
    let reports = json_lines(&stdout_of(&output));
    assert_eq!(reports.len(), 4);
    for report in &reports {
        assert_eq!((&report["tools"], &report["refuses"]), (&json!(9), &json!(true)), "{report}");
        assert!(report["why"].as_str().unwrap().contains("cause: stock"), "{report}");
        assert_eq!(report["version"] == "2026-07-28", report["mode"] == "auto", "{report}");
    }
}
