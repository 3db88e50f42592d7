//! Sends bytes to the servers over connections in memory. Every connection must end, and no
//! response may be the one for a panic.

use std::time::Duration;

use memchr::memmem;
use needle::fuzzing::serve;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};

use super::servers::SERVERS;
use crate::Target;
use crate::files::workload;
use crate::workload::Signal;

pub(super) const HTTP: Target = Target {
    name: "http",
    read: http,
    seeds,
    words: &[
        "GET ",
        "POST ",
        "DELETE ",
        " HTTP/1.1\r\n",
        " HTTP/1.0\r\n",
        "\r\n\r\n",
        "Content-Length: ",
        "Transfer-Encoding: chunked\r\n",
        "0\r\n\r\n",
        "Content-Type: application/x-protobuf\r\n",
        "Content-Type: application/json\r\n",
        "Content-Encoding: gzip\r\n",
        "Content-Encoding: zstd\r\n",
        "Connection: close\r\n",
        "Expect: 100-continue\r\n",
        "Upgrade: h2c\r\n",
        "Host: x\r\n",
        "/v1/logs",
        "/v1/traces",
        "/api/v1/logs?service=x",
        "/api/v1/search?q=",
        "/api/v1/journey/",
        "/api/v1/aggregate?q=",
        "/api/v1/sql",
        "/api/v1/fields",
        "/metrics",
        "/healthz",
        "%00",
        "%ff",
        "..%2f",
        "&start=",
        "&end=",
        "&limit=",
        "&cursor=",
        "&buckets=",
        "Accept: text/csv\r\n",
        "Accept-Encoding: gzip\r\n",
        "X-Needle-Tenant: ",
        "\n",
        "\0",
        "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
        "\0\0\0\x04\0\0\0\0\0",
        "grpc-timeout",
        "/opentelemetry.proto.collector.logs.v1.LogsService/Export",
    ],
    bytes_max: 4096,
    // The buffers of a connection, and responses of the API.
    memory_bytes: 64 << 20,
    soak_runs: 5_000,
};

/// The maximum time until a connection ends after the client closed it.
pub(super) const END: Duration = Duration::from_secs(20);
/// A client that receives nothing for this long closes the connection.
const PATIENCE: Duration = Duration::from_millis(300);
/// Longer responses are not read completely.
pub(super) const ANSWER_BYTES_MAX: usize = 256 << 10;

fn http(input: &[u8]) {
    let Some((first, request)) = input.split_first() else { return };
    let servers = SERVERS.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    let answer = servers.runtime.block_on(async {
        let (client, server) = tokio::io::duplex(64 << 10);
        let routes = match first % 4 {
            0 => &servers.web,
            1 => &servers.grpc,
            _ => &servers.http,
        };
        let served = serve(server, routes.clone());
        let exchanged = exchange(client, request.to_vec());
        let both = async { tokio::join!(served, exchanged).1 };
        tokio::time::timeout(END, both).await.unwrap_or_else(|_| {
            panic!("a connection does not end: {:?}", String::from_utf8_lossy(request))
        })
    });
    for line in answer.split(|byte| *byte == b'\n').filter(|line| line.starts_with(b"HTTP/1.")) {
        let status = line.get(9..12).unwrap_or_default();
        assert!(status != b"500", "status 500: {:?}", String::from_utf8_lossy(&answer));
    }
}

/// Sends a request, and returns the response.
pub(super) async fn exchange(client: tokio::io::DuplexStream, request: Vec<u8>) -> Vec<u8> {
    let (mut read, mut write) = tokio::io::split(client);
    let send = async move {
        // A server that rejects a request does not have to read all of it.
        let _ = write.write_all(&request).await;
        let _ = write.shutdown().await;
        write
    };
    let mut answer = Vec::new();
    {
        let hearing = hear(&mut read, &mut answer);
        tokio::pin!(send, hearing);
        tokio::select! {
            () = &mut hearing => {}
            // Continues to read the response after the client closed its side.
            write = &mut send => {
                hearing.await;
                drop(write);
            }
        }
    }
    answer
}

/// Reads until the server closes the connection, or until it sends nothing for a while.
async fn hear(read: &mut (impl AsyncRead + Unpin), answer: &mut Vec<u8>) {
    let mut buffer = vec![0; 16 << 10];
    while let Ok(Ok(length @ 1..)) = tokio::time::timeout(PATIENCE, read.read(&mut buffer)).await {
        answer.extend_from_slice(&buffer[..length]);
        if answer.len() > ANSWER_BYTES_MAX || memmem::find(answer, b"event: heartbeat").is_some() {
            break;
        }
    }
}

fn seeds() -> Vec<Vec<u8>> {
    let get = |path: &str| format!("\0GET {path} HTTP/1.1\r\nHost: x\r\n\r\n").into_bytes();
    let paths = [
        "/",
        "/healthz",
        "/api/v1/search?q=service:shop&limit=3",
        "/api/v1/aggregate?q=*%20%7C%20count()%20by%20service",
        "/api/v1/histogram?buckets=4&by=level",
        "/api/v1/fields",
        "/api/v1/fields/service/values?prefix=a",
        "/api/v1/services",
        "/api/v1/services/graph",
        "/api/v1/journeys?q=*",
        "/api/v1/journey/x?corrected=true",
        "/api/v1/patterns?q=*",
        "/api/v1/compare?q=level:error",
        "/api/v1/tail?q=*",
        "/metrics",
        "/api/v1/count?q=*&start=2026-01-01T00:00:00Z",
    ];
    let mut seeds: Vec<Vec<u8>> = paths.map(get).into();
    let post = |server: u8, path: &str, kind: &str, body: &[u8]| {
        let head = format!(
            "POST {path} HTTP/1.1\r\nHost: x\r\nContent-Type: {kind}\r\nContent-Length: {}\r\n\r\n",
            body.len()
        );
        [&[server], head.as_bytes(), body].concat()
    };
    seeds.push(post(0, "/api/v1/logs?service=a", "application/json", br#"{"msg":"x"}"#));
    seeds.push(post(
        0,
        "/api/v1/sql",
        "application/json",
        br#"{"query":"select count(*) from logs"}"#,
    ));
    seeds.push(post(
        2,
        "/v1/logs",
        "application/json",
        br#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":"x"}}]}]}]}"#,
    ));
    seeds.extend(
        workload(Signal::Spans)
            .into_iter()
            .take(2)
            .map(|body| post(2, "/v1/traces", "application/x-protobuf", &body)),
    );
    seeds.push(
        b"\x02POST /v1/logs HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\
         Content-Type: application/x-protobuf\r\n\r\n2\r\n\x0a\0\r\n0\r\n\r\n"
            .to_vec(),
    );
    // A preface, settings, and a gRPC call whose header block is invalid.
    seeds.push(
        b"\x01PRI * HTTP/2.0\r\n\r\n\
         SM\r\n\r\n\0\0\0\x04\0\0\0\0\0\0\0\x01\x01\x05\0\0\0\x01\x82\0\0\x05\0\x01\0\0\0\x01\0\0\0\0\0"
            .to_vec(),
    );
    seeds
}
