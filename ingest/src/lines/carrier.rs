//! Reads objects, and the line that an object carries.
//!
//! A *carrier* is the object that a container runtime or a collector writes for each line of an
//! application: `{"log": "...", "stream": "stdout", "time": "..."}`. It is the envelope of that
//! line.

use std::borrow::Cow;
use std::hash::{BuildHasher as _, Hash as _, Hasher as _};

use needle_storage::model::ValueKind;

use super::entry::{Entry, Level, Weight, stated_level};
use super::envelope::{self, Sign};
use super::evidence::Evidence;
use super::fields::{Field, FieldValue};
use super::head;
use super::keys::{Role, role_of};
use super::opening::{self, SOURCE_HASHER};
use super::text::{Parsed, TextReader};
use crate::decode::DecodeError;

/// moby, daemon/logger/jsonfilelog/jsonlog: the line is the first member.
const DOCKER_START: &str = "{\"log\":";

/// Who wrote a carrier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Carrier {
    /// It read the line from a file, at any later time.
    Collector,
    /// It got the line when the application wrote it.
    Runtime,
}

impl Carrier {
    fn of(fields: &[Field<'_>]) -> Option<Carrier> {
        let (mut carrier, mut is_sure) = (None, false);
        for field in fields {
            let (kind, is_only_theirs) = match &*field.key {
                "__REALTIME_TIMESTAMP"
                | "SYSLOG_IDENTIFIER"
                | "syslog_identifier"
                | "logGroup"
                | "logStream"
                | "ingestionTime"
                | "textPayload" => (Carrier::Runtime, true),
                "stream" if matches!(field.value.as_str(), Some("stdout" | "stderr")) => {
                    (Carrier::Runtime, false)
                }
                "kubernetes.pod_name"
                | "kubernetes.pod.name"
                | "container_id"
                | "container_name"
                | "log_stream" => (Carrier::Runtime, false),
                "input.type" | "agent.type" | "sourcetype" | "ddsource" | "source_type"
                | "event.original" => (Carrier::Collector, true),
                // Loki gives a line its own key; elsewhere it is the number of one.
                "log" | "line" if field.value.as_str().is_some() => {
                    (Carrier::Collector, !fields.iter().any(is_message))
                }
                "log.file.path" => (Carrier::Collector, false),
                _ => continue,
            };
            (carrier, is_sure) = (carrier.max(Some(kind)), is_sure || is_only_theirs);
        }
        // Applications name their container, too. Then they also name a level.
        carrier.filter(|_| is_sure || !has_level(fields))
    }

    fn weight(self) -> Weight {
        let time = if self == Carrier::Runtime { Evidence::Envelope } else { Evidence::Default };
        Weight { time, level: Evidence::Envelope, ..Weight::LINE }
    }
}

fn is_message(field: &Field<'_>) -> bool {
    matches!(&*field.key, "message" | "msg")
}

/// A level that needle does not know is still one that the application gave.
fn has_level(fields: &[Field<'_>]) -> bool {
    stated_level(fields).is_some() || fields.iter().any(|field| field.key == "level")
}

/// A line of a container's stream, which the lines after it may continue.
#[derive(Debug)]
pub(super) struct StreamLine {
    /// The hash of all that tells this stream from others.
    pub(super) source: u64,
    /// The place of its text among the fields.
    text_at: usize,
    /// Whether it is in Docker's own file, where only the last part of a line ends with a break.
    pub(super) is_docker: bool,
    /// Whether a collector has marked it as a part of a line.
    pub(super) is_part: bool,
}

impl StreamLine {
    /// The line that these fields carry, if they name its stream and have no other text.
    pub(super) fn of(fields: &[Field<'_>]) -> Option<StreamLine> {
        let text_of = |key: &str| fields.iter().find(|field| field.key == key)?.value.as_str();
        let text_at = fields.iter().position(|field| field.key == "log")?;
        fields[text_at].value.as_str().and(text_of("stream"))?;
        let is_text =
            |field: &Field<'_>| role_of(&field.key).is_some_and(|it| it.role == Role::Text);
        if fields.iter().filter(|field| is_text(field)).count() > 1 {
            return None;
        }
        let mut hasher = SOURCE_HASHER.build_hasher();
        for field in fields.iter().filter(|field| names_source(&field.key)) {
            (&field.key, field.value.to_text()).hash(&mut hasher);
        }
        // moby, daemon/logger/jsonfilelog: labels, variables and the tag stand in `attrs`.
        let is_dockers = |field: &Field<'_>| {
            matches!(&*field.key, "log" | "stream" | "time") || field.key.starts_with("attrs.")
        };
        Some(StreamLine {
            source: hasher.finish(),
            text_at,
            is_docker: text_of("time").is_some() && fields.iter().all(is_dockers),
            // Fluent Bit's parsers for CRI
            is_part: text_of("logtag").or_else(|| text_of("_p")) == Some("P"),
        })
    }

    /// Gives the entry what the carrier says, and returns the text.
    pub(super) fn open<'t>(
        &self,
        mut fields: Vec<Field<'t>>,
        entry: &mut Entry<'t>,
        times: &crate::timestamps::TimestampParser<'_>,
    ) -> Cow<'t, str> {
        let FieldValue::Text(text) = fields.remove(self.text_at).value else {
            return Cow::from("");
        };
        entry.take_fields(fields, Carrier::Runtime.weight(), times);
        entry.body = None;
        super::entry::plain_text(text)
    }
}

/// Whether a key names where a line comes from, as opposed to when, or at which offset.
fn names_source(key: &str) -> bool {
    const ENDS: [&str; 9] =
        ["stream", "name", "id", "host", "file", "path", "tag", "source", "app"];
    const OWNERS: [&str; 8] =
        ["kubernetes", "k8s", "container", "docker", "pod", "host", "attrs.", "namespace"];
    let is_own = || OWNERS.iter().any(|owner| key.starts_with(owner));
    ENDS.contains(&key) && key != "id"
        || matches!(key, "service" | "filename" | "log.file.path")
        || is_own() && ENDS.iter().any(|end| key.ends_with(end))
}

impl TextReader<'_> {
    /// Reads a line that stands alone. It has the envelopes that are at least so sure.
    pub(super) fn read_line<'t>(
        &mut self,
        line: &'t str,
        sign_min: Sign,
        entry: &mut Entry<'t>,
    ) -> Result<(), DecodeError> {
        let is_configured = self.format.is_some_and(|format| format.matches(line));
        let accepts = |envelope: &envelope::Envelope<'_>| {
            envelope.sign >= sign_min && (!is_configured || envelope.name == envelope::CRI)
        };
        let opened = opening::open(line, accepts, entry, self.times);
        let text = &line[opened.inner..];
        // An export or a shipper has left Docker's own record around the line.
        if text.starts_with(DOCKER_START)
            && let Parsed::Object(fields) = self.parse(text)?
            && StreamLine::of(&fields).is_some_and(|line| line.is_docker)
        {
            return self.read_object(fields, entry).map(drop);
        }
        self.read(text, entry)
    }

    /// Reads an object. Returns the text that it carried, if that was read as a line.
    pub(super) fn read_object<'t>(
        &mut self,
        fields: Vec<Field<'t>>,
        entry: &mut Entry<'t>,
    ) -> Result<Option<Cow<'t, str>>, DecodeError> {
        if let Some(time) = self.format.and_then(|format| format.time_in(&fields, self.times)) {
            entry.offer_time(time, Evidence::Stated);
        }
        let carrier = Carrier::of(&fields);
        // Only applications call their text so; shippers call it `message`.
        let is_own_text = carrier.is_none() && fields.iter().any(|field| field.key == "msg");
        entry.take_fields(fields, carrier.map_or(Weight::LINE, Carrier::weight), self.times);
        let is_plain = |text: &str| self.format.is_none() && is_plain_sentence(text);
        if carrier.is_none() && (entry.level.is_some() || has_level(&entry.fields))
            || entry.text().is_none_or(is_plain)
        {
            return Ok(None);
        }
        let Some((_, text)) = entry.body.take() else { return Ok(None) };
        if is_own_text || carrier.is_none() && !self.is_log_line(&text) {
            // What an application says of itself is its own text, but for the level before it.
            let level = (!text.starts_with('{')).then(|| head::guess(&text, self.times).level);
            if let Some(level) = level.flatten() {
                entry.offer_level(Level::of(level.severity), Evidence::Guess);
            }
            entry.body = Some((ValueKind::String, text));
            return Ok(None);
        }
        let sign_min = if carrier == Some(Carrier::Runtime) { Sign::Certain } else { Sign::Likely };
        let text = super::entry::trimmed_end(text);
        match &text {
            Cow::Borrowed(text) => self.read_line(text, sign_min, entry)?,
            Cow::Owned(text) => {
                let mut inner = entry.without_fields();
                self.read_line(text, sign_min, &mut inner)?;
                entry.replace_by(inner);
            }
        }
        Ok(Some(text))
    }

    /// Whether a text is the line of a log, so that what holds it only carries it. A number alone
    /// may be anything, such as the id of an order.
    fn is_log_line(&self, text: &str) -> bool {
        // A record within a record: some shippers wrap what they found.
        if text.starts_with("{\"") && text.trim_end().ends_with('}') {
            return ["\"msg\"", "\"message\"", DOCKER_START].iter().any(|key| text.contains(key));
        }
        let first = text.split(' ').next().unwrap_or_default();
        self.format.is_some_and(|format| format.matches(text))
            || !first.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')
                && (self.times.end_of_time(text.trim_start_matches(['[', '<', '"'])).is_some()
                    || text.starts_with('<') && envelope::open(text, self.times).is_some())
    }
}

/// Whether a text has only lower-case words and short numbers. Every form of a time, a level or a
/// field needs more, so such a text need not be read.
pub(super) fn is_plain_sentence(text: &str) -> bool {
    const DIGITS_MAX: usize = 5;
    let [b'A'..=b'Z' | b'a'..=b'z', b'a'..=b'z', rest @ ..] = text.as_bytes() else { return false };
    let mut digits = 0;
    !text.ends_with(' ')
        && rest.iter().all(|byte| {
            digits += usize::from(byte.is_ascii_digit());
            digits <= DIGITS_MAX && matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b' ' | b',')
        })
}

#[cfg(test)]
mod tests {
    use needle_storage::model::UnixNanos;
    use proptest::prelude::*;

    use super::*;
    use crate::decode::DecodeBudget;
    use crate::lines::settled::SourceForm;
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
            let mut budget = DecodeBudget::new(&IngestSettings::default(), text.len());
            let mut texts = TextReader {
                times: &times,
                budget: &mut budget,
                form: &SourceForm::default(),
                format: None,
                last_access: &mut 0,
            };
            let mut read = Entry::default();
            texts.read_line(&text, Sign::Likely, &mut read).unwrap();
            let found = (read.time, read.level, read.service, read.fields);
            prop_assert!(!is_plain_sentence(&text) || found == Default::default(), "{:?}", found);
        }
    }
}
