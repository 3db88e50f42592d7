//! Decodes logs as JSON and as text. Also flushes decoded requests of any format: the resulting
//! shard must be valid and contain all rows.

use bytes::Bytes;
use needle_storage::fuzzing;
use needle_storage::model::{Record, RecordsView, Tenant};
use needle_storage::{BodyFormat, RawRequest};

use super::{ARRIVAL, DECODER_BYTES, decode, decode_request, same};
use crate::Target;
use crate::examples::column_lines;
use crate::files::{log_samples, workload};
use crate::workload::Signal;

pub(super) const JSON_LOGS: Target = Target {
    name: "json_logs",
    read: |input| plain(BodyFormat::JsonLogs, input),
    seeds: json_seeds,
    words: &[
        "{\"msg\":\"",
        "\"time\":",
        "\"ts\":",
        "\"@timestamp\":",
        "\"level\":",
        "\"service\":",
        "\"request_id\":\"",
        "\"traceparent\":\"",
        "\"trace_id\":\"",
        "\"dd.trace_id\":",
        "\"$",
        "1e400",
        "-0.0",
        "1e-320",
        "18446744073709551616",
        "\\u0000",
        "\\ud83d",
        "\\udc00",
        "\\u202e",
        "null",
        "true",
        "[",
        "{",
        "\n",
        "\r\n",
        "},\n{",
        "9007199254740993",
        "\"log.level\":",
        "1795176000",
        "1795176000000000000",
        "2026-06-01T12:00:00Z",
        "2026-06-01 12:00:00,123",
        "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
        "b3",
        "\"a.b\":{\"c\":",
    ],
    bytes_max: 4096,
    memory_bytes: DECODER_BYTES,
    soak_runs: 20_000,
};
pub(super) const TEXT_LOGS: Target = Target {
    name: "text_logs",
    read: |input| plain(BodyFormat::TextLogs, input),
    seeds: text_seeds,
    words: &[
        "2026-06-01T12:00:00Z ",
        "2026-06-01 12:00:00,123 ",
        "Jun  1 12:00:00 ",
        "01/Jun/2026:12:00:00 +0200",
        "[",
        "]",
        "INFO",
        "ERROR",
        "request_id=",
        "trace_id=",
        "traceparent: 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
        "\n",
        "\r\n",
        "\n\tat ",
        "\u{feff}",
        "\u{85}",
        "E0601 12:00:00.123456",
        "1795176000.123",
        "24:00:00",
        "23:59:60",
        "2026-02-30",
        "0000-00-00",
        "+99:99",
        "7d3f9a52-11c0-4f0e",
    ],
    ..JSON_LOGS
};

pub(super) const FLUSHED: Target = Target {
    name: "flushed",
    read: flushed,
    seeds: flushed_seeds,
    // A shard that is being written, with the writers of its columns and its index.
    memory_bytes: 64 << 20,
    soak_runs: 100,
    ..JSON_LOGS
};

fn plain(format: BodyFormat, input: &[u8]) {
    let Some((&first, body)) = input.split_first() else { return };
    let request = RawRequest {
        tenant: Tenant::default(),
        format,
        arrival: ARRIVAL,
        service: (first & 1 == 1).then(|| "told".to_owned()),
        timezone: match first >> 1 & 3 {
            1 => Some("Europe/Berlin".to_owned()),
            2 => Some("+05:30".to_owned()),
            _ => None,
        },
        options: Vec::new(),
        body: Bytes::copy_from_slice(body),
    };
    let Ok(decoded) = decode_request(&request) else { return };
    let records = every_record(&RecordsView::new(decoded.signal, &decoded.records));
    // A line is a record for each object in it, and one for the rest.
    let objects = |line: &[u8]| line.iter().filter(|byte| **byte == b'{').count();
    let lines = body.split(|byte| matches!(byte, b'\n' | b'\r'));
    let most: usize = lines.map(|line| objects(line) + 1).sum();
    assert!(records.len() <= most, "{} records of {most} lines and objects", records.len());
}

fn flushed(input: &[u8]) {
    let Some((&first, body)) = input.split_first() else { return };
    let format = BodyFormat::ALL[usize::from(first) % BodyFormat::ALL.len()];
    let Ok(decoded) = decode(format, body) else { return };
    let rows = RecordsView::new(decoded.signal, &decoded.records).len();
    if rows > 0 {
        let shard = fuzzing::shard_of(&decoded).expect("accepted records can be flushed");
        same(&fuzzing::shard(&shard), &Ok((rows, Vec::new())), "the shard of it");
    }
}

fn flushed_seeds() -> Vec<Vec<u8>> {
    let of = |format: BodyFormat, bodies: Vec<Vec<u8>>| {
        let first = BodyFormat::ALL.iter().position(|listed| *listed == format);
        let first = first.expect("every format is listed") as u8;
        bodies.into_iter().take(6).map(move |body| [&[first], body.as_slice()].concat())
    };
    let plain = |bodies: Vec<Vec<u8>>| bodies.into_iter().map(|body| body[1..].to_vec()).collect();
    of(BodyFormat::OtlpLogsProtobuf, workload(Signal::Logs))
        .chain(of(BodyFormat::OtlpTracesProtobuf, workload(Signal::Spans)))
        .chain(of(BodyFormat::JsonLogs, plain(json_seeds())))
        .chain(of(BodyFormat::TextLogs, plain(text_seeds())))
        .collect()
}

/// Reads all records in both possible ways.
pub(super) fn every_record(view: &RecordsView<'_>) -> Vec<Record> {
    let mut reader = view.reader();
    (0..view.len())
        .map(|row| {
            let record = reader.record(row);
            // NaN is not equal to itself, so the texts are compared.
            same(&format!("{record:?}"), &format!("{:?}", view.record(row)), "a record read twice");
            record
        })
        .collect()
}

fn json_seeds() -> Vec<Vec<u8>> {
    let ours = [
        r#"{"time":"2026-06-01T12:00:00.123456789Z","level":"warn","service":"shop","msg":"paid","request_id":"req-7","a":{"b":[1,2.5,null,true,"x"]}}"#,
        r#"[{"ts":1795176000.25,"message":"one","lvl":30},{"@timestamp":1795176000123,"log":"two","severity":"ERROR","traceparent":"00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}]"#,
        "{\"msg\":\"one\"}\nnot json\n{\"msg\":\"two\",\"date\":\"01/Jun/2026:12:00:00 +0200\"}\n",
        r#"{"body":"request_id=7f3a9c1e-0000-4000-8000-000000000001 done","logger_service":"x","dd.trace_id":"123456789","dd.span_id":"42","x-b3-traceid":"463ac35c9f6413ad"}"#,
    ];
    ours.map(|line| [&[0], line.as_bytes()].concat()).into_iter().chain(log_samples()).collect()
}

fn text_seeds() -> Vec<Vec<u8>> {
    let ours = [
        "2026-06-01T12:00:00Z INFO request_id=req-7 done in 12 ms\n\
         2026-06-01T12:00:01Z ERROR no such cart\n\tat cart.rs:7\n",
        "Jun  1 12:00:00 host app[12]: started\n\
         01/Jun/2026:12:00:00 +0200 \"GET / HTTP/1.1\" 200\n",
        "E0601 12:00:00.123456 1 main.go:7] \
         traceparent=00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01\r\n",
        "okt. 15, 2025 6:04:02 a\n10月15日 18:04:02 b\n20260601 12:00:00 c\n20260601T120000Z d\n",
        "\x1b]0;title\x07\x1b[31mERROR\x1b[0m refused\n",
        "__CURSOR=s=1\n__REALTIME_TIMESTAMP=1780315200000000\nMESSAGE\n\x01\0\0\0\0\0\0\0a\n\n",
        "uber-trace-id=4bf92f3577b34da6:a1:0:1 msg=a\n\
         x-cloud-trace-context=0af7651916cd43dd8448eb211c80319c/7;o=1 msg=b\n",
        "<14>paid\n<3>2026-06-01 12:00:00 refused\n",
        "15-Mär-2026 18:04:02 INFO a\nmer. 15 oct. 2025 18:04:02 WARN b\n",
        "15.10.2025 klo 18.04.02 a\n2025年10月15日 下午6:04:02 b\n",
        "2026-10-25 02:59:00 a\n2026-10-25 02:01:00 b\n2026-10-25 10:00:00 EST [91] LOG: c\n",
    ];
    let lines = ours.into_iter().chain(column_lines());
    lines.map(|line| [&[2], line.as_bytes()].concat()).chain(log_samples()).collect()
}
