//! Tests values within a record: in its scope, its events, its links, and in lists and objects. One
//! matching value is enough.

use super::value_set::ValueSet;
use super::value_test::is_plain;
use super::{Field, FieldTest, Predicate};
use crate::{
    DictionaryView, RecordsView, Value, Within, for_each_member_at, for_each_value_at, has_members,
    is_object_of,
};

/// Reads values under some keys in one part of the records of a view.
pub(super) struct WithinReader<'q, 'v> {
    within: Within,
    keys: &'q [String],
    view: &'q RecordsView<'v>,
}

impl<'q, 'v> WithinReader<'q, 'v> {
    /// None if no row of the view can have such a value.
    pub(super) fn new(
        within: Within,
        keys: &'q [String],
        view: &'q RecordsView<'v>,
    ) -> Option<WithinReader<'q, 'v>> {
        let reader = WithinReader { within, keys, view };
        let may_hold = match within {
            Within::Members => reader.may_have_members(),
            Within::Scope => view.scope().is_some_and(|scopes| reader.is_in_some(scopes)),
            Within::Events => view.has_events(),
            Within::Links => view.has_links(),
        };
        may_hold.then_some(reader)
    }

    /// Whether a value of the row passes one of the tests. `by_code` caches the results for scopes
    /// and resources, which many rows share.
    pub(super) fn holds(
        &self,
        row: usize,
        tests: &ValueSet<'_>,
        by_code: &mut Vec<Option<bool>>,
    ) -> bool {
        let mut holds = false;
        let mut visit = |value: &Value| holds = holds || tests.holds_owned(value);
        let shared = match self.within {
            Within::Members => {
                self.for_each_own_member(row, &mut visit);
                if holds || (tests.tests_presence && self.is_object_in(row)) {
                    return true;
                }
                self.view.resource()
            }
            Within::Scope => self.view.scope(),
            Within::Events | Within::Links => {
                let json = self.json_of(row);
                return json.is_some_and(|json| self.json_holds(json, tests));
            }
        };
        let Some((texts, code)) = shared.and_then(|texts| Some((texts, texts.code(row)?))) else {
            return false;
        };
        by_code.resize(by_code.len().max(code + 1), None);
        *by_code[code].get_or_insert_with(|| self.json_holds(texts.values().value(code), tests))
    }

    /// False if the keys can only name objects, whose members have separate columns.
    pub(super) fn may_have_values(&self) -> bool {
        self.within != Within::Members
            || self.view.may_have_other_attributes()
            || self.view.resource().is_some()
    }

    /// The first value of a row.
    pub(super) fn first(&self, row: usize) -> Option<Value> {
        let mut first = None;
        let mut visit = |value: &Value| _ = first.get_or_insert_with(|| value.clone());
        let shared = match self.within {
            Within::Members => {
                self.for_each_own_member(row, &mut visit);
                self.view.resource()
            }
            Within::Scope => self.view.scope(),
            Within::Events | Within::Links => None,
        };
        let json = shared.and_then(|texts| texts.get(row)).or_else(|| self.json_of(row));
        if let Some(json) = json {
            self.for_each_in(json, &mut visit);
        }
        first
    }

    fn json_of(&self, row: usize) -> Option<&'v str> {
        match self.within {
            Within::Events => self.view.events_json(row),
            Within::Links => self.view.links_json(row),
            Within::Members | Within::Scope => None,
        }
    }

    fn json_holds(&self, json: &str, tests: &ValueSet<'_>) -> bool {
        json_passes(self.within, self.keys, tests, json)
    }

    fn for_each_in(&self, json: &str, visit: &mut dyn FnMut(&Value)) {
        for_each_in(self.within, self.keys, json, visit);
    }

    /// Members of the row's attributes.
    fn for_each_own_member(&self, row: usize, visit: &mut dyn FnMut(&Value)) {
        for (name, value) in self.view.other_attributes(row) {
            let keys = self.keys.iter().filter(|key| is_object_of(name, key));
            let mut keys = keys.filter(|_| has_members(value.kind())).peekable();
            if keys.peek().is_some() {
                let value = value.to_value();
                keys.for_each(|key| for_each_member_at(name, &value, key, visit));
            }
        }
    }

    /// Whether a key is an object whose members are attributes of the row.
    fn is_object_in(&self, row: usize) -> bool {
        let is_member = |name: &str| self.keys.iter().any(|key| is_object_of(key, name));
        self.view.attributes(row).any(|(name, _)| is_member(name))
    }

    fn may_have_members(&self) -> bool {
        let leads = |name: &str| {
            self.keys.iter().any(|key| is_object_of(name, key) || is_object_of(key, name))
        };
        self.view.attribute_columns().iter().any(|column| leads(column.key))
            || self.view.request_keys().any(leads)
            || self.view.general_keys().any(leads)
            || self.view.resource().is_some_and(|resources| self.is_in_some(resources))
    }

    fn is_in_some(&self, texts: DictionaryView<'_>) -> bool {
        texts.values().iter().flatten().any(|json| may_name(self.within, self.keys, json))
    }
}

impl Predicate {
    /// Whether one event or link, given as typed JSON, matches. It has only its own fields.
    pub fn matches_part(&self, within: Within, json: &str) -> bool {
        match self {
            Predicate::All => true,
            Predicate::And(all) => all.iter().all(|inner| inner.matches_part(within, json)),
            Predicate::Or(any) => any.iter().any(|inner| inner.matches_part(within, json)),
            Predicate::Not(inner) => !inner.matches_part(within, json),
            Predicate::Field { field: Field::Within(other, _), .. } if *other != within => false,
            Predicate::Field { field: Field::Within(_, keys) | Field::Anywhere(keys), test } => {
                json_holds(within, keys, &[test], json)
            }
            _ => false,
        }
    }
}

/// Whether a value in a resource, a scope, events or links, given as typed JSON, passes one of the
/// tests.
pub fn json_holds(within: Within, keys: &[String], tests: &[&FieldTest], json: &str) -> bool {
    json_passes(within, keys, &ValueSet::of(tests), json)
}

fn json_passes(within: Within, keys: &[String], tests: &ValueSet<'_>, json: &str) -> bool {
    let mut holds = false;
    for_each_in(within, keys, json, &mut |value| holds = holds || tests.holds_owned(value));
    if tests.tests_presence && !holds {
        for_each_entry(within, keys, json, &mut |name, _| {
            holds = holds || keys.iter().any(|key| is_object_of(key, name));
        });
    }
    holds
}

fn for_each_in(within: Within, keys: &[String], json: &str, visit: &mut dyn FnMut(&Value)) {
    // The value directly under the key is an attribute of the resource, not a member.
    let values = if within == Within::Members { for_each_member_at } else { for_each_value_at };
    for_each_entry(within, keys, json, &mut |name, value| {
        keys.iter().for_each(|key| values(name, value, key, visit));
    });
}

fn for_each_entry(
    within: Within,
    keys: &[String],
    json: &str,
    visit: &mut dyn FnMut(&str, &Value),
) {
    if !may_name(within, keys, json) {
        return;
    }
    if within != Within::Members {
        within.for_each_entry(json, visit);
    } else if let Ok(Value::Map(resource)) = Value::from_json(json) {
        resource.iter().for_each(|(name, value)| visit(name, value));
    }
}

/// Whether JSON may have one of the keys. Most has none, and need not be parsed.
fn may_name(within: Within, keys: &[String], json: &str) -> bool {
    keys.iter().any(|key| {
        let first = key.split('.').next().unwrap_or(key);
        let is_own = |(own, _): &(&str, &str)| own == key || is_object_of(key, own);
        !is_plain(first) || json.contains(first) || within.own_members().iter().any(is_own)
    })
}

/// The parts of a record that a field covers, if there are several, in the order in which they are
/// searched.
pub(super) fn places_of(keys: &[String]) -> impl Iterator<Item = Field> {
    let within = Within::ALL.into_iter().map(|within| Field::Within(within, keys.to_vec()));
    std::iter::once(Field::Any(keys.to_vec())).chain(within)
}
