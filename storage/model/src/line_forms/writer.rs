//! Compares the labels of a line with the fields of its record, and writes its form.

use std::borrow::Cow;

use super::parsers::{json_labels, label_name, logfmt_values};
use super::shapes::Shapes;
use super::sources::RowFields;
use super::word_list::WordList;
use super::words::{BROKEN_JSON_LINE, JSON_LINE, LineParser, TEXT_LINE};
use crate::RecordsView;

/// Writes the forms of the rows of one batch.
pub(super) struct FormWriter<'v, 'a> {
    fields: RowFields<'v, 'a>,
    shapes: Shapes<'v, 'a>,
    form: String,
}

impl<'v, 'a> FormWriter<'v, 'a> {
    pub(super) fn new(view: &'v RecordsView<'a>) -> Self {
        FormWriter { fields: RowFields::new(view), shapes: Shapes::new(view), form: String::new() }
    }

    pub(super) fn form(&mut self, row: usize, line: Cow<'a, str>) -> &str {
        self.form.clear();
        let of_shape = match line {
            Cow::Borrowed(line) => self.shapes.json_words(row, line, &mut self.fields),
            Cow::Owned(_) => None,
        };
        match of_shape {
            Some(words) => self.form.push_str(words),
            None => self.add_json_words(row, &line),
        }
        self.add_logfmt_words(row, &line);
        &self.form
    }

    /// Parses a line that has no known shape.
    fn add_json_words(&mut self, row: usize, line: &str) {
        let FormWriter { fields, form, .. } = self;
        form.push_str(JSON_LINE);
        let mut has_labels = false;
        let mut words = WordList::new(LineParser::Json, form);
        let is_json = json_labels(line, &mut |label, value| {
            has_labels = true;
            words.add(label, || fields.source(row, label, value));
        });
        if !is_json {
            form.clear();
            form.push_str(if has_labels { BROKEN_JSON_LINE } else { TEXT_LINE });
        }
    }

    fn add_logfmt_words(&mut self, row: usize, line: &str) {
        let mut words = WordList::new(LineParser::Logfmt, &mut self.form);
        for (key, value) in logfmt_values(line) {
            let label = label_name(key);
            words.add(&label, || self.fields.source(row, &label, &value));
        }
    }
}
