//! Reads the duration that a log record states.

use needle_storage::model::Attributes;
use needle_storage::predicate;

/// Attributes of a log record with the duration of a request, as access logs have them. The number
/// is the unit in nanoseconds.
pub(super) const DURATION_KEYS: [(&str, f64); 8] = [
    ("duration_ms", 1e6),
    ("elapsed_ms", 1e6),
    ("latency_ms", 1e6),
    ("took_ms", 1e6),
    ("response_time_ms", 1e6),
    ("responseTime", 1e6),
    ("request_time", 1e9),
    ("duration_s", 1e9),
];

/// The same as text with its unit.
pub(super) const DURATION_WITH_UNIT: &str = "duration";

/// Whether a log record with this attribute may state a duration. The last two are those of
/// access lines.
pub(crate) fn is_duration_key(key: &str) -> bool {
    DURATION_KEYS.iter().any(|(own, _)| *own == key)
        || [DURATION_WITH_UNIT, "Duration", "rt"].contains(&key)
}

/// The duration that the attributes of a log record state with a unit.
pub(super) fn duration_in(attributes: &Attributes) -> Option<i64> {
    let value_of = |key| attributes.iter().find(|(name, _)| name == key).map(|(_, it)| it);
    let by_key = DURATION_KEYS.iter().find_map(|(key, unit_ns)| {
        let duration = value_of(*key)?.text().parse::<f64>().ok()?;
        (0.0..1e9).contains(&duration).then_some((duration * unit_ns) as i64)
    });
    // `10ms`, with its unit
    by_key.or_else(|| {
        let duration = predicate::duration_ns(value_of(DURATION_WITH_UNIT)?.as_str()?)?;
        (0.0..1e18).contains(&duration).then_some(duration as i64)
    })
}
