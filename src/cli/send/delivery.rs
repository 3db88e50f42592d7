//! Sends one request until the server has taken or refused it. Several threads may do that at once.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use indicatif::ProgressBar;
use parking_lot::Mutex;

use super::super::client::{Client, OutageKind, Parameters, Response, is_retryable, outage_kind};
use super::{BATCH_BYTES, Batch, SendCommand, Signal, Target};
use crate::exit::TimedOut;
use crate::terminal::note;

/// An import gives a batch up if its attempts have failed for this long.
const PATIENCE: Duration = Duration::from_secs(300);
/// So often an import tries a server that has closed each connection without an answer.
const FIRST_ATTEMPTS_MAX: u32 = 3;
/// An attempt ends if no byte is sent or received for so long.
const SILENCE_MIN: Duration = Duration::from_secs(60);
/// A tunnel or a proxy takes a body at once, and hides how slowly it passes it on. So the allowed
/// silence doubles after each stall, up to this. The server recognises a repeat for 15 minutes.
const SILENCE_MAX: Duration = Duration::from_secs(480);
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// More is not waited at once, whatever `Retry-After` says.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(120);
/// How often the user is told why requests wait.
const NOTE_INTERVAL: Duration = Duration::from_secs(30);
/// A body of this size fits into the buffer of a socket.
const SOCKET_BYTES: usize = 16 << 10;
/// Counts the records of a repeated batch that may have been deleted since it was stored.
pub(super) const DELETED_HEADER: &str = "needle-deleted";

/// The server, and what earlier requests have shown about it.
pub(super) struct Delivery {
    pub(super) client: Client,
    progress: ProgressBar,
    /// Whether this is `--follow`, which may start before its server and never gives up on it.
    is_agent: bool,
    reached: AtomicBool,
    /// A larger body is sent when the server has agreed to its length (RFC 9110, 10.1.1). A server
    /// that refuses the length closes the connection, and its answer is lost if the body is still
    /// being written.
    unasked_bytes_max: AtomicUsize,
    silence_min: Duration,
    /// How long the last attempt with an answer has taken. It shows how slow the link is.
    last_duration: Mutex<Duration>,
    /// When the user was last told of a retry.
    retry_noted: Mutex<Option<Instant>>,
    /// Whether the user was told of a retry, and not yet of a success.
    is_waiting: AtomicBool,
}

/// Why an attempt has failed, and the pause that the server has asked for.
struct FailedAttempt {
    error: anyhow::Error,
    retry_after: Option<Duration>,
}

impl From<anyhow::Error> for FailedAttempt {
    fn from(error: anyhow::Error) -> FailedAttempt {
        FailedAttempt { error, retry_after: None }
    }
}

impl Delivery {
    pub(super) fn new(command: &SendCommand, client: Client, progress: ProgressBar) -> Delivery {
        Delivery {
            client,
            progress,
            is_agent: command.follow && !command.is_in_process,
            reached: AtomicBool::new(false),
            unasked_bytes_max: AtomicUsize::new(2 * BATCH_BYTES),
            silence_min: SILENCE_MIN,
            last_duration: Mutex::default(),
            retry_noted: Mutex::default(),
            is_waiting: AtomicBool::new(false),
        }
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
        let mut silence = (*self.last_duration.lock() * 2).clamp(self.silence_min, SILENCE_MAX);
        let mut pause = PAUSE_MIN;
        let mut first_failure = None;
        let mut attempts = 0;
        loop {
            let asks_first = batch.body.len() > self.unasked_bytes_max.load(Ordering::Relaxed);
            let client = self.client.with_silence_max(silence);
            let FailedAttempt { error, retry_after } =
                match self.attempt(&client, batch, parameters, &key, asks_first) {
                    Ok(response) => return Ok(response),
                    Err(failed) => failed,
                };
            let kind = outage_kind(&error);
            match kind {
                Some(OutageKind::Broken) if !asks_first && batch.body.len() > SOCKET_BYTES => {
                    self.unasked_bytes_max.store(SOCKET_BYTES, Ordering::Relaxed);
                    continue;
                }
                Some(OutageKind::Stalled) => {
                    self.reached.store(true, Ordering::Relaxed);
                    silence = (silence * 2).min(SILENCE_MAX);
                }
                _ => {}
            }

            attempts += 1;
            if !self.may_retry(&error, attempts) {
                return Err(error);
            }
            if !self.is_agent && first_failure.get_or_insert(Instant::now()).elapsed() > PATIENCE {
                return Err(error.context(format!("given up after {} s", PATIENCE.as_secs())));
            }

            // An import at full speed often finds its server busy.
            self.progress.set_message(format!("waiting: {error:#}"));
            if self.is_agent || self.progress.is_hidden() && kind != Some(OutageKind::Unavailable) {
                self.note_retry(&error);
            }
            self.client.pause(retry_after.unwrap_or(pause).min(RETRY_AFTER_MAX))?;
            pause = (pause * 2).min(PAUSE_MAX);
        }
    }

    /// Sends a batch once, and receives the whole answer to an accepted one.
    fn attempt(
        &self,
        client: &Client,
        batch: &Batch,
        parameters: &Parameters,
        key: &str,
        asks_first: bool,
    ) -> Result<Response, FailedAttempt> {
        let (path, content_type) = batch.target.route();
        let parameters = if batch.target == Target::Lines { &parameters[..] } else { &[] };
        let mut headers =
            vec![("content-type", content_type.to_owned()), ("idempotency-key", key.to_owned())];
        headers.extend(asks_first.then(|| ("expect", "100-continue".to_owned())));

        let begun = Instant::now();
        let response = client.post(path, parameters, &headers, &batch.body)?;
        self.reached.store(true, Ordering::Relaxed);
        if is_retryable(response.status()) {
            let retry_after = retry_after(&response);
            return Err(FailedAttempt { error: client.unavailable(response), retry_after });
        }
        if !response.status().is_success() {
            return Ok(response);
        }

        let response = client.receive(response)?;
        *self.last_duration.lock() = begun.elapsed();
        if self.is_waiting.swap(false, Ordering::Relaxed) {
            note(&format!("{} takes records again", client.url()));
        }
        Ok(response)
    }

    /// Returns whether a batch is sent again after so many attempts have failed.
    fn may_retry(&self, error: &anyhow::Error, attempts: u32) -> bool {
        if self.reached.load(Ordering::Relaxed) {
            return !error.is::<TimedOut>();
        }

        // For an import, a server that was never reached is a wrong address.
        match outage_kind(error) {
            Some(OutageKind::Broken) => self.is_agent || attempts < FIRST_ATTEMPTS_MAX,
            Some(_) => self.is_agent,
            None => false,
        }
    }

    /// Tells the user of a retry, once for all requests that fail at about the same time.
    pub(super) fn note_retry(&self, error: &anyhow::Error) {
        let mut noted = self.retry_noted.lock();
        if noted.is_none_or(|noted| noted.elapsed() >= NOTE_INTERVAL) {
            *noted = Some(Instant::now());
            self.is_waiting.store(true, Ordering::Relaxed);
            note(&format!("waiting to retry: {error:#}"));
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

#[cfg(test)]
mod tests;
