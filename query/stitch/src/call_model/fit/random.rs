//! Draws the numbers of a simulation. The same seed gives the same numbers on every machine.

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt as _, SeedableRng as _};

pub(super) struct Random(Xoshiro256PlusPlus);

impl Random {
    pub(super) fn new(seed: u64) -> Random {
        Random(Xoshiro256PlusPlus::seed_from_u64(seed))
    }

    pub(super) fn between(&mut self, least: f64, most: f64) -> f64 {
        least + (most - least) * self.0.random::<f64>()
    }

    pub(super) fn chance(&mut self, probability: f64) -> bool {
        self.between(0.0, 1.0) < probability
    }

    pub(super) fn below(&mut self, count: usize) -> usize {
        self.0.random_range(0..count as u64) as usize
    }

    /// Each order of magnitude is equally likely.
    pub(super) fn scale(&mut self, least: f64, most: f64) -> f64 {
        self.between(least.ln(), most.ln()).exp()
    }

    /// About normal, with a deviation of 1.
    pub(super) fn normal(&mut self) -> f64 {
        (0..3).map(|_| self.between(-1.0, 1.0)).sum()
    }

    /// A time around a median. `spread` is the deviation of its logarithm.
    pub(super) fn around(&mut self, median: f64, spread: f64) -> f64 {
        median * (spread * self.normal()).exp()
    }

    /// One of some items, each as likely as its weight.
    pub(super) fn pick<T: Copy>(&mut self, items: &[(u32, T)]) -> T {
        let mut left = self.below(items.iter().map(|(weight, _)| *weight as usize).sum());
        for (weight, item) in items {
            match left.checked_sub(*weight as usize) {
                Some(rest) => left = rest,
                None => return *item,
            }
        }
        unreachable!("the number is below the sum of the weights")
    }

    pub(super) fn word(&mut self) -> String {
        (0..6).map(|_| char::from(b'a' + self.below(26) as u8)).collect()
    }
}
