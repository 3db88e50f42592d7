//! Collects durations and computes their percentiles: exactly while there are few, otherwise from
//! narrow buckets. A percentile is interpolated between the two nearest ranks, as in a pipe.

use std::collections::BTreeMap;

use crate::limits::{DURATIONS_EXACT_MAX, DURATIONS_SHARED_MAX};
use crate::response::Percentiles;

/// The width of a bucket is at most this fraction (1/128) of its values. The middle is then off by
/// at most half of that.
const BUCKET_SHARE: u32 = 128;

/// Durations in nanoseconds.
#[derive(Clone, Debug)]
pub(crate) enum Durations {
    /// All durations.
    Exact(Vec<i64>),
    /// The number of durations in each bucket.
    Rounded(BTreeMap<u32, u64>),
}

impl Default for Durations {
    fn default() -> Durations {
        Durations::Exact(Vec::new())
    }
}

/// The number of durations that a query keeps beyond [`DURATIONS_EXACT_MAX`] of each collection.
#[derive(Debug, Default)]
pub(crate) struct ExactBudget {
    used: usize,
}

impl Durations {
    pub(crate) fn add(&mut self, duration_ns: i64, budget: &mut ExactBudget) {
        match self {
            Durations::Exact(all) if all.len() < DURATIONS_EXACT_MAX => all.push(duration_ns),
            Durations::Exact(all) if budget.used < DURATIONS_SHARED_MAX => {
                budget.used += 1;
                all.push(duration_ns);
            }
            Durations::Exact(all) => {
                budget.used -= all.len() - DURATIONS_EXACT_MAX;
                let mut buckets = BTreeMap::new();
                for known_ns in all.iter().chain([&duration_ns]) {
                    *buckets.entry(bucket_of(*known_ns)).or_default() += 1;
                }
                *self = Durations::Rounded(buckets);
            }
            Durations::Rounded(buckets) => *buckets.entry(bucket_of(duration_ns)).or_default() += 1,
        }
    }

    pub(crate) fn percentiles(mut self) -> Percentiles {
        let (count, exact) = match &self {
            Durations::Exact(all) => (all.len() as u64, true),
            Durations::Rounded(buckets) => (buckets.values().sum(), false),
        };
        let [p50_ns, p95_ns, p99_ns] = [0.5, 0.95, 0.99].map(|share| {
            let rank = share * count.checked_sub(1)? as f64;
            let (low, high) = (self.at(rank as u64)? as f64, self.at(rank.ceil() as u64)? as f64);
            Some((low + (high - low) * rank.fract()).round() as i64)
        });
        Percentiles { p50_ns, p95_ns, p99_ns, exact }
    }

    /// The duration with this index in ascending order, or the middle of its bucket.
    fn at(&mut self, rank: u64) -> Option<i64> {
        match self {
            Durations::Exact(all) => Some(*all.select_nth_unstable(rank as usize).1),
            Durations::Rounded(buckets) => {
                let mut before = 0;
                let found = buckets.iter().find(|(_, count)| {
                    before += **count;
                    before > rank
                });
                found.map(|(bucket, _)| middle_of(*bucket))
            }
        }
    }
}

/// Each small duration has its own bucket. Larger ones share a bucket if their leading bits are
/// equal. Negative durations, which result from clock errors, count as 0.
fn bucket_of(duration_ns: i64) -> u32 {
    let value = duration_ns.max(0) as u64;
    let spare = (u64::BITS - value.leading_zeros()).saturating_sub(BUCKET_SHARE.ilog2() + 1);
    spare * BUCKET_SHARE + (value >> spare) as u32
}

fn middle_of(bucket: u32) -> i64 {
    if bucket < 2 * BUCKET_SHARE {
        return i64::from(bucket);
    }
    let spare = bucket / BUCKET_SHARE - 1;
    let first = u64::from(bucket - spare * BUCKET_SHARE) << spare;
    (first + (1_u64 << spare) / 2) as i64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn percentiles(durations_ns: impl IntoIterator<Item = i64>) -> Percentiles {
        let (mut durations, mut budget) = (Durations::default(), ExactBudget::default());
        durations_ns.into_iter().for_each(|duration_ns| durations.add(duration_ns, &mut budget));
        durations.percentiles()
    }

    #[test]
    fn percentiles_are_interpolated() {
        assert_eq!(
            percentiles([1_000, 100]),
            Percentiles { p50_ns: Some(550), p95_ns: Some(955), p99_ns: Some(991), exact: true }
        );
        assert_eq!(percentiles([i64::MIN + 1, i64::MAX]).p50_ns, Some(0));
        assert_eq!(percentiles([7]).p99_ns, Some(7));
        assert_eq!(percentiles([]).p50_ns, None);
        assert_eq!(percentiles([-5, -5, 3]).p50_ns, Some(-5));
    }

    #[test]
    fn buckets_are_narrow_and_in_the_order_of_their_durations() {
        let ascending: Vec<i64> =
            (0..40_000).chain((16..63).map(|bits| 1_i64 << bits)).chain([i64::MAX]).collect();
        assert!(ascending.iter().map(|duration_ns| bucket_of(*duration_ns)).is_sorted());
        for duration_ns in ascending {
            let error = (middle_of(bucket_of(duration_ns)) - duration_ns).unsigned_abs();
            assert!(
                error * u64::from(2 * BUCKET_SHARE) <= duration_ns as u64,
                "{duration_ns} is {error} away"
            );
        }
        assert_eq!(bucket_of(-1), bucket_of(0), "clocks that disagree");
    }

    #[test]
    fn many_durations_are_rounded_and_marked_as_such() {
        let kept = (DURATIONS_EXACT_MAX + DURATIONS_SHARED_MAX) as i64;
        assert!(percentiles(0..kept).exact);
        let many = (kept + 1) * 1_000;
        let rounded = percentiles((0..many).step_by(1_000));
        assert!(!rounded.exact);
        for (found, wanted) in [
            (rounded.p50_ns, many / 2),
            (rounded.p95_ns, many / 100 * 95),
            (rounded.p99_ns, many / 100 * 99),
        ] {
            let error = (found.expect("there are durations") - wanted).abs();
            assert!(error * 200 <= wanted, "{found:?} for {wanted}");
        }
    }
}
