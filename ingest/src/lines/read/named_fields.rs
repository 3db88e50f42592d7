//! Gives a record the time, the level and the service that its format names among its fields.
//!
//! The keys of an object get these roles when it is read. This step is for the columns of a head,
//! the fields behind a message, and the groups of the patterns for messages.

use std::borrow::Cow;

use needle_storage::model::Severity;

use super::records::Record;
use crate::line_formats::Keys;
use crate::lines::fields::Field;
use crate::lines::fields::entry::{self, Level};
use crate::lines::fields::evidence::Evidence;
use crate::lines::format::configured;
use crate::severity::severity_of_word;
use crate::timestamps::TimestampParser;

/// The place of the first of some keys among fields.
fn find(keys: &Option<Keys>, fields: &[Field<'_>]) -> Option<usize> {
    keys.as_ref()?.0.iter().find_map(|key| fields.iter().rposition(|field| field.key == *key))
}

fn evidence(stated: &Option<Keys>, of_learned: Evidence) -> Evidence {
    if stated.is_some() { Evidence::Stated } else { of_learned }
}

impl Record<'_> {
    /// `source` is the service of the lines that name none.
    pub(crate) fn take_named_fields(&mut self, times: &TimestampParser<'_>, source: &str) {
        let reading = self.reading.clone();
        let (format, entry) = (&reading.format, &mut self.entry);
        let (parts, stated) = (&format.parts, &format.stated);
        let of_patterns = format.fields_in_message(entry.text().unwrap_or_default());
        for field in of_patterns {
            let text = field.value.to_text().into_owned();
            match &*field.key {
                "level" => {
                    if let Some(level) = configured::level_of(&text) {
                        set_level(entry, level.severity);
                    }
                }
                "service" => drop(entry.offer_service(text.into(), Evidence::Stated)),
                _ => entry.fields.push(field),
            }
        }

        if (entry.time.is_none() || stated.time_key.is_some() && !self.is_object)
            && let Some(at) = find(&parts.time_key, &entry.fields)
            && let Some(time) = format.time(&entry.fields[at].value.to_text(), times)
        {
            entry.offer_time(time, evidence(&stated.time_key, Evidence::Form));
            entry.note_zone(times);
        }
        if (entry.level.is_none() || stated.level_key.is_some() && !self.is_object)
            && let Some(at) = find(&parts.level_key, &entry.fields)
            && let Some(level) = entry::level_of(&entry.fields, at)
        {
            entry.offer_level(level, evidence(&stated.level_key, Evidence::Form));
        }
        if !parts.levels.is_empty() {
            let is_usual = |field: &Field<'_>| field.key == "level";
            let at = find(&parts.level_key, &entry.fields)
                .or_else(|| entry.fields.iter().position(is_usual));
            let written = at.map(|at| entry.fields[at].value.to_text());
            let written = written.or_else(|| entry.level.as_ref().map(|level| level.text.clone()));
            let named = written.and_then(|it| severity_of_word(parts.levels.get(&*it)?));
            named.into_iter().for_each(|severity| set_level(entry, severity));
        }
        self.take_named_service(source);
    }

    fn take_named_service(&mut self, source: &str) {
        let (parts, stated) = (&self.reading.format.parts, &self.reading.format.stated);
        let name_in = |fields: &[Field<'_>]| {
            let name = fields[find(&parts.service_key, fields)?].value.as_str()?.trim();
            let is_listed = parts.service_values.iter().any(|value| value == name);
            let is_name =
                parts.service_values.is_empty() && !name.is_empty() && entry::is_service_name(name);
            (is_listed || is_name).then(|| name.to_owned())
        };
        let Some(name) = name_in(&self.entry.fields).or_else(|| name_in(&self.envelope)) else {
            return;
        };
        let is_guess = stated.service_key.is_none() && parts.service_values.is_empty();
        let of_learned = if is_guess { Evidence::Guess } else { Evidence::Form };
        let is_taken =
            self.entry.offer_service(name.into(), evidence(&stated.service_key, of_learned));

        // Roles and retention go by the sender too, so a guess neither shows nor expires a record.
        if is_taken && parts.service_values.is_empty() && (is_guess || !self.is_object) {
            self.sender.get_or_insert_with(|| Cow::Owned(source.to_owned()));
        }
    }
}

fn set_level(entry: &mut entry::Entry<'_>, severity: Severity) {
    entry.level = Some(Level::of(severity));
    entry.grounds.level = Evidence::Stated;
}
