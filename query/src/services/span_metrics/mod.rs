//! Counts spans and the calls between services for Prometheus.
//!
//! The counters of a tenant are one document of the metadata store, with the id of the first record
//! that they lack. A scrape counts the spans from there on, and stores the sums by
//! compare-and-swap. So each span counts once, on any node, and no counter falls when a node
//! restarts or records expire.

mod counters;

use std::collections::{BTreeSet, HashMap};

use needle_storage::model::failure::{FailureReader, IS_FAILURE};
use needle_storage::model::{
    RecordId, RecordsView, Signal, SpanId, SpanKind, StatusCode, Tenant, TraceId, UnixNanos, column,
};
use needle_storage::predicate::{Predicate, RecordFilter};
use needle_storage::{
    ColumnScan, Document, DocumentKey, DocumentKind, MetadataError, MetadataStore, Snapshot,
};

pub use self::counters::{Counts, LATENCY_BOUNDS_S, SpanMetrics};
use crate::error::QueryError;

const SECOND_NS: u64 = 1_000_000_000;
/// The two spans of a call are matched if they arrive within this time.
const CALL_WAIT_NS: u64 = 60 * SECOND_NS;
/// The first scrape, and one after this pause, count the spans among so many newest records.
const PAUSE_MAX_NS: u64 = 3_600 * SECOND_NS;
const FIRST_RECORDS: u64 = 1_000_000;
/// So long after the last count, a scrape stops waiting for spans that cannot be read.
const UNREADABLE_WAIT_NS: u64 = 120 * SECOND_NS;

const COLUMNS: [&str; 8] = [
    column::RECORD_ID,
    column::SERVICE_NAME,
    column::NAME,
    column::KIND,
    column::DURATION,
    column::TRACE_ID,
    column::SPAN_ID,
    column::PARENT_SPAN_ID,
];

/// Brings the counters of a tenant up to date with a snapshot.
pub(crate) fn scrape(
    (snapshot, tenant): (&Snapshot, &Tenant),
    metadata: &dyn MetadataStore,
    now: UnixNanos,
    cancelled: &dyn Fn() -> bool,
) -> Result<SpanMetrics, QueryError> {
    // Each filter has counters of its own.
    let name = snapshot.filter().map_or_else(|| "counters".to_owned(), RecordFilter::digest);
    let key = DocumentKey::new(Some(tenant.clone()), kind(), &name).expect("the name is valid");
    let failed = |error: MetadataError| QueryError::Storage(error.to_string());
    // A damaged document begins again, which Prometheus takes for a restart.
    let read = |found: &Option<Document>| -> SpanMetrics {
        found.as_ref().and_then(|it| serde_json::from_slice(&it.content).ok()).unwrap_or_default()
    };
    let found = metadata.get(&key).map_err(failed)?;
    let mut metrics = read(&found);
    if !count(&mut metrics, snapshot, now, cancelled)? {
        return Ok(metrics);
    }
    let content = serde_json::to_vec(&metrics).expect("counters are plain structs");
    let expected = found.as_ref().map(Document::version);
    match metadata.compare_and_swap(&key, expected, Some(&content)).map_err(failed)? {
        true => Ok(metrics),
        // Another scrape has counted them.
        false => Ok(read(&metadata.get(&key).map_err(failed)?)),
    }
}

/// The names of services and spans in the counters of a tenant.
pub(crate) fn labels(
    metadata: &dyn MetadataStore,
    tenant: &Tenant,
) -> Result<BTreeSet<String>, MetadataError> {
    let documents = documents_of(metadata, tenant)?;
    let all = documents.iter().flat_map(|it| serde_json::from_slice::<SpanMetrics>(&it.content));
    Ok(all.flat_map(|metrics| metrics.names()).collect())
}

/// Removes the groups with one of these names from the counters of a tenant.
pub(crate) fn erase(
    metadata: &dyn MetadataStore,
    tenant: &Tenant,
    gone: &BTreeSet<String>,
) -> Result<(), MetadataError> {
    documents_of(metadata, tenant)?.iter().try_for_each(|document| {
        metadata.update(&document.key, |content| {
            let found = content.as_ref().and_then(|json| serde_json::from_slice(json).ok());
            *content = found.map(|mut metrics: SpanMetrics| {
                metrics.erase(gone);
                serde_json::to_vec(&metrics).expect("counters are plain structs")
            });
            Ok(())
        })
    })
}

fn documents_of(
    metadata: &dyn MetadataStore,
    tenant: &Tenant,
) -> Result<Vec<Document>, MetadataError> {
    let mut documents = metadata.list(&kind())?;
    documents.retain(|document| document.key.tenant() == Some(tenant));
    Ok(documents)
}

fn kind() -> DocumentKind {
    DocumentKind::new("span-metrics").expect("the kind has only letters and a dash")
}

/// Adds the spans that are not counted yet. Returns whether there may have been any.
fn count(
    metrics: &mut SpanMetrics,
    snapshot: &Snapshot,
    now: UnixNanos,
    cancelled: &dyn Fn() -> bool,
) -> Result<bool, QueryError> {
    let newest = RecordId(snapshot.next_record_id().0.saturating_sub(FIRST_RECORDS));
    let from = match metrics.marks.last() {
        Some((time_ns, next)) if now.0.saturating_sub(*time_ns) < PAUSE_MAX_NS => *next,
        last => last.map_or(newest, |(_, next)| newest.max(*next)),
    };
    let last_ns = metrics.marks.last().map_or(0, |(time_ns, _)| *time_ns);
    let is_old = |(time_ns, _): &(u64, RecordId)| last_ns.saturating_sub(*time_ns) >= CALL_WAIT_NS;
    metrics.marks.drain(..metrics.marks.iter().rposition(is_old).unwrap_or(0));
    let is_continued = metrics.marks.last().is_some_and(|(_, next)| *next == from);
    if !is_continued {
        metrics.marks = vec![(now.0, from)];
    }
    let earliest = metrics.marks[0].1;
    let (recent, until) = snapshot.accepted_since(earliest);
    if until <= from {
        return Ok(false);
    }
    let (mut calls, predicate) = (Calls::default(), Predicate::Signal(Signal::Spans));
    let scan = ColumnScan {
        predicate: &predicate,
        start: None,
        end: None,
        columns: &COLUMNS,
        attributes: &[],
        also: Some(&IS_FAILURE),
    };
    let coverage = recent.scan_columns(&scan, cancelled, &mut |view, rows| {
        let failures = FailureReader::new(view);
        for row in rows.iter().map(|row| *row as usize) {
            let record_id = view.record_id(row);
            let status = failures.span_status(row);
            if (earliest..until).contains(&record_id) {
                calls.add(view, row, status, record_id >= from);
            }
            if (from..until).contains(&record_id) {
                metrics.add_span(view, row, status, now);
            }
        }
    })?;
    if let Some(failure) = coverage.failures.first() {
        if now.0.saturating_sub(last_ns) < UNREADABLE_WAIT_NS {
            return Err(QueryError::Storage(format!("some new spans cannot be read: {failure}")));
        }
        metrics.partial_scrapes += 1;
        // The next scrape must not read the same data for its calls.
        metrics.marks.clear();
    }
    calls.count(metrics, now);
    // Scrapes within a second share a mark, so that the marks stay few.
    let is_close = metrics.marks.len() > 1
        && now.0.saturating_sub(metrics.marks[metrics.marks.len() - 2].0) < SECOND_NS;
    metrics.marks.truncate(metrics.marks.len() - usize::from(is_close));
    metrics.marks.push((now.0, until));
    metrics.expire(now);
    Ok(true)
}

/// One of the two spans of a call.
#[derive(Clone, Copy)]
struct Side {
    service: u32,
    has_failed: bool,
    is_new: bool,
}

/// The recent spans that call, and those that are called, by a hash of the ids of the caller.
#[derive(Default)]
struct Calls {
    services: indexmap::IndexSet<String>,
    callers: HashMap<u64, Side, ahash::RandomState>,
    callees: Vec<(u64, Side, i64)>,
}

impl Calls {
    fn add(&mut self, view: &RecordsView<'_>, row: usize, status: StatusCode, is_new: bool) {
        let is_caller = match view.kind(row) {
            Some(SpanKind::CLIENT | SpanKind::PRODUCER) => true,
            Some(SpanKind::SERVER | SpanKind::CONSUMER) => false,
            _ => return,
        };
        let caller = if is_caller { view.span_id(row) } else { view.parent_span_id(row) };
        let Some(ids): Option<(TraceId, SpanId)> = view.trace_id(row).zip(caller) else { return };
        let (key, name) = (self.callers.hasher().hash_one(ids), view.service(row));
        let service = self.services.get_index_of(name);
        let service =
            service.unwrap_or_else(|| self.services.insert_full(name.to_owned()).0) as u32;
        let side = Side { service, has_failed: status == StatusCode::ERROR, is_new };
        if is_caller {
            // A span that was sent twice is new only the first time.
            self.callers.entry(key).or_insert(side).is_new &= is_new;
        } else {
            self.callees.push((key, side, view.duration_ns(row).unwrap_or(0)));
        }
    }

    /// A call counts with the later of its spans.
    fn count(&self, metrics: &mut SpanMetrics, now: UnixNanos) {
        for (key, callee, duration_ns) in &self.callees {
            let Some(caller) = self.callers.get(key).filter(|it| it.is_new || callee.is_new) else {
                continue;
            };
            let services =
                [caller, callee].map(|side| self.services[side.service as usize].as_str());
            metrics.add_call(services, caller.has_failed || callee.has_failed, *duration_ns, now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::test_store::{Row, START, TestStore};

    #[test]
    fn a_scrape_waits_for_unreadable_spans_and_then_leaves_them_out() {
        let span = |trace| Row {
            span: true,
            second: 1,
            service: "web",
            severity: 0,
            text: "pay",
            duration_ns: 1,
            trace,
            request: None,
            attributes: Vec::new(),
        };
        let counted = |TestStore { store, .. }: &TestStore, second: u64| {
            let (tenant, now) = (Tenant::default(), UnixNanos(START + second * SECOND_NS));
            let all =
                scrape((&store.snapshot(&tenant), &tenant), &*store.metadata(), now, &|| false)
                    .ok()?;
            Some((all.spans().flat_map(|(_, it)| it.buckets).sum::<u64>(), all.partial_scrapes))
        };
        let store = TestStore::of_shards(&[&[span(1)]]);
        assert_eq!(counted(&store, 0), Some((1, 0)));
        store.append(&[span(2)], 1);
        store.flush();
        let store = store.reopened_without(Signal::Spans, 1);
        store.append(&[span(3)], 2);
        assert_eq!([60, 120].map(|second| counted(&store, second)), [None, Some((2, 1))]);
        store.append(&[span(4)], 3);
        assert_eq!(counted(&store, 121), Some((3, 1)));
    }
}
