//! Index nodes share merges and purges.

use std::time::Duration;

use crate::delay::DelayProxy;
use crate::harness::{Server, poll, request, say};
use crate::nodes::{Cluster, Node};
use crate::records::{assert_has_lines, lines};

const SHARDS: u64 = 48;
const SHARD_RECORDS: u64 = 6;

/// Gives a cluster small shards, of which four fill a merged one.
fn filled(cluster: Cluster) -> Cluster {
    cluster.configure("[storage]\nmerge_rows_max = 1");
    let mut one = Server::start_with(&["--config", &cluster.path("needle.toml")]);
    for part in lines(0..SHARDS * SHARD_RECORDS).chunks(SHARD_RECORDS as usize) {
        one.send_lines(part);
        one.flush();
    }
    one.stop();
    cluster.succeeds(&["migrate", "--data", one.data().to_str().unwrap()]);
    cluster.configure("[storage]\nmerge_rows_max = 24");
    cluster
}

/// Adds claim -1 for an hour. With session 0 it needs no node.
fn claim_all_shards(cluster: &Cluster, session: u64) {
    cluster.postgres.sql(&format!(
        "insert into needle.claims (claim, session, until)
        values (-1, {session}, now() + interval '1 hour');
        insert into needle.claimed select path, -1 from needle.shards"
    ));
}

#[test]
fn each_merge_is_done_once_and_all_index_nodes_take_part() {
    let cluster = filled(Cluster::start());
    let (store, query) = (DelayProxy::to(cluster.s3().port), cluster.node("query"));
    // Otherwise the first node would finish before the others have started.
    claim_all_shards(&cluster, 0);
    let index =
        [(); 3].map(|()| Node::start(cluster.serve("index").env("AWS_ENDPOINT_URL", store.url())));
    let metric =
        |name: &str| index.each_ref().map(|it| it.metric(&format!("needle_storage_{name}")));
    store.set_delay(Duration::from_millis(20));
    std::thread::scope(|scope| {
        let merging = scope.spawn(|| query.flush(true));
        let wanted = "select merge_wanted > merge_done from needle.head";
        poll("the request", || cluster.postgres.sql(wanted).contains('t').then_some(()));
        assert!(
            !merging.is_finished() && metric("merges_total") == [0; 3],
            "the shards are claimed"
        );
        cluster.postgres.sql("delete from needle.claims where claim = -1");
    });
    let merged = metric("merged_records_total");
    say(&format!("records that three index nodes have merged: {merged:?}"));
    assert_eq!(merged.iter().sum::<u64>(), SHARDS * SHARD_RECORDS);
    assert!(!merged.contains(&0), "{merged:?}");
    assert_eq!(metric("merge_failures_total"), [0; 3]);
    assert_has_lines(&query.url(), SHARDS * SHARD_RECORDS);

    for order in (0..SHARDS).step_by(4) {
        request("DELETE", &format!("{}/api/v1/records?id=order-{order}", query.url())).expect(200);
    }
    query.flush(true);
    assert_eq!(metric("records_removed_total").iter().sum::<u64>(), SHARDS / 4 * SHARD_RECORDS);
    assert_eq!(query.search("*").len() as u64, SHARDS / 4 * 3 * SHARD_RECORDS);
    poll("the end of the tombstones", || (metric("tombstones") == [0; 3]).then_some(()));
}

#[test]
fn the_claims_of_a_node_that_is_gone_are_taken_over() {
    let cluster = filled(Cluster::on_files());
    claim_all_shards(&cluster, 7);
    let node = cluster.node("all");
    node.flush(true);
    assert_eq!(node.metric("needle_storage_shards"), SHARDS / 4);
}
