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
use super::spans::{RawLink, close_list, event_json, link_json, next_item, push_type};
use super::typed_json::Object;
use super::{DecodeBudget, DecodeError};
use crate::decode::{DecodeResult, Decoder};
use crate::ids::{IdFinder, IdSource};
use crate::lines::LineReader;
use crate::lines::SpanAppender;
use crate::lines::rows::{RawLog, Resource};
use crate::parse_warnings::ParseWarnings;

pub(crate) fn decode_logs(
    decoder: &Decoder,
    request: &RawRequest,
) -> Result<DecodeResult, DecodeError> {
    read_text(&request.body, |text, is_replaced| {
        let mut budget = DecodeBudget::new(&decoder.settings, request.body.len());
        let mut reader = LineReader::of_otlp(decoder, request, 0, &budget)?;
        let lists = ["resourceLogs", "scopeLogs", "logRecords"];
        walk(text, is_replaced, lists, &decoder.ids, &mut budget, |part, budget| {
            match part {
                Part::Resource(resource) => reader.rows.set_resource(resource),
                Part::Scope(scope) => reader.rows.set_scope(scope),
                Part::Record(place, json) => log_record(json, &mut reader, place, budget)?,
                Part::Rejected(place, reason) => reader.rows.reject(place, reason),
            }
            Ok(())
        })?;
        reader.finish()
    })
}

pub(crate) fn decode_spans(
    decoder: &Decoder,
    request: &RawRequest,
) -> Result<DecodeResult, DecodeError> {
    read_text(&request.body, |text, is_replaced| {
        let mut budget = DecodeBudget::new(&decoder.settings, request.body.len());
        let mut rows = SpanAppender::new(decoder, request, 0);
        let lists = ["resourceSpans", "scopeSpans", "spans"];
        walk(text, is_replaced, lists, &decoder.ids, &mut budget, |part, budget| {
            match part {
                Part::Resource(resource) => rows.set_resource(resource),
                Part::Scope(scope) => rows.set_scope(scope),
                Part::Record(place, json) => span(json, &mut rows, place, budget)?,
                Part::Rejected(place, reason) => rows.reject(place, reason),
            }
            Ok(())
        })?;
        Ok(rows.finish(&budget))
    })
}

/// A part of a request. Records have their places in it.
enum Part<'a> {
    Resource(Resource),
    Scope(&'a str),
    Record(usize, &'a RawValue),
    /// The last record, which has failed with an error that concerns only itself.
    Rejected(usize, String),
}

/// Passes the parts of a request to `take`. `lists` has the names of its three levels, and
/// `is_replaced` is whether invalid text in it was replaced.
fn walk(
    text: &str,
    is_replaced: bool,
    [resources, scopes, records]: [&str; 3],
    finder: &IdFinder,
    budget: &mut DecodeBudget,
    mut take: impl FnMut(Part<'_>, &mut DecodeBudget) -> JsonResult<()>,
) -> Result<(), DecodeError> {
    let request: &RawValue =
        serde_json::from_str(text).map_err(|error| DecodeError::Json(error.to_string()))?;
    let warnings = budget.warnings.clone();
    let find_replaced = |json: Option<&RawValue>, url: &str| {
        let has_replaced = |part: &str| part.contains(char::REPLACEMENT_CHARACTER);
        if is_replaced && (has_replaced(url) || json.is_some_and(|it| has_replaced(it.get()))) {
            warnings.replacements.count_text();
        }
    };
    let mut place = 0;
    let mut of_resource = |json| {
        let group = Group::read(json, &warnings, "resource", scopes)?;
        take(Part::Resource(group.resource(finder, budget)?), budget)?;
        find_replaced(group.head, &group.schema_url);
        warnings.replacements.end_resource();
        group.each(|json| {
            let scope = Group::read(json, &warnings, "scope", records)?;
            take(Part::Scope(&scope.scope(budget)?), budget)?;
            find_replaced(scope.head, &scope.schema_url);
            warnings.replacements.end_scope();
            scope.each(|json| {
                budget.rows(1)?;
                find_replaced(Some(json), "");
                place += 1;
                let taken = take(Part::Record(place - 1, json), budget);
                let Err(JsonError::Record(reason)) = taken else { return taken };
                warnings.replacements.forget_record();
                take(Part::Rejected(place - 1, reason), budget)
            })
        })
    };
    let mut list = None;
    each_field(&warnings, request, |name, value| {
        list = (name == resources).then_some(value).or(list);
        Ok(())
    })
    .and_then(|()| list.map_or(Ok(()), |list| each_item(list, &mut of_resource)))
    .map_err(JsonError::of_request)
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
    let mut span_type = Cow::Borrowed("");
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
            "type" if value.get().starts_with('"') => span_type = scalar(name, value)?.text()?,
            "flags" => row.flags = scalar(name, value)?.unsigned_32()?,
            _ => {}
        }
        Ok(())
    })?;
    let (events, links) = (event_list(events, budget)?, link_list(links, budget)?);
    push_attributes(listed, rows.builder.attributes(), budget)?;
    push_type(&span_type, rows.builder.attributes());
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
