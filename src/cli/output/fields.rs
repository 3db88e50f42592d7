//! `--fields`: selects fields of a record by the names of the query language.

use anyhow::Context;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use needle_storage::model;
use needle_storage::model::conventions::without_query;
use needle_storage::model::labels::{Derived, LabelSource};
use needle_storage::predicate::{Facet, Field, IdKind, stated_duration};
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
            |time| {
                time.to_zoned_datetime(zone.clone())
                    .strftime("%Y-%m-%dT%H:%M:%S%.9f%:z")
                    .to_string()
            },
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
    Ok(names.iter().map(|name| (name.clone(), field(&record, name))).collect())
}

/// The value of a name: a member of the record's JSON or an attribute with exactly that name, or
/// else the first of the places that the query language gives the name.
fn field(record: &Map<String, Value>, name: &str) -> Option<Value> {
    let written = || {
        let of_record = record.get(name);
        of_record
            .or_else(|| entry(record, "attributes", name))
            .or_else(|| entry(record, "resource", name))
    };
    // `path` is read without its query, as a `| fields` reads it.
    let places = match needle_query::facet(name) {
        Ok(Facet::First(places)) => places,
        _ => needle_query::places(name).unwrap_or_default(),
    };
    let placed = || places.iter().find_map(|place| value_at(record, place));
    let value = match places.first() {
        // An attribute `level` or `msg` is what was left of the line after these fields were read.
        Some(Field::Time | Field::Severity | Field::Body | Field::Message | Field::AppLine) => {
            record.get(name).cloned().or_else(placed)
        }
        _ if name == "duration" => record.get("duration_ns").cloned(),
        _ if name == "ts" => record.get("timestamp").cloned(),
        _ if name == "request_id" => placed(),
        _ => None,
    };
    value.or_else(|| written().cloned()).or_else(placed)
}

fn entry<'r>(record: &'r Map<String, Value>, map: &str, key: &str) -> Option<&'r Value> {
    record.get(map)?.get(key)
}

/// The value in one place of a record.
fn value_at(record: &Map<String, Value>, place: &Field) -> Option<Value> {
    let own = |key: &str| record.get(key).cloned();
    let first = |maps: &[&str], keys: &[String]| {
        let in_map = |map: &&str| keys.iter().find_map(|key| member(record.get(*map)?, key));
        maps.iter().find_map(in_map).cloned()
    };
    match place {
        Field::Time => own("timestamp"),
        Field::Service => own("service"),
        Field::Severity | Field::SeverityText => own("severity"),
        Field::Body => own("body"),
        Field::Message => value_at(record, &Field::EventMessage).or_else(|| own("body")),
        Field::EventMessage => {
            let has_body = record.get("body").is_some_and(|body| !body.is_null() && body != "");
            own("short_body").filter(|_| !has_body)
        }
        Field::AppLine => own("app_line"),
        Field::Name => own("name"),
        Field::Derived(Derived::Label) => own("label").or_else(|| own("name")),
        Field::Derived(Derived::Target) => own("target"),
        Field::Status => own("status"),
        Field::StatusMessage => own("status_message"),
        Field::SpanKind => own("span_kind"),
        Field::EventName => own("event_name"),
        Field::Signal => own("kind"),
        Field::Duration => own("duration_ns").or_else(|| {
            let attributes = model::Value::from_json(&record.get("attributes")?.to_string());
            let Ok(model::Value::Map(attributes)) = attributes else { return None };
            stated_duration(&attributes).map(Value::from)
        }),
        Field::Attribute(keys) => first(&["attributes"], keys),
        Field::Resource(keys) => first(&["resource"], keys),
        Field::Any(keys) | Field::Anywhere(keys) => first(&["attributes", "resource"], keys),
        Field::Id(kind, _) => {
            let request = || record.get("request_ids")?.get(0).cloned();
            match kind {
                IdKind::Any => own("trace_id").or_else(request),
                IdKind::Trace => own("trace_id"),
                IdKind::Span => own("span_id"),
                IdKind::Request => request(),
            }
        }
        Field::Path(field) => Some(without_query(value_at(record, field)?.as_str()?).into()),
        Field::OfPlainLog(_) | Field::Within(..) | Field::LineForm => None,
        Field::Derived(Derived::Route) => {
            let attributes = model::Value::from_json(&record.get("attributes")?.to_string());
            let Ok(model::Value::Map(attributes)) = attributes else { return None };
            let route = LabelSource::of_log(&attributes).get(Derived::Route);
            route.filter(|_| record["kind"] == "log").map(Value::from)
        }
        Field::Derived(Derived::StatementPattern) => None,
    }
}

/// The value under a key of an object. A dotted key may lead into the value of a shorter one, and a
/// list stands for its first item that has it.
fn member<'v>(value: &'v Value, key: &str) -> Option<&'v Value> {
    if let Value::Array(items) = value {
        return items.iter().find_map(|item| member(item, key));
    }
    let nested = |(at, _)| member(value.get(&key[..at])?, &key[at + 1..]);
    value.get(key).or_else(|| key.match_indices('.').find_map(nested))
}
