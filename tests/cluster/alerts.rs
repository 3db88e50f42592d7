//! One query node evaluates the alert rules, and another takes over.

use rustix::process::Signal;
use serde_json::json;

use crate::harness::poll;
use crate::nodes::{Cluster, Node};
use crate::webhook::Webhook;

fn evaluates(node: &Node) -> bool {
    node.metric("needle_alerts_rules") == 1
}

#[test]
fn another_node_goes_on_with_the_alerts_of_a_paused_or_killed_one() {
    let (cluster, hook) = (Cluster::on_files(), Webhook::start());
    let (ingest, plain) = (cluster.node("ingest,index"), cluster.node("query"));
    let file = cluster.path("rules.toml");
    std::fs::write(&file, "[[rule]]\nname = 'r'\nevery = '1s'\nquery = '| count() by service'")
        .unwrap();
    let settings = format!("alert_rules = {file:?}\n[alerts]\nwebhooks.w.url = '{}/w'", hook.url);
    cluster.configure(&settings);
    let fire = |service: &str, count: usize| {
        ingest.send(&[json!({"service": service, "msg": "hello"})]);
        hook.requests("/w", count);
        // Each node shows what the one that evaluates has saved.
        poll("the saved delivery", || {
            let states = "select encode(content, 'escape') from needle.files where name ~ 'states'";
            Some(cluster.postgres.sql(states)).filter(|it| !it.contains(r#""unsent":["w"]"#))
        });
        let listed = plain.get("/api/v1/alerts", &[]).expect(200);
        assert_eq!(listed["alerts"].as_array().unwrap().len(), count, "{listed}");
    };
    let first = cluster.node("query");
    fire("a", 1);
    let mut second = cluster.node("query");
    fire("b", 2);
    assert_eq!([&first, &second, &plain, &ingest].map(evaluates), [true, false, false, false]);

    first.process.signal(Signal::STOP);
    fire("c", 3);
    first.process.signal(Signal::CONT);
    poll("the paused node to step back", || (!evaluates(&first)).then_some(()));
    second.process.kill();
    fire("d", 4);
    let sent = hook.requests("/w", 4);
    let services = sent.iter().map(|request| &request.body["commonLabels"]["service"]);
    assert_eq!(Vec::from_iter(services), ["a", "b", "c", "d"]);
}
