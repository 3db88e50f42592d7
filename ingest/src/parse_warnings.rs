//! Counts deviations from the specification that are accepted. If something was lost or assumed,
//! the response has a warning.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};

use crate::replaced::Replacements;

/// The counts of one request. They are shared while it is decoded, so they are cells.
#[derive(Clone, Debug, Default)]
pub(crate) struct ParseWarnings {
    /// Field names in snake_case. OTLP/JSON uses lowerCamelCase.
    pub(crate) snake_case_names: Cell<usize>,
    /// Names of enum values. OTLP/JSON uses numbers.
    pub(crate) enum_names: Cell<usize>,
    /// Indexes into the string table of profiles. Logs and traces have no such table, so the text
    /// is empty.
    pub(crate) string_indexes: Cell<usize>,
    /// Logs with an invalid trace or span id. They are stored without it.
    pub(crate) unlinked_logs: Cell<usize>,
    /// Times without a time zone in JSON and text logs, if the request has no `timezone`. They are
    /// parsed as UTC.
    pub(crate) times_without_zone: Cell<usize>,
    /// Log records without a time. They get the arrival time.
    pub(crate) records_without_time: Cell<usize>,
    /// Bodies that were decoded as Windows-1252.
    pub(crate) windows_1252: Cell<usize>,
    /// The character set that was guessed for a body, if it is another than Windows-1252.
    pub(crate) guessed_encoding: Cell<Option<&'static str>>,
    /// Bodies with bytes that are invalid in their character set.
    pub(crate) damaged_text: Cell<usize>,
    /// Envelopes and formats of the lines, with the number of records.
    pub(crate) line_forms: RefCell<Vec<LineForm>>,
    /// Text and values that were replaced because they cannot be stored.
    pub(crate) replacements: Replacements,
}

/// An envelope (empty without one), the format of its content, and the number of records.
type LineForm = ((&'static str, &'static str), usize);

/// Adds one to a count.
pub(crate) fn count(cell: &Cell<usize>) {
    cell.set(cell.get() + 1);
}

impl ParseWarnings {
    /// Returns the count of each deviation, by its label in metrics.
    pub(crate) fn forms(&self) -> [(&'static str, usize); 11] {
        let [invalid_utf8, too_deep] = self.replacements.records();
        [
            ("snake_case_name", self.snake_case_names.get()),
            ("enum_name", self.enum_names.get()),
            ("string_index", self.string_indexes.get()),
            ("unlinked_log", self.unlinked_logs.get()),
            ("time_without_zone", self.times_without_zone.get()),
            ("record_without_time", self.records_without_time.get()),
            ("windows_1252", self.windows_1252.get()),
            ("guessed_encoding", usize::from(self.guessed_encoding.get().is_some())),
            ("damaged_text", self.damaged_text.get()),
            invalid_utf8,
            too_deep,
        ]
    }

    /// Returns a warning about data that was lost or assumed although the records were stored, or
    /// an empty string.
    pub(crate) fn warning(&self) -> String {
        let mut parts = Vec::new();
        let (indexes, unlinked) = (self.string_indexes.get(), self.unlinked_logs.get());
        if indexes > 0 {
            parts.push(format!(
                "{indexes} keys or values are indexes into a string table, which logs and traces \
                 do not have: they were stored empty, send the text"
            ));
        }
        if unlinked > 0 {
            parts.push(format!(
                "{unlinked} log records have a trace or span id of a wrong length: they were \
                 stored without it, send 16 and 8 bytes"
            ));
        }
        let without_zone = self.times_without_zone.get();
        if without_zone > 0 {
            parts.push(format!(
                "times without a time zone were parsed as UTC ({without_zone} of them): if that is \
                 wrong, set the zone (?timezone=Europe/Berlin, needle send --timezone)"
            ));
        }
        let western = (self.windows_1252.get() > 0).then_some("Windows-1252");
        if let Some(name) = self.guessed_encoding.get().or(western) {
            parts.push(format!(
                "the text is not UTF-8 and was decoded as {name}: if that is wrong, name its \
                 encoding (?encoding=, needle send --encoding)"
            ));
        }
        if self.damaged_text.get() > 0 {
            parts.push(
                "invalid bytes were replaced by \u{fffd}: if the text has another encoding, name it \
                 (?encoding=, needle send --encoding)"
                    .to_owned(),
            );
        }
        parts.extend(self.replacements.warnings());
        parts.join("; ")
    }

    /// Returns a field name in lowerCamelCase.
    pub(crate) fn camel_case<'a>(&self, name: Cow<'a, str>) -> Cow<'a, str> {
        if !name.contains('_') {
            return name;
        }
        count(&self.snake_case_names);
        let mut camel = String::with_capacity(name.len());
        let mut upper = false;
        for c in name.chars() {
            match c {
                '_' => upper = true,
                _ if upper => {
                    camel.push(c.to_ascii_uppercase());
                    upper = false;
                }
                _ => camel.push(c),
            }
        }
        Cow::Owned(camel)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_in_snake_case_are_read_and_counted() {
        let warnings = ParseWarnings::default();
        for (written, read) in [
            ("timeUnixNano", "timeUnixNano"),
            ("time_unix_nano", "timeUnixNano"),
            ("key", "key"),
            ("a_", "a"),
        ] {
            assert_eq!(warnings.camel_case(written.into()), read);
        }
        assert_eq!(warnings.snake_case_names.get(), 2);
        assert_eq!(warnings.warning(), "", "nothing was lost");
    }

    #[test]
    fn lost_data_causes_a_warning() {
        let warnings = ParseWarnings::default();
        count(&warnings.string_indexes);
        count(&warnings.unlinked_logs);
        let warning = warnings.warning();
        assert!(warning.contains("string table") && warning.contains("wrong length"), "{warning}");
    }
}
