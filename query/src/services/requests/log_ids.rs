//! Finds the requests of services that only log: the logs of a service with one request id.
//!
//! Logs with only a trace id belong to the request of the service that has the same trace. If there
//! is none, they are a request of their own. A request has failed if one of its logs is a failure.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::collections::hash_map::Entry;

use needle_storage::model::failure::FailureReader;
use needle_storage::model::{CanonicalId, RecordsView, TraceId, UnixNanos, column};
use needle_storage::predicate::{DurationReader, Predicate};
use needle_storage::{ColumnScan, PartialResult, ReadError};

use super::by_service::ByService;
use super::windows::{MARGIN_NS, Window, end_after};
use super::{Batch, Request};
use crate::rollups::reader::Reader;
use crate::rollups::totals::DURATION_AND_FAILURE;

const COLUMNS: [&str; 5] = [
    column::RECORD_ID,
    column::TIMESTAMP,
    column::SERVICE_NAME,
    column::TRACE_ID,
    column::REQUEST_ID,
];

/// The requests whose first log in the time range lies in a window.
pub(super) fn within(
    reader: &Reader<'_>,
    logs: &Predicate,
    window: Window,
) -> Result<Batch, ReadError> {
    let scan = ColumnScan {
        predicate: logs,
        start: reader.start.max(Some(window.start().saturating_add_signed(-MARGIN_NS))),
        end: end_after(reader, &window, MARGIN_NS),
        columns: &COLUMNS,
        attributes: &[],
        also: Some(&DURATION_AND_FAILURE),
    };
    let mut services = ByService::<Groups>::default();
    let take = &mut |part: &ByService<Groups>| {
        part.iter().for_each(|(name, groups)| services.get_mut(name).add_part(groups));
    };
    let Reader { snapshot, cancelled, .. } = *reader;
    reader.include(snapshot.scan_partial_results(
        &scan,
        &(),
        &Default::default,
        cancelled,
        take,
    )?);
    Ok(services.into_iter().map(|(name, groups)| (name, groups.requests(&window))).collect())
}

impl PartialResult for ByService<Groups> {
    fn add(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        let durations = DurationReader::new(view);
        let failures = FailureReader::new(view);
        self.for_each(view, rows, |groups, row| {
            groups.add(view, row, durations.get(row), failures.is_failure(row));
        });
    }

    fn finish(&mut self) -> usize {
        self.values().map(Groups::bytes).sum()
    }
}

/// Some logs of one request.
#[derive(Clone, Copy)]
struct Group {
    first: UnixNanos,
    /// The log that stands for the request. Its `failed` is about this log alone.
    chosen: Request,
    failed: bool,
}

impl Group {
    /// Chooses the log with the longest duration, so that `duration` is that of the whole request.
    /// Without durations it chooses the first failure, or else the first log.
    fn merge(&mut self, other: Group) {
        let rank =
            |log: &Request| (log.duration_ns, log.failed, Reverse((log.time, log.record_id)));
        self.first = self.first.min(other.first);
        self.failed |= other.failed;
        self.chosen = std::cmp::max_by_key(self.chosen, other.chosen, rank);
    }
}

/// The logs of one service by their ids.
#[derive(Default)]
struct Groups {
    by_id: HashMap<CanonicalId, Group, ahash::RandomState>,
    /// For each trace, the earliest log that has it beside a request id.
    request_of_trace: HashMap<TraceId, (UnixNanos, CanonicalId), ahash::RandomState>,
    /// The logs without a request id.
    by_trace: HashMap<TraceId, Group, ahash::RandomState>,
}

impl Groups {
    fn add(&mut self, view: &RecordsView<'_>, row: usize, duration_ns: Option<i64>, failed: bool) {
        let time = view.time(row);
        let chosen = Request { record_id: view.record_id(row), time, duration_ns, failed };
        let log = Group { first: time, chosen, failed };
        match (view.request_id(row).and_then(CanonicalId::of), view.trace_id(row)) {
            (Some(id), trace_id) => {
                if let Some(trace_id) = trace_id {
                    self.link(trace_id, time, &id);
                }
                merge(self.by_id.entry(id), log);
            }
            (None, Some(trace_id)) => merge(self.by_trace.entry(trace_id), log),
            (None, None) => {}
        }
    }

    /// Adds the logs of another segment.
    fn add_part(&mut self, part: &Groups) {
        for (id, group) in &part.by_id {
            merge(self.by_id.entry(id.clone()), *group);
        }
        for (trace_id, group) in &part.by_trace {
            merge(self.by_trace.entry(*trace_id), *group);
        }
        for (trace_id, (time, id)) in &part.request_of_trace {
            self.link(*trace_id, *time, id);
        }
    }

    /// Notes a log that has a trace id beside a request id.
    fn link(&mut self, trace_id: TraceId, time: UnixNanos, id: &CanonicalId) {
        let known = self.request_of_trace.entry(trace_id).or_insert_with(|| (time, id.clone()));
        if (time, id) < (known.0, &known.1) {
            *known = (time, id.clone());
        }
    }

    /// Its approximate memory.
    fn bytes(&self) -> usize {
        let texts = self.by_id.keys().map(|id| match id {
            CanonicalId::Opaque(text) => text.len(),
            CanonicalId::Wide(_) | CanonicalId::Short(_) => 0,
        });
        texts.sum::<usize>()
            + self.by_id.capacity() * size_of::<(CanonicalId, Group)>()
            + self.request_of_trace.capacity() * size_of::<(TraceId, UnixNanos, CanonicalId)>()
            + self.by_trace.capacity() * size_of::<(TraceId, Group)>()
    }

    fn requests(mut self, window: &Window) -> Vec<Request> {
        for (trace_id, group) in self.by_trace {
            // A trace id may also be the request id of other logs.
            let request = self.request_of_trace.remove(&trace_id);
            let id = request.map_or_else(|| CanonicalId::of_trace(trace_id), |(_, id)| id);
            merge(self.by_id.entry(id), group);
        }
        let groups = self.by_id.into_values().filter(|group| window.contains(&group.first));
        groups.map(|group| Request { failed: group.failed, ..group.chosen }).collect()
    }
}

fn merge<K>(known: Entry<'_, K, Group>, group: Group) {
    known.and_modify(|known| known.merge(group)).or_insert(group);
}
