//! Encodes a batch in each protocol.

use needle_test_support::workload::attributes::text;
use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::KeyValue;
use opentelemetry_proto::tonic::logs::v1::{LogRecord, ResourceLogs, ScopeLogs};
use opentelemetry_proto::tonic::resource::v1::Resource;
use opentelemetry_proto::tonic::trace::v1::span::SpanKind;
use opentelemetry_proto::tonic::trace::v1::status::StatusCode;
use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, ScopeSpans, Span, Status};
use serde_json::{Value, json};

use crate::traffic::Record;

pub(crate) fn otlp_spans(batch: &[Record]) -> ExportTraceServiceRequest {
    let failure = || Status { code: StatusCode::Error.into(), message: "refused".to_owned() };
    let span = |record: &Record| Span {
        trace_id: record.request.trace_id.to_be_bytes().into(),
        span_id: record.span_id().to_be_bytes().into(),
        parent_span_id: record.parent_id().map_or(Vec::new(), |id| id.to_be_bytes().into()),
        name: record.text(),
        kind: SpanKind::Server.into(),
        start_time_unix_nano: nanos(record),
        end_time_unix_nano: nanos(record) + record.duration_us() * 1_000,
        attributes: otlp_attributes(record),
        status: record.request.has_failed.then(failure),
        ..Span::default()
    };
    let scope = ScopeSpans { spans: batch.iter().map(span).collect(), ..ScopeSpans::default() };
    let resource = Some(resource(&batch[0]));
    let all = ResourceSpans { resource, scope_spans: vec![scope], ..ResourceSpans::default() };
    ExportTraceServiceRequest { resource_spans: vec![all] }
}

pub(crate) fn otlp_logs(batch: &[Record]) -> ExportLogsServiceRequest {
    let log = |record: &Record| LogRecord {
        time_unix_nano: nanos(record),
        trace_id: record.request.trace_id.to_be_bytes().into(),
        span_id: record.span_id().to_be_bytes().into(),
        severity_text: record.level().to_owned(),
        body: text("", record.text()).value,
        attributes: otlp_attributes(record),
        ..LogRecord::default()
    };
    let scope = ScopeLogs { log_records: batch.iter().map(log).collect(), ..ScopeLogs::default() };
    let resource = Some(resource(&batch[0]));
    let all = ResourceLogs { resource, scope_logs: vec![scope], ..ResourceLogs::default() };
    ExportLogsServiceRequest { resource_logs: vec![all] }
}

fn resource(record: &Record) -> Resource {
    let service = text("service.name", record.service());
    Resource {
        attributes: vec![service, text("k8s.pod.name", record.pod())],
        ..Resource::default()
    }
}

fn otlp_attributes(record: &Record) -> Vec<KeyValue> {
    record.attributes().map(|(key, value)| text(key, value)).into()
}

fn nanos(record: &Record) -> u64 {
    record.time.as_nanosecond() as u64
}

pub(crate) fn zipkin(batch: &[Record]) -> Vec<u8> {
    let span = |record: &Record| {
        let error = record.request.has_failed.then(|| ("error", "refused".to_owned()));
        json!({
            "traceId": format!("{:032x}", record.request.trace_id),
            "id": format!("{:016x}", record.span_id()),
            "parentId": record.parent_id().map(|id| format!("{id:016x}")),
            "name": record.text(),
            "kind": "SERVER",
            "timestamp": record.time.as_microsecond(),
            "duration": record.duration_us(),
            "localEndpoint": {"serviceName": record.service()},
            "tags": Value::from_iter(record.attributes().into_iter().chain(error)),
        })
    };
    Value::from_iter(batch.iter().map(span)).to_string().into()
}

/// The fields of a log line.
fn fields(record: &Record) -> impl Iterator<Item = (&'static str, String)> {
    let own = [
        ("time", record.time.to_string()),
        ("level", record.level().to_owned()),
        ("service", record.service().to_owned()),
        ("pod", record.pod()),
        ("msg", record.text()),
    ];
    own.into_iter().chain(record.attributes())
}

fn json_line(record: &Record) -> String {
    let members = fields(record).map(|(key, value)| format!("{key:?}:{value:?}"));
    format!("{{{}}}", Vec::from_iter(members).join(","))
}

fn lines(batch: &[Record], line: fn(&Record) -> String) -> Vec<u8> {
    String::from_iter(batch.iter().map(|record| line(record) + "\n")).into()
}

pub(crate) fn json_lines(batch: &[Record]) -> Vec<u8> {
    lines(batch, json_line)
}

pub(crate) fn logfmt(batch: &[Record]) -> Vec<u8> {
    lines(batch, |record| {
        Vec::from_iter(fields(record).map(|(key, value)| format!("{key}={value:?}"))).join(" ")
    })
}

pub(crate) fn elasticsearch(batch: &[Record]) -> Vec<u8> {
    lines(batch, |record| format!("{{\"create\":{{\"_index\":\"logs\"}}}}\n{}", json_line(record)))
}

pub(crate) fn loki(batch: &[Record]) -> Vec<u8> {
    let values = Vec::from_iter(batch.iter().map(|it| [nanos(it).to_string(), json_line(it)]));
    let stream = json!({"stream": {"app": batch[0].service()}, "values": values});
    json!({"streams": [stream]}).to_string().into()
}

/// A message of Fluentd's "Forward Mode" that asks for an acknowledgement, in MessagePack:
/// `[tag, [[time, {"log": line}], ...], {"chunk": chunk}]`.
pub(crate) fn forward(batch: &[Record], chunk: &str) -> Vec<u8> {
    let with_length = |marker: u8, length: usize| vec![marker, (length >> 8) as u8, length as u8];
    let string = |text: &str| [&with_length(0xda, text.len()), text.as_bytes()].concat();
    let map = |key: &str, value: &str| [vec![0x81], string(key), string(value)].concat();
    let mut bytes = [vec![0x93], string("app"), with_length(0xdc, batch.len())].concat();
    for record in batch {
        bytes.extend([0x92, 0xce]);
        bytes.extend((record.time.as_second() as u32).to_be_bytes());
        bytes.extend(map("log", &json_line(record)));
    }
    bytes.extend(map("chunk", chunk));
    bytes
}
