//! Redacts values of any kind, and the JSON of resources, scopes, events and links.

use std::collections::HashMap;

use needle_storage::model::{Value, ValueKind};

use super::keys::is_key_in_list;
use super::pairs::is_word;
use super::rules::Kind;
use super::text::{Context, Redactor, kind_of};

/// Only the end of a longer path is compared with the keys.
const PATH_BYTES_MAX: usize = 256;

/// Keeps the keys of one map apart that differ only in what was replaced.
#[derive(Default)]
pub(super) struct RedactedKeys(HashMap<String, usize>);

impl RedactedKeys {
    pub(super) fn unique(&mut self, key: String) -> String {
        match *self.0.entry(key.clone()).and_modify(|count| *count += 1).or_insert(1) {
            1 => key,
            number => format!("{key}_{number}"),
        }
    }
}

fn is_ordinary(text: &str) -> bool {
    text.len() < 6 || text.split(['/', '-', '_', ' ']).all(is_word)
}

impl Redactor<'_> {
    /// The new kind and column text of a value; none if it stays. The context has the meaning of
    /// its key.
    pub(super) fn column_value(
        &mut self,
        key: &str,
        (kind, text): (ValueKind, &str),
        context: Context<'_>,
    ) -> Option<(ValueKind, String)> {
        let is_plain = !matches!(kind, ValueKind::Array | ValueKind::Map | ValueKind::Bytes);
        if is_plain && context.key.secret.is_none() {
            return Some((ValueKind::String, self.text(text, context)?));
        }
        let mut value = Value::from_text(kind, text);
        self.value(key, &mut value, context).then(|| (value.kind(), value.text()))
    }

    /// Returns whether the value has changed. `path` has the keys above it.
    fn value(&mut self, path: &str, value: &mut Value, context: Context<'_>) -> bool {
        if let Some(secret) = context.key.secret {
            let (kind, text) = (kind_of(secret), value.text());
            if !secret.is_harmless(&text) && text != kind.marker() {
                self.counts.0[kind as usize] += 1;
                let removed = std::mem::replace(value, Value::String(kind.marker()));
                self.note_removed(removed, kind, path.to_lowercase().contains("cookie"));
                return true;
            }
        }
        let redacted = match value {
            Value::Empty | Value::Bool(_) => None,
            Value::String(text) => self.text(text, context).map(Value::String),
            Value::Int(_) | Value::Double(_) => {
                self.text(&value.text(), context).map(Value::String)
            }
            Value::Bytes(bytes) => self.bytes(bytes, context).map(Value::Bytes),
            Value::Array(all) => return self.list(path, all, context),
            Value::Map(members) => return self.members(path, members, context),
        };
        redacted.map(|redacted| *value = redacted).is_some()
    }

    fn list(&mut self, path: &str, all: &mut [Value], context: Context<'_>) -> bool {
        let (is_pair, mut has_changed, mut key) = (all.len() == 2, false, None);
        for value in all {
            let own = Context { key: key.unwrap_or(context.key), ..context };
            has_changed |= self.value(path, value, own);
            let name = value
                .as_str()
                .filter(|it| it.len() <= PATH_BYTES_MAX && is_key_in_list(it, is_pair));
            key = name.map(|name| self.meaning_of(name)).filter(|key| key.secret.is_some());
        }
        has_changed
    }

    fn members(
        &mut self,
        path: &str,
        members: &mut [(String, Value)],
        context: Context<'_>,
    ) -> bool {
        let path = &path[path.ceil_char_boundary(path.len().saturating_sub(PATH_BYTES_MAX))..];
        let (mut has_changed, mut keys) = (false, RedactedKeys::default());
        // `{"name": "DB_PASSWORD", "value": "…"}`
        let is_name = |key: &str| ["name", "key"].iter().any(|it| it.eq_ignore_ascii_case(key));
        let name = members.iter().find(|(key, _)| is_name(key)).and_then(|it| it.1.as_str());
        let name = name.filter(|name| name.len() <= PATH_BYTES_MAX).map(str::to_owned);
        for (key, value) in members {
            let last = name.as_ref().filter(|_| key.eq_ignore_ascii_case("value")).unwrap_or(key);
            let path = if path.is_empty() { last.clone() } else { format!("{path}.{last}") };
            let context = Context { key: self.meaning_of(&path), ..context };
            has_changed |= self.value(&path, value, context);
            if let Some(redacted) = self.text(key, Context::default()) {
                (*key, has_changed) = (keys.unique(redacted), true);
            }
        }
        has_changed
    }

    /// Redacts the texts among some bytes.
    fn bytes(&mut self, bytes: &[u8], context: Context<'_>) -> Option<Vec<u8>> {
        let mut redacted = Vec::with_capacity(bytes.len());
        for chunk in bytes.utf8_chunks() {
            let text = self.text(chunk.valid(), context);
            redacted.extend(text.as_deref().unwrap_or(chunk.valid()).as_bytes());
            redacted.extend(chunk.invalid());
        }
        (redacted != bytes).then_some(redacted)
    }

    fn note_removed(&mut self, value: Value, kind: Kind, is_cookie: bool) {
        match value {
            Value::Empty | Value::Bool(_) => {}
            Value::Array(all) => {
                all.into_iter().for_each(|it| self.note_removed(it, kind, is_cookie));
            }
            Value::Map(all) => {
                all.into_iter().for_each(|(_, it)| self.note_removed(it, kind, is_cookie));
            }
            // Most cookies are preferences, such as `dark`, which stand in texts by chance.
            value if is_cookie && is_ordinary(&value.text()) => {}
            value => self.removed.push((value.text(), kind)),
        }
    }

    /// Redacts a scope, or a list of events or links. Their own keys, times and ids stay.
    pub(super) fn parts(&mut self, json: &str, context: Context<'_>) -> Option<String> {
        let Ok(mut all) = Value::from_json(json) else { return self.text(json, context) };
        let parts = match &mut all {
            Value::Array(parts) => parts.as_mut_slice(),
            part => std::slice::from_mut(part),
        };
        let mut has_changed = false;
        for part in parts {
            let Value::Map(members) = part else { continue };
            for (key, value) in members {
                let is_text = matches!(value, Value::String(_) | Value::Map(_));
                if is_text && !matches!(key.as_str(), "time" | "trace_id" | "span_id") {
                    has_changed |= self.value("", value, context);
                }
            }
        }
        has_changed.then(|| all.text())
    }
}
