//! Stores the lines of a log without the text that its fields already have, and puts them together
//! again when they are read.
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
//! lines. A log may have two of them ([`Lines`]). A JSON line has a template of its own kind
//! ([`object`]).

mod candidates;
mod derive;
mod fields;
mod json_style;
mod object;
mod template;
#[cfg(test)]
mod tests;
mod value_pattern;

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::array::{Array as _, ArrayRef, AsArray as _, RecordBatch, StringArray, StringBuilder};
use arrow::buffer::OffsetBuffer;
use arrow::compute::filter_record_batch;
use arrow::datatypes::{Field, Schema};
use arrow::error::ArrowError;
use serde::{Deserialize, Serialize};

use crate::model::{
    DictionaryBuilder, DictionaryView, ORIGINAL_KEY, Signal, attribute_column, column,
};
use fields::{Fields, Reference};
use object::{LITERALS_COLUMN, ObjectTemplate, ObjectTemplates};
use template::Template;
pub(crate) use value_pattern::ValuePattern;

/// The lines of so many rows show how much room those of a batch need.
const SAMPLED_ROWS: usize = 64;
const RESERVED_BYTES_MAX: usize = 8 << 20;

/// The column of templates that stands in the place of the original lines.
pub(super) const TEMPLATE_COLUMN: &str = "line_template";
/// The column of templates that stands in the place of the application's lines.
pub(super) const APP_TEMPLATE_COLUMN: &str = "app_line_template";

/// A line is compared with so many recent templates before a new one is derived for it.
const RECENT_MAX: usize = 32;

/// The columns of lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lines {
    /// The attribute `log.record.original`. Other programs read its templates, so they keep to the
    /// references of shard format 5.
    Original,
    /// What the application wrote.
    Application,
}

impl Lines {
    fn column(self) -> String {
        match self {
            Lines::Original => attribute_column(ORIGINAL_KEY),
            Lines::Application => column::APP_LINE.to_owned(),
        }
    }

    fn template_column(self) -> &'static str {
        match self {
            Lines::Original => TEMPLATE_COLUMN,
            Lines::Application => APP_TEMPLATE_COLUMN,
        }
    }
}

/// What a reader must know of one column of templates.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct LineDescription {
    /// The columns that they refer to.
    pub(super) columns: BTreeSet<String>,
    /// The length of all lines.
    pub(super) bytes: u64,
}

impl LineDescription {
    fn add_columns<'n>(&mut self, names: impl Iterator<Item = &'n str>) {
        for name in names {
            if !self.columns.contains(name) {
                self.columns.insert(name.to_owned());
            }
        }
    }

    /// Whether some templates may be those of objects, which all refer to the map of attributes.
    pub(super) fn may_have_objects(&self) -> bool {
        self.columns.contains(column::ATTRIBUTES)
    }

    /// Whether a column of the file has to be read to fill the templates in.
    pub(super) fn needs(&self, signal: Signal, stored: &str) -> bool {
        match stored {
            column::TIME_NANOS => self.columns.contains(signal.time_column()),
            column::ATTRIBUTE_TYPES => self.columns.contains(column::ATTRIBUTES),
            TEMPLATE_COLUMN => self.columns.contains(&Lines::Original.column()),
            _ => self.columns.contains(stored),
        }
    }
}

/// The columns in which a shard stores lines.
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
    /// By [`Lines`].
    templates: [Templates; 2],
}

/// The templates of one column.
#[derive(Default)]
struct Templates {
    /// The more often used ones first.
    recent: Vec<Template>,
    objects: ObjectTemplates,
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
        let batch = self.split_column(Lines::Application, signal, batch)?;
        self.split_column(Lines::Original, signal, &batch)
    }

    fn split_column(
        &mut self,
        kind: Lines,
        signal: Signal,
        batch: &RecordBatch,
    ) -> Result<RecordBatch, ArrowError> {
        let at = batch.schema_ref().index_of(&kind.column()).ok();
        let lines = at.and_then(|at| Some((at, batch.column(at).as_string_opt::<i32>()?)));
        let Some((at, lines)) = lines else { return Ok(batch.clone()) };
        let known = &mut self.templates[kind as usize];
        let mut fields = Fields::of(kind, signal, batch);
        let mut templates = DictionaryBuilder::default();
        let mut literals = StringBuilder::new();
        for (row, line) in lines.iter().enumerate() {
            let found = line.map(|line| known.template_of(line, &mut fields, row));
            templates.append_option(found.map(|(template, _)| template));
            literals.append_option(found.map(|(_, it)| it).filter(|it| !it.is_empty()));
        }
        let mut stored: Vec<(&str, ArrayRef)> = vec![(kind.template_column(), templates.finish())];
        if kind == Lines::Application {
            stored.push((LITERALS_COLUMN, Arc::new(literals.finish())));
        }
        let name = kind.column();
        if self.columns == LineColumns::TemplateAndText {
            stored.push((&name, batch.column(at).clone()));
        }
        replace(batch, at, stored)
    }

    /// What a reader must know of a column; none if the shard has no such lines.
    pub(super) fn description(&self, kind: Lines) -> Option<LineDescription> {
        let Templates { recent, description, .. } = &self.templates[kind as usize];
        (!recent.is_empty() || description.bytes > 0).then(|| description.clone())
    }
}

impl Templates {
    /// The template of a line, and its literals.
    fn template_of(&mut self, line: &str, fields: &mut Fields<'_>, row: usize) -> (&str, &str) {
        self.description.bytes += line.len() as u64;
        if fields.lines == Lines::Application
            && line.starts_with('{')
            && !fields.text(Reference::Original(0), row).ends_with(line.as_bytes())
            && let Some(found) = self.objects.of(line, fields, row, &mut self.description)
        {
            return found;
        }
        let at = match self.recent.iter().position(|known| known.gives(line, fields, row)) {
            Some(at) => {
                self.recent.swap(at, at / 2);
                at / 2
            }
            None => {
                let template = derive::template(line, fields, row);
                self.description.add_columns(template.columns(fields));
                // Lines that are like no other must not displace the most frequent templates.
                self.recent.truncate(RECENT_MAX - 1);
                let at = self.recent.len() / 2;
                self.recent.insert(at, template);
                at
            }
        };
        (self.recent[at].text(), "")
    }
}

/// A template that is read from a file.
#[derive(Clone)]
enum StoredTemplate {
    Text(Template),
    Object(Box<ObjectTemplate>),
}

impl StoredTemplate {
    fn parse(text: &str, fields: &Fields<'_>) -> Result<StoredTemplate, ArrowError> {
        Ok(match text.strip_prefix(object::PREFIX) {
            Some(json) => StoredTemplate::Object(ObjectTemplate::parse(json, fields)?.into()),
            None => StoredTemplate::Text(Template::parse(text, fields)?),
        })
    }
}

/// The batch with the lines in the place of their templates. It has the columns that these refer
/// to, and its times are joined.
pub(super) fn join(signal: Signal, batch: RecordBatch) -> Result<RecordBatch, ArrowError> {
    let batch = join_column(Lines::Original, signal, batch)?;
    join_column(Lines::Application, signal, batch)
}

/// The same for the rows that may match a search with this pattern. Also returns which of the
/// `numbers` of all rows they have.
pub(super) fn join_candidates(
    signal: Signal,
    batch: RecordBatch,
    numbers: &[u32],
    pattern: &ValuePattern,
) -> Result<(RecordBatch, Vec<u32>), ArrowError> {
    let mut batch = join_column(Lines::Original, signal, batch)?;
    let mut numbers = numbers.to_vec();
    if let Some(are_kept) = candidates::candidates(signal, &batch, pattern)? {
        let kept = numbers.iter().zip(&are_kept).filter(|(_, is_kept)| **is_kept);
        numbers = kept.map(|(number, _)| *number).collect();
        batch = filter_record_batch(&batch, &are_kept.into())?;
    }
    Ok((join_column(Lines::Application, signal, batch)?, numbers))
}

fn join_column(
    kind: Lines,
    signal: Signal,
    mut batch: RecordBatch,
) -> Result<RecordBatch, ArrowError> {
    let literals = batch.schema_ref().index_of(LITERALS_COLUMN).ok();
    let literals = literals.filter(|_| kind == Lines::Application);
    let literals = literals.map(|at| batch.remove_column(at));
    let literals = literals.as_ref().and_then(|it| it.as_string_opt::<i32>());
    let Some((at, _)) = batch.schema_ref().column_with_name(kind.template_column()) else {
        return Ok(batch);
    };
    if batch.column_by_name(&kind.column()).is_some() {
        batch.remove_column(at);
        return Ok(batch);
    }
    let stored = DictionaryView::new(batch.column(at));
    let mut fields = Fields::of(kind, signal, &batch);
    // The dictionary may be that of many more rows.
    let mut templates: Vec<Option<StoredTemplate>> = vec![None; stored.texts()];
    let (mut bytes, mut ends) = (Vec::new(), Vec::with_capacity(batch.num_rows() + 1));
    ends.push(0);
    for row in 0..batch.num_rows() {
        // A buffer that grows step by step is copied again and again.
        if row == SAMPLED_ROWS {
            bytes.reserve((bytes.len() / row * batch.num_rows()).min(RESERVED_BYTES_MAX));
        }
        if let Some(code) = stored.code(row) {
            let template = match &mut templates[code] {
                Some(template) => template,
                unread => {
                    unread.insert(StoredTemplate::parse(stored.values().value(code), &fields)?)
                }
            };
            match template {
                StoredTemplate::Text(template) => template.write(&mut fields, row, &mut bytes),
                StoredTemplate::Object(template) => {
                    let own = literals.filter(|all| all.is_valid(row)).map(|all| all.value(row));
                    template.write(&mut fields, row, own.unwrap_or_default(), &mut bytes);
                }
            }
        }
        let too_long = |_| ArrowError::OffsetOverflowError(bytes.len());
        ends.push(i32::try_from(bytes.len()).map_err(too_long)?);
    }
    let nulls = batch.column(at).nulls().cloned();
    let lines = StringArray::try_new(OffsetBuffer::new(ends.into()), bytes.into(), nulls)?;
    replace(&batch, at, vec![(&kind.column(), Arc::new(lines))])
}

/// The batch with these columns in the place of one.
fn replace(
    batch: &RecordBatch,
    at: usize,
    named: Vec<(&str, ArrayRef)>,
) -> Result<RecordBatch, ArrowError> {
    let field = |(name, it): &(&str, ArrayRef)| Field::new(*name, it.data_type().clone(), true);
    let mut fields = batch.schema_ref().fields().to_vec();
    let mut columns = batch.columns().to_vec();
    fields.splice(at..=at, named.iter().map(field).map(Arc::new));
    columns.splice(at..=at, named.into_iter().map(|(_, values)| values));
    RecordBatch::try_new(Arc::new(Schema::new(fields)), columns)
}
