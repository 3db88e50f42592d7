//! `--fields`: selects fields of a record by the names of the query language.

use anyhow::Context;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use needle_storage::model::conventions::ENVIRONMENT;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::super::response_reader::{Record, plain};
use super::LineKind;
use crate::terminal::visible;

/// A record as JSON on one line, marked if marks are asked for.
pub(crate) fn json(raw: &RawValue, names: &[String], mark: LineKind) -> anyhow::Result<String> {
    let json = if names.is_empty() {
        raw.get().to_owned()
    } else {
        let present = chosen(raw, names)?
            .into_iter()
            .filter_map(|(name, value)| value.map(|value| (name, value)));
        serde_json::to_string(&present.collect::<Map<String, Value>>())?
    };
    Ok(match (mark, json.strip_prefix('{')) {
        (LineKind::Hit, Some("}")) => "{\"hit\":true}".to_owned(),
        (LineKind::Hit, Some(rest)) => format!("{{\"hit\":true,{rest}"),
        _ => json,
    })
}

/// Values for reading, `-` for a field that the record does not have. Times are shown in `zone`.
pub(crate) fn human(
    raw: &RawValue,
    record: &Record,
    names: &[String],
    zone: &TimeZone,
) -> anyhow::Result<String> {
    // People get the message of a row. The formats for scripts keep the body under these names.
    let mut values = chosen(raw, names)?;
    if let Some(message) = &record.short_body {
        for (name, value) in &mut values {
            if matches!(name.as_str(), "message" | "msg") {
                *value = Some(message.as_str().into());
            }
        }
    }

    let shown = |name: &str, value: &Value| {
        if !matches!(name, "timestamp" | "time" | "ts" | "start" | "end") {
            return visible(&plain(value)).into_owned();
        }
        let time = value.as_str().and_then(|time| time.parse::<Timestamp>().ok());
        time.filter(|_| *zone != TimeZone::UTC).map_or_else(
            || visible(&plain(value)).into_owned(),
            |time| time.to_zoned(zone.clone()).strftime("%Y-%m-%dT%H:%M:%S%.9f%:z").to_string(),
        )
    };
    Ok(values
        .iter()
        .map(|(name, value)| value.as_ref().map_or("-".to_owned(), |value| shown(name, value)))
        .collect::<Vec<_>>()
        .join("  "))
}

/// Values as they are, with tabs between.
pub(crate) fn raw(raw: &RawValue, names: &[String]) -> anyhow::Result<String> {
    let values = chosen(raw, names)?;
    Ok(values
        .iter()
        .map(|(_, value)| value.as_ref().map(plain).unwrap_or_default())
        .collect::<Vec<_>>()
        .join("\t"))
}

/// The fields of a record, in the order asked for.
pub(crate) fn chosen(
    raw: &RawValue,
    names: &[String],
) -> anyhow::Result<Vec<(String, Option<Value>)>> {
    let record: Map<String, Value> =
        serde_json::from_str(raw.get()).context("a record of the answer cannot be read")?;
    Ok(names.iter().map(|name| (name.clone(), field(&record, name).cloned())).collect())
}

/// A field by the query language's rules: `attr.k` and `resource.k` are explicit; an alias or a
/// field of the record comes before its attributes, these before its resource.
fn field<'a>(record: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    let inner = |map: &str, key: &str| record.get(map).and_then(|map| map.get(key));
    if let Some(key) = name.strip_prefix("attr.") {
        return inner("attributes", key);
    }
    if let Some(key) = name.strip_prefix("resource.") {
        return inner("resource", key);
    }
    let alias = match name {
        "ts" | "time" => "timestamp",
        "level" => "severity",
        "message" | "msg" => "body",
        "duration" => "duration_ns",
        "service.name" => "service",
        name => name,
    };
    if name == "needle.line" {
        let line = record.get("app_line").or_else(|| inner("attributes", "log.record.original"));
        return line.or_else(|| record.get("body")).or_else(|| record.get("name"));
    }
    if name == "request_id" {
        return record.get("request_ids").and_then(|ids| ids.get(0));
    }
    let of_key = |key: &str| inner("attributes", key).or_else(|| inner("resource", key));
    let of_env = || ENVIRONMENT.keys().filter(|_| name == "env").find_map(of_key);
    record.get(alias).or_else(of_env).or_else(|| of_key(name))
}
