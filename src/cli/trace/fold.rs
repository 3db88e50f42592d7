//! Shortens long pauses, so that a request of one second is visible although a periodic task
//! used its id for minutes.

use super::super::response_reader::Journey;

/// A time line in which each pause has a small, fixed length.
#[derive(Clone, Debug, Default)]
pub(crate) struct FoldedTime {
    /// Start and duration of each pause, in nanoseconds since the start of the journey, in order.
    pauses: Vec<(i64, i64)>,
    /// The length of a folded pause.
    folded_ns: i64,
}

/// A shortened pause has this fraction of the remaining time.
const PAUSE_SHARE: i64 = 10;

impl FoldedTime {
    pub(crate) fn of(journey: &Journey) -> FoldedTime {
        let start = journey.start.as_nanosecond();
        let since_start = |at: i128| i64::try_from(at - start).unwrap_or(i64::MAX);
        let pauses = journey.pauses.iter();
        let pauses: Vec<(i64, i64)> =
            pauses.map(|pause| (since_start(pause.start.0.into()), pause.duration_ns)).collect();
        let paused_ns: i64 = pauses.iter().map(|(_, duration_ns)| duration_ns).sum();
        let busy_ns = journey.duration_ns.saturating_sub(paused_ns).max(1);
        FoldedTime { pauses, folded_ns: (busy_ns / PAUSE_SHARE).max(1) }
    }

    /// Where a time is drawn.
    pub(crate) fn drawn_ns(&self, time_ns: i64) -> i64 {
        let mut drawn_ns = time_ns;
        for &(start, duration_ns) in self.pauses.iter().take_while(|(start, _)| *start < time_ns) {
            let elapsed_ns = time_ns.saturating_sub(start).min(duration_ns);
            let share = elapsed_ns as f64 / duration_ns.max(1) as f64;
            drawn_ns = drawn_ns.saturating_sub(elapsed_ns - (share * self.folded_ns as f64) as i64);
        }
        drawn_ns
    }

    /// The time that is drawn at a place.
    pub(crate) fn time_ns(&self, drawn_ns: i64) -> i64 {
        let mut time_ns = drawn_ns;
        for &(start, duration_ns) in &self.pauses {
            if time_ns <= start {
                break;
            }
            let share = (time_ns - start).min(self.folded_ns) as f64 / self.folded_ns as f64;
            let elapsed_ns = (share * duration_ns as f64) as i64;
            time_ns = time_ns.saturating_add(elapsed_ns - (time_ns - start).min(self.folded_ns));
        }
        time_ns
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folded_pause_is_short_and_all_else_keeps_its_length() {
        // One second of work, three minutes of nothing, one more second.
        let second = 1_000_000_000;
        let folded = FoldedTime { pauses: vec![(second, 180 * second)], folded_ns: second / 5 };
        let cases =
            [(0, 0), (second / 2, second / 2), (second, second), (181 * second, second * 6 / 5)];
        for (time_ns, drawn_ns) in cases.into_iter().chain([(182 * second, second * 11 / 5)]) {
            assert_eq!(folded.drawn_ns(time_ns), drawn_ns);
            assert_eq!(folded.time_ns(drawn_ns), time_ns);
        }
        assert_eq!(FoldedTime::default().drawn_ns(7), 7);
    }
}
