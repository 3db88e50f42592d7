//! Separates the log records of several processes that name no instance.
//!
//! Other journeys may show that the clocks of a service have two offsets. Each call was answered by
//! one process, so each record belongs to the process by whose clock it fits into a call.

use super::align_cost::{COST_UNANSWERED, COST_UNMATCHED_LOG, edge_matches};
use super::interval::{CallWindow, Interval};

/// Combinations of calls and clocks that are compared.
const COMBINATIONS_MAX: usize = 1 << 12;
/// Log records that are compared with each combination.
const LOGS_MAX: usize = 64;

/// The clock of each log record, by its number in `offsets`. `None` if there are too many
/// combinations.
///
/// An offset comes with its uncertainty. The best combination has the most records at the edges of
/// calls, the fewest unanswered calls and the fewest records outside of calls.
pub(crate) fn clocks_of_logs(
    intervals: &[Interval],
    windows: &[CallWindow],
    offsets: &[(i64, i64)],
    resolution_ns: i64,
) -> Option<Vec<usize>> {
    let calls = u32::try_from(windows.len()).ok()?;
    let combinations = offsets.len().checked_pow(calls)?;
    if combinations > COMBINATIONS_MAX || intervals.len() > LOGS_MAX || windows.is_empty() {
        return None;
    }
    // The digits of the number, in base `offsets.len()`, are the clocks of the calls.
    let clocks_of_calls = |mut number: usize| -> Vec<usize> {
        let next_digit = |_: &CallWindow| {
            let clock = number % offsets.len();
            number /= offsets.len();
            clock
        };
        windows.iter().map(next_digit).collect()
    };
    let match_logs = |number: usize| {
        match_by_clocks(intervals, windows, offsets, &clocks_of_calls(number), resolution_ns)
    };
    let costs = (0..combinations).map(|number| (match_logs(number).0, number));
    let (_, best) = costs.min_by(|a, b| a.0.total_cmp(&b.0))?;
    Some(match_logs(best).1)
}

/// The cost if these clocks answered the calls, and the clock of each log record.
fn match_by_clocks(
    intervals: &[Interval],
    windows: &[CallWindow],
    offsets: &[(i64, i64)],
    clocks: &[usize],
    resolution_ns: i64,
) -> (f64, Vec<usize>) {
    let mut by_window: Vec<Vec<Interval>> = vec![Vec::new(); windows.len()];
    let mut cost = 0.0;
    let mut chosen = Vec::with_capacity(intervals.len());
    for interval in intervals {
        let enclosing = (0..windows.len()).filter_map(|number| {
            let (offset_ns, uncertainty_ns) = offsets[clocks[number]];
            let shifted = interval.shifted(offset_ns);
            let since_start = shifted.start.since(windows[number].start);
            let until_end = windows[number].end.since(shifted.end);
            let is_within =
                since_start >= -resolution_ns - uncertainty_ns && until_end >= -uncertainty_ns;
            let edge_ns = since_start.saturating_abs().min(until_end.saturating_abs());
            is_within.then_some((edge_ns, number, shifted))
        });
        match enclosing.min_by_key(|(edge_ns, number, _)| (*edge_ns, *number)) {
            Some((_, number, shifted)) => {
                by_window[number].push(shifted);
                chosen.push(clocks[number]);
            }
            None => {
                cost += COST_UNANSWERED + COST_UNMATCHED_LOG;
                chosen.push(0);
            }
        }
    }
    for ((window, intervals), clock) in windows.iter().zip(&by_window).zip(clocks) {
        let uncertainty_ns = offsets[*clock].1;
        let wide = CallWindow {
            start: window.start.saturating_add_signed(-uncertainty_ns),
            end: window.end.saturating_add_signed(uncertainty_ns),
            ..*window
        };
        cost -= f64::from(edge_matches(intervals, wide, resolution_ns));
        let is_unanswered = intervals.is_empty() && window.needs_answer();
        cost += if is_unanswered { COST_UNANSWERED } else { 0.0 };
    }
    (cost, chosen)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_records::{MS, at};

    fn clocks(times: &[i64], calls: &[(i64, i64)], offsets_ms: &[i64]) -> Option<Vec<usize>> {
        let moment = |ms: &i64| Interval { start: at(*ms), end: at(*ms) };
        let call = |&(start, end): &(i64, i64)| CallWindow {
            start: at(start),
            end: at(end),
            named: true,
            failed: false,
        };
        let offset = |ms: &i64| (ms * MS as i64, MS as i64);
        clocks_of_logs(
            &times.iter().map(moment).collect::<Vec<_>>(),
            &calls.iter().map(call).collect::<Vec<_>>(),
            &offsets_ms.iter().map(offset).collect::<Vec<_>>(),
            0,
        )
    }

    #[test]
    fn a_log_record_has_the_clock_by_which_calls_begin_and_end() {
        let calls = [(100, 200), (300, 400)];
        // The second call was answered by a process whose clock is 80 ms behind.
        let times = [101, 150, 199, 221, 270, 319];
        assert_eq!(clocks(&times, &calls, &[0, 80]), Some(vec![0, 0, 0, 1, 1, 1]));
        assert_eq!(clocks(&[101, 199, 301, 399], &calls, &[0, 80]), Some(vec![0, 0, 0, 0]));
    }

    #[test]
    fn too_many_combinations_are_not_compared() {
        assert_eq!(clocks(&[5], &[(0, 10); 40], &[0, 80]), None);
    }
}
