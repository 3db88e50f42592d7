//! Defines and compiles the formats that the settings give the lines of a service.
//!
//! The server writes its line formats into each request of logs when the request arrives. So replay
//! and other nodes read the request in the same way, whatever their own settings are.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use jiff::fmt::strtime::BrokenDownTime;
use needle_storage::predicate::Wildcard;
use needle_storage::{BodyFormat, RawRequest};
use regex::Regex;
use serde::{Deserialize, Serialize};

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
    /// The key of JSON, pairs and columns that has the time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_key: Option<String>,
    /// The key that has the level.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level_key: Option<String>,
    /// The key that has the message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message_key: Option<String>,
    /// The only key that names the service. If it is empty, the name of the sender counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service_key: Option<String>,
}

/// The keys that a line format names.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct FormatKeys {
    pub(crate) time: Option<String>,
    pub(crate) level: Option<String>,
    pub(crate) message: Option<String>,
    pub(crate) service: Option<String>,
}

/// A line format that is ready for use.
#[derive(Debug)]
pub(crate) struct CompiledFormat {
    service: Wildcard,
    pub(crate) pattern: Option<Regex>,
    pub(crate) time_format: Option<String>,
    pub(crate) first_line: Option<Regex>,
    pub(crate) keys: FormatKeys,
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

    pub(crate) fn is_empty(&self) -> bool {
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
    pub(crate) fn of(&self, request: &RawRequest) -> Result<LineFormats, String> {
        let Some(json) = request.option(OPTION) else { return Ok(LineFormats::default()) };
        let mut compiled = self.compiled.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(formats) = compiled.get(json) {
            return Ok(formats.clone());
        }
        let formats = serde_json::from_str::<Vec<LineFormat>>(json)
            .map_err(|error| error.to_string())
            .and_then(|formats| LineFormats::compile(&formats))?;
        compiled.insert(json.to_owned(), formats.clone());
        Ok(formats)
    }
}

impl CompiledFormat {
    fn of(format: &LineFormat) -> Result<CompiledFormat, String> {
        let LineFormat { service, pattern, time_format, first_line, .. } = format;
        let keys = FormatKeys {
            time: format.time_key.clone(),
            level: format.level_key.clone(),
            message: format.message_key.clone(),
            service: format.service_key.clone(),
        };
        let compile = |name: &str, pattern: &Option<String>| {
            let compiled = pattern.as_deref().map(Regex::new).transpose();
            compiled.map_err(|error| format!("{name} is not a valid regular expression: {error}"))
        };
        let (pattern, first_line) =
            (compile("pattern", pattern)?, compile("first_line", first_line)?);
        let groups = || pattern.iter().flat_map(|pattern| pattern.capture_names().flatten());
        if pattern.is_none()
            && time_format.is_none()
            && first_line.is_none()
            && keys == FormatKeys::default()
        {
            return Err("it is empty: set pattern, time_format, first_line or a key".to_owned());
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
        Ok(CompiledFormat { service, pattern, time_format, first_line, keys })
    }

    /// Whether it says more than how times are written.
    pub(crate) fn describes_lines(&self) -> bool {
        self.pattern.is_some() || self.first_line.is_some()
    }

    /// Whether the pattern matches a line.
    pub(crate) fn matches(&self, line: &str) -> bool {
        self.pattern.as_ref().is_some_and(|pattern| pattern.is_match(line))
    }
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
