//! Cuts a body into *pieces*: lines without their envelopes, objects, and rows of columns. It puts
//! together the parts into which a container runtime has cut a long line.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::HashMap;

use needle_storage::model::UnixNanos;
use serde_json::value::RawValue;

use super::carrier::StreamLine;
use super::columns::{self, Columns, Header};
use super::entry::Entry;
use super::envelope::{CRI, Envelope, Sign};
use super::evidence::Evidence;
use super::fields::{Field, flatten};
use super::join::{self, Tail};
use super::json::{Object, object};
use super::opening::{self, BARE_SOURCE, EnvelopeVotes, Opened};
use super::{document, head, journal};
use crate::decode::{DecodeBudget, DecodeError};
use crate::line_formats::CompiledFormat;
use crate::timestamps::TimestampParser;

/// The parts of a line follow each other within this time.
const PART_GAP_MAX_NS: u64 = 5_000_000_000;

/// A line by its number, counted from 1, and its place.
#[derive(Clone, Copy, Debug)]
pub(super) struct Line {
    pub(super) number: usize,
    pub(super) start: usize,
    pub(super) end: usize,
}

/// What may become a record.
#[derive(Debug)]
pub(super) enum Piece<'t> {
    Text(TextLine<'t>),
    /// An object or a row, and what `--dry-run` calls it. The line of a member of a list is empty.
    Fields(Line, Vec<Field<'t>>, &'static str),
    /// What cannot be stored, and why.
    Refused(Line, String),
    /// A directive about the lines that follow: its name and its value.
    Remark(String, &'t str),
}

/// A line of a source.
#[derive(Debug)]
pub(super) struct TextLine<'t> {
    pub(super) line: Line,
    /// Where its parts stand, if it was cut.
    pub(super) parts: Vec<(usize, usize)>,
    /// What the request and the envelopes say.
    pub(super) entry: Entry<'t>,
    pub(super) opened: Opened,
    /// The line; or the text that an object carried, or that its parts make.
    pub(super) text: Cow<'t, str>,
    /// Whether `text` is the line itself.
    pub(super) is_verbatim: bool,
}

impl TextLine<'_> {
    /// The text within all envelopes.
    pub(super) fn inner(&self) -> &str {
        &self.text[self.opened.inner..]
    }
}

/// Cuts one body.
pub(super) struct Splitter<'t> {
    text: &'t str,
    times: &'t TimestampParser<'t>,
    /// The service that the request states.
    service: Option<&'t str>,
    /// The line format of the request's service.
    format: Option<&'t CompiledFormat>,
    /// Where the next piece begins.
    at: usize,
    /// The number of the line that was read last, and where its break stands.
    number: usize,
    feed: usize,
    /// The elements of a body that is one array.
    elements: Option<std::vec::IntoIter<&'t RawValue>>,
    in_array: bool,
    columns: Option<Columns<'t>>,
    /// Whether the lines so far are directives of a header.
    in_header: bool,
    envelopes: OnceCell<EnvelopeVotes<'t>>,
    /// Lines whose last part has not come, by source, with the time of their latest part.
    cut: HashMap<u64, (TextLine<'t>, Option<UnixNanos>), ahash::RandomState>,
    /// The source of the last line with an envelope, if each record there has one.
    last_source: Option<u64>,
    /// Whether lines in Docker's file end with a line break of their own.
    has_breaks: OnceCell<bool>,
    pub(super) pieces: Vec<Piece<'t>>,
}

impl<'t> Splitter<'t> {
    pub(super) fn new(
        text: &'t str,
        times: &'t TimestampParser<'t>,
        service: Option<&'t str>,
        format: Option<&'t CompiledFormat>,
    ) -> Splitter<'t> {
        let array = text.trim_start().starts_with('[').then(|| serde_json::from_str(text).ok());
        let is_of_objects = |elements: &Vec<&RawValue>| {
            elements.is_empty() || elements.iter().any(|element| element.get().starts_with('{'))
        };
        Splitter {
            text,
            times,
            service,
            format,
            at: 0,
            number: 0,
            feed: 0,
            elements: array.flatten().filter(is_of_objects).map(Vec::into_iter),
            in_array: false,
            columns: None,
            in_header: false,
            envelopes: OnceCell::new(),
            cut: HashMap::default(),
            last_source: None,
            has_breaks: OnceCell::new(),
            pieces: Vec::new(),
        }
    }

    /// An entry with what the request states.
    pub(super) fn entry(&self) -> Entry<'t> {
        let mut entry = Entry::default();
        if let Some(service) = self.service {
            entry.offer_service(Cow::Borrowed(service), Evidence::OF_PARAMETER);
        }
        entry
    }

    /// Reads on, and adds what it finds to `pieces`. False at the end of the body.
    pub(super) fn advance(&mut self, budget: &mut DecodeBudget) -> Result<bool, DecodeError> {
        if let Some(elements) = &mut self.elements {
            let Some(element) = elements.next() else { return Ok(self.finish()) };
            return self.element(element.get(), budget).map(|()| true);
        }
        let is_rest = self.at > 0 && self.at <= self.feed;
        let Some(line) = self.next_line() else { return Ok(self.finish()) };
        let text = &self.text[line.start..line.end];
        let trimmed = text.trim_start();
        let is_read = match trimmed.as_bytes().first() {
            None => true,
            Some(b'{') => self.object(line, is_rest, budget)?,
            // An array that is no strict JSON.
            Some(b'[') if trimmed[1..].trim_start().starts_with('{') => {
                self.in_array = self.object(line, is_rest, budget)?;
                self.in_array
            }
            Some(b'[' | b']' | b',') => self.punctuation(trimmed),
            Some(b'_') if journal::begins_entry(text) => {
                let (fields, length) = journal::entry(&self.text[line.start..]);
                let end = line.start + length;
                self.skip_to(end);
                self.fields(Line { end, ..line }, fields, "JSON");
                true
            }
            _ => false,
        };
        if !is_read && !self.row(line, text) {
            self.line(line);
        }
        Ok(true)
    }

    /// Passes on the lines whose last part is missing.
    fn finish(&mut self) -> bool {
        let mut cut: Vec<TextLine<'t>> = self.cut.drain().map(|(_, (line, _))| line).collect();
        cut.sort_unstable_by_key(|cut| cut.line.start);
        cut.into_iter().for_each(|line| self.push_wrapped(line));
        false
    }

    /// The next line, or the rest of a line behind an object.
    fn next_line(&mut self) -> Option<Line> {
        let start = self.at;
        let rest = self.text.as_bytes().get(start..).filter(|rest| !rest.is_empty())?;
        if start == 0 || start > self.feed {
            self.feed = memchr::memchr(b'\n', rest).map_or(self.text.len(), |at| start + at);
            self.number += 1;
        }
        self.at = self.feed + 1;
        let end = self.feed - usize::from(self.text[start..self.feed].ends_with('\r'));
        Some(Line { number: self.number, start, end })
    }

    /// Goes on at `end`, which may be some lines further.
    fn skip_to(&mut self, end: usize) {
        while self.feed + 1 < end && self.next_line().is_some() {}
        self.at = end;
    }

    fn element(&mut self, json: &'t str, budget: &mut DecodeBudget) -> Result<(), DecodeError> {
        let start = json.as_ptr().addr() - self.text.as_ptr().addr();
        self.number += 1;
        let line = Line { number: self.number, start, end: start + json.len() };
        match object(json, budget)? {
            Object::Read(fields, _) => self.fields(line, fields, "JSON"),
            Object::Refused(reason, _) => self.pieces.push(Piece::Refused(line, reason)),
            Object::None => {
                let reason = "it is not a JSON object: send {\"message\": ...}".to_owned();
                self.pieces.push(Piece::Refused(line, reason));
            }
        }
        Ok(())
    }

    /// The brackets and commas of an array that is read line by line.
    fn punctuation(&mut self, trimmed: &str) -> bool {
        if !trimmed.trim_end().bytes().all(|byte| matches!(byte, b'[' | b']' | b',' | b' ')) {
            return false;
        }
        self.in_array |= trimmed.starts_with('[')
            && self.text[self.at.min(self.text.len())..].trim_start().starts_with('{')
            && !self.envelopes().has_bare_records();
        self.in_array
    }

    fn envelopes(&self) -> &EnvelopeVotes<'t> {
        self.envelopes.get_or_init(|| EnvelopeVotes::of(self.text, self.times))
    }

    /// The object that begins on a line; it may go on over several. False if there is none.
    fn object(
        &mut self,
        line: Line,
        is_rest: bool,
        budget: &mut DecodeBudget,
    ) -> Result<bool, DecodeError> {
        let start = line.start + self.text[line.start..].find('{').unwrap_or(0);
        let (read, end) = match object(&self.text[start..], budget)? {
            Object::Read(fields, length) => (Ok(fields), start + length),
            Object::Refused(reason, length) => (Err(reason), start + length),
            Object::None => return Ok(false),
        };
        let rest = self.text[end..].trim_start_matches([' ', ',', '\t', '\r', ']', ';', '\u{1e}']);
        // `{} is what it said`: a text that begins like an object.
        if !is_rest && !rest.is_empty() && !rest.starts_with(['{', '\n']) {
            return Ok(false);
        }
        self.skip_to(self.text.len() - rest.len());
        let line = Line { start, end, ..line };
        match read {
            Ok(fields) => self.fields(line, fields, "JSON"),
            Err(reason) => self.pieces.push(Piece::Refused(line, reason)),
        }
        Ok(true)
    }

    /// A record of fields, the carrier of a line, or a document that holds a list of them.
    fn fields(&mut self, line: Line, mut fields: Vec<Field<'t>>, form: &'static str) {
        if let Some(at) = document::list_in(&fields) {
            for record in document::records_of(fields.remove(at)) {
                let mut entries = fields.clone();
                record.into_iter().for_each(|(key, value)| flatten(key, value, &mut entries));
                self.fields(Line { end: line.start, ..line }, entries, form);
            }
            return;
        }
        let Some(carried) = StreamLine::of(&fields) else {
            return self.pieces.push(Piece::Fields(line, fields, form));
        };
        let mut entry = self.entry();
        let mut text = carried.open(fields, &mut entry, self.times);
        // Some tools take the breaks away from all lines.
        let has_breaks = || memchr::memmem::find(self.text.as_bytes(), b"\\n\"").is_some();
        let is_part = carried.is_part
            || carried.is_docker
                && !text.ends_with('\n')
                && *self.has_breaks.get_or_init(has_breaks);
        if !is_part {
            text = super::entry::trimmed_end(text);
        }
        let name = if carried.is_docker { "Docker file" } else { "JSON" };
        let opened = Opened { name, source: carried.source, is_part, ..Opened::default() };
        self.part(TextLine { line, parts: Vec::new(), entry, opened, text, is_verbatim: false });
    }

    /// A line that is no object.
    fn line(&mut self, line: Line) {
        let text = &self.text[line.start..line.end];
        let is_configured = self.format.is_some_and(|format| format.matches(text));
        let accepts = |envelope: &Envelope<'t>| {
            (!is_configured || envelope.name == CRI)
                && (envelope.sign == Sign::Certain || self.envelopes().accepts(envelope))
        };
        let mut entry = self.entry();
        let mut opened = opening::open(text, accepts, &mut entry, self.times);
        if opened.inner > 0 {
            self.last_source = opened.of_records.then_some(opened.source);
        } else if join::continues(Tail::default(), text) {
            // syslog writes the further lines of a message without an envelope.
            opened.source = self.last_source.unwrap_or(BARE_SOURCE);
        }
        let is_wrapped =
            opened.name == CRI || opened.is_part || self.cut.contains_key(&opened.source);
        let text = Cow::Borrowed(text);
        let line = TextLine { line, parts: Vec::new(), entry, opened, text, is_verbatim: true };
        if is_wrapped { self.part(line) } else { self.pieces.push(Piece::Text(line)) }
    }

    /// A line of a container, or a part of one.
    fn part(&mut self, next: TextLine<'t>) {
        let (source, time) = (next.opened.source, next.entry.time);
        let mut whole = match self.cut.remove(&source) {
            Some((mut cut, last)) if self.goes_on(last, &next) => {
                if cut.parts.is_empty() {
                    cut.parts.push((cut.line.start, cut.line.end));
                    cut.text = Cow::Owned(cut.inner().to_owned());
                    (cut.opened.inner, cut.is_verbatim) = (0, false);
                }
                cut.text.to_mut().push_str(next.inner());
                cut.parts.push((next.line.start, next.line.end));
                cut.opened.is_part = next.opened.is_part;
                cut
            }
            Some((cut, _)) => {
                self.push_wrapped(cut);
                next
            }
            None => next,
        };
        if std::mem::take(&mut whole.opened.is_part) {
            self.cut.insert(source, (whole, time));
        } else {
            self.push_wrapped(whole);
        }
    }

    /// Whether a text is the next part of a line. The rest of that line may have been lost; then
    /// the next text comes later, or begins as a record does.
    fn goes_on(&self, last: Option<UnixNanos>, next: &TextLine<'_>) -> bool {
        let is_late = last
            .zip(next.entry.time)
            .is_some_and(|(last, time)| last.0.abs_diff(time.0) > PART_GAP_MAX_NS);
        let text = next.inner();
        let is_object = || {
            text.starts_with("{\"") && serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok()
        };
        let has_head = || {
            let head = head::guess(text, self.times);
            head.is_complete() && head.time.is_some_and(|time| text.len() - time.len() <= 1)
        };
        !is_late && !is_object() && !has_head()
    }

    /// Passes on a whole line of a container, without the envelopes that are within it.
    fn push_wrapped(&mut self, mut line: TextLine<'t>) {
        let TextLine { entry, opened, text, .. } = &mut line;
        let has_format = self.format.is_some_and(|format| format.matches(&text[opened.inner..]));
        let accepts = |envelope: &Envelope<'_>| envelope.sign == Sign::Certain && !has_format;
        let mut within = entry.without_fields();
        let nested = opening::open(&text[opened.inner..], accepts, &mut within, self.times);
        if nested.inner > 0 {
            entry.replace_by(within);
            opened.inner += nested.inner;
            opened.of_records = nested.of_records;
        }
        self.pieces.push(Piece::Text(line));
    }

    /// Reads a row of columns, or their header. False for a line that is neither.
    fn row(&mut self, line: Line, text: &'t str) -> bool {
        if self.format.is_some_and(CompiledFormat::describes_lines) {
            return false;
        }
        if self.directive(line, text) {
            return true;
        }
        if self.columns.is_none() {
            if line.number > columns::HEADER_LINES_MAX {
                return false;
            }
            if columns::is_empty_row(text, line.number) {
                return true;
            }
            let next = self.text.get(self.at..).and_then(|text| text.lines().next());
            let is_first = || !self.text[..line.start].lines().any(|it| self.is_timed(it));
            self.columns = columns::csv(text, next.unwrap_or_default()).filter(|_| is_first());
            if self.columns.is_some() {
                return true;
            }
        }
        let before = (self.at, self.number, self.feed);
        let line = self.row_lines(line);
        let row = &self.text[line.start..line.end];
        self.columns = self.columns.take().or_else(|| columns::without_header(row));
        match self.columns.as_ref().and_then(|columns| columns.row(row)) {
            Some(fields) => self.fields(line, fields, "columns with a header"),
            None => {
                (self.at, self.number, self.feed) = before;
                return false;
            }
        }
        true
    }

    fn is_timed(&self, text: &str) -> bool {
        let head = head::guess(text, self.times);
        head.time.is_some() && !head.is_time_doubtful
    }

    /// Reads a line such as `#Fields: date time`. False for any other line.
    fn directive(&mut self, line: Line, text: &'t str) -> bool {
        let Some(directive) = columns::directive(text) else {
            self.in_header &= text.starts_with('#');
            return false;
        };
        self.in_header = self.in_header
            || self.columns.as_ref().is_some_and(Columns::is_directive)
            || columns::begins_with_header(&self.text[line.start..]);
        match directive {
            Header::Columns(columns) if self.in_header => self.columns = Some(columns),
            // `needle send` tells in this way when a file was last written.
            Header::Remark(name, value)
                if self.in_header || line.number == 1 && name == "end-date" =>
            {
                self.pieces.push(Piece::Remark(name, value));
            }
            _ => return false,
        }
        true
    }

    /// A row with the lines that a quoted cell goes on in.
    fn row_lines(&mut self, line: Line) -> Line {
        const LINES_MAX: usize = 1000;
        let before = (self.at, self.number, self.feed);
        let bytes = self.text.as_bytes();
        let quotes_of =
            |line: Line| memchr::memchr_iter(b'"', &bytes[line.start..line.end]).count();
        let (mut whole, mut quotes) = (line, quotes_of(line));
        for _ in 0..LINES_MAX {
            if quotes.is_multiple_of(2) {
                return whole;
            }
            let Some(next) = self.next_line() else { break };
            quotes += quotes_of(next);
            whole.end = next.end;
        }
        // A quote that nothing closes is part of its cell.
        (self.at, self.number, self.feed) = before;
        line
    }
}
