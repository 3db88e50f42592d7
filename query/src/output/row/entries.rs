//! Lists the texts of a record that its row can show.
//!
//! Some entries are in every row. The others are *hidden*, and get a place only as the reason of a
//! match: the resource, the events, the whole line.

use std::ops::Range;

use needle_api::PairKind;
use needle_api::record::Record;
use needle_storage::model::conventions::{
    EXCEPTION_MESSAGE, EXCEPTION_TYPE, INSTANCE, METHOD, PATH, ROUTE, STACK_TRACE, STATUS,
    duration_keys,
};
use needle_storage::model::{
    self, CONTINUES_KEY, EARLIER_LEVEL_KEY, EARLIER_TEXT_KEY, MESSAGE_KEY, ORIGINAL_KEY,
    STACK_TRACE_KEY, Value,
};
use needle_storage::predicate::pasted_ids::is_certain_id;

use crate::language::TARGET;
use crate::output::record_error::RecordError;

/// The key of the line that the application wrote.
const LINE: &str = "line";
/// Each key is searched in the line, so the fields of a longer one stay in alphabetical order.
const ORDERED_LINE_BYTES_MAX: usize = 8 << 10;

/// The part of a record that has a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// An attribute.
    Attribute,
    /// The resource, the scope or a link. Words do not search them.
    Origin,
    /// An event of a span.
    Event,
    /// A field that is no attribute, such as the name of a span.
    Own,
    /// A request id, the trace id or the span id.
    Id,
}

/// A value of a record.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) key: String,
    pub(super) value: Value,
    /// The value as the row writes it.
    pub(super) text: String,
    pub(super) source: Source,
    /// None while it is hidden.
    pub(super) kind: Option<PairKind>,
    /// The parts of `text` that the query has matched.
    pub(super) marks: Vec<Range<usize>>,
}

impl Entry {
    /// A hidden entry.
    pub(super) fn new(key: &str, value: Value, source: Source) -> Entry {
        let text = if value == Value::Empty { "null".to_owned() } else { value.text() };
        Entry { key: key.to_owned(), value, text, source, kind: None, marks: Vec::new() }
    }

    fn of_text(key: &str, text: &str, source: Source) -> Entry {
        Entry::new(key, Value::String(text.to_owned()), source)
    }

    fn shown_as(self, kind: PairKind) -> Entry {
        Entry { kind: Some(kind), ..self }
    }

    /// Makes it a reason of the match.
    pub(super) fn mark(&mut self, places: Vec<Range<usize>>) {
        self.kind = Some(PairKind::Match);
        self.marks.extend(places);
    }
}

/// The texts of one record.
pub(super) struct Entries {
    pub(super) message: Entry,
    /// In the order of the row, within each kind.
    pub(super) fields: Vec<Entry>,
    /// Whether `fields` has all hidden entries.
    is_whole: bool,
}

impl Entries {
    /// The message, the error, the attributes and the ids of a record.
    pub(super) fn of(stored: &model::Record, record: &Record) -> Entries {
        let message = message_of(record);
        let mut fields = Vec::from_iter(record.attributes.0.iter().map(|(key, value)| {
            let entry = Entry::new(key, value.clone(), Source::Attribute);
            Entry { kind: kind_of_attribute(&entry, record, &message), ..entry }
        }));
        let line = record.app_line.as_deref().filter(|line| line.len() <= ORDERED_LINE_BYTES_MAX);
        let message_place = line.and_then(|line| line.find(&message)).unwrap_or(0);
        fields.sort_by_cached_key(|entry| {
            // Before the message, a logger writes what all its lines have.
            let place = place_in(line, &entry.key);
            (rank(entry, &message), place < message_place, place)
        });

        if !fields.iter().any(|entry| entry.kind == Some(PairKind::Error) && says_error(&entry.key))
            || record.status_message.is_some()
        {
            fields.splice(..0, errors_beside_attributes(stored, record));
        }

        let of_events = record.events.iter().flatten().flat_map(|it| it.attributes.0.iter());
        for (key, stack) in of_events.filter(|(key, _)| STACK_TRACE.has(key)) {
            fields.push(Entry::new(key, stack.clone(), Source::Event).shown_as(PairKind::Field));
        }

        // An id that stands in the message is not repeated.
        let requests = record.request_ids.iter().map(|id| ("request_id", id));
        for (key, id) in requests.chain(record.trace_id.iter().map(|id| ("trace_id", id))) {
            let kind = (!message.contains(id.as_str())).then_some(PairKind::Id);
            fields.push(Entry { kind, ..Entry::of_text(key, id, Source::Id) });
        }
        Entries { message: Entry::of_text("body", &message, Source::Own), fields, is_whole: false }
    }

    /// Adds the hidden entries that are no attributes. Most rows need none of them.
    pub(super) fn add_hidden(&mut self, record: &Record) {
        if std::mem::replace(&mut self.is_whole, true) {
            return;
        }
        let mut add_all = |attributes: &[(String, Value)], source| {
            let entry = |(key, value): &(String, Value)| Entry::new(key, value.clone(), source);
            self.fields.extend(attributes.iter().map(entry));
        };
        let named = |key: &str, text: &str| [(key.to_owned(), Value::String(text.to_owned()))];

        for event in record.events.iter().flatten() {
            add_all(&named("event.name", &event.name), Source::Event);
            add_all(&event.attributes.0, Source::Event);
        }
        add_all(&record.resource.0, Source::Origin);
        for (key, value) in record.scope.0.iter() {
            match value {
                Value::Map(attributes) => add_all(attributes, Source::Origin),
                _ => add_all(&[(format!("scope.{key}"), value.clone())], Source::Origin),
            }
        }
        for link in record.links.iter().flatten() {
            for (key, id) in [("link.trace_id", &link.trace_id), ("link.span_id", &link.span_id)] {
                id.iter().for_each(|id| add_all(&named(key, id), Source::Origin));
            }
            add_all(&link.attributes.0, Source::Origin);
        }

        // The line and the body come last, because any other entry is a shorter reason.
        let body = record.body.as_ref().map(|body| body.0.text());
        for (key, text, source) in [
            ("name", record.name.as_deref(), Source::Own),
            ("event.name", record.event_name.as_deref(), Source::Own),
            ("span.kind", record.span_kind, Source::Origin),
            ("status", record.status, Source::Origin),
            (TARGET, record.target.as_deref(), Source::Origin),
            ("trace_state", record.trace_state.as_deref(), Source::Origin),
            ("span_id", record.span_id.as_deref(), Source::Id),
            (LINE, record.app_line.as_deref(), Source::Own),
            ("body", body.as_deref(), Source::Own),
        ] {
            text.iter().for_each(|text| add_all(&named(key, text), source));
        }
    }
}

/// The error in the status or an event of a span, or at the end of the stack trace of a log.
fn errors_beside_attributes(stored: &model::Record, record: &Record) -> Vec<Entry> {
    let status = record.status_message.as_deref().unwrap_or_default();
    let mut errors = vec![Entry::of_text("error", status, Source::Own)];
    match &record.events {
        Some(events) => errors.extend([EXCEPTION_TYPE, EXCEPTION_MESSAGE].into_iter().filter_map(
            |convention| {
                let mut all = events.iter().flat_map(|event| event.attributes.0.iter());
                let (key, value) = all.find(|(key, _)| convention.has(key))?;
                Some(Entry::new(key, value.clone(), Source::Event))
                    .filter(|it| !status.contains(&it.text))
            },
        )),
        None => {
            let reason = RecordError::of(stored).reason().unwrap_or_default();
            errors.push(Entry::of_text("error", &reason, Source::Own));
        }
    }
    errors.retain(|entry| !is_no_error(&entry.text));
    errors.into_iter().map(|entry| entry.shown_as(PairKind::Error)).collect()
}

/// Whether a key has the message of an error, also within an object: `last_error`,
/// `attr.error.errmsg`, `error.cause.message`.
fn says_error(key: &str) -> bool {
    let lower = key.to_ascii_lowercase();
    let is_error = |word: &str| {
        matches!(word, "err" | "errors" | "exception" | "failure") || word.ends_with("error")
    };
    let mut words = lower.rsplit(['.', '_']);
    match words.next().unwrap_or_default() {
        "errmsg" | "errormessage" | "errormsg" => true,
        "message" | "msg" | "reason" | "cause" | "detail" | "description" => words.any(is_error),
        // Under this key, many loggers write a whole stack trace.
        "exception" => false,
        last => is_error(last) && !matches!(words.next(), Some("on" | "of")),
    }
}

fn message_of(record: &Record) -> String {
    let short = record.label.as_ref().or(record.short_body.as_ref()).cloned();
    let body = || record.body.as_ref().map(|body| body.0.text());
    let name = || record.name.as_ref().or(record.event_name.as_ref()).cloned();
    let message = short.or_else(body).or_else(name).unwrap_or_default();
    message.trim_end_matches(['\n', '\r']).to_owned()
}

/// The kind of an attribute; none if it only repeats another part of the row.
fn kind_of_attribute(entry: &Entry, record: &Record, message: &str) -> Option<PairKind> {
    let key = entry.key.as_str();

    // The server has copied these from the text of this record, or of the one that it continues.
    let is_copy = match key {
        STACK_TRACE_KEY | "error.type" => {
            record.attributes.0.iter().any(|(key, _)| key == CONTINUES_KEY)
        }
        "level" | "levelname" | "levelno" | "level_name" => repeats_level(entry, record),
        // Python's `logging` has the time of its record there.
        "asctime" => true,
        EARLIER_LEVEL_KEY | EARLIER_TEXT_KEY => true,
        _ => matches!(key, MESSAGE_KEY | CONTINUES_KEY | ORIGINAL_KEY | "log.file.path"),
    };
    // A log without a body has taken its message from its exception.
    let is_message = EXCEPTION_MESSAGE.has(key)
        && entry.text == message
        && record.body.as_ref().is_none_or(|body| body.0.text().is_empty());
    // A header is an array of its values.
    let single = match &entry.value {
        Value::Array(values) if values.len() == 1 => values[0].as_str(),
        value => value.as_str(),
    };
    let mut ids = record.request_ids.iter().chain(&record.trace_id);
    if is_copy || is_message || single.is_some_and(|text| ids.any(|id| id == text)) {
        return None;
    }

    let is_error = (says_error(key) || EXCEPTION_TYPE.has(key))
        && !is_no_error(&entry.text)
        && !message.contains(&entry.text);
    Some(if is_error { PairKind::Error } else { PairKind::Field })
}

/// Whether a value is the level of its record, as a word or as a number of pino or Python.
fn repeats_level(entry: &Entry, record: &Record) -> bool {
    let is_number = matches!(&*entry.text, "10" | "20" | "30" | "40" | "50" | "60");
    record.severity.as_ref().is_some_and(|own| is_number || own.eq_ignore_ascii_case(&entry.text))
}

/// Whether the value of a key for errors says nothing. Go prints a nil error as `<nil>`, and the
/// plain errors of JavaScript have the type `Error`.
fn is_no_error(text: &str) -> bool {
    matches!(
        text,
        "" | "0" | "-" | "[]" | "{}" | "null" | "none" | "false" | "true" | "<nil>" | "Error"
    )
}

/// The place of an attribute among those of its kind. A row has room for only a few.
fn rank(entry: &Entry, message: &str) -> u8 {
    let key = entry.key.as_str();
    match key {
        _ if says_error(key) && entry.kind == Some(PairKind::Error) => 0,
        // The message of an access log repeats its request.
        _ if (METHOD.has(key) || PATH.has(key)) && message.contains(&entry.text) => 6,
        _ if STATUS.has(key) => 1,
        _ if METHOD.has(key) => 2,
        _ if PATH.has(key) || ROUTE.has(key) => 3,
        _ if duration_keys().any(|own| own == key) || key.contains("duration") => 4,
        _ if STACK_TRACE.has(key) => 8,
        _ if is_certain_id(&entry.text) || is_time(&entry.text) => 7,
        // These are the same in many rows.
        "level" | "pid" | "trace_flags" | "version" => 6,
        _ if INSTANCE.has(key) || key.contains("header") => 6,
        _ => 5,
    }
}

/// Whether a key has the status, the method, the path or the route of a request.
pub(super) fn is_of_request(key: &str) -> bool {
    [STATUS, METHOD, PATH, ROUTE].iter().any(|convention| convention.has(key))
}

/// Whether a text begins as a time of RFC 3339 does. The row has the time of its record already.
fn is_time(text: &str) -> bool {
    matches!(text.as_bytes(), [_, _, _, _, b'-', _, _, b'-', _, _, b'T', _, _, b':', ..])
}

/// Where a line of JSON has a key, or its last part. A program writes its main fields first.
fn place_in(line: Option<&str>, key: &str) -> usize {
    let last = key.rsplit('.').next().unwrap_or(key);
    let place_of = |name: &str| line?.find(&format!("\"{name}\":"));
    place_of(last).or_else(|| place_of(key)).unwrap_or(usize::MAX)
}
