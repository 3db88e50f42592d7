//! Sends requests straight to the routes and waits for their responses, so that every input reaches
//! the parsers of parameters, cursors, headers and bodies. No response may have the status 500.
//!
//! An input is a line with the method and the path, lines with headers, an empty line, and the
//! body. It needs neither a length nor percent-encoding.

use std::sync::PoisonError;

use axum::ServiceExt;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::header::CONTENT_TYPE;
use axum::http::{StatusCode, Version};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use memchr::memmem;
use needle::fuzzing::access_headers;
use needle_query::{Query, encoded};
use needle_storage::BodyFormat;
use needle_storage::model::RecordsView;
use needle_test_support::protocols::{Way, recorded};

use super::http::ANSWER_BYTES_MAX;
use super::query::{QUERY, RARE_STEPS};
use super::send::zstd_frame;
use super::servers::SERVERS;
use super::{decode, same};
use crate::Target;
use crate::examples::{grafana_questions, queries};
use crate::files::workload;
use crate::workload::Signal;

pub(super) const API: Target = Target {
    name: "api",
    read: api,
    seeds,
    words: &[
        "&start=",
        "&end=",
        "&limit=",
        "&cursor=",
        "&step=",
        "%00",
        "%ff",
        "é",
        "1e400",
        "9223372036854775807",
        "18446744073709551615",
        "\ncontent-encoding: gzip",
    ],
    bytes_max: 2048,
    // A short query can fill the memory of plans, and a short body can expand to the largest one.
    memory_bytes: 512 << 20,
    soak_runs: 5_000,
};
pub(super) const STEPS: Target = Target {
    name: "steps",
    read: steps,
    seeds: || queries("pipe").into_iter().map(Vec::from).chain(RARE_STEPS.map(Vec::from)).collect(),
    memory_bytes: API.memory_bytes,
    soak_runs: 500,
    ..QUERY
};
pub(super) const ACCESS: Target = Target {
    name: "access",
    read: access,
    seeds: access_seeds,
    words: &["ApiKey ", "Splunk ", "__Host-", "_", ";", "=", "[::1]", "\nsec-fetch-site: none"],
    bytes_max: 512,
    memory_bytes: 1 << 20,
    soak_runs: 20_000,
};

fn request_of(input: &[u8]) -> Option<Request> {
    let end = memmem::find(input, b"\n\n").unwrap_or(input.len());
    let head = String::from_utf8_lossy(&input[..end]);
    let mut lines = head.lines();
    let (method, path) = lines.next()?.split_once(' ')?;
    let in_url = |byte: u8| match byte.is_ascii_alphanumeric() || b"/?&=%._-".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    let path = String::from_iter(path.strip_prefix('/')?.bytes().map(in_url));
    let mut request =
        Request::builder().version(Version::HTTP_2).method(method).uri(format!("/{path}"));
    for (name, value) in lines.filter_map(|line| line.split_once(": ")) {
        request = request.header(name, value);
    }
    request.body(Body::from(input.get(end + 2..).unwrap_or_default().to_vec())).ok()
}

fn api(input: &[u8]) {
    let Some(request) = request_of(input) else { return };
    let servers = SERVERS.lock().unwrap_or_else(PoisonError::into_inner);
    let is_grpc = request.headers().get(CONTENT_TYPE).is_some_and(|it| it == "application/grpc");
    let routes = if is_grpc { &servers.grpc } else { &servers.web };
    servers.runtime.block_on(async {
        let Ok(response) = call(routes.clone(), request).await;
        // A tail does not end.
        if response.headers().get(CONTENT_TYPE).is_some_and(|it| it == "text/event-stream") {
            return;
        }
        let status = response.status();
        let body = to_bytes(response.into_body(), ANSWER_BYTES_MAX).await;
        assert_ne!(status, StatusCode::INTERNAL_SERVER_ERROR, "{body:?}");
    });
}

/// Calls a router, which is always ready.
fn call<S: ServiceExt<Request>>(mut routes: S, request: Request) -> S::Future {
    routes.call(request)
}

/// Runs each query that the parser accepts, on the first minute of the stored records.
fn steps(input: &[u8]) {
    const RANGE: &str = "start=2026-06-01T12:00:00Z&end=2026-06-01T12:01:00Z";
    let text = String::from_utf8_lossy(input);
    let Ok(query) = Query::parse(&text) else { return };
    let route = if query.makes_table() { "aggregate" } else { "search" };
    api(format!("GET /api/v1/{route}?q={}&{RANGE}", encoded(&text)).as_bytes());
}

/// Returns valid requests. In `api_requests.txt`, ` ; ` stands for a line break.
fn seeds() -> Vec<Vec<u8>> {
    let spans = decode(BodyFormat::OtlpTracesProtobuf, &workload(Signal::Spans)[0]).unwrap();
    let trace = RecordsView::new(spans.signal, &spans.records).trace_id(0).unwrap().to_string();
    let listed = include_str!("api_requests.txt")
        .replace("TRACE", &trace)
        .replace("JSON", "content-type: application/json");
    let mut seeds = Vec::from_iter(listed.lines().map(|line| line.replace(" ; ", "\n").into()));
    let of_grafana = grafana_questions(&["get"]);
    seeds.extend(of_grafana.map(|path| format!("GET {}", path.replace('@', "")).into_bytes()));

    let mut post = |path: &str, header: &str, body: &[u8]| {
        seeds.push([format!("POST {path}\n{header}\n\n").as_bytes(), body].concat());
    };
    for sent in recorded(0) {
        if let Way::Post(path, kind, _) = sent.way {
            post(path, &format!("content-type: {kind}"), &sent.bytes);
        }
    }
    for (encoding, body) in [
        ("zstd", &zstd_frame(b"paid")[..]),
        ("deflate", b"\x01\x04\0\xfb\xffpaid"),
        ("snappy", b"\x04\x0cpaid"),
        ("lz4", b"\x04\x22\x4d\x18\x60\x40\x82\x04\0\0\x80paid\0\0\0\0"),
    ] {
        post("/api/v1/logs", &format!("content-encoding: {encoding}"), body);
    }
    for path in [
        "/opentelemetry.proto.collector.logs.v1.LogsService/Export",
        "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export",
        "/grpc.health.v1.Health/Check",
    ] {
        post(path, "content-type: application/grpc\ngrpc-encoding: zstd", b"\0\0\0\0\x02\x0a\0");
    }
    seeds
}

/// Reads the headers that decide on access. Any password of `Basic` must be the token.
fn access(input: &[u8]) {
    drop(request_of(input).as_ref().map(access_headers));
    let password = String::from_utf8_lossy(input).into_owned();
    let basic = format!("GET /\nauthorization: Basic {}", STANDARD.encode(format!("u:{password}")));
    let headers = access_headers(&request_of(basic.as_bytes()).unwrap());
    same(&headers.token, &Some(password), "the token");
}

fn access_seeds() -> Vec<Vec<u8>> {
    let start = format!("ndl_read_abcdefgh_{}", URL_SAFE_NO_PAD.encode([0; 32]));
    let checksum = URL_SAFE_NO_PAD.encode(crc32fast::hash(start.as_bytes()).to_be_bytes());
    let bearer = format!("GET /\nauthorization: Bearer {start}{checksum}");
    assert!(access_headers(&request_of(bearer.as_bytes()).unwrap()).token_id.is_some());
    let seeds = [
        &bearer,
        &format!("{start}{checksum}"),
        "GET /\nauthorization: Basic dTpw\ncookie: a=b; __Host-needle_session=c",
        "POST /\nhost: needle.example.:7117\norigin: https://needle.example:7117",
    ];
    seeds.map(Vec::from).into()
}
