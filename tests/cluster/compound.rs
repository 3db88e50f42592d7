//! A cluster joins shards into compound shards, and answers from them like one machine.

use serde_json::Value;

use crate::harness::{Server, poll, request};
use crate::nodes::Cluster;
use crate::records::{assert_has_lines, lines};

/// Each route, and the field of its answer that does not depend on the layout of the shards.
const PAGES: [(&str, &str); 7] = [
    ("services?q=", "services"),
    ("patterns?q=service:cart", "records"),
    ("fields?q=level:error", "fields"),
    ("compare?q=level:error", "fields"),
    ("aggregate?q=%7Csum(ms),count()+by+service", "rows"),
    ("aggregate?q=%7Cdistinct(ms)+by+service", "rows"),
    ("count?q=id:order-40", "count"),
];

fn pages(url: &str) -> [Value; 7] {
    PAGES.map(|(route, field)| {
        let answer = request("GET", &format!("{url}/api/v1/{route}")).expect(200);
        assert_eq!(answer["completeness"]["state"], "complete", "{answer}");
        answer[field].clone()
    })
}

#[test]
fn compound_shards_are_shared_purged_checked_and_restored() {
    let (cluster, one) = (Cluster::start(), Server::start());
    // With so little memory, a merge does not build these shards again.
    cluster.configure("[cluster]\ndistributed_rows_min = 1\n[storage]\nmerge_bytes_max = 100000");
    std::fs::write(cluster.path("secret"), "a secret of all nodes, naïve\n").unwrap();
    let node = |role| cluster.node_with(role, &["--peer-token-file", &cluster.path("secret")]);
    let [writer, query] = ["ingest,index,query", "query"].map(node);
    for part in lines(0..606).chunks(60) {
        writer.send(part);
        writer.flush(false);
        one.send_lines(part);
    }
    writer.flush(true);
    assert_eq!(pages(&query.url()), pages(&one.url()));
    assert!(query.metric("needle_cluster_distributed_queries_total") > 0);
    for url in [one.url(), query.url()] {
        request("DELETE", &format!("{url}/api/v1/records?id=order-100")).expect(200);
    }
    assert_eq!(pages(&query.url()), pages(&one.url()));
    writer.flush(true);
    let shards = "select count(*), sum(rows), bool_and(path like '%-c.parquet')
        from needle.shards where removed is null";
    poll("one shard", || (cluster.postgres.sql(shards).trim() == "1|600|t").then_some(()));
    assert_eq!(pages(&query.url()), pages(&one.url()));
    cluster.succeeds(&["check"]);

    let backup = tempfile::tempdir().unwrap();
    cluster.succeeds(&["backup", backup.path().to_str().unwrap()]);
    let restored = Server::start_on(backup);
    assert_has_lines(&restored.url(), 600);
    assert_eq!(pages(&restored.url()), pages(&one.url()));
}
