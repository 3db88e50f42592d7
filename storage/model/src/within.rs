//! Finds values within a record: attributes of its scope, its events and its links, and members of
//! lists and objects.
//!
//! A key refers to a member by a dotted path, and lists are transparent: in
//! `{"commits":[{"message":"sign"}]}` the value of `commits.message` is `sign`. Other fields of a
//! scope, an event or a link have keys with a prefix, such as `event.name`.

use serde::{Deserialize, Serialize};

use super::value::{Value, ValueKind};

/// A part of a record with values that are not attributes of the record itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Within {
    /// In lists and objects among the attributes of the record and of its resource.
    Members,
    /// In the instrumentation scope.
    Scope,
    /// In the events of a span.
    Events,
    /// In the links of a span.
    Links,
}

impl Within {
    /// All of them, in the order in which they are searched.
    pub const ALL: [Within; 4] = [Within::Members, Within::Scope, Within::Events, Within::Links];

    /// Its fields that are not attributes: the key, and the member in the typed JSON of the column.
    pub(crate) fn own_members(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Within::Members => &[],
            Within::Scope => &[("scope.name", "name"), ("scope.version", "version")],
            Within::Events => &[("event.name", "name")],
            Within::Links => &[
                ("link.trace_id", "trace_id"),
                ("link.span_id", "span_id"),
                ("link.trace_state", "trace_state"),
            ],
        }
    }

    /// Calls `visit` with every key and value of a scope, of events or of links, given as typed
    /// JSON.
    pub fn for_each_entry(self, json: &str, visit: &mut dyn FnMut(&str, &Value)) {
        let objects = match Value::from_json(json) {
            Ok(Value::Array(objects)) => objects,
            Ok(object) => vec![object],
            Err(_) => return,
        };
        for object in &objects {
            for (key, member) in self.own_members() {
                let value = object
                    .get(member)
                    .filter(|value| !matches!(value, Value::Empty) && value.as_str() != Some(""));
                value.into_iter().for_each(|value| visit(key, value));
            }
            if let Some(Value::Map(attributes)) = object.get("attributes") {
                attributes.iter().for_each(|(key, value)| visit(key, value));
            }
        }
    }
}

/// Whether `key` is a member of the object `object`: `user` is the object of `user.id`.
pub(crate) fn is_object_of(object: &str, key: &str) -> bool {
    key.strip_prefix(object).is_some_and(|rest| rest.starts_with('.'))
}

/// Calls `visit` with every value that `key` refers to in an entry: its own, or members of it.
pub(crate) fn for_each_value_at(
    name: &str,
    value: &Value,
    key: &str,
    visit: &mut dyn FnMut(&Value),
) {
    if name == key { visit(value) } else { for_each_member_at(name, value, key, visit) }
}

/// Calls `visit` with every value that `key` refers to in an entry that is a list or an object.
pub(crate) fn for_each_member_at(
    name: &str,
    value: &Value,
    key: &str,
    visit: &mut dyn FnMut(&Value),
) {
    if has_members(value.kind()) && is_object_of(name, key) {
        descend(value, &key[name.len() + 1..], visit);
    }
}

fn descend(value: &Value, path: &str, visit: &mut dyn FnMut(&Value)) {
    match value {
        Value::Array(values) => values.iter().for_each(|value| descend(value, path, visit)),
        Value::Map(entries) => {
            entries.iter().for_each(|(name, value)| for_each_value_at(name, value, path, visit));
        }
        _ => {}
    }
}

/// Whether a value of that kind may have members.
pub fn has_members(kind: ValueKind) -> bool {
    matches!(kind, ValueKind::Array | ValueKind::Map)
}

/// Calls `visit` with the path and the value of every member: all that [`for_each_member_at`] finds
/// for some key.
pub fn for_each_member(path: &str, value: &Value, visit: &mut dyn FnMut(&str, &Value)) {
    match value {
        Value::Array(values) => values.iter().for_each(|value| for_each_member(path, value, visit)),
        Value::Map(entries) => {
            for (name, value) in entries {
                let path = format!("{path}.{name}");
                visit(&path, value);
                for_each_member(&path, value, visit);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(json: &str, key: &str) -> Vec<String> {
        let Ok(Value::Map(entries)) = Value::from_json(json) else { panic!("{json} is an object") };
        let mut found = Vec::new();
        entries.iter().for_each(|(name, value)| {
            for_each_value_at(name, value, key, &mut |value| found.push(value.text()));
        });
        found
    }

    #[test]
    fn a_path_leads_through_lists_objects_and_keys_with_points() {
        let json = r#"{"commits":[{"message":"sign"},{"message":"fix"}],"a.b":{"c.d":[[{"e":1}],2]},"x":3}"#;
        assert_eq!(at(json, "commits.message"), ["sign", "fix"]);
        assert_eq!(at(json, "a.b.c.d.e"), ["1"]);
        assert_eq!(at(json, "x"), ["3"]);
        for key in ["commits.mess", "commit", "message", "x.y", "a.b.c", "commits."] {
            assert!(at(json, key).is_empty(), "{key}");
        }
    }

    #[test]
    fn every_member_is_found_by_its_path() {
        let value =
            Value::from_json(r#"[{"b.c":{"d":[{"e":true},{"e":1.5}]}},{"f":null}]"#).unwrap();
        let mut paths = Vec::new();
        for_each_member("a", &value, &mut |path, member| {
            let mut found = false;
            for_each_value_at("a", &value, path, &mut |other| found |= other == member);
            assert!(found, "{path}");
            paths.push(path.to_owned());
        });
        assert_eq!(paths, ["a.b.c", "a.b.c.d", "a.b.c.d.e", "a.b.c.d.e", "a.f"]);
    }

    #[test]
    fn events_are_entries_with_a_name() {
        let json = r#"[{"time":1,"name":"exception","attributes":{"exception.type":"Timeout"}},{"time":2,"name":"","attributes":{}}]"#;
        let mut entries = Vec::new();
        Within::Events.for_each_entry(json, &mut |key, value| {
            entries.push(format!("{key}={}", value.text()));
        });
        assert_eq!(entries, ["event.name=exception", "exception.type=Timeout"]);
    }
}
