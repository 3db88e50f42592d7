//! Gathers the lines that are read together.
//!
//! An *input* is a body of lines, or the messages that have the same origin: a file that a shipper
//! reads, a stream of a container. The reader treats the lines of both like a file.

use std::borrow::Cow;
use std::collections::HashMap;
use std::ops::Range;

use needle_storage::model::colours::colour_codes;

use super::messages::Message;
use crate::lines::envelope;
use crate::lines::envelope::carrier::source_names;
use crate::lines::envelope::parts::goes_on;
use crate::lines::fields::Field;
use crate::lines::fields::kind::Kind;
use crate::lines::fields::unordered::{SOURCE_HASHER, hash_fields};
use crate::timestamps::TimestampParser;

/// What separates the lines of an input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Framing {
    /// Line feeds. One message describes all lines.
    Body,
    /// Each message is one line, also if it has line breaks.
    Messages,
}

/// Lines, and what is around each.
#[derive(Debug)]
pub(crate) struct Input<'t> {
    /// The lines without colour codes, each with a line feed behind it.
    pub(crate) text: Cow<'t, str>,
    pub(crate) framing: Framing,
    /// Tells it from the other inputs of its tenant.
    pub(crate) key: u64,
    pub(crate) messages: Vec<Message<'t>>,
    /// Where each message ends in `text`.
    pub(crate) ends: Vec<usize>,
    /// What `text` lacks: colour codes, and the blanks at the end of a message.
    removed: String,
    /// For each piece of `removed`: its place in `text`, and where it ends in `removed`.
    gaps: Vec<(usize, usize)>,
}

impl<'t> Input<'t> {
    fn new(framing: Framing, key: u64) -> Input<'t> {
        let (text, messages, ends, removed, gaps) = Default::default();
        Input { text, framing, key, messages, ends, removed, gaps }
    }

    /// The input of a body. With `is_raw` it keeps its colour codes.
    pub(crate) fn of_body(text: &'t str, message: Message<'t>, is_raw: bool) -> Input<'t> {
        let mut input = Input::new(Framing::Body, message.origin.source_key());
        if is_raw || colour_codes(text).next().is_none() {
            input.text = Cow::Borrowed(text);
        } else {
            input.push_plain(text);
        }
        input.messages.push(message);
        input
    }

    /// The message of the line with this number, counted from 1.
    pub(crate) fn message(&self, number: usize) -> &Message<'t> {
        &self.messages[if self.framing == Framing::Body { 0 } else { number - 1 }]
    }

    /// The text of the message at this index.
    pub(crate) fn line(&self, index: usize) -> &str {
        let start = index.checked_sub(1).map_or(0, |before| self.ends[before] + 1);
        &self.text[start..self.ends[index]]
    }

    /// A part of the text as it was written.
    pub(crate) fn written(&self, bytes: Range<usize>) -> Cow<'_, str> {
        let first = self.gaps.partition_point(|(at, _)| *at < bytes.start);
        let gaps = self.gaps[first..].iter().take_while(|(at, _)| *at <= bytes.end);
        let mut written = Cow::Borrowed("");
        let mut copied = bytes.start;
        let mut restored = first.checked_sub(1).map_or(0, |before| self.gaps[before].1);
        for (at, end) in gaps {
            written.to_mut().extend([&self.text[copied..*at], &self.removed[restored..*end]]);
            copied = *at;
            restored = *end;
        }
        written + &self.text[copied..bytes.end]
    }

    fn push(&mut self, message: Message<'t>, line: &str, times: &TimestampParser<'_>) {
        // A client that reads its line again gets its line break too.
        let keeps_break =
            matches!(message.kind, Kind::Entry | Kind::Body) && message.sent.is_none();
        let line = if keeps_break { line } else { line.trim_end_matches(['\r', '\n']) };
        // A runtime may have cut a long line behind a blank.
        let keeps_end = message.is_part || envelope::is_part_of_runtime(line, times);
        let (content, rest) = if keeps_end { (line, "") } else { split_end(line) };
        let is_next = |cut: &&mut Message<'_>| {
            cut.is_part && goes_on(cut.entry.time, message.entry.time, content, times)
        };
        if let Some(cut) = self.messages.last_mut().filter(is_next) {
            cut.take_part(message);
            self.text.to_mut().pop();
            self.ends.pop();
        } else {
            self.messages.push(message);
        }
        self.text.to_mut().reserve(content.len() + 1);
        self.push_plain(content);
        self.push_removed(rest);
        self.ends.push(self.text.len());
        self.text.to_mut().push('\n');
    }

    fn push_plain(&mut self, text: &str) {
        let mut copied = 0;
        for code in colour_codes(text) {
            self.text.to_mut().push_str(&text[copied..code.start]);
            self.push_removed(&text[code.clone()]);
            copied = code.end;
        }
        self.text.to_mut().push_str(&text[copied..]);
    }

    fn push_removed(&mut self, text: &str) {
        if !text.is_empty() {
            self.removed.push_str(text);
            self.gaps.push((self.text.len(), self.removed.len()));
        }
    }
}

/// Splits the blanks, NUL and colour codes off the end of a line.
fn split_end(line: &str) -> (&str, &str) {
    let mut end = 0;
    let mut start = 0;
    for code in colour_codes(line).chain(std::iter::once(line.len()..line.len())) {
        let text =
            line[start..code.start].trim_end_matches(|c: char| c.is_whitespace() || c == '\0');
        if !text.is_empty() {
            end = start + text.len();
        }
        start = code.end;
    }
    line.split_at(end)
}

/// The inputs of some messages, in the order of their first.
#[derive(Debug, Default)]
pub(crate) struct Inputs<'t> {
    pub(crate) all: Vec<Input<'t>>,
    places: HashMap<u64, usize, ahash::RandomState>,
}

impl<'t> Inputs<'t> {
    /// The key of the input whose lines lie within another, and have this envelope.
    pub(crate) fn key(outer: impl std::hash::Hash, envelope: &[Field<'_>]) -> u64 {
        SOURCE_HASHER.hash_one((outer, hash_fields(source_names(envelope))))
    }

    pub(crate) fn has(&self, key: u64) -> bool {
        self.places.contains_key(&key)
    }

    /// Adds a line to the input with a key.
    pub(crate) fn push(
        &mut self,
        key: u64,
        message: Message<'t>,
        line: &str,
        times: &TimestampParser<'_>,
    ) {
        let next = self.all.len();
        let at = *self.places.entry(key).or_insert(next);
        if at == next {
            let mut input = Input::new(Framing::Messages, key);
            input.messages.reserve_exact(1);
            self.all.push(input);
        }
        self.all[at].push(message, line, times);
    }
}
