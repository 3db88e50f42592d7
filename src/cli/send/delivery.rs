//! Sends one request until the server has taken or refused it. Several threads may do that at once.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use indicatif::ProgressBar;
use ureq::http::StatusCode;

use super::super::client::{Client, Parameters, Response};
use super::{BATCH_BYTES, Batch, Signal, Target};
use crate::exit::TimedOut;

/// A batch that the server did not take for this long is given up, unless `--timeout` says
/// otherwise.
const PATIENCE: Duration = Duration::from_secs(300);
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// More is not waited at once, whatever `Retry-After` says.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(120);
/// A body of this size fits into the buffer of a socket.
const SOCKET_BYTES: usize = 16 << 10;
/// Counts the records of a repeated batch that may have been deleted since it was stored.
pub(super) const DELETED_HEADER: &str = "needle-deleted";

/// The server, and what earlier requests have shown about it.
pub(super) struct Delivery {
    pub(super) client: Client,
    progress: ProgressBar,
    reached: AtomicBool,
    /// A larger body is sent when the server has agreed to its length (RFC 9110, 10.1.1). A server
    /// that refuses the length closes the connection, and its answer is lost if the body is still
    /// being written.
    unasked_bytes_max: AtomicUsize,
}

impl Delivery {
    pub(super) fn new(client: Client, progress: ProgressBar) -> Delivery {
        let unasked_bytes_max = AtomicUsize::new(2 * BATCH_BYTES);
        Delivery { client, progress, reached: AtomicBool::new(false), unasked_bytes_max }
    }

    /// Sends a batch, and has it stored again if its records were deleted. Each further key follows
    /// from the one before, so a second run stores nothing twice.
    pub(super) fn send_replacing_deleted(
        &self,
        batch: &Batch,
        parameters: &Parameters,
        mut key: String,
    ) -> anyhow::Result<Response> {
        loop {
            let response = self.send(batch, parameters, key.clone())?;
            if !response.headers().contains_key(DELETED_HEADER) {
                return Ok(response);
            }
            key = blake3::hash(key.as_bytes()).to_hex()[..32].to_owned();
        }
    }

    /// `key` stands for the batch: it is equal for every attempt.
    pub(super) fn send(
        &self,
        batch: &Batch,
        parameters: &Parameters,
        key: String,
    ) -> anyhow::Result<Response> {
        let (path, content_type) = batch.target.route();
        let parameters = if batch.target == Target::Lines { &parameters[..] } else { &[] };
        let headers = [
            ("content-type", content_type.to_owned()),
            ("idempotency-key", key),
            ("expect", "100-continue".to_owned()),
        ];
        let begun = Instant::now();
        let mut pause = PAUSE_MIN;
        loop {
            let asks_first = batch.body.len() > self.unasked_bytes_max.load(Ordering::Relaxed);
            let headers = &headers[..2 + usize::from(asks_first)];
            let (trouble, wait) = match self.client.post(path, parameters, headers, &batch.body) {
                Ok(response) if is_retryable(response.status()) => {
                    let wait = retry_after(&response);
                    (self.client.refusal(response).1, wait)
                }
                Ok(response) => {
                    self.reached.store(true, Ordering::Relaxed);
                    return Ok(response);
                }
                Err(_) if !asks_first && batch.body.len() > SOCKET_BYTES => {
                    self.unasked_bytes_max.store(SOCKET_BYTES, Ordering::Relaxed);
                    continue;
                }
                // A server that was never reached is a wrong address.
                Err(error) if !self.reached.load(Ordering::Relaxed) || error.is::<TimedOut>() => {
                    return Err(error);
                }
                Err(error) => (error, None),
            };
            self.reached.store(true, Ordering::Relaxed);
            if begun.elapsed() > PATIENCE {
                return Err(trouble.context(format!("given up after {} s", PATIENCE.as_secs())));
            }
            if self.client.is_overdue() {
                return Err(TimedOut.into());
            }
            self.progress.set_message(format!("waiting: {trouble:#}"));
            std::thread::sleep(wait.unwrap_or(pause).min(RETRY_AFTER_MAX));
            pause = (pause * 2).min(PAUSE_MAX);
        }
    }
}

impl Target {
    fn route(self) -> (&'static str, &'static str) {
        let path = |signal| if signal == Signal::Logs { "/v1/logs" } else { "/v1/traces" };
        match self {
            Target::Lines => ("/api/v1/logs", "text/plain; charset=utf-8"),
            Target::Zipkin => ("/api/v2/spans", "application/json"),
            Target::Jaeger => ("/jaeger/import", "application/json"),
            Target::OtlpJson(signal) => (path(signal), "application/json"),
            Target::OtlpProtobuf(signal) => (path(signal), "application/x-protobuf"),
        }
    }

    pub(super) fn unit(self) -> &'static str {
        match self {
            Target::OtlpProtobuf(_) => "message",
            Target::Zipkin => "span",
            Target::Jaeger => "trace",
            Target::Lines | Target::OtlpJson(_) => "line",
        }
    }
}

fn is_retryable(status: StatusCode) -> bool {
    matches!(
        status,
        StatusCode::TOO_MANY_REQUESTS
            | StatusCode::BAD_GATEWAY
            | StatusCode::SERVICE_UNAVAILABLE
            | StatusCode::GATEWAY_TIMEOUT
    )
}

/// `Retry-After` in seconds. Its other form, a date, needs clocks that agree, so that our own pause
/// serves as well.
fn retry_after(response: &Response) -> Option<Duration> {
    response
        .headers()
        .get("retry-after")?
        .to_str()
        .ok()?
        .trim()
        .parse()
        .ok()
        .map(Duration::from_secs)
}
