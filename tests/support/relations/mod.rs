//! Compares random steps and relations with a few lines that walk the answers of
//! `/api/v1/journey/{id}`.

mod queries;
mod records;
mod walk;

use serde_json::{Value, json};

use crate::harness::{search_at, try_get};
use crate::random::Random;
use queries::{End, Query};
pub use records::Shop;
use walk::Walker;

/// Runs `count` random queries on a server that has the records of the shop. Panics at the first
/// one whose answer differs.
pub fn check(url: &str, shop: &Shop, seed: u64, count: u64) {
    let walker = Walker::new(url, shop);
    let mut with_rows = 0;
    for number in 0..count {
        let query = Query::any(&mut Random::of(seed, number));
        let (mut found, mut expected) = (ask(url, &query), walker.answer(&query));
        found.sort_by_key(Value::to_string);
        expected.sort_by_key(Value::to_string);
        let only = |one: &[Value], other: &[Value]| {
            json!(one.iter().filter(|row| !other.contains(row)).take(8).collect::<Vec<_>>())
        };
        assert!(
            found == expected,
            "seed {seed}, query {number}: {query} in {:?}\nunexpected rows: {}\nmissing rows: {}",
            query.range,
            only(&found, &expected),
            only(&expected, &found)
        );
        with_rows += u64::from(!expected.is_empty());
    }
    assert!(with_rows * 3 > count, "only {with_rows} of {count} queries have rows");
}

fn ask(url: &str, query: &Query) -> Vec<Value> {
    let text = query.to_string();
    let range = query.range.map(|range| [range.0, range.1].map(records::time_of));
    let mut parameters = vec![("q", text.as_str())];
    parameters.extend(range.iter().flat_map(|[start, end]| [("start", &**start), ("end", &**end)]));
    if query.end == End::Records {
        parameters.push(("limit", "10000"));
        let row = |record: &Value| json!([record["attributes"]["n"], record["attributes"]["w"]]);
        return search_at(url, &parameters).iter().map(row).collect();
    }
    let answer = try_get(&format!("{url}/api/v1/aggregate"), &parameters).unwrap();
    assert_eq!(answer.status, 200, "{text}: {}", answer.text());
    answer.json()["rows"].as_array().unwrap().clone()
}
