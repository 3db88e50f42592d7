//! Lets a filter match a record whose lines came in several requests.
//!
//! The level and the words of such a record stand in different parts. Each continuation has a copy
//! of the level and of the text before it. It matches if it is the first part with which the record
//! does, so the record is found once.

use needle_storage::model::{EARLIER_LEVEL_KEY, EARLIER_TEXT_KEY, Severity};
use needle_storage::predicate::{Comparison, Field, FieldTest, Predicate};

/// Adds the continuations to a filter that asks for a word and a level, or for several words.
pub(crate) fn add_continuations(filter: &mut Predicate) {
    let conditions = filter.conditions().into_iter().cloned();
    let (of_text, mut others): (Vec<_>, Vec<_>) = conditions.partition(|it| it.has_test(is_spread));
    let words = Vec::from_iter(of_text.iter().flat_map(wanted_words).cloned());
    if of_text.len() < 2 || words.is_empty() {
        return;
    }

    let own = Predicate::And(of_text);
    let continuation = Predicate::And(vec![
        // Indexes find these, and shards without the attribute drop the whole alternative.
        Predicate::Or(words),
        Predicate::Field { field: attribute(EARLIER_TEXT_KEY), test: FieldTest::Exists },
        of_parts(&own, true),
        Predicate::Not(Box::new(of_parts(&own, false))),
    ]);
    others.push(Predicate::Or(vec![own, continuation]));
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
