//! Reads a line in the format that the settings give its service (`ingest.line_formats`).

use std::borrow::Cow;

use jiff::fmt::strtime::BrokenDownTime;
use needle_storage::model::UnixNanos;

use crate::line_formats::CompiledFormat;
use crate::lines::fields::Field;
use crate::lines::fields::entry::{Entry, Level};
use crate::lines::fields::keys::{Role, role_of};
use crate::severity::{Scale, severity_of_letter};
use crate::timestamps::TimestampParser;

impl CompiledFormat {
    /// What a text says, if it has this format. Without a pattern that is only the time at its
    /// start, and the entry has no body.
    pub(crate) fn read<'t>(&self, text: &'t str, times: &TimestampParser<'_>) -> Option<Entry<'t>> {
        let Some(pattern) = &self.pattern else {
            let (written, _) =
                BrokenDownTime::parse_prefix(self.parts.time_format.as_ref()?, text).ok()?;
            return Some(Entry { time: Some(time_of(&written, times)?), ..Entry::default() });
        };
        let first_line = text.split('\n').next().unwrap_or_default();
        let groups = pattern.captures(first_line)?;
        let mut entry = Entry::default();
        entry.set_text(text);
        for name in pattern.capture_names().flatten() {
            let Some(value) = groups.name(name).map(|group| group.as_str()) else { continue };
            let is_taken = match name {
                "message" => {
                    let more = &text[first_line.len()..];
                    entry.set_text(value);
                    entry.body.iter_mut().filter(|_| !more.is_empty()).for_each(|(_, text)| {
                        text.to_mut().push_str(more);
                    });
                    true
                }
                "time" => {
                    entry.time = self.time(value, times);
                    entry.time.is_some()
                }
                "level" => {
                    entry.level = level_of(value.trim());
                    entry.level.as_ref().is_some_and(|level| !level.text.is_empty())
                }
                "service" => {
                    entry.service = Some(value.trim()).filter(|it| !it.is_empty()).map(Cow::from);
                    true
                }
                _ => value.is_empty(),
            };
            if !is_taken {
                entry.fields.push(Field::typed(name.to_owned(), Cow::Borrowed(value)));
            }
        }
        Some(entry)
    }

    /// Whether an object has the key of an inner line.
    pub(crate) fn has_line_in(&self, fields: &[Field<'_>]) -> bool {
        let mut keys = self.parts.line_key.iter().flat_map(|keys| &keys.0);
        keys.any(|key| fields.iter().any(|field| field.key == *key))
    }

    /// The groups of the patterns for messages. Of equal names the first counts.
    pub(crate) fn fields_in_message(&self, message: &str) -> Vec<Field<'static>> {
        let mut fields: Vec<Field<'static>> = Vec::new();
        for pattern in &self.message_patterns {
            let Some(groups) = pattern.captures(message) else { continue };
            for name in pattern.capture_names().flatten() {
                let value = groups
                    .name(name)
                    .filter(|it| !it.is_empty() && fields.iter().all(|it| it.key != name));
                fields.extend(
                    value.map(|it| Field::typed(name.to_owned(), it.as_str().to_owned().into())),
                );
            }
        }
        fields
    }

    /// What follows the time at the start of a text.
    pub(crate) fn behind_time<'t>(&self, text: &'t str) -> &'t str {
        let parse = |format| BrokenDownTime::parse_prefix(format, text).ok();
        let end = self.parts.time_format.as_ref().and_then(parse).map_or(0, |(_, end)| end);
        text.get(end..).unwrap_or(text).trim_start()
    }

    /// The time of an object or of pairs, if a key for the time has a value in the time format.
    pub(crate) fn time_in(
        &self,
        fields: &[Field<'_>],
        times: &TimestampParser<'_>,
    ) -> Option<UnixNanos> {
        self.parts.time_format.as_ref()?;
        let is_time = |field: &&Field<'_>| match &self.stated.time_key {
            Some(keys) => keys.0.iter().any(|key| field.key == *key),
            None => role_of(&field.key).is_some_and(|key| key.role == Role::Time),
        };
        fields.iter().filter(is_time).find_map(|field| self.time(&field.value.to_text(), times))
    }

    pub(crate) fn time(&self, text: &str, times: &TimestampParser<'_>) -> Option<UnixNanos> {
        match &self.parts.time_format {
            Some(format) => time_of(&BrokenDownTime::parse(format, text.trim()).ok()?, times),
            None => times.of_text(text),
        }
    }
}

/// A time that was parsed. Its zone, year and date are completed as those of any other time.
fn time_of(written: &BrokenDownTime, times: &TimestampParser<'_>) -> Option<UnixNanos> {
    let exact = written
        .to_timestamp()
        .or_else(|_| written.to_zoned_datetime().map(|time| time.timestamp()));
    if let Ok(time) = exact {
        return u64::try_from(time.as_nanosecond()).ok().map(UnixNanos);
    }
    let date = match (written.to_date(), written.month(), written.day()) {
        (Ok(date), ..) => format!("{date} "),
        (_, Some(_), Some(_)) => written.to_string("%b %d ").ok()?,
        _ => String::new(),
    };
    let offset = written.to_string("%:z").unwrap_or_default();
    times.of_text(&format!("{date}{:.9}{offset}", written.to_time().ok()?))
}

pub(crate) fn level_of(text: &str) -> Option<Level<'_>> {
    match (text.as_bytes(), text.parse::<i64>()) {
        (_, Ok(number)) => Scale::of("level", number, |_| false).severity(number).map(Level::of),
        ([letter], _) => severity_of_letter(*letter).map(Level::of),
        _ => Level::of_word(text),
    }
}
