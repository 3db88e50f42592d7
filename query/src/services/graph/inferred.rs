//! Finds the calls to services that only log, by stitching a sample of their journeys.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use needle_storage::model::{
    CanonicalId, RecordsView, Signal, SpanKind, StatusCode, UnixNanos, column,
};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, ReadError};

use crate::journey::{self, JourneyOutline, ids_of};
use crate::limits::{GRAPH_IDS_MAX, GRAPH_JOURNEYS_MAX};
use crate::response::{InferredFrom, Journey, Node};
use crate::rollups::reader::Reader;
use crate::stitch::StitchOptions;

use super::GraphScope;
use super::edges::{Call, Edges, Pair, Target};

/// The columns that identify the journey of a record.
const COLUMNS: [&str; 3] = [column::SERVICE_NAME, column::TRACE_ID, column::REQUEST_ID];

/// A random sample of journey ids: those with the smallest hashes. So the same records always
/// result in the same sample.
#[derive(Debug)]
pub(super) struct JourneySample {
    pub(super) chosen: BTreeMap<u64, String>,
    /// The hashes of all ids, up to a limit. They are used to count the ids.
    pub(super) seen: HashSet<u64, ahash::RandomState>,
    pub(super) more: bool,
    hash: ahash::RandomState,
}

impl JourneySample {
    pub(super) fn new() -> JourneySample {
        // Fixed seeds are safe here: a client that can choose its ids gains nothing from being
        // sampled.
        let hash = ahash::RandomState::with_seeds(1, 2, 3, 4);
        JourneySample { chosen: BTreeMap::new(), seen: HashSet::default(), more: false, hash }
    }

    fn add(&mut self, id: &CanonicalId, text: impl FnOnce() -> String) {
        let hash = self.hash.hash_one(id);
        if self.seen.contains(&hash) {
            return;
        }
        if self.seen.len() < GRAPH_IDS_MAX {
            self.seen.insert(hash);
        } else {
            self.more = true;
        }
        if self.chosen.len() < GRAPH_JOURNEYS_MAX
            || self.chosen.last_key_value().is_some_and(|(last, _)| hash < *last)
        {
            self.chosen.insert(hash, text());
            if self.chosen.len() > GRAPH_JOURNEYS_MAX {
                self.chosen.pop_last();
            }
        }
    }
}

/// Selects the journeys to stitch: those of matching records, or without a filter, those with
/// records of services that only log. It reads one of `step` segments.
pub(super) fn sample(
    reader: &Reader<'_>,
    scope: &GraphScope,
    log_only: &BTreeSet<&str>,
    step: usize,
) -> Result<JourneySample, ReadError> {
    let mut sample = JourneySample::new();
    if log_only.is_empty() {
        return Ok(sample);
    }
    let are_logs = Predicate::Signal(Signal::Logs);
    let predicate = if scope.has_no_filter() { &are_logs } else { &scope.predicate };
    let scan = ColumnScan {
        predicate,
        start: scope.start,
        end: scope.end,
        columns: &COLUMNS,
        attributes: &[],
        also: None,
    };
    sample.more = step > 1;
    let part = sample.more.then(|| reader.snapshot.sample(reader.range(), step)).transpose()?;
    let snapshot = part.as_ref().unwrap_or(reader.snapshot);
    let covered = snapshot.scan_columns(&scan, reader.cancelled, &mut |view, rows| {
        let names = view.services();
        let mut is_log_only = vec![None; names.map_or(0, |names| names.texts())];
        let mut wants = |row: usize| match names.and_then(|names| names.code(row)) {
            Some(code) => {
                *is_log_only[code].get_or_insert_with(|| log_only.contains(view.service(row)))
            }
            None => log_only.contains(view.service(row)),
        };
        let rows = rows
            .iter()
            .map(|row| *row as usize)
            .filter(|row| !scope.has_no_filter() || wants(*row));
        add_ids(&mut sample, view, rows);
    })?;
    reader.include(reader.snapshot.coverage_of_all([covered]));
    Ok(sample)
}

/// Adds the id that opens the journey of each row. Rows of one journey follow each other, so most
/// rows are skipped.
pub(super) fn add_ids(
    sample: &mut JourneySample,
    view: &RecordsView<'_>,
    rows: impl Iterator<Item = usize>,
) {
    let mut last = None;
    for row in rows {
        let key = (view.trace_id(row), view.request_id(row));
        if last == Some(key) {
            continue;
        }
        last = Some(key);
        match key {
            (Some(trace_id), _) => {
                sample.add(&CanonicalId::of_trace(trace_id), || trace_id.to_string());
            }
            (None, Some(request_id)) => {
                if let Some(id) = CanonicalId::of(request_id) {
                    sample.add(&id, || request_id.to_owned());
                }
            }
            (None, None) => {}
        }
    }
}

/// Counts the calls to and from services that only log, in the journeys of the sample.
pub(super) fn count_calls(
    read: &impl journey::JourneyReader,
    scope: &GraphScope,
    log_only: &BTreeSet<&str>,
    sample: JourneySample,
    now: UnixNanos,
    edges: &mut Edges,
) -> Result<InferredFrom, ReadError> {
    let options = StitchOptions { inferred: true, corrected: false, now };
    stitch_each(read, sample, scope.journeys_max(), options, |journey| {
        count_journey(journey, scope, log_only, edges);
    })
}

/// Stitches the journeys of at most `limit` ids of a sample, each once.
pub(super) fn stitch_each(
    read: &impl journey::JourneyReader,
    sample: JourneySample,
    limit: usize,
    options: StitchOptions,
    mut visit: impl FnMut(&Journey),
) -> Result<InferredFrom, ReadError> {
    let ids = sample.chosen.len().min(limit);
    let mut stitched: HashSet<CanonicalId> = HashSet::new();
    for id in sample.chosen.into_values().take(ids) {
        if CanonicalId::of(&id).is_some_and(|id| stitched.contains(&id)) {
            continue;
        }
        if let Some(JourneyOutline { journey, .. }) = journey::outline(read, &id, options, 0)? {
            stitched.extend(ids_of(&journey));
            visit(&journey);
        }
    }
    Ok(InferredFrom { ids: ids as u64, of: sample.seen.len() as u64, more: sample.more })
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
        if caller.missing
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
            failed: node.log_errors > 0
                || node.status == StatusCode::ERROR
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
