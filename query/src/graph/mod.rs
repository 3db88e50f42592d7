//! Computes the service graph: which services call each other. Calls are pairs of parent and child
//! spans of different services. For services that only log, they are taken from stitched journeys.

mod edges;
mod inferred;
mod peers;
mod spans;
#[cfg(test)]
mod tests;
mod time_spent;
mod traces;

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::{RecordsView, Signal, UnixNanos, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, Coverage, ReadError};

use crate::journey;
use crate::response::{CompletenessState, GraphAnswer, GraphNode};
use crate::search::completeness;
use crate::services::{self, ServiceStats};
use edges::{Callee, Edges};
use peers::Peer;
use spans::SpanReader;
pub(crate) use time_spent::answer as time_spent;
use traces::TraceGroups;

/// What the graph is computed from.
pub(crate) trait GraphReader: journey::JourneyReader {
    /// Calls `visit` with the rows of a scan.
    fn scan(&self, scan: &ColumnScan<'_>, visit: &mut Visit<'_>) -> Result<Coverage, ReadError>;
}

/// Receives some rows of a view.
pub(crate) type Visit<'a> = dyn FnMut(&RecordsView<'_>, &[u32]) + 'a;

/// Which calls the graph contains.
pub(crate) struct GraphScope {
    pub(crate) predicate: Predicate,
    pub(crate) start: Option<UnixNanos>,
    pub(crate) end: Option<UnixNanos>,
}

impl GraphScope {
    /// Whether the graph contains all calls in the time range.
    fn has_no_filter(&self) -> bool {
        matches!(self.predicate, Predicate::All)
    }

    /// Whether a time is in the time range.
    fn contains(&self, time: UnixNanos) -> bool {
        self.start.is_none_or(|start| time >= start) && self.end.is_none_or(|end| time < end)
    }
}

/// Computes the graph of the calls in `scope`.
pub(crate) fn answer(
    read: &impl GraphReader,
    scope: &GraphScope,
    now: UnixNanos,
) -> Result<GraphAnswer, ReadError> {
    let mut coverage = Coverage::default();
    let all = service_stats(read, scope, &Predicate::All, &mut coverage)?;
    let matching = if scope.has_no_filter() {
        None
    } else {
        Some(service_stats(read, scope, &scope.predicate, &mut coverage)?)
    };
    let mut edges = Edges::default();
    count_calls(read, scope, &mut edges, &mut coverage)?;
    let unanswered_by_name =
        edges.remove_peers_that_are_services(all.services().map(|(name, _)| name));

    let log_only: BTreeSet<&str> =
        all.services().filter(|(_, service)| service.spans == 0).map(|(name, _)| name).collect();
    let sample = inferred::sample(read, scope, &log_only, &mut coverage)?;
    let inferred_from = inferred::count_calls(read, scope, &log_only, sample, now, &mut edges)?;

    let mut completeness = completeness(&coverage);
    for reason in all.overflow().into_iter().chain(edges.overflow()) {
        completeness.state = CompletenessState::Partial;
        completeness.reasons.push(reason);
    }
    let nodes = nodes(matching.as_ref().unwrap_or(&all), &log_only, &edges);
    let (missing_parents, unanswered) =
        (edges.missing_parents, edges.unanswered + unanswered_by_name);
    Ok(GraphAnswer {
        nodes,
        edges: edges.finish(),
        missing_parents,
        unanswered,
        inferred_from,
        notes: Vec::new(),
        completeness,
    })
}

/// Counts the matching records by service.
fn service_stats(
    read: &impl GraphReader,
    scope: &GraphScope,
    predicate: &Predicate,
    coverage: &mut Coverage,
) -> Result<ServiceStats, ReadError> {
    let mut service_stats = ServiceStats::default();
    let columns = &[column::SERVICE_NAME, column::SEVERITY_NUMBER, column::STATUS_CODE];
    let scan = ColumnScan { columns, ..services::scan(scope.start, scope.end, predicate) };
    coverage.include(read.scan(&scan, &mut |view, rows| service_stats.add(view, rows))?);
    Ok(service_stats)
}

/// Counts the calls between spans.
fn count_calls(
    read: &impl GraphReader,
    scope: &GraphScope,
    edges: &mut Edges,
    coverage: &mut Coverage,
) -> Result<(), ReadError> {
    let are_spans = Predicate::Signal(Signal::Spans);
    let scan = ColumnScan {
        predicate: &are_spans,
        start: scope.start,
        end: scope.end,
        columns: &spans::COLUMNS,
        attributes: &peers::KEYS,
        also: (!scope.has_no_filter()).then_some(&scope.predicate),
    };
    let of_ids = ColumnScan { columns: &[column::TRACE_ID], attributes: &[], also: None, ..scan };
    let mut traces = TraceGroups::new();
    loop {
        coverage.include(read.scan(&of_ids, &mut |view, rows| traces.count(view, rows))?);
        while traces.has_unread() {
            let covered = read.scan(&scan, &mut |view, rows| {
                let mut reader = SpanReader::new(view, rows, scan.also);
                for group in traces.read(view, rows, |row| reader.span(row, edges)) {
                    spans::count_calls(group, edges);
                }
            })?;
            coverage.include(covered);
            traces.end_scan().for_each(|group| spans::count_calls(group, edges));
        }
        if !traces.next_range() {
            return Ok(());
        }
    }
}

/// All services with matching records, and both sides of all calls.
fn nodes(matching: &ServiceStats, log_only: &BTreeSet<&str>, edges: &Edges) -> Vec<GraphNode> {
    let named = |service: &str| GraphNode {
        service: service.to_owned(),
        inferred: log_only.contains(service),
        ..GraphNode::default()
    };
    let mut nodes: BTreeMap<&str, GraphNode> = BTreeMap::new();
    for (name, service) in matching.services() {
        nodes.insert(
            name,
            GraphNode {
                spans: service.spans,
                logs: service.logs,
                errors: service.errors,
                ..named(name)
            },
        );
    }
    for (caller, callee) in edges.pairs() {
        nodes.entry(caller).or_insert_with(|| named(caller));
        match callee {
            Callee::Service(service) => _ = nodes.entry(service).or_insert_with(|| named(service)),
            Callee::Peer(Peer { name, system }) => {
                let node = nodes
                    .entry(name)
                    .or_insert_with(|| GraphNode { external: true, ..named(name) });
                // Spans may disagree about the system. The largest name is used, so that the result
                // does not depend on their order.
                node.system = node.system.take().max(system.clone());
            }
        }
    }
    nodes.into_values().collect()
}
