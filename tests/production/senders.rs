//! Sends one batch a second for each sender, over a connection of its own.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Result, ensure};
use needle_test_support::random::Random;
use opentelemetry_proto::tonic::collector::logs::v1::logs_service_client::LogsServiceClient;
use opentelemetry_proto::tonic::collector::trace::v1::trace_service_client::TraceServiceClient;
use prost::Message;
use tokio::runtime::Runtime;
use tonic::transport::Channel;

use crate::client::{self, TIMEOUT};
use crate::encoding;
use crate::run::Run;
use crate::server::Addresses;
use crate::traffic::{Protocol, Record, SENDERS};

/// The share of the batches that are sent twice, as after a lost acknowledgement.
const REPEATED_SHARE: f64 = 0.01;
/// The share of the batches after which a sender connects again.
const RECONNECTED_SHARE: f64 = 0.01;

/// Sends all batches of a sender, each until it is acknowledged.
pub(crate) fn send(run: &Run, runtime: &Runtime, sender: u64) -> Option<()> {
    let mut random = Random::of(!run.traffic.seed, sender);
    let mut open: Option<Connection> = None;
    for second in run.every(1, Duration::from_millis(1_000 + 1_000 * sender / SENDERS)) {
        let batch = run.traffic.batch(sender, second);
        for _ in 0..=u8::from(random.happens(REPEATED_SHARE)) {
            run.timed("batch", |addresses| {
                let kept = open.take().filter(|it| it.addresses == *addresses);
                let mut connection = kept.unwrap_or_else(|| Connection::new(addresses));
                connection.send(runtime, &batch)?;
                open = Some(connection);
                Ok(())
            })?;
        }
        run.acknowledged[sender as usize].store(second + 1, Ordering::SeqCst);
        open.take_if(|_| random.happens(RECONNECTED_SHARE));
    }
    Some(())
}

/// A connection to one process of the server. The first batch opens it.
struct Connection {
    addresses: Addresses,
    http: ureq::Agent,
    grpc: Option<Channel>,
    forward: Option<TcpStream>,
}

impl Connection {
    fn new(addresses: &Addresses) -> Connection {
        let addresses = addresses.clone();
        Connection { addresses, http: client::agent(), grpc: None, forward: None }
    }

    fn send(&mut self, runtime: &Runtime, batch: &[Record]) -> Result<()> {
        let Addresses { http, otlp_http, .. } = &self.addresses;
        let post = |url: &str, path: &str, content_type: &str, body: Vec<u8>| {
            let request = self.http.post(format!("{url}{path}")).content_type(content_type);
            client::body(request.send(body)?).map(drop)
        };
        let otlp = |path, body| post(otlp_http, path, "application/x-protobuf", body);
        let json = |path, body| post(http, path, "application/json", body);
        match batch[0].protocol() {
            Protocol::GrpcSpans | Protocol::GrpcLogs => runtime.block_on(self.export(batch)),
            Protocol::HttpSpans => otlp("/v1/traces", encoding::otlp_spans(batch).encode_to_vec()),
            Protocol::HttpLogs => otlp("/v1/logs", encoding::otlp_logs(batch).encode_to_vec()),
            Protocol::Zipkin => json("/api/v2/spans", encoding::zipkin(batch)),
            Protocol::JsonLines => json("/api/v1/logs", encoding::json_lines(batch)),
            Protocol::Logfmt => post(http, "/api/v1/logs", "text/plain", encoding::logfmt(batch)),
            Protocol::Loki => json("/loki/api/v1/push", encoding::loki(batch)),
            Protocol::Elasticsearch => json("/elasticsearch/_bulk", encoding::elasticsearch(batch)),
            Protocol::Forward => self.forward(batch),
        }
    }

    async fn export(&mut self, batch: &[Record]) -> Result<()> {
        let endpoint = Channel::from_shared(self.addresses.otlp_grpc.clone())?.timeout(TIMEOUT);
        let channel = self.grpc.get_or_insert_with(|| endpoint.connect_lazy()).clone();
        if batch[0].is_span() {
            TraceServiceClient::new(channel).export(encoding::otlp_spans(batch)).await?;
        } else {
            LogsServiceClient::new(channel).export(encoding::otlp_logs(batch)).await?;
        }
        Ok(())
    }

    fn forward(&mut self, batch: &[Record]) -> Result<()> {
        let stream = match &mut self.forward {
            Some(stream) => stream,
            closed => closed.insert(TcpStream::connect(&self.addresses.forward)?),
        };
        let chunk = format!("{}-{}", batch[0].sender, batch[0].number);
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(&encoding::forward(batch, &chunk))?;
        // The response is `{"ack": chunk}`.
        let mut response = Vec::new();
        while !response.ends_with(chunk.as_bytes()) {
            let mut piece = [0; 64];
            let length = stream.read(&mut piece)?;
            ensure!(length > 0, "the server has closed the connection");
            response.extend(&piece[..length]);
        }
        Ok(())
    }
}
