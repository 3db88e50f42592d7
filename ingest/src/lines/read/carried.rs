//! Passes the line within a [`Carrier`] to a further input, with the object as its envelope.

use std::borrow::Cow;

use super::input_reader::InputReader;
use super::records::Record;
use crate::decode::DecodeError;
use crate::lines::envelope::carrier::{self, Carrier};
use crate::lines::envelope::sender::keep_stated_names;
use crate::lines::fields::Field;
use crate::lines::fields::entry::{Weight, text_place};
use crate::lines::fields::key_choice::SourceKeys;
use crate::lines::fields::kind::Kind;
use crate::lines::fields::shapes::Shape;
use crate::lines::format::source_reading::SourceReading;
use crate::lines::split::input::{Framing, Inputs};
use crate::lines::split::messages::Message;

/// The line within an object.
pub(crate) struct CarriedLine {
    pub(crate) carrier: Carrier,
    /// The place of its field.
    at: usize,
    /// The key of the input that gets it.
    key: u64,
}

impl<'t> InputReader<'_, '_, 't> {
    /// Finds the line that an object carries; none if its text is its own message.
    pub(crate) fn carried_line(
        &self,
        carrier: Carrier,
        (fields, shape): (&[Field<'_>], Option<&Shape>),
        source: u64,
        reading: &SourceReading,
    ) -> Option<CarriedLine> {
        let format = &reading.format;
        let has_line_key = format.has_line_in(fields);
        let is_own = carrier == Carrier::Unknown && !has_line_key;
        if is_own && format.stated.message_key.is_some() {
            return None;
        }
        let named = (is_own || has_line_key).then_some(&reading.named_keys);
        let listed = shape.map(|shape| &*shape.candidates);
        let at = text_place(fields, SourceKeys { named, listed })?;
        let line = carrier::line_in(&fields[at])?;
        let key = || Inputs::key(self.input.key ^ source, fields);
        let is_carried = !is_own
            || format.matches(&line)
            || self.times.begins_log_line(&line)
            // The further lines of a record come in objects like that of its first.
            || !self.carried.all.is_empty() && self.carried.has(key());
        is_carried.then(|| CarriedLine { carrier, at, key: key() })
    }

    /// Passes the line that an object carries to its input. `object` has the lines of the object,
    /// and what its own envelopes say.
    pub(crate) fn carry(
        &mut self,
        object: Record<'t>,
        carried: CarriedLine,
        mut fields: Vec<Field<'t>>,
    ) -> Result<(), DecodeError> {
        let CarriedLine { carrier, at, key } = carried;
        self.count_row()?;
        // Nothing rewrites `log` in the record of a container's stream, and it is the whole line.
        let is_of_container =
            fields[at].key == "log" && fields.iter().any(|field| field.key == "stream");
        let line = carrier::take_line_at(&mut fields, at);
        let first = object.lines.first;
        // What a runtime or a collector has wrapped is the application's, unless it is Docker's.
        let is_wrapped =
            first.inner > first.start || self.input.message(first.number).carrier.is_some();
        let is_shipped = self.input.framing == Framing::Messages;
        let is_log_line = || line.starts_with('{') || self.times.begins_log_line(&line);
        let is_doubtful = !(is_of_container && carrier::has_stream(&fields))
            && (is_wrapped || carrier.is_doubtful(&fields, is_log_line, is_shipped));
        let pod = object.pod(self.input, &fields);
        let reading = object.reading.clone();
        let mut message = self.message_within(object, carrier, is_doubtful);
        message.known_pod = pod.map(Box::new);
        message.is_part =
            carrier::is_part(&fields) || carrier == Carrier::Docker && self.is_cut(&line);
        if is_of_container || message.bytes == 0 {
            message.bytes = line.len();
        }
        let mut outer = std::mem::take(&mut message.entry.fields);
        // The object may be what the application wrote.
        outer.extend(keep_stated_names([&outer], &mut fields));
        let entry = &mut message.entry;
        let named = reading.format.parts.line_key.as_ref().map(|_| &reading.named_keys);
        let weight =
            Weight { keys: SourceKeys { named, ..SourceKeys::default() }, ..carrier.weight() };
        let before = entry.grounds.time;
        self.times.within(entry.stamp(), || entry.take_envelope(fields, weight, self.times));
        // Two envelopes that agree are still no statement of the application.
        entry.grounds.time = entry.grounds.time.min(before.max(weight.time));
        entry.put_within(outer, message.kind);
        self.carried.push(key, message, &line, self.times);
        Ok(())
    }

    /// The message of the line within an object, before the fields of that object are read.
    fn message_within(
        &self,
        object: Record<'t>,
        carrier: Carrier,
        is_doubtful: bool,
    ) -> Message<'t> {
        let input = self.input;
        let Record { mut entry, envelope, lines, member, bytes, .. } = object;
        let first = lines.first;
        let end = lines.last().end;
        let outer = input.message(first.number);
        // An application writes a row of columns, and journald the fields of its export.
        let is_row =
            member.is_none() && !input.text[first.inner..].trim_start().starts_with(['{', '_']);
        let whole = || member.map_or_else(|| input.written(first.inner..end), Cow::Owned);
        let is_unstamped = entry.time.is_none() || outer.may_be_late;
        entry.fields = outer.entry.fields.iter().map(Field::borrowed).chain(envelope).collect();
        Message {
            kind: if matches!(outer.kind, Kind::Entry | Kind::Body) {
                outer.kind
            } else {
                Kind::Carried
            },
            place: self.place_of(first),
            bytes,
            entry,
            origin: outer.origin.clone(),
            otlp: outer.otlp.clone(),
            carrier: Some(carrier),
            known_pod: None,
            sent: Some(
                outer.sent.as_deref().map_or_else(|| input.written(first.start..end), Cow::from),
            ),
            whole: outer
                .whole
                .as_deref()
                .map(Cow::from)
                .or_else(|| (is_doubtful || is_row).then(whole)),
            is_part: false,
            may_be_late: carrier == Carrier::Collector && is_unstamped,
            is_event: false,
        }
    }

    /// Whether a line of Docker's file goes on in the next. Some tools take the breaks away from
    /// all lines.
    fn is_cut(&self, line: &str) -> bool {
        let has_breaks = || memchr::memmem::find(self.input.text.as_bytes(), b"\\n\"").is_some();
        !line.ends_with('\n') && *self.has_breaks.get_or_init(has_breaks)
    }
}
