//! Tests that a name means the same in conditions, groups, functions, facets and the heat map.

use std::collections::BTreeMap;

use needle_storage::model::{Tenant, Value};
use proptest::prelude::*;

use super::test_store::{Row, TestStore, WITHOUT_RESOURCE, texts};
use crate::Query;
use crate::response::{AggregateRequest, FieldValuesRequest, HistogramRequest};

const UUID: &str = "7d3f9a52-11c0-4f0e-9a7b-2f6f0b1c2d3e";

pub(crate) fn log(key: &'static str, json: &str) -> Row {
    Row {
        span: false,
        second: 1,
        service: WITHOUT_RESOURCE,
        severity: 9,
        text: "paid",
        duration_ns: 0,
        trace: 0,
        request: None,
        attributes: vec![(key, Value::from_json(json).expect("JSON"))],
    }
}

pub(crate) fn span(duration_ns: i64) -> Row {
    let attributes = Vec::new();
    Row { span: true, service: "till", text: "GET", duration_ns, attributes, ..log("", "0") }
}

fn rows(store: &TestStore, text: &str) -> Vec<Vec<String>> {
    let query = Query::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
    let request = AggregateRequest { query, ..AggregateRequest::default() };
    let table = store.runtime.block_on(store.engine().aggregate(&Tenant::default(), request));
    texts(&table.unwrap_or_else(|error| panic!("{text}: {error}")))
}

/// The number of matching records with each value.
fn groups(store: &TestStore, filter: &str, name: &str) -> BTreeMap<String, u64> {
    let rows = rows(store, &format!("{filter} | count() by {name}")).into_iter();
    rows.map(|row| (row[0].clone(), row[1].parse().expect("a count"))).collect()
}

fn facet(store: &TestStore, name: &str) -> BTreeMap<String, u64> {
    let request =
        FieldValuesRequest { name: name.to_owned(), limit: Some(100), ..Default::default() };
    let answer = store.runtime.block_on(store.engine().field_values(&Tenant::default(), request));
    let answer = answer.unwrap_or_else(|error| panic!("{name}: {error}"));
    let without = (answer.without > 0).then(|| ("none".to_owned(), answer.without));
    answer.values.into_iter().map(|it| (it.value, it.count)).chain(without).collect()
}

const ATTRIBUTES: [(&str, &[&str]); 17] = [
    ("status", &["500", "\"500\"", "\"failed\"", "\"error\"", "null"]),
    ("status_code", &["404", "\"ok\"", "\"NaN\""]),
    ("http.status_code", &["500"]),
    ("name", &["\"al\"", "\"GET\"", "7", "null"]),
    ("app", &["\"shop\""]),
    ("kind", &["\"Pod\""]),
    ("event", &["\"login\""]),
    ("id", &["7", "\"j-7\""]),
    ("request", &["\"GET /cart\""]),
    ("msg", &["\"hello\""]),
    ("duration_ms", &["1500", "\"1500\"", "0.25", "\"4.1s\"", "\"-\""]),
    ("took", &["\"1.5s\"", "\"4100ms\"", "15"]),
    ("request_time", &["4.1", "\"1.500\""]),
    ("duration", &["\"1500ms\"", "900"]),
    ("deployment.environment", &["\"prod\""]),
    ("host", &["\"web\"", "null"]),
    ("retry", &["true", "3"]),
];

/// Each name, and the records that have only one value under it.
const NAMES: [(&str, &str); 15] = [
    ("status", "*"),
    ("status_code", "*"),
    ("name", "*"),
    ("duration", "*"),
    ("env", "*"),
    ("host", "*"),
    ("retry", "*"),
    ("service", "*"),
    ("lvl", "*"),
    ("levelname", "*"),
    ("app", "-attr.app:*"),
    ("kind", "-attr.kind:*"),
    ("event", "-attr.event:*"),
    ("msg", "-attr.msg:*"),
    ("id", "-trace:*"),
];

fn any_row() -> impl Strategy<Value = Row> {
    let attributes = ATTRIBUTES.iter().flat_map(|(key, all)| all.iter().map(|json| (*key, *json)));
    let services = prop::sample::select(&[WITHOUT_RESOURCE, "till"][..]);
    let logs = (prop::sample::select(attributes.collect::<Vec<_>>()), services, 0..2_u8)
        .prop_map(|((key, json), service, trace)| Row { service, trace, ..log(key, json) });
    let spans = (prop::sample::select(&[1_500_000_000, 4_100_000_000][..]), 0..3_u8)
        .prop_map(|(duration_ns, severity)| Row { severity, ..span(duration_ns) });
    prop_oneof![5 => logs, 1 => spans]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4, ..ProptestConfig::default() })]
    #[test]
    fn a_group_has_the_records_that_its_value_finds(
        all in prop::collection::vec(any_row(), 60..120),
    ) {
        let store = TestStore::of(&all);
        for (name, single) in NAMES {
            let of_all = groups(&store, "*", name);
            prop_assert_eq!(&facet(&store, name), &of_all, "{}", name);
            let of_single = groups(&store, single, name);
            for (value, count) in of_all.iter().filter(|(value, _)| *value != "none") {
                let unit = if name == "duration" { "ns" } else { "" };
                let condition = format!("{name}:\"{value}{unit}\"");
                let found = groups(&store, &condition, name);
                prop_assert_eq!(found.get(value), Some(count), "{}", condition);
                let found = store.count(&format!("{single} {condition}")).count;
                prop_assert_eq!(found, of_single.get(value).copied().unwrap_or(0), "{}", condition);
            }
        }
    }
}

#[test]
fn the_attributes_of_logs_are_read_by_their_names() {
    let mut failed = span(3_000_000_000);
    (failed.severity, failed.attributes) = (2, log("http.status_code", "503").attributes);
    let store = TestStore::of(&[
        log("status", "500"),
        Row { severity: 17, ..log("duration_ms", "2000") },
        failed,
        log("name", "\"al\""),
        log("took", "\"1.5s\""),
    ]);
    for _ in 0..2 {
        let statuses = [["none", "3"], ["500", "1"], ["error", "1"]];
        assert_eq!(rows(&store, "| count() by status"), statuses);
        assert_eq!(rows(&store, "| count(name), max(status)"), [["2", "503"]]);
        assert_eq!(rows(&store, "| count() by app"), [[WITHOUT_RESOURCE, "4"], ["none", "1"]]);
        let durations = rows(&store, "| count(duration), min(duration), sum(duration)");
        assert_eq!(durations, [["3", "1500000000", "6500000000"]]);

        let (engine, tenant) = (store.engine(), Tenant::default());
        let map = store.runtime.block_on(engine.latency(&tenant, HistogramRequest::default()));
        let bands = map.expect("a heat map").bands;
        assert_eq!(bands.iter().flat_map(|band| &band.counts).sum::<u64>(), 3);
        assert_eq!(bands.iter().flat_map(|band| &band.errors).sum::<u64>(), 2);
        assert!((bands[0].from_ns..bands[0].to_ns).contains(&1_500_000_000));
        store.merge();
    }
}

/// Keys with capitals whose lower case is the name of another field.
pub(crate) const CAPITALISED_KEYS: [&str; 18] = [
    "Path",
    "Status",
    "Method",
    "Host",
    "URL",
    "Version",
    "Environment",
    "hostName",
    "Level",
    "Duration",
    "Time",
    "Name",
    "Service",
    "Message",
    "Kind",
    "Event",
    "ID",
    "Request",
];

#[test]
fn a_key_with_capitals_is_found_as_it_is_written() {
    let rows_of = |key| [log(key, "503"), log(key, "503"), log(key, "200")];
    let all = Vec::from_iter(CAPITALISED_KEYS.into_iter().flat_map(rows_of));
    let store = TestStore::of(&all);
    for key in CAPITALISED_KEYS {
        // The time of every record is above 500.
        let ordered = if key == "Time" { "<300" } else { ">500" };
        let conditions = [":503", ":200", ordered].map(|test| format!("{key}{test}"));
        let with_key = format!("attr.{key}:*");
        let counts = conditions.map(|condition| store.count(&condition).count);
        assert_eq!(counts, [2, 1, if key == "Time" { 1 } else { 2 }], "{key}");
        let values = BTreeMap::from([("200".to_owned(), 1), ("503".to_owned(), 2)]);
        assert_eq!(groups(&store, &with_key, key), values, "{key}");
        assert_eq!(facet(&store, key).get("503"), Some(&2), "{key}");
        let sum = rows(&store, &format!("{with_key} | sum({key})"));
        assert_eq!(sum[0][0].parse(), Ok(1206.0), "{key}");
        let filtered = rows(&store, &format!("| where {key}:503 | count()"));
        assert_eq!(filtered, [["2"]], "{key}");
    }
}

#[test]
fn a_name_with_capitals_means_the_usual_field_in_a_record_without_that_key() {
    let both = Row {
        attributes: [log("Path", "\"/a\"").attributes, log("path", "\"/b\"").attributes].concat(),
        ..log("", "0")
    };
    let store =
        TestStore::of(&[both, log("url.path", "\"/c\""), log("status", "503"), span(2_000)]);
    for (query, count) in [
        ("Path:/a", 1),
        ("path:/a", 0),
        ("Path:/c", 1),
        ("Status:5xx", 1),
        ("Level:info", 3),
        ("Service:till", 1),
        ("MESSAGE:paid", 3),
        ("Duration>1us", 1),
    ] {
        assert_eq!(store.count(query).count, count, "{query}");
    }
    assert_eq!(rows(&store, "Path:* | count() by Path"), [["/a", "1"], ["/c", "1"]]);
}

#[test]
fn each_operator_reads_the_key_status_before_the_other_status_codes() {
    let attributes = [log("Status", "200"), log("http.status_code", "503")].map(|it| it.attributes);
    let both = Row { attributes: attributes.concat(), ..log("", "0") };
    let store = TestStore::of(&[both, log("http.status_code", "503")]);
    for query in ["Status:503", "Status:5xx", "Status>500", "Status:200", "Status<300"] {
        assert_eq!(store.count(query).count, 1, "{query}");
    }
}

#[test]
fn the_extreme_of_an_integer_and_an_equal_double_is_the_integer() {
    // Without the text, all values of the field would be doubles.
    for values in [["1", "1.0", "\"none\""], ["1.0", "1", "\"none\""]] {
        let store = TestStore::of(&values.map(|value| log("n", value)));
        assert_eq!(rows(&store, "| min(n), max(n)"), [["1", "1"]], "{values:?}");
    }
}

#[test]
fn null_and_nan_are_no_values() {
    let values = ["9", "null", "\"NaN\"", r#"{"$double":"NaN"}"#, "\"\""];
    let store = TestStore::of(
        &[values, values].concat().iter().map(|json| log("b", json)).collect::<Vec<_>>(),
    );
    assert_eq!(rows(&store, "| count(b), distinct(b)"), [["4", "2"]]);
    assert_eq!(groups(&store, "*", "b")["none"], 6);
}

#[test]
fn booleans_have_no_order() {
    let store = TestStore::of(&["true", "false", "4"].map(|json| log("retry", json)));
    let counts = ["retry>3", "retry<=3", "retry:TRUE"].map(|query| store.count(query).count);
    assert_eq!(counts, [1, 0, 1]);
}

#[test]
fn a_duration_with_a_fraction_finds_exactly_that_duration() {
    let store = TestStore::of(&[span(4_100_000_000), span(4_100_000_000)]);
    let counts = ["duration:4.1s", "duration>4.1s"].map(|query| store.count(query).count);
    assert_eq!(counts, [2, 0]);
}

#[test]
fn stars_search_the_texts_of_words_and_keep_their_order() {
    let message = |text| Row { text, ..log("n", "1") };
    let all = [
        log("exception.type", "\"SocketTimeoutException\""),
        message("connection ok, resources free"),
        message("Connection reset by peer"),
        message("数据库 连接超时timeouts"),
    ];
    let store = TestStore::of(&[all.clone(), all].concat());
    for (query, count) in [
        ("Socket*", 2),
        ("*TimeoutExc*", 2),
        ("sock*exception", 2),
        ("connection-res*", 2),
        ("connection-res* OR nothing OR never", 2),
        ("connection-ok-res*", 2),
        ("conn-res*", 0),
        ("数据库-连接超时time*", 2),
    ] {
        assert_eq!(store.count(query).count, count, "{query}");
    }
}

#[test]
fn an_id_is_read_from_the_attribute_of_its_name() {
    let both = Row { request: Some(UUID), ..log("correlation_id", "\"c-7\"") };
    let store = TestStore::of(&[both.clone(), log("request", "\"GET /cart\""), both]);
    assert_eq!(rows(&store, "| count() by request"), [[UUID, "2"], ["GET /cart", "1"]]);
    assert_eq!(rows(&store, "| count() by request_id"), [[UUID, "2"], ["none", "1"]]);
    assert_eq!(rows(&store, "| count() by correlation_id"), [["c-7", "2"], ["none", "1"]]);
}

#[test]
fn the_spellings_of_an_id_are_one_value() {
    let with = |id, text| Row { request: Some(id), text, ..log("n", "1") };
    let store = TestStore::of(&[
        with(UUID, "placed"),
        with("order-7", "placed"),
        with("7D3F9A5211C04F0E9A7B2F6F0B1C2D3E", "paid"),
        with("req-7d3f9a52-11c0-9f0e-9a7b-2f6f0b1c2d3e", "sent"),
    ]);
    for name in ["request", "request_id", "id"] {
        assert_eq!(rows(&store, &format!("| distinct({name})")), [["2"]], "{name}");
        let counted = rows(&store, &format!("| count() by {name}"));
        assert_eq!((counted.len(), counted[0][1].as_str()), (2, "3"), "{name}");
        assert_eq!(store.count(&format!("{name}:{}", counted[0][0])).count, 3, "{name}");
        let unpaid = format!("placed | where -same({name}, paid) | count() by {name}");
        assert_eq!(rows(&store, &unpaid), [["order-7", "1"]]);
    }
}

#[test]
fn a_pipe_has_column_names() {
    let store = crate::tests::test_store::TestStore::of(&[]);
    let columns = |query: &str| {
        let request = crate::AggregateRequest {
            query: crate::Query::parse(query).unwrap(),
            ..Default::default()
        };
        let table = store.runtime.block_on(store.engine().aggregate(&Default::default(), request));
        table.unwrap().columns.into_iter().map(|column| column.name).collect::<Vec<_>>()
    };
    assert_eq!(columns("a | count()"), ["count"]);
    assert_eq!(
        columns("| P95(duration), count() BY service EVERY 1m"),
        ["time", "service", "p95(duration)", "count"]
    );
    assert_eq!(columns("| top 3 \"my key\""), ["my key", "count"]);
    assert_eq!(
        columns("a|count() every 1m by level|sort -count(),level|limit 1_000"),
        ["time", "level", "count"]
    );
}
