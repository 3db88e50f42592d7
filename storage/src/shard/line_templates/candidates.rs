//! Finds the rows that may match a search, before their JSON lines are put together.
//!
//! It tests the keys of each template once, each dictionary once, and all texts of any other column
//! in one pass. A row is a *candidate* if one of its texts matches the [`ValuePattern`], or has a
//! byte that the pattern says nothing about.

use arrow::array::{Array, AsArray as _, RecordBatch, StringArray};
use arrow::datatypes::{DataType, Float64Type, Int64Type};
use arrow::error::ArrowError;

use super::fields::Fields;
use super::json_style::JsonStyle;
use super::object::ObjectTemplate;
use super::value_pattern::ValuePattern;
use super::{APP_TEMPLATE_COLUMN, Lines, StoredTemplate};
use crate::model::{ColumnValue, DictionaryView, Signal, column};

const INTEGER_BYTES: &[u8] = b"-0123456789";
const DOUBLE_BYTES: &[u8] = b"-0123456789.e";

/// Returns for each row whether it is a candidate; none if the batch has no lines to put together.
/// Its times and its original lines are joined.
pub(super) fn candidates(
    signal: Signal,
    batch: &RecordBatch,
    pattern: &ValuePattern,
) -> Result<Option<Vec<bool>>, ArrowError> {
    let lacks_lines = batch.column_by_name(column::APP_LINE).is_none();
    let Some(templates) = batch.column_by_name(APP_TEMPLATE_COLUMN).filter(|_| lacks_lines) else {
        return Ok(None);
    };
    let mut search = Search { pattern, escapes_html: false, found: vec![false; batch.num_rows()] };
    let mut fields = Fields::of(Lines::Application, signal, batch);
    search.test_templates(DictionaryView::new(templates), &mut fields)?;

    for (field, values) in batch.schema_ref().fields().iter().zip(batch.columns()) {
        if !search.found.contains(&false) {
            return Ok(None);
        }
        let is_in_no_text = [APP_TEMPLATE_COLUMN, column::ATTRIBUTE_TYPES, column::REQUEST_ID_KEY];
        if !is_in_no_text.contains(&field.name().as_str()) {
            search.test_column(values);
        }
    }
    Ok(Some(search.found))
}

/// The search in one batch.
struct Search<'p> {
    pattern: &'p ValuePattern,
    /// Whether some line has `<`, `>` and `&` as escapes.
    escapes_html: bool,
    /// Whether each row is a candidate.
    found: Vec<bool>,
}

impl Search<'_> {
    fn test_templates(
        &mut self,
        templates: DictionaryView<'_>,
        fields: &mut Fields<'_>,
    ) -> Result<(), ArrowError> {
        let mut rows_by_code = vec![Vec::new(); templates.texts()];
        for row in 0..self.found.len() {
            templates.code(row).into_iter().for_each(|code| rows_by_code[code].push(row));
        }

        // The dictionary may be that of many more rows.
        for (code, rows) in rows_by_code.iter().enumerate().filter(|(_, rows)| !rows.is_empty()) {
            match StoredTemplate::parse(templates.values().value(code), fields)? {
                StoredTemplate::Object(object) if !object.keys().any(|key| self.may_match(key)) => {
                    self.test_object(&object, rows, fields);
                }
                _ => rows.iter().for_each(|row| self.found[*row] = true),
            }
        }
        Ok(())
    }

    /// Tests the values that a template computes from the fields of its rows, such as their times.
    fn test_object(&mut self, object: &ObjectTemplate, rows: &[usize], fields: &mut Fields<'_>) {
        self.escapes_html |= object.style().html;
        for value in object.computed_values() {
            let is_excluded =
                |bytes: Vec<u8>| !self.has_other_bytes(&bytes) && !self.pattern.may_lie_in(&bytes);
            if !value.alphabet().is_some_and(is_excluded) {
                self.test_written(rows.iter().copied(), |row, text| value.write(fields, row, text));
            }
        }
    }

    fn test_column(&mut self, values: &dyn Array) {
        let rows = (0..values.len()).filter(|row| values.is_valid(*row));
        let write = |value, text: &mut Vec<u8>| JsonStyle::default().write_value(value, text);
        match values.data_type() {
            DataType::Utf8 => {
                self.matching(values.as_string())
                    .into_iter()
                    .for_each(|row| self.found[row] = true);
            }
            DataType::Dictionary(..) => self.test_dictionary(DictionaryView::new(values)),
            DataType::Map(..) => {
                let map = values.as_map();
                for entry in self.matching(map.values().as_string()) {
                    let next = map.value_offsets().partition_point(|at| *at as usize <= entry);
                    let row = next.checked_sub(1).and_then(|row| self.found.get_mut(row));
                    row.into_iter().for_each(|found| *found = true);
                }
            }
            DataType::Int64 if self.pattern.may_lie_in(INTEGER_BYTES) => {
                let all = values.as_primitive::<Int64Type>();
                self.test_written(rows, |row, text| write(ColumnValue::Int(all.value(row)), text));
            }
            DataType::Float64 if self.pattern.may_lie_in(DOUBLE_BYTES) => {
                let all = values.as_primitive::<Float64Type>();
                let value = |row| ColumnValue::Double(all.value(row));
                self.test_written(rows, |row, text| write(value(row), text));
            }
            _ => {}
        }
    }

    fn test_dictionary(&mut self, texts: DictionaryView<'_>) {
        let matching = self.matching(texts.values());
        if matching.is_empty() {
            return;
        }
        let mut by_code = vec![false; texts.texts()];
        matching.into_iter().for_each(|code| by_code[code] = true);
        for (row, found) in self.found.iter_mut().enumerate() {
            *found |= texts.code(row).is_some_and(|code| by_code[code]);
        }
    }

    /// Tests the texts that `write` appends for some rows.
    fn test_written(
        &mut self,
        rows: impl Iterator<Item = usize>,
        mut write: impl FnMut(usize, &mut Vec<u8>),
    ) {
        let rows = Vec::from_iter(rows.filter(|row| !self.found[*row]));
        let mut bytes = Vec::new();
        let mut ends = Vec::with_capacity(rows.len());
        for row in &rows {
            write(*row, &mut bytes);
            // No match begins in one number and ends in the next.
            bytes.push(b'"');
            ends.push(bytes.len());
        }
        self.matching_ends(&bytes, &ends).into_iter().for_each(|at| self.found[rows[at]] = true);
    }

    /// The places of the texts that may match.
    fn matching(&self, texts: &StringArray) -> Vec<usize> {
        let (first, others) = texts.value_offsets().split_first().expect("offsets have a start");
        let ends = Vec::from_iter(others.iter().map(|end| (end - first) as usize));
        let length = ends.last().copied().unwrap_or(0);
        self.matching_ends(&texts.value_data()[*first as usize..][..length], &ends)
    }

    /// The same for texts that follow each other in some bytes. A place may stand twice.
    fn matching_ends(&self, bytes: &[u8], ends: &[usize]) -> Vec<usize> {
        let text = |at: usize| &bytes[ends[..at].last().copied().unwrap_or(0)..ends[at]];
        let mut places = Vec::new();
        if self.has_other_bytes(bytes) {
            places.extend((0..ends.len()).filter(|at| self.has_other_bytes(text(*at))));
        }

        // No text before the earliest end of a match has one. That match may span several texts.
        let regex = &self.pattern.regex;
        let mut at = 0;
        let mut start = 0;
        while let Some(end) = regex.shortest_match_at(bytes, start) {
            at += ends[at..].iter().take_while(|text_end| **text_end < end).count();
            if regex.is_match(text(at)) {
                places.push(at);
            }
            start = ends[at];
        }
        places
    }

    fn may_match(&self, key: &str) -> bool {
        self.has_other_bytes(key.as_bytes()) || self.pattern.regex.is_match(key.as_bytes())
    }

    /// Whether a line may have a text in another spelling, or a search may read it in one.
    fn has_other_bytes(&self, text: &[u8]) -> bool {
        // Without an early end, the compiler tests many bytes at once.
        text.iter().fold(false, |found, byte| {
            let is_html = (*byte == b'<') | (*byte == b'>') | (*byte == b'&');
            found | !(b' '..=0x7f).contains(byte) | (*byte == b'\\') | (is_html & self.escapes_html)
        })
    }
}

#[cfg(test)]
mod tests;
