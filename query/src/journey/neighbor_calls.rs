//! Reads the requests from which a journey without spans learns who calls whom.
//!
//! Time is divided into *blocks*. All journeys of one kind and block learn from the same requests:
//! the first ones from just before the block on. So many journeys share one read, and the same
//! records give the same tree, whatever was queried before.

use std::collections::HashMap;
use std::sync::Arc;

use indexmap::IndexSet;
use needle_storage::model::labels::{LabelSourceReader, label_keys};
use needle_storage::model::{CanonicalId, Log, Record, Signal, UnixNanos, column};
use needle_storage::predicate::{Comparison, Field, IdKind, Predicate};
use needle_storage::{ColumnScan, Coverage, ExcludedRecords, ReadError, ReusableResult, Search};

use super::neighbors::NeighborReader;
use crate::limits::{NEIGHBOR_RECORDS_MAX, NEIGHBORS_CACHED_MAX};
use crate::stitch::{
    CallGraph, CollectedRecords, OffsetObservation, RequestKind, StitchOptions, StitchedJourney,
    is_weak, learn_call_graph, stitch,
};

const SECOND_NS: i64 = 1_000_000_000;
const BLOCK_NS: u64 = 1_024 * SECOND_NS.unsigned_abs();
/// A sample begins so long before its block, so that the first journeys of the block have one.
const LEAD_NS: i64 = 64 * SECOND_NS;
/// A graph is learned from so many requests. They tell "always" from "in half of them".
const SAMPLE_REQUESTS: usize = 16;
/// The times in which they are looked for. The next one is used if there are too few.
const WINDOWS_NS: [i64; 4] = [2 * SECOND_NS, 32 * SECOND_NS, 256 * SECOND_NS, 1_536 * SECOND_NS];
/// No longer time is scanned once a service has so many logs. The kind is then rare.
const SCANNED_LOGS_MAX: usize = 4_096;

/// Names the requests that a call graph is learned from.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct SampleKey {
    service: Arc<str>,
    label: Option<Arc<str>>,
    reaches: Vec<Arc<str>>,
    block: UnixNanos,
}

/// The graph of a sample.
struct LearnedGraph {
    graph: Arc<CallGraph>,
    coverage: Coverage,
}

impl ReusableResult for LearnedGraph {
    const CHECKED_ROWS_MAX: u64 = 20_000;

    fn bytes(&self) -> Option<usize> {
        self.coverage.failures.is_empty().then(|| self.graph.bytes())
    }
}

/// The call graphs that were read for some journeys.
#[derive(Default)]
pub(crate) struct CallGraphs(HashMap<SampleKey, Arc<CallGraph>, ahash::RandomState>);

impl CallGraphs {
    /// Stitches a journey, with the call graph of its kind if it needs one.
    pub(crate) fn stitch(
        &mut self,
        read: &impl NeighborReader,
        id: &str,
        collected: &mut CollectedRecords,
        options: StitchOptions,
        offsets: Arc<Vec<OffsetObservation>>,
    ) -> Result<Option<StitchedJourney>, ReadError> {
        let mut failure = None;
        let stitched = stitch(id, collected, options, offsets, &mut |kind| {
            self.of(read, kind).map_err(|error| failure = Some(error)).ok()
        });
        failure.map_or(Ok(stitched), Err)
    }

    fn of(
        &mut self,
        read: &impl NeighborReader,
        kind: &RequestKind,
    ) -> Result<Arc<CallGraph>, ReadError> {
        let block = UnixNanos(kind.time.0 - kind.time.0 % BLOCK_NS);
        let RequestKind { service, label, reaches, .. } = kind.clone();
        let key = SampleKey { service, label, reaches, block };
        if let Some(graph) = self.0.get(&key) {
            return Ok(graph.clone());
        }

        let known = read.reusable("call graphs", &Predicate::All);
        let compute = |snapshot| learn(&read.on_snapshot(snapshot), &key);
        let learned = known.get_or_compute(&key, |_| true, compute, &|| read.is_cancelled())?;
        let graph = learned.graph.clone();
        if self.0.len() >= NEIGHBORS_CACHED_MAX {
            self.0.clear();
        }
        self.0.insert(key, graph.clone());
        Ok(graph)
    }
}

fn learn(read: &impl NeighborReader, key: &SampleKey) -> Result<LearnedGraph, ReadError> {
    let mut coverage = Coverage::default();
    let ids = sample(read, key, &mut coverage)?;
    let graph = Arc::new(learn_call_graph(&logs_of(read, &ids, &mut coverage)?));
    Ok(LearnedGraph { graph, coverage })
}

/// The ids of the first requests of a kind.
fn sample(
    read: &impl NeighborReader,
    key: &SampleKey,
    coverage: &mut Coverage,
) -> Result<IndexSet<CanonicalId>, ReadError> {
    // A service may have begun to log within the block.
    let first = read.search(&Search {
        predicate: logs_with_ids(&key.service),
        start: Some(key.block.saturating_add_signed(-LEAD_NS)),
        end: Some(key.block.saturating_add_signed(2 * BLOCK_NS as i64)),
        ascending: true,
        after: None,
        limit: 1,
    })?;
    coverage.include(first.coverage);
    let mut ids = IndexSet::new();
    let Some(first) = first.records.first().map(|first| first.common().time) else {
        return Ok(ids);
    };

    let mut of_kind = ServiceIds::new(&key.service, key.label.as_deref());
    let mut reached = Vec::from_iter(key.reaches.iter().map(|it| ServiceIds::new(it, None)));
    let mut start = first;
    for window_ns in WINDOWS_NS {
        let end = first.saturating_add_signed(window_ns);
        for service in reached.iter_mut().chain([&mut of_kind]) {
            coverage.include(service.scan(read, start, end)?);
        }

        let reaches_all = |id: &&CanonicalId| reached.iter().all(|it| it.ids.contains(*id));
        ids = of_kind.ids.iter().filter(reaches_all).take(SAMPLE_REQUESTS).cloned().collect();
        if ids.len() == SAMPLE_REQUESTS || of_kind.scanned >= SCANNED_LOGS_MAX {
            break;
        }
        start = end;
    }
    Ok(ids)
}

fn logs_with_ids(service: &str) -> Predicate {
    Predicate::And(vec![
        Predicate::Signal(Signal::Logs),
        Predicate::compare(Field::Service, Comparison::Equal, service),
        Predicate::HasId(IdKind::Any),
    ])
}

/// The requests in the logs of a service that were scanned so far.
struct ServiceIds<'k> {
    predicate: Predicate,
    /// Only logs with this label count.
    label: Option<&'k str>,
    /// By the time of their first log.
    ids: IndexSet<CanonicalId>,
    scanned: usize,
}

impl<'k> ServiceIds<'k> {
    fn new(service: &str, label: Option<&'k str>) -> ServiceIds<'k> {
        ServiceIds { predicate: logs_with_ids(service), label, ids: IndexSet::new(), scanned: 0 }
    }

    /// Adds the logs between two times.
    fn scan(
        &mut self,
        read: &impl NeighborReader,
        start: UnixNanos,
        end: UnixNanos,
    ) -> Result<Coverage, ReadError> {
        let attributes = Vec::from_iter(label_keys().filter(|_| self.label.is_some()));
        let scan = ColumnScan {
            predicate: &self.predicate,
            start: Some(start),
            end: Some(end),
            columns: &[column::TIMESTAMP, column::TRACE_ID, column::REQUEST_ID],
            attributes: &attributes,
            also: None,
        };
        let mut found = Vec::new();
        let coverage = read.scan(&scan, &mut |view, rows| {
            self.scanned += rows.len();
            let labels = LabelSourceReader::new(view);
            let is_alike = |row: &usize| {
                self.label.is_none() || labels.get(*row).label().as_deref() == self.label
            };
            for row in rows.iter().map(|row| *row as usize).filter(is_alike) {
                let id = view.request_id(row).and_then(CanonicalId::of).filter(|id| !is_weak(id));
                let id = id.or_else(|| view.trace_id(row).map(CanonicalId::of_trace));
                found.extend(id.map(|id| (view.time(row), id)));
            }
        })?;

        // A scan has no order of its own.
        found.sort_unstable();
        self.ids.extend(found.into_iter().map(|(_, id)| id));
        Ok(coverage)
    }
}

/// The logs that carry each id. There are none if the requests are large, or too few for a graph.
fn logs_of(
    read: &impl NeighborReader,
    ids: &IndexSet<CanonicalId>,
    coverage: &mut Coverage,
) -> Result<Vec<Vec<Log>>, ReadError> {
    if ids.len() < CallGraph::REQUESTS_MIN as usize {
        return Ok(Vec::new());
    }
    let terms = Vec::from_iter(ids.iter().map(CanonicalId::term));
    let mut requests = vec![Vec::new(); ids.len()];
    let mut take = |record, _| {
        let Record::Log(log) = record else { return };
        let own = log.common.request_ids.iter().filter_map(|id| CanonicalId::of(id));
        let own = own.chain(log.common.trace_id.map(CanonicalId::of_trace));
        if let Some(at) = own.filter_map(|id| ids.get_index_of(&id)).min() {
            requests[at].push(log);
        }
    };
    let records_max = 4 * NEIGHBOR_RECORDS_MAX;
    let found = read.few_by_ids(&terms, &ExcludedRecords::nothing(), records_max, &mut take)?;
    let Some(found) = found else { return Ok(Vec::new()) };
    coverage.include(found);
    Ok(requests)
}
