//! Receives the push API of Loki: JSON, or protobuf in one snappy block (grafana/loki,
//! pkg/push/push.proto). Labels become the resource, and structured metadata the attributes.

use std::borrow::Cow;

use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use http::StatusCode;
use needle_storage::model::UnixNanos;
use needle_storage::{BodyFormat, RawRequest};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::drivers::http::{plain_refusal, wrong_method};
use super::json;
use super::source::{HttpSource, Source};
use crate::compression::Compression;
use crate::decode::{DecodeBudget, DecodeError, DecodeResult, Decoder};
use crate::lines::{Evidence, Field, Kind, LineReader, Message, UNKNOWN_SERVICE, service_labels};
use crate::otlp::ProtobufReader;
use crate::request::{Reading, media_type};
use crate::service::{ExportResult, Ingest};
use crate::validate::describe_reasons;

const PATH: &str = "/loki/api/v1/push";

pub(super) static SOURCE: Source = Source {
    name: "loki",
    title: "Loki push",
    paths: &[PATH],
    mistaken_paths: &["/push", "/loki"],
    formats: &[(BodyFormat::LokiJson, decode_json), (BodyFormat::LokiProtobuf, decode_protobuf)],
    http: Some(HttpSource {
        routes: || Router::new().route(PATH, post(push).fallback(wrong_method)),
        // Vector asks before it sends.
        open_routes: || Router::new().route("/ready", get(ready)),
        refusal: plain_refusal,
    }),
    ..Source::NONE
};

const LEVEL_LABELS: [&str; 3] = ["level", "severity", "detected_level"];

async fn push(State(ingest): State<Ingest>, request: Request) -> Response {
    // Loki takes every other content type for protobuf.
    let reading = match media_type(request.headers()).as_str() {
        "application/json" => Reading::of(BodyFormat::LokiJson),
        _ => Reading { compression: Compression::Snappy, ..Reading::of(BodyFormat::LokiProtobuf) },
    };
    // Loki also stores the valid entries and answers 400, which clients log and do not retry.
    let success = |ExportResult { accepted, rejections, .. }: &ExportResult| match rejections.count
    {
        0 => StatusCode::NO_CONTENT.into_response(),
        count => {
            let reasons = describe_reasons("entry", rejections);
            let text = format!("{accepted} entries are stored and {count} rejected: {reasons}\n");
            (StatusCode::BAD_REQUEST, text).into_response()
        }
    };
    ingest.answer_http(&SOURCE, request, reading, success).await
}

async fn ready(State(ingest): State<Ingest>) -> Response {
    match ingest.is_ready() {
        true => "ready\n".into_response(),
        false => (StatusCode::SERVICE_UNAVAILABLE, "not ready: see /readyz\n").into_response(),
    }
}

/// Sets the resource of a stream, and returns what its labels say about each entry.
fn begin_stream<'t>(reader: &mut LineReader<'_>, labels: &'t [Field<'_>]) -> Message<'t> {
    let texts = Vec::from_iter(labels.iter().map(|label| (&*label.key, label.value.to_text())));
    reader.set_resource(texts.iter().map(|(name, value)| (*name, &**value)));
    let value = |name: &str| labels.iter().find(|label| label.key == name)?.value.as_str();
    let mut message = Message::of(Kind::Entry, 0);
    // Promtail and Alloy add this label, and stamp a line when they read it (grafana/alloy,
    // `loki.source.file`).
    if value("filename").is_some() {
        message.set_of_file();
    }
    for service in service_labels().filter_map(value) {
        let is_named = service != UNKNOWN_SERVICE;
        message.offer_service(service, if is_named { Evidence::Stated } else { Evidence::Default });
    }
    LEVEL_LABELS.into_iter().filter_map(value).any(|level| message.state_level(level));
    message
}

fn entry(
    reader: &mut LineReader<'_>,
    stream: &Message<'_>,
    (time, line): (Option<UnixNanos>, &str),
    metadata: &[Field<'_>],
) -> Result<(), DecodeError> {
    let bytes = metadata.iter().map(|field| field.key.len() + field.value.to_text().len());
    let mut message = stream.with_bytes(line.len() + bytes.sum::<usize>());
    message.set_time(time, Evidence::Stated);
    let levels = metadata.iter().filter(|field| LEVEL_LABELS.contains(&&*field.key));
    levels.filter_map(|field| field.value.as_str()).any(|level| message.state_level(level));
    message.add_fields(metadata.to_vec());
    reader.push(message, line)
}

#[derive(Deserialize)]
struct Push<'t> {
    #[serde(borrow)]
    streams: &'t RawValue,
}

#[derive(Deserialize)]
struct Stream<'t> {
    #[serde(borrow)]
    stream: &'t RawValue,
    values: Option<&'t RawValue>,
}

/// Its time, its line and its metadata.
#[derive(Deserialize)]
struct JsonEntry<'t>(
    #[serde(borrow)] &'t RawValue,
    &'t RawValue,
    #[serde(default)] Option<&'t RawValue>,
);

fn decode_json(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let (mut reader, text) = (LineReader::new(decoder, request)?, json::text_of(&request.body));
    json::each(json::parse::<Push<'_>>(&text)?.streams.get(), |Stream { stream, values }| {
        let invalid = |reason| DecodeError::Protocol(format!("the labels of a stream: {reason}"));
        let labels = reader.parse(stream.get())?.map_err(invalid)?;
        let stream = begin_stream(&mut reader, &labels);
        json::each_of(values, |JsonEntry(time, line, metadata)| {
            let metadata = metadata.map_or(Ok(Ok(Vec::new())), |it| reader.parse(it.get()))?;
            match (json::time(time), json::string(line), metadata) {
                (None, ..) if time.get().trim_matches('"') != "0" => {
                    reader.reject("its time is not a number of nanoseconds")
                }
                (_, None, _) => reader.reject("its line is not a string"),
                (_, _, Err(reason)) => reader.reject(format!("its metadata: {reason}")),
                (time, Some(line), Ok(metadata)) => {
                    entry(&mut reader, &stream, (time, &line), &metadata)
                }
            }
        })
    })?;
    reader.finish()
}

fn decode_protobuf(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let mut reader = LineReader::new(decoder, request)?;
    let read = each_member(&request.body, 1, |stream| {
        let text = member(stream, 1)?;
        let labels = labels_of(&text, &mut reader.budget)?;
        let common = begin_stream(&mut reader, &labels);
        each_member(stream, 2, |sent| protobuf_entry(&mut reader, &common, sent))
    });
    read.map_err(|error| match error {
        DecodeError::Wire(what) => DecodeError::Protocol(format!(
            "the body is not a PushRequest of Loki ({what}): for JSON, send application/json"
        )),
        other => other,
    })?;
    reader.finish()
}

fn protobuf_entry(
    reader: &mut LineReader<'_>,
    stream: &Message<'_>,
    sent: &[u8],
) -> Result<(), DecodeError> {
    let (mut time, mut line, mut metadata) = ([0; 2], &[][..], Vec::new());
    let mut fields = ProtobufReader::of(sent);
    while let Some((number, value)) = fields.next()? {
        match number {
            1 => {
                let mut parts = ProtobufReader::of(value.bytes()?);
                while let Some((number @ (1 | 2), value)) = parts.next()? {
                    time[number as usize - 1] = value.varint()?;
                }
            }
            2 => line = value.bytes()?,
            3 => {
                reader.budget.element()?;
                metadata.push(Field::text(member(value.bytes()?, 1)?, member(value.bytes()?, 2)?));
            }
            _ => {}
        }
    }
    let time = time[0].checked_mul(1_000_000_000).and_then(|whole| whole.checked_add(time[1]));
    entry(reader, stream, (time.map(UnixNanos), &reader.text(line)), &metadata)
}

fn each_member<'t>(
    message: &'t [u8],
    wanted: u32,
    mut take: impl FnMut(&'t [u8]) -> Result<(), DecodeError>,
) -> Result<(), DecodeError> {
    let mut fields = ProtobufReader::of(message);
    while let Some((number, value)) = fields.next()? {
        if number == wanted {
            take(value.bytes()?)?;
        }
    }
    Ok(())
}

/// The text in a field of a message.
fn member(message: &[u8], number: u32) -> Result<Cow<'_, str>, DecodeError> {
    let mut found = &[][..];
    each_member(message, number, |bytes| {
        found = bytes;
        Ok(())
    })?;
    Ok(String::from_utf8_lossy(found))
}

/// Reads `{app="shop", note="a \"b\""}`.
fn labels_of<'t>(text: &'t str, budget: &mut DecodeBudget) -> Result<Vec<Field<'t>>, DecodeError> {
    let invalid = || {
        let shown: String = text.chars().take(100).collect();
        DecodeError::Protocol(format!(
            "the labels {shown:?} are not valid: send {{name=\"value\"}}"
        ))
    };
    let inner = text.trim().strip_prefix('{').and_then(|rest| rest.strip_suffix('}'));
    let (mut rest, mut labels) = (inner.ok_or_else(invalid)?.trim(), Vec::new());
    while !rest.is_empty() {
        budget.element()?;
        let (name, value) = rest.split_once('=').ok_or_else(invalid)?;
        let (value, after) = unquoted(value.trim_start()).ok_or_else(invalid)?;
        let key = Cow::Borrowed(name.trim().trim_matches('"'));
        labels.push(Field::text(key, value));
        rest = after.trim_start_matches([',', ' ']);
    }
    Ok(labels)
}

/// A string with the escapes of Go's `strconv.Quote`, and the text behind it.
fn unquoted(text: &str) -> Option<(String, &str)> {
    let (mut rest, mut value) = (text.strip_prefix('"')?, Vec::new());
    loop {
        let (plain, from_sign) = rest.split_at(rest.find(['"', '\\'])?);
        value.extend(plain.bytes());
        let Some(escape) = from_sign.strip_prefix('\\') else {
            return Some((String::from_utf8_lossy(&value).into_owned(), &from_sign[1..]));
        };
        let letter = escape.chars().next()?;
        let digits = [('x', 2), ('u', 4), ('U', 8)].into_iter().find(|(it, _)| *it == letter);
        let (digits, after) =
            escape[letter.len_utf8()..].split_at_checked(digits.map_or(0, |it| it.1))?;
        let number = u32::from_str_radix(digits, 16);
        match "abtnvfr".find(letter) {
            Some(at) => value.push(7 + at as u8),
            None if letter == 'x' => value.push(number.ok()? as u8),
            None if digits.is_empty() => value.extend(letter.to_string().bytes()),
            None => value.extend(char::from_u32(number.ok()?)?.to_string().bytes()),
        }
        rest = after;
    }
}
