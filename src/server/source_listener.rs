//! Serves the port of a protocol that is not HTTP, with the same limits and certificates as the
//! other listeners.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use needle_ingest::{Client, Ingest, Source};
use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio_rustls::TlsAcceptor;

use super::idle::ConnectionActivity;
use super::listener::ListenerConfig;
use super::refused::RefusedSenders;

/// A sender may be quiet for days, and loses its next message if we close its connection. So there
/// is no idle timeout, and the kernel finds the peers that are gone.
const KEEPALIVE: Duration = Duration::from_secs(300);
/// For bursts of datagrams. Linux gives at most `net.core.rmem_max` (socket(7)).
const UDP_BUFFER_BYTES: usize = 8 << 20;

/// The bound sockets of a protocol.
pub(crate) struct SourceListener {
    pub(crate) source: &'static Source,
    pub(crate) tcp: TcpListener,
    udp: Option<UdpSocket>,
}

impl SourceListener {
    /// Binds TCP, and with `has_udp` the same port for UDP.
    pub(crate) async fn bind(
        source: &'static Source,
        address: SocketAddr,
        has_udp: bool,
    ) -> io::Result<SourceListener> {
        // A port that is free for TCP may be in use for UDP.
        let mut tries = if address.port() == 0 { 20 } else { 1 };
        loop {
            let tcp = TcpListener::bind(address).await?;
            tries -= 1;
            let udp = match has_udp {
                true => UdpSocket::bind(tcp.local_addr()?).await.map(Some),
                false => Ok(None),
            };
            if udp.is_ok() || tries == 0 {
                let udp = udp?;
                udp.iter()
                    .try_for_each(|it| SockRef::from(it).set_recv_buffer_size(UDP_BUFFER_BYTES))
                    .ok();
                return Ok(SourceListener { source, tcp, udp });
            }
        }
    }

    /// Serves until the shutdown, and then stores what has arrived.
    pub(crate) async fn serve(
        self,
        serving: ListenerConfig,
        ingest: Ingest,
        refused: RefusedSenders,
    ) {
        let SourceListener { source, tcp, udp } = self;
        let port = Port { source, serving, ingest, refused };
        let datagrams = async {
            let Some(udp) = udp else { return };
            let report = |sender, reason| port.report(sender, reason);
            port.ingest.serve_datagrams(source, udp, &port.serving.shutdown, &report).await;
        };
        tokio::join!(port.accept(tcp), datagrams);
    }
}

#[derive(Clone)]
struct Port {
    source: &'static Source,
    serving: ListenerConfig,
    ingest: Ingest,
    refused: RefusedSenders,
}

impl Port {
    async fn accept(&self, listener: TcpListener) {
        let serve = |stream, _, activity| {
            let port = self.clone();
            async move { port.connection(stream, activity).await }
        };
        let mut connections = self.serving.accept_all(self.source.name, listener, serve).await;
        while connections.join_next().await.is_some() {}
    }

    async fn connection(&self, stream: TcpStream, activity: Arc<ConnectionActivity>) {
        let address = stream.peer_addr().ok().map(|address| address.ip().to_canonical());
        if let Err(error) =
            SockRef::from(&stream).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE))
        {
            tracing::debug!("cannot set SO_KEEPALIVE: {error}");
        }
        let closing = self.serving.shutdown.child_token();
        let (on_data, report) = (|| activity.touch(Instant::now()), |at, it| self.report(at, it));
        let client = Client { address, closing: &closing, on_data: &on_data, report: &report };
        let served = async {
            let Some(tls) = &self.serving.tls else {
                return self.ingest.serve_stream(self.source, stream, client).await;
            };
            let handshake = TlsAcceptor::from(tls.config()).accept(stream);
            let handshake = tokio::time::timeout(self.serving.limits.header_timeout(), handshake);
            match closing
                .run_until_cancelled(handshake)
                .await
                .map(|it| it.map_err(io::Error::from).flatten())
            {
                Some(Ok(stream)) => self.ingest.serve_stream(self.source, stream, client).await,
                // A health check connects and closes.
                Some(Err(error)) if error.kind() != io::ErrorKind::UnexpectedEof => {
                    tls.metrics.failed_handshakes.inc();
                    let reason =
                        format!("has failed the TLS handshake, which this port needs: {error}");
                    self.refused.of_port(self.source.name, address, reason);
                }
                _ => {}
            }
        };
        let evicted = async {
            activity.evicted.cancelled().await;
            closing.cancel();
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = served => {}
            () = evicted => {}
        }
    }

    fn report(&self, sender: Option<IpAddr>, reason: String) {
        let reason = format!("sent a record that was rejected: {reason}");
        self.refused.of_port(self.source.name, sender, reason);
    }
}
