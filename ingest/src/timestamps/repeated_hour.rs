//! Places the times of the hour that comes twice when clocks are put back. The lines are in the
//! order of their times, so the second pass begins where the clock steps back.

use needle_storage::model::UnixNanos;

use super::parts::Written;
use super::{TimestampParser, partial};

const MINUTE_NS: i64 = 60_000_000_000;
/// Threads write their lines out of order by so much at most.
const DISORDER_NS: i64 = MINUTE_NS;
/// A later line, or the arrival, that is so close shows which pass a line is of.
const CLOSE_NS: i64 = 30 * MINUTE_NS;
const DAY_NS: i64 = 24 * 60 * MINUTE_NS;

/// The two instants that a time of a repeated hour may mean.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fold {
    first: UnixNanos,
    second: UnixNanos,
}

impl Fold {
    /// Of a first reading, and the seconds by which the clocks were put back.
    pub(super) fn of(first: UnixNanos, seconds: i32) -> Option<Fold> {
        let second = first.0.checked_add_signed(i64::from(seconds) * 1_000_000_000)?;
        Some(Fold { first, second: UnixNanos(second) })
    }
}

impl TimestampParser<'_> {
    /// The instant that fits the order of the lines, of a time that was just read by the offset
    /// before a change of clocks.
    pub(super) fn in_order(&self, written: &Written, time: UnixNanos) -> UnixNanos {
        let Some(fold) = self.fold_of(time) else { return time };
        let is_second = match self.seen.last_in_fold.get() {
            Some(last) => (DISORDER_NS..DAY_NS).contains(&last.since(fold.first)),
            None => self.begins_in_second_pass(written, fold),
        };
        let time = if is_second { fold.second } else { fold.first };
        self.seen.last_in_fold.set(Some(time));
        time
    }

    fn fold_of(&self, time: UnixNanos) -> Option<Fold> {
        self.seen.fold.get().filter(|fold| fold.first == time)
    }

    /// Whether the first line of the repeated hour is of its second pass, as when a followed file
    /// is sent in parts. Then the clock does not step back, and what follows the hour is closer to
    /// these lines than what precedes it.
    fn begins_in_second_pass(&self, first: &Written, fold: Fold) -> bool {
        let date = partial::date_of_days(self.local_days(fold.first));
        let (mut before, mut last, mut after) = (None, fold, self.end.get());
        let times = self.lines.lines().filter_map(partial::leading);
        let times = times.filter(|other| other.date == first.date && other.epoch.is_none());
        for time in times.filter_map(|other| self.on(&other, date)) {
            match self.fold_of(time) {
                Some(next) if last.first.since(next.first) >= DISORDER_NS => return false,
                Some(next) => last = next,
                None if time < fold.first => before = Some(time),
                None => {
                    after = time;
                    break;
                }
            }
        }
        let gap = after.since(last.second);
        (-DISORDER_NS..CLOSE_NS).contains(&gap)
            && before.is_none_or(|before| gap < fold.first.since(before))
    }
}
