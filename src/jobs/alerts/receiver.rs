//! Sends requests to an Alertmanager or a webhook.

use std::time::Duration;

use anyhow::Context as _;
use needle_query::{Alert, RuleState, one_line};
use needle_storage::http_error_cause;
use parking_lot::Mutex;
use reqwest::header::{CONTENT_TYPE, RETRY_AFTER};
use reqwest::{Client, Response, StatusCode};
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::http_client::client_for;
use crate::settings::{Destination, MessageFormat};

/// Alertmanager keeps alerts only in memory. It gets those that fire at least this often.
pub(super) const REPEAT: Duration = Duration::from_secs(60);
const REQUESTS_MAX: usize = 4;
const RETRY_AFTER_MAX: Duration = Duration::from_secs(600);
const ANSWER_BYTES_MAX: usize = 300;

pub(super) struct Receiver {
    pub(super) destination: Destination,
    client: Client,
    requests: Semaphore,
    /// The end of the pause that it has asked for. It holds for the alerts of all rules.
    paused_until: Mutex<Instant>,
}

/// Why a request has failed.
#[derive(Debug, Default)]
pub(super) struct Failure {
    /// Readers of all tenants see it.
    pub(super) reason: String,
    /// The start of the answer. It may repeat the address, so it is only for the server log.
    pub(super) answer: String,
    /// Whether the receiver may take other messages than this one.
    pub(super) is_about_content: bool,
}

impl Receiver {
    pub(super) fn new(destination: Destination) -> anyhow::Result<Receiver> {
        let client = client_for(&destination.url).default_headers(destination.headers.clone());
        let client =
            client.build().with_context(|| format!("no client for {}", destination.name))?;
        Ok(Receiver {
            destination,
            client,
            requests: Semaphore::new(REQUESTS_MAX),
            paused_until: Mutex::new(Instant::now()),
        })
    }

    /// The alerts that it should get now.
    pub(super) fn due(&self, state: &RuleState) -> Vec<Alert> {
        let Destination { name, format, .. } = &self.destination;
        let is_repeated = |alert: &&Alert| {
            *format == MessageFormat::Alertmanager
                && alert.is_firing()
                && !alert.unsent.contains(name)
        };
        state.unsent(name).chain(state.alerts.iter().filter(is_repeated)).cloned().collect()
    }

    fn pause(&self) -> Option<Instant> {
        Some(*self.paused_until.lock()).filter(|until| *until > Instant::now())
    }

    pub(super) async fn send(&self, body: &Value) -> Result<(), Failure> {
        let _turn = self.requests.acquire().await;
        while let Some(until) = self.pause() {
            tokio::time::sleep_until(until).await;
        }
        let request = self.client.post(self.destination.url.clone());
        match request.header(CONTENT_TYPE, "application/json").body(body.to_string()).send().await {
            Ok(response) if response.status().is_success() => Ok(()),
            Ok(response) => {
                let header = response.headers().get(RETRY_AFTER);
                if let Some(seconds) = header.and_then(|it| it.to_str().ok()?.parse().ok()) {
                    let pause = Duration::from_secs(seconds).min(RETRY_AFTER_MAX);
                    *self.paused_until.lock() = Instant::now() + pause;
                }
                Err(refusal(response).await)
            }
            Err(error) => Err(Failure { reason: http_error_cause(error), ..Failure::default() }),
        }
    }
}

async fn refusal(mut response: Response) -> Failure {
    let status = response.status();
    let start = response.chunk().await.ok().flatten().unwrap_or_default();
    Failure {
        reason: format!("it answers {status}"),
        answer: one_line(String::from_utf8_lossy(&start).trim(), ANSWER_BYTES_MAX),
        is_about_content: matches!(
            status,
            StatusCode::BAD_REQUEST
                | StatusCode::PAYLOAD_TOO_LARGE
                | StatusCode::UNPROCESSABLE_ENTITY
        ),
    }
}
