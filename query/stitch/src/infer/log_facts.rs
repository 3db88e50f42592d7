//! Reads facts from log records: when the work began, which thread did it, how precise its clock
//! is.

use std::collections::BTreeSet;

use needle_api::Inference;
use needle_model::{CanonicalId, TraceId};

use crate::collect::{LogHeader, THREAD_OR_ATTEMPT_KEYS, low_half};
use crate::matching::Interval;

/// Units that recorded times may be rounded to, the coarsest first.
const RESOLUTIONS_NS: [u64; 3] = [1_000_000_000, 1_000_000, 1_000];

/// The time of a log record. If the record contains a duration, as access logs do, the interval
/// is that of its request.
pub(crate) fn log_interval(log: &LogHeader, offset_ns: i64) -> Interval {
    let (start, end) = log.request_range();
    Interval {
        start: start.saturating_add_signed(offset_ns),
        end: end.saturating_add_signed(offset_ns),
    }
}

/// The unit that all these times are rounded to; 0 if they are exact.
pub(crate) fn resolution_ns(logs: &[LogHeader]) -> i64 {
    let is_rounded = |unit: &u64| logs.iter().all(|log| log.time.0.is_multiple_of(*unit));
    RESOLUTIONS_NS.into_iter().find(is_rounded).map_or(0, |unit| unit as i64)
}

/// The thread, or the attempt of a repeated call, that a log record names.
pub(crate) fn thread_or_attempt(log: &LogHeader, keys: &[&str]) -> Option<String> {
    let value_of = |key: &&str| log.attributes.iter().find(|(name, _)| name == key);
    keys.iter().find_map(value_of).map(|(_, value)| value.text())
}

/// How many threads or attempts log records name. Those that name none count as one.
pub(crate) fn thread_count(logs: &[LogHeader]) -> usize {
    let distinct = |keys: &&[&str]| {
        logs.iter().map(|log| thread_or_attempt(log, keys)).collect::<BTreeSet<_>>().len()
    };
    THREAD_OR_ATTEMPT_KEYS.iter().map(distinct).max().unwrap_or(1)
}

/// Lowers the confidence if log records belong to these traces only by the low half of a trace id.
pub(crate) fn weaken_by_low_half(
    mut inference: Inference,
    logs: &[LogHeader],
    traces: &BTreeSet<TraceId>,
) -> Inference {
    let of_trace = |trace_id: &TraceId| low_half(&CanonicalId::of_trace(*trace_id));
    let halves: BTreeSet<CanonicalId> = traces.iter().filter_map(of_trace).collect();
    let has_halves_only = |log: &LogHeader| {
        let ids = &log.source.ids;
        log.trace_id.is_none() && !ids.is_empty() && ids.iter().all(|id| halves.contains(id))
    };
    if logs.iter().all(has_halves_only) {
        inference.reason.push_str(" Only the low 64 bits of the trace id match.");
        inference.confidence *= 0.8;
    }
    inference
}
