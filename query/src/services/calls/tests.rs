use needle_storage::model::{Record, SpanKind, Tenant, Value};

use crate::language::Query;
use crate::limits::CALL_ENTRIES_MAX;
use crate::response::{CallsAnswer, CallsRequest, PeerNaming, SearchRequest, ServicesRequest};
use crate::stitch::test_records::Shop;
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
    assert_eq!((answer.calls[0].label.as_str(), answer.notes.texts().len()), ("", 1));
}

#[test]
fn a_statement_that_instrumentations_repeat_counts_once_in_calls_journeys_and_the_graph() {
    for (is_nested, records_at_once) in [(false, 100), (false, 3), (true, 100), (true, 3)] {
        let mut shop = Shop::default();
        shop.span("web", SpanKind::SERVER, 1, 0, 0, 1_000);
        let mut add = |scope: &str, id: u64, parent: u64, length: i64, has_failed: bool| {
            let end = (id / 2 * 10) as i64;
            shop.span("web", SpanKind::CLIENT, id, parent, end - length, end);
            shop.attribute("db.system", "mysql").attribute("db.statement", "SELECT a FROM items");
            if scope == "driver" && id < 80 && !has_failed {
                shop.attribute("server.address", "10.0.0.7");
            }
            let scope = vec![("name".to_owned(), Value::String(scope.to_owned()))];
            shop.edit_span(|span| span.common.scope = scope.into());
            shop.edit_span(|span| span.name = "SELECT".into());
            if has_failed {
                shop.failed();
            }
        };
        for id in (2..42).step_by(2) {
            add("orm", id, 1, 5, id == 2 || id == 4);
            add("driver", id + 1, if is_nested { id } else { 1 }, 3, id == 4 || id == 6);
        }
        (50..70).step_by(2).for_each(|id| add("orm", id, 1, 5, false));
        add("driver", 80, 1, 3, false);
        let store = TestStore::of_shards(&[]);
        (0..).zip(shop.records.chunks(records_at_once)).for_each(|(part, records)| {
            store.append_records(records, part);
        });
        let answer = calls(&store, None);
        let [listed] = &answer.calls[..] else { panic!("{answer:?}") };
        assert_eq!([listed.calls, listed.errors], [31, 3]);
        // The other spans of the driver name another target.
        assert_eq!([count(&store, &listed.query), answer.notes.texts().len()], [33, 1]);
        let journey = shop.stitched();
        assert_eq!([journey.targets[0].calls, journey.targets[0].errors], [31, 3]);
        assert_eq!((journey.targets.len(), journey.groups[0].count), (1, 31));
        let engine = store.engine();
        let tenant = Tenant::default();
        let graph = engine.graph(&tenant, ServicesRequest::default(), PeerNaming::Targets);
        let graph = store.runtime.block_on(graph).unwrap();
        assert_eq!(Vec::from_iter(graph.edges.iter().map(|it| [it.calls, it.errors])), [[31, 3]]);
    }
}

#[test]
fn a_call_to_a_host_names_the_service_that_receives_it() {
    let mut shop = Shop::default();
    let expected = [
        ("gateway/cart", Some("cart")),
        ("gateway/other", None),
        ("gateway/stock", Some("stock")),
        ("partner/pay", None),
        ("10.0.0.7/refused", Some("stock")),
        ("10.0.0.7/stock", Some("stock")),
    ];
    for (id, (url, callee)) in (2..).zip(expected) {
        shop.span("web", SpanKind::CLIENT, id, 1, id as i64, 50);
        shop.attribute("url.full", &format!("http://{url}"));
        if let Some(callee) = callee.filter(|callee| url.ends_with(callee)) {
            shop.span(callee, SpanKind::SERVER, 100 + id, id, 20, 30);
        }
    }
    let store = TestStore::of_records(&shop.records);
    let answer = calls(&store, None);
    let callees = Vec::from_iter(answer.calls.iter().map(|call| call.callee.as_deref()));
    assert_eq!(callees, expected.map(|(_, callee)| callee));
    assert_eq!(calls(&store, Some("stock")).total, 3);
}
