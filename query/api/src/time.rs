//! Parses and formats times: RFC 3339 or unix nanoseconds as input, RFC 3339 with nanoseconds as
//! output.

use std::fmt;

use jiff::Timestamp;
use needle_model::UnixNanos;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use utoipa::ToSchema;

/// A time in RFC 3339, UTC, always with nine decimals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ToSchema)]
#[schema(value_type = String, format = DateTime, example = "2026-03-01T03:00:00.123456789Z")]
#[schema(as = Time)]
pub struct Rfc3339Time(pub UnixNanos);

impl From<UnixNanos> for Rfc3339Time {
    fn from(time: UnixNanos) -> Rfc3339Time {
        Rfc3339Time(time)
    }
}

impl From<Rfc3339Time> for Timestamp {
    fn from(time: Rfc3339Time) -> Timestamp {
        Timestamp::from_nanosecond(time.0.0.into()).expect("u64 nanoseconds end in the year 2554")
    }
}

impl fmt::Display for Rfc3339Time {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:.9}", Timestamp::from(*self))
    }
}

impl Serialize for Rfc3339Time {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// The type of a field with `#[serde(with = "time")]`: a time, or an optional one.
pub(crate) trait TimeField: Copy + Into<Option<UnixNanos>> {
    fn of(time: Option<UnixNanos>) -> Self;
}

impl TimeField for UnixNanos {
    fn of(time: Option<UnixNanos>) -> UnixNanos {
        time.unwrap_or_default()
    }
}

impl TimeField for Option<UnixNanos> {
    fn of(time: Option<UnixNanos>) -> Option<UnixNanos> {
        time
    }
}

pub(crate) fn serialize<S: Serializer>(time: &impl TimeField, json: S) -> Result<S::Ok, S::Error> {
    (*time).into().map(Rfc3339Time).serialize(json)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>, T: TimeField>(json: D) -> Result<T, D::Error> {
    let text = Option::<String>::deserialize(json)?;
    text.as_deref().map(parse).transpose().map(T::of).map_err(D::Error::custom)
}

/// Parses a time. The error describes the supported formats. Times outside of 1970 to 2554 are set
/// to the nearest supported time.
pub fn parse(text: &str) -> Result<UnixNanos, String> {
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return text
            .parse()
            .map(UnixNanos)
            .map_err(|_| "unix nanoseconds end at 18446744073709551615".to_owned());
    }
    let timestamp = text.parse::<Timestamp>().or_else(|error| {
        // In a query string, `+` means a space: `03:00:00+02:00` arrives as `03:00:00 02:00`.
        let (time, offset) = text.rsplit_once(' ').ok_or(error)?;
        format!("{time}+{offset}").parse::<Timestamp>()
    });
    match timestamp {
        Ok(timestamp) => {
            Ok(UnixNanos(u64::try_from(timestamp.as_nanosecond().max(0)).unwrap_or(u64::MAX)))
        }
        Err(_) => {
            Err("give RFC 3339 with an offset, like 2026-03-01T03:00:00Z, or unix nanoseconds"
                .to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn written(nanos: u64) -> String {
        serde_json::to_value(Rfc3339Time(UnixNanos(nanos))).unwrap().as_str().unwrap().to_owned()
    }

    #[test]
    fn times_are_written_with_nine_digits() {
        assert_eq!(written(0), "1970-01-01T00:00:00.000000000Z");
        assert_eq!(written(1_772_334_000_120_000_000), "2026-03-01T03:00:00.120000000Z");
        assert_eq!(written(u64::MAX), "2554-07-21T23:34:33.709551615Z");
    }

    #[test]
    fn every_format_of_a_time_is_parsed() {
        let three = UnixNanos(1_772_334_000_000_000_000);
        for text in [
            "2026-03-01T03:00:00Z",
            "2026-03-01T03:00:00.000000000Z",
            "2026-03-01T03:00Z",
            "2026-03-01t03:00:00z",
            "2026-03-01 03:00:00Z",
            "2026-03-01T05:00:00+02:00",
            "2026-03-01T05:00:00 02:00",
            "2026-03-01T01:00:00-02:00",
            "1772334000000000000",
        ] {
            assert_eq!(parse(text), Ok(three), "{text}");
        }
    }

    #[test]
    fn an_error_describes_the_supported_formats() {
        for text in [
            "",
            "yesterday",
            "2026-03-01",
            "2026-03-01T03:00:00",
            "2026-13-01T00:00:00Z",
            "-5",
            "1e9",
            "99999999999999999999",
            " ",
        ] {
            let error = parse(text).expect_err(text);
            assert!(error.contains("nanoseconds"), "{text}: {error}");
        }
    }

    #[test]
    fn times_outside_of_the_range_are_set_to_its_ends() {
        assert_eq!(parse("1969-07-20T20:17:40Z"), Ok(UnixNanos::MIN));
        assert_eq!(parse("9999-01-01T00:00:00Z"), Ok(UnixNanos::MAX));
    }

    proptest! {
        #[test]
        fn a_formatted_time_can_be_parsed(nanos in any::<u64>()) {
            prop_assert_eq!(parse(&written(nanos)), Ok(UnixNanos(nanos)));
            prop_assert_eq!(parse(&nanos.to_string()), Ok(UnixNanos(nanos)));
        }
    }
}
