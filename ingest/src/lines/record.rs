//! A line, or the text within a record of fields, with all its envelopes taken off.

use std::borrow::Cow;

use needle_storage::model::ValueKind;

use super::entry::{Entry, Level};
use super::envelope::{self, Envelope};
use super::fields::{Field, FieldValue};
use super::keys::{Role, role_of};
use super::text::TextReader;
use crate::decode::{DecodeBudget, DecodeError};

/// As many envelopes are taken off one by one.
const ENVELOPES_MAX: usize = 3;

/// Keys of what only carries lines: the text within says more of its time and level than they do.
const CARRIERS: [&str; 21] = [
    "stream",
    "kubernetes.pod_name",
    "kubernetes.pod.name",
    "__REALTIME_TIMESTAMP",
    "SYSLOG_IDENTIFIER",
    "syslog_identifier",
    "container_id",
    "container_name",
    "logGroup",
    "logStream",
    "log_stream",
    "ingestionTime",
    "input.type",
    "agent.type",
    "log.file.path",
    "sourcetype",
    "ddsource",
    "source_type",
    "log",
    "textPayload",
    "event.original",
];

/// The line that an object carries, as container runtimes and their collectors write one for each.
#[derive(Debug, Default)]
pub(super) struct Carried<'t, 'f> {
    pub(super) source: &'t str,
    pub(super) stream: &'t str,
    pub(super) text: Option<&'f str>,
    /// Docker's own file, which cuts long lines.
    pub(super) is_docker: bool,
}

impl<'t, 'f> Carried<'t, 'f> {
    pub(super) fn of(fields: &'f [Field<'t>]) -> Carried<'t, 'f> {
        const SOURCES: [&str; 4] =
            ["container_id", "kubernetes.pod_name", "kubernetes.pod.name", "container_name"];
        let get = |key: &str| fields.iter().find(|field| field.key == key);
        let borrowed = |key: &str| match &get(key)?.value {
            FieldValue::Text(Cow::Borrowed(text)) => Some(*text),
            _ => None,
        };
        let (Some(stream), Some(text)) =
            (borrowed("stream"), get("log").and_then(|field| field.value.as_str()))
        else {
            return Carried::default();
        };
        let source = SOURCES.into_iter().find_map(borrowed).unwrap_or_default();
        Carried {
            source,
            stream,
            text: Some(text),
            is_docker: fields.len() == 3 && get("time").is_some(),
        }
    }
}

/// All envelopes of a line, as one.
pub(super) fn open_all<'t>(line: &'t str, texts: &TextReader<'_>) -> Envelope<'t> {
    let mut all = Envelope::default();
    for _ in 0..ENVELOPES_MAX {
        let Some(next) = envelope::open(&line[all.inner..], texts.times) else { break };
        all = Envelope {
            name: if all.name.is_empty() { next.name } else { all.name },
            source: if all.source.is_empty() { next.source } else { all.source },
            stream: if all.stream.is_empty() { next.stream } else { all.stream },
            time: next.time.or(all.time),
            level: next.level.or(all.level),
            service: next.service.or(all.service),
            fields: all.fields.into_iter().chain(next.fields).collect(),
            is_part: all.is_part || next.is_part,
            of_records: next.of_records,
            inner: all.inner + next.inner,
        };
    }
    all
}

impl<'t> Envelope<'t> {
    /// The record of the line within; what the envelope says counts where the line says nothing.
    pub(super) fn around(self, inner: Entry<'t>) -> Entry<'t> {
        let mut entry = Entry {
            time: self.time,
            level: self.level,
            service: self.service,
            fields: self.fields,
            body: None,
        };
        entry.absorb(inner);
        entry
    }
}

/// Whether a text has a time of its own: then it is a line of a log, and what holds it only carries
/// it. A number alone may be anything, such as the id of an order.
fn is_log_line(text: &str, texts: &TextReader<'_>) -> bool {
    // A record within a record: some shippers wrap what they found.
    if text.starts_with("{\"") && text.trim_end().ends_with('}') {
        return ["\"msg\"", "\"message\""].iter().any(|key| text.contains(key));
    }
    let first = text.split(' ').next().unwrap_or_default();
    if first.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
        return false;
    }
    texts.times.end_of_time(text.trim_start_matches(['[', '<', '"'])).is_some()
        || text.starts_with('<') && envelope::open(text, texts.times).is_some()
}

/// Whether a text has only lower-case words and short numbers. Every form of a time, a level or a
/// field needs more, so such a text need not be read.
fn is_plain_sentence(text: &str) -> bool {
    const DIGITS_MAX: usize = 5;
    let [b'A'..=b'Z' | b'a'..=b'z', b'a'..=b'z', rest @ ..] = text.as_bytes() else { return false };
    let mut digits = 0;
    !text.ends_with(' ')
        && rest.iter().all(|byte| {
            digits += usize::from(byte.is_ascii_digit());
            digits <= DIGITS_MAX && matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b' ' | b',')
        })
}

/// Reads a line that stands alone.
pub(super) fn read_line<'t>(
    line: &'t str,
    texts: &mut TextReader<'_>,
    budget: &mut DecodeBudget,
) -> Result<Entry<'t>, DecodeError> {
    let envelope = open_all(line, texts);
    let text = texts.read(&line[envelope.inner..], budget)?;
    Ok(envelope.around(text.entry))
}

/// The record of an object, and the text that it carried if that was more than its message.
pub(super) fn of_fields<'t>(
    fields: Vec<Field<'t>>,
    texts: &mut TextReader<'_>,
    budget: &mut DecodeBudget,
) -> Result<(Entry<'t>, Option<Cow<'t, str>>), DecodeError> {
    // Loki gives a line its own key; elsewhere it is the number of one.
    let is_line = |field: &Field<'_>| field.key == "line" && field.value.as_str().is_some();
    let is_carrier = fields.iter().any(|field| CARRIERS.contains(&&*field.key) || is_line(field));
    let mut entry = Entry::of_fields(fields, texts.times);
    if !is_carrier && entry.level.is_some() || entry.text().is_some_and(is_plain_sentence) {
        return Ok((entry, None));
    }
    let Some((kind, text)) = entry.body.take() else { return Ok((entry, None)) };
    // A level that nobody knows is still one that the application gave.
    let has_level = || {
        entry
            .fields
            .iter()
            .any(|field| role_of(&field.key).is_some_and(|role| role.role == Role::Level))
    };
    if kind != ValueKind::String || !is_carrier && (has_level() || !is_log_line(&text, texts)) {
        // What an application says of itself is its own text, but for the level before it.
        if kind == ValueKind::String && !text.starts_with('{') {
            entry.level =
                super::head::read(&text, texts.times).level.map(|level| Level::of(level.severity));
        }
        entry.body = Some((kind, text));
        return Ok((entry, None));
    }
    let inner = texts.times.within(entry.time, || match &text {
        Cow::Borrowed(text) => read_line(text.trim_end(), texts, budget),
        Cow::Owned(text) => read_line(text.trim_end(), texts, budget).map(Entry::into_owned),
    })?;
    let says_more = inner.time.is_some()
        || inner.level.is_some()
        || inner.service.is_some()
        || !inner.fields.is_empty();
    if !says_more {
        let trimmed = text.trim_end().len();
        entry.body = Some((
            kind,
            match text {
                Cow::Borrowed(text) => Cow::Borrowed(&text[..trimmed]),
                Cow::Owned(mut text) => {
                    text.truncate(trimmed);
                    Cow::Owned(text)
                }
            },
        ));
        return Ok((entry, None));
    }
    let time = entry.time;
    entry.absorb(inner);
    if !is_carrier {
        entry.time = time.or(entry.time);
    }
    Ok((entry, Some(text)))
}

#[cfg(test)]
mod tests {
    use needle_storage::model::UnixNanos;
    use proptest::prelude::*;

    use super::*;
    use crate::settings::IngestSettings;
    use crate::timestamps::TimestampParser;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(5_000))]
        #[test]
        fn reading_a_plain_sentence_finds_nothing(
            first in "[Ee]rror|[Ii]nfo|[Dd]ec|[Mm]on|thread|panic|[A-Za-z][a-z]{1,4}",
            rest in "([ ,]{0,2}(error|warn|dec|at|pm|stdout|2026|[0-9]{1,5}|[a-z]{1,3})){0,7}",
        ) {
            let text = first + &rest;
            let times = TimestampParser::at(UnixNanos(1_790_000_000_000_000_000));
            let mut texts = TextReader { times: &times, last_form: 0 };
            let mut budget = DecodeBudget::new(&IngestSettings::default(), text.len());
            let read = read_line(&text, &mut texts, &mut budget).unwrap();
            let found = (read.time, read.level, read.service, read.fields);
            prop_assert!(!is_plain_sentence(&text) || found == Default::default(), "{:?}", found);
        }
    }
}
