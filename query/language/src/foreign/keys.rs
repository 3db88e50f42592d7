//! Finds the attributes that a name of another language means.

use std::collections::BTreeMap;

use needle_model::line_forms::{UNKNOWN_LINE, label_name};
use needle_model::{FieldCounts, ValueKind, column};

use super::forms::{FIRST_WORDS, FormCounts};
use crate::fields::exact_key;

/// The keys of the stored attributes. With them, a translation reads only the places that exist and
/// tests no type that is certain. The default knows none, and guesses the keys of a label.
#[derive(Clone, Debug, Default)]
pub struct KnownKeys {
    counts: FieldCounts,
    is_complete: bool,
    /// The results of probes, by their text.
    probed: BTreeMap<String, FormCounts>,
    ignores_forms: bool,
}

/// A guessed key has at most so many dots, unless it has no underscore left.
const GUESSED_DOTS_MAX: usize = 3;

/// Where an attribute is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Record,
    Resource,
    Events,
    Links,
    Scope,
}

impl Place {
    /// The name of an attribute in needle's language.
    pub(crate) fn field(self, key: &str) -> String {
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
    pub fn of(counts: FieldCounts, is_complete: bool) -> KnownKeys {
        KnownKeys { is_complete: is_complete && !counts.more, counts, ..KnownKeys::default() }
    }

    /// Keeps the result of a probe: the number of lines with each form.
    pub(crate) fn add_probe(&mut self, probe: &str, rows: Vec<(Option<String>, u64)>) {
        let mut forms = FormCounts::default();
        for (form, lines) in rows {
            forms.add(form.as_deref().unwrap_or(UNKNOWN_LINE), lines);
        }
        self.probed.insert(probe.to_owned(), forms);
    }

    pub(crate) fn probed_forms(&self, probe: &str) -> Option<&FormCounts> {
        self.probed.get(probe).filter(|_| !self.ignores_forms)
    }

    /// The forms of the lines of some services; none if a query may read other lines.
    pub(crate) fn forms(&self, is_wanted: &dyn Fn(&str) -> bool) -> Option<FormCounts> {
        let mut forms = FormCounts::default();
        let wanted = self.counts.forms.iter().filter(|(service, _)| is_wanted(service));
        wanted.flat_map(|(_, words)| words).for_each(|(word, lines)| forms.add(word, *lines));
        forms.add(UNKNOWN_LINE, self.uncounted_forms());
        (self.is_complete && !self.ignores_forms).then_some(forms)
    }

    /// The number of logs whose shards do not count their forms.
    pub(crate) fn uncounted_forms(&self) -> u64 {
        let with = |name| self.counts.columns.get(name).copied().unwrap_or(0);
        let logs = with(column::SERVICE_NAME).saturating_sub(with(column::DURATION));
        let words = self.counts.forms.values();
        let counted = words.flat_map(|words| FIRST_WORDS.iter().filter_map(|it| words.get(*it)));
        logs.saturating_sub(counted.sum())
    }

    /// Translates with these keys. Tests of forms make a query longer, so one that fails is
    /// translated again without them.
    pub fn translate<T, E>(&self, with: impl Fn(&KnownKeys) -> Result<T, E>) -> Result<T, E> {
        with(self).or_else(|_| with(&KnownKeys { ignores_forms: true, ..self.clone() }))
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
    pub(crate) fn stored_as(&self, label: &str, place: Place) -> Vec<String> {
        let known = self.of_place(place).keys().filter(|key| label_name(key) == label);
        let mut keys = Vec::from_iter(known.filter(|key| !key.contains(['"', '\\'])).cloned());
        // Pushed metadata has the label itself as its key.
        keys.sort_by_key(|key| place == Place::Record && key != label);
        keys
    }

    /// Whether some stored key has this label, and all stored keys are known.
    pub(crate) fn has_label(&self, label: &str) -> bool {
        let mut keys = self.counts.attributes.keys().chain(self.counts.resource.keys());
        !self.counts.more && keys.any(|key| label_name(key) == label)
    }

    /// The keys that a label of Loki may stand for.
    pub(crate) fn of_label(&self, label: &str, place: Place) -> Vec<String> {
        let mut keys = self.stored_as(label, place);
        if !self.is_complete && (keys.is_empty() || self.counts.more) {
            keys.extend(Vec::from_iter(guesses(label).filter(|guess| !keys.contains(guess))));
        }
        keys
    }

    /// The paths that a label may stand for in the attributes that are objects.
    pub(crate) fn members_of_label(&self, label: &str) -> Vec<String> {
        let letter = char::from(ValueKind::Map.letter());
        let objects = self.counts.attributes.iter().filter(|(_, it)| it.contains_key(&letter));
        let paths = objects.filter_map(|(key, _)| {
            let member = label.strip_prefix(&*label_name(key))?.strip_prefix('_')?;
            Some(guesses(member).map(move |member| format!("{key}.{member}")))
        });
        paths.flatten().filter(|path| !path.contains(['"', '\\'])).collect()
    }

    /// The types of the values of an attribute; none if they are not known.
    pub(crate) fn kinds(&self, key: &str, place: Place) -> Option<Vec<ValueKind>> {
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
