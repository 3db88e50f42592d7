//! Finds the lines that surely begin a record, for a client that cuts a file into requests.
//!
//! The server decides what a record is. The client only avoids cutting where the server might join
//! lines. Where it is in doubt, it does not cut.

use std::borrow::Cow;

use needle_storage::model::UnixNanos;

use crate::lines::envelope::{self, CRI, Sign};
use crate::lines::head;
use crate::lines::multiline::join::{self, Stage, Tagged, Tail};
use crate::lines::multiline::open_end::PLAIN_LINES_MAX;
use crate::timestamps::TimestampParser;

/// How each line of Docker's `json-file` begins.
pub(crate) const DOCKER_START: &str = "{\"log\":\"";

/// So much of a line holds its head.
const FIRST_BYTES_MAX: usize = 300;

/// The kinds of the first characters of a line.
type Outline = [u8; 6];

/// What the lines so far show of where records begin.
#[derive(Debug, Default)]
pub(crate) struct RecordStarts {
    /// Whether records begin with a time.
    is_timed: bool,
    /// Whether the last line of stdout, and of stderr, goes on in the next.
    is_part: [bool; 2],
    tail: Tail,
    /// The start of the last line that began a record with a time.
    first: String,
    /// The head of the last record with a time, and whether it has a level.
    head: (String, bool),
    /// The outline of the first line. A logger whose time needle cannot read still begins each
    /// record alike.
    outline: Option<Outline>,
    /// The lines since the last start.
    lines: usize,
    /// The last line that began with a time, up to the end of that time.
    stamp: Vec<u8>,
    has_envelopes: bool,
    /// The last line, if its time alone has shown that it begins a record.
    unread: String,
}

impl RecordStarts {
    pub(crate) fn is_timed(&self) -> bool {
        self.is_timed
    }

    /// Takes the next line, and returns whether a record begins with it.
    pub(crate) fn next(&mut self, line: &str) -> bool {
        // Most lines need no more than this test. Only a line that fails it needs the one before.
        let has_next_stamp = self.has_next_stamp(line);
        if has_next_stamp {
            let length = self.stamp.len();
            self.stamp.copy_from_slice(&line.as_bytes()[..length]);
        }
        if has_next_stamp || self.is_timed && !self.has_envelopes && is_access_line(line) {
            self.unread.replace_range(.., line);
            return true;
        }
        if !self.unread.is_empty() {
            let unread = std::mem::take(&mut self.unread);
            self.read(&unread);
        }
        self.read(line)
    }

    /// Whether a line begins with another time in the form of the last, and does not end as a line
    /// of Ruby's stack traces does.
    fn has_next_stamp(&self, line: &str) -> bool {
        let Some(start) = line.as_bytes().get(..self.stamp.len()) else { return false };
        let is_alike =
            |(own, last): (&u8, &u8)| own == last || own.is_ascii_digit() && last.is_ascii_digit();
        !self.has_envelopes
            && *start != *self.stamp
            && start.iter().zip(&self.stamp).all(is_alike)
            && !line.ends_with(['\'', ':', ']', ' '])
    }

    fn read(&mut self, line: &str) -> bool {
        let times = TimestampParser::at(UnixNanos(0));
        let was_part = self.is_part.contains(&true);
        let (text, of_records) = self.unwrap(line, &times);
        self.has_envelopes |= text.len() < line.len();
        let begins = !was_part && !text.trim().is_empty() && self.begins(&text, of_records, &times);
        self.tail = if begins { Tail::of(&text) } else { self.tail.after(&text) };
        self.lines = if begins { 0 } else { self.lines + 1 };
        if self.lines > PLAIN_LINES_MAX {
            self.is_part = [false; 2];
        }
        begins
    }

    /// The text within the envelopes of a line, and whether each record has an envelope.
    fn unwrap<'l>(&mut self, line: &'l str, times: &TimestampParser<'_>) -> (Cow<'l, str>, bool) {
        if let Some(rest) = line.strip_prefix(DOCKER_START) {
            let (log, rest) = rest.rsplit_once("\",\"stream\":\"").unwrap_or((rest, ""));
            let whole = log.strip_suffix("\\n");
            // Some tools take the breaks away from all lines; Docker cuts at 16 KiB.
            self.is_part[usize::from(rest.starts_with("stderr"))] =
                whole.is_none() && log.len() > 4_096;
            return (Cow::Owned(whole.unwrap_or(log).replace("\\t", "\t")), false);
        }
        let (mut text, mut of_records) = (line, false);
        let is_sure = |envelope: &envelope::Envelope<'_>| envelope.sign > Sign::Possible;
        for _ in 0..2 {
            let Some(envelope) = envelope::open_if(text, times, is_sure) else { break };
            (text, of_records) = (&text[envelope.inner..], envelope.of_records);
            if envelope.name == CRI {
                self.is_part[usize::from(envelope.stream == "stderr")] = envelope.is_part;
                break;
            }
        }
        (Cow::Borrowed(text), of_records)
    }

    fn begins(&mut self, text: &str, of_records: bool, times: &TimestampParser<'_>) -> bool {
        if join::is_indented(text) && !join::is_padded(text) {
            return false;
        }
        let first_word = text.split(' ').next().unwrap_or_default();
        let has_pairs = first_word.contains('=');
        if has_pairs && text.contains("level=") && !join::continues(self.tail, text) {
            let stamp = first_word.bytes().filter(|_| first_word.contains(':'));
            self.stamp.splice(.., stamp);
            return true;
        }
        let (head, is_long) = (head::guess(text, times), self.lines >= PLAIN_LINES_MAX);
        if let Some(time) = head.time.filter(|_| !head.is_time_doubtful) {
            let start = text.len() - time.len();
            let end = times.end_of_time(time).filter(|_| start <= 1).map_or(0, |end| start + end);
            self.stamp.splice(.., text[..end].bytes());
            if join::detail_of(&self.first, text).is_some() {
                return false;
            }
            self.first.replace_range(.., &text[..text.floor_char_boundary(FIRST_BYTES_MAX)]);
            // A stack trace may be written line by line, each behind the head of the first.
            let is_repeated = head.level.is_some() && self.head.0 == text[..head.names_end];
            self.head.0.replace_range(.., &text[..head.names_end]);
            (self.is_timed, self.head.1) = (true, head.level.is_some());
            let message = join::untagged(text, head.end).trim_end();
            let may_follow = |stage| Tail { stage, ..Tail::default() }.takes_behind_head(message);
            let is_of_trace = is_repeated
                && join::may_be_of_trace(self.tail, &text[head.names_end..])
                || head.level.is_some_and(|level| level.severity.is_error())
                    && (may_follow(Stage::Empty) || may_follow(Stage::Thrown));
            return is_long || !is_of_trace;
        }
        let is_of_trace =
            |tagged: Tagged<'_>| tagged.continues(Tail { stage: Stage::Thrown, ..self.tail });
        if join::continues(self.tail, text) || !is_long && Tagged::of(text).is_some_and(is_of_trace)
        {
            return false;
        }
        if is_long {
            let (is_part, has_envelopes) = (self.is_part, self.has_envelopes);
            *self = RecordStarts { is_part, has_envelopes, ..RecordStarts::default() };
        }
        if of_records || is_long || text.starts_with('{') {
            return true;
        }
        if self.is_timed {
            // `java.util.logging` writes its level on the second line.
            return (self.head.1 || self.lines > 0) && join::is_own(text, Some(&head), "");
        }
        let outline = outline_of(text);
        let first = self.outline.get_or_insert(outline);
        let is_telling = first.iter().filter(|kind| **kind == b'0').count() > 1;
        outline == *first || !is_telling || head.level.is_some() || has_pairs
    }
}

/// Whether a line begins as the Common Log Format does: `host - user [18/Dec/2026:`.
fn is_access_line(line: &str) -> bool {
    let mut words = line.splitn(4, ' ');
    words.next().is_some_and(|host| host.starts_with(|c: char| c.is_ascii_alphanumeric()))
        && words.next() == Some("-")
        && words.nth(1).is_some_and(|rest| {
            matches!(rest.as_bytes(), [b'[', _, _, b'/', _, _, _, b'/', _, _, _, _, b':', ..])
        })
}

fn outline_of(text: &str) -> Outline {
    let mut outline = Outline::default();
    for (kind, byte) in outline.iter_mut().zip(text.bytes()) {
        *kind = match byte {
            b'0'..=b'9' => b'0',
            b' ' => b' ',
            _ if byte.is_ascii_punctuation() => byte,
            _ => b'a',
        };
    }
    outline
}
