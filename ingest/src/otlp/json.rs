//! Decodes OTLP/JSON into the same rows as protobuf, one element at a time.
//!
//! A value of a wrong type or an invalid id rejects only its record, with a reason that says what
//! to correct. Text that is not JSON rejects the whole request.

use std::borrow::Cow;

use needle_storage::RawRequest;
use needle_storage::model::{
    Attributes, AttributesBuilder, SpanId, SpanRow, TraceId, UnixNanos, Value,
};
use opentelemetry_proto::tonic::logs::v1::SeverityNumber;
use opentelemetry_proto::tonic::trace::v1::span::SpanKind;
use opentelemetry_proto::tonic::trace::v1::status::StatusCode;
use serde_json::value::RawValue;

use super::json_any::{
    JsonError, JsonResult, any_value, attributes, each_field, each_item, scalar,
};
use super::json_text::read_text;
use super::logs::log_ids;
use super::spans::{RawLink, close_list, event_json, link_json, next_item};
use super::typed_json::Object;
use super::{DecodeBudget, DecodeError};
use crate::decode::{DecodeResult, Decoder};
use crate::ids::{IdFinder, IdSource};
use crate::lines::LineReader;
use crate::lines::rows::{RawLog, Resource, SpanAppender};
use crate::parse_warnings::ParseWarnings;

pub(crate) fn decode_logs(
    decoder: &Decoder,
    request: &RawRequest,
) -> Result<DecodeResult, DecodeError> {
    read_text(&request.body, |text, is_replaced| logs(decoder, request, text, is_replaced))
}

fn logs(
    decoder: &Decoder,
    request: &RawRequest,
    text: &str,
    is_replaced: bool,
) -> Result<DecodeResult, DecodeError> {
    let mut budget = DecodeBudget::new(&decoder.settings, request.body.len());
    let mut reader = LineReader::of_otlp(decoder, request, 0, &budget)?;
    let warnings = budget.warnings.clone();
    let mut place = 0;
    walk(text, &warnings, "resourceLogs", |json| {
        let group = Group::read(json, &warnings, "resource", "scopeLogs")?;
        reader.rows.set_resource(group.resource(&decoder.ids, &mut budget)?);
        find_replaced(is_replaced, &warnings, [json_of(group.head), &group.schema_url]);
        warnings.replacements.end_resource();
        group.each(|json| {
            let scope = Group::read(json, &warnings, "scope", "logRecords")?;
            reader.rows.set_scope(&scope.scope(&mut budget)?);
            find_replaced(is_replaced, &warnings, [json_of(scope.head), &scope.schema_url]);
            warnings.replacements.end_scope();
            scope.each(|json| {
                budget.rows(1)?;
                find_replaced(is_replaced, &warnings, [json.get(), ""]);
                let record = log_record(json, &mut reader, place, &mut budget);
                place += 1;
                reject_record(record, &warnings, |reason| reader.rows.reject(place - 1, reason))
            })
        })
    })?;
    reader.finish()
}

pub(crate) fn decode_spans(
    decoder: &Decoder,
    request: &RawRequest,
) -> Result<DecodeResult, DecodeError> {
    read_text(&request.body, |text, is_replaced| spans(decoder, request, text, is_replaced))
}

fn spans(
    decoder: &Decoder,
    request: &RawRequest,
    text: &str,
    is_replaced: bool,
) -> Result<DecodeResult, DecodeError> {
    let mut rows = SpanAppender::new(decoder, request, 0);
    let mut budget = DecodeBudget::new(&decoder.settings, request.body.len());
    let warnings = budget.warnings.clone();
    let mut place = 0;
    walk(text, &warnings, "resourceSpans", |json| {
        let group = Group::read(json, &warnings, "resource", "scopeSpans")?;
        rows.set_resource(group.resource(&decoder.ids, &mut budget)?);
        find_replaced(is_replaced, &warnings, [json_of(group.head), &group.schema_url]);
        warnings.replacements.end_resource();
        group.each(|json| {
            let scope = Group::read(json, &warnings, "scope", "spans")?;
            rows.set_scope(&scope.scope(&mut budget)?);
            find_replaced(is_replaced, &warnings, [json_of(scope.head), &scope.schema_url]);
            warnings.replacements.end_scope();
            scope.each(|json| {
                budget.rows(1)?;
                find_replaced(is_replaced, &warnings, [json.get(), ""]);
                let record = span(json, &mut rows, place, &mut budget);
                place += 1;
                reject_record(record, &warnings, |reason| rows.reject(place - 1, reason))
            })
        })
    })?;
    Ok(rows.finish(&budget))
}

/// Counts text that was replaced in these parts of a body. `is_replaced` is whether the body has
/// any.
fn find_replaced(is_replaced: bool, warnings: &ParseWarnings, parts: [&str; 2]) {
    if is_replaced && parts.iter().any(|part| part.contains(char::REPLACEMENT_CHARACTER)) {
        warnings.replacements.count_text();
    }
}

fn json_of(part: Option<&RawValue>) -> &str {
    part.map_or("", RawValue::get)
}

/// Calls `group` with each element of the list `list_name` of the request.
fn walk<'a>(
    text: &'a str,
    warnings: &ParseWarnings,
    list_name: &str,
    group: impl FnMut(&'a RawValue) -> JsonResult<()>,
) -> Result<(), DecodeError> {
    let request: &RawValue =
        serde_json::from_str(text).map_err(|error| DecodeError::Json(error.to_string()))?;
    let mut list = None;
    let walked = each_field(warnings, request, |name, value| {
        if name == list_name {
            list = Some(value);
        }
        Ok(())
    });
    let walked = walked.and_then(|()| list.map_or(Ok(()), |list| each_item(list, group)));
    walked.map_err(|error| match error {
        JsonError::Record(reason) => DecodeError::Json(reason),
        JsonError::Request(error) => error,
    })
}

/// Rejects the record if the error concerns only that record. Returns all other errors.
fn reject_record(
    record: JsonResult<()>,
    warnings: &ParseWarnings,
    reject: impl FnOnce(String),
) -> JsonResult<()> {
    match record {
        Err(JsonError::Record(reason)) => {
            warnings.replacements.forget_record();
            reject(reason);
            Ok(())
        }
        other => other,
    }
}

/// A `ResourceLogs`, a `ScopeLogs`, or the same of spans. Its head may come after its list.
#[derive(Default)]
struct Group<'a> {
    /// The resource or the scope.
    head: Option<&'a RawValue>,
    /// The scopes or the records.
    list: Option<&'a RawValue>,
    schema_url: Cow<'a, str>,
}

impl<'a> Group<'a> {
    /// Reads a group whose head and list have these names.
    fn read(
        json: &'a RawValue,
        warnings: &ParseWarnings,
        head: &str,
        list: &str,
    ) -> JsonResult<Group<'a>> {
        let mut group = Group::default();
        each_field(warnings, json, |name, value| {
            match name {
                "schemaUrl" => group.schema_url = scalar(name, value)?.text()?,
                _ if name == head => group.head = Some(value),
                _ if name == list => group.list = Some(value),
                _ => {}
            }
            Ok(())
        })?;
        Ok(group)
    }

    fn each(&self, visit: impl FnMut(&'a RawValue) -> JsonResult<()>) -> JsonResult<()> {
        self.list.map_or(Ok(()), |list| each_item(list, visit))
    }

    fn resource(&self, finder: &IdFinder, budget: &mut DecodeBudget) -> JsonResult<Resource> {
        let (mut entries, mut dropped) = (Attributes::new(), 0);
        let warnings = budget.warnings.clone();
        if let Some(json) = self.head {
            each_field(&warnings, json, |name, value| {
                match name {
                    "attributes" => entries = attributes(value, budget)?,
                    "droppedAttributesCount" => dropped = scalar(name, value)?.unsigned_32()?,
                    _ => {}
                }
                Ok(())
            })?;
        }
        let mut resource = Resource::default();
        let mut object = Object::begin(&mut resource.json);
        for (key, value) in &entries {
            value.write_json(object.attribute(key));
            let text = value.text();
            finder.attribute(IdSource::Resource, key, value.kind(), &text, &mut resource.ids);
            if key == "service.name" {
                resource.service = Some(text);
            }
        }
        object.number("$dropped_attributes_count", dropped.into());
        object.text("$schema_url", &self.schema_url);
        object.end();
        Ok(resource)
    }

    /// The scope as it is stored.
    fn scope(&self, budget: &mut DecodeBudget) -> JsonResult<String> {
        let (mut label, mut version, mut entries, mut dropped) =
            (Cow::Borrowed(""), Cow::Borrowed(""), Attributes::new(), 0);
        let warnings = budget.warnings.clone();
        if let Some(json) = self.head {
            each_field(&warnings, json, |name, value| {
                match name {
                    "name" => label = scalar(name, value)?.text()?,
                    "version" => version = scalar(name, value)?.text()?,
                    "attributes" => entries = attributes(value, budget)?,
                    "droppedAttributesCount" => dropped = scalar(name, value)?.unsigned_32()?,
                    _ => {}
                }
                Ok(())
            })?;
        }
        let mut json = String::new();
        let mut object = Object::begin(&mut json);
        object.text("name", &label);
        object.text("version", &version);
        object.json("attributes", &map_json(entries));
        object.number("dropped_attributes_count", dropped.into());
        object.text("schema_url", &self.schema_url);
        object.end();
        Ok(json)
    }
}

fn map_json(entries: Attributes) -> String {
    let mut json = String::new();
    Value::Map(entries).write_json(&mut json);
    json
}

fn push_attributes(
    json: Option<&RawValue>,
    builder: &mut AttributesBuilder,
    budget: &mut DecodeBudget,
) -> JsonResult<()> {
    if let Some(json) = json {
        for (key, value) in attributes(json, budget)? {
            builder.push(&key, &value);
        }
    }
    Ok(())
}

fn log_record(
    json: &RawValue,
    reader: &mut LineReader<'_>,
    place: usize,
    budget: &mut DecodeBudget,
) -> JsonResult<()> {
    let mut raw = RawLog { bytes: json.get().len(), ..RawLog::default() };
    let (mut trace_id, mut span_id) = (Vec::new(), Vec::new());
    let (mut severity_text, mut event_name, mut body, mut listed) =
        (Cow::Borrowed(""), Cow::Borrowed(""), None, None);
    let warnings = budget.warnings.clone();
    each_field(&warnings, json, |name, value| {
        match name {
            "timeUnixNano" => raw.time = scalar(name, value)?.unsigned()?,
            "observedTimeUnixNano" => raw.observed_time = scalar(name, value)?.unsigned()?,
            "severityNumber" => {
                raw.severity_number =
                    scalar(name, value)?.enumeration(SeverityNumber::from_str_name, &warnings)?;
            }
            "severityText" => severity_text = scalar(name, value)?.text()?,
            "eventName" => event_name = scalar(name, value)?.text()?,
            "body" => body = Some(value),
            "attributes" => listed = Some(value),
            "droppedAttributesCount" => {
                raw.dropped_attributes_count = scalar(name, value)?.unsigned_32()?;
            }
            "flags" => raw.flags = scalar(name, value)?.unsigned_32()?,
            "traceId" => trace_id = hex_id(name, value, 16)?,
            "spanId" => span_id = hex_id(name, value, 8)?,
            _ => {}
        }
        Ok(())
    })?;
    (raw.trace_id, raw.span_id) = log_ids(&trace_id, &span_id, &warnings);
    let body = match body {
        Some(json) => Some(any_value(json, budget)?),
        None => None,
    };
    let text = body.as_ref().map(|body| (body.kind(), body.text()));
    push_attributes(listed, reader.rows.builder.attributes(), budget)?;
    raw.body = text.as_ref().map(|(kind, text)| (*kind, text.as_str()));
    raw.severity_text = &severity_text;
    raw.event_name = &event_name;
    warnings.replacements.mark_record(reader.rows.builder.attributes());
    reader.push_otlp(place, &raw);
    Ok(())
}

fn span(
    json: &RawValue,
    rows: &mut SpanAppender<'_>,
    place: usize,
    budget: &mut DecodeBudget,
) -> JsonResult<()> {
    let mut row = SpanRow::default();
    let (mut trace_id, mut span_id) = (Vec::new(), Vec::new());
    let (mut name_text, mut trace_state, mut message) =
        (Cow::Borrowed(""), Cow::Borrowed(""), Cow::Borrowed(""));
    let (mut listed, mut events, mut links) = (None, None, None);
    let warnings = budget.warnings.clone();
    each_field(&warnings, json, |name, value| {
        match name {
            "traceId" => trace_id = hex_id(name, value, 16)?,
            "spanId" => span_id = hex_id(name, value, 8)?,
            "parentSpanId" => row.parent_span_id = SpanId::from_bytes(&hex_id(name, value, 8)?),
            "traceState" => trace_state = scalar(name, value)?.text()?,
            "name" => name_text = scalar(name, value)?.text()?,
            "kind" => {
                row.kind = scalar(name, value)?.enumeration(SpanKind::from_str_name, &warnings)?;
            }
            "startTimeUnixNano" => row.start = UnixNanos(scalar(name, value)?.unsigned()?),
            "endTimeUnixNano" => row.end = UnixNanos(scalar(name, value)?.unsigned()?),
            "attributes" => listed = Some(value),
            "droppedAttributesCount" => {
                row.dropped_attributes_count = scalar(name, value)?.unsigned_32()?;
            }
            "events" => events = Some(value),
            "droppedEventsCount" => {
                row.dropped_events_count = scalar(name, value)?.unsigned_32()?;
            }
            "links" => links = Some(value),
            "droppedLinksCount" => row.dropped_links_count = scalar(name, value)?.unsigned_32()?,
            "status" => (row.status_code, message) = status(value, &warnings)?,
            "flags" => row.flags = scalar(name, value)?.unsigned_32()?,
            _ => {}
        }
        Ok(())
    })?;
    let (events, links) = (event_list(events, budget)?, link_list(links, budget)?);
    push_attributes(listed, rows.builder.attributes(), budget)?;
    let row = SpanRow {
        name: &name_text,
        trace_state: &trace_state,
        status_message: &message,
        events: &events,
        links: &links,
        ..row
    };
    warnings.replacements.mark_record(rows.builder.attributes());
    rows.append(place, &trace_id, &span_id, json.get().len(), row);
    Ok(())
}

fn status<'a>(json: &'a RawValue, warnings: &ParseWarnings) -> JsonResult<(i32, Cow<'a, str>)> {
    let (mut code, mut message) = (0, Cow::Borrowed(""));
    each_field(warnings, json, |name, value| {
        match name {
            "code" => {
                code = scalar(name, value)?.enumeration(StatusCode::from_str_name, warnings)?;
            }
            "message" => message = scalar(name, value)?.text()?,
            _ => {}
        }
        Ok(())
    })?;
    Ok((code, message))
}

fn event_list(json: Option<&RawValue>, budget: &mut DecodeBudget) -> JsonResult<String> {
    let mut list = String::new();
    let Some(json) = json else { return Ok(list) };
    let warnings = budget.warnings.clone();
    each_item(json, |json| {
        budget.element()?;
        let (mut time, mut name_text, mut entries, mut dropped) =
            (0, Cow::Borrowed(""), Attributes::new(), 0);
        each_field(&warnings, json, |name, value| {
            match name {
                "timeUnixNano" => time = scalar(name, value)?.unsigned()?,
                "name" => name_text = scalar(name, value)?.text()?,
                "attributes" => entries = attributes(value, budget)?,
                "droppedAttributesCount" => dropped = scalar(name, value)?.unsigned_32()?,
                _ => {}
            }
            Ok(())
        })?;
        event_json(time, &name_text, &map_json(entries), dropped, next_item(&mut list));
        Ok(())
    })?;
    close_list(&mut list);
    Ok(list)
}

fn link_list(json: Option<&RawValue>, budget: &mut DecodeBudget) -> JsonResult<String> {
    let mut list = String::new();
    let Some(json) = json else { return Ok(list) };
    let warnings = budget.warnings.clone();
    each_item(json, |json| {
        budget.element()?;
        let mut link = RawLink::default();
        let (mut trace_state, mut entries) = (Cow::Borrowed(""), Attributes::new());
        each_field(&warnings, json, |name, value| {
            match name {
                "traceId" => link.trace_id = TraceId::from_bytes(&hex_id(name, value, 16)?),
                "spanId" => link.span_id = SpanId::from_bytes(&hex_id(name, value, 8)?),
                "traceState" => trace_state = scalar(name, value)?.text()?,
                "attributes" => entries = attributes(value, budget)?,
                "droppedAttributesCount" => {
                    link.dropped_attributes_count = scalar(name, value)?.unsigned_32()?;
                }
                "flags" => link.flags = scalar(name, value)?.unsigned_32()?,
                _ => {}
            }
            Ok(())
        })?;
        let json = map_json(entries);
        link_json(
            &RawLink { trace_state: &trace_state, attributes: &json, ..link },
            next_item(&mut list),
        );
        Ok(())
    })?;
    close_list(&mut list);
    Ok(list)
}

/// Decodes an id in hex, of any length: the caller checks the length. Older clients send base64. It
/// is recognized by its length and rejected with a hint.
fn hex_id(name: &str, json: &RawValue, bytes: usize) -> JsonResult<Vec<u8>> {
    let text = scalar(name, json)?.text()?;
    let digit = |b: u8| char::from(b).to_digit(16).map(|digit| digit as u8);
    let pairs = text.as_bytes().chunks(2).map(|pair| match pair {
        [high, low] => Some(digit(*high)? << 4 | digit(*low)?),
        _ => None,
    });
    pairs.collect::<Option<Vec<u8>>>().ok_or_else(|| {
        let shown: String = text.chars().take(64).collect();
        let base64 =
            [16, 8].iter().any(|n: &usize| text.trim_end_matches('=').len() == (n * 4).div_ceil(3));
        let hint = if base64 {
            " (this looks like base64, which OTLP/JSON does not use for ids)"
        } else {
            ""
        };
        JsonError::Record(format!(
            "{name} {shown:?} is not hex{hint}: send {} hex digits",
            2 * bytes
        ))
    })
}
