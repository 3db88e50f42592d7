//! Browsers and tokens behind a load balancer.

use crate::harness::{poll, post, request_with};
use crate::nodes::{Cluster, Node};
use crate::proxy::{Fault, Proxy};
use crate::tokens_required::{count_with, create_token};

const OWN_PAGE: (&str, &str) = ("sec-fetch-site", "same-origin");

/// Returns the cookie, with its name.
fn sign_in(node: &Node, token: &str) -> String {
    let body = serde_json::json!({"token": token}).to_string();
    let headers = [OWN_PAGE, ("content-type", "application/json")];
    let answer = post(&format!("{}/api/v1/session", node.url()), &headers, body.as_bytes());
    answer.expect(200);
    answer.header("set-cookie").split(';').next().unwrap().to_owned()
}

/// The status of a request that needs the scope `read`, and nothing of the catalog.
fn status(node: &Node, header: (&str, &str)) -> u16 {
    request_with("GET", &format!("{}/metrics", node.url()), &[header]).status
}

#[test]
fn a_new_token_and_a_sign_in_hold_at_once_at_all_nodes_and_end_at_all() {
    let cluster = Cluster::on_files();
    let nodes = [cluster.node("query"), cluster.node("query")];
    let token = create_token(&cluster);
    let [first, second] = [&nodes[0], &nodes[1]].map(|node| sign_in(node, &token));
    for cookie in [&first, &second] {
        assert!(nodes.iter().all(|node| status(node, ("cookie", cookie)) == 200));
    }
    let stored = cluster.postgres.sql("select name, encode(content, 'escape') from needle.files");
    assert!(!stored.contains(first.split_once('=').unwrap().1), "{stored}");

    let ends = |cookie: &str| {
        for node in &nodes {
            poll("the end", || (status(node, ("cookie", cookie)) == 401).then_some(()));
        }
    };
    let url = format!("{}/api/v1/session", nodes[1].url());
    request_with("DELETE", &url, &[OWN_PAGE, ("cookie", &first)]).expect(200);
    ends(&first);
    assert_eq!(status(&cluster.node("query"), ("cookie", &second)), 200);
    cluster.succeeds(&["token", "revoke", &token]);
    ends(&second);
    count_with(&nodes[0], &create_token(&cluster)).expect(200);
}

#[test]
fn a_silent_catalog_stops_only_the_clients_that_a_node_does_not_know() {
    let cluster = Cluster::on_files();
    let proxy = Proxy::to(cluster.postgres.port);
    let url = format!("postgres://needle@127.0.0.1:{}/postgres", proxy.port);
    let token = create_token(&cluster);
    let node = cluster.node_with("query", &["--catalog", &url]);
    let known = sign_in(&node, &token);
    *proxy.fault.lock() = Fault::CutOff;
    let unknown = sign_in(&cluster.node("query"), &token);
    assert_eq!(status(&node, ("cookie", &unknown)), 503);
    assert_eq!(status(&node, ("cookie", &known)), 200);
    assert_eq!(status(&node, ("authorization", &format!("Bearer {token}"))), 200);
}
