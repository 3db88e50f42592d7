//! Times as they are written at the begin of a text, read byte by byte: each line of a log is asked
//! for one.

use needle_storage::model::UnixNanos;

use super::clock::{Clock, fraction, with_clock, with_clock_of_java};
use super::localized;
use super::parts::{Written, WrittenDate, date_of, month_day, with_year_behind};
use super::scan::Scan;
use crate::timestamps::of_number;

/// Reads the time that `text` begins with.
pub(super) fn written(text: &str) -> Option<Written> {
    let mut scan = Scan { bytes: text.as_bytes(), at: 0 };
    if let Some(written) = rfc_3339(text.as_bytes()) {
        return Some(written);
    }
    let common = match scan.peek()? {
        b'0'..=b'9' => digits_first(&mut scan),
        b'A'..=b'Z' => letters_first(&mut scan),
        b'@' => return tai64n(&scan),
        b'a'..=b'z' | b' ' | 0x80.. => None,
        _ => return None,
    };
    common.or_else(|| localized::written(text))
}

/// Reads `2018-06-27T06:39:57.993`, also with a blank, in less time than [`digits_first`]. Most
/// lines have this form.
#[inline]
fn rfc_3339(bytes: &[u8]) -> Option<Written> {
    const FORM: &[u8; 19] = b"0000-00-00T00:00:00";
    let start: &[u8; FORM.len()] = bytes.first_chunk()?;
    let fits = |(byte, form): (&u8, &u8)| match form {
        b'0' => byte.is_ascii_digit(),
        b'T' => matches!(byte, b'T' | b' '),
        _ => byte == form,
    };
    start.iter().zip(FORM).all(fits).then_some(())?;

    let two = |at: usize| (start[at] - b'0') * 10 + (start[at + 1] - b'0');
    let date = date_of(i32::from(two(0)) * 100 + i32::from(two(2)), two(5), two(8))?;
    let mut scan = Scan { bytes, at: FORM.len() };
    let nanos = fraction(&mut scan, true);
    let clock =
        Clock { hour: two(11), minute: two(14), second: two(17), nanos, is_afternoon: None };
    clock.on(date, &mut scan)
}

fn digits_first(scan: &mut Scan<'_>) -> Option<Written> {
    let length = scan.rest().iter().take(20).take_while(|byte| byte.is_ascii_digit()).count();
    let next = scan.byte(length);
    match (length, next) {
        // 1218/011203.123456, as Chromium writes it
        (4, b'/')
            if scan.rest().get(5..11).is_some_and(|clock| clock.iter().all(u8::is_ascii_digit)) =>
        {
            let date = month_day(scan.two()?, scan.two()?)?;
            scan.at += 1;
            with_clock(scan, date)
        }
        (4, b'-' | b'/' | b'.' | b' ') => year_first(scan),
        (8, _) => {
            let date = compact_date(scan)?;
            scan.at += usize::from(scan.peek().is_some_and(|it| b"Tt \t-_".contains(&it)));
            with_clock(scan, date)
        }
        (14, _) => {
            let date = compact_date(scan)?;
            with_clock(scan, date)
        }
        (1 | 2, b':') => with_clock(scan, WrittenDate::None),
        (1 | 2, b'/' | b'-' | b'.' | b' ') => short_number_first(scan, next),
        // 261218  1:12:03, as older MySQL writes it
        (6, b' ') => {
            let (year, month, day) = (scan.two()?, scan.two()?, scan.two()?);
            scan.at += 1;
            scan.skip(b' ');
            with_clock(scan, date_of(2000 + i32::from(year), month, day)?)
        }
        (10 | 13 | 16 | 19, _) => epoch(scan, length),
        _ => None,
    }
}

fn compact_date(scan: &mut Scan<'_>) -> Option<WrittenDate> {
    let century = scan.two()?;
    let year = scan.two()?;
    date_of(i32::from(century) * 100 + i32::from(year), scan.two()?, scan.two()?)
}

/// 2018-06-27 06:39:57.993, 2018/06/27T06:39:57, 2018-Jun-27, 2018 Jun 27, 2012-025T10:22:40
fn year_first(scan: &mut Scan<'_>) -> Option<Written> {
    let (year, _) = scan.number(4)?;
    let year = year as i32;
    let separator = scan.peek()?;
    scan.at += 1;
    let date = if scan.peek()?.is_ascii_alphabetic() {
        let month = scan.month()?;
        scan.skip(separator).then_some(())?;
        date_of(year, month, scan.number(2)?.0 as u8)?
    } else {
        match scan.number(3)? {
            (day, 3) if separator == b'-' && (1..=366).contains(&day) => {
                WrittenDate::YearDay(year, day as u16)
            }
            (month, 1 | 2) if separator != b' ' => {
                scan.skip(separator).then_some(())?;
                date_of(year, month as u8, scan.number(2)?.0 as u8)?
            }
            _ => return None,
        }
    };
    between_date_and_clock(scan)?;
    with_clock(scan, date)
}

/// A blank or two, `T`, `_`, `:`, a comma, ` at `.
fn between_date_and_clock(scan: &mut Scan<'_>) -> Option<()> {
    let start = scan.at;
    if matches!(scan.peek()?, b'T' | b't' | b'_' | b':' | b',' | b'-') {
        scan.at += 1;
    }
    // Erlang: 18-Dec-2026::01:12:03
    scan.skip(b':');
    // A no-break blank
    if scan.rest().starts_with(b"\xc2\xa0") {
        scan.at += 2;
        return Some(());
    }
    if scan.rest().starts_with(b" at ") {
        scan.at += 3;
    } else if scan.rest().starts_with(b" - ") && scan.byte(scan.at + 3).is_ascii_digit() {
        // Gin: 2026/12/18 - 01:12:03
        scan.at += 2;
    }
    while scan.at < start + 3 && matches!(scan.peek(), Some(b' ' | b'\t')) {
        scan.at += 1;
    }
    (scan.at > start).then_some(())
}

/// 18/Dec/2026:01:12:03, 18-Dec-2026 01:12:03, 18 Dec 2026, 12/18/2026, 18.12.2026, 17/06/09, 12-18
/// 01:12:03.123
fn short_number_first(scan: &mut Scan<'_>, separator: u8) -> Option<Written> {
    let first = scan.number(2)?.0 as u8;
    scan.at += 1;
    if scan.peek()?.is_ascii_alphabetic() {
        let month = scan.month()?;
        scan.skip(b'.');
        if !scan.skip(separator) && !scan.skip(b' ') {
            return None;
        }
        let before_year = scan.at;
        let date = match scan.number(4) {
            Some((year, 4)) => date_of(year as i32, month, first)?,
            Some((year, 2)) if scan.peek() != Some(b':') => {
                date_of(2000 + year as i32, month, first)?
            }
            _ => {
                // 18 Dec 01:12:03
                scan.at = before_year;
                let written = with_clock(scan, month_day(month, first)?)?;
                return Some(with_year_behind(scan, written));
            }
        };
        between_date_and_clock(scan)?;
        return with_clock(scan, date);
    }
    if separator == b' ' {
        return None;
    }
    let second = scan.number(2)?.0 as u8;
    if !scan.skip(separator) {
        // 12-18 01:12:03.123 of Android: month and day
        let date = month_day(first, second).or_else(|| month_day(second, first))?;
        between_date_and_clock(scan)?;
        return with_clock(scan, date);
    }
    let date = match scan.number(4)? {
        // Dots and dashes stand behind the day.
        (year, 4) if separator != b'/' && second <= 12 => date_of(year as i32, second, first)?,
        (third, 2 | 4) => WrittenDate::Numbers(first, second, third as u16),
        _ => return None,
    };
    between_date_and_clock(scan)?;
    with_clock(scan, date)
}

/// Nov  3 09:23:38, Dec 17, 2026 10:58:01 PM, Fri Dec 18 01:12:03 EST 2026, Fri, 18 Dec 2026, E0517
/// 15:04:22
fn letters_first(scan: &mut Scan<'_>) -> Option<Written> {
    if scan.byte(1).is_ascii_digit() {
        return letter_and_date(scan);
    }
    if scan.weekday() {
        scan.skip(b',');
        scan.skip(b' ').then_some(())?;
        if scan.peek()?.is_ascii_digit() {
            let from = scan.at;
            let behind = Scan { bytes: scan.rest(), at: 0 };
            let written = digits_first(&mut { behind })?;
            return (written.epoch.is_none() && written.date != WrittenDate::None).then_some(
                Written {
                    area: written.area.map(|area| area + from),
                    before_half: written.before_half.map(|(hour, end)| (hour, end + from)),
                    before_zone: written.before_zone.map(|end| end + from),
                    end: written.end + from,
                    ..written
                },
            );
        }
    }
    let month = scan.month()?;
    scan.skip(b'.');
    let mut blanks = 0;
    while blanks < 2 && scan.skip(b' ') {
        blanks += 1;
    }
    let day = (blanks > 0).then(|| scan.number(2)).flatten()?.0 as u8;
    let date = month_day(month, day)?;
    scan.skip(b',');
    scan.skip(b' ').then_some(())?;
    let before_clock = scan.at;
    if let Some((year, 4)) = scan.number(4) {
        let date = date_of(year as i32, month, day)?;
        between_date_and_clock(scan)?;
        return with_clock_of_java(scan, date);
    }
    scan.at = before_clock;
    let written = with_clock(scan, date)?;
    Some(with_year_behind(scan, written))
}

/// E0517 15:04:22.619632 (glog, klog), and with the year E20260517 (abseil)
fn letter_and_date(scan: &mut Scan<'_>) -> Option<Written> {
    let level =
        scan.peek().filter(|letter| matches!(letter, b'I' | b'W' | b'E' | b'F' | b'D' | b'T'))?;
    scan.at += 1;
    let length = scan.rest().iter().take(9).take_while(|byte| byte.is_ascii_digit()).count();
    let date = match length {
        4 => month_day(scan.two()?, scan.two()?)?,
        // CockroachDB
        6 => date_of(2000 + i32::from(scan.two()?), scan.two()?, scan.two()?)?,
        8 => compact_date(scan)?,
        _ => return None,
    };
    scan.skip(b' ').then_some(())?;
    let written = with_clock(scan, date)?;
    Some(Written { level: Some(level), ..written })
}

/// `@4000000067623b2a1a2b3c4d` of daemontools: seconds from 2^62 on, 10 ahead of 1970, and
/// nanoseconds ("TAI64N").
fn tai64n(scan: &Scan<'_>) -> Option<Written> {
    let digits =
        std::str::from_utf8(scan.rest().get(1..25)?).ok().filter(|text| text.is_ascii())?;
    let seconds = u64::from_str_radix(&digits[..16], 16)
        .ok()?
        .checked_sub((1 << 62) + 10)
        .filter(|seconds| *seconds < 1 << 33)?;
    let nanos = u64::from_str_radix(&digits[16..], 16).ok()?;
    Some(Written {
        epoch: Some(UnixNanos(seconds * 1_000_000_000 + nanos)),
        end: 25,
        ..Written::default()
    })
}

/// 1761019822.315, 1761019822315
fn epoch(scan: &mut Scan<'_>, length: usize) -> Option<Written> {
    let mut end = length;
    if scan.byte(end) == b'.' && scan.byte(end + 1).is_ascii_digit() {
        end += 1 + scan.rest()[end + 1..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    }
    let is_alone =
        matches!(scan.byte(end), 0 | b' ' | b'\t' | b':' | b',' | b']' | b')' | b'|' | b'"' | b';');
    let number = std::str::from_utf8(&scan.rest()[..end]).ok()?;
    // From 2001 on: a smaller number is an id or a size.
    let epoch = of_number(number).filter(|time| {
        is_alone && (1_000_000_000_000_000_000..4_102_444_800_000_000_000).contains(&time.0)
    })?;
    Some(Written { epoch: Some(epoch), end, ..Written::default() })
}
