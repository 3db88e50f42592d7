//! Finds the JSON words of a form without parsing the keys of each line.
//!
//! A logger writes a few sequences of keys. The *shape* of a line is all its text except the
//! values, and the keys of its record's attributes. So the name and the place of each label are the
//! same for all lines of a shape, and only their values are compared with the fields.

use std::borrow::Cow;

use serde_json::value::RawValue;

use super::parsers::json_values;
use super::sources::{ATTRIBUTES_MAX, Place, RowFields};
use super::word_list::WordList;
use super::words::{ERROR_LABEL, JSON_LINE, LabelSource, LineParser};
use crate::{JsonScalar, RecordsView};

/// A line is compared with so many shapes.
const SHAPES_MAX: usize = 16;
/// A line with more values has no shape.
const MEMBERS_MAX: usize = 2 * ATTRIBUTES_MAX;

/// The shapes of the recent lines of a batch.
pub(super) struct Shapes<'v, 'a> {
    view: &'v RecordsView<'a>,
    /// The last used one first.
    recent: Vec<Shape<'a>>,
    /// So many further shapes may be added. Each line of a known shape allows one more. So lines
    /// that all have other keys cost little more than their parse.
    credit: usize,
}

struct Shape<'a> {
    members: Vec<Member<'a>>,
    /// The text behind the last value.
    end: &'a str,
    /// A row that has its keys of attributes.
    row: usize,
    /// The JSON words for the sources that the members have; empty if one has changed.
    words: String,
}

struct Member<'a> {
    /// The text between the value before it and its own.
    opening: &'a str,
    label: String,
    place: Place,
    /// Its source in the last line.
    source: Option<LabelSource>,
}

impl<'v, 'a> Shapes<'v, 'a> {
    pub(super) fn new(view: &'v RecordsView<'a>) -> Self {
        Shapes { view, recent: Vec::new(), credit: SHAPES_MAX }
    }

    /// The form of a line without its words for logfmt; none if the line has to be parsed.
    pub(super) fn json_words(
        &mut self,
        row: usize,
        line: &'a str,
        fields: &mut RowFields<'v, 'a>,
    ) -> Option<&str> {
        if !line.starts_with('{') {
            return None;
        }
        let view = self.view;
        let reads = |shape: &mut Shape<'a>| shape.read(view, row, line).is_some();
        if let Some(at) = self.recent.iter_mut().position(reads) {
            self.credit += 1;
            self.recent[..=at].rotate_right(1);
        } else {
            self.credit = self.credit.checked_sub(1)?;
            let mut shape = Shape::of(row, line, fields)?;
            shape.read(view, row, line)?;
            self.recent.truncate(SHAPES_MAX - 1);
            self.recent.insert(0, shape);
        }
        Some(self.recent[0].words())
    }
}

impl<'a> Shape<'a> {
    /// None unless the line begins with a valid object.
    fn of(row: usize, line: &'a str, fields: &mut RowFields<'_, 'a>) -> Option<Shape<'a>> {
        let mut members = Vec::new();
        let mut end = 0;
        let mut is_usual = true;
        let is_json = json_values(line, &mut |label, json| {
            // This label changes the form even without a source.
            is_usual &= label != ERROR_LABEL && members.len() < MEMBERS_MAX;
            if is_usual {
                let start = json.as_ptr().addr() - line.as_ptr().addr();
                let (opening, place) = (&line[end..start], fields.place(row, label));
                members.push(Member { opening, label: label.to_owned(), place, source: None });
                end = start + json.len();
            }
        });
        (is_json && is_usual).then(|| Shape {
            members,
            end: &line[end..],
            row,
            words: String::new(),
        })
    }

    /// Finds the source of each member in a line. None if the line has another shape.
    fn read(&mut self, view: &RecordsView<'a>, row: usize, line: &str) -> Option<()> {
        if !view.has_same_keys(self.row, row) {
            return None;
        }
        let mut rest = line;
        for member in &mut self.members {
            let value;
            (value, rest) = first_value(rest.strip_prefix(member.opening)?)?;
            let attribute = |number: usize| view.general_value(row, number);
            let source =
                value.and_then(|value| member.place.source((view, row), &value, attribute));
            if std::mem::replace(&mut member.source, source) != source {
                self.words.clear();
            }
        }
        (rest == self.end).then_some(())
    }

    fn words(&mut self) -> &str {
        if self.words.is_empty() {
            self.words.push_str(JSON_LINE);
            let mut words = WordList::new(LineParser::Json, &mut self.words);
            for Member { label, source, .. } in self.members.iter().filter(|it| it.source.is_some())
            {
                words.add(label, || *source);
            }
        }
        &self.words
    }
}

/// The value of the label for the JSON that a text begins with, and the text behind it. None for an
/// object, and for what the parser has to judge.
#[inline]
fn first_value(text: &str) -> Option<(Option<Cow<'_, str>>, &str)> {
    if text.starts_with('[') {
        let mut lists = serde_json::Deserializer::from_str(text).into_iter::<&RawValue>();
        return Some((None, &text[lists.next()?.ok()?.get().len()..]));
    }
    let (scalar, rest) = JsonScalar::first(text)?;
    let value = match scalar {
        JsonScalar::Null => None,
        JsonScalar::Text(value) => Some(value),
        JsonScalar::Bool(_) | JsonScalar::Number(_) => Some(text[..text.len() - rest.len()].into()),
    };
    Some((value, rest))
}
