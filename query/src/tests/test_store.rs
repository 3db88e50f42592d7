//! Creates stores with known records, in memory, flushed and merged.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use needle_sql::QuerySource;
use needle_storage::model::{
    LogRow, LogsBuilder, Record, RowIds, Severity, Signal, SpanId, SpanRow, SpansBuilder, Tenant,
    TraceId, UnixNanos, Value, ValueKind,
};
use needle_storage::{
    BodyFormat, Clock, DecodedRequest, LocalDisk, RawRequest, SharedDecoder, Store, StoreSettings,
    Summarizer, SystemClock, WriteRequest,
};
use prometheus_client::registry::Registry;
use proptest::prelude::*;

use crate::engine::QueryEngine;
use crate::output::table::{Cell, Table};
use crate::response::{CountAnswer, SearchAnswer, SearchRequest};

/// 2026-03-01T03:00:00Z.
pub(crate) const START: u64 = 1_772_334_000_000_000_000;
pub(crate) const SECOND: u64 = 1_000_000_000;

/// The logs of this service have no resource, like those that are sent as JSON.
pub(crate) const WITHOUT_RESOURCE: &str = "script";

/// The values of a record.
#[derive(Clone, Debug)]
pub(crate) struct Row {
    pub(crate) span: bool,
    /// Seconds after [`START`].
    pub(crate) second: u64,
    pub(crate) service: &'static str,
    /// The severity of a log. For a span, the status is this modulo 3.
    pub(crate) severity: u8,
    /// The body of a log or the name of a span.
    pub(crate) text: &'static str,
    pub(crate) duration_ns: i64,
    pub(crate) trace: u8,
    pub(crate) request: Option<&'static str>,
    pub(crate) attributes: Vec<(&'static str, Value)>,
}

impl Row {
    pub(crate) fn attribute(&self, key: &str) -> Option<&Value> {
        self.attributes.iter().find(|(name, _)| *name == key).map(|(_, value)| value)
    }
}

fn any_value(key: &'static str) -> BoxedStrategy<Value> {
    let text = |texts: &'static [&'static str]| {
        prop::sample::select(texts).prop_map(|text| Value::String(text.to_owned()))
    };
    match key {
        "http.route" => text(&["/cart", "/pay", "/c*t", "/cart/1", ""]).boxed(),
        "code" => (199..203_i64).prop_map(Value::Int).boxed(),
        "share" => prop::sample::select(&[0.5, 1.0, -2.25, f64::NAN, f64::INFINITY][..])
            .prop_map(Value::Double)
            .boxed(),
        "retried" => any::<bool>().prop_map(Value::Bool).boxed(),
        // Values of any type, including texts that look like another type.
        _ => prop_oneof![
            (0..3_i64).prop_map(Value::Int),
            prop::sample::select(&[1.0, 1e21, f64::NAN][..]).prop_map(Value::Double),
            text(&["1", "1.0", "x", "NaN", "true", "1e21"]),
            any::<bool>().prop_map(Value::Bool),
            Just(Value::Empty),
            Just(Value::Bytes(vec![1])),
            prop::collection::vec((0..3_i64).prop_map(Value::Int), 0..3).prop_map(Value::Array),
        ]
        .boxed(),
    }
}

pub(crate) const KEYS: [&str; 5] = ["http.route", "code", "share", "retried", "mixed"];

pub(crate) fn any_row() -> impl Strategy<Value = Row> {
    let attributes = KEYS
        .map(|key| prop::option::weighted(0.7, any_value(key).prop_map(move |value| (key, value))))
        .into_iter()
        .collect::<Vec<_>>();
    let texts = (
        prop::sample::select(&["till", "shelf", ""][..]),
        prop::sample::select(&["GET /cart", "payment refused", "a_b%c", ""][..]),
        prop::option::of(prop::sample::select(
            &["req-7", "REQ-7", "7d3f9a52-11c0-4f0e-9a7b-2f6f0b1c2d3e"][..],
        )),
    );
    (any::<bool>(), 0..200_u64, 0..25_u8, -5..2_000_000_i64, 0..3_u8, texts, attributes).prop_map(
        |(span, second, severity, duration_ns, trace, (service, text, request), attributes)| Row {
            span,
            second,
            service,
            severity,
            text,
            duration_ns,
            trace,
            request,
            attributes: attributes.into_iter().flatten().collect(),
        },
    )
}

fn decoded(rows: &[Row], signal: Signal) -> DecodedRequest {
    let (mut logs, mut spans) = (LogsBuilder::with_capacity(0), SpansBuilder::with_capacity(0));
    for row in rows.iter().filter(|row| row.span == (signal == Signal::Spans)) {
        let ids = RowIds {
            trace_id: TraceId::from_bytes(&[row.trace; 16]),
            span_id: SpanId::from_bytes(&[row.trace; 8]),
            request_id: row.request,
            more_ids: &[],
        };
        let time = UnixNanos(START + row.second * SECOND);
        let resource = format!(
            r#"{{"service.name":"{}","host.name":"h{}","code":200}}"#,
            row.service, row.trace
        );
        if row.span {
            spans.set_resource(Some(&resource), Some(row.service));
            row.attributes.iter().for_each(|(key, value)| spans.attributes().push(key, value));
            let end = time.saturating_add_signed(row.duration_ns);
            spans.append(&SpanRow {
                start: time,
                end,
                ids,
                name: row.text,
                kind: i32::from(row.trace),
                status_code: i32::from(row.severity % 3),
                ..SpanRow::default()
            });
        } else {
            let resource = (row.service != WITHOUT_RESOURCE).then_some(resource.as_str());
            logs.set_resource(resource, Some(row.service));
            row.attributes.iter().for_each(|(key, value)| logs.attributes().push(key, value));
            let body = Some((ValueKind::String, row.text));
            logs.append(&LogRow {
                timestamp: time,
                ids,
                severity: Severity(row.severity),
                body,
                ..LogRow::default()
            });
        }
    }
    let records = if signal == Signal::Spans { spans.finish() } else { logs.finish() };
    DecodedRequest { signal, records, has_own_timestamps: true }
}

fn decoded_records(records: &[Record], signal: Signal) -> DecodedRequest {
    let (mut logs, mut spans) = (LogsBuilder::with_capacity(0), SpansBuilder::with_capacity(0));
    for record in records {
        let common = record.common();
        let ids = RowIds {
            trace_id: common.trace_id,
            span_id: common.span_id,
            request_id: common.request_ids.first().map(String::as_str),
            more_ids: common.request_ids.get(1..).unwrap_or_default(),
        };
        let mut resource = String::new();
        Value::Map(common.resource.to_vec()).write_json(&mut resource);
        let resource = (!common.resource.is_empty()).then_some(resource.as_str());
        match record {
            Record::Span(span) => {
                let mut scope = String::new();
                Value::Map(common.scope.to_vec()).write_json(&mut scope);
                spans.set_scope((!common.scope.is_empty()).then_some(scope.as_str()));
                spans.set_resource(resource, Some(&common.service));
                common.attributes.iter().for_each(|(key, it)| spans.attributes().push(key, it));
                let linked = span.links.iter().filter_map(|link| link.trace_id.zip(link.span_id));
                let links = Vec::from_iter(linked.map(|(trace, span)| {
                    format!(r#"{{"trace_id":"{trace}","span_id":"{span}"}}"#)
                }));
                let links =
                    if links.is_empty() { String::new() } else { format!("[{}]", links.join(",")) };
                spans.append(&SpanRow {
                    start: common.time,
                    end: common.time.saturating_add_signed(span.duration_ns),
                    ids,
                    parent_span_id: span.parent_span_id,
                    name: &span.name,
                    kind: span.kind.0,
                    status_code: span.status.0,
                    status_message: span.status_message.as_deref().unwrap_or_default(),
                    links: &links,
                    ..SpanRow::default()
                });
            }
            Record::Log(log) => {
                logs.set_resource(resource, Some(&common.service));
                common.attributes.iter().for_each(|(key, it)| logs.attributes().push(key, it));
                let body = log.body.as_ref().and_then(Value::as_str);
                logs.append(&LogRow {
                    timestamp: common.time,
                    ids,
                    severity: log.severity,
                    body: body.map(|text| (ValueKind::String, text)),
                    ..LogRow::default()
                });
            }
        }
    }
    let records = if signal == Signal::Spans { spans.finish() } else { logs.finish() };
    DecodedRequest { signal, records, has_own_timestamps: true }
}

pub(crate) fn open_with(
    settings: &StoreSettings,
    decoder: SharedDecoder,
    has_rollups: bool,
) -> Arc<Store> {
    let (disk, clock) = (Arc::new(LocalDisk), Arc::new(SystemClock::default()));
    let summarizer = has_rollups.then_some(crate::summarize as Summarizer);
    Store::open_with(settings, decoder, disk, clock, summarizer, &mut Registry::default())
        .expect("a store")
}

/// The files of the shards of a signal, in order.
fn shard_files(folder: &Path, signal: Signal) -> Vec<PathBuf> {
    let days = std::fs::read_dir(folder.join("default").join(signal.as_str())).expect("days");
    let mut shards: Vec<_> = days
        .flat_map(|day| std::fs::read_dir(day.expect("a day").path()).expect("shards"))
        .map(|shard| shard.expect("a shard").path())
        .collect();
    shards.sort();
    shards
}

fn request(query: &str) -> SearchRequest {
    SearchRequest {
        query: crate::Query::parse(query).expect("a query"),
        limit: 100,
        ..SearchRequest::default()
    }
}

/// A store with some rows.
pub(crate) struct TestStore {
    pub(crate) store: Arc<Store>,
    pub(crate) runtime: tokio::runtime::Runtime,
    folder: tempfile::TempDir,
    metrics: Registry,
}

impl TestStore {
    /// The first half of the rows is in shards, the second half in memory.
    pub(crate) fn of(rows: &[Row]) -> TestStore {
        let (first, second) = rows.split_at(rows.len() / 2);
        let test_store = TestStore::of_shards(&[first]);
        test_store.append(second, 1);
        test_store
    }

    /// Two thirds of the records are in shards, the rest in memory.
    pub(crate) fn of_records(records: &[Record]) -> TestStore {
        let test_store = TestStore::of_shards(&[]);
        for (part, records) in (0..).zip(records.chunks(records.len().div_ceil(3))) {
            test_store.flush();
            test_store.append_records(records, part);
        }
        test_store
    }

    /// Each group of rows is flushed to its own shard of logs and of spans.
    pub(crate) fn of_shards(groups: &[&[Row]]) -> TestStore {
        let test_store = TestStore::empty(StoreSettings::default().merge_bytes_max, true);
        for (part, rows) in (0..).zip(groups) {
            test_store.append(rows, part);
            test_store.flush();
        }
        test_store
    }

    /// An empty store whose merges write compound shards, with or without the files of rollups.
    pub(crate) fn joining(has_rollups: bool) -> TestStore {
        TestStore::empty(200_000, has_rollups)
    }

    fn empty(merge_bytes_max: usize, has_rollups: bool) -> TestStore {
        let settings = StoreSettings { merge_bytes_max, ..StoreSettings::default() };
        let folder = tempfile::tempdir().expect("a folder");
        TestStore::open(folder, settings, Arc::new(SystemClock::default()), has_rollups)
    }

    /// An empty store with these settings and this clock.
    pub(crate) fn with(settings: StoreSettings, clock: Arc<dyn Clock>) -> TestStore {
        TestStore::open(tempfile::tempdir().expect("a folder"), settings, clock, true)
    }

    fn open(
        folder: tempfile::TempDir,
        settings: StoreSettings,
        clock: Arc<dyn Clock>,
        has_rollups: bool,
    ) -> TestStore {
        let data = folder.path().to_owned();
        let settings = StoreSettings { data, wal_segment_bytes: 64 << 10, ..settings };
        let decoder = Arc::new(|_: &RawRequest| Err("this test replays no requests".to_owned()));
        let summarizer = has_rollups.then_some(crate::summarize as Summarizer);
        let mut metrics = Registry::default();
        let disk = Arc::new(LocalDisk);
        let store = Store::open_with(&settings, decoder, disk, clock, summarizer, &mut metrics);
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
        TestStore { store: store.expect("a store"), runtime, folder, metrics }
    }

    fn reopen(folder: tempfile::TempDir) -> TestStore {
        TestStore::open(folder, StoreSettings::default(), Arc::new(SystemClock::default()), true)
    }

    /// The number of partial results that queries have taken from its cache.
    pub(crate) fn partial_results_reused(&self) -> u64 {
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &self.metrics).expect("a text");
        let name = "needle_storage_partial_results_reused_total ";
        text.lines().find_map(|line| line.strip_prefix(name)?.parse().ok()).expect("the metric")
    }

    /// Closes the store.
    pub(crate) fn closed(self) -> tempfile::TempDir {
        self.folder
    }

    /// Reopens the store with zeros in place of the first segment of each compound shard.
    pub(crate) fn reopened_with_damaged_segments(self) -> TestStore {
        let folder = self.closed();
        for path in Signal::ALL.into_iter().flat_map(|signal| shard_files(folder.path(), signal)) {
            let mut bytes = std::fs::read(&path).expect("a shard");
            let end = bytes.windows(8).position(|bytes| bytes == b"PAR1PAR1");
            bytes[..end.unwrap_or_default()].fill(0);
            std::fs::write(path, bytes).expect("written");
        }
        TestStore::reopen(folder)
    }

    /// Reopens the store, so that nothing is cached. Then removes the files of all shards of logs
    /// but the first `kept`, so that a query reports a failure if it opens another one.
    pub(crate) fn reopened_without_logs_after(self, kept: usize) -> TestStore {
        self.reopened_without(Signal::Logs, kept)
    }

    /// The same for either signal.
    pub(crate) fn reopened_without(self, signal: Signal, kept: usize) -> TestStore {
        let reopened = TestStore::reopen(self.closed());
        let shards = shard_files(reopened.folder.path(), signal);
        shards[kept..].iter().for_each(|shard| std::fs::remove_file(shard).expect("removed"));
        reopened
    }

    /// An engine with empty caches, like that of another node.
    pub(crate) fn engine(&self) -> QueryEngine {
        QueryEngine::new(self.store.clone(), &mut Registry::default())
    }

    pub(crate) fn search(&self, query: &str) -> SearchAnswer {
        let (engine, tenant) = (self.engine(), Tenant::default());
        self.runtime.block_on(engine.search(&tenant, request(query))).expect("a response")
    }

    pub(crate) fn count(&self, query: &str) -> CountAnswer {
        let (engine, tenant) = (self.engine(), Tenant::default());
        self.runtime.block_on(engine.count(&tenant, request(query))).expect("a count")
    }

    pub(crate) fn query_ids(&self, text: &str) -> Vec<crate::QueryId> {
        let (engine, tenant) = (self.engine(), Tenant::default());
        self.runtime.block_on(engine.query_ids(&tenant, text.to_owned())).expect("ids")
    }

    pub(crate) fn append(&self, rows: &[Row], part: u8) {
        self.append_decoded(|signal| decoded(rows, signal), part);
    }

    pub(crate) fn append_records(&self, records: &[Record], part: u8) {
        self.append_decoded(|signal| decoded_records(records, signal), part);
    }

    pub(crate) fn append_to(&self, tenant: &Tenant, records: &[Record], part: u8) {
        self.append_decoded_to(tenant, |signal| decoded_records(records, signal), part);
    }

    pub(crate) fn append_decoded(&self, decoded: impl Fn(Signal) -> DecodedRequest, part: u8) {
        self.append_decoded_to(&Tenant::default(), decoded, part);
    }

    fn append_decoded_to(
        &self,
        tenant: &Tenant,
        decoded: impl Fn(Signal) -> DecodedRequest,
        part: u8,
    ) {
        for (number, signal) in Signal::ALL.into_iter().enumerate() {
            let body = vec![part, number as u8].into();
            let format = BodyFormat::OtlpLogsJson;
            let request = RawRequest {
                tenant: tenant.clone(),
                format,
                arrival: UnixNanos(1),
                service: None,
                timezone: None,
                options: Vec::new(),
                body,
            };
            let decoded = decoded(signal);
            if decoded.records.num_rows() > 0 {
                let incoming = WriteRequest { request, decoded, idempotency_key: None };
                self.runtime.block_on(self.store.append(incoming)).expect("accepted");
            }
        }
    }

    pub(crate) fn flush(&self) {
        self.runtime.block_on(self.store.flush()).expect("flushed");
    }

    pub(crate) fn merge(&self) {
        self.flush();
        self.runtime.block_on(self.store.merge()).expect("merged");
    }

    /// The source for the queries.
    pub(crate) fn source(&self) -> QuerySource {
        QuerySource::new(
            Arc::new(self.store.snapshot(&Tenant::default())),
            Arc::new(AtomicBool::new(false)),
        )
    }

    /// Runs a query while half of the rows are in memory, after a flush and after merges. Checks
    /// that the result is always the same.
    pub(crate) fn run_in_every_state<T: PartialEq + std::fmt::Debug>(
        &self,
        run: impl Fn(QuerySource) -> T,
    ) -> T {
        let in_memory = run(self.source());
        self.flush();
        assert_eq!(run(self.source()), in_memory, "a flush changes the result");
        self.merge();
        assert_eq!(run(self.source()), in_memory, "a merge changes the result");
        in_memory
    }
}

/// The rows of a table as texts.
pub(crate) fn texts(table: &Table) -> Vec<Vec<String>> {
    table.rows().map(|row| row.iter().map(text).collect()).collect()
}

/// A cell as text. Doubles have six digits, because their sums depend on the order of the rows.
fn text(cell: &Cell<'_>) -> String {
    match cell {
        Cell::Null => "none".to_owned(),
        Cell::Bool(truth) => truth.to_string(),
        Cell::Int(number) => number.to_string(),
        Cell::UInt(number) => number.to_string(),
        Cell::Double(number) => format!("{number:.6e}"),
        Cell::Text(text) => text.to_string(),
        Cell::Json(json) => (*json).to_owned(),
        Cell::Time(nanos) => nanos.to_string(),
        Cell::List(cells) => cells.iter().map(text).collect::<Vec<_>>().join("+"),
    }
}
