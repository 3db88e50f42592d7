//! Decides whether a word behind a clock is its zone or the first word of the message:
//! `10:00:00 EST [91] LOG:` or `10:00:00 EST delivery planned`.
//!
//! The evidence, in this order:
//!
//! 1. The place. The time ends behind the word, or more of a line's head follows.
//! 2. The envelope. One of the two readings is its time.
//! 3. The other lines with a time of the same shape. A logger writes a zone in all lines or in
//!    none.
//! 4. The word. `CEST`, `+0100` and the name of the sender's zone are zones; `CAT` and `+10` are
//!    not.

use std::collections::HashMap;
use std::mem::{Discriminant, discriminant};
use std::sync::Arc;

use super::local_time::is_prompt;
use super::parts::{Written, WrittenDate};
use super::zones::{self, ZoneName};
use super::{LINES_COMPARED_MAX, TimestampParser, partial};
use crate::severity::severity_of_word;

/// The time of a line begins within so many words; the time of an envelope has seven.
const WORDS_BEFORE_MAX: usize = 16;
/// A word such as `EST` is a zone if all lines have it, before so many different words.
const FOLLOWERS_MIN: usize = 3;

/// The kind of a date, and the length of the time without its zone.
type Shape = (Discriminant<WrittenDate>, usize);

/// What the lines have behind their clocks.
#[derive(Debug, Default)]
pub(super) struct ZoneUses(HashMap<Shape, Uses, ahash::RandomState>);

#[derive(Debug, Default)]
struct Uses {
    lines: usize,
    words: Vec<WordUses>,
}

#[derive(Debug)]
struct WordUses {
    word: Word,
    lines: usize,
    /// Whether it is a zone by its place in one of the lines.
    is_placed: bool,
    /// The first different words that follow it.
    followers: Vec<Box<str>>,
}

/// What may be a zone.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Word {
    name: Option<ZoneName>,
    seconds: i32,
}

impl Word {
    fn of(written: &Written) -> Option<Word> {
        Some(Word { name: written.zone_name, seconds: written.offset_seconds? })
    }

    /// Whether both may be one zone, in winter or in summer.
    fn is_like(self, other: Word) -> bool {
        let initial = |word: Word| word.name.and_then(|name| name.text().bytes().next());
        let is_british =
            |word: Word| word.name.is_some_and(|name| ["GMT", "BST"].contains(&name.text()));
        (initial(self) == initial(other) || is_british(self) && is_british(other))
            && self.seconds.abs_diff(other.seconds) <= 3600
    }
}

fn shape(written: &Written) -> Shape {
    (discriminant(&written.date), written.before_zone.unwrap_or(written.end))
}

impl ZoneUses {
    fn of(lines: &str) -> ZoneUses {
        let mut uses = ZoneUses::default();
        for line in lines.lines().take(LINES_COMPARED_MAX) {
            let mut from = 0;
            for at in partial::word_starts(line).take(WORDS_BEFORE_MAX) {
                let written = (at >= from).then(|| partial::written_at(line, at)).flatten();
                let Some(written) = written else { continue };
                from = at + written.end;
                // A time with a certain zone may be that of an envelope.
                if written.offset_seconds.is_none() || written.before_zone.is_some() {
                    uses.0.entry(shape(&written)).or_default().add(&written, &line[from..]);
                    break;
                }
            }
        }
        uses
    }
}

impl Uses {
    fn add(&mut self, written: &Written, after: &str) {
        self.lines += 1;
        let Some(word) = Word::of(written) else { return };
        let at = self.words.iter().position(|uses| uses.word == word).unwrap_or_else(|| {
            self.words.push(WordUses { word, lines: 0, is_placed: false, followers: Vec::new() });
            self.words.len() - 1
        });
        let uses = &mut self.words[at];
        uses.lines += 1;
        uses.is_placed |= is_place_of_zone(after);
        let follower = after.split_whitespace().next().unwrap_or_default();
        let is_new = !uses.followers.iter().any(|known| **known == *follower);
        if is_new && uses.followers.len() < FOLLOWERS_MIN {
            uses.followers.push(follower.into());
        }
    }

    /// Whether the lines show that a word is a zone, or that it is none.
    fn verdict(&self, word: Word, is_ambiguous: bool) -> Option<bool> {
        let alike = || self.words.iter().filter(|uses| uses.word.is_like(word));
        let with: usize = alike().map(|uses| uses.lines).sum();
        let without = self.lines - with;
        if without > with.max(1) || is_ambiguous && without == with.max(1) {
            return Some(false);
        }
        let followers: usize = alike().map(|uses| uses.followers.len()).sum();
        let is_zone =
            alike().any(|uses| uses.is_placed) || followers >= FOLLOWERS_MIN && with > 4 * without;
        is_zone.then_some(true)
    }
}

/// Whether the text behind a word shows that the word ends a time.
fn is_place_of_zone(after: &str) -> bool {
    const HEAD_BYTES_MAX: usize = 200;
    match after.as_bytes() {
        [] | [b']' | b')' | b'>' | b'"' | b'\'' | b'|' | b';' | b'\t' | b'\r' | b'\n', ..] => true,
        // PostgreSQL's csvlog, and its `%t:%r:%u@%d:` on Amazon RDS; Cisco's `EST: %LINK-3-UPDOWN`
        [b',' | b':', b' ', next, ..] => matches!(next, b'%' | b'['),
        [b',' | b':', ..] => true,
        [b' ', b'[' | b'|' | b'<' | b' ', ..] | [b' '] | [b' ', b'-' | b':', b' ', ..] => true,
        [b' ', ..] => {
            let is_level = |word: &str| {
                !word.chars().any(char::is_lowercase) && severity_of_word(word).is_some()
            };
            let head = &after[1..after.floor_char_boundary(HEAD_BYTES_MAX)];
            let first = head.bytes().take_while(|byte| !matches!(byte, b' ' | b':')).count();
            // Any `log_line_prefix` of PostgreSQL ends before `LOG:  ` or the like.
            let mut colons = memchr::memchr_iter(b':', head.as_bytes());
            is_level(&head[..first])
                || colons.find(|at| head[*at..].starts_with(":  ")).is_some_and(|at| {
                    head[..at].rsplit([' ', ':', ']']).next().is_some_and(is_level)
                })
        }
        _ => false,
    }
}

impl TimestampParser<'_> {
    /// Whether the word behind the clock of the time that `text` begins with is a zone.
    pub(super) fn is_zone(&self, text: &str, written: &Written) -> bool {
        let (Some(word), Some(start)) = (Word::of(written), written.before_zone) else {
            return true;
        };
        let after = &text[written.end..];
        if is_place_of_zone(after) {
            return true;
        }
        // `CAT-5 cable`, `+10% load`, `-05.2 degrees`
        if !after.starts_with([' ', ':', ',']) && (word.name.is_none() || after.len() > 1) {
            return false;
        }
        if let Some(verdict) = self.verdict_of_envelope(written) {
            return verdict;
        }
        let is_word = match word.name {
            // Behind `EST`, a capital shows that the message begins there.
            Some(name) if name.text() == "EST" => {
                !after.trim_start().starts_with(char::is_uppercase)
            }
            Some(name) => name.is_word(),
            None => written.end - start < " +0100".len(),
        };
        let is_ambiguous = is_word
            || word.name.is_none_or(|name| name.is_word() || zones::has_several_meanings(name));
        let uses = self.seen.zone_uses.get_or_init(|| Arc::new(ZoneUses::of(self.lines)));
        let verdict = uses.0.get(&shape(written)).and_then(|uses| uses.verdict(word, is_ambiguous));
        verdict.unwrap_or_else(|| !is_word || self.is_told_zone(word, written))
    }

    /// Whether `AM` or `PM` behind a clock is its half of the day, and not a word of the message.
    /// A logger writes it in all lines or in none.
    pub(super) fn is_half(&self, text: &str, written: &Written) -> bool {
        let has_halves = || {
            let times = self.lines.lines().take(LINES_COMPARED_MAX).filter_map(partial::leading);
            let (with, without): (Vec<_>, Vec<_>) = times.partition(|it| it.before_half.is_some());
            with.len() > without.len() || without.is_empty()
        };
        is_place_of_zone(&text[written.end..]) || *self.seen.has_halves.get_or_init(has_halves)
    }

    fn verdict_of_envelope(&self, written: &Written) -> Option<bool> {
        let envelope = self.stamped()?;
        let WrittenDate::YearMonthDay(year, month, day) = written.date else { return None };
        let fits = |written: &Written| {
            self.on(written, (year, month, day)).is_some_and(|time| is_prompt(time, envelope))
        };
        let (with, without) = (fits(written), fits(&written.without_zone()));
        (with != without).then_some(with)
    }

    /// Whether the zone that the sender names has this name or offset at that time.
    fn is_told_zone(&self, word: Word, written: &Written) -> bool {
        let seconds = match written.date {
            WrittenDate::YearMonthDay(year, month, day) => partial::days(year, month, day) * 86_400,
            _ => (self.end.get().0 / 1_000_000_000) as i64,
        };
        let zone = &*self.zone.borrow();
        self.knows_zone()
            && match word.name {
                Some(name) => zones::offset_in(zone, name, seconds).is_some(),
                None => jiff::Timestamp::from_second(seconds)
                    .is_ok_and(|time| zone.to_offset(time).seconds() == word.seconds),
            }
    }
}
