//! Finds the set of calls with the lowest cost that contains all given times.
//!
//! Log records at 12, 18, 42 and 48 ms may lie in one call from 0 to 100 ms, or in two calls from
//! 10 to 20 and from 40 to 50 ms. The two short calls explain them better.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use needle_model::UnixNanos;

use super::interval::Interval;

/// A call, and what it costs to use it: how long it lasts, and a penalty if it is extended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CoverWindow {
    pub(crate) interval: Interval,
    pub(crate) cost_ns: i64,
}

/// The window of each time, by number, so that the used windows have the lowest total cost. Of two
/// equal windows the one that began later. `None` if a time lies in no window.
///
/// The times are in order.
pub(crate) fn min_cover(times: &[UnixNanos], windows: &[CoverWindow]) -> Option<Vec<usize>> {
    let mut by_start: Vec<usize> = (0..windows.len()).collect();
    by_start.sort_by_key(|&window| (windows[window].interval, window));
    let mut next_to_open = by_start.into_iter().peekable();
    // The lowest total for the first 0, 1, 2, ... times. It never falls with more times, so a
    // window that is used contains as many times as it can.
    let mut totals = vec![0_i64];
    let mut open: BinaryHeap<Reverse<(i64, usize, usize)>> = BinaryHeap::new();
    let mut chosen: Vec<(usize, usize)> = Vec::with_capacity(times.len());
    for (first, time) in times.iter().enumerate() {
        let has_begun = |window: &usize| windows[*window].interval.start <= *time;
        while let Some(window) = next_to_open.next_if(has_begun) {
            let total = totals[first].saturating_add(windows[window].cost_ns);
            open.push(Reverse((total, window, first)));
        }
        let has_ended = |window: usize| windows[window].interval.end < *time;
        while open.peek().is_some_and(|Reverse((_, window, _))| has_ended(*window)) {
            open.pop();
        }
        let Reverse((total, window, first_within)) = *open.peek()?;
        totals.push(total);
        chosen.push((window, first_within));
    }
    let mut placements = vec![0; times.len()];
    let mut end = times.len();
    while end > 0 {
        let (window, first) = chosen[end - 1];
        placements[first..end].fill(window);
        end = first;
    }
    Some(placements)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;
    use crate::test_records::at;

    fn covered(times: &[i64], windows: &[(i64, i64)]) -> Option<Vec<usize>> {
        let window = |&(start, end): &(i64, i64)| {
            let interval = Interval { start: at(start), end: at(end) };
            CoverWindow { interval, cost_ns: interval.end.since(interval.start) }
        };
        let windows: Vec<CoverWindow> = windows.iter().map(window).collect();
        min_cover(&times.iter().map(|ms| at(*ms)).collect::<Vec<_>>(), &windows)
    }

    #[test]
    fn short_calls_are_preferred() {
        let windows = [(0, 100), (10, 20), (40, 50)];
        assert_eq!(covered(&[12, 18, 42, 48], &windows), Some(vec![1, 1, 2, 2]));
        assert_eq!(covered(&[12, 30, 48], &windows), Some(vec![0, 0, 0]));
        assert_eq!(covered(&[12, 16, 24], &[(10, 20), (15, 25)]), Some(vec![0, 1, 1]));
        assert_eq!(covered(&[12, 30], &[(10, 20)]), None);
    }

    proptest! {
        #[test]
        fn no_other_set_of_calls_is_shorter(
            mut times in prop::collection::vec(0..40_i64, 1..8),
            windows in prop::collection::vec((0..40_i64, 0..20_i64), 1..7),
        ) {
            times.sort_unstable();
            let windows: Vec<(i64, i64)> =
                windows.into_iter().map(|(start, length)| (start, start + length)).collect();
            let count = windows.len();
            let contains =
                |window: usize, time: i64| (windows[window].0..=windows[window].1).contains(&time);
            let covers_all = |set: &Vec<usize>| {
                times.iter().all(|&time| set.iter().any(|&window| contains(window, time)))
            };
            let length = |set: &[usize]| -> i64 {
                set.iter().map(|&window| windows[window].1 - windows[window].0).sum()
            };
            let members = |set: usize| (0..count).filter(move |window| set & (1 << window) != 0);
            let covering = (0..1_usize << count).map(|set| members(set).collect()).filter(covers_all);
            let found = covered(&times, &windows);
            prop_assert_eq!(found.is_some(), covers_all(&(0..count).collect()));
            if let Some(placements) = found {
                let fits = |(&window, &time): (&usize, &i64)| contains(window, time);
                prop_assert!(placements.iter().zip(&times).all(fits));
                let used: BTreeSet<usize> = placements.into_iter().collect();
                let used: Vec<usize> = used.into_iter().collect();
                prop_assert_eq!(Some(length(&used)), covering.map(|set| length(&set)).min());
            }
        }
    }
}
