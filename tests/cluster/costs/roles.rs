//! The CPU time and the memory that a record costs each role.

use super::load::{self, RECORDS_PER_ERROR, REQUEST_RECORDS};
use super::{on_s3, size};
use crate::harness::say;
use crate::nodes::{Cluster, Node};

const ROLES: [&str; 3] = ["ingest", "index", "query"];
/// After so many requests, each query node counts the errors among the newest records.
const ROUND_REQUESTS: u64 = 100;

fn errors(node: &Node) -> u64 {
    let answer = node.get("/api/v1/count", &[("q", "level:error")]).expect(200);
    assert_eq!(answer["completeness"]["state"], "complete", "{answer}");
    answer["count"].as_u64().unwrap()
}

/// The microseconds of a record, summed over the nodes of each role.
fn cost(count: usize, requests: u64) -> [f64; 3] {
    let cluster = on_s3();
    cluster.configure("");
    let nodes = ROLES.map(|role| Vec::from_iter((0..count).map(|_| cluster.node(role))));
    let cpu = || nodes.each_ref().map(|own| own.iter().map(Node::cpu_seconds).sum::<f64>());
    let (before, [ingest, _, query]) = (cpu(), &nodes);
    for first in (0..requests).step_by(ROUND_REQUESTS as usize) {
        let sent = requests.min(first + ROUND_REQUESTS);
        load::send(ingest, first..sent, 12);
        for node in query.iter().cycle().take(6) {
            assert_eq!(errors(node), sent * REQUEST_RECORDS / RECORDS_PER_ERROR);
        }
        query[0].flush(sent == requests);
    }
    let after = cpu();
    let costs =
        [0, 1, 2].map(|at| (after[at] - before[at]) * 1e6 / (requests * REQUEST_RECORDS) as f64);
    let peaks = nodes.each_ref().map(|own| own.iter().map(Node::peak_megabytes).max().unwrap());
    say(&format!("{count} nodes a role {ROLES:?}: {costs:.1?} µs a record, at most {peaks:?} MB"));
    costs
}

#[test]
#[ignore = "needs soak"]
fn the_nodes_of_a_role_share_its_records() {
    let requests = size("CLUSTER_RECORDS", 4_000) / REQUEST_RECORDS;
    let counts = std::env::var("CLUSTER_NODES").unwrap_or_else(|_| "2".to_owned());
    let costs = counts.split(',').map(|count| cost(count.parse().unwrap(), requests));
    if let [first, .., last] = costs.collect::<Vec<_>>()[..] {
        let ratios = [0, 1, 2].map(|at| last[at] / first[at]);
        say(&format!("the most nodes cost {ratios:.2?} times what the fewest cost"));
    }
}

#[test]
#[ignore = "needs soak"]
fn a_backlog_waits_in_the_store_and_a_merge_streams_it() {
    let most = size("CLUSTER_MERGED_RECORDS", 8_000) / REQUEST_RECORDS;
    for requests in [most / 8, most] {
        let (cluster, records) = (Cluster::on_files(), requests * REQUEST_RECORDS);
        cluster.configure("[storage]\nmerge_rows_max = 1");
        let (ingest, query) = ([cluster.node("ingest")], cluster.node("query"));
        load::send(&ingest, 0..requests, 32);
        let peaks = [&ingest[0], &query].map(Node::peak_megabytes);
        say(&format!("{records} records without an index node: {peaks:?} MB for ingest and query"));
        let flushing = cluster.node("index");
        query.flush(false);
        drop(flushing);
        cluster.configure("[storage]\nmerge_rows_max = 8000000");
        let index = cluster.node("index");
        query.flush(true);
        assert_eq!(errors(&query), records / RECORDS_PER_ERROR);
        let [shards, bytes] =
            ["shards", "shards_bytes"].map(|it| query.metric(&format!("needle_storage_{it}")));
        say(&format!(
            "their merge into {shards} shards of {} bytes a record: {} MB, {:.1} µs a record",
            bytes / records,
            index.peak_megabytes(),
            index.cpu_seconds() * 1e6 / records as f64
        ));
    }
}
