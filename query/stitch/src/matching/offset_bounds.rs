//! Estimates a clock offset from calls.
//!
//! What a callee records lies within the call that caused it. If a call lasts from 10 to 50 ms, and
//! its callee's span from 92 to 126 ms, then the callee's clock must be moved by -82 to -76 ms.
//! These two numbers are the bounds of that call. The offset that most calls allow is the estimate.

use std::collections::BTreeSet;

/// The offsets of the callee's clock that one call allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OffsetBounds {
    pub(crate) at_least_ns: i64,
    /// `None` if the callee worked longer than the call, because the caller gave up.
    pub(crate) at_most_ns: Option<i64>,
}

/// The estimated offset of one clock relative to another.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OffsetEstimate {
    pub(crate) offset_ns: i64,
    pub(crate) confidence: f64,
    /// How much the offset may vary within the bounds.
    pub(crate) slack_ns: i64,
}

/// The slack of calls that set no upper bound.
const SLACK_UNBOUNDED_NS: i64 = 3_600_000_000_000;

/// Offsets that other journeys show are off by up to this much: a trip through the network does
/// not take equally long in both directions.
const UNCERTAINTY_MIN_NS: i64 = 1_000_000;
/// Calls that must agree before a clock is known from log records.
const AGREEING_CALLS_MIN: usize = 2;
/// Processes that are distinguished although their records name the same instance.
const OFFSETS_OF_ONE_NAME_MAX: usize = 4;

impl OffsetBounds {
    fn allow(&self, offset_ns: i64) -> bool {
        let is_below = self.at_most_ns.is_none_or(|at_most_ns| offset_ns <= at_most_ns);
        self.at_least_ns <= offset_ns && is_below
    }

    /// The bounds against another clock, which is off itself.
    pub(crate) fn moved_by(self, offset_ns: i64) -> OffsetBounds {
        let moved = |ns: i64| ns.saturating_add(offset_ns);
        OffsetBounds {
            at_least_ns: moved(self.at_least_ns),
            at_most_ns: self.at_most_ns.map(moved),
        }
    }
}

impl OffsetEstimate {
    /// The offset that most calls allow, whatever a few exceptions say.
    ///
    /// It is 0 if that is allowed by as many calls as any other offset: the clock may be right, and
    /// the middle of the bounds would be a guess.
    pub(crate) fn of(calls: &[OffsetBounds]) -> OffsetEstimate {
        let allow_zero = calls.iter().filter(|call| call.allow(0)).count();
        let (agreeing, least_ns, most_ns) = widest_agreement(calls);
        let slack_of = |most_ns: i64| most_ns.saturating_sub(least_ns).min(SLACK_UNBOUNDED_NS);
        let slack_ns = most_ns.map_or(SLACK_UNBOUNDED_NS, slack_of);
        let (offset_ns, confidence) = match most_ns {
            _ if allow_zero == calls.len() => (0, 0.9),
            _ if allow_zero == agreeing => (0, 0.5),
            None => (least_ns, 0.3),
            Some(most_ns) => {
                let offset_ns = likeliest_offset(least_ns, most_ns);
                let half_width = (most_ns as f64 - least_ns as f64) / 2.0;
                let size = offset_ns.unsigned_abs() as f64;
                let precision = 0.5 + 0.45 * size / (size + half_width + 1.0);
                (offset_ns, precision * agreeing as f64 / calls.len() as f64)
            }
        };
        OffsetEstimate { offset_ns, confidence, slack_ns }
    }
}

/// The most likely offset between two bounds: the middle if the bounds are close together compared
/// with the offset, else the bound that is nearer to 0.
pub(crate) fn likeliest_offset(least_ns: i64, most_ns: i64) -> i64 {
    let nearer_ns =
        if least_ns.unsigned_abs() <= most_ns.unsigned_abs() { least_ns } else { most_ns };
    let slack_ns = most_ns.saturating_sub(least_ns);
    let is_narrow = slack_ns.unsigned_abs() < nearer_ns.unsigned_abs();
    if is_narrow { least_ns + slack_ns / 2 } else { nearer_ns }
}

/// The offsets that calls agree on, each with its uncertainty.
///
/// There are several if several processes use one name. There is none if more than a quarter of the
/// calls disagree with all of them. `others_right`: whether the other clocks of the journey are
/// right, so that this one is taken as right too if it may be.
pub(crate) fn agreed_offsets(mut calls: Vec<OffsetBounds>, others_right: bool) -> Vec<(i64, i64)> {
    let (total, mut agree, mut offsets) = (calls.len(), 0, Vec::new());
    while offsets.len() < OFFSETS_OF_ONE_NAME_MAX && calls.len() >= AGREEING_CALLS_MIN {
        let (agreeing, least_ns, most_ns) = widest_agreement(&calls);
        let Some(most_ns) = most_ns.filter(|_| agreeing >= AGREEING_CALLS_MIN) else { break };
        let may_be_right = others_right && least_ns <= 0 && 0 <= most_ns;
        let middle_ns = least_ns + most_ns.saturating_sub(least_ns) / 2;
        let offset_ns = if may_be_right { 0 } else { middle_ns };
        let farthest_ns = most_ns.saturating_sub(offset_ns).max(offset_ns.saturating_sub(least_ns));
        offsets.push((offset_ns, farthest_ns.max(UNCERTAINTY_MIN_NS)));
        calls.retain(|call| {
            let ends_before = call.at_most_ns.is_some_and(|at_most_ns| at_most_ns < most_ns);
            call.at_least_ns > least_ns || ends_before
        });
        agree += agreeing;
        if agree * 4 >= total * 3 && offsets.len() == 1 {
            break;
        }
    }
    if agree * 4 >= total * 3 { offsets } else { Vec::new() }
}

/// The largest number of calls that allow the same offset, and the range of such offsets. Among
/// several ranges, the one nearest to 0.
fn widest_agreement(calls: &[OffsetBounds]) -> (usize, i64, Option<i64>) {
    let mut edges: BTreeSet<i64> = calls.iter().map(|call| call.at_least_ns).collect();
    edges.insert(i64::MIN);
    let mut begins: Vec<i64> = calls.iter().map(|call| call.at_least_ns).collect();
    let mut ends: Vec<i64> = calls.iter().filter_map(|call| call.at_most_ns).collect();
    begins.sort_unstable();
    ends.sort_unstable();
    let distance_to_zero = |from: i64, to: Option<i64>| {
        from.unsigned_abs().min(to.map_or(u64::MAX, i64::unsigned_abs))
    };
    let mut best = (0, 0, None);
    for from in edges {
        let begun = begins.partition_point(|begin| *begin <= from);
        let ended = ends.partition_point(|end| *end < from);
        let agreeing = begun - ended.min(begun);
        let to = ends.get(ended).copied();
        let is_nearer = distance_to_zero(from, to) < distance_to_zero(best.1, best.2);
        if agreeing > best.0 || (agreeing == best.0 && agreeing > 0 && is_nearer) {
            best = (agreeing, from, to);
        }
    }
    best
}
