//! Weighs how well intervals match calls. A lower cost is better.
//!
//! A service usually writes something when a call comes in and when it answers. Intervals at the
//! edges of a call are therefore evidence for it. What costs: a clock that must be off, a call that
//! nobody answered, records that no call explains.

use std::collections::BTreeMap;

use super::interval::{CallWindow, Containment, Interval};
use super::offset_prior::OffsetPrior;

/// The window that an interval is matched with, by number.
pub(crate) type Placement = (usize, Containment);

/// What is known before intervals are matched with calls.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AlignOptions {
    /// The clock is not moved by more.
    pub(crate) shift_max_ns: i64,
    /// The precision of the recorded times.
    pub(crate) resolution_ns: i64,
    /// Calls that should have left records; 0 if another process may have answered them.
    pub(crate) answers_expected: usize,
    /// Whether each call has caused one interval at most.
    pub(crate) one_per_call: bool,
    pub(crate) prior: OffsetPrior,
}

/// The clock is off although nothing is known about other clocks. A single late record or a single
/// lost call costs as much and does not move the clock.
const COST_CLOCK_OFF: f64 = 1.0;
/// The clock is off as far as the others are.
const COST_OFFSET_TYPICAL: f64 = 0.5;
/// The clock is off twice as far as the others, four times as far (twice this cost), and so on.
const COST_OFFSET_UNUSUAL: f64 = 0.5;
/// A call without any record of its callee, or whose callee goes on after the end of the call.
pub(super) const COST_UNANSWERED: f64 = 1.0;
/// All records of a call begin after its end, or there are two callees where one is possible.
pub(super) const COST_IMPOSSIBLE: f64 = 2.0;
/// The call does not name the service.
pub(super) const COST_UNNAMED_CALL: f64 = 2.2;
/// Some records belong to no known call, so a call is missing.
const COST_MISSING_CALL: f64 = 3.0;
/// Each record that belongs to no known call.
pub(super) const COST_UNMATCHED_LOG: f64 = 0.3;
/// Something was recorded right at the start of a call, or right at its end.
const REWARD_EDGE_MATCH: f64 = 1.0;
/// "Right at" means within a tenth of the call, and within a trip through the network.
const EDGE_MAX_NS: i64 = 5_000_000;

/// The cost of moving a clock.
pub(super) fn offset_cost(shift_ns: i64, prior: OffsetPrior) -> f64 {
    if prior.spread_ns > 0 {
        let times = prior.distance_ns(shift_ns) as f64 / prior.spread_ns as f64;
        let unusual = COST_OFFSET_UNUSUAL * times.max(1.0).log2();
        return COST_OFFSET_TYPICAL * times.min(1.0) + unusual;
    }
    // Where other clocks are right, a clock that is off at all may be off by any magnitude.
    let magnitude = (1.0 + shift_ns.unsigned_abs() as f64 / 1e6).log10();
    if shift_ns == 0 { 0.0 } else { COST_CLOCK_OFF + 0.5 * magnitude }
}

/// The cost of matching intervals, whose clock is moved by `shift_ns`, with these windows.
pub(super) fn placement_cost(
    intervals: &[Interval],
    placements: &[Placement],
    windows: &[CallWindow],
    shift_ns: i64,
    options: AlignOptions,
) -> f64 {
    let resolution_ns = options.resolution_ns;
    let matches = matches_by_window(intervals, placements, windows, shift_ns, resolution_ns);
    let unnamed = matches.keys().filter(|window| !windows[**window].named).count();
    let answered = matches.keys().filter(|window| windows[**window].needs_answer()).count();
    let outside = placements.iter().filter(|(_, at)| *at == Containment::Outside).count();
    matches.values().map(|found| found.cost(options.one_per_call)).sum::<f64>()
        + COST_UNNAMED_CALL * unnamed as f64
        + cost_without_call(outside)
        + COST_UNANSWERED * options.answers_expected.saturating_sub(answered) as f64
}

/// The cost of records that no call explains. Most likely a single call is missing.
pub(super) fn cost_without_call(records: usize) -> f64 {
    if records == 0 { 0.0 } else { COST_MISSING_CALL + COST_UNMATCHED_LOG * records as f64 }
}

/// How much speaks for a call: how many of its edges match, then how many records it contains.
pub(crate) type CallEvidence = (u8, usize);

/// The evidence for each window that intervals are matched with.
pub(crate) fn evidence_by_call(
    intervals: &[Interval],
    placements: &[Placement],
    windows: &[CallWindow],
    shift_ns: i64,
    resolution_ns: i64,
) -> BTreeMap<usize, CallEvidence> {
    let matches = matches_by_window(intervals, placements, windows, shift_ns, resolution_ns);
    let evidence = |found: CallMatch| (found.edges(), found.within);
    matches.into_iter().map(|(window, found)| (window, evidence(found))).collect()
}

/// How many edges of a call are matched by intervals: 0, 1 or 2.
pub(super) fn edge_matches(intervals: &[Interval], window: CallWindow, resolution_ns: i64) -> u8 {
    let mut found = CallMatch::default();
    for interval in intervals {
        found.add(*interval, Containment::Within, window, resolution_ns);
    }
    found.edges()
}

fn matches_by_window(
    intervals: &[Interval],
    placements: &[Placement],
    windows: &[CallWindow],
    shift_ns: i64,
    resolution_ns: i64,
) -> BTreeMap<usize, CallMatch> {
    let mut matches: BTreeMap<usize, CallMatch> = BTreeMap::new();
    for (interval, (window, containment)) in intervals.iter().zip(placements) {
        if *containment != Containment::Outside {
            let found = matches.entry(*window).or_default();
            found.add(interval.shifted(shift_ns), *containment, windows[*window], resolution_ns);
        }
    }
    matches
}

/// The intervals that are matched with one call.
#[derive(Default)]
struct CallMatch {
    within: usize,
    after: usize,
    /// Whether something was recorded right at the start, and right at the end.
    at_start: bool,
    at_end: bool,
}

impl CallMatch {
    fn add(
        &mut self,
        interval: Interval,
        containment: Containment,
        window: CallWindow,
        resolution_ns: i64,
    ) {
        match containment {
            Containment::Within => self.within += 1,
            _ => self.after += 1,
        }
        let edge_ns = (window.duration_ns() / 10).min(EDGE_MAX_NS);
        let since_start = interval.start.since(window.start);
        let until_end = window.end.since(interval.end);
        self.at_start |= (-resolution_ns..=edge_ns).contains(&since_start);
        self.at_end |= (0..=edge_ns).contains(&until_end);
    }

    fn edges(&self) -> u8 {
        u8::from(self.at_start) + u8::from(self.at_end)
    }

    fn cost(&self, one_per_call: bool) -> f64 {
        let mut cost = match (self.within, self.after) {
            (_, 0) => 0.0,
            (0, _) => COST_IMPOSSIBLE,
            _ => COST_UNANSWERED,
        };
        if one_per_call {
            cost += COST_IMPOSSIBLE * (self.within + self.after).saturating_sub(1) as f64;
        }
        cost - REWARD_EDGE_MATCH * f64::from(self.edges())
    }
}
