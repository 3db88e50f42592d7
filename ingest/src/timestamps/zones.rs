//! Offsets of time zones as logs write them: `Z`, `+01:00`, `-0530`, `CEST`, `GMT+2`,
//! `[Europe/Berlin]`.

use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::scan::Scan;

/// Names of zones with their offset in minutes. A name with several meanings has the one that logs
/// use most.
const NAMES: [(&str, i32); 61] = [
    ("UTC", 0),
    ("GMT", 0),
    ("WET", 0),
    ("UT", 0),
    ("CET", 60),
    ("CEST", 120),
    ("BST", 60),
    ("WEST", 60),
    ("EST", -300),
    ("EDT", -240),
    ("CST", -360),
    ("CDT", -300),
    ("MST", -420),
    ("MDT", -360),
    ("PST", -480),
    ("PDT", -420),
    ("EET", 120),
    ("EEST", 180),
    ("MSK", 180),
    ("TRT", 180),
    ("IST", 330),
    ("JST", 540),
    ("KST", 540),
    ("AEST", 600),
    ("AEDT", 660),
    ("ACST", 570),
    ("ACDT", 630),
    ("AWST", 480),
    ("NZST", 720),
    ("NZDT", 780),
    ("SGT", 480),
    ("HKT", 480),
    ("PHT", 480),
    ("WIB", 420),
    ("ICT", 420),
    ("PKT", 300),
    ("NPT", 345),
    ("GST", 240),
    ("SAST", 120),
    ("CAT", 120),
    ("EAT", 180),
    ("WAT", 60),
    ("BRT", -180),
    ("BRST", -120),
    ("ART", -180),
    ("CLT", -240),
    ("AKST", -540),
    ("AKDT", -480),
    ("HST", -600),
    ("AST", -240),
    ("ADT", -180),
    ("NST", -210),
    ("NDT", -150),
    ("HDT", -540),
    ("IDT", 180),
    ("WITA", 480),
    ("WIT", 540),
    // Java in German
    ("MEZ", 60),
    ("MESZ", 120),
    ("OEZ", 120),
    ("OESZ", 180),
];

/// The other meanings of names, in the tz database and in Java: China, Cuba, Ireland, Israel, the
/// Philippines, Arabia and Bangladesh.
const OTHER_MEANINGS: [(&str, i32); 8] = [
    ("CST", 480),
    ("CST", -300),
    ("CDT", -240),
    ("IST", 60),
    ("IST", 120),
    ("PST", 480),
    ("AST", 180),
    ("BST", 360),
];

/// Names that are also English words or common abbreviations, such as those of taxes.
const WORDS: [&str; 21] = [
    "WET", "UT", "WEST", "EST", "TRT", "SGT", "ICT", "NPT", "GST", "SAST", "CAT", "EAT", "WAT",
    "BRT", "ART", "CLT", "HST", "AST", "ADT", "NST", "WIT",
];

/// A name of a zone, by its place in [`NAMES`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ZoneName(u8);

impl ZoneName {
    pub(super) fn text(self) -> &'static str {
        NAMES[usize::from(self.0)].0
    }

    pub(super) fn is_word(self) -> bool {
        WORDS.contains(&self.text())
    }

    /// The offsets in seconds that it may mean, the most common first.
    fn meanings(self) -> impl Iterator<Item = i32> {
        let others = OTHER_MEANINGS.into_iter().filter(move |(name, _)| *name == self.text());
        std::iter::once(NAMES[usize::from(self.0)]).chain(others).map(|(_, minutes)| minutes * 60)
    }

    fn seconds(self) -> i32 {
        NAMES[usize::from(self.0)].1 * 60
    }
}

pub(super) fn has_several_meanings(name: ZoneName) -> bool {
    name.seconds() != 0 && name.meanings().nth(1).is_some()
}

/// The offset that `zone` has under this name around a time, in seconds since 1970.
pub(super) fn offset_in(zone: &TimeZone, name: ZoneName, around: i64) -> Option<i32> {
    if !has_several_meanings(name) && !name.is_word() {
        return None;
    }
    // The time is not exact before the offset is known, and the clocks may change on that day.
    [0, -86_400, 86_400].into_iter().find_map(|shift| {
        let info = zone.to_offset_info(Timestamp::from_second(around + shift).ok()?);
        let seconds = info.offset().seconds();
        // An offset such as +08:00, and many zones of the tz database, have a number for a name.
        let is_unnamed = info.abbreviation().starts_with(['+', '-']);
        (info.abbreviation() == name.text() || is_unnamed && name.meanings().any(|m| m == seconds))
            .then_some(seconds)
    })
}

/// A zone behind a clock.
#[derive(Clone, Copy)]
pub(super) struct Zone {
    pub(super) seconds: i32,
    /// The name, if the offset comes from it alone.
    pub(super) name: Option<ZoneName>,
    /// Whether it is one word behind a blank, as the first word of a message is.
    pub(super) is_word: bool,
}

/// Reads the zone behind a clock; nothing is consumed where there is none.
#[inline]
pub(super) fn zone_behind_clock(scan: &mut Scan<'_>) -> Option<Zone> {
    let start = scan.at;
    let has_blank = scan.skip_blank();
    // Since 1979, the offset of every zone is a multiple of a quarter of an hour.
    let Some(found) = zone(scan).filter(|zone| !has_blank || zone.seconds % 900 == 0) else {
        scan.at = start;
        return None;
    };
    // Go writes `+0100 CET` or `+0300 +03`, Java `+01:00[Europe/Berlin]`: what follows says the
    // same again.
    let end = scan.at;
    let repeated = if !scan.skip(b' ') {
        scan.peek() == Some(b'[') && area(scan)
    } else if matches!(scan.peek(), Some(b'+' | b'-')) {
        has_blank && digits(scan) == Some(found.seconds)
    } else {
        name(scan).is_some_and(|name| {
            (has_blank || !name.is_word()) && name.meanings().any(|m| m == found.seconds)
        })
    };
    if !repeated {
        scan.at = end;
    }
    Some(Zone { is_word: found.is_word && has_blank && !repeated, ..found })
}

fn zone(scan: &mut Scan<'_>) -> Option<Zone> {
    match scan.peek()? {
        b'+' | b'-' => Some(Zone { seconds: digits(scan)?, name: None, is_word: true }),
        b'Z' | b'z' => {
            scan.at += 1;
            scan.ends_a_word().then_some(Zone { seconds: 0, name: None, is_word: true })
        }
        b'A'..=b'Z' => {
            let name = name(scan)?;
            let end = scan.at;
            // `GMT+01:00`, `UTC+2`
            let has_more = name.seconds() == 0 && matches!(scan.peek(), Some(b'+' | b'-'));
            if let Some(seconds) = has_more.then(|| digits(scan)).flatten() {
                return Some(Zone { seconds, name: None, is_word: false });
            }
            scan.at = end;
            Some(Zone { seconds: name.seconds(), name: Some(name), is_word: true })
        }
        _ => None,
    }
}

fn name(scan: &mut Scan<'_>) -> Option<ZoneName> {
    let length = scan.rest().iter().take(5).take_while(|byte| byte.is_ascii_uppercase()).count();
    let word = &scan.rest()[..length];
    // Every name ends in one of these letters, and few level words do.
    word.last().filter(|last| matches!(last, b'T' | b'C' | b'K' | b'B' | b'A' | b'Z'))?;
    let at = NAMES.iter().position(|(name, _)| name.as_bytes() == word)?;
    scan.at += length;
    scan.ends_a_word().then_some(ZoneName(at as u8))
}

/// `+1`, `+01`, `+0100`, `+01:00`; a sign that is followed by something else is no offset.
fn digits(scan: &mut Scan<'_>) -> Option<i32> {
    let sign = if scan.peek() == Some(b'-') { -1 } else { 1 };
    let start = scan.at;
    scan.at += 1;
    let (number, length) = scan.number(4)?;
    let (hours, minutes) = match length {
        1 | 2 => {
            let more = scan.rest().len() >= 3
                && scan.rest()[0] == b':'
                && scan.rest()[1..3].iter().all(u8::is_ascii_digit);
            let minutes = if more {
                scan.skip(b':').then(|| scan.number(2)).flatten().map_or(0, |(minutes, _)| minutes)
            } else {
                0
            };
            (number, minutes)
        }
        4 => (number / 100, number % 100),
        _ => return None,
    };
    // One digit alone is an offset only behind a name.
    let is_offset = hours <= 14
        && minutes < 60
        && scan.ends_a_word()
        && (length > 1 || start > 0 && scan.byte(start - 1).is_ascii_uppercase());
    is_offset.then_some(sign * (hours as i32 * 3600 + minutes as i32 * 60))
}

/// ` Europe/Berlin`, as PHP writes it: where the name begins. Nothing is consumed where there is
/// none.
pub(super) fn area_name(scan: &mut Scan<'_>) -> Option<usize> {
    const AREAS: [&[u8]; 10] = [
        b"Africa/",
        b"America/",
        b"Antarctica/",
        b"Arctic/",
        b"Asia/",
        b"Atlantic/",
        b"Australia/",
        b"Europe/",
        b"Indian/",
        b"Pacific/",
    ];
    let name = scan.rest().strip_prefix(b" ")?;
    name.first().filter(|first| matches!(first, b'A' | b'E' | b'I' | b'P'))?;
    AREAS.iter().find(|area| name.starts_with(area))?;
    let length = name
        .iter()
        .take_while(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'/' | b'_' | b'-'))
        .count();
    let begin = scan.at + 1;
    scan.at = begin + length;
    Some(begin)
}

/// `[Europe/Berlin]`
fn area(scan: &mut Scan<'_>) -> bool {
    let Some(length) = scan.rest().iter().take(40).position(|byte| *byte == b']') else {
        return false;
    };
    let is_area = scan.rest()[1..length]
        .iter()
        .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'/' | b'_' | b'-' | b'+'));
    let is_area =
        is_area && (scan.rest()[..length].contains(&b'/') || &scan.rest()[1..length] == b"UTC");
    scan.at += if is_area { length + 1 } else { 0 };
    is_area
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_is_read() {
        let names = NAMES.iter().chain(&OTHER_MEANINGS).map(|(name, _)| *name).chain(WORDS);
        for text in names {
            let found = name(&mut Scan { bytes: text.as_bytes(), at: 0 });
            assert_eq!(found.map(ZoneName::text), Some(text));
        }
    }
}
