//! Defines what a request of a service is, and when it has failed.
//!
//! One record stands for each request. A service has one *source* of requests in a time range: the
//! first [`RequestSource`] that it has records for. So a request with a span and an access line
//! counts once. The source never depends on the filter of a query.

pub(crate) mod access_rollup;
mod by_service;
mod entry_spans;
mod log_ids;
mod resolve;
mod series;
mod stats;
#[cfg(test)]
mod tests;
mod windows;

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::{RecordId, RecordsView, Signal, SpanKind, UnixNanos, column};
use needle_storage::predicate::{Comparison, Field, FieldTest, IdKind, Literal, Predicate};
use needle_storage::{ColumnScan, ReadError};

use crate::response::RequestSource;
use crate::rollups::reader::Reader;
use crate::rollups::totals::{SERVICES_FILES, Total, serves_request};
use crate::rollups::{Question, decode};
use access_rollup::{LineQuery, Lines};
use by_service::{ByService, of_services};
pub(crate) use resolve::{is_resolved, resolve};
pub(crate) use series::series;
pub(crate) use stats::{RequestStats, RequestSummary};
use windows::windows;

/// Whether a span of this kind may be a request of a service that states no kinds. OTLP lets a
/// receiver read an unspecified kind as internal (`SpanKind` in trace.proto).
fn may_be_entry(kind: SpanKind) -> bool {
    kind == SpanKind::default() || kind == SpanKind::INTERNAL
}

/// The spans that [`serves_request`] accepts; with `failed`, those of them that failed.
fn served_spans(failed: bool) -> Predicate {
    let equals = |field, text| Predicate::Field {
        field,
        test: FieldTest::Compare(Comparison::Equal, Literal::of(text)),
    };
    let kinds = ["server", "consumer"].map(|kind| equals(Field::SpanKind, kind));
    let mut all = vec![Predicate::Signal(Signal::Spans), Predicate::Or(kinds.into())];
    all.extend(failed.then(|| equals(Field::Status, "error")));
    Predicate::And(all)
}

/// Which kinds of records a service has sent.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Sent {
    pub(crate) served_spans: bool,
    possible_entries: bool,
    logs: bool,
    records: u64,
}

impl Sent {
    /// Adds a row of a view that has the column of span kinds.
    pub(crate) fn add(&mut self, view: &RecordsView<'_>, row: usize) {
        self.add_records(view.signal, view.kind(row).unwrap_or_default(), 1);
    }

    /// Adds some logs, or some spans of a kind.
    pub(crate) fn add_records(&mut self, signal: Signal, kind: SpanKind, count: u64) {
        self.records += count;
        if signal == Signal::Logs {
            self.logs = true;
        } else {
            self.served_spans |= serves_request(kind);
            self.possible_entries |= may_be_entry(kind);
        }
    }
}

/// What each service has sent in the time range.
pub(crate) type Census = BTreeMap<String, Sent>;

/// The census of the matching records.
fn census(reader: &Reader<'_>, predicate: &Predicate) -> Result<Census, ReadError> {
    let mut sent = ByService::<Sent>::default();
    let predicates = [predicate];
    let question = Question::new(&SERVICES_FILES, &predicates, reader.range());
    let rest = question.ask(reader.snapshot, reader.rollups()?, reader.cancelled, &mut |cell| {
        let (kind, Total { rows, .. }) = (SpanKind(cell.scope.kind), decode(cell.payload));
        sent.get_mut(&cell.scope.service).add_records(cell.signal, kind, rows);
    })?;
    let columns = &[column::SERVICE_NAME, column::KIND];
    let scan =
        ColumnScan { predicate, start: None, end: None, columns, attributes: &[], also: None };
    rest.scan_columns(reader, &scan, &mut |view, rows| {
        sent.for_each(view, rows, |sent, row| sent.add(view, row));
    })?;
    Ok(sent.into_iter().collect())
}

/// A request that no test of a single record can recognize.
#[derive(Clone, Copy, Debug)]
struct Request {
    /// The record that stands for it.
    record_id: RecordId,
    time: UnixNanos,
    duration_ns: Option<i64>,
    failed: bool,
}

/// Some requests, by service.
type Batch = Vec<(String, Vec<Request>)>;

/// Where the requests of the services without server spans are.
#[derive(Debug)]
struct Sources {
    by_service: BTreeMap<String, RequestSource>,
    /// The access lines that are requests, with the services that they are requests of.
    lines: Vec<(Lines, BTreeSet<String>)>,
}

impl Sources {
    /// Selects these lines. `None` if there are none.
    fn access_lines(&self) -> Option<Predicate> {
        let of_writers = |(lines, writers): &(Lines, _)| {
            Predicate::And(vec![of_services(writers), lines.predicate()])
        };
        (!self.lines.is_empty()).then(|| Predicate::Or(self.lines.iter().map(of_writers).collect()))
    }
}

/// Chooses the source of each service. Requests of entry spans and of ids in logs go to `take`.
fn find<E: From<ReadError>>(
    reader: &Reader<'_>,
    census: &Census,
    take: &mut dyn FnMut(Batch) -> Result<(), E>,
) -> Result<Sources, E> {
    let mut by_service = BTreeMap::new();
    let (mut with_entries, mut with_logs) = (BTreeSet::new(), BTreeSet::new());
    for (name, sent) in census {
        if sent.served_spans {
            by_service.insert(name.clone(), RequestSource::ServerSpans);
        } else if sent.possible_entries {
            with_entries.insert(name.clone());
        }
    }
    let records = |names: &BTreeSet<String>| names.iter().map(|name| census[name].records).sum();
    let mut take_as = |source, batch: Batch, by_service: &mut BTreeMap<_, _>| {
        let found = batch.iter().filter(|(_, requests)| !requests.is_empty());
        by_service.extend(found.map(|(name, _)| (name.clone(), source)));
        take(batch)
    };

    let spans = Predicate::And(vec![Predicate::Signal(Signal::Spans), of_services(&with_entries)]);
    for window in windows(reader, &spans, records(&with_entries))? {
        let batch = entry_spans::within(reader, &spans, window)?;
        take_as(RequestSource::EntrySpans, batch, &mut by_service)?;
    }

    let is_open = |(name, sent): &(&String, &Sent)| sent.logs && !by_service.contains_key(*name);
    with_logs.extend(census.iter().filter(is_open).map(|(name, _)| name.clone()));
    let mut lines = Vec::new();
    for wanted in [Lines::Inbound, Lines::All] {
        let query = LineQuery { services: &with_logs, lines: wanted, predicate: &Predicate::All };
        let writers = query.writers(reader)?;
        with_logs.retain(|name| !writers.contains(name));
        by_service.extend(writers.iter().map(|name| (name.clone(), RequestSource::AccessLines)));
        if !writers.is_empty() {
            lines.push((wanted, writers));
        }
    }

    let has_id = Predicate::Or([IdKind::Request, IdKind::Trace].map(Predicate::HasId).into());
    let logs =
        Predicate::And(vec![Predicate::Signal(Signal::Logs), of_services(&with_logs), has_id]);
    for window in windows(reader, &logs, records(&with_logs))? {
        let batch = log_ids::within(reader, &logs, window)?;
        take_as(RequestSource::LogIds, batch, &mut by_service)?;
    }
    Ok(Sources { by_service, lines })
}
