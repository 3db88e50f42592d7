//! Decodes an `ExportTraceServiceRequest` in protobuf directly into columns.

use std::borrow::Cow;

use needle_storage::RawRequest;
use needle_storage::model::{AttributesBuilder, SpanId, SpanRow, TraceId, UnixNanos};

use super::logs::{Part, count_records, walk};
use super::protobuf_reader::ProtobufReader;
use super::typed_json::Object;
use super::value::{push_attribute, write_map};
use super::{DecodeBudget, DecodeError};
use crate::decode::{DecodeResult, Decoder};
use crate::lines::SpanAppender;
use crate::replaced::Replacements;

pub(crate) fn decode(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let mut budget = DecodeBudget::new(&decoder.settings, request.body.len());
    let spans = count_records(&request.body)?;
    budget.rows(spans)?;
    let mut rows = SpanAppender::new(decoder, request, spans);
    let mut scratch = Scratch::default();
    walk(&request.body, &decoder.ids, &mut budget, |part, budget| {
        match part {
            Part::Resource(resource) => rows.set_resource(resource),
            Part::Scope(scope) => rows.set_scope(scope),
            Part::Record(place, message) => span(message, place, &mut rows, &mut scratch, budget)?,
        }
        Ok(())
    })?;
    Ok(rows.finish(&budget))
}

#[derive(Default)]
struct Scratch {
    value: String,
    events: String,
    links: String,
}

fn span(
    message: &[u8],
    place: usize,
    rows: &mut SpanAppender<'_>,
    scratch: &mut Scratch,
    budget: &mut DecodeBudget,
) -> Result<(), DecodeError> {
    let Scratch { value, events, links } = scratch;
    events.clear();
    links.clear();
    let warnings = budget.warnings.clone();
    let replacements = &warnings.replacements;
    let mut row = SpanRow::default();
    let (mut trace_id, mut span_id) = (&[][..], &[][..]);
    let (mut name, mut trace_state, mut message_text) =
        (Cow::Borrowed(""), Cow::Borrowed(""), Cow::Borrowed(""));
    let mut fields = ProtobufReader::of(message);
    while let Some((field, wire)) = fields.next()? {
        match field {
            1 => trace_id = wire.bytes()?,
            2 => span_id = wire.bytes()?,
            3 => trace_state = wire.text(replacements)?,
            4 => row.parent_span_id = SpanId::from_bytes(wire.bytes()?),
            5 => name = wire.text(replacements)?,
            6 => row.kind = wire.low_u32()? as i32,
            7 => row.start = UnixNanos(wire.fixed64()?),
            8 => row.end = UnixNanos(wire.fixed64()?),
            9 => push_attribute(wire.bytes()?, rows.builder.attributes(), value, budget)?,
            10 => row.dropped_attributes_count = wire.low_u32()?,
            11 => write_event(wire.bytes()?, next_item(events), budget)?,
            12 => row.dropped_events_count = wire.low_u32()?,
            13 => write_link(wire.bytes()?, next_item(links), budget)?,
            14 => row.dropped_links_count = wire.low_u32()?,
            15 => {
                (row.status_code, message_text) =
                    status(wire.bytes()?, (row.status_code, message_text), replacements)?;
            }
            16 => row.flags = wire.fixed32()?,
            17 => push_type(&wire.text(replacements)?, rows.builder.attributes()),
            _ => {}
        }
    }
    close_list(events);
    close_list(links);
    let row = SpanRow {
        name: &name,
        trace_state: &trace_state,
        status_message: &message_text,
        events,
        links,
        ..row
    };
    replacements.mark_record(rows.builder.attributes());
    rows.append(place, trace_id, span_id, message.len(), row);
    Ok(())
}

/// Keeps `Span.type` of OTLP 1.12 in the attribute that OpenTelemetry gives it in formats without
/// that field (opentelemetry-specification, `oteps/5233-span-type.md`).
pub(crate) fn push_type(span_type: &str, attributes: &mut AttributesBuilder) {
    if !span_type.is_empty() {
        attributes.push_str("otel.span.type", span_type);
    }
}

/// Begins the next item of a JSON list. [`close_list`] ends the list.
pub(crate) fn next_item(list: &mut String) -> &mut String {
    list.push(if list.is_empty() { '[' } else { ',' });
    list
}

/// Closes a list. A list without items stays an empty string.
pub(crate) fn close_list(list: &mut String) {
    if !list.is_empty() {
        list.push(']');
    }
}

/// Reads a `Status`, which may be sent in several parts. Fields that are missing in this part keep
/// their value in `known`.
fn status<'a>(
    message: &'a [u8],
    known: (i32, Cow<'a, str>),
    replacements: &Replacements,
) -> Result<(i32, Cow<'a, str>), DecodeError> {
    let (mut code, mut text) = known;
    let mut fields = ProtobufReader::of(message);
    while let Some((field, wire)) = fields.next()? {
        match field {
            2 => text = wire.text(replacements)?,
            3 => code = wire.low_u32()? as i32,
            _ => {}
        }
    }
    Ok((code, text))
}

fn write_event(
    message: &[u8],
    out: &mut String,
    budget: &mut DecodeBudget,
) -> Result<(), DecodeError> {
    budget.element()?;
    let (mut time, mut name, mut dropped) = (0, Cow::Borrowed(""), 0);
    let mut fields = ProtobufReader::of(message);
    while let Some((field, wire)) = fields.next()? {
        match field {
            1 => time = wire.fixed64()?,
            2 => name = wire.text(&budget.warnings.replacements)?,
            4 => dropped = wire.low_u32()?,
            _ => {}
        }
    }
    let mut attributes = String::new();
    write_map(message, 3, &mut attributes, budget)?;
    event_json(time, &name, &attributes, dropped, out);
    Ok(())
}

/// Writes the typed JSON of a span event.
pub(crate) fn event_json(time: u64, name: &str, attributes: &str, dropped: u32, out: &mut String) {
    let mut object = Object::begin(out);
    object.number("time", time);
    object.text("name", name);
    object.json("attributes", attributes);
    object.number("dropped_attributes_count", dropped.into());
    object.end();
}

/// A decoded span link. `attributes` is typed JSON.
#[derive(Default)]
pub(crate) struct RawLink<'a> {
    pub(crate) trace_id: Option<TraceId>,
    pub(crate) span_id: Option<SpanId>,
    pub(crate) trace_state: &'a str,
    pub(crate) attributes: &'a str,
    pub(crate) dropped_attributes_count: u32,
    pub(crate) flags: u32,
}

fn write_link(
    message: &[u8],
    out: &mut String,
    budget: &mut DecodeBudget,
) -> Result<(), DecodeError> {
    budget.element()?;
    let mut link = RawLink::default();
    let mut trace_state = Cow::Borrowed("");
    let mut fields = ProtobufReader::of(message);
    while let Some((field, wire)) = fields.next()? {
        match field {
            1 => link.trace_id = TraceId::from_bytes(wire.bytes()?),
            2 => link.span_id = SpanId::from_bytes(wire.bytes()?),
            3 => trace_state = wire.text(&budget.warnings.replacements)?,
            5 => link.dropped_attributes_count = wire.low_u32()?,
            6 => link.flags = wire.fixed32()?,
            _ => {}
        }
    }
    let mut attributes = String::new();
    write_map(message, 4, &mut attributes, budget)?;
    link_json(&RawLink { trace_state: &trace_state, attributes: &attributes, ..link }, out);
    Ok(())
}

/// Writes the typed JSON of a span link.
pub(crate) fn link_json(link: &RawLink<'_>, out: &mut String) {
    let mut object = Object::begin(out);
    if let Some(id) = link.trace_id {
        object.text("trace_id", &id.to_string());
    }
    if let Some(id) = link.span_id {
        object.text("span_id", &id.to_string());
    }
    object.text("trace_state", link.trace_state);
    object.json("attributes", link.attributes);
    object.number("dropped_attributes_count", link.dropped_attributes_count.into());
    object.number("flags", link.flags.into());
    object.end();
}
