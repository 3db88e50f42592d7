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
    /// Chooses the order of the keys of its envelope.
    pub(crate) order: u64,
}

impl Sent<'_> {
    fn shuffled<T>(&self, items: impl IntoIterator<Item = T>) -> Vec<T> {
        let mut items = Vec::from_iter(items);
        let mut order = self.order as usize;
        for length in (2..=items.len()).rev() {
            items.swap(length - 1, order % length);
            order = (order / length).wrapping_add(self.order as usize / 7);
        }
        items
    }

    /// Writes JSON with the keys of each object shuffled.
    fn json(&self, value: &Value) -> String {
        let Value::Object(members) = value else { return value.to_string() };
        let members = members.iter().map(|(key, value)| format!("{key:?}:{}", self.json(value)));
        format!("{{{}}}", self.shuffled(members).join(","))
    }

    /// Makes shuffled attributes of OTLP from an object of texts and objects.
    fn attributes(&self, object: &Value) -> Vec<Value> {
        let mut members = Vec::from_iter(object.as_object().unwrap());
        members.sort_by_key(|(key, _)| *key);
        self.shuffled(members.into_iter().map(|(key, value)| match value {
            Value::Object(_) => {
                json!({"key": key, "value": {"kvlistValue": {"values": self.attributes(value)}}})
            }
            _ => json!({"key": key, "value": {"stringValue": value}}),
        }))
    }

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
    pub(crate) fn named(name: &str) -> &'static Way {
        WAYS.iter().find(|way| way.name == name).unwrap()
    }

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

pub(crate) const WAYS: [Way; 22] = [
    later("Collector, JSON", |all| (BodyFormat::OtlpLogsJson, otlp(all).to_string().into())),
    later("Collector, protobuf", |all| {
        let request: ExportLogsServiceRequest = serde_json::from_value(otlp(all)).unwrap();
        (BodyFormat::OtlpLogsProtobuf, request.encode_to_vec())
    }),
    live("Collector, pod", |all| {
        let request = json!({"resourceLogs": Vec::from_iter(all.iter().map(otlp_of_pod))});
        (BodyFormat::OtlpLogsJson, request.to_string().into())
    }),
    live("Docker's fluentd driver", |all| stream("forward", all, fluentd_driver)),
    later("Fluentd", |all| {
        stream("forward", all, |it| {
            forward(it, &event_time(it), &[("message", it.text), ("tailed_path", &it.path())])
        })
    }),
    later("Fluent Bit, http", |all| lines(BodyFormat::JsonLogs, all, fluent_bit)),
    live("Fluent Bit in Kubernetes", |all| {
        lines(BodyFormat::JsonLogs, all, |it| {
            let pod = json!({"pod_name": it.source, "namespace_name": "prod"});
            json!({"time": it.rfc_3339(), "stream": "stdout", "_p": "F", "log": it.text, "kubernetes": pod})
        })
    }),
    later("Fluent Bit, forward", |all| {
        stream("forward", all, |it| forward(it, &event_time(it), &[("log", it.text)]))
    }),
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
            let document = json!({"@timestamp": it.rfc_3339(), "message": it.text, "log": log, "input": {"type": "filestream"}, "host": {"name": "web1"}});
            format!("{{\"create\":{{\"_index\":\"logs\"}}}}\n{}", it.json(&document))
        })
    }),
    later("Alloy, JSON", |all| {
        let stream = |it: &Sent<'_>| {
            let labels = json!({"filename": it.path(), "zone": "west"});
            it.json(&json!({"stream": labels, "values": [[it.stamp.0.to_string(), it.text]]}))
        };
        let streams = Vec::from_iter(all.iter().map(stream)).join(",");
        (BodyFormat::LokiJson, format!("{{\"streams\":[{streams}]}}").into())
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
            headers: it.shuffled(["host", "file"].map(|key| (key.to_owned(), it.source.into()))),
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
    live("GELF", |all| stream("gelf", all, |it| it.json(&gelf(it)).into())),
    live("GELF, http", |all| lines(BodyFormat::GelfHttp, all, gelf)),
    live("journald", |all| {
        stream("journald", all, |it| {
            let micros = it.stamp.0 / 1_000;
            let names =
                it.shuffled([format!("_HOSTNAME={}\n", it.source), "_PID=7\n".to_owned()]).concat();
            format!("__REALTIME_TIMESTAMP={micros}\n{names}MESSAGE={}\n", it.text).into()
        })
    }),
    later("Fluent Bit, es", |all| {
        lines(BodyFormat::ElasticsearchBulk, all, |it| {
            let document = json!({"@timestamp": it.rfc_3339(), "path": it.path(), "log": it.text});
            format!("{{\"create\":{{\"_index\":\"logs\"}}}}\n{}", it.json(&document))
        })
    }),
];

fn lines<T: Into<Value>>(
    format: BodyFormat,
    all: &[Sent<'_>],
    line: fn(&Sent<'_>) -> T,
) -> (BodyFormat, Vec<u8>) {
    let written = |it| match line(it).into() {
        Value::String(text) => text,
        object => it.json(&object),
    };
    (format, all.iter().map(|it| written(it) + "\n").collect::<String>().into())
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
        let file = it.attributes(&json!({"log.file.name": it.source, "log.file.path": it.path()}));
        json!({"observedTimeUnixNano": it.stamp.0.to_string(), "body": {"stringValue": it.text}, "attributes": file})
    };
    json!({"resourceLogs": [{"scopeLogs": [{"logRecords": Vec::from_iter(all.iter().map(record))}]}]})
}

/// What the Collector's operator `container` makes of a line of a pod's file.
fn otlp_of_pod(it: &Sent<'_>) -> Value {
    let labels = json!({"team": "pay", "tier": "web"});
    let names = json!({
        "k8s.namespace.name": "prod",
        "k8s.pod.name": it.source,
        "k8s.container.name": "server",
        "k8s.pod.labels": labels,
    });
    let file = json!({"log.iostream": "stdout", "log.file.path": it.path(), "logtag": "F"});
    let record = json!({
        "timeUnixNano": it.stamp.0.to_string(),
        "observedTimeUnixNano": (it.stamp.0 + 200_000_000).to_string(),
        "body": {"stringValue": it.text},
        "attributes": it.attributes(&file),
    });
    json!({
        "resource": {"attributes": it.attributes(&names)},
        "scopeLogs": [{"scope": {"attributes": it.attributes(&labels)}, "logRecords": [record]}],
    })
}

fn fluent_bit(it: &Sent<'_>) -> Value {
    json!({"date": it.rfc_3339(), "path": it.path(), "log": it.text})
}

fn gelf(it: &Sent<'_>) -> Value {
    json!({"version": "1.1", "host": it.source, "timestamp": it.seconds(), "short_message": it.text})
}

/// A message of Docker's driver, in whole seconds (moby, daemon/logger/fluentd).
fn fluentd_driver(it: &Sent<'_>) -> Bytes {
    let seconds = (it.stamp.0 / 1_000_000_000) as u32;
    let time = [&[0xce][..], &seconds.to_be_bytes()].concat();
    forward(
        it,
        &time,
        &[
            ("container_id", it.source),
            ("container_name", "/shop"),
            ("source", "stdout"),
            ("log", it.text),
        ],
    )
}

fn event_time(it: &Sent<'_>) -> Vec<u8> {
    let time = ((it.stamp.0 / 1_000_000_000) << 32) | (it.stamp.0 % 1_000_000_000);
    [&b"\xd7\x00"[..], &time.to_be_bytes()].concat()
}

/// `[tag, time, record]` in MessagePack.
fn forward(it: &Sent<'_>, time: &[u8], record: &[(&str, &str)]) -> Bytes {
    fn text(text: &str) -> Vec<u8> {
        [&[0xdb][..], &(text.len() as u32).to_be_bytes(), text.as_bytes()].concat()
    }
    let members = it.shuffled(record.iter().map(|(key, value)| [text(key), text(value)].concat()));
    [&[0x93][..], &text(it.source), time, &[0x80 + record.len() as u8], &members.concat()]
        .concat()
        .into()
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
    let labels = it.shuffled([format!("filename={:?}", it.path()), "zone=\"west\"".to_owned()]);
    let labels = format!("{{{}}}", labels.join(", "));
    field(1, [field(1, labels.into()), field(2, entry)].concat())
}
