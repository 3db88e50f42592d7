//! Checks 12 to 21: content types and compression.

use std::io::Read;

use prost::Message;

use super::transport::{one_log, one_span};
use super::wire::{
    ENDPOINTS, Endpoint, SIGNALS, Signal, Success, call, compressed, content_type, export,
    export_bytes, frame, read_http,
};
use crate::harness::{Server, post};

#[test]
fn otlp_12_13_responses_have_the_encoding_of_the_request() {
    let server = Server::start();
    for signal in SIGNALS {
        let url = server.otlp_http() + signal.path();
        for (sent, endpoint, good) in [
            ("application/x-protobuf", Endpoint::Protobuf, &b""[..]),
            ("application/protobuf", Endpoint::Protobuf, b""),
            ("application/x-protobuf; proto=x", Endpoint::Protobuf, b""),
            ("application/json", Endpoint::Json, b"{}"),
            ("application/json; charset=utf-8", Endpoint::Json, b"{}"),
            ("APPLICATION/JSON;charset=UTF-8", Endpoint::Json, b"{}"),
        ] {
            // `read_http` checks the content type of the response.
            assert_eq!(
                read_http(endpoint, signal, &post(&url, &[("content-type", sent)], good)),
                Ok(Success::default()),
                "{sent}"
            );
            let refused =
                read_http(endpoint, signal, &post(&url, &[("content-type", sent)], b"\xff\xff"))
                    .unwrap_err();
            assert_eq!((refused.http, refused.code), (400, 3), "{sent}: {refused:?}");
        }
    }
}

#[test]
fn otlp_15_16_17_every_endpoint_accepts_every_compression() {
    let server = Server::start();
    for (endpoint, encoding) in ENDPOINTS
        .iter()
        .flat_map(|endpoint| ["identity", "gzip", "zstd"].map(|encoding| (*endpoint, encoding)))
    {
        let name = format!("{encoding} with {endpoint:?}");
        assert_eq!(
            export(&server, endpoint, encoding, &one_log(&name)),
            Ok(Success::default()),
            "{name}"
        );
        assert_eq!(
            export(&server, endpoint, encoding, &one_span(&name)),
            Ok(Success::default()),
            "{name}"
        );
        assert_eq!(server.search(&format!("\"{name}\"")).len(), 2, "{name}");
    }
    // Over HTTP, the header can also name no compression explicitly.
    for encoding in ["identity", "none", ""] {
        let headers = [("content-type", "application/json"), ("content-encoding", encoding)];
        assert_eq!(
            post(&(server.otlp_http() + "/v1/logs"), &headers, b"{}").status,
            200,
            "{encoding:?}"
        );
    }
}

#[test]
fn otlp_18_unknown_encodings_are_rejected_with_a_list_of_supported_ones() {
    let server = Server::start();
    for signal in SIGNALS {
        // Combined encodings are not supported.
        for (endpoint, encoding) in [
            (Endpoint::Protobuf, "br"),
            (Endpoint::Json, "br"),
            (Endpoint::Json, "gzip, gzip"),
            (Endpoint::Protobuf, "gzip,zstd"),
        ] {
            let headers =
                [("content-type", content_type(endpoint)), ("content-encoding", encoding)];
            let answer = post(&(server.otlp_http() + signal.path()), &headers, b"x");
            assert_eq!(
                answer.header("accept-encoding"),
                "gzip, zstd, deflate, snappy, lz4, identity"
            );
            let refused = read_http(endpoint, signal, &answer).unwrap_err();
            assert_eq!(
                (refused.http, refused.code, refused.retry_after),
                (415, 12, None),
                "{endpoint:?}"
            );
        }
        let answer = call(&server, signal.method(), &[("grpc-encoding", "br")], frame(true, b"x"));
        assert_eq!(
            (
                answer.headers["grpc-status"].as_bytes(),
                answer.headers["grpc-accept-encoding"].as_bytes()
            ),
            (&b"12"[..], &b"gzip,zstd,snappy,deflate,lz4,identity"[..])
        );
    }
}

#[test]
fn otlp_19_damaged_compression_is_rejected_and_nothing_is_stored() {
    let server = Server::start();
    for (endpoint, encoding) in
        ENDPOINTS.iter().flat_map(|endpoint| ["gzip", "zstd"].map(|encoding| (*endpoint, encoding)))
    {
        let whole = with_checksum(encoding, &body(endpoint, "damaged"));
        let mut flipped = whole.clone();
        let middle = flipped.len() / 2;
        flipped[middle] ^= 0x55;
        for (what, bytes) in [
            ("truncated", whole[..whole.len() - 5].to_vec()),
            ("cut in its head", whole[..3].to_vec()),
            ("flipped", flipped),
            ("trailing", [&whole[..], b"garbage"].concat()),
            ("no compression at all", body(endpoint, "damaged")),
        ] {
            let refused =
                export_bytes(&server, endpoint, Signal::Logs, encoding, &bytes).expect_err(what);
            assert_eq!(
                (refused.code, refused.retry_after),
                (3, None),
                "{what} {encoding} with {endpoint:?}: {}",
                refused.message
            );
            assert_eq!(refused.http, if endpoint == Endpoint::Grpc { 0 } else { 400 });
        }
    }
    assert!(server.search("*").is_empty());
    // A message is marked as compressed, but the call has no header with the compression.
    let answer =
        call(&server, Signal::Logs.method(), &[], frame(true, &body(Endpoint::Grpc, "damaged")));
    assert_eq!(answer.headers["grpc-status"], "3");
}

/// Compresses a body so that a changed byte shows. gzip always has a checksum (RFC 1952, 2.3). That
/// of zstd is optional (RFC 8878, 3.1.1). Without it, a changed byte can give another valid body.
fn with_checksum(encoding: &str, body: &[u8]) -> Vec<u8> {
    if encoding != "zstd" {
        return compressed(encoding, body);
    }
    let mut compressor = zstd::bulk::Compressor::new(3).unwrap();
    compressor.include_checksum(true).unwrap();
    compressor.compress(body).unwrap()
}

fn body(endpoint: Endpoint, text: &str) -> Vec<u8> {
    let request = one_log(text);
    if endpoint == Endpoint::Json {
        serde_json::to_vec(&request).unwrap()
    } else {
        request.encode_to_vec()
    }
}

#[test]
fn otlp_20_gzip_with_several_members_is_read_completely() {
    let server = Server::start();
    for endpoint in ENDPOINTS {
        // Each member ends within a record.
        let text = format!("in members with {endpoint:?}");
        let plain = body(endpoint, &text);
        let members: Vec<u8> =
            plain.chunks(plain.len() / 3).flat_map(|part| compressed("gzip", part)).collect();
        assert_eq!(
            export_bytes(&server, endpoint, Signal::Logs, "gzip", &members),
            Ok(Success::default()),
            "{endpoint:?}"
        );
        assert_eq!(server.search(&format!("\"{text}\"")).len(), 1, "{endpoint:?}");
    }
}

#[test]
fn otlp_21_a_response_is_only_compressed_if_the_client_accepts_it() {
    let server = Server::start();
    for (base, accepted) in [server.otlp_http(), server.url()]
        .iter()
        .flat_map(|base| ["identity", "gzip"].map(|accepted| (base, accepted)))
    {
        let headers = [("content-type", "application/json"), ("accept-encoding", accepted)];
        let answer = post(&format!("{base}/v1/logs"), &headers, b"{");
        assert_eq!(answer.status, 400);
        let sent = answer.header("content-encoding");
        assert!(sent.is_empty() || (sent == "gzip" && accepted == "gzip"), "{accepted}: {sent}");
        let mut text = String::new();
        match answer.body.starts_with(b"\x1f\x8b") {
            true => {
                flate2::read::GzDecoder::new(&*answer.body).read_to_string(&mut text).unwrap();
            }
            false => text = answer.text(),
        }
        assert!(text.contains("\"code\":3"), "{text}");
    }
}
