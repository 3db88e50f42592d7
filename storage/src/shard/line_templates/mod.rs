//! Stores the original line of a log without the text that its fields already have, and puts the
//! line together again when it is read.
//!
//! A *line template* is the line with a *reference* in the place of each such text:
//!
//! ```text
//! 2026-11-01T10:00:07.250Z WARN cart is empty user=42
//! 2026-11-01T{0:clock}.{3:fraction}Z {severity_text} {body} user={attributes.user}
//! ```
//!
//! Most lines of a source have the same template, so the column is a few codes of a dictionary.
//! Text that no field has stays in the template. Only the file has templates: readers get the
//! attribute.

mod derive;
mod fields;
mod template;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray as _, RecordBatch, StringArray, StringDictionaryBuilder};
use arrow::buffer::OffsetBuffer;
use arrow::datatypes::{Field, Int32Type, Schema};
use arrow::error::ArrowError;
use serde::{Deserialize, Serialize};

use crate::model::{DictionaryView, ORIGINAL_KEY, Signal, attribute_column};
use fields::Fields;
use template::Template;

/// The column of templates, which stands in the place of the column of the lines.
pub(super) const TEMPLATE_COLUMN: &str = "line_template";

/// A line is compared with so many recent templates before a new one is derived for it.
const RECENT_MAX: usize = 16;

/// What a reader must know of the templates of a shard.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct LineDescription {
    /// The columns that they refer to.
    pub(super) columns: BTreeSet<String>,
    /// The length of all lines.
    pub(super) bytes: u64,
}

/// The columns in which a shard stores original lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum LineColumns {
    #[default]
    Template,
    /// For other readers of Parquet, also the line itself.
    TemplateAndText,
}

impl LineColumns {
    pub(crate) fn new(has_text: bool) -> LineColumns {
        if has_text { LineColumns::TemplateAndText } else { LineColumns::Template }
    }
}

/// Replaces the lines by templates in the batches of one shard, which have the same columns.
#[derive(Default)]
pub(super) struct TemplateWriter {
    columns: LineColumns,
    /// The more often used ones first.
    recent: Vec<Template>,
    description: LineDescription,
}

impl TemplateWriter {
    pub(super) fn new(columns: LineColumns) -> TemplateWriter {
        TemplateWriter { columns, ..TemplateWriter::default() }
    }

    /// The batch as it is stored.
    pub(super) fn split(
        &mut self,
        signal: Signal,
        batch: &RecordBatch,
    ) -> Result<RecordBatch, ArrowError> {
        let at = batch.schema_ref().index_of(&attribute_column(ORIGINAL_KEY)).ok();
        let lines = at.and_then(|at| Some((at, batch.column(at).as_string_opt::<i32>()?)));
        let Some((at, lines)) = lines else { return Ok(batch.clone()) };
        let mut fields = Fields::of(signal, batch);
        let mut templates = StringDictionaryBuilder::<Int32Type>::new();
        for (row, line) in lines.iter().enumerate() {
            self.description.bytes += line.map_or(0, str::len) as u64;
            templates.append_option(line.map(|line| self.template_of(line, &mut fields, row)));
        }
        let templates = Arc::new(templates.finish());
        if self.columns == LineColumns::Template {
            return replace(batch, at, TEMPLATE_COLUMN, templates);
        }
        let twice: Vec<usize> = (0..=at).chain(at..batch.num_columns()).collect();
        replace(&batch.project(&twice)?, at, TEMPLATE_COLUMN, templates)
    }

    fn template_of(&mut self, line: &str, fields: &mut Fields<'_>, row: usize) -> &str {
        let at = match self.recent.iter().position(|known| known.gives(line, fields, row)) {
            Some(at) => {
                self.recent.swap(at, at / 2);
                at / 2
            }
            None => {
                let template = derive::template(line, fields, row);
                for name in template.columns(fields) {
                    if !self.description.columns.contains(name) {
                        self.description.columns.insert(name.to_owned());
                    }
                }
                // Lines that are like no other must not displace the most frequent templates.
                self.recent.truncate(RECENT_MAX - 1);
                let at = self.recent.len() / 2;
                self.recent.insert(at, template);
                at
            }
        };
        self.recent[at].text()
    }

    /// None if the shard has no lines.
    pub(super) fn finish(self) -> Option<LineDescription> {
        Some(self.description).filter(|_| !self.recent.is_empty())
    }
}

/// The batch with the lines in the place of their templates. It has the columns that these refer
/// to, and its times are joined.
pub(super) fn join(signal: Signal, mut batch: RecordBatch) -> Result<RecordBatch, ArrowError> {
    let Some((at, _)) = batch.schema_ref().column_with_name(TEMPLATE_COLUMN) else {
        return Ok(batch);
    };
    if batch.column_by_name(&attribute_column(ORIGINAL_KEY)).is_some() {
        batch.remove_column(at);
        return Ok(batch);
    }
    let (stored, mut fields) = (DictionaryView::new(batch.column(at)), Fields::of(signal, &batch));
    // The dictionary may be that of many more rows.
    let mut templates: Vec<Option<Template>> = vec![None; stored.texts()];
    let (mut bytes, mut ends) = (Vec::new(), Vec::with_capacity(batch.num_rows() + 1));
    ends.push(0);
    for row in 0..batch.num_rows() {
        if let Some(code) = stored.code(row) {
            let template = match &mut templates[code] {
                Some(template) => template,
                unread => unread.insert(Template::parse(stored.values().value(code), &fields)?),
            };
            template.write(&mut fields, row, &mut bytes);
        }
        let too_long = |_| ArrowError::OffsetOverflowError(bytes.len());
        ends.push(i32::try_from(bytes.len()).map_err(too_long)?);
    }
    let nulls = batch.column(at).nulls().cloned();
    let lines = StringArray::try_new(OffsetBuffer::new(ends.into()), bytes.into(), nulls)?;
    replace(&batch, at, &attribute_column(ORIGINAL_KEY), Arc::new(lines))
}

fn replace(
    batch: &RecordBatch,
    at: usize,
    name: &str,
    values: ArrayRef,
) -> Result<RecordBatch, ArrowError> {
    let (mut fields, mut columns) =
        (batch.schema_ref().fields().to_vec(), batch.columns().to_vec());
    fields[at] = Arc::new(Field::new(name, values.data_type().clone(), true));
    columns[at] = values;
    RecordBatch::try_new(Arc::new(Schema::new(fields)), columns)
}
