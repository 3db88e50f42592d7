//! Tests that the clusters of all releases give the same records while index nodes rewrite their
//! shards and their id index.

use needle_test_support::compat::copy;
use serde_json::Value;

use crate::harness::{poll, repository, request_with};
use crate::nodes::{Cluster, SHORT_LEASE};

#[test]
fn the_records_of_a_cluster_of_2e06faa_survive_their_rewrite() {
    check_rewrite("2e06faa");
}

#[test]
fn the_records_of_a_cluster_of_608b8a4_survive_their_rewrite() {
    check_rewrite("608b8a4");
}

#[test]
fn the_records_of_a_cluster_of_2eb5297_survive_their_rewrite() {
    check_rewrite("2eb5297");
}

#[test]
fn the_records_of_a_cluster_of_b83f87d_stay_the_same() {
    check_rewrite("b83f87d");
}

fn check_rewrite(release: &str) {
    let cluster = Cluster::on_files();
    copy(&format!("{release}/store"), cluster.path("store").as_ref());
    let dump = repository().join(format!("tests/compat/{release}/catalog.sql"));
    cluster.postgres.sql(&std::fs::read_to_string(dump).unwrap());
    let token = cluster.succeeds(&["token", "create", "--scope", "read"]);
    cluster.end_leases();

    let query = cluster.node("query");
    let search = |text: &str| -> Vec<Value> {
        let url = format!("{}/api/v1/search?q={text}&limit=100000", query.url());
        let headers = [("authorization", &*format!("Bearer {}", token.trim()))];
        request_with("GET", &url, &headers).expect(200)["records"].as_array().unwrap().clone()
    };
    let all = search("*");
    let id = all.iter().rev().find_map(|record| record["trace_id"].as_str()).unwrap();
    let answers = || [search("*"), search(&format!("id:{id}")), search("order")];
    let expected = answers();
    assert!(!expected[1].is_empty());

    let count_legacy = || {
        let sql = "select count(*) from needle.shards where removed is null and format < 7";
        cluster.postgres.sql(sql).trim().parse::<u64>().unwrap()
    };
    let legacy_at_first = count_legacy();
    cluster.configure(SHORT_LEASE);
    let index = cluster.node("index");
    poll("the first rewrite", || (count_legacy() < legacy_at_first.max(1)).then_some(()));
    cluster.kill_index_node(index);
    assert!(answers() == expected, "after a kill");

    let _index = cluster.node("index");
    poll("the rewrite", || {
        assert!(answers() == expected, "during the rewrite");
        (count_legacy() == 0 && !lists_outdated_runs(&cluster)).then_some(())
    });
    assert!(answers() == expected, "after the rewrite");
    cluster.succeeds(&["check"]);
}

fn lists_outdated_runs(cluster: &Cluster) -> bool {
    let runs = cluster.postgres.sql("select run from needle.id_runs where removed is null");
    runs.lines().any(|run| {
        let file = std::fs::read(cluster.path(&format!("store/_needle/ids/{run:0>10}.ids")));
        file.is_ok_and(|bytes| bytes[4] < 3)
    })
}
