//! Gives the parts of a request the keys under which queries and journeys look for them.
//!
//! A record keeps its attributes as they were sent. It gets a copy of a value whose key has a role
//! in the format of its source, and of each part of a request in its message.

use needle_storage::model::conventions::{
    Convention, EXCEPTION_MESSAGE, INSTANCE, METHOD, PATH, STATUS, URL, VERSION, duration_keys,
};
use needle_storage::model::{AttributesBuilder, ValueKind};
use needle_storage::predicate::{duration_ns, number, unit_ns};

use super::key_words::KeyWords;
use super::request_text::{LAST_NUMBER, LAST_WORD, RequestText, is_url, status_code};
use super::{Field, FieldValue};
use crate::line_formats::{CompiledFormat, Keys};

/// The key of a duration that needle has found. Queries read it before any other.
const DURATION_KEY: &str = "duration_ms";

/// The keys of a format whose values a record gets a copy of.
#[derive(Debug, Default)]
pub(crate) struct RoleKeys {
    /// By priority within each role.
    keys: Vec<(String, Role)>,
    /// Whether one of them is a column behind a request.
    reads_columns: bool,
    ignores_messages: bool,
    /// Whether the format says that its records have none.
    lacks_status: bool,
    lacks_duration: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Role {
    Id,
    Status,
    /// With the milliseconds that a number stands for.
    Duration(Option<f64>),
    /// The value is copied to this key, unless queries read it already.
    Text(Convention, &'static str),
}

/// What a record gets beside its attributes.
#[derive(Debug, Default)]
pub(crate) struct RoleValues {
    pub(crate) fields: Vec<Field<'static>>,
    /// Request ids with their keys.
    pub(crate) ids: Vec<(String, String)>,
    /// Whether its message reports the end of a request that has failed.
    pub(crate) is_failed_outcome: bool,
}

impl RoleKeys {
    pub(crate) fn of(format: &CompiledFormat) -> RoleKeys {
        let parts = &format.parts;
        let list = |keys: &Option<Keys>| keys.clone().unwrap_or_default().0;
        let mut keys = Vec::new();
        for (own, stated, convention, copy) in [
            (&parts.method_key, &format.stated.method_key, METHOD, METHOD.standard[0]),
            (&parts.path_key, &format.stated.path_key, PATH, PATH.standard[0]),
            (&parts.url_key, &format.stated.url_key, URL, URL.standard[0]),
            (&parts.instance_key, &format.stated.instance_key, INSTANCE, INSTANCE.standard[0]),
            (&parts.version_key, &format.stated.version_key, VERSION, VERSION.standard[0]),
            (&parts.error_key, &format.stated.error_key, EXCEPTION_MESSAGE, "error.message"),
        ] {
            let own = list(own).into_iter().filter(|key| stated.is_some() || !convention.has(key));
            keys.extend(own.map(|key| (key, Role::Text(convention, copy))));
        }
        keys.extend(list(&parts.id_key).into_iter().map(|key| (key, Role::Id)));
        keys.extend(list(&parts.status_key).into_iter().map(|key| (key, Role::Status)));

        let unit_ms = parts.duration_unit.as_deref().and_then(unit_ns).map(|ns| ns / 1e6);
        let usual = || unit_ms.map(|_| Keys(vec!["duration".to_owned()]));
        for key in list(&parts.duration_key.clone().or_else(usual)) {
            let of_key = KeyWords::of(&key).unit_ms();
            let has_other_unit = of_key.is_none() && unit_ms.is_some();
            if has_other_unit || !duration_keys().any(|known| known == key) {
                keys.push((key, Role::Duration(of_key.or(unit_ms))));
            }
        }

        let is_empty = |keys: &Option<Keys>| keys.as_ref().is_some_and(|keys| keys.0.is_empty());
        let ignores_messages = parts.finds_requests == Some(false);
        let is_stated = format.stated.duration_key.is_some() || format.stated.id_key.is_some();
        let has_columns = keys.iter().any(|(key, _)| key == LAST_NUMBER || key == LAST_WORD);
        RoleKeys {
            reads_columns: has_columns && (is_stated || !ignores_messages),
            ignores_messages,
            lacks_status: is_empty(&parts.status_key),
            lacks_duration: is_empty(&parts.duration_key),
            keys,
        }
    }

    /// Finds the values of a record whose attributes are staged. `text` is its message, or with
    /// `is_access` a line whose request is among the attributes.
    pub(crate) fn find(
        &self,
        staged: &AttributesBuilder,
        text: &str,
        is_access: bool,
    ) -> RoleValues {
        let is_searched = self.reads_columns || !is_access && !self.ignores_messages;
        let in_text = if is_searched { RequestText::find(text) } else { RequestText::default() };
        let mut values = RoleValues::default();
        for (key, role) in &self.keys {
            let own = staged.staged().find(|(own, ..)| own == key).map(|(.., text)| text);
            if let Some(value) = own.or_else(|| in_text.column(key)) {
                values.take(key, *role, value.trim(), staged);
            }
        }
        if !is_access && !self.ignores_messages {
            let status = in_text.status.filter(|_| !self.lacks_status);
            let duration_ms = in_text.duration_ms.filter(|_| !self.lacks_duration);
            values.take_text(&RequestText { status, duration_ms, ..in_text }, staged);
        }
        values
    }
}

impl RoleValues {
    fn has(&self, key: &str) -> bool {
        self.fields.iter().any(|field| field.key == key)
    }

    fn add(&mut self, key: &'static str, value: FieldValue<'static>) {
        if !self.has(key) {
            self.fields.push(Field::new(key, value));
        }
    }

    fn add_text(&mut self, key: &'static str, text: &str) {
        if !matches!(text, "" | "-") {
            self.add(key, FieldValue::Text(text.to_owned().into()));
        }
    }

    fn add_duration(&mut self, milliseconds: f64) {
        let nanoseconds = (milliseconds * 1e6).round();
        if (0.0..1e18).contains(&nanoseconds) {
            self.add(DURATION_KEY, FieldValue::Double(nanoseconds / 1e6));
        }
    }

    /// Takes the value of a key that has a role.
    fn take(&mut self, key: &str, role: Role, value: &str, staged: &AttributesBuilder) {
        match role {
            Role::Id => self.ids.push((key.to_owned(), value.to_owned())),
            Role::Status => {
                let is_read = value.len() == 3 && STATUS.has(key);
                if let Some(status) = status_of(value).filter(|_| !is_read) {
                    self.add(STATUS.standard[0], FieldValue::Int(status.into()));
                }
            }
            Role::Duration(unit_ms) => {
                milliseconds_of(value, unit_ms).into_iter().for_each(|it| self.add_duration(it));
            }
            Role::Text(convention, copy) => {
                let first =
                    convention.keys().find(|it| staged.staged().any(|(own, ..)| own == *it));
                if first != Some(key) {
                    self.add_text(copy, value);
                }
            }
        }
    }

    /// Takes the parts of a request that the record has no key for.
    fn take_text(&mut self, found: &RequestText<'_>, staged: &AttributesBuilder) {
        let has = |convention: Convention| staged.staged().any(|(key, ..)| convention.has(key));
        // A shipper names its file under `path` too.
        let has_path =
            || staged.staged().any(|(key, _, text)| PATH.has(key) && !text.ends_with(".log"));
        if let Some((method, target)) = found.request {
            if !has(METHOD) {
                self.add_text(METHOD.standard[0], method);
            }
            // A whole URL is that of a call, so the line does not count as a served request.
            if is_url(target) && !has(URL) {
                self.add_text(URL.standard[0], target);
            } else if !is_url(target) && !has_path() {
                let (path, query) = target.split_once('?').unwrap_or((target, ""));
                self.add_text(PATH.standard[0], path);
                self.add_text("url.query", query);
            }
        }

        // The key `status` also holds words.
        let is_status = |(key, _, text): (&str, _, &str)| STATUS.has(key) && number(text).is_some();
        if let Some(status) = found.status.filter(|_| !staged.staged().any(is_status)) {
            self.add(STATUS.standard[0], FieldValue::Int(status.as_u16().into()));
            self.is_failed_outcome = found.is_outcome && status.is_server_error();
        }
        let is_duration = |(key, kind, text): (&str, ValueKind, &str)| {
            let lacks_unit = || kind != ValueKind::String && KeyWords::of(key).own().len() == 1;
            duration_keys().any(|known| known == key) && !text.is_empty() && !lacks_unit()
        };
        if let Some(duration) = found.duration_ms.filter(|_| !staged.staged().any(is_duration)) {
            self.add_duration(duration);
        }
    }
}

/// Reads `503`, `503.0` and `503 Service Unavailable`.
pub(crate) fn status_of(value: &str) -> Option<u16> {
    let (code, rest) = value.split_at_checked(3)?;
    let is_whole = matches!(rest, "" | ".0") || rest.starts_with(' ');
    Some(status_code(code).filter(|_| is_whole)?.as_u16())
}

/// Reads `12.5ms`, `00:00:01.25` of .NET, or a number in a unit.
pub(crate) fn milliseconds_of(value: &str, unit_ms: Option<f64>) -> Option<f64> {
    let of_clock = || {
        let parts = Vec::from_iter(value.split(':').map(number));
        let [Some(hours), Some(minutes), Some(seconds)] = parts[..] else { return None };
        value.contains('.').then_some(1e3 * (3_600.0 * hours + 60.0 * minutes + seconds))
    };
    match number(value) {
        Some(number) => Some(number * unit_ms?),
        None => duration_ns(value).map(|ns| ns / 1e6).or_else(of_clock),
    }
}
