//! Estimates the clock offset at which log records fall inside the calls that caused them.
//!
//! Example: a service is called from 100 to 200 ms and from 300 to 400 ms. Its log records say 32,
//! 128, 232 and 328 ms. If its clock is moved by 70 ms, they lie right at the edges of the two
//! calls; no other offset explains them as well.
//!
//! The search tries each offset that moves an interval to the start or the end of a call, and keeps
//! those with the lowest cost (see [`align_cost`](super::align_cost)).

use needle_model::UnixNanos;

use super::align_cost::{AlignOptions, Placement, offset_cost, placement_cost};
use super::interval::{CallWindow, Containment, Interval};

/// One way to match intervals with calls.
#[derive(Clone, Debug)]
pub(crate) struct Alignment {
    /// Nanoseconds to add to the times of all intervals.
    pub(crate) shift_ns: i64,
    pub(crate) cost: f64,
    /// The call of each interval.
    pub(crate) placements: Vec<Placement>,
    /// Whether the records name their thread or attempt, so that each call has one of these.
    pub(crate) by_thread: bool,
}

/// Intervals and windows from which offsets are derived. More would not improve the result.
const SAMPLES_MAX: usize = 24;
/// Alignments that are returned.
const ALIGNMENTS_MAX: usize = 12;
/// Calls that are compared for one interval: those that began last before it.
const WINDOWS_MAX: usize = 64;

/// The best alignment. `None` if no offset within the limits puts any interval into a call.
///
/// The windows are in order of their starts.
pub(crate) fn best_alignment(
    intervals: &[Interval],
    windows: &[CallWindow],
    options: AlignOptions,
) -> Option<Alignment> {
    alignments(intervals, windows, options).into_iter().next()
}

/// The best alignments, the best first. No two of them match all intervals with the same calls.
pub(crate) fn alignments(
    intervals: &[Interval],
    windows: &[CallWindow],
    options: AlignOptions,
) -> Vec<Alignment> {
    if intervals.is_empty() || windows.is_empty() {
        return Vec::new();
    }
    let samples: Vec<Interval> = evenly(intervals).collect();
    let tried = shifts(&samples, windows, options).into_iter().map(|shift_ns| {
        let placements = place(&samples, windows, shift_ns, options);
        let cost = placement_cost(&samples, &placements, windows, shift_ns, options);
        (offset_cost(shift_ns, options.prior) + cost, shift_ns, placements)
    });
    let mut tried: Vec<(f64, i64, Vec<Placement>)> = tried.collect();
    tried.sort_by(|a, b| a.0.total_cmp(&b.0));
    let mut best: Vec<(i64, Vec<Placement>)> = Vec::new();
    for (_, shift_ns, placements) in tried {
        if best.len() < ALIGNMENTS_MAX && best.iter().all(|(_, other)| *other != placements) {
            best.push((shift_ns, placements));
        }
    }
    let align = |(shift_ns, _)| align_all(intervals, &samples, windows, shift_ns, options);
    best.into_iter().filter_map(align).collect()
}

/// The offsets that move an interval to the start or the end of a call, the most expected first.
fn shifts(samples: &[Interval], windows: &[CallWindow], options: AlignOptions) -> Vec<i64> {
    let mut shifts: Vec<i64> = vec![0, options.prior.middle_ns];
    for interval in samples {
        for window in evenly(windows) {
            shifts.push(window.start.since(interval.start));
            if window.end != UnixNanos::MAX {
                shifts.push(window.end.since(interval.end));
            }
        }
    }
    shifts.retain(|shift_ns| shift_ns.saturating_abs() <= options.shift_max_ns);
    shifts.sort_unstable_by_key(|&shift_ns| (options.prior.distance_ns(shift_ns), shift_ns));
    shifts.dedup();
    shifts
}

/// Matches all intervals, by an offset that was found with some of them.
fn align_all(
    intervals: &[Interval],
    samples: &[Interval],
    windows: &[CallWindow],
    shift_ns: i64,
    options: AlignOptions,
) -> Option<Alignment> {
    let shift_ns = refine_shift(samples, windows, shift_ns, options);
    let placements = place(intervals, windows, shift_ns, options);
    let cost = placement_cost(intervals, &placements, windows, shift_ns, options);
    let cost = offset_cost(shift_ns, options.prior) + cost;
    let explains_any = placements.iter().any(|(_, at)| *at != Containment::Outside);
    let by_thread = options.one_per_call;
    explains_any.then_some(Alignment { shift_ns, cost, placements, by_thread })
}

fn evenly<T: Copy>(all: &[T]) -> impl Iterator<Item = T> + '_ {
    all.iter().copied().step_by(all.len().div_ceil(SAMPLES_MAX).max(1))
}

/// Matches each interval with a call, if the clock is moved by `shift_ns`.
fn place(
    intervals: &[Interval],
    windows: &[CallWindow],
    shift_ns: i64,
    options: AlignOptions,
) -> Vec<Placement> {
    let best = |interval: &Interval| {
        best_window(interval.shifted(shift_ns), windows, options.resolution_ns, |_| true)
    };
    let mut placements: Vec<Placement> = intervals.iter().map(best).collect();
    if options.one_per_call {
        separate(&mut placements, intervals, windows, shift_ns, options.resolution_ns);
    }
    placements
}

/// The call that contains the interval; calls that name the service come first. Else the last call
/// that ended before it, else the first call.
fn best_window(
    interval: Interval,
    windows: &[CallWindow],
    resolution_ns: i64,
    is_free: impl Fn(usize) -> bool,
) -> Placement {
    let has_begun = |window: &CallWindow| window.start.since(interval.start) <= resolution_ns;
    let begun = windows.partition_point(has_begun);
    let near = (begun.saturating_sub(WINDOWS_MAX)..begun).filter(|&window| is_free(window));
    let enclosing = near
        .clone()
        .filter(|&window| interval.end <= windows[window].end)
        .min_by_key(|&at| (!windows[at].named, distance_ns(interval, windows[at]), at));
    if let Some(window) = enclosing {
        return (window, Containment::Within);
    }
    let last = near.max_by_key(|&window| (windows[window].end, window));
    let is_soon_after = |window: usize| {
        let window = windows[window];
        interval.start.since(window.end) <= window.duration_ns()
    };
    match last {
        Some(window) if is_soon_after(window) => (window, Containment::After),
        _ => {
            let next = || (begun..windows.len()).find(|&window| is_free(window));
            (last.or_else(next).unwrap_or(0), Containment::Outside)
        }
    }
}

/// How loosely an interval lies in a call. Services write when they are called and when they
/// answer, so of several calls around a single moment the one with the nearest edge is best.
fn distance_ns(interval: Interval, window: CallWindow) -> i64 {
    let since_start = interval.start.since(window.start).saturating_abs();
    let until_end = window.end.since(interval.end);
    if interval.start == interval.end {
        since_start.min(until_end)
    } else {
        since_start.saturating_add(until_end)
    }
}

/// Gives each interval a call of its own as long as there are free ones, the tightest match first.
fn separate(
    placements: &mut [Placement],
    intervals: &[Interval],
    windows: &[CallWindow],
    shift_ns: i64,
    resolution_ns: i64,
) {
    let mut by_distance: Vec<usize> = (0..intervals.len()).collect();
    by_distance.sort_by_key(|&number| {
        let (window, containment) = placements[number];
        (containment, distance_ns(intervals[number], windows[window]), number)
    });
    let mut taken = vec![false; windows.len()];
    for number in by_distance {
        if taken[placements[number].0] {
            let interval = intervals[number].shifted(shift_ns);
            let other = best_window(interval, windows, resolution_ns, |window| !taken[window]);
            if !taken[other.0] {
                placements[number] = other;
            }
        }
        taken[placements[number].0] = true;
    }
}

/// Chooses among all offsets that match the intervals with the same calls.
///
/// Where other clocks are off, the most expected offset. Else the middle if the possible range is
/// small compared with the offset, and the smallest possible offset if it is not.
fn refine_shift(
    samples: &[Interval],
    windows: &[CallWindow],
    shift_ns: i64,
    options: AlignOptions,
) -> i64 {
    if shift_ns == 0 {
        return 0;
    }
    let placements = place(samples, windows, shift_ns, options);
    let (mut least_ns, mut most_ns) = (i64::MIN, i64::MAX);
    for (interval, (window, containment)) in samples.iter().zip(&placements) {
        if *containment == Containment::Within {
            least_ns = least_ns.max(windows[*window].start.since(interval.start));
            most_ns = most_ns.min(windows[*window].end.since(interval.end));
        }
    }
    if least_ns > most_ns {
        return shift_ns;
    }
    if options.prior.spread_ns > 0 {
        return options.prior.middle_ns.clamp(least_ns, most_ns);
    }
    let is_narrow = most_ns.saturating_sub(least_ns) < shift_ns.saturating_abs();
    if is_narrow { least_ns + (most_ns - least_ns) / 2 } else { shift_ns }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::matching::OffsetPrior;
    use crate::test_records::at;

    fn moments(times: &[i64]) -> Vec<Interval> {
        times.iter().map(|ms| Interval { start: at(*ms), end: at(*ms) }).collect()
    }

    fn calls(times: &[(i64, i64)]) -> Vec<CallWindow> {
        let call = |&(start, end): &(i64, i64)| CallWindow {
            start: at(start),
            end: at(end),
            named: true,
            failed: false,
        };
        times.iter().map(call).collect()
    }

    /// The offset in milliseconds, and the call of each interval.
    fn aligned(intervals: &[Interval], windows: &[CallWindow]) -> (i64, Vec<usize>) {
        let options = AlignOptions {
            shift_max_ns: 60_000_000_000,
            resolution_ns: 0,
            answers_expected: windows.iter().filter(|window| window.needs_answer()).count(),
            one_per_call: false,
            prior: OffsetPrior::default(),
        };
        let found = best_alignment(intervals, windows, options).expect("there are calls");
        let windows = found.placements.into_iter().map(|(window, _)| window).collect();
        (found.shift_ns / 1_000_000, windows)
    }

    #[test]
    fn a_clock_that_may_be_right_is_not_moved() {
        let windows = calls(&[(10, 100), (110, 200)]);
        let found = aligned(&moments(&[40, 150, 240]), &windows);
        assert_eq!(found, (0, vec![0, 1, 1]), "a service may go on after it answered");
        assert_eq!(aligned(&moments(&[20, 90]), &calls(&[(10, 100)])), (0, vec![0, 0]));
    }

    #[test]
    fn a_clock_is_moved_where_nothing_else_explains_the_times() {
        let windows = calls(&[(100, 200), (300, 400)]);
        for off in [-500, -90, 70, 250, 10_000] {
            let times = [110, 190, 305, 395].map(|ms| ms + off);
            let (shift_ms, placements) = aligned(&moments(&times), &windows);
            assert_eq!(placements, [0, 0, 1, 1], "{off}");
            assert!((shift_ms + off).saturating_abs() <= 12, "{off}: {shift_ms}");
        }
    }

    #[test]
    fn a_call_that_failed_needs_no_answer() {
        let mut windows = calls(&[(100, 200), (300, 400)]);
        windows[0].failed = true;
        assert_eq!(aligned(&moments(&[310, 395]), &windows), (0, vec![1, 1]));
    }

    #[test]
    fn a_call_without_a_name_is_used_if_else_a_clock_were_off_or_a_call_missing() {
        let mut windows = calls(&[(100, 200), (600, 1_200)]);
        windows[0].named = false;
        assert_eq!(aligned(&moments(&[101, 150, 199]), &windows), (0, vec![0, 0, 0]));
        assert_eq!(aligned(&moments(&[101, 199, 601, 1_199]), &windows), (0, vec![0, 0, 1, 1]));
        assert_eq!(aligned(&moments(&[110, 150, 190]), &calls(&[(160, 245)])), (52, vec![0, 0, 0]));
    }

    #[test]
    fn of_concurrent_calls_the_one_with_the_nearest_edge_is_chosen() {
        let windows = calls(&[(0, 80), (10, 90), (20, 60)]);
        assert_eq!(aligned(&moments(&[1, 11, 21, 58, 79, 89]), &windows).1, [0, 1, 2, 2, 0, 1]);
    }

    proptest! {
        #[test]
        fn calls_are_found_whatever_the_clock_offset(
            lengths in prop::collection::vec((10..80_i64, 5..60_i64), 1..8),
            off in -100_000..100_000_i64,
        ) {
            let mut end = 0;
            let windows: Vec<(i64, i64)> = lengths
                .iter()
                .map(|(length, pause)| {
                    end += length + pause;
                    (end - length, end)
                })
                .collect();
            let off_ms = off / 1_000;
            let edges = |(start, end): &(i64, i64)| [start + 1 + off_ms, end - 1 + off_ms];
            let times: Vec<i64> = windows.iter().flat_map(edges).collect();
            let (_, placements) = aligned(&moments(&times), &calls(&windows));
            let expected: Vec<usize> = (0..windows.len()).flat_map(|call| [call, call]).collect();
            prop_assert_eq!(placements, expected);
        }
    }
}
