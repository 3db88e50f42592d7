//! Tests senders that close their connection without reading the response, over raw sockets.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};

use prost::Message;
use serde_json::json;

use crate::harness::{Server, poll};
use crate::otlp::{self, wire};

const REQUESTS: usize = 30;
const GRPC_LOGS: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";
const PROTOBUF: &str = "application/x-protobuf";

/// A request of one record that no other request equals.
fn otlp_log(service: &str, number: usize) -> Vec<u8> {
    let record = otlp::log(&format!("line {number}"), otlp::now());
    otlp::logs(vec![otlp::logs_of(service, vec![record])]).encode_to_vec()
}

fn line(service: &str, number: usize) -> Vec<u8> {
    json!({"msg": format!("line {number}"), "service": service}).to_string().into_bytes()
}

fn http1(path: &str, content_type: &str, encoding: &str, body: &[u8]) -> Vec<u8> {
    let body = wire::compressed(encoding, body);
    let head = format!(
        "POST {path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: {content_type}\r\n\
         content-encoding: {encoding}\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );
    [head.as_bytes(), &body].concat()
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = (payload.len() as u32).to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// The begin of an HTTP/2 connection with these frames.
fn http2(frames: &[u8]) -> Vec<u8> {
    [&b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..], &frame(4, 0, 0, &[]), frames].concat()
}

/// The frames of a `POST`. Its headers are literals of HPACK (RFC 7541, section 6.2.2).
fn http2_post(stream: u32, path: &str, content_type: &str, body: &[u8], ends: bool) -> Vec<u8> {
    let literal = |text: &str| [&[text.len() as u8], text.as_bytes()].concat();
    let headers = [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", path),
        (":authority", "localhost"),
        ("content-type", content_type),
    ];
    let block = headers.map(|(name, value)| [vec![0], literal(name), literal(value)].concat());
    [frame(1, 4, stream, &block.concat()), frame(0, u8::from(ends), stream, body)].concat()
}

fn grpc_call(stream: u32, service: &str, number: usize) -> Vec<u8> {
    let message = wire::frame(false, &otlp_log(service, number));
    http2_post(stream, GRPC_LOGS, "application/grpc", &message, true)
}

fn send(server: &Server, listener: &str, bytes: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(server.process().address(listener)).unwrap();
    stream.write_all(bytes).unwrap();
    stream
}

fn count(server: &Server, service: &str) -> usize {
    let answer = server.get("/api/v1/count", &[("q", &format!("service:{service}"))]).expect(200);
    answer["count"].as_u64().unwrap() as usize
}

fn wait_for(server: &Server, service: &str, records: usize) {
    poll(&format!("{records} of {service}"), || (count(server, service) == records).then_some(()));
}

#[test]
fn an_http1_request_is_stored_although_its_sender_closes_at_once() {
    let server = Server::start();
    for listener in ["http", "otlp-http"] {
        for encoding in ["identity", "gzip"] {
            let service = format!("{listener}-{encoding}");
            let requests = |n: usize| {
                [
                    http1("/api/v1/logs", "application/json", encoding, &line(&service, n)),
                    http1("/v1/logs", PROTOBUF, encoding, &otlp_log(&service, n)),
                ]
            };
            for request in (0..REQUESTS).flat_map(requests) {
                drop(send(&server, listener, &request));
            }
            wait_for(&server, &service, 2 * REQUESTS);
            for request in (REQUESTS..REQUESTS + 5).flat_map(requests) {
                let (mut stream, mut response) = (send(&server, listener, &request), Vec::new());
                stream.shutdown(Shutdown::Write).unwrap();
                stream.read_to_end(&mut response).unwrap();
                assert!(response.starts_with(b"HTTP/1.1 200 "), "{service}: {response:?}");
            }
            assert_eq!(count(&server, &service), 2 * (REQUESTS + 5));
        }
    }
}

#[test]
fn pipelined_and_chunked_requests_are_stored_although_their_sender_closes_at_once() {
    let server = Server::start();
    let request = |n: usize| {
        let line = String::from_utf8(line("piped", n)).unwrap();
        format!(
            "POST /api/v1/logs HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked\r\n\r\n\
             1\r\n{}\r\n{:x}\r\n{}\r\n0\r\n\r\n",
            &line[..1],
            line.len() - 1,
            &line[1..]
        )
    };
    drop(send(&server, "http", (0..REQUESTS).map(request).collect::<String>().as_bytes()));
    wait_for(&server, "piped", REQUESTS);
}

#[test]
fn an_http2_request_is_stored_although_its_sender_closes_or_cancels_at_once() {
    let server = Server::start();
    let mut open = Vec::new();
    for n in 0..REQUESTS {
        let calls = [1, 3, 5].map(|stream| grpc_call(stream, "closed", 10 * n + stream as usize));
        drop(send(&server, "otlp-grpc", &http2(&calls.concat())));
        let go_away = [grpc_call(1, "gone", n), frame(7, 0, 0, &[0; 8])].concat();
        drop(send(&server, "otlp-grpc", &http2(&go_away)));
        let cancel = [grpc_call(1, "cancelled", n), frame(3, 0, 1, &8_u32.to_be_bytes())].concat();
        open.push(send(&server, "otlp-grpc", &http2(&cancel)));
        let post = http2_post(1, "/v1/logs", PROTOBUF, &otlp_log("half", n), true);
        let half = send(&server, "otlp-http", &http2(&post));
        half.shutdown(Shutdown::Write).unwrap();
        open.push(half);
    }
    wait_for(&server, "closed", 3 * REQUESTS);
    for service in ["gone", "cancelled", "half"] {
        wait_for(&server, service, REQUESTS);
    }
}

#[test]
fn a_request_that_is_cut_off_is_not_stored_and_ends_at_once() {
    let server = Server::start();
    let body = [line("cut", 1), b"\n".to_vec(), line("cut", 2)].concat();
    let whole = http1("/api/v1/logs", "application/json", "identity", &body);
    let unended = http2(&http2_post(1, "/api/v1/logs", "application/json", &body, false));
    for request in [&whole[..whole.len() - 1], &unended] {
        let mut stream = send(&server, "http", request);
        stream.shutdown(Shutdown::Write).unwrap();
        // Less than the timeout of a body.
        stream.set_read_timeout(Some(std::time::Duration::from_secs(20))).unwrap();
        stream.read_to_end(&mut Vec::new()).unwrap();
    }
    assert_eq!(count(&server, "cut"), 0);
}

#[test]
fn a_shutdown_waits_for_the_request_of_a_sender_that_has_closed() {
    const LINES: usize = 20_000;
    let mut server = Server::start();
    let body = (0..LINES).map(|n| line("last", n)).collect::<Vec<_>>().join(&b'\n');
    let head = format!(
        "POST /api/v1/logs HTTP/1.1\r\nhost: localhost\r\nexpect: 100-continue\r\n\
         content-length: {}\r\n\r\n",
        body.len()
    );
    let mut stream = send(&server, "http", head.as_bytes());
    // The server asks for the body when it has admitted the request.
    stream.read_exact(&mut [0; b"HTTP/1.1 100 Continue\r\n\r\n".len()]).unwrap();
    stream.write_all(&body).unwrap();
    drop(stream);
    assert_eq!(server.stop(), Some(0));
    server.start_again();
    assert_eq!(count(&server, "last"), LINES);
}
