//! Reads the requests from which a call model is learned.
//!
//! Time is divided into *blocks*. All journeys of a block learn from the same requests: some of the
//! first ones from just before the block on. So many journeys share one model, and the same records
//! give the same tree, whatever was queried before.

use std::collections::HashMap;
use std::sync::Arc;

use indexmap::{IndexMap, IndexSet};
use needle_storage::model::labels::{LabelSourceReader, label_keys};
use needle_storage::model::{CanonicalId, Log, Record, Signal, UnixNanos, column};
use needle_storage::predicate::{Comparison, Field, IdKind, Predicate};
use needle_storage::{ColumnScan, Coverage, ExcludedRecords, ReadError, RecordPlace, Search};

use super::neighbors::NeighborReader;
use crate::limits::NEIGHBOR_RECORDS_MAX;
use crate::stitch::{
    CallModel, CollectedRecords, RecordBits, SourceInterner, ids_of_record, is_weak, read_texts,
};

const MILLISECOND_NS: i64 = 1_000_000;
const BLOCK_NS: u64 = 1_024_000 * MILLISECOND_NS.unsigned_abs();
/// A sample begins so long before its block, so that the first journeys of the block have one.
const LEAD_NS: i64 = 64_000 * MILLISECOND_NS;
/// The times in which requests are looked for, in milliseconds. The next one is used if there are
/// too few logs.
const WINDOWS_MS: [i64; 8] = [16, 125, 1_000, 8_000, 32_000, 128_000, 512_000, 1_536_000];
const SCANNED_LOGS_MIN: usize = 4_096;
/// A sample has at most so many records.
const SAMPLE_RECORDS_MAX: usize = 16_384;
/// A label with fewer requests may have an id in it.
const LABEL_REQUESTS_MIN: usize = 4;
/// An id that stands beside more others is that of a session or a batch, and joins no logs.
const NEIGHBOR_IDS_MAX: usize = 16;

/// Names the requests that a model is learned from.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct SampleKey {
    /// A service that they reach.
    service: Option<Arc<str>>,
    block: UnixNanos,
}

impl SampleKey {
    pub(super) fn new(service: Option<Arc<str>>, time: UnixNanos) -> SampleKey {
        SampleKey { service, block: UnixNanos(time.0 - time.0 % BLOCK_NS) }
    }
}

/// The logs of each request of a sample, with their texts.
pub(super) fn read_sample(
    read: &impl NeighborReader,
    key: &SampleKey,
    coverage: &mut Coverage,
) -> Result<Vec<CollectedRecords>, ReadError> {
    let mut ids = choose_requests(scan_requests(read, key, coverage)?);
    let mut logs = loop {
        if let Some(logs) = read_logs(read, ids.iter(), &[], coverage)? {
            break logs;
        }
        ids.truncate(ids.len() / 2);
    };

    // A service may log an id of its own before that of the request.
    let further = logs.iter().flat_map(|log| &log.ids).filter(|id| !ids.contains(*id));
    let further = IndexSet::<CanonicalId>::from_iter(further.cloned());
    logs.extend(read_logs(read, further.iter(), &logs, coverage)?.into_iter().flatten());

    let mut requests = group_by_request(&ids, logs);
    requests.retain(|request| (1..=NEIGHBOR_RECORDS_MAX).contains(&request.logs.len()));
    coverage.failures.extend(read_texts(read, &mut Vec::from_iter(&mut requests))?);
    Ok(requests)
}

/// A log of a request: its time, its id, and its service with its label.
type ScannedLog = (UnixNanos, CanonicalId, String);

/// The first logs with ids from just before a block on, by time.
fn scan_requests(
    read: &impl NeighborReader,
    key: &SampleKey,
    coverage: &mut Coverage,
) -> Result<Vec<ScannedLog>, ReadError> {
    let of_service = |name: &Arc<str>| Predicate::compare(Field::Service, Comparison::Equal, name);
    let tests = [Predicate::Signal(Signal::Logs), Predicate::HasId(IdKind::Any)];
    let predicate =
        Predicate::And(tests.into_iter().chain(key.service.as_ref().map(of_service)).collect());

    // An application may have begun to log within the block.
    let first = read.search_headers(&Search {
        predicate: predicate.clone(),
        start: Some(key.block.saturating_add_signed(-LEAD_NS)),
        end: Some(key.block.saturating_add_signed(2 * BLOCK_NS as i64)),
        ascending: true,
        after: None,
        limit: 1,
    })?;
    coverage.include(first.coverage);
    let mut logs = Vec::new();
    let Some(first) = first.records.first().map(|first| first.common().time) else {
        return Ok(logs);
    };

    let (mut start, attributes) = (first, Vec::from_iter(label_keys()));
    for end in WINDOWS_MS.map(|window| first.saturating_add_signed(window * MILLISECOND_NS)) {
        let scan = ColumnScan {
            predicate: &predicate,
            start: Some(std::mem::replace(&mut start, end)),
            end: Some(end),
            columns: &[
                column::TIMESTAMP,
                column::TRACE_ID,
                column::REQUEST_ID,
                column::SERVICE_NAME,
            ],
            attributes: &attributes,
            also: None,
        };
        coverage.include(read.scan(&scan, &mut |view, rows| {
            let labels = LabelSourceReader::new(view);
            for row in rows.iter().map(|row| *row as usize) {
                let id = view.request_id(row).and_then(CanonicalId::of).filter(|id| !is_weak(id));
                let Some(id) = id.or_else(|| view.trace_id(row).map(CanonicalId::of_trace)) else {
                    continue;
                };
                let label = labels.get(row).label().unwrap_or_default();
                logs.push((view.time(row), id, format!("{} {label}", view.service(row))));
            }

            // A scan has no order of its own, and a busy moment may have millions of logs.
            if logs.len() > 8 * SCANNED_LOGS_MIN {
                logs.sort_unstable();
                logs.truncate(4 * SCANNED_LOGS_MIN);
            }
        })?);
        if logs.len() >= SCANNED_LOGS_MIN {
            break;
        }
    }
    logs.sort_unstable();
    logs.truncate(4 * SCANNED_LOGS_MIN);
    Ok(logs)
}

/// Chooses the requests of a sample in turns, so that each route gets an equal share. The route of
/// a request is the rarest of its labels.
fn choose_requests(logs: Vec<ScannedLog>) -> IndexSet<CanonicalId> {
    let mut labels: IndexMap<&CanonicalId, IndexSet<&str>> = IndexMap::new();
    let mut requests: HashMap<&str, usize> = HashMap::new();
    for (_, id, label) in &logs {
        let is_new = labels.entry(id).or_default().insert(label);
        *requests.entry(label).or_default() += usize::from(is_new);
    }

    let mut turns: HashMap<Option<&str>, usize> = HashMap::new();
    let mut ranked = Vec::from_iter(labels.into_iter().map(|(id, labels)| {
        let common = labels.into_iter().filter(|label| requests[label] >= LABEL_REQUESTS_MIN);
        let turn = turns.entry(common.min_by_key(|label| requests[label])).or_default();
        *turn += 1;
        (*turn, id)
    }));
    ranked.sort_by_key(|(turn, _)| *turn);
    ranked.into_iter().take(CallModel::REQUESTS_MAX).map(|(_, id)| id.clone()).collect()
}

/// The outline of a log with its place, and its ids that are no counters.
struct SampledLog {
    log: Log,
    place: Option<RecordPlace>,
    ids: Vec<CanonicalId>,
}

/// The logs that carry one of some ids and are not known yet. None if they are too many.
fn read_logs<'a>(
    read: &impl NeighborReader,
    ids: impl Iterator<Item = &'a CanonicalId>,
    known: &[SampledLog],
    coverage: &mut Coverage,
) -> Result<Option<Vec<SampledLog>>, ReadError> {
    let (terms, mut logs) = (Vec::from_iter(ids.map(CanonicalId::term)), Vec::new());
    if terms.is_empty() {
        return Ok(Some(logs));
    }
    let mut numbers = RecordBits::default();
    known.iter().for_each(|known| _ = numbers.insert(known.log.common.record_id));
    let is_known = |record_id| numbers.contains(record_id);
    let mut take = |record, place| {
        let ids = Vec::from_iter(ids_of_record(&record).into_iter().filter(|id| !is_weak(id)));
        if let Record::Log(log) = record {
            logs.push(SampledLog { log, place, ids });
        }
    };
    let found =
        read.few_by_ids(&terms, &ExcludedRecords::of(&is_known), SAMPLE_RECORDS_MAX, &mut take)?;
    Ok(found.map(|found| {
        coverage.include(found);
        logs
    }))
}

/// The logs that each chosen id leads to, unless an earlier one does.
fn group_by_request(
    chosen: &IndexSet<CanonicalId>,
    logs: Vec<SampledLog>,
) -> Vec<CollectedRecords> {
    let mut neighbors: HashMap<&CanonicalId, IndexSet<&CanonicalId>> = HashMap::new();
    for ids in logs.iter().map(|log| &log.ids).filter(|ids| ids.len() <= NEIGHBOR_IDS_MAX) {
        ids.iter().for_each(|id| neighbors.entry(id).or_default().extend(ids));
    }
    neighbors.retain(|_, others| others.len() <= NEIGHBOR_IDS_MAX);

    let mut numbers: HashMap<&CanonicalId, usize> = HashMap::new();
    for (number, id) in chosen.iter().enumerate() {
        let mut reached = vec![id];
        while let Some(id) = reached.pop() {
            if let Some(others) = neighbors.remove(id) {
                numbers.insert(id, number);
                reached.extend(others);
            }
        }
    }

    let mut requests = Vec::from_iter(chosen.iter().map(|_| CollectedRecords::default()));
    let mut sources = SourceInterner::default();
    for SampledLog { log, place, ids } in &logs {
        if let Some(number) = ids.iter().filter_map(|id| numbers.get(id)).min() {
            requests[*number].add_log(log, *place, &mut sources);
        }
    }
    requests
}
