//! Parses the text that a field is compared with.

use std::cmp::Ordering;
use std::time::Duration;

use chrono::{DateTime, NaiveDate, NaiveDateTime};
use serde::{Deserialize, Serialize};

use crate::{Number, Scalar, Severity, UnixNanos};

/// The value that a field is compared with, and its typed forms.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Literal {
    /// As written.
    pub text: String,
    /// As a number, if it is one; for a field with a unit, a duration in that unit.
    #[serde(with = "super::wire::bits")]
    pub number: Option<f64>,
    /// As a duration in nanoseconds: `500ms`.
    #[serde(with = "super::wire::bits")]
    pub duration_ns: Option<f64>,
    /// As a point in time.
    pub time: Option<UnixNanos>,
    /// As a severity, for [`Field::Severity`](super::Field::Severity): a level word matches its
    /// four numbers.
    pub severity: Option<Severity>,
}

impl Literal {
    /// The literal for a comparison with any value.
    pub fn of(text: &str) -> Literal {
        let number = number(text);
        let duration_ns = if number.is_some() { None } else { duration_ns(text) };
        Literal { number, duration_ns, time: time(text), text: text.to_owned(), severity: None }
    }

    /// Whether it has a typed form, so that comparisons are not alphabetical.
    pub(super) fn has_type(&self) -> bool {
        self.number.is_some() || self.duration_ns.is_some() || self.time.is_some()
    }
}

/// A finite number; `inf` and `nan` are words.
pub fn number(text: &str) -> Option<f64> {
    text.parse().ok().filter(|number: &f64| number.is_finite())
}

/// The number, the duration or the time that a text is, as conditions read it.
pub fn quantity_in(text: &str) -> Option<Scalar<'static>> {
    let duration = || Some(Scalar::Duration(Number::Double(duration_ns(text)?).narrowed()));
    let moment = || Some(Scalar::Time(time(text)?.saturating_i64()));
    Number::parse(text).map(Scalar::Number).or_else(moment).or_else(duration)
}

/// Compares two integers of any length; none if a text is not an integer. The columns store
/// integers beyond 64 bits as digits, and a float would round them.
pub(super) fn order_of_integers(one: &str, other: &str) -> Option<Ordering> {
    let ((one_negative, one), (other_negative, other)) = (integer(one)?, integer(other)?);
    let by_digits = one.len().cmp(&other.len()).then_with(|| one.cmp(other));
    Some(match (one_negative, other_negative) {
        (false, false) => by_digits,
        (true, true) => by_digits.reverse(),
        (true, false) => Ordering::Less,
        (false, true) => Ordering::Greater,
    })
}

/// Whether an integer is below zero, and its digits without leading zeros.
fn integer(text: &str) -> Option<(bool, &str)> {
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    let is_integer = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    let significant = digits.trim_start_matches('0');
    is_integer.then_some((text.starts_with('-') && !significant.is_empty(), significant))
}

/// `500ms`, `1.5s`, `1m30s`, in nanoseconds. A number without a unit is not a duration, except 0.
pub fn duration_ns(text: &str) -> Option<f64> {
    if text == "0" {
        return Some(0.0);
    }
    let (negative, mut rest) = text.strip_prefix('-').map_or((false, text), |rest| (true, rest));
    if rest.is_empty() {
        return None;
    }
    let mut total = 0.0;
    while !rest.is_empty() {
        let digits =
            rest.find(|c: char| !(c.is_ascii_digit() || c == '.')).filter(|length| *length > 0)?;
        let unit_length = rest[digits..]
            .find(|c: char| c.is_ascii_digit() || c == '.')
            .unwrap_or(rest.len() - digits);
        let unit_ns = unit_ns(rest[digits..digits + unit_length].trim())?;
        total += without_rounding_error(number(&rest[..digits])? * unit_ns);
        rest = &rest[digits + unit_length..];
    }
    total.is_finite().then_some(if negative { -total } else { total })
}

/// The length of a time range or an interval: a duration, or one in the words that jiff reads, such
/// as `2 hours` and `PT5M`. A day has 24 hours. Months and years have no fixed length.
pub fn length_of_time(text: &str) -> Option<Duration> {
    let in_words = || {
        let span: jiff::Span = text.parse().ok()?;
        span.to_duration(jiff::SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok()
    };
    let nanos = duration_ns(text).filter(|it| text != "0" && (0.0..u64::MAX as f64).contains(it));
    nanos.map(|nanos| Duration::from_nanos(nanos as u64)).or_else(in_words)
}

/// No double is exactly 4.1, so 4.1 times 1e9 is slightly less than the integer that is meant.
fn without_rounding_error(nanos: f64) -> f64 {
    let whole = nanos.round();
    if (nanos - whole).abs() <= 2.0 * f64::EPSILON * nanos { whole } else { nanos }
}

/// The nanoseconds of a unit of time.
pub fn unit_ns(unit: &str) -> Option<f64> {
    Some(match unit {
        "ns" => 1.0,
        "us" | "µs" | "μs" => 1e3,
        "ms" => 1e6,
        "s" | "sec" => 1e9,
        "m" | "min" => 60e9,
        "h" => 3_600e9,
        "d" => 86_400e9,
        "w" => 604_800e9,
        _ => return None,
    })
}

/// `2026-11-01T10:00:00.5Z`, with an offset or in UTC; also without seconds, or a date alone for
/// its midnight.
pub fn time(text: &str) -> Option<UnixNanos> {
    let bytes = text.as_bytes();
    // A fast path: the first characters rule out most values.
    if bytes.len() < 10 || !bytes[..4].iter().all(u8::is_ascii_digit) || bytes[4] != b'-' {
        return None;
    }
    let utc = || {
        let forms =
            ["%Y-%m-%dT%H:%M:%S%.f", "%Y-%m-%d %H:%M:%S%.f", "%Y-%m-%dT%H:%M", "%Y-%m-%d %H:%M"];
        let local = text.strip_suffix(['Z', 'z']).unwrap_or(text);
        let time = forms.iter().find_map(|form| NaiveDateTime::parse_from_str(local, form).ok());
        time.or_else(|| NaiveDate::parse_from_str(text, "%Y-%m-%d").ok()?.and_hms_opt(0, 0, 0))
    };
    let (seconds, nanos) = match DateTime::parse_from_rfc3339(text) {
        Ok(time) => (time.timestamp(), time.timestamp_subsec_nanos()),
        Err(_) => utc()
            .map(|time| (time.and_utc().timestamp(), time.and_utc().timestamp_subsec_nanos()))?,
    };
    let nanos = i128::from(seconds) * 1_000_000_000 + i128::from(nanos);
    Some(UnixNanos(u64::try_from(nanos.max(0)).unwrap_or(u64::MAX)))
}

/// The bytes of `512`, `1.5 kB` (1,500) or `2MiB`, by the prefixes of IEC 80000-13 in any case.
pub fn byte_count(text: &str) -> Option<Scalar<'static>> {
    let text = text.trim().to_ascii_lowercase();
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit = &text[digits.len()..];
    let unit = unit.strip_suffix("bytes").or_else(|| unit.strip_suffix('b')).unwrap_or(unit);
    let (prefix, base) =
        unit.strip_suffix('i').map_or((unit, 1_000_f64), |prefix| (prefix, 1_024.0));
    let power =
        (0..).zip(["", "k", "m", "g", "t", "p", "e"]).find(|(_, known)| *known == prefix)?.0;
    let bytes = number(digits.trim_end())? * base.powi(power);
    bytes.is_finite().then(|| Scalar::Number(Number::Double(bytes.round()).narrowed()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_of_any_length_have_an_order() {
        let sorted = [
            "-18446744073709551616",
            "-9223372036854775809",
            "-1",
            "0",
            "7",
            "18446744073709551615",
            "18446744073709551616",
        ];
        for (at, one) in sorted.iter().enumerate() {
            for (other_at, other) in sorted.iter().enumerate() {
                assert_eq!(
                    order_of_integers(one, other),
                    Some(at.cmp(&other_at)),
                    "{one} and {other}"
                );
            }
        }
        assert_eq!(order_of_integers("-0", "+000"), Some(Ordering::Equal));
        for text in ["", "-", "1.0", "1e3", "x"] {
            assert_eq!(order_of_integers(text, "1"), None, "{text}");
        }
    }

    #[test]
    fn a_duration_with_a_fraction_is_exact() {
        for millis in 0..10_000 {
            let text = format!("{}.{:03}s", millis / 1_000, millis % 1_000);
            assert_eq!(duration_ns(&text), Some(f64::from(millis) * 1e6), "{text}");
        }
        assert_eq!(duration_ns("0.5ns"), Some(0.5));
    }

    #[test]
    fn a_text_is_a_number_a_duration_a_time_or_a_word() {
        let kinds = |text: &str| {
            let literal = Literal::of(text);
            (literal.number, literal.duration_ns, literal.time.map(|time| time.0))
        };
        assert_eq!(kinds("-1.5e3"), (Some(-1500.0), None, None));
        assert_eq!(kinds("0"), (Some(0.0), None, None));
        assert_eq!(kinds("1m30s"), (None, Some(90e9), None));
        assert_eq!(kinds("-5µs"), (None, Some(-5e3), None));
        assert_eq!(kinds("1970-01-01T01:00:00.5+01:00"), (None, None, Some(500_000_000)));
        for text in [
            "1970-01-02",
            "1970-01-02T00:00",
            "1970-01-02 00:00:00",
            "1970-01-02T00:00Z",
            "1970-01-02T02:00:00+02:00",
        ] {
            assert_eq!(kinds(text), (None, None, Some(86_400_000_000_000)), "{text}");
        }
        for text in ["", "nan", "inf", "500x", "s", "2026-13-01", "2026-1-1", "1.2.3", "-", "12:30"]
        {
            assert_eq!(kinds(text), (None, None, None), "{text}");
        }
    }
}
