//! Cuts and decodes the protocols of other programs. The messages of a stream must not depend on
//! the pieces in which it arrives.

use needle_ingest::fuzzing::{batch, cut, joined, kafka_bodies};
use needle_ingest::{IngestSettings, KafkaMessage, Source};
use needle_storage::BodyFormat;
use needle_storage::model::RecordsView;
use needle_test_support::protocols::{jaeger, loki_push, recorded, zipkin};

use super::decoded::every_record;
use super::{DECODER_BYTES, decode, same};
use crate::Target;
use crate::files::workload;
use crate::workload::Signal;

/// Separates datagrams and the messages of Kafka within an input.
const NEXT: u8 = 0x1f;

pub(super) const SYSLOG: Target = Target {
    name: "syslog",
    read: |input| stream("syslog", input),
    seeds: || {
        let datagrams =
            b"<14>shop[901]: paid\x1f<14>paid\x1f<189>12: *Mar  1 18:46:11.012: %SYS-5-CONFIG_I: a";
        [seeds("syslog"), vec![datagrams.into()]].concat()
    },
    words: &[
        "<191>",
        "1 ",
        "12 <",
        "999999999 <",
        "\n",
        "\0",
        " - ",
        "[a b=\"\\]",
        "Dec  8 01:12:03 ",
    ],
    bytes_max: 2048,
    memory_bytes: DECODER_BYTES,
    soak_runs: 2_000,
};
pub(super) const FORWARD: Target = Target {
    name: "forward",
    read: |input| stream("forward", input),
    seeds: || seeds("forward"),
    words: &["chunk", "compressed", "gzip", "zstd", "fluent_signal", "kubernetes", "message"],
    ..SYSLOG
};
pub(super) const JOURNALD: Target = Target {
    name: "journald",
    read: |input| stream("journald", input),
    seeds: || seeds("journald"),
    words: &["\n\n", "MESSAGE=", "\n\u{1}\0\0\0\0\0\0\0", "_SYSTEMD_UNIT=", "PRIORITY=", "="],
    ..SYSLOG
};
pub(super) const GELF: Target = Target {
    name: "gelf",
    read: |input| {
        stream("gelf", input);
        body(BodyFormat::GelfHttp, input);
    },
    seeds: || {
        let chunks = b"\x1e\x0fmessage1\x01\x02\"a\"}\x1f\x1e\x0fmessage1\x00\x02{\"host\":";
        [seeds("gelf"), vec![chunks.into()]].concat()
    },
    words: &["\x1e\x0f", "\x1f", "\0", "\"full_message\":", "\"_\":", "\"level\":", "1e400"],
    ..SYSLOG
};
pub(super) const LOKI: Target = Target {
    name: "loki",
    read: |input| {
        body(BodyFormat::LokiJson, input);
        body(BodyFormat::LokiProtobuf, input);
    },
    seeds: || [seeds("loki"), vec![loki_push(r#"{a="\x41\u00e4\n", b=""}"#, &[(7, "a")])]].concat(),
    words: JSON_WORDS,
    ..SYSLOG
};
pub(super) const BULK: Target = Target {
    name: "elasticsearch",
    read: |input| body(BodyFormat::ElasticsearchBulk, input),
    seeds: || seeds("elasticsearch"),
    ..LOKI
};
pub(super) const HEC: Target = Target {
    name: "hec",
    read: |input| body(BodyFormat::Hec, input),
    seeds: || seeds("hec"),
    ..LOKI
};
pub(super) const DATADOG: Target = Target {
    name: "datadog",
    read: |input| body(BodyFormat::Datadog, input),
    seeds: || seeds("datadog"),
    ..LOKI
};
pub(super) const ZIPKIN: Target = Target {
    name: "zipkin",
    read: |input| body(BodyFormat::Zipkin, input),
    seeds: || with_variant(zipkin(), "timestamp", "unknown"),
    ..LOKI
};
pub(super) const JAEGER: Target = Target {
    name: "jaeger",
    read: |input| body(BodyFormat::Jaeger, input),
    seeds: || with_variant(jaeger(), "CHILD_OF", "FOLLOWS_FROM"),
    ..LOKI
};
pub(super) const KAFKA: Target = Target {
    name: "kafka",
    read: kafka,
    seeds: || {
        let otlp = [Signal::Logs, Signal::Spans].map(|signal| workload(signal).swap_remove(0));
        [seeds("datadog"), seeds("syslog"), otlp.into()].concat()
    },
    ..LOKI
};

const JSON_WORDS: &[&str] = &[
    "null",
    "[]",
    "{}",
    "1e400",
    "-1",
    "18446744073709551616",
    "99999999999",
    "\\u0000",
    "\\ud800",
    "\\U",
    "ä",
    "\n",
    "\x1f",
    "{\"delete\":{}}\n",
    "\"line.\":",
    "{\"resourceLogs\":[",
];

fn seeds(protocol: &str) -> Vec<Vec<u8>> {
    recorded(0).into_iter().filter(|it| it.protocol == protocol).map(|it| it.bytes).collect()
}

/// Returns a seed, and a copy of it in which a word is replaced.
fn with_variant(seed: Vec<u8>, word: &str, replacement: &str) -> Vec<Vec<u8>> {
    let variant = String::from_utf8_lossy(&seed).replace(word, replacement);
    vec![seed, variant.into()]
}

/// Returns bodies as the write-ahead log stores them, such as the batches of streams.
pub(super) fn stored_bodies() -> Vec<(BodyFormat, Vec<u8>)> {
    let settings = IngestSettings::default();
    let message = KafkaMessage { value: b"paid"[..].into(), ..KafkaMessage::default() };
    let mut bodies = kafka_bodies(vec![message]);
    for name in ["syslog", "forward", "journald", "gelf"] {
        let source = Source::named(name).unwrap();
        for sent in seeds(name) {
            let messages = cut(source, &settings, &sent, usize::MAX).into_iter().flatten();
            bodies.extend(batch(source, &settings, messages));
        }
    }
    bodies.push((BodyFormat::ElasticsearchDocument, br#"{"message":"paid"}"#.into()));
    let otlp = br#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[
        {"body":{"stringValue":"{\"request_id\":\"req-7\"}"}},
        {"body":{"kvlistValue":{"values":[{"key":"request_id","value":{"stringValue":"req-8"}}]}}}
    ]}]}]}"#;
    bodies.push((BodyFormat::OtlpLogsJson, otlp.into()));
    bodies
}

fn body(format: BodyFormat, input: &[u8]) {
    if let Ok(decoded) = decode(format, input) {
        every_record(&RecordsView::new(decoded.signal, &decoded.records));
    }
}

fn stream(name: &str, input: &[u8]) {
    let source = Source::named(name).unwrap();
    let (record_bytes_max, request_bytes_max) = (300, 64 << 10);
    let settings = IngestSettings { record_bytes_max, request_bytes_max, ..Default::default() };
    let whole = cut(source, &settings, input, usize::MAX);
    let in_pieces = cut(source, &settings, input, 1 + input.len() % 13);
    // A message of syslog that NUL ends keeps its line feeds only if it arrives at once.
    if name != "syslog" || !input.contains(&0) {
        same(&whole, &in_pieces, "messages depend on the pieces in which they arrive");
    }
    let datagrams = input.contains(&NEXT).then(|| joined(source, input.split(|it| *it == NEXT)));
    let messages = whole.into_iter().flatten().chain(datagrams.unwrap_or_default());
    let (format, bytes) = batch(source, &settings, messages).unwrap();
    body(format, &bytes);
}

fn kafka(input: &[u8]) {
    let message = |value: &[u8]| KafkaMessage {
        time_ms: value.first_chunk().map_or(-1, |it| i64::from_le_bytes(*it)),
        key: value.iter().take(9).copied().collect(),
        value: value.into(),
        ..KafkaMessage::default()
    };
    let messages = input.split(|it| *it == NEXT).map(message).collect();
    kafka_bodies(messages).into_iter().for_each(|(format, bytes)| body(format, &bytes));
}
