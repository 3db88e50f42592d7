//! Reads the records of a protocol that separates them itself: one message is one record.
//!
//! The protocol is an envelope. The line within is read like any other, and its service, level and
//! time count before those of the envelope. Exceptions are a time without a zone, and what the
//! protocol calls [`Evidence::Stated`].

use std::borrow::Cow;

use needle_storage::RawRequest;
use needle_storage::model::{Severity, UnixNanos, Value};

use super::charset::{decode, without_colours};
use super::entry::{Entry, Level, ORIGINAL, Weight};
use super::envelope::Sign;
use super::evidence::Evidence;
use super::fields::{Field, rename_conflicts};
use super::json::{Object, object};
use super::keys::{Role, role_of};
use super::opening;
use super::rows::{LogAppender, RawLog, Resource};
use super::settled::SourceForm;
use super::text::TextReader;
use crate::decode::{DecodeBudget, DecodeError, DecodeResult, Decoder};
use crate::line_formats::LineFormats;
use crate::severity::Scale;
use crate::timestamps::TimestampParser;

/// A longer name is no service. Each record has a copy of it.
const SERVICE_BYTES_MAX: usize = 1_024;

/// What a protocol says about one record.
#[derive(Clone, Debug, Default)]
pub(crate) struct Message<'t> {
    /// Its size in the request.
    bytes: usize,
    envelope: Entry<'t>,
    is_time_stated: bool,
    /// Whether its fields count before those of the line.
    are_fields_stated: bool,
}

impl<'t> Message<'t> {
    pub(crate) fn of(bytes: usize) -> Message<'t> {
        Message { bytes, ..Message::default() }
    }

    /// The same for a record of this size.
    pub(crate) fn with_bytes(&self, bytes: usize) -> Message<'t> {
        Message { bytes, ..self.clone() }
    }

    /// The time 0 is none.
    pub(crate) fn set_time(&mut self, time: Option<UnixNanos>, evidence: Evidence) {
        self.envelope.time = time.filter(|time| time.0 > 0);
        self.is_time_stated = evidence == Evidence::Stated && self.envelope.time.is_some();
    }

    pub(crate) fn offer_service(&mut self, name: &'t str, evidence: Evidence) {
        if (1..=SERVICE_BYTES_MAX).contains(&name.len()) {
            self.envelope.offer_service(Cow::Borrowed(name), evidence);
        }
    }

    /// Returns whether the word is a level.
    pub(crate) fn state_level(&mut self, word: &'t str) -> bool {
        Level::of_word(word).is_some_and(|it| self.envelope.offer_level(it, Evidence::Stated))
    }

    /// Offers a level on the scale of syslog.
    pub(crate) fn offer_priority(&mut self, priority: i64) {
        if let Some(severity) = Scale::Syslog.severity(priority) {
            self.envelope.offer_level(Level::of(severity), Evidence::of_priority(severity));
        }
    }

    /// Keeps those of the fields that only look like a time, such as the tag `ts:5`, and returns
    /// the others.
    pub(crate) fn without_times(&mut self, mut tags: Vec<Field<'t>>) -> Vec<Field<'t>> {
        let is_time = |it: &mut Field<'_>| role_of(&it.key).is_some_and(|it| it.role == Role::Time);
        self.add_fields(tags.extract_if(.., is_time).collect());
        tags
    }

    pub(crate) fn add_fields(&mut self, fields: Vec<Field<'t>>) {
        self.envelope.add_fields(fields);
    }

    /// Adds fields that keep their keys, also if the line has the same.
    pub(crate) fn state_fields(&mut self, fields: Vec<Field<'t>>) {
        self.are_fields_stated = true;
        self.add_fields(fields);
    }
}

/// Makes the records of one request.
pub(crate) struct MessageReader<'d> {
    decoder: &'d Decoder,
    rows: LogAppender<'d>,
    pub(crate) budget: DecodeBudget,
    times: TimestampParser<'static>,
    formats: LineFormats,
    /// The access form that fitted last.
    last_access: usize,
}

impl<'d> MessageReader<'d> {
    pub(crate) fn new(
        decoder: &'d Decoder,
        request: &'d RawRequest,
    ) -> Result<MessageReader<'d>, DecodeError> {
        Ok(MessageReader {
            decoder,
            rows: LogAppender::of_messages(decoder, request, 0),
            budget: DecodeBudget::new(&decoder.settings, request.body.len()),
            times: TimestampParser::of(request)?,
            formats: decoder.line_formats.of(request).map_err(DecodeError::LineFormat)?,
            last_access: 0,
        })
    }

    /// The text of some bytes, in the character set that they seem to have.
    pub(crate) fn text<'t>(&self, bytes: &'t [u8]) -> Cow<'t, str> {
        match std::str::from_utf8(bytes) {
            Ok(text) if memchr::memchr(0, bytes).is_none() => Cow::Borrowed(text),
            _ => decode(bytes, None, &self.budget.warnings),
        }
    }

    /// Sets the resource of the following records.
    pub(crate) fn set_resource<'t>(&mut self, labels: impl Iterator<Item = (&'t str, &'t str)>) {
        let member = |(key, value): (&str, &str)| (key.to_owned(), Value::String(value.to_owned()));
        self.rows.set_resource(Resource::of(labels.map(member).collect(), &self.decoder.ids));
    }

    /// The fields of a JSON object, or why it has none.
    pub(crate) fn parse<'t>(
        &mut self,
        json: &'t str,
    ) -> Result<Result<Vec<Field<'t>>, String>, DecodeError> {
        let json = json.trim();
        let read =
            if json.starts_with('{') { object(json, &mut self.budget)? } else { Object::None };
        Ok(match read {
            Object::Read(fields, end) if end == json.len() => Ok(fields),
            Object::Refused(reason, _) => Err(reason),
            _ => Err("it is no valid JSON object".to_owned()),
        })
    }

    /// Counts a record that cannot be read. Places count from 1.
    pub(crate) fn reject(&mut self, reason: impl Into<String>) -> Result<(), DecodeError> {
        self.budget.rows(1)?;
        self.rows.reject(self.budget.received(), reason);
        Ok(())
    }

    /// Appends the record of a line.
    pub(crate) fn line(&mut self, message: Message<'_>, line: &str) -> Result<(), DecodeError> {
        let line = without_colours(line.trim_end());
        // The fields of an object say all that it says.
        let original = (!line.starts_with("{\"") || !line.ends_with('}')).then_some(&*line);
        self.append(message, |texts, entry| {
            texts.read_line(&line, Sign::Likely, entry)?;
            Ok(original.map(Cow::Borrowed))
        })
    }

    /// The same for a client that reads its line again: it is kept byte for byte.
    pub(crate) fn whole_line(
        &mut self,
        message: Message<'_>,
        line: &str,
    ) -> Result<(), DecodeError> {
        let plain = without_colours(line.trim_end());
        self.append(message, |texts, entry| {
            texts.read_line(&plain, Sign::Likely, entry)?;
            Ok(Some(Cow::Borrowed(line)))
        })
    }

    /// Appends the record of a syslog message, whose header is the envelope. `address` is that of
    /// its sender.
    pub(crate) fn syslog(&mut self, text: &str, address: &str) -> Result<(), DecodeError> {
        let (mut message, text) = (Message::of(text.len()), without_colours(text.trim_end()));
        // A message is sent when it is written, so its arrival tells the zone that RFC 3164 lacks.
        let inner = self.times.within(Some(self.times.arrival()), || {
            opening::open_syslog(&text, &mut message.envelope, &self.times)
        });
        let has_host = message.envelope.fields.iter().any(|field| field.key == "host.name");
        if !has_host && !address.is_empty() {
            message.envelope.fields.push(Field::text("host.ip", address));
        }
        self.append(message, |texts, entry| {
            texts.read_line(&text[inner..], Sign::Certain, entry)?;
            Ok(Some(Cow::Borrowed(&*text)))
        })
    }

    /// Appends the record of an object. Its keys tell whether it only carries a line.
    pub(crate) fn object<'t>(
        &mut self,
        message: Message<'t>,
        fields: Vec<Field<'t>>,
    ) -> Result<(), DecodeError> {
        self.append(message, |texts, entry| texts.read_object(fields, entry))
    }

    /// The same for an object in JSON. Anything else is rejected.
    pub(crate) fn json(&mut self, message: Message<'_>, json: &str) -> Result<(), DecodeError> {
        match self.parse(json)? {
            Ok(fields) => self.object(message, fields),
            Err(reason) => self.reject(reason),
        }
    }

    /// Appends the record of an object that is known to be the envelope of its text.
    pub(crate) fn carrier<'t>(
        &mut self,
        mut message: Message<'t>,
        fields: Vec<Field<'t>>,
    ) -> Result<(), DecodeError> {
        message.envelope.take_fields(fields, Weight::LINE, &self.times);
        match message.envelope.body.take() {
            Some((_, line)) => self.line(message, &line),
            None => self.append(message, |_, _| Ok(None)),
        }
    }

    /// `read` reads what the envelope holds, and returns the text to keep as it was sent.
    fn append<'t>(
        &mut self,
        Message { bytes, envelope, is_time_stated, are_fields_stated }: Message<'t>,
        read: impl FnOnce(
            &mut TextReader<'_>,
            &mut Entry<'t>,
        ) -> Result<Option<Cow<'t, str>>, DecodeError>,
    ) -> Result<(), DecodeError> {
        self.budget.rows(1)?;
        let Entry { time, mut level, mut service, fields, grounds, .. } = envelope;
        let mut texts = TextReader {
            times: &self.times,
            budget: &mut self.budget,
            form: &SourceForm::default(),
            format: self.formats.of(service.as_deref()),
            last_access: &mut self.last_access,
        };
        let outer = fields.len();
        let mut entry = Entry { fields, ..Entry::default() };
        let _ = time.map(|time| entry.offer_time(time, Evidence::Envelope));
        entry.grounds.does_envelope_yield = !is_time_stated;
        let stated = level.take_if(|_| grounds.level == Evidence::Stated);
        let _ = stated.map(|level| entry.offer_level(level, Evidence::Stated));
        let stated = service.take_if(|_| grounds.service == Evidence::Stated);
        let _ = stated.map(|service| entry.offer_service(service, Evidence::Stated));

        let original = self.times.within(time, || read(&mut texts, &mut entry))?;

        if time.is_some() && (is_time_stated || entry.grounds.is_zone_assumed) {
            entry.time = time;
        }
        let _ = level.map(|it| entry.offer_level(it, grounds.level.min(Evidence::Form)));
        let _ = service.map(|it| entry.offer_service(it, grounds.service.min(Evidence::Form)));
        if let Some((outer, inner)) = entry.fields.split_at_mut_checked(outer) {
            match are_fields_stated {
                true => rename_conflicts(inner, outer, "_extracted"),
                false => rename_conflicts(outer, inner, "_envelope"),
            }
        }
        self.append_row(&entry, original.as_deref(), bytes);
        Ok(())
    }

    fn append_row(&mut self, entry: &Entry<'_>, original: Option<&str>, bytes: usize) {
        self.rows.builder.set_service(entry.service.as_deref());
        let attributes = self.rows.builder.attributes();
        entry.fields.iter().for_each(|field| field.push(attributes));
        let original = original.filter(|original| entry.text() != Some(original));
        if let Some(original) = original {
            attributes.push_str(ORIGINAL, original);
        }
        let level = entry.level.as_ref();
        let raw = RawLog {
            time: entry.time.map_or(0, |time| time.0),
            severity_number: level.map_or(Severity::UNSPECIFIED, |it| it.severity).0.into(),
            severity_text: level.map_or("", Level::text),
            body: entry.body.as_ref().map(|(kind, text)| (*kind, &**text)),
            bytes,
            is_read: true,
            has_original: original.is_some(),
            ..RawLog::default()
        };
        self.rows.append_row(self.budget.received(), &raw, None);
    }

    pub(crate) fn finish(self) -> DecodeResult {
        self.rows.finish(&self.budget)
    }
}
