//! Finds the attributes that a name of another language means.

use std::collections::BTreeMap;

use needle_sql::steps::label_name;
use needle_storage::FieldCounts;
use needle_storage::model::ValueKind;

use crate::language::fields::exact_key;

/// The keys of the stored attributes. With them, a translation reads only the places that exist and
/// tests no type that is certain. The default knows none, and gives the same results, except for a
/// key with both dots and underscores.
#[derive(Clone, Debug, Default)]
pub struct KnownKeys {
    counts: FieldCounts,
    is_complete: bool,
}

/// Where an attribute is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::language) enum Place {
    Record,
    Resource,
}

impl Place {
    /// The name of an attribute in needle's language.
    pub(in crate::language) fn field(self, key: &str) -> String {
        format!("{}.{}", if self == Place::Record { "attr" } else { "resource" }, exact_key(key))
    }
}

impl KnownKeys {
    /// `is_complete` says that no record which the query reads has another key.
    pub(crate) fn of(counts: FieldCounts, is_complete: bool) -> KnownKeys {
        KnownKeys { is_complete: is_complete && !counts.more, counts }
    }

    fn of_place(&self, place: Place) -> &BTreeMap<String, BTreeMap<char, u64>> {
        if place == Place::Record { &self.counts.attributes } else { &self.counts.resource }
    }

    /// The keys that a label of Loki may stand for.
    pub(in crate::language) fn of_label(&self, label: &str, place: Place) -> Vec<String> {
        let known = self.of_place(place).keys().filter(|key| label_name(key) == label);
        let mut keys = Vec::from_iter(known.filter(|key| !key.contains(['"', '\\'])).cloned());
        let dotted =
            Some(label.replace('_', ".")).filter(|key| key.split('.').all(|it| !it.is_empty()));
        for guess in [label.to_owned()].into_iter().chain(dotted).filter(|_| !self.is_complete) {
            if !keys.contains(&guess) {
                keys.push(guess);
            }
        }
        keys
    }

    /// The types of the values of an attribute; none if they are not known.
    pub(in crate::language) fn kinds(&self, key: &str, place: Place) -> Option<Vec<ValueKind>> {
        let letters = self.of_place(place).get(key).into_iter().flat_map(BTreeMap::keys);
        self.is_complete.then(|| letters.map(|it| ValueKind::from_letter(*it as u8)).collect())
    }
}
