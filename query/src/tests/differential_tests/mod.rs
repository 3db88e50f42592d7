//! Checks that a query always finds the same records: in memory, in shards, after merges, after a
//! restart, without the id index, in both orders, and with any page size. The expected records are
//! computed by a few lines of code that do not use the storage crate.

mod generated_query;
mod rows;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use needle_storage::model::{Record, Tenant, UnixNanos, Value};
use needle_storage::{BodyFormat, DecodedRequest, RawRequest, Store, StoreSettings, WriteRequest};
use prometheus_client::registry::Registry;
use proptest::prelude::*;
use tokio::runtime::Runtime;

use self::generated_query::{GeneratedQuery, any_query};
use self::rows::{Row, any_row, decoded};
use crate::{Order, QueryEngine, SearchRequest};

/// A store with numbered rows. The body of each request contains the numbers of its rows.
struct StoreUnderTest {
    rows: Arc<Vec<Row>>,
    settings: StoreSettings,
    runtime: Runtime,
}

impl StoreUnderTest {
    fn new(rows: Vec<Row>, folder: &Path) -> StoreUnderTest {
        let settings = StoreSettings {
            data: folder.to_owned(),
            wal_segment_bytes: 64 << 10,
            ..StoreSettings::default()
        };
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        StoreUnderTest { rows: Arc::new(rows), settings, runtime }
    }

    fn open(&self) -> Arc<Store> {
        let rows = self.rows.clone();
        let decode = move |request: &RawRequest| Ok(named_by(&request.body, &rows));
        Store::open(&self.settings, Arc::new(decode), &mut Registry::default())
            .expect("the store opens")
    }

    /// Stores the rows with these numbers.
    fn append(&self, store: &Store, numbers: std::ops::Range<usize>) {
        for format in [BodyFormat::OtlpLogsJson, BodyFormat::OtlpTracesJson] {
            let kind = if format == BodyFormat::OtlpLogsJson { 'l' } else { 's' };
            let body = Bytes::from(format!("{kind} {} {}", numbers.start, numbers.end));
            let decoded = named_by(&body, &self.rows);
            let request = RawRequest {
                tenant: Tenant::default(),
                format,
                arrival: UnixNanos(1),
                service: None,
                timezone: None,
                options: Vec::new(),
                body,
            };
            self.runtime
                .block_on(store.append(WriteRequest { request, decoded, idempotency_key: None }))
                .expect("stored");
        }
    }

    /// The numbers of the rows on a page, and the cursor for the next one.
    fn page(&self, engine: &QueryEngine, request: &SearchRequest) -> (Vec<usize>, Option<String>) {
        let answer = self.runtime.block_on(engine.search(&Tenant::default(), request.clone()));
        let answer = answer.unwrap_or_else(|error| panic!("{}: {error}", request.query.text()));
        (answer.records.iter().map(number_of).collect(), answer.next_cursor)
    }

    /// The numbers of the rows on all pages.
    fn search(&self, engine: &QueryEngine, mut request: SearchRequest) -> Vec<usize> {
        let mut found = Vec::new();
        loop {
            let (page, next) = self.page(engine, &request);
            found.extend(page);
            match next {
                Some(cursor) => request.cursor = Some(cursor),
                None => return found,
            }
        }
    }

    /// Runs queries in all orders and page sizes.
    fn check(
        &self,
        store: &Arc<Store>,
        stored: usize,
        queries: &[(GeneratedQuery, String)],
        limit: usize,
        state: &str,
    ) {
        let engine = QueryEngine::new(store.clone(), &mut Registry::default());
        for (generated, query) in queries {
            let mut expected: Vec<usize> =
                (0..stored).filter(|number| generated.holds(&self.rows[*number])).collect();
            let request = |order, limit| SearchRequest {
                query: crate::Query::parse(query).unwrap(),
                limit,
                order,
                ..SearchRequest::default()
            };
            let count = self
                .runtime
                .block_on(engine.count(&Tenant::default(), request(Order::Descending, 1)))
                .expect("a count");
            assert_eq!(count.count, expected.len() as u64, "{state}: counting {query}");
            let oldest_first = self.search(&engine, request(Order::Ascending, 1_000));
            assert!(
                oldest_first.is_sorted_by_key(|number| self.rows[*number].time),
                "{state}: {query}: not in order"
            );
            let mut found = oldest_first.clone();
            found.sort_unstable();
            expected.sort_unstable();
            assert_eq!(found, expected, "{state}: {query}");
            assert_eq!(
                self.search(&engine, request(Order::Ascending, limit)),
                oldest_first,
                "{state}: {query}, pages of {limit}"
            );
            let mut newest_first = self.search(&engine, request(Order::Descending, limit));
            newest_first.reverse();
            assert_eq!(
                newest_first, oldest_first,
                "{state}: {query}, newest first, pages of {limit}"
            );
        }
    }

    /// Reads pages while rows are added and flushed. Rows that existed at the start have to occur
    /// once, later ones at most once.
    fn check_while_arriving(
        &self,
        store: &Arc<Store>,
        stored: usize,
        query: &(GeneratedQuery, String),
        order: Order,
        limit: usize,
    ) {
        let engine = QueryEngine::new(store.clone(), &mut Registry::default());
        let mut request = SearchRequest {
            query: crate::Query::parse(&query.1).unwrap(),
            limit,
            order,
            ..SearchRequest::default()
        };
        let (mut found, mut arrived) = (Vec::new(), stored);
        loop {
            let (page, next) = self.page(&engine, &request);
            found.extend(page);
            let Some(cursor) = next else { break };
            request.cursor = Some(cursor);
            if arrived < self.rows.len() {
                self.append(store, arrived..arrived + 1);
                arrived += 1;
            }
            if arrived % 3 == 0 {
                self.runtime.block_on(store.flush()).expect("flushed");
            }
        }
        let distinct: BTreeSet<usize> = found.iter().copied().collect();
        assert_eq!(distinct.len(), found.len(), "{}: repeated among {found:?}", query.1);
        let missing: Vec<usize> = (0..stored)
            .filter(|number| query.0.holds(&self.rows[*number]) && !distinct.contains(number))
            .collect();
        assert!(missing.is_empty(), "{}: skipped {missing:?} of {found:?}", query.1);
        assert!(
            found.iter().all(|number| query.0.holds(&self.rows[*number])),
            "{}: {found:?}",
            query.1
        );
    }
}

/// Decodes the body of a request: `l 3 7` means the logs in the rows 3 to 6.
fn named_by(body: &[u8], rows: &[Row]) -> DecodedRequest {
    let text = std::str::from_utf8(body).expect("our own bytes");
    let parts: Vec<&str> = text.split(' ').collect();
    let [kind, from, to] = parts.as_slice() else { panic!("not a request of ours: {text}") };
    let number = |text: &str| text.parse::<usize>().expect("a number");
    decoded(&rows[number(from)..number(to)], number(from), *kind == "s")
}

fn number_of(record: &Record) -> usize {
    let number = record.common().attributes.iter().find(|(key, _)| key == "number");
    match number {
        Some((_, Value::Int(number))) => *number as usize,
        other => panic!("a record without its number: {other:?}"),
    }
}

/// Generates 24 queries, each with one of its spellings.
fn any_queries() -> impl Strategy<Value = Vec<(GeneratedQuery, String)>> {
    let spelled = any_query().prop_flat_map(|generated| {
        let spelled = generated.spelled();
        (Just(generated), spelled)
    });
    prop::collection::vec(spelled, 24)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3))]
    #[test]
    fn a_query_finds_the_same_records_in_every_state_of_the_store(
        rows in prop::collection::vec(any_row(), 6..60),
        queries in any_queries(),
        limit in 1..9_usize,
        ascending: bool,
    ) {
        check_every_state(rows, &queries, limit, ascending);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]
    #[test]
    #[ignore = "needs soak"]
    fn queries_find_the_same_records_in_every_state_of_many_stores(
        rows in prop::collection::vec(any_row(), 6..60),
        queries in any_queries(),
        limit in 1..9_usize,
        ascending: bool,
    ) {
        check_every_state(rows, &queries, limit, ascending);
    }
}

/// Stores the rows, and checks the queries after each change of the store.
fn check_every_state(
    rows: Vec<Row>,
    queries: &[(GeneratedQuery, String)],
    limit: usize,
    ascending: bool,
) {
    let folder = tempfile::tempdir().expect("a folder");
    let store_under_test = StoreUnderTest::new(rows, folder.path());
    // A third of the rows is added while pages are read.
    let stored = store_under_test.rows.len() * 2 / 3;
    let store = store_under_test.open();
    store_under_test.append(&store, 0..stored / 3);
    store_under_test.runtime.block_on(store.flush()).expect("flushed");
    store_under_test.append(&store, stored / 3..stored / 2);
    store_under_test.runtime.block_on(store.flush()).expect("flushed");
    store_under_test.append(&store, stored / 2..stored);
    store_under_test.check(&store, stored, queries, limit, "in memory and in shards");
    store_under_test.runtime.block_on(store.flush()).expect("flushed");
    store_under_test.check(&store, stored, queries, limit, "flushed");
    store_under_test.runtime.block_on(store.merge()).expect("merged");
    store_under_test.check(&store, stored, queries, limit, "merged");
    let order = if ascending { Order::Ascending } else { Order::Descending };
    store_under_test.check_while_arriving(&store, stored, &queries[0], order, limit);
    drop(store);

    // Rows that were added are in the write-ahead log only, and some may not have been added.
    let store = store_under_test.open();
    let request = SearchRequest { limit: 1_000, ..SearchRequest::default() };
    let engine = QueryEngine::new(store.clone(), &mut Registry::default());
    let stored = store_under_test.search(&engine, request).len();
    store_under_test.check(&store, stored, queries, limit, "after a restart");
    drop((engine, store));

    let id_index = store_under_test.settings.data.join("_needle/ids");
    if id_index.exists() {
        std::fs::remove_dir_all(id_index).expect("removed");
    }
    let store = store_under_test.open();
    store_under_test.check(&store, stored, queries, limit, "without the id index");
}
