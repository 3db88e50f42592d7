//! Compares the answers from rollups with those from scans of the same records.

use std::sync::Arc;

use needle_storage::model::{CommonFields, Log, Record, Severity, Tenant, UnixNanos, Value};
use needle_test_support::campaign;
use needle_test_support::random::Random;

use crate::Query;
use crate::response::{
    AggregateRequest, CompareRequest, CompletenessState, PatternsRequest, Scope, ServicesRequest,
};
use crate::rollups::reader::Reader;
use crate::search::failed_responses;
use crate::tests::test_requests::requests;
use crate::tests::test_store::{SECOND, START, TestStore, texts};

type Range = (Option<UnixNanos>, Option<UnixNanos>);

/// The generated requests are 0.3 seconds apart. These are further apart, to fill many slots.
const STRETCH: u64 = 20;
const ENVIRONMENT: &str = "deployment.environment.name";
const QUERIES: [&str; 9] = [
    "",
    "service:web",
    "env:prod",
    "env:prod -service:cart",
    "deployment.environment.name:staging",
    "level:error",
    "status:error",
    "kind:server OR service:nginx",
    "tag:a",
];
const PIPES: [&str; 4] = [
    "is:request | count() by service | sort service",
    "is:failed | count() by service | sort service",
    "is:request | count() every 5m",
    "| count(), p50(duration), p99(duration) by service | sort service",
];

fn common_of(record: &mut Record) -> &mut CommonFields {
    match record {
        Record::Log(log) => &mut log.common,
        Record::Span(span) => &mut span.common,
    }
}

fn text(text: &str) -> Value {
    Value::String(text.to_owned())
}

/// An access line, or a line with one of a few messages.
fn line(random: &mut Random) -> Record {
    let time = UnixNanos(START + random.below(600 * SECOND));
    let mut common = CommonFields { time, service: "cron".to_owned(), ..CommonFields::default() };
    let mut body = format!("job {} took {} ms", random.below(50), random.below(900));
    if random.happens(0.7) {
        (common.service, body) = ("nginx".to_owned(), "served".to_owned());
        common.attributes = vec![
            ("method".to_owned(), text("GET")),
            ("path".to_owned(), text(random.pick::<&str>(&["/a", "/b"]))),
            ("status".to_owned(), Value::Int(*random.pick(&[200, 200, 404, 503]))),
            ("duration_ms".to_owned(), Value::Int(random.below(500) as i64)),
        ];
    }
    let severity = if random.happens(0.1) { Severity::ERROR } else { Severity::INFO };
    Record::Log(Log { common, severity, body: Some(text(&body)), ..Log::default() })
}

/// Ten minutes of records in two environments, in order of arrival. Some are late.
fn records(seed: u64) -> Vec<Record> {
    let (mut random, mut records) = (Random::of(seed, 0x32), requests(seed, 100));
    let first = records.iter().map(|record| record.common().time.0).min().unwrap();
    for common in records.iter_mut().map(common_of) {
        common.time = UnixNanos(START + (common.time.0 - first) * STRETCH);
        // An id whose logs spread over more than a minute may count twice.
        let minute = common.time.0 / (60 * SECOND);
        common.request_ids.iter_mut().for_each(|id| *id = format!("{id}-{minute}"));
    }
    // Some spans fail only by their response.
    for record in records.iter_mut().filter(|it| matches!(it, Record::Span(_))).step_by(11) {
        common_of(record).attributes.push(("http.status_code".to_owned(), Value::Int(500)));
    }
    records.extend((0..200).map(|_| line(&mut random)));
    for common in records.iter_mut().map(common_of) {
        let environment = text(random.pick::<&str>(&["prod", "prod", "staging"]));
        match random.below(3) {
            0 => common.attributes.push(("env".to_owned(), environment)),
            1 => common.resource = Arc::new(vec![(ENVIRONMENT.to_owned(), environment)]),
            _ => {}
        }
    }
    records.sort_by_cached_key(|record| {
        record.common().time.0 + if random.happens(0.03) { random.below(400 * SECOND) } else { 0 }
    });
    records
}

/// Several rollups of each signal, then a plain shard, then records in memory.
fn stored(records: &[Record], has_rollups: bool) -> TestStore {
    let store = TestStore::joining(has_rollups);
    for (part, records) in (0..).zip(records.chunks(records.len().div_ceil(8))) {
        store.flush();
        if [2, 4, 6].contains(&part) {
            store.merge();
        }
        store.append_records(records, part);
    }
    store
}

/// Asks a store for its pages.
struct Pages<'a> {
    store: &'a TestStore,
    query: &'a str,
    range: Range,
}

impl Pages<'_> {
    fn query(&self) -> Query {
        Query::parse(self.query).unwrap()
    }

    fn services(&self, approximate: bool) -> crate::response::ServicesAnswer {
        let (start, end) = self.range;
        // A range with only a start ends now, so each call would have other rates.
        let end = end.or(start.and(Some(UnixNanos(START + 86_400 * SECOND))));
        let request = ServicesRequest { query: self.query(), start, end, approximate };
        let (engine, tenant) = (self.store.engine(), Tenant::default());
        self.store.runtime.block_on(engine.services(&tenant, request)).unwrap()
    }

    fn graph(&self, approximate: bool) -> crate::response::GraphAnswer {
        let (start, end) = self.range;
        let request = ServicesRequest { query: self.query(), start, end, approximate };
        let (engine, tenant) = (self.store.engine(), Tenant::default());
        self.store
            .runtime
            .block_on(engine.graph(&tenant, request, crate::PeerNaming::Targets))
            .unwrap()
    }

    fn table(&self, pipe: &str, approximate: bool) -> crate::output::table::Table {
        let query = if self.query.is_empty() { String::new() } else { format!("({})", self.query) };
        let (query, (start, end)) = (Query::parse(&format!("{query} {pipe}")).unwrap(), self.range);
        let request = AggregateRequest { query, start, end, zone: None, approximate };
        let (engine, tenant) = (self.store.engine(), Tenant::default());
        self.store.runtime.block_on(engine.aggregate(&tenant, request)).unwrap()
    }

    /// The answers that have only counts.
    fn counts(&self) -> [String; 4] {
        let (engine, tenant) = (self.store.engine(), Tenant::default());
        let ((start, end), runtime) = (self.range, &self.store.runtime);
        let fields = Scope { query: self.query(), start, end };
        let errors = engine.errors(&tenant, fields.clone(), Some(1_000), None);
        let patterns = PatternsRequest { query: self.query(), start, end, ..Default::default() };
        let query = if self.query.is_empty() { "status:error" } else { self.query };
        let query = Query::parse(query).unwrap();
        let compare = CompareRequest { query, start, end, ..CompareRequest::default() };
        [
            format!("{:#?}", runtime.block_on(engine.fields(&tenant, fields)).unwrap()),
            format!("{:#?}", runtime.block_on(engine.patterns(&tenant, patterns)).unwrap()),
            format!("{:#?}", runtime.block_on(engine.compare(&tenant, compare)).unwrap()),
            format!("{:#?}", runtime.block_on(errors).unwrap()),
        ]
    }

    /// The times of the responses of 4xx and 5xx, which `why` counts.
    fn failed_responses(&self) -> String {
        let snapshot = self.store.store.snapshot(&Tenant::default());
        let reader = Reader::new(&snapshot, &|| false, self.range);
        let mut all = Vec::new();
        let mut add = |service: &str, has_failed, times: &mut dyn Iterator<Item = UnixNanos>| {
            all.extend(times.map(|time| (service.to_owned(), has_failed, time)));
        };
        failed_responses::for_each(&reader, &self.query().filter, &mut add).unwrap();
        assert!(!all.is_empty() || !self.query.is_empty());
        all.sort();
        format!("{all:#?}")
    }

    /// The counts and the exact percentiles of all pages.
    fn exact(&self) -> Vec<String> {
        let mut graph = self.graph(false);
        // The sample of journeys comes from other segments.
        graph.edges.retain(|edge| edge.confidence.is_none());
        let graph = (graph.edges, graph.missing_parents, graph.unanswered, graph.completeness);
        let tables = PIPES.map(|pipe| format!("{:#?}", texts(&self.table(pipe, false))));
        let pages = [format!("{:#?}", self.services(false)), format!("{graph:#?}")];
        [&self.counts()[..], &pages, &tables, &[self.failed_responses()]].concat()
    }

    /// The counts of the pages that may use sketches, and their percentiles.
    fn approximate(&self) -> (String, Vec<Option<f64>>) {
        let (mut counts, mut percentiles) = (String::new(), Vec::new());
        for it in self.services(true).services {
            let of_records = (&it.name, it.spans, it.logs, it.errors, it.last_seen);
            let of_requests = (it.requests_from, it.requests, it.failed_requests);
            counts += &format!("{of_records:?} {of_requests:?}\n");
            percentiles.extend([
                it.p50_ns,
                it.p99_ns,
                it.request_p50_ns,
                it.request_p95_ns,
                it.request_p99_ns,
            ]);
        }
        let graph = self.graph(true);
        for it in graph.edges.iter().filter(|edge| edge.confidence.is_none()) {
            counts += &format!("{:?}\n", (&it.caller, &it.callee, it.calls, it.errors));
            percentiles.extend([it.p50_ns, it.p95_ns, it.p99_ns]);
        }
        counts += &format!("{:?}\n", (graph.missing_parents, graph.unanswered));
        let mut percentiles = Vec::from_iter(percentiles.into_iter().map(|it| Some(it? as f64)));
        for row in texts(&self.table(PIPES[3], true)) {
            counts += &format!("{:?}\n", &row[..2]);
            percentiles.extend(row[2..].iter().map(|cell| cell.parse().ok()));
        }
        (counts, percentiles)
    }
}

/// Removes the number of shards from a printed answer. The maintenance thread of each store changes
/// that number at its own time.
fn without_shard_count(answer: &str) -> String {
    Vec::from_iter(answer.lines().filter(|line| !line.contains("shards_searched:"))).join("\n")
}

#[track_caller]
fn assert_same_text(found: &str, expected: &str, case: &str) {
    let lines =
        |text: &str, from: usize| Vec::from_iter(text.lines().skip(from).take(12)).join("\n");
    let same = found.lines().zip(expected.lines()).take_while(|(one, other)| one == other).count();
    let from = same.saturating_sub(6);
    assert!(
        found == expected,
        "{case}:\n{}\nand not\n{}",
        lines(found, from),
        lines(expected, from)
    );
}

fn assert_same_answers(stores: &[TestStore; 2], query: &str, range: Range) {
    let case = format!("{query:?} in {range:?}");
    let [found, expected] = stores.each_ref().map(|store| Pages { store, query, range });
    for (found, expected) in found.exact().iter().zip(expected.exact()) {
        assert_same_text(&without_shard_count(found), &without_shard_count(&expected), &case);
    }
    let (found, expected) = (found.approximate(), expected.approximate());
    assert_same_text(&found.0, &expected.0, &case);
    for (found, expected) in found.1.into_iter().zip(expected.1) {
        let is_near = |(one, other): (f64, f64)| (one - other).abs() <= other.abs() * 0.004;
        let is_right = found.zip(expected).map_or(found == expected, is_near);
        assert!(is_right, "{case}: {found:?} and not {expected:?}");
    }
}

fn any_range(random: &mut Random) -> Range {
    let mut time = |from: u64| {
        let time = (from + random.below(300)) * SECOND;
        let unit = *random.pick(&[1, 60 * SECOND]);
        random.happens(0.8).then_some(UnixNanos(START + time - time % unit))
    };
    (time(0), time(360))
}

fn assert_rollups_change_no_answer(seed: u64) {
    let (records, mut random) = (records(seed), Random::of(seed, 1));
    let stores = [true, false].map(|has_rollups| stored(&records, has_rollups));
    assert_same_answers(&stores, "", (None, None));
    for query in QUERIES {
        assert_same_answers(&stores, query, any_range(&mut random));
    }
    let deleted = records.iter().skip(200).find_map(|record| record.common().trace_id).unwrap();
    for store in &stores {
        let (engine, tenant) = (store.engine(), Tenant::default());
        assert!(
            store
                .runtime
                .block_on(engine.delete(
                    &tenant,
                    crate::DeleteRequest::Id(deleted.to_string()),
                    None
                ))
                .unwrap()
                .deleted
                > 0
        );
    }
    assert_same_answers(&stores, "", (None, None));
    for store in &stores {
        store.merge();
        assert_same_answers(&stores, "", (None, None));
    }
    let [with_rollups, _] = stores;
    let report = needle_storage::check(with_rollups.closed().path(), Some(super::summarize));
    assert!(report.as_ref().unwrap().is_sound(), "{report:?}");
}

#[test]
fn rollups_change_no_answer_in_any_scope_and_range() {
    assert_rollups_change_no_answer(0);
}

#[test]
#[ignore = "needs soak"]
fn rollups_change_no_answer_in_many_stores() {
    let first = campaign::number("SEED").unwrap_or(1);
    let stores = campaign::number("CASES").unwrap_or(3);
    (first..first + stores).for_each(assert_rollups_change_no_answer);
}

#[test]
fn the_pages_read_no_record_that_a_rollup_stands_for() {
    let mut records = records(1);
    records.retain(|it| matches!(it, Record::Span(_)) || it.common().service == "nginx");
    let store = TestStore::joining(true);
    for (part, records) in (0..).zip(records.chunks(records.len().div_ceil(2))) {
        store.append_records(records, part);
        store.flush();
    }
    store.merge();
    let answers = |store: &TestStore, query| {
        let pages = Pages { store, query, range: (None, None) };
        (pages.counts(), pages.approximate(), texts(&pages.table(PIPES[0], false)))
    };
    // The status of an access line is a number, so `status:error` needs none of them.
    let queries = ["", "env:prod", "status:error", "service:nginx"];
    let expected = queries.map(|query| answers(&store, query));
    let store = store.reopened_with_damaged_segments();
    assert_eq!(store.count("tag:a").completeness.state, CompletenessState::Partial);
    for (query, expected) in queries.into_iter().zip(expected) {
        let found = answers(&store, query);
        // The calls of a rollup are not divided by status.
        let is_scanned = query == "status:error";
        assert!(is_scanned || found.1 == expected.1, "{query}: {:?}", found.1);
        assert_eq!(found.2, expected.2, "{query}");
        // Patterns read their sample records.
        [0, 2].into_iter().for_each(|at| assert_same_text(&found.0[at], &expected.0[at], query));
        // So do the groups of errors.
        let total =
            |errors: &str| errors.lines().find(|it| it.contains(" total: ")).map(str::to_owned);
        assert_eq!(total(&found.0[3]).unwrap(), total(&expected.0[3]).unwrap(), "{query}");
    }
    let pages = Pages { store: &store, query: "", range: (None, None) };
    assert!(pages.services(true).services.iter().all(|it| !it.request_percentiles_exact));
    assert!(!pages.table(PIPES[3], true).percentiles_exact);
}
