//! Decides whether a clock without a date is a time of day. It is none within an address or a list
//! of numbers. It is also none behind a date that cannot be read: alone it would place the record
//! on the last day before its arrival.

use super::parts::{Written, WrittenDate};
use crate::severity::severity_of_word;

/// So much of a line before a clock may hold its date.
const BEFORE_BYTES_MAX: usize = 48;

/// Whether the time that `text` begins with is only a part of something else.
#[inline]
pub(super) fn is_fragment(before: &str, written: &Written, text: &str) -> bool {
    match written.date {
        WrittenDate::None => written.epoch.is_none() && !is_time(before, &text[written.end..]),
        // `07/23` of `1404/07/23`
        WrittenDate::MonthDay(..) => {
            matches!(before.as_bytes(), [.., b'0'..=b'9', b'/' | b'-' | b'.'])
                && text.starts_with(|c: char| c.is_ascii_digit())
        }
        _ => false,
    }
}

/// Whether the clock between these texts is a time of day.
fn is_time(before: &str, after: &str) -> bool {
    if goes_on(after) {
        return false;
    }
    if before.is_empty() || before.ends_with('\n') {
        return true;
    }
    let near = &before[before.ceil_char_boundary(before.len().saturating_sub(BEFORE_BYTES_MAX))..];
    let line = near.rsplit('\n').next().unwrap_or(near);
    let is_whole = line.len() < near.len() || near.len() == before.len();
    !(ends_in_address(line) || ends_in_date(line) || is_whole && is_month_and_day(line))
}

/// `aa`, `0b`, `fe80`, `443`; not `add` or `Feed`.
fn is_group(text: &str) -> bool {
    (1..=5).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_hexdigit())
        && (text.len() == 2 || text.bytes().any(|byte| byte.is_ascii_digit()))
}

/// Whether more parts of an address or a version follow: `:aa:0b:c1`, `::1`, `.4`. In
/// `:1234:INFO:` they are the columns of a line.
fn goes_on(after: &str) -> bool {
    match after.as_bytes() {
        [b'.', b'0'..=b'9', ..] => true,
        [b':', ..] => {
            let length = after.find(|c: char| c != ':' && !c.is_alphanumeric());
            let parts = after[..length.unwrap_or(after.len())].split(':');
            let mut parts = parts.filter(|part| !part.is_empty()).peekable();
            parts.peek().is_some() && parts.all(is_group)
        }
        _ => false,
    }
}

/// `aa:0b:c1:`, `fe80::`
fn ends_in_address(before: &str) -> bool {
    let Some(before) = before.strip_suffix(':') else { return false };
    let word = before.rsplit(|c: char| c != ':' && !c.is_alphanumeric()).next().unwrap_or_default();
    let mut parts = word.rsplit(':');
    (0..2).all(|_| parts.next().is_some_and(|part| part.is_empty() || is_group(part)))
}

/// Whether the last words hold a year and a day, or three short numbers: `15-Xyz-2026`,
/// `15 Xyz 2026`, `31/02/26`.
fn ends_in_date(before: &str) -> bool {
    const WORDS_MAX: usize = 4;
    let (mut has_year, mut has_day, mut has_other) = (false, false, false);
    for word in before.split_whitespace().rev().take(WORDS_MAX) {
        let numbers = || word.split(|c: char| !c.is_ascii_digit()).filter(|n| !n.is_empty());
        let is_short = |number: &str| matches!(number.len(), 2 | 4);
        if numbers().count() == 3 && numbers().all(is_short) && !word.contains(':') {
            return true;
        }
        for number in numbers() {
            match (number.len(), number.parse::<u16>()) {
                (4, Ok(1970..2100)) => has_year = true,
                (1 | 2, Ok(1..=31)) => has_day = true,
                _ => has_other = true,
            }
        }
        if has_other || has_year && has_day {
            break;
        }
    }
    has_year && has_day && !has_other
}

/// Whether a line begins as syslog's and ctime's do, with a name that is not known: `Xyz 09`,
/// `Abc Xyz  9`.
fn is_month_and_day(before: &str) -> bool {
    const NAME_CHARS_MAX: usize = 4;
    let before = before.trim_start_matches('[');
    let Some(before) = before.strip_suffix(' ') else { return false };
    let names = before.trim_end_matches(|c: char| c.is_ascii_digit());
    let day = &before[names.len()..];
    let is_day = day.parse().is_ok_and(|day: u8| (1..=31).contains(&day))
        && names.ends_with(if day.len() == 1 { "  " } else { " " });
    let is_name = |name: &str| {
        let name = name.trim_end_matches(['.', ',']);
        let is_short = name.len() <= NAME_CHARS_MAX && name.chars().all(char::is_alphabetic);
        (is_short || !name.is_ascii()) && severity_of_word(name).is_none()
    };
    is_day
        && (1..=2).contains(&names.split_whitespace().count())
        && names.split_whitespace().all(is_name)
}
