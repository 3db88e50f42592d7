//! Reads the name of a time zone.

use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::TimeZone;

/// Parses a name such as `Europe/Berlin`, or an offset such as `+01:00`. The error describes both.
pub fn zone_of(name: &str) -> Result<TimeZone, String> {
    let is_offset = name.starts_with(['+', '-']);
    let zone =
        if is_offset { DateTimeParser::new().parse_time_zone(name) } else { TimeZone::get(name) };
    zone.map_err(|_| "use a time zone such as Europe/Berlin, UTC or +01:00".to_owned())
}
