//! Writes conditions in the query language.

use std::collections::BTreeSet;

use needle_storage::model::UnixNanos;
use needle_storage::model::conventions::{CUSTOMER, HOST, MACHINE, ZONE};

use crate::analysis::causes::{FailureSign, Names, Party};
use crate::language::{listed, quoted_text, regex_text};

const SECOND_NS: i64 = 1_000_000_000;
/// What the name of an operation has in place of an id.
const ID: &str = "<id>";

/// The condition that a field has one of some values.
pub(super) fn one_of<'t>(field: &str, values: impl IntoIterator<Item = &'t str>) -> String {
    format!("{field}:{}", any(values.into_iter().map(listed)))
}

/// The condition that one of some holds. Each stands once.
pub(super) fn any(conditions: impl IntoIterator<Item = String>) -> String {
    let all = Vec::from_iter(BTreeSet::from_iter(conditions));
    if all.len() > 1 { format!("({})", all.join(" OR ")) } else { all.concat() }
}

/// The condition that a field has the name of an operation, with any ids.
pub(super) fn named(field: &str, name: &str) -> String {
    if !name.contains(ID) {
        return one_of(field, [name]);
    }
    let parts = Vec::from_iter(name.split(ID).map(regex::escape));
    format!("{field}:{}", regex_text(&format!(r"^{}(\?|$)", parts.join("[^/]+"))))
}

/// The conditions for the words of a statement that are not masked.
pub(super) fn words(statement: &str) -> Vec<String> {
    let is_constant = |token: &&str| !token.contains('<') && token.contains(char::is_alphabetic);
    let tokens = statement.split(' ').filter(is_constant);
    tokens.map(|token| quoted_text(token.trim_matches(|it: char| !it.is_alphanumeric()))).collect()
}

pub(super) fn failed(sign: FailureSign) -> String {
    match sign {
        FailureSign::SpanStatus => "status:error".to_owned(),
        FailureSign::Level => "level>=error".to_owned(),
        FailureSign::Warning => "level:warn".to_owned(),
        FailureSign::Exception => "has:exception".to_owned(),
        FailureSign::Response => "is:failure".to_owned(),
        FailureSign::Code(code) => format!("status:{code}"),
    }
}

/// The condition for the records of a party, by the keys under which they name it.
pub(super) fn of_party(names: &Names, party: Party) -> String {
    let (name, keys): (_, Vec<_>) = match party {
        Party::Caller(name) => return one_of("service", [names.text(name)]),
        Party::Zone(name) => (name, ZONE.keys().collect()),
        Party::Machine(name) => (name, MACHINE.keys().chain(HOST.keys()).collect()),
        Party::Customer(name) => (name, CUSTOMER.keys().collect()),
    };
    let keys = keys.into_iter().filter(|key| names.is_value_of(key, name));
    any(keys.map(|key| one_of(&listed(key), [names.text(name)])))
}

/// A round value that all `bad` values reach, and as few `good` ones as possible. It is above
/// `limit`, and leaves room for the bad values that a sample lacks.
pub(super) fn threshold(
    limit: i64,
    bad: impl Iterator<Item = i64>,
    good: impl Iterator<Item = i64>,
) -> i64 {
    let least = bad.min().unwrap_or(0).max(1);
    let below = good.chain([limit]).filter(|value| *value < least).fold(least / 2, i64::max);
    roundest(below, below.midpoint(least).max(below + 1))
}

/// The first of the numbers with the most trailing zeros that are above `low`, up to `high`.
fn roundest(low: i64, high: i64) -> i64 {
    let next = |power| (low / 10_i64.pow(power) + 1).saturating_mul(10_i64.pow(power));
    (0..=10).rev().map(next).find(|value| *value <= high).unwrap_or(high)
}

/// A duration without rounding.
pub(super) fn duration(nanos: i64) -> String {
    match nanos {
        SECOND_NS.. => format!("{}s", nanos as f64 / 1e9),
        _ => format!("{}ms", nanos as f64 / 1e6),
    }
}

/// The condition for the records from `first` on. It leaves out an `earlier` time.
pub(super) fn since(first: UnixNanos, earlier: UnixNanos) -> String {
    let earlier = earlier.max(first.saturating_add_signed(-SECOND_NS));
    format!("timestamp>={}", time_between(earlier, first))
}

/// The condition for the records up to `last`. It leaves out a `later` time.
pub(super) fn until(last: UnixNanos, later: UnixNanos) -> String {
    format!("timestamp<{}", time_between(last, later.min(last.saturating_add_signed(SECOND_NS))))
}

fn time_between(low: UnixNanos, high: UnixNanos) -> jiff::Timestamp {
    let nanos = roundest(low.since(UnixNanos(0)), high.since(UnixNanos(0)));
    jiff::Timestamp::from_nanosecond(nanos.into()).expect("64 bits of nanoseconds are in its range")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_threshold_is_round_and_between_the_good_and_the_bad_values() {
        for (limit, bad, good, expected) in [
            (40, [412, 450], [11, 15], 300),
            (40, [412, 450], [11, 371], 380),
            (40, [412, 450], [411, 900], 412),
            (400, [412, 450], [11, 15], 401),
            (0, [0, 1], [0, 0], 1),
        ] {
            assert_eq!(threshold(limit, bad.into_iter(), good.into_iter()), expected);
        }
    }
}
