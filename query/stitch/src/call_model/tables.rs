//! Keeps what the requests of a sample have shown: means of facts, and what occurs together.

use std::collections::HashMap;

use crate::collect::Token;

/// A sample has at most so many requests.
pub(super) const REQUESTS_MAX: usize = 256;

pub(super) type TokenMap<V> = HashMap<Token, V, ahash::RandomState>;

pub(super) fn map_bytes<V>(map: &TokenMap<V>) -> usize {
    map.capacity() * size_of::<(Token, V)>()
}

/// The sums of `N` facts for each key, and their number.
#[derive(Debug, Default)]
pub(super) struct FactSums<const N: usize>(TokenMap<(f32, [f32; N])>);

impl<const N: usize> FactSums<N> {
    pub(super) fn add(&mut self, key: Token, facts: &[f32; N]) {
        let (count, sums) = self.0.entry(key).or_insert((0.0, [0.0; N]));
        *count += 1.0;
        sums.iter_mut().zip(facts).for_each(|(sum, fact)| *sum += fact);
    }

    /// The mean of some own facts and of those under some keys, which have weights. Also returns
    /// the sum of the weights.
    pub(super) fn mean(&self, own: &[f32; N], keys: &[(Token, f32)]) -> ([f32; N], f32) {
        let (mut total, mut mean) = (1.0, *own);
        for (key, weight) in keys {
            let Some((count, sums)) = self.0.get(key) else { continue };
            total += weight * count;
            mean.iter_mut().zip(sums).for_each(|(mean, sum)| *mean += weight * sum);
        }
        (mean.map(|sum| sum / total), total)
    }

    pub(super) fn bytes(&self) -> usize {
        map_bytes(&self.0)
    }
}

/// Some requests of a sample, by their numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct RequestSet([u64; REQUESTS_MAX / 64]);

impl RequestSet {
    pub(super) fn insert(&mut self, request: usize) {
        self.0[request / 64] |= 1 << (request % 64);
    }

    pub(super) fn and(self, other: RequestSet) -> RequestSet {
        RequestSet(std::array::from_fn(|at| self.0[at] & other.0[at]))
    }

    pub(super) fn count(self) -> f32 {
        self.0.iter().map(|bits| bits.count_ones()).sum::<u32>() as f32
    }

    /// The share of these requests that another set has too. A request with both is added.
    pub(super) fn implies(self, other: RequestSet) -> f32 {
        (self.and(other).count() + 1.0) / (self.count() + 1.0)
    }
}

/// 1 for no gap, and a half for a gap of `scale`.
pub(super) fn near(gap: f64, scale: f64) -> f32 {
    (scale / (scale + gap.abs())) as f32
}

/// 0 for a count of 0, and a half for a count of `scale`.
pub(super) fn many(count: f32, scale: f32) -> f32 {
    count / (count + scale)
}

pub(super) fn flag(is_true: bool) -> f32 {
    f32::from(u8::from(is_true))
}

/// The value that a share of some values lies below.
pub(super) fn quantile(values: &mut [f64], share: f64) -> f64 {
    let rank = ((values.len() - 1) as f64 * share).round() as usize;
    *values.select_nth_unstable_by(rank, f64::total_cmp).1
}
