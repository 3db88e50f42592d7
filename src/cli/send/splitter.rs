//! Splits the bytes of a file into lines of UTF-8, with bounded memory.
//!
//! A long line of JSON objects, with or without an array around them, is split into its objects.
//! Any other line that no server would take is passed over.

use needle_ingest::{Charset, TextDecoder, TextNotice};

use super::BATCH_BYTES;

/// The longest line. A server takes no larger request by default.
pub(super) const LINE_BYTES_MAX: usize = 64 << 20;
/// So many bytes tell UTF-16 from other character sets.
const HEAD_BYTES: usize = 4;

/// A place in a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Place {
    /// The bytes before it, in the file's own character set.
    pub(super) offset: u64,
    /// The line breaks before it.
    pub(super) lines: u64,
}

/// A line, or one of the objects of a long line.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Line {
    /// With its line break. `Err` has the length of a line that is too long.
    pub(super) text: Result<String, u64>,
    /// Counted from 1.
    pub(super) number: u64,
    pub(super) is_object: bool,
    pub(super) end: Place,
}

/// Takes bytes as they arrive and returns lines.
pub(super) struct Splitter {
    stated: Option<Charset>,
    /// `None` until the first bytes have arrived.
    decoder: Option<TextDecoder>,
    splits_objects: bool,
    /// Whether a carriage return ends a line, too.
    has_returns: bool,
    bytes: Vec<u8>,
    /// Where the next line begins in `bytes`, and in the file.
    begin: usize,
    place: Place,
    /// So many bytes from `begin` on have no line break.
    searched: usize,
    /// The decoder has seen the file up to this offset.
    learned: u64,
    state: State,
}

/// What is known of the line that is being read.
enum State {
    Short,
    Long,
    Objects(ObjectScanner),
    /// So many bytes were passed over.
    TooLong(u64),
}

impl Splitter {
    /// For a file from its beginning.
    pub(super) fn new(stated: Option<Charset>, splits_objects: bool) -> Splitter {
        Splitter {
            stated,
            decoder: None,
            splits_objects,
            has_returns: false,
            bytes: Vec::new(),
            begin: 0,
            place: Place::default(),
            searched: 0,
            learned: 0,
            state: State::Short,
        }
    }

    /// Drops the bytes that were pushed; the next ones stand at `place`. What the bytes so far told
    /// about the character set is kept.
    pub(super) fn seek(&mut self, place: Place) {
        self.decoder.get_or_insert_with(|| TextDecoder::new(&self.bytes, self.stated));
        (self.bytes, self.begin, self.searched) = (Vec::new(), 0, 0);
        (self.place, self.learned, self.state) = (place, place.offset, State::Short);
    }

    /// Adds the next bytes of the file.
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    /// Whether a line has begun and not ended.
    pub(super) fn is_within_line(&self) -> bool {
        self.begin < self.bytes.len() || matches!(self.state, State::TooLong(_))
    }

    /// What was guessed or replaced since the last call.
    pub(super) fn take_notices(&mut self) -> Vec<TextNotice> {
        self.decoder.as_mut().map(TextDecoder::take_notices).unwrap_or_default()
    }

    /// The next line. With `is_end`, the last line needs no line break.
    pub(super) fn next(&mut self, is_end: bool) -> Option<Line> {
        let line = self.find(is_end);
        if line.is_none() && self.begin > 0 {
            self.bytes = self.bytes[std::mem::take(&mut self.begin)..].to_vec();
        }
        line
    }

    fn find(&mut self, is_end: bool) -> Option<Line> {
        let feed = self.line_feed(is_end)?;
        self.skip_zeros(feed.len());
        let (mut length, mut has_break) = self.line_length(feed);
        if matches!(self.state, State::Short) && length > BATCH_BYTES {
            self.state = self.state_of_long_line(feed);
            (length, has_break) = self.line_length(feed);
        }
        if let State::Objects(scanner) = &mut self.state {
            match scanner.scan(&self.bytes[self.begin..][..length], feed) {
                Scan::Next(at) => return Some(self.take(at, false)),
                Scan::Text => self.state = State::Long,
                Scan::More => {}
            }
        }
        let is_whole = has_break || is_end;
        let skipped = if let State::TooLong(bytes) = self.state { bytes } else { 0 };
        if skipped > 0 || length > LINE_BYTES_MAX {
            let (number, bytes) = (self.place.lines + 1, skipped + length as u64);
            self.advance(length, has_break);
            self.state = if is_whole { State::Short } else { State::TooLong(bytes) };
            let line = Line { text: Err(bytes), number, is_object: false, end: self.place };
            return is_whole.then_some(line);
        }
        if !is_whole || length == 0 {
            return None;
        }
        let line = self.take(length, has_break);
        self.state = State::Short;
        Some(line)
    }

    /// The bytes of a line feed, if enough bytes have arrived to tell.
    fn line_feed(&mut self, is_end: bool) -> Option<&'static [u8]> {
        let head = &self.bytes;
        let is_ascii = || head.len() > 1 && head.is_ascii() && !head.contains(&0);
        if self.decoder.is_none() && (head.len() >= HEAD_BYTES || is_end || is_ascii()) {
            self.decoder = Some(TextDecoder::new(head, self.stated));
        }
        self.decoder.as_ref().map(TextDecoder::line_feed)
    }

    /// A program that keeps its offset in a truncated log leaves zeros before its next line, as
    /// many as the log was long.
    fn skip_zeros(&mut self, width: usize) {
        let rest = &self.bytes[self.begin..];
        // A position may stand within the line feed of UTF-16.
        let within = usize::from(!self.place.offset.is_multiple_of(width as u64)).min(rest.len());
        let zeros = rest[within..].iter().take_while(|byte| **byte == 0).count();
        self.advance(within + zeros / width * width, false);
    }

    /// The length of the next line as far as it has arrived, and whether its line break has.
    fn line_length(&mut self, feed: &[u8]) -> (usize, bool) {
        let rest = &self.bytes[self.begin..];
        let rest = &rest[..rest.len() / feed.len() * feed.len()];
        let unsearched = &rest[self.searched..];
        let found = match feed {
            [_] if self.has_returns => memchr::memchr2(b'\n', b'\r', unsearched),
            [_] => memchr::memchr(b'\n', unsearched),
            _ => {
                unsearched.as_chunks::<2>().0.iter().position(|unit| unit == feed).map(|at| at * 2)
            }
        };
        self.searched += found.unwrap_or(unsearched.len());
        (self.searched + found.map_or(0, |_| feed.len()), found.is_some())
    }

    fn state_of_long_line(&mut self, feed: &[u8]) -> State {
        let line = &self.bytes[self.begin..][..BATCH_BYTES];
        let mut characters = line.chunks_exact(feed.len()).map(|unit| ascii_of(unit, feed));
        // A byte order mark is not ASCII.
        let first = characters.find(u8::is_ascii_graphic);
        if self.splits_objects && matches!(first, Some(b'{' | b'[')) {
            return State::Objects(ObjectScanner {
                is_array: first == Some(b'['),
                ..ObjectScanner::default()
            });
        }
        // Old Macs, and some tools still, end lines with a carriage return alone.
        if self.place.lines == 0 && feed.len() == 1 && line[..BATCH_BYTES - 1].contains(&b'\r') {
            (self.has_returns, self.searched) = (true, 0);
            return State::Short;
        }
        State::Long
    }

    fn take(&mut self, length: usize, has_break: bool) -> Line {
        let objects = match &self.state {
            State::Objects(scanner) if scanner.has_split => Some(scanner.is_array),
            _ => None,
        };
        let decoder = self.decoder.as_mut().expect("lines are found with its line feed");
        let rest = &self.bytes[self.begin..];
        if self.learned <= self.place.offset {
            let last = has_break.then(|| memchr::memrchr(b'\n', rest)).flatten();
            let lines = last.map_or(length, |last| length.max(last + 1));
            decoder.learn(&rest[..lines]);
            self.learned = self.place.offset + lines as u64;
        }
        let mut text = decoder.line(&rest[..length]).into_owned();
        match objects {
            Some(true) => text = format!("{}\n", text.trim_matches(is_between_objects)),
            Some(false) if !has_break => text.push('\n'),
            None if self.has_returns && text.ends_with('\r') => text.push('\n'),
            _ => {}
        }
        let number = self.place.lines + 1;
        self.advance(length, has_break);
        Line { text: Ok(text), number, is_object: objects.is_some(), end: self.place }
    }

    fn advance(&mut self, length: usize, has_break: bool) {
        self.begin += length;
        self.searched = self.searched.saturating_sub(length);
        self.place.offset += length as u64;
        self.place.lines += u64::from(has_break);
    }
}

/// The ASCII character of a byte or of a unit of UTF-16; a byte beyond ASCII for any other.
fn ascii_of(unit: &[u8], feed: &[u8]) -> u8 {
    match (unit, feed) {
        ([byte], _) | ([byte, 0], [_, 0]) | ([0, byte], [0, _]) => *byte,
        _ => u8::MAX,
    }
}

fn is_between_objects(character: char) -> bool {
    matches!(character, '[' | ']' | ',' | ';' | '\u{1e}' | '\0') || character.is_ascii_whitespace()
}

/// Finds where the JSON objects of a line begin.
#[derive(Default)]
struct ObjectScanner {
    is_array: bool,
    /// Bytes that were scanned since the last split.
    scanned: usize,
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
    has_object: bool,
    has_split: bool,
}

enum Scan {
    /// Another object begins here.
    Next(usize),
    /// The line only begins like JSON.
    Text,
    More,
}

impl ObjectScanner {
    fn scan(&mut self, line: &[u8], feed: &[u8]) -> Scan {
        for unit in line[self.scanned..].chunks_exact(feed.len()) {
            match ascii_of(unit, feed) {
                _ if self.is_escaped => self.is_escaped = false,
                b'\\' if self.is_in_string => self.is_escaped = true,
                b'"' if self.depth > 0 || self.has_split => self.is_in_string ^= true,
                _ if self.is_in_string => {}
                b'{' if self.depth == 0 && self.has_object => {
                    (self.has_object, self.has_split) = (false, true);
                    return Scan::Next(std::mem::take(&mut self.scanned));
                }
                b'{' => (self.depth, self.has_object) = (self.depth + 1, true),
                b'}' => self.depth = self.depth.saturating_sub(1),
                other if self.depth > 0 || self.has_split || !other.is_ascii() => {}
                other if is_between_objects(other.into()) => {}
                _ => return Scan::Text,
            }
            self.scanned += feed.len();
        }
        Scan::More
    }
}

#[cfg(test)]
mod tests;
