//! Parses the lengths of time in flags and settings.

use needle_storage::predicate::length_of_time;

/// Parses a duration such as `90s`, `1h30m` or `1.5d`, as queries do.
pub(crate) fn parse_duration(text: &str) -> Result<std::time::Duration, String> {
    length_of_time(text.trim())
        .ok_or_else(|| format!("{text:?} is not a duration: use one like 90s, 1h30m or 7d"))
}
