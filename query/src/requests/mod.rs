//! Defines what a request of a service is, and when it has failed.
//!
//! One record stands for each request. A service has one *source* of requests in a time range: the
//! first [`RequestSource`] that it has records for. So a request with a span and an access line
//! counts once. The source never depends on the filter of a query.

mod entry_spans;
mod log_ids;
mod reader;
mod resolve;
mod stats;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::ReadError;
use needle_storage::model::{RecordId, RecordsView, Signal, SpanKind, UnixNanos, column};
use needle_storage::predicate::{Comparison, Field, FieldTest, IdKind, Literal, Predicate};

use crate::response::RequestSource;
use crate::stitch::access_lines;
pub(crate) use reader::Reader;
use reader::{ByService, of_services};
pub(crate) use resolve::{is_resolved, resolve};
pub(crate) use stats::{RequestStats, Tally};

/// Whether a span of this kind is a request of its service.
pub(crate) fn serves_request(kind: SpanKind) -> bool {
    matches!(kind, SpanKind::SERVER | SpanKind::CONSUMER)
}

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
        self.records += 1;
        if view.signal == Signal::Logs {
            self.logs = true;
        } else {
            let kind = view.kind(row).unwrap_or_default();
            self.served_spans |= serves_request(kind);
            self.possible_entries |= may_be_entry(kind);
        }
    }
}

/// What each service has sent in the time range.
pub(crate) type Census = BTreeMap<String, Sent>;

/// The census of the services that `services` selects.
fn census(reader: &Reader<'_>, services: &Predicate) -> Result<Census, ReadError> {
    let mut sent = ByService::<Sent>::default();
    reader.scan(services, &[column::SERVICE_NAME, column::KIND], None, &mut |view, rows| {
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
    /// The access lines that are requests. `None` if there are none.
    access_lines: Option<Predicate>,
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
    for window in reader.windows(&spans, records(&with_entries))? {
        let batch = entry_spans::within(reader, &spans, window)?;
        take_as(RequestSource::EntrySpans, batch, &mut by_service)?;
    }

    let is_open = |(name, sent): &(&String, &Sent)| sent.logs && !by_service.contains_key(*name);
    with_logs.extend(census.iter().filter(is_open).map(|(name, _)| name.clone()));
    let mut lines = Vec::new();
    // A sidecar also writes the calls of its service. A gateway writes only such lines.
    for wanted in [access_lines::inbound(), access_lines::all()] {
        let writers = reader.services_with(&wanted, &with_logs)?;
        with_logs.retain(|name| !writers.contains(name));
        if !writers.is_empty() {
            lines.push(Predicate::And(vec![of_services(&writers), wanted]));
        }
        by_service.extend(writers.into_iter().map(|name| (name, RequestSource::AccessLines)));
    }

    let has_id = Predicate::Or([IdKind::Request, IdKind::Trace].map(Predicate::HasId).into());
    let logs =
        Predicate::And(vec![Predicate::Signal(Signal::Logs), of_services(&with_logs), has_id]);
    for window in reader.windows(&logs, records(&with_logs))? {
        let batch = log_ids::within(reader, &logs, window)?;
        take_as(RequestSource::LogIds, batch, &mut by_service)?;
    }
    Ok(Sources { by_service, access_lines: (!lines.is_empty()).then_some(Predicate::Or(lines)) })
}
