//! Reads times as glibc, Java and .NET write them in other languages: `15-Mär-2026 18:04:02`,
//! `mer. 15 oct. 2025 18:04:02`, `15.10.2025 klo 18.04.02`, `2025年10月15日 下午6:04:02`.
//!
//! It is asked only where no common form fits. A time is a weekday, a date, and a clock, with small
//! words and punctuation between them.

use std::collections::HashMap;
use std::sync::LazyLock;

use super::clock::{self, Clock, translated_half, with_clock_of_java};
use super::parts::{Written, WrittenDate, date_of, month_day, with_year_behind};
use super::scan::Scan;

/// No name of a month or a weekday is longer.
const NAME_BYTES_MAX: usize = 24;
/// So many signs and words stand between a date and its clock at most.
const FILLERS_MAX: usize = 8;
/// "year" and "at", as they stand between a date and its clock.
const FILLERS: [&str; 10] =
    ["г.", "р.", "klo ", "kl. ", "kl ", "um ", "om ", "à ", "às ", "alle ore "];
const MONTH_SIGNS: [&str; 2] = ["月", "월"];
const DAY_SIGNS: [&str; 2] = ["日", "일"];

/// What a word of `names.txt` means. `mar` is both a month and a weekday.
#[derive(Clone, Copy, Default)]
struct Name {
    month: Option<u8>,
    is_weekday: bool,
}

static NAMES: LazyLock<HashMap<&[u8], Name, ahash::RandomState>> = LazyLock::new(|| {
    let mut names = HashMap::<_, Name, _>::default();
    let lines = include_str!("names.txt").lines().filter(|line| !line.starts_with('#'));
    for (meaning, words) in lines.filter_map(|line| line.split_once(' ')) {
        for word in words.split(' ') {
            let name = names.entry(word.as_bytes()).or_default();
            match meaning.parse() {
                Ok(month) => name.month = Some(month),
                Err(_) => name.is_weekday = true,
            }
        }
    }
    names
});

/// For the first two letters of the names, a bit for each third: see [`letter_number`].
static BEGINNINGS: LazyLock<[[u32; 27]; 27]> = LazyLock::new(|| {
    let mut beginnings = [[0; 27]; 27];
    for name in NAMES.keys().copied().chain([&b"den"[..]]) {
        let letter = |at: usize| letter_number(name.get(at).copied().unwrap_or(0));
        beginnings[letter(0)][letter(1)] |= 1 << letter(2);
    }
    beginnings
});

/// 1 to 26 for the letters of ASCII, else 0.
fn letter_number(byte: u8) -> usize {
    if byte.is_ascii_alphabetic() { usize::from(byte & 31) } else { 0 }
}

/// A place in a text that is read by characters.
#[derive(Clone, Copy)]
struct Reader<'t> {
    text: &'t str,
    scan: Scan<'t>,
}

/// Reads the time that `text` begins with.
#[inline]
pub(super) fn written(text: &str) -> Option<Written> {
    may_begin_date(text.as_bytes()).then(|| read(text)).flatten()
}

fn read(text: &str) -> Option<Written> {
    let mut start = Reader { text, scan: Scan { bytes: text.as_bytes(), at: 0 } };
    // glibc pads the Japanese and Korean months: ` 1月 09 10:08:14`.
    if start.scan.skip(b' ') {
        return start.attempt(Reader::numbered_month).and_then(|month| start.month_first(month));
    }
    start.scan.skip_text("西元");
    start.attempt(Reader::time).or_else(|| {
        start.weekday()?;
        start.scan.skip(b',');
        start.blanks().then_some(())?;
        start.scan.skip_text("den ");
        start.time()
    })
}

/// Turns most texts away at a small cost: every word of every line may be asked for.
fn may_begin_date(text: &[u8]) -> bool {
    match *text {
        [b'0'..=b'9', ..] => {
            let digits = text.iter().take(5).take_while(|byte| byte.is_ascii_digit()).count();
            matches!(digits, 1 | 2 | 4) && !is_address(text)
        }
        [first, second, ..] if first.is_ascii_alphabetic() && second.is_ascii_alphabetic() => {
            let third = text.get(2).copied().unwrap_or(0);
            BEGINNINGS[letter_number(first)][letter_number(second)] >> letter_number(third) & 1 == 1
                && has_number_soon(text)
        }
        _ => has_number_soon(text),
    }
}

/// Whether a text begins with more numbers between dots than a date has.
fn is_address(text: &[u8]) -> bool {
    let start = text.iter().take(16).take_while(|byte| matches!(byte, b'0'..=b'9' | b'.'));
    start.filter(|byte| **byte == b'.').count() > 2
}

/// Whether a number follows within two short words, as in every date.
fn has_number_soon(text: &[u8]) -> bool {
    let (mut blanks, mut before) = (0, 0);
    for &byte in text.iter().take(2 * NAME_BYTES_MAX) {
        match byte {
            b'0'..=b'9' => return true,
            b' ' if before == b' ' => {}
            b' ' if blanks < 2 => blanks += 1,
            b'a'..=b'z' | b'A'..=b'Z' | b'.' | b',' | b'-' | 0x80.. => {}
            _ => return false,
        }
        before = byte;
    }
    false
}

impl Reader<'_> {
    /// Reads something; nothing is consumed where it is not there.
    fn attempt<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        let mut ahead = *self;
        let found = read(&mut ahead)?;
        *self = ahead;
        Some(found)
    }

    fn time(&mut self) -> Option<Written> {
        // Swedish: `den 15 oktober 2025`
        self.scan.skip_text("den ");
        if let Some(month) = self.attempt(Reader::month) {
            return self.month_first(month);
        }
        let date = match self.scan.number(4)? {
            (year, 4) => self.year_first(year as i32)?,
            (day, 1 | 2) => {
                // Java 8 in Japanese: `10 15, 2025 6:04:02 午後`
                let is_java = matches!(self.scan.rest(), [b' ', _, _, b',', b' ', b'2', ..]);
                if is_java && self.scan.byte(self.scan.at + 1).is_ascii_digit() {
                    return self.month_first(day as u8);
                }
                self.day_first(day as u8)?
            }
            _ => return None,
        };
        self.with_clock(date)
    }

    /// Behind the month: ` 09 10:08:14`, ` 15, 2025 6:04:02 下午`, `15日 18:04:02`
    fn month_first(&mut self, month: u8) -> Option<Written> {
        self.scan.skip(b'.');
        self.blanks();
        let day = self.small_number()?;
        self.scan.skip_any(&DAY_SIGNS);
        let year = self.attempt(|ahead| {
            ahead.scan.skip(b',');
            ahead.blanks();
            ahead.scan.number(4).filter(|(_, digits)| *digits == 4)
        });
        let Some((year, _)) = year else { return self.with_clock(month_day(month, day)?) };
        let date = date_of(year as i32, month, day)?;
        self.fillers()?;
        with_clock_of_java(&mut self.scan, date)
    }

    /// Behind the year: `年10月15日`, `. 10. 15.`, `-okt-15`
    fn year_first(&mut self, year: i32) -> Option<WrittenDate> {
        if !self.scan.skip_any(&["年", "년"]) {
            self.separator()?;
        }
        self.blanks();
        let month = match self.attempt(Reader::month) {
            Some(month) => {
                self.separator();
                month
            }
            None => {
                let month = self.small_number()?;
                self.separator().filter(|sign| *sign != b' ').map(|_| month)?
            }
        };
        let day = self.small_number()?;
        self.scan.skip_any(&DAY_SIGNS);
        date_of(year, month, day)
    }

    /// Behind the day: `-Mär-2026`, ` de outubro de 2025`, `. Okt`, `. 10. 2025`
    fn day_first(&mut self, day: u8) -> Option<WrittenDate> {
        let sign = self.separator()?;
        if let Some(month) = self.attempt(Reader::month) {
            let year = self.attempt(|ahead| {
                ahead.separator()?;
                match ahead.scan.number(4)? {
                    (year, 4) => Some(year),
                    (year, 2) if !matches!(ahead.scan.peek()?, b':' | b'.') => Some(2000 + year),
                    _ => None,
                }
            });
            return year.map_or(month_day(month, day), |year| date_of(year as i32, month, day));
        }
        let second = self.small_number().filter(|_| sign != b' ')?;
        self.separator().filter(|next| *next == sign)?;
        match self.scan.number(4)? {
            (year, 4) if sign != b'/' && second <= 12 => date_of(year as i32, second, day),
            (third, 2 | 4) => Some(WrittenDate::Numbers(day, second, third as u16)),
            _ => None,
        }
    }

    /// What stands between the parts of a date: its sign, or else a blank.
    fn separator(&mut self) -> Option<u8> {
        let has_dot = self.scan.skip(b'.');
        let sign = b"-/".iter().copied().find(|sign| self.scan.skip(*sign));
        let has_blank = self.blanks();
        self.scan.skip_text("de ");
        sign.or(has_dot.then_some(b'.')).or(has_blank.then_some(b' '))
    }

    /// What stands between a date and its clock.
    fn fillers(&mut self) -> Option<()> {
        let start = self.scan.at;
        for _ in 0..FILLERS_MAX {
            let is_filler = self.blanks()
                || self.scan.skip_any(&[",", ".", "-", ":", ";", "|", "[", "]", "(", ")"])
                || self.scan.skip_any(&FILLERS)
                || self.attempt(Reader::weekday).is_some();
            if !is_filler {
                break;
            }
        }
        // `T` as in ISO 8601, or nothing behind 日
        let touches = self.scan.at == start && self.scan.byte(start - 1).is_ascii();
        (!touches || self.scan.skip(b'T')).then_some(())
    }

    fn with_clock(&mut self, date: WrittenDate) -> Option<Written> {
        self.fillers()?;
        let is_afternoon = translated_half(&mut self.scan);
        self.blanks();
        let clock = self
            .attempt(|ahead| ahead.clock_with_colons(date))
            .or_else(|| self.attempt(Reader::clock_with_units))
            .or_else(|| self.attempt(Reader::clock_with_dots))?;
        // date(1) in Italian: `18:04:02, CET`
        if [", CET", ", CEST", ", UTC"].iter().any(|zone| { self.scan }.skip_text(zone)) {
            self.scan.at += 1;
        }
        let written = Clock { is_afternoon, ..clock }.on(date, &mut self.scan)?;
        Some(with_year_behind(&mut self.scan, written))
    }

    fn clock_with_colons(&mut self, date: WrittenDate) -> Option<Clock> {
        let start = self.scan.at;
        let clock = clock::clock(&mut self.scan, date)?;
        let colons = self.scan.bytes[start..self.scan.at].iter().filter(|b| **b == b':').count();
        // Many names of months are also words: "set 5 10:20" is no time.
        (colons > usize::from(matches!(date, WrittenDate::MonthDay(..)))).then_some(clock)
    }

    /// `18时04分02秒`, `6시 04분 02초`, `18 h 04 min 02 s`
    fn clock_with_units(&mut self) -> Option<Clock> {
        let mut part = |units: &[&str]| {
            self.blanks();
            let number = self.small_number()?;
            self.blanks();
            self.scan.skip_any(units).then_some(number)
        };
        let (hour, minute) = (part(&["时", "時", "시", "h "])?, part(&["分", "분", "min "])?);
        Some(Clock { hour, minute, second: part(&["秒", "초", "s"])?, ..Clock::default() })
    }

    /// `18.04.02` in Danish, Finnish and Italian, `kl. 18.04` in Norwegian
    fn clock_with_dots(&mut self) -> Option<Clock> {
        let before = &self.scan.bytes[..self.scan.at];
        let is_announced = before.ends_with(b"kl. ") || before.ends_with(b"klo ");
        let hour = self.small_number()?;
        let minute = self.scan.skip(b'.').then(|| self.scan.two()).flatten()?;
        if !self.scan.skip(b'.') {
            return is_announced.then_some(Clock { hour, minute, ..Clock::default() });
        }
        let second = self.scan.two()?;
        let end = self.scan.at;
        let nanos = clock::fraction(&mut self.scan, true);
        let is_clock = match self.scan.at - end {
            // `2026-12-01 1.20.30 released` names a version. No language that writes dots in a
            // clock puts the year first, but a program may.
            0 => {
                !before.iter().take(4).all(u8::is_ascii_digit)
                    || !matches!(self.scan.rest(), [b' ', b'a'..=b'z', ..])
            }
            // `10.20.30.40` is an address.
            length => length >= ".123".len(),
        };
        is_clock.then_some(Clock { hour, minute, second, nanos, is_afternoon: None })
    }

    /// `Okt`, `октября`, `10月`
    fn month(&mut self) -> Option<u8> {
        if self.scan.peek()?.is_ascii_digit() { self.numbered_month() } else { self.name()?.month }
    }

    fn numbered_month(&mut self) -> Option<u8> {
        let month = self.small_number()?;
        self.scan.skip_any(&MONTH_SIGNS).then_some(month)
    }

    fn weekday(&mut self) -> Option<()> {
        // Wednesday and Thursday in Norwegian have a dot.
        let is_english = matches!(self.scan.rest(), [b'o' | b'O', b'n', b' ', ..])
            || matches!(self.scan.rest(), [b't' | b'T', b'o', b' ', ..]);
        self.name().filter(|name| name.is_weekday && !is_english)?;
        self.scan.skip_any(&[".", "-feira"]);
        Some(())
    }

    /// The word here, if it names a month or a weekday.
    fn name(&mut self) -> Option<Name> {
        let (mut lower, mut length) = ([0; NAME_BYTES_MAX], 0);
        for letter in self.text.get(self.scan.at..)?.chars().take_while(|c| c.is_alphabetic()) {
            self.scan.at += letter.len_utf8();
            let letter = match letter.is_ascii() {
                true => letter.to_ascii_lowercase(),
                false => letter.to_lowercase().next()?,
            };
            length += letter.encode_utf8(lower.get_mut(length..length + letter.len_utf8())?).len();
        }
        (length > 0).then(|| NAMES.get(&lower[..length]).copied()).flatten()
    }

    fn small_number(&mut self) -> Option<u8> {
        self.scan.number(2).map(|(number, _)| number as u8)
    }

    /// Skips the blanks that part and pad names; false if there are none.
    fn blanks(&mut self) -> bool {
        const BLANKS_MAX: usize = 4;
        (0..BLANKS_MAX).take_while(|_| self.scan.skip_blank()).count() > 0
    }
}
