//! Sorts the alternatives of an `OR` into groups, each of which is one test of a row.
//!
//! The parser turns `id:(A OR B)` into four alternatives: the id A, the attribute A, the id B and
//! the attribute B. They make two groups, and so would a thousand ids.
//!
//! A name may test a field only in some records, as `host` tests a fallback only if the usual keys
//! are absent. These further conditions are its *guards*. All tests of a group have the same ones.

use super::word_search::WordSource;
use super::{Comparison, Field, FieldTest, Predicate};

/// Alternatives that read the same part of a record.
pub(super) struct TestGroup<'p> {
    pub(super) subject: GroupSubject<'p>,
    /// The first alternative, with its guards.
    pub(super) first: &'p Predicate,
    /// All alternatives, without their guards.
    pub(super) tests: Vec<&'p Predicate>,
}

/// What the tests of a group read.
pub(super) enum GroupSubject<'p> {
    Ids,
    Words(WordSource),
    Field {
        field: &'p Field,
        guards: Vec<&'p Predicate>,
    },
    /// The alternative joins no group.
    Other,
}

/// Groups some alternatives and those nested in them, in the order of their first members.
pub(super) fn group<'p>(alternatives: &[&'p Predicate]) -> Vec<TestGroup<'p>> {
    let mut groups = Vec::new();
    for alternative in alternatives {
        add(alternative, &mut groups);
    }
    groups
}

fn add<'p>(alternative: &'p Predicate, groups: &mut Vec<TestGroup<'p>>) {
    if let Predicate::Or(nested) = alternative {
        return nested.iter().for_each(|inner| add(inner, groups));
    }
    let (subject, test) = split(alternative);
    match groups.iter_mut().rfind(|group| group.subject.is_same(&subject)) {
        Some(group) => group.tests.push(test),
        None => groups.push(TestGroup { subject, first: alternative, tests: vec![test] }),
    }
}

/// Returns what an alternative reads, and its test without the guards.
fn split(alternative: &Predicate) -> (GroupSubject<'_>, &Predicate) {
    if let Some(source) = WordSource::searched_by(alternative) {
        return (GroupSubject::Words(source), alternative);
    }
    match alternative {
        Predicate::Id(_) => (GroupSubject::Ids, alternative),
        Predicate::Field { field, .. } if has_value_set(field) => {
            (GroupSubject::Field { field, guards: Vec::new() }, alternative)
        }
        Predicate::And(all) => split_guarded(all).unwrap_or((GroupSubject::Other, alternative)),
        _ => (GroupSubject::Other, alternative),
    }
}

/// Takes the first test for equality as the test, and all other conditions as its guards.
fn split_guarded(all: &[Predicate]) -> Option<(GroupSubject<'_>, &Predicate)> {
    all.iter().enumerate().find_map(|(at, condition)| {
        let Predicate::Field { field, test } = condition else { return None };
        let is_equality = matches!(test.of_whole(), FieldTest::Compare(Comparison::Equal, _));
        (is_equality && has_value_set(field)).then(|| {
            let guards = all[..at].iter().chain(&all[at + 1..]).collect();
            (GroupSubject::Field { field, guards }, condition)
        })
    })
}

/// Whether a field is an attribute or a plain text. Levels, times and durations compare by their
/// own rules.
fn has_value_set(field: &Field) -> bool {
    use Field::{Derived, EventName, Name, Service, SeverityText, StatusMessage};
    field.keys().is_some()
        || matches!(field, Service | Name | EventName | SeverityText | StatusMessage | Derived(_))
}

impl GroupSubject<'_> {
    fn is_same(&self, other: &GroupSubject<'_>) -> bool {
        match (self, other) {
            (GroupSubject::Ids, GroupSubject::Ids) => true,
            (GroupSubject::Words(one), GroupSubject::Words(other)) => one == other,
            (
                GroupSubject::Field { field, guards },
                GroupSubject::Field { field: other_field, guards: others },
            ) => {
                field == other_field
                    && guards.len() == others.len()
                    && guards.iter().zip(others).all(|(one, other)| is_same_guard(one, other))
            }
            _ => false,
        }
    }
}

/// Whether two conditions are equal. It knows only the forms that guards have.
pub(super) fn is_same_guard(one: &Predicate, other: &Predicate) -> bool {
    match (one, other) {
        (Predicate::HasResource, Predicate::HasResource) => true,
        (Predicate::Signal(one), Predicate::Signal(other)) => one == other,
        (Predicate::Not(one), Predicate::Not(other)) => is_same_guard(one, other),
        (Predicate::Or(one), Predicate::Or(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(a, b)| is_same_guard(a, b))
        }
        (
            Predicate::Field { field, test },
            Predicate::Field { field: other_field, test: other_test },
        ) => is_same_test(test, other_test) && field == other_field,
        _ => false,
    }
}

fn is_same_test(one: &FieldTest, other: &FieldTest) -> bool {
    match (one, other) {
        (FieldTest::Exists, FieldTest::Exists) => true,
        (FieldTest::Compare(order, literal), FieldTest::Compare(other_order, other_literal)) => {
            order == other_order && literal == other_literal
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests;
