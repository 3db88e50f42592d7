//! Finds the service behind an endpoint or a queue: the *callee*.
//!
//! A call names no service. Its child span has that name, so the traces of the first
//! and of the last call of an entry are looked up.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};

use needle_storage::model::{CanonicalId, RecordsView, TraceId, UnixNanos, column};
use needle_storage::{IdScan, ReadError};
use serde::{Deserialize, Serialize};

use super::Entries;
use crate::limits::CALLEES_LOOKED_UP_MAX;
use crate::rollups::reader::Reader;
use crate::rollups::totals::serves_request;

const COLUMNS: [&str; 5] =
    [column::SERVICE_NAME, column::KIND, column::TRACE_ID, column::SPAN_ID, column::PARENT_SPAN_ID];

/// The trace id and the span id of a call.
type CallId = ([u8; 16], [u8; 8]);

/// The first and the last of some calls. A failed call may have reached no service, so it stands
/// here only if all have failed.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Examples {
    have_failed: bool,
    first: (UnixNanos, CallId),
    last: (UnixNanos, CallId),
}

impl Examples {
    pub(super) fn of_row(
        view: &RecordsView<'_>,
        row: usize,
        have_failed: bool,
    ) -> Option<Examples> {
        let call = (view.time(row), (view.trace_id(row)?.0, view.span_id(row)?.0));
        Some(Examples { have_failed, first: call, last: call })
    }

    pub(super) fn unite(self, other: Examples) -> Examples {
        if self.have_failed != other.have_failed {
            return if self.have_failed { other } else { self };
        }
        Examples { first: self.first.min(other.first), last: self.last.max(other.last), ..self }
    }

    fn calls(self) -> [CallId; 2] {
        [self.last.1, self.first.1]
    }
}

/// The callee of each entry. One without evidence of its own gets the only callee of its target.
pub(super) fn of(reader: &Reader<'_>, entries: &Entries) -> Result<Vec<Option<String>>, ReadError> {
    let mut endpoints = Vec::from_iter(entries.all.iter().filter(|it| it.1.0.examples.is_some()));
    endpoints.sort_by_key(|(key, (totals, _))| (Reverse(totals.total_ns), *key));
    let mut targets = HashSet::new();
    let (first_of_targets, others): (Vec<_>, Vec<_>) =
        endpoints.into_iter().partition(|((_, key), _)| targets.insert(&key.target));
    let examined = first_of_targets.into_iter().chain(others).take(CALLEES_LOOKED_UP_MAX);
    let calls = examined.filter_map(|(_, (totals, _))| totals.examples).flat_map(Examples::calls);
    let receivers = receivers(reader, &calls.collect())?;

    let own =
        Vec::from_iter(entries.all.values().map(|(totals, _)| {
            totals.examples?.calls().iter().find_map(|call| receivers.get(call))
        }));
    let mut of_targets = HashMap::<_, BTreeSet<&String>>::new();
    for ((_, key), callee) in entries.all.keys().zip(&own) {
        of_targets.entry(&key.target).or_default().extend(*callee);
    }
    of_targets.retain(|_, callees| callees.len() == 1);
    let callees = entries.all.keys().zip(own).map(|((_, key), own)| {
        own.or_else(|| of_targets.get(&key.target)?.first().copied()).cloned()
    });
    Ok(callees.collect())
}

/// The service that has received each of some calls, if one has.
fn receivers(
    reader: &Reader<'_>,
    calls: &HashSet<CallId, ahash::RandomState>,
) -> Result<HashMap<CallId, String>, ReadError> {
    let mut services = HashMap::<CallId, String>::new();
    if calls.is_empty() {
        return Ok(services);
    }
    let traces = BTreeSet::from_iter(calls.iter().map(|(trace_id, _)| TraceId(*trace_id)));
    let terms = Vec::from_iter(traces.into_iter().map(|id| CanonicalId::of_trace(id).term()));
    let except = UnixNanos::MIN..UnixNanos::MIN;
    let scan = IdScan { terms: &terms, except, columns: &COLUMNS, attributes: &[] };
    let coverage = reader.snapshot.scan_by_ids(&scan, reader.cancelled, &mut |view, rows, _| {
        let rows = rows.iter().map(|row| *row as usize);
        for row in rows.filter(|row| view.kind(*row).is_some_and(serves_request)) {
            // In the model of Zipkin, the server span has the same id as the client span.
            let callers = [view.span_id(row), view.parent_span_id(row)].into_iter();
            let mut ids = callers.filter_map(|caller| Some((view.trace_id(row)?.0, caller?.0)));
            if let Some(call) = ids.find(|id| calls.contains(id)) {
                // Several services may consume one message, and rows come in any order.
                let service = view.service(row);
                if services.get(&call).is_none_or(|known| service < known.as_str()) {
                    services.insert(call, service.to_owned());
                }
            }
        }
    })?;
    reader.add_failures(coverage);
    Ok(services)
}
