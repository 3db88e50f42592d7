//! Receives the forward protocol of Fluentd and Fluent Bit (fluent/fluentd, wiki, "Forward Protocol
//! Specification v1.5").
//!
//! A message is `[tag, time, record, options?]` or `[tag, entries, options?]`. The entries are
//! `[time, record]`, in an array or one behind the other in bytes, which may be compressed.

mod msgpack;

use bytes::Bytes;
use needle_storage::model::UnixNanos;
use needle_storage::{BodyFormat, RawRequest};

use super::drivers::batch::messages;
use super::source::{Cut, Framing, Source, StreamSource, Unpacked};
use crate::compression::Compression;
use crate::decode::{DecodeError, DecodeResult, Decoder};
use crate::error::IngestError;
use crate::lines::{Evidence, Field, Kind, LineReader, Message};
use crate::tenant_limits::ByteReservation;
use msgpack::{Item, Reader};

pub(super) static SOURCE: Source = Source {
    name: "forward",
    title: "Fluent forward",
    formats: &[(BodyFormat::Forward, decode)],
    stream: Some(StreamSource {
        format: BodyFormat::Forward,
        framing: |settings| {
            Box::new(Frames { bytes_max: settings.request_bytes_max, read: (0, 1) })
        },
        unpack,
        is_awaited: |message| Sent::of(message).is_some_and(|it| it.option("chunk").is_some()),
        is_equal_a_retry: false,
    }),
    ..Source::NONE
};

const NOT_FORWARD: &str = "it is no message of the forward protocol: send MessagePack";

struct Frames {
    bytes_max: usize,
    /// The bytes of the message that were read, and the values that it still lacks.
    read: (usize, u64),
}

impl Framing for Frames {
    fn cut(&mut self, buffer: &[u8], _: bool) -> Cut {
        match Reader(buffer).item() {
            // A heartbeat.
            Some(Item::Nil) => return Cut::Skip(1),
            Some(Item::Array(2..=4)) => {}
            None if matches!(buffer[0], 0xdc | 0xdd) => return Cut::More,
            _ => return Cut::Invalid(NOT_FORWARD),
        }
        let mut rest = Reader(&buffer[self.read.0..]);
        let is_whole = rest.skip(&mut self.read.1).is_some();
        self.read.0 = buffer.len() - rest.0.len();
        if (if is_whole { self.read.0 } else { buffer.len() }) > self.bytes_max {
            return Cut::Invalid("a chunk is larger than request_bytes_max: send smaller chunks");
        }
        if !is_whole {
            return Cut::More;
        }
        let (end, _) = std::mem::replace(&mut self.read, (0, 1));
        Cut::Message(0..end, end)
    }
}

/// The parts of a message.
struct Sent<'t> {
    tag: Reader<'t>,
    /// The entries, or the time of the only record.
    second: Reader<'t>,
    record: Option<Reader<'t>>,
    options: Option<Reader<'t>>,
}

impl<'t> Sent<'t> {
    fn of(message: &'t [u8]) -> Option<Sent<'t>> {
        let mut parts = Reader(message);
        parts.item()?;
        let (tag, second) = (parts.value()?, parts.value()?);
        let has_entries = matches!({ second }.item()?, Item::Array(_) | Item::Bytes(_));
        let record = if has_entries { None } else { Some(parts.value()?) };
        matches!({ tag }.item()?, Item::Bytes(_)).then(|| Sent {
            tag,
            second,
            record,
            options: parts.value(),
        })
    }

    fn option(&self, name: &str) -> Option<Reader<'t>> {
        let mut options = self.options?;
        let Item::Map(length) = options.item()? else { return None };
        let mut pairs =
            (0..length).map_while(|_| Some((options.value()?.item()?, options.value()?)));
        pairs.find(|(key, _)| *key == Item::Bytes(name.as_bytes())).map(|(_, value)| value)
    }
}

fn unpack(
    message: Bytes,
    limit: usize,
    in_flight: &mut ByteReservation,
) -> Result<Unpacked, IngestError> {
    let sent = Sent::of(&message).ok_or_else(|| DecodeError::Protocol(NOT_FORWARD.to_owned()))?;
    // `{"ack": chunk}`
    let acknowledgement = sent.option("chunk").map(|chunk| [b"\x81\xa3ack", chunk.0].concat());
    let compression = match sent.option("compressed").and_then(|mut name| name.item()) {
        Some(Item::Bytes(b"gzip")) => Compression::Gzip,
        Some(Item::Bytes(b"zstd")) => Compression::Zstd,
        Some(Item::Bytes(other)) if other != b"text" && !other.is_empty() => {
            return Err(
                DecodeError::Protocol("a chunk needs gzip, zstd or no compression".into()).into()
            );
        }
        _ => Compression::Identity,
    };
    let entries = { sent.second }.item().filter(|_| compression != Compression::Identity);
    let Some(Item::Bytes(entries)) = entries else {
        return Ok(Unpacked { message, acknowledgement });
    };
    let entries = compression.decompress(message.slice_ref(entries), limit, in_flight)?;
    // An array of three, whose second is bytes with a length of 32 bits.
    let (length, options) =
        ((entries.len() as u32).to_be_bytes(), sent.options.map_or(&[][..], |it| it.0));
    let message = [b"\x93", sent.tag.0, b"\xc6", &length, &entries, options].concat().into();
    Ok(Unpacked { message, acknowledgement })
}

fn decode(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let (mut reader, mut last_tag) = (LineReader::new(decoder, request)?, None);
    for message in messages(&request.body) {
        let Some(mut sent) = Sent::of(message?) else {
            reader.reject(NOT_FORWARD)?;
            continue;
        };
        // Fluent Bit marks metrics with 1 and traces with 2 (plugins/out_forward/forward_format.c).
        if let Some(Item::Int(1..)) = sent.option("fluent_signal").and_then(|mut it| it.item()) {
            reader.reject("it has metrics or traces: send traces as OTLP")?;
            continue;
        }
        let Some(Item::Bytes(tag)) = sent.tag.item() else { continue };
        let name = String::from_utf8_lossy(tag);
        if last_tag.replace(tag) != Some(tag) {
            reader.set_resource([("fluent.tag", &*name)].into_iter());
        }
        let time = sent.second;
        match (sent.second.item(), sent.record) {
            (_, Some(record)) => append(&mut reader, &name, time, record)?,
            (Some(Item::Bytes(packed)), _) => entries(&mut reader, &name, Reader(packed))?,
            _ => entries(&mut reader, &name, sent.second)?,
        }
    }
    reader.finish()
}

fn entries(reader: &mut LineReader<'_>, tag: &str, mut all: Reader<'_>) -> Result<(), DecodeError> {
    while !all.0.is_empty() {
        let Some(mut entry) = all.value() else { return reader.reject("the entries are cut") };
        match (entry.item(), entry.value(), entry.value()) {
            (Some(Item::Array(_)), Some(time), Some(record)) => append(reader, tag, time, record)?,
            _ => reader.reject("it is no array of a time and a record")?,
        }
    }
    Ok(())
}

fn append(
    reader: &mut LineReader<'_>,
    tag: &str,
    time: Reader<'_>,
    mut record: Reader<'_>,
) -> Result<(), DecodeError> {
    let (mut message, mut json) = (Message::of(Kind::Object, record.0.len()), String::new());
    message.set_time(time_of(time), Evidence::Envelope);
    message.offer_service(tag, Evidence::Default);
    if record.write_json(&mut json, 0).is_none() {
        return reader.reject("it is nested too deeply");
    }
    // The parser `none` of Fluentd puts a line under `message`, and `in_tail` may add its path
    // (docs.fluentd.org, `message_key` and `path_key`).
    let is_of_line = |field: &Field<'_>| field.key == "message" || field.key == "tailed_path";
    if (json.starts_with("{\"message\":\"") || json.starts_with("{\"tailed_path\":"))
        && let Ok(fields) = reader.parse(&json)?
        && fields.iter().all(is_of_line)
    {
        return reader.push_carried(message.with_kind(Kind::Line), fields, None);
    }
    reader.push(message, &json)
}

/// Seconds, or the extension 0 with seconds and nanoseconds. Fluent Bit sends `[time, metadata]`.
fn time_of(mut time: Reader<'_>) -> Option<UnixNanos> {
    let item = match time.item()? {
        Item::Array(1..) => time.item()?,
        item => item,
    };
    let nanos = match item {
        Item::Int(number) => return crate::timestamps::of_number(&number.to_string()),
        Item::Float(seconds) => (seconds * 1e6).round() as u64 as u128 * 1_000,
        Item::Extension(0, data) => {
            let both = u128::from(u64::from_be_bytes(data.try_into().ok()?));
            (both >> 32) * 1_000_000_000 + (both & 0xffff_ffff)
        }
        _ => return None,
    };
    u64::try_from(nanos).ok().map(UnixNanos)
}
