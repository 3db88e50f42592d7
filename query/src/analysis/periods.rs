//! Chooses the time range, and the times in which a baseline is looked for.

use std::ops::Range;

use needle_storage::model::UnixNanos;

use super::causes::Periods;
use crate::error::QueryError;
use crate::response::WhyRequest;

/// A baseline is looked for so long before the range, or for the length of the range.
const HISTORY_NS: u64 = 24 * 3_600_000_000_000;
/// The first period before the range is at least this long. Each further one is twice as long.
const PERIOD_MIN_NS: u64 = 60_000_000_000;
/// Steps and `is:request` are computed for all periods at once, so they get few.
const PERIODS_WITH_STEPS: usize = 2;

/// `bounds` are the times of the first and the last record.
pub(crate) fn periods(
    request: &WhyRequest,
    bounds: Option<(UnixNanos, UnixNanos)>,
    now: UnixNanos,
) -> Result<Periods, QueryError> {
    let (first, last) = bounds.unwrap_or((now, now));
    let after_last = last.saturating_add_signed(1);
    // A range with only a start ends now. The future is no silence.
    let end = request.end.or(request.start.is_some_and(|start| start < now).then_some(now));
    let end = end.map_or(after_last, |end| end.min(now.max(after_last)));
    let start = request.start.unwrap_or(first).max(first).min(end);
    let range = start..end;
    if let Some(baseline) = given_baseline(request, &range)? {
        return Ok(Periods { range, others: vec![baseline], is_baseline_given: true });
    }
    let length = (end.0 - start.0).max(PERIOD_MIN_NS);
    let oldest = start.0.saturating_sub(HISTORY_NS.max(length)).max(first.0);
    let earlier = |later: &Range<u64>, length: u64| {
        (later.start > oldest).then(|| later.start.saturating_sub(length).max(oldest)..later.start)
    };
    let others = std::iter::successors(earlier(&(start.0..end.0), length), |later| {
        earlier(later, (start.0 - later.start).max(length))
    });
    let is_costly = request.query.has_steps() || request.query.asks_for_requests();
    let others = others.take(if is_costly { PERIODS_WITH_STEPS } else { usize::MAX });
    let others = others.map(|period| UnixNanos(period.start)..UnixNanos(period.end)).collect();
    Ok(Periods { range, others, is_baseline_given: false })
}

/// A baseline with one end is as long as the range, or reaches up to it.
fn given_baseline(
    request: &WhyRequest,
    range: &Range<UnixNanos>,
) -> Result<Option<Range<UnixNanos>>, QueryError> {
    let start = request.start.unwrap_or(range.start);
    let baseline = match (request.baseline_start, request.baseline_end) {
        (None, None) => return Ok(None),
        (Some(from), to) => from..to.unwrap_or(start),
        (None, Some(to)) => to.saturating_add_signed(-range.end.since(start))..to,
    };
    let refused = |message: &str| Err(QueryError::Parameter(message.to_owned()));
    if baseline.is_empty() {
        return refused("the baseline is empty: set baseline_start before baseline_end and start");
    }
    if baseline.start < range.end && range.start < baseline.end {
        return refused(
            "the baseline overlaps the time range: set start, or choose another baseline",
        );
    }
    Ok(Some(baseline))
}
