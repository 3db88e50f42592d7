//! Serves one connection, from its first byte to its end.

use std::convert::Infallible;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Router;
use axum::body::Body;
use axum::http::header::CONNECTION;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Response};
use futures::future::{Either, FutureExt as _};
use hyper::body::Incoming;
use hyper::server::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use needle_ingest::Ingest;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

use super::body::{DrainedBody, MinRateBody, TrackedBody};
use super::client_end::{ArrivedBody, ClientEnd, HeldStream, Uncancelled};
use super::connection_limit::Peer;
use super::idle::{ConnectionActivity, IdleState, RequestGuard};
use super::limits::{
    CONNECTION_WINDOW_BYTES, ERROR_RESETS_MAX, HEAD_BYTES_MAX, HEADER_BYTES_MAX, HEADERS_MAX,
    PENDING_RESETS_MAX, PING_INTERVAL, STREAM_WINDOW_BYTES, STREAMS_MAX, ServerLimits,
};
use super::socket_owner::SocketEnds;
use super::tls::ServerTls;
use super::validated_stream::{ValidatedStream, Version};

/// How long an idle connection may take to close gracefully.
const GRACEFUL_CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long an evicted connection may take, because another one already uses its slot.
const EVICTION_TIMEOUT: Duration = Duration::from_millis(20);

/// The first byte of a TLS handshake (RFC 8446, section 5.1).
const TLS_HANDSHAKE: u8 = 22;
/// How the body of [`NOT_ENCRYPTED`] begins.
pub(crate) const SPEAKS_TLS: &str = "this port speaks TLS";
/// The response to a client that does not use TLS.
const NOT_ENCRYPTED: &[u8] = b"HTTP/1.1 400 Bad Request\r\n\
content-type: text/plain\r\ncontent-length: 72\r\nconnection: close\r\n\r\n\
this port speaks TLS: use https:// in the address, as https://HOST:PORT\n";

/// What a connection needs to be served.
#[derive(Clone)]
pub(super) struct Connection {
    pub(super) router: Router,
    pub(super) limits: Arc<ServerLimits>,
    pub(super) external_url: super::external_url::ExternalUrl,
    pub(super) peer: Peer,
    pub(super) ends: Option<SocketEnds>,
    pub(super) activity: Arc<ConnectionActivity>,
    pub(super) shutdown: CancellationToken,
    pub(super) cut: CancellationToken,
}

impl Connection {
    /// Serves requests until the client disconnects or a timeout ends the connection.
    pub(super) async fn run<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(self, stream: S) {
        let end = Arc::<ClientEnd>::default();
        let stream = HeldStream::new(stream, Arc::clone(&end));
        let opening =
            tokio::time::timeout(self.limits.header_timeout(), ValidatedStream::open(stream));
        let opened = tokio::select! {
            opened = opening => opened,
            () = self.activity.evicted.cancelled() => return,
            () = self.shutdown.cancelled() => return,
        };
        let Ok(Ok((stream, version))) = opened else { return };
        // An HTTP/2 server sends its settings before it reads the first request.
        end.set_reads_on(version == Version::Http2);
        let upgrade = stream.upgrade();
        let service = hyper::service::service_fn({
            let (connection, upgrade) = (self.clone(), upgrade.clone());
            move |request| {
                let upgrade = upgrade.clone();
                connection.begin(request, version, &end).inspect(move |response| {
                    response.iter().for_each(|it| upgrade.note(it.status()));
                })
            }
        });
        let io = TokioIo::new(stream);
        match version {
            Version::Http1 => {
                let connection = http1(&self.limits).serve_connection(io, service).with_upgrades();
                self.keep(connection, |it| it.graceful_shutdown()).await;
            }
            Version::Http2 => {
                self.keep(http2().serve_connection(io, service), |it| it.graceful_shutdown()).await;
            }
        }
        // A WebSocket goes on in a task of its own. It keeps its place among the connections, and
        // counts as an open request.
        if upgrade.is_done() {
            let _open = RequestGuard::begin(&self.activity, Instant::now());
            self.cut.run_until_cancelled(upgrade.closed()).await;
        }
    }

    /// Performs the TLS handshake, then serves requests.
    pub(super) async fn run_encrypted(self, mut stream: TcpStream, tls: &ServerTls) {
        let handshake = async {
            let mut first = [0];
            if stream.peek(&mut first).await? == 1 && first[0] != TLS_HANDSHAKE {
                stream.write_all(NOT_ENCRYPTED).await?;
                stream.shutdown().await?;
                // Read what the client has sent. Otherwise the kernel resets the connection and the
                // client does not see this response.
                let mut rest = stream.take(HEAD_BYTES_MAX as u64);
                tokio::io::copy(&mut rest, &mut tokio::io::sink()).await?;
                return Err(io::Error::other("the client does not use TLS"));
            }
            TlsAcceptor::from(tls.config()).accept(stream).await
        };
        let handshake = tokio::time::timeout(self.limits.header_timeout(), handshake);
        let handshake = tokio::select! {
            handshake = handshake => handshake.map_err(io::Error::from).flatten(),
            () = self.activity.evicted.cancelled() => return,
            () = self.shutdown.cancelled() => return,
        };
        match handshake {
            Ok(stream) => self.run(stream).await,
            Err(error) => {
                tls.metrics.failed_handshakes.inc();
                tracing::debug!(peer = %self.peer, "TLS handshake failed: {error}");
            }
        }
    }

    /// Begins a request. A query stops when its client leaves; a write goes on.
    fn begin(
        &self,
        mut request: hyper::Request<Incoming>,
        version: Version,
        end: &Arc<ClientEnd>,
    ) -> impl Future<Output = Result<Response<TrackedBody>, Infallible>> + use<> {
        let guard = RequestGuard::begin(&self.activity, Instant::now());
        self.external_url.apply(&mut request);
        let is_write = Ingest::is_write(request.method(), request.uri().path());
        // More writes may wait behind one whose response cannot be sent. Over HTTP/1, a failed send
        // may be the only sign that the client of a query has left.
        end.set_reads_on(is_write || version == Version::Http2);
        let write = end.begin(is_write);
        let response = self.clone().respond(request.map(|body| ArrivedBody::new(body, end)), guard);
        match write {
            Some(write) => {
                let response = response.inspect(move |_| drop(write)).boxed();
                Either::Left(Uncancelled::new(response, self.cut.clone()))
            }
            None => Either::Right(response),
        }
    }

    async fn respond(
        self,
        request: hyper::Request<ArrivedBody<Incoming>>,
        guard: RequestGuard,
    ) -> Result<Response<TrackedBody>, Infallible> {
        let (mut parts, body) = request.into_parts();
        let body = MinRateBody::new(body, self.limits.body_timeout());
        parts.extensions.insert(body.may_stay_open.clone());
        let body = DrainedBody::new(body, &parts.headers);
        let mut request = hyper::Request::from_parts(parts, Body::new(body));
        if !has_allowed_headers(request.headers()) {
            return Ok(too_many_headers().map(|body| TrackedBody::new(body, guard)));
        }
        request.extensions_mut().insert(self.peer);
        request.extensions_mut().insert(self.ends);
        request.extensions_mut().insert(self.peer.client_address());
        let response = self.router.oneshot(request).await?;
        Ok(response.map(|body| TrackedBody::new(body, guard)))
    }

    /// Drives a connection and ends it when a timeout is reached.
    async fn keep<C>(&self, connection: C, shut_down: fn(Pin<&mut C>))
    where
        C: Future<Output = hyper::Result<()>>,
    {
        let mut connection = pin!(connection);
        let (idle, stall) = (self.limits.idle_timeout(), self.limits.stall_timeout());
        // The first request has a shorter timeout than later ones.
        let first_until = Instant::now() + self.limits.header_timeout();
        let again = idle.min(stall);
        let mut check_at = first_until.min(Instant::now() + again);
        let (mut is_leaving, mut close_timeout) = (false, GRACEFUL_CLOSE_TIMEOUT);
        loop {
            tokio::select! {
                ended = &mut connection => {
                    if let Err(error) = ended {
                        tracing::debug!("a connection ended early: {error}");
                    }
                    return;
                }
                () = self.shutdown.cancelled(), if !is_leaving => is_leaving = true,
                () = self.activity.evicted.cancelled(), if !is_leaving => {
                    (is_leaving, close_timeout) = (true, EVICTION_TIMEOUT);
                }
                () = tokio::time::sleep_until(check_at.into()), if !is_leaving => {
                    if !self.activity.was_used() {
                        if Instant::now() >= first_until {
                            return;
                        }
                        check_at = first_until.min(Instant::now() + again);
                        continue;
                    }
                    match self.activity.idle_state(Instant::now(), idle, stall) {
                        IdleState::Stays(until) => {
                            check_at = until;
                            continue;
                        }
                        IdleState::Idle => is_leaving = true,
                        IdleState::Stalled => {
                            tracing::debug!("closed a connection: its client read nothing for {} \
                                             s", stall.as_secs());
                            return;
                        }
                    }
                }
                () = tokio::time::sleep_until(check_at.into()), if is_leaving => {
                    // Open requests are finished. The drain timeout of the server limits them.
                    if !self.activity.is_working() {
                        return;
                    }
                    check_at = Instant::now() + GRACEFUL_CLOSE_TIMEOUT;
                    continue;
                }
            }
            shut_down(connection.as_mut());
            check_at = Instant::now() + close_timeout;
        }
    }
}

fn has_allowed_headers(headers: &HeaderMap) -> bool {
    let bytes: usize = headers
        .iter()
        .map(|(name, value)| name.as_str().len() + value.len() + ": \r\n".len())
        .sum();
    headers.len() <= HEADERS_MAX && bytes <= HEADER_BYTES_MAX
}

fn too_many_headers() -> Response {
    let words = format!(
        "the request has more than {HEADERS_MAX} headers or {HEADER_BYTES_MAX} bytes of headers: \
         send fewer\n"
    );
    (StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE, [(CONNECTION, "close")], words).into_response()
}

fn http1(limits: &ServerLimits) -> http1::Builder {
    let mut builder = http1::Builder::new();
    // This also limits the wait for the next request. An incomplete request holds no more resources
    // than an idle connection.
    builder.timer(TokioTimer::new()).header_read_timeout(limits.idle_timeout());
    builder.max_header_size(HEAD_BYTES_MAX).max_headers(HEADERS_MAX);
    builder
}

fn http2() -> http2::Builder<TokioExecutor> {
    let mut builder = http2::Builder::new(TokioExecutor::new());
    builder
        .timer(TokioTimer::new())
        .max_concurrent_streams(STREAMS_MAX)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_header_list_size(HEAD_BYTES_MAX as u32)
        .max_pending_accept_reset_streams(PENDING_RESETS_MAX)
        .max_local_error_reset_streams(ERROR_RESETS_MAX)
        // Detects and closes connections whose peer has disappeared.
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_INTERVAL);
    builder
}
