//! Tokens, saved searches and secrets in a cluster.

use crate::harness::{poll, request_with};
use crate::nodes::{Cluster, Node};

#[test]
fn all_nodes_have_the_same_saved_searches_boards_and_tokens() {
    let cluster = Cluster::on_files();
    let nodes = [cluster.node("query"), cluster.node("query")];
    let path = "/api/v1/saved-searches";
    let search = serde_json::json!({"query": "level:error", "link": "/explore"});
    ureq::put(format!("{}{path}/errors", nodes[0].url())).send_json(search).unwrap();
    assert!(nodes[1].get(path, &[]).text().contains("level:error"));
    let board = serde_json::json!({"panels": [{"title": "", "query": "paid", "show": "number"}]});
    ureq::put(format!("{}/api/v1/boards/shop", nodes[1].url())).send_json(board).unwrap();
    assert!(nodes[0].get("/api/v1/boards", &[]).text().contains("paid"));

    let token = cluster.succeeds(&["token", "create", "--scope", "admin"]);
    let bearer = format!("Bearer {}", token.trim());
    let status = |node: &Node| {
        request_with("GET", &format!("{}{path}", node.url()), &[("authorization", &bearer)]).status
    };
    for node in &nodes {
        poll("the first token", || (node.get(path, &[]).status == 401).then_some(()));
        assert_eq!(status(node), 200);
    }
    cluster.succeeds(&["token", "revoke", token.trim()]);
    nodes.iter().for_each(|node| poll("the revocation", || (status(node) == 401).then_some(())));
}

#[test]
fn a_password_in_the_flag_works_with_a_warning_and_is_never_shown() {
    let cluster = Cluster::on_files();
    let url = cluster.postgres.url();
    let port = cluster.postgres.port;
    for url in [
        url.replace("needle@", "needle:hunter2@"),
        format!("{url}?password=hunter2"),
        format!("host=127.0.0.1 port={port} password = 'a hunter2' user=needle dbname=postgres"),
    ] {
        let log = cluster.node_with("all", &["--catalog", &url]).process.stderr();
        assert!(log.contains("can see the password") && !log.contains("hunter2"), "{log}");
        assert!(!cluster.succeeds(&["config", "--catalog", &url]).contains("hunter2"));
        let help =
            crate::harness::run(cluster.serve("all").arg("--help").env("NEEDLE_CATALOG", &url));
        assert!(!crate::harness::stdout_of(&help).contains("hunter2"));
    }
}

#[test]
fn an_error_in_the_settings_file_does_not_show_the_password() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("needle.toml");
    for line in ["catalog = postgres://u:hunter2@db/d", "catalogue = 'password=hunter2'"] {
        std::fs::write(&file, line).unwrap();
        let output =
            crate::harness::run(crate::harness::needle(&["config", "--config"]).arg(&file));
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(error.contains("line 1 (catalog") && !error.contains("hunter2"), "{error}");
    }
}
