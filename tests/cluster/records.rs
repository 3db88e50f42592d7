//! Generates records, and checks that a node has each of them once.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::nodes::Node;

pub(crate) const BATCH_RECORDS: u64 = 20;

/// A log line of a request that passes several services.
fn line(n: u64) -> Value {
    let service = ["front", "cart", "bank"][n as usize % 3];
    json!({
        "time": format!("2026-01-05T10:{:02}:{:02}.{:03}Z", n / 60 % 60, n % 60, n % 1000),
        "service": service, "level": if n.is_multiple_of(7) { "error" } else { "info" },
        "msg": format!("{service} handled step {n}"), "request_id": format!("order-{}", n / 6),
        "ms": n % 90,
    })
}

pub(crate) fn lines(range: std::ops::Range<u64>) -> Vec<Value> {
    range.map(line).collect()
}

/// A batch of one sender. A sender repeats a batch until it is acknowledged, as exporters do.
pub(crate) fn batch(sender: u64, number: u64) -> Vec<Value> {
    let record = |at: u64| {
        let order = number * BATCH_RECORDS + at;
        json!({
            "time": format!("2026-01-05T{:02}:{:02}:{:02}Z", order / 3600 % 24, order / 60 % 60, order % 60),
            "service": format!("sender-{sender}"), "msg": format!("{sender}/{number}/{at}"),
            "request_id": format!("batch-{sender}-{number}"),
        })
    };
    (0..BATCH_RECORDS).map(record).collect()
}

/// Checks that each acknowledged batch is found once and whole, and no other in part.
pub(crate) fn audit(node: &Node, acknowledged: &BTreeSet<(u64, u64)>) {
    let mut found: BTreeMap<(u64, u64), Vec<u64>> =
        acknowledged.iter().map(|batch| (*batch, Vec::new())).collect();
    for record in node.search("*") {
        let body = record["body"].as_str().unwrap();
        let mut parts = body.split('/').map(|part| part.parse::<u64>().unwrap());
        let [sender, number, at] = [(); 3].map(|()| parts.next().unwrap());
        found.entry((sender, number)).or_default().push(at);
    }
    for (batch, mut records) in found {
        records.sort_unstable();
        assert_eq!(records, Vec::from_iter(0..BATCH_RECORDS), "{batch:?} is lost, or doubled");
    }
}

/// Checks that a server has exactly the first `count` of [`lines`].
#[track_caller]
pub(crate) fn assert_has_lines(url: &str, count: u64) {
    let records = crate::harness::search_at(url, &[("q", "*"), ("limit", "1000")]);
    let step = |record: &Value| record["body"].as_str()?.rsplit(' ').next()?.parse().ok();
    let mut steps: Vec<u64> = records.iter().map(|record| step(record).unwrap()).collect();
    steps.sort_unstable();
    assert_eq!(steps, Vec::from_iter(0..count));
}
