//! Counts which fields records have, and of which kinds their values are.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound;

use serde::{Deserialize, Serialize};

use crate::model::{
    DictionaryView, RecordField, RecordsView, Value, ValueKind, Within, column, has_members,
};

/// Records by the kind of their value, each kind as its letter ([`ValueKind::letter`]).
type ValueKindCounts = BTreeMap<char, u64>;

/// How many records have each field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldCounts {
    /// Fields that are not attributes, by the name of the column.
    pub columns: BTreeMap<String, u64>,
    /// Attributes of records: by key, then by kind.
    pub attributes: BTreeMap<String, ValueKindCounts>,
    /// Attributes of resources.
    pub resource: BTreeMap<String, ValueKindCounts>,
    /// Attributes of instrumentation scopes, and their names and versions.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub scope: BTreeMap<String, ValueKindCounts>,
    /// Attributes of the events of spans, and their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub events: BTreeMap<String, ValueKindCounts>,
    /// Attributes of the links of spans, and their ids.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub links: BTreeMap<String, ValueKindCounts>,
    /// Whether there were more keys than the limit.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub more: bool,
}

/// The maximum number of attribute keys that are counted, of records and of resources each.
pub(crate) const FIELDS_MAX: usize = if cfg!(test) { 40 } else { 10_000 };

/// The columns that are read, besides those of attributes with a column of their own.
pub(crate) fn field_columns() -> Vec<&'static str> {
    let others = [
        column::SEVERITY_TEXT,
        column::REQUEST_ID_KEY,
        column::ATTRIBUTES,
        column::ATTRIBUTE_TYPES,
        column::RESOURCE,
    ];
    RecordField::all().map(|(column, _)| column).chain(others).chain(PART_COLUMNS).collect()
}

/// Those of them that contain other parts of a record.
pub(crate) const PART_COLUMNS: [&str; 3] = [column::SCOPE, column::EVENTS, column::LINKS];

impl FieldCounts {
    /// About the memory that it uses.
    pub(crate) fn memory_bytes(&self) -> usize {
        const KEY_BYTES: usize = 256;
        self.keys() * KEY_BYTES
    }

    /// Counts the fields of some rows.
    pub(crate) fn add(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        for (name, field) in RecordField::all() {
            let has = field.presence();
            let count = rows.iter().filter(|row| has(view, **row as usize)).count() as u64;
            if count > 0 {
                *self.columns.entry(name.to_owned()).or_default() += count;
            }
        }
        for own in view.attribute_columns() {
            let (kind, all) = own.present();
            let count = if rows.len() == view.len() {
                all
            } else {
                rows.iter().filter(|row| own.get(**row as usize).is_some()).count()
            };
            self.add_attribute(own.key, kind, count as u64);
        }
        let mut others: HashMap<(&str, ValueKind), u64, ahash::RandomState> = HashMap::default();
        for (key, value) in rows.iter().flat_map(|row| view.other_attributes(*row as usize)) {
            *others.entry((key, value.kind())).or_default() += 1;
        }
        others.into_iter().for_each(|((key, kind), count)| self.add_attribute(key, kind, count));
        if let Some(resources) = view.resource() {
            for (json, count) in by_text(resources, rows) {
                let Ok(Value::Map(resource)) = Value::from_json(json) else { continue };
                let entries = resource.iter().map(|(key, value)| (key.clone(), value.kind()));
                self.more |= !add_each(&mut self.resource, entries, count);
            }
        }
        self.add_parts(view, rows);
    }

    /// Counts the fields of scopes, events and links of some rows.
    pub(crate) fn add_parts(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        for (json, count) in view.scope().into_iter().flat_map(|scopes| by_text(scopes, rows)) {
            self.more |= !add_each(&mut self.scope, entries(Within::Scope, json), count);
        }
        for row in rows {
            if let Some(json) = view.events_json(*row as usize) {
                self.more |= !add_each(&mut self.events, entries(Within::Events, json), 1);
            }
            if let Some(json) = view.links_json(*row as usize) {
                self.more |= !add_each(&mut self.links, entries(Within::Links, json), 1);
            }
        }
    }

    /// Whether a record or its resource may have one of these attributes; with `needs_text`, one
    /// that is no number.
    pub(crate) fn may_pass(&self, keys: &[String], needs_text: bool) -> bool {
        let known = keys.iter().flat_map(|key| [self.attributes.get(key), self.resource.get(key)]);
        let mut kinds = known.flatten().flat_map(BTreeMap::keys);
        let numbers = [ValueKind::Int, ValueKind::Double].map(|kind| char::from(kind.letter()));
        self.more || kinds.any(|kind| !needs_text || !numbers.contains(kind))
    }

    /// Attributes of records, of resources, and of other parts of records.
    pub(crate) fn keys(&self) -> usize {
        let all = [&self.attributes, &self.resource, &self.scope, &self.events, &self.links];
        all.iter().map(|known| known.len()).sum()
    }

    /// Whether a record may have a value in another part of it under one of the keys; also an
    /// object of that name, if `as_object`.
    pub fn may_hold_within(&self, within: Within, keys: &[String], as_object: bool) -> bool {
        let known = match within {
            Within::Members => &[&self.attributes, &self.resource][..],
            Within::Scope => &[&self.scope],
            Within::Events => &[&self.events],
            Within::Links => &[&self.links],
        };
        let is_held = |key: &String| {
            known.iter().any(|known| {
                (within != Within::Members && known.contains_key(key))
                    || (as_object && has_object(known, key))
                    || may_have_member(known, key)
            })
        };
        self.more || keys.iter().any(is_held)
    }

    /// Whether a resource may have a value, an object or a member under a key.
    pub(crate) fn resource_may_have(&self, key: &str) -> bool {
        let known = &self.resource;
        self.more
            || known.contains_key(key)
            || has_object(known, key)
            || may_have_member(known, key)
    }

    /// Adds the counts of another part.
    pub fn add_all(&mut self, other: FieldCounts) {
        for (name, count) in other.columns {
            *self.columns.entry(name).or_default() += count;
        }
        let parts = [
            (&mut self.attributes, other.attributes),
            (&mut self.resource, other.resource),
            (&mut self.scope, other.scope),
            (&mut self.events, other.events),
            (&mut self.links, other.links),
        ];
        for (known, more) in parts {
            for (key, kinds) in more {
                self.more |= !kinds.into_iter().all(|(kind, count)| add(known, &key, kind, count));
            }
        }
        self.more |= other.more;
    }

    fn add_attribute(&mut self, key: &str, kind: ValueKind, count: u64) {
        self.more |= !add(&mut self.attributes, key, char::from(kind.letter()), count);
    }
}

/// The texts of a dictionary that occur in some rows, each with its number of rows.
fn by_text<'a>(texts: DictionaryView<'a>, rows: &[u32]) -> impl Iterator<Item = (&'a str, u64)> {
    let mut by_code = vec![0; texts.texts()];
    rows.iter().filter_map(|row| texts.code(*row as usize)).for_each(|code| by_code[code] += 1);
    let used = by_code.into_iter().enumerate().filter(|(_, count)| *count > 0);
    used.map(move |(code, count)| (texts.values().value(code), count))
}

/// The keys of a scope, of events or of links, with the kinds of their values.
fn entries(within: Within, json: &str) -> impl Iterator<Item = (String, ValueKind)> + use<> {
    let mut entries = Vec::new();
    within.for_each_entry(json, &mut |key, value| entries.push((key.to_owned(), value.kind())));
    entries.into_iter()
}

/// Increases the counts of some keys, each once. False if a key exceeds the limit.
fn add_each(
    counts: &mut BTreeMap<String, ValueKindCounts>,
    entries: impl Iterator<Item = (String, ValueKind)>,
    count: u64,
) -> bool {
    let mut seen = BTreeSet::new();
    entries.fold(true, |all, (key, kind)| {
        let is_first = seen.insert(key.clone());
        (!is_first || add(counts, &key, char::from(kind.letter()), count)) && all
    })
}

/// Whether some key is a member of the object `object`.
fn has_object(known: &BTreeMap<String, ValueKindCounts>, object: &str) -> bool {
    let members = format!("{object}.");
    let next = known.range::<str, _>((Bound::Included(members.as_str()), Bound::Unbounded)).next();
    next.is_some_and(|(key, _)| key.starts_with(&members))
}

/// Whether there is a list or an object of which `path` may be a member.
fn may_have_member(known: &BTreeMap<String, ValueKindCounts>, path: &str) -> bool {
    let holds_members = |kinds: &ValueKindCounts| {
        kinds.keys().any(|letter| {
            u8::try_from(*letter).is_ok_and(|letter| has_members(ValueKind::from_letter(letter)))
        })
    };
    let objects = path.match_indices('.').map(|(at, _)| &path[..at]);
    objects.filter_map(|object| known.get(object)).any(holds_members)
}

/// Increases the count of a key and kind. False if the key exceeds the limit.
fn add(counts: &mut BTreeMap<String, ValueKindCounts>, key: &str, kind: char, count: u64) -> bool {
    if count == 0 {
        return true;
    }
    if !counts.contains_key(key) {
        if counts.len() >= FIELDS_MAX {
            return false;
        }
        counts.insert(key.to_owned(), ValueKindCounts::new());
    }
    *counts.get_mut(key).expect("it is there or was just inserted").entry(kind).or_default() +=
        count;
    true
}
