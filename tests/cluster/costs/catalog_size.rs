//! What a long list of shards costs a query node, and what an idle node costs the catalog.

use std::time::{Duration, Instant};

use serde_json::json;

use super::size;
use crate::delay::DelayProxy;
use crate::harness::{let_pass, poll, say};
use crate::nodes::{Cluster, Node};
use crate::own_time::hour_ago;
use crate::servers::catalog_at;

/// The most that the catalog sends in one answer beside its shards, and for each shard.
const ANSWER_BYTES_MAX: usize = 7_000;
const SHARD_BYTES_MAX: usize = 300;

/// Lists shards without objects, a second apart and before the last day. They have the flush id of
/// the first real shard, so the id index rules them out.
fn list_shards(cluster: &Cluster, first: u64, last: u64) {
    cluster.postgres.sql(&format!(
        "set search_path to needle; update head set version = version + 1;
        insert into shards
        select 'default/logs/2026-01-01/' || id || '.parquet', id, 'default', 'logs', time,
            time + 1e9, 0, 0, 5e6, 1e8, 5, 0, 0, (select min(flush_ids) from shards), version
        from head, generate_series({first}, {last}) as n,
            lateral (select lpad(to_hex(n), 16, '0') || '-' || lpad(to_hex(n), 16, '0') || '-c' as id,
                (extract(epoch from now()) - 90000 - ({last} - n)) * 1e9 as time) as shard"
    ));
}

/// Lets a node copy the listed shards into the journal. Otherwise the measured node does so, once
/// it has run for some seconds.
fn update_journal(cluster: &Cluster) {
    let _node = cluster.node("query");
    let is_current = "select issued >= version from needle.counters, needle.head
        where name = 'journalled'";
    poll("an entry of the journal", || (cluster.postgres.sql(is_current) == "t\n").then_some(()));
}

#[test]
#[ignore = "needs soak"]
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
        update_journal(&cluster);
        let catalog = DelayProxy::to(cluster.postgres.port);
        let mut command = cluster.serve("query");
        let query = Node::start(command.env("NEEDLE_CATALOG", catalog_at(catalog.port())));
        let hour_ago = hour_ago();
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
        let reads = query.metric("needle_cluster_object_reads_total");
        let exchanges = catalog.during(("", ""), || {
            for number in shards + 1..=shards + rounds {
                list_shards(&cluster, number, number);
                search();
            }
        });
        let answer_bytes = exchanges.iter().map(|it| it.answer_bytes).max().unwrap();
        // An entry of the journal may have all the new shards.
        let bytes_max = ANSWER_BYTES_MAX + rounds as usize * SHARD_BYTES_MAX;
        assert!(answer_bytes < bytes_max, "the catalog sent {answer_bytes} bytes at once");
        assert_eq!(query.metric("needle_cluster_object_reads_total"), reads);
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
fn a_new_node_reads_no_more_for_the_last_hour_or_an_unknown_id_among_more_shards() {
    let reads = [100, 10_000].map(|shards| {
        let cluster = Cluster::on_files();
        cluster.configure("");
        let writer = cluster.node("all");
        writer.send(&[json!({"service": "shop", "msg": "paid", "ms": 2, "request_id": "order-1"})]);
        writer.flush(true);
        drop(writer);
        list_shards(&cluster, 1, shards);
        let start = hour_ago();
        let seconds = (jiff::Timestamp::now().as_second() - 3_600).to_string();
        let questions: [(_, &[(_, &str)], _); 4] = [
            ("/api/v1/aggregate", &[("q", "* | avg(ms)"), ("start", &start)], 200),
            ("/loki/api/v1/query_range", &[("query", r#"{service_name="shop"}"#)], 200),
            ("/tempo/api/search", &[("q", "{.a=1}"), ("start", &seconds)], 200),
            ("/api/v1/journey/order-unknown-7", &[], 404),
        ];
        questions.map(|(path, parameters, status)| {
            let query = cluster.node("query");
            let before = query.metric("needle_cluster_object_reads_total");
            let answer = query.get(path, parameters).expect(status);
            // The listed shards have no objects, so an answer would name one that it has opened.
            assert!(!answer.to_string().contains("2026-01-01"), "{path}: {answer}");
            query.metric("needle_cluster_object_reads_total") - before
        })
    });
    say(&format!("GETs of an average, Loki, Tempo and an unknown id: {reads:?}"));
    // A node reads the journal and the id index in the background.
    assert!(reads[1].iter().zip(reads[0]).all(|(many, few)| *many <= few + 2), "{reads:?}");
}

#[test]
#[ignore = "needs soak"]
fn an_idle_node_makes_few_statements() {
    let cluster = Cluster::on_files();
    cluster.configure("");
    let nodes = ["all", "ingest", "index", "query"].map(|role| (role, cluster.node(role)));
    let statements =
        || nodes.each_ref().map(|(_, it)| it.metric("needle_cluster_statements_total"));
    // The first sign of life follows the work of the start.
    let renewed = "select count(*) from needle.nodes where renewed > started + interval '4 s'";
    poll("a sign of life of each node", || (cluster.postgres.sql(renewed) == "4\n").then_some(()));
    let began = Instant::now();
    let before = statements();
    // In a shorter time, the rest of the start and the rarer timers weigh too much.
    let_pass(Duration::from_secs(60));
    let after = statements();
    // Timers cause the statements, so a busy machine can only lower the rates.
    let seconds = began.elapsed().as_secs_f64();
    let rates = [0, 1, 2, 3].map(|at| (nodes[at].0, (after[at] - before[at]) as f64 / seconds));
    say(&format!("statements a second of idle nodes: {rates:.1?}"));
    // Index nodes add an entry to the journal every five seconds, with about 15 statements.
    let rate_max = |role| if matches!(role, "all" | "index") { 10.0 } else { 5.0 };
    assert!(rates.iter().all(|(role, rate)| *rate <= rate_max(*role)), "{rates:.1?}");
}
