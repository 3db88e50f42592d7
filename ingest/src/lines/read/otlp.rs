//! Passes the bodies of OTLP log records to the reader, if their sender did not look into them:
//! collectors forward lines as they found them. The body is stored as it was sent.

use std::rc::Rc;

use needle_storage::RawRequest;
use needle_storage::model::{LogsBuilder, UnixNanos, Value, ValueKind};

use super::reader::LineReader;
use crate::decode::{DecodeBudget, DecodeError, Decoder};
use crate::lines::fields::entry::named_level;
use crate::lines::fields::evidence::Evidence;
use crate::lines::fields::keys::{Role, role_of};
use crate::lines::fields::kind::Kind;
use crate::lines::fields::usual_keys::members_with_meaning;
use crate::lines::fields::{Field, FieldValue};
use crate::lines::rows::RawLog;
use crate::lines::rows::sent_log::SentLog;
use crate::lines::split::messages::Message;

impl<'d> LineReader<'d> {
    /// A reader for so many records. `budget` has counted them, and its limits are the only ones.
    pub(crate) fn of_otlp(
        decoder: &'d Decoder,
        request: &'d RawRequest,
        rows: usize,
        budget: &DecodeBudget,
    ) -> Result<LineReader<'d>, DecodeError> {
        let mut reader =
            LineReader::with_builder(decoder, request, LogsBuilder::with_capacity(rows))?;
        reader.budget.warnings = budget.warnings.clone();
        reader.budget.lift_counts();
        Ok(reader)
    }

    /// Adds the record of OTLP whose attributes are staged.
    pub(crate) fn push_otlp(&mut self, place: usize, raw: &RawLog<'_>) {
        let members = members_with_meaning(self.rows.builder.attributes());
        self.rows.stage_derived(&members);

        let attributes = self.rows.builder.attributes();
        let has = |prefix: &str| attributes.staged().any(|(key, ..)| key.starts_with(prefix));
        let is_of_file = has("log.file.");
        let is_event = !is_of_file && !has("log.iostream");
        if raw.has_severity() {
            return self.push_complete(place, raw, None, !is_event);
        }

        let field = |(key, kind, text): (&str, ValueKind, &str)| {
            Field::new(key.to_owned(), FieldValue::of(Value::from_text(kind, text)))
        };
        let fields = Vec::from_iter(attributes.staged().map(field));
        let level = named_level(&fields);
        let line =
            raw.body.filter(|(kind, text)| raw.event_name.is_empty() && is_line(*kind, text));
        let Some((body_kind, line)) = line else {
            return self.push_complete(place, raw, level, !is_event);
        };
        attributes.discard_row();

        // The rest of the record is the envelope of its line.
        let origin = self.rows.origin().clone();
        let mut message = Message::of(Kind::Body, raw.bytes);
        message.place = place;
        message.is_event = is_event;
        message.may_be_late = is_of_file && raw.time == 0;
        message.set_time(Some(UnixNanos(raw.time)), Evidence::Stated);
        if raw.time == 0 {
            // A line of a file may be observed long after it was written. Any other record is
            // observed at once, so a date that its text only seems to begin with does not move it.
            let evidence = if is_of_file { Evidence::Default } else { Evidence::Guess };
            message.set_time(Some(UnixNanos(raw.observed_time)), evidence);
        }
        if let Some(service) = &origin.service {
            message.entry.offer_service(service.as_str().into(), Evidence::Stated);
        }
        if let Some(level) = level {
            message.entry.offer_level(level, Evidence::Guess);
        }
        message.add_fields(fields);
        message.otlp = Some(Rc::new(SentLog {
            time: raw.time,
            observed_time: raw.observed_time,
            body_kind,
            trace_id: raw.trace_id,
            span_id: raw.span_id,
            flags: raw.flags,
            dropped_attributes_count: raw.dropped_attributes_count,
        }));
        self.gather(message, line);
    }
}

/// Whether a body is a text, or a record as its collector has it: `{"log": "..."}`.
fn is_line(kind: ValueKind, body: &str) -> bool {
    let is_text = |(key, value): &(String, Value)| {
        value.as_str().is_some() && role_of(key).is_some_and(|it| it.role == Role::Text)
    };
    let has_text =
        || matches!(Value::from_json(body), Ok(Value::Map(all)) if all.iter().any(is_text));
    kind == ValueKind::String || kind == ValueKind::Map && has_text()
}
