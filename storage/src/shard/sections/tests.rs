//! Tests which services get a section, and that sections change no answer.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::array::{RecordBatch, UInt64Array};
use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::model::{
    AttributesBuilder, LogRow, LogsBuilder, RowIds, Signal, TraceId, UnixNanos, Value, column,
};
use crate::predicate::{Comparison, Field, FieldTest, Literal, Predicate};
use crate::shard::tests::{opened, stored};
use crate::shard::{Projection, ShardReader, sort_order, verify_shard};

/// Logs of some services in turn, in journeys of so many rows.
fn logs(
    (rows, services, journey_rows): (usize, usize, usize),
    attributes: impl Fn(&mut AttributesBuilder, usize, usize),
) -> RecordBatch {
    let mut logs = LogsBuilder::with_capacity(0);
    for row in 0..rows {
        let (service, journey) = (row % services, row / journey_rows + 1);
        let resource = format!(r#"{{"zone":"z{}","cloud":{{"id":{service}}}}}"#, service % 2);
        logs.set_resource(Some(&resource), Some(&format!("s{service:02}")));
        attributes(logs.attributes(), service, row);
        let request = format!("request-{journey}");
        let trace_id = TraceId::from_bytes(&(journey as u128).to_be_bytes());
        logs.append(&LogRow {
            timestamp: UnixNanos(row as u64),
            ids: RowIds { trace_id, request_id: Some(&request), ..RowIds::default() },
            ..LogRow::default()
        });
    }
    let (schema, mut columns, _) = logs.finish().into_parts();
    let record_ids = UInt64Array::from_iter_values(0..rows as u64);
    columns[schema.index_of(column::RECORD_ID).unwrap()] = Arc::new(record_ids);
    RecordBatch::try_new(schema, columns).unwrap()
}

fn common_key(attributes: &mut AttributesBuilder, _: usize, row: usize) {
    attributes.push_int("code", row as i64 % 7);
}

fn own_keys(attributes: &mut AttributesBuilder, service: usize, row: usize) {
    common_key(attributes, service, row);
    attributes.push_int(&format!("own{service}.ms"), row as i64);
    attributes.push_str(&format!("own{service}.state"), "paid");
}

/// The sections, and the number of times that the service changes from one row to the next.
fn divided(batch: &RecordBatch) -> (Sections, usize) {
    let view = RecordsView::new(Signal::Logs, batch);
    let (rows, sections) = sort_order::sort(std::slice::from_ref(&view));
    let changes = rows.windows(2).filter(|it| view.service(it[0].1) != view.service(it[1].1));
    (sections, changes.count())
}

#[test]
fn services_that_share_journeys_and_keys_stay_together() {
    let one = Sections { shared_rows: None, page_rows: PAGE_ROWS, repeats_ids: false };
    assert_eq!(divided(&logs((400, 10, 5), common_key)), (one, 399));
    assert_eq!(divided(&logs((400, 1, 5), own_keys)), (one, 0));
}

#[test]
fn a_service_with_its_own_keys_or_journeys_has_a_section() {
    let apart = Sections { shared_rows: Some(0), page_rows: SMALL_PAGE_ROWS, repeats_ids: false };
    assert_eq!(divided(&logs((400, 10, 1), common_key)), (apart, 9));
    assert_eq!(
        divided(&logs((400, 10, 5), own_keys)),
        (Sections { repeats_ids: true, ..apart }, 9)
    );
    assert_eq!(divided(&logs((6_000, 5, 1), common_key)).0.page_rows, MEDIUM_PAGE_ROWS);
    let one_has_keys = |attributes: &mut AttributesBuilder, service, row| match service {
        3 => own_keys(attributes, service, row),
        _ => common_key(attributes, service, row),
    };
    let (sections, changes) = divided(&logs((400, 10, 5), one_has_keys));
    assert_eq!((sections.shared_rows, sections.page_rows, changes), (Some(360), PAGE_ROWS, 360));
}

#[test]
fn a_service_or_its_key_leads_to_its_own_pages() {
    const SERVICES: usize = 50;
    let batch = logs((SERVICES * 600, SERVICES, 8), own_keys);
    let (meta, bytes) = stored(Signal::Logs, batch.clone());
    assert_eq!(verify_shard(&meta.path, &bytes.into(), None).unwrap().faults, [""; 0]);
    let shard = opened(Signal::Logs, batch);
    let key = |key: &str| Field::Anywhere(vec![key.to_owned()]);
    for predicate in [
        Predicate::compare(Field::Service, Comparison::Equal, "s07"),
        Predicate::compare(key("own7.ms"), Comparison::Greater, "0"),
        Predicate::Field { field: key("own7"), test: FieldTest::Exists },
    ] {
        let rows = shard.among_all(shard.narrow(&predicate));
        assert_eq!(matches(&shard, &predicate).len(), 600, "{predicate:?}");
        // A fingerprint may name a page too many.
        assert!(shard.rows_around(&rows) <= 5 * u64::from(SMALL_PAGE_ROWS), "{predicate:?}");
    }
}

/// The matching rows, from whole records.
fn matches(shard: &ShardReader, predicate: &Predicate) -> BTreeSet<u32> {
    let mut found = BTreeSet::new();
    let read = shard.read(&shard.all(), Projection::Records, &mut |view, numbers| {
        let all = Vec::from_iter(0..view.len() as u32);
        found.extend(predicate.select(view, &all).iter().map(|row| numbers[*row as usize]));
        Ok(true)
    });
    read.map(|()| found).unwrap()
}

#[test]
fn an_object_with_a_long_name_is_found() {
    let object = "a.".repeat(200) + "z";
    let key = format!("{object}.member");
    let shard =
        opened(Signal::Logs, logs((20, 2, 1), |attributes, _, _| attributes.push_int(&key, 1)));
    let predicate =
        Predicate::Field { field: Field::Anywhere(vec![object]), test: FieldTest::Exists };
    assert_eq!(matches(&shard, &predicate).len(), 20);
    assert_eq!(shard.among_all(shard.narrow(&predicate)), shard.all());
}

const KEYS: [&str; 8] = ["a", "a.b", "a.b.c", "b", "zone", "cloud", "cloud.id", "c."];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn the_pages_of_a_key_have_all_its_matches(
        values in prop::collection::vec(
            (0..1_500_usize, select(&KEYS[..]), select(&["1", "1.5", "null", r#"[{"b":{"c":2}}]"#][..])),
            0..12,
        ),
        has_many_keys in any::<bool>(),
    ) {
        let shard = opened(Signal::Logs, logs((1_500, 6, 1), |attributes, _, row| {
            if has_many_keys {
                attributes.push_int(&format!("k{}", row % 35), 1);
            }
            for (_, key, json) in values.iter().filter(|it| it.0 == row) {
                attributes.push(key, &Value::from_json(json).unwrap());
            }
        }));
        let places = [Field::Attribute, Field::Any, Field::Anywhere, Field::Resource];
        let tests = [FieldTest::Exists, FieldTest::Compare(Comparison::Greater, Literal::of("0"))];
        for (key, place) in KEYS.iter().flat_map(|key| places.map(|place| (key, place))) {
            for test in tests.clone() {
                let predicate = Predicate::Field { field: place(vec![(*key).to_owned()]), test };
                let rows = shard.among_all(shard.narrow(&predicate));
                let missed = matches(&shard, &predicate).into_iter().find(|it| !rows.contains(*it));
                prop_assert_eq!(missed, None, "{:?}", predicate);
            }
        }
    }
}
