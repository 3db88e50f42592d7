//! Remembers the last record of each source, because its stack trace may go on in the next request.
//!
//! That record is stored already. The further lines become a *continuation*: a record with the
//! time, service and ids of the *earlier part*. It has no level, so that one error counts once.
//! Filters read the earlier level and text from its attributes. The log stores each earlier part
//! that a request has used in a note, so replay needs no memory.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use arrow::array::RecordBatch;
use needle_storage::model::{Record, RecordsView, STACK_TRACE_KEY, Signal, TraceId, UnixNanos};
use serde::{Deserialize, Serialize};

/// A shipper sends the next lines within this time. Filebeat waits for up to 10 seconds
/// (`queue.mem.flush.timeout`).
const AGE_MAX_NS: u64 = 30_000_000_000;
/// So much of the text of a record is remembered.
const TEXT_BYTES_MAX: usize = 64 << 10;
/// Of a longer text, so much of its end is remembered too. Python writes the innermost frames
/// last.
const END_BYTES: usize = 24 << 10;
/// So much of the first line of a record is remembered, for the further lines that repeat its head.
const HEAD_BYTES_MAX: usize = 320;
/// A continuation has these attributes of its record.
const SHARED_KEYS: [&str; 2] = ["logger", "thread.name"];
/// Of all records that are remembered.
const BYTES_MAX: usize = 32 << 20;

/// What a record shows of the lines that may follow it.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Tail {
    /// Its first line was indented itself, and was no frame of a stack trace.
    pub(crate) is_indented: bool,
    /// A stack trace has begun.
    pub(crate) is_trace: bool,
    /// The next line says what this one announced.
    pub(crate) takes_next: bool,
    /// Its stack trace names the error before the frames, as those of Go and PHP do.
    pub(crate) is_error_named: bool,
    /// Its last line is a frame, or a closing bracket behind the frames.
    pub(crate) ends_with_frame: bool,
    /// Its last line ends a traceback of Python, and announces no further text.
    pub(crate) ends_with_error: bool,
    pub(crate) stage: Stage,
}

/// How far the text of a record has come towards a stack trace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stage {
    /// It has only a head or tags.
    Empty,
    #[default]
    Message,
    /// The message of an exception has begun, and its bracket is still open.
    OpenException,
    /// It has an exception or a frame.
    Thrown,
    /// It is an object that reports no problem, so a stack trace below it is another event.
    Complete,
}

/// What decides whether a line of the next request belongs to a record.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct StoredEnd {
    pub(crate) tail: Tail,
    /// The time of the envelope of its last line.
    pub(crate) stamp: Option<u64>,
    pub(crate) envelope_severity: u8,
    /// Whether it takes lines without any mark.
    pub(crate) takes_plain: bool,
    /// Whether a container runtime has cut its last line, and the rest has not come.
    #[serde(default)]
    pub(crate) is_cut: bool,
}

/// A row to which the next request may add lines.
#[derive(Clone, Debug)]
pub(crate) struct OpenRow {
    /// The key of its source.
    pub(crate) source: u64,
    pub(crate) row: usize,
    pub(crate) end: StoredEnd,
    /// The record that it continues.
    pub(crate) earlier: Option<Box<EarlierPart>>,
    /// Whether it was read from the whole line that the earlier record has the start of.
    pub(crate) is_whole: bool,
}

/// What a continuation takes from the record before it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct EarlierPart {
    pub(crate) time: u64,
    pub(crate) service: String,
    pub(crate) trace_id: Option<[u8; 16]>,
    pub(crate) span_id: Option<[u8; 8]>,
    pub(crate) request_ids: Vec<String>,
    /// The message of the record, with that of earlier continuations.
    pub(crate) text: String,
    /// The level of its first part; empty without one.
    #[serde(default)]
    pub(crate) level: String,
    /// The start of its first line.
    #[serde(default)]
    pub(crate) head: String,
    /// The attributes that say who has written it.
    #[serde(default)]
    pub(crate) writer: Vec<(String, String)>,
    /// Its only line, if the rest of that has not come.
    #[serde(default)]
    pub(crate) cut_line: Option<String>,
    pub(crate) end: StoredEnd,
    arrival: u64,
}

impl EarlierPart {
    fn of(view: &RecordsView<'_>, open: &OpenRow, arrival: UnixNanos) -> EarlierPart {
        let row = open.row;
        let message = view.message(row).unwrap_or_default();
        let text = match open.earlier.as_ref().filter(|_| !open.is_whole) {
            None => message,
            // Redaction has seen the lines of a stack trace together.
            Some(earlier) => match view.attributes(row).find(|(key, _)| *key == STACK_TRACE_KEY) {
                Some((_, whole)) => whole.text(),
                None => earlier.followed_by(&message).into(),
            },
        };
        let of_earlier = open.earlier.as_ref().map(|it| &*it.level).filter(|it| !it.is_empty());
        let level = of_earlier.unwrap_or(view.severity(row).level());
        let line = match view.record(row) {
            Record::Log(log) => log.line().map(String::from).unwrap_or_default(),
            Record::Span(_) => String::new(),
        };
        let is_start = open.end.is_cut && (open.earlier.is_none() || open.is_whole);
        let is_one = |line: &String| line.len() <= TEXT_BYTES_MAX && !line.contains('\n');
        let head = match open.earlier.as_ref().filter(|_| !open.is_whole) {
            Some(earlier) => earlier.head.clone(),
            None => line[..line.floor_char_boundary(HEAD_BYTES_MAX)].to_owned(),
        };
        let writer = view.attributes(row).filter(|(key, _)| SHARED_KEYS.contains(key));
        EarlierPart {
            head,
            writer: writer.map(|(key, value)| (key.to_owned(), value.text().into())).collect(),
            time: view.time(row).0,
            service: view.service(row).to_owned(),
            trace_id: view.trace_id(row).map(|id| id.0),
            span_id: view.span_id(row).map(|id| id.0),
            request_ids: view.request_ids(row).map(str::to_owned).collect(),
            text: shortened(&text),
            level: level.to_owned(),
            cut_line: is_start.then_some(line).filter(is_one),
            end: open.end,
            arrival: arrival.0,
        }
    }

    /// Puts the message of a continuation behind its text. Either may be empty.
    pub(crate) fn followed_by(&self, message: &str) -> String {
        let is_joined = self.end.is_cut || self.text.is_empty() || message.is_empty();
        [&*self.text, if is_joined { "" } else { "\n" }, message].concat()
    }

    pub(crate) fn first_line(&self) -> &str {
        self.text.lines().next().unwrap_or_default()
    }

    /// Whether a text is one of its request ids, or its trace id.
    pub(crate) fn has_id(&self, id: &str) -> bool {
        self.request_ids.iter().any(|own| own.eq_ignore_ascii_case(id))
            || self.trace_id.is_some_and(|own| TraceId(own).to_string() == id)
    }

    fn bytes(&self) -> usize {
        let ids = self.request_ids.iter().map(String::len).sum::<usize>();
        let line = self.cut_line.as_ref().map_or(0, String::len);
        let writer = self.writer.iter().map(|(_, value)| value.len()).sum::<usize>();
        let texts = self.text.len() + self.head.len() + self.service.len();
        size_of::<EarlierPart>() + texts + line + ids + writer
    }

    fn is_recent(&self, now: UnixNanos) -> bool {
        now.0.saturating_sub(self.arrival) <= AGE_MAX_NS
    }
}

/// The text that is remembered: a long one without its middle.
fn shortened(text: &str) -> String {
    if text.len() <= TEXT_BYTES_MAX + END_BYTES {
        return text.to_owned();
    }
    let start = &text[..text.floor_char_boundary(TEXT_BYTES_MAX)];
    let end = &text[text.ceil_char_boundary(text.len() - END_BYTES)..];
    [start, end.find('\n').map_or("", |at| &end[at..])].concat()
}

/// The last records of the sources that have sent to this node.
#[derive(Debug, Default)]
pub(crate) struct OpenRecords(Mutex<BySource>);

#[derive(Debug, Default)]
struct BySource {
    parts: HashMap<u64, EarlierPart, ahash::RandomState>,
    bytes: usize,
    /// The latest deletion that the parts are younger than.
    deletion_epoch: u64,
}

/// What the sources of a request had before it.
#[derive(Debug, Default)]
pub(crate) struct Replaced(Vec<(u64, Option<EarlierPart>)>);

impl OpenRecords {
    fn lock(&self) -> MutexGuard<'_, BySource> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The last record of a source, if `is_wanted` accepts it.
    pub(crate) fn of(
        &self,
        source: u64,
        now: UnixNanos,
        is_wanted: impl Fn(&EarlierPart) -> bool,
    ) -> Option<EarlierPart> {
        self.lock().parts.get(&source).filter(|it| it.is_recent(now) && is_wanted(it)).cloned()
    }

    /// Forgets all records after a deletion, or their next parts would bring their text back.
    pub(crate) fn follow_deletions(&self, deletion_epoch: u64) {
        let mut known = self.lock();
        if known.deletion_epoch < deletion_epoch {
            *known = BySource { deletion_epoch, ..BySource::default() };
        }
    }

    /// Takes the open rows of a request. Without `records`, their sources are forgotten.
    pub(crate) fn remember(
        &self,
        rows: &[OpenRow],
        records: Option<&RecordBatch>,
        arrival: UnixNanos,
    ) -> Replaced {
        if rows.is_empty() {
            return Replaced::default();
        }
        let view = records.map(|records| RecordsView::new(Signal::Logs, records));
        let part = |open: &OpenRow| view.as_ref().map(|view| EarlierPart::of(view, open, arrival));
        let parts = Vec::from_iter(rows.iter().map(|open| (open.source, part(open))));
        let mut known = self.lock();
        known.make_room(arrival);
        Replaced(parts.into_iter().map(|(key, part)| (key, known.replace(key, part))).collect())
    }

    /// Takes back a request that was not stored, so that its retry finds what it found.
    pub(crate) fn restore(&self, replaced: Replaced) {
        let mut known = self.lock();
        for (source, part) in replaced.0.into_iter().rev() {
            known.replace(source, part);
        }
    }
}

impl BySource {
    fn replace(&mut self, source: u64, part: Option<EarlierPart>) -> Option<EarlierPart> {
        self.bytes += part.as_ref().map_or(0, EarlierPart::bytes);
        let before = match part {
            Some(part) => self.parts.insert(source, part),
            None => self.parts.remove(&source),
        };
        self.bytes -= before.as_ref().map_or(0, EarlierPart::bytes);
        before
    }

    /// Forgets the records that are too old, and all if that frees too little.
    fn make_room(&mut self, now: UnixNanos) {
        if self.bytes > BYTES_MAX {
            self.parts.retain(|_, part| part.is_recent(now));
            self.bytes = self.parts.values().map(EarlierPart::bytes).sum();
            if self.bytes > BYTES_MAX / 2 {
                *self = BySource { deletion_epoch: self.deletion_epoch, ..BySource::default() };
            }
        }
    }
}
