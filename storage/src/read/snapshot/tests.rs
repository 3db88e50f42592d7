//! Tests that a predicate matches the same records in memory, in a new shard and after a restart,
//! with and without the id index.

mod compare;
mod filters;
mod histogram;
mod segments;
mod summary;
mod table;
mod templates;

use std::sync::Arc;

use bytes::Bytes;
use prometheus_client::registry::Registry;
use proptest::prelude::*;
use regex::Regex;

use super::Search;
use crate::model::{write_json_map, *};
use crate::predicate::{
    Comparison, Field, FieldTest, IdKind, IdTest, Literal, Predicate, TextTest, Wildcard,
};
use crate::settings::StoreSettings;
use crate::store::Store;
use crate::store::write_request::WriteRequest;
use crate::wal::{BodyFormat, DecodedRequest, RawRequest};

const TEXTS: [&str; 8] = [
    "payment declined for card-51",
    "Payment OK",
    "GET /cart/42",
    "",
    "U\u{308}BER straße 连接超时card51了 naïve",
    "connection refused: 10.0.0.1",
    "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa long",
    "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab other",
];
const WORDS: [&str; 12] = [
    "超时",
    "了",
    "时card51",
    "payment",
    "card",
    "51",
    "über",
    "refused",
    "missing",
    "pay",
    "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab",
    "long",
];
const REGEXES: [&str; 8] = [
    "(?i)pay.*card",
    "declined for",
    "refused: [0-9]+",
    "(?i)ber straße",
    "naïve$",
    "^GET /ca",
    "a{40}b other",
    "card-5[0-9]$|OK",
];
const IDS: [&str; 6] = [
    "7d3f9a52-11c0-4f0e-9a7b-2f6f0b1c2d3e",
    "7D3F9A5211C04F0E9A7B2F6F0B1C2D3E",
    "order-7",
    "5af7183fb1d4cf5f",
    "6554734444506566495",
    "-",
];
/// A trace, its low half as a trace of its own, and a span.
const MORE_IDS: [&str; 3] =
    ["02020202020202025af7183fb1d4cf5f", "00000000000000005af7183fb1d4cf5f", "0303030303030303"];
/// Words of texts, attributes, request ids, trace ids, span ids and links.
const ID_WORDS: [&str; 6] = [
    "card51",
    "2f6f0b1c2d3e",
    "7d3f9a5211c04f0e9a7b2f6f0b1c2d3e",
    "6554734444506566495",
    MORE_IDS[0],
    MORE_IDS[2],
];
const KEYS: [&str; 3] = ["code", "route", "tags"];

#[derive(Clone, Debug)]
struct Row {
    span: bool,
    time: u64,
    text: &'static str,
    id: Option<&'static str>,
    trace: u8,
    severity: u8,
    service: &'static str,
    attributes: Vec<(&'static str, Value)>,
}

fn any_scalar() -> impl Strategy<Value = Value> {
    prop_oneof![
        (0..4_i64).prop_map(Value::Int),
        prop_oneof![Just(0.0), Just(1.0), Just(2.5)].prop_map(Value::Double),
        prop_oneof![Just("1"), Just("1.0"), Just("/cart"), Just("x")]
            .prop_map(|text| Value::String(text.to_owned())),
        prop::sample::select(&IDS[..2]).prop_map(|id| Value::String(id.to_owned())),
        Just(Value::String("for\nCard51".to_owned())),
        any::<bool>().prop_map(Value::Bool),
        Just(Value::Empty),
    ]
}

fn any_row() -> impl Strategy<Value = Row> {
    let object = || any_scalar().prop_map(|value| Value::Map(vec![("x".to_owned(), value)]));
    let list = prop::collection::vec(prop_oneof![3 => any_scalar(), 1 => object()], 0..3);
    let value = prop_oneof![2 => any_scalar(), 2 => list.prop_map(Value::Array), 1 => object()];
    let attributes = prop::collection::vec((prop::sample::select(&KEYS[..]), value), 0..3);
    let texts = (
        prop::sample::select(&TEXTS[..]),
        prop::option::of(prop::sample::select(&IDS[..])),
        prop::sample::select(&["web", "pay"][..]),
    );
    (any::<bool>(), 0..20_u64, texts, 0..4_u8, 0..25_u8, attributes).prop_map(
        |(span, time, (text, id, service), trace, severity, attributes)| Row {
            span,
            time,
            text,
            id,
            trace,
            severity,
            service,
            attributes,
        },
    )
}

fn keys_within() -> impl Strategy<Value = Vec<String>> {
    const KEYS: [&str; 9] = [
        "code",
        "route",
        "tags",
        "tags.x",
        "exception",
        "exception.message",
        "event.name",
        "scope.name",
        "link.span_id",
    ];
    prop::collection::vec(prop::sample::select(&KEYS[..]).prop_map(str::to_owned), 1..3)
}

/// Tests of a field's value, but not of its time.
fn any_field_test() -> impl Strategy<Value = FieldTest> {
    let literal = prop::sample::select(
        &[
            "1",
            "1.0",
            "2.5",
            "/cart",
            "x",
            "TRUE",
            "web",
            "error",
            "0",
            IDS[0],
            "exception",
            "card refused",
        ][..],
    );
    let comparison = prop::sample::select(
        &[Comparison::Equal, Comparison::Equal, Comparison::GreaterOrEqual, Comparison::Less][..],
    );
    let compared = (literal, comparison).prop_map(|(text, comparison)| {
        FieldTest::Compare(
            comparison,
            Literal { severity: Severity::from_name(text), ..Literal::of(text) },
        )
    });
    prop_oneof![
        4 => compared,
        1 => Just(FieldTest::Exists),
        1 => Just(FieldTest::Wildcard(Wildcard::new("/c*t"))),
    ]
}

fn any_field() -> impl Strategy<Value = Field> {
    let keys = || {
        prop::collection::vec(
            prop::sample::select(&["code", "route", "tags", "service.name"][..])
                .prop_map(str::to_owned),
            1..3,
        )
    };
    prop_oneof![
        Just(Field::Service),
        Just(Field::Severity),
        Just(Field::Body),
        Just(Field::Name),
        Just(Field::Status),
        Just(Field::Duration),
        keys().prop_map(Field::Any),
        keys().prop_map(Field::Attribute),
        keys().prop_map(Field::Resource),
        keys_within().prop_map(Field::Anywhere),
        (prop::sample::select(&Within::ALL[..]), keys_within())
            .prop_map(|(within, keys)| Field::Within(within, keys)),
    ]
}

fn any_time_comparison() -> impl Strategy<Value = Predicate> {
    let comparison = prop::sample::select(
        &[
            Comparison::Equal,
            Comparison::Greater,
            Comparison::GreaterOrEqual,
            Comparison::Less,
            Comparison::LessOrEqual,
        ][..],
    );
    (0..20_u64, comparison).prop_map(|(nanos, comparison)| {
        let test = FieldTest::Compare(
            comparison,
            Literal { time: Some(UnixNanos(nanos)), ..Literal::default() },
        );
        Predicate::Field { field: Field::Time, test }
    })
}

/// Predicates that contain no other predicate.
fn any_single_predicate() -> impl Strategy<Value = Predicate> {
    let word = || prop::sample::select(&WORDS[..]).prop_map(str::to_owned);
    prop_oneof![
        Just(Predicate::All),
        prop_oneof![Just(Signal::Logs), Just(Signal::Spans)].prop_map(Predicate::Signal),
        word().prop_map(|word| Predicate::Text(TextTest::Word(word))),
        word().prop_map(|word| Predicate::Text(TextTest::Prefix(word))),
        prop::collection::vec(word(), 1..3)
            .prop_map(|words| Predicate::Text(TextTest::Phrase(words))),
        prop::sample::select(&REGEXES[..])
            .prop_map(|regex| Predicate::Text(TextTest::Regex(Regex::new(regex).unwrap()))),
        (any_field(), any_field_test()).prop_map(|(field, test)| Predicate::Field { field, test }),
        (
            prop::sample::select(&IDS[..]),
            prop::sample::select(&[IdKind::Any, IdKind::Request, IdKind::Trace][..])
        )
            .prop_map(|(id, kind)| IdTest::of(kind, id).map_or(Predicate::All, Predicate::Id)),
        any_time_comparison(),
        Just(Predicate::IsRoot),
        Just(Predicate::HasException),
        Just(Predicate::HasFailedResponse),
        Just(Predicate::AnyValue(TextTest::Prefix("a".to_owned()))),
        prop::sample::select(&ID_WORDS[..])
            .prop_map(|word| Predicate::AnyValue(TextTest::Word(word.to_owned()))),
        Just(Predicate::HasResource),
        prop::sample::select(&[IdKind::Any, IdKind::Request, IdKind::Trace][..])
            .prop_map(Predicate::HasId),
    ]
}

fn any_predicate() -> impl Strategy<Value = Predicate> {
    any_single_predicate().prop_recursive(3, 12, 3, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 1..4).prop_map(Predicate::And),
            prop::collection::vec(inner.clone(), 1..4).prop_map(Predicate::Or),
            inner.prop_map(|predicate| Predicate::Not(Box::new(predicate))),
        ]
    })
}

fn trace(number: u8) -> Option<TraceId> {
    // The second one is a 64-bit id padded to 128 bits.
    let high = if number == 1 { 0 } else { number };
    TraceId::from_bytes(&[[high; 8], [0x5a, 0xf7, 0x18, 0x3f, 0xb1, 0xd4, 0xcf, 0x5f]].concat())
        .filter(|_| number > 0)
}

fn decoded(rows: &[Row], signal: Signal) -> DecodedRequest {
    let (mut logs, mut spans) = (LogsBuilder::with_capacity(0), SpansBuilder::with_capacity(0));
    for row in rows.iter().filter(|row| row.span == (signal == Signal::Spans)) {
        let resource = format!(r#"{{"service.name":"{}","code":1}}"#, row.service);
        let ids = RowIds {
            trace_id: trace(row.trace),
            span_id: SpanId::from_bytes(&[row.trace + 1; 8]),
            request_id: row.id,
            more_ids: &[],
        };
        let scope = r#"{"name":"x","version":"1.0","attributes":{"code":2.5,"route":["/cart",1]}}"#;
        let scope = (row.severity % 5 == 0).then_some(scope);
        if row.span {
            spans.set_scope(scope);
            spans.set_resource(Some(&resource), Some(row.service));
            row.attributes.iter().for_each(|(key, value)| spans.attributes().push(key, value));
            let end = UnixNanos(row.time + u64::from(row.severity % 3));
            let events = if row.severity == 7 {
                r#"[{"time":1,"name":"exception","attributes":{"exception.message":"card refused"}}]"#
            } else {
                ""
            };
            let links = r#"[{"trace_id":"02020202020202025af7183fb1d4cf5f","span_id":"0303030303030303","attributes":{"code":1,"tags":[{"x":"web"}]}}]"#;
            let links = if row.severity % 6 == 1 { links } else { "" };
            spans.append(&SpanRow {
                start: UnixNanos(row.time),
                end,
                ids,
                name: row.text,
                status_code: i32::from(row.severity % 3),
                events,
                links,
                ..SpanRow::default()
            });
        } else {
            logs.set_scope(scope);
            logs.set_resource(
                (row.time % 4 > 0).then_some(&resource).map(String::as_str),
                Some(row.service),
            );
            row.attributes.iter().for_each(|(key, value)| logs.attributes().push(key, value));
            logs.append(&LogRow {
                timestamp: UnixNanos(row.time),
                ids,
                severity: Severity(row.severity),
                body: Some((ValueKind::String, row.text)),
                ..LogRow::default()
            });
        }
    }
    let records = if signal == Signal::Spans { spans.finish() } else { logs.finish() };
    DecodedRequest { signal, records, has_own_timestamps: true }
}

/// The records that match each predicate, also compared with its counts, and the records with each
/// id.
fn results(store: &Store, predicates: &[(Predicate, usize)]) -> Vec<Vec<Record>> {
    let snapshot = store.snapshot(&Tenant::default());
    let records_of = |(predicate, way): &(Predicate, usize)| {
        let search = Search {
            predicate: predicate.clone(),
            start: Some(UnixNanos(2)),
            end: Some(UnixNanos(18)),
            ascending: false,
            after: None,
            limit: 1000,
        };
        let found = snapshot.search(&search, &|| false).unwrap();
        assert_eq!(found.coverage.failures, Vec::<String>::new());
        let (count, _) = snapshot.count(predicate, search.start, search.end, &|| false).unwrap();
        assert_eq!(count, found.records.len() as u64, "the count differs from the records");
        histogram::assert_counted(&snapshot, predicate, *way);
        if way % 4 == 1 {
            let baseline = (way % 8 == 1).then(|| &predicates[way % predicates.len()].0);
            compare::assert_compared(&snapshot, predicate, baseline, way % 16 > 8);
        }
        if way.is_multiple_of(4) {
            templates::assert_templates(&snapshot, predicate, way.is_multiple_of(8));
        }
        table::assert_table(&snapshot, predicate, &found.records, *way);
        if way % 4 == 2 {
            let filter = &predicates[way % predicates.len()].0;
            filters::assert_filtered(&snapshot, filter, predicate, *way);
        }
        found.records
    };
    assert_accepted(
        &snapshot,
        &predicates.iter().map(|(predicate, _)| predicate).collect::<Vec<_>>(),
    );
    let with_id = |id: &&str| {
        let terms = IdTest::of(IdKind::Any, id).map(|test| test.terms()).unwrap_or_default();
        let found = snapshot.by_ids(&terms, &super::ExcludedRecords::nothing(), &|| false).unwrap();
        assert_eq!(found.coverage.failures, Vec::<String>::new());
        found.records
    };
    templates::assert_templates(&snapshot, &Predicate::All, false);
    predicates.iter().map(records_of).chain(IDS.iter().chain(&MORE_IDS).map(with_id)).collect()
}

/// Checks that several predicates together match the same records as each one alone.
fn assert_accepted(snapshot: &super::Snapshot, predicates: &[&Predicate]) {
    let numbers = |records: &[Record]| {
        records.iter().map(|record| record.common().record_id).collect::<Vec<_>>()
    };
    for (from, until) in
        [(0, 1_000), (7, 25), (20, 20)].map(|(from, until)| (RecordId(from), RecordId(until)))
    {
        let together = snapshot.accepted_between(from, until, predicates).unwrap();
        assert_eq!(together.next, until.min(snapshot.next_record_id()).max(from));
        for (at, predicate) in predicates.iter().enumerate() {
            let mut alone =
                numbers(&snapshot.accepted_from(from, predicate, 1_000).unwrap().records);
            alone.retain(|number| *number < until);
            let told = together
                .records
                .iter()
                .filter(|(_, matched)| matched.contains(&at))
                .map(|(record, _)| record.clone());
            assert_eq!(numbers(&told.collect::<Vec<_>>()), alone, "{predicate:?}");
        }
    }
}

fn carries(record: &Record, id: &IdTest) -> bool {
    let common = record.common();
    let own = common
        .request_ids
        .iter()
        .filter_map(|text| CanonicalId::of(text))
        .chain(common.trace_id.map(CanonicalId::of_trace));
    own.flat_map(|own| [Some(own.term()), own.low_half_term()])
        .flatten()
        .any(|term| id.terms().contains(&term))
}

/// A request of spans if its body starts with `s`, otherwise of logs.
fn raw_request(body: &Bytes) -> RawRequest {
    let format =
        if body[0] == b's' { BodyFormat::OtlpTracesJson } else { BodyFormat::OtlpLogsJson };
    RawRequest {
        tenant: Tenant::default(),
        format,
        arrival: UnixNanos(1),
        service: None,
        timezone: None,
        options: Vec::new(),
        body: body.clone(),
    }
}

/// The decoder gets the rows of each test through the body: their positions in this list.
fn check(rows: Vec<Row>, predicates: &[(Predicate, usize)], split: usize, deleted: Option<&str>) {
    let folder = tempfile::tempdir().unwrap();
    let settings = StoreSettings {
        data: folder.path().to_owned(),
        wal_segment_bytes: 64 << 10,
        // With little memory, a merge writes compound shards.
        merge_bytes_max: if split.is_multiple_of(2) { 100_000 } else { 1 << 30 },
        ..StoreSettings::default()
    };
    let rows = Arc::new(rows);
    let parts = [0..split.min(rows.len()), split.min(rows.len())..rows.len()];
    let all = rows.clone();
    let decode_part = move |part: &Bytes| {
        let signal = if part[0] == b's' { Signal::Spans } else { Signal::Logs };
        decoded(&all[parts[usize::from(part[1] - b'0')].clone()], signal)
    };
    let decode = {
        let decode_part = decode_part.clone();
        move |request: &RawRequest| Ok(decode_part(&request.body))
    };
    let open =
        || Store::open(&settings, Arc::new(decode.clone()), &mut Registry::default()).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let store = open();
    let append = |store: &Store, body: &'static str| {
        let body = Bytes::from_static(body.as_bytes());
        runtime
            .block_on(store.append(WriteRequest {
                request: raw_request(&body),
                decoded: decode_part(&body),
                idempotency_key: None,
            }))
            .unwrap();
    };
    ["l0", "s0"].into_iter().for_each(|body| append(&store, body));
    let results = |store: &Store| results(store, predicates);
    runtime.block_on(store.flush()).unwrap();
    ["l1", "s1"].into_iter().for_each(|body| append(&store, body));
    let id = deleted.and_then(|id| IdTest::of(IdKind::Any, id));
    let mut expected = results(&store);
    if let Some(id) = &id {
        expected.iter_mut().for_each(|records| records.retain(|record| !carries(record, id)));
        runtime.block_on(store.delete(&Tenant::default(), id.terms())).unwrap();
    }
    let in_memory = results(&store);
    assert_eq!(in_memory, expected, "only deleted records disappear");
    runtime.block_on(store.flush()).unwrap();
    let flushed = results(&store);
    assert_eq!(in_memory, flushed, "memory and shards differ");
    runtime.block_on(store.merge()).unwrap();
    while store.tick_id_index().unwrap() {}
    let merged = results(&store);
    assert_eq!(flushed, merged, "a merge changes results");
    drop(store);
    assert_eq!(merged, results(&open()), "a restart changes results");
    let directory = settings.data.join("_needle/ids");
    // There is none if everything was deleted before the flush.
    if directory.exists() {
        std::fs::remove_dir_all(directory).unwrap();
    }
    let store = open();
    assert_eq!(merged, results(&store), "results change without the id index");
    while store.tick_id_index().unwrap() {}
    assert_eq!(merged, results(&store), "the rebuilt id index changes results");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3, ..ProptestConfig::default() })]
    #[test]
    fn a_predicate_means_the_same_live_flushed_and_merged(
        rows in prop::collection::vec(any_row(), 1..60),
        predicates in prop::collection::vec((any_predicate(), 0..histogram::WAYS), 20),
        split in 0..60_usize,
        deleted in prop::option::of(prop::sample::select(&IDS[..])),
    ) {
        check(rows, &predicates, split, deleted);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]
    #[test]
    #[ignore = "needs soak"]
    fn live_flushed_and_merged_records_agree_on_many_predicates(
        rows in prop::collection::vec(any_row(), 1..60),
        predicates in prop::collection::vec((any_predicate(), 0..histogram::WAYS), 20),
        split in 0..60_usize,
        deleted in prop::option::of(prop::sample::select(&IDS[..])),
    ) {
        check(rows, &predicates, split, deleted);
    }
}
