//! Sends the lines of a file by every way in, as each protocol and each shipper of the manual does.

use bytes::Bytes;
use needle_storage::model::UnixNanos;
use needle_storage::{BodyFormat, RawRequest};
use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use prost::Message as _;
use serde_json::{Value, json};

use super::request;
use crate::fuzzing::{batch, kafka_bodies};
use crate::settings::IngestSettings;
use crate::sources::Source;
use crate::sources::kafka::KafkaMessage;

/// A line on its way.
#[derive(Clone, Copy)]
pub(crate) struct Sent<'s> {
    /// The name of its file or its container.
    pub(crate) source: &'s str,
    pub(crate) number: usize,
    pub(crate) text: &'s str,
    /// The time of its envelope.
    pub(crate) stamp: UnixNanos,
}

impl Sent<'_> {
    fn rfc_3339(&self) -> String {
        format!("{:.9}", jiff::Timestamp::from_nanosecond(self.stamp.0.into()).unwrap())
    }

    fn seconds(&self) -> Value {
        json!((self.stamp.0 / 1_000) as f64 / 1e6)
    }

    fn path(&self) -> String {
        format!("/var/log/{}.log", self.source)
    }
}

/// A way in.
pub(crate) struct Way {
    pub(crate) name: &'static str,
    /// Whether a line is stamped when it is written. Otherwise a shipper reads the file later.
    pub(crate) is_live: bool,
    encode: fn(&[Sent<'_>]) -> (BodyFormat, Vec<u8>),
}

impl Way {
    pub(crate) fn request(&self, lines: &[Sent<'_>]) -> RawRequest {
        let (format, body) = (self.encode)(lines);
        RawRequest { format, ..request(&body) }
    }
}

const fn later(name: &'static str, encode: fn(&[Sent<'_>]) -> (BodyFormat, Vec<u8>)) -> Way {
    Way { name, is_live: false, encode }
}

const fn live(name: &'static str, encode: fn(&[Sent<'_>]) -> (BodyFormat, Vec<u8>)) -> Way {
    Way { name, is_live: true, encode }
}

pub(crate) const WAYS: [Way; 19] = [
    later("Collector, JSON", |all| (BodyFormat::OtlpLogsJson, otlp(all).to_string().into())),
    later("Collector, protobuf", |all| {
        let request: ExportLogsServiceRequest = serde_json::from_value(otlp(all)).unwrap();
        (BodyFormat::OtlpLogsProtobuf, request.encode_to_vec())
    }),
    later("Fluent Bit, http", |all| lines(BodyFormat::JsonLogs, all, fluent_bit)),
    live("Fluent Bit in Kubernetes", |all| {
        lines(BodyFormat::JsonLogs, all, |it| {
            let pod = json!({"pod_name": it.source, "namespace_name": "prod"});
            json!({"time": it.rfc_3339(), "stream": "stdout", "_p": "F", "log": it.text, "kubernetes": pod})
        })
    }),
    later("Fluent Bit, forward", forward),
    later("Vector", |all| {
        lines(
            BodyFormat::JsonLogs,
            all,
            |it| json!({"file": it.path(), "host": "web1", "message": it.text, "source_type": "file", "timestamp": it.rfc_3339()}),
        )
    }),
    later("Filebeat", |all| {
        lines(BodyFormat::ElasticsearchBulk, all, |it| {
            let log = json!({"offset": it.number, "file": {"path": it.path()}});
            let document = json!({"@timestamp": it.rfc_3339(), "message": it.text, "log": log, "input": {"type": "filestream"}});
            format!("{{\"create\":{{\"_index\":\"logs\"}}}}\n{document}")
        })
    }),
    later("Alloy, JSON", |all| {
        let stream = |it: &Sent<'_>| json!({"stream": {"filename": it.path()}, "values": [[it.stamp.0.to_string(), it.text]]});
        (
            BodyFormat::LokiJson,
            json!({"streams": Vec::from_iter(all.iter().map(stream))}).to_string().into(),
        )
    }),
    later("Alloy, protobuf", |all| {
        (BodyFormat::LokiProtobuf, all.iter().flat_map(loki_stream).collect())
    }),
    later("HEC", |all| {
        lines(
            BodyFormat::Hec,
            all,
            |it| json!({"time": it.seconds(), "host": it.source, "event": it.text}),
        )
    }),
    later("Datadog Agent", |all| {
        lines(
            BodyFormat::Datadog,
            all,
            |it| json!({"message": it.text, "timestamp": it.stamp.0 / 1_000_000, "hostname": it.source, "ddsource": "file"}),
        )
    }),
    later("Kafka", |all| {
        let message = |it: &Sent<'_>| KafkaMessage {
            time_ms: (it.stamp.0 / 1_000_000) as i64,
            value: it.text.into(),
            headers: vec![("host".to_owned(), it.source.into())],
            ..KafkaMessage::default()
        };
        kafka_bodies(all.iter().filter(|it| !it.text.is_empty()).map(message).collect()).remove(0)
    }),
    live("pod file", |all| {
        lines(BodyFormat::TextLogs, all, |it| {
            let stream = if it.source == "a" { "stdout" } else { "stderr" };
            format!("{} {stream} F {}", it.rfc_3339(), it.text)
        })
    }),
    live("Docker's file", |all| {
        lines(BodyFormat::JsonLogs, all, |it| {
            let line = format!("{}\n", it.text);
            json!({"log": line, "stream": "stdout", "attrs": {"tag": it.source}, "time": it.rfc_3339()})
        })
    }),
    live("syslog", |all| {
        let all = Vec::from_iter(all.iter().filter(|it| !it.text.is_empty()).copied());
        stream("syslog", &all, |it| {
            format!("<14>1 {} {} - 7 - - {}", it.rfc_3339(), it.source, it.text).into()
        })
    }),
    live("GELF", |all| stream("gelf", all, |it| gelf(it).to_string().into())),
    live("GELF, http", |all| lines(BodyFormat::GelfHttp, all, gelf)),
    live("journald", |all| {
        stream("journald", all, |it| {
            let micros = it.stamp.0 / 1_000;
            format!("__REALTIME_TIMESTAMP={micros}\n_HOSTNAME={}\nMESSAGE={}\n", it.source, it.text)
                .into()
        })
    }),
    later("Fluent Bit, es", |all| {
        lines(BodyFormat::ElasticsearchBulk, all, |it| {
            let document = json!({"@timestamp": it.rfc_3339(), "path": it.path(), "log": it.text});
            format!("{{\"create\":{{\"_index\":\"logs\"}}}}\n{document}")
        })
    }),
];

fn lines<T: ToString>(
    format: BodyFormat,
    all: &[Sent<'_>],
    line: fn(&Sent<'_>) -> T,
) -> (BodyFormat, Vec<u8>) {
    (format, all.iter().map(|it| line(it).to_string() + "\n").collect::<String>().into())
}

fn stream(
    protocol: &str,
    all: &[Sent<'_>],
    message: fn(&Sent<'_>) -> Bytes,
) -> (BodyFormat, Vec<u8>) {
    let source = Source::named(protocol).unwrap();
    batch(source, &IngestSettings::default(), all.iter().map(message)).unwrap()
}

fn otlp(all: &[Sent<'_>]) -> Value {
    let record = |it: &Sent<'_>| {
        let file = json!({"key": "log.file.name", "value": {"stringValue": it.source}});
        json!({"observedTimeUnixNano": it.stamp.0.to_string(), "body": {"stringValue": it.text}, "attributes": [file]})
    };
    json!({"resourceLogs": [{"scopeLogs": [{"logRecords": Vec::from_iter(all.iter().map(record))}]}]})
}

fn fluent_bit(it: &Sent<'_>) -> Value {
    json!({"date": it.rfc_3339(), "path": it.path(), "log": it.text})
}

fn gelf(it: &Sent<'_>) -> Value {
    json!({"version": "1.1", "host": it.source, "timestamp": it.seconds(), "short_message": it.text})
}

/// `[tag, time, {"log": line}]` in MessagePack.
fn forward(all: &[Sent<'_>]) -> (BodyFormat, Vec<u8>) {
    fn text(text: &str) -> Vec<u8> {
        [&[0xdb][..], &(text.len() as u32).to_be_bytes(), text.as_bytes()].concat()
    }
    stream("forward", all, |it| {
        let time = ((it.stamp.0 / 1_000_000_000) << 32) | (it.stamp.0 % 1_000_000_000);
        let head = [&b"\x93"[..], &text(it.source), b"\xd7\x00", &time.to_be_bytes()].concat();
        [head, vec![0x81], text("log"), text(it.text)].concat().into()
    })
}

fn loki_stream(it: &Sent<'_>) -> Vec<u8> {
    let field = |number: u32, bytes: Vec<u8>| {
        let mut encoded = Vec::new();
        prost::encoding::bytes::encode(number, &bytes, &mut encoded);
        encoded
    };
    let mut time = Vec::new();
    prost::encoding::uint64::encode(1, &(it.stamp.0 / 1_000_000_000), &mut time);
    prost::encoding::uint64::encode(2, &(it.stamp.0 % 1_000_000_000), &mut time);
    let entry = [field(1, time), field(2, it.text.into())].concat();
    let labels = format!("{{filename=\"{}\"}}", it.path());
    field(1, [field(1, labels.into()), field(2, entry)].concat())
}
