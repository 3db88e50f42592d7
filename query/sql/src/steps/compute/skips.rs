//! Finds the values that an operation has skipped because of their type.

use arrow::array::{Array as _, ArrayRef, AsArray as _};
use needle_storage::model::{Scalar, Unit};
use needle_storage::predicate::{Comparison, FieldTest, Literal, Predicate};

use super::arguments::Arguments;
use super::arithmetic::{is_unclear_duration, order, quantity, quantity_with_unit, unit_of};
use super::operation::{Operation, Reading};
use crate::skipped::{self, Reason, SkipCounts, why_not_compared};
use crate::steps::tree::Function;

impl Operation {
    /// Whether it takes only values of some types.
    pub(crate) fn may_skip(&self) -> bool {
        match self {
            Operation::Call(function) => function.may_skip(),
            Operation::Test(test) => ordering(test).is_some(),
            Operation::Compare(comparison) => *comparison != Comparison::Equal,
            other => matches!(other, Operation::Quantity(_)),
        }
    }

    /// Adds the rows that are `wanted`, for which it has computed `result`.
    pub(super) fn count_skips(
        &self,
        operands: &Arguments<'_>,
        result: &ArrayRef,
        wanted: impl Fn(usize) -> bool,
        counts: &mut SkipCounts,
    ) {
        let shows_skips = !matches!(
            self,
            Operation::Quantity(Reading::Numbers) | Operation::Call(Function::Length)
        );
        let truths = result.as_boolean_opt();
        let has_result = |row| truths.map_or_else(|| result.is_valid(row), |it| it.value(row));
        let comparable = if let Operation::Test(test) = self { comparable(test) } else { None };
        for row in (0..result.len()).filter(|row| operands.are_valid(*row) && wanted(*row)) {
            if shows_skips && has_result(row) {
                counts.has_counted = true;
                continue;
            }
            // As in conditions, an empty text is no value.
            if operands.all(row).any(|it| matches!(it, Scalar::Text(text) if text.is_empty())) {
                continue;
            }
            let first = operands.get(0, row);
            let skip = match &comparable {
                Some((_, literal)) if literal.number.is_some() && first.number().is_some() => None,
                Some((test, literal)) => {
                    (!test.matches_value(&first)).then(|| (0, why_not_compared(literal)))
                }
                None => self.why_skipped(&first, operands.second(row).as_ref()),
            };
            counts.has_counted |= skip.is_none();
            skip.into_iter().for_each(|skip| *counts.skipped.entry(skip).or_default() += 1);
        }
    }

    /// The place of the operand that has the wrong type, and the reason.
    fn why_skipped(
        &self,
        first: &Scalar<'_>,
        second: Option<&Scalar<'_>>,
    ) -> Option<(usize, Reason)> {
        let reason = match self {
            Operation::Quantity(Reading::Numbers) if quantity(first).is_some() => return None,
            Operation::Quantity(_) => match quantity_with_unit(first) {
                Some((Unit::Duration, _)) => skipped::DURATION_TEXT,
                Some((Unit::Time, _)) => skipped::TIME_TEXT,
                _ => why_no_number(first),
            },
            Operation::Compare(comparison) => {
                order(first, *comparison, second?).is_none().then_some(skipped::OTHER_TYPE)?
            }
            Operation::Call(Function::Length) => {
                matches!(first, Scalar::Json(_)).then_some(skipped::AS_JSON)?
            }
            Operation::Call(Function::Duration) => skipped::NO_DURATION,
            Operation::Call(Function::Bytes) => skipped::NO_SIZE,
            Operation::Call(Function::Subnet) => skipped::NO_ADDRESS,
            Operation::Call(function) => return why_not_computed(function, first, second),
            _ => return None,
        };
        Some((0, reason))
    }
}

/// A division by 0 and the logarithm of 0 have no result either, but skip nothing.
fn why_not_computed(
    function: &Function,
    first: &Scalar<'_>,
    second: Option<&Scalar<'_>>,
) -> Option<(usize, Reason)> {
    if is_unclear_duration(first, second) {
        return Some((0, skipped::UNCLEAR_DURATION));
    }
    if second.is_some_and(|second| is_unclear_duration(second, Some(first))) {
        return Some((1, skipped::UNCLEAR_DURATION));
    }
    let Some((unit, _)) = quantity_with_unit(first) else { return Some((0, why_no_number(first))) };
    let Some(second) = second else {
        return (unit == Unit::Time).then_some((0, skipped::NO_NUMBER));
    };
    match quantity_with_unit(second) {
        Some((other, _)) => {
            unit_of(function, unit, other).is_none().then_some((0, skipped::OTHER_TYPE))
        }
        None => Some((1, why_no_number(second))),
    }
}

fn why_no_number(value: &Scalar<'_>) -> Reason {
    if matches!(value, Scalar::Json(_)) { skipped::LIST } else { skipped::NO_NUMBER }
}

/// The first comparison by order in a test.
fn ordering(test: &Predicate) -> Option<&Predicate> {
    match test {
        Predicate::And(all) | Predicate::Or(all) => all.iter().find_map(ordering),
        Predicate::Field { test: FieldTest::Compare(Comparison::Equal, _), .. } => None,
        Predicate::Field { test: FieldTest::Compare(..), .. } => Some(test),
        _ => None,
    }
}

/// The test whether a value is below or above the literal of a comparison, and that literal.
fn comparable(test: &Predicate) -> Option<(Predicate, &Literal)> {
    let Predicate::Field { field, test: FieldTest::Compare(_, literal) } = ordering(test)? else {
        return None;
    };
    Some((Predicate::comparable(field, literal), literal))
}
