//! Reads labels from a line, by the rules of Loki's parsers `json` and `logfmt` ("Log queries" in
//! its manual). `make interop` compares them with Loki's own engine.

use std::borrow::Cow;

use serde::Deserializer as _;
use serde::de::{MapAccess, Visitor};
use serde_json::value::RawValue;

/// Objects that are nested more deeply are an error.
const DEPTH_MAX: usize = 64;

/// The name of the label for a key: letters, digits and `_`, with no digit at its start
/// (Prometheus, "Data model").
pub fn label_name(key: &str) -> Cow<'_, str> {
    if !begins_with_digit(key) && key.bytes().all(is_allowed) {
        return key.into();
    }
    let mut name = String::with_capacity(key.len());
    push_label_name(&mut name, key);
    name.into()
}

/// Appends the [`label_name`] of a key.
pub(super) fn push_label_name(name: &mut String, key: &str) {
    let key = key.trim();
    name.extend(begins_with_digit(key).then_some('_'));
    push_allowed(name, key);
}

fn push_allowed(name: &mut String, key: &str) {
    if key.bytes().all(is_allowed) {
        return name.push_str(key);
    }
    name.extend(key.chars().map(|it| if it.is_ascii_alphanumeric() { it } else { '_' }));
}

fn is_allowed(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}

fn begins_with_digit(key: &str) -> bool {
    key.as_bytes().first().is_some_and(u8::is_ascii_digit)
}

/// Passes the name and the value of each label of a JSON line to `take`. Returns whether the line
/// begins with a valid object. The labels before an error count.
pub fn json_labels(line: &str, take: &mut dyn FnMut(&str, &str)) -> bool {
    json_values(line, &mut |name, json| {
        label_value(json).into_iter().for_each(|it| take(name, &it));
    })
}

/// The same with each value as it is written, also if it is a list or null.
pub fn json_values<'l>(line: &'l str, take: &mut dyn FnMut(&str, &'l str)) -> bool {
    nested_values(line, &mut String::new(), 0, take)
}

/// The value of the label for a value of JSON. A list and null give no label.
fn label_value(json: &str) -> Option<Cow<'_, str>> {
    (!json.starts_with(['[', 'n'])).then(|| json_text(json))
}

/// `name` is that of the label for the object.
fn nested_values<'l>(
    json: &'l str,
    name: &mut String,
    depth: usize,
    take: &mut dyn FnMut(&str, &'l str),
) -> bool {
    let length = name.len();
    each_member(json, &mut |key, value| {
        name.truncate(length);
        if length == 0 {
            push_label_name(name, key);
        } else if !key.trim().is_empty() {
            name.push('_');
            push_allowed(name, key.trim());
        }
        if value.starts_with('{') {
            return depth < DEPTH_MAX && nested_values(value, name, depth + 1, take);
        }
        take(name, value);
        true
    })
}

/// The value at a path of keys and places in a JSON line.
pub fn json_member<'l>(line: &'l str, path: &[String]) -> Option<Cow<'l, str>> {
    path.iter().try_fold(line, |json, part| child(json, part)).map(json_text)
}

/// A string without its quotes, nothing for null, and any other value as it is written.
fn json_text(json: &str) -> Cow<'_, str> {
    match json.strip_prefix('"') {
        Some(_) if json.contains('\\') => serde_json::from_str(json).map_or("".into(), Cow::Owned),
        Some(inner) => inner[..inner.len() - 1].into(),
        None if json == "null" => "".into(),
        None => json.into(),
    }
}

/// The first member of an object with a key, or that of a list at a place.
fn child<'j>(json: &'j str, part: &str) -> Option<&'j str> {
    if json.starts_with('[') {
        let list: Vec<&RawValue> = serde_json::from_str(json).ok()?;
        return Some(list.get(part.parse::<usize>().ok()?)?.get());
    }
    let mut found = None;
    each_member(json, &mut |key, value| {
        found = (key == part).then_some(value);
        found.is_none()
    });
    found
}

type MemberVisitor<'j, 'v> = dyn FnMut(&str, &'j str) -> bool + 'v;

/// Passes the members of the object at the start of a text to `take`, while that returns true.
/// Returns whether it got all of them.
fn each_member<'j>(json: &'j str, take: &mut MemberVisitor<'j, '_>) -> bool {
    struct Members<'j, 'm, 'v>(&'m mut MemberVisitor<'j, 'v>);

    impl<'j> Visitor<'j> for Members<'j, '_, '_> {
        type Value = bool;

        fn expecting(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            out.write_str("an object")
        }

        fn visit_map<M: MapAccess<'j>>(self, mut members: M) -> Result<bool, M::Error> {
            while let Some((key, value)) = members.next_entry::<&RawValue, &RawValue>()? {
                if !(self.0)(&json_text(key.get()), value.get()) {
                    return Ok(false);
                }
            }
            Ok(true)
        }
    }

    json.trim_start().starts_with('{')
        && serde_json::Deserializer::from_str(json).deserialize_map(Members(take)).unwrap_or(false)
}

/// A key of logfmt, and its value. A word without `=` has an empty value.
pub type Pair<'l> = (&'l str, Cow<'l, str>);

/// The pairs of a logfmt line, with none for each invalid one.
pub fn logfmt_pairs(mut rest: &str) -> impl Iterator<Item = Option<Pair<'_>>> {
    std::iter::from_fn(move || {
        rest = &rest[rest.bytes().position(|byte| !is_blank(byte))?..];
        let read;
        (read, rest) = pair(rest);
        Some(read)
    })
}

/// Those of the [`logfmt_pairs`] that are valid and have a value. A word without `=` has none, and
/// its quotes open nothing. So the search goes from one `=` to the next.
pub(super) fn logfmt_values(mut rest: &str) -> impl Iterator<Item = Pair<'_>> {
    let pairs = std::iter::from_fn(move || {
        let before = &rest.as_bytes()[..memchr::memchr(b'=', rest.as_bytes())?];
        let start = before.iter().rposition(|byte| is_blank(*byte)).map_or(0, |blank| blank + 1);
        let read;
        (read, rest) = pair(&rest[start..]);
        Some(read)
    });
    pairs.flatten().filter(|(_, value)| !value.is_empty())
}

fn is_blank(byte: u8) -> bool {
    byte <= b' '
}

/// Splits a text before the first ASCII character that is an end.
fn split_before(text: &str, is_end: impl Fn(u8) -> bool) -> (&str, &str) {
    text.split_at(text.bytes().position(is_end).unwrap_or(text.len()))
}

/// The pair at the start of a text if it is valid, and the text behind it.
fn pair(text: &str) -> (Option<Pair<'_>>, &str) {
    let ends_word = |byte| is_blank(byte) || byte == b'=' || byte == b'"';
    let (key, behind_key) = split_before(text, ends_word);
    let skipped = || (None, split_before(behind_key, is_blank).1);
    let is_damaged = !key.is_ascii() && key.contains(char::REPLACEMENT_CHARACTER);
    if key.is_empty() || behind_key.starts_with('"') || is_damaged {
        return skipped();
    }
    let Some(rest) = behind_key.strip_prefix('=') else {
        return (Some((key, "".into())), behind_key);
    };
    if !rest.starts_with('"') {
        let (value, behind) = split_before(rest, ends_word);
        let is_valid = !behind.starts_with(['=', '"']);
        return if is_valid { (Some((key, value.into())), behind) } else { skipped() };
    }
    let mut is_escaped = false;
    let end = rest[1..].bytes().position(|byte| {
        let is_end = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    });
    let Some((quoted, behind)) = end.map(|end| rest.split_at(end + 2)) else { return (None, "") };
    let value = match quoted.contains('\\') {
        true => serde_json::from_str::<String>(quoted).ok().map(Cow::Owned),
        false => Some(quoted[1..quoted.len() - 1].into()),
    };
    (value.map(|value| (key, value)), behind)
}
