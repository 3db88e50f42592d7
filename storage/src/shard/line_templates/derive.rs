//! Derives the template of a line, by searching it for the fields of its row.
//!
//! A reference replaces only bytes that equal its text, so every result gives the line again. The
//! rules here only decide how many lines get the same template.

use std::cmp::Reverse;
use std::ops::Range;

use memchr::memmem;

use super::Lines;
use super::fields::{DAY_MINUTES, DIGITS_MAX, Fields, Reference, Spelling};
use super::template::Template;
use crate::model::column;

/// Longer values are searched before the time, because they may contain it. Shorter ones may equal
/// a part of it.
const SHORT_BYTES_MAX: usize = 12;
/// A value is replaced so often at most, so that the work does not grow with its repetitions.
const REPLACED_MAX: usize = 2;
/// So many attributes in the map of a row are searched, so that the work grows only with the line.
const ENTRIES_MAX: u16 = 256;
/// The offsets of time zones are multiples of this.
const ZONE_STEP_MINUTES: u16 = 15;

pub(super) fn template(line: &str, fields: &mut Fields<'_>, row: usize) -> Template {
    let mut search = LineSearch { line: line.as_bytes(), fields, row, found: Vec::new() };
    if !search.find_original() {
        search.find_fields();
    }
    search.finish(line)
}

/// The template of a value of JSON that no field has as it is written: a message, a time, an id,
/// or the number in the column `own` with further zeros. None if it is none of these.
pub(super) fn value_template(
    value: &str,
    own: Option<usize>,
    fields: &mut Fields<'_>,
    row: usize,
) -> Option<Template> {
    let ids = [column::TRACE_ID, column::SPAN_ID].map(|name| fields.number_of(name));
    let messages = [fields.original_column(), Some(column::BODY)];
    let messages = messages.map(|name| fields.number_of(name?));
    let mut search = LineSearch { line: value.as_bytes(), fields, row, found: Vec::new() };
    for number in messages.into_iter().flatten() {
        let message = Reference::Column { number, spelling: Spelling::Json };
        // A short message may stand in another value by chance.
        if 2 * search.fields.text(message, row).len() >= value.len() {
            search.find(message, stands_alone);
        }
    }
    for number in ids.into_iter().chain([own]).flatten() {
        search.find_field(Reference::Column { number, spelling: Spelling::Places(0) });
    }
    search.find_time();
    (!search.found.is_empty()).then(|| search.finish(value))
}

struct LineSearch<'s, 'a> {
    line: &'s [u8],
    fields: &'s mut Fields<'a>,
    row: usize,
    /// The bytes that references replace, in order.
    found: Vec<(Range<usize>, Reference)>,
}

impl LineSearch<'_, '_> {
    /// Whether the line is the end of the original, which has an envelope before it.
    fn find_original(&mut self) -> bool {
        let original = self.fields.text(Reference::Original(0), self.row);
        let envelope = original.strip_suffix(self.line).filter(|_| !self.line.is_empty());
        let start = envelope.and_then(|envelope| u16::try_from(envelope.len()).ok());
        self.found.extend(start.map(|start| (0..self.line.len(), Reference::Original(start))));
        start.is_some()
    }

    fn finish(self, line: &str) -> Template {
        let mut template = Template::default();
        let mut done = 0;
        for (bytes, reference) in self.found {
            template.push_literal(&line[done..bytes.start]);
            template.push_reference(reference, self.fields);
            done = bytes.end;
        }
        template.push_literal(&line[done..]);
        template
    }

    fn find_fields(&mut self) {
        let column = |number| Reference::Column { number, spelling: Spelling::Places(0) };
        let entry = |(place, _)| Reference::Entry { place, is_escaped: false };
        let entries = (0..ENTRIES_MAX).zip(self.fields.entries(self.row)).map(entry);
        let all = (0..self.fields.len()).map(column).chain(entries);
        let mut sized = Vec::from_iter(all.map(|it| (self.fields.text(it, self.row).len(), it)));
        sized.retain(|(bytes, _)| *bytes > 0);
        sized.sort_by_key(|(bytes, _)| Reverse(*bytes));
        let short = sized.partition_point(|(bytes, _)| *bytes > SHORT_BYTES_MAX);
        sized[..short].iter().for_each(|(_, field)| self.find_field(*field));
        self.find_time();
        sized[short..].iter().for_each(|(_, field)| self.find_field(*field));
    }

    /// Replaces a field in the first of its spellings that the line has.
    fn find_field(&mut self, field: Reference) {
        let (plain, json) = match field {
            Reference::Column { number, .. } => {
                let places_max = if self.fields.has_doubles(number) { DIGITS_MAX } else { 0 };
                (0..=places_max, Reference::Column { number, spelling: Spelling::Json })
            }
            Reference::Entry { place, .. } => (0..=0, Reference::Entry { place, is_escaped: true }),
            _ => return,
        };
        let with_places = |places| match field {
            Reference::Column { number, .. } => {
                Reference::Column { number, spelling: Spelling::Places(places) }
            }
            _ => field,
        };
        let is_json = self.fields.lines == Lines::Application && self.line.starts_with(b"{");
        // A double without places would fit the start of a longer one.
        let first = (is_json && *plain.end() > 0).then_some(json);
        let others = plain.rev().map(with_places).chain(is_json.then_some(json));
        let mut spellings = first.into_iter().chain(others);
        spellings.any(|spelling| self.find(spelling, stands_alone).is_some());
    }

    fn find_time(&mut self) {
        let clock = self.zone().and_then(|ahead| self.find(Reference::Clock(ahead), stands_alone));
        // The digits of milliseconds follow those of seconds directly.
        let begins_number = |line: &[u8], bytes: &Range<usize>| is_edge(line, bytes.start);
        let Some(end) = clock.or_else(|| self.find(Reference::Seconds, begins_number)) else {
            return;
        };
        let start = end + usize::from(matches!(self.line.get(end), Some(b'.' | b',' | b':')));
        let number = self.found.partition_point(|(bytes, _)| bytes.start < end);
        let rest = self.line.get(start..self.gap(number).end).unwrap_or_default();
        let nanos = self.fields.text(Reference::Fraction(DIGITS_MAX), self.row);
        let digits = rest.iter().zip(nanos).take_while(|(one, other)| one == other).count();
        if digits > 0 {
            self.found.insert(number, (start..start + digits, Reference::Fraction(digits as u16)));
        }
    }

    /// How many minutes the first clock time of the line with the seconds of the row is ahead.
    fn zone(&mut self) -> Option<u16> {
        let gaps: Vec<Range<usize>> = (0..=self.found.len()).map(|at| self.gap(at)).collect();
        let in_utc = self.fields.text(Reference::Clock(0), self.row);
        let (utc_minutes, seconds) = (minutes_of(&in_utc[..5])?, &in_utc[5..]);
        gaps.into_iter().map(|gap| &self.line[gap]).find_map(|text| {
            memmem::find_iter(text, seconds).find_map(|at| {
                let minutes = minutes_of(&text[at.checked_sub(5)?..at])?;
                let ahead = (minutes + DAY_MINUTES - utc_minutes) % DAY_MINUTES;
                ahead.is_multiple_of(ZONE_STEP_MINUTES).then_some(ahead)
            })
        })
    }

    /// Replaces the text of a reference where it fits. Returns the end of its first place.
    fn find(
        &mut self,
        reference: Reference,
        fits: fn(&[u8], &Range<usize>) -> bool,
    ) -> Option<usize> {
        let (mut first_end, mut replaced, mut number) = (None, 0, 0);
        while number <= self.found.len() && replaced < REPLACED_MAX {
            let (gap, line) = (self.gap(number), self.line);
            let text = self.fields.text(reference, self.row);
            let place = (!text.is_empty() && text.len() <= gap.len()).then(|| {
                // A long message mostly ends its line, and its searcher is slow to build.
                let at_end = gap.end - text.len()..gap.end;
                if 3 * text.len() > gap.len()
                    && line[at_end.clone()] == *text
                    && fits(line, &at_end)
                {
                    return Some(at_end);
                }
                let starts = memmem::find_iter(&line[gap.clone()], text).map(|at| gap.start + at);
                starts.map(|start| start..start + text.len()).find(|bytes| fits(line, bytes))
            });
            if let Some(bytes) = place.flatten() {
                first_end.get_or_insert(bytes.end);
                self.found.insert(number, (bytes, reference));
                replaced += 1;
            }
            number += 1;
        }
        first_end
    }

    /// The bytes that no reference replaces before the one with this number, or after the last.
    fn gap(&self, number: usize) -> Range<usize> {
        let start = number.checked_sub(1).map_or(0, |before| self.found[before].0.end);
        start..self.found.get(number).map_or(self.line.len(), |(bytes, _)| bytes.start)
    }
}

/// The minutes of `HH:MM`.
fn minutes_of(clock: &[u8]) -> Option<u16> {
    let [h1, h2, b':', m1, m2] = *clock else { return None };
    let number = |tens: u8, ones: u8| {
        let digit = |byte: u8| byte.is_ascii_digit().then(|| u16::from(byte - b'0'));
        Some(digit(tens)? * 10 + digit(ones)?)
    };
    Some(number(h1, h2)? * 60 + number(m1, m2)?)
}

/// Whether some bytes are no part of a longer word or number.
fn stands_alone(line: &[u8], bytes: &Range<usize>) -> bool {
    is_edge(line, bytes.start) && is_edge(line, bytes.end)
}

fn is_edge(line: &[u8], at: usize) -> bool {
    let pair = at.checked_sub(1).and_then(|before| line.get(before..=at));
    pair.is_none_or(|pair| {
        !pair.iter().all(u8::is_ascii_digit) && !pair.iter().all(u8::is_ascii_alphabetic)
    })
}
