//! Holds the answers of a store that reuses partial results equal to those of a store without
//! room for them, while records arrive, merge, are deleted and expire.

mod read_sets;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use needle_storage::model::{Record, Tenant, UnixNanos, Value};
use needle_storage::predicate::RecordFilter;
use needle_storage::{Clock, Retention, RuleName, ServiceRetention, StoreSettings};
use needle_test_support::campaign;
use needle_test_support::random::Random;

use super::QueryEngine;
use crate::analysis::Budget;
use crate::limits::COMPUTED_ROLLUP_ROWS_MIN;
use crate::response::{
    AggregateRequest, CallsRequest, CompareRequest, FacetsRequest, HistogramRequest, PeerNaming,
    Scope, SearchRequest, ServicesRequest, WhyRequest,
};
use crate::tests::test_requests::{has_partial_id, requests};
use crate::tests::test_store::{SECOND, START, TestStore, texts};
use crate::{DeleteRequest, Query};

const ROUNDS: usize = 7;
/// The records of a round have about so much time.
const ROUND_SECONDS: u64 = 60;
const FILTERS: [&str; 5] =
    ["*", "tag:a", "line OR /web [0-2]/", "level:error OR status:error", "-service:auth n>40"];
const STEPS: [&str; 8] = [
    "count() by tag every 1m",
    "sum(n), min(n) by service every 45s",
    "distinct(tag) every 2m",
    "p50(duration), count() by service, tag every 1m",
    "set half = n / 2 | where half > 3 | avg(half), last(tag), distinct(service)",
    // Its values are numbers, and durations in texts that a number elsewhere lets the sum skip.
    "sum(took), count() by service, tag",
    "sort -n | limit 2 by tag, service | count(), sum(n), min(timestamp) by service",
    "where journey(service:mailer) | count() by tag, service",
];
const STATEMENT: &str = "select service, count(*), max(attributes['n']), count(distinct name) from spans group by 1 \
     order by 1";

/// A clock that a test sets.
#[derive(Debug, Default)]
struct SetClock {
    seconds: AtomicU64,
}

impl Clock for SetClock {
    fn now(&self) -> UnixNanos {
        UnixNanos(START + self.seconds.load(Ordering::Relaxed) * SECOND)
    }

    fn monotonic(&self) -> Duration {
        Duration::from_secs(self.seconds.load(Ordering::Relaxed))
    }
}

/// Two stores with the same records. The second has no room for partial results.
struct Twins {
    stores: [TestStore; 2],
    clock: Arc<SetClock>,
}

impl Twins {
    fn new() -> Twins {
        let clock = Arc::<SetClock>::default();
        let of_auth = ServiceRetention {
            service: RuleName::Exact("auth".to_owned()),
            logs_ms: Some(3 * ROUND_SECONDS * 1_000),
            spans_ms: None,
        };
        let settings = |block_cache_bytes_max| StoreSettings {
            block_cache_bytes_max,
            merge_bytes_max: 200_000,
            flush_interval_ms: u64::MAX / 2,
            retention: Retention { services: vec![of_auth.clone()], ..Retention::default() },
            clock_trust_ms: 0,
            ..StoreSettings::default()
        };
        let stores = [32 << 20, 0].map(|bytes| TestStore::with(settings(bytes), clock.clone()));
        Twins { stores, clock }
    }

    /// Adds the records of a round to both tenants, and does some other work.
    fn advance(&self, round: usize, records: &[Vec<Record>; 2], random: &mut Random) {
        let deleted = records[0].iter().filter_map(|record| record.common().trace_id);
        let deleted = *random.pick(&Vec::from_iter(deleted));
        let action = (round as u64 + random.below(2)) % 4;
        for store in &self.stores {
            for (tenant, records) in tenants().iter().zip(records) {
                let own = records.chunks(records.len().div_ceil(ROUNDS)).nth(round).unwrap();
                let (flushed, unflushed) = own.split_at(own.len() * 3 / 4);
                finish_maintenance(store);
                store.append_to(tenant, flushed, 2 * round as u8);
                store.flush();
                store.append_to(tenant, unflushed, 2 * round as u8 + 1);
            }
            finish_maintenance(store);
            if action == 1 {
                let request = DeleteRequest::Id(deleted.to_string());
                let engine = store.engine();
                store.runtime.block_on(engine.delete(&tenants()[0], request, None)).unwrap();
            } else if action == 3 {
                store.merge();
            }
        }

        // Until records expire, queries also meet deletions that are not yet purged.
        let expiring = || self.stores.iter().filter(|_| round >= 3);
        expiring().for_each(finish_maintenance);
        self.clock.seconds.store((round as u64 + 1) * ROUND_SECONDS, Ordering::Relaxed);
        expiring().for_each(finish_maintenance);
    }
}

/// Does now what the maintenance thread would do at its own time. Which expired records a store
/// still has depends on its shards, so both stores must purge and merge between the same changes.
fn finish_maintenance(store: &TestStore) {
    while store.store.tick_purge().unwrap() || store.store.tick_merge().unwrap() {}
}

fn tenants() -> [Tenant; 2] {
    [Tenant::default(), Tenant::new("other").unwrap()]
}

/// The records of all rounds in order of arrival. Some are late.
fn records(seed: u64) -> Vec<Record> {
    let mut random = Random::of(seed, 0x98);

    // These seeds have no hub. Hubs and partial ids leave no journey to the cached id groups.
    let mut records = requests(seed * 6 + 1, 70);
    records.retain(|record| !has_partial_id(record));

    let first = records.iter().map(|record| record.common().time.0).min().unwrap();
    for record in &mut records {
        let common = match record {
            Record::Log(log) => &mut log.common,
            Record::Span(span) => &mut span.common,
        };
        common.time = UnixNanos(START + (common.time.0 - first) * 20);
        let took = match common.time.0 < START + 2 * ROUND_SECONDS * SECOND {
            true => Value::Int(random.below(9) as i64),
            false => Value::String(format!("{}ms", random.below(9))),
        };
        common.attributes.extend(random.happens(0.3).then(|| ("took".to_owned(), took)));
    }
    records.sort_by_cached_key(|record| {
        let delay = if random.happens(0.01) { random.below(200 * SECOND) } else { 0 };
        record.common().time.0 + delay
    });
    records
}

/// The answers of all pages that reuse partial results.
async fn answers(engine: &QueryEngine, tenant: &Tenant, scope: &Scope) -> Vec<String> {
    let Scope { query, start, end } = scope.clone();
    let mut all = Vec::new();
    for steps in STEPS {
        let query = Query::parse(&format!("{} | {steps}", query.text())).unwrap();
        let request = AggregateRequest { query, start, end, zone: None, approximate: false };
        let table = engine.aggregate(tenant, request).await.unwrap();
        all.push(format!("{steps}: {:#?}", (texts(&table), &table.notes)));
    }
    let table = engine.sql(tenant, STATEMENT.to_owned()).await.unwrap();
    all.push(format!("{:#?}", texts(&table)));

    let by = Some("tag".to_owned());
    let chart = HistogramRequest { query: query.clone(), start, end, by, ..Default::default() };
    let search = SearchRequest { query: query.clone(), start, end, limit: 9, ..Default::default() };
    let compare = CompareRequest { query: query.clone(), start, end, ..Default::default() };
    let why = WhyRequest { query: query.clone(), start, end, ..Default::default() };
    let services = ServicesRequest { query, start, end, approximate: false };
    let graph = ServicesRequest { approximate: true, ..services.clone() };
    let calls = CallsRequest { scope: scope.clone(), target: None, limit: None };
    let names = vec!["tag".to_owned()];
    let facets = FacetsRequest { of: scope.clone(), names, ..Default::default() };
    all.extend([
        format!("{:#?}", engine.histogram(tenant, chart.clone()).await.unwrap()),
        format!("{:#?}", engine.latency(tenant, chart).await.unwrap()),
        format!("{:#?}", engine.search(tenant, search.clone()).await.unwrap().records),
        format!("{:#?}", engine.journeys(tenant, search).await.unwrap()),
        format!("{:#?}", engine.compare(tenant, compare).await),
        format!("{:#?}", engine.services(tenant, services).await.unwrap()),
        format!("{:#?}", engine.graph(tenant, graph, PeerNaming::default()).await.unwrap()),
        format!("{:#?}", engine.time_spent(tenant, scope.clone(), None).await.unwrap()),
        format!("{:#?}", engine.calls(tenant, calls).await.unwrap()),
        format!("{:#?}", engine.facets(tenant, facets).await.unwrap()),
        format!("{:#?}", engine.errors(tenant, scope.clone(), None, None).await.unwrap()),
        format!("{:#?}", engine.journey_counts(tenant, scope.clone()).await.unwrap()),
        format!("{:#?}", engine.why_within(tenant, why, Budget(1_000)).await.unwrap()),
    ]);
    all
}

/// Compares two answers without their numbers of shards, which each store changes at its own time.
#[track_caller]
fn assert_same(found: &str, expected: &str, case: &str) {
    let [found, expected] = [found, expected]
        .map(|text| Vec::from_iter(text.lines().filter(|it| !it.contains("shards_searched:"))));
    let same = found.iter().zip(&expected).take_while(|(one, other)| one == other).count();
    let near = |lines: &[&str]| lines[same.saturating_sub(6)..lines.len().min(same + 6)].join("\n");
    assert!(found == expected, "{case}, {}\n{}\nnot\n{}", found[0], near(&found), near(&expected));
}

/// Compares the answers after these rounds. Returns whether retention has removed the first
/// records, for which it may take a day.
fn assert_reuse_changes_no_answer(seed: u64, asked_rounds: &[usize]) -> bool {
    let mut random = Random::of(seed, 1);
    let records = [records(seed), records(seed + 1)];
    let twins = Twins::new();

    // Readers differ in one thing, and ask the same in each round.
    let [tenant, other] = tenants();
    let role = RecordFilter::new("service:web", Query::parse("service:web").unwrap().filter);
    let filter = FILTERS[seed as usize % FILTERS.len()];
    let readers = [
        (&tenant, None, "*"),
        (&tenant, None, filter),
        (&tenant, Some(role), filter),
        (&other, None, filter),
    ];
    for round in 0..ROUNDS {
        twins.advance(round, &records, &mut random);
        let end = (round as u64 + 1) * ROUND_SECONDS + random.below(30);
        let start = end.saturating_sub(4 * ROUND_SECONDS + random.below(30));
        let [start, end] = [start, end].map(|second| Some(UnixNanos(START + second * SECOND)));
        if !asked_rounds.contains(&round) {
            continue;
        }
        for (tenant, role, filter) in &readers {
            let scope = Scope { query: Query::parse(filter).unwrap(), start, end };
            let [found, expected] = twins.stores.each_ref().map(|store| {
                let engine = store.engine().with_filter(role.clone());
                store.runtime.block_on(answers(&engine, tenant, &scope))
            });
            let case = format!("seed {seed}, round {round}, {filter} of {tenant:?}, {role:?}");
            found.iter().zip(&expected).for_each(|(one, other)| assert_same(one, other, &case));
        }
    }

    let [reused, of_none] = twins.stores.each_ref().map(TestStore::partial_results_reused);
    assert!(reused > 100 && of_none == 0, "{reused} and {of_none} results were reused");
    let of_auth = Query::parse("service:auth").unwrap();
    let end = Some(UnixNanos(START + 2 * ROUND_SECONDS * SECOND));
    let expired = SearchRequest { query: of_auth, end, ..Default::default() };
    let store = &twins.stores[0];
    store.runtime.block_on(store.engine().count(&tenant, expired)).unwrap().count == 0
}

#[test]
fn reuse_changes_no_answer() {
    let has_expired = assert_reuse_changes_no_answer(2, &[0, 1, 3, 6]);
    assert!(has_expired, "the case has no retention");
}

#[test]
#[ignore = "needs soak"]
fn reuse_changes_no_answer_in_many_stores() {
    let first = campaign::number("SEED").unwrap_or(0);
    let stores = campaign::number("CASES").unwrap_or(5);
    for seed in first..first + stores {
        assert_reuse_changes_no_answer(seed, &Vec::from_iter(0..ROUNDS));
    }
}

#[test]
fn a_repeated_question_reuses_each_whole_segment() {
    let mut spans = records(0);
    spans.retain(|record| matches!(record, Record::Span(_)));
    spans.sort_by_key(|record| record.common().time);
    let store = TestStore::joining(true);
    for (part, spans) in (0..).zip(spans.chunks(spans.len().div_ceil(3))) {
        store.append_records(spans, part);
        store.flush();
    }
    for steps in &STEPS[..5] {
        let reused = |start| {
            let query = Query::parse(&format!("kind:span | {steps}")).unwrap();
            let request =
                AggregateRequest { query, start, end: None, zone: None, approximate: false };
            let before = store.partial_results_reused();
            store.runtime.block_on(store.engine().aggregate(&Tenant::default(), request)).unwrap();
            store.partial_results_reused() - before
        };
        let cutting = Some(spans[5].common().time);
        let [first, repeated, cut] = [None, None, cutting].map(reused);
        // A query may scan the three segments more than once.
        let scans = (repeated / 3).max(1);
        assert_eq!([first, repeated, cut], [0, 3 * scans, 2 * scans], "{steps}");
    }
}

#[test]
fn a_repeated_sample_reuses_the_ids_of_each_segment_and_each_journey() {
    let store = TestStore::joining(true);
    store.append_records(&records(0), 0);
    store.flush();
    let reused = |journeys_max| {
        let engine = store.engine();
        let tenant = Tenant::default();
        let before = store.partial_results_reused();
        let answer = engine.time_spent(&tenant, Scope::default(), Some(journeys_max));
        store.runtime.block_on(answer).unwrap();
        store.partial_results_reused() - before
    };

    // There is one segment of logs, and one of spans.
    assert_eq!([1, 0, 1].map(reused), [0, 2, 3]);
}

#[test]
fn the_graph_of_plain_shards_has_the_counts_of_a_scan() {
    let mut spans = records(0);
    spans.retain(|record| matches!(record, Record::Span(_)));
    spans.sort_by_key(|record| record.common().time);

    // Many traces have spans in two shards. The second store has no shard, and scans all spans.
    let stores = [(); 2].map(|()| TestStore::joining(true));
    for (part, spans) in (0..).zip(spans.chunks(spans.len().div_ceil(3))) {
        assert!(spans.len() as u64 >= COMPUTED_ROLLUP_ROWS_MIN);
        stores.iter().for_each(|store| store.append_records(spans, part));
        stores[0].flush();
    }
    let counts = |store: &TestStore| {
        let engine = store.engine();
        let tenant = Tenant::default();
        let query = Query::parse("*").unwrap();
        let request = ServicesRequest { query, start: None, end: None, approximate: true };
        let graph = engine.graph(&tenant, request, PeerNaming::default());
        let graph = store.runtime.block_on(graph).unwrap();
        let edges = graph.edges.into_iter().map(|it| (it.caller, it.callee, it.calls, it.errors));
        (Vec::from_iter(edges), graph.missing_parents)
    };

    let expected = counts(&stores[1]);
    assert!(!expected.0.is_empty());
    assert_eq!(counts(&stores[0]), expected);
    let before = stores[0].partial_results_reused();
    assert_eq!(counts(&stores[0]), expected);
    let reused = stores[0].partial_results_reused() - before;
    assert!(reused >= 3, "{reused} results were reused");
}
