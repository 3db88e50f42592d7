//! Checks the rows that tiers select against the rows that match.

use arrow::array::RecordBatch;
use proptest::prelude::*;
use proptest::sample::select;

use crate::model::{RecordsView, Signal, SpanRow, SpansBuilder, UnixNanos, Value};
use crate::predicate::{Comparison, Field, FieldTest, Literal, Predicate};
use crate::shard::tests::opened;
use crate::shard::{OutlierRows, ShardReader};

/// A service, a duration and the value of the attribute `n`.
type Row = (String, u64, Value);

fn shard(rows: impl IntoIterator<Item = Row>) -> (ShardReader, Vec<RecordBatch>) {
    let mut spans = SpansBuilder::with_capacity(0);
    for (service, duration_ns, value) in rows {
        spans.set_service(Some(&service));
        spans.attributes().push("n", &value);
        let status_code = if duration_ns % 50 == 7 { 2 } else { duration_ns as i32 & 1 };
        spans.append(&SpanRow { end: UnixNanos(duration_ns), status_code, ..SpanRow::default() });
    }
    let reader = opened(Signal::Spans, spans.finish());
    let batches = reader.batches().unwrap();
    (reader, batches)
}

fn compare(field: Field, comparison: Comparison, text: &str) -> Predicate {
    Predicate::Field { field, test: FieldTest::Compare(comparison, Literal::of(text)) }
}

fn attribute() -> Field {
    Field::Attribute(vec!["n".to_owned()])
}

/// The number of selected rows, if the tiers narrow the search. No match may be missing.
fn selected(
    (reader, batches): &(ShardReader, Vec<RecordBatch>),
    conditions: &[Predicate],
) -> Option<u64> {
    let OutlierRows { rows, decided } = reader.outlier_rows(conditions)?;
    let [batch] = batches.as_slice() else { panic!("the shards of these tests are one batch") };
    let view = RecordsView::new(Signal::Spans, batch);
    for row in 0..view.len() {
        let mut results = conditions.iter().map(|condition| condition.matches(&view, row));
        if rows.contains(row as u32) {
            assert!(results.zip(&decided).all(|(matches, decided)| matches || !decided), "{row}");
        } else {
            assert!(results.any(|matches| !matches), "row {row} is missing");
        }
    }
    Some(rows.len())
}

fn requests(services: u64) -> impl Iterator<Item = Row> {
    let status = |n| Value::Int(if n % 99 == 0 { 503 } else { 200 });
    (0..8_000).map(move |n| (format!("s{}", n % services), n, status(n)))
}

#[test]
fn the_selected_rows_grow_with_the_matches() {
    let shard = shard(requests(4));
    let service = compare(Field::Service, Comparison::Equal, "s0");
    let slower = |text| compare(Field::Duration, Comparison::GreaterOrEqual, text);
    let failed = compare(attribute(), Comparison::Greater, "200");
    assert_eq!(selected(&shard, &[slower("8us")]), Some(0));
    assert_eq!(selected(&shard, &[service.clone(), slower("7900ns")]), Some(32), "25 match");
    assert_eq!(selected(&shard, &[service.clone(), slower("1us")]), None);
    assert_eq!(selected(&shard, &[service, slower("1us"), failed]), Some(21));
    assert_eq!(selected(&shard, &[compare(Field::Status, Comparison::Equal, "error")]), Some(160));
}

#[test]
fn very_many_services_share_their_tiers() {
    let service = compare(Field::Service, Comparison::Equal, "s0");
    let failed = compare(attribute(), Comparison::Equal, "503");
    assert_eq!(selected(&shard(requests(300)), &[service, failed]), Some(81));
}

#[test]
fn a_value_of_another_type_makes_an_attribute_be_scanned() {
    let as_text = ("s0".to_owned(), 1, Value::String("503".to_owned()));
    let failed = compare(attribute(), Comparison::Equal, "503");
    assert_eq!(selected(&shard(requests(4).chain([as_text])), &[failed]), None);
}

/// Numbers at which 32 or 64 bits round, and others.
const NUMBERS: [&str; 14] = [
    "-0",
    "0",
    "-3",
    "2",
    "0.1",
    "2.0000001",
    "40",
    "16777216",
    "16777217",
    "9007199254740992",
    "9007199254740993",
    "1e300",
    "inf",
    "NaN",
];

fn any_condition() -> impl Strategy<Value = Predicate> {
    use Comparison::*;
    let test =
        || (select(&[Equal, Greater, GreaterOrEqual, Less, LessOrEqual][..]), select(&NUMBERS[..]));
    let one = prop_oneof![
        3 => test().prop_map(|(how, text)| compare(attribute(), how, text)),
        2 => test().prop_map(|(how, text)| compare(Field::Duration, how, &format!("{text}ns"))),
        1 => select(&["ok", "error"][..]).prop_map(|text| compare(Field::Status, Equal, text)),
        2 => "[ab]".prop_map(|name| compare(Field::Service, Equal, &name)),
    ]
    .boxed();
    prop_oneof![
        4 => one.clone(),
        1 => prop::collection::vec(one.clone(), 0..3).prop_map(Predicate::Or),
        1 => one.prop_map(|inner| Predicate::Not(Box::new(inner))),
    ]
}

fn any_number() -> impl Strategy<Value = String> {
    prop_oneof![8 => "[0-2]", 1 => "[1-9][0-9]", 1 => select(&NUMBERS[..]).prop_map(str::to_owned)]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn no_match_is_missed_and_decided_conditions_hold(
        rows in prop::collection::vec(("[ab]", any_number(), any_number()), 1..150),
        are_doubles: bool,
        queries in prop::collection::vec(prop::collection::vec(any_condition(), 1..4), 40),
    ) {
        let shard = shard(rows.into_iter().map(|(service, duration, number)| {
            let double = Value::Double(number.parse().unwrap());
            let value = if are_doubles { double } else { Value::Int(number.parse().unwrap_or(1)) };
            (service, duration.parse().unwrap_or(7), value)
        }));
        for conditions in queries {
            selected(&shard, &conditions);
        }
    }
}
