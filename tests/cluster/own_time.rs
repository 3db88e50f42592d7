//! An answer depends only on the records of its own time and tenant.

use std::time::Duration;

use serde_json::{Value, json};

use crate::harness::{poll, post};
use crate::nodes::{Cluster, Node};
use crate::proxy::{Fault, Proxy};
use crate::records::lines;

/// The parameter `start` for the last hour.
pub(crate) fn hour_ago() -> String {
    (jiff::Timestamp::now() - Duration::from_secs(3_600)).to_string()
}

fn average_of_last_hour(node: &Node) -> Value {
    node.get("/api/v1/aggregate", &[("q", "* | avg(ms)"), ("start", &hour_ago())]).expect(200)
}

/// Writes a shard of an old day, and one of today.
fn flush_two_days(cluster: &Cluster) {
    cluster.configure("[storage]\nmerge_rows_max = 1");
    let node = cluster.node("all");
    node.send(&lines(0..30));
    node.flush(false);
    node.send(&[json!({"msg": "of today", "ms": 4, "request_id": "order-of-today-1"})]);
    node.flush(true);
}

#[test]
fn a_damaged_old_shard_makes_only_the_answers_on_its_time_partial() {
    let cluster = Cluster::on_files();
    flush_two_days(&cluster);
    for shard in cluster.objects("2026-01-05/") {
        std::fs::write(shard, "damaged").unwrap();
    }
    let query = cluster.node("query");
    let average = average_of_last_hour(&query);
    assert_eq!(average["completeness"]["state"], "complete", "{average}");
    let sql = |statement: &str| {
        let (headers, body) = ([("content-type", "application/json")], json!({"query": statement}));
        post(&format!("{}/api/v1/sql", query.url()), &headers, body.to_string().as_bytes())
    };
    let recent = "from logs where timestamp > now() - interval '1 hour'";
    let average = sql(&format!("select avg(ms) as mean {recent} and ms > 1 order by mean"));
    let average = average.expect(200);
    assert_eq!(average["completeness"]["state"], "complete", "{average}");
    assert_eq!(average["rows"], json!([[4.0]]));
    for route in ["/api/v1/journeys", "/api/v1/why"] {
        let answer = query.get(route, &[("start", &hour_ago())]).expect(200);
        assert_eq!(answer["completeness"]["state"], "complete", "{answer}");
    }
    assert!(!query.is_complete());
    let ids = query.get("/api/v1/ids/in-text", &[("text", "failed for order-3 again")]).expect(200);
    assert_eq!(ids["completeness"]["state"], "partial", "{ids}");
}

#[test]
fn an_old_shard_that_the_store_fails_to_read_does_not_fail_the_reads_of_others() {
    let cluster = Cluster::start();
    flush_two_days(&cluster);
    let store = Proxy::to(cluster.s3().port);
    let endpoint = format!("http://127.0.0.1:{}", store.port);
    let query = Node::start(cluster.serve("query").env("AWS_ENDPOINT_URL", endpoint));
    *store.fault.lock() = Fault::AlwaysStatus("/2026-01-05/", 500);
    let old = query.get("/api/v1/search", &[("q", "*"), ("end", "2026-01-06T00:00:00Z")]);
    assert_eq!(old.expect(200)["completeness"]["state"], "partial");
    let average = average_of_last_hour(&query);
    assert_eq!(average["completeness"]["state"], "complete", "{average}");
}

#[test]
fn a_backlog_makes_only_the_answers_on_its_tenant_and_time_partial() {
    let cluster = Cluster::on_files();
    cluster.configure(
        "[cluster]\ncommit_interval_ms = 10\n\
         [storage]\nmemtable_bytes_max = 131072\nflush_bytes = 65536\n",
    );
    let [busy, quiet] = ["busy", "quiet"].map(|tenant| {
        let token = cluster.succeeds(&["token", "create", "--scope=admin", "--tenant", tenant]);
        format!("Bearer {}", token.trim())
    });
    let ingest = cluster.node("ingest");
    let send = |bearer: &str, numbers| {
        let body: String = lines(numbers).iter().map(|it| format!("{it}\n")).collect();
        let headers = [("authorization", bearer), ("content-type", "application/x-ndjson")];
        post(&format!("{}/api/v1/logs", ingest.url()), &headers, body.as_bytes()).expect(200);
    };
    let early = cluster.node("query");
    // At the same time, so that log objects have records of both.
    for number in 0..100 {
        std::thread::scope(|scope| {
            scope.spawn(|| send(&busy, number * 30..(number + 1) * 30));
            scope.spawn(|| (number % 10 == 0).then(|| send(&quiet, number..number + 1)));
        });
    }
    for node in [early, cluster.node("query")] {
        let count = |bearer: &str, range: &str| {
            let url = format!("{}/api/v1/count?q=*{range}", node.url());
            crate::harness::request_with("GET", &url, &[("authorization", bearer)]).expect(200)
        };
        let is_complete = |answer: &Value| answer["completeness"]["state"] == "complete";
        assert!(!is_complete(&count(&busy, "")));
        assert!(is_complete(&count(&busy, &format!("&start={}", hour_ago()))));
        let own = poll("the quiet tenant", || Some(count(&quiet, "")).filter(is_complete));
        assert_eq!(own["count"], 10);
    }
}

#[test]
fn a_statement_on_a_time_range_knows_the_attributes_of_all_its_scans_and_of_other_times() {
    let cluster = Cluster::on_files();
    let node = cluster.node("all");
    node.send(&[json!({"time": "2026-01-05T10:00:00Z", "msg": "old", "rare": 7, "ms": 0.5})]);
    node.flush(false);
    node.send(&[json!({"msg": "new", "ms": 4})]);
    node.flush(false);
    let recent = "from logs where timestamp > now() - interval '1 hour'";
    for (statement, rows) in [
        (format!("select sum(rare) {recent}"), json!([[null]])),
        (format!("select (select min(ms) from logs), count(*) {recent}"), json!([[0.5, 1]])),
        (format!("select min(ms) {recent} or body = 'old'"), json!([[0.5]])),
    ] {
        let (headers, body) = ([("content-type", "application/json")], json!({"query": statement}));
        let url = format!("{}/api/v1/sql", node.url());
        let answer = post(&url, &headers, body.to_string().as_bytes()).expect(200);
        assert_eq!(answer["rows"], rows, "{statement}");
    }
}
