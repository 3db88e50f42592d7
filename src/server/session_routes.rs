//! Serves `/api/v1/session`: the UI sends a token once and gets a session cookie.

use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, SET_COOKIE};
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use needle_web::AuditEvent;
use serde::Deserialize;
use serde_json::json;

use super::auth::{AuthError, AuthLayer, cross_site, forbidden};
use super::connection_limit::Peer;
use super::cookies::{PROBLEM, session_cookie};
use super::cors::AllowedOrigins;
use super::sessions::{Holder, LIFETIME};
use crate::oidc::BEGIN_PATH;
use crate::tokens::{Principal, TokenScope, id_in};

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
        let mut state = json!({
            "needs_token": self.shared.credentials.needs_token(),
            "signed_in": caller.is_some(),
            "scope": caller.map(|caller| caller.scope.name()),
            "tenant": caller.map(|caller| caller.tenant.as_str()),
            "insecure": self.shared.exposure.insecure,
        });
        let oidc = self.shared.credentials.oidc.as_ref();
        for (name, value) in [
            ("user", caller.and_then(|caller| caller.user.clone())),
            ("filter", caller.and_then(|it| Some(it.identity.filter.as_ref()?.text().to_owned()))),
            ("oidc_url", oidc.map(|oidc| format!("{}{BEGIN_PATH}", oidc.external_url))),
        ] {
            value.into_iter().for_each(|value| state[name] = json!(value));
        }
        state
    }
}

async fn state(State(guard): State<AuthLayer>, request: Parts) -> Response {
    let caller = guard.shared.credentials.of_cookie(session_cookie(&request.headers)).await.ok();
    let mut state = guard.state(caller.as_ref());
    if let Some(problem) = guard.cookies(&request).text(&request.headers, PROBLEM) {
        state["problem"] = json!(problem);
    }
    Json(state).into_response()
}

async fn sign_in(State(guard): State<AuthLayer>, request: Request) -> Response {
    if !AllowedOrigins::is_own_page(&request) {
        return refuse(cross_site());
    }
    let peer = request.extensions().get::<Peer>().copied();
    let (request, body) = request.into_parts();
    let is_json = request
        .headers
        .get(CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"));
    let body = axum::body::to_bytes(body, BODY_BYTES_MAX).await.unwrap_or_else(|_| Bytes::new());
    let Some(SignIn { token }) = serde_json::from_slice(&body).ok().filter(|_| is_json) else {
        return needle_web::deny(
            StatusCode::BAD_REQUEST,
            "send {\"token\": \"ndl_...\"} as application/json".to_owned(),
        );
    };
    let caller = guard.authenticate(peer, token.trim()).await.and_then(|caller| {
        let refused = forbidden(caller.scope, TokenScope::Read);
        if caller.scope.allows(TokenScope::Read) { Ok(caller) } else { Err(refused) }
    });
    let caller = match caller {
        Ok(caller) => caller,
        Err(refused) if refused.status == StatusCode::TOO_MANY_REQUESTS => return refuse(refused),
        Err(refused) => {
            // Anything else may be a password that was typed by mistake.
            let id = id_in(token.trim()).filter(|id| id != token.trim());
            let who = id.map_or_else(|| "unknown".to_owned(), |id| format!("token {id}"));
            AuditEvent::new("sign-in.refused", &who, None, refused.reason.to_owned()).log();
            return refuse(refused);
        }
    };
    let holder = Holder::Token(caller.token.clone().unwrap_or_default());
    match guard.shared.credentials.sign_in(holder).await {
        Ok(cookie) => {
            let cookie = guard.cookies(&request).set_session(&cookie, LIFETIME.as_secs());
            ([(SET_COOKIE, cookie)], Json(guard.state(Some(&caller)))).into_response()
        }
        Err(reason) => unavailable("start", &reason),
    }
}

async fn sign_out(State(guard): State<AuthLayer>, request: Request) -> Response {
    if !AllowedOrigins::is_own_page(&request) {
        return refuse(cross_site());
    }
    let cookie = session_cookie(request.headers()).unwrap_or_default().to_owned();
    let ended = guard.cookies(&request.into_parts().0).set_session("", 0);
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
