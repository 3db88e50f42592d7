//! Counts which fields records have, and of which kinds their values are.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{
    DictionaryView, RecordField, RecordsView, Value, ValueKind, Within, column, has_members,
};

/// Records by the kind of their value, each kind as its letter ([`ValueKind::letter`]).
type ValueKindCounts = BTreeMap<char, u64>;

/// Counts by a name, and then by `K`. Copies share them, because most queries ask for thousands of
/// keys and change none.
type CountsBy<K> = Arc<BTreeMap<String, BTreeMap<K, u64>>>;

/// Records by key, and then by the kind of their value.
type KeyCounts = CountsBy<char>;

/// Logs by their service, and then by each word of the forms of their lines.
type WordCounts = CountsBy<String>;

/// The word under which the logs without a form are counted.
pub const UNKNOWN_LINE: &str = "unknown";

/// How many records have each field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldCounts {
    /// Fields that are not attributes, by the name of the column.
    pub columns: BTreeMap<String, u64>,
    /// Attributes of records: by key, then by kind.
    pub attributes: KeyCounts,
    /// Attributes of resources.
    pub resource: KeyCounts,
    /// Attributes of instrumentation scopes, and their names and versions.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub scope: KeyCounts,
    /// Attributes of the events of spans, and their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub events: KeyCounts,
    /// Attributes of the links of spans, and their ids.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub links: KeyCounts,
    /// The [forms](crate::line_forms) of lines. Logs that are missing here may have any form.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub forms: WordCounts,
    /// Whether there were more keys than the limit. The rarest are then left out, and the count of
    /// a key that was rare in some part of the records may be too low.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub more: bool,
}

/// The maximum number of attribute keys that are counted, of records and of resources each.
pub(crate) const FIELDS_MAX: usize = if cfg!(test) { 40 } else { 10_000 };

/// The columns that are read, besides those of attributes with a column of their own.
pub fn field_columns() -> Vec<&'static str> {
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
pub const PART_COLUMNS: [&str; 3] = [column::SCOPE, column::EVENTS, column::LINKS];

impl FieldCounts {
    /// About the memory that it uses.
    pub fn memory_bytes(&self) -> usize {
        const KEY_BYTES: usize = 256;
        self.keys() * KEY_BYTES
    }

    /// Counts the fields of some rows.
    pub fn add(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        for (name, field) in RecordField::all() {
            let has = field.presence();
            let count = rows.iter().filter(|row| has(view, **row as usize)).count() as u64;
            if count > 0 {
                *self.columns.entry(name.to_owned()).or_default() += count;
            }
        }
        for own in view.attribute_columns() {
            let (kind, all) = own.present();
            let count = match own.nulls() {
                _ if all == 0 || rows.len() == view.len() => all,
                None => rows.len(),
                Some(nulls) => rows.iter().filter(|row| nulls.is_valid(**row as usize)).count(),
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
                add_each(&mut self.resource, entries, count);
            }
        }
        self.add_forms(view, rows);
        self.add_parts(view, rows);
    }

    /// Counts the forms of some rows, if the view has them.
    fn add_forms(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        let Some((services, forms)) = view.services().zip(view.line_forms()) else { return };
        let codes = |row: &u32| (services.code(*row as usize), forms.code(*row as usize));
        let mut counted: HashMap<_, (usize, u64), ahash::RandomState> = HashMap::default();
        for run in rows.chunk_by(|one, other| codes(one) == codes(other)) {
            counted.entry(codes(&run[0])).or_insert((run[0] as usize, 0)).1 += run.len() as u64;
        }
        for (row, count) in counted.into_values() {
            let words = forms.get(row).unwrap_or(UNKNOWN_LINE).split(' ');
            words.for_each(|word| add(&mut self.forms, view.service(row), word.to_owned(), count));
        }
    }

    /// Counts the fields of scopes, events and links of some rows.
    fn add_parts(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        for (json, count) in view.scope().into_iter().flat_map(|scopes| by_text(scopes, rows)) {
            add_each(&mut self.scope, entries(Within::Scope, json), count);
        }
        for row in rows {
            if let Some(json) = view.events_json(*row as usize) {
                add_each(&mut self.events, entries(Within::Events, json), 1);
            }
            if let Some(json) = view.links_json(*row as usize) {
                add_each(&mut self.links, entries(Within::Links, json), 1);
            }
        }
        self.keep_most_frequent();
    }

    /// Whether a record or its resource may have one of these attributes; with `needs_text`, one
    /// that is no number.
    pub(crate) fn may_pass(&self, keys: &[String], needs_text: bool) -> bool {
        let known = keys.iter().flat_map(|key| [self.attributes.get(key), self.resource.get(key)]);
        let mut kinds = known.flatten().flat_map(BTreeMap::keys);
        let numbers = [ValueKind::Int, ValueKind::Double].map(|kind| char::from(kind.letter()));
        self.more || kinds.any(|kind| !needs_text || !numbers.contains(kind))
    }

    /// Attributes of records, of resources, and of other parts of records, and services with forms.
    pub fn keys(&self) -> usize {
        let all = [&self.attributes, &self.resource, &self.scope, &self.events, &self.links];
        all.iter().map(|known| known.len()).sum::<usize>() + self.forms.len()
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
            merge(known, more);
        }
        merge(&mut self.forms, other.forms);
        self.more |= other.more;
        self.keep_most_frequent();
    }

    /// Applies the limit. The first keys would not do: one service may have thousands.
    fn keep_most_frequent(&mut self) {
        if self.forms.values().map(BTreeMap::len).sum::<usize>() > FIELDS_MAX {
            self.forms = WordCounts::default();
        }
        let FieldCounts { attributes, resource, scope, events, links, more, .. } = self;
        for counts in [attributes, resource, scope, events, links] {
            if counts.len() > FIELDS_MAX {
                let mut all = Vec::from_iter(Arc::unwrap_or_clone(std::mem::take(counts)));
                all.sort_by_cached_key(|(_, kinds)| Reverse(kinds.values().sum::<u64>()));
                (*counts, *more) = (Arc::new(all.into_iter().take(FIELDS_MAX).collect()), true);
            }
        }
    }

    fn add_attribute(&mut self, key: &str, kind: ValueKind, count: u64) {
        add(&mut self.attributes, key, char::from(kind.letter()), count);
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

/// Increases the counts of some keys, each once.
fn add_each(
    counts: &mut KeyCounts,
    entries: impl Iterator<Item = (String, ValueKind)>,
    count: u64,
) {
    let mut seen = BTreeSet::new();
    for (key, kind) in entries.filter(|(key, _)| seen.insert(key.clone())) {
        add(counts, &key, char::from(kind.letter()), count);
    }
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

/// Adds other counts, in one walk over both.
fn merge<K: Ord + Clone>(counts: &mut CountsBy<K>, other: CountsBy<K>) {
    if counts.is_empty() {
        *counts = other;
    } else if !other.is_empty() {
        let (counts, mut new) = (Arc::make_mut(counts), Vec::new());
        let mut known = counts.iter_mut().peekable();
        for (key, kinds) in other.iter() {
            while known.next_if(|(own, _)| *own < key).is_some() {}
            match known.next_if(|(own, _)| *own == key) {
                Some((_, own)) => {
                    for (kind, count) in kinds {
                        match own.get_mut(kind) {
                            Some(known) => *known += count,
                            None => _ = own.insert(kind.clone(), *count),
                        }
                    }
                }
                None => new.push((key.clone(), kinds.clone())),
            }
        }
        counts.extend(new);
    }
}

/// Increases the count of a key and kind.
fn add<K: Ord + Clone>(counts: &mut CountsBy<K>, key: &str, kind: K, count: u64) {
    if count == 0 {
        return;
    }
    let counts = Arc::make_mut(counts);
    match counts.get_mut(key) {
        Some(kinds) => *kinds.entry(kind).or_default() += count,
        None => _ = counts.insert(key.to_owned(), BTreeMap::from([(kind, count)])),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LogRow, LogsBuilder, Signal};

    fn counts_of(keys: impl Iterator<Item = String>) -> FieldCounts {
        let mut logs = LogsBuilder::with_capacity(0);
        for key in keys {
            logs.attributes().push_int(&key, 1);
            logs.append(&LogRow::default());
        }
        let (batch, mut counts) = (logs.finish(), FieldCounts::default());
        let rows = Vec::from_iter(0..batch.num_rows() as u32);
        counts.add(&RecordsView::new(Signal::Logs, &batch), &rows);
        counts
    }

    #[test]
    fn a_frequent_key_is_counted_after_more_rare_ones_than_the_limit() {
        let rare = |name: char| (0..2 * FIELDS_MAX).map(move |at| format!("{name}{at}"));
        let frequent = || std::iter::repeat_n("z".to_owned(), 5);
        let mut counts = counts_of(rare('a'));
        counts.add_all(counts_of(rare('b').chain(frequent())));
        counts.add_all(counts_of(frequent()));
        let FieldCounts { attributes, more, .. } = counts;
        assert_eq!((attributes.len(), attributes["z"][&'i'], more), (FIELDS_MAX, 10, true));
    }
}
