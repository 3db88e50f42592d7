//! Serves `/api/v1/session`: the UI sends a token once and gets a session cookie. A browser
//! with a session changes its tenant here, and confirms a `needle login`.

use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, LOCATION, SET_COOKIE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use needle_storage::model::Tenant;
use needle_web::AuditEvent;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::auth::{AuthError, AuthLayer, cross_site, forbidden, token_in, unauthenticated};
use super::connection_limit::Peer;
use super::cookies::{PROBLEM, session_cookie};
use super::cors::AllowedOrigins;
use super::external_url::ExternalUrl;
use super::sessions::{Holder, LIFETIME};
use crate::oidc::BEGIN_PATH;
use crate::tokens::{LOGIN_PREFIX, Principal, TokenScope, id_in};

/// The largest request body. Tokens are much shorter.
const BODY_BYTES_MAX: usize = 4 << 10;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SignIn {
    token: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TenantChoice {
    tenant: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LoginConsent {
    code: String,
    tenant: Option<String>,
}

impl AuthLayer {
    /// The routes. They need no scope because they are used to sign in.
    pub(crate) fn session_routes(&self) -> Router {
        Router::new()
            .route("/api/v1/session", get(state).post(sign_in).put(change_tenant).delete(sign_out))
            .route("/api/v1/session/login", post(confirm_login))
            .with_state(self.clone())
    }

    /// The route of the link that `needle open --file` prints. Other servers take no token in an
    /// address, because proxies log addresses.
    pub(crate) fn link_routes(&self) -> Router {
        Router::new().route("/enter", get(enter)).with_state(self.clone())
    }

    fn state(&self, caller: Option<&Principal>) -> serde_json::Value {
        let credentials = &self.shared.credentials;
        let rights = caller.map(|caller| &caller.rights);
        let user = caller.and_then(|caller| caller.user.as_ref());
        let oidc = credentials.oidc.as_ref();
        let tenants = match oidc.zip(user) {
            Some((oidc, user)) => oidc.groups.tenants_of(user),
            None => Vec::from_iter(rights.map(|rights| rights.tenant.clone())),
        };
        let mut state = json!({
            "needs_token": credentials.needs_token(),
            "signed_in": caller.is_some(),
            "scope": rights.map(|rights| rights.scope().name()),
            "tenant": rights.map(|rights| rights.tenant.as_str()),
            "tenants": Vec::from_iter(tenants.iter().map(Tenant::as_str)),
            "roles": rights.map(|rights| credentials.roles_of(rights)).unwrap_or_default(),
            "insecure": self.shared.exposure.insecure,
        });
        for (name, value) in [
            ("user", user.map(|user| user.name.clone())),
            ("filter", rights.and_then(|it| Some(it.identity.filter.as_ref()?.text().to_owned()))),
            ("oidc_url", oidc.map(|oidc| format!("{}{BEGIN_PATH}", oidc.external_url))),
        ] {
            value.into_iter().for_each(|value| state[name] = json!(value));
        }
        state
    }

    /// The holder of the browser's session and its rights, in another tenant if one is named.
    async fn holder_in(
        &self,
        request: &Parts,
        tenant: Option<&str>,
    ) -> Result<(Holder, Principal), AuthError> {
        let credentials = &self.shared.credentials;
        let signed_out = |_| unauthenticated("missing", "your session is over: sign in again");
        let session = credentials.holder_of(session_cookie(&request.headers)).await;
        let (mut holder, _) = session.map_err(signed_out)?;
        let present = credentials.of_holder(holder.clone()).await.map_err(signed_out)?;
        let wanted = tenant.unwrap_or(present.rights.tenant.as_str());
        if let Holder::User(user) = &mut holder {
            user.tenant = Tenant::new(wanted).ok();
        }
        let caller = credentials.of_holder(holder.clone()).await.ok();
        let caller = caller.filter(|caller| caller.rights.tenant.as_str() == wanted);
        let message = format!("you have no role in the tenant {wanted:?}");
        let refused = AuthError { status: StatusCode::FORBIDDEN, reason: "scope", message };
        Ok((holder, caller.ok_or(refused)?))
    }
}

/// The secret of a session that the command line shows in place of a token.
fn login_secret(headers: &HeaderMap) -> Option<String> {
    let token = token_in(headers.get(AUTHORIZATION)?.to_str().ok()?)?;
    token.strip_prefix(LOGIN_PREFIX).map(str::to_owned)
}

/// Reads the JSON that a page of this server sends. `example` shows its form.
async fn read<T: DeserializeOwned>(
    request: Request,
    example: &str,
) -> Result<(Parts, T), AuthError> {
    if !AllowedOrigins::is_own_page(&request) {
        return Err(cross_site());
    }
    let (request, body) = request.into_parts();
    let is_json = request
        .headers
        .get(CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"));
    let body = axum::body::to_bytes(body, BODY_BYTES_MAX).await.unwrap_or_else(|_| Bytes::new());
    let sent = serde_json::from_slice(&body).ok().filter(|_| is_json);
    Ok((request, sent.ok_or_else(|| bad_request(format!("send {example} as application/json")))?))
}

async fn state(State(guard): State<AuthLayer>, request: Parts) -> Response {
    let login = login_secret(&request.headers);
    let secret = login.as_deref().or_else(|| session_cookie(&request.headers));
    let caller = guard.shared.credentials.of_cookie(secret).await.ok();
    let mut state = guard.state(caller.as_ref());
    if let Some(problem) = guard.cookies(&request).text(&request.headers, PROBLEM) {
        state["problem"] = json!(problem);
    }
    Json(state).into_response()
}

async fn sign_in(State(guard): State<AuthLayer>, request: Request) -> Result<Response, AuthError> {
    let (request, SignIn { token }) = read(request, r#"{"token": "ndl_..."}"#).await?;
    let peer = request.extensions.get::<Peer>().copied();
    let caller = guard.authenticate(peer, token.trim()).await.and_then(|caller| {
        let refused = forbidden(&caller, TokenScope::Read);
        if caller.rights.allows(TokenScope::Read) { Ok(caller) } else { Err(refused) }
    });
    let caller = match caller {
        Ok(caller) => caller,
        Err(refused) if refused.status == StatusCode::TOO_MANY_REQUESTS => return Err(refused),
        Err(refused) => {
            // Anything else may be a password that was typed by mistake.
            let id = id_in(token.trim()).filter(|id| id != token.trim());
            let who = id.map_or_else(|| "unknown".to_owned(), |id| format!("token {id}"));
            AuditEvent::new("sign-in.refused", &who, None, refused.reason.to_owned()).log();
            return Err(refused);
        }
    };
    let of_token = || Holder::Token(caller.token.clone().unwrap_or_default());
    let holder = caller.user.clone().map_or_else(of_token, Holder::User);
    start(&guard, &request, holder, &caller).await
}

/// Signs a browser in, and sends it to a page of this server.
async fn enter(State(guard): State<AuthLayer>, request: Parts) -> Result<Response, AuthError> {
    let query = request.uri.query().unwrap_or_default().as_bytes();
    let parameter = |name| url::form_urlencoded::parse(query).find(|(key, _)| key == name);
    let (_, token) = parameter("token").unwrap_or_default();
    let (_, page) = parameter("page").unwrap_or_default();
    let base = request.extensions.get::<ExternalUrl>().map_or("", ExternalUrl::path);
    let location = format!("{base}/{}", page.trim_start_matches('/'));
    let location = HeaderValue::from_bytes(location.as_bytes())
        .map_err(|_| bad_request("the link is damaged: copy it again".to_owned()))?;

    let caller = guard.authenticate(request.extensions.get::<Peer>().copied(), &token).await;
    let Ok(caller) = caller else {
        let text = "This link is not valid. Use the one that `needle open` has printed.\n";
        return Ok((StatusCode::UNAUTHORIZED, text).into_response());
    };
    let holder = Holder::Token(caller.token.clone().unwrap_or_default());
    let session = start(&guard, &request, holder, &caller).await?;
    Ok((StatusCode::SEE_OTHER, [(LOCATION, location)], session).into_response())
}

/// Opens a session for a browser.
async fn start(
    guard: &AuthLayer,
    request: &Parts,
    holder: Holder,
    caller: &Principal,
) -> Result<Response, AuthError> {
    let cookie = guard.shared.credentials.sign_in(holder).await;
    let cookie = cookie.map_err(|reason| unavailable("start", &reason))?;
    let cookie = guard.cookies(request).set_session(&cookie, LIFETIME.as_secs());
    Ok(([(SET_COOKIE, cookie)], Json(guard.state(Some(caller)))).into_response())
}

async fn change_tenant(
    State(guard): State<AuthLayer>,
    request: Request,
) -> Result<Response, AuthError> {
    let (request, TenantChoice { tenant }) = read(request, r#"{"tenant": "NAME"}"#).await?;
    let (holder, caller) = guard.holder_in(&request, Some(&tenant)).await?;
    let cookie = session_cookie(&request.headers).unwrap_or_default().to_owned();
    let ended = guard.shared.credentials.sign_out(cookie).await;
    ended.map_err(|reason| unavailable("end", &reason))?;
    start(&guard, &request, holder, &caller).await
}

async fn confirm_login(
    State(guard): State<AuthLayer>,
    request: Request,
) -> Result<Response, AuthError> {
    let (request, LoginConsent { code, tenant }) = read(request, r#"{"code": "..."}"#).await?;
    let (holder, caller) = guard.holder_in(&request, tenant.as_deref()).await?;
    let hash = blake3::Hash::from_hex(code)
        .map_err(|_| bad_request("the link is incomplete: copy all of it".to_owned()))?;
    let opened = guard.shared.credentials.log_in(hash, holder).await;
    if !opened.map_err(|reason| unavailable("start", &reason))? {
        return Err(bad_request("this link was used: run `needle login` again".to_owned()));
    }
    caller.rights.audit("sign-in.command-line");
    Ok(Json(guard.state(Some(&caller))).into_response())
}

async fn sign_out(State(guard): State<AuthLayer>, request: Request) -> Response {
    let login = login_secret(request.headers());
    if login.is_none() && !AllowedOrigins::is_own_page(&request) {
        return cross_site().into_response();
    }
    let cookie = || session_cookie(request.headers()).unwrap_or_default().to_owned();
    let secret = login.unwrap_or_else(cookie);
    let ended = guard.cookies(&request.into_parts().0).set_session("", 0);
    let closed = guard.shared.credentials.sign_out(secret).await;
    let answer = closed.map(|()| Json(guard.state(None))).map_err(|it| unavailable("end", &it));
    // Also after a failure: the next user of this browser must not be signed in.
    ([(SET_COOKIE, ended)], answer).into_response()
}

fn bad_request(message: String) -> AuthError {
    AuthError { status: StatusCode::BAD_REQUEST, reason: "malformed", message }
}

fn unavailable(action: &str, reason: &str) -> AuthError {
    let message = format!("cannot {action} the session ({reason}): retry later");
    AuthError { status: StatusCode::SERVICE_UNAVAILABLE, reason: "unavailable", message }
}

impl IntoResponse for AuthError {
    fn into_response(self) -> Response {
        needle_web::deny(self.status, self.message)
    }
}
