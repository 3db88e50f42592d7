//! Defines what a request of a service is.
//!
//! One record stands for each request. A service has one *source* of requests in a time range: the
//! first [`RequestSource`](crate::RequestSource) that it has records for. So a request with a span
//! and an access line counts once. Spans may be only a sample, so logs with more requests can
//! take their place. The source never depends on the filter of a query.
//!
//! A request has failed if its span is a [failure](needle_storage::model::failure), or if the
//! response in its access line has failed. With neither, it has if one of its logs is a failure.

pub(crate) mod access_rollup;
mod by_service;
mod entry_spans;
mod log_ids;
mod resolve;
mod series;
mod sources;
mod stats;
#[cfg(test)]
mod tests;
mod windows;

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::failure::{FailureReader, IS_FAILURE};
use needle_storage::model::{RecordId, RecordsView, Signal, SpanKind, UnixNanos, column};
use needle_storage::predicate::{Comparison, Field, Predicate};
use needle_storage::{ColumnScan, PartialResult, ReadError};

use crate::rollups::reader::Reader;
use crate::rollups::totals::{SERVICES_FILE, Total, serves_request};
use crate::rollups::{Cell, Question, decode};
use by_service::ByService;
pub(crate) use by_service::of_services;
pub(crate) use resolve::{Resolved, is_resolved, resolve};
pub(crate) use series::series;
pub(crate) use sources::has_id;
pub(crate) use stats::{RequestStats, RequestSummary};

/// Whether a span of this kind may be a request of a service that states no kinds. OTLP lets a
/// receiver read an unspecified kind as internal (`SpanKind` in trace.proto).
fn may_be_entry(kind: SpanKind) -> bool {
    kind == SpanKind::default() || kind == SpanKind::INTERNAL
}

/// The spans that [`serves_request`] accepts; with `failed`, those of them that failed.
pub(crate) fn served_spans(failed: bool) -> Predicate {
    let equals = |field, text| Predicate::compare(field, Comparison::Equal, text);
    let kinds = ["server", "consumer"].map(|kind| equals(Field::SpanKind, kind));
    let mut all = vec![Predicate::Signal(Signal::Spans), Predicate::Or(kinds.into())];
    all.extend(failed.then(|| IS_FAILURE.clone()));
    Predicate::And(all)
}

/// How many records of each kind a service has sent.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Sent {
    /// Server and consumer spans.
    pub(crate) served: Count,
    has_failed_consumer: bool,
    possible_entries: bool,
    logs: Count,
    records: u64,
}

/// A number of records or requests, and how many of them have failed.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Count {
    pub(crate) all: u64,
    failed: u64,
}

impl Count {
    fn add_part(&mut self, part: Count) {
        self.all += part.all;
        self.failed += part.failed;
    }

    fn single(has_failed: bool) -> Count {
        Count { all: 1, failed: u64::from(has_failed) }
    }
}

impl From<Total<'_>> for Count {
    fn from(total: Total<'_>) -> Count {
        Count { all: total.rows, failed: total.failed }
    }
}

impl Sent {
    /// Adds a row of a view that has the column of span kinds.
    pub(crate) fn add(&mut self, view: &RecordsView<'_>, row: usize, has_failed: bool) {
        self.add_records(
            view.signal,
            view.kind(row).unwrap_or_default(),
            Count::single(has_failed),
        );
    }

    /// Adds what it has sent in other records.
    pub(crate) fn add_part(&mut self, part: &Sent) {
        self.served.add_part(part.served);
        self.has_failed_consumer |= part.has_failed_consumer;
        self.possible_entries |= part.possible_entries;
        self.logs.add_part(part.logs);
        self.records += part.records;
    }

    /// Adds the records of a cell of a rollup.
    pub(crate) fn add_cell(&mut self, cell: &Cell<'_>, total: Total<'_>) {
        self.add_records(cell.signal, SpanKind(cell.scope.kind), total.into());
    }

    fn add_records(&mut self, signal: Signal, kind: SpanKind, count: Count) {
        self.records += count.all;
        if signal == Signal::Logs {
            self.logs.add_part(count);
        } else if serves_request(kind) {
            self.served.add_part(count);
            self.has_failed_consumer |= count.failed > 0 && kind == SpanKind::CONSUMER;
        } else {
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
    let question = Question::new(&[SERVICES_FILE], &predicates, reader.range());
    let rest = question.ask(reader.snapshot, reader.rollups()?, reader.cancelled, &mut |cell| {
        sent.get_mut(&cell.scope.service).add_cell(&cell, decode(cell.payload));
    })?;
    let columns = &[column::SERVICE_NAME, column::KIND];
    let also = Some(&*IS_FAILURE);
    let scan = ColumnScan { predicate, start: None, end: None, columns, attributes: &[], also };
    rest.scan_partial_results(reader, &scan, &mut |part: &ByService<Sent>| {
        part.iter().for_each(|(name, own)| sent.get_mut(name).add_part(own));
    })?;
    Ok(sent.into_iter().collect())
}

impl PartialResult for ByService<Sent> {
    fn add(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        let failures = FailureReader::new(view);
        self.for_each(view, rows, |sent, row| sent.add(view, row, failures.is_failure(row)));
    }

    fn finish(&mut self) -> usize {
        self.iter().map(|(name, _)| size_of::<(String, Sent)>() + name.len()).sum()
    }
}

/// Those of some services whose requests are their server and consumer spans.
pub(crate) fn served_by_spans(
    reader: &Reader<'_>,
    services: &BTreeSet<String>,
) -> Result<BTreeSet<String>, ReadError> {
    let served = Predicate::And(vec![of_services(services), served_spans(false)]);
    let traced = BTreeSet::from_iter(census(reader, &served)?.into_keys());
    if traced.is_empty() {
        return Ok(traced);
    }
    let census = census(reader, &of_services(&traced))?;
    let sources = sources::find::<ReadError>(reader, &census, &mut |_| Ok(()))?;
    Ok(&traced - &sources.sampled)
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
