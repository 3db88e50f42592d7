//! Finds the stored values that the comparisons of a query skip because of their type.
//!
//! Indexes and statistics decide most comparisons without reading a value. So a count of its own
//! finds these values. It reads nothing in a shard where the field has only numbers.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::LazyLock;

use needle_sql::{Reason, why_not_compared};
use needle_storage::predicate::{Comparison, Field, FieldTest, Literal, Predicate, Wildcard};

use super::warnings::keys;
use super::whole_records::is_of_parts;
use crate::language::{code_beside_status, is_beside_status};
use crate::services::requests::is_resolved;

const DURATION: &str = "duration";
const NO_UNIT: Reason = "skipped: not a duration with a unit; attr.duration reads a plain number";
const NETWORK: Reason = "compared with a network as text: to find its addresses, write `| where subnet(a, 24):10.0.0.0/24`";

static LACKS_CODE: LazyLock<Predicate> = LazyLock::new(|| {
    let both =
        code_beside_status().map(|field| Predicate::Field { field, test: FieldTest::Exists });
    Predicate::Not(Box::new(Predicate::And(both.into())))
});

/// For each field and reason, the condition for the records with a skipped value.
pub(crate) type SkippedRecords = BTreeMap<(String, Reason), Predicate>;

/// The records in which a predicate skips a value, among those that its other conditions and a
/// filter leave.
pub(crate) fn skipped_records(predicate: &Predicate, filter: &Predicate) -> SkippedRecords {
    let mut found = SkippedRecords::new();
    collect(predicate, &mut filter.conditions(), &mut found);
    found
}

/// Adds the records of another read. A record that both reads skip counts once.
pub(crate) fn unite(all: &mut SkippedRecords, more: SkippedRecords) {
    for (key, records) in more {
        let both = all.remove(&key).into_iter().chain([records]).collect();
        all.insert(key, Predicate::Or(both));
    }
}

/// The comparison that skips what a function of numbers skips in a field.
pub(crate) fn as_number(field: Field) -> Predicate {
    Predicate::compare(field, Comparison::GreaterOrEqual, "0")
}

/// The comparison that skips what a function of `duration` skips.
pub(crate) fn as_duration() -> Predicate {
    Predicate::compare(
        Field::Attribute(vec![DURATION.to_owned()]),
        Comparison::GreaterOrEqual,
        "0s",
    )
}

/// `beside` has the conditions that hold together with the predicate.
fn collect<'p>(
    predicate: &'p Predicate,
    beside: &mut Vec<&'p Predicate>,
    found: &mut SkippedRecords,
) {
    match predicate {
        _ if is_resolved(predicate) || is_beside_status(predicate) || is_of_parts(predicate) => {}
        Predicate::And(all) => {
            let outer = beside.len();
            beside.extend(predicate.conditions());
            all.iter().for_each(|inner| collect(inner, beside, found));
            beside.truncate(outer);
        }
        Predicate::Or(any) => {
            for (place, inner) in any.iter().enumerate() {
                // The word in `status` is not skipped if another key has the code.
                let outer = beside.len();
                let is_status = any.get(place + 1).is_some_and(is_beside_status);
                beside.extend(is_status.then_some(&*LACKS_CODE));
                collect(inner, beside, found);
                beside.truncate(outer);
            }
        }
        Predicate::Not(inner) => collect(inner, beside, found),
        leaf => {
            let Some((name, reason, skipped)) = skipped_by(leaf) else { return };
            found.entry((name.to_owned(), reason)).or_insert_with(|| {
                let others = beside.iter().filter(|other| !compares(other, name));
                Predicate::And([skipped].into_iter().chain(others.copied().cloned()).collect())
            });
        }
    }
}

/// Whether a predicate may skip values of a name.
fn compares(predicate: &Predicate, name: &str) -> bool {
    match predicate {
        _ if is_resolved(predicate) => false,
        Predicate::And(all) | Predicate::Or(all) => all.iter().any(|inner| compares(inner, name)),
        Predicate::Not(inner) => compares(inner, name),
        leaf => comparison(leaf).is_some_and(|(own, ..)| own == name),
    }
}

/// The name, the field and the literal of a comparison that takes only some values.
fn comparison(leaf: &Predicate) -> Option<(&str, &Field, &Literal)> {
    let Predicate::Field { field, test: FieldTest::Compare(order, literal) } = leaf else {
        return None;
    };
    let may_skip = *order != Comparison::Equal || is_network(&literal.text);
    may_skip.then_some((keys(field)?[0].as_str(), field, literal))
}

/// The name that a comparison tests, why it skips values, and the records that have those.
fn skipped_by(leaf: &Predicate) -> Option<(&str, Reason, Predicate)> {
    let (name, field, literal) = comparison(leaf)?;
    let not = |predicate| Predicate::Not(Box::new(predicate));
    let test = |field: &Field, test| Predicate::Field { field: field.clone(), test };
    let is_like = |pattern| test(field, FieldTest::Wildcard(Wildcard::new(pattern)));
    let is_text = Predicate::compare(field.clone(), Comparison::Greater, "");
    if is_network(&literal.text) {
        return Some((name, NETWORK, Predicate::And(vec![is_text, not(is_like("*/*"))])));
    }
    // Null and the empty text are no values.
    let mut all = if literal.number.is_some() {
        let truths = ["true", "false"]
            .map(|truth| Predicate::compare(field.clone(), Comparison::Equal, truth));
        vec![Predicate::Or([is_text].into_iter().chain(truths).collect())]
    } else {
        vec![test(field, FieldTest::Exists), not(is_like(""))]
    };
    all.push(not(Predicate::comparable(field, literal)));
    let is_duration = name == DURATION && literal.duration_ns.is_some();
    all.extend(is_duration.then(|| not(test(&Field::Duration, FieldTest::Exists))));
    Some((name, if is_duration { NO_UNIT } else { why_not_compared(literal) }, Predicate::And(all)))
}

/// Whether a text is a network such as `10.0.0.0/24`.
fn is_network(text: &str) -> bool {
    text.split_once('/').is_some_and(|(address, bits)| {
        address.parse::<IpAddr>().is_ok() && bits.parse::<u8>().is_ok()
    })
}
