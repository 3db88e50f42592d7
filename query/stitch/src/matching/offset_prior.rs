//! Estimates the offset that an unknown clock is likely to have.
//!
//! If the known clocks of a journey agree, an unknown one is probably right too. If they are off
//! by 100 ms, an unknown one may be off by about as much.

/// The expected offset of a clock that nothing is known about.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct OffsetPrior {
    /// The median of the known offsets.
    pub(crate) middle_ns: i64,
    /// How far the known offsets are from the median; 0 if all clocks agree.
    pub(crate) spread_ns: i64,
    known_clocks: usize,
}

/// Clocks that must be known before their agreement means anything. Two may agree by chance.
const AGREEING_CLOCKS_MIN: usize = 3;
/// A single clock that is off by more counts as this much, because it says little about others.
const SINGLE_OFFSET_MAX_NS: i64 = 2_000_000_000;
/// A smaller spread counts as agreement: synchronised clocks differ by less.
const SPREAD_MIN_NS: i64 = 2_000_000;

impl OffsetPrior {
    pub(crate) fn of_offsets(mut offsets: Vec<i64>) -> OffsetPrior {
        offsets.sort_unstable();
        let known_clocks = offsets.len();
        let middle = (offsets.get((known_clocks.max(1) - 1) / 2), offsets.get(known_clocks / 2));
        let (Some(lower), Some(upper)) = middle else { return OffsetPrior::default() };
        let middle_ns = lower / 2 + upper / 2;
        let distance_ns = |offset_ns: &i64| {
            offset_ns.saturating_sub(middle_ns).saturating_abs().min(SINGLE_OFFSET_MAX_NS)
        };
        // The fewer clocks are known, the farther others may be off.
        let distances_ns: i64 = offsets.iter().map(distance_ns).sum();
        let spread_ns = 2 * distances_ns / (known_clocks as i64 - 1).max(1);
        if spread_ns < SPREAD_MIN_NS {
            OffsetPrior { known_clocks, ..OffsetPrior::default() }
        } else {
            OffsetPrior { middle_ns, spread_ns, known_clocks }
        }
    }

    /// For a clock whose offset is known up to an uncertainty.
    pub(crate) fn within(uncertainty_ns: i64) -> OffsetPrior {
        OffsetPrior { middle_ns: 0, spread_ns: uncertainty_ns, known_clocks: 1 }
    }

    /// How far an offset is from the expected one.
    pub(crate) fn distance_ns(self, offset_ns: i64) -> i64 {
        offset_ns.saturating_sub(self.middle_ns).saturating_abs()
    }

    /// Whether several clocks are known and agree.
    pub(crate) fn agree(self) -> bool {
        self.known_clocks >= AGREEING_CLOCKS_MIN && self.spread_ns == 0
    }

    /// How much farther off an offset is than those of the known clocks.
    pub(crate) fn excess_ns(self, offset_ns: i64) -> i64 {
        self.distance_ns(offset_ns).saturating_sub(self.spread_ns).max(0)
    }
}
