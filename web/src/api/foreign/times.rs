//! Reads times as Loki and Tempo do (`parseTimestamp` in the `pkg/loghttp` of the first, and in the
//! `pkg/api` of the second).

use needle_query::model::UnixNanos;
use needle_query::{LogQl, SampleTimes};

use super::call::{Call, Range};
use crate::error::ApiError;

const SECOND_NS: i64 = 1_000_000_000;
/// The samples of a series, as in Loki and Prometheus.
const SAMPLES_MAX: i64 = 11_000;
/// Without a step, a range has about so many.
const SAMPLES: i64 = 250;

/// Seconds with up to ten digits or with a fraction, nanoseconds, or RFC 3339.
fn nanos_of(text: &str) -> Option<i64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if ![whole, fraction].concat().bytes().all(|byte| byte.is_ascii_digit()) {
        return needle_api::time::parse(text).ok().map(UnixNanos::saturating_i64);
    }
    if whole.len() > 10 && fraction.is_empty() {
        return whole.parse().ok();
    }
    let fraction: i64 = format!("{fraction:0<9}")[..9].parse().ok()?;
    whole.parse::<i64>().ok()?.checked_mul(SECOND_NS)?.checked_add(fraction)
}

impl Call {
    pub(in crate::api) fn time_ns(&self, name: &'static str) -> Result<Option<i64>, ApiError> {
        let invalid = || self.invalid(name, "give seconds or nanoseconds since 1970, or RFC 3339");
        self.get(name).map(|text| nanos_of(text).ok_or_else(invalid)).transpose()
    }

    /// A duration above 0, or a number of seconds.
    pub(in crate::api) fn duration_ns(&self, name: &'static str) -> Result<Option<i64>, ApiError> {
        let read = |text: &str| {
            let seconds = text.parse::<f64>().ok().map(|seconds| (seconds * 1e9).round() as i64);
            let nanos = seconds.or_else(|| LogQl::duration_ns(text));
            let nanos = nanos.filter(|nanos| (1..i64::MAX / 4).contains(nanos));
            nanos.ok_or_else(|| self.invalid(name, "give a duration above 0, such as 15s"))
        };
        self.get(name).map(read).transpose()
    }

    /// `start` and `end`. The range ends now, and lasts `since` or else so many hours.
    pub(in crate::api) fn range_ns(&self, hours: i64) -> Result<(i64, i64), ApiError> {
        let now = UnixNanos::now().saturating_i64();
        let end = self.time_ns("end")?.unwrap_or(now);
        let since = self.duration_ns("since")?.unwrap_or(hours * 3_600 * SECOND_NS);
        let start = self.time_ns("start")?.unwrap_or((end.min(now) - since).max(0));
        if start > end {
            return Err(self.invalid("start", "it is after `end`: swap the two"));
        }
        Ok((start, end))
    }

    pub(in crate::api) fn range(&self, hours: i64) -> Result<Range, ApiError> {
        let (start, end) = self.range_ns(hours)?;
        Ok((Some(UnixNanos::from_column(start)), Some(UnixNanos::from_column(end))))
    }

    /// The multiples of `step` around the range.
    pub(in crate::api) fn sample_times(&self) -> Result<SampleTimes, ApiError> {
        let (start, end) = self.range_ns(1)?;
        let default = ((end - start) / SECOND_NS / SAMPLES).max(1) * SECOND_NS;
        let step_ns = self.duration_ns("step")?.unwrap_or(default);
        if (end - start) / step_ns > SAMPLES_MAX {
            let hint = format!("a series would have more than {SAMPLES_MAX} samples: raise it");
            return Err(self.invalid("step", &hint));
        }
        let first_ns = start - start % step_ns;
        let steps = (end - first_ns).unsigned_abs().div_ceil(step_ns.unsigned_abs()) as i64;
        let fitting = (i64::MAX - 1 - first_ns) / step_ns;
        Ok(SampleTimes { first_ns, step_ns, count: steps.min(fitting) + 1 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digits_of_a_time_tell_its_unit() {
        for text in ["1797556323.5", "1797556323500000000", "2026-12-18T01:12:03.5Z"] {
            assert_eq!(nanos_of(text), Some(1_797_556_323_500_000_000), "{text}");
        }
        assert_eq!(
            ["4", "9999999999", "-1", "."].map(nanos_of),
            [Some(4 * SECOND_NS), None, None, None]
        );
    }
}
