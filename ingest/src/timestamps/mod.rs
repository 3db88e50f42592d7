//! Times as logs write them. A time without a zone is of the zone that the sender names, else UTC.
//! One without a year or a date is the latest such time that fits the order of the lines and is not
//! after the arrival of the request. If one without a year seems to lie some hours ahead, it was
//! written in a zone east of UTC, and the hours are taken off.
//!
//! Where clocks are put back, an hour comes twice, and where they are put forward, one is left out:
//! such a time is read by the offset that was in force before the change.

mod partial;
mod scan;
mod written;
mod zones;

use std::cell::Cell;
use std::sync::LazyLock;

use jiff::civil::DateTime;
use jiff::tz::{Offset, TimeZone};
use needle_storage::RawRequest;
use needle_storage::model::UnixNanos;
use regex::Regex;

use self::partial::{Arrangement, Order, Step};
use self::written::{Written, WrittenDate};
use crate::decode::DecodeError;
use crate::parse_warnings::{ParseWarnings, count};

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
    zone: TimeZone,
    /// Whether the request told it.
    zone_is_told: bool,
    /// Times that carry none, where none was told.
    without_zone: Cell<usize>,
    /// All lines of the request: their order tells the years and days that are not written.
    lines: &'t str,
    /// No line is later: the arrival, or the end that the lines name.
    end: Cell<UnixNanos>,
    /// Where the latest time without a date stands, and the latest without a year.
    orders: [Cell<Option<Order>>; 2],
    /// How far times without a year would lie ahead: so far east of the assumed zone is theirs.
    ahead_ns: Cell<u64>,
    /// How dates like 05/06/2026 are written in these lines.
    arrangement: Cell<Option<Arrangement>>,
    /// The time that an envelope gives the text within it.
    envelope: Cell<Option<UnixNanos>>,
}

impl<'t> TimestampParser<'t> {
    /// For the times in a request, or what is wrong with the zone that it names.
    pub(crate) fn of(request: &RawRequest) -> Result<TimestampParser<'t>, DecodeError> {
        let zone = match &request.timezone {
            Some(name) => zone_of(name)
                .ok_or_else(|| DecodeError::Zone(name.chars().take(ZONE_SHOWN_MAX).collect()))?,
            None => TimeZone::UTC,
        };
        Ok(TimestampParser {
            zone,
            zone_is_told: request.timezone.is_some(),
            ..TimestampParser::at(request.arrival)
        })
    }

    /// For texts that arrive at this time, in UTC.
    pub(crate) fn at(arrival: UnixNanos) -> TimestampParser<'static> {
        TimestampParser {
            arrival,
            zone: TimeZone::UTC,
            zone_is_told: false,
            without_zone: Cell::default(),
            lines: "",
            end: Cell::new(arrival),
            orders: Default::default(),
            ahead_ns: Cell::default(),
            arrangement: Cell::default(),
            envelope: Cell::default(),
        }
    }

    /// The same for a text of several lines.
    pub(crate) fn with_lines<'l>(self, lines: &'l str) -> TimestampParser<'l> {
        let TimestampParser {
            arrival,
            zone,
            zone_is_told,
            without_zone,
            end,
            orders,
            ahead_ns,
            arrangement,
            envelope,
            ..
        } = self;
        TimestampParser {
            arrival,
            zone,
            zone_is_told,
            without_zone,
            lines,
            end,
            orders,
            ahead_ns,
            arrangement,
            envelope,
        }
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
            "end-date" => self.end.set(time.min(self.arrival)),
            _ => {}
        }
    }

    /// Where the time ends that a text begins with.
    pub(crate) fn end_of_time(&self, text: &str) -> Option<usize> {
        crate::timestamps::written::written(text).map(|written| written.end)
    }

    /// The time that a text begins with.
    pub(crate) fn leading(&self, text: &str) -> Option<LeadingTimestamp> {
        let written = crate::timestamps::written::written(text)?;
        let area = written.area.and_then(|area| TimeZone::get(text.get(area..written.end)?).ok());
        if let Some(zone) = area {
            let parser = TimestampParser { zone, zone_is_told: true, ..self.clone() };
            let time = parser.time_of(&written)?;
            return Some(LeadingTimestamp { time, end: written.end, level: written.level });
        }
        let time = self.time_of(&written)?;
        if written.offset_seconds.is_none() && written.epoch.is_none() && !self.zone_is_told {
            count(&self.without_zone);
        }
        Some(LeadingTimestamp { time, end: written.end, level: written.level })
    }

    /// Tells of times whose zone was assumed.
    pub(crate) fn tell(&self, notices: &ParseWarnings) {
        notices.times_without_zone.set(notices.times_without_zone.get() + self.without_zone.get());
    }

    /// The time a text is, if it is nothing else.
    pub(crate) fn of_text(&self, text: &str) -> Option<UnixNanos> {
        let text = text.trim().trim_matches(['[', ']']);
        of_number(text).or_else(|| {
            let rest = text.get(crate::timestamps::written::written(text)?.end..)?;
            // Go's clock reading: `2026-12-18 01:12:03 +0000 UTC m=+0.012`
            let is_whole = rest.is_empty() || rest.starts_with(" m=");
            is_whole.then(|| self.leading(text)).flatten().map(|leading| leading.time)
        })
    }

    fn time_of(&self, written: &Written) -> Option<UnixNanos> {
        if written.epoch.is_some() {
            return written.epoch;
        }
        let date = match written.date {
            WrittenDate::YearMonthDay(year, month, day) => (year, month, day),
            WrittenDate::YearDay(year, day) => crate::timestamps::partial::date_of_days(
                crate::timestamps::partial::days(year, 1, 1) + i64::from(day) - 1,
            ),
            WrittenDate::Numbers(..) => {
                let numbers = written.date.numbers()?;
                let kept = self
                    .arrangement
                    .get()
                    .filter(|arrangement| arrangement.date(numbers).is_some());
                let arrangement = kept.or_else(|| self.arrangement_of_lines(written))?;
                self.arrangement.set(Some(arrangement));
                arrangement.date(numbers)?
            }
            WrittenDate::MonthDay(..) | WrittenDate::None => return self.time_of_partial(written),
        };
        self.on(written, date)
    }

    /// The order of day, month and year by which all lines have a date, the lines are close to each
    /// other, and the first is close to the arrival.
    fn arrangement_of_lines(&self, first: &Written) -> Option<Arrangement> {
        let of_lines = self
            .lines
            .lines()
            .take(LINES_COMPARED_MAX)
            .filter_map(crate::timestamps::partial::leading);
        let numbers: Vec<[u16; 3]> =
            of_lines.chain([*first]).filter_map(|written| written.date.numbers()).collect();
        let today = self.local_days(self.arrival);
        let fit = |arrangement: &Arrangement| {
            let days = numbers
                .iter()
                .filter_map(|numbers| arrangement.date(*numbers))
                .map(|(year, month, day)| crate::timestamps::partial::days(year, month, day));
            let days: Vec<i64> = days.collect();
            let (from, until) = (days.iter().min().copied()?, days.iter().max().copied()?);
            Some((
                numbers.len() - days.len(),
                until > today + 1,
                until - from,
                (today - until).abs(),
            ))
        };
        Arrangement::ALL
            .into_iter()
            .filter_map(|arrangement| Some((fit(&arrangement)?, arrangement)))
            .min_by_key(|(fit, _)| *fit)
            .map(|(_, it)| it)
    }

    fn time_of_partial(&self, written: &Written) -> Option<UnixNanos> {
        let step = Step::of(written.date);
        let at = |date| self.at_date_or_year(written, date);
        let has_zone = self.zone_is_told || written.offset_seconds.is_some();
        if let Some(envelope) = self.envelope.get() {
            let time = step.nearest(self.local_days(envelope), envelope, at)?;
            let ahead = if has_zone { 0 } else { partial::zone_ahead_ns(time, envelope) };
            return Some(UnixNanos(time.0 - ahead));
        }
        let kept = &self.orders[step as usize];
        let order = kept.get().or_else(|| self.order_of_lines(written, step))?.next(at)?;
        kept.set(Some(order));
        let ahead = if has_zone || step == Step::Day { 0 } else { self.ahead_ns.get() };
        Some(UnixNanos(order.time.0 - ahead))
    }

    /// Where the first partial time stands, so that the last of the lines is in the past.
    fn order_of_lines(&self, first: &Written, step: Step) -> Option<Order> {
        let today = self.local_days(self.end.get());
        let latest = self
            .end
            .get()
            .0
            .saturating_add(step.ahead_ns(self.zone_is_told || first.offset_seconds.is_some()));
        let begin = Order { step, day: today, time: UnixNanos(0) };
        let mut last = begin.next(|date| self.at_date_or_year(first, date))?;
        for written in self
            .lines
            .lines()
            .filter_map(crate::timestamps::partial::leading)
            .filter(|written| Step::of(written.date) == step)
        {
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
        let offset = jiff::Timestamp::from_nanosecond(i128::from(time.0))
            .map_or(0, |time| self.zone.to_offset(time).seconds());
        (time.0 as i64 / 1_000_000_000 + i64::from(offset)).div_euclid(86_400)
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
        if day > crate::timestamps::partial::days_in_month(year, month) {
            return None;
        }
        let fixed = written.offset_seconds.or_else(|| (self.zone == TimeZone::UTC).then_some(0));
        if let Some(offset) = fixed {
            let clock = i64::from(written.hour) * 3600
                + i64::from(written.minute) * 60
                + i64::from(written.second);
            let seconds = crate::timestamps::partial::days(year, month, day) * 86_400 + clock
                - i64::from(offset);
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
        // "Compatible" is by the offset before a change of clocks.
        let time = self.zone.to_ambiguous_timestamp(civil).compatible().ok()?;
        u64::try_from(time.as_nanosecond()).ok().map(UnixNanos)
    }
}

/// Whether the time at the begin of a line, behind a few words at most, has no year; `None` without
/// a time.
pub(crate) fn lacks_year(line: &str) -> Option<bool> {
    crate::timestamps::partial::leading(line).map(|written| {
        written.epoch.is_none()
            && matches!(written.date, WrittenDate::MonthDay(..) | WrittenDate::None)
    })
}

/// So many dates tell how day and month are written.
const LINES_COMPARED_MAX: usize = 1000;
/// Of the name of a zone that is none, so many characters are told.
const ZONE_SHOWN_MAX: usize = 100;

static OFFSET: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"^[+-]\d\d(?::?\d\d)?$").expect("the pattern is constant"));

/// `Europe/Berlin`, `UTC`, `+01:00`.
fn zone_of(name: &str) -> Option<TimeZone> {
    // A plus that was not escaped arrives as a space.
    let name = &*name.replace(' ', "+");
    match name.as_bytes().first()? {
        b'+' | b'-' => {
            OFFSET.is_match(name).then(|| offset_of(name).map(TimeZone::fixed)).flatten()
        }
        _ => TimeZone::get(name).ok(),
    }
}

fn offset_of(name: &str) -> Option<Offset> {
    let digits: String = name.chars().filter(char::is_ascii_digit).collect();
    let part = |range: std::ops::Range<usize>| {
        digits.get(range).map_or(Some(0), |part| part.parse::<i32>().ok())
    };
    let seconds = part(0..2)? * 3600 + part(2..4)? * 60;
    Offset::from_seconds(if name.starts_with('-') { -seconds } else { seconds }).ok()
}

/// The time of a number since the epoch in seconds, milli-, micro- or nanoseconds, told apart by
/// its size: the borders lie in the year 5138 for the smaller unit and in 1973 for the larger one.
pub(crate) fn of_number(decimal: &str) -> Option<UnixNanos> {
    if let Ok(number) = decimal.parse::<f64>()
        && decimal.contains(['e', 'E'])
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
mod tests {
    use bytes::Bytes;
    use jiff::Timestamp;
    use needle_storage::BodyFormat;
    use needle_storage::model::Tenant;

    use super::*;

    /// 2026-11-20T12:00:00Z
    const ARRIVAL: UnixNanos = UnixNanos(1_795_176_000_000_000_000);

    fn reader(
        timezone: Option<&str>,
        arrival: UnixNanos,
    ) -> Result<TimestampParser<'static>, DecodeError> {
        TimestampParser::of(&RawRequest {
            tenant: Tenant::default(),
            format: BodyFormat::TextLogs,
            arrival,
            service: None,
            timezone: timezone.map(str::to_owned),
            options: Vec::new(),
            body: Bytes::new(),
        })
    }

    /// The first time in a line.
    fn leading(line: &str, arrival: UnixNanos) -> Option<LeadingTimestamp> {
        let reader = reader(None, arrival).unwrap();
        (0..line.len()).find_map(|at| reader.leading(&line[at..]))
    }

    fn shown(time: UnixNanos) -> String {
        Timestamp::from_nanosecond(i128::from(time.0)).unwrap().to_string()
    }

    #[test]
    fn times_whose_zone_is_assumed_are_told() {
        let told = |timezone: Option<&str>| {
            let (times, notices) = (reader(timezone, ARRIVAL).unwrap(), ParseWarnings::default());
            for line in [
                "2018-06-27 06:39:57.993 1900 DEBUG nova",
                "2015-04-24T21:08:10.313913+00:00 err rbd",
                "no time",
                "1795176000.25 x",
            ] {
                times.leading(line);
            }
            for text in [
                "2018-06-27 06:39:57",
                "2018-06-27 06:39:57 and more",
                "2018-06-27T06:39:57Z",
                "1795176000",
            ] {
                times.of_text(text);
            }
            times.tell(&notices);
            notices.times_without_zone.get()
        };
        assert_eq!(told(None), 2);
        assert_eq!(told(Some("UTC")), 0);
    }

    #[test]
    fn the_usual_forms_at_the_begin_of_a_line_are_read() {
        let cases = [
            ("2018-06-27 06:39:57.993 1900 DEBUG nova", "2018-06-27T06:39:57.993Z"),
            ("2012-07-02 10:22:40,672:DEBUG:foo", "2012-07-02T10:22:40.672Z"),
            ("2015-04-24T21:08:10.313913+00:00 err rbd", "2015-04-24T21:08:10.313913Z"),
            ("2022-08-27T17:22:01.694554+03:00 space01", "2022-08-27T14:22:01.694554Z"),
            ("2025-04-12 00:14:12.837 CEST [1329108] ERROR:", "2025-04-11T22:14:12.837Z"),
            ("2025-01-01 00:00:00.123456789:INFO:nano", "2025-01-01T00:00:00.123456789Z"),
            ("[2023-05-15 18:19:32] local.ERROR: x", "2023-05-15T18:19:32Z"),
            ("\"2014-06-15 01:04:52\"\t\"x\"", "2014-06-15T01:04:52Z"),
            ("web-1  | 2024-04-25T05:32:35.584725130Z  * Serving", "2024-04-25T05:32:35.58472513Z"),
            ("MainThread::INFO::2011-12-05 07:04:56,101::vdsm", "2011-12-05T07:04:56.101Z"),
            ("time=\"2020-01-02T03:04:05Z\" level=info", "2020-01-02T03:04:05Z"),
            ("INFO  2020-01-02 03:04:05 x", "2020-01-02T03:04:05Z"),
            ("<34>1 2003-10-11T22:14:15.003Z host su", "2003-10-11T22:14:15.003Z"),
            ("17/06/09 20:10:40 INFO executor", "2017-06-09T20:10:40Z"),
            ("[18-Dec-2025 01:12:03 Europe/Berlin] PHP", "2025-12-18T00:12:03Z"),
            ("Dec 18, 2025, 1:12:03\u{202f}PM org", "2025-12-18T13:12:03Z"),
            ("[GIN] 2025/12/18 - 01:12:03 | 502 |", "2025-12-18T01:12:03Z"),
            ("18-Dec-2025::01:12:03 ===", "2025-12-18T01:12:03Z"),
            ("1:12AM ERR x", "2026-11-20T01:12:00Z"),
            ("Nov  3 09:23:38 veridian automount[7998]: x", "2026-11-03T09:23:38Z"),
            ("Dec  3 09:23:38 veridian automount[7998]: x", "2025-12-03T09:23:38Z"),
            ("Wed May 19 08:00:01 EST 2021 line 1", "2021-05-19T13:00:01Z"),
            ("20-Jul-2009 22:59:27.123 INFO [main]", "2009-07-20T22:59:27.123Z"),
            ("10.112.81.15 - - [15/Feb/2013:06:00:31 +0100] \"-\" 400", "2013-02-15T05:00:31Z"),
            ("E0517 15:04:22.619632 1952452992 x.cc:253]", "2026-05-17T15:04:22.619632Z"),
            ("10:51:24.967 INFO  u.c.UserController#48", "2026-11-20T10:51:24.967Z"),
            ("1761019822.315 hello", "2025-10-21T04:10:22.315Z"),
            ("20180627T063957Z hello", "2018-06-27T06:39:57Z"),
        ];
        for (line, time) in cases {
            assert_eq!(
                leading(line, ARRIVAL).map(|found| shown(found.time)).as_deref(),
                Some(time),
                "{line}"
            );
        }
    }

    #[test]
    fn lines_without_a_time_have_none() {
        for line in [
            "hello",
            "Traceback (most recent call last):",
            "at 10:22",
            "2018-13-45 06:39:57 x",
            "{\"time\":1}",
            "",
            "1234 x",
            "  File \"a\"",
        ] {
            assert_eq!(reader(None, ARRIVAL).unwrap().leading(line), None, "{line}");
        }
    }

    #[test]
    fn numbers_are_told_apart_by_their_size_and_keep_their_fraction() {
        let cases = [
            ("1761019822", 1_761_019_822_000_000_000),
            ("1761019822.3152757", 1_761_019_822_315_275_700),
            ("1490385986240", 1_490_385_986_240_000_000),
            ("1490385986240.25", 1_490_385_986_240_250_000),
            ("1490385986240123", 1_490_385_986_240_123_000),
            ("1490385986240123456", 1_490_385_986_240_123_456),
            ("1.761019822e9", 1_761_019_822_000_000_000),
        ];
        for (number, nanos) in cases {
            assert_eq!(of_number(number), Some(UnixNanos(nanos)), "{number}");
        }
        for number in ["0", "-5", "x", "", ".5", "99999999999999999999"] {
            assert_eq!(of_number(number), None, "{number}");
        }
    }

    #[test]
    fn a_zone_is_that_of_times_that_carry_none() {
        let cases = [
            ("2018-06-27 06:39:57.993 x", "2018-06-27T04:39:57.993Z"),
            ("2018-01-27 06:39:57.993 x", "2018-01-27T05:39:57.993Z"),
            ("2018-06-27T06:39:57Z x", "2018-06-27T06:39:57Z"),
            ("2018-06-27 06:39:57 EST x", "2018-06-27T11:39:57Z"),
            ("Jun  3 09:23:38 host x", "2026-06-03T07:23:38Z"),
            ("1761019822.315 x", "2025-10-21T04:10:22.315Z"),
            // Put back at three, put forward at two.
            ("2018-10-28 02:30:00 x", "2018-10-28T00:30:00Z"),
            ("2018-10-28 03:00:00 x", "2018-10-28T02:00:00Z"),
            ("2018-03-25 02:30:00 x", "2018-03-25T01:30:00Z"),
            // The arrival is at 13:00 there.
            ("12:51:24.967 x", "2026-11-20T11:51:24.967Z"),
        ];
        let berlin = reader(Some("Europe/Berlin"), ARRIVAL).unwrap();
        for (line, time) in cases {
            assert_eq!(
                berlin.leading(line).map(|found| shown(found.time)).as_deref(),
                Some(time),
                "{line}"
            );
        }
    }

    #[test]
    fn a_time_without_a_year_is_never_in_the_future() {
        let cases = [
            // Written just now in Berlin, in Kathmandu, and in Los Angeles.
            ("Nov 20 12:59:58 host x", "2026-11-20T11:59:58Z"),
            ("Nov 20 17:44:59 host x", "2026-11-20T11:59:59Z"),
            ("Nov 20 03:59:58 host x", "2026-11-20T03:59:58Z"),
            ("Nov 21 03:00:00 host x", "2025-11-21T03:00:00Z"),
            ("Nov 20 13:00:00 UTC host x", "2025-11-20T13:00:00Z"),
        ];
        for (line, time) in cases {
            assert_eq!(leading(line, ARRIVAL).map(|found| shown(found.time)).unwrap(), time);
        }
        let told = reader(Some("UTC"), ARRIVAL).unwrap().leading("Nov 20 13:00:00 x").unwrap();
        assert_eq!(shown(told.time), "2025-11-20T13:00:00Z");
    }

    #[test]
    fn the_day_of_a_time_without_a_date_is_that_of_its_zone() {
        // 2026-11-20T23:30:00Z, when it is the 21st in Berlin and five in the morning in Calcutta.
        let arrival = UnixNanos(1_795_217_400_000_000_000);
        let cases = [
            (Some("Europe/Berlin"), "00:29:59.000 x", "2026-11-20T23:29:59Z"),
            (Some("Europe/Berlin"), "23:59:59.000 x", "2026-11-20T22:59:59Z"),
            (Some("+05:30"), "04:59:00.000 x", "2026-11-20T23:29:00Z"),
            (Some("-08"), "15:29:00.000 x", "2026-11-20T23:29:00Z"),
            (None, "23:29:00.000 x", "2026-11-20T23:29:00Z"),
        ];
        for (zone, line, time) in cases {
            let found = reader(zone, arrival).unwrap().leading(line).map(|found| shown(found.time));
            assert_eq!(found.as_deref(), Some(time), "{zone:?} {line}");
        }
    }

    #[test]
    fn a_zone_that_is_none_is_refused_with_what_would_be_one() {
        for name in ["Europe/Atlantis", "", "+1", "+99:99", "+01:00 x", "berlin", "CEST"] {
            let error = reader(Some(name), ARRIVAL).unwrap_err().to_string();
            assert!(
                error.contains(&format!("{name:?}")) && error.contains("Europe/Berlin"),
                "{error}"
            );
        }
        for name in ["UTC", "utc", "europe/berlin", "+01:00", " 01:00", "-0330", "+14"] {
            assert!(reader(Some(name), ARRIVAL).is_ok(), "{name}");
        }
    }

    #[test]
    fn a_text_is_a_time_only_as_a_whole() {
        let of_text = |text: &str, arrival| reader(None, arrival).unwrap().of_text(text);
        assert_eq!(
            of_text("2013-09-06T20:00:48.124817Z", ARRIVAL).map(shown).as_deref(),
            Some("2013-09-06T20:00:48.124817Z")
        );
        assert_eq!(
            of_text("2007-11-03 06:24:38.000", ARRIVAL).map(shown).as_deref(),
            Some("2007-11-03T06:24:38Z")
        );
        assert_eq!(of_text("2013-09-06T20:00:48Z and more", ARRIVAL), None);
    }
}
