//! Takes the messages of a protocol that separates lines itself.

use std::borrow::Cow;

use needle_storage::model::Value;

use super::reader::LineReader;
use crate::decode::DecodeError;
use crate::lines::envelope::carrier;
use crate::lines::fields::entry::Weight;
use crate::lines::fields::json::{NO_OBJECT, Object, object};
use crate::lines::fields::kind::Kind;
use crate::lines::fields::{Field, to_json};
use crate::lines::rows::Resource;
use crate::lines::split::charset::decode;
use crate::lines::split::input::Inputs;
use crate::lines::split::messages::Message;

impl LineReader<'_> {
    /// The text of some bytes, in the character set that they seem to have.
    pub(crate) fn text<'t>(&self, bytes: &'t [u8]) -> Cow<'t, str> {
        match std::str::from_utf8(bytes) {
            Ok(text) if memchr::memchr(0, bytes).is_none() => Cow::Borrowed(text),
            _ => decode(bytes, None, &self.budget.warnings),
        }
    }

    /// Sets the resource of the following messages.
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
            _ => Err(NO_OBJECT.to_owned()),
        })
    }

    /// Counts a message that cannot be read. Places count from 1.
    pub(crate) fn reject(&mut self, reason: impl Into<String>) -> Result<(), DecodeError> {
        self.budget.rows(1)?;
        self.rows.reject(self.budget.received(), reason);
        Ok(())
    }

    /// Gives an envelope the fields whose keys may name the time, the level and the service.
    pub(crate) fn take_fields<'t>(&self, message: &mut Message<'t>, fields: Vec<Field<'t>>) {
        message.entry.take_envelope(fields, Weight::LINE, &self.times);
    }

    /// Adds a line.
    pub(crate) fn push(&mut self, mut message: Message<'_>, line: &str) -> Result<(), DecodeError> {
        self.budget.rows(1)?;
        message.place = self.budget.received();
        message.may_be_late |= message.kind != Kind::Entry;
        message.entry.grounds.yield_to_line(message.kind == Kind::Entry);
        self.gather(message, line);
        Ok(())
    }

    /// Adds the text among the fields of an object, whose other fields are its envelope. `whole` is
    /// the object as it was sent, if it has fields of the application.
    pub(crate) fn push_carried<'t>(
        &mut self,
        mut message: Message<'t>,
        mut fields: Vec<Field<'t>>,
        whole: Option<&'t str>,
    ) -> Result<(), DecodeError> {
        message.whole = whole.map(Cow::Borrowed);
        let Some((at, _)) = carrier::line_of(&fields) else {
            return self.push(message, &to_json(&fields));
        };
        let line = carrier::take_line_at(&mut fields, at);
        self.take_fields(&mut message, fields);
        self.push(message, &line)
    }

    /// Adds a line to the input of its origin.
    pub(crate) fn gather(&mut self, mut message: Message<'_>, line: &str) {
        message.origin = self.rows.origin().clone();
        if message.kind == Kind::Body {
            let names = self.rows.names_in_attributes(&message.entry.fields);
            message.known_pod = names.map(Box::new);
        }
        let service = message.entry.service.as_deref().unwrap_or_default();
        let key = Inputs::key((message.origin.source_key(), service), &message.entry.fields);
        self.inputs.push(key, message.into_owned(), line, &self.times);
    }
}
