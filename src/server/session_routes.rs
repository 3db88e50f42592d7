//! Serves `/api/v1/session`: the UI sends a token once and gets a session cookie.

use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, HeaderMap, HeaderValue, ORIGIN, SET_COOKIE};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::json;

use super::auth::{AuthError, AuthLayer, cookie, cookie_name, cross_site, forbidden};
use super::connection_limit::Peer;
use super::cors::AllowedOrigins;
use super::external_url::ExternalUrl;
use super::sessions::LIFETIME;
use crate::tokens::{Principal, TokenScope};

/// The largest request body. Tokens are much shorter.
const BODY_BYTES_MAX: usize = 4 << 10;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SignIn {
    token: String,
}

impl AuthLayer {
    /// The routes. They need no scope because they are used to sign in.
    pub(crate) fn session_routes(&self) -> Router {
        Router::new()
            .route("/api/v1/session", get(state).post(sign_in).delete(sign_out))
            .with_state(self.clone())
    }

    fn state(&self, caller: Option<&Principal>) -> serde_json::Value {
        json!({
            "needs_token": self.shared.credentials.needs_token(),
            "signed_in": caller.is_some(),
            "scope": caller.map(|caller| caller.scope.name()),
            "tenant": caller.map(|caller| caller.tenant.as_str()),
            "insecure": self.shared.exposure.insecure,
        })
    }

    /// The cookie for the browser that sent a request. Other programs below the same host name do
    /// not get it.
    fn cookie_for(&self, request: &Request) -> SessionCookie {
        let tls = self.shared.exposure.tls;
        let path = request.extensions().get::<ExternalUrl>().map_or("", ExternalUrl::path);
        // A proxy may end TLS.
        let is_secure = tls
            || request.headers().get(ORIGIN).is_some_and(|it| it.as_bytes().starts_with(b"https:"));
        // The prefix `__Host-` needs the path `/` (RFC 6265bis, section 4.1.3.2).
        SessionCookie {
            name: cookie_name(tls && path.is_empty()),
            path: format!("{path}/"),
            is_secure,
        }
    }
}

struct SessionCookie {
    name: &'static str,
    path: String,
    is_secure: bool,
}

impl SessionCookie {
    /// Returns a `Set-Cookie` header with this value and lifetime.
    fn header(&self, value: &str, seconds: u64) -> HeaderValue {
        let SessionCookie { name, path, is_secure } = self;
        let secure = if *is_secure { "; Secure" } else { "" };
        let text = format!(
            "{name}={value}; Path={path}; HttpOnly; SameSite=Strict; Max-Age={seconds}{secure}"
        );
        HeaderValue::from_str(&text).expect("base64url and the path of a URL are visible ASCII")
    }
}

async fn state(State(guard): State<AuthLayer>, headers: HeaderMap) -> Response {
    let caller = guard.shared.credentials.of_cookie(cookie(&headers)).await.ok();
    Json(guard.state(caller.as_ref())).into_response()
}

async fn sign_in(State(guard): State<AuthLayer>, request: Request) -> Response {
    if !AllowedOrigins::is_own_page(&request) {
        return refuse(cross_site());
    }
    let peer = request.extensions().get::<Peer>().copied();
    let session = guard.cookie_for(&request);
    let is_json = request
        .headers()
        .get(CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"));
    let body = axum::body::to_bytes(request.into_body(), BODY_BYTES_MAX)
        .await
        .unwrap_or_else(|_| Bytes::new());
    let Some(SignIn { token }) = serde_json::from_slice(&body).ok().filter(|_| is_json) else {
        return needle_web::deny(
            StatusCode::BAD_REQUEST,
            "send {\"token\": \"ndl_...\"} as application/json".to_owned(),
        );
    };
    let caller = match guard.authenticate(peer, token.trim()).await {
        Ok(caller) if caller.scope.allows(TokenScope::Read) => caller,
        Ok(caller) => return refuse(forbidden(caller.scope, TokenScope::Read)),
        Err(refused) => return refuse(refused),
    };
    match guard.shared.credentials.sign_in(caller.token.clone().unwrap_or_default()).await {
        Ok(cookie) => {
            let cookie = session.header(&cookie, LIFETIME.as_secs());
            ([(SET_COOKIE, cookie)], Json(guard.state(Some(&caller)))).into_response()
        }
        Err(reason) => unavailable("start", &reason),
    }
}

async fn sign_out(State(guard): State<AuthLayer>, request: Request) -> Response {
    if !AllowedOrigins::is_own_page(&request) {
        return refuse(cross_site());
    }
    let cookie = cookie(request.headers()).unwrap_or_default().to_owned();
    let ended = guard.cookie_for(&request).header("", 0);
    let answer = match guard.shared.credentials.sign_out(cookie).await {
        Ok(()) => Json(guard.state(None)).into_response(),
        Err(reason) => unavailable("end", &reason),
    };
    // Also after a failure: the next user of this browser must not be signed in.
    ([(SET_COOKIE, ended)], answer).into_response()
}

fn unavailable(action: &str, reason: &str) -> Response {
    let message = format!("cannot {action} the session ({reason}): retry later");
    needle_web::deny(StatusCode::SERVICE_UNAVAILABLE, message)
}

fn refuse(refused: AuthError) -> Response {
    needle_web::deny(refused.status, refused.message)
}
