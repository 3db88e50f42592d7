//! Keeps all values of an exact percentile in little memory.
//!
//! Values are sorted in *runs* of some thousand, and a run stores the gaps between them. A duration
//! then takes about 3 bytes.

use needle_storage::varint;

/// The values of a run.
const RUN_VALUES: usize = if cfg!(test) { 16 } else { 8_192 };
/// One of so many values of each run is sampled, to find the values near a rank.
const SAMPLE_STEP: usize = if cfg!(test) { 4 } else { 64 };
const SIGN: u64 = 1 << 63;

/// Any number of doubles, in no order.
#[derive(Clone, Debug, Default)]
pub(super) struct PackedValues {
    /// Fewer than a run has.
    recent: Vec<f64>,
    /// Whether its values are integers, then the gaps between their keys as unsigned LEB128.
    runs: Vec<Box<[u8]>>,
    runs_bytes: usize,
}

impl PackedValues {
    #[inline]
    pub(super) fn push(&mut self, value: f64) {
        self.recent.push(value);
        if self.recent.len() == RUN_VALUES {
            self.push_run(&pack(&self.recent));
            self.recent.clear();
        }
    }

    pub(super) fn push_run(&mut self, run: &[u8]) {
        self.runs_bytes += run.len();
        self.runs.push(run.into());
    }

    pub(super) fn add_all(&mut self, other: &PackedValues) {
        other.runs().for_each(|run| self.push_run(run));
        other.recent.iter().for_each(|value| self.push(*value));
    }

    pub(super) fn recent(&self) -> &[f64] {
        &self.recent
    }

    pub(super) fn runs(&self) -> impl Iterator<Item = &[u8]> {
        self.runs.iter().map(AsRef::as_ref)
    }

    pub(super) fn len(&self) -> usize {
        self.runs.len() * RUN_VALUES + self.recent.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = f64> {
        self.runs().flat_map(unpack).chain(self.recent.iter().copied())
    }

    pub(super) fn heap_bytes(&self) -> usize {
        8 * self.recent.capacity() + 16 * self.runs.capacity() + self.runs_bytes
    }

    /// The value with this index in ascending order, and the next one, or itself if it is the last.
    pub(super) fn at(&self, rank: usize) -> (f64, f64) {
        let (low, high) = self.bounds(rank);
        let mut up_to_low = 0;
        let mut between = Vec::with_capacity(self.recent.len());
        self.iter().for_each(|value| match low.is_some_and(|low| value.total_cmp(&low).is_le()) {
            true => up_to_low += 1,
            false if high.is_none_or(|high| value.total_cmp(&high).is_lt()) => between.push(value),
            false => {}
        });
        let mut at = |rank: usize| match rank.checked_sub(up_to_low) {
            None => low,
            Some(at) if at >= between.len() => high,
            Some(at) => Some(*between.select_nth_unstable_by(at, f64::total_cmp).1),
        };
        let found = (at(rank), at((rank + 1).min(self.len() - 1)));
        found.0.zip(found.1).expect("the rank is between the bounds")
    }

    /// Values that are not above the one with this index, and not below the next one.
    fn bounds(&self, rank: usize) -> (Option<f64>, Option<f64>) {
        // Each sampled value stands for a step of values that are not above it.
        let sampled = |run| unpack(run).skip(SAMPLE_STEP - 1).step_by(SAMPLE_STEP);
        let mut sample: Vec<f64> = self.runs().flat_map(sampled).collect();
        sample.sort_unstable_by(f64::total_cmp);
        let unsampled_max = self.runs.len() * SAMPLE_STEP + self.recent.len();
        let low = (rank.saturating_sub(unsampled_max) / SAMPLE_STEP).checked_sub(1);
        (low.map(|at| sample[at]), sample.get((rank + 1) / SAMPLE_STEP).copied())
    }
}

fn pack(values: &[f64]) -> Vec<u8> {
    let are_integers = values.iter().all(|it| (*it as i64 as f64).to_bits() == it.to_bits());
    // Keys are in the order of `f64::total_cmp`.
    let key = |value: &f64| match value.to_bits() {
        _ if are_integers => *value as i64 as u64 ^ SIGN,
        bits if bits & SIGN == 0 => bits ^ SIGN,
        bits => !bits,
    };
    let mut keys: Vec<u64> = values.iter().map(key).collect();
    keys.sort_unstable();
    let (mut run, mut last) = (vec![u8::from(are_integers)], 0);
    for key in keys {
        varint::push(&mut run, key - std::mem::replace(&mut last, key));
    }
    run
}

/// The values of a run, ascending.
fn unpack(run: &[u8]) -> impl Iterator<Item = f64> {
    let (are_integers, mut gaps) = (run.first() == Some(&1), run.get(1..).unwrap_or_default());
    let mut key = 0_u64;
    std::iter::from_fn(move || {
        key = key.wrapping_add(varint::take(&mut gaps)?);
        Some(match key ^ SIGN {
            number if are_integers => number as i64 as f64,
            bits if bits & SIGN == 0 => f64::from_bits(bits),
            _ => f64::from_bits(!key),
        })
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn any_values() -> impl Strategy<Value = Vec<f64>> {
        let of = |value: BoxedStrategy<f64>| prop::collection::vec(value, 1..5 * RUN_VALUES);
        prop_oneof![
            of((-3..3_i8).prop_map(f64::from).boxed()),
            of(any::<i64>().prop_map(|number| number as f64).boxed()),
            of(prop::num::f64::ANY.boxed()),
        ]
    }

    proptest! {
        #[test]
        fn each_rank_has_the_value_of_a_sorted_list(one in any_values(), other in any_values()) {
            let [mut packed, more] = [&one, &other].map(|values| {
                let mut packed = PackedValues::default();
                values.iter().for_each(|value| packed.push(*value));
                packed
            });
            packed.add_all(&more);
            let mut sorted = [one, other].concat();
            sorted.sort_by(f64::total_cmp);
            for (rank, value) in sorted.iter().enumerate() {
                let ((found, next), expected) = (packed.at(rank), sorted.get(rank + 1));
                let expected = [*value, *expected.unwrap_or(value)].map(f64::to_bits);
                prop_assert_eq!([found, next].map(f64::to_bits), expected);
            }
        }
    }
}
