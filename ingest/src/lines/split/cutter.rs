//! Cuts a long file into bodies that are read apart as they would be together: `needle send` sends
//! a file in parts.

use std::borrow::Cow;

use super::columns::{self, Header};
use super::journal;
use super::starts::{DOCKER_START, RecordStarts};
use crate::lines::multiline::join;
use crate::timestamps::lacks_year;

/// Finds the lines before which a file of log lines may be cut.
#[derive(Debug, Default)]
pub struct LineCutter {
    starts: RecordStarts,
    /// Whether times without a year were met.
    lacks_year: bool,
    /// How many braces of an object over several lines are open.
    braces: usize,
    /// Within an entry of journald, which ends with an empty line.
    is_in_entry: bool,
    /// The number of the line, counted from 1.
    number: usize,
    header: Vec<u8>,
}

/// A line of a file.
#[derive(Debug, PartialEq, Eq)]
pub struct CutLine<'l> {
    /// In UTF-8, with its end.
    pub text: Cow<'l, [u8]>,
    /// Whether the file may be cut before it.
    pub begins_record: bool,
}

impl LineCutter {
    /// For a file from its begin.
    pub fn new() -> LineCutter {
        LineCutter::default()
    }

    /// Takes the next line; `following` is what is known of the text behind it.
    pub fn next<'l>(&mut self, line: &'l [u8], following: &[u8]) -> CutLine<'l> {
        // To check a valid text is several times faster than to repair it.
        let text = str::from_utf8(line).map_or_else(|_| String::from_utf8_lossy(line), Cow::from);
        let text = text.trim_end_matches(['\r', '\n']);
        let begins_record = self.begins_record(text);
        self.note_header(text, following);
        CutLine { text: Cow::Borrowed(line), begins_record }
    }

    /// The lines that name the columns of those that follow: a body that begins here needs them.
    pub fn header(&self) -> &[u8] {
        &self.header
    }

    /// Whether times without a year were met: when the file was written tells which they are of.
    pub fn lacks_year(&self) -> bool {
        self.lacks_year
    }

    fn begins_record(&mut self, text: &str) -> bool {
        let (was_open, trimmed) = (self.braces > 0, text.trim_start());
        if self.is_in_entry || journal::begins_entry(text) {
            let was_in_entry = std::mem::replace(&mut self.is_in_entry, !text.is_empty());
            return !was_in_entry;
        }
        if was_open || trimmed.starts_with('{') && !text.starts_with(DOCKER_START) {
            self.count_braces(trimmed);
            return !(was_open || self.starts.is_timed() && join::is_indented(text));
        }
        self.lacks_year |= lacks_year(text).is_some_and(|lacks| lacks && !join::is_indented(text));
        self.starts.next(text)
    }

    fn count_braces(&mut self, text: &str) {
        // Most lines are one flat object.
        let inner = text.strip_prefix('{').and_then(|text| text.strip_suffix('}'));
        let is_flat = |inner: &str| !inner.contains('{') && !inner.ends_with('\\');
        if self.braces == 0 && inner.is_some_and(is_flat) {
            return;
        }

        let (mut in_text, mut escaped) = (false, false);
        for byte in text.bytes() {
            match byte {
                _ if escaped => escaped = false,
                b'\\' => escaped = true,
                b'"' => in_text = !in_text,
                b'{' if !in_text => self.braces += 1,
                b'}' if !in_text => self.braces = self.braces.saturating_sub(1),
                _ => {}
            }
        }
        // A text that only begins like an object leaves nothing open.
        if in_text {
            self.braces = 0;
        }
    }

    fn note_header(&mut self, text: &str, following: &[u8]) {
        self.number += 1;
        let following = || String::from_utf8_lossy(following);
        let may_be_header = self.number <= columns::HEADER_LINES_MAX && !self.starts.is_timed();
        let is_header = match columns::directive(text) {
            Some(Header::Columns(_))
                if columns::begins_with_header(&format!("{text}\n{}", following())) =>
            {
                self.header.clear();
                true
            }
            Some(_) => false,
            None => {
                may_be_header
                    && self.header.is_empty()
                    && columns::csv(text, following().lines().next().unwrap_or_default()).is_some()
            }
        };
        if is_header {
            self.header.extend_from_slice(text.as_bytes());
            self.header.push(b'\n');
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cuts(text: &str) -> Vec<bool> {
        let mut cutter = LineCutter::new();
        let lines: Vec<&str> = text.lines().collect();
        let next = |at: usize| lines.get(at + 1).copied().unwrap_or_default().as_bytes();
        lines
            .iter()
            .enumerate()
            .map(|(at, line)| cutter.next(line.as_bytes(), next(at)).begins_record)
            .collect()
    }

    #[test]
    fn no_record_is_cut() {
        assert_eq!(
            cuts(
                "2026-12-18 01:12:03 ERROR x\nTraceback (most recent call last):\n  \
                    File\nValueError: no\n2026-12-18 01:12:04 y"
            ),
            [true, false, false, false, true]
        );
        assert_eq!(
            cuts("{\n \"a\": {\n }\n}\n{\"b\": 1}\n{\"c\": 2}"),
            [true, false, false, false, true, true]
        );
        assert_eq!(cuts("one\n two\nthree"), [true, false, true]);
        assert_eq!(
            cuts("__CURSOR=1\nMESSAGE=a\n\n__CURSOR=2\nMESSAGE=b"),
            [true, false, false, true, false]
        );
        assert_eq!(
            cuts(
                "2026-12-18T01:12:03Z stdout P a\n2026-12-18T01:12:03Z stdout F \
                    b\n2026-12-18T01:12:03Z stdout F c"
            ),
            [true, false, true]
        );
    }

    #[test]
    fn the_header_of_columns_is_kept() {
        let mut cutter = LineCutter::new();
        cutter.next(b"time,level,message\n", b"2026-12-18T01:12:03Z,info,x\n");
        assert_eq!(cutter.header(), b"time,level,message\n");
    }
}
