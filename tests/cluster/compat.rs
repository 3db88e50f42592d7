//! Opens the catalog and the objects that a released program left when its nodes were killed.

use needle_test_support::compat::{Recording, copy, replay};

use crate::harness::{json_lines, poll, post, repository, request_with, stdout_of};
use crate::nodes::{Cluster, SETTINGS, SHORT_LEASE};
use crate::recovery::reports;

#[test]
fn the_cluster_of_each_release_gives_the_recorded_answers() {
    replay("cluster");
}

#[test]
fn a_cluster_of_2e06faa_gives_the_answers_of_its_program_and_takes_new_records() {
    let cluster = Cluster::on_files();
    copy("2e06faa/store", cluster.path("store").as_ref());
    let dump = repository().join("tests/compat/2e06faa/catalog.sql");
    cluster.postgres.sql(&std::fs::read_to_string(dump).unwrap());
    let recording = Recording::read("2e06faa/cluster.jsonl");
    let token = recording.admin_token();
    cluster.succeeds(&["check"]);
    // Without an index node, the unflushed records stay in the log.
    recording.assert_same_at(&cluster.node("query").url(), "as it was");

    // The purge waits until this node has closed the sessions of the killed ones. It does so only
    // after it has run for its own lease.
    cluster.end_leases();
    cluster.configure(SHORT_LEASE);
    let node = cluster.node("all");
    cluster.configure(SETTINGS);
    stdout_of(&node.cli(&["flush", "--merge", "--token", token]));
    recording.assert_same_at(&cluster.node("query").url(), "after a merge");

    let headers = [("content-type", "text/plain"), ("authorization", &format!("Bearer {token}"))];
    post(&format!("{}/api/v1/logs", node.url()), &headers, b"upgraded\n").expect(200);
    let found = stdout_of(&node.cli(&["grep", "upgraded", "--json", "--token", token]));
    assert_eq!(json_lines(&found).len(), 1, "{found}");
    cluster.succeeds(&["check"]);
}

#[test]
fn after_the_migration_a_running_node_of_2e06faa_commits_and_may_not_delete() {
    let cluster = Cluster::on_files();
    copy("2e06faa/store", cluster.path("store").as_ref());
    let dump = repository().join("tests/compat/2e06faa/catalog.sql");
    cluster.postgres.sql(&std::fs::read_to_string(dump).unwrap());
    drop(cluster.node("query"));
    // The statements of that program.
    let as_old_node =
        |sql: &str| cluster.postgres.sql(&format!("set search_path to needle; {sql}"));
    let committed = as_old_node(
        "with next as (update head set version = version + 1 returning version)
        insert into log_objects
            (version, session, number, bytes, record_first, records, memory, repeated)
        select version, 77, 5, 0, 0, 0, 0, '{}' from next;
        select settled from log_writers, head join history using (version) where session = 77",
    );
    assert!(committed.ends_with("\n5\n"), "{committed}");
    let refused = as_old_node(
        "do $$ begin insert into leases values ('maintenance', 77, now());
        exception when raise_exception then perform set_config('test.refusal', sqlerrm, false);
        end $$; show test.refusal",
    );
    assert!(refused.contains("install the newer version"), "{refused}");
}

#[test]
fn the_objects_of_2e06faa_without_their_catalog_are_repaired_and_need_a_token() {
    let cluster = Cluster::on_files();
    copy("2e06faa/store", cluster.path("store").as_ref());
    assert!(reports(&cluster, &["repair"]).contains("required tokens"));
    let token = cluster.succeeds(&["token", "create", "--scope", "read"]);
    let node = cluster.node("query");
    node.get("/api/v1/count", &[("q", "*")]).expect(401);
    let found = stdout_of(&node.cli(&["grep", "id:order-0007", "--json", "--token", token.trim()]));
    assert_eq!(json_lines(&found).len(), 4, "{found}");
    cluster.succeeds(&["check"]);
}

#[test]
fn clusters_of_catalog_formats_3_to_5_open_and_their_journals_restore_a_lost_catalog() {
    ["cluster3", "cluster4", "cluster5"].into_iter().for_each(open_and_restore);
}

fn open_and_restore(folder: &str) {
    let cluster = Cluster::on_files();
    copy(&format!("{folder}/store"), cluster.path("store").as_ref());
    let dump = repository().join(format!("tests/compat/{folder}/catalog.sql"));
    cluster.postgres.sql(&std::fs::read_to_string(dump).unwrap());
    let recording = Recording::read(&format!("{folder}/cluster.jsonl"));
    cluster.succeeds(&["check"]);
    recording.assert_same_at(&cluster.node("query").url(), "as it was");

    cluster.postgres.sql("drop schema needle cascade");
    let report = String::from_utf8(cluster.run(&["repair", "--force"]).stdout).unwrap();
    assert!(report.contains("rebuilt") && !report.contains("ignored the journal"), "{report}");
    let token = cluster.succeeds(&["token", "create", "--scope", "read"]);
    let headers = [("authorization", &*format!("Bearer {}", token.trim()))];
    let node = cluster.node("query");
    let count = request_with("GET", &format!("{}/api/v1/count?q=*", node.url()), &headers);
    assert_eq!(
        count.expect(200)["count"],
        8424,
        "as in the recording, without the deleted records"
    );
}

#[test]
fn words_are_found_in_shards_with_only_runs_and_an_index_node_rewrites_them() {
    let (cluster, folder) = (Cluster::on_files(), tempfile::tempdir().unwrap());
    copy("runs", folder.path());
    cluster.succeeds(&["migrate", "--data", folder.path().to_str().unwrap()]);
    let query = cluster.node("query");
    let counts = || ["超时", "timeout", "30", "café"].map(|word| query.search(word).len());
    assert_eq!(counts(), [2, 72, 2, 2]);
    let index = cluster.node("index");
    let rewritten = || index.metric("needle_storage_merged_records_total");
    poll("the rewrite", || (rewritten() >= 86).then_some(()));
    assert_eq!(counts(), [2, 72, 2, 2]);
    cluster.succeeds(&["check"]);
}
