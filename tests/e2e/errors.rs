//! Tests `needle errors`, and what a team stores and sets for its browser.

use serde_json::json;

use crate::harness::{Server, json_lines, request_with, stdout_of};

#[test]
fn errors_are_printed_in_groups() {
    let server = Server::start();
    assert_eq!(server.cli(&["errors"]).status.code(), Some(1));
    let line = |number: u32, message: &str| {
        let stack = format!("KeyError: {number}\n    at pay (/app/pay.js:{number}:1)");
        let mut line = json!({"service": "shop", "level": "error", "service.version": "2.0",
            "request_id": format!("req-{number}"), "msg": format!("{message} {number}")});
        if message == "crashed" {
            line["err"] = json!({"type": "KeyError", "stack": stack});
        }
        line
    };
    server.send_lines(&[line(1, "crashed"), line(2, "crashed"), line(3, "timed out after")]);
    let groups = json_lines(&stdout_of(&server.cli(&["errors", "--json"])));
    let seen = groups
        .iter()
        .map(|it| json!([it["count"], it["type"], it["location"], it["first_version"]]));
    assert_eq!(
        Vec::from_iter(seen),
        [json!([2, "KeyError", "pay app/pay.js", "2.0"]), json!([1, null, null, "2.0"])]
    );
    assert_eq!(server.search(groups[0]["query"].as_str().unwrap()).len(), 2);
    let text = stdout_of(&server.cli(&["errors", "timed"]));
    assert!(text.starts_with("shop  1 error") && text.contains("timed out after <num>"), "{text}");
}

#[test]
fn a_board_outlives_the_server() {
    let mut server = Server::start();
    let panels = json!([{"title": "Errors", "query": "has:error", "show": "number"}]);
    ureq::put(format!("{}/api/v1/boards/a%2Fb", server.url()))
        .send_json(json!({"panels": panels}))
        .unwrap();
    server.kill();
    server.start_again();
    let boards = server.get("/api/v1/boards", &[]).expect(200);
    assert_eq!(boards["boards"], json!([{"name": "a/b", "panels": panels, "version": 1}]));
}

#[test]
fn a_page_at_the_external_url_is_one_of_this_server_whatever_host_the_proxy_sends() {
    let server = Server::start_with(&["--external-url", "http://ops.example/needle"]);
    let sign_out = format!("{}/needle/api/v1/session", server.url());
    let from = |origin| request_with("DELETE", &sign_out, &[("origin", origin)]);
    assert_eq!(from("http://other.example").status, 403);
    let own = from("http://ops.example");
    assert!(own.header("set-cookie").contains("Path=/needle/;"), "{}", own.text());
}
