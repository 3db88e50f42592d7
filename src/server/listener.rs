//! Accepts the connections of a listener, and serves HTTP on them.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::auth::ProtectedRouter;
use super::connection::Connection;
use super::connection_limit::{ConnectionLimitError, ConnectionLimiter, ConnectionPermit, Peer};
use super::external_url::ExternalUrl;
use super::idle::ConnectionActivity;
use super::limits::ServerLimits;
use super::metrics::{Listener, RejectionLabels, ServerMetrics};
use super::socket_owner::SocketEnds;
use super::tls::ServerTls;

/// The pause after a failed `accept` without free file descriptors. Otherwise the loop would fail
/// again at once.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The configuration that all listeners share.
#[derive(Clone)]
pub(crate) struct ListenerConfig {
    pub(crate) limits: Arc<ServerLimits>,
    pub(crate) metrics: ServerMetrics,
    pub(crate) external_url: ExternalUrl,
    /// The TLS configuration. `None` means unencrypted.
    pub(crate) tls: Option<Arc<ServerTls>>,
    /// Cancelled to stop accepting connections and finish open requests.
    pub(crate) shutdown: CancellationToken,
    /// Cancelled after the drain timeout, to abort the remaining requests.
    pub(crate) cut: CancellationToken,
}

impl ListenerConfig {
    /// Serves `routes` until the shutdown. Open requests may then finish until `cut` is cancelled.
    pub(crate) async fn serve(
        self,
        name: &'static str,
        listener: TcpListener,
        routes: ProtectedRouter,
    ) {
        let router = routes.into_router();
        let serve = |stream: TcpStream, peer, activity| {
            let ListenerConfig { limits, shutdown, cut, tls, external_url, .. } = self.clone();
            let router = router.clone();
            let ends = SocketEnds::new(&stream);
            let connection =
                Connection { router, limits, external_url, peer, ends, activity, shutdown, cut };
            async move {
                match tls {
                    None => connection.run(stream).await,
                    Some(tls) => connection.run_encrypted(stream, &tls).await,
                }
            }
        };
        let mut connections = self.accept_all(name, listener, serve).await;
        let drained = async { while connections.join_next().await.is_some() {} };
        self.cut.run_until_cancelled(drained).await;
        if !connections.is_empty() {
            tracing::warn!(
                "aborted {} connections of {name} at shutdown: their requests did not finish in \
                 time",
                connections.len()
            );
        }
        connections.shutdown().await;
    }

    /// Accepts connections until the shutdown, and serves each in a task. Returns the open ones.
    pub(super) async fn accept_all<F: Future<Output = ()> + Send + 'static>(
        &self,
        name: &'static str,
        listener: TcpListener,
        serve: impl Fn(TcpStream, Peer, Arc<ConnectionActivity>) -> F,
    ) -> JoinSet<()> {
        let acceptor =
            Acceptor { name, serving: self, limiter: ConnectionLimiter::new(&self.limits) };
        let open = self.metrics.connections.get_or_create(&Listener { listener: name }).clone();
        let mut connections = JoinSet::new();
        loop {
            // Connections that wait may have messages already, so they come before the shutdown.
            let accepted = tokio::select! {
                biased;
                accepted = acceptor.accept(&listener) => accepted,
                () = self.shutdown.cancelled() => return connections,
            };
            if let Some((stream, peer, slot, activity)) = accepted {
                let served = serve(stream, peer, activity);
                let open = open.clone();
                open.inc();
                connections.spawn(async move {
                    served.await;
                    open.dec();
                    drop(slot);
                });
            }
            while connections.try_join_next().is_some() {}
        }
    }
}

/// Accepts connections.
struct Acceptor<'a> {
    name: &'static str,
    serving: &'a ListenerConfig,
    limiter: Arc<ConnectionLimiter>,
}

impl Acceptor<'_> {
    /// Returns the next connection that got a slot. Cancelling this loses no connection.
    async fn accept(
        &self,
        listener: &TcpListener,
    ) -> Option<(TcpStream, Peer, ConnectionPermit, Arc<ConnectionActivity>)> {
        let (stream, address) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                self.handle_accept_error(&error).await;
                return None;
            }
        };
        self.serving.metrics.accepted.get_or_create(&Listener { listener: self.name }).inc();
        let (peer, activity) = (Peer::of(address.ip()), ConnectionActivity::begin(Instant::now()));
        let slot = self.acquire_slot(peer, &activity).await?;
        // Without this, small responses would wait for the acknowledgement of the previous packet
        // (Nagle's algorithm with delayed ACK: 40 ms each).
        if let Err(error) = stream.set_nodelay(true) {
            tracing::debug!("cannot set TCP_NODELAY: {error}");
        }
        Some((stream, peer, slot, activity))
    }

    /// Acquires a slot for a connection. Waits while all connections are busy.
    async fn acquire_slot(
        &self,
        peer: Peer,
        activity: &Arc<ConnectionActivity>,
    ) -> Option<ConnectionPermit> {
        loop {
            match self.limiter.acquire(peer, activity) {
                Ok((slot, evicted)) => {
                    if evicted {
                        self.count_rejected("idle");
                    }
                    return Some(slot);
                }
                Err(ConnectionLimitError::PeerFull) => {
                    self.count_rejected("peer");
                    tracing::debug!(
                        listener = self.name,
                        "closed a connection of {peer}: it has too many busy connections"
                    );
                    return None;
                }
                Err(ConnectionLimitError::Full) => self.limiter.freed().await,
            }
        }
    }

    /// Handles an error of `accept`. Most errors affect only a connection that has already failed.
    /// Without free file descriptors, an idle connection is closed.
    async fn handle_accept_error(&self, error: &io::Error) {
        if matches!(
            error.kind(),
            io::ErrorKind::ConnectionAborted
                | io::ErrorKind::ConnectionReset
                | io::ErrorKind::Interrupted
        ) {
            return;
        }
        let evicted = self.limiter.evict();
        self.count_rejected("descriptors");
        tracing::warn!(listener = self.name, evicted, "cannot accept a connection: {error}");
        tokio::time::sleep(ACCEPT_PAUSE).await;
    }

    fn count_rejected(&self, reason: &'static str) {
        self.serving
            .metrics
            .rejected
            .get_or_create(&RejectionLabels { listener: self.name, reason })
            .inc();
    }
}
