//! Decodes an `ExportLogsServiceRequest` in protobuf directly into columns.

use std::borrow::Cow;

use needle_storage::RawRequest;
use needle_storage::model::{SpanId, TraceId};

use super::protobuf_reader::{ProtobufReader, each_message};
use super::value::{Any, key_value, push_attribute, write_map};
use super::{DecodeBudget, DecodeError};
use crate::decode::{DecodeResult, Decoder};
use crate::ids::{IdFinder, IdSource};
use crate::lines::LineReader;
use crate::lines::rows::{RawLog, Resource};
use crate::parse_warnings::{ParseWarnings, count};

pub(crate) fn decode(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let mut budget = DecodeBudget::new(&decoder.settings, request.body.len());
    let records = count_records(&request.body)?;
    budget.rows(records)?;
    let mut reader = LineReader::of_otlp(decoder, request, records, &budget)?;
    let mut scratch = Scratch::default();
    walk(&request.body, &decoder.ids, &mut budget, |part, budget| {
        match part {
            Part::Resource(resource) => reader.rows.set_resource(resource),
            Part::Scope(scope) => reader.rows.set_scope(scope),
            Part::Record(place, log) => log_record(log, place, &mut reader, &mut scratch, budget)?,
        }
        Ok(())
    })?;
    reader.finish()
}

/// A part of a request for logs or traces.
pub(super) enum Part<'a> {
    Resource(Resource),
    Scope(&'a str),
    /// With its place in the request.
    Record(usize, &'a [u8]),
}

/// Passes the parts of a request for logs or traces to `take`.
pub(super) fn walk(
    request: &[u8],
    finder: &IdFinder,
    budget: &mut DecodeBudget,
    mut take: impl FnMut(Part<'_>, &mut DecodeBudget) -> Result<(), DecodeError>,
) -> Result<(), DecodeError> {
    let mut place = 0;
    let mut json = String::new();
    each_message(request, 1, |group| {
        take(Part::Resource(resource(group, finder, budget)?), budget)?;
        budget.warnings.replacements.end_resource();
        each_message(group, 2, |records| {
            scope(records, &mut json, budget)?;
            take(Part::Scope(&json), budget)?;
            budget.warnings.replacements.end_scope();
            each_message(records, 2, |record| {
                place += 1;
                take(Part::Record(place - 1, record), budget)
            })
        })
    })
}

/// Counts the records of logs or traces before any row is built.
pub(super) fn count_records(request: &[u8]) -> Result<usize, DecodeError> {
    let mut records = 0;
    let mut count = |_| {
        records += 1;
        Ok(())
    };
    each_message(request, 1, |group| each_message(group, 2, |it| each_message(it, 2, &mut count)))?;
    Ok(records)
}

#[derive(Default)]
struct Scratch {
    value: String,
    body: String,
}

fn log_record(
    message: &[u8],
    place: usize,
    reader: &mut LineReader<'_>,
    scratch: &mut Scratch,
    budget: &mut DecodeBudget,
) -> Result<(), DecodeError> {
    let mut raw = RawLog { bytes: message.len(), ..RawLog::default() };
    let warnings = budget.warnings.clone();
    let replacements = &warnings.replacements;
    let (mut body, mut trace_id, mut span_id) = (None, &[][..], &[][..]);
    let (mut severity_text, mut event_name) = (Cow::Borrowed(""), Cow::Borrowed(""));
    let mut fields = ProtobufReader::of(message);
    while let Some((field, wire)) = fields.next()? {
        match field {
            1 => raw.time = wire.fixed64()?,
            2 => raw.severity_number = wire.low_u32()? as i32,
            3 => severity_text = wire.text(replacements)?,
            5 => body.get_or_insert(Any::Empty).read(wire.bytes()?, budget)?,
            6 => push_attribute(
                wire.bytes()?,
                reader.rows.builder.attributes(),
                &mut scratch.value,
                budget,
            )?,
            7 => raw.dropped_attributes_count = wire.low_u32()?,
            8 => raw.flags = wire.fixed32()?,
            9 => trace_id = wire.bytes()?,
            10 => span_id = wire.bytes()?,
            11 => raw.observed_time = wire.fixed64()?,
            12 => event_name = wire.text(replacements)?,
            _ => {}
        }
    }
    (raw.trace_id, raw.span_id) = log_ids(trace_id, span_id, &budget.warnings);
    raw.body = match &body {
        Some(any) => Some(any.column(&mut scratch.body, budget)?),
        None => None,
    };
    (raw.severity_text, raw.event_name) = (&severity_text, &event_name);
    replacements.mark_record(reader.rows.builder.attributes());
    reader.push_otlp(place, &raw);
    Ok(())
}

/// Returns the valid ids of a log record. All zeros means that there is none. A wrong length is an
/// error of the client, which gets a warning.
pub(super) fn log_ids(
    trace_id: &[u8],
    span_id: &[u8],
    warnings: &ParseWarnings,
) -> (Option<TraceId>, Option<SpanId>) {
    if ![0, 16].contains(&trace_id.len()) || ![0, 8].contains(&span_id.len()) {
        count(&warnings.unlinked_logs);
    }
    (TraceId::from_bytes(trace_id), SpanId::from_bytes(span_id))
}

/// Decodes the resource of a `ResourceLogs` or `ResourceSpans`. It may come after the scopes.
fn resource(
    message: &[u8],
    finder: &IdFinder,
    budget: &mut DecodeBudget,
) -> Result<Resource, DecodeError> {
    let (merged, schema_url) = head(message, budget)?;
    let mut resource = Resource::default();
    let mut dropped = 0;
    let mut scratch = String::new();
    let mut fields = ProtobufReader::of(&merged);
    let mut object = super::typed_json::Object::begin(&mut resource.json);
    while let Some((field, wire)) = fields.next()? {
        match field {
            1 => {
                budget.element()?;
                let (key, any) = key_value(wire.bytes()?, budget)?;
                any.write_json(object.attribute(&key), budget)?;
                let (kind, text) = any.column(&mut scratch, budget)?;
                if key == "service.name" {
                    resource.service = Some(text.to_owned());
                }
                finder.attribute(IdSource::Resource, &key, kind, text, &mut resource.ids);
            }
            2 => dropped = wire.low_u32()?,
            _ => {}
        }
    }
    object.number("$dropped_attributes_count", dropped.into());
    object.text("$schema_url", &schema_url);
    object.end();
    Ok(resource)
}

/// The resource or the scope of a group of records, and its schema URL.
fn head<'a>(
    message: &'a [u8],
    budget: &DecodeBudget,
) -> Result<(Cow<'a, [u8]>, Cow<'a, str>), DecodeError> {
    let (mut parts, mut schema_url) = (Vec::new(), Cow::Borrowed(""));
    let mut fields = ProtobufReader::of(message);
    while let Some((field, wire)) = fields.next()? {
        match field {
            1 => parts.push(wire.bytes()?),
            3 => schema_url = wire.text(&budget.warnings.replacements)?,
            _ => {}
        }
    }
    // Protobuf merges the parts of a repeated submessage as if their bytes were concatenated.
    let merged = match parts.as_slice() {
        [one] => Cow::Borrowed(*one),
        parts => Cow::Owned(parts.concat()),
    };
    Ok((merged, schema_url))
}

/// Writes the scope of a `ScopeLogs` or `ScopeSpans` to `json`.
fn scope(message: &[u8], json: &mut String, budget: &mut DecodeBudget) -> Result<(), DecodeError> {
    let (merged, schema_url) = head(message, budget)?;
    let (mut name, mut version, mut dropped) = (Cow::Borrowed(""), Cow::Borrowed(""), 0);
    let mut fields = ProtobufReader::of(&merged);
    while let Some((field, wire)) = fields.next()? {
        match field {
            1 => name = wire.text(&budget.warnings.replacements)?,
            2 => version = wire.text(&budget.warnings.replacements)?,
            4 => dropped = wire.low_u32()?,
            _ => {}
        }
    }
    let mut attributes = String::new();
    write_map(&merged, 3, &mut attributes, budget)?;
    json.clear();
    let mut object = super::typed_json::Object::begin(json);
    object.text("name", &name);
    object.text("version", &version);
    object.json("attributes", &attributes);
    object.number("dropped_attributes_count", dropped.into());
    object.text("schema_url", &schema_url);
    object.end();
    Ok(())
}
