//! Parses times and durations as people type them.

use anyhow::{Context, bail};
use jiff::civil::{DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp, ToSpan, ZonedDateTime};
pub(crate) use needle_query::human_duration;
use needle_storage::predicate::length_of_time;

/// Examples of times for error messages.
const TIME_FORMS: &str =
    "15m, 2d, 14:00, yesterday 14:00, 2026-11-20T14:00, 2026-11-20T14:00:00Z or @1763650000";

/// The time that `text` means, relative to `now`. Times without a zone are in the zone of `now`.
///
/// Two rules suit logs: a duration is in the past (`15m` is 15 minutes ago), and a clock time or
/// weekday that is still to come means the previous one.
pub(crate) fn parse_time(text: &str, now: &ZonedDateTime) -> anyhow::Result<Timestamp> {
    parse_with(text, now, LaterToday::MeansPrevious)
}

/// What becomes of a clock time that is still to come today.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LaterToday {
    MeansPrevious,
    Refused,
}

impl LaterToday {
    fn check(self, time: &ZonedDateTime, now: &ZonedDateTime, text: &str) -> anyhow::Result<()> {
        if self == LaterToday::Refused && time > now {
            bail!(
                "{text} is still to come: name the day, as in 'yesterday 14:00' or 'today 14:00'"
            );
        }
        Ok(())
    }
}

/// Fails if [`parse_time`] has to choose between two times that `text` may mean.
pub(super) fn refuse_ambiguous(text: &str, now: &ZonedDateTime) -> anyhow::Result<()> {
    let text = text.trim();
    parse_with(text, now, LaterToday::Refused)?;
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    if digits == text.len() && digits < "20261120".len() {
        bail!("{text} may be a duration, a time of day or a year: write 15m, 14:00 or 2026-01-01");
    }
    if (1..=2).contains(&digits) && text[digits..].starts_with('/') {
        bail!("{text} may begin with the day or the month: write the date as 2026-11-20");
    }
    // Central or China, India or Israel or Ireland, Britain or Bangladesh.
    if ["CST", "IST", "BST"].iter().any(|zone| text.to_ascii_uppercase().ends_with(zone)) {
        bail!("several zones have the name in {text}: write an offset, as in 14:00+01:00");
    }

    // Only a local time depends on the zone. A fixed offset keeps it as it is written.
    let at_offset = |offset| parse_time(text, &now.with_time_zone(TimeZone::fixed(offset)));
    let time = at_offset(now.offset())?;
    let is_local = time != at_offset(now.offset().saturating_add(1.second())?)?;
    let written = now.time_zone().to_ambiguous_timestamp(now.offset().to_datetime(time));
    if is_local && written.is_ambiguous() && days_from_today(text).is_none() {
        bail!("a change of the clocks repeats or skips {text}: write the date and an offset");
    }
    Ok(())
}

fn parse_with(text: &str, now: &ZonedDateTime, later: LaterToday) -> anyhow::Result<Timestamp> {
    let text = text.trim();
    match text.to_ascii_lowercase().as_str() {
        "" => bail!("the time is missing: try {TIME_FORMS}"),
        "now" => return Ok(now.timestamp()),
        "noon" => return parse_with("12:00", now, later),
        "midnight" => return parse_with("00:00", now, later),
        _ => {}
    }
    // As in journalctl (systemd.time(7), "Parsing Timestamps").
    if let Some(days) = days_from_today(text) {
        let zone = text.split_whitespace().nth(1).map(parse_zone).transpose()?;
        let now = zone.map_or_else(|| now.clone(), |zone| now.with_time_zone(zone));
        return Ok(now.checked_add(days.days())?.start_of_day()?.timestamp());
    }
    if let Some(epoch) = epoch(text) {
        return epoch;
    }
    // jiff also reads `09:36:08` as a span (`jiff::fmt::friendly`, the "HH:MM:SS" form). Only a
    // sign or `ago` makes it one here.
    let is_clock = text.contains(':') && !text.starts_with(['+', '-']) && !text.ends_with("ago");
    // A span follows the calendar, so it also has months, but no fractions of days.
    let length = || length_of_time(text.trim_start_matches(['+', '-']).trim_end_matches(" ago"));
    let span = text.parse::<Span>().ok().or_else(|| length()?.try_into().ok());
    if let Some(span) = span.filter(|_| !is_clock) {
        return before(now, text, span);
    }
    if let Some(exact) = exact(text, now) {
        return Ok(exact);
    }
    if let Some(year) = year(text) {
        return Ok(year.to_zoned_datetime(now.time_zone().clone())?.timestamp());
    }
    // jiff would drop the offset of `06:43:27+05:00`.
    let clock = text.parse::<Time>().ok().filter(|_| !text.contains(['+', '-', '[']));
    if let Some(time) = clock.or_else(|| twelve_hour_clock(text)) {
        let zoned = now.with().time(time).build()?;
        later.check(&zoned, now, text)?;
        return last_one(zoned, now, 1.day());
    }
    in_words(text, now, later)
}

/// The day that `today`, `yesterday` or `tomorrow` names, if at most `UTC` follows it.
fn days_from_today(text: &str) -> Option<i32> {
    match text.trim().to_ascii_lowercase().trim_end_matches(" utc") {
        "yesterday" => Some(-1),
        "today" => Some(0),
        "tomorrow" => Some(1),
        _ => None,
    }
}

/// `2pm`, `2:30 PM`.
fn twelve_hour_clock(text: &str) -> Option<Time> {
    let text = text.to_ascii_lowercase();
    let (clock, afternoon) = text
        .strip_suffix("am")
        .map(|clock| (clock, false))
        .or_else(|| text.strip_suffix("pm").map(|clock| (clock, true)))?;
    let mut parts = clock.trim_end().splitn(3, ':').map(|part| part.parse::<i8>().ok());
    let hour = parts.next()??;
    let minute = parts.next().unwrap_or(Some(0))?;
    let second = parts.next().unwrap_or(Some(0))?;
    let hour = (1..=12).contains(&hour).then_some(hour % 12 + if afternoon { 12 } else { 0 })?;
    Time::new(hour, minute, second, 0).ok()
}

/// The start of the year that `text` names, as `2018`.
fn year(text: &str) -> Option<DateTime> {
    let year = text.parse::<i16>().ok().filter(|year| (1970..2100).contains(year))?;
    (text.len() == 4).then(|| DateTime::new(year, 1, 1, 0, 0, 0, 0).ok())?
}

/// `@1763650000`, seconds, milliseconds, microseconds or nanoseconds by the number of digits;
/// without `@` from ten digits on.
fn epoch(text: &str) -> Option<anyhow::Result<Timestamp>> {
    let (digits, fraction) = text
        .strip_prefix('@')
        .unwrap_or(text)
        .split_once('.')
        .unwrap_or((text.strip_prefix('@').unwrap_or(text), ""));
    let all_digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    if digits.is_empty()
        || !all_digits(digits)
        || !all_digits(fraction)
        || (digits.len() < 10 && !text.starts_with('@'))
    {
        return None;
    }
    let scale: i128 = match digits.len() {
        0..=11 => 1_000_000_000,
        12..=14 => 1_000_000,
        15..=17 => 1_000,
        _ => 1,
    };
    let whole = digits.parse::<i128>().ok()?.checked_mul(scale)?;
    let part = format!("{fraction:0<9.9}").parse::<i128>().ok()? * scale / 1_000_000_000;
    Some(
        Timestamp::from_nanosecond(whole + part)
            .with_context(|| format!("{text} is outside the supported range of times")),
    )
}

fn before(now: &ZonedDateTime, text: &str, span: Span) -> anyhow::Result<Timestamp> {
    let ago = if text.starts_with('+') { span } else { span.abs().negate() };
    Ok(now
        .checked_add(ago)
        .with_context(|| format!("{text} before now is outside the supported range of times"))?
        .timestamp())
}

/// Complete forms: RFC 3339, with a zone in brackets, or a date with or without a time
/// in the zone of `now`.
fn exact(text: &str, now: &ZonedDateTime) -> Option<Timestamp> {
    if let Ok(timestamp) = text.parse::<Timestamp>() {
        return Some(timestamp);
    }
    if let Ok(zoned) = text.parse::<ZonedDateTime>() {
        return Some(zoned.timestamp());
    }
    // jiff does not parse a weekday or a clock time as a DateTime, so nothing is added from today
    // here.
    let local: DateTime = text.parse().ok()?;
    local.to_zoned_datetime(now.time_zone().clone()).ok().map(|zoned| zoned.timestamp())
}

fn in_words(text: &str, now: &ZonedDateTime, later: LaterToday) -> anyhow::Result<Timestamp> {
    let unknown = || format!("can't read {text:?} as a time: try {TIME_FORMS}");
    if is_clock_with_unit(text) {
        bail!(unknown());
    }
    let zoned = parse_datetime::parse_datetime_at_date(now.clone(), text)
        .ok()
        .and_then(parse_datetime::ParsedDateTime::into_zoned)
        .with_context(unknown)?;
    let first: String = text
        .chars()
        .take_while(|c| c.is_ascii_alphabetic())
        .collect::<String>()
        .to_ascii_lowercase();
    let weekdays = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
    if first.len() >= 3 && weekdays.iter().any(|day| day.starts_with(&first)) {
        if zoned.date() == now.date() {
            later.check(&zoned, now, text)?;
        }
        return last_one(zoned, now, 7.days());
    }
    let after_hour = text.trim_start_matches(|c: char| c.is_ascii_digit());
    if after_hour.starts_with(':') && text.matches('-').count() < 2 {
        later.check(&zoned, now, text)?;
        return last_one(zoned, now, 1.day());
    }
    Ok(zoned.timestamp())
}

/// Whether it is `1:30h`. The letter would be read as a military time zone.
fn is_clock_with_unit(text: &str) -> bool {
    let clock = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit = text[clock.len()..].to_ascii_lowercase();
    clock.contains(':')
        && clock.ends_with(|c: char| c.is_ascii_digit())
        && matches!(unit.as_str(), "h" | "m" | "s" | "d" | "hr" | "hrs" | "min" | "ms")
}

fn last_one(zoned: ZonedDateTime, now: &ZonedDateTime, step: Span) -> anyhow::Result<Timestamp> {
    let past = if zoned > *now { zoned.checked_sub(step)? } else { zoned };
    Ok(past.timestamp())
}

/// A time zone: `utc`, `local`, a name (`Europe/Berlin`) or an offset (`+01:00`).
pub(crate) fn parse_zone(text: &str) -> anyhow::Result<TimeZone> {
    if text.eq_ignore_ascii_case("local") {
        return Ok(TimeZone::system());
    }
    if text.eq_ignore_ascii_case("utc") || text == "Z" {
        return Ok(TimeZone::UTC);
    }
    if let Some(zone) = offset_zone(text) {
        return Ok(zone);
    }
    TimeZone::get(text).ok().with_context(|| {
        format!("unknown time zone {text:?}: try utc, local, Europe/Berlin or +01:00")
    })
}

/// The name of a zone for the server.
pub(crate) fn zone_name(text: &str) -> anyhow::Result<String> {
    let zone = parse_zone(text)?;
    let offset = || zone.to_fixed_offset().ok().map(|offset| offset.to_string());
    let name = zone.iana_name().map(str::to_owned).or_else(offset);
    name.with_context(|| {
        format!(
            "the zone {text:?} has no name on this machine: give one like \
        Europe/Berlin or an offset like +01:00"
        )
    })
}

/// Parses an offset as the server does, but also without leading zeros.
fn offset_zone(text: &str) -> Option<TimeZone> {
    let digits = text.strip_prefix(['+', '-']).filter(|it| it.ends_with(char::is_numeric))?;
    let parts = Vec::from_iter(digits.split(':').map(|part| format!("{part:0>2}")));
    needle_query::zone_of(&format!("{}{}", &text[..1], parts.join(":"))).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::duration::parse_duration;

    /// A Friday.
    fn now() -> ZonedDateTime {
        "2026-11-20T09:30:00+01:00[Europe/Berlin]".parse().unwrap()
    }

    fn utc(text: &str) -> String {
        parse_time(text, &now()).map_or_else(|error| format!("{error:#}"), |time| time.to_string())
    }

    #[test]
    fn times_as_people_type_them() {
        for (text, time) in [
            ("now", "2026-11-20T08:30:00Z"),
            ("15m", "2026-11-20T08:15:00Z"),
            ("-15m", "2026-11-20T08:15:00Z"),
            ("+15m", "2026-11-20T08:45:00Z"),
            ("1h30m", "2026-11-20T07:00:00Z"),
            ("2 days", "2026-11-18T08:30:00Z"),
            ("15 minutes ago", "2026-11-20T08:15:00Z"),
            ("2 hours ago", "2026-11-20T06:30:00Z"),
            ("1d", "2026-11-19T08:30:00Z"),
            ("14:00", "2026-11-19T13:00:00Z"),
            ("09:00", "2026-11-20T08:00:00Z"),
            ("09:06:08", "2026-11-20T08:06:08Z"),
            ("9:06:08", "2026-11-20T08:06:08Z"),
            ("09:36:08.25", "2026-11-19T08:36:08.25Z"),
            ("09:06:08,123", "2026-11-20T08:06:08.123Z"),
            ("06:43:27Z", "2026-11-20T06:43:27Z"),
            ("06:43:27+05:00", "2026-11-20T01:43:27Z"),
            ("06:43:27-01:00", "2026-11-20T07:43:27Z"),
            ("yesterday 06:43:27", "2026-11-19T05:43:27Z"),
            ("-01:00:30", "2026-11-20T07:29:30Z"),
            ("2pm", "2026-11-19T13:00:00Z"),
            ("9:15 AM", "2026-11-20T08:15:00Z"),
            ("12am", "2026-11-19T23:00:00Z"),
            ("2018", "2017-12-31T23:00:00Z"),
            ("noon", "2026-11-19T11:00:00Z"),
            ("midnight", "2026-11-19T23:00:00Z"),
            ("today", "2026-11-19T23:00:00Z"),
            ("Yesterday", "2026-11-18T23:00:00Z"),
            ("today UTC", "2026-11-20T00:00:00Z"),
            ("last monday", "2026-11-15T23:00:00Z"),
            ("18 Nov 2026", "2026-11-17T23:00:00Z"),
            ("tomorrow", "2026-11-20T23:00:00Z"),
            ("yesterday 14:00", "2026-11-19T13:00:00Z"),
            ("today 09:15", "2026-11-20T08:15:00Z"),
            ("friday 10:00", "2026-11-13T09:00:00Z"),
            ("friday 09:00", "2026-11-20T08:00:00Z"),
            ("monday", "2026-11-15T23:00:00Z"),
            ("2026-11-20", "2026-11-19T23:00:00Z"),
            ("2026-11-20T09:00", "2026-11-20T08:00:00Z"),
            ("2026-11-20 09:00:01.5", "2026-11-20T08:00:01.5Z"),
            ("2026-11-20T14:00:00.123456789Z", "2026-11-20T14:00:00.123456789Z"),
            ("2026-11-20T14:00:00+05:00", "2026-11-20T09:00:00Z"),
            ("2026-11-20 14:00[America/New_York]", "2026-11-20T19:00:00Z"),
            ("2026-11-20 14:00 UTC", "2026-11-20T14:00:00Z"),
            ("@1763650000", "2025-11-20T14:46:40Z"),
            ("@1763650000.25", "2025-11-20T14:46:40.25Z"),
            ("@1763650000123", "2025-11-20T14:46:40.123Z"),
            ("1763650000123456789", "2025-11-20T14:46:40.123456789Z"),
        ] {
            assert_eq!(utc(text), time, "{text}");
        }
    }

    #[test]
    fn an_unreadable_time_is_refused_with_examples() {
        for text in ["", "soon", "25:99", "2026-13-40", "1:30h", "13pm", "25:00:00"] {
            assert!(utc(text).contains("try 15m"), "{text}: {}", utc(text));
        }
    }

    #[test]
    fn a_time_that_needs_a_guess_is_ambiguous() {
        for (text, reason) in [
            ("09:32", "still to come"),
            ("2pm", "still to come"),
            ("noon", "still to come"),
            ("08:32Z", "still to come"),
            ("friday 10:00", "still to come"),
            ("09", "may be a duration"),
            ("2013", "may be a duration"),
            ("11/10/2026", "the day or the month"),
            ("2026-11-19 14:00 CST", "several zones"),
            ("2026-10-25 02:30", "change of the clocks"),
            ("2026-03-29 02:30", "change of the clocks"),
        ] {
            let error = refuse_ambiguous(text, &now()).expect_err(text).to_string();
            assert!(error.contains(reason), "{text}: {error}");
        }
        let clear = ["09:30", "15m", "26d7h", "today", "tomorrow", "today 14:00", "monday"];
        for text in clear.into_iter().chain(["2026-10-25T02:30+01:00", "@1792888200", "now"]) {
            refuse_ambiguous(text, &now()).expect(text);
        }
    }

    #[test]
    fn durations() {
        assert_eq!(parse_duration("7d").unwrap().as_secs(), 604_800);
        assert_eq!(parse_duration("1h30m").unwrap().as_secs(), 5_400);
        assert_eq!(parse_duration("250ms").unwrap().as_millis(), 250);
        for text in ["", "7", "-7d", "2 months", "week"] {
            assert!(parse_duration(text).is_err(), "{text}");
        }
    }

    #[test]
    fn an_impossible_offset_is_unknown() {
        for text in ["+596523:35791394", "+02:99", "+00:999", "+01:-30", "+", "+1:"] {
            assert!(parse_zone(text).is_err(), "{text}");
        }
    }

    #[test]
    fn zones() {
        for text in ["utc", "UTC", "local", "Europe/Berlin", "+01:00", "-0530", "+1", "+5:30"] {
            assert!(parse_zone(text).is_ok(), "{text}");
        }
        assert!(parse_zone("Mars/Olympus").unwrap_err().to_string().contains("Europe/Berlin"));
    }
}
