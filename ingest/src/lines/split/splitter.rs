//! Cuts an input into *pieces*: lines without their envelopes, objects, and rows of columns. It
//! puts together the parts into which a container runtime has cut a long line.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::HashMap;

use needle_storage::model::UnixNanos;
use serde_json::value::RawValue;

use super::columns::{self, Columns, Header};
use super::input::{Framing, Input};
use super::piece::{Content, Line, Lines, Piece, ReadFields};
use super::{document, journal};
use crate::decode::{DecodeBudget, DecodeError};
use crate::line_formats::CompiledFormat;
use crate::lines::envelope::carrier::Carrier;
use crate::lines::envelope::opening::{self, BARE_SOURCE, EnvelopeVotes, HostClocks, Opened};
use crate::lines::envelope::{CRI, Envelope, Sign, kind_of, parts};
use crate::lines::fields::entry::Entry;
use crate::lines::fields::flatten;
use crate::lines::fields::json::{NO_OBJECT, Object};
use crate::lines::fields::kind::Kind;
use crate::lines::fields::shapes::{ShapeReader, ShapeTree};
use crate::lines::head;
use crate::lines::multiline::join;
use crate::timestamps::TimestampParser;

/// A line of text whose envelopes are off.
struct OpenLine<'t> {
    lines: Lines,
    entry: Entry<'t>,
    opened: Opened,
    /// The text within the envelopes, of all its parts.
    text: Cow<'t, str>,
}

/// Cuts one input.
pub(crate) struct Splitter<'t> {
    input: &'t Input<'t>,
    text: &'t str,
    times: &'t TimestampParser<'t>,
    /// The line format of the input's service.
    format: &'t CompiledFormat,
    shapes: ShapeReader<'t>,
    /// Whether the input is a backlog.
    is_late: bool,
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
    cut: HashMap<u64, (OpenLine<'t>, Option<UnixNanos>), ahash::RandomState>,
    /// The source of the last line with an envelope, if each record there has one.
    last_source: Option<u64>,
    clocks: HostClocks<'t>,
    pub(crate) pieces: Vec<Piece<'t>>,
}

impl<'t> Splitter<'t> {
    pub(crate) fn new(
        input: &'t Input<'t>,
        times: &'t TimestampParser<'t>,
        format: &'t CompiledFormat,
        shapes: &'t ShapeTree,
        is_late: bool,
    ) -> Splitter<'t> {
        let text = &*input.text;
        let is_array = input.framing == Framing::Body && text.trim_start().starts_with('[');
        let array = is_array.then(|| serde_json::from_str(text).ok());
        let is_of_objects = |elements: &Vec<&RawValue>| {
            elements.is_empty() || elements.iter().any(|element| element.get().starts_with('{'))
        };
        Splitter {
            input,
            text,
            times,
            format,
            shapes: ShapeReader::new(shapes),
            is_late,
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
            clocks: HashMap::default(),
            pieces: Vec::new(),
        }
    }

    fn is_body(&self) -> bool {
        self.input.framing == Framing::Body
    }

    /// An entry with what the message of a line says.
    fn entry(&self, line: Line) -> Entry<'t> {
        let message = self.input.message(line.number);
        let mut entry = message.entry.borrowed();
        if self.is_late && message.may_be_late {
            entry.grounds.set_stamped_late();
        }
        entry
    }

    /// Reads on, and adds what it finds to `pieces`. False at the end of the input.
    pub(crate) fn advance(&mut self, budget: &mut DecodeBudget) -> Result<bool, DecodeError> {
        if let Some(elements) = &mut self.elements {
            let Some(element) = elements.next() else { return Ok(false) };
            return self.element(element.get(), budget).map(|()| true);
        }
        let is_rest = self.at > 0 && self.at <= self.feed;
        let Some(line) = self.next_line() else { return self.finish(budget).map(|()| false) };
        let text = &self.text[line.start..line.end];
        let is_read = match self.input.framing {
            Framing::Body => self.structure(line, is_rest, budget)?,
            Framing::Messages => self.message(line, budget)?,
        };
        if !is_read && (text.is_empty() || !self.row(line, text)) {
            self.line(line, budget)?;
        }
        Ok(true)
    }

    /// Reads what begins on a line of a body and is no text. False if nothing does.
    fn structure(
        &mut self,
        line: Line,
        is_rest: bool,
        budget: &mut DecodeBudget,
    ) -> Result<bool, DecodeError> {
        let text = &self.text[line.start..line.end];
        let trimmed = text.trim_start();
        Ok(match trimmed.as_bytes().first() {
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
                self.fields(Line { end, ..line }, ReadFields::of_json(fields, None));
                true
            }
            _ => false,
        })
    }

    /// Reads the object that is a message, or that begins with it. False if there is none.
    fn message(&mut self, line: Line, budget: &mut DecodeBudget) -> Result<bool, DecodeError> {
        let message = self.input.message(line.number);
        let is_object = message.kind == Kind::Object;
        let text = self.text[line.start..line.end].trim_start();
        let start = line.end - text.len();
        let is_whole = is_object || message.is_event || message.kind == Kind::Syslog;
        let is_configured = || !is_object && self.format.matches(text);
        let (read, shape) = match text.starts_with('{') && !is_configured() {
            true => {
                self.shapes.object(if is_whole { text } else { &self.text[start..] }, budget)?
            }
            false => (Object::None, None),
        };
        match read {
            Object::Read(fields, length)
                if start + length == line.end
                    || self.input.ends.binary_search(&(start + length)).is_ok() =>
            {
                let end = start + length;
                while self.feed < end && self.next_line().is_some() {}
                self.fields(Line { end, ..line }, ReadFields::of_json(fields, shape));
            }
            _ if !is_object => return Ok(false),
            Object::Refused(reason, _) => self.push(line, Content::Refused(reason)),
            _ => self.push(line, Content::Refused(NO_OBJECT.to_owned())),
        }
        Ok(true)
    }

    /// Passes on the lines whose last part is missing.
    fn finish(&mut self, budget: &mut DecodeBudget) -> Result<(), DecodeError> {
        let mut cut = Vec::from_iter(self.cut.drain().map(|(_, (line, _))| line));
        cut.sort_unstable_by_key(|cut| cut.lines.first.start);
        for mut line in cut {
            line.opened.is_part = true;
            self.push_wrapped(line, budget)?;
        }
        Ok(())
    }

    /// The next line, or the rest of a line behind an object.
    fn next_line(&mut self) -> Option<Line> {
        let start = self.at;
        let rest = self.text.as_bytes().get(start..).filter(|rest| !rest.is_empty())?;
        if start == 0 || start > self.feed {
            self.feed = match self.input.framing {
                Framing::Body => {
                    memchr::memchr(b'\n', rest).map_or(self.text.len(), |at| start + at)
                }
                Framing::Messages => self.input.ends[self.number],
            };
            self.number += 1;
        }
        self.at = self.feed + 1;
        let end =
            self.feed - usize::from(self.is_body() && self.text[start..self.feed].ends_with('\r'));
        Some(Line::at(self.number, start, end))
    }

    /// Goes on at `end`, which may be some lines further.
    fn skip_to(&mut self, end: usize) {
        while self.feed + 1 < end && self.next_line().is_some() {}
        self.at = end;
    }

    fn element(&mut self, json: &'t str, budget: &mut DecodeBudget) -> Result<(), DecodeError> {
        let start = json.as_ptr().addr() - self.text.as_ptr().addr();
        self.number += 1;
        let line = Line::at(self.number, start, start + json.len());
        let (object, shape) = self.shapes.object(json, budget)?;
        match object {
            Object::Read(fields, _) => self.fields(line, ReadFields::of_json(fields, shape)),
            Object::Refused(reason, _) => self.push(line, Content::Refused(reason)),
            Object::None => {
                let reason = "it is not a JSON object: send {\"message\": ...}".to_owned();
                self.push(line, Content::Refused(reason));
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

    /// Whether what a line begins with is an envelope. Within that of a runtime it must be certain.
    fn has_envelope(&self, envelope: &Envelope<'_>, is_of_runtime: bool) -> bool {
        let kind = kind_of(envelope.name);
        let is_own = kind.is_some() && kind == self.format.parts.envelope;
        if kind.is_some() && self.format.stated.envelope.is_some() {
            return is_own;
        }
        envelope.sign == Sign::Certain
            || !is_of_runtime && (is_own || self.envelopes().accepts(envelope))
    }

    /// The object that begins on a line; it may go on over several. False if there is none.
    fn object(
        &mut self,
        line: Line,
        is_rest: bool,
        budget: &mut DecodeBudget,
    ) -> Result<bool, DecodeError> {
        let start =
            line.start + self.text[line.start..].bytes().position(|byte| byte == b'{').unwrap_or(0);
        let (object, shape) = self.shapes.object(&self.text[start..], budget)?;
        let (read, end) = match object {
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
        let line = Line::at(line.number, start, end);
        match read {
            Ok(fields) => self.fields(line, ReadFields::of_json(fields, shape)),
            Err(reason) => self.push(line, Content::Refused(reason)),
        }
        Ok(true)
    }

    /// Adds a piece that has no envelope of text. It may reach over several messages.
    fn push(&mut self, line: Line, content: Content<'t>) {
        let mut lines = Lines::of(line);
        if !self.is_body() && line.start < line.end {
            let ends = &self.input.ends;
            lines.first.end = ends[line.number - 1];
            let further = (line.number..ends.len()).take_while(|at| ends[*at] <= line.end);
            lines.more.extend(further.map(|at| Line::at(at + 1, ends[at - 1] + 1, ends[at])));
        }
        let opened = Opened { name: self.carrier_name(line), ..Opened::default() };
        self.pieces.push(Piece { lines, entry: self.entry(line), opened, content });
    }

    /// What `--dry-run` calls the object around a line.
    fn carrier_name(&self, line: Line) -> &'static str {
        match self.input.message(line.number).carrier {
            None => "",
            Some(Carrier::Docker) => "Docker file",
            Some(_) => "JSON",
        }
    }

    /// Adds a record of fields, or the records of a document that holds a list of them.
    fn fields(&mut self, line: Line, read: ReadFields<'t>) {
        // What a client reads again as it sent it is one record.
        let is_kept = matches!(self.input.message(line.number).kind, Kind::Entry | Kind::Body);
        let may_have_list = !is_kept && read.shape.is_none();
        let Some(at) = may_have_list.then(|| document::list_in(&read.fields)).flatten() else {
            return self.push(line, Content::Fields(read));
        };
        let ReadFields { mut fields, form, .. } = read;
        for record in document::records_of(fields.remove(at)) {
            let mut entries = fields.clone();
            record.into_iter().for_each(|(key, value)| flatten(key, value, &mut entries));
            self.fields(
                Line { end: line.start, ..line },
                ReadFields { fields: entries, form, shape: None },
            );
        }
    }

    /// Takes the envelopes off a line that is no object.
    fn line(&mut self, line: Line, budget: &mut DecodeBudget) -> Result<(), DecodeError> {
        let text = &self.text[line.start..line.end];
        let message = self.input.message(line.number);
        let is_configured = self.format.matches(text);
        let is_of_runtime = message.carrier >= Some(Carrier::Runtime);
        let accepts = |envelope: &Envelope<'t>| {
            (!is_configured || envelope.name == CRI) && self.has_envelope(envelope, is_of_runtime)
        };
        let mut entry = self.entry(line);
        let is_syslog = message.kind == Kind::Syslog;
        let mut opened = match is_syslog {
            true => opening::open_syslog(text, &mut entry, &mut self.clocks, self.times),
            false => opening::open(text, accepts, &mut entry, self.times),
        };
        if opened.inner > 0 {
            self.last_source = opened.of_records.then_some(opened.source);
        } else if join::continues_any_record(text) {
            // syslog writes the further lines of a message without an envelope.
            opened.source = self.last_source.unwrap_or(BARE_SOURCE);
        }
        let is_wrapped =
            opened.name == CRI || opened.is_part || self.cut.contains_key(&opened.source);
        if message.carrier.is_some() {
            opened.name = self.carrier_name(line);
        }
        let lines = Lines::of(Line { inner: line.start + opened.inner, ..line });
        let line = OpenLine { lines, entry, opened, text: Cow::Borrowed(&text[opened.inner..]) };
        match (is_wrapped, is_syslog) {
            (true, _) => self.part(line, budget),
            (_, true) => self.push_wrapped(line, budget),
            _ => self.push_line(line, budget),
        }
    }

    /// Takes a line of a container, or a part of one.
    fn part(&mut self, next: OpenLine<'t>, budget: &mut DecodeBudget) -> Result<(), DecodeError> {
        let source = next.opened.source;
        let time = next.entry.time;
        let mut whole = match self.cut.remove(&source) {
            Some((mut cut, last)) if parts::goes_on(last, time, &next.text, self.times) => {
                cut.text.to_mut().push_str(&next.text);
                cut.lines.first.is_cut = true;
                cut.lines.more.push(Line { is_cut: true, is_next_part: true, ..next.lines.first });
                cut.opened.is_part = next.opened.is_part;
                cut
            }
            Some((cut, _)) => {
                self.push_wrapped(cut, budget)?;
                next
            }
            None => next,
        };
        if !std::mem::take(&mut whole.opened.is_part) {
            return self.push_wrapped(whole, budget);
        }
        self.cut.insert(source, (whole, time));
        Ok(())
    }

    /// Passes on a whole line of a container, without the envelopes that are within it.
    fn push_wrapped(
        &mut self,
        mut line: OpenLine<'t>,
        budget: &mut DecodeBudget,
    ) -> Result<(), DecodeError> {
        let OpenLine { lines, entry, opened, text } = &mut line;
        let has_format = self.format.matches(text);
        let accepts = |envelope: &Envelope<'_>| envelope.sign == Sign::Certain && !has_format;
        let mut within = entry.without_fields();
        let nested = opening::open(text, accepts, &mut within, self.times);
        if nested.inner > 0 {
            entry.replace_by(within);
            opened.of_records = nested.of_records;
            match text {
                Cow::Borrowed(text) => {
                    *text = &text[nested.inner..];
                    lines.first.inner += nested.inner;
                }
                Cow::Owned(text) => text.replace_range(..nested.inner, ""),
            }
        }
        self.push_line(line, budget)
    }

    /// Adds the piece of a line: the object within its envelopes, or else its text.
    fn push_line(
        &mut self,
        line: OpenLine<'t>,
        budget: &mut DecodeBudget,
    ) -> Result<(), DecodeError> {
        let OpenLine { lines, entry, opened, text } = line;
        let content = match text {
            Cow::Borrowed(text)
                if opened.inner > 0 && text.starts_with('{') && !self.format.matches(text) =>
            {
                match self.shapes.object(text, budget)? {
                    (Object::Read(fields, end), shape) if text[end..].trim().is_empty() => {
                        Content::Fields(ReadFields::of_json(fields, shape))
                    }
                    _ => Content::Text(Cow::Borrowed(text)),
                }
            }
            text => Content::Text(text),
        };
        self.pieces.push(Piece { lines, entry, opened, content });
        Ok(())
    }

    /// Reads a row of columns, or their header. False for a line that is neither, and for a header
    /// that a client has sent as a message: that is a record too.
    fn row(&mut self, line: Line, text: &'t str) -> bool {
        let message = self.input.message(line.number);
        let is_of_file = !message.is_event && message.kind != Kind::Syslog && !text.contains('\n');
        if !is_of_file || self.format.describes_lines() {
            return false;
        }
        if self.directive(line, text) {
            return self.is_body();
        }
        if self.columns.is_none() {
            if line.number > columns::HEADER_LINES_MAX {
                return false;
            }
            if self.is_body() && columns::is_empty_row(text, line.number) {
                return true;
            }
            let next = self.text.get(self.at..).and_then(|text| text.lines().next());
            let is_first = || !self.text[..line.start].lines().any(|it| self.is_timed(it));
            self.columns = columns::csv(text, next.unwrap_or_default()).filter(|_| is_first());
            if self.columns.is_some() {
                return self.is_body();
            }
        }
        let before = (self.at, self.number, self.feed);
        let line = self.row_lines(line);
        let row = &self.text[line.start..line.end];
        self.columns = self.columns.take().or_else(|| columns::without_header(row));
        match self.columns.as_ref().and_then(|columns| columns.row(row)) {
            Some(fields) => {
                let form = "columns with a header";
                self.fields(line, ReadFields { fields, form, shape: None });
            }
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
                self.push(line, Content::Remark(name, value));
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
