//! Computes the service graph: which services call each other. Calls are pairs of parent and child
//! spans of different services. For services that only log, they are taken from stitched journeys.

mod edges;
mod inferred;
mod peers;
pub(crate) mod rollup;
mod sample;
mod spans;
#[cfg(test)]
mod tests;
mod time_spent;
mod traces;

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::{RecordsView, Signal, UnixNanos};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, ReadError};

use crate::journey::neighbors::NeighborReader;
use crate::limits::{GRAPH_LATE_JOURNEYS_MAX, GRAPH_SAMPLED_RECORDS};
use crate::output::completeness::completeness;
use crate::response::{CompletenessState, GraphAnswer, GraphNode, Notes, PeerNaming};
use crate::rollups::reader::Reader;
use crate::services::ServiceStats;
use edges::{Callee, Edges};
use peers::Peer;
use spans::{Found, MATCHING};
pub(crate) use time_spent::answer as time_spent;

/// Which calls the graph contains.
pub(crate) struct GraphScope {
    pub(crate) predicate: Predicate,
    pub(crate) start: Option<UnixNanos>,
    pub(crate) end: Option<UnixNanos>,
    /// Whether the deadline of the query has passed.
    pub(crate) is_late: bool,
}

impl GraphScope {
    /// The most journeys to stitch. A shorter time range does not make them cheaper.
    fn journeys_max(&self) -> usize {
        if self.is_late { GRAPH_LATE_JOURNEYS_MAX } else { usize::MAX }
    }

    /// Whether the graph contains all calls in the time range.
    fn has_no_filter(&self) -> bool {
        matches!(self.predicate, Predicate::All)
    }

    /// Whether a time is in the time range.
    fn contains(&self, time: UnixNanos) -> bool {
        self.start.is_none_or(|start| time >= start) && self.end.is_none_or(|end| time < end)
    }
}

/// Computes the graph of the calls in `scope`. Percentiles of up to `exact_max` calls are exact.
pub(crate) fn answer(
    (reader, journeys): (Reader<'_>, &impl NeighborReader),
    scope: &GraphScope,
    exact_max: u64,
    naming: PeerNaming,
    now: UnixNanos,
) -> Result<GraphAnswer, ReadError> {
    let all = ServiceStats::count(&reader, &Predicate::All)?;
    let matching = (!scope.has_no_filter()).then(|| ServiceStats::count(&reader, &scope.predicate));
    let matching = matching.transpose()?;
    let mut edges = Edges::default();
    let is_large = count_calls(&reader, scope, exact_max, &mut edges)?;
    let unanswered_by_name =
        edges.remove_peers_that_are_services(all.services().map(|(name, _)| name));
    edges.name_peers(naming);

    let log_only: BTreeSet<&str> =
        all.services().filter(|(_, service)| service.spans == 0).map(|(name, _)| name).collect();
    let sampled = matching.as_ref().unwrap_or(&all).services();
    let sampled = sampled.filter(|(name, _)| matching.is_some() || log_only.contains(name));
    let records: u64 = sampled.map(|(_, service)| service.spans + service.logs).sum();
    let step = if is_large { (records / GRAPH_SAMPLED_RECORDS).max(1) } else { 1 };
    let sample = inferred::sample(&reader, scope, &log_only, step as usize)?;
    let inferred_from = inferred::count_calls(journeys, scope, &log_only, sample, now, &mut edges)?;

    let mut completeness = completeness(&reader.coverage());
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
        notes: Notes::default(),
        completeness,
    })
}

/// Counts the calls between spans. Returns whether rollups have counted some.
fn count_calls(
    reader: &Reader<'_>,
    scope: &GraphScope,
    exact_max: u64,
    edges: &mut Edges,
) -> Result<bool, ReadError> {
    let uncounted = rollup::add_counted(reader, &scope.predicate, exact_max, edges)?;
    let filter = (!scope.has_no_filter()).then_some(&scope.predicate);
    let scan = ColumnScan {
        predicate: &Predicate::Signal(Signal::Spans),
        start: scope.start,
        end: scope.end,
        columns: &spans::COLUMNS,
        attributes: &spans::scanned_keys(),
        also: filter,
    };
    let mut scopes_of = |view: &RecordsView<'_>, rows: &[u32]| {
        let mut matching = filter?.select(view, rows).into_iter().peekable();
        Some(rows.iter().map(|row| matching.next_if_eq(row).map_or(0, |_| MATCHING)).collect())
    };
    let run: &spans::ScanSpans<'_> = &|scan, visit| uncounted.scan(reader, scan, visit);
    spans::for_each_trace((run, scan), &mut scopes_of, edges, &mut |trace, edges| {
        spans::find_calls(trace, &mut |found, scopes| match found {
            _ if !scopes.contains(&MATCHING) => {}
            Found::MissingParent => edges.missing_parents += 1,
            Found::Unanswered => edges.unanswered += 1,
            Found::Call(pair, call) => edges.add(pair, call),
        });
    })?;
    Ok(uncounted.is_reduced)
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
            Callee::Peer(Peer { name, system, target }) => {
                let node = nodes
                    .entry(name)
                    .or_insert_with(|| GraphNode { external: true, ..named(name) });
                // Spans may disagree about the system. The largest name is used, so that the result
                // does not depend on their order.
                node.system = node.system.take().max(system.clone());
                node.target_kind = target.as_ref().map(|target| target.kind.into());
            }
        }
    }
    nodes.into_values().collect()
}
