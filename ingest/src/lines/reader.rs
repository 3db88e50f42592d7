//! Makes records of the pieces of a body: settles the form of each source, and decides for each
//! line whether it begins a record.

use std::borrow::Cow;
use std::collections::HashMap;

use needle_storage::model::UnixNanos;
use needle_storage::{BodyFormat, RawRequest};

use super::charset::{text_of, without_colours};
use super::entry::{self, Entry, Level};
use super::evidence::Evidence;
use super::fields::{Field, bytes_of};
use super::folding::Numbering;
use super::head::{self, Head};
use super::join::{self, RepeatedHead, Tail};
use super::opening::BARE_SOURCE;
use super::options::Options;
use super::records::{OpenEnd, Record, Records};
use super::rows::LogAppender;
use super::settled::{SourceForm, Token};
use super::splitter::{Line, Piece, Splitter, TextLine};
use super::text::{Parsed, TextReader};
use super::votes::Votes;
use crate::decode::{DecodeBudget, DecodeError, DecodeResult, Decoder};
use crate::ids::{FoundIds, KeyKind};
use crate::line_formats::{CompiledFormat, LineFormats};
use crate::timestamps::{TimestampParser, lacks_year};

/// So many pieces vote before the first of them is read.
const WINDOW_PIECES: usize = 256;
/// A program writes a stack trace within this time.
const TRACE_GAP_MAX_NS: u64 = 5_000_000_000;
/// A logger writes a message of several lines at once, so its lines reach a runtime within this.
const MESSAGE_GAP_MAX_NS: u64 = 250_000_000;
/// More lines without any mark are no message, but the output of something else.
pub(super) const PLAIN_LINES_MAX: usize = 1_000;

/// Decodes a body of log lines to at most so many records.
pub(crate) fn decode(
    decoder: &Decoder,
    request: &RawRequest,
    records_max: usize,
) -> Result<DecodeResult, DecodeError> {
    let mut numbering = Numbering::of(records_max);
    let result = read(decoder, request, &mut numbering)?;
    match numbering.second_pass() {
        Some(mut folding) => read(decoder, request, &mut folding),
        None => Ok(result),
    }
}

fn read(
    decoder: &Decoder,
    request: &RawRequest,
    numbering: &mut Numbering,
) -> Result<DecodeResult, DecodeError> {
    let mut budget = DecodeBudget::new(&decoder.settings, request.body.len());
    let notices = budget.warnings.clone();
    let (options, formats) =
        (Options::of(request), decoder.line_formats.of(request).map_err(DecodeError::LineFormat)?);
    budget.add_to_each_row(bytes_of(&options.attributes));
    if numbering.is_replay() {
        budget.lift_counts();
    }
    let decoded = text_of(request, &notices)?;
    let text = if options.is_raw { Cow::Borrowed(&*decoded) } else { without_colours(&decoded) };
    let times = TimestampParser::of(request)?.with_lines(&text);
    let rows = if !options.is_raw && text.trim_start().starts_with(['{', '[']) {
        LogAppender::new(decoder, request, 0)
    } else {
        let lines = text.lines().filter(|line| !line.is_empty() && !join::is_indented(line));
        LogAppender::of_messages(decoder, request, lines.count())
    };
    let mut reader = LineReader {
        text: &text,
        decoder,
        options: &options,
        formats: &formats,
        times: &times,
        budget,
        records: Records::new(&text, &options, rows, numbering, decoder.keeps_lines),
        sources: vec![Source::default()],
        places: HashMap::default(),
        forms: Vec::new(),
    };
    if options.is_raw {
        reader.read_raw()?;
    } else {
        reader.read()?;
    }
    let LineReader { mut records, forms, budget, .. } = reader;
    records.finish();
    let has_objects =
        forms.iter().any(|((envelope, form), _)| *form == "JSON" || !envelope.is_empty());
    if request.format == BodyFormat::JsonLogs
        && !options.is_raw
        && text.trim_start().starts_with("[{")
        && !has_objects
        && let Err(error) = serde_json::from_str::<serde::de::IgnoredAny>(&text)
    {
        return Err(DecodeError::Json(error.to_string()));
    }
    notices.line_forms.replace(forms);
    notices.times_without_zone.set(records.without_zone);
    notices.records_without_time.set(if options.is_raw { 0 } else { records.rows.without_time });
    Ok(DecodeResult { lines: records.sent.unwrap_or_default(), ..records.rows.finish(&budget) })
}

struct LineReader<'t> {
    text: &'t str,
    decoder: &'t Decoder,
    options: &'t Options<'t>,
    formats: &'t LineFormats,
    times: &'t TimestampParser<'t>,
    budget: DecodeBudget,
    records: Records<'t>,
    /// The first is that of lines without an envelope.
    sources: Vec<Source>,
    /// The places of the others, by their keys.
    places: HashMap<u64, usize, ahash::RandomState>,
    /// How many records had which envelope and which form.
    forms: Vec<((&'static str, &'static str), usize)>,
}

/// The lines of one process or stream.
#[derive(Debug, Default)]
struct Source {
    form: SourceForm,
    votes: Votes,
    /// Whether lines have voted since the form was settled.
    has_new_votes: bool,
    /// By how much the heads that do not fit the form outweigh those that do.
    misses: usize,
    last_access: usize,
    /// The number of the record that lines may be joined to.
    record: Option<usize>,
}

/// What becomes of a line.
enum Decision<'x> {
    /// It is a part of the open record, with this text.
    Join(&'x str),
    Begin(Parsed<'x>),
}

impl<'t> LineReader<'t> {
    /// Makes each line a record as it is.
    fn read_raw(&mut self) -> Result<(), DecodeError> {
        for (text, number) in self.text.lines().zip(1..).filter(|(text, _)| !text.is_empty()) {
            self.count("", "raw")?;
            let start = text.as_ptr().addr() - self.text.as_ptr().addr();
            let mut entry =
                Entry { service: self.options.service.map(Cow::from), ..Entry::default() };
            entry.set_text(text);
            let record = Record::new(entry, Line { number, start, end: start + text.len() });
            self.records.begin(None, Record { open: None, ..record });
        }
        Ok(())
    }

    fn read(&mut self) -> Result<(), DecodeError> {
        let service = self.options.service;
        let format = self.formats.of(service.or(self.options.default_service));
        let mut splitter = Splitter::new(self.text, self.times, service, format);
        let mut has_more = true;
        while has_more {
            has_more = splitter.advance(&mut self.budget)?;
            // Only lines wait for votes.
            let waits = matches!(splitter.pieces.first(), Some(Piece::Text(_)));
            if has_more && waits && splitter.pieces.len() < WINDOW_PIECES {
                continue;
            }
            self.settle(&splitter.pieces);
            let mut pieces = std::mem::take(&mut splitter.pieces);
            for piece in pieces.drain(..) {
                match piece {
                    Piece::Text(line) => self.line(line)?,
                    Piece::Fields(line, fields, form) => {
                        self.fields(line, fields, form, splitter.entry())?;
                    }
                    Piece::Refused(line, reason) => {
                        self.budget.rows(1)?;
                        self.records.rows.reject(line.number, reason);
                    }
                    Piece::Remark(name, value) => self.times.note_header(&name, value),
                }
            }
            splitter.pieces = pieces;
        }
        Ok(())
    }

    fn source(&mut self, key: u64) -> usize {
        if key == BARE_SOURCE {
            return 0;
        }
        *self.places.entry(key).or_insert_with(|| {
            self.sources.push(Source::default());
            self.sources.len() - 1
        })
    }

    /// Lets the lines of sources vote whose form is not settled, or no longer fits.
    fn settle(&mut self, pieces: &[Piece<'_>]) {
        /// So many heads of another form start a new vote.
        const MISSES_MAX: usize = 16;
        let mut voted = Vec::new();
        for piece in pieces {
            let Piece::Text(line) = piece else { continue };
            let at = self.source(line.opened.source);
            let (source, text) = (&mut self.sources[at], line.inner());
            if source.misses > MISSES_MAX {
                (source.votes, source.misses) = (Votes::default(), 0);
            }
            if source.votes.is_open()
                && !text.is_empty()
                && (!join::continues(Tail::default(), text) || join::is_padded(text))
            {
                let mut budget = DecodeBudget::new(&self.decoder.settings, text.len());
                source.votes.add(text, self.times, &mut budget);
                voted.extend((!std::mem::replace(&mut source.has_new_votes, true)).then_some(at));
            }
        }
        for at in voted {
            let source = &mut self.sources[at];
            (source.form, source.has_new_votes) = (source.votes.form(), false);
        }
    }

    /// Counts a record that begins.
    fn count(&mut self, envelope: &'static str, form: &'static str) -> Result<(), DecodeError> {
        match self.forms.iter_mut().find(|(known, _)| *known == (envelope, form)) {
            Some((_, count)) => *count += 1,
            None => self.forms.push(((envelope, form), 1)),
        }
        self.budget.rows(1)
    }

    fn format_of(&self, service: Option<&str>) -> Option<&'t CompiledFormat> {
        self.formats.of(service.or(self.options.default_service))
    }

    fn texts(&mut self, source: usize, format: Option<&'t CompiledFormat>) -> TextReader<'_> {
        let Source { form, last_access, .. } = &mut self.sources[source];
        TextReader { times: self.times, budget: &mut self.budget, form, format, last_access }
    }

    fn begin(&mut self, source: usize, record: Record<'t>) {
        let before = &mut self.sources[source].record;
        *before = Some(self.records.begin(*before, record));
    }

    /// An object or a row.
    fn fields(
        &mut self,
        line: Line,
        fields: Vec<Field<'t>>,
        form: &'static str,
        mut entry: Entry<'t>,
    ) -> Result<(), DecodeError> {
        let named = (!self.formats.is_empty()).then(|| entry::stated_service(&fields)).flatten();
        let format = self.format_of(named.or(entry.service.as_deref()));
        if self.is_dumped(line, &fields, format) {
            let start = self.text[..line.start].trim_end_matches([' ', '\t']).len();
            let end =
                self.text.len() - self.text[line.end..].trim_start_matches([',', ']', ';']).len();
            let text = &self.text[start..end];
            return self.join(0, Line { start, end, ..line }, None, text, text);
        }
        self.count("", form)?;
        let bytes = if line.start < line.end { line.end - line.start } else { bytes_of(&fields) };
        let original = self.texts(0, format).read_object(fields, &mut entry)?;
        self.begin(0, Record { original, bytes, ..Record::new(entry, line) });
        Ok(())
    }

    /// Whether an object is printed within the message of the open record.
    fn is_dumped(
        &mut self,
        line: Line,
        fields: &[Field<'_>],
        format: Option<&CompiledFormat>,
    ) -> bool {
        let (source, text) = (&self.sources[0], &self.text[line.start..line.end]);
        let Some(record) = self.records.open(source.record).filter(|it| it.is_verbatim) else {
            return false;
        };
        if let Some(first_line) = format.and_then(|format| format.first_line.as_ref()) {
            return !text.is_empty() && !first_line.is_match(text);
        }
        let before = self.text[..line.start].trim_end_matches([' ', '\t']);
        let is_indented = before.len() < line.start && before.ends_with('\n');
        let is_announced = || record.sent(self.text).ends_with(':') && !entry::is_record(fields);
        source.form.has_heads
            && !text.is_empty()
            && record.open.is_some_and(|open| open.plain_lines_left > 0)
            && (is_indented || text.contains('\n') || is_announced())
    }

    /// A line of text.
    fn line(&mut self, line: TextLine<'t>) -> Result<(), DecodeError> {
        let source = self.source(line.opened.source);
        // An empty message of syslog is a record, and an empty line of a program is none.
        if line.inner().trim().is_empty() && !line.opened.of_records {
            return Ok(());
        }
        let format = self.format_of(line.entry.service.as_deref());
        let (times, time) = (self.times, line.entry.time);
        let mut record = Record::new(line.entry.without_fields(), line.line);
        let open = times.within(time, || match &line.text {
            Cow::Borrowed(text) => self.text_line(source, &line, text, format, &mut record.entry),
            Cow::Owned(text) => {
                let mut entry = line.entry.without_fields();
                let open = self.text_line(source, &line, text, format, &mut entry);
                record.entry.replace_by(entry);
                open
            }
        })?;
        if open.is_none() {
            return Ok(());
        }
        let TextLine { parts, entry: outer, text, is_verbatim, .. } = line;
        let inner_fields = std::mem::replace(&mut record.entry.fields, outer.fields);
        record.entry.add_fields(inner_fields);
        let bytes = if is_verbatim { record.bytes } else { text.len() };
        let original = (!is_verbatim).then_some(text);
        self.begin(source, Record { lines: parts, original, is_verbatim, bytes, open, ..record });
        Ok(())
    }

    /// Joins a line to the open record; or reads it into `entry`, and returns its open end.
    fn text_line<'x>(
        &mut self,
        source: usize,
        line: &TextLine<'t>,
        sent: &'x str,
        format: Option<&'t CompiledFormat>,
        entry: &mut Entry<'x>,
    ) -> Result<Option<OpenEnd>, DecodeError> {
        let text = &sent[line.opened.inner..];
        let parsed = match self.decide(source, line, text, format)? {
            Decision::Join(text) => {
                return self.join(source, line.line, entry.time, text, sent).map(|()| None);
            }
            Decision::Begin(parsed) => parsed,
        };
        self.count(line.opened.name, parsed.name())?;
        let (tail, inner) = (Tail::of(text), line.opened.inner);
        let mut open = OpenEnd { tail, inner, time: entry.time, ..OpenEnd::default() };
        let mut takes_plain = matches!(parsed, Parsed::Configured(_));
        if let Parsed::Message(head) = &parsed {
            open.level_at = head.level_at;
            if head.is_complete() {
                open.head_bytes = Some(head.names_end);
                open.repeated = RepeatedHead::of(&text[head.names_end..]);
            }
            let Source { form, misses, .. } = &mut self.sources[source];
            if head.time.is_some() {
                let fits = form.is_timed && form.head.has_as(Token::Time, &head.shape);
                *misses = if fits { misses.saturating_sub(1) } else { *misses + 1 };
            }
            takes_plain = head.end > 0 || self.is_id_header(text);
        }
        open.plain_lines_left = if takes_plain { PLAIN_LINES_MAX } else { 0 };
        self.texts(source, format).take(text, parsed, entry)?;
        if entry.time.is_none() {
            // The time of the record before it is closer than that of an import.
            entry.time =
                self.records.open(self.sources[source].record).and_then(|it| it.entry.time);
        }
        Ok(Some(open))
    }

    /// Decides whether a line begins a record.
    fn decide<'x>(
        &mut self,
        source: usize,
        line: &TextLine<'t>,
        text: &'x str,
        format: Option<&'t CompiledFormat>,
    ) -> Result<Decision<'x>, DecodeError> {
        let (body, number) = (self.text, self.sources[source].record);
        let is_within =
            |open: &OpenEnd, gap_max: u64| is_within(open.time, line.entry.time, gap_max);
        let Some((record, mut open)) =
            self.records.open(number).and_then(|it| Some((&*it, it.open?)))
        else {
            return self.texts(source, format).parse(text).map(Decision::Begin);
        };
        let first_line = format.and_then(|format| format.first_line.as_ref());
        if first_line.is_some_and(|first_line| !first_line.is_match(text)) {
            return Ok(Decision::Join(text));
        }
        if first_line.is_some() || !is_within(&open, TRACE_GAP_MAX_NS) {
            return self.texts(source, format).parse(text).map(Decision::Begin);
        }
        let first = record.sent(body).get(open.inner..).unwrap_or_default();
        if let Some(part) = join::detail_of(first, text) {
            return Ok(Decision::Join(part));
        }
        let head = open.head_bytes.and_then(|bytes| first.get(..bytes));
        let message = head.and_then(|head| text.strip_prefix(head));
        if let Some(part) = message.and_then(|message| open.repeated.next(open.tail, message)) {
            self.records.open(number).into_iter().for_each(|record| record.open = Some(open));
            return Ok(Decision::Join(part));
        }
        let record_time = record.entry.time;
        if join::is_indented(text) && join::is_of_stack(text) {
            return Ok(Decision::Join(text));
        }
        let parsed = self.texts(source, format).parse(text)?;
        if !parsed.is_record()
            && let Some(head) = self.head_of_other_logger(text, record_time)
        {
            return Ok(Decision::Begin(Parsed::Message(head)));
        }
        let is_timed = self.sources[source].form.is_timed
            || format.is_some_and(CompiledFormat::describes_lines);
        let head = if let Parsed::Message(head) = &parsed { Some(head) } else { None };
        let has_level = head.is_some_and(|head| head.level.is_some());
        // Below a record without an envelope, the time of one is the line's own.
        let has_own_time = line.entry.time.is_some() && open.time.is_none();
        let is_part = if has_own_time || self.is_id_header(text) {
            false
        } else if join::is_indented(text) {
            // sudo pads the name of its user, and each of its lines is of another process.
            (!line.opened.lacks_process || open.tail.is_trace() || !text.starts_with(' '))
                && !is_padded_record(text, &parsed, &open, is_timed)
                && join::continues(open.tail, text)
        } else if parsed.is_record()
            && !head.is_some_and(|it| self.is_quoted(it, &open, record_time))
        {
            false
        } else if has_level && (open.tail.takes(text) || self.takes_level(number, text))
            || !has_level && join::continues(open.tail, text)
        {
            true
        } else {
            (is_timed || self.sources[source].form.has_heads)
                && !line.opened.of_records
                && is_within(&open, MESSAGE_GAP_MAX_NS)
                && self.takes_plain(number, text, head)
        };
        Ok(if is_part { Decision::Join(text) } else { Decision::Begin(parsed) })
    }

    /// Whether the time at the start of a line is what the open record speaks about, as in the rows
    /// of a table: the line lacks the level that the record has, and its time is of another day.
    fn is_quoted(&self, head: &Head<'_>, open: &OpenEnd, record_time: Option<UnixNanos>) -> bool {
        const DAY_NS: u64 = 86_400_000_000_000;
        let dated = head.time.filter(|text| has_year(text));
        let time = || dated.and_then(|text| self.times.leading(text)).map(|it| it.time);
        open.head_bytes.is_some() && head.level.is_none() && !is_within(record_time, time(), DAY_NS)
    }

    /// The head of `worker: 2026/12/20 10:05:02 job failed`. A time behind one word is in doubt,
    /// unless it goes on from the time of the record before it.
    fn head_of_other_logger<'x>(&self, text: &'x str, last: Option<UnixNanos>) -> Option<Head<'x>> {
        const HOUR_NS: u64 = 3_600_000_000_000;
        let (last, (_, rest)) = (last?, text.split_once(' ')?);
        self.times.end_of_time(rest).filter(|_| !join::is_indented(text))?;
        let head = head::guess(text, self.times);
        let time = self.times.leading(head.time.filter(|text| has_year(text))?)?.time;
        let is_next = time.0.checked_sub(last.0).is_some_and(|later| later <= HOUR_NS);
        (is_next && text[head.end..].starts_with(char::is_alphabetic)).then_some(head)
    }

    /// `java.util.logging` writes the level and the message on the second line.
    fn takes_level(&mut self, number: Option<usize>, text: &str) -> bool {
        let Some(Record { entry, .. }) = self.records.open(number) else { return false };
        let is_announced = entry.level.is_none()
            && entry.time.is_some()
            && entry.text().is_some_and(|message| join::announces_level(message, text));
        let word = text.split(':').next().filter(|_| is_announced);
        let Some(Level { severity, text }) = word.and_then(Level::of_word) else { return false };
        entry.offer_level(Level { severity, text: Cow::Owned(text.into_owned()) }, Evidence::Form)
    }

    /// Whether the open record takes a line that has no time, and counts the line if it does.
    fn takes_plain(&mut self, number: Option<usize>, text: &str, head: Option<&Head<'_>>) -> bool {
        /// The ids of a record stand within so many bytes of its start.
        const START_BYTES: usize = 1_024;
        let Some(record) = self.records.open(number) else { return false };
        let sent = record.sent(self.text);
        let start = &sent[..sent.floor_char_boundary(START_BYTES)];
        if record.open.is_none_or(|open| open.plain_lines_left == 0)
            || join::is_own(text, head, start)
        {
            return false;
        }
        let mut found = FoundIds::default();
        self.decoder.ids.text(text, &mut found);
        if found.named().any(|id| !start.contains(&*id)) {
            return false;
        }
        record.open.iter_mut().for_each(|open| open.plain_lines_left -= 1);
        true
    }

    /// `X-Request-Id: 7f3a`, alone on its line.
    fn is_id_header(&self, text: &str) -> bool {
        let Some((name, value)) = text.split_once(':').filter(|_| !join::is_indented(text)) else {
            return false;
        };
        let value = value.trim();
        matches!(self.decoder.ids.kind_of(name), Some(KeyKind::Request(_)))
            && !value.is_empty()
            && !value.contains(char::is_whitespace)
    }

    /// Joins a line to the open record of its source. A record that would grow too large to be
    /// stored goes on in a second one.
    fn join(
        &mut self,
        source: usize,
        line: Line,
        time: Option<UnixNanos>,
        text: &str,
        sent: &str,
    ) -> Result<(), DecodeError> {
        let Some(record) = self.records.open(self.sources[source].record) else { return Ok(()) };
        let open = record.open.map(|open| OpenEnd { tail: open.tail.after(text), time, ..open });
        if record.bytes + 1 + sent.len() <= self.decoder.settings.record_bytes_max {
            record.open = open;
            record.join(self.text, line, text, sent);
            return Ok(());
        }
        let mut entry = record.entry.without_fields();
        entry.set_text(text.to_owned());
        let open = open.map(|open| OpenEnd { inner: 0, head_bytes: None, ..open });
        let (original, bytes) = (Some(Cow::Owned(sent.to_owned())), sent.len());
        self.count("", "text")?;
        self.begin(source, Record { original, bytes, open, ..Record::new(entry, line) });
        Ok(())
    }
}

/// Reading a time without a year moves the place of those that follow, so no trial reads one.
fn has_year(time: &str) -> bool {
    lacks_year(time) == Some(false)
}

/// Whether two lines reached their envelopes within this time, as far as that is known.
fn is_within(last: Option<UnixNanos>, next: Option<UnixNanos>, gap_max_ns: u64) -> bool {
    last.zip(next).is_none_or(|(last, next)| last.0.abs_diff(next.0) <= gap_max_ns)
}

/// Whether the blanks before a line are the padding of a logger's first column.
fn is_padded_record(text: &str, parsed: &Parsed<'_>, open: &OpenEnd, is_timed: bool) -> bool {
    // ` 9:05:01`: a day or an hour that is filled with a blank.
    let is_filled = matches!(text.as_bytes(), [b' ', b'0'..=b'9', ..]);
    match parsed {
        Parsed::Configured(_) => true,
        Parsed::Message(head) if head.time.is_some() => {
            is_filled || join::is_padded(text) || head.is_aligned_with(open.level_at)
        }
        // Where records have a time, a line without one is none.
        Parsed::Message(head) => {
            let is_first = head.level_at.0 == text.len() - text.trim_start().len();
            !is_timed && (join::is_padded(text) || !is_first && head.is_aligned_with(open.level_at))
        }
        _ => false,
    }
}
