//! Finds the calls to services that only log, by stitching a sample of their journeys.

use std::collections::{BTreeSet, HashMap};

use needle_storage::ReadError;
use needle_storage::model::{Signal, SpanKind, StatusCode, UnixNanos};
use needle_storage::predicate::Predicate;

use super::GraphScope;
use super::edges::{Call, Edges, Pair, Target};
use super::sample::{JourneySample, Population};
use crate::journey::neighbors::NeighborReader;
use crate::response::{InferredFrom, Journey, Node};
use crate::rollups::reader::Reader;
use crate::stitch::StitchOptions;

/// Selects the journeys to stitch: those of matching records, or without a filter, those with
/// records of services that only log. It reads one of `step` segments.
pub(super) fn sample(
    reader: &Reader<'_>,
    scope: &GraphScope,
    log_only: &BTreeSet<&str>,
    step: usize,
) -> Result<JourneySample, ReadError> {
    if log_only.is_empty() {
        return Ok(JourneySample::default());
    }
    let are_logs = Predicate::Signal(Signal::Logs);
    let predicate = if scope.has_no_filter() { &are_logs } else { &scope.predicate };
    let names = || log_only.iter().map(|name| (*name).to_owned()).collect();
    let services = scope.has_no_filter().then(names);
    JourneySample::read(reader, Population { predicate, services, step })
}

/// Counts the calls to and from services that only log, in the journeys of the sample.
pub(super) fn count_calls(
    read: &impl NeighborReader,
    scope: &GraphScope,
    log_only: &BTreeSet<&str>,
    sample: JourneySample,
    now: UnixNanos,
    edges: &mut Edges,
) -> Result<InferredFrom, ReadError> {
    let options = StitchOptions { inferred: true, corrected: false, now };
    sample.stitch_each(read, scope.journeys_max(), options, |journey| {
        count_journey(journey, scope, log_only, edges);
    })
}

fn count_journey(
    journey: &Journey,
    scope: &GraphScope,
    log_only: &BTreeSet<&str>,
    edges: &mut Edges,
) {
    let by_id: HashMap<&str, &Node> =
        journey.nodes.iter().map(|node| (&*node.node_id, node)).collect();
    for node in journey.nodes.iter().filter(|node| scope.contains(node.start)) {
        let Some(inference) = &node.inferred else { continue };
        let Some(caller) = node.parent_node_id.as_deref().and_then(|parent| by_id.get(parent))
        else {
            continue;
        };
        let only_logs = |service: &str| log_only.contains(service);
        // A row that stands above its possible callers shows no call.
        let has_moved_up = !caller.is_span && !inference.candidates.is_empty();
        if caller.missing
            || has_moved_up
            || caller.service == node.service
            || !(only_logs(&node.service) || only_logs(&caller.service))
        {
            continue;
        }
        let (Some(from), Some(to)) = (edges.service(&caller.service), edges.service(&node.service))
        else {
            continue;
        };
        let waits = caller.kind == SpanKind::CLIENT;
        let call = Call {
            failed: node.status == StatusCode::ERROR
                || (waits && caller.status == StatusCode::ERROR),
            duration_ns: if waits { caller.duration_ns } else { node.duration_ns },
            confidence: inference.confidence,
            queue: None,
        };
        edges.add(
            Pair {
                caller: from,
                callee: Target::Inferred(to),
                is_message: caller.kind == SpanKind::PRODUCER,
            },
            call,
        );
    }
}
