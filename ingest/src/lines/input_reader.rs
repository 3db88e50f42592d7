//! Makes records of the pieces of an input: settles the form of each source, and reads each line.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::{HashMap, VecDeque};

use needle_storage::model::{Severity, UnixNanos};

use super::backlog::is_backlog;
use super::carrier::{Carrier, merged_line};
use super::entry::{self, Entry};
use super::evidence::Evidence;
use super::fields::{Field, bytes_of, to_json};
use super::input::{Framing, Input, Inputs};
use super::join::{self, RepeatedHead, Stage, Tail};
use super::open_end::{OpenEnd, PLAIN_LINES_MAX};
use super::opening::{BARE_SOURCE, Opened};
use super::piece::{Content, Line, Lines, Piece, ReadFields};
use super::reader::LineReader;
use super::records::Record;
use super::settled::{SourceForm, Token};
use super::shapes::{SHAPES, ShapeTree};
use super::splitter::Splitter;
use super::text::{Parsed, TextReader};
use super::votes::Votes;
use crate::boundaries::Doubt;
use crate::decode::{DecodeBudget, DecodeError};
use crate::line_formats::{CompiledFormat, LineFormats};
use crate::timestamps::TimestampParser;

/// So many pieces vote before the first of them is read.
const WINDOW_PIECES: usize = 256;
/// Of interleaved sources so many records wait for lines that may still belong to them.
const OPEN_MAX: usize = 256;
/// So many objects around a line are taken off.
const CARRIERS_MAX: usize = 3;

/// Reads an input, and then the lines that its objects carry. `depth` objects are around its lines.
pub(super) fn read(
    request: &mut LineReader<'_>,
    input: &Input<'_>,
    depth: usize,
) -> Result<(), DecodeError> {
    let times = request.times.clone().with_lines(&input.text);
    let formats = request.formats.clone();
    let service = input.messages[0].entry.service.as_deref().or(request.default_service);
    let shapes = SHAPES.of_service(service);
    let mut reader = InputReader {
        request,
        input,
        depth,
        formats: &formats,
        times: &times,
        sources: vec![Source::default()],
        places: HashMap::default(),
        waiting: VecDeque::new(),
        first_waiting: 0,
        carried: Inputs::default(),
        has_breaks: OnceCell::new(),
    };
    if reader.request.options.is_raw {
        reader.read_raw()?;
    } else {
        reader.read(&shapes)?;
    }
    let InputReader { request, waiting, carried, .. } = reader;
    for record in waiting {
        request.append(input, record);
    }
    carried.all.into_iter().try_for_each(|carried| read(request, &carried, depth + 1))
}

pub(super) struct InputReader<'r, 'd, 't> {
    pub(super) request: &'r mut LineReader<'d>,
    pub(super) input: &'t Input<'t>,
    depth: usize,
    formats: &'t LineFormats,
    pub(super) times: &'t TimestampParser<'t>,
    /// The first is that of lines without an envelope.
    pub(super) sources: Vec<Source>,
    /// The places of the others, by their keys.
    places: HashMap<u64, usize, ahash::RandomState>,
    /// Records to which lines may still be joined, and those behind them, in order.
    waiting: VecDeque<Record<'t>>,
    /// The number of the first of them.
    first_waiting: usize,
    /// The lines that objects of the input carry.
    pub(super) carried: Inputs<'t>,
    /// Whether lines in Docker's file end with a line break of their own.
    pub(super) has_breaks: OnceCell<bool>,
}

/// The lines of one process or stream.
#[derive(Debug, Default)]
pub(super) struct Source {
    pub(super) form: SourceForm,
    votes: Votes,
    /// Whether lines have voted since the form was settled.
    has_new_votes: bool,
    /// By how much the heads that do not fit the form outweigh those that do.
    misses: usize,
    last_access: usize,
    /// Tells it from the other sources of its input.
    pub(super) key: u64,
    /// The number of the record that lines may be joined to.
    pub(super) record: Option<usize>,
    /// Whether it has had more than empty lines.
    pub(super) has_text: bool,
}

/// What the reader knows of a piece before it looks at its content.
pub(super) struct Around<'t> {
    /// The place of its source.
    pub(super) source: usize,
    pub(super) lines: Lines,
    /// What the request and the envelopes say.
    pub(super) entry: Entry<'t>,
    pub(super) opened: Opened,
}

/// What becomes of a line.
pub(super) enum Decision<'x> {
    /// It is a part of the open record, with this text.
    Join(&'x str),
    Begin(Parsed<'x>),
}

impl<'t> InputReader<'_, '_, 't> {
    /// Makes each line a record as it is.
    fn read_raw(&mut self) -> Result<(), DecodeError> {
        let input = self.input;
        for (text, number) in input.text.lines().zip(1..).filter(|(text, _)| !text.is_empty()) {
            self.count("", "raw")?;
            let start = text.as_ptr().addr() - input.text.as_ptr().addr();
            let lines = Lines::of(Line::at(number, start, start + text.len()));
            let mut record = Record::new(input.message(number).entry.borrowed(), lines, input);
            record.entry.set_text(text);
            self.request.append(input, record);
        }
        Ok(())
    }

    fn read(&mut self, shapes: &'t ShapeTree) -> Result<(), DecodeError> {
        let input = self.input;
        let format = self.format_of(input.messages[0].entry.service.as_deref());
        let is_late =
            !self.times.is_of_earlier_version && is_backlog(input, &mut self.texts(0, format));
        if is_late && let Some(last) = input.messages.iter().filter_map(|it| it.entry.time).max() {
            self.times.note_end(last);
        }

        let mut splitter = Splitter::new(input, self.times, format, shapes, is_late);
        splitter.splits_lists = input.framing == Framing::Body || !self.times.is_of_earlier_version;
        splitter.finds_tables = self.request.review.as_ref().is_none_or(|it| it.plan.finds_tables);

        // The pieces of a window vote on the form of their source before they are read.
        let mut has_more = true;
        let mut has_only_objects = true;
        let mut window = 0;
        while has_more {
            let waiting = splitter.pieces.len();
            has_more = splitter.advance(&mut self.request.budget)?;
            let new = &splitter.pieces[waiting..];
            window += new.len();
            has_only_objects &= new.iter().all(Piece::is_bare_object);
            // Objects whose keys are settled need not wait, and so reuse the same memory.
            let is_settled = has_only_objects && self.sources[0].form.keys.is_complete();
            if window >= WINDOW_PIECES {
                window = 0;
            } else if has_more && !is_settled {
                continue;
            }
            self.settle(&splitter.pieces);
            splitter.pieces.drain(..).try_for_each(|piece| self.piece(piece))?;
        }
        Ok(())
    }

    fn piece(&mut self, piece: Piece<'t>) -> Result<(), DecodeError> {
        let Piece { lines, entry, opened, content } = piece;
        let around = Around { source: self.source(opened.source), lines, entry, opened };
        self.review_envelope(&around);
        match content {
            Content::Text(text) => self.line(around, text),
            Content::Fields(read) => self.fields(around, read),
            Content::Refused(reason) => {
                self.count_row()?;
                // The lines below it are not those of the record above it.
                if !self.times.is_of_earlier_version {
                    self.close(around.source);
                }
                self.request.rows.reject(self.place_of(around.lines.first), reason);
                Ok(())
            }
            Content::Remark(name, value) => {
                self.times.note_header(&name, value);
                Ok(())
            }
        }
    }

    fn source(&mut self, key: u64) -> usize {
        if key == BARE_SOURCE {
            return 0;
        }
        *self.places.entry(key).or_insert_with(|| {
            self.sources.push(Source { key, ..Source::default() });
            self.sources.len() - 1
        })
    }

    /// Settles the form of each source that has none, or whose lines do not fit the one it has.
    fn settle(&mut self, pieces: &[Piece<'_>]) {
        /// So many heads of another form start a new vote.
        const MISSES_MAX: usize = 16;

        let mut voted = Vec::new();
        for piece in pieces {
            let at = self.source(piece.opened.source);
            let source = &mut self.sources[at];
            let text = match &piece.content {
                Content::Text(text) => text,
                Content::Fields(read) => {
                    source.form.keys.add(&read.fields);
                    continue;
                }
                _ => continue,
            };

            // Another logger has taken over the source.
            if source.misses > MISSES_MAX {
                source.votes = Votes::default();
                source.misses = 0;
            }

            // Only a line that may begin a record votes.
            if source.votes.is_open()
                && !text.is_empty()
                && (!join::continues(Tail::default(), text) || join::is_padded(text))
            {
                let mut budget = DecodeBudget::new(&self.request.decoder.settings, text.len());
                source.votes.add(text, self.times, &mut budget);
                source.form.keys.add_pairs(text);
                if !source.has_new_votes {
                    source.has_new_votes = true;
                    voted.push(at);
                }
            }
        }

        // The votes of a source are counted once for all pieces.
        for at in voted {
            let source = &mut self.sources[at];
            source.form = source.votes.form(std::mem::take(&mut source.form.keys));
            source.has_new_votes = false;
        }
    }

    /// Counts a record that begins.
    fn count(&mut self, envelope: &'static str, form: &'static str) -> Result<(), DecodeError> {
        let forms = &mut self.request.forms;
        match forms.iter_mut().find(|(known, _)| *known == (envelope, form)) {
            Some((_, count)) => *count += 1,
            None => forms.push(((envelope, form), 1)),
        }
        self.count_row()
    }

    /// Counts a row, unless its message was counted.
    pub(super) fn count_row(&mut self) -> Result<(), DecodeError> {
        self.request.budget.rows(usize::from(self.input.framing == Framing::Body))
    }

    pub(super) fn place_of(&self, line: Line) -> usize {
        match self.input.framing {
            Framing::Body => line.number,
            Framing::Messages => self.input.message(line.number).place,
        }
    }

    fn format_of(&self, service: Option<&str>) -> Option<&'t CompiledFormat> {
        self.formats.of(service.or(self.request.default_service))
    }

    pub(super) fn texts(
        &mut self,
        source: usize,
        format: Option<&'t CompiledFormat>,
    ) -> TextReader<'_> {
        let Source { form, last_access, .. } = &mut self.sources[source];
        TextReader {
            times: self.times,
            budget: &mut self.request.budget,
            form,
            format,
            last_access,
        }
    }

    /// The record of a source to which lines can still be joined.
    pub(super) fn open(&mut self, source: usize) -> Option<&mut Record<'t>> {
        let at = self.sources[source].record?.checked_sub(self.first_waiting)?;
        self.waiting.get_mut(at).filter(|record| record.open.is_some())
    }

    /// Lets no more lines join the record of a source.
    fn close(&mut self, source: usize) {
        if let Some(open) = self.open(source).and_then(|record| record.open.take()) {
            self.request.rows.identity.note_time(open.time);
        }
    }

    /// Adds the next record of a source, and appends those that are complete.
    fn begin(&mut self, source: usize, mut record: Record<'t>) {
        self.close(source);
        record.source = self.key_among_requests(source);
        self.sources[source].record = Some(self.first_waiting + self.waiting.len());
        self.sources[source].has_text |= !record.is_empty_line();
        self.waiting.push_back(record);
        while self.waiting[0].open.is_none() || self.waiting.len() > OPEN_MAX {
            let Some(record) = self.waiting.pop_front() else { break };
            self.first_waiting += 1;
            self.request.append(self.input, record);
        }
    }

    /// Reads an object or a row.
    fn fields(&mut self, around: Around<'t>, read: ReadFields<'t>) -> Result<(), DecodeError> {
        let ReadFields { fields, form, shape } = read;
        let format = self.format_of_fields(&around.entry, &fields);
        if self.is_dumped(&around, &fields, format) && self.takes_object(&around, format) {
            return self.join_object(around);
        }

        let Around { source, lines, entry, opened } = around;
        let is_member = lines.first.start == lines.first.end;
        let member = is_member.then(|| to_json(&fields));
        if is_member {
            self.request.budget.rows(usize::from(self.input.framing == Framing::Messages))?;
        }

        // The line within the object of a shipper is read later, with the others of its source.
        let carrier = Carrier::of(&fields).filter(|_| self.depth < CARRIERS_MAX);
        let carried =
            carrier.and_then(|it| self.carried_line(it, (&fields, shape), opened.source, format));
        let mut record = Record::new(entry, lines, self.input);
        record.is_object = true;
        record.member = member;
        if let Some(carried) = carried {
            self.close(source);
            return self.carry(record, carried, fields);
        }

        self.count(opened.name, form)?;
        record.merged = merged_line(&fields).map(str::to_owned);
        if is_member {
            record.bytes = bytes_of(&fields);
        }
        let times = self.times;
        let entry = &mut record.entry;
        let stamp = entry.stamp();
        times.within(stamp, || self.texts(source, format).take_object(fields, shape, entry));
        self.finish_entry(source, entry, stamp, opened.inner > 0);
        let is_routine = entry.level.as_ref().is_some_and(|level| level.severity < Severity::WARN)
            && entry.grounds.level == Evidence::Stated;
        if is_routine && let Some(open) = &mut record.open {
            open.tail.stage = Stage::Complete;
        }
        self.begin(source, record);
        Ok(())
    }

    /// Whether its envelope lets an object join the open record.
    fn takes_object(&mut self, around: &Around<'t>, format: Option<&CompiledFormat>) -> bool {
        let stamp = self.open(around.source).and_then(|record| record.open?.time);
        format.is_some_and(|format| format.first_line.is_some())
            || self.may_follow(around, "", Tail::default(), stamp)
            || !self.review_boundary(around, true, Doubt::Strong)
    }

    /// The format of the sender if it names the key of the service, else that of the service.
    fn format_of_fields(
        &self,
        entry: &Entry<'_>,
        fields: &[Field<'_>],
    ) -> Option<&'t CompiledFormat> {
        let own = self.format_of(entry.service.as_deref());
        if self.formats.is_empty() || own.is_some_and(|format| format.keys.service.is_some()) {
            return own;
        }
        entry::stated_service(fields).and_then(|named| self.formats.of(Some(named))).or(own)
    }

    /// Reads a line of text.
    fn line(&mut self, around: Around<'t>, text: Cow<'t, str>) -> Result<(), DecodeError> {
        if text.trim().is_empty() && self.is_gap(&around) && !self.review_gap(&around) {
            return Ok(());
        }

        if let Some(earlier) = self.earlier_part(&around, &text) {
            self.count(around.opened.name, "text")?;
            let mut record = Record::new(around.entry, around.lines, self.input);
            record.continue_from(earlier, text);
            self.begin(around.source, record);
            return Ok(());
        }

        // A text of several parts does not outlive this call, so its entry is copied.
        let format = self.format_of(around.entry.service.as_deref());
        let times = self.times;
        let stamp = around.entry.stamp();
        let mut entry = around.entry.without_fields();
        let read = times.within(stamp, || match &text {
            Cow::Borrowed(text) => self.text(&around, text, format, &mut entry),
            Cow::Owned(text) => {
                let mut within = around.entry.without_fields();
                let read = self.text(&around, text, format, &mut within);
                entry.replace_by(within);
                read
            }
        })?;
        let Some((open, head_bytes)) = read else { return Ok(()) };
        self.finish_entry(around.source, &mut entry, stamp, true);
        let record = Record::new(around.entry, around.lines, self.input);
        self.begin(around.source, Record { entry, head_bytes, open: Some(open), ..record });
        Ok(())
    }

    /// Joins a line to the open record; or reads it into `entry`, and returns its open end and the
    /// length of its head.
    fn text<'x>(
        &mut self,
        around: &Around<'t>,
        text: &'x str,
        format: Option<&'t CompiledFormat>,
        entry: &mut Entry<'x>,
    ) -> Result<Option<(OpenEnd, usize)>, DecodeError> {
        let mut decision = self.decide(around, text, format)?;
        if self.request.review.is_some() {
            decision = self.review_line(around, text, format, decision)?;
        }
        let parsed = match decision {
            Decision::Join(text) => {
                return self.join(around, around.lines.clone(), text).map(|()| None);
            }
            Decision::Begin(parsed) => parsed,
        };
        self.count(around.opened.name, parsed.name())?;

        // The head shows which lines may follow, and whether the form of the source still fits.
        let mut open = OpenEnd { tail: Tail::of(text), ..OpenEnd::of(entry) };
        let mut takes_plain = matches!(parsed, Parsed::Configured(_));
        let mut head_bytes = 0;
        if let Parsed::Message(head) = &parsed {
            head_bytes = head.end;
            open.level_at = head.level_at;
            if join::untagged(text, head.end).trim_start().is_empty() {
                open.tail.stage = Stage::Empty;
            }
            if head.is_complete() {
                open.names_end = Some(head.names_end);
                open.repeated = RepeatedHead::of(&text[head.names_end..]);
            }
            let Source { form, misses, .. } = &mut self.sources[around.source];
            if head.time.is_some() {
                let fits = form.is_timed && form.head.has_as(Token::Time, &head.shape);
                *misses = if fits { misses.saturating_sub(1) } else { *misses + 1 };
            }
            takes_plain = head.end > 0 || self.is_id_header(text);
        }
        open.plain_lines_left = if takes_plain { PLAIN_LINES_MAX } else { 0 };
        self.texts(around.source, format).take(text, parsed, entry)?;
        Ok(Some((open, head_bytes)))
    }

    /// Settles the time of a record whose line is read. `stamp` is the time of its envelope.
    fn finish_entry(
        &mut self,
        source: usize,
        entry: &mut Entry<'_>,
        stamp: Option<UnixNanos>,
        follows_record: bool,
    ) {
        // A protocol has stamped the line in a known zone.
        if stamp.is_some() && entry.grounds.does_envelope_yield && entry.grounds.is_zone_assumed {
            entry.time = stamp;
        }
        // The time of the record before it is closer than that of an import.
        if follows_record
            && entry.stamp().is_none()
            && let Some(time) = self.open(source).and_then(|record| record.entry.time)
        {
            entry.time = Some(time);
            entry.grounds.time = Evidence::Guess;
        }
    }

    /// Joins an object that is printed within the message of the open record.
    fn join_object(&mut self, around: Around<'t>) -> Result<(), DecodeError> {
        let text = &*self.input.text;
        let mut lines = around.lines.clone();
        if around.opened.inner == 0 {
            lines.first.start = text[..lines.first.start].trim_end_matches([' ', '\t']).len();
            lines.first.inner = lines.first.start;
        }
        let start = lines.first.inner;
        let last = lines.more.last_mut().unwrap_or(&mut lines.first);
        last.end = text.len() - text[last.end..].trim_start_matches([',', ']', ';']).len();
        let text = &text[start..last.end];
        self.join(&around, lines, text)
    }

    /// Joins lines to the open record of their source. A record that would grow too large to be
    /// stored goes on in a second one.
    fn join(&mut self, around: &Around<'t>, lines: Lines, text: &str) -> Result<(), DecodeError> {
        let bytes_max = self.request.decoder.settings.record_bytes_max;
        let input = self.input;
        self.sources[around.source].has_text = true;
        let Some(record) = self.open(around.source) else { return Ok(()) };
        let time = around.entry.time;
        let open = record.open.map(|open| OpenEnd { tail: open.tail.after(text), time, ..open });
        if record.bytes + lines.bytes() < bytes_max {
            // Tags alone are no message.
            let is_empty = record.open.is_some_and(|open| open.tail.stage == Stage::Empty);
            if is_empty && record.entry.text().is_some_and(|own| own.starts_with('[')) {
                record.entry.set_text("");
            }
            record.open = open;
            record.join(lines, text);
            return Ok(());
        }

        let mut next = Record::new(record.entry.without_fields(), lines, input);
        next.entry.set_text(text.to_owned());
        next.sender.clone_from(&record.sender);
        next.open = open.map(|open| OpenEnd { names_end: None, ..open });
        self.count("", "text")?;
        self.begin(around.source, next);
        Ok(())
    }
}
