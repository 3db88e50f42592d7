//! Makes records of the pieces of an input, each by the format of its source.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::{HashMap, VecDeque};
use std::rc::Rc;

use needle_storage::model::{Severity, UnixNanos};

use super::reader::LineReader;
use super::records::{FirstLine, Record};
use crate::decode::DecodeError;
use crate::lines::envelope::carrier::{Carrier, merged_line};
use crate::lines::envelope::kind_of;
use crate::lines::envelope::opening::{self, BARE_SOURCE, Opened};
use crate::lines::fields::entry::{self, Entry};
use crate::lines::fields::evidence::Evidence;
use crate::lines::fields::json::{Object, object};
use crate::lines::fields::keys::Role;
use crate::lines::fields::service_keys::UNKNOWN_SERVICE;
use crate::lines::fields::shapes::{SHAPES, Shape, ShapeTree};
use crate::lines::fields::{Field, bytes_of, to_json};
use crate::lines::format::source_reading::{SourceQuery, SourceReading};
use crate::lines::format::text::{Parsed, TextReader};
use crate::lines::multiline::join::{self, RepeatedHead, Stage, Tail};
use crate::lines::multiline::open_end::{OpenEnd, PLAIN_LINES_MAX};
use crate::lines::split::backlog::is_backlog;
use crate::lines::split::input::{Framing, Input, Inputs};
use crate::lines::split::piece::{Content, Line, Lines, Piece, ReadFields};
use crate::lines::split::splitter::Splitter;
use crate::open_records::EarlierPart;
use crate::timestamps::TimestampParser;

/// The keys under which shippers name the file of a line.
const PATH_KEYS: [&str; 3] = ["log.file.path", "filename", "log.file.name"];
/// Of interleaved sources so many records wait for lines that may still belong to them.
const OPEN_MAX: usize = 256;
/// So many objects around a line are taken off.
const CARRIERS_MAX: usize = 3;

/// Reads an input, and then the lines that its objects carry. `depth` objects are around its lines.
pub(crate) fn read(
    request: &mut LineReader<'_>,
    input: &Input<'_>,
    depth: usize,
) -> Result<(), DecodeError> {
    let times = request.times.clone().with_lines(&input.text);
    let first = &input.messages[0].entry;
    let service = first.service.as_deref().or(request.default_service);
    let shapes = SHAPES.of_service(service);
    let of_shipper = first.fields.iter().find(|field| PATH_KEYS.contains(&&*field.key));
    let path = of_shipper.and_then(|field| field.value.as_str()).or(request.options.path);
    let service = service.unwrap_or(UNKNOWN_SERVICE);
    let is_named_within = first.grounds.service >= Evidence::Envelope || request.options.is_of_pod;
    let query = SourceQuery { service, outer: service, path, is_named_within };
    let own = if request.options.is_raw { Rc::default() } else { request.sources.get(query) };
    let mut reader = InputReader {
        request,
        input,
        depth,
        query,
        own: &own,
        times: &times,
        sources: vec![Source::default()],
        places: HashMap::default(),
        waiting: VecDeque::new(),
        first_waiting: 0,
        last_time: None,
        carried: Inputs::default(),
        has_breaks: OnceCell::new(),
    };
    if reader.request.options.is_raw {
        reader.read_raw()?;
    } else {
        times.in_format(&own.format, || reader.read(&shapes))?;
    }
    let InputReader { request, waiting, carried, .. } = reader;
    for record in waiting {
        request.append(input, record);
    }
    carried.all.into_iter().try_for_each(|carried| read(request, &carried, depth + 1))
}

pub(crate) struct InputReader<'r, 'd, 't> {
    pub(crate) request: &'r mut LineReader<'d>,
    pub(crate) input: &'t Input<'t>,
    depth: usize,
    /// The source of the lines that name no other service, and how it is read.
    query: SourceQuery<'t>,
    own: &'t Rc<SourceReading>,
    pub(crate) times: &'t TimestampParser<'t>,
    /// The first is that of lines without an envelope.
    pub(crate) sources: Vec<Source>,
    /// The places of the others, by their keys.
    places: HashMap<u64, usize, ahash::RandomState>,
    /// Records to which lines may still be joined, and those behind them, in order.
    waiting: VecDeque<Record<'t>>,
    /// The number of the first of them.
    first_waiting: usize,
    /// The time of the last record that had one. The texts before the first wait for it.
    last_time: Option<UnixNanos>,
    /// The lines that objects of the input carry.
    pub(crate) carried: Inputs<'t>,
    /// Whether lines in Docker's file end with a line break of their own.
    pub(crate) has_breaks: OnceCell<bool>,
}

/// The lines of one process or stream.
#[derive(Debug, Default)]
pub(crate) struct Source {
    last_access: usize,
    /// Tells it from the other sources of its input.
    pub(crate) key: u64,
    /// The number of the record that lines may be joined to.
    pub(crate) record: Option<usize>,
    /// Whether it has had more than empty lines.
    pub(crate) has_text: bool,
}

/// What the reader knows of a piece before it looks at its content.
pub(crate) struct Around<'t> {
    /// The place of its source.
    pub(crate) source: usize,
    pub(crate) lines: Lines,
    /// What the request and the envelopes say.
    pub(crate) entry: Entry<'t>,
    pub(crate) opened: Opened,
    pub(crate) reading: Rc<SourceReading>,
}

/// What becomes of a line.
pub(crate) enum Decision<'x> {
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
            let mut record =
                Record::new(input.message(number).entry.borrowed(), lines, input, self.own.clone());
            record.entry.set_text(text);
            self.request.append(input, record);
        }
        Ok(())
    }

    fn read(&mut self, shapes: &'t ShapeTree) -> Result<(), DecodeError> {
        let input = self.input;
        let own = self.own;
        let is_late = is_backlog(input, &mut self.texts(0, own));
        if is_late && let Some(last) = input.messages.iter().filter_map(|it| it.entry.time).max() {
            self.times.note_end(last);
        }

        let mut splitter = Splitter::new(input, self.times, &own.format, shapes, is_late);
        let mut has_more = true;
        while has_more {
            has_more = splitter.advance(&mut self.request.budget)?;
            splitter.pieces.drain(..).try_for_each(|piece| self.piece(piece))?;
        }
        Ok(())
    }

    fn piece(&mut self, piece: Piece<'t>) -> Result<(), DecodeError> {
        let Piece { lines, entry, opened, content } = piece;
        if self.own.wants_envelope() && kind_of(opened.name).is_some() {
            let line = &self.input.text[lines.first.start..lines.first.end];
            self.own.sample_text([&[], &[]], line, true);
        }
        let reading = self.reading_of(entry.service.as_deref(), None);
        let around = Around { source: self.source(opened.source), lines, entry, opened, reading };
        match content {
            Content::Text(text) => self.prefixed_line(around, text),
            Content::Fields(read) => self.fields(around, read),
            Content::Refused(reason) => {
                self.count_row()?;
                // The lines below it are not those of the record above it.
                self.close(around.source);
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
    pub(crate) fn count_row(&mut self) -> Result<(), DecodeError> {
        self.request.budget.rows(usize::from(self.input.framing == Framing::Body))
    }

    pub(crate) fn place_of(&self, line: Line) -> usize {
        match self.input.framing {
            Framing::Body => line.number,
            Framing::Messages => self.input.message(line.number).place,
        }
    }

    /// How the lines with the service of an envelope are read, or with that of a key within it.
    fn reading_of(&mut self, outer: Option<&str>, inner: Option<&str>) -> Rc<SourceReading> {
        let outer = outer.unwrap_or(self.query.service);
        let service = inner.unwrap_or(outer);
        if service == self.query.service || self.request.sources.is_full() {
            return self.own.clone();
        }
        self.request.sources.get(SourceQuery {
            service,
            outer,
            is_named_within: true,
            ..self.query
        })
    }

    pub(crate) fn texts<'s>(
        &'s mut self,
        source: usize,
        reading: &'s SourceReading,
    ) -> TextReader<'s> {
        let last_access = &mut self.sources[source].last_access;
        TextReader {
            times: self.times,
            budget: &mut self.request.budget,
            source: reading,
            last_access,
        }
    }

    /// The fields of the message and of the envelopes around a piece.
    fn fields_around<'a>(&self, around: &'a Around<'t>) -> [&'a [Field<'t>]; 2] {
        [&self.input.message(around.lines.first.number).entry.fields, &around.entry.fields]
    }

    /// The record of a source to which lines can still be joined.
    pub(crate) fn open(&mut self, source: usize) -> Option<&mut Record<'t>> {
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
        record.is_in_zone = record.reading.format.zone.is_some() || self.own.format.zone.is_some();
        record.source = self.key_among_requests(source);
        self.sources[source].record = Some(self.first_waiting + self.waiting.len());
        self.sources[source].has_text |= !record.is_empty_line();
        match (record.entry.stamp(), self.last_time) {
            (Some(time), None) => self.waiting.iter_mut().for_each(|it| it.take_time_near(time)),
            (None, Some(time)) => record.take_time_near(time),
            _ => {}
        }
        self.last_time = record.entry.stamp().or(self.last_time);
        self.waiting.push_back(record);
        while self.waiting.len() > OPEN_MAX
            || self.waiting[0].open.is_none()
                && (self.last_time.is_some() || self.waiting[0].is_object)
        {
            let Some(record) = self.waiting.pop_front() else { break };
            self.first_waiting += 1;
            self.request.append(self.input, record);
        }
    }

    /// Reads an object or a row.
    fn fields(&mut self, mut around: Around<'t>, read: ReadFields<'t>) -> Result<(), DecodeError> {
        let ReadFields { fields, form, shape } = read;
        if self.is_dumped(&around, &fields) && self.takes_object(&around) {
            return self.join_object(around);
        }
        // The format of the sender counts if it names the key of the service.
        let is_fixed = around.reading.format.stated.service_key.is_some();
        if let Some(named) = named_service(&fields, shape).filter(|_| !is_fixed) {
            around.reading = self.reading_of(around.entry.service.as_deref(), Some(named));
        }

        // The line within the object of a shipper is read later, with the others of its source.
        let reading = around.reading.clone();
        let of_format = || reading.format.has_line_in(&fields).then_some(Carrier::Unknown);
        let carrier = Carrier::of(&fields).or_else(of_format).filter(|_| self.depth < CARRIERS_MAX);
        let source = around.opened.source;
        let carried =
            carrier.and_then(|it| self.carried_line(it, (&fields, shape), source, &reading));
        let outer = self.fields_around(&around);
        if carried.as_ref().is_none_or(|it| it.carrier == Carrier::Unknown)
            && (reading.wants_keys([outer[0], &fields]) | reading.wants_any_line())
        {
            reading.sample_fields(
                outer,
                (&fields, carried.is_some()),
                around.entry.sender().is_some(),
            );
        }

        if carried.is_none() && self.is_only_sampled(&around) {
            return Ok(());
        }
        let Around { source, lines, entry, opened, .. } = around;
        let is_member = lines.first.start == lines.first.end;
        let member = is_member.then(|| to_json(&fields));
        if is_member {
            self.request.budget.rows(usize::from(self.input.framing == Framing::Messages))?;
        }

        let mut record = Record::new(entry, lines, self.input, reading.clone());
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
        let stamp = record.entry.stamp();
        times.in_format(&reading.format, || {
            times.within(stamp, || {
                self.texts(source, &reading).take_object(fields, shape, &mut record.entry);
                record.take_named_fields(times, self.query.service);
            });
        });
        self.finish_entry(source, &mut record, (stamp, opened), opened.inner > 0);
        let entry = &record.entry;
        let is_routine = entry.level.as_ref().is_some_and(|level| level.severity < Severity::WARN)
            && entry.grounds.level == Evidence::Stated;
        if is_routine && let Some(open) = &mut record.open {
            open.tail.stage = Stage::Complete;
        }
        self.begin(source, record);
        Ok(())
    }

    fn is_only_sampled(&self, around: &Around<'_>) -> bool {
        /// The last lines show the zone of a file.
        const END_BYTES: usize = 1 << 10;
        self.request.decoder.only_samples
            && around.lines.last().end + END_BYTES < self.input.text.len()
    }

    /// Whether its envelope lets an object join the open record.
    fn takes_object(&mut self, around: &Around<'t>) -> bool {
        let stamp = self.open(around.source).and_then(|record| record.open?.time);
        around.reading.format.first_line.is_some()
            || self.may_follow(around, "", Tail::default(), stamp)
    }

    /// Takes the prefix of its source off a line of text, and reads the rest.
    fn prefixed_line(
        &mut self,
        mut around: Around<'t>,
        text: Cow<'t, str>,
    ) -> Result<(), DecodeError> {
        let (times, reading) = (self.times, around.reading.clone());
        if reading.wants_any_line() && !text.is_empty() {
            reading.sample_text(
                self.fields_around(&around),
                &text,
                around.entry.sender().is_some(),
            );
        }
        if self.is_only_sampled(&around) {
            return Ok(());
        }
        times.in_format(&reading.format, || {
            let (Cow::Borrowed(line), Some(prefix)) = (&text, &reading.format.prefix) else {
                return self.line(around, text);
            };
            let Some((head, inner)) =
                prefix.strip(line, times).filter(|_| !reading.format.matches(line))
            else {
                return self.line(around, text);
            };
            let length = line.len() - inner.len();
            around.opened =
                opening::open_prefix(around.opened, (head, length), &mut around.entry, times);
            around.lines.first.inner += length;
            around.source = self.source(around.opened.source);
            if inner.starts_with('{')
                && let Object::Read(fields, end) = object(inner, &mut self.request.budget)?
                && inner[end..].trim().is_empty()
            {
                return self.fields(around, ReadFields::of_json(fields, None));
            }
            self.line(around, inner.into())
        })
    }

    /// Reads a line of text.
    fn line(&mut self, around: Around<'t>, text: Cow<'t, str>) -> Result<(), DecodeError> {
        if text.trim().is_empty() && self.is_gap(&around) {
            return Ok(());
        }

        if let Some(earlier) = self.earlier_part(&around, &text) {
            return self.continuation(around, text, earlier);
        }
        self.read_line(around, text)
    }

    /// Reads a line that belongs to no record of an earlier request.
    fn read_line(&mut self, around: Around<'t>, text: Cow<'t, str>) -> Result<(), DecodeError> {
        // A text of several parts does not outlive this call, so its entry is copied.
        let times = self.times;
        let stamp = around.entry.stamp();
        let mut entry = around.entry.without_fields();
        let read = times.within(stamp, || match &text {
            Cow::Borrowed(text) => self.text(&around, text, &mut entry),
            Cow::Owned(text) => {
                let mut within = around.entry.without_fields();
                let read = self.text(&around, text, &mut within);
                entry.replace_by(within);
                read
            }
        })?;
        let Some((open, first)) = read else { return Ok(()) };
        let (reading, outer) = (&around.reading, self.fields_around(&around));
        let has_new_key =
            reading.wants_keys([outer[0], &entry.fields]) && !reading.wants_any_line();
        if has_new_key || first.is_odd && reading.wants_odd_line() {
            let outer = if has_new_key { [outer[0], &entry.fields] } else { outer };
            reading.sample_text(outer, &text, around.entry.sender().is_some());
        }

        let record = Record::new(around.entry, around.lines, self.input, around.reading);
        let mut record = Record { entry, first, open: Some(open), ..record };
        times.within(stamp, || record.take_named_fields(times, self.query.service));
        self.finish_entry(around.source, &mut record, (stamp, around.opened), true);
        self.begin(around.source, record);
        Ok(())
    }

    /// Reads a line that goes on with a record of an earlier request.
    fn continuation(
        &mut self,
        around: Around<'t>,
        text: Cow<'t, str>,
        earlier: EarlierPart,
    ) -> Result<(), DecodeError> {
        // A runtime may have cut the line within its head, so it is read again as a whole.
        if let Some(start) = &earlier.cut_line {
            let (source, whole) = (around.source, format!("{start}{text}"));
            self.read_line(around, whole.clone().into())?;
            if let Some(record) = self.open(source) {
                record.complete(earlier, whole);
            }
            return Ok(());
        }

        self.count(around.opened.name, "text")?;
        let is_cut = self.lacks_part(&around);
        let mut record = Record::new(around.entry, around.lines, self.input, around.reading);
        record.continue_from(earlier, text, is_cut);
        self.begin(around.source, record);
        Ok(())
    }

    /// Whether a container runtime has cut a line, and its last part is missing.
    fn lacks_part(&self, around: &Around<'_>) -> bool {
        around.opened.is_part || self.input.message(around.lines.last().number).is_part
    }

    /// Joins a line to the open record; or reads it into `entry`, and returns its open end.
    fn text<'x>(
        &mut self,
        around: &Around<'t>,
        text: &'x str,
        entry: &mut Entry<'x>,
    ) -> Result<Option<(OpenEnd, FirstLine)>, DecodeError> {
        let parsed = match self.decide(around, text)? {
            Decision::Join(text) => {
                return self.join(around, around.lines.clone(), text).map(|()| None);
            }
            Decision::Begin(parsed) => parsed,
        };
        self.count(around.opened.name, parsed.name())?;

        // The head shows which lines may follow.
        let is_cut = self.lacks_part(around);
        let mut open = OpenEnd { tail: Tail::of(text), is_cut, ..OpenEnd::of(entry) };
        let mut takes_plain = matches!(parsed, Parsed::Configured(_));
        let mut first =
            FirstLine { is_access: matches!(parsed, Parsed::Access(..)), ..FirstLine::default() };
        if let Parsed::Message(head) = &parsed {
            first.head_bytes = head.end;
            first.id = head.id.map(str::to_owned);
            first.is_odd =
                !head.is_of_layout && (head.end > 0 || around.reading.format.has_layouts());
            open.level_at = head.level_at;
            if join::untagged(text, head.end).trim_start().is_empty() {
                open.tail.stage = Stage::Empty;
            }
            if head.is_complete() {
                open.names_end = Some(head.names_end);
                open.repeated = RepeatedHead::of(&text[head.names_end..]);
            }
            takes_plain = head.end > 0 || self.is_id_header(text);
        }
        open.plain_lines_left = if takes_plain { PLAIN_LINES_MAX } else { 0 };
        self.texts(around.source, &around.reading).take(text, parsed, entry)?;
        Ok(Some((open, first)))
    }

    /// Settles the time of a record whose line is read. `stamp` is the time of its envelope.
    fn finish_entry(
        &mut self,
        source: usize,
        record: &mut Record<'_>,
        (stamp, opened): (Option<UnixNanos>, Opened),
        follows_record: bool,
    ) {
        let entry = &mut record.entry;
        if let Some(clock) = entry.grounds.clock.filter(|_| entry.grounds.is_zone_assumed) {
            // All lines of a file of syslog have one zone, whatever program has written them.
            if opened.inner > 0 { self.own } else { &record.reading }.note_clock(clock);
        }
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
        let is_cut = self.lacks_part(around);
        self.sources[around.source].has_text = true;
        let Some(record) = self.open(around.source) else { return Ok(()) };
        let time = around.entry.time;
        let open =
            record.open.map(|open| OpenEnd { tail: open.tail.after(text), time, is_cut, ..open });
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

        let mut next =
            Record::new(record.entry.without_fields(), lines, input, record.reading.clone());
        next.entry.set_text(text.to_owned());
        next.sender.clone_from(&record.sender);
        next.open = open.map(|open| OpenEnd { names_end: None, ..open });
        self.count("", "text")?;
        self.begin(around.source, next);
        Ok(())
    }
}

/// The service that an object states.
fn named_service<'f>(fields: &'f [Field<'_>], shape: Option<&Shape>) -> Option<&'f str> {
    let Some(shape) = shape else { return entry::stated_service(fields) };
    let keys = shape.candidates.iter().filter(|it| it.key.role == Role::Service);
    let mut places = keys.filter(|it| it.key.evidence == Evidence::Stated).map(|it| it.at);
    places.next().and_then(|_| entry::stated_service(fields))
}
