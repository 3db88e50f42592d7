//! Times as logs write them. A time without a zone is of the zone that the sender or the format of
//! its source names, else UTC. One without a year or a date is the latest such time that fits the
//! order of the lines and is not after the arrival of the request. If one without a year and a
//! known zone seems to lie some hours ahead, it was written east of UTC, and the hours are taken
//! off.
//!
//! `written` reads the common forms, and `localized` those of other languages. `zone_words` decides
//! whether a word behind the clock is a zone, and `lone_clock` whether a clock without a date is a
//! time. `local_time` takes the zone from an envelope. `repeated_hour` places the times of the hour
//! that comes twice when clocks are put back. A time of the hour that is left out when they are put
//! forward is read by the offset before the change.

mod clock;
mod date_order;
mod local_time;
mod localized;
mod lone_clock;
mod partial;
mod parts;
mod repeated_hour;
mod scan;
mod written;
mod years;
mod zone_words;
mod zones;

use std::cell::{Cell, OnceCell, RefCell};
use std::sync::Arc;

use jiff::civil::DateTime;
use jiff::tz::{AmbiguousOffset, TimeZone};
use needle_storage::RawRequest;
use needle_storage::model::UnixNanos;

pub(crate) use self::local_time::{LocalClock, zone_offset};
use self::partial::{Order, Step};
use self::parts::{Written, WrittenDate};
use self::repeated_hour::Fold;
use self::years::Years;
use self::zone_words::ZoneUses;
use crate::decode::DecodeError;
use crate::line_formats::{CompiledFormat, DateOrder, zone_of};

/// A time at the begin of a text.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct LeadingTimestamp {
    pub(crate) time: UnixNanos,
    /// Where the text after the time begins.
    pub(crate) end: usize,
    /// The level, where it is part of the time stamp (glog's `E0517 ...`).
    pub(crate) level: Option<u8>,
}

/// Reads the times of one request.
#[derive(Clone, Debug)]
pub(crate) struct TimestampParser<'t> {
    arrival: UnixNanos,
    /// Of times that carry none.
    zone: RefCell<TimeZone>,
    zone_origin: Cell<ZoneOrigin>,
    /// All lines of the request: their order tells the years and days that are not written.
    lines: &'t str,
    /// No line is later: the arrival, or the end that the lines name.
    end: Cell<UnixNanos>,
    /// Where the latest time without a date stands, and the latest without a year.
    orders: [Cell<Option<Order>>; 2],
    /// How far times without a year would lie ahead: so far east of the assumed zone is theirs.
    ahead_ns: Cell<u64>,
    /// How dates like 05/06/2026 are written in these lines.
    date_order: Cell<Option<DateOrder>>,
    /// The time that an envelope gives the text within it.
    envelope: Cell<Option<UnixNanos>>,
    seen: Seen,
}

/// What names the zone of times that carry none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ZoneOrigin {
    Nothing,
    LearnedFormat,
    StatedFormat,
    /// The request, or the time itself.
    Sender,
}

/// A time that names no zone, and that nobody has stated one for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AssumedTime {
    pub(crate) time: UnixNanos,
    /// What its clock shows, as if that were UTC. None if it has no date.
    pub(crate) clock: Option<UnixNanos>,
}

/// What the times that were read so far have shown.
#[derive(Clone, Debug, Default)]
struct Seen {
    /// The last time whose zone was assumed.
    assumed: Cell<Option<AssumedTime>>,
    /// What stands behind the clocks of the lines.
    zone_uses: OnceCell<Arc<ZoneUses>>,
    /// Whether most times of the lines have `AM` or `PM`.
    has_halves: OnceCell<bool>,
    years: OnceCell<Arc<Years>>,
    local_clock: Cell<LocalClock>,
    /// Both readings of the last time that had two.
    fold: Cell<Option<Fold>>,
    /// The last time that was placed in an hour that comes twice.
    last_in_fold: Cell<Option<UnixNanos>>,
}

impl<'t> TimestampParser<'t> {
    /// For the times in a request, or what is wrong with the zone that it names.
    pub(crate) fn of(request: &RawRequest) -> Result<TimestampParser<'t>, DecodeError> {
        let zone = match &request.timezone {
            Some(name) => zone_of(name)
                .ok_or_else(|| DecodeError::Zone(name.chars().take(ZONE_SHOWN_MAX).collect()))?,
            None => TimeZone::UTC,
        };
        let origin = request.timezone.as_ref().map_or(ZoneOrigin::Nothing, |_| ZoneOrigin::Sender);
        Ok(TimestampParser {
            zone: zone.into(),
            zone_origin: origin.into(),
            ..TimestampParser::at(request.arrival)
        })
    }

    /// For texts that arrive at this time, in UTC.
    pub(crate) fn at(arrival: UnixNanos) -> TimestampParser<'static> {
        TimestampParser {
            arrival,
            zone: TimeZone::UTC.into(),
            zone_origin: ZoneOrigin::Nothing.into(),
            lines: "",
            end: Cell::new(arrival),
            orders: Default::default(),
            ahead_ns: Cell::default(),
            date_order: Cell::default(),
            envelope: Cell::default(),
            seen: Seen::default(),
        }
    }

    /// The same for a text of several lines.
    pub(crate) fn with_lines(self, lines: &'t str) -> TimestampParser<'t> {
        TimestampParser { lines, ..self }
    }

    /// When the request arrived.
    pub(crate) fn arrival(&self) -> UnixNanos {
        self.arrival
    }

    /// Reads times within an envelope that has this one: what they do not say is taken from it.
    pub(crate) fn within<T>(&self, envelope: Option<UnixNanos>, read: impl FnOnce() -> T) -> T {
        let outer = self.envelope.replace(envelope.or(self.envelope.get()));
        let result = read();
        self.envelope.set(outer);
        result
    }

    /// Reads times in the zone and the order of dates that a format has.
    pub(crate) fn in_format<T>(&self, format: &CompiledFormat, read: impl FnOnce() -> T) -> T {
        let origin = match format.stated.timezone {
            Some(_) => ZoneOrigin::StatedFormat,
            None => ZoneOrigin::LearnedFormat,
        };
        let zone = format.zone.as_ref().filter(|_| origin >= self.zone_origin.get());
        let outer_zone =
            zone.map(|zone| (self.zone.replace(zone.clone()), self.zone_origin.replace(origin)));
        let outer_order = format.parts.date_order.map(|it| self.date_order.replace(Some(it)));
        let result = read();
        if let Some((zone, origin)) = outer_zone {
            self.zone.replace(zone);
            self.zone_origin.set(origin);
        }
        if let Some(order) = outer_order {
            self.date_order.set(order);
        }
        result
    }

    /// Whether something names the zone of times that carry none.
    fn knows_zone(&self) -> bool {
        self.zone_origin.get() > ZoneOrigin::Nothing
    }

    /// Takes what a header of the W3C's format says of the lines: when they begin (`Date`), or end
    /// (`End-Date`).
    pub(crate) fn note_header(&self, name: &str, text: &str) {
        let Some(LeadingTimestamp { time, .. }) = self.leading(text.trim()) else { return };
        match name {
            "date" | "start-date" => self.orders[Step::Day as usize].set(Some(Order {
                step: Step::Day,
                day: self.local_days(time),
                time,
            })),
            "end-date" => self.note_end(time),
            _ => {}
        }
    }

    /// Takes a time that no line is later than.
    pub(crate) fn note_end(&self, time: UnixNanos) {
        self.end.set(time.min(self.arrival));
    }

    /// Where the time ends that a text begins with.
    pub(crate) fn end_of_time(&self, text: &str) -> Option<usize> {
        self.written_behind(self.before(text), text).map(|written| written.end)
    }

    /// The time that a text begins with. Any word may begin one, also a word in lower case or in
    /// another script.
    pub(crate) fn leading(&self, text: &str) -> Option<LeadingTimestamp> {
        self.leading_behind(self.before(text), text)
    }

    /// The same where the text before it is known, although it is no part of the lines. That text
    /// shows whether a clock ends an address, or belongs to a date that cannot be read.
    pub(crate) fn leading_behind(&self, before: &str, text: &str) -> Option<LeadingTimestamp> {
        let written = self.written_behind(before, text)?;
        let time = self.place(text, &written)?;
        Some(LeadingTimestamp { time, end: written.end, level: written.level })
    }

    /// The time that `text` begins with, without the words that belong to the message.
    #[inline]
    fn written_behind(&self, before: &str, text: &str) -> Option<Written> {
        let written = written::written(text)?;
        if lone_clock::is_fragment(before, &written, text) {
            return None;
        }
        if written.before_half.is_some() && !self.is_half(text, &written) {
            return Some(written.without_half());
        }
        Some(match written.before_zone {
            Some(_) if !self.is_zone(text, &written) => written.without_zone(),
            _ => written,
        })
    }

    /// The instant of the time that `text` begins with.
    fn place(&self, text: &str, written: &Written) -> Option<UnixNanos> {
        let time = self.place_in_zone(text, written)?;
        if !matches!(written.date, WrittenDate::MonthDay(..)) || self.has_zone(written) {
            return Some(time);
        }

        // A date without a year that is still ahead comes from a zone further east.
        let present = self.arrival.max(self.envelope.get().unwrap_or(self.arrival));
        let past = UnixNanos(time.0.saturating_sub(partial::zone_ahead_ns(time, present)));
        let assumed = self.seen.assumed.get().filter(|assumed| assumed.time == time);
        self.seen.assumed.set(assumed.map(|assumed| AssumedTime { time: past, ..assumed }));
        Some(past)
    }

    /// Reads a time in the zone that it names, or that its envelope or its request shows.
    fn place_in_zone(&self, text: &str, written: &Written) -> Option<UnixNanos> {
        let area = written.area.and_then(|area| TimeZone::get(text.get(area..written.end)?).ok());
        if let Some(zone) = area {
            let zone_origin = ZoneOrigin::Sender.into();
            let parser = TimestampParser { zone: zone.into(), zone_origin, ..self.clone() };
            let time = parser.in_order(written, parser.time_of(text, written)?);
            self.seen.last_in_fold.set(parser.seen.last_in_fold.get());
            return Some(time);
        }
        let time = self.time_of(text, written)?;
        let has_zone = written.offset_seconds.is_some() || written.epoch.is_some();
        if has_zone && !written.zone_name.is_some_and(zones::has_several_meanings) {
            return Some(time);
        }
        if let Some(time) = self.local_time(time, written.offset_seconds) {
            return Some(time);
        }
        if has_zone {
            return Some(time);
        }
        let time = match (self.envelope.get(), written.lacks_year()) {
            _ if self.knows_zone() => self.in_order(written, time),
            (Some(envelope), true) => {
                UnixNanos(time.0.saturating_sub(partial::zone_ahead_ns(time, envelope)))
            }
            _ => time,
        };
        if self.zone_origin.get() <= ZoneOrigin::LearnedFormat {
            self.seen.assumed.set(Some(AssumedTime { time, clock: self.clock_of(written, time) }));
        }
        Some(time)
    }

    /// What the clock of a time shows, before a zone or a guess has moved it.
    fn clock_of(&self, written: &Written, time: UnixNanos) -> Option<UnixNanos> {
        const DAY_SECONDS: i64 = 86_400;
        let offset = if self.knows_zone() { i64::from(self.offset_at(time)) } else { 0 };
        let shown = i64::from(written.hour) * 3_600
            + i64::from(written.minute) * 60
            + i64::from(written.second);
        let moved = (shown - offset - (time.0 / 1_000_000_000) as i64).rem_euclid(DAY_SECONDS);
        let clock = time.saturating_add_signed((offset + moved) * 1_000_000_000);
        (written.date != WrittenDate::None).then_some(clock)
    }

    /// Where a text begins in the lines, if it is a part of them.
    fn position(&self, text: &str) -> Option<usize> {
        let at = text.as_ptr().addr().checked_sub(self.lines.as_ptr().addr())?;
        (at < self.lines.len()).then_some(at)
    }

    /// The lines before a text; nothing if it is no part of them.
    fn before(&self, text: &str) -> &'t str {
        self.position(text).and_then(|at| self.lines.get(..at)).unwrap_or_default()
    }

    /// The last time whose zone nobody has stated. It is returned once.
    pub(crate) fn take_assumed(&self) -> Option<AssumedTime> {
        self.seen.assumed.take()
    }

    /// The time a text is, if it is nothing else.
    pub(crate) fn of_text(&self, text: &str) -> Option<UnixNanos> {
        let text = text.trim().trim_matches(['[', ']']);
        of_number(text).or_else(|| {
            let written = written::written(text)?;
            let rest = text.get(written.end..)?;
            // Go's clock reading: `2026-12-18 01:12:03 +0000 UTC m=+0.012`
            let is_whole = rest.is_empty() || rest.starts_with(" m=");
            is_whole.then(|| self.place(text, &written)).flatten()
        })
    }

    fn time_of(&self, text: &str, written: &Written) -> Option<UnixNanos> {
        if written.epoch.is_some() {
            return written.epoch;
        }
        let date = match written.date {
            WrittenDate::YearMonthDay(year, month, day) => (year, month, day),
            WrittenDate::YearDay(year, day) => {
                partial::date_of_days(partial::days(year, 1, 1) + i64::from(day) - 1)
            }
            WrittenDate::Numbers(..) => {
                let numbers = written.date.numbers()?;
                let kept = self.date_order.get().filter(|order| order.date(numbers).is_some());
                let order = kept.or_else(|| self.date_order_of_lines(text, written))?;
                self.date_order.set(Some(order));
                order.date(numbers)?
            }
            WrittenDate::MonthDay(..) | WrittenDate::None => {
                return self.time_of_partial(text, written);
            }
        };
        self.on(written, date)
    }

    fn time_of_partial(&self, text: &str, written: &Written) -> Option<UnixNanos> {
        let step = Step::of(written.date);
        let at = |date| self.at_date_or_year(written, date);
        if let Some(envelope) = self.envelope.get() {
            return step.nearest(self.local_days(envelope), envelope, at);
        }
        if step == Step::Year
            && let Some(time) = self.time_by_line(text, written)
        {
            return Some(time);
        }

        // Any other time follows the one that was read before it.
        let kept = &self.orders[step as usize];
        let order = kept.get().or_else(|| self.order_of_lines(written, step))?.next(at)?;
        if step == Step::Day {
            kept.set(Some(order));
            return Some(order.time);
        }

        let (_, time) = self.latest_year(written, order.time)?;
        kept.set(Some(Order { step, day: self.local_days(time), time }));
        let ahead_ns = if self.has_zone(written) { 0 } else { self.ahead_ns.get() };
        Some(UnixNanos(time.0.saturating_sub(ahead_ns)))
    }

    /// Where the first partial time stands, so that the last of the lines is in the past.
    fn order_of_lines(&self, first: &Written, step: Step) -> Option<Order> {
        let today = self.local_days(self.end.get());
        let latest = self.end.get().0.saturating_add(step.ahead_ns());
        let begin = Order { step, day: today, time: UnixNanos(0) };
        let mut last = begin.next(|date| self.at_date_or_year(first, date))?;
        let times = || {
            let times = self.lines.lines().filter_map(partial::leading_with_place);
            times.filter(|(_, written)| written.lacks_year() && Step::of(written.date) == step)
        };
        // Times within messages stand elsewhere in their lines, or are written in another way.
        let clock = |written: &Written| (written.hour, written.minute, written.second);
        let place = times().find(|(_, written)| clock(written) == clock(first)).map(|(at, _)| at);
        for (_, written) in times().filter(|(at, written)| {
            step == Step::Year
                || place.is_none_or(|place| place == *at) && written.end.abs_diff(first.end) <= 1
        }) {
            last = last.next(|date| self.at_date_or_year(&written, date)).unwrap_or(last);
        }
        let steps_back = (0..).find(|steps| last.back(*steps).time.0 <= latest)?;
        if step == Step::Year {
            let last = last.back(steps_back).time;
            self.ahead_ns.set(partial::zone_ahead_ns(last, self.end.get()));
        }
        Some(begin.back(steps_back))
    }

    /// The day of a time, in the zone of times that carry none.
    fn local_days(&self, time: UnixNanos) -> i64 {
        (time.0 as i64 / 1_000_000_000 + i64::from(self.offset_at(time))).div_euclid(86_400)
    }

    /// The offset of that zone, in seconds.
    fn offset_at(&self, time: UnixNanos) -> i32 {
        jiff::Timestamp::from_nanosecond(i128::from(time.0))
            .map_or(0, |time| self.zone.borrow().to_offset(time).seconds())
    }

    /// On the date, or on the day that is written in its year.
    fn at_date_or_year(
        &self,
        written: &Written,
        (year, month, day): (i32, u8, u8),
    ) -> Option<UnixNanos> {
        match written.date {
            WrittenDate::MonthDay(month, day) => self.on(written, (year, month, day)),
            _ => self.on(written, (year, month, day)),
        }
    }

    fn on(&self, written: &Written, (year, month, day): (i32, u8, u8)) -> Option<UnixNanos> {
        if day > partial::days_in_month(year, month) {
            return None;
        }
        let zone = &*self.zone.borrow();
        let fixed = written.offset_seconds.or_else(|| (*zone == TimeZone::UTC).then_some(0));
        if let Some(offset) = fixed {
            let clock = i64::from(written.hour) * 3600
                + i64::from(written.minute) * 60
                + i64::from(written.second);
            let seconds = partial::days(year, month, day) * 86_400 + clock - i64::from(offset);
            let meant = written
                .zone_name
                .filter(|_| self.knows_zone())
                .and_then(|name| zones::offset_in(zone, name, seconds));
            let seconds = seconds + meant.map_or(0, |meant| i64::from(offset - meant));
            return u64::try_from(seconds)
                .ok()?
                .checked_mul(1_000_000_000)
                .map(|nanos| UnixNanos(nanos + u64::from(written.nanos)));
        }
        let [month, day, hour, minute, second] =
            [month, day, written.hour, written.minute, written.second].map(|part| part as i8);
        let civil =
            DateTime::new(year as i16, month, day, hour, minute, second, written.nanos as i32)
                .ok()?;
        let readings = zone.to_ambiguous_timestamp(civil);
        // "Compatible" is by the offset before a change of clocks.
        let time = UnixNanos(u64::try_from(readings.compatible().ok()?.as_nanosecond()).ok()?);
        if let AmbiguousOffset::Fold { before, after } = readings.offset() {
            self.seen.fold.set(Fold::of(time, before.seconds() - after.seconds()));
        }
        Some(time)
    }
}

/// Whether the time at the begin of a line, behind a few words at most, has no year; `None` without
/// a time.
pub(crate) fn lacks_year(line: &str) -> Option<bool> {
    partial::leading(line).map(|written| written.lacks_year())
}

/// So many lines tell how day and month are written, and whether times have a zone.
const LINES_COMPARED_MAX: usize = 1000;
/// Of the name of a zone that is none, so many characters are told.
const ZONE_SHOWN_MAX: usize = 100;

/// The time of a number since the epoch in seconds, milli-, micro- or nanoseconds, told apart by
/// its size: the borders lie in the year 5138 for the smaller unit and in 1973 for the larger one.
pub(crate) fn of_number(decimal: &str) -> Option<UnixNanos> {
    // Most texts are dates, and no number has a colon.
    memchr::memchr(b':', decimal.as_bytes()).is_none().then_some(())?;
    if decimal.contains(['e', 'E'])
        && let Ok(number) = decimal.parse::<f64>()
        && number.is_finite()
    {
        // Display writes a double without an exponent, and as short as reads back the same.
        return of_number(&number.to_string());
    }
    let (whole, fraction) = decimal.split_once('.').unwrap_or((decimal, ""));
    if whole.is_empty()
        || whole.len() > 20
        || !whole.bytes().chain(fraction.bytes()).all(|b| b.is_ascii_digit())
    {
        return None;
    }
    let whole: u64 = whole.parse().ok()?;
    let digits = match whole {
        0..100_000_000_000 => 9,
        100_000_000_000..100_000_000_000_000 => 6,
        100_000_000_000_000..100_000_000_000_000_000 => 3,
        _ => 0,
    };
    let nanos =
        u128::from(whole) * 10u128.pow(digits) + u128::from(fraction_of(fraction, digits as usize));
    u64::try_from(nanos).ok().filter(|nanos| *nanos != 0).map(UnixNanos)
}

/// The first `digits` digits of a fraction, as a number.
fn fraction_of(fraction: &str, digits: usize) -> u64 {
    fraction
        .bytes()
        .chain(std::iter::repeat(b'0'))
        .take(digits)
        .fold(0, |sum, b| sum * 10 + u64::from(b - b'0'))
}

#[cfg(test)]
mod tests;
