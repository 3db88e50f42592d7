//! Stores a line that is one JSON object as the list of its members.
//!
//! Such an *object template* leaves out each member whose attribute the row lacks, and writes each
//! value by its own type. So one template serves lines with optional keys and with nulls, of which
//! hardly two would have the same template of text. A value that no field has as it is written is a
//! *literal*. It is stored beside the template, which so stays the same for the next line.

mod choice;
mod derive;
mod scan;
#[cfg(test)]
mod tests;

use std::collections::HashMap;

use arrow::error::ArrowError;
use serde::{Deserialize, Serialize};

use super::fields::Fields;
use super::json_style::JsonStyle;
use super::template::Template;
use crate::model::{attribute_column, column};
pub(super) use choice::ObjectTemplates;
use derive::RowValues;
use scan::first_value;

/// What the text of an object template begins with. It is no reference of a template of text.
pub(super) const PREFIX: &str = "{object}";
/// The column of the literals, beside that of the templates.
pub(super) const LITERALS_COLUMN: &str = "app_line_literals";

/// The stored form of an object template.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Layout {
    style: JsonStyle,
    members: Vec<Member>,
}

/// A value of the object, at any depth.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Member {
    /// The keys that lead to it, as they are written.
    path: Vec<String>,
    #[serde(default, skip_serializing_if = "Source::is_attribute")]
    source: Source,
}

/// Where the value of a member is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Source {
    /// In the attribute that its path names.
    #[default]
    Attribute,
    Column(String),
    /// In the fields that this template of text refers to.
    Text(String),
    /// Among the literals of the row.
    Literal,
}

impl Source {
    fn is_attribute(&self) -> bool {
        *self == Source::Attribute
    }
}

impl Member {
    /// Appends what stands between the value of the member before it and its own value.
    fn write_opening(&self, before: Option<&Member>, style: JsonStyle, line: &mut Vec<u8>) {
        let mut shared = 0;
        if let Some(open) = before.map(Member::parents) {
            shared = open.iter().zip(self.parents()).take_while(|(a, b)| a == b).count();
            (shared..open.len()).for_each(|_| line.push(b'}'));
            style.write_separator(b',', line);
        }
        for (depth, key) in self.path.iter().enumerate().skip(shared) {
            line.extend((depth > shared).then_some(b'{'));
            line.push(b'"');
            line.extend_from_slice(key.as_bytes());
            line.push(b'"');
            style.write_separator(b':', line);
        }
    }

    /// The keys of the objects around it.
    fn parents(&self) -> &[String] {
        &self.path[..self.path.len().saturating_sub(1)]
    }
}

/// An object template, for the columns of one [`Fields`].
#[derive(Clone, Debug)]
pub(super) struct ObjectTemplate {
    text: String,
    layout: Layout,
    /// One for each member.
    writers: Vec<MemberWriter>,
    /// The places of the members that are attributes, by their keys.
    attributes: HashMap<String, usize, ahash::RandomState>,
}

#[derive(Clone, Debug)]
struct MemberWriter {
    /// What stands before the value if the row has the member before it: `,"http":{"status":`.
    opening: Vec<u8>,
    value: ValueWriter,
}

#[derive(Clone, Debug)]
enum ValueWriter {
    /// The value in this column, or else in the map.
    Field(Option<usize>),
    Text(Template),
    Literal,
}

impl MemberWriter {
    /// For the member at a place of a layout.
    fn new(layout: &Layout, at: usize, fields: &Fields<'_>) -> Result<Self, ArrowError> {
        let member = &layout.members[at];
        if member.path.is_empty() {
            return Err(ArrowError::ParseError("a member of a line template has no key".into()));
        }
        let mut opening = Vec::new();
        member.write_opening(layout.members[..at].last(), layout.style, &mut opening);
        let value = match &member.source {
            Source::Attribute => {
                ValueWriter::Field(fields.number_of(&attribute_column(&member.path.join("."))))
            }
            Source::Column(name) => ValueWriter::Field(fields.number_of(name)),
            Source::Text(text) => ValueWriter::Text(Template::parse(text, fields)?),
            Source::Literal => ValueWriter::Literal,
        };
        Ok(MemberWriter { opening, value })
    }
}

impl ObjectTemplate {
    /// Reads the text behind [`PREFIX`].
    pub(super) fn parse(json: &str, fields: &Fields<'_>) -> Result<ObjectTemplate, ArrowError> {
        let invalid =
            |error| ArrowError::ParseError(format!("a line template is invalid: {error}"));
        ObjectTemplate::new(serde_json::from_str(json).map_err(invalid)?, fields)
    }

    fn new(layout: Layout, fields: &Fields<'_>) -> Result<ObjectTemplate, ArrowError> {
        let writers = (0..layout.members.len()).map(|at| MemberWriter::new(&layout, at, fields));
        let attributes = layout.members.iter().zip(0..).filter(|(it, _)| it.source.is_attribute());
        let json = serde_json::to_string(&layout).expect("a layout has only texts and lists");
        Ok(ObjectTemplate {
            text: [PREFIX, &json].concat(),
            writers: writers.collect::<Result<_, _>>()?,
            attributes: attributes.map(|(member, at)| (member.path.join("."), at)).collect(),
            layout,
        })
    }

    fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn style(&self) -> JsonStyle {
        self.layout.style
    }

    /// Its keys at any depth, as they are written.
    pub(super) fn keys(&self) -> impl Iterator<Item = &str> {
        self.layout.members.iter().flat_map(|member| &member.path).map(String::as_str)
    }

    /// The templates of the values that no column has as they are written.
    pub(super) fn computed_values(&self) -> impl Iterator<Item = &Template> {
        self.writers.iter().filter_map(|writer| match &writer.value {
            ValueWriter::Text(template) => Some(template),
            ValueWriter::Field(_) | ValueWriter::Literal => None,
        })
    }

    /// The columns that it refers to.
    fn columns<'a>(&self, fields: &Fields<'a>) -> Vec<&'a str> {
        let mut names = vec![column::ATTRIBUTES];
        for writer in &self.writers {
            match &writer.value {
                ValueWriter::Field(number) => names.extend(number.map(|it| fields.name(it))),
                ValueWriter::Text(template) => names.extend(template.columns(fields)),
                ValueWriter::Literal => names.push(LITERALS_COLUMN),
            }
        }
        names
    }

    /// Appends the line of a row that has these literals.
    pub(super) fn write(
        &self,
        fields: &mut Fields<'_>,
        row: usize,
        mut literals: &str,
        line: &mut Vec<u8>,
    ) {
        self.write_with(fields, row, line, |_, line| {
            let literal = first_value(literals).unwrap_or_default();
            line.extend_from_slice(literal.as_bytes());
            literals = literals.get(literal.len() + 1..).unwrap_or_default();
        });
    }

    /// Whether it gives this line with the fields of a row, and with the literals that it leaves in
    /// `trial`. A value that a field has is not accepted as a literal.
    fn gives(&self, line: &str, fields: &mut Fields<'_>, row: usize, trial: &mut Trial) -> bool {
        let mut literals = Vec::new();
        trial.line.clear();
        trial.literals.clear();
        self.write_with(fields, row, &mut trial.line, |member, written| {
            let literal = line.get(written.len()..).and_then(first_value).unwrap_or_default();
            written.extend_from_slice(literal.as_bytes());
            literals.push((member, literal));
        });
        if trial.line != line.as_bytes() || literals.is_empty() {
            return trial.line == line.as_bytes();
        }
        let mut values = RowValues::new(self.layout.style, fields, row);
        literals.into_iter().all(|(member, literal)| {
            trial.literals.extend([literal, ","]);
            !literal.is_empty()
                && values.source_of(&member.path.join("."), literal, fields).is_none()
        })
    }

    fn write_with<'t>(
        &'t self,
        fields: &mut Fields<'_>,
        row: usize,
        line: &mut Vec<u8>,
        mut write_literal: impl FnMut(&'t Member, &mut Vec<u8>),
    ) {
        let style = self.layout.style;
        let mut entries = Vec::new();
        for (key, value) in fields.entries(row) {
            entries.resize(self.writers.len(), None);
            self.attributes.get(key).into_iter().for_each(|at| entries[*at] = Some(value));
        }
        line.push(b'{');
        let members = &self.layout.members;
        // The place behind the last member that was written.
        let mut next = 0;
        for (at, writer) in self.writers.iter().enumerate() {
            let mut value = None;
            if let ValueWriter::Field(number) = writer.value {
                value = number.and_then(|number| fields.value(number, row));
                value = value.or_else(|| *entries.get(at)?);
                if value.is_none() {
                    continue;
                }
            }
            if next == at {
                line.extend_from_slice(&writer.opening);
            } else {
                members[at].write_opening(members[..next].last(), style, line);
            }
            next = at + 1;
            match (value, &writer.value) {
                (Some(value), _) => style.write_value(value, line),
                (None, ValueWriter::Text(template)) => template.write(fields, row, line),
                (None, _) => write_literal(&members[at], line),
            }
        }
        let open = members[..next].last().map_or(1, |member| member.path.len());
        line.resize(line.len() + open, b'}');
    }
}

/// The result of the last attempt to write a line by a template.
#[derive(Default)]
struct Trial {
    line: Vec<u8>,
    /// Each with a comma behind it.
    literals: String,
}
