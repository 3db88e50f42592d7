//! Evaluates a comparison on a whole column of numbers.

use std::cmp::Ordering;

use arrow::buffer::BooleanBuffer;

use super::literal::order_of_integers;
use super::{Comparison, FieldTest, Predicate};
use crate::{Number, NumberColumn, Numbers, Unit};

impl Predicate {
    /// [`Predicate::matches_value`] for each row; none unless it only compares with numbers.
    pub fn matches_numbers(&self, column: &NumberColumn) -> Option<BooleanBuffer> {
        let rows = column.numbers.array().len();
        match self {
            Predicate::And(all) => all.iter().try_fold(BooleanBuffer::new_set(rows), |left, it| {
                Some(&left & &it.matches_numbers(column)?)
            }),
            Predicate::Or(any) => {
                any.iter().try_fold(BooleanBuffer::new_unset(rows), |left, it| {
                    Some(&left | &it.matches_numbers(column)?)
                })
            }
            Predicate::Not(inner) => Some(!&inner.matches_numbers(column)?),
            Predicate::Field { test, .. } => passing_numbers(test, column),
            _ => None,
        }
    }
}

/// For each row, whether it has a number that passes a test; none unless that compares numbers.
pub(super) fn passing_numbers(test: &FieldTest, column: &NumberColumn) -> Option<BooleanBuffer> {
    let FieldTest::Compare(comparison, literal) = test else { return None };
    let NumberColumn { unit, numbers } = column;
    let passing = match (unit, numbers) {
        (Unit::Time, _) => return None,
        (Unit::Duration, _) => {
            let wanted = Number::Double(literal.duration_ns.or(literal.number)?);
            let passes = |row| comparison.matches(numbers.get(row).order(wanted));
            BooleanBuffer::collect_bool(numbers.array().len(), passes)
        }
        (Unit::None, Numbers::Ints(ints))
            if order_of_integers("0", &literal.text).and(literal.number).is_some() =>
        {
            compared(ints.values(), *comparison, literal.text.parse().ok()?)
        }
        (Unit::None, _) => compared(numbers.doubles().values(), *comparison, literal.number?),
    };
    Some(match numbers.nulls() {
        Some(nulls) => &passing & nulls.inner(),
        None => passing,
    })
}

fn compared<T: Copy + PartialOrd>(
    values: &[T],
    comparison: Comparison,
    wanted: T,
) -> BooleanBuffer {
    let [below, at, above] =
        [Ordering::Less, Ordering::Equal, Ordering::Greater].map(|it| comparison.matches(it));
    // The loop has no branch, because the results are not predictable.
    BooleanBuffer::collect_bool(values.len(), |row| {
        let value = values[row];
        below & (value < wanted) | at & (value == wanted) | above & (value > wanted)
    })
}
