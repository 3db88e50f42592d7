//! Lets a filter match a record whose lines came in several requests.
//!
//! The level and the words of such a record stand in different parts. Each continuation has a copy
//! of the level and of the text before it. It matches if it is the first part with which the record
//! does, so the record is found once.

use needle_storage::model::{EARLIER_LEVEL_KEY, EARLIER_TEXT_KEY, Severity};
use needle_storage::predicate::{Comparison, Field, FieldTest, Predicate};

/// Which continuations of a matching record a filter finds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FoundParts {
    /// The first with which the record matches.
    First,
    /// That and all later ones. The last of them has the whole stack trace.
    AllLater,
}

/// Adds the continuations to a filter that asks for a word.
pub(crate) fn add_continuations(filter: &mut Predicate, parts: FoundParts) {
    let conditions = filter.conditions().into_iter().cloned();
    let (of_text, mut others): (Vec<_>, Vec<_>) = conditions.partition(|it| it.has_test(is_spread));
    let words = Vec::from_iter(of_text.iter().flat_map(wanted_words).cloned());
    if words.is_empty() || of_text.len() < 2 && parts == FoundParts::First {
        return;
    }

    let own = Predicate::And(of_text);
    // Shards without this attribute drop the whole alternative.
    let is_part = Predicate::Field { field: attribute(EARLIER_TEXT_KEY), test: FieldTest::Exists };
    let mut continuation = vec![is_part, of_parts(&own, true)];
    if parts == FoundParts::First {
        // Indexes find the words, of which such a part has one.
        continuation
            .extend([Predicate::Or(words), Predicate::Not(Box::new(of_parts(&own, false)))]);
    }
    others.push(Predicate::Or(vec![own, Predicate::And(continuation)]));
    *filter = Predicate::And(others);
}

/// Whether the result of a test may differ between the parts of a record.
fn is_spread(test: &Predicate) -> bool {
    matches!(test, Predicate::Text(_) | Predicate::Field { field: Field::Severity, .. })
}

/// The tests of words that are not negated.
fn wanted_words(condition: &Predicate) -> Vec<&Predicate> {
    match condition {
        Predicate::And(all) | Predicate::Or(all) => all.iter().flat_map(wanted_words).collect(),
        Predicate::Text(_) => vec![condition],
        _ => Vec::new(),
    }
}

/// A condition as a test of the parts before a continuation, and `with_own` of that too.
fn of_parts(condition: &Predicate, with_own: bool) -> Predicate {
    let each = |all: &[Predicate]| all.iter().map(|inner| of_parts(inner, with_own)).collect();
    match condition {
        Predicate::And(all) => Predicate::And(each(all)),
        Predicate::Or(any) => Predicate::Or(each(any)),
        Predicate::Not(inner) => Predicate::Not(Box::new(of_parts(inner, with_own))),
        Predicate::Text(words) => {
            let test = FieldTest::Text(words.clone());
            let earlier = Predicate::Field { field: attribute(EARLIER_TEXT_KEY), test };
            Predicate::Or(
                with_own.then(|| condition.clone()).into_iter().chain([earlier]).collect(),
            )
        }
        Predicate::Field { field: Field::Severity, test } => {
            let levels = (Severity::TRACE.0..=Severity::FATAL.0).step_by(4).map(Severity);
            let has = |severity: Severity| {
                Predicate::compare(
                    attribute(EARLIER_LEVEL_KEY),
                    Comparison::Equal,
                    severity.level(),
                )
            };
            Predicate::Or(levels.filter(|level| test.passes_level(*level)).map(has).collect())
        }
        other => other.clone(),
    }
}

fn attribute(key: &str) -> Field {
    Field::Attribute(vec![key.to_owned()])
}
