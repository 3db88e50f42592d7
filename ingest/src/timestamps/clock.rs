//! Reads the clock behind a date, with its half of the day and its zone.

use super::parts::{Written, WrittenDate};
use super::scan::Scan;
use super::zones::{area_name, zone_behind_clock};

/// Words for the halves of the day in CLDR and glibc, and whether they mean the afternoon.
const HALVES: [(&str, bool); 22] = [
    ("上午", false),
    ("下午", true),
    ("午前", false),
    ("午後", true),
    ("오전", false),
    ("오후", true),
    ("ÖÖ", false),
    ("ÖS", true),
    ("ДП", false),
    ("ПП", true),
    ("FM", false),
    ("EM", true),
    ("AP.", false),
    ("IP.", true),
    ("DOP.", false),
    ("ODP.", true),
    ("F.H.", false),
    ("E.H.", true),
    ("DA MANHÃ", false),
    ("DA TARDE", true),
    ("AM", false),
    ("PM", true),
];

/// A time of day as it is written.
#[derive(Clone, Copy, Default)]
pub(super) struct Clock {
    pub(super) hour: u8,
    pub(super) minute: u8,
    pub(super) second: u8,
    pub(super) nanos: u32,
    /// Whether it is in the afternoon, if a word says so.
    pub(super) is_afternoon: Option<bool>,
}

/// The clock here, its zone, and with them the whole time.
pub(super) fn with_clock(scan: &mut Scan<'_>, date: WrittenDate) -> Option<Written> {
    clock(scan, date)?.on(date, scan)
}

/// The same behind `Dec 17, 2026`, where `java.util.logging` translates AM and PM.
pub(super) fn with_clock_of_java(scan: &mut Scan<'_>, date: WrittenDate) -> Option<Written> {
    let mut clock = clock(scan, date)?;
    let mut behind = *scan;
    if clock.hour <= 12
        && behind.skip_blank()
        && let Some(is_afternoon) = translated_half(&mut behind)
        && behind.peek().is_none_or(|byte| byte.is_ascii() && !byte.is_ascii_alphanumeric())
    {
        (clock.is_afternoon, *scan) = (Some(is_afternoon), behind);
    }
    clock.on(date, scan)
}

/// `01:12:03.123`, `1:12`, `011203`, and `01-12-03` as in the name of a file
#[inline]
pub(super) fn clock(scan: &mut Scan<'_>, date: WrittenDate) -> Option<Clock> {
    let has_date = date != WrittenDate::None;
    let digits = scan.rest().iter().take(7).take_while(|byte| byte.is_ascii_digit()).count();
    // 011203, as in 20261218T011203Z
    let is_compact = matches!(digits, 4 | 6) && has_date;
    let has_dashes =
        has_date && matches!(scan.rest(), [_, _, b'-', _, _, b'-', _, b'0'..=b'9', ..]);
    let separator = if has_dashes { b'-' } else { b':' };
    let hour = if is_compact { scan.two()? } else { scan.number(2)?.0 as u8 };
    if scan.skip(separator) == is_compact {
        return None;
    }
    let mut is_padded = true;
    let mut part = |scan: &mut Scan<'_>| {
        scan.two().or_else(|| {
            is_padded = false;
            scan.number(1).filter(|_| !is_compact).map(|(digit, _)| digit as u8)
        })
    };
    let minute = part(scan)?;
    let has_second = if is_compact { digits == 6 } else { scan.skip(separator) };
    if !has_second {
        // Without a date, a clock has seconds or a half of the day without a blank: "at 10:22" is a
        // part of a sentence, "10:22:05" and "10:22AM" (zerolog, Go's `Kitchen`) are times.
        let is_kitchen = matches!(scan.rest(), [b'A' | b'P', b'M', b' ' | b']', ..]);
        let is_clock = is_padded && (has_date || is_kitchen);
        return is_clock.then_some(Clock { hour, minute, ..Clock::default() });
    }
    let second = part(scan)?;
    let end = scan.at;
    let nanos = fraction(scan, has_date);
    // `3:12:1` alone is a version or a ratio.
    let is_clock = is_padded || has_date || scan.at == end + ".123".len();
    is_clock.then_some(Clock { hour, minute, second, nanos, is_afternoon: None })
}

impl Clock {
    /// The whole time, with the half of the day and the zone that stand here.
    #[inline]
    pub(super) fn on(self, date: WrittenDate, scan: &mut Scan<'_>) -> Option<Written> {
        let Clock { hour, minute, second, nanos, is_afternoon } = self;
        let (as_written, is_apart) = ((hour, scan.at), scan.peek() == Some(b' '));
        let half = is_afternoon.or_else(|| half_of_day(scan, hour));
        let before_half = (is_apart && scan.at > as_written.1).then_some(as_written);
        let hour = match half {
            Some(true) if hour < 12 => hour + 12,
            Some(false) if hour == 12 => 0,
            _ => hour,
        };
        let is_ended = scan.ends_a_word() || matches!(scan.peek(), Some(b'Z' | b'z'));
        if hour > 23 || minute > 59 || second > 60 || !is_ended {
            return None;
        }
        let end = scan.at;
        let zone = zone_behind_clock(scan);
        let area = if zone.is_none() { area_name(scan) } else { None };
        Some(Written {
            area,
            date,
            hour,
            minute,
            second: second.min(59),
            nanos,
            offset_seconds: zone.map(|zone| zone.seconds),
            zone_name: zone.and_then(|zone| zone.name),
            before_half,
            before_zone: zone.filter(|zone| zone.is_word).map(|_| end),
            end: scan.at,
            ..Written::default()
        })
    }
}

/// `.993`, `,993`, `:993`
#[inline]
pub(super) fn fraction(scan: &mut Scan<'_>, has_date: bool) -> u32 {
    let (separator, first) = (scan.peek(), scan.byte(scan.at + 1));
    if !matches!(separator, Some(b'.' | b',' | b':')) || !first.is_ascii_digit() {
        return 0;
    }
    let digits = scan.rest()[1..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    // Behind a colon stand milliseconds, or something else. They lack their leading zeros only
    // where a column ends behind them.
    let is_millis = separator == Some(b':');
    let ends_column = || has_date && matches!(scan.byte(scan.at + digits + 1), b'|' | b']' | b' ');
    if digits > 12 || is_millis && digits != 3 && !(digits < 3 && ends_column()) {
        return 0;
    }
    let written = &scan.rest()[1..=digits.min(9)];
    let number = written.iter().fold(0, |sum, digit| sum * 10 + u32::from(digit - b'0'));
    scan.at += digits + 1;
    number * 10_u32.pow(if is_millis { 6 } else { 9 - written.len() as u32 })
}

/// ` AM`, `pm`, ` p. m.`: whether it is the afternoon. A word that does not fit the hour belongs to
/// the message.
fn half_of_day(scan: &mut Scan<'_>, hour: u8) -> Option<bool> {
    let mut word = *scan;
    word.skip_blank();
    let half = word.peek().filter(|half| matches!(half, b'A' | b'P' | b'a' | b'p'))?;
    word.at += 1;
    let has_dots = word.skip(b'.');
    if has_dots {
        word.skip_blank();
    }
    let is_half = (word.skip(b'M') || word.skip(b'm')) && (!has_dots || word.skip(b'.'));
    let is_afternoon = half.eq_ignore_ascii_case(&b'p');
    // `HH:mm:ss a` writes `00:04:02 AM` and `18:04:02 PM`.
    let fits = if is_afternoon { hour > 0 } else { hour <= 12 };
    (is_half && fits && word.ends_a_word()).then(|| {
        *scan = word;
        is_afternoon
    })
}

/// A word of [`HALVES`]: whether it is the afternoon.
pub(super) fn translated_half(scan: &mut Scan<'_>) -> Option<bool> {
    HALVES.iter().find(|(word, _)| scan.skip_text(word)).map(|(_, is_afternoon)| *is_afternoon)
}
