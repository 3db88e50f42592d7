//! Finds the JSON words of a form without parsing the keys of each line.
//!
//! A logger writes a few sequences of keys. The *shape* of a line is all its text except the
//! values, and the keys of its record's attributes. So the name and the place of each label are the
//! same for all lines of a shape, and only their values are compared with the fields.

use std::borrow::Cow;

use serde_json::value::RawValue;

use super::parsers::{json_values, label_value};
use super::sources::{ATTRIBUTES_MAX, Place, RowFields};
use super::word_list::WordList;
use super::words::{ERROR_LABEL, JSON_LINE, LabelSource, LineParser};
use crate::{ColumnValue, RecordsView};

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
    /// The attributes of the row.
    attributes: Vec<(&'a str, ColumnValue<'a>)>,
}

struct Shape<'a> {
    members: Vec<Member<'a>>,
    /// The text behind the last value.
    end: &'a str,
    keys: Vec<&'a str>,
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
        Shapes { view, recent: Vec::new(), credit: SHAPES_MAX, attributes: Vec::new() }
    }

    /// The form of a line without its words for logfmt; none if the line has to be parsed.
    pub(super) fn json_words(
        &mut self,
        row: usize,
        line: &'a str,
        fields: &mut RowFields<'v, 'a>,
    ) -> Option<&str> {
        // A control character makes a text invalid. The loop tests many bytes at once.
        if !line.starts_with('{') || line.bytes().fold(false, |found, byte| found | (byte < b' ')) {
            return None;
        }
        self.attributes.clear();
        self.attributes.extend(self.view.attributes(row).take(ATTRIBUTES_MAX + 1));

        let (view, attributes) = (self.view, &self.attributes);
        let reads = |shape: &mut Shape<'a>| shape.read((view, row), attributes, line).is_some();
        if let Some(at) = self.recent.iter_mut().position(reads) {
            self.credit += 1;
            self.recent[..=at].rotate_right(1);
        } else {
            self.credit = self.credit.checked_sub(1)?;
            let mut shape = Shape::of(row, line, attributes, fields)?;
            shape.read((view, row), attributes, line)?;
            self.recent.truncate(SHAPES_MAX - 1);
            self.recent.insert(0, shape);
        }
        Some(self.recent[0].words())
    }
}

impl<'a> Shape<'a> {
    /// None unless the line begins with a valid object.
    fn of(
        row: usize,
        line: &'a str,
        attributes: &[(&'a str, ColumnValue<'a>)],
        fields: &mut RowFields<'_, 'a>,
    ) -> Option<Shape<'a>> {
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
        let keys = attributes.iter().map(|(key, _)| *key).collect();
        (is_json && is_usual).then(|| Shape {
            members,
            end: &line[end..],
            keys,
            words: String::new(),
        })
    }

    /// Finds the source of each member in a line. None if the line has another shape.
    fn read(
        &mut self,
        record: (&RecordsView<'a>, usize),
        attributes: &[(&'a str, ColumnValue<'a>)],
        line: &str,
    ) -> Option<()> {
        if !self.keys.iter().eq(attributes.iter().map(|(key, _)| key)) {
            return None;
        }
        let mut rest = line;
        for member in &mut self.members {
            let value;
            (value, rest) = first_value(rest.strip_prefix(member.opening)?)?;
            let attribute = |number: usize| attributes[number].1;
            let source = value.and_then(|value| member.place.source(record, &value, attribute));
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
/// object, and for what is no valid JSON. The text has no control character.
#[inline]
fn first_value(text: &str) -> Option<(Option<Cow<'_, str>>, &str)> {
    let bytes = text.as_bytes();
    let length = match bytes.first()? {
        b'"' => match memchr::memchr2(b'"', b'\\', &bytes[1..])? + 1 {
            end if bytes[end] == b'"' => {
                return Some((Some(text[1..end].into()), &text[end + 1..]));
            }
            _ => parsed_length(text)?,
        },
        b'-' | b'0'..=b'9' => number_length(bytes)?,
        b'[' => parsed_length(text)?,
        _ => ["true", "false", "null"].into_iter().find(|word| text.starts_with(word))?.len(),
    };
    let (json, rest) = text.split_at(length);
    Some((label_value(json), rest))
}

fn parsed_length(text: &str) -> Option<usize> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<&RawValue>();
    Some(values.next()?.ok()?.get().len())
}

/// The length of the number that some bytes begin with (RFC 8259, section 6).
fn number_length(bytes: &[u8]) -> Option<usize> {
    let behind_digits = |start: usize| {
        let digits = bytes[start..].iter().take_while(|byte| byte.is_ascii_digit()).count();
        (digits > 0).then_some(start + digits)
    };
    let start = usize::from(bytes[0] == b'-');
    let mut end = if bytes.get(start) == Some(&b'0') { start + 1 } else { behind_digits(start)? };
    if bytes.get(end) == Some(&b'.') {
        end = behind_digits(end + 1)?;
    }
    if matches!(bytes.get(end), Some(b'e' | b'E')) {
        let has_sign = matches!(bytes.get(end + 1), Some(b'+' | b'-'));
        end = behind_digits(end + 1 + usize::from(has_sign))?;
    }
    Some(end)
}
