//! PostgreSQL as people run it: behind a pooler, with settings and a schema of an administrator.

use crate::harness::run;
use crate::nodes::{Cluster, Node};
use crate::records::{assert_has_lines, lines};
use crate::servers::{PgBouncer, catalog_at};

#[test]
fn nodes_work_behind_a_pooler_in_transaction_mode() {
    let cluster = Cluster::on_files();
    let pooler = PgBouncer::before(cluster.postgres.port);
    let [ingest, _index, query] = ["ingest", "index", "query"].map(|role| {
        Node::start(cluster.serve(role).env("NEEDLE_CATALOG", catalog_at(pooler.port)))
    });
    for sent in (0..50).step_by(10) {
        ingest.send(&lines(sent..sent + 10));
        query.flush(sent == 30);
        assert_has_lines(&query.url(), sent + 10);
    }
    cluster.succeeds(&["check", "--catalog", &catalog_at(pooler.port)]);
}

#[test]
fn a_role_that_owns_only_the_schema_commits_durably_whatever_its_defaults_are() {
    let cluster = Cluster::on_files();
    cluster.postgres.sql(
        "create role app login; create role guest login; create schema needle authorization app;
        alter role app set synchronous_commit = off;
        alter role app set default_transaction_isolation = serializable",
    );
    let serve_as = |role: &str| {
        let mut command = cluster.serve("all");
        command.env("NEEDLE_CATALOG", cluster.postgres.url().replace("needle@", role));
        command
    };
    let refused = run(&mut serve_as("guest@"));
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("owner of the schema"),
        "{refused:?}"
    );
    let node = Node::start(&mut serve_as("app@"));
    cluster.postgres.sql(
        "alter table needle.seen add settings text default
        current_setting('synchronous_commit') || ', ' || current_setting('transaction_isolation')",
    );
    node.send(&lines(0..10));
    assert_eq!(cluster.postgres.sql("select settings from needle.seen"), "on, read committed\n");
}

#[test]
fn a_node_opens_no_more_connections_than_its_limit() {
    let cluster = Cluster::on_files();
    cluster.configure("[cluster]\ncatalog_connections_max = 3");
    let node = cluster.node("all");
    std::thread::scope(|scope| {
        for path in ["/api/v1/saved-searches", "/api/v1/cluster"].repeat(20) {
            let node = &node;
            scope.spawn(move || node.get(path, &[]).expect(200));
        }
    });
    let open = "select count(*) from pg_stat_activity where application_name = 'needle'";
    let open: u32 = cluster.postgres.sql(open).trim().parse().unwrap();
    assert!((1..=3).contains(&open), "{open} connections");
}

#[test]
fn a_newer_format_of_the_tables_is_refused() {
    let cluster = Cluster::on_files();
    drop(cluster.node("query"));
    cluster.postgres.sql("update needle.head set format = format + 1");
    let refused = run(&mut cluster.serve("all"));
    assert_eq!(refused.status.code(), Some(78));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("install the newer version"));
}

#[test]
fn a_node_does_not_start_beside_one_of_a_release_before_the_last() {
    let cluster = Cluster::on_files();
    let running = cluster.node("query");
    let set_version = |version: &str| {
        cluster.postgres.sql(&format!("update needle.nodes set program = '{version} (2eb5297d)'"));
    };
    set_version("0.2.0");
    let refused = run(&mut cluster.serve("ingest"));
    let message = String::from_utf8_lossy(&refused.stderr);
    assert_eq!(refused.status.code(), Some(78), "{message}");
    assert!(
        message.contains("before 0.3.0 are running") && message.contains("(0.2.0)"),
        "{message}"
    );

    set_version("0.10.0");
    drop((cluster.node("ingest"), running));
}
