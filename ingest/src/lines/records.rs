//! Holds the records to which lines may still be joined, and appends them in the order of their
//! first lines.

use std::borrow::Cow;
use std::collections::VecDeque;

use needle_storage::model::{UnixNanos, ValueKind};

use super::entry::{Entry, ORIGINAL};
use super::folding::{Numbering, Step};
use super::join::{RepeatedHead, Tail};
use super::options::Options;
use super::rows::{LogAppender, RawLog};
use super::splitter::Line;

/// Of interleaved sources so many records wait for lines that may still belong to them.
const OPEN_MAX: usize = 256;

/// A record with its lines.
#[derive(Debug)]
pub(super) struct Record<'t> {
    pub(super) entry: Entry<'t>,
    /// Its lines, if they stand in one row; else the first.
    pub(super) line: Line,
    /// Where each of its lines stands, if they do not stand in one row; else empty.
    pub(super) lines: Vec<(usize, usize)>,
    /// The text that it was read from, unless that is `line` of the body or is an object.
    pub(super) original: Option<Cow<'t, str>>,
    /// Whether it was read from the text at `line`.
    pub(super) is_verbatim: bool,
    /// The size of its lines.
    pub(super) bytes: usize,
    pub(super) open: Option<OpenEnd>,
}

/// What decides whether the next line of its source belongs to a record.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct OpenEnd {
    pub(super) tail: Tail,
    /// Where the text begins within the envelopes of its first line.
    pub(super) inner: usize,
    /// The length of its head, if that has a time and a level.
    pub(super) head_bytes: Option<usize>,
    /// Where the level stands in its first line.
    pub(super) level_at: (usize, usize),
    pub(super) repeated: RepeatedHead,
    /// The time of the envelope of its last line.
    pub(super) time: Option<UnixNanos>,
    /// How many more lines without any mark it takes.
    pub(super) plain_lines_left: usize,
}

impl<'t> Record<'t> {
    /// The record of an object or a row.
    pub(super) fn new(entry: Entry<'t>, line: Line) -> Record<'t> {
        let (bytes, open) = (line.end - line.start, Some(OpenEnd::default()));
        Record { entry, line, lines: Vec::new(), original: None, is_verbatim: false, bytes, open }
    }

    /// The text that it was read from. For an object that is its message, if it has one.
    pub(super) fn sent<'s>(&'s self, body: &'s str) -> &'s str {
        let message = || self.entry.text().filter(|_| !self.is_verbatim);
        self.original.as_deref().or_else(message).unwrap_or(&body[self.line.start..self.line.end])
    }

    /// Joins a line: `text` to the message, and `sent`, which has its envelope, to the original.
    pub(super) fn join(&mut self, body: &str, line: Line, text: &str, sent: &str) {
        // The lines stand in one row unless another source wrote between them.
        let is_in_row = self.is_verbatim
            && self.original.is_none()
            && sent.len() == line.end - line.start
            && body.get(self.line.end..line.start).is_some_and(|it| it.trim_start().is_empty());
        if is_in_row {
            self.line.end = line.end;
        } else {
            if self.lines.is_empty() {
                self.lines.push((self.line.start, self.line.end));
            }
            self.lines.push((line.start, line.end));
            if self.original.is_none() {
                self.original = Some(Cow::Owned(self.sent(body).to_owned()));
            }
            self.original.iter_mut().for_each(|original| original.to_mut().extend(["\n", sent]));
        }
        self.bytes += 1 + sent.len();
        let (kind, message) = self.entry.body.get_or_insert((ValueKind::String, Cow::Borrowed("")));
        *kind = ValueKind::String;
        if !text.is_empty() {
            let separator = if message.is_empty() { "" } else { "\n" };
            message.to_mut().extend([separator, text]);
        }
    }

    /// All that it says, as one text.
    fn to_text(&self, body: &str) -> String {
        let line = &body[self.line.start..self.line.end];
        if !line.is_empty() && self.lines.is_empty() {
            return line.to_owned();
        }
        let fields = self.entry.fields.iter();
        let fields = fields.map(|field| format!(" {}={}", field.key, field.value.to_text()));
        let text: String = std::iter::once(self.sent(body).to_owned()).chain(fields).collect();
        text.trim_start().to_owned()
    }

    fn raw(&self) -> RawLog<'_> {
        let level = self.entry.level.as_ref();
        RawLog {
            time: self.entry.time.map_or(0, |time| time.0),
            severity_number: level.map_or(0, |level| level.severity.0.into()),
            severity_text: level.map_or("", |level| level.text()),
            body: self.entry.body.as_ref().map(|(kind, text)| (*kind, &**text)),
            bytes: self.bytes,
            is_read: true,
            ..RawLog::default()
        }
    }
}

/// The records of one body.
pub(super) struct Records<'t> {
    body: &'t str,
    options: &'t Options<'t>,
    pub(super) rows: LogAppender<'t>,
    /// Records to which lines may still be joined, and those behind them, in order.
    waiting: VecDeque<Record<'t>>,
    /// The number of the first of them.
    first: usize,
    numbering: &'t mut Numbering,
    /// In replay: the record into which the next may be folded.
    held: Option<Record<'t>>,
    /// The lines of each record that was appended, if they are asked for.
    pub(super) sent: Option<Vec<String>>,
    /// Records whose time was read as UTC for want of a zone.
    pub(super) without_zone: usize,
}

impl<'t> Records<'t> {
    pub(super) fn new(
        body: &'t str,
        options: &'t Options<'t>,
        mut rows: LogAppender<'t>,
        numbering: &'t mut Numbering,
        keeps_lines: bool,
    ) -> Records<'t> {
        rows.builder.set_resource(options.resource.as_deref(), None);
        let (waiting, sent) = (VecDeque::new(), keeps_lines.then(Vec::new));
        Records {
            body,
            options,
            rows,
            waiting,
            first: 0,
            numbering,
            held: None,
            sent,
            without_zone: 0,
        }
    }

    /// The record with this number, if lines can still be joined to it.
    pub(super) fn open(&mut self, number: Option<usize>) -> Option<&mut Record<'t>> {
        let at = number?.checked_sub(self.first)?;
        self.waiting.get_mut(at).filter(|record| record.open.is_some())
    }

    /// Adds a record behind the record `before` of the same source, and returns its number.
    pub(super) fn begin(&mut self, before: Option<usize>, record: Record<'t>) -> usize {
        if let Some(before) = self.open(before) {
            before.open = None;
        }
        self.waiting.push_back(record);
        let number = self.first + self.waiting.len() - 1;
        while self.waiting.front().is_some_and(|record| record.open.is_none())
            || self.waiting.len() > OPEN_MAX
        {
            self.pass_on_first();
        }
        number
    }

    /// Appends all that is left.
    pub(super) fn finish(&mut self) {
        while !self.waiting.is_empty() {
            self.pass_on_first();
        }
        if let Some(held) = self.held.take() {
            self.append(&held);
        }
    }

    fn set_service(&mut self, record: &Record<'_>) {
        self.rows
            .builder
            .set_service(record.entry.service.as_deref().or(self.options.default_service));
    }

    fn pass_on_first(&mut self) {
        let Some(record) = self.waiting.pop_front() else { return };
        self.first += 1;
        self.set_service(&record);
        if !self.numbering.is_replay() || self.rows.validate(&record.raw()).is_err() {
            return self.append(&record);
        }
        match (self.numbering.next(record.entry.time, self.rows.builder.service()), &mut self.held)
        {
            (Step::Append, _) => self.append(&record),
            (Step::Count, _) => {}
            (Step::Fold, Some(held)) => {
                let (text, bytes) = (record.to_text(self.body), held.bytes);
                held.join(self.body, record.line, &text, &text);
                // Both were accepted, so no limit applies to them together.
                held.bytes = bytes;
            }
            (Step::Hold | Step::Fold, held) => {
                if let Some(held) = held.replace(record) {
                    self.append(&held);
                }
            }
        }
    }

    fn append(&mut self, record: &Record<'t>) {
        if self.numbering.is_replay() {
            self.set_service(record);
        }
        let Record { entry, line, lines, original, is_verbatim, .. } = record;
        self.without_zone += usize::from(entry.grounds.is_zone_assumed);
        let attributes = self.rows.builder.attributes();
        entry
            .fields
            .iter()
            .chain(&self.options.attributes)
            .for_each(|field| field.push(attributes));
        let original = original
            .as_deref()
            .or(is_verbatim.then(|| &self.body[line.start..line.end]))
            .filter(|original| entry.text() != Some(*original));
        if let Some(original) = original {
            attributes.push_str(ORIGINAL, original);
        }
        let raw = RawLog { has_original: original.is_some(), ..record.raw() };
        // Only a line that is stored as it was sent has colour codes, and they may touch an id.
        let plain =
            entry.text().filter(|_| self.options.is_raw).map(super::charset::without_colours);
        let plain = plain.filter(|plain| matches!(plain, Cow::Owned(_)));
        if self.rows.append_row(line.number, &raw, plain.as_deref())
            && let Some(sent) = &mut self.sent
        {
            let whole = [(line.start, line.end)];
            let lines = if lines.is_empty() { &whole[..] } else { lines };
            let lines: Vec<&str> =
                lines.iter().map(|(start, end)| &self.body[*start..*end]).collect();
            sent.push(lines.join("\n"));
        }
    }
}
