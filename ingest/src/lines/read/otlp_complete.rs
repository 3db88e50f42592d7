//! Reads a log of OTLP that is one whole record: it has a severity or an event name, or its body is
//! no line. Its body may still have a message and fields. What OTLP states wins over them.

use std::collections::HashSet;

use needle_storage::model::colours::{without_colours, without_text_colours};
use needle_storage::model::{ORIGINAL_KEY, ValueKind};

use super::reader::LineReader;
use crate::lines::envelope::carrier::Carrier;
use crate::lines::envelope::sender::keep_stated_names;
use crate::lines::fields::entry::{Entry, Level};
use crate::lines::fields::evidence::Evidence;
use crate::lines::fields::service_keys::UNKNOWN_SERVICE;
use crate::lines::fields::shapes::{SHAPES, ShapeTree};
use crate::lines::fields::{Field, fields_of_map};
use crate::lines::format::source_reading::SourceReading;
use crate::lines::format::text::{Parsed, TextReader};
use crate::lines::multiline::join::exception_type;
use crate::lines::rows::RawLog;

impl LineReader<'_> {
    /// Appends the record whose attributes are staged. `level` is what these name, and `is_line`
    /// whether they show that a collector has read the body from a file or a stream.
    pub(crate) fn push_complete(
        &mut self,
        place: usize,
        raw: &RawLog<'_>,
        level: Option<Level<'_>>,
        is_line: bool,
    ) {
        self.rows.use_origin_of_attributes();

        let (kind, body) = raw.body.unwrap_or((ValueKind::Empty, ""));
        let is_object = body.trim_start().starts_with('{');
        let has_fields =
            kind == ValueKind::Map || kind == ValueKind::String && (is_line || is_object);
        let text = if has_fields { without_colours(body) } else { without_text_colours(body) };
        let shapes = has_fields.then(|| SHAPES.of_service(Some(self.rows.builder.service())));
        let mut staged = self.rows.builder.staged_attributes().staged();
        let path = is_line.then(|| staged.find(|(key, ..)| *key == "log.file.path")).flatten();
        let source = self.sources.get_stated(self.rows.builder.service(), path.map(|it| it.2));
        drop(staged);
        let read = shapes
            .as_ref()
            .and_then(|shapes| self.read_body((kind, text.trim_end()), is_line, shapes, &source));
        let (mut entry, is_own_object) = read.unwrap_or_default();
        let of_patterns = source.format.fields_in_message(entry.text().unwrap_or(&text));
        entry.fields.extend(of_patterns);
        let has_all_fields =
            (has_fields || !entry.fields.is_empty()) && self.stage_fields(&mut entry);
        let roles = self.stage_roles(&source, entry.text().unwrap_or_default(), false);

        // The body and the attributes fill only what OTLP has left open.
        let mut raw = RawLog {
            is_body_staged: is_own_object && has_all_fields,
            format_ids: &roles.ids,
            ..*raw
        };
        raw.message = Some(entry.body.as_ref().map_or(&*text, |(_, message)| message));
        let level = level.or(entry.level).filter(|_| !raw.has_severity());
        if let Some(level) = &level {
            raw.severity_number = level.severity.0.into();
            raw.severity_text = level.text();
        }
        if raw.time == 0 {
            raw.time = entry.time.map_or(0, |time| time.0);
        }
        if let Some(service) = &entry.service {
            self.rows.builder.set_service(Some(service));
        }

        if self.rows.append(place, &raw) {
            // It was read from no lines.
            self.previewed.iter_mut().for_each(|previewed| previewed.push(String::new()));
        }
    }

    /// Reads a body that is a map or a JSON object, or any line if `is_line`. Also returns whether
    /// the fields are the members of the body, and not those of a line within it.
    fn read_body<'t>(
        &mut self,
        (kind, body): (ValueKind, &'t str),
        is_line: bool,
        shapes: &'t ShapeTree,
        source: &SourceReading,
    ) -> Option<(Entry<'t>, bool)> {
        let service = self.rows.builder.service();
        let mut entry = Entry::default();
        if service != UNKNOWN_SERVICE {
            entry.offer_service(service.to_owned().into(), Evidence::Stated);
        }
        let times = self.times.clone();
        let mut reader =
            TextReader { times: &times, budget: &mut self.budget, source, last_access: &mut 0 };
        let parsed = match kind {
            ValueKind::Map => Parsed::Object(fields_of_map(body), None),
            _ => reader.parse_by_shape(body, shapes).ok()?,
        };
        let carrier = match &parsed {
            Parsed::Object(fields, _) => Carrier::of(fields),
            _ if is_line => None,
            _ => return None,
        };
        let is_object = matches!(parsed, Parsed::Object(..));
        reader.take(body, parsed, &mut entry).ok()?;

        // A runtime or a collector may have put the object around the line of the application.
        let is_carried = |text: &&str| {
            carrier.is_some_and(|it| it > Carrier::Unknown || times.begins_log_line(text))
        };
        if let Some(line) = entry.text().filter(is_carried).map(str::to_owned) {
            let mut within = entry.without_fields();
            reader.read(line.trim_end(), &mut within).ok()?;
            entry.replace_by(within);
        }
        Some((entry, is_object && carrier.is_none()))
    }

    /// Adds the fields of a body to the staged attributes, and the type of its exception. Returns
    /// whether each field has kept its key.
    fn stage_fields(&mut self, entry: &mut Entry<'_>) -> bool {
        let mut fields = std::mem::take(&mut entry.fields);
        let count = fields.len();
        // Readers would take it for the line.
        fields.retain(|field| field.key != ORIGINAL_KEY);

        // The body must not hide what the attributes and the resource state, or change the origin.
        let staged = self.rows.builder.staged_attributes().staged();
        let stated = Vec::from_iter(staged.map(|(key, _, text)| Field::text(key, text)));
        let keys: HashSet<&str, ahash::RandomState> =
            stated.iter().map(|field| &*field.key).collect();
        fields.retain(|field| !keys.contains(&*field.key));
        let mut has_all = fields.len() == count;
        let hides = self.rows.origin().sender().keys.hidden_by(stated.iter().map(|it| &*it.key));
        for field in fields.iter_mut().filter(move |field| hides(&field.key)) {
            field.key.to_mut().push_str("_extracted");
            has_all = false;
        }
        let kept = keep_stated_names([&stated], &mut fields);
        fields.extend(kept);
        self.rows.stage_derived(&fields);

        if let Some(name) = entry.text().and_then(exception_type) {
            self.rows.stage_derived(&[Field::text("exception.type", name)]);
        }
        has_all
    }
}
