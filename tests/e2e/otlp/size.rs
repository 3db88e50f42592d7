//! Checks 22 to 29: sizes and decompression bombs.

use std::io::Write as _;

use flate2::write::GzEncoder;
use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use prost::Message;

use super::configured;
use super::transport::{connect, exchange, one_log};
use super::wire::{
    ENDPOINTS, Endpoint, Refused, SIGNALS, Signal, Success, call, compressed, content_type, export,
    export_bytes, frame,
};
use crate::harness::{Server, memory_bytes_most, post};
use crate::otlp;

/// The default size limit of a request body, before and after decompression.
const BODY_BYTES_MAX: usize = 64 << 20;
const SMALL_BYTES_MAX: usize = 100_000;

fn small() -> (tempfile::TempDir, Server) {
    configured(&format!(
        "[ingest]\nrequest_bytes_max = {SMALL_BYTES_MAX}\nrecord_bytes_max = {SMALL_BYTES_MAX}\n"
    ))
}

#[track_caller]
fn assert_too_large(endpoint: Endpoint, refused: &Refused, limit: usize) {
    let http = if endpoint == Endpoint::Grpc { 0 } else { 413 };
    // RESOURCE_EXHAUSTED without RetryInfo: the client does not retry this request.
    assert_eq!(
        (refused.http, refused.code, &refused.details[..], &refused.retry_after),
        (http, 8, &[][..], &None),
        "{endpoint:?}"
    );
    assert!(refused.message.contains(&limit.to_string()), "{}", refused.message);
}

#[test]
fn otlp_22_24_a_too_long_body_is_rejected_without_a_retry_hint() {
    let (_folder, server) = small();
    for (endpoint, signal) in
        ENDPOINTS.iter().flat_map(|endpoint| SIGNALS.map(|signal| (*endpoint, signal)))
    {
        let refused =
            export_bytes(&server, endpoint, signal, "identity", &vec![b' '; SMALL_BYTES_MAX + 1])
                .unwrap_err();
        assert_too_large(endpoint, &refused, SMALL_BYTES_MAX);
    }
    // The connection can be used afterwards, even if the request had no content length.
    let mut stream = connect(&server);
    let body = " ".repeat(SMALL_BYTES_MAX + 1);
    let length = body.len();
    let announced = format!(
        "POST /v1/logs HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n\
         content-length: {length}\r\n\r\n{body}"
    );
    let chunked = format!(
        "POST /v1/logs HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n\
         transfer-encoding: chunked\r\n\r\n{length:x}\r\n{body}\r\n0\r\n\r\n"
    );
    for request in [announced, chunked] {
        assert_eq!(exchange(&mut stream, request.as_bytes()).0, 413);
        let good = "POST /v1/logs HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n\
            content-length: 2\r\n\r\n{}";
        assert_eq!(exchange(&mut stream, good.as_bytes()).0, 200);
    }
    // A call with a message header that exceeds the limit.
    let mut claim = frame(false, b"");
    claim[1..5].copy_from_slice(&u32::MAX.to_be_bytes());
    assert_eq!(call(&server, Signal::Logs.method(), &[], claim).headers["grpc-status"], "8");
}

#[test]
fn otlp_23_25_a_body_that_is_too_long_after_decompression_is_rejected_without_a_retry_hint() {
    let (_folder, server) = small();
    for (endpoint, encoding) in
        ENDPOINTS.iter().flat_map(|endpoint| ["gzip", "zstd"].map(|encoding| (*endpoint, encoding)))
    {
        let bomb = compressed(encoding, &vec![b' '; SMALL_BYTES_MAX + 1]);
        let refused = export_bytes(&server, endpoint, Signal::Logs, encoding, &bomb).unwrap_err();
        assert_too_large(endpoint, &refused, SMALL_BYTES_MAX);
    }
}

#[test]
fn otlp_23_ten_gigabytes_compressed_to_ten_megabytes_need_no_more_memory_than_the_limit() {
    let mut member = GzEncoder::new(Vec::new(), flate2::Compression::best());
    member.write_all(&vec![0; BODY_BYTES_MAX]).unwrap();
    let member = member.finish().unwrap();
    let bomb = member.repeat((10 << 30) / BODY_BYTES_MAX);
    for endpoint in ENDPOINTS {
        let server = Server::start();
        export(&server, endpoint, "gzip", &one_log("small")).unwrap();
        let before = memory_bytes_most(&server);
        let refused = export_bytes(&server, endpoint, Signal::Logs, "gzip", &bomb).unwrap_err();
        assert_too_large(endpoint, &refused, BODY_BYTES_MAX);
        let grown = memory_bytes_most(&server) - before;
        let bound = (BODY_BYTES_MAX + BODY_BYTES_MAX / 10) as u64 + 2 * bomb.len() as u64;
        assert!(grown <= bound, "{endpoint:?}: {grown} bytes for a body of {} bytes", bomb.len());
    }
}

/// A request of exactly this length: log records of one megabyte, and one for the remaining bytes.
fn of_length(bytes: usize) -> ExportLogsServiceRequest {
    let time = otlp::now();
    let request = |texts: &[String]| {
        otlp::logs(vec![otlp::logs_of(
            "cart",
            texts.iter().map(|text| otlp::log(text, time)).collect(),
        )])
    };
    let mut texts = vec!["a ".repeat(1 << 19); bytes >> 20];
    texts.pop();
    let empty =
        request(&[texts.clone(), vec!["b".repeat(1 << 19)]].concat()).encoded_len() - (1 << 19);
    texts.push("b".repeat(bytes - empty));
    // The encoded length of the last text can take one byte more or less.
    let over = request(&texts).encoded_len() as i64 - bytes as i64;
    let last = texts.last_mut().unwrap();
    last.truncate((last.len() as i64 - over.max(0)) as usize);
    last.push_str(&"b".repeat((-over).max(0) as usize));
    request(&texts)
}

#[test]
fn otlp_26_a_body_one_byte_below_the_limit_is_accepted() {
    let request = of_length(BODY_BYTES_MAX - 1);
    assert_eq!(request.encoded_len(), BODY_BYTES_MAX - 1);
    let records = request.resource_logs[0].scope_logs[0].log_records.len();
    for endpoint in [Endpoint::Grpc, Endpoint::Protobuf] {
        let server = Server::start();
        assert_eq!(
            export(&server, endpoint, "identity", &request),
            Ok(Success::default()),
            "{endpoint:?}"
        );
        let count = server.get("/api/v1/count", &[("q", "*")]).expect(200);
        assert_eq!(count["count"], records, "{endpoint:?}: {count}");
    }
}

#[test]
fn otlp_27_millions_of_empty_spans_are_rejected_before_they_are_decoded() {
    const SPANS: usize = 1_900_000;
    let field = |number: u8, message: &[u8]| {
        let mut field = vec![number << 3 | 2];
        prost::encoding::encode_varint(message.len() as u64, &mut field);
        [field, message.to_vec()].concat()
    };
    let body = field(1, &field(2, &[0x12, 0].repeat(SPANS)));
    for endpoint in [Endpoint::Grpc, Endpoint::Protobuf] {
        let server = Server::start();
        export(&server, endpoint, "gzip", &one_log("small")).unwrap();
        let before = memory_bytes_most(&server);
        let refused =
            export_bytes(&server, endpoint, Signal::Traces, "gzip", &compressed("gzip", &body))
                .unwrap_err();
        assert_eq!(
            (refused.code, refused.retry_after),
            (3, None),
            "{endpoint:?}: {}",
            refused.message
        );
        assert!(refused.message.contains("send smaller batches"), "{}", refused.message);
        let grown = memory_bytes_most(&server) - before;
        assert!(
            grown <= 4 * body.len() as u64,
            "{endpoint:?}: {grown} bytes for {} bytes",
            body.len()
        );
    }
}

#[test]
fn otlp_28_the_response_is_small_even_if_many_records_are_rejected() {
    const SPANS: usize = 1_000_000;
    let time = otlp::now();
    let mut spans = vec![
        otlp::span(
            &[0; 16],
            "a span with a name that is long enough to be no bomb",
            time,
            time
        );
        SPANS
    ];
    spans.push(otlp::span(&otlp::unique(16), "the good one", time, time));
    // Without span ids and other fields, the request is shorter than 64 MiB.
    spans.iter_mut().take(SPANS).for_each(|span| {
        (span.trace_id, span.span_id, span.kind) = (Vec::new(), Vec::new(), 0);
        (span.start_time_unix_nano, span.end_time_unix_nano) = (0, 0);
    });
    let request: ExportTraceServiceRequest = otlp::traces(vec![otlp::spans_of("cart", spans)]);
    let body = request.encode_to_vec();
    let server = Server::start();
    let answer = post(
        &(server.otlp_http() + "/v1/traces"),
        &[("content-type", content_type(Endpoint::Protobuf))],
        &body,
    );
    assert_eq!(answer.status, 200);
    assert!(answer.body.len() <= 4 << 20, "{} bytes", answer.body.len());
    let answer =
        export_bytes(&server, Endpoint::Grpc, Signal::Traces, "gzip", &compressed("gzip", &body))
            .unwrap();
    assert_eq!(answer.rejected, SPANS as i64);
    assert!(answer.message.len() <= 4 << 20);
    // The response is also small if the whole request is rejected.
    let none = otlp::traces(vec![otlp::spans_of(
        "cart",
        vec![otlp::span(&[0; 16], "x", time, time); 100_000],
    )]);
    let refused = export(&server, Endpoint::Protobuf, "identity", &none).unwrap_err();
    assert!(refused.message.len() <= 4 << 20);
}

#[test]
fn otlp_29_only_the_upper_levels_of_deeply_nested_values_are_stored() {
    let server = Server::start();
    let json =
        format!("{}{{}}{}", "{\"arrayValue\":{\"values\":[".repeat(20_000), "]}}".repeat(20_000));
    let json = format!(
        "{{\"resourceLogs\":[{{\"scopeLogs\":[{{\"logRecords\":[{{\"body\":{json}}}]}}]}}]}}"
    );
    // The parts are built from the inside out: AnyValue { array_value (5): ArrayValue { values (1):
    // AnyValue ... } }.
    let field = |number: u8, message: &[u8]| {
        let mut field = vec![number << 3 | 2];
        prost::encoding::encode_varint(message.len() as u64, &mut field);
        [field, message.to_vec()].concat()
    };
    let deep = (0..20_000).fold(Vec::new(), |value, _| field(5, &field(1, &value)));
    let protobuf = [5, 2, 2, 1].iter().fold(deep, |message, number| field(*number, &message));
    for endpoint in ENDPOINTS {
        let body = if endpoint == Endpoint::Json { json.as_bytes() } else { &protobuf };
        let kept = export_bytes(&server, endpoint, Signal::Logs, "identity", body).unwrap();
        assert!(
            kept.rejected == 0 && kept.message.contains("nesting_max"),
            "{endpoint:?}: {}",
            kept.message
        );
    }
    let stored = server.search("needle.nested_too_deeply:true");
    assert_eq!(stored.len(), ENDPOINTS.len());
    for record in stored {
        let levels =
            std::iter::successors(Some(&record["body"]), |value| value.get(0)).collect::<Vec<_>>();
        assert_eq!(
            (levels.len(), *levels.last().unwrap()),
            (33, &serde_json::json!("(left out: nested too deeply)"))
        );
    }
    assert!(export(&server, Endpoint::Json, "identity", &one_log("alive")).is_ok());
}
