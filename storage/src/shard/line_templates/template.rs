//! Reads and writes the text of a template, and fills it in.
//!
//! A reference is `{name}` or `{number:name}`, with `json:` before it for that spelling. `{{` is a
//! `{`.

use std::fmt::Write as _;
use std::ops::Range;

use arrow::error::ArrowError;

use super::fields::{DAY_MINUTES, DIGITS_MAX, Fields, Reference, Spelling};
use crate::model::column;

const CLOCK: &str = "clock";
const SECONDS: &str = "seconds";
const FRACTION: &str = "fraction";
const ORIGINAL: &str = "original";
const JSON: &str = "json:";

/// A template, for the columns of one [`Fields`].
#[derive(Clone, Debug, Default)]
pub(super) struct Template {
    text: String,
    parts: Vec<Part>,
}

#[derive(Clone, Debug)]
enum Part {
    /// These bytes of the text of the template.
    Literal(Range<usize>),
    Reference(Reference),
}

impl Template {
    pub(super) fn parse(text: &str, fields: &Fields<'_>) -> Result<Template, ArrowError> {
        let (mut template, mut rest) = (Template::default(), text);
        while let Some((literal, after)) = rest.split_once('{') {
            template.push_literal(literal);
            if let Some(after) = after.strip_prefix('{') {
                template.push_literal("{");
                rest = after;
                continue;
            }
            let named = after.split_once('}');
            let found = named.and_then(|(name, after)| Some((reference_of(name, fields)?, after)));
            let (reference, after) = found.ok_or_else(|| {
                ArrowError::ParseError("a line template has an invalid reference".to_owned())
            })?;
            template.push_reference(reference, fields);
            rest = after;
        }
        template.push_literal(rest);
        Ok(template)
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn push_literal(&mut self, literal: &str) {
        for piece in literal.split_inclusive('{') {
            self.parts.push(Part::Literal(self.text.len()..self.text.len() + piece.len()));
            self.text.push_str(piece);
            self.text.extend(piece.ends_with('{').then_some('{'));
        }
    }

    pub(super) fn push_reference(&mut self, reference: Reference, fields: &Fields<'_>) {
        self.parts.push(Part::Reference(reference));
        let (number, name) = match reference {
            Reference::Column { number, spelling: Spelling::Places(places) } => {
                (fields.has_doubles(number).then_some(places), fields.name(number))
            }
            Reference::Column { number, spelling: Spelling::Json } => (None, fields.name(number)),
            Reference::Entry { place, .. } => (Some(place), column::ATTRIBUTES),
            Reference::Original(start) => (Some(start), ORIGINAL),
            Reference::Clock(ahead) => (Some(ahead), CLOCK),
            Reference::Seconds => (None, SECONDS),
            Reference::Fraction(digits) => (Some(digits), FRACTION),
        };
        self.text.push('{');
        if let Reference::Column { spelling: Spelling::Json, .. }
        | Reference::Entry { is_escaped: true, .. } = reference
        {
            self.text.push_str(JSON);
        }
        if let Some(number) = number {
            write!(self.text, "{number}:").expect("a string takes any text");
        }
        self.text.extend([name, "}"]);
    }

    /// The columns that it refers to.
    pub(super) fn columns<'a>(&self, fields: &Fields<'a>) -> impl Iterator<Item = &'a str> {
        self.parts.iter().filter_map(|part| match part {
            Part::Literal(_) => None,
            Part::Reference(Reference::Column { number, .. }) => Some(fields.name(*number)),
            Part::Reference(Reference::Entry { .. }) => Some(column::ATTRIBUTES),
            Part::Reference(Reference::Original(_)) => fields.original_column(),
            Part::Reference(_) => Some(fields.time_column),
        })
    }

    /// The bytes that its lines may have; none if it refers to more than the time.
    pub(super) fn alphabet(&self) -> Option<Vec<u8>> {
        let bytes_of = |part: &Part| match part {
            Part::Literal(range) => Some(&self.text.as_bytes()[range.clone()]),
            Part::Reference(Reference::Clock(_) | Reference::Seconds | Reference::Fraction(_)) => {
                Some(&b"-0123456789:"[..])
            }
            Part::Reference(_) => None,
        };
        Some(self.parts.iter().map(bytes_of).collect::<Option<Vec<_>>>()?.concat())
    }

    /// Whether it gives this line with the fields of a row.
    pub(super) fn gives(&self, line: &str, fields: &mut Fields<'_>, row: usize) -> bool {
        let mut parts = self.parts.iter();
        let rest = parts.try_fold(line.as_bytes(), |rest, part| {
            rest.strip_prefix(self.fill(part, fields, row))
        });
        rest.is_some_and(<[u8]>::is_empty)
    }

    /// Appends the line of a row.
    pub(super) fn write(&self, fields: &mut Fields<'_>, row: usize, line: &mut Vec<u8>) {
        self.parts.iter().for_each(|part| line.extend_from_slice(self.fill(part, fields, row)));
    }

    fn fill<'t>(&'t self, part: &Part, fields: &'t mut Fields<'_>, row: usize) -> &'t [u8] {
        match part {
            Part::Literal(range) => &self.text.as_bytes()[range.clone()],
            Part::Reference(reference) => fields.text(*reference, row),
        }
    }
}

/// The reference that stands between two braces.
fn reference_of(text: &str, fields: &Fields<'_>) -> Option<Reference> {
    let (text, is_json) = text.strip_prefix(JSON).map_or((text, false), |rest| (rest, true));
    // The name of a column begins with a letter, and may have a colon.
    let numbered =
        text.split_once(':').and_then(|(number, name)| Some((number.parse().ok()?, name)));
    let (number, name): (u16, &str) = numbered.unwrap_or((0, text));
    let of_time = match name {
        CLOCK if number < DAY_MINUTES => Reference::Clock(number),
        ORIGINAL => return fields.original_column().map(|_| Reference::Original(number)),
        column::ATTRIBUTES => {
            let entry = Reference::Entry { place: number, is_escaped: is_json };
            return fields.has_entries().then_some(entry);
        }
        _ if number > DIGITS_MAX => return None,
        SECONDS => Reference::Seconds,
        FRACTION => Reference::Fraction(number),
        _ => {
            let spelling = if is_json { Spelling::Json } else { Spelling::Places(number) };
            return Some(Reference::Column { number: fields.number_of(name)?, spelling });
        }
    };
    fields.has_times().then_some(of_time)
}
