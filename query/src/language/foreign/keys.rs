//! Finds the attributes that a name of another language means.

use std::collections::BTreeMap;

use needle_sql::steps::label_name;
use needle_storage::FieldCounts;
use needle_storage::model::ValueKind;

use crate::language::fields::exact_key;

/// The keys of the stored attributes. With them, a translation reads only the places that exist and
/// tests no type that is certain. The default knows none, and guesses the keys of a label.
#[derive(Clone, Debug, Default)]
pub struct KnownKeys {
    counts: FieldCounts,
    is_complete: bool,
}

/// A guessed key has at most so many dots, unless it has no underscore left.
const GUESSED_DOTS_MAX: usize = 3;

/// Where an attribute is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::language) enum Place {
    Record,
    Resource,
    Events,
    Links,
    Scope,
}

impl Place {
    /// The name of an attribute in needle's language.
    pub(in crate::language) fn field(self, key: &str) -> String {
        let prefix = match self {
            Place::Record => "attr",
            Place::Resource => "resource",
            Place::Events => "event",
            Place::Links => "link",
            Place::Scope => "scope",
        };
        format!("{prefix}.{}", exact_key(key))
    }
}

impl KnownKeys {
    /// `is_complete` says that no record which the query reads has another key.
    pub(crate) fn of(counts: FieldCounts, is_complete: bool) -> KnownKeys {
        KnownKeys { is_complete: is_complete && !counts.more, counts }
    }

    fn of_place(&self, place: Place) -> &BTreeMap<String, BTreeMap<char, u64>> {
        match place {
            Place::Record => &self.counts.attributes,
            Place::Resource => &self.counts.resource,
            Place::Events => &self.counts.events,
            Place::Links => &self.counts.links,
            Place::Scope => &self.counts.scope,
        }
    }

    /// The stored keys whose label has this name.
    pub(in crate::language) fn stored_as(&self, label: &str, place: Place) -> Vec<String> {
        let known = self.of_place(place).keys().filter(|key| label_name(key) == label);
        let mut keys = Vec::from_iter(known.filter(|key| !key.contains(['"', '\\'])).cloned());
        // Pushed metadata has the label itself as its key.
        keys.sort_by_key(|key| place == Place::Record && key != label);
        keys
    }

    /// Whether some stored key has this label, and all stored keys are known.
    pub(in crate::language) fn has_label(&self, label: &str) -> bool {
        let mut keys = self.counts.attributes.keys().chain(self.counts.resource.keys());
        !self.counts.more && keys.any(|key| label_name(key) == label)
    }

    /// The keys that a label of Loki may stand for.
    pub(in crate::language) fn of_label(&self, label: &str, place: Place) -> Vec<String> {
        let mut keys = self.stored_as(label, place);
        if !self.is_complete && (keys.is_empty() || self.counts.more) {
            keys.extend(Vec::from_iter(guesses(label).filter(|guess| !keys.contains(guess))));
        }
        keys
    }

    /// The paths that a label may stand for in the attributes that are objects.
    pub(in crate::language) fn members_of_label(&self, label: &str) -> Vec<String> {
        let letter = char::from(ValueKind::Map.letter());
        let objects = self.counts.attributes.iter().filter(|(_, it)| it.contains_key(&letter));
        let paths = objects.filter_map(|(key, _)| {
            let member = label.strip_prefix(&*label_name(key))?.strip_prefix('_')?;
            Some(guesses(member).map(move |member| format!("{key}.{member}")))
        });
        paths.flatten().filter(|path| !path.contains(['"', '\\'])).collect()
    }

    /// The types of the values of an attribute; none if they are not known.
    pub(in crate::language) fn kinds(&self, key: &str, place: Place) -> Option<Vec<ValueKind>> {
        let letters = self.of_place(place).get(key).into_iter().flat_map(BTreeMap::keys);
        let kinds = Vec::from_iter(letters.map(|it| ValueKind::from_letter(*it as u8)));
        // The oldest shards do not list the keys of events, links and scopes.
        let is_listed = !kinds.is_empty() || matches!(place, Place::Record | Place::Resource);
        (self.is_complete && is_listed).then_some(kinds)
    }
}

/// The usual keys for a label. They have their dots before their underscores, as in
/// `http.response.status_code`.
fn guesses(label: &str) -> impl Iterator<Item = String> {
    let all = label.matches('_').count();
    let dots = (0..all.min(GUESSED_DOTS_MAX + 1)).chain([all]);
    let keys = dots.map(|dots| label.replacen('_', ".", dots));
    keys.filter(|key| key.split('.').all(|part| !part.is_empty()))
}
