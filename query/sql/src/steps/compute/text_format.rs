//! Reads fields from a text for the step `parse`, and the members of lists and objects.
//!
//! The fields of a row are one binary value: [`FIELDS`], and then each name and its scalar.

use memchr::memmem::Finder;
use needle_storage::model::{Number, Scalar, Value};
use regex::Regex;
use serde_json::Value as Json;

use super::column::{parts, write_part};

/// No scalar begins with this letter.
const FIELDS: u8 = b'm';

/// Before the name of a field, it names the text of a number that the number would not show:
/// `1.10`.
pub(crate) const SPELLING: &str = "\0";

/// Collects the fields of one text.
pub(super) struct FieldWriter {
    pub(super) bytes: Vec<u8>,
    /// Nested keys repeat their beginning, so the fields may be much longer than the text.
    bytes_max: usize,
}

impl FieldWriter {
    pub(super) fn new(bytes_max: usize) -> FieldWriter {
        FieldWriter { bytes: vec![FIELDS], bytes_max }
    }

    /// Begins the next text.
    pub(super) fn clear(&mut self) {
        self.bytes.truncate(1);
    }

    fn add(&mut self, name: &str, value: &Scalar<'_>) {
        self.add_joined(&[name], value);
    }

    /// Adds a word, as a number if it is one.
    fn add_word(&mut self, name: &str, word: &str) {
        let value = of_text(word);
        if matches!(value, Scalar::Number(Number::Double(_))) && word.ends_with('0') {
            self.add_joined(&[SPELLING, name], &Scalar::Text(word.into()));
        }
        self.add(name, &value);
    }

    /// Adds a field whose name has several parts.
    pub(super) fn add_joined(&mut self, name: &[&str], value: &Scalar<'_>) {
        if *value != Scalar::Null && self.bytes.len() <= self.bytes_max {
            write_part(&mut self.bytes, |out| name.iter().for_each(|it| out.extend(it.as_bytes())));
            write_part(&mut self.bytes, |out| value.encode(out));
        }
    }

    /// Reads an object. The keys of nested objects are joined by dots.
    pub(super) fn json(&mut self, text: &str) {
        if let Ok(members) = serde_json::from_str(text) {
            self.object(&mut String::new(), &members);
        }
    }

    fn object(&mut self, path: &mut String, members: &serde_json::Map<String, Json>) {
        let length = path.len();
        for (key, value) in members {
            path.push_str(key);
            if let Json::Object(inner) = value {
                path.push('.');
                self.object(path, inner);
            } else {
                self.add(path, &of_json(value));
            }
            path.truncate(length);
        }
    }

    /// Reads `key=value` and `key="a \"text\""`, and skips other words.
    pub(super) fn logfmt(&mut self, mut text: &str) {
        while let Some((before, after)) = text.split_once('=') {
            let key = before.rsplit(char::is_whitespace).next().unwrap_or(before);
            let word = after.split(char::is_whitespace).next().unwrap_or(after);
            let quoted = quoted(after);
            text = &after[quoted.as_ref().map_or(word.len(), |(_, length)| *length)..];
            match quoted {
                _ if key.is_empty() => {}
                Some((value, _)) => self.add(key, &Scalar::Text(value.into())),
                None => self.add_word(key, word),
            }
        }
    }

    /// Reads the parts between the texts of a [pattern](crate::steps::TextFormat::Pattern). If the
    /// earliest place of each text gives no match, no other place does.
    pub(super) fn between(&mut self, texts: &[Finder<'_>], names: &[Option<String>], text: &str) {
        let mut from = 0;
        for (at, finder) in texts.iter().enumerate() {
            let rest = &text[from..];
            let length = match finder.find(rest.as_bytes()) {
                _ if at == names.len() && finder.needle().is_empty() => rest.len(),
                Some(length) => length,
                None => return self.clear(),
            };
            if let Some(name) = at.checked_sub(1).and_then(|before| names.get(before)?.as_ref()) {
                self.add_word(name, &rest[..length]);
            }
            from += length + finder.needle().len();
        }
    }

    /// Reads the named groups of the first match.
    pub(super) fn groups(&mut self, regex: &Regex, names: &[Option<String>], text: &str) {
        let Some(groups) = regex.captures(text) else { return };
        for (name, group) in names.iter().zip(groups.iter().skip(1)) {
            if let (Some(name), Some(group)) = (name, group) {
                self.add_word(name, group.as_str());
            }
        }
    }
}

/// The fields that a [`FieldWriter`] has collected. Of two with one name, the last counts.
pub(crate) fn parsed_fields(bytes: &[u8]) -> impl Iterator<Item = (&[u8], Scalar<'_>)> {
    let fields = encoded_fields(bytes).filter(|(name, _)| !name.starts_with(SPELLING.as_bytes()));
    fields.map(|(name, value)| (name, Scalar::decode(value)))
}

fn encoded_fields(bytes: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let mut parts = parts(bytes.strip_prefix(&[FIELDS]).unwrap_or_default());
    std::iter::from_fn(move || Some((parts.next()?, parts.next()?)))
}

/// A field of parsed fields, or of a scalar that is an object.
pub(super) fn member<'a>(bytes: &'a [u8], name: &str, bytes_max: usize) -> Scalar<'a> {
    if let Scalar::Json(json) = Scalar::decode(bytes) {
        let mut fields = FieldWriter::new(bytes_max);
        fields.json(&json);
        return member(&fields.bytes, name, bytes_max).into_owned();
    }
    let named = encoded_fields(bytes).filter(|(other, _)| *other == name.as_bytes());
    named.last().map_or_else(|| object(bytes, name), |(_, value)| Scalar::decode(value))
}

/// The object of the fields whose names begin with a name and a dot; null if there is none.
fn object(bytes: &[u8], name: &str) -> Scalar<'static> {
    let members = encoded_fields(bytes).filter_map(|(path, value)| {
        let key = path.strip_prefix(name.as_bytes())?.strip_prefix(b".")?;
        Some((String::from_utf8_lossy(key).into_owned(), Scalar::decode(value).to_value()))
    });
    let members: Vec<_> = members.collect();
    if members.is_empty() { Scalar::Null } else { Scalar::of_value(&Value::Map(members)) }
}

/// The members of a list, also of one that is written as text. Another value is its own member.
pub(super) fn members(value: Scalar<'_>) -> Vec<Scalar<'_>> {
    match &value {
        Scalar::Null => Vec::new(),
        Scalar::Json(text) | Scalar::Text(text) if text.starts_with('[') => {
            let list = serde_json::from_str::<Vec<Json>>(text);
            list.map_or_else(
                |_| vec![value],
                |list| list.iter().map(|json| of_json(json).into_owned()).collect(),
            )
        }
        _ => vec![value],
    }
}

fn of_json(json: &Json) -> Scalar<'_> {
    match json {
        Json::Null => Scalar::Null,
        Json::Bool(truth) => Scalar::Bool(*truth),
        Json::Number(number) => match number.as_i64() {
            Some(integer) => Scalar::int(integer),
            None if number.is_u64() => Scalar::Text(number.to_string().into()),
            None => number.as_f64().map_or(Scalar::Null, Scalar::double),
        },
        Json::String(text) => Scalar::Text(text.into()),
        Json::Array(_) | Json::Object(_) => Scalar::Json(json.to_string().into()),
    }
}

/// A number, unless that would change an id: `007`, `+49`, `12e45` and integers beyond 64 bits stay
/// text.
fn of_text(text: &str) -> Scalar<'_> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    let number = match digits.as_bytes() {
        [b'0', b'0'..=b'9', ..] => None,
        [b'0'..=b'9', ..] if digits.contains(['.', '-', '+']) => Number::parse(text),
        [b'0'..=b'9', ..] => text.parse().ok().map(Number::Int),
        _ => None,
    };
    number.map_or(Scalar::Text(text.into()), Scalar::Number)
}

/// The text between the quotes at the start, and the length with them.
fn quoted(text: &str) -> Option<(String, usize)> {
    let mut chars = text.strip_prefix('"')?.char_indices();
    let mut value = String::new();
    while let Some((at, c)) = chars.next() {
        match c {
            '"' => return Some((value, at + 2)),
            '\\' => match chars.next().map(|(_, escaped)| escaped) {
                Some('n') => value.push('\n'),
                Some('t') => value.push('\t'),
                Some(escaped @ ('"' | '\\')) => value.push(escaped),
                other => value.extend(std::iter::once('\\').chain(other)),
            },
            _ => value.push(c),
        }
    }
    // A line that was cut off has no closing quote.
    Some((value, text.len()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_pattern_reads_what_its_regular_expression_reads(
            first in "[aü]{0,2}",
            middle in prop::collection::vec("[aü]{1,2}", 0..3),
            last in "[aü]{0,2}",
            text in "[aü1\n]{0,12}",
        ) {
            let mut expression = format!("(?s){first}");
            middle.iter().for_each(|text| expression.extend(["(.*?)", text]));
            expression.extend([if last.is_empty() { "(.*)" } else { "(.*?)" }, &last]);
            let name = |at: usize| (at != 1).then(|| at.to_string());
            let names = Vec::from_iter((0..=middle.len()).map(name));
            let texts = [vec![first], middle, vec![last]].concat();
            let [mut found, mut expected] = [usize::MAX; 2].map(FieldWriter::new);
            found.between(&Vec::from_iter(texts.iter().map(Finder::new)), &names, &text);
            expected.groups(&Regex::new(&expression).unwrap(), &names, &text);
            prop_assert_eq!(found.bytes, expected.bytes);
        }
    }
}
