//! Replaces the nodes of a released program one by one, while clients send and read.

use std::collections::BTreeSet;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use rustix::process::Signal;
use serde_json::json;

use crate::harness::{StopOnDrop, let_pass, poll, say, try_get, try_post};
use crate::nodes::{Cluster, Node};
use crate::records::{BATCH_RECORDS, audit, batch};

/// In the order of docs/upgrading.md.
const ROLES: [&str; 6] = ["query", "query", "index", "index", "ingest", "ingest"];
const SENDERS: u64 = 3;

#[derive(Default)]
struct Clients {
    urls: RwLock<Vec<String>>,
    acknowledged: Mutex<BTreeSet<(u64, u64)>>,
    stop: AtomicBool,
}

impl Clients {
    /// Repeats each batch at both ingest nodes in turn, until it is acknowledged.
    fn send(&self, sender: u64) {
        let mut nodes = [4, 5].into_iter().cycle();
        for number in (0..).take_while(|_| !self.stop.load(Ordering::Relaxed)) {
            let body: String = batch(sender, number).iter().map(|it| format!("{it}\n")).collect();
            poll("an acknowledgement", || {
                let url = format!("{}/api/v1/logs", self.urls.read()[nodes.next()?]);
                let headers = [("content-type", "application/x-ndjson")];
                try_post(&url, &headers, body.as_bytes()).ok().filter(|it| it.status == 200)
            });
            self.acknowledged.lock().insert((sender, number));
            let_pass(Duration::from_millis(100));
        }
    }

    /// Returns how many answers were complete. Each of them has all acknowledged records.
    fn read(&self) -> usize {
        let nodes = [0, 1].into_iter().cycle().take_while(|_| !self.stop.load(Ordering::Relaxed));
        let is_complete = |node: &usize| {
            let_pass(Duration::from_millis(200));
            let least = self.acknowledged.lock().len() as u64 * BATCH_RECORDS;
            let url = format!("{}/api/v1/count", self.urls.read()[*node]);
            let Ok(answer) = try_get(&url, &[("q", "*")]) else { return false };
            let answer = answer.json();
            let is_complete = answer["completeness"]["state"] == "complete";
            assert!(!is_complete || answer["count"].as_u64() >= Some(least), "{least}: {answer}");
            is_complete
        };
        nodes.filter(is_complete).count()
    }

    fn wait_for_batches(&self, count: usize) {
        let goal = self.acknowledged.lock().len() + count;
        poll("more batches", || (self.acknowledged.lock().len() >= goal).then_some(()));
    }
}

fn old_node(cluster: &Cluster, program: &str, role: &str) -> Node {
    let new = cluster.serve(role);
    let mut old = Command::new(program);
    Node::start(old.args(new.get_args()).env_clear().envs(cluster.environment()))
}

#[test]
#[ignore = "needs a released program"]
fn a_rolling_upgrade_under_load_loses_and_duplicates_nothing() {
    let program = std::env::var("OLD").expect("OLD names the program of a release");
    let cluster = Cluster::on(crate::servers::S3::minio_if_installed());
    cluster.configure("[cluster]\ncommit_interval_ms = 20\n[storage]\nflush_interval_ms = 1000");
    let mut nodes = ROLES.map(|role| old_node(&cluster, &program, role));
    let clients = &Clients::default();
    *clients.urls.write() = nodes.iter().map(Node::url).collect();
    let board = json!({"panels": [{"title": "", "query": "paid", "show": "number"}]});
    ureq::put(format!("{}/api/v1/boards/shop", nodes[0].url())).send_json(board).unwrap();
    let complete = std::thread::scope(|scope| {
        let stop = StopOnDrop(&clients.stop);
        for sender in 0..SENDERS {
            scope.spawn(move || clients.send(sender));
        }
        let reader = scope.spawn(|| clients.read());
        for (at, role) in ROLES.into_iter().enumerate() {
            clients.wait_for_batches(150);
            nodes[at].process.signal(Signal::TERM);
            assert_eq!(nodes[at].process.wait(), Some(0), "{}", nodes[at].process.stderr());
            nodes[at] = cluster.node(role);
            clients.urls.write()[at] = nodes[at].url();
        }
        clients.wait_for_batches(150);
        drop(stop);
        reader.join().unwrap()
    });
    let acknowledged = clients.acknowledged.lock();
    say(&format!("{} batches, {complete} complete answers", acknowledged.len()));
    nodes[0].flush(true);
    audit(&nodes[1], &acknowledged);
    for (sender, number) in acknowledged.iter().step_by(10) {
        let found = nodes[1].search(&format!("id:batch-{sender}-{number}"));
        assert_eq!(found.len() as u64, BATCH_RECORDS);
    }
    poll("a bucket with only listed shards", || cluster.unlisted_shards().is_empty().then_some(()));
    cluster.succeeds(&["check"]);

    drop(nodes);
    cluster.postgres.sql("drop schema needle cascade");
    cluster.succeeds(&["repair"]);
    let node = cluster.node("query");
    audit(&node, &acknowledged);
    assert!(node.get("/api/v1/boards", &[]).text().contains("paid"));
}
