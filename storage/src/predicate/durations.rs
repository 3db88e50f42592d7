//! Reads how long a record took: the duration of a span, or the one that a log states.

use super::attributes::{AttributeReader, attribute_of};
use super::literal::{duration_ns, number};
use crate::model::{ColumnValue, RecordsView, Signal, ValueKind};

/// The attributes in which logs state a duration, by priority, each with the nanoseconds of its
/// unit. Text such as `12.5ms` has its own unit. A number without any unit is no duration.
///
/// nginx writes `$request_time` in seconds (ngx_http_log_module), as do the metrics of the semantic
/// conventions; pino-http writes `responseTime` in milliseconds.
const KEYS: [(&str, Option<i64>); 19] = [
    ("duration_ms", Some(1_000_000)),
    ("durationMs", Some(1_000_000)),
    ("elapsed_ms", Some(1_000_000)),
    ("elapsedMs", Some(1_000_000)),
    ("latency_ms", Some(1_000_000)),
    ("latencyMs", Some(1_000_000)),
    ("took_ms", Some(1_000_000)),
    ("response_time_ms", Some(1_000_000)),
    ("responseTime", Some(1_000_000)),
    ("request_time", Some(1_000_000_000)),
    ("duration_s", Some(1_000_000_000)),
    ("duration_seconds", Some(1_000_000_000)),
    ("http.server.request.duration", Some(1_000_000_000)),
    ("duration_us", Some(1_000)),
    ("duration_ns", Some(1)),
    ("duration", None),
    ("elapsed", None),
    ("latency", None),
    ("took", None),
];

/// The keys of the attributes in which logs state a duration.
pub fn duration_keys() -> impl Iterator<Item = &'static str> {
    KEYS.into_iter().map(|(key, _)| key)
}

/// Reads the durations of many rows of one view.
pub struct DurationReader<'q, 'v> {
    view: &'q RecordsView<'v>,
    /// The keys that occur in the view, with their units.
    stated: Vec<(AttributeReader<'q, 'v>, Option<i64>)>,
}

impl<'q, 'v> DurationReader<'q, 'v> {
    /// A reader for a view that has the columns of [`Field::Duration`](super::Field::Duration).
    pub fn new(view: &'q RecordsView<'v>) -> DurationReader<'q, 'v> {
        let occurs = |(key, _): &(&str, _)| view.signal == Signal::Logs && view.has_attribute(key);
        let reader = |(key, unit_ns)| (AttributeReader::new([key], view), unit_ns);
        DurationReader { view, stated: KEYS.into_iter().filter(occurs).map(reader).collect() }
    }

    /// The duration of a row in nanoseconds.
    #[inline]
    pub fn get(&self, row: usize) -> Option<i64> {
        let mut stated = self.stated.iter();
        let of_log = || stated.find_map(|(values, unit_ns)| nanos(values.get(row)?, *unit_ns));
        self.view.duration_ns(row).or_else(of_log)
    }

    /// Whether a row of the view may have a duration.
    pub(super) fn may_have_values(&self) -> bool {
        self.view.signal == Signal::Spans || !self.stated.is_empty()
    }
}

/// The duration of a single row in nanoseconds.
pub(super) fn duration_of(view: &RecordsView<'_>, row: usize) -> Option<i64> {
    let stated = |(key, unit_ns)| nanos(attribute_of(key, view, row)?, unit_ns);
    view.duration_ns(row).or_else(|| KEYS.into_iter().find_map(stated))
}

fn nanos(value: ColumnValue<'_>, unit_ns: Option<i64>) -> Option<i64> {
    let in_unit = |count: f64| Some(count * unit_ns? as f64);
    let nanos = match value.kind() {
        ValueKind::Int => return value.integer()?.checked_mul(unit_ns?),
        ValueKind::Double => in_unit(value.number()?),
        ValueKind::String => {
            let text = value.text();
            number(&text).and_then(in_unit).or_else(|| duration_ns(&text))
        }
        _ => None,
    };
    nanos.filter(|nanos| nanos.abs() < i64::MAX as f64).map(|nanos| nanos.round() as i64)
}
