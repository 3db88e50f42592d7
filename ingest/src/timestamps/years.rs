//! Finds the years of dates without one, from the last line back to the first.
//!
//! The year of a line depends on its place alone. The reader takes the times of envelopes before
//! those of other lines, so the order of its calls shows nothing.

use std::sync::Arc;

use needle_storage::model::UnixNanos;

use super::TimestampParser;
use super::partial::{self, Step};
use super::parts::{Written, WrittenDate};

/// 29 February comes at least once in so many years.
const LEAP_YEARS_APART_MAX: i32 = 8;

/// The years of the lines of an input.
#[derive(Debug, Default)]
pub(super) struct Years {
    /// The last comes first.
    runs: Vec<Run>,
    /// How far east of the assumed zone the lines were written.
    ahead_ns: u64,
}

/// Lines that follow each other and have the same date.
#[derive(Debug)]
struct Run {
    /// Where the first of them begins.
    start: usize,
    date: WrittenDate,
    year: i32,
    /// The time of the first of them. With an odd date, that of the line behind them.
    time: UnixNanos,
}

impl TimestampParser<'_> {
    /// Places the time that `text` begins with, if its line begins with that date.
    pub(super) fn time_by_line(&self, text: &str, written: &Written) -> Option<UnixNanos> {
        let position = self.position(text)?;
        let years = self.seen.years.get_or_init(|| Arc::new(self.years()));
        let run = years.runs.get(years.runs.partition_point(|run| run.start > position));
        let run = run.filter(|run| run.date == written.date)?;
        let time = self.at_date_or_year(written, (run.year, 1, 1))?;
        let ahead_ns = if self.has_zone(written) { 0 } else { years.ahead_ns };
        Some(UnixNanos(time.0.saturating_sub(ahead_ns)))
    }

    fn years(&self) -> Years {
        let mut years = Years::default();
        for line in self.lines.lines().rev() {
            let written =
                partial::leading(line).filter(|it| matches!(it.date, WrittenDate::MonthDay(..)));
            let Some((written, start)) = written.zip(self.position(line)) else { continue };
            let Some((year, time)) = self.year_before(&written, &mut years.runs) else { continue };

            // The last line shows the zone. One before it that is further ahead moves alone.
            if years.runs.is_empty() {
                years.ahead_ns = partial::zone_ahead_ns(time, self.end.get());
            }
            years.runs.pop_if(|run| run.date == written.date && run.year == year);
            years.runs.push(Run { start, date: written.date, year, time });
        }
        years
    }

    /// Finds the year and the time of the line that stands before some runs.
    fn year_before(&self, written: &Written, runs: &mut [Run]) -> Option<(i32, UnixNanos)> {
        let disorder_ns = Step::Year.disorder_ns();
        let before =
            |next: UnixNanos| self.latest_year(written, next.saturating_add_signed(disorder_ns));
        let in_order = before(runs.last().map_or(UnixNanos(u64::MAX), |run| run.time))?;

        // A run between two lines of about the same time has an odd date, such as that of a
        // machine whose clock is not set yet. No year has passed then.
        if let [.., beyond, next] = runs
            && next.date != written.date
            && let Some((year, time)) = before(beyond.time)
            && year != in_order.0
            && time.since(beyond.time).abs() <= disorder_ns
        {
            next.time = beyond.time;
            return Some((year, time));
        }
        Some(in_order)
    }

    /// Finds the latest year in which a time is neither after `limit` nor in the future.
    pub(super) fn latest_year(
        &self,
        written: &Written,
        limit: UnixNanos,
    ) -> Option<(i32, UnixNanos)> {
        let present = self.end.get().0.saturating_add(Step::Year.ahead_ns());
        let limit = limit.min(UnixNanos(present));
        let (last_year, ..) = partial::date_of_days(self.local_days(limit) + 1);
        (last_year - LEAP_YEARS_APART_MAX..=last_year).rev().find_map(|year| {
            let time = self.at_date_or_year(written, (year, 1, 1))?;
            (time <= limit).then_some((year, time))
        })
    }

    pub(super) fn has_zone(&self, written: &Written) -> bool {
        self.knows_zone() || written.offset_seconds.is_some()
    }
}
