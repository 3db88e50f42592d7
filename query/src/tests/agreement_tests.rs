//! Tests that a condition, the same `where` and the same SQL select the same records, and that each
//! says how many values it has skipped.

use needle_storage::model::{Tenant, Value};
use proptest::prelude::*;

use super::name_tests::log;
use super::test_store::{Row, TestStore, texts};
use crate::Query;
use crate::response::AggregateRequest;

/// Values of every type, and texts that look like another type.
const VALUES: [&str; 19] = [
    "0",
    "1",
    "2",
    "-3",
    "10",
    "1.0",
    "1.5",
    "1e21",
    r#""1""#,
    r#""2.5""#,
    r#""10""#,
    r#""-3""#,
    r#""x""#,
    r#""""#,
    r#""12s""#,
    r#""true""#,
    "true",
    "false",
    "null",
];
const OPERATORS: [&str; 5] = ["=", "<", "<=", ">", ">="];
const NUMBERS: [&str; 5] = ["1", "2", "1.5", "-3", "9"];

/// The count of an answer, and the number of skipped values in its notes.
fn outcome(table: &crate::Table) -> (u64, u64) {
    let notes = table.notes.texts().into_iter().filter(|note| note.contains(" of `v` w"));
    let skipped = notes.filter_map(|note| note.split(' ').next()?.parse::<u64>().ok());
    (texts(table)[0][0].parse().expect("a count"), skipped.sum())
}

fn of_query(store: &TestStore, text: &str) -> (u64, u64) {
    let query = Query::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
    let request = AggregateRequest { query, ..AggregateRequest::default() };
    let table = store.runtime.block_on(store.engine().aggregate(&Tenant::default(), request));
    outcome(&table.unwrap_or_else(|error| panic!("{text}: {error}")))
}

fn of_sql(store: &TestStore, condition: &str) -> (u64, u64) {
    let statement = format!("SELECT count(*) FROM logs WHERE {condition}");
    let table = store.runtime.block_on(store.engine().sql(&Tenant::default(), statement));
    outcome(&table.unwrap_or_else(|error| panic!("{condition}: {error}")))
}

/// The number that a value stands for.
fn number(value: &Value) -> Option<f64> {
    match value {
        Value::Int(number) => Some(*number as f64),
        Value::Double(number) => Some(*number),
        Value::String(text) => text.parse().ok(),
        _ => None,
    }
}

fn holds(value: f64, operator: &str, literal: f64) -> bool {
    match value.total_cmp(&literal) {
        std::cmp::Ordering::Less => operator.starts_with('<'),
        std::cmp::Ordering::Equal => operator.ends_with('='),
        std::cmp::Ordering::Greater => operator.starts_with('>'),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn a_condition_where_and_sql_agree_on_mixed_types(
        values in prop::collection::vec(prop::sample::select(&VALUES[..]), 0..24),
        literal in prop::sample::select(&NUMBERS[..]),
    ) {
        // With a number and a text, SQL has a column of mixed types.
        let values = values.into_iter().chain(["7", r#""y""#]);
        let rows: Vec<Row> = values.map(|json| log("v", json)).collect();
        let store = TestStore::of(&rows);
        let values = rows.iter().filter_map(|row| row.attribute("v"));
        let numbers = Vec::from_iter(values.clone().filter_map(number));
        let is_value = |value: &&Value| **value != Value::Empty && value.as_str() != Some("");
        let present = values.filter(is_value).count();
        for operator in OPERATORS {
            let bound: f64 = literal.parse().expect("a number");
            let count = numbers.iter().filter(|value| holds(**value, operator, bound)).count();
            // A value of another type is not equal, so equality skips nothing.
            let skipped = if operator == "=" { 0 } else { present - numbers.len() };
            let wanted = (count as u64, skipped as u64);
            for text in [
                format!("v{operator}{literal} | count()"),
                format!("* | where v{operator}{literal} | count()"),
                format!("* | set w = 1 | where v{operator}{literal} | count()"),
            ] {
                prop_assert_eq!(of_query(&store, &text), wanted, "{}", text);
            }
            let condition = format!("v {operator} {literal}");
            let (count, skipped) = of_sql(&store, &condition);
            prop_assert_eq!(count, wanted.0, "{}", condition);
            // For `=`, SQL also reads the column as numbers.
            prop_assert!(operator == "=" || skipped == wanted.1, "{}: {}", condition, skipped);
        }
    }
}
