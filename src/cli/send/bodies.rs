//! Collects the lines of a file into bodies that a server reads apart as it would together.
//!
//! An import and `--follow` both use it, so that they give the same records.

use std::collections::VecDeque;
use std::rc::Rc;

use needle_ingest::{Charset, LineCutter, TextNotice};

use super::splitter::{Line, Place, Splitter};

/// How far a body may grow beyond its size in search of a place to cut: one record may be that
/// large.
const RECORD_BYTES_MAX: usize = 16 << 20;

/// How the lines of a file are read.
#[derive(Clone, Debug, Default)]
pub(crate) struct LineOptions {
    /// Each line is a record, and none is a header.
    pub(crate) is_raw: bool,
    pub(crate) charset: Option<Charset>,
    /// The time that no line can be after, as `2026-12-18 01:12:03Z`.
    pub(crate) until: Option<String>,
}

/// Lines that can be decoded without those before and behind them.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct LineBody {
    /// What the lines before these say about them, such as the names of columns.
    pub(crate) head: Vec<u8>,
    pub(crate) lines: Vec<u8>,
    /// The number of the first line, counted from 1.
    pub(crate) first_line: u64,
    /// Whether the lines are objects that stand in one line of the file.
    pub(crate) is_one_line: bool,
    /// Whether the first line begins a record. It may go on with the last one if the input was
    /// silent.
    pub(crate) begins_record: bool,
}

impl LineBody {
    /// The whole body, and how many lines of it are its head.
    pub(crate) fn joined(self) -> (Vec<u8>, u64) {
        let head_lines = self.head.iter().filter(|byte| **byte == b'\n').count() as u64;
        let body = if self.head.is_empty() { self.lines } else { [self.head, self.lines].concat() };
        (body, head_lines)
    }
}

/// What a file is read into.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Piece {
    Body(LineBody),
    /// A line that cannot be sent: its number, and why.
    Rejected(u64, String),
    Notice(TextNotice),
}

/// A place between two lines, and the header that holds for the lines behind it.
#[derive(Clone, Debug, Default)]
pub(super) struct Mark {
    pub(super) place: Place,
    pub(super) header: Rc<[u8]>,
}

/// Takes bytes as they arrive and cuts them between records.
pub(super) struct BodyCutter {
    options: LineOptions,
    /// A body is cut when it has grown to this.
    body_bytes: usize,
    splitter: Splitter,
    cutter: LineCutter,
    /// The last line: the one behind it may tell that it is a header.
    held: Option<Line>,
    body: LineBody,
    /// Before and behind the lines of `body`.
    begin: Mark,
    end: Mark,
    /// Where the last record begins in `body` and in the file, unless it is the first.
    record: Option<(usize, Mark)>,
    ready: VecDeque<Piece>,
}

impl BodyCutter {
    /// For a file from its beginning.
    pub(super) fn new(options: LineOptions, body_bytes: usize) -> BodyCutter {
        BodyCutter {
            splitter: Splitter::new(options.charset, !options.is_raw),
            options,
            body_bytes,
            cutter: LineCutter::new(),
            held: None,
            body: LineBody::default(),
            begin: Mark::default(),
            end: Mark::default(),
            record: None,
            ready: VecDeque::new(),
        }
    }

    /// Continues at `mark` in a file that begins with `head`, which tells its character set and
    /// the form of its records.
    pub(super) fn resume(&mut self, head: &[u8], mark: Mark) {
        self.splitter.push(head);
        let lines = std::iter::from_fn(|| self.splitter.next(false));
        let lines: Vec<String> = lines.filter_map(|line| line.text.ok()).collect();
        self.splitter.seek(mark.place);
        // The last record may be incomplete, and would seem to go on at the mark.
        let whole = show(&mut LineCutter::new(), &lines, lines.len()).iter().rposition(|is| *is);
        show(&mut self.cutter, &lines, whole.unwrap_or(0));
        if !mark.header.is_empty() && *mark.header != *self.cutter.header() {
            let header = String::from_utf8_lossy(&mark.header).into_owned();
            let row = row_under(&header);
            show(&mut self.cutter, &[header, row], 1);
        }
        let header = if self.options.is_raw { Rc::default() } else { self.cutter.header().into() };
        self.end = Mark { place: mark.place, header };
        self.begin = self.end.clone();
    }

    /// Adds the next bytes of the file.
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.splitter.push(bytes);
        self.split(false);
    }

    /// The next piece that is ready.
    pub(super) fn pop(&mut self) -> Option<Piece> {
        self.ready.pop_front()
    }

    /// Behind all pieces that are or were ready.
    pub(super) fn mark(&self) -> &Mark {
        &self.begin
    }

    /// Whether lines wait for a cut.
    pub(super) fn has_lines(&self) -> bool {
        self.held.is_some() || !self.body.lines.is_empty()
    }

    /// Whether a line has begun and not ended.
    pub(super) fn is_within_line(&self) -> bool {
        self.splitter.is_within_line()
    }

    /// Whether the last line shows that its record goes on: it is a part of a container's line, or
    /// of an indented object.
    pub(super) fn is_within_record(&self) -> bool {
        let held = self.held.as_ref().and_then(|line| line.text.as_ref().ok());
        let Some(last) = held.filter(|_| !self.options.is_raw) else { return false };
        let record = &self.body.lines[self.record.as_ref().map_or(0, |(at, _)| *at)..];
        let first = record.split(|byte| *byte == b'\n').next().unwrap_or_default();
        let opens = |line: &[u8]| line.starts_with(b"{") && !line.contains(&b'}');
        last.split(' ').nth(2) == Some("P")
            || last.starts_with("{\"log\":\"") && !last.contains("\\n\"")
            || opens(last.as_bytes())
            || opens(first) && !last.starts_with('}')
    }

    /// Cuts before the last record, to which more lines may belong.
    pub(super) fn cut_records(&mut self) {
        let Some((at, mark)) = self.record.take() else { return };
        let lines = self.body.lines.split_off(at);
        let (first_line, is_one_line) = (mark.place.lines + 1, self.body.is_one_line);
        self.cut_at(mark);
        self.body = LineBody { lines, first_line, is_one_line, begins_record: true, head: vec![] };
    }

    /// Cuts behind the last line break. A header waits for its first row.
    pub(super) fn cut_lines(&mut self) {
        if !self.holds_header() {
            self.add_held("");
        }
        self.cut();
    }

    /// Cuts behind the last byte. More bytes may be pushed; they begin a new line.
    pub(super) fn cut_all(&mut self) {
        self.split(true);
        self.add_held("");
        self.cut();
    }

    fn split(&mut self, is_end: bool) {
        while let Some(line) = self.splitter.next(is_end) {
            self.add_held(line.text.as_deref().unwrap_or_default());
            self.held = Some(line);
        }
        self.ready.extend(self.splitter.take_notices().into_iter().map(Piece::Notice));
    }

    fn holds_header(&self) -> bool {
        let Some(Line { text: Ok(text), number, .. }) = &self.held else { return false };
        // A title may stand above a header.
        const HEADER_LINES_MAX: u64 = 10;
        let may_be = *number <= HEADER_LINES_MAX && self.end.header.is_empty();
        may_be && !self.options.is_raw && !text.starts_with('#') && {
            let mut cutter = LineCutter::new();
            cutter.next(text.as_bytes(), row_under(text).as_bytes());
            !cutter.header().is_empty()
        }
    }

    fn add_held(&mut self, following: &str) {
        let Some(Line { text, number, is_object, end }) = self.held.take() else { return };
        let text = match text {
            Ok(text) => text,
            Err(bytes) => return self.reject(number, bytes, end),
        };
        let begins_record = self.options.is_raw
            || self.cutter.next(text.as_bytes(), following.as_bytes()).begins_record
            || is_object;
        let body = &self.body;
        // A large line is sent alone, so that a refusal costs no other.
        let bytes = body.lines.len().max(text.len());
        let is_apart = is_object != body.is_one_line || is_object && number != body.first_line;
        if begins_record && bytes >= self.body_bytes || bytes >= RECORD_BYTES_MAX || is_apart {
            self.cut();
        }
        if self.body.lines.is_empty() {
            let (lines, first_line, is_one_line) = (text.into_bytes(), number, is_object);
            self.body = LineBody { lines, first_line, is_one_line, begins_record, head: vec![] };
        } else {
            if begins_record {
                self.record = Some((self.body.lines.len(), self.end.clone()));
            }
            self.body.lines.extend_from_slice(text.as_bytes());
        }
        self.end.place = end;
        if !self.options.is_raw && *self.end.header != *self.cutter.header() {
            self.end.header = self.cutter.header().into();
        }
    }

    fn reject(&mut self, number: u64, bytes: u64, end: Place) {
        self.cut();
        let reason = format!(
            "the line has {} MiB, more than a request can have ({} MiB): split it",
            bytes.div_ceil(1 << 20),
            super::splitter::LINE_BYTES_MAX >> 20
        );
        self.ready.push_back(Piece::Rejected(number, reason));
        (self.begin.place, self.end.place) = (end, end);
    }

    fn cut(&mut self) {
        self.cut_at(self.end.clone());
    }

    fn cut_at(&mut self, end: Mark) {
        let mut body = std::mem::take(&mut self.body);
        let begin = std::mem::replace(&mut self.begin, end);
        self.record = None;
        if body.lines.is_empty() {
            return;
        }
        let has_no_year = !self.options.is_raw && self.cutter.lacks_year();
        if let Some(until) = self.options.until.as_ref().filter(|_| has_no_year) {
            body.head = format!("#End-Date: {until}\n").into_bytes();
        }
        body.head.extend_from_slice(&begin.header);
        self.ready.push_back(Piece::Body(body));
    }
}

/// Shows the first `count` lines to a cutter. Returns for each whether it begins a record.
fn show(cutter: &mut LineCutter, lines: &[String], count: usize) -> Vec<bool> {
    let line = |at: usize| lines.get(at).map_or(&[][..], String::as_bytes);
    (0..count).map(|at| cutter.next(line(at), line(at + 1)).begins_record).collect()
}

/// A row with as many columns as a header.
fn row_under(header: &str) -> String {
    header.replace(char::is_alphanumeric, "1")
}
