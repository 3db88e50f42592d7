//! Evaluates alternatives on one value, as in `user.id:(1 OR 2 OR 3)`. The cost for a text or a
//! number does not grow with the number of tests for equality.

use std::collections::{HashMap, HashSet};

use super::value_test::value_holds;
use super::{Comparison, FieldTest};
use crate::{ColumnValue, ValueKind};

/// Tests of which one must match.
#[derive(Default)]
pub(super) struct ValueSet<'t> {
    all: &'t [&'t FieldTest],
    /// The tests for equality, by their texts and by their numbers.
    texts: HashSet<&'t str, ahash::RandomState>,
    numbers: HashMap<u64, Vec<&'t FieldTest>, ahash::RandomState>,
    /// Those of the texts that a query may follow.
    paths: HashSet<&'t str, ahash::RandomState>,
    others: Vec<&'t FieldTest>,
}

impl<'t> ValueSet<'t> {
    pub(super) fn of(all: &'t [&'t FieldTest]) -> ValueSet<'t> {
        let mut set = ValueSet { all, ..ValueSet::default() };
        for test in all {
            match test.of_whole() {
                FieldTest::Compare(Comparison::Equal, literal) if all.len() > 1 => {
                    set.texts.insert(&literal.text);
                    if matches!(test, FieldTest::OfPath(_)) {
                        set.paths.insert(&literal.text);
                    }
                    if let Some(number) = literal.number {
                        set.numbers.entry(key_of(number)).or_default().push(test);
                    }
                }
                _ => set.others.push(test),
            }
        }
        set
    }

    pub(super) fn holds(&self, value: ColumnValue<'_>) -> bool {
        let any = |tests: &[&FieldTest]| tests.iter().any(|test| value_holds(test, value));
        match value.kind() {
            _ if self.texts.is_empty() => any(self.all),
            ValueKind::String => {
                self.texts.contains(&*value.text()) || self.has_path(value) || any(&self.others)
            }
            ValueKind::Int | ValueKind::Double => {
                // Large integers that differ may be the same double, so the test decides.
                let near = value.number().and_then(|number| self.numbers.get(&key_of(number)));
                near.is_some_and(|tests| any(tests)) || any(&self.others)
            }
            _ => any(self.all),
        }
    }

    fn has_path(&self, value: ColumnValue<'_>) -> bool {
        !self.paths.is_empty()
            && value.before_query().is_some_and(|path| self.paths.contains(&*path.text()))
    }
}

/// The sum turns -0 into 0.
fn key_of(number: f64) -> u64 {
    (number + 0.0).to_bits()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Value;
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
