//! Closes an open time range, for rates and for buckets without rows.

use std::ops::Range;

use needle_storage::model::UnixNanos;

const SECOND_NS: u64 = 1_000_000_000;

/// The time that a query covers. `found` has the times of the first and of the last matching row.
///
/// A range that has a start ends now, because the silence since its last row counts. Any other open
/// side is the whole second of the first or the last row.
pub fn covered_time(
    (start, end): (Option<UnixNanos>, Option<UnixNanos>),
    found: Option<(UnixNanos, UnixNanos)>,
    now: UnixNanos,
) -> Range<UnixNanos> {
    let second = |time: UnixNanos| time.0 - time.0 % SECOND_NS;
    let (first, last) = found.unzip();
    let after_last = last.map(|last| UnixNanos(second(last).saturating_add(SECOND_NS)));
    let has_begun = start.is_some_and(|start| start < now);
    let end = end.or(has_begun.then_some(now)).or(after_last);
    let start = start.or(first.map(second).map(UnixNanos)).or(end).unwrap_or_default();
    start..end.unwrap_or(start).max(start)
}
