//! Tests pipes that end in records on every route.

use std::time::Duration;

use futures::StreamExt;
use needle_storage::model::{Record, Tenant, Value};
use prometheus_client::registry::Registry;

use crate::response::*;
use crate::tests::test_store::{Row, TestStore};
use crate::{Query, QueryEngine, QueryError, QuerySettings};

const TOOK: &str = "| parse 'took <ms> ms'";

fn log(second: u64, text: &'static str, tags: &[&str]) -> Row {
    let tags = Value::Array(tags.iter().map(|tag| Value::String((*tag).to_owned())).collect());
    Row {
        span: false,
        second,
        service: "till",
        severity: 9,
        text,
        duration_ns: 0,
        trace: 1 + (second % 3) as u8,
        request: None,
        attributes: vec![("tags", tags)],
    }
}

/// Logs far apart in time, of which two have the same time, and a span.
fn store() -> TestStore {
    TestStore::of(&[
        log(0, "read took 7 ms", &["a", "b", "c", "d", "e"]),
        log(0, "read took 3 ms", &["f"]),
        log(1, "idle", &[]),
        log(30, "write took 90 ms", &["g", "h"]),
        Row { span: true, duration_ns: 1_000, ..log(31, "pay", &[]) },
        log(5_000, "read took 20 ms", &["i", "j", "k"]),
    ])
}

fn query(text: &str) -> Query {
    Query::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn search(text: &str, limit: usize) -> SearchRequest {
    SearchRequest { query: query(text), limit, ..SearchRequest::default() }
}

fn attribute(record: &Record, name: &str) -> String {
    let found = record.common().attributes.iter().find(|(key, _)| key == name);
    found.map_or("-".to_owned(), |(_, value)| value.text())
}

fn attributes(records: &[Record], name: &str) -> String {
    records.iter().map(|record| attribute(record, name)).collect::<Vec<_>>().join(" ")
}

/// Runs a method of the engine.
macro_rules! ask {
    ($store:expr, $route:ident, $($argument:expr),+) => {
        $store.runtime.block_on($store.engine().$route(&Tenant::default(), $($argument),+))
    };
}

#[test]
fn pages_neither_repeat_nor_skip_rows() {
    let store = store();
    let slow = format!("{TOOK} | where ms>5");
    for (text, name, order, expected) in [
        (slow.as_str(), "ms", Order::Descending, "20 90 7"),
        (&slow, "ms", Order::Ascending, "7 90 20"),
        ("| expand tags", "tags", Order::Descending, "i j k g h f a b c d e"),
        ("| expand tags", "tags", Order::Ascending, "a b c d e f g h i j k"),
        ("took | limit 2 | expand tags", "tags", Order::Ascending, "g h i j k"),
    ] {
        for limit in [1, 2, 100] {
            let (mut request, mut found) = (SearchRequest { order, ..search(text, limit) }, vec![]);
            loop {
                let page = ask!(store, search, request.clone()).unwrap();
                assert!(page.records.len() == limit || page.next_cursor.is_none());
                found.extend(page.records);
                let Some(cursor) = page.next_cursor else { break };
                request.cursor = Some(cursor);
            }
            assert_eq!(attributes(&found, name), expected, "{text}, {order:?}, pages of {limit}");
        }
    }
}

#[test]
fn sorted_records_have_one_page_that_says_whether_more_match() {
    let (store, text) = (store(), format!("took {TOOK} | sort -ms"));
    let all = ask!(store, search, SearchRequest { order: Order::Ascending, ..search(&text, 4) });
    let all = all.unwrap();
    assert_eq!((attributes(&all.records, "ms").as_str(), all.notes.texts()), ("90 20 7 3", vec![]));
    let some = ask!(store, search, search(&text, 2)).unwrap();
    assert_eq!((attributes(&some.records, "ms").as_str(), some.next_cursor), ("90 20", None));
    assert!(
        some.notes.texts()[0].contains("more than these 2 records"),
        "{:?}",
        some.notes.texts()
    );
}

#[test]
fn a_first_page_reads_only_the_times_that_it_needs() {
    let early = [0, 0, 3, 20, 21].map(|second| log(second, "read took 7 ms", &[]));
    let late = [log(9_000, "read took 8 ms", &[])];
    // A shard without its file makes an answer partial when it is opened.
    let store = TestStore::of_shards(&[&early, &late]).reopened_without_logs_after(1);
    let state = |limit| {
        let request = search(&format!("{TOOK} | where ms>5"), limit);
        let page = ask!(store, search, SearchRequest { order: Order::Ascending, ..request });
        page.map(|page| (page.records.len(), page.completeness.state)).unwrap()
    };
    assert_eq!(state(2), (2, CompletenessState::Complete));
    assert_eq!(state(10), (5, CompletenessState::Partial));
    let request = HistogramRequest { query: query(TOOK), ..HistogramRequest::default() };
    assert_eq!(ask!(store, histogram, request).unwrap().completeness.shards_failed, 1);
}

#[test]
fn counts_see_the_rows_and_the_fields_of_the_steps() {
    let store = store();
    assert_eq!(store.count("| expand tags").count, 11);
    let groups = |text: &str, by: &str| {
        let (query, by) = (query(text), Some(by.to_owned()));
        let answer = ask!(store, histogram, HistogramRequest { query, by, ..Default::default() });
        let group = |it: &HistogramGroup| format!("{}={}", it.value.as_deref().unwrap(), it.total);
        answer.unwrap().groups.iter().map(group).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(groups("took | parse '<id> took'", "id"), "read=3 write=1");
    assert_eq!(groups("| expand tags", "service"), "till=11");
    let slow = format!("took {TOOK} | set level = if(ms>50, 'warn', level)");
    assert_eq!(groups(&slow, "severity"), "info=3 warn=1");
    assert_eq!(groups(&format!("{TOOK} | where ms>5"), "level"), "info=3");

    let of = Scope { query: query(TOOK), ..Scope::default() };
    let fields = ask!(store, fields, of.clone()).unwrap().fields;
    let ms = fields.iter().find(|field| field.name == "ms").unwrap();
    assert_eq!((ms.count, ms.types[0].kind.as_str()), (4, "int"));
    let request = FieldValuesRequest { name: "ms".to_owned(), of, ..Default::default() };
    let values = ask!(store, field_values, request).unwrap();
    assert_eq!((values.values.len(), values.without), (4, 2));

    let request = HistogramRequest { query: query("| set duration = 1s"), ..Default::default() };
    let bands = ask!(store, latency, request).unwrap().bands;
    assert!((bands[0].from_ns..bands[0].to_ns).contains(&1_000_000_000), "{bands:?}");
}

#[test]
fn patterns_and_their_samples_have_the_body_that_steps_set() {
    let store = store();
    let text = "| expand tags | where tags:(b OR j) | set body = if(tags:b, 'x y', 'z') | patterns";
    let request = PatternsRequest { query: query(text), ..PatternsRequest::default() };
    let patterns = ask!(store, patterns, request).unwrap().patterns;
    let mut found: Vec<_> =
        patterns.iter().map(|it| (it.pattern.as_str(), attributes(&it.samples, "tags"))).collect();
    found.sort();
    assert_eq!(found, [("x y", "b".to_owned()), ("z", "j".to_owned())]);
}

#[test]
fn both_queries_of_a_comparison_have_steps() {
    let side = |service, text| (0..40).map(move |at| Row { service, ..log(at, text, &[]) });
    let span = Row { span: true, ..log(0, "pay", &[]) };
    let rows: Vec<Row> = side("till", "read took 7 ms")
        .chain(side("shelf", "write took 9 ms"))
        .chain([span])
        .collect();
    let store = TestStore::of(&rows);
    let compared = |text: &str, baseline: Option<&str>| {
        let (baseline, query) = (baseline.map(query), query(text));
        let answer = ask!(store, compare, CompareRequest { query, baseline, ..Default::default() });
        let answer = answer.unwrap();
        let names: Vec<String> = answer.fields.into_iter().map(|field| field.field).collect();
        (answer.selected_total, answer.baseline_total, names.join(" "))
    };
    assert_eq!(compared(&format!("{TOOK} | where ms>8"), None), (40, 40, "service".to_owned()));
    let of = |service| format!("kind:log service:{service} | parse '<verb> took'");
    assert_eq!(compared(&of("till"), Some(&of("shelf"))), (40, 40, "verb".to_owned()));
}

#[test]
fn routes_that_follow_ids_begin_with_the_records_that_pass_the_steps() {
    let (store, text) = (store(), format!("{TOOK} | where ms>50 OR ms:20"));
    assert_eq!(ask!(store, journeys, search(&text, 10)).unwrap().journeys.len(), 2);
    assert_eq!(ask!(store, slowest_journeys, search(&text, 10)).unwrap().journeys.len(), 2);
    let request = ServicesRequest { query: query(&text), ..ServicesRequest::default() };
    assert_eq!(ask!(store, graph, request, PeerNaming::Hosts).unwrap().nodes[0].logs, 2);
    let request = Scope { query: query(&text), ..Scope::default() };
    assert_eq!(ask!(store, time_spent, request, None).unwrap().journeys.ids, 2);
}

#[test]
fn steps_without_memory_are_refused_with_the_name_of_the_limit() {
    let store = store();
    let settings = QuerySettings { sql_memory_bytes_max: 16, ..QuerySettings::default() };
    let engine =
        QueryEngine::with_settings(store.store.clone(), settings, &mut Registry::default());
    let tenant = Tenant::default();
    let request = Scope { query: query("| limit 1 by body"), ..Scope::default() };
    let errors = [
        store.runtime.block_on(engine.fields(&tenant, request)).unwrap_err(),
        store.runtime.block_on(engine.journeys(&tenant, search(TOOK, 1))).unwrap_err(),
    ];
    for error in errors {
        let QueryError::TooLarge(message) = error else { panic!("{error}") };
        assert!(message.contains("sql_memory_bytes_max"), "{message}");
    }
}

#[test]
fn a_tail_runs_steps_on_older_and_on_new_records() {
    let store = store();
    let (engine, tenant) = (store.engine(), Tenant::default());
    let follow = |cursor, backfill| {
        let query = query(&format!("{TOOK} | where ms>50 | expand tags"));
        let tail = engine.tail(&tenant, query, cursor, backfill, Duration::from_secs(60));
        Box::pin(store.runtime.block_on(tail).unwrap())
    };
    let tag = |event: TailEvent| -> (String, TailCursor) {
        let TailEvent::Record { record, cursor } = event else { panic!("{event:?}") };
        (attribute(record.record(), "tags"), cursor)
    };
    let tail = follow(None, 2);
    store.append(&[log(9_000, "took 1 ms", &["x"]), log(9_001, "took 60 ms", &["y", "z"])], 7);
    let events: Vec<_> = store.runtime.block_on(tail.take(4).map(tag).collect());
    assert_eq!(events.iter().map(|(tag, _)| tag.as_str()).collect::<String>(), "ghyz");
    for (at, (_, cursor)) in events.iter().enumerate() {
        let resumed = follow(Some(cursor.to_string().parse().unwrap()), 2);
        let resumed: Vec<_> = store.runtime.block_on(resumed.take(3 - at).map(tag).collect());
        assert_eq!(resumed, events[at + 1..], "no row is lost or repeated");
    }
}

#[test]
fn a_tail_refuses_by_name_what_needs_other_records() {
    let store = store();
    let (engine, tenant) = (store.engine(), Tenant::default());
    for (text, name, at) in [
        ("a | sort ms", "`sort`", 4),
        ("a | set b = 1 | limit 3", "`limit`", 16),
        ("| where journey(a)", "`journey`", 8),
        ("| set b = self_time()", "`self_time`", 10),
        ("| set b = total(a)", "`total`", 10),
        ("a | count()", "a table", 2),
    ] {
        let tail = engine.tail(&tenant, query(text), None, 0, Duration::from_secs(1));
        let Err(QueryError::Language { message, position, .. }) = store.runtime.block_on(tail)
        else {
            panic!("{text} is not refused")
        };
        assert!(message.contains(name) && position == at, "{text}: {message} at {position}");
    }
}
