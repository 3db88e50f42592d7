use needle_storage::model::{Record, SpanKind, Tenant, Value};

use crate::language::Query;
use crate::limits::CALL_ENTRIES_MAX;
use crate::response::{CallsAnswer, CallsRequest, PeerNaming, SearchRequest, ServicesRequest};
use crate::stitch::tests::builder::Shop;
use crate::tests::test_store::TestStore;

fn statement(shop: &mut Shop, id: u64, parent: u64, text: &str) {
    shop.span("web", SpanKind::CLIENT, id, parent, 1, 3).attribute("db.system", "postgresql");
    shop.attribute("server.address", "pg").attribute("db.statement", text);
}

/// One request that repeats a statement and asks a model, and a poll.
fn records() -> Vec<Record> {
    let mut shop = Shop::default();
    shop.span("web", SpanKind::SERVER, 1, 0, 0, 100);
    for id in 10..16 {
        statement(&mut shop, id, 1, &format!("SELECT count(*) FROM items WHERE \"id\" = {id}"));
    }
    statement(&mut shop, 2, 1, "SELECT a FROM items");
    shop.span("web", SpanKind::CLIENT, 3, 1, 20, 70).attribute("gen_ai.system", "openai").failed();
    shop.attribute("server.address", "llm").attribute("gen_ai.usage.input_tokens", "48");
    shop.span("web", SpanKind::CLIENT, 4, 3, 21, 61).attribute("url.full", "http://llm/v1/chat");
    shop.span("web", SpanKind::CLIENT, 5, 1, 80, 81);
    statement(&mut shop, 6, 0, "SELECT a FROM items");
    shop.of_trace(2);
    shop.records
}

fn calls(store: &TestStore, target: Option<&str>) -> CallsAnswer {
    let request = CallsRequest { target: target.map(str::to_owned), ..CallsRequest::default() };
    store.runtime.block_on(store.engine().calls(&Tenant::default(), request)).unwrap()
}

fn count(store: &TestStore, query: &str) -> usize {
    let query = Query::parse(query).unwrap();
    let request = SearchRequest { query, limit: 1_000, ..SearchRequest::default() };
    store
        .runtime
        .block_on(store.engine().search(&Tenant::default(), request))
        .unwrap()
        .records
        .len()
}

#[test]
fn calls_are_listed_by_their_time_and_each_query_finds_its_spans() {
    let store = TestStore::of_records(&records());
    let answer = calls(&store, None);
    let lines = answer.calls.iter().map(|call| {
        assert_eq!(count(&store, &call.query) as u64, call.calls, "{}", call.query);
        let target = call.target.as_deref().unwrap_or("-");
        let repeats = call.repeated.as_ref().map(|it| it.times);
        let marks = (call.is_transport, call.is_background, repeats, call.input_tokens);
        format!(
            "{} on {target}: {} {:?} {marks:?}",
            call.label, call.errors, call.calls_per_request
        )
    });
    assert_eq!(
        Vec::from_iter(lines),
        [
            "web 3 on openai llm: 1 Some(1.0) (false, false, None, Some(48))",
            "web 4 on openai llm: 0 Some(1.0) (true, false, None, None)",
            "SELECT items on postgresql pg: 0 Some(6.0) (false, false, Some(6), None)",
            "SELECT items on postgresql pg: 0 Some(1.0) (false, false, None, None)",
            "web 5 on -: 0 Some(1.0) (false, false, None, None)",
            "SELECT items on postgresql pg: 0 None (false, true, None, None)",
        ]
    );
    let targets = answer.targets.iter().map(|it| (it.name.as_str(), it.calls, it.total_ns));
    let expected = [("openai llm", 1, 50_000_000), ("postgresql pg", 7, 14_000_000)];
    assert_eq!(Vec::from_iter(targets), expected);
    assert_eq!(calls(&store, Some("openai llm")).calls, answer.calls[..2]);
}

#[test]
fn a_rollup_gives_the_answer_of_a_scan() {
    let answers = [false, true].map(|has_rollups| {
        let store = TestStore::joining(has_rollups);
        for part in 0..2 {
            store.append_records(&records(), part);
            store.flush();
        }
        store.merge();
        calls(&store, None).calls
    });
    assert_eq!(answers[0].len(), 6);
    assert_eq!(answers[0], answers[1]);
}

#[test]
fn calls_beyond_the_limit_of_labels_count_for_their_target() {
    let mut shop = Shop::default();
    let all = 3 * CALL_ENTRIES_MAX as u64;
    (2..all + 2).for_each(|id| statement(&mut shop, id, 1, &format!("SELECT a FROM t{id}")));
    let answer = calls(&TestStore::of_records(&shop.records), None);
    assert_eq!((answer.targets[0].calls, answer.total), (all, CALL_ENTRIES_MAX));
    assert_eq!((answer.calls[0].label.as_str(), answer.notes.len()), ("", 1));
}

#[test]
fn a_statement_that_two_instrumentations_record_counts_once_in_calls_journeys_and_the_graph() {
    let mut shop = Shop::default();
    shop.span("web", SpanKind::SERVER, 1, 0, 0, 100);
    let pairs = (0..5).flat_map(|at| [("orm", 10 * at, 5), ("driver", 10 * at + 1, 3)]);
    for (id, (name, start, length)) in (2..).zip(pairs.chain([("other driver", 60, 1)])) {
        shop.span("web", SpanKind::CLIENT, id, 1, start, start + length);
        shop.attribute("db.system", "mysql").attribute("db.statement", "SELECT a FROM items");
        let scope = vec![("name".to_owned(), Value::String(name.to_owned()))];
        shop.edit_span(|span| (span.name, span.common.scope) = ("SELECT".into(), scope.into()));
    }
    let store = TestStore::of_shards(&[]);
    store.append_records(&shop.records, 0);
    let answer = calls(&store, None);
    let counts = answer.calls.iter().map(|call| (call.calls, count(&store, &call.query)));
    assert_eq!(Vec::from_iter(counts), [(5, 5), (1, 1)]);
    assert_eq!((answer.targets[0].calls, answer.notes.len()), (6, 1));
    let journey = shop.stitched();
    assert_eq!((journey.targets[0].calls, journey.groups[0].count), (6, 6));
    let (engine, tenant) = (store.engine(), Tenant::default());
    let graph = engine.graph(&tenant, ServicesRequest::default(), PeerNaming::Targets);
    assert_eq!(store.runtime.block_on(graph).unwrap().edges[0].calls, 6);
}
