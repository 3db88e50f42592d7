//! Collects durations and computes their percentiles: exactly while there are few, otherwise from
//! a sketch. A percentile is interpolated between the two nearest ranks, as in a pipe.

use super::sketch::Sketch;
use crate::limits::{DURATIONS_EXACT_MAX, DURATIONS_SCANNED_MAX, DURATIONS_SHARED_MAX};

/// Durations in nanoseconds.
#[derive(Clone, Debug)]
pub(crate) enum Durations {
    /// All durations.
    Exact(Vec<i64>),
    Rounded(Sketch),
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

/// The most durations of which a query computes exact percentiles, although rollups have sketches.
pub(crate) fn exact_max(approximate: bool) -> u64 {
    if approximate { DURATIONS_SCANNED_MAX } else { DURATIONS_SHARED_MAX as u64 }
}

impl Durations {
    pub(crate) fn add(&mut self, duration_ns: i64, budget: &mut ExactBudget) {
        match self {
            Durations::Exact(all) if all.len() < DURATIONS_EXACT_MAX => all.push(duration_ns),
            Durations::Exact(all) if budget.used < DURATIONS_SHARED_MAX => {
                budget.used += 1;
                all.push(duration_ns);
            }
            _ => self.rounded(budget).add(duration_ns),
        }
    }

    /// Adds the durations of a stored sketch.
    #[inline]
    pub(crate) fn add_sketch(&mut self, stored: &[u8], budget: &mut ExactBudget) {
        if !stored.is_empty() {
            self.rounded(budget).add_stored(stored);
        }
    }

    /// Adds the durations of a part of the records.
    pub(crate) fn add_part(&mut self, part: &Durations, budget: &mut ExactBudget) {
        match part {
            Durations::Exact(all) => all.iter().for_each(|duration| self.add(*duration, budget)),
            Durations::Rounded(sketch) => self.rounded(budget).add_all(sketch),
        }
    }

    /// Frees its spare memory, and returns about how much it keeps.
    pub(crate) fn shrink(&mut self) -> usize {
        /// A sketch has at most so much.
        const SKETCH_BYTES: usize = 64 << 10;
        let Durations::Exact(all) = self else { return SKETCH_BYTES };
        all.shrink_to_fit();
        size_of_val(all.as_slice())
    }

    /// Adds other durations, after the last was collected.
    pub(crate) fn add_all(&mut self, other: Durations) {
        match (&mut *self, other) {
            (Durations::Exact(all), Durations::Exact(more)) => all.extend(more),
            (_, mut other) => {
                let budget = &mut ExactBudget::default();
                self.rounded(budget).add_all(other.rounded(budget));
            }
        }
    }

    fn rounded(&mut self, budget: &mut ExactBudget) -> &mut Sketch {
        if let Durations::Exact(all) = self {
            budget.used = budget.used.saturating_sub(all.len().saturating_sub(DURATIONS_EXACT_MAX));
            let mut sketch = Sketch::default();
            all.iter().for_each(|duration_ns| sketch.add(*duration_ns));
            *self = Durations::Rounded(sketch);
        }
        let Durations::Rounded(sketch) = self else { unreachable!("it was just rounded") };
        sketch
    }

    pub(crate) fn len(&self) -> u64 {
        match self {
            Durations::Exact(all) => all.len() as u64,
            Durations::Rounded(sketch) => sketch.len(),
        }
    }

    pub(crate) fn is_exact(&self) -> bool {
        matches!(self, Durations::Exact(_))
    }

    pub(crate) fn percentiles(mut self) -> Percentiles {
        let [p50_ns, p95_ns, p99_ns] =
            [0.5, 0.95, 0.99].map(|share| Some(self.percentile(share)?.round() as i64));
        Percentiles { p50_ns, p95_ns, p99_ns, exact: self.is_exact() }
    }

    /// The percentile for a share from 0 to 1, in nanoseconds.
    pub(crate) fn percentile(&mut self, share: f64) -> Option<f64> {
        let rank = share * self.len().checked_sub(1)? as f64;
        let (low, high) = (self.at(rank as u64)? as f64, self.at(rank.ceil() as u64)? as f64);
        Some(low + (high - low) * rank.fract())
    }

    /// The duration with this index in ascending order, or the middle of its bucket.
    fn at(&mut self, rank: u64) -> Option<i64> {
        match self {
            Durations::Exact(all) => Some(*all.select_nth_unstable(rank as usize).1),
            Durations::Rounded(sketch) => sketch.at(rank),
        }
    }
}

/// Percentiles of durations in nanoseconds. They are `None` without durations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Percentiles {
    /// The median.
    pub(crate) p50_ns: Option<i64>,
    /// The 95th percentile.
    pub(crate) p95_ns: Option<i64>,
    /// The 99th percentile.
    pub(crate) p99_ns: Option<i64>,
    /// Whether they are exact. With very many durations, the error is up to 0.4 %.
    pub(crate) exact: bool,
}

impl Default for Percentiles {
    fn default() -> Percentiles {
        Percentiles { p50_ns: None, p95_ns: None, p99_ns: None, exact: true }
    }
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
