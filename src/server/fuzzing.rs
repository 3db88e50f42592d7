//! Serves a connection and reads headers without a listener, for the fuzz targets.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Instant;

use axum::Router;
use axum::extract::Request;
use axum::http::header::AUTHORIZATION;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::sync::CancellationToken;

use super::{AllowedHosts, auth, connection, connection_limit, cookies, cors, idle, limits};
use crate::tokens::ParsedToken;

/// Serves a connection until it is closed.
pub async fn serve(stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static, router: Router) {
    let (limits, shutdown) = (Arc::new(limits::ServerLimits::default()), CancellationToken::new());
    let (peer, activity) = (
        connection_limit::Peer::of(IpAddr::V4(Ipv4Addr::LOCALHOST)),
        idle::ConnectionActivity::begin(Instant::now()),
    );
    let cut = CancellationToken::new();
    let external_url = super::ExternalUrl::default();
    connection::Connection {
        router,
        limits,
        external_url,
        peer,
        ends: None,
        activity,
        shutdown,
        cut,
    }
    .run(stream)
    .await;
}

/// What the server reads in the headers of a request to decide on its access.
#[derive(Debug)]
pub struct AccessHeaders {
    /// The token in `Authorization`.
    pub token: Option<String>,
    /// The id of that token, if it has the form of ours.
    pub token_id: Option<String>,
    /// The cookie of the session.
    pub session: Option<String>,
    /// The name in `Host`, if a server without tokens refuses it.
    pub foreign_host: Option<String>,
    /// Whether a page of this server has sent the request.
    pub is_own_page: bool,
}

/// Reads these headers.
pub fn access_headers(request: &Request) -> AccessHeaders {
    let headers = request.headers();
    let token = headers.get(AUTHORIZATION).and_then(|value| auth::token_in(value.to_str().ok()?));
    let hosts = AllowedHosts::new(&[]).expect("an empty list is valid");
    AccessHeaders {
        token_id: token.as_deref().and_then(ParsedToken::read).map(|token| token.id),
        token,
        session: cookies::session_cookie(headers).map(str::to_owned),
        foreign_host: hosts.foreign(request.uri(), headers),
        is_own_page: cors::AllowedOrigins::is_own_page(request),
    }
}
