//! Stores the messages of a Kafka partition. A message is one log line, or a request of OTLP in
//! protobuf or JSON, as the Kafka exporter of the Collector writes it.
//!
//! The program fetches the messages and keeps the offsets. Each request has an idempotency key with
//! the offset of its first message, so the same batch can be stored again after a crash.

pub(crate) mod batches;

use futures::{StreamExt as _, TryStreamExt as _};
use needle_storage::model::{Tenant, UnixNanos};
use needle_storage::{BodyFormat, RawRequest};
use serde_json::value::RawValue;

use super::drivers::batch::{Body, FIELD, MESSAGE, TIME, parts};
use super::source::Source;
use crate::compression::EXPANSION;
use crate::decode::{DecodeError, DecodeResult, Decoder};
use crate::error::IngestError;
use crate::lines::{Evidence, Field, Kind, LineReader, Message, bytes_of};
use crate::otlp::{ProtobufReader, WireValue};
use crate::service::Ingest;
pub use batches::KafkaFetch;

pub(super) static SOURCE: Source = Source {
    name: "kafka",
    title: "Kafka",
    formats: &[(BodyFormat::KafkaLines, decode)],
    ..Source::NONE
};

/// Requests of one batch that share a sync.
const REQUESTS_AT_ONCE: usize = 64;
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
    /// If it stands for a batch that cannot be read: the number of its messages, and the reason.
    pub unreadable: Option<(usize, String)>,
}

/// Where messages come from, and where they go.
#[derive(Clone, Copy, Debug)]
pub struct KafkaOrigin<'o> {
    /// The tenant of the records.
    pub tenant: &'o Tenant,
    /// The topic.
    pub topic: &'o str,
    /// The partition.
    pub partition: i32,
    /// Names the row of offsets: with an offset, it identifies a message for all time.
    pub id: &'o str,
}

impl Ingest {
    /// The messages that a broker has returned, and the offset behind them.
    pub async fn read_kafka(
        &self,
        tenant: &Tenant,
        fetch: KafkaFetch,
    ) -> Result<(Vec<KafkaMessage>, i64), String> {
        let (limit, mut held) = (self.settings().request_bytes_max, self.empty_reservation(tenant));
        let bytes = EXPANSION * fetch.batches.len();
        let read = self.spawn_cpu(bytes, move || batches::read(fetch, limit, &mut held));
        read.await.map_err(|error| error.to_string())
    }

    /// Stores messages, and waits while the store is busy. Those that cannot be read are counted,
    /// and the reason for the first is returned. Fails only at the shutdown.
    pub async fn store_kafka(
        &self,
        origin: KafkaOrigin<'_>,
        mut messages: Vec<KafkaMessage>,
    ) -> Result<Option<String>, String> {
        let mut first = None;
        for batch in messages.extract_if(.., |it| it.unreadable.is_some()) {
            let (count, reason) = batch.unreadable.unwrap_or_default();
            let error = DecodeError::Protocol(first.insert(reason).clone()).into();
            self.count_unreadable(SOURCE.transport(), count, &error);
        }
        let store = async |(offset, format, body): (i64, BodyFormat, Body)| {
            let (count, limit) = (body.messages.max(1), self.settings().request_bytes_max);
            let mut request =
                RawRequest::of(origin.tenant.clone(), format, UnixNanos::now(), body.bytes);
            if format == BodyFormat::KafkaLines {
                request.options.push((TOPIC.to_owned(), origin.topic.to_owned()));
                request.options.push((PARTITION.to_owned(), origin.partition.to_string()));
            }
            let key = Some(format!("kafka {} {offset}", origin.id));
            let stored = match count == 1 && request.body.len() > limit {
                true => Err(IngestError::TooLarge { limit, when: "as sent" }),
                false => self.accept_patiently(SOURCE.transport(), request, key, true).await,
            };
            match stored {
                Ok(result) => Ok(result.rejections.first.into_iter().next().map(|it| it.reason)),
                Err(error) if error.is_temporary() => Err(error.to_string()),
                Err(error) => {
                    self.count_unreadable(SOURCE.transport(), count, &error);
                    Ok(Some(error.to_string()))
                }
            }
        };
        let stored = Vec::from_iter(requests(messages).into_iter().map(&store));
        let stored = futures::stream::iter(stored).buffered(REQUESTS_AT_ONCE);
        stored.try_fold(first, async |first: Option<String>, reason| Ok(first.or(reason))).await
    }
}

/// Each request with its first offset.
pub(crate) fn requests(messages: Vec<KafkaMessage>) -> Vec<(i64, BodyFormat, Body)> {
    let (mut requests, mut lines) = (Vec::new(), None);
    for KafkaMessage { offset, time_ms, key, value, headers, .. } in messages {
        if let Some(format) = otlp_format(&value) {
            requests.push((offset, format, Body { bytes: value, messages: 1 }));
            continue;
        }
        let (.., body) = lines.get_or_insert((offset, BodyFormat::KafkaLines, Body::default()));
        let nanos = u64::try_from(time_ms).unwrap_or(0).saturating_mul(1_000_000);
        body.push(TIME, &nanos.to_le_bytes());
        for (name, value) in headers.into_iter().chain([(KEY.to_owned(), key)]) {
            if !value.is_empty() && !is_binary(&value) && str::from_utf8(&value).is_ok() {
                body.push(FIELD, &[name.as_bytes(), b"\0", &value].concat());
            }
        }
        body.push(MESSAGE, &value);
        requests.extend(lines.take_if(|(.., body)| body.is_full()));
    }
    requests.extend(lines);
    requests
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
    let (mut time, mut fields) = (None, Vec::new());
    for part in parts(&request.body) {
        match part? {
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
                message.offer_service(request.option(TOPIC).unwrap_or_default(), Evidence::Default);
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
    if reader.is_of_earlier_version() {
        let is_text = !value.trim_ascii().is_empty() && !value.iter().take(1_024).any(is_control);
        return match is_text && !value.starts_with(METRICS) {
            true => reader.push(message, &reader.text(value)),
            false => reader.reject(NO_TEXT),
        };
    }
    // The serializers of a schema registry write 0 and the id of the schema before their data
    // (Confluent, "Formats, Serializers, and Deserializers", wire format).
    let value = match value {
        [0, _, _, _, _, json @ ..] if json.starts_with(b"{") => json,
        _ => value,
    };
    if value.is_empty() {
        return reader.reject("the message is empty");
    }
    let is_utf_16 = matches!(value, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]);
    if is_binary(value) && !is_utf_16 || value.starts_with(METRICS) {
        return reader.reject(NO_TEXT);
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
