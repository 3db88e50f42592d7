//! Checks 39 to 51: errors. The tests for tokens contain check 46. Check 47 needs an internal
//! error, so it is a unit test of the ingest crate.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;

use prost::Message;
use serde_json::Value;

use super::configured;
use super::transport::{answer, connect, exchange, one_log, one_span};
use super::wire::{
    ENDPOINTS, Endpoint, SIGNALS, Signal, Status, Success, call, content_type, export,
    export_bytes, frame,
};
use crate::guard::token;
use crate::harness::{Server, poll, post, program, request_with};
use crate::otlp::{self, MS};

#[test]
fn otlp_39_undecodable_requests_are_rejected_without_a_retry_hint() {
    let server = Server::start();
    for (endpoint, signal) in
        ENDPOINTS.iter().flat_map(|endpoint| SIGNALS.map(|signal| (*endpoint, signal)))
    {
        let bodies: &[&[u8]] = if endpoint == Endpoint::Json {
            &[b"{", b"nope", b"[]", b"{} trailing", b"{\"resourceLogs\":7,\"resourceSpans\":7}"]
        } else {
            &[b"\xff", b"\x0a\xff\xff\xff\x0fnot a message", b"\x0a\x05ab", b"\x0a\x02\x12\xff"]
        };
        for body in bodies {
            let refused = export_bytes(&server, endpoint, signal, "identity", body).unwrap_err();
            let http = if endpoint == Endpoint::Grpc { 0 } else { 400 };
            assert_eq!(
                (refused.http, refused.code, refused.retry_after),
                (http, 3, None),
                "{endpoint:?} {body:?}"
            );
            assert_eq!(refused.details, ["google.rpc.BadRequest"], "{endpoint:?} {body:?}");
        }
    }
    // Calls without a message or with an incomplete one.
    for framed in
        [&b""[..], b"\0\0\0\0", b"\0\0\0\0\x09short", b"\0\0\0\0\0\0\0\0\0\0", b"\x07\0\0\0\0"]
    {
        assert_eq!(
            call(&server, Signal::Logs.method(), &[], framed.to_vec()).headers["grpc-status"],
            "3",
            "{framed:?}"
        );
    }
    assert!(server.search("*").is_empty());
}

#[test]
fn otlp_40_every_error_is_a_status_in_the_encoding_of_the_request() {
    let (_folder, server) =
        configured("[ingest]\nrequest_bytes_max = 1000\nrecord_bytes_max = 1000\n");
    let long = vec![b' '; 2000];
    for base in [server.otlp_http(), server.url()] {
        for (method, path, headers, body, status) in [
            ("POST", "/v1/logs", &[][..], &b"\xff"[..], 400),
            ("POST", "/v1/traces", &[("idempotency-key", "\u{fc}")], b"", 400),
            ("POST", "/v1/traces", &[("content-encoding", "gzip")], b"x", 400),
            ("POST", "/v1/traces", &[("content-encoding", "br")], b"x", 415),
            ("POST", "/v1/traces", &[], &long, 413),
            ("POST", "/v1/nowhere", &[], b"", 404),
            ("POST", "/v1development/profiles", &[], b"", 404),
            ("GET", "/v1/logs", &[], b"", 405),
        ] {
            for endpoint in [Endpoint::Protobuf, Endpoint::Json] {
                let all = [&[("content-type", content_type(endpoint))][..], headers].concat();
                let url = base.clone() + path;
                let answer = if method == "POST" {
                    post(&url, &all, body)
                } else {
                    request_with(method, &url, &all)
                };
                assert_eq!(
                    (answer.status, answer.header("content-type")),
                    (status, content_type(endpoint)),
                    "{method} {url}"
                );
                let (code, message) = if endpoint == Endpoint::Json {
                    let json = answer.json();
                    (json["code"].as_i64().unwrap(), json["message"].as_str().unwrap().to_owned())
                } else {
                    let reported = Status::decode(&*answer.body).unwrap();
                    (i64::from(reported.code), reported.message)
                };
                assert!(code > 0 && message.len() > 10, "{method} {url}: {code} {message}");
            }
        }
        // The error for a request without a content type is JSON.
        let untyped = post(&(base.clone() + "/v1/logs"), &[], b"x");
        assert_eq!((untyped.status, untyped.header("content-type")), (415, "application/json"));
        assert_eq!(untyped.json()["code"], 3);
    }
}

/// Opens a connection with an incomplete body of this length.
fn hold(server: &Server, bytes: usize) -> BufReader<TcpStream> {
    let mut stream = connect(server);
    let head = format!(
        "POST /v1/logs HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n\
         content-length: {bytes}\r\n\r\n"
    );
    stream.get_mut().write_all(head.as_bytes()).unwrap();
    stream.get_mut().write_all(&vec![b' '; bytes - 1]).unwrap();
    stream
}

fn is_answered(stream: &BufReader<TcpStream>) -> bool {
    stream.get_ref().set_nonblocking(true).unwrap();
    stream.get_ref().peek(&mut [0]).is_ok()
}

#[test]
fn otlp_41_42_45_an_overloaded_server_rejects_requests_with_a_retry_hint() {
    let settings = "[ingest]\nrequest_bytes_max = 65536\nrecord_bytes_max = 65536\n\
        in_flight_bytes_max = 131072\n[server]\nbody_timeout_ms = 600000\n";
    let (_folder, server) = configured(settings);
    let mut held = [hold(&server, 65536), hold(&server, 65536)];
    let mut waits = BTreeSet::new();
    for (endpoint, signal) in
        ENDPOINTS.iter().flat_map(|endpoint| SIGNALS.map(|signal| (*endpoint, signal)))
    {
        let send = || match signal {
            Signal::Logs => {
                export(&server, endpoint, "identity", &one_log(&"too much ".repeat(6_500)))
            }
            Signal::Traces => {
                export(&server, endpoint, "identity", &one_span(&"too much ".repeat(6_500)))
            }
        };
        // Wait until the server has read the incomplete bodies. If another record was in flight,
        // the server rejected one of them, and it is sent again.
        let refused = poll("a refusal", || {
            for refused in held.iter_mut().filter(|stream| is_answered(stream)) {
                *refused = hold(&server, 65536);
            }
            send().err()
        });
        assert_eq!(refused.http, if endpoint == Endpoint::Grpc { 0 } else { 503 });
        // UNAVAILABLE with RetryInfo, never RESOURCE_EXHAUSTED without it.
        assert_eq!(
            (refused.code, &refused.details[..]),
            (14, &["google.rpc.RetryInfo".to_owned()][..]),
            "{endpoint:?}"
        );
        for _ in 0..20 {
            let retry_after = send().unwrap_err().retry_after.unwrap();
            let seconds: u64 = retry_after.parse().expect("whole seconds");
            assert!((1..=60).contains(&seconds), "{retry_after}");
            waits.insert(seconds);
        }
    }
    assert!(waits.len() > 1, "refused senders do not come back together: {waits:?}");
    drop(held);
    poll("room", || export(&server, Endpoint::Json, "identity", &one_log("room again")).ok());
    assert_eq!(server.search("\"room again\"").len(), 1);
}

#[test]
fn otlp_43_a_tenant_above_its_rate_limit_receives_a_retry_hint() {
    // This is the amount of 17 seconds. The amount of ten seconds is allowed at once.
    let (_folder, server) = configured("[ingest]\ntenant_bytes_per_second_max = 10000\n");
    export(&server, Endpoint::Json, "identity", &one_log(&"too fast ".repeat(19_000))).unwrap();
    for (endpoint, signal) in
        ENDPOINTS.iter().flat_map(|endpoint| SIGNALS.map(|signal| (*endpoint, signal)))
    {
        let refused = match signal {
            Signal::Logs => export(&server, endpoint, "gzip", &one_log("late")).unwrap_err(),
            Signal::Traces => export(&server, endpoint, "gzip", &one_span("late")).unwrap_err(),
        };
        assert_eq!(refused.http, if endpoint == Endpoint::Grpc { 0 } else { 503 });
        assert_eq!(
            (refused.code, &refused.details[..]),
            (14, &["google.rpc.RetryInfo".to_owned()][..]),
            "{endpoint:?}"
        );
        assert!(refused.message.contains("tenant_bytes_per_second_max"), "{}", refused.message);
        let seconds: u64 =
            refused.retry_after.expect("when to come again").parse().expect("whole seconds");
        assert!((1..=12).contains(&seconds), "{seconds}");
    }
    poll("the end of the rate limit", || {
        export(&server, Endpoint::Json, "identity", &one_log("in time")).ok()
    });
    assert_eq!((server.search("late").len(), server.search("\"in time\"").len()), (0, 1));
}

#[test]
fn a_client_that_is_rejected_while_sending_receives_the_error_immediately() {
    let (_folder, server) = configured("[ingest]\ntenant_bytes_per_second_max = 10000\n");
    export(&server, Endpoint::Json, "identity", &one_log(&"too fast ".repeat(19_000))).unwrap();
    let body = vec![b' '; 8 << 20];
    let head = format!(
        "POST /v1/logs HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n\
         content-length: {}\r\n\r\n",
        body.len()
    );
    let refused = |status| {
        let mut stream = connect(&server);
        stream.get_mut().write_all(head.as_bytes()).unwrap();
        assert_eq!(answer(&mut stream).0, status);
        stream.get_mut().write_all(&body).expect("the rest of the body is taken");
        // The connection can be used again.
        assert_eq!(
            exchange(
                &mut stream,
                b"POST /v1/logs HTTP/1.1\r\nhost: x\r\ncontent-length: 0\r\n\r\n"
            )
            .0,
            if status == 503 { 415 } else { status }
        );
    };
    refused(503);
    token(&server, "ingest", "default");
    refused(401);
}

#[test]
fn otlp_44_a_failed_write_to_the_log_has_a_retry_hint() {
    // Limits the size of files to what the catalog needs, and ignores the signal for this limit. So
    // writes fail.
    let data = tempfile::tempdir().unwrap();
    let limit_blocks = 2048;
    let script = format!("trap '' XFSZ; ulimit -f {limit_blocks}; exec \"$@\"");
    let mut command = Command::new("bash");
    command.args(["-c", &script, "bash", program(), "serve"]);
    let server = Server::start_by(&mut command, data);
    for (n, endpoint) in ENDPOINTS.iter().enumerate() {
        let refused =
            export(&server, *endpoint, "identity", &one_log(&format!("refused {n}"))).unwrap_err();
        assert_eq!(
            refused.http,
            if *endpoint == Endpoint::Grpc { 0 } else { 503 },
            "{}",
            refused.message
        );
        assert_eq!(
            (refused.code, &refused.details[..]),
            (14, &["google.rpc.RetryInfo".to_owned()][..]),
            "{endpoint:?}"
        );
        assert!(refused.retry_after.unwrap().parse::<u64>().unwrap() >= 1);
    }

    // Maintenance may probe the disk with a smaller file meanwhile, and then forgets the failure.
    let reasons = poll("a server that is not ready", || {
        export(&server, ENDPOINTS[0], "identity", &one_log("refused")).unwrap_err();
        let ready = server.get("/readyz", &[]);
        (ready.status == 503).then(|| ready.expect(503)["reasons"].clone())
    });
    assert!(reasons[0].as_str().unwrap().contains("the log cannot be written"), "{reasons}");
    assert!(server.search("*").is_empty());
}

#[test]
fn otlp_48_a_shutdown_finishes_running_requests_and_rejects_new_ones() {
    let mut server = Server::start();
    let body = serde_json::to_vec(&one_log("under way")).unwrap();
    let mut under_way = connect(&server);
    let head = format!(
        "POST /v1/logs HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n\
         expect: 100-continue\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );
    under_way.get_mut().write_all(head.as_bytes()).unwrap();
    assert_eq!(answer(&mut under_way).0, 100, "the server waits for the body");
    // An idle gRPC connection: the preface and empty settings.
    let mut idle = TcpStream::connect(server.process().address("otlp-grpc")).unwrap();
    idle.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").unwrap();
    assert_eq!(read_frame(&mut idle).map(|frame| frame.0), Some(4), "the server's settings");

    server.process().signal(rustix::process::Signal::TERM);
    for endpoint in ENDPOINTS {
        let refused =
            poll("a refusal", || export(&server, endpoint, "identity", &one_log("too late")).err());
        assert_eq!(
            (refused.http, refused.code),
            (if endpoint == Endpoint::Grpc { 0 } else { 503 }, 14),
            "{endpoint:?}: {}",
            refused.message
        );
        assert!(refused.retry_after.unwrap().parse::<u64>().unwrap() >= 1);
    }
    let ready = server.get("/readyz", &[]).expect(503);
    assert!(ready["reasons"][0].as_str().unwrap().contains("shutting down"), "{ready}");

    under_way.get_mut().write_all(&body).unwrap();
    assert_eq!(answer(&mut under_way), (200, b"{}".to_vec()));
    let mut rest = String::new();
    assert_eq!(under_way.read_line(&mut rest).unwrap(), 0, "closed after the response: {rest}");
    let frames: Vec<u8> =
        std::iter::from_fn(|| read_frame(&mut idle)).map(|frame| frame.0).collect();
    assert!(frames.contains(&7), "GOAWAY: {frames:?}");
    assert_eq!(server.wait(), Some(0));
    server.start_again();
    assert_eq!(server.search("\"under way\"").len(), 1);
    // Requests that were retried before the signal arrived were stored and acknowledged.
}

/// An HTTP/2 frame: its type and payload, or `None` at the end.
fn read_frame(stream: &mut TcpStream) -> Option<(u8, Vec<u8>)> {
    let mut head = [0; 9];
    stream.read_exact(&mut head).ok()?;
    let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
    stream.read_exact(&mut payload).ok()?;
    Some((head[3], payload))
}

#[test]
fn otlp_49_a_request_of_a_disconnected_client_is_stored_completely_or_not_at_all() {
    const RECORDS: usize = 500;
    let server = Server::start();
    let batch = |name: &str| {
        let time = otlp::now();
        otlp::logs(vec![otlp::logs_of(
            name,
            (0..RECORDS).map(|n| otlp::log(&format!("line {n}"), time + n as u64)).collect(),
        )])
    };
    let mut names = Vec::new();
    // Each client waits longer for the response than the previous one, until one receives it. So
    // some disconnect before decoding and some during the write, and the last request is stored.
    let patience =
        || (0..200).map(|n| Duration::from_micros(200 + (n * n * 40) as u64)).enumerate();
    for (n, wait) in patience() {
        let name = format!("left-{n}");
        let body = batch(&name).encode_to_vec();
        let head = format!(
            "POST /v1/logs HTTP/1.1\r\nhost: x\r\ncontent-type: application/x-protobuf\r\n\
             content-length: {}\r\n\r\n",
            body.len()
        );
        let mut stream = TcpStream::connect(server.process().address("otlp-http")).unwrap();
        stream.write_all(head.as_bytes()).unwrap();
        // Some clients disconnect within the body.
        let sent = if n % 4 == 0 { body.len() / 2 } else { body.len() };
        stream.write_all(&body[..sent]).unwrap();
        stream.set_read_timeout(Some(wait)).unwrap();
        names.push(name);
        if stream.read(&mut [0; 12]).is_ok_and(|read| read > 0) {
            break;
        }
    }
    // Over gRPC, calls are cancelled.
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    runtime.block_on(async {
        use opentelemetry_proto::tonic::collector::logs::v1::logs_service_client::LogsServiceClient;
        let mut client = LogsServiceClient::connect(server.otlp_grpc()).await.unwrap();
        for (n, wait) in patience() {
            let name = format!("cancelled-{n}");
            let request = batch(&name);
            names.push(name);
            if tokio::time::timeout(wait, client.export(request)).await.is_ok() {
                break;
            }
        }
    });
    // Requests may still be in flight. The record accounting shows when they are finished.
    poll("the end of what is under way", || (in_flight(&server) == 0).then_some(()));
    let mut whole = 0;
    for name in names {
        let count =
            server.get("/api/v1/count", &[("q", &format!("service:{name}"))]).expect(200)["count"]
                .as_u64()
                .unwrap();
        assert!(count == 0 || count == RECORDS as u64, "{name}: {count} of {RECORDS}");
        whole += usize::from(count > 0);
    }
    assert!(whole > 1, "the last of each were stored");
}

/// Received records that are still in flight.
fn in_flight(server: &Server) -> u64 {
    let text = server.get("/metrics", &[]).text();
    let samples = text.lines().filter(|line| line.starts_with("needle_records_in_flight{"));
    samples.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

#[test]
fn otlp_50_51_a_repeated_request_is_stored_once_even_after_a_crash() {
    let mut server = Server::start();
    let time = otlp::now();
    let trace = otlp::unique(16);
    let spans = otlp::traces(vec![otlp::spans_of(
        "cart",
        (0..10).map(|n| otlp::span(&trace, &format!("span {n}"), time, time + MS)).collect(),
    )]);
    let logs = one_log("once");
    for endpoint in [Endpoint::Grpc, Endpoint::Protobuf, Endpoint::Grpc] {
        assert_eq!(export(&server, endpoint, "identity", &spans), Ok(Success::default()));
        assert_eq!(export(&server, endpoint, "gzip", &logs), Ok(Success::default()));
    }
    server.kill();
    server.start_again();
    assert_eq!(export(&server, Endpoint::Protobuf, "identity", &spans), Ok(Success::default()));
    assert_eq!(export(&server, Endpoint::Grpc, "identity", &logs), Ok(Success::default()));
    assert_eq!((server.search("kind:span").len(), server.search("kind:log").len()), (10, 1));
    let metrics = server.get("/metrics", &[]).text();
    assert!(
        metrics.contains(
            "needle_records_deduplicated_total{signal=\"spans\",transport=\"http_protobuf\"} 10"
        ),
        "{metrics}"
    );
    let _: Value = server.journey(&otlp::hex(&trace));
    // The same records as JSON have a different body, so they are not a duplicate.
    let framed = frame(false, &logs.encode_to_vec());
    let answer = call(&server, Signal::Logs.method(), &[], framed);
    assert_eq!(answer.headers["grpc-status"], "0");
    assert_eq!(server.search("kind:log").len(), 1);
}
