//! Cuts the head of one line into *tokens*: its time, its level, columns, and the signs between.

use std::ops::Range;

use crate::line_formats::Part;
use crate::lines::head::layouts::{closing_bracket, enclosed_length};
use crate::lines::head::{self, Head, groups};
use crate::timestamps::TimestampParser;

/// A time that the general rules do not find stands behind at most so many words.
const WORDS_BEFORE_TIME_MAX: usize = 6;
const BYTES_BEFORE_TIME_MAX: usize = 200;

#[derive(Clone, Debug)]
pub(super) struct Token<'t> {
    /// A column has the name that the general rules give its value, or an empty one.
    pub(super) part: Part,
    pub(super) value: &'t str,
    pub(super) has_blank_before: bool,
}

/// A line with the tokens of its head.
#[derive(Clone, Debug)]
pub(super) struct CutLine<'t> {
    pub(super) line: &'t str,
    pub(super) tokens: Vec<Token<'t>>,
    /// Where the last token ends.
    pub(super) end: usize,
    /// Whether the line alone shows that this is a head.
    pub(super) is_sure: bool,
}

/// A part of a line whose meaning is known.
type Claim = (Range<usize>, Part);

impl<'t> CutLine<'t> {
    /// None if the line has neither a time nor a level.
    pub(super) fn of(line: &'t str, times: &TimestampParser<'_>) -> Option<CutLine<'t>> {
        let guessed = head::guess(line, times);
        let start = guessed.time.map(|time| line.len() - time.len());
        let has_head = guessed.end > 0 && (start.is_some() || guessed.level.is_some());
        if has_head && (start.is_some() || find_time(&line[..guessed.end], times).is_none()) {
            let time = start.and_then(|at| Some(at..at + times.end_of_time(&line[at..])?));
            let end = line[..guessed.end].trim_end_matches(' ').len();
            let tokens = cut(line, 0..end, &claims(line, time, &guessed));
            return Some(CutLine { line, tokens, end, is_sure: !guessed.is_time_doubtful });
        }

        // What follows such a time is read as if the line began there.
        let time = find_time(line, times)?;
        let from_time = head::guess(&line[time.start..], times);
        let end = line[..time.end.max(time.start + from_time.end)].trim_end_matches(' ').len();
        let shifted = claims(&line[time.start..], None, &from_time).into_iter();
        let shifted = shifted.map(|(at, part)| (at.start + time.start..at.end + time.start, part));
        let mut claims = Vec::from_iter(shifted.filter(|(at, _)| at.start >= time.end));
        claims.push((time, Part::Time));
        Some(CutLine { line, tokens: cut(line, 0..end, &claims), end, is_sure: false })
    }

    /// The text behind its head.
    pub(super) fn rest(&self) -> &'t str {
        &self.line[self.end..]
    }

    pub(super) fn has(&self, part: &Part) -> bool {
        self.tokens.iter().any(|token| token.part == *part)
    }

    /// Adds so many bytes of the rest to the head.
    pub(super) fn extend(&mut self, length: usize) {
        self.tokens.extend(cut(self.line, self.end..self.end + length, &[]));
        self.end += length;
    }

    /// Keeps so many tokens.
    pub(super) fn truncate(&mut self, count: usize) {
        self.tokens.truncate(count);
        let start = |value: &str| value.as_ptr().addr() - self.line.as_ptr().addr();
        self.end = self.tokens.last().map_or(0, |last| start(last.value) + last.value.len());
    }
}

/// Equal for tokens that one layout can read.
pub(super) fn shape_of(tokens: &[Token<'_>]) -> String {
    String::from_iter(tokens.iter().map(|token| match &token.part {
        Part::Time => "\u{1}",
        Part::Level => "\u{2}",
        Part::Column { .. } => "\u{3}",
        _ => token.value,
    }))
}

/// The first time with a date at the start of a word.
fn find_time(line: &str, times: &TimestampParser<'_>) -> Option<Range<usize>> {
    let bytes = &line.as_bytes()[..line.len().min(BYTES_BEFORE_TIME_MAX)];
    let is_start = |at: &usize| {
        bytes[*at].is_ascii_alphanumeric() && (*at == 0 || b" \t[(|<\"".contains(&bytes[at - 1]))
    };
    let time = (0..bytes.len()).filter(is_start).find_map(|at| {
        let length = times.end_of_time(&line[at..])?;
        let text = &line[at..at + length];
        (text.contains(':') && text.contains([' ', 'T', '_', '/', '-'])).then_some(at..at + length)
    })?;
    let last_cell = line[..time.start].rsplit('\t').next().unwrap_or_default();
    (last_cell.split_whitespace().count() <= WORDS_BEFORE_TIME_MAX).then_some(time)
}

/// The places of what the general rules have read from a head.
fn claims(line: &str, time: Option<Range<usize>>, head: &Head<'_>) -> Vec<Claim> {
    let place = |text: &str| {
        let start = text.as_ptr().addr().checked_sub(line.as_ptr().addr())?;
        Some(start..start + text.len()).filter(|it| it.end <= head.end && !it.is_empty())
    };
    let of_letter = Some(head.level_at.0..head.level_at.1).filter(|it| !it.is_empty());
    let level = head.level.as_ref().and_then(|level| place(&level.text).or(of_letter));
    let service = head.service.and_then(place).map(|at| (at, Part::column("service", false)));
    let anchors =
        time.map(|at| (at, Part::Time)).into_iter().chain(level.map(|at| (at, Part::Level)));
    let mut all = Vec::from_iter(anchors);
    let is_pair = |at: &Range<usize>| line[..at.start].ends_with('=');
    all.extend(service.filter(|(at, _)| !is_pair(at)));

    for field in &head.fields {
        let value = field.value.to_text();
        let is_free =
            |at: &Range<usize>| all.iter().all(|(it, _)| it.end <= at.start || at.end <= it.start);
        let is_word = |at: &Range<usize>| {
            !line[..at.start].ends_with(char::is_alphanumeric)
                && !line[at.end..].starts_with(char::is_alphanumeric)
        };
        // A number has lost its place when it was parsed.
        let mut places = line[..head.end].match_indices(&*value).map(|(at, it)| at..at + it.len());
        let found = place(&value).or_else(|| places.find(|at| is_word(at) && is_free(at)));
        let found = found.filter(|at| !at.is_empty() && is_free(at) && !is_pair(at));
        all.extend(found.map(|at| (at, Part::column(&field.key, value.contains(' ')))));
    }
    all
}

/// Cuts a part of a line.
pub(super) fn cut<'t>(line: &'t str, within: Range<usize>, claims: &[Claim]) -> Vec<Token<'t>> {
    let mut cutter =
        Cutter { line, at: within.start, end: within.end, claims, tokens: Vec::new(), depth: 0 };
    while cutter.at < cutter.end {
        cutter.next();
    }
    cutter.tokens
}

struct Cutter<'t, 'c> {
    line: &'t str,
    at: usize,
    end: usize,
    claims: &'c [Claim],
    tokens: Vec<Token<'t>>,
    /// The number of open brackets.
    depth: usize,
}

impl Cutter<'_, '_> {
    fn push(&mut self, part: Part, length: usize) {
        let has_blank_before = self.line[..self.at].ends_with(' ');
        self.tokens.push(Token {
            part,
            value: &self.line[self.at..self.at + length],
            has_blank_before,
        });
        self.at += length;
    }

    fn push_sign(&mut self, length: usize) {
        self.push(Part::Text(self.line[self.at..self.at + length].to_owned()), length);
    }

    fn next(&mut self) {
        if let Some((range, part)) = self.claims.iter().find(|(range, _)| range.start == self.at) {
            return self.push(part.clone(), range.len());
        }
        let starts = self.claims.iter().map(|(range, _)| range.start).filter(|at| *at > self.at);
        let free = &self.line[self.at..starts.min().unwrap_or(self.end).min(self.end)];
        let first = free.chars().next().expect("the free text is not empty");
        let begins_cell = self.at == 0 || self.line[..self.at].ends_with('\t');
        match free.find('\t') {
            Some(length) if begins_cell && free[..length].contains(char::is_alphanumeric) => {
                self.push(Part::column("", false), length);
            }
            _ if first == ' ' => self.at += 1,
            _ if u8::try_from(first).is_ok_and(|it| closing_bracket(it).is_some()) => {
                self.brackets();
            }
            _ if first.is_alphanumeric()
                || "_/$@".contains(first) && free.len() > 1 && self.begins_word() =>
            {
                self.word(free);
            }
            _ => {
                self.depth -= usize::from(self.depth > 0 && "])>}".contains(first));
                self.push_sign(first.len_utf8());
            }
        }
    }

    fn begins_word(&self) -> bool {
        !self.line[..self.at].ends_with(char::is_alphanumeric)
    }

    /// Takes brackets as one column, unless only a part of their text has a meaning.
    fn brackets(&mut self) {
        let start = self.at + 1;
        let length = enclosed_length(&self.line[start..self.end], self.line.as_bytes()[self.at]);
        self.push_sign(1);
        let content = length.map(|length| &self.line[start..start + length]);
        let within = |(range, _): &&Claim| {
            content.is_some_and(|it| (start..start + it.len()).contains(&range.start))
        };
        let claim = self.claims.iter().find(within);
        let Some(content) = content.filter(|content| {
            claim.is_none_or(|(range, part)| {
                matches!(part, Part::Column { .. })
                    && (range.len() == content.trim().len() || groups::pairs(content).is_some())
            })
        }) else {
            self.depth += 1;
            return;
        };
        let named = claim.filter(|(range, _)| range.len() == content.trim().len());
        let name = if let Some((_, Part::Column { name, .. })) = named { &**name } else { "" };
        self.at += content.len() - content.trim_start().len();
        self.push(Part::column(name, false), content.trim().len());
        self.at = start + content.len();
        self.push_sign(1);
    }

    fn word(&mut self, free: &str) {
        let word = free.split([' ', '\t', '|', '[', ']', '(', ')', '"']).next().unwrap_or(free);
        // Python names a function `<module>` in `app:<module>:9`.
        let word = match word.contains(":<") && word.contains(">:") {
            true => word,
            false => word.split(['<', '>']).next().unwrap_or(word),
        };
        let is_pair = word.ends_with('=') && word.len() < free.len();
        let bare = word.trim_end_matches([':', ',', ';', '-', '#', '=', '/', '.', '*']);
        let length = if is_pair || bare.is_empty() { word.len() } else { bare.len() };

        // The name of a thread may have any number of words.
        if self.depth > 0
            && let Some(Token { part: Part::Column { name, has_blanks }, value, .. }) =
                self.tokens.last_mut()
            && name.is_empty()
        {
            let start = value.as_ptr().addr() - self.line.as_ptr().addr();
            self.at += length;
            (*value, *has_blanks) = (&self.line[start..self.at], true);
            return;
        }
        self.push(Part::column("", false), length);
    }
}
