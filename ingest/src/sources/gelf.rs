//! Receives GELF (Graylog, "GELF format specification"): over UDP, also compressed and in chunks;
//! over TCP, ended by NUL; and over HTTP.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;

use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use bytes::Bytes;
use http::StatusCode;
use http::header::CONTENT_ENCODING;
use needle_storage::{BodyFormat, RawRequest};
use serde_json::value::RawValue;

use super::drivers::batch::messages;
use super::drivers::delimited::Delimited;
use super::drivers::http::{plain_refusal, wrong_method};
use super::json;
use super::source::{Datagrams, HttpSource, Source, StreamSource, Unpacked};
use crate::compression::Compression;
use crate::decode::{DecodeError, DecodeResult, Decoder};
use crate::lines::{Evidence, Field, FieldValue, Kind, LineReader, Message, has_own_fields};
use crate::request::Reading;
use crate::service::Ingest;

pub(super) static SOURCE: Source = Source {
    name: "gelf",
    title: "GELF",
    paths: &["/gelf"],
    mistaken_paths: &[],
    formats: &[(BodyFormat::Gelf, decode_batch), (BodyFormat::GelfHttp, decode_request)],
    http: Some(HttpSource {
        routes: || Router::new().route("/gelf", post(push).fallback(wrong_method)),
        open_routes: Router::new,
        refusal: plain_refusal,
    }),
    stream: Some(StreamSource {
        format: BodyFormat::Gelf,
        // JSON that is not indented has no line feed, and some clients end it with one.
        framing: |settings| Box::new(Delimited::new([0, b'\n'], settings.record_bytes_max)),
        unpack: |message, limit, in_flight| {
            let message = Compression::of_start(&message).decompress(message, limit, in_flight)?;
            Ok(Unpacked { message, acknowledgement: None })
        },
        is_awaited: |_| false,
        is_equal_a_retry: false,
    }),
    datagrams: Some(|| Box::<Chunks>::default()),
};

async fn push(State(ingest): State<Ingest>, mut request: Request) -> Response {
    // graypy and pygelf call zlib `gzip,deflate`.
    request.headers_mut().remove(CONTENT_ENCODING);
    let reading =
        Reading { compression: Compression::Detected, ..Reading::of(BodyFormat::GelfHttp) };
    ingest.answer_http(&SOURCE, request, reading, |_| StatusCode::ACCEPTED.into_response()).await
}

fn decode_batch(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let mut reader = LineReader::new(decoder, request)?;
    for message in messages(&request.body) {
        let text = reader.text(message?);
        append(&mut reader, &text)?;
    }
    reader.finish()
}

/// Graylog's bulk receiving takes several messages in one request.
fn decode_request(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let (mut reader, text) = (LineReader::new(decoder, request)?, json::text_of(&request.body));
    for message in serde_json::Deserializer::from_str(text.trim_end_matches('\0')).into_iter() {
        let message: &RawValue = message.map_err(json::invalid)?;
        append(&mut reader, message.get())?;
    }
    reader.finish()
}

fn append(reader: &mut LineReader<'_>, text: &str) -> Result<(), DecodeError> {
    let mut fields = match reader.parse(text)? {
        Ok(fields) => fields,
        Err(reason) => return reader.reject(reason),
    };
    let [_, host, level, short, full] =
        ["version", "host", "level", "short_message", "full_message"]
            .map(|key| Some(fields.remove(fields.iter().position(|it| it.key == key)?).value))
            .map(|value| value.filter(|value| *value != FieldValue::Empty));
    for Field { key, .. } in fields.iter_mut().filter(|it| it.key.starts_with('_')) {
        *key = Cow::Owned(key[1..].to_owned());
    }
    let whole = has_own_fields(&fields).then_some(text);
    let mut message = Message::of(Kind::Line, text.len());
    match level {
        Some(FieldValue::Int(priority)) => message.offer_priority(priority),
        other => fields.extend(other.map(|value| Field::new("level", value))),
    }
    if let Some(host) = host.as_ref().and_then(FieldValue::as_str) {
        message.offer_service(host, Evidence::Default);
        fields.push(Field::text("host.name", host));
    }
    // The full message is the whole text, or the stack trace behind the short one.
    let line = match [&short, &full].map(|text| text.as_ref().map(FieldValue::to_text)) {
        [Some(short), Some(full)] if !full.contains(short.trim()) => {
            Some(format!("{short}\n{full}").into())
        }
        [short, full] => full.or(short),
    };
    fields.extend(line.map(|line| Field::text("message", line)));
    reader.push_carried(message, fields, whole)
}

/// All chunks of a message must arrive within 5 seconds, and there are at most 128.
const CHUNK_SECONDS: u8 = 5;
const CHUNKS_MAX: u8 = 128;
/// Of all messages that lack chunks. Each chunk also counts for its bookkeeping.
const WAITING_BYTES_MAX: usize = 32 << 20;
const CHUNK_BYTES: usize = 256;

/// The messages that lack chunks, by sender and id.
#[derive(Default)]
struct Chunks {
    waiting: HashMap<(IpAddr, [u8; 8]), Partial>,
    bytes: usize,
    dropped: usize,
}

#[derive(Default)]
struct Partial {
    chunks: BTreeMap<u8, Vec<u8>>,
    seconds: u8,
}

impl Partial {
    fn bytes(&self) -> usize {
        self.chunks.values().map(|chunk| CHUNK_BYTES + chunk.len()).sum()
    }
}

impl Datagrams for Chunks {
    fn add(&mut self, sender: IpAddr, datagram: &[u8]) -> Option<Bytes> {
        let chunk = datagram.strip_prefix(b"\x1e\x0f").and_then(<[u8]>::split_first_chunk);
        let Some((id, [index, count, data @ ..])) = chunk else {
            return (!datagram.is_empty()).then(|| Bytes::copy_from_slice(datagram));
        };
        if index >= count || *count > CHUNKS_MAX || self.bytes >= WAITING_BYTES_MAX {
            self.dropped += 1;
            return None;
        }
        let partial = self.waiting.entry((sender, *id)).or_default();
        partial.chunks.entry(*index).or_insert_with(|| {
            self.bytes += CHUNK_BYTES + data.len();
            data.to_vec()
        });
        if !partial.chunks.keys().copied().eq(0..*count) {
            return None;
        }
        let whole = self.waiting.remove(&(sender, *id))?;
        self.bytes -= whole.bytes();
        Some(Vec::from_iter(whole.chunks.into_values()).concat().into())
    }

    fn tick(&mut self) -> usize {
        self.waiting.values_mut().for_each(|partial| partial.seconds += 1);
        for (_, late) in self.waiting.extract_if(|_, partial| partial.seconds > CHUNK_SECONDS) {
            self.bytes -= late.bytes();
            self.dropped += late.chunks.len();
        }
        std::mem::take(&mut self.dropped)
    }
}
