//! Times without a year or without a date: the order of the lines and the arrival tell what is not
//! written.

use jiff::SignedDuration;
use jiff::civil::Date;
use needle_storage::model::UnixNanos;

use super::lone_clock;
use super::parts::{Written, WrittenDate};
use super::written::written;

const EPOCH: Date = Date::constant(1970, 1, 1);
const HOUR_NS: i64 = 3_600_000_000_000;
const DAY_NS: i64 = 24 * HOUR_NS;
/// Zones reach so far from UTC (and a little is left for clocks): a time without a zone may seem to
/// lie ahead by it.
const ZONES_NS: i64 = 14 * HOUR_NS + HOUR_NS / 12;
/// What a sender's clock may be ahead of ours.
pub(super) const CLOCKS_NS: i64 = HOUR_NS / 12;

/// How far east of the assumed zone a time was written that would lie after `end`. The offsets of
/// zones are multiples of a quarter of an hour.
pub(super) fn zone_ahead_ns(time: UnixNanos, end: UnixNanos) -> u64 {
    const QUARTER_NS: u64 = HOUR_NS as u64 / 4;
    let ahead = time.0.saturating_sub(end.0);
    if ahead <= CLOCKS_NS as u64 { 0 } else { ahead.div_ceil(QUARTER_NS) * QUARTER_NS }
}

/// What is not written, and therefore passes unseen from one line to the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Day,
    Year,
}

/// A partial time that was placed; the next is placed after it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Order {
    pub(super) step: Step,
    /// The day it stands on, counted from 1970.
    pub(super) day: i64,
    pub(super) time: UnixNanos,
}

impl Step {
    pub(super) fn of(date: WrittenDate) -> Step {
        if date == WrittenDate::None { Step::Day } else { Step::Year }
    }

    /// How far after the arrival the last line may lie.
    ///
    /// A syslog line that seems some hours ahead was written today, in another zone or by a wrong
    /// clock, and not a year ago.
    pub(super) fn ahead_ns(self) -> u64 {
        (if self == Step::Year { ZONES_NS } else { CLOCKS_NS }) as u64
    }

    /// How far lines stand in disorder before it means that a year or a day has passed.
    pub(super) fn disorder_ns(self) -> i64 {
        match self {
            Step::Day => HOUR_NS,
            Step::Year => 7 * DAY_NS,
        }
    }

    /// The time nearest to that of the envelope.
    pub(super) fn nearest(
        self,
        day: i64,
        envelope: UnixNanos,
        at: impl Fn((i32, u8, u8)) -> Option<UnixNanos>,
    ) -> Option<UnixNanos> {
        let candidates = [0, -1, 1].into_iter().filter_map(|steps| at(self.date(day, steps)));
        candidates.min_by_key(|time| time.since(envelope).unsigned_abs())
    }

    /// The date so many steps from a day; where only the year is missing, the year alone counts.
    fn date(self, day: i64, steps: i32) -> (i32, u8, u8) {
        match self {
            Step::Day => date_of_days(day + i64::from(steps)),
            Step::Year => {
                let (year, month, day) = date_of_days(day);
                (year + steps, month, day)
            }
        }
    }
}

impl Order {
    /// Places the next time: `at` tells where it lies on a date.
    pub(super) fn next(self, at: impl Fn((i32, u8, u8)) -> Option<UnixNanos>) -> Option<Order> {
        let is_first = self.time.0 == 0;
        // Nearly every line is of the same day as the one before it.
        let is_close = |time: &UnixNanos| time.since(self.time).unsigned_abs() < HOUR_NS as u64;
        if let Some(time) = at(date_of_days(self.day)).filter(is_close) {
            return Some(Order { time, ..self });
        }
        // 29 February is in one year of four, now and then of eight.
        (if is_first { 0 } else { -1 }..=8).find_map(|steps| {
            let (year, month, day) = self.step.date(self.day, steps);
            let time = at((year, month, day))?;
            let disorder = if steps < 0 { HOUR_NS } else { self.step.disorder_ns() };
            (is_first || time.since(self.time) > -disorder).then_some(Order {
                time,
                day: days(year, month, day),
                ..self
            })
        })
    }

    /// So many years or days earlier.
    pub(super) fn back(self, steps: i32) -> Order {
        let (year, month, day) = self.step.date(self.day, -steps);
        let moved = days(year, month, day);
        let time = self.time.0.saturating_sub(((self.day - moved) * DAY_NS).unsigned_abs());
        Order { day: moved, time: UnixNanos(time), ..self }
    }
}

/// The time that a line begins with, behind the brackets, names and levels that may stand before
/// it.
pub(super) fn leading(line: &str) -> Option<Written> {
    leading_with_place(line).map(|(_, written)| written)
}

/// The same, with the number of words before it.
pub(super) fn leading_with_place(line: &str) -> Option<(usize, Written)> {
    const WORDS_BEFORE_MAX: usize = 5;
    let mut starts = word_starts(line).take(WORDS_BEFORE_MAX).enumerate();
    starts.find_map(|(words, at)| Some((words, written_at(line, at)?)))
}

/// The time that begins at this place of a line.
pub(super) fn written_at(line: &str, at: usize) -> Option<Written> {
    let (before, text) = line.split_at_checked(at)?;
    written(text).filter(|written| !lone_clock::is_fragment(before, written, text))
}

/// The places in a line where a time may begin.
pub(super) fn word_starts(line: &str) -> impl Iterator<Item = usize> {
    let starts_word = |(at, pair): (usize, &[u8])| {
        (!pair[0].is_ascii_alphanumeric()
            && !matches!(pair[0], b':' | b'.' | b'-')
            && (pair[1].is_ascii_alphanumeric() || pair[0] == b'[' && !pair[1].is_ascii()))
        .then_some(at + 1)
    };
    std::iter::once(0).chain(line.as_bytes().windows(2).enumerate().filter_map(starts_word))
}

/// Days from 1970 to a date. 29 February of another year is 1 March.
pub(super) fn days(year: i32, month: u8, day: u8) -> i64 {
    first_of(year, month).duration_since(EPOCH).as_hours() / 24 + i64::from(day) - 1
}

/// The date so many days after 1970.
pub(super) fn date_of_days(days: i64) -> (i32, u8, u8) {
    let date = EPOCH.saturating_add(SignedDuration::from_hours(24 * days));
    (date.year().into(), date.month().unsigned_abs(), date.day().unsigned_abs())
}

pub(super) fn days_in_month(year: i32, month: u8) -> u8 {
    first_of(year, month).days_in_month().unsigned_abs()
}

/// The first day of a month; the last of all dates if there is no such month.
fn first_of(year: i32, month: u8) -> Date {
    let first = || Date::new(year.try_into().ok()?, month.try_into().ok()?, 1).ok();
    first().unwrap_or(Date::MAX)
}
