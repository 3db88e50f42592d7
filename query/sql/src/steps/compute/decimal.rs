//! Computes with decimal fractions, in which 0.3 - 0.1 is 0.2. An operation returns none if its
//! digits do not fit into 256 bits.

use arrow::datatypes::i256;

/// The digits of a quotient after the point (`DivisionPrecision` in shopspring/decimal).
const QUOTIENT_PLACES: i32 = 16;

/// An integer times a power of ten.
#[derive(Clone, Copy, Debug)]
pub(super) struct Decimal {
    digits: i256,
    exponent: i32,
}

impl Decimal {
    /// The shortest decimal that reads as a double; none if that is not finite.
    pub(super) fn of(number: f64) -> Option<Decimal> {
        let text = format!("{number:e}");
        let (mantissa, exponent) = text.split_once('e')?;
        let places = mantissa.split_once('.').map_or(0, |(_, fraction)| fraction.len());
        Some(Decimal {
            digits: i256::from_i128(mantissa.replace('.', "").parse().ok()?),
            exponent: exponent.parse::<i32>().ok()? - i32::try_from(places).ok()?,
        })
    }

    /// The nearest double.
    pub(super) fn to_double(self) -> Option<f64> {
        format!("{}e{}", self.digits, self.exponent).parse().ok()
    }

    pub(super) fn plus(self, other: Decimal) -> Option<Decimal> {
        let exponent = self.exponent.min(other.exponent);
        let left = shifted(self.digits, self.exponent - exponent)?;
        let right = shifted(other.digits, other.exponent - exponent)?;
        Some(Decimal { digits: left.checked_add(right)?, exponent })
    }

    pub(super) fn minus(self, other: Decimal) -> Option<Decimal> {
        self.plus(Decimal { digits: other.digits.checked_neg()?, ..other })
    }

    pub(super) fn times(self, other: Decimal) -> Option<Decimal> {
        let digits = self.digits.checked_mul(other.digits)?;
        Some(Decimal { digits, exponent: self.exponent + other.exponent })
    }

    /// The quotient, in which a half is rounded away from zero.
    pub(super) fn divided_by(self, other: Decimal) -> Option<Decimal> {
        let two = i256::from_i128(2);
        let shift = self.exponent - other.exponent + QUOTIENT_PLACES;
        let dividend = shifted(self.digits, shift)?;
        let divisor = shifted(other.digits, -shift)?;
        let halves = dividend.checked_mul(two)?.checked_div(divisor)?;
        let digits = halves.checked_add(halves.signum())?.checked_div(two)?;
        Some(Decimal { digits, exponent: -QUOTIENT_PLACES })
    }
}

/// Appends so many zeros, if that number is positive.
fn shifted(digits: i256, zeros: i32) -> Option<i256> {
    digits.checked_mul(i256::from_i128(10).checked_pow(zeros.max(0).unsigned_abs())?)
}
