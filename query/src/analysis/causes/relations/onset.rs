//! Tells whether two findings have beginnings of their own.

use crate::analysis::causes::finding::Finding;
use crate::analysis::causes::rise::EVIDENCE_MIN;
use crate::analysis::causes::timeline::Timeline;

/// Findings begin together if their first requests are at most this far apart.
pub(super) const TOGETHER_NS: i64 = 120_000_000_000;
/// The time between two beginnings is no chance if each finding hurts so many requests in as long.
const APART_REQUESTS_MIN: f64 = 10.0;
/// A weaker finding has no certain beginning.
const APART_EVIDENCE_MIN: f64 = 2.0 * EVIDENCE_MIN;

/// The time from the beginning of one finding to that of another.
fn distance_ns(timeline: &Timeline, one: &Finding, other: &Finding) -> i64 {
    timeline.time(one.rise.began).since(timeline.time(other.rise.began)).abs()
}

pub(super) fn is_together(timeline: &Timeline, one: &Finding, other: &Finding) -> bool {
    distance_ns(timeline, one, other) <= TOGETHER_NS
}

/// Whether two findings begin suddenly, more than `apart_ns` apart. A fault that grows, such as a
/// leak, also shows its symptoms one after the other.
pub(super) fn is_apart(timeline: &Timeline, one: &Finding, other: &Finding, apart_ns: i64) -> bool {
    let distance_ns = distance_ns(timeline, one, other);
    let is_clear = |finding: &Finding| {
        let [first, .., last] = &finding.rise.hurt[..] else { return false };
        let length_ns = timeline.time(last.request).since(timeline.time(first.request));
        let added = finding.rise.hurt.len() as f64 * finding.rise.added_share();
        added * (distance_ns as f64 / length_ns as f64).min(1.0) >= APART_REQUESTS_MIN
            && finding.rise.evidence >= APART_EVIDENCE_MIN
            && !finding.grows()
    };
    distance_ns > apart_ns && is_clear(one) && is_clear(other)
}
