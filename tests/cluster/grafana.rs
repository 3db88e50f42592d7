//! The APIs for Grafana in a cluster.

use needle_test_support::grafana::{check_cases, send, span, spans_of};

use crate::harness::{poll, post};
use crate::nodes::{Cluster, Node};

/// The sums of the counters of spans, and of calls.
fn counted(node: &Node) -> [u64; 2] {
    let text = node.get("/metrics/spans", &[]).text();
    ["traces_spanmetrics_calls_total{", "traces_service_graph_request_total{"].map(|name| {
        let lines = text.lines().filter(|line| line.starts_with(name));
        lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
    })
}

#[test]
fn the_answers_are_those_of_one_machine_and_each_span_counts_once_on_every_node() {
    let cluster = Cluster::on_files();
    let (ingest, _index) = (["ingest"; 2].map(|role| cluster.node(role)), cluster.node("index"));
    let mut query = ["query"; 2].map(|role| cluster.node(role));
    send(&ingest[0].url());
    poll("all records", || (query[0].search("*").len() == 18).then_some(()));
    assert_eq!(counted(&query[0]), [8, 2]);
    query[0].flush(true);
    check_cases(&query[0].url());

    // The two spans of each call arrive at different nodes, while both query nodes are scraped.
    let mut last = [8, 2];
    for call in 1..=10 {
        for (node, (service, kind, ids)) in
            ingest.iter().zip([("web", 3, [call, 0]), ("pay", 2, [100 + call, call])])
        {
            let body = spans_of(&[(service, vec![span('d', ids, "call", kind, [0, 1])])]);
            let headers = [("content-type", "application/json")];
            post(&format!("{}/v1/traces", node.url()), &headers, body.as_bytes()).expect(200);
            let all = std::thread::scope(|scope| {
                query.each_ref().map(|it| scope.spawn(|| counted(it))).map(|it| it.join().unwrap())
            });
            assert!(
                all.iter().all(|now| now[0] >= last[0] && now[1] >= last[1]),
                "{all:?} {last:?}"
            );
            last = all[0].max(all[1]);
        }
        if call == 5 {
            query[0].flush(true);
            query[1].process.kill();
            query[1] = cluster.node("query");
        }
    }
    poll("the last span", || (counted(&query[1])[0] >= 28).then_some(()));
    assert_eq!(query.each_ref().map(counted), [[28, 12]; 2]);
}
