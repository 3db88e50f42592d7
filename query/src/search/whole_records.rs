//! Lets a filter match a record whose lines came in several requests.
//!
//! The level and the words of such a record stand in different parts. Each continuation has a copy
//! of the level and of the text before it. It matches if it is the first part with which the record
//! does, so the record is found once. A part knows nothing of later ones, so the query engine looks
//! up those with a negated word.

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
    let (of_text, mut others) = split_conditions(filter);
    let words = Vec::from_iter(of_text.iter().flat_map(wanted_words).cloned());
    if words.is_empty() || of_text.len() < 2 && parts == FoundParts::First {
        return;
    }

    let own = Predicate::And(of_text);
    let mut continuation = vec![is_part(), of_parts(&own, true)];
    if parts == FoundParts::First {
        // Indexes find the words, of which such a part has one.
        continuation.extend([Predicate::Or(words), not(of_parts(&own, false))]);
    }
    others.push(Predicate::Or(vec![own, Predicate::And(continuation)]));
    *filter = Predicate::And(others);
}

/// The continuations that match a filter by their own lines, but are not to be found: the parts
/// before them have what it excludes, or are found themselves.
pub(crate) fn surplus_parts(filter: &Predicate, parts: FoundParts) -> Option<Predicate> {
    let (of_text, others) = split_conditions(filter);
    let own = Predicate::And(of_text);
    let is_excluded = has_negation(&own).then(|| not(of_parts(&own, true)));

    // A test of another field may find only this part, such as an id that the first one lacks.
    let tests_own_field = |test: &Predicate| !is_spread(test) && !is_shared(test);
    let is_repeated = parts == FoundParts::First
        && (has_negation(&own) || !wanted_words(&own).is_empty())
        && !others.iter().chain([&own]).any(|it| it.has_test(tests_own_field));

    let reasons = is_excluded.into_iter().chain(is_repeated.then(|| of_parts(&own, false)));
    let reasons = Vec::from_iter(reasons);
    (!reasons.is_empty()).then(|| Predicate::And(vec![is_part(), Predicate::Or(reasons)]))
}

/// The continuations with which a record stops matching a filter, because of a negated word.
pub(crate) fn excluding_parts(filter: &Predicate) -> Option<Predicate> {
    let own = Predicate::And(split_conditions(filter).0);
    let words = Vec::from_iter(words_in(&own, false).into_iter().cloned());
    if words.is_empty() {
        return None;
    }
    let has_stopped = [of_parts(&own, false), not(of_parts(&own, true))];
    Some(Predicate::And([[is_part(), Predicate::Or(words)], has_stopped].concat()))
}

/// Whether a filter may find some parts of a record without the others.
pub(crate) fn tells_parts_apart(filter: &Predicate) -> bool {
    filter.has_test(is_spread)
}

/// Selects continuations. A shard without this attribute drops each test that stands beside it.
pub(crate) fn is_part() -> Predicate {
    Predicate::Field { field: attribute(EARLIER_TEXT_KEY), test: FieldTest::Exists }
}

/// The conditions on words and levels, and the others.
fn split_conditions(filter: &Predicate) -> (Vec<Predicate>, Vec<Predicate>) {
    filter.conditions().into_iter().cloned().partition(|it| it.has_test(is_spread))
}

/// Whether the result of a test may differ between the parts of a record.
fn is_spread(test: &Predicate) -> bool {
    matches!(test, Predicate::Text(_) | Predicate::Field { field: Field::Severity, .. })
}

/// Whether a test has the same result for all parts of a record.
fn is_shared(test: &Predicate) -> bool {
    matches!(
        test,
        Predicate::Signal(_)
            | Predicate::Field { field: Field::Service | Field::Time | Field::Resource(_), .. }
    )
}

fn has_negation(condition: &Predicate) -> bool {
    match condition {
        Predicate::And(all) | Predicate::Or(all) => all.iter().any(has_negation),
        Predicate::Not(inner) => inner.has_test(is_spread),
        _ => false,
    }
}

/// The tests of words that are not negated.
fn wanted_words(condition: &Predicate) -> Vec<&Predicate> {
    words_in(condition, true)
}

/// The tests of the words that a condition wants, or else of those that it negates.
fn words_in(condition: &Predicate, are_wanted: bool) -> Vec<&Predicate> {
    match condition {
        Predicate::And(all) | Predicate::Or(all) => {
            all.iter().flat_map(|inner| words_in(inner, are_wanted)).collect()
        }
        Predicate::Not(inner) => words_in(inner, !are_wanted),
        Predicate::Text(_) if are_wanted => vec![condition],
        _ => Vec::new(),
    }
}

/// A condition as a test of the parts before a continuation, and `with_own` of that too.
fn of_parts(condition: &Predicate, with_own: bool) -> Predicate {
    let each = |all: &[Predicate]| all.iter().map(|inner| of_parts(inner, with_own)).collect();
    match condition {
        Predicate::And(all) => Predicate::And(each(all)),
        Predicate::Or(any) => Predicate::Or(each(any)),
        Predicate::Not(inner) => not(of_parts(inner, with_own)),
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
            let earlier = levels.filter(|level| test.passes_level(*level)).map(has);
            // A runtime may have cut the first line before its level.
            Predicate::Or(with_own.then(|| condition.clone()).into_iter().chain(earlier).collect())
        }
        other => other.clone(),
    }
}

pub(crate) fn not(condition: Predicate) -> Predicate {
    Predicate::Not(Box::new(condition))
}

fn attribute(key: &str) -> Field {
    Field::Attribute(vec![key.to_owned()])
}
