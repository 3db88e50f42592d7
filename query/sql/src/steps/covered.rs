//! Closes an open time range, for rates and for buckets without rows.

use std::ops::Range;

use needle_storage::Snapshot;
use needle_storage::model::UnixNanos;

const SECOND_NS: u64 = 1_000_000_000;

/// The time that a query covers. `found` has the times of the first and of the last matching row.
///
/// An open side is the whole second of such a row. But a query that has a start also asks about the
/// silence after its last row, so it ends with the newest stored record that is not in the future.
pub fn covered_time(
    (start, end): (Option<UnixNanos>, Option<UnixNanos>),
    found: Option<(UnixNanos, UnixNanos)>,
    snapshot: &Snapshot,
) -> Range<UnixNanos> {
    let now = UnixNanos::now();
    let newest = start.and(snapshot.time_bounds()).map(|(_, newest)| newest.min(now));
    let second = |time: UnixNanos| time.0 - time.0 % SECOND_NS;
    let (first, last) = found.unzip();
    let start = start.or(first.map(second).map(UnixNanos));
    let end =
        end.or(last.max(newest).map(|last| UnixNanos(second(last).saturating_add(SECOND_NS))));
    let start = start.or(end).unwrap_or_default();
    start..end.unwrap_or(start).max(start)
}
