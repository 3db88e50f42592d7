//! Checks a format, and makes it ready for use.

use std::sync::LazyLock;

use jiff::fmt::strtime::BrokenDownTime;
use jiff::tz::{Offset, TimeZone};
use needle_storage::predicate::unit_ns;
use regex::Regex;

use super::format::LineFormat;
use super::layout::Layout;
use crate::severity::severity_of_word;

/// A format that is ready for use.
#[derive(Clone, Debug, Default)]
pub(crate) struct CompiledFormat {
    /// All parts.
    pub(crate) parts: LineFormat,
    /// Those of them that a user has stated.
    pub(crate) stated: LineFormat,
    pub(crate) prefix: Option<Layout>,
    pub(crate) layouts: Vec<Layout>,
    pub(crate) pattern: Option<Regex>,
    pub(crate) message_patterns: Vec<Regex>,
    pub(crate) first_line: Option<Regex>,
    pub(crate) zone: Option<TimeZone>,
}

impl CompiledFormat {
    /// Compiles a stated format, or says what is wrong with it.
    pub(super) fn of_stated(format: &LineFormat) -> Result<CompiledFormat, String> {
        if format.service.is_empty() && format.file.is_none() {
            return Err("it is for no lines: set service or file".to_owned());
        }
        if let Some((value, name)) =
            format.levels.iter().find(|it| severity_of_word(it.1).is_none())
        {
            return Err(format!("levels gives {value:?} the level {name:?}: use one like warn"));
        }
        if !format.service_values.is_empty() && format.service_key.is_none() {
            return Err("service_values needs service_key: name the key with these values".into());
        }
        if let Some(unit) = format.duration_unit.as_ref().filter(|unit| unit_ns(unit).is_none()) {
            return Err(format!("duration_unit {unit:?} is unknown: use ns, us, ms or s"));
        }
        let pattern = format.pattern.as_deref().map(|it| with_groups("pattern", it)).transpose()?;
        if let Some(time_format) = &format.time_format {
            let has_time = |it: &Regex| it.capture_names().any(|name| name == Some("time"));
            if pattern.as_ref().is_some_and(|pattern| !has_time(pattern)) {
                return Err("time_format is set, and pattern has no group (?<time>...)".to_owned());
            }
            check_time_format(time_format)?;
        }
        let of_messages = format.message_patterns.iter();
        let of_messages = of_messages.map(|it| with_groups("message_patterns", it));
        Ok(CompiledFormat {
            stated: format.clone(),
            pattern,
            message_patterns: of_messages.collect::<Result<_, _>>()?,
            first_line: format
                .first_line
                .as_deref()
                .map(|it| regex("first_line", it))
                .transpose()?,
            ..CompiledFormat::of_learned(format)?
        })
    }

    /// Compiles the parts that needle can learn. It leaves out regular expressions, so the format
    /// of a client cannot make the server slow.
    pub(crate) fn of_learned(format: &LineFormat) -> Result<CompiledFormat, String> {
        let layout = |name: &str, text: &String| {
            Layout::parse(text).map_err(|error| format!("{name} {text:?} is not valid: {error}"))
        };
        let zone = |name: &String| {
            zone_of(name).ok_or_else(|| {
                format!("timezone {name:?} is unknown: use one like Europe/Berlin, UTC or +01:00")
            })
        };
        let layouts = format.layouts.iter().flatten().map(|text| layout("the layout", text));
        Ok(CompiledFormat {
            parts: format.clone(),
            prefix: format
                .prefix
                .iter()
                .find(|it| !it.is_empty())
                .map(|it| layout("prefix", it))
                .transpose()?,
            layouts: layouts.collect::<Result<_, _>>()?,
            zone: format.timezone.as_ref().map(zone).transpose()?,
            ..CompiledFormat::default()
        })
    }

    /// Returns this stated format, with the parts that it lacks from a learned one.
    pub(crate) fn filled_from(&self, learned: &CompiledFormat) -> CompiledFormat {
        let mut all = self.clone();
        all.parts = all.parts.filled_from(&learned.parts);
        if all.parts.prefix != self.stated.prefix {
            all.prefix.clone_from(&learned.prefix);
        }
        if self.stated.layouts.is_none() {
            all.layouts.clone_from(&learned.layouts);
        }
        all.zone = all.zone.or_else(|| learned.zone.clone());
        all
    }

    /// Whether a regular expression says what its lines are.
    pub(crate) fn describes_lines(&self) -> bool {
        self.pattern.is_some() || self.first_line.is_some()
    }

    /// Whether it says what the heads of its lines look like.
    pub(crate) fn has_layouts(&self) -> bool {
        !self.layouts.is_empty() || self.pattern.is_some()
    }

    /// Whether the pattern matches a line.
    pub(crate) fn matches(&self, line: &str) -> bool {
        self.pattern.as_ref().is_some_and(|pattern| pattern.is_match(line))
    }

    /// Whether a line without a head is a part of the record before it.
    pub(crate) fn has_heads(&self) -> bool {
        self.parts.joins_plain_lines.unwrap_or(false)
    }

    /// Whether its records begin with a time.
    pub(crate) fn is_timed(&self) -> bool {
        self.has_heads() && self.layouts.first().is_none_or(Layout::has_time)
    }

    /// Whether its records begin with a time and a level.
    pub(crate) fn is_of_logger(&self) -> bool {
        self.layouts.first().is_some_and(|layout| layout.has_time() && layout.has_level())
    }
}

fn regex(name: &str, pattern: &str) -> Result<Regex, String> {
    Regex::new(pattern)
        .map_err(|error| format!("{name} is not a valid regular expression: {error}"))
}

fn with_groups(name: &str, pattern: &str) -> Result<Regex, String> {
    let pattern = regex(name, pattern)?;
    if pattern.capture_names().flatten().next().is_none() {
        return Err(format!("{name} has no named group: add one, such as (?<message>.*)"));
    }
    Ok(pattern)
}

/// A format is usable if it reads a time that it has written.
fn check_time_format(format: &str) -> Result<(), String> {
    let invalid = |error: jiff::Error| {
        format!("time_format is not valid ({error}): write it like \"%d.%m.%Y %H:%M:%S%.f\"")
    };
    let sample: jiff::ZonedDateTime =
        "2026-11-20T13:14:15.123456789+00:00[UTC]".parse().map_err(invalid)?;
    let text = jiff::fmt::strtime::format(format, &sample).map_err(invalid)?;
    let written = BrokenDownTime::parse(format, text).map_err(invalid)?;
    if written.hour().is_none() && written.to_timestamp().is_err() {
        return Err(format!(
            "time_format {format:?} has no hour: write it like \"%d.%m.%Y %H:%M:%S%.f\""
        ));
    }
    Ok(())
}

static OFFSET: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"^[+-]\d\d(?::?\d\d)?$").expect("the pattern is constant"));

/// `Europe/Berlin`, `UTC`, `+01:00`.
pub(crate) fn zone_of(name: &str) -> Option<TimeZone> {
    // A plus that was not escaped arrives as a space.
    let name = &*name.replace(' ', "+");
    match name.as_bytes().first()? {
        b'+' | b'-' => {
            OFFSET.is_match(name).then(|| offset_of(name).map(TimeZone::fixed)).flatten()
        }
        _ => TimeZone::get(name).ok(),
    }
}

fn offset_of(name: &str) -> Option<Offset> {
    let digits: String = name.chars().filter(char::is_ascii_digit).collect();
    let part = |range: std::ops::Range<usize>| {
        digits.get(range).map_or(Some(0), |part| part.parse::<i32>().ok())
    };
    let seconds = part(0..2)? * 3600 + part(2..4)? * 60;
    Offset::from_seconds(if name.starts_with('-') { -seconds } else { seconds }).ok()
}
