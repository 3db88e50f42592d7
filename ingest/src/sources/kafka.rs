//! Stores the messages of Kafka. A message is one log line, or a request of OTLP in
//! protobuf or JSON, as the Kafka exporter of the Collector writes it.
//!
//! The program fetches the messages and keeps the offsets. Each request has an idempotency key with
//! the offset of its first message, so the same batch can be stored again after a crash.

use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _};
use needle_storage::model::{Tenant, UnixNanos};
use needle_storage::{BodyFormat, RawRequest, UnreadableMessage};
use serde_json::value::RawValue;

use super::drivers::batch::{Body, FIELD, MESSAGE, ORIGIN, TIME, parts};
use super::source::Source;
use crate::decode::{DecodeError, DecodeResult, Decoder};
use crate::error::IngestError;
use crate::lines::{Evidence, Field, Kind, LineReader, Message, bytes_of};
use crate::otlp::{ProtobufReader, WireValue};
use crate::service::Ingest;

pub(super) static SOURCE: Source = Source {
    name: "kafka",
    title: "Kafka",
    formats: &[(BodyFormat::KafkaLines, decode)],
    ..Source::NONE
};

/// Requests of one batch that share a sync.
const REQUESTS_AT_ONCE: usize = 1_024;
/// The options of a request, with the names of OpenTelemetry's conventions for messaging.
const TOPIC: &str = "messaging.destination.name";
const PARTITION: &str = "messaging.destination.partition.id";
const KEY: &str = "messaging.kafka.message.key";

/// How a request of metrics in JSON begins.
const METRICS: &[u8] = b"{\"resourceMetrics\"";
const NO_TEXT: &str = "the message is neither text nor logs or traces in OTLP";

/// A message of a partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KafkaMessage {
    /// Its place in the partition.
    pub offset: i64,
    /// Milliseconds since the epoch; negative if it has no time.
    pub time_ms: i64,
    /// Empty if it has none.
    pub key: Vec<u8>,
    /// Empty if it has none.
    pub value: Vec<u8>,
    /// Names and values.
    pub headers: Vec<(String, Vec<u8>)>,
}

impl KafkaMessage {
    fn time(&self) -> UnixNanos {
        UnixNanos(u64::try_from(self.time_ms).unwrap_or(0).saturating_mul(1_000_000))
    }
}

/// Messages of one partition, in their order.
#[derive(Clone, Debug)]
pub struct KafkaRun {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The messages.
    pub messages: Vec<KafkaMessage>,
}

/// What was not stored of a batch.
#[derive(Debug, Default)]
pub struct KafkaRejections {
    /// The first reason.
    pub reason: Option<String>,
    /// The messages to keep as dead letters. There are none with redaction.
    pub letters: Vec<UnreadableMessage>,
}

impl KafkaRejections {
    fn add(&mut self, run: &KafkaRun, message: &KafkaMessage, reason: &str) {
        let KafkaRun { topic, partition, .. } = run;
        let offset = message.offset;
        self.reason.get_or_insert_with(|| format!("{topic}/{partition} at {offset}: {reason}"));
        self.letters.push(UnreadableMessage {
            time: message.time(),
            // A file name has at most 255 bytes.
            name: format!("{topic:.160}-{partition}-{offset}"),
            value: Bytes::copy_from_slice(&message.value),
        });
    }
}

impl Ingest {
    /// Stores a batch, and waits while the store is busy. The same messages with the same `id` are
    /// stored once. Fails only at the shutdown.
    pub async fn store_kafka(
        &self,
        tenant: &Tenant,
        id: &str,
        runs: &[KafkaRun],
    ) -> Result<KafkaRejections, String> {
        let limit = self.settings().request_bytes_max;
        let store = async |Request { format, body, messages }: Request<'_>| {
            let (index, first) = messages[0];
            let mut request = RawRequest::of(tenant.clone(), format, UnixNanos::now(), body.bytes);
            if format == BodyFormat::KafkaLines {
                request.options.push((TOPIC.to_owned(), runs[index].topic.clone()));
                request.options.push((PARTITION.to_owned(), runs[index].partition.to_string()));
            }
            // A batch of 608b8a4 has one run, and its keys have no index.
            let key = match index {
                0 => format!("kafka {id} {}", first.offset),
                _ => format!("kafka {id} {} {index}", first.offset),
            };
            let stored = match first.value.len() > limit {
                true => Err(IngestError::TooLarge { limit, when: "as sent" }),
                false => self.accept_patiently(SOURCE.transport(), request, Some(key), true).await,
            };
            let mut rejections = KafkaRejections::default();
            match stored {
                Ok(result) => {
                    let reason = result.rejections.first.into_iter().next().map(|it| it.reason);
                    if reason.is_some() && format == BodyFormat::KafkaLines {
                        let binary = messages.iter().filter(|(_, it)| text(&it.value).is_none());
                        binary.for_each(|(index, it)| rejections.add(&runs[*index], it, NO_TEXT));
                    }
                    rejections.reason = rejections.reason.or(reason);
                }
                Err(error) if error.is_temporary() => return Err(error.to_string()),
                Err(error) => {
                    self.count_unreadable(SOURCE.transport(), messages.len(), &error);
                    let reason = error.to_string();
                    for (index, message) in messages {
                        rejections.add(&runs[index], message, &reason);
                    }
                }
            }
            Ok(rejections)
        };
        let stored = futures::stream::iter(requests(runs, limit).into_iter().map(&store));
        let stored: Vec<KafkaRejections> = stored.buffered(REQUESTS_AT_ONCE).try_collect().await?;
        let mut all = KafkaRejections::default();
        for KafkaRejections { reason, letters } in stored {
            all.reason = all.reason.or(reason);
            if !self.decoder().settings.policy.redaction.is_on() {
                all.letters.extend(letters);
            }
        }
        Ok(all)
    }

    /// Counts the messages of a record batch that the client of Kafka cannot unpack.
    pub fn reject_kafka(&self, count: usize, reason: &str) {
        let error = DecodeError::Protocol(reason.to_owned()).into();
        self.count_unreadable(SOURCE.transport(), count, &error);
    }
}

/// A body for the log.
pub(crate) struct Request<'r> {
    pub(crate) format: BodyFormat,
    pub(crate) body: Body,
    /// Its messages, each with the index of its run.
    messages: Vec<(usize, &'r KafkaMessage)>,
}

/// Divides a batch into requests. The lines of all partitions share them, so that a partition costs
/// little. A message of OTLP, or of more than `limit` bytes, is a request of its own.
pub(crate) fn requests(runs: &[KafkaRun], limit: usize) -> Vec<Request<'_>> {
    let mut requests = Vec::new();
    let mut lines: Option<Request<'_>> = None;
    for (index, run) in runs.iter().enumerate() {
        if let Some(lines) = &mut lines {
            lines.body.push(ORIGIN, format!("{}\0{}", run.topic, run.partition).as_bytes());
        }
        for message in &run.messages {
            let too_large = (message.value.len() > limit).then_some(BodyFormat::KafkaLines);
            if let Some(format) = otlp_format(&message.value).or(too_large) {
                let body = Body { bytes: message.value.clone(), messages: 1 };
                requests.push(Request { format, body, messages: vec![(index, message)] });
                continue;
            }
            let request = lines.get_or_insert_with(|| Request {
                format: BodyFormat::KafkaLines,
                body: Body::default(),
                messages: Vec::new(),
            });
            push_line(&mut request.body, message);
            request.messages.push((index, message));
            requests.extend(lines.take_if(|it| it.body.is_full()));
        }
    }
    requests.extend(lines);
    requests
}

fn push_line(body: &mut Body, message: &KafkaMessage) {
    body.push(TIME, &message.time().0.to_le_bytes());
    let headers = message.headers.iter().map(|(name, value)| (name.as_str(), value));
    for (name, value) in headers.chain([(KEY, &message.key)]) {
        if !value.is_empty() && !is_binary(value) && str::from_utf8(value).is_ok() {
            body.push(FIELD, &[name.as_bytes(), b"\0", value].concat());
        }
    }
    body.push(MESSAGE, &message.value);
}

/// Returns the bytes of the line in a value. None if the value is no line.
fn text(value: &[u8]) -> Option<&[u8]> {
    // The serializers of a schema registry write 0 and the id of the schema before their data
    // (Confluent, "Formats, Serializers, and Deserializers", wire format).
    let value = match value {
        [0, _, _, _, _, json @ ..] if json.starts_with(b"{") => json,
        _ => value,
    };
    let is_utf_16 = matches!(value, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]);
    ((is_utf_16 || !is_binary(value)) && !value.starts_with(METRICS)).then_some(value)
}

/// Whether bytes are Avro, protobuf or the like. Text may have control characters too, such as the
/// separators of FIX, but it does not begin with one.
fn is_binary(bytes: &[u8]) -> bool {
    bytes.iter().take(4).any(is_control)
        || bytes.iter().any(is_control) && str::from_utf8(bytes).is_err()
}

fn is_control(byte: &u8) -> bool {
    matches!(byte, 0..=6 | 0x10..=0x1a)
}

fn otlp_format(value: &[u8]) -> Option<BodyFormat> {
    if let Some(members) = value.trim_ascii_start().strip_prefix(b"{") {
        let name = members.trim_ascii_start().strip_prefix(b"\"resource")?;
        let is = |ends: [&str; 2]| ends.iter().any(|end| name.starts_with(end.as_bytes()));
        return (is(["Logs\"", "_logs\""]).then_some(BodyFormat::OtlpLogsJson))
            .or(is(["Spans\"", "_spans\""]).then_some(BodyFormat::OtlpTracesJson));
    }
    // The requests differ only in their records. The first field of a span is its trace id, that of
    // a metric its name, and that of a log its time (opentelemetry-proto).
    let scopes = members(value, 1).flat_map(|resource| members(resource, 2));
    let record = scopes.flat_map(|scope| members(scope, 2)).next()?;
    match (members(record, 1).next(), members(record, 2).next()) {
        (None, _) => Some(BodyFormat::OtlpLogsProtobuf),
        (Some(trace), Some(span)) if (trace.len(), span.len()) == (16, 8) => {
            Some(BodyFormat::OtlpTracesProtobuf)
        }
        _ => None,
    }
}

/// The bytes of the fields with a number, up to the first error.
fn members(message: &[u8], wanted: u32) -> impl Iterator<Item = &[u8]> {
    let mut fields = ProtobufReader::of(message);
    std::iter::from_fn(move || fields.next().ok()?).filter_map(move |field| match field {
        (number, WireValue::Bytes(bytes)) if number == wanted => Some(bytes),
        _ => None,
    })
}

fn decode(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let mut reader = LineReader::new(decoder, request)?;
    reader.set_resource(
        [TOPIC, PARTITION].into_iter().filter_map(|it| Some((it, request.option(it)?))),
    );
    let mut topic = request.option(TOPIC).unwrap_or_default();
    let mut time = None;
    let mut fields = Vec::new();
    for part in parts(&request.body) {
        match part? {
            (ORIGIN, origin) => {
                reader.budget.element()?;
                let origin = str::from_utf8(origin).ok().and_then(|it| it.split_once('\0'));
                let (name, partition) = origin.unwrap_or_default();
                topic = name;
                reader.set_resource([(TOPIC, topic), (PARTITION, partition)].into_iter());
            }
            (TIME, nanos) => time = nanos.try_into().ok().map(u64::from_le_bytes).map(UnixNanos),
            (FIELD, field) => {
                reader.budget.element()?;
                let field = String::from_utf8_lossy(field);
                let pair = field.split_once('\0');
                fields.extend(pair.map(|(name, it)| Field::text(name.to_owned(), it.to_owned())));
            }
            (MESSAGE, value) => {
                let mut message = Message::of(Kind::Line, value.len());
                message.set_time(time.take(), Evidence::Envelope);
                message.offer_service(topic, Evidence::Default);
                let field_bytes = bytes_of(&fields);
                message.add_fields(std::mem::take(&mut fields));
                append(&mut reader, message, field_bytes, value)?;
            }
            _ => {}
        }
    }
    reader.finish()
}

fn append(
    reader: &mut LineReader<'_>,
    message: Message<'_>,
    field_bytes: usize,
    value: &[u8],
) -> Result<(), DecodeError> {
    /// Each object of a list gets a copy of the key and the headers. A list that would need more
    /// stays one line.
    const COPIED_BYTES_MAX: usize = 16 << 20;
    let Some(value) = text(value) else { return reader.reject(NO_TEXT) };
    if value.is_empty() {
        return reader.reject("the message is empty");
    }
    let text = reader.text(value);
    let text = text.strip_prefix('\u{feff}').unwrap_or(&text);
    match objects(text).filter(|all| all.len() * field_bytes <= COPIED_BYTES_MAX) {
        Some(all) => all.iter().try_for_each(|it| reader.push(message.with_bytes(it.len()), it)),
        None => reader.push(message, text),
    }
}

/// The objects of a text that is a list of them, or several lines of them.
fn objects(text: &str) -> Option<Vec<&str>> {
    let values: Vec<&RawValue> = if text.starts_with('[') {
        serde_json::from_str(text).ok()?
    } else if text.starts_with('{') && text.contains("\n{") {
        serde_json::Deserializer::from_str(text).into_iter().collect::<Result<_, _>>().ok()?
    } else {
        return None;
    };
    let all = Vec::from_iter(values.into_iter().map(RawValue::get));
    (!all.is_empty() && all.iter().all(|json| json.starts_with('{'))).then_some(all)
}
