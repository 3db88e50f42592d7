//! What a long list of shards costs a query node, and what an idle node costs the catalog.

use std::time::{Duration, Instant};

use serde_json::json;

use super::size;
use crate::harness::{let_pass, poll, say};
use crate::nodes::Cluster;

/// Lists shards without objects, a second apart and before the last day. They have the flush id of
/// the first real shard, so the id index rules them out.
fn list_shards(cluster: &Cluster, first: u64, last: u64) {
    cluster.postgres.sql(&format!(
        "set search_path to needle; update head set version = version + 1;
        insert into shards
        select 'default/logs/2026-01-01/' || id || '.parquet', id, 'default', 'logs', time,
            time + 1e9, 0, 0, 5e6, 1e8, 5, 0, 0, '1', version
        from head, generate_series({first}, {last}) as n,
            lateral (select lpad(to_hex(n), 16, '0') || '-' || lpad(to_hex(n), 16, '0') || '-c' as id,
                (extract(epoch from now()) - 90000 - ({last} - n)) * 1e9 as time) as shard"
    ));
}

#[test]
fn a_new_shard_and_a_search_of_the_last_hour_leave_the_other_shards_alone() {
    let (most, rounds) = (size("CLUSTER_LISTED_SHARDS", 30_000), size("CLUSTER_ROUNDS", 3));
    for shards in [most / 100, most] {
        let cluster = Cluster::on_files();
        cluster.configure("");
        let writer = cluster.node("all");
        writer.send(&[json!({"msg": "of the last hour", "ms": 2})]);
        writer.flush(false);
        drop(writer);
        list_shards(&cluster, 1, shards);
        cluster.postgres.sql("analyze");
        let query = cluster.node("query");
        let hour_ago = (jiff::Timestamp::now() - Duration::from_secs(3_600)).to_string();
        let search = || {
            let answer = query
                .get("/api/v1/search", &[("q", "hour ms>1"), ("start", &hour_ago)])
                .expect(200);
            assert_eq!(answer["completeness"]["state"], "complete", "{answer}");
            assert_eq!(answer["records"].as_array().unwrap().len(), 1);
        };
        search();
        let start = query.cpu_seconds();
        (0..10 * rounds).for_each(|_| search());
        let searched = query.cpu_seconds();
        for number in shards + 1..=shards + rounds {
            list_shards(&cluster, number, number);
            search();
        }
        assert_eq!(query.metric("needle_storage_shards"), shards + rounds + 1);
        say(&format!(
            "{shards} shards: start {start:.2} s, {} MB, a search {:.2} ms, with a new shard {:.2} ms",
            query.peak_megabytes(),
            (searched - start) * 100.0 / rounds as f64,
            (query.cpu_seconds() - searched) * 1_000.0 / rounds as f64,
        ));
    }
}

#[test]
fn an_idle_node_makes_few_statements() {
    let cluster = Cluster::on_files();
    cluster.configure("");
    let nodes = ["all", "ingest", "index", "query"].map(|role| (role, cluster.node(role)));
    let statements =
        || nodes.each_ref().map(|(_, it)| it.metric("needle_cluster_statements_total"));
    let period = Duration::from_secs(size("CLUSTER_IDLE_SECONDS", 10));
    // The first periods have the work of the start.
    poll("five statements a second", || {
        let (before, began) = (statements(), Instant::now());
        let_pass(period);
        let (after, seconds) = (statements(), began.elapsed().as_secs_f64());
        let rates = [0, 1, 2, 3].map(|at| (nodes[at].0, (after[at] - before[at]) as f64 / seconds));
        say(&format!("statements a second of idle nodes: {rates:.1?}"));
        rates.iter().all(|(_, rate)| *rate <= 5.0).then_some(())
    });
}
