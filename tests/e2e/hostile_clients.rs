//! Tests exporters without permission, pages of other websites, and clients that keep connections
//! open.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use opentelemetry_proto::tonic::collector::logs::v1::logs_service_client::LogsServiceClient;
use prost::Message as _;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::guard::token;
use crate::harness::{Answer, FREE_PORTS, Server, let_pass, poll, post, request_with};
use crate::otlp;

const PROTOBUF: &str = "application/x-protobuf";
const OPEN_FILES: u64 = 4_096;

/// The fields of `google.rpc.Status` that are checked.
#[derive(Clone, PartialEq, prost::Message)]
struct Status {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    message: String,
}

fn body() -> Vec<u8> {
    otlp::logs(vec![otlp::logs_of("web", vec![otlp::log("hello", 7)])]).encode_to_vec()
}

fn over_http(server: &Server, token: Option<&str>, content_type: &str, body: &[u8]) -> Answer {
    let bearer = token.map(|token| format!("Bearer {token}"));
    let headers: Vec<(&str, &str)> = [("content-type", content_type)]
        .into_iter()
        .chain(bearer.as_deref().map(|bearer| ("authorization", bearer)))
        .collect();
    post(&format!("{}/v1/logs", server.otlp_http()), &headers, body)
}

fn over_grpc(server: &Server, token: Option<&str>) -> Result<(), tonic::Status> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let mut client = LogsServiceClient::connect(server.otlp_grpc()).await.unwrap();
        let mut request = tonic::Request::new(otlp::logs(vec![otlp::logs_of(
            "web",
            vec![otlp::log("hello", 8)],
        )]));
        if let Some(token) = token {
            request
                .metadata_mut()
                .insert("authorization", format!("Bearer {token}").parse().unwrap());
        }
        client.export(request).await.map(|_| ())
    })
}

#[test]
fn otlp_46_a_wrong_token_is_401_and_a_wrong_scope_403_in_the_encoding_of_the_request() {
    let server = Server::start();
    let (ingest, read) = (token(&server, "ingest", "default"), token(&server, "read", "default"));
    for (shown, status, code) in [
        (None, 401, 16),
        (Some("ndl_ingest_wrong"), 401, 16),
        (Some(&*read), 403, 7),
        (Some(&*ingest), 200, 0),
    ] {
        let answer = over_http(&server, shown, PROTOBUF, &body());
        assert_eq!((answer.status, answer.header("content-type")), (status, PROTOBUF), "{shown:?}");
        let json = over_http(&server, shown, "application/json", b"{}");
        assert_eq!(
            (json.status, json.header("content-type")),
            (status, "application/json"),
            "{shown:?}"
        );
        let called = over_grpc(&server, shown);
        if code == 0 {
            assert!(called.is_ok(), "{called:?}");
            continue;
        }
        let (said, refused) = (Status::decode(&*answer.body).unwrap(), called.unwrap_err());
        assert_eq!(
            (said.code, json.json()["code"].as_i64(), refused.code() as i32),
            (code, Some(code.into()), code)
        );
        assert!(
            said.message.contains("needle token create") || said.message.contains("copy all of it"),
            "{}",
            said.message
        );
        assert_eq!(
            (refused.message(), answer.header("retry-after")),
            (&*said.message, ""),
            "clients do not retry it"
        );
        assert_eq!(Status::decode(refused.details()).unwrap(), said);
    }
    // A request with a large body receives a response instead of a closed connection.
    assert_eq!(over_http(&server, None, PROTOBUF, &vec![0; 3 << 20]).status, 401);
}

#[test]
fn otlp_75_pages_of_configured_origins_can_send_and_others_receive_no_cors_headers() {
    let server =
        Server::start_with(&["--cors-origins", "https://shop.example,http://localhost:3000"]);
    let ingest = token(&server, "ingest", "default");
    for base in [server.otlp_http(), server.url()] {
        for path in ["/v1/logs", "/v1/traces", "/api/v1/logs"] {
            let preflight = |origin: &str| {
                let headers = [
                    ("origin", origin),
                    ("access-control-request-method", "POST"),
                    ("access-control-request-headers", "content-type,traceparent,x-client"),
                ];
                request_with("OPTIONS", &format!("{base}{path}"), &headers)
            };
            let allowed = preflight("https://shop.example");
            assert_eq!(allowed.status, 204, "{base}{path}");
            assert_eq!(allowed.header("access-control-allow-origin"), "https://shop.example");
            for name in
                ["content-type", "content-encoding", "authorization", "traceparent", "x-client"]
            {
                assert!(allowed.header("access-control-allow-headers").contains(name));
            }
            assert!(allowed.header("vary").contains("origin"));
            // `sendBeacon` always sends credentials.
            assert_eq!(allowed.header("access-control-allow-credentials"), "true");
            for other in
                ["https://evil.example", "https://shop.example.evil", "null", "http://shop.example"]
            {
                let refused = preflight(other);
                assert!(
                    refused.headers.keys().all(|name| !name.as_str().starts_with("access-control")),
                    "{other}: {:?}",
                    refused.headers
                );
                assert_ne!(refused.status, 204);
            }
        }
    }
    let bearer = format!("Bearer {ingest}");
    let headers = [
        ("content-type", "application/json"),
        ("authorization", &*bearer),
        ("origin", "https://shop.example"),
        ("sec-fetch-site", "cross-site"),
    ];
    let sent = post(&format!("{}/v1/logs", server.otlp_http()), &headers, b"{}");
    assert_eq!(
        (sent.status, sent.header("access-control-allow-origin")),
        (200, "https://shop.example")
    );
    let answer = request_with(
        "GET",
        &format!("{}/api/v1/count", server.url()),
        &[("origin", "https://shop.example")],
    );
    assert!(answer.header("access-control-allow-origin").is_empty(), "sending is not reading");
}

/// A server with short timeouts and few connections.
fn hasty() -> (Server, tempfile::TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("needle.toml");
    let limits = "[server]\nconnections_max = 200\nconnections_per_peer_max = 150\n\
        header_timeout_ms = 400\nbody_timeout_ms = 400\n";
    std::fs::write(&file, limits).unwrap();
    (Server::start_with(&["--config", file.to_str().unwrap()]), folder)
}

fn connect(url: &str, text: &str) -> TcpStream {
    let mut stream = TcpStream::connect(url.trim_start_matches("http://")).unwrap();
    stream.write_all(text.as_bytes()).unwrap();
    stream
}

#[test]
fn otlp_76_incomplete_and_slow_requests_time_out() {
    let (server, _folder) = hasty();
    for url in [server.otlp_http(), server.otlp_grpc(), server.url()] {
        for begin in [
            "",
            "POST /v1/lo",
            "POST /v1/logs HTTP/1.1\r\nhost: x\r\nx-slow: ",
            "PRI * HTTP/2.0\r\n\r\nSM",
        ] {
            let mut rest = Vec::new();
            // Ends when the server closes the connection, with or without a response.
            let _ = connect(&url, begin).read_to_end(&mut rest);
            assert!(!rest.starts_with(b"HTTP/1.1 2"), "{begin:?}");
        }
    }
    let head = "POST /v1/logs HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n\
        content-length: 100000\r\n\r\n{";
    let mut answer = String::new();
    let _ = connect(&server.otlp_http(), head).read_to_string(&mut answer);
    assert!(answer.starts_with("HTTP/1.1 503") && answer.contains("retry-after"), "{answer}");
    // Sends one byte at a time until the server closes the connection.
    let mut slow = connect(&server.otlp_http(), head);
    let mut sent = 0;
    while slow.write_all(b" ").is_ok() {
        sent += 1;
        assert!(sent < 10_000, "{sent} bytes");
        let_pass(Duration::from_millis(10));
    }
}

#[test]
fn otlp_76_idle_connections_are_closed_for_active_ones() {
    // A user's soft limit is often 1,024, and `cargo test` runs all tests in one process.
    let limit = getrlimit(Resource::Nofile);
    if limit.current.is_some_and(|current| current < OPEN_FILES) {
        setrlimit(Resource::Nofile, Rlimit { current: Some(OPEN_FILES), ..limit }).unwrap();
    }

    let (server, _folder) = hasty();
    let mut idle = Vec::new();
    for round in 0..1_000 {
        idle.push(connect(
            &server.otlp_http(),
            if round % 2 == 0 { "" } else { "POST /v1/logs HTTP/1.1\r\n" },
        ));
        if round % 100 == 0 {
            let sent = over_http(&server, None, PROTOBUF, &body());
            assert_eq!(sent.status, 200, "round {round}");
        }
    }
    let metrics = || server.get("/metrics", &[]).text();
    // Closed connections may still be shutting down.
    poll("no more connections than the limit", || {
        let metrics = metrics();
        let open = metrics
            .lines()
            .find_map(|line| {
                line.strip_prefix("needle_server_connections{listener=\"otlp-http\"} ")
            })
            .unwrap();
        (open.parse::<u64>().unwrap() <= 200).then_some(())
    });
    let metrics = metrics();
    assert!(
        metrics.contains(
            "needle_server_turned_away_connections_total{listener=\"otlp-http\",reason=\"idle\"}"
        ),
        "{metrics}"
    );
}

#[test]
fn fault_68_a_server_without_free_file_descriptors_continues_to_run() {
    let data = tempfile::tempdir().unwrap();
    // The limit of this shell applies to the program.
    let mut command = std::process::Command::new("sh");
    command.args(["-c", "ulimit -n 256; exec \"$0\" serve \"$@\"", crate::harness::program()]);
    let mut process =
        crate::harness::Process::serve(command.args(FREE_PORTS).arg("--data").arg(data.path()));
    let url = process.url();
    let crowd: Vec<TcpStream> = (0..600)
        .filter_map(|_| TcpStream::connect(url.trim_start_matches("http://")).ok())
        .collect();
    assert!(crowd.len() > 300);
    assert_eq!(request_with("GET", &format!("{url}/readyz"), &[]).status, 200);
    let logs = format!("http://{}/v1/logs", process.address("otlp-http"));
    assert_eq!(post(&logs, &[("content-type", "application/json")], b"{}").status, 200);
    drop(crowd);
    process.signal(rustix::process::Signal::TERM);
    assert_eq!(process.wait(), Some(0));
}
