//! Lets a filter match a record whose lines came in several requests.
//!
//! The level, the words and the exception of such a record are *spread*: they stand in different
//! parts. Each continuation has a copy of what the parts before it had. It matches if it is the
//! first part with which the record does, so the record is found once. A part knows nothing of
//! later ones, so the query engine looks up those that have what a filter negates.
//!
//! A filter that tests only the level stays as it is, because summaries and rollups answer it.

use needle_storage::model::conventions::EXCEPTION_TYPE;
use needle_storage::model::{EARLIER_LEVEL_KEY, EARLIER_TEXT_KEY, Severity};
use needle_storage::predicate::{Comparison, Field, FieldTest, Predicate, RecordFilter, TextTest};

use crate::language::lowercase_words;

/// A continuation has the type of the exception there that the parts before it name.
const EARLIER_TYPE_KEY: &str = "error.type";

/// Which continuations of a matching record a filter finds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FoundParts {
    /// The first with which the record matches.
    First,
    /// That and all later ones. The last of them has the whole stack trace.
    AllLater,
}

/// Which parts of a record a condition is tested on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TestedParts {
    /// A continuation and those before it.
    SoFar,
    /// Those before a continuation.
    Earlier,
    /// The same, but an id counts for nothing: the continuation may be the first to have it.
    SurelyEarlier,
}

/// Adds the continuations to a filter that asks for a word or an exception.
pub(crate) fn add_continuations(filter: &mut Predicate, parts: FoundParts) {
    let (spread, mut others) = split_conditions(filter);
    let wanted = Vec::from_iter(spread.iter().flat_map(|it| contents_in(it, true)).cloned());
    if wanted.is_empty() || spread.len() < 2 && parts == FoundParts::First {
        return;
    }

    let own = Predicate::And(spread);
    let mut continuation = vec![is_part(), of_parts(&own, TestedParts::SoFar)];
    if parts == FoundParts::First {
        // Indexes find the words, of which such a part has one.
        continuation.extend([Predicate::Or(wanted), not(of_parts(&own, TestedParts::Earlier))]);
    }
    others.push(Predicate::Or(vec![own, Predicate::And(continuation)]));
    *filter = Predicate::And(others);
}

/// The continuations that match a filter by their own lines, but are not to be found: the parts
/// before them have what it excludes, or are found themselves.
pub(crate) fn surplus_parts(filter: &Predicate, parts: FoundParts) -> Option<Predicate> {
    let (spread, others) = split_conditions(filter);
    let own = Predicate::And(spread);
    if [true, false].iter().all(|are_wanted| contents_in(&own, *are_wanted).is_empty()) {
        return None;
    }
    let is_excluded = has_negation(&own).then(|| not(of_parts(&own, TestedParts::SoFar)));

    // A test of another field may find only this part.
    let is_once = parts == FoundParts::First
        && !others.iter().any(|it| it.has_test(|test| !is_shared(test)))
        && !own.has_test(|test| {
            !is_spread(test) && !is_shared(test) && !matches!(test, Predicate::Id(_))
        });
    let is_repeated = is_once.then(|| of_parts(&own, TestedParts::SurelyEarlier));

    let reasons = Vec::from_iter(is_excluded.into_iter().chain(is_repeated));
    (!reasons.is_empty()).then(|| Predicate::And(vec![is_part(), Predicate::Or(reasons)]))
}

/// The continuations that have what a filter negates, so that their record stops matching it.
pub(crate) fn excluding_parts(filter: &Predicate) -> Option<Predicate> {
    let own = Predicate::And(split_conditions(filter).0);
    let negated = Vec::from_iter(contents_in(&own, false).into_iter().cloned());
    (!negated.is_empty()).then(|| {
        let matched = of_parts(&own, TestedParts::Earlier);
        let matches = of_parts(&own, TestedParts::SoFar);
        Predicate::And(vec![is_part(), Predicate::Or(negated), matched, not(matches)])
    })
}

/// A filter that tests each continuation together with the parts before it.
pub fn with_earlier_parts(filter: &Predicate) -> Predicate {
    let of_others = Predicate::And(vec![not(is_part()), filter.clone()]);
    let of_continuations = Predicate::And(vec![is_part(), of_parts(filter, TestedParts::SoFar)]);
    Predicate::Or(vec![of_others, of_continuations])
}

/// The filter of a reader, which hides a continuation if it hides the parts before it.
pub fn reader_filter_with_earlier_parts(filter: RecordFilter) -> RecordFilter {
    if !tells_parts_apart(filter.predicate()) {
        return filter;
    }
    RecordFilter::new(filter.text(), with_earlier_parts(filter.predicate()))
}

/// Whether a filter may find some parts of a record without the others.
pub(crate) fn tells_parts_apart(filter: &Predicate) -> bool {
    filter.has_test(is_spread)
}

/// Selects continuations. A shard without this attribute drops each test that stands beside it.
pub(crate) fn is_part() -> Predicate {
    has_attribute(EARLIER_TEXT_KEY, FieldTest::Exists)
}

/// Whether a condition was added for continuations, and is not what the user has typed.
pub(crate) fn is_of_parts(condition: &Predicate) -> bool {
    let Predicate::And(all) = condition else { return false };
    matches!(
        all.first(),
        Some(Predicate::Field { field: Field::Attribute(keys), .. }) if keys == &[EARLIER_TEXT_KEY]
    )
}

/// Selects the continuations whose record has its level in an earlier part.
pub(crate) fn has_earlier_level() -> Predicate {
    has_attribute(EARLIER_LEVEL_KEY, FieldTest::Exists)
}

pub(crate) fn not(condition: Predicate) -> Predicate {
    Predicate::Not(Box::new(condition))
}

/// The conditions with a spread test, and the others.
fn split_conditions(filter: &Predicate) -> (Vec<Predicate>, Vec<Predicate>) {
    filter.conditions().into_iter().cloned().partition(|it| it.has_test(is_spread))
}

fn is_spread(test: &Predicate) -> bool {
    of_earlier_parts(test).is_some()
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

/// The tests of the words and exceptions that a condition wants, or else of those that it negates.
fn contents_in(condition: &Predicate, are_wanted: bool) -> Vec<&Predicate> {
    match condition {
        Predicate::And(all) | Predicate::Or(all) => {
            all.iter().flat_map(|inner| contents_in(inner, are_wanted)).collect()
        }
        Predicate::Not(inner) => contents_in(inner, !are_wanted),
        Predicate::Field { field: Field::Severity, .. } => Vec::new(),
        test if are_wanted && is_spread(test) => vec![test],
        _ => Vec::new(),
    }
}

/// A condition as a test that a continuation passes if these parts do.
fn of_parts(condition: &Predicate, parts: TestedParts) -> Predicate {
    let each = |all: &[Predicate]| all.iter().map(|inner| of_parts(inner, parts)).collect();
    match condition {
        Predicate::And(all) => Predicate::And(each(all)),
        Predicate::Or(any) => Predicate::Or(each(any)),
        Predicate::Not(inner) => not(of_parts(inner, parts)),
        Predicate::Id(_) if parts == TestedParts::SurelyEarlier => Predicate::Or(Vec::new()),
        test => match of_earlier_parts(test) {
            Some(earlier) if parts == TestedParts::SoFar => {
                Predicate::Or(vec![test.clone(), earlier])
            }
            earlier => earlier.unwrap_or_else(|| test.clone()),
        },
    }
}

/// What a continuation passes if the parts before it pass a test. None unless the test is spread.
fn of_earlier_parts(test: &Predicate) -> Option<Predicate> {
    Some(match test {
        Predicate::Text(words)
        | Predicate::Field { field: Field::Body, test: FieldTest::Text(words) } => {
            has_attribute(EARLIER_TEXT_KEY, FieldTest::Text(words.clone()))
        }
        Predicate::Field {
            field: Field::Body,
            test: FieldTest::Compare(Comparison::Equal, it),
        } => {
            let phrase = TextTest::Phrase(lowercase_words(&it.text));
            has_attribute(EARLIER_TEXT_KEY, FieldTest::Text(phrase))
        }
        Predicate::Field { field: Field::Severity, test } => {
            let levels = (Severity::TRACE.0..=Severity::FATAL.0).step_by(4).map(Severity);
            let field = || Field::Attribute(vec![EARLIER_LEVEL_KEY.to_owned()]);
            let has =
                |level: Severity| Predicate::compare(field(), Comparison::Equal, level.level());
            Predicate::Or(levels.filter(|level| test.passes_level(*level)).map(has).collect())
        }
        Predicate::HasException => has_attribute(EARLIER_TYPE_KEY, FieldTest::Exists),
        Predicate::Field { field: Field::Any(keys) | Field::Anywhere(keys), test }
            if keys.first().is_some_and(|key| key == EXCEPTION_TYPE.standard[0]) =>
        {
            has_attribute(EARLIER_TYPE_KEY, test.clone())
        }
        _ => return None,
    })
}

fn has_attribute(key: &str, test: FieldTest) -> Predicate {
    Predicate::Field { field: Field::Attribute(vec![key.to_owned()]), test }
}
