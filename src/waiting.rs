//! Lets a starting node wait for its catalog and its object store. It repeats each step that fails
//! with [`Unavailable`], and meanwhile tells the log, the probes and systemd why it is not ready.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use prometheus_client::registry::Registry;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::exit::ConfigError;
use crate::server::{ListenerConfig, ServerMetrics, ServerTls, TlsMetrics, starting};
use crate::settings::Settings;
use crate::systemd;

/// The pause between two tries doubles from the first value to the second.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// During an ordinary start, connections stay in the queue of their port and are not refused.
const QUIET_START: Duration = Duration::from_secs(1);
/// How often the log repeats why the node waits.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
const SYSTEMD_INTERVAL: Duration = Duration::from_secs(1);

/// A step failed for a reason that can pass.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Unavailable(pub(crate) String);

/// The state of a start: why it is not finished.
pub(crate) struct Waiting(watch::Sender<String>);

impl Waiting {
    pub(crate) fn new() -> Waiting {
        Waiting(watch::Sender::new("the catalog or the object store has not answered yet".into()))
    }

    /// Runs a blocking step until it succeeds, or fails with another error than [`Unavailable`].
    pub(crate) async fn retry<T: Send + 'static>(
        &self,
        step: impl Fn() -> anyhow::Result<T> + Clone + Send + 'static,
    ) -> anyhow::Result<T> {
        let (mut pause, mut logged) = (PAUSE_MIN, None::<Instant>);
        loop {
            let outcome = tokio::task::spawn_blocking(step.clone()).await;
            let Unavailable(reason) = match outcome.context("the start failed")? {
                Ok(result) => return Ok(result),
                Err(error) => error.downcast()?,
            };
            if logged.is_none_or(|logged| logged.elapsed() >= LOG_INTERVAL) {
                tracing::warn!("not ready, retrying: {reason}");
                logged = Some(Instant::now());
            }
            self.0.send_replace(reason);
            tokio::time::sleep(pause).await;
            pause = PAUSE_MAX.min(pause * 2);
        }
    }

    /// Serves the state on these listeners until the future is dropped. Calls `announce` first.
    pub(crate) async fn serve(
        &self,
        settings: &Settings,
        listeners: Vec<(&'static str, TcpListener)>,
        announce: impl FnOnce(),
    ) -> Result<Infallible, ConfigError> {
        // Nothing serves these metrics.
        let registry = &mut Registry::default();
        let tls =
            settings.tls()?.map(|files| ServerTls::open(files, TlsMetrics::register(registry)));
        let serving = ListenerConfig {
            external_url: crate::server::ExternalUrl::default(),
            limits: Arc::new(settings.server.clone()),
            metrics: ServerMetrics::register(registry),
            tls: tls.transpose().map_err(ConfigError)?,
            shutdown: CancellationToken::new(),
            cut: CancellationToken::new(),
        };
        let _stop = serving.shutdown.clone().drop_guard();
        tokio::time::sleep(QUIET_START).await;
        for (name, listener) in listeners {
            tokio::spawn(serving.clone().serve(
                name,
                listener,
                starting::routes(self.0.subscribe()),
            ));
        }
        announce();
        loop {
            systemd::report(systemd::Progress::Waiting(&self.0.borrow().clone()));
            tokio::time::sleep(SYSTEMD_INTERVAL).await;
        }
    }
}
