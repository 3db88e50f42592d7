//! Tests the law of removals, that deleted text leaves every object, and that any node confirms a
//! retention for all.

use std::path::PathBuf;

use needle_test_support::files::files_with;
use needle_test_support::planted::{self, SECRET};
use needle_test_support::removal::{Deployment, check_law};
use rustix::process::Signal;
use serde_json::json;

use crate::harness::{poll, post, stdout_of};
use crate::nodes::{Cluster, Node, SETTINGS};
use crate::records::lines;

struct ThreeNodes {
    /// The last one is the index node.
    nodes: Vec<Node>,
    cluster: Cluster,
}

impl Deployment for ThreeNodes {
    fn token(&self, tenant: &str) -> String {
        let create = ["token", "create", "--scope", "admin", "--tenant", tenant];
        self.cluster.succeeds(&create).trim().to_owned()
    }

    fn restart(&mut self, settings: &str) {
        self.nodes.iter().for_each(|node| node.process.signal(Signal::TERM));
        self.nodes.drain(..).for_each(|mut node| assert_eq!(node.process.wait(), Some(0)));
        self.cluster.configure(&format!("cluster.commit_interval_ms = 1\n{settings}"));
        self.nodes = ["ingest,query", "query", "index"].map(|it| self.cluster.node(it)).into();
    }

    fn urls(&self) -> Vec<String> {
        self.nodes[..2].iter().map(Node::url).collect()
    }

    fn folder(&self) -> PathBuf {
        self.cluster.path("store").into()
    }
}

#[test]
fn what_disappears_from_a_cluster_is_what_the_preview_counted() {
    let cluster = Cluster::on_files();
    check_law(&mut ThreeNodes { nodes: vec![cluster.node("all")], cluster }, 2);
}

#[test]
fn a_planted_text_is_in_no_answer_no_object_and_no_cache_after_its_deletion() {
    let cluster = Cluster::on_files();
    // The last records must stay in a log object, however long the alerts take to fire.
    cluster.configure(&SETTINGS.replace("flush_interval_ms = 500", "flush_interval_ms = 3600000"));
    let [first, second] = ["ingest,query", "query"].map(|roles| cluster.node(roles));
    let _index = cluster.node("index");
    planted::plant(&first.url());
    let everything = PathBuf::from(cluster.path(""));
    let before = format!("{:?}", files_with(&everything, SECRET));
    assert!(before.contains("_needle/log/") && before.contains("/spans/"), "{before}");
    planted::delete(&second.url());
    assert_eq!(planted::routes_with_secret(&first.url()), [""; 0]);
    cluster.succeeds(&["backup", &cluster.path("backup")]);
    assert_eq!(files_with(&everything, SECRET), Vec::<PathBuf>::new());
}

#[test]
fn a_query_node_confirms_a_retention_for_the_index_and_ingest_nodes() {
    let cluster = Cluster::on_files();
    let node = cluster.node("all");
    node.send(&lines(0..30));
    node.flush(false);
    cluster.kill_index_node(node);
    let [ingest, index, query] =
        ["ingest", "index", "query"].map(|role| cluster.node_with(role, &["--retention", "1h"]));
    poll("the preview", || (index.metric("needle_storage_retention_held") == 1).then_some(()));
    ingest.send(&lines(30..40));
    query.flush(true);
    let confirmed = stdout_of(&query.cli(&["delete", "--retention", "--yes"]));
    assert_eq!(confirmed, "confirmed: the server will delete 40 records\n");
    poll("the retention", || {
        ingest.send(&[json!({"msg": "new"})]);
        query.flush(true);
        query.search("handled").is_empty().then_some(())
    });
    let (url, old) = (format!("{}/api/v1/logs", ingest.url()), lines(40..41)[0].to_string());
    let send = || post(&url, &[("content-type", "application/json")], old.as_bytes());
    poll("the ingest node", || (send().status == 400).then_some(()));
}
