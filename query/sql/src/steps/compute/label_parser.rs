//! Reads labels from a line for the step `extract`, by the rules of Loki's parsers ("Log queries"
//! in its manual). `make interop` compares them with Loki's own engine.

use std::borrow::Cow;

use needle_storage::model::Scalar;
use regex::Regex;
use serde::Deserializer as _;
use serde::de::{MapAccess, Visitor};
use serde_json::value::RawValue;

use super::labels::{Labels, label_name};
use super::text_format::FieldWriter;
use crate::steps::tree::{ERROR_LABEL, LabelFormat, LabelParser};

/// Objects that are nested more deeply are an error.
const DEPTH_MAX: usize = 64;

/// Collects the labels of one line.
pub(super) struct LabelWriter<'w> {
    pub(super) parser: &'w LabelParser,
    /// The labels of the stream. A key with the name of one gets a suffix.
    pub(super) stream: &'w Labels,
    pub(super) fields: &'w mut FieldWriter,
}

impl LabelWriter<'_> {
    /// `level` is that of a record whose attributes are the rest of its JSON object.
    pub(super) fn read(&mut self, line: &str, level: Option<&str>, regex: Option<&Regex>) {
        let error = match (&self.parser.format, level) {
            (LabelFormat::Json, Some(level)) if !line.starts_with("{\"") => {
                return self.object_without_text(line, level);
            }
            (LabelFormat::Json, _) => (!self.json(line)).then_some("JSONParserErr"),
            (LabelFormat::Logfmt { is_strict, keeps_empty }, _) => {
                (!self.logfmt(line, *is_strict, *keeps_empty)).then_some("LogfmtParserErr")
            }
            (LabelFormat::Regex(_, names), _) => {
                let Some(groups) = regex.and_then(|regex| regex.captures(line)) else { return };
                for (name, group) in names.iter().zip(groups.iter().skip(1)) {
                    name.iter().for_each(|name| self.add(name, group.map_or("", |it| it.as_str())));
                }
                None
            }
            (LabelFormat::Pattern(parts), _) => return self.pattern(line, parts),
        };
        error.inspect(|error| self.add(ERROR_LABEL, error));
    }

    fn add(&mut self, name: &str, value: &str) {
        let suffix = if self.stream.contains_key(name) { "_extracted" } else { "" };
        let name = [self.parser.name.as_str(), ".", name, suffix];
        self.fields.add_joined(&name, &Scalar::Text(value.into()));
    }

    fn object_without_text(&mut self, message: &str, level: &str) {
        let known = [("level", level), ("message", message), ("msg", message)];
        for (key, value) in known.into_iter().filter(|(_, value)| !value.is_empty()) {
            if self.parser.picks.is_empty() {
                self.add(key, value);
            }
            let picks = self.parser.picks.iter().filter(|(_, path)| path[..] == [key]);
            picks.for_each(|(name, _)| self.add(name, value));
        }
    }

    /// Returns whether the line begins with an object. The members before an error are kept.
    fn json(&mut self, line: &str) -> bool {
        if self.parser.picks.is_empty() {
            return self.members(line, &mut String::new(), 0);
        }
        for (name, path) in &self.parser.picks {
            let found = path.iter().try_fold(line, |json, part| child(json, part));
            found.inspect(|json| self.add(name, &json_text(json)));
        }
        line.is_empty() || line.starts_with(['{', '[', '"'])
    }

    fn members(&mut self, json: &str, path: &mut String, depth: usize) -> bool {
        let length = path.len();
        each_member(json, &mut |key, value| {
            path.truncate(length);
            if !key.trim().is_empty() {
                // Only the first part of a name cannot begin with a digit.
                let part = if length == 0 { key.to_owned() } else { format!("_{}", key.trim()) };
                path.push_str(&label_name(&part));
            }
            match value.as_bytes()[0] {
                b'{' => return depth < DEPTH_MAX && self.members(value, path, depth + 1),
                b'[' | b'n' => {}
                _ => self.add(path, &json_text(value)),
            }
            true
        })
    }

    /// Returns false at the first invalid pair of a strict parser. Another one skips it.
    fn logfmt(&mut self, mut rest: &str, is_strict: bool, keeps_empty: bool) -> bool {
        loop {
            rest = rest.trim_start_matches(is_blank);
            if rest.is_empty() {
                return true;
            }
            let read;
            (read, rest) = pair(rest);
            match read {
                None if is_strict => return false,
                Some((key, value)) if !self.parser.picks.is_empty() => {
                    let picks = self.parser.picks.iter().filter(|(_, path)| path[..] == [key]);
                    picks.for_each(|(name, _)| self.add(name, &value));
                }
                Some((key, value)) if keeps_empty || !value.is_empty() => {
                    self.add(&label_name(key), &value);
                }
                _ => {}
            }
        }
    }

    /// Each name takes the text up to the literal behind it, or the rest if that does not follow.
    fn pattern(&mut self, line: &str, (start, parts): &(String, Vec<(String, String)>)) {
        let Some(mut rest) = line.strip_prefix(start).filter(|_| !line.is_empty()) else { return };
        for (name, literal) in parts {
            let halves = rest.split_once(literal).filter(|_| !literal.is_empty());
            if name != "_" {
                self.add(name, halves.map_or(rest, |(value, _)| value));
            }
            let Some((_, behind)) = halves else { return };
            rest = behind;
        }
    }
}

fn is_blank(character: char) -> bool {
    character <= ' '
}

/// The pair at the start of a text if it is valid, and the text behind it.
fn pair(text: &str) -> (Option<(&str, Cow<'_, str>)>, &str) {
    let word = |text: &'_ str| text.find(|c| is_blank(c) || c == '=' || c == '"');
    let skipped = |from: usize| (None, text[from..].trim_start_matches(|c| !is_blank(c)));
    let (key, rest) = text.split_at(word(text).unwrap_or(text.len()));
    if key.is_empty() || rest.starts_with('"') || key.contains(char::REPLACEMENT_CHARACTER) {
        return skipped(key.len());
    }
    let Some(rest) = rest.strip_prefix('=') else { return (Some((key, "".into())), rest) };
    if !rest.starts_with('"') {
        let (value, behind) = rest.split_at(word(rest).unwrap_or(rest.len()));
        let is_valid = !behind.starts_with(['=', '"']);
        return if is_valid { (Some((key, value.into())), behind) } else { skipped(key.len()) };
    }
    let mut is_escaped = false;
    let end = rest[1..].find(|c| {
        let is_end = c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        is_end
    });
    let Some((quoted, behind)) = end.map(|end| rest.split_at(end + 2)) else { return (None, "") };
    let value = match quoted.contains('\\') {
        true => serde_json::from_str::<String>(quoted).ok().map(Cow::Owned),
        false => Some(quoted[1..quoted.len() - 1].into()),
    };
    (value.map(|value| (key, value)), behind)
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
        found = Some(value).filter(|_| key == part);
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
