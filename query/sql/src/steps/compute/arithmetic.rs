//! Computes with numbers, times and durations, and orders values.

use std::borrow::Cow;
use std::cmp::Ordering;

use needle_storage::model::{Number, Scalar, Unit};
use needle_storage::predicate::{Comparison, quantity_in};

use super::column::wide;
use crate::steps::tree::Function;

/// The number of a value, also of one that is written as text.
pub(super) fn quantity(value: &Scalar<'_>) -> Option<(Unit, Number)> {
    Unit::split(value).or_else(|| Some((Unit::None, value.number()?)))
}

/// The number of a value, also of a duration or a time that is written as text.
pub(super) fn quantity_with_unit(value: &Scalar<'_>) -> Option<(Unit, Number)> {
    match value {
        Scalar::Text(text) => quantity(&quantity_in(text)?),
        other => quantity(other),
    }
}

/// Whether an operand is a duration in a text that stands where a plain number could. Arithmetic
/// skips it, so that no result mixes the two. In `t / 1s`, only a duration has a result.
pub(super) fn is_unclear_duration(operand: &Scalar<'_>, other: Option<&Scalar<'_>>) -> bool {
    let unit = |value| quantity_with_unit(value).map(|(unit, _)| unit);
    let is_text = |value| matches!(value, &Scalar::Text(_)) && unit(value) == Some(Unit::Duration);
    is_text(operand) && other.is_none_or(|it| is_text(it) || unit(it) == Some(Unit::None))
}

/// The unit of the result of an operator; none if it does not take operands with these units.
pub(super) fn unit_of(operator: &Function, left: Unit, right: Unit) -> Option<Unit> {
    use Function::{Add, Divide, Multiply, Remainder, Subtract};
    Some(match (operator, left, right) {
        (_, Unit::None, Unit::None) | (Divide, Unit::Duration, Unit::Duration) => Unit::None,
        (Add | Subtract | Remainder, Unit::Duration, Unit::Duration)
        | (Subtract, Unit::Time, Unit::Time)
        | (Remainder, Unit::Time, Unit::Duration)
        | (Multiply | Divide, Unit::Duration, Unit::None)
        | (Multiply, Unit::None, Unit::Duration) => Unit::Duration,
        (Add | Subtract, Unit::Time, Unit::Duration) | (Add, Unit::Duration, Unit::Time) => {
            Unit::Time
        }
        _ => return None,
    })
}

/// `left + right` and the other operators; none for wrong types and for a division by 0.
pub(super) fn calculate(
    operator: &Function,
    left: &Scalar<'_>,
    right: &Scalar<'_>,
) -> Option<Scalar<'static>> {
    use Function::{Add, Divide, Multiply, Subtract};
    let is_unclear =
        || is_unclear_duration(left, Some(right)) || is_unclear_duration(right, Some(left));
    let (left_unit, left) = quantity_with_unit(left)?;
    let (right_unit, right) = quantity_with_unit(right)?;
    let unit = unit_of(operator, left_unit, right_unit)?;
    if left_unit.max(right_unit) == Unit::Duration && is_unclear() {
        return None;
    }
    // A double has too few digits for the nanoseconds of a time.
    let whole = |number: Number| match number {
        Number::Double(nanos) if unit == Unit::Time => Number::Double(nanos.round()).narrowed(),
        other => other,
    };
    let number = match (operator, whole(left), whole(right)) {
        (Divide, ..) => Number::Double(left.as_f64() / right.as_f64()),
        (_, Number::Int(left), Number::Int(right)) => {
            let (left, right) = (i128::from(left), i128::from(right));
            let exact = match operator {
                Add => left + right,
                Subtract => left - right,
                Multiply => left * right,
                _ => left.checked_rem(right)?,
            };
            wide(exact).number()?
        }
        (Add, ..) => Number::Double(left.as_f64() + right.as_f64()),
        (Subtract, ..) => Number::Double(left.as_f64() - right.as_f64()),
        (Multiply, ..) => Number::Double(left.as_f64() * right.as_f64()),
        _ => Number::Double(left.as_f64() % right.as_f64()),
    };
    Some(unit.of(number))
}

/// `abs`, `round`, `floor` or `log2` of a value.
pub(super) fn of_number(
    function: &Function,
    value: &Scalar<'_>,
    decimals: Option<&Scalar<'_>>,
) -> Option<Scalar<'static>> {
    let (unit, number) = quantity(value).filter(|(unit, _)| *unit != Unit::Time)?;
    Some(unit.of(match (function, number, decimals) {
        (Function::Log2, ..) => return Some(Unit::None.of(Number::Double(number.as_f64().log2()))),
        (Function::Round, _, Some(decimals)) => {
            let scale = 10_f64.powf(decimals.number()?.as_f64().round());
            Number::Double((number.as_f64() * scale).round() / scale)
        }
        (Function::Abs, Number::Int(number), _) => wide(i128::from(number).abs()).number()?,
        (_, Number::Int(_), _) => number,
        (Function::Abs, Number::Double(number), _) => Number::Double(number.abs()),
        (Function::Round, Number::Double(number), _) => Number::Double(number.round()).narrowed(),
        (_, Number::Double(number), _) => Number::Double(number.floor()).narrowed(),
    }))
}

/// The order of two values: as numbers, durations or times if both are, as texts if neither is a
/// number. None if their types do not allow the comparison.
pub(super) fn order(
    left: &Scalar<'_>,
    comparison: Comparison,
    right: &Scalar<'_>,
) -> Option<Ordering> {
    let as_texts = || Some(left.text()?.cmp(&right.text()?));
    let as_quantities = || {
        let (left_unit, left_number) = quantity_with_unit(left)?;
        let (right_unit, right_number) = quantity_with_unit(right)?;
        // A plain number counts nanoseconds beside a duration, but not beside a text such as `12s`.
        let are_nanos = left_unit.max(right_unit) == Unit::Duration
            && quantity(left).and(quantity(right)).is_some();
        (left_unit == right_unit || are_nanos).then(|| left_number.order(right_number))
    };
    match (left, right) {
        (Scalar::Bool(_), _) | (_, Scalar::Bool(_)) if comparison != Comparison::Equal => None,
        // Two ids of many digits may be one double.
        (Scalar::Text(_), Scalar::Text(_)) if comparison == Comparison::Equal => as_texts(),
        _ => as_quantities()
            .or_else(|| quantity(left).or(quantity(right)).is_none().then(as_texts)?),
    }
}

/// Whether a value is neither null, false, 0 nor empty.
pub(crate) fn holds(value: &Scalar<'_>) -> bool {
    match value {
        Scalar::Null => false,
        Scalar::Bool(truth) => *truth,
        Scalar::Number(number) | Scalar::Duration(number) => number.as_f64() != 0.0,
        Scalar::Text(text) => !text.is_empty(),
        Scalar::Time(_) | Scalar::Json(_) => true,
    }
}

/// The text that equal values share: 200, 200.0 and "200" are one value.
pub(super) fn identity<'a>(value: &'a Scalar<'_>) -> Option<Cow<'a, str>> {
    match value {
        Scalar::Number(number) | Scalar::Duration(number) => {
            Some(Scalar::Number(number.narrowed()).text()?.into_owned().into())
        }
        other => other.text(),
    }
}

/// Bytes whose order is that of the values: numbers as numbers, also in a text, then the durations
/// and the times in texts, and then the other texts. Null has none.
pub(super) fn sort_key(value: &Scalar<'_>) -> Option<Vec<u8>> {
    let Some((unit, number)) = quantity_with_unit(value) else {
        return Some([&[u8::MAX], value.text()?.as_bytes()].concat());
    };
    Some(match value {
        Scalar::Text(text) => [&number_key(unit as u8, number), text.as_bytes()].concat(),
        _ => number_key(0, number).to_vec(),
    })
}

/// Bytes in the order of a class, and then of a number.
#[inline]
pub(super) fn number_key(class: u8, number: Number) -> [u8; 11] {
    // With these bits flipped, doubles are ordered as unsigned integers (IEEE 754, totalOrder).
    let nearest = number.as_f64() + 0.0;
    let bits = if nearest < 0.0 { !nearest.to_bits() } else { nearest.to_bits() | 1 << 63 };
    // An integer is at most 512 from its nearest double.
    let rest = match number {
        Number::Int(exact) if exact.unsigned_abs() > 1 << f64::MANTISSA_DIGITS => {
            i128::from(exact) - nearest as i128
        }
        _ => 0,
    };
    let rest = u16::try_from(rest + 1_024).expect("a double has 53 of 63 bits");
    let mut key = [class; 11];
    key[1..9].copy_from_slice(&bits.to_be_bytes());
    key[9..].copy_from_slice(&rest.to_be_bytes());
    key
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_sort_exactly_and_before_words() {
        let sorted = [
            Scalar::double(-1e300),
            Scalar::int(i64::MIN),
            Scalar::double(-0.5),
            Scalar::int(0),
            Scalar::Text("9".into()),
            Scalar::double(9.5),
            Scalar::Text("100".into()),
            Scalar::int(i64::MAX - 1),
            Scalar::int(i64::MAX),
            Scalar::double(1e19),
            Scalar::Text("".into()),
            Scalar::Text("a".into()),
        ];
        let keys: Vec<_> = sorted.iter().map(sort_key).collect();
        assert!(keys.is_sorted_by(|one, next| one < next), "{keys:?}");
        assert_eq!(sort_key(&Scalar::double(-0.0)), sort_key(&Scalar::int(0)));
        assert_eq!(sort_key(&Scalar::Null), None);
    }
}
