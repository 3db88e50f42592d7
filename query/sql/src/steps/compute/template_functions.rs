//! Computes the functions of Loki's templates that have rules of their own for numbers and errors.
//!
//! `duration`, `bytes`, `unixEpochMillis` and `unixEpochNanos` are from Loki's
//! `pkg/logql/log/fmt.go`; `len`, `printf` and comparisons from Go's `text/template/funcs.go`. Loki
//! takes the others from Masterminds/sprig (`functions.go`, `numeric.go`, `strings.go`, `date.go`).

use std::cmp::Ordering;

use needle_storage::model::{Number, Scalar};

use super::decimal::Decimal;
use super::labels::convert;
use super::template_printing::printed;

/// The result of a function; none if it fails in Loki, or if an argument is null.
pub(super) fn call(name: &str, arguments: &[Scalar<'_>]) -> Option<Scalar<'static>> {
    if arguments.iter().any(|argument| matches!(argument, Scalar::Null)) {
        return None;
    }
    let text = match (name, arguments) {
        ("printf", [Scalar::Text(format), values @ ..]) => printed(format, values)?,
        ("unixEpoch", [Scalar::Time(nanos)]) => (nanos / 1_000_000_000).to_string(),
        ("unixEpochMillis", [Scalar::Time(nanos)]) => (nanos / 1_000_000).to_string(),
        ("unixEpochNanos", [Scalar::Time(nanos)]) => nanos.to_string(),
        ("eq" | "ne" | "lt" | "le" | "gt" | "ge", [left, others @ ..]) => {
            // `eq` ends at the first value that is equal, or that has another type.
            let mut results = others.iter().map(|right| compared(name, left, right));
            return results.find(|it| *it != Some(false)).unwrap_or(Some(false)).map(Scalar::Bool);
        }
        ("substr", [start, end, of]) => substring(&of.text()?, integer(start), integer(end))?,
        _ => {
            let whole = of_integers(name, arguments).map(Scalar::int);
            return whole.or_else(|| of_doubles(name, arguments).map(Scalar::double));
        }
    };
    Some(Scalar::Text(text.into()))
}

/// Compares two values; none if their types differ, as those of an integer and a double do.
fn compared(name: &str, left: &Scalar<'_>, right: &Scalar<'_>) -> Option<bool> {
    use Number::{Double, Int};
    let order = match (left, right) {
        (Scalar::Number(Int(left)), Scalar::Number(Int(right))) => left.cmp(right),
        (Scalar::Number(Double(left)), Scalar::Number(Double(right))) => left.partial_cmp(right)?,
        (Scalar::Text(left), Scalar::Text(right)) => left.cmp(right),
        (Scalar::Bool(left), Scalar::Bool(right)) if matches!(name, "eq" | "ne") => left.cmp(right),
        _ => return None,
    };
    Some(match order {
        Ordering::Less => matches!(name, "ne" | "lt" | "le"),
        Ordering::Equal => matches!(name, "eq" | "le" | "ge"),
        Ordering::Greater => matches!(name, "ne" | "gt" | "ge"),
    })
}

/// The functions that return an integer. It wraps around, as in Go.
fn of_integers(name: &str, arguments: &[Scalar<'_>]) -> Option<i64> {
    let all = arguments.iter().map(integer);
    let divisor = |value: &Scalar<'_>| Some(integer(value)).filter(|number| *number != 0);
    match (name, arguments) {
        ("int", [only]) => Some(integer(only)),
        ("len", [Scalar::Text(text)]) => text.len().try_into().ok(),
        ("add", _) => all.reduce(i64::wrapping_add),
        ("sub", [_, _]) => all.reduce(i64::wrapping_sub),
        ("mul", _) => all.reduce(i64::wrapping_mul),
        ("div", [left, right]) => Some(integer(left).wrapping_div(divisor(right)?)),
        ("mod", [left, right]) => Some(integer(left).wrapping_rem(divisor(right)?)),
        ("min", _) => all.min(),
        ("max", _) => all.max(),
        _ => None,
    }
}

/// The functions that return a double.
fn of_doubles(name: &str, arguments: &[Scalar<'_>]) -> Option<f64> {
    let all = arguments.iter().map(double);
    match (name, arguments) {
        ("float64", [only]) => Some(double(only)),
        ("addf", _) => in_decimals(arguments, Decimal::plus, |left, right| left + right),
        ("subf", _) => in_decimals(arguments, Decimal::minus, |left, right| left - right),
        ("mulf", _) => in_decimals(arguments, Decimal::times, |left, right| left * right),
        ("divf", [_, divisors @ ..]) if divisors.iter().all(|it| double(it) != 0.0) => {
            in_decimals(arguments, Decimal::divided_by, |left, right| left / right)
        }
        ("minf", _) => all.reduce(f64::min),
        ("maxf", _) => all.reduce(f64::max),
        ("ceil", [only]) => Some(double(only).ceil()),
        ("floor", [only]) => Some(double(only).floor()),
        ("round", [value, places]) => {
            // sprig compares the fraction with its sign, so it rounds each negative number down.
            let factor = 10_f64.powf(double(places));
            let scaled = double(value) * factor;
            Some(if scaled.fract() >= 0.5 { scaled.ceil() } else { scaled.floor() } / factor)
        }
        ("duration" | "duration_seconds", [only]) => {
            // Go's `Duration.Seconds` adds two doubles, so 1.118s is 1.1179999999999999.
            let nanos = (convert(&only.text()?, "seconds")? * 1e9).round() as i64;
            Some((nanos / 1_000_000_000) as f64 + (nanos % 1_000_000_000) as f64 / 1e9)
        }
        ("bytes", [only]) => convert(&only.text()?, "bytes"),
        _ => None,
    }
}

/// Combines finite numbers as decimals (`execDecimalOp` in sprig), or as doubles if they have too
/// many digits for that.
fn in_decimals(
    arguments: &[Scalar<'_>],
    exact: fn(Decimal, Decimal) -> Option<Decimal>,
    approximate: fn(f64, f64) -> f64,
) -> Option<f64> {
    let doubles = arguments.iter().map(double);
    let decimals = doubles.clone().map(Decimal::of).collect::<Option<Vec<_>>>()?;
    let (first, rest) = decimals.split_first()?;
    let result = rest.iter().copied().try_fold(*first, exact);
    result.and_then(Decimal::to_double).or_else(|| doubles.reduce(approximate))
}

/// A value as an integer, or else 0 (`ToInt64` in spf13/cast 1.7, which Loki 3.5 has).
fn integer(value: &Scalar<'_>) -> i64 {
    match value {
        Scalar::Number(Number::Int(number)) => *number,
        Scalar::Number(number) => number.as_f64() as i64,
        Scalar::Bool(truth) => i64::from(*truth),
        other => other.text().and_then(|text| integer_literal(&text)).unwrap_or(0),
    }
}

/// Reads an integer as Go writes it, so `010` is 8. It may have a fraction of zeros.
fn integer_literal(text: &str) -> Option<i64> {
    let is_zeros = |digits: &str| !digits.is_empty() && digits.bytes().all(|digit| digit == b'0');
    let whole = text.split_once('.').filter(|it| is_zeros(it.1)).map_or(text, |it| it.0);
    let unsigned = whole.strip_prefix(['+', '-']).unwrap_or(whole);
    let (radix, digits) = match unsigned.as_bytes() {
        [b'0', b'x' | b'X', ..] => (16, &unsigned[2..]),
        [b'0', b'o' | b'O', ..] => (8, &unsigned[2..]),
        [b'0', b'b' | b'B', ..] => (2, &unsigned[2..]),
        [b'0', ..] => (8, unsigned),
        _ => (10, unsigned),
    };
    let sign = if whole.starts_with('-') { '-' } else { '+' };
    i64::from_str_radix(&format!("{sign}{digits}"), radix).ok()
}

/// A value as a double, or else 0 (`ToFloat64` in spf13/cast).
fn double(value: &Scalar<'_>) -> f64 {
    let text = match value {
        Scalar::Number(number) => return number.as_f64(),
        Scalar::Bool(truth) => return f64::from(*truth),
        other => other.text().unwrap_or_default(),
    };
    let number: f64 = text.parse().unwrap_or(0.0);
    let is_too_large = number.is_infinite() && text.ends_with(|c: char| c.is_ascii_digit());
    if is_too_large { 0.0 } else { number }
}

/// The bytes between two places. One of them may be negative, and then means that end of the text.
fn substring(text: &str, start: i64, end: i64) -> Option<String> {
    let end = usize::try_from(end).ok();
    let range = match usize::try_from(start) {
        Ok(start) => start..end.map_or(text.len(), |end| end.min(text.len())),
        Err(_) => 0..end?,
    };
    Some(String::from_utf8_lossy(text.as_bytes().get(range)?).into_owned())
}
