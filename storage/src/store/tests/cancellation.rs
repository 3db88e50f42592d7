//! Tests how often a search checks for cancellation. A search on one thread checks once for each
//! piece of its work, so the number of checks also measures its cost.

use std::cell::Cell;

use regex::Regex;

use super::{incoming, open, word};
use crate::model::Tenant;
use crate::predicate::{Comparison, Field, FieldTest, Literal, Predicate, TextTest};
use crate::read::snapshot::{ReadError, Search, Snapshot};
use crate::store::Store;

/// Stores 800 records in a shard and 400 in memory. Returns them for a search on one thread.
async fn fill(store: &Store) -> Snapshot {
    for part in 0..3 {
        let lines = Vec::from_iter((0..400).map(|n| format!("{n} r{n} line {part} of {}", n % 7)));
        store.append(incoming(&lines.join("\n"))).await.unwrap();
        if part == 1 {
            store.flush().await.unwrap();
        }
    }
    store.snapshot(&Tenant::default()).on_one_thread()
}

fn search_for(predicate: Predicate) -> Search {
    Search { predicate, start: None, end: None, ascending: false, after: None, limit: usize::MAX }
}

fn not(predicate: Predicate) -> Predicate {
    Predicate::Not(Box::new(predicate))
}

#[tokio::test]
async fn a_cancelled_query_has_a_complete_result_or_none() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let snapshot = fill(&store).await;
    let prefix = Predicate::Text(TextTest::Prefix("6".to_owned()));
    let search = search_for(Predicate::Or(vec![word("3"), word("5"), not(word("of")), prefix]));
    let whole = snapshot.search(&search, &|| false).unwrap().records;
    let is_cancelled_after = |patience: u32| {
        let checks = Cell::new(0);
        match snapshot.search(&search, &|| checks.replace(checks.get() + 1) >= patience) {
            Err(error) => {
                assert_eq!(error, ReadError::Cancelled);
                assert!(checks.get() <= patience + 20, "it continues after it was cancelled");
                true
            }
            Ok(found) => {
                assert_eq!(found.records, whole);
                false
            }
        }
    };
    let checks = (0..).take_while(|patience| is_cancelled_after(*patience)).count();
    assert!(checks > 10, "it checks for cancellation only {checks} times");
}

#[tokio::test]
async fn expensive_patterns_and_a_thousand_alternatives_need_few_passes_over_the_rows() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let snapshot = fill(&store).await;
    let cost = |predicate: Predicate| {
        let checks = Cell::new(0_u32);
        let count = || {
            checks.set(checks.get() + 1);
            false
        };
        let found = snapshot.search(&search_for(predicate), &count).unwrap();
        assert!(found.records.is_empty());
        checks.get()
    };
    let texts = || (0..1_000).map(|n| format!("w{n}"));
    let any = |condition: &dyn Fn(String) -> Predicate| {
        Predicate::Or(Vec::from_iter(texts().map(condition)))
    };
    let equal = |field: Field, text: String| {
        let test = FieldTest::Compare(Comparison::Equal, Literal::of(&text));
        Predicate::Field { field, test }
    };
    let unwanted = texts().chain(["line".to_owned()]).map(|text| not(word(&text)));
    let pattern = |text: &str| Predicate::Text(TextTest::Regex(Regex::new(text).unwrap()));
    let cases = [
        ("nested repetition", pattern("(e+)+$")),
        ("runs of anything", pattern(".*.*.*x")),
        ("alternatives within a repetition", pattern("(1|11|111)*b$")),
        ("letters of any alphabet", pattern(r"(\w+\s*){5}!")),
        ("a large repetition", pattern("1{1000}b")),
        ("words", any(&|text| word(&text))),
        ("prefixes", any(&|text| Predicate::Text(TextTest::Prefix(text)))),
        ("phrases", any(&|text| Predicate::Text(TextTest::Phrase(vec!["of".to_owned(), text])))),
        ("messages", any(&|text| equal(Field::Body, text))),
        ("values", any(&|text| equal(Field::Any(vec!["service.name".to_owned()]), text))),
        ("unwanted words", Predicate::And(Vec::from_iter(unwanted))),
    ];
    // This search reads every word of every record.
    let one_pass = cost(Predicate::And(vec![not(word("line")), not(word("of"))]));
    for (name, predicate) in cases {
        let checks = cost(predicate);
        assert!(checks < 10 * one_pass, "{name}: {checks} checks, and {one_pass} for one pass");
    }
}
