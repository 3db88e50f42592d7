//! Tests the answers of queries whose time is over after their first shard.

use std::time::Duration;

use needle_storage::CoveredTime;
use needle_storage::model::{Tenant, UnixNanos};

use crate::name_tests::log;
use crate::response::{
    AggregateRequest, CompletenessState, GraphRequest, Order, PatternsRequest, SearchRequest,
    ServicesRequest,
};
use crate::test_store::{Row, SECOND, START, TestStore, texts};

fn at(second: u64) -> UnixNanos {
    UnixNanos(START + second * SECOND)
}

/// Three shards that overlap in time.
fn store() -> TestStore {
    let rows = |seconds: [u64; 2]| seconds.map(|second| Row { second, ..log("k", "1") });
    TestStore::of_shards(&[&rows([1, 4]), &rows([3, 7]), &rows([6, 9])])
}

#[test]
fn a_search_names_the_time_that_it_has_covered_and_has_no_next_page() {
    let store = store();
    let search = |order, limit| {
        let request = SearchRequest { order, limit, ..SearchRequest::default() };
        let engine = store.engine().with_timeout(Duration::ZERO);
        store.runtime.block_on(engine.search(&Tenant::default(), request)).unwrap()
    };
    for (order, seconds, covered) in [
        (Order::Descending, [9, 6], CoveredTime::From(at(7).saturating_add_signed(1))),
        (Order::Ascending, [1, 4], CoveredTime::Until(at(3))),
    ] {
        let answer = search(order, 2);
        assert!(answer.records.iter().map(|it| it.common().time).eq(seconds.map(at)));
        assert_eq!((answer.completeness.covered, answer.next_cursor), (Some(covered), None));
        assert_eq!(answer.completeness.state, CompletenessState::Partial);
        assert!(answer.completeness.reasons[0].contains("2026-03-01T03:00:0"));
    }
}

#[test]
fn a_count_and_patterns_have_the_newest_records_and_are_complete_if_no_others_are_needed() {
    let (store, tenant) = (store(), Tenant::default());
    let engine = store.engine().with_timeout(Duration::ZERO);
    let count = |start| {
        let request = SearchRequest { start, ..SearchRequest::default() };
        let answer = store.runtime.block_on(engine.count(&tenant, request)).unwrap();
        (answer.count, answer.completeness.covered, answer.completeness.shards_searched)
    };
    let covered = Some(CoveredTime::From(at(7).saturating_add_signed(1)));
    assert_eq!(count(None), (2, covered, 1));
    assert_eq!(count(Some(at(8))), (1, None, 3));
    let patterns = store.runtime.block_on(engine.patterns(&tenant, PatternsRequest::default()));
    assert_eq!(patterns.unwrap().completeness.covered, covered);
}

#[test]
fn services_the_graph_and_tables_are_right_for_the_newest_records() {
    let (store, tenant) = (store(), Tenant::default());
    let engine = store.engine().with_timeout(Duration::ZERO);
    let covered = Some(CoveredTime::From(at(8)));
    let services = store.runtime.block_on(engine.services(&tenant, ServicesRequest::default()));
    let services = services.unwrap();
    assert_eq!((services.services[0].logs, services.completeness.covered), (1, covered));
    assert_eq!(services.completeness.state, CompletenessState::Partial);
    let graph = store.runtime.block_on(engine.graph(&tenant, GraphRequest::default())).unwrap();
    assert_eq!((graph.nodes[0].logs, graph.completeness.covered), (1, covered));
    let query = crate::Query::parse("| count()").unwrap();
    let request = AggregateRequest { query, ..AggregateRequest::default() };
    let table = store.runtime.block_on(engine.aggregate(&tenant, request)).unwrap();
    assert_eq!((texts(&table), table.completeness.covered), (vec![vec!["1".to_owned()]], covered));
}

#[test]
fn no_pattern_is_new_because_its_older_records_are_unread() {
    let store = store();
    let engine = store.engine().with_timeout(Duration::ZERO);
    let request = PatternsRequest { since: Some(at(5)), ..PatternsRequest::default() };
    let answer = store.runtime.block_on(engine.patterns(&Tenant::default(), request)).unwrap();
    assert_eq!((answer.new_total, answer.completeness.covered), (Some(0), None));
}
