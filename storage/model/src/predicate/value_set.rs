//! Evaluates alternatives on one value, as in `user.id:(1 OR 2 OR 3)`. The cost does not grow with
//! the number of tests for equality.

use std::collections::{HashMap, HashSet};

use super::value_test::value_holds;
use super::{Comparison, FieldTest};
use crate::{ColumnValue, Value, ValueKind};

/// Tests of which one must match.
#[derive(Default)]
pub(super) struct ValueSet<'t> {
    all: &'t [&'t FieldTest],
    /// The tests for equality, by their texts and by their numbers.
    texts: HashSet<&'t str, ahash::RandomState>,
    numbers: HashMap<u64, Vec<&'t FieldTest>, ahash::RandomState>,
    /// Those of them that a boolean may equal.
    booleans: Vec<&'t FieldTest>,
    /// Those of the texts that a query may follow.
    paths: HashSet<&'t str, ahash::RandomState>,
    others: Vec<&'t FieldTest>,
    /// Whether one of them is [`FieldTest::Exists`].
    pub(super) tests_presence: bool,
}

impl<'t> ValueSet<'t> {
    pub(super) fn of(all: &'t [&'t FieldTest]) -> ValueSet<'t> {
        let tests_presence = all.iter().any(|test| matches!(test, FieldTest::Exists));
        let mut set = ValueSet { all, tests_presence, ..ValueSet::default() };
        if all.len() == 1 {
            return set;
        }
        for test in all {
            match test.of_whole() {
                FieldTest::Compare(Comparison::Equal, literal) => {
                    set.texts.insert(&literal.text);
                    if matches!(test, FieldTest::OfPath(_)) {
                        set.paths.insert(&literal.text);
                    }
                    if let Some(number) = literal.number {
                        set.numbers.entry(key_of(number)).or_default().push(test);
                    }
                    if ["true", "false"].iter().any(|it| literal.text.eq_ignore_ascii_case(it)) {
                        set.booleans.push(test);
                    }
                }
                _ => set.others.push(test),
            }
        }
        set
    }

    pub(super) fn holds(&self, value: ColumnValue<'_>) -> bool {
        if self.texts.is_empty() {
            return passes_any(self.all, value);
        }
        self.has_equal(value) || self.has_path(value) || passes_any(&self.others, value)
    }

    pub(super) fn holds_owned(&self, value: &Value) -> bool {
        self.holds(ColumnValue::Text(value.kind(), &value.text()))
    }

    /// Whether a value, or a member of a list, passes one of the tests for equality.
    fn has_equal(&self, value: ColumnValue<'_>) -> bool {
        match value.kind() {
            ValueKind::Empty => false,
            ValueKind::Bool => passes_any(&self.booleans, value),
            ValueKind::Int | ValueKind::Double => {
                // Large integers that differ may be the same double, so the test decides.
                let near = value.number().and_then(|number| self.numbers.get(&key_of(number)));
                near.is_some_and(|tests| passes_any(tests, value))
            }
            _ if self.texts.contains(&*value.text()) => true,
            ValueKind::Array => {
                let Value::Array(members) = value.to_value() else { return false };
                members.iter().any(|it| self.has_equal(ColumnValue::Text(it.kind(), &it.text())))
            }
            ValueKind::String | ValueKind::Bytes | ValueKind::Map => false,
        }
    }

    fn has_path(&self, value: ColumnValue<'_>) -> bool {
        !self.paths.is_empty()
            && value.before_query().is_some_and(|path| self.paths.contains(&*path.text()))
    }
}

fn passes_any(tests: &[&FieldTest], value: ColumnValue<'_>) -> bool {
    tests.iter().any(|test| value_holds(test, value))
}

/// The sum turns -0 into 0.
fn key_of(number: f64) -> u64 {
    (number + 0.0).to_bits()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::predicate::Literal;

    #[test]
    fn a_set_matches_what_one_of_its_tests_matches() {
        let texts =
            ["0", "-0.0", "1", "1.0", "9007199254740992", "9007199254740993", "true", "[1]"];
        let values =
            texts.map(|text| [Value::from_json(text).unwrap(), Value::String(text.into())]);
        for (text, other) in texts.into_iter().flat_map(|text| [(text, "-9"), (text, "1")]) {
            let equal = FieldTest::Compare(Comparison::Equal, Literal::of(text));
            let tests = [&equal, &FieldTest::Compare(Comparison::Less, Literal::of(other))];
            for value in values.as_flattened() {
                let value = ColumnValue::Text(value.kind(), &value.text());
                let expected = tests.iter().any(|test| value_holds(test, value));
                assert_eq!(ValueSet::of(&tests).holds(value), expected, "{value:?} {tests:?}");
            }
        }
    }
}
