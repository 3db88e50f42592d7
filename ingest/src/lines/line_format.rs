//! Reads lines in the format that the settings give their service (`ingest.line_formats`).
//!
//! The server writes its line formats into each request of logs when the request arrives. So replay
//! and other nodes read the request in the same way, whatever their own settings are.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use jiff::fmt::strtime::BrokenDownTime;
use needle_storage::model::UnixNanos;
use needle_storage::predicate::Wildcard;
use needle_storage::{BodyFormat, RawRequest};
use regex::Regex;
use serde::{Deserialize, Serialize};

use super::entry::{Entry, Level};
use super::fields::Field;
use super::keys::{Role, role_of};
use crate::decode::DecodeError;
use crate::severity::{Scale, severity_of_letter};
use crate::timestamps::TimestampParser;

/// The option of a request that holds the line formats, as JSON.
const OPTION: &str = "line_formats";

/// How the lines of a service are read.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LineFormat {
    /// The name of the service; `*` stands for any text.
    pub service: String,
    /// A regular expression with named groups. `time`, `level`, `message` and `service` give those
    /// of the record, and the others become attributes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pattern: Option<String>,
    /// How the time is written, in the notation of strptime.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_format: Option<String>,
    /// A regular expression that the first line of each record matches, and no other line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_line: Option<String>,
}

/// A line format that is ready for use.
#[derive(Debug)]
pub(crate) struct CompiledFormat {
    service: Wildcard,
    pattern: Option<Regex>,
    time_format: Option<String>,
    pub(super) first_line: Option<Regex>,
}

/// The line formats of one request.
#[derive(Clone, Debug, Default)]
pub(crate) struct LineFormats(Option<Arc<[CompiledFormat]>>);

impl LineFormats {
    /// Compiles formats, or says what is wrong with one.
    pub(crate) fn compile(formats: &[LineFormat]) -> Result<LineFormats, String> {
        let compile = |format: &LineFormat| {
            CompiledFormat::of(format)
                .map_err(|error| format!("the line format of {:?}: {error}", format.service))
        };
        formats.iter().map(compile).collect::<Result<_, _>>().map(Some).map(LineFormats)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// The first format for this service.
    pub(crate) fn of(&self, service: Option<&str>) -> Option<&CompiledFormat> {
        self.0.as_ref()?.iter().find(|format| format.service.matches(service.unwrap_or_default()))
    }
}

/// The line formats of this server, and those that the requests of replay and of other nodes have.
#[derive(Debug)]
pub(crate) struct LineFormatCache {
    own: Option<String>,
    compiled: Mutex<HashMap<String, LineFormats>>,
}

impl LineFormatCache {
    pub(crate) fn new(own: &[LineFormat]) -> LineFormatCache {
        let own = (!own.is_empty())
            .then(|| serde_json::to_string(own).expect("a line format is a plain struct"));
        LineFormatCache { own, compiled: Mutex::default() }
    }

    /// Writes the formats of this server into a request that has arrived.
    pub(crate) fn add_to(&self, request: &mut RawRequest) {
        let is_spans =
            matches!(request.format, BodyFormat::OtlpTracesJson | BodyFormat::OtlpTracesProtobuf);
        let own = self.own.as_ref().filter(|_| !is_spans);
        request.options.extend(own.map(|own| (OPTION.to_owned(), own.clone())));
    }

    /// The formats that a request has.
    pub(crate) fn of(&self, request: &RawRequest) -> Result<LineFormats, DecodeError> {
        let Some(json) = request.option(OPTION) else { return Ok(LineFormats::default()) };
        let mut compiled = self.compiled.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(formats) = compiled.get(json) {
            return Ok(formats.clone());
        }
        let formats = serde_json::from_str::<Vec<LineFormat>>(json)
            .map_err(|error| error.to_string())
            .and_then(|formats| LineFormats::compile(&formats))
            .map_err(DecodeError::LineFormat)?;
        compiled.insert(json.to_owned(), formats.clone());
        Ok(formats)
    }
}

impl CompiledFormat {
    fn of(format: &LineFormat) -> Result<CompiledFormat, String> {
        let LineFormat { service, pattern, time_format, first_line } = format;
        let compile = |name: &str, pattern: &Option<String>| {
            let compiled = pattern.as_deref().map(Regex::new).transpose();
            compiled.map_err(|error| format!("{name} is not a valid regular expression: {error}"))
        };
        let (pattern, first_line) =
            (compile("pattern", pattern)?, compile("first_line", first_line)?);
        let groups = || pattern.iter().flat_map(|pattern| pattern.capture_names().flatten());
        if pattern.is_none() && time_format.is_none() && first_line.is_none() {
            return Err("it is empty: set pattern, time_format or first_line".to_owned());
        }
        if pattern.is_some() && groups().next().is_none() {
            return Err("pattern has no named group: add one, such as (?<message>.*)".to_owned());
        }
        if let Some(time_format) = time_format {
            if pattern.is_some() && !groups().any(|name| name == "time") {
                return Err("time_format is set, and pattern has no group (?<time>...)".to_owned());
            }
            check_time_format(time_format)?;
        }
        let (service, time_format) = (Wildcard::new(service), time_format.clone());
        Ok(CompiledFormat { service, pattern, time_format, first_line })
    }

    /// Whether it says more than how times are written.
    pub(super) fn describes_lines(&self) -> bool {
        self.pattern.is_some() || self.first_line.is_some()
    }

    /// Whether the pattern matches a line.
    pub(super) fn matches(&self, line: &str) -> bool {
        self.pattern.as_ref().is_some_and(|pattern| pattern.is_match(line))
    }

    /// What a text says, if it has this format. Without a pattern that is only the time at its
    /// start, and the entry has no body.
    pub(super) fn read<'t>(&self, text: &'t str, times: &TimestampParser<'_>) -> Option<Entry<'t>> {
        let Some(pattern) = &self.pattern else {
            let (written, _) =
                BrokenDownTime::parse_prefix(self.time_format.as_ref()?, text).ok()?;
            return Some(Entry { time: Some(time_of(&written, times)?), ..Entry::default() });
        };
        let first_line = text.split('\n').next().unwrap_or_default();
        let groups = pattern.captures(first_line)?;
        let mut entry = Entry::default();
        entry.set_text(text);
        for name in pattern.capture_names().flatten() {
            let Some(value) = groups.name(name).map(|group| group.as_str()) else { continue };
            let is_taken = match name {
                "message" => {
                    let more = &text[first_line.len()..];
                    entry.set_text(value);
                    entry.body.iter_mut().filter(|_| !more.is_empty()).for_each(|(_, text)| {
                        text.to_mut().push_str(more);
                    });
                    true
                }
                "time" => {
                    entry.time = self.time(value, times);
                    entry.time.is_some()
                }
                "level" => {
                    entry.level = level_of(value.trim());
                    entry.level.as_ref().is_some_and(|level| !level.text.is_empty())
                }
                "service" => {
                    entry.service = Some(value.trim()).filter(|it| !it.is_empty()).map(Cow::from);
                    true
                }
                _ => value.is_empty(),
            };
            if !is_taken {
                entry.fields.push(Field::typed(name.to_owned(), Cow::Borrowed(value)));
            }
        }
        Some(entry)
    }

    /// What follows the time at the start of a text.
    pub(super) fn behind_time<'t>(&self, text: &'t str) -> &'t str {
        let parse = |format| BrokenDownTime::parse_prefix(format, text).ok();
        let end = self.time_format.as_ref().and_then(parse).map_or(0, |(_, end)| end);
        text.get(end..).unwrap_or(text).trim_start()
    }

    /// The time of an object or of pairs, if a key for the time has a value in the time format.
    pub(super) fn time_in(
        &self,
        fields: &[Field<'_>],
        times: &TimestampParser<'_>,
    ) -> Option<UnixNanos> {
        self.time_format.as_ref()?;
        let is_time =
            |field: &&Field<'_>| role_of(&field.key).is_some_and(|key| key.role == Role::Time);
        fields.iter().filter(is_time).find_map(|field| self.time(&field.value.to_text(), times))
    }

    fn time(&self, text: &str, times: &TimestampParser<'_>) -> Option<UnixNanos> {
        match &self.time_format {
            Some(format) => time_of(&BrokenDownTime::parse(format, text.trim()).ok()?, times),
            None => times.of_text(text),
        }
    }
}

/// A time that was parsed. Its zone, year and date are completed as those of any other time.
fn time_of(written: &BrokenDownTime, times: &TimestampParser<'_>) -> Option<UnixNanos> {
    let exact = written.to_timestamp().or_else(|_| written.to_zoned().map(|time| time.timestamp()));
    if let Ok(time) = exact {
        return u64::try_from(time.as_nanosecond()).ok().map(UnixNanos);
    }
    let date = match (written.to_date(), written.month(), written.day()) {
        (Ok(date), ..) => format!("{date} "),
        (_, Some(_), Some(_)) => written.to_string("%b %d ").ok()?,
        _ => String::new(),
    };
    let offset = written.to_string("%:z").unwrap_or_default();
    times.of_text(&format!("{date}{:.9}{offset}", written.to_time().ok()?))
}

fn level_of(text: &str) -> Option<Level<'_>> {
    match (text.as_bytes(), text.parse::<i64>()) {
        (_, Ok(number)) => Scale::of("level", number, |_| false).severity(number).map(Level::of),
        ([letter], _) => severity_of_letter(*letter).map(Level::of),
        _ => Level::of_word(text),
    }
}

/// A format is usable if it reads a time that it has written.
fn check_time_format(format: &str) -> Result<(), String> {
    let invalid = |error: jiff::Error| {
        format!("time_format is not valid ({error}): write it like \"%d.%m.%Y %H:%M:%S%.f\"")
    };
    let sample: jiff::Zoned =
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
