//! Authenticates requests and checks the scope that each route requires.
//!
//! A listener serves only a [`ProtectedRouter`], which only this module can create.
//! [`AuthLayer::require_scope`] sets the scope of routes, and [`AuthLayer::with_authentication`]
//! authenticates each request.

use std::sync::Arc;
use std::time::Instant;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::{AUTHORIZATION, HeaderName, RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode};
use axum::middleware::{self, Next};
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use futures::StreamExt as _;
use needle_ingest::Ingest;
use needle_storage::model::Tenant;
use needle_web::Access;

use super::auth_throttle::AuthThrottle;
use super::connection_limit::Peer;
use super::cookies::{Cookies, session_cookie};
use super::cors::{self, AllowedOrigins};
use super::credentials::{Credentials, Refusal};
use super::hosts::{self, AllowedHosts};
use super::metrics::AuthMetrics;
use super::socket_owner::SocketEnds;
use crate::tokens::{InvalidToken, Principal, TokenScope};

/// Headers in which a proxy names the original client. No proxy is trusted, so they are removed
/// before a request reaches a route.
const PROXY_HEADERS: [&str; 6] = [
    "forwarded",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-proto",
    "x-forwarded-port",
    "x-real-ip",
];
/// Headers in which other servers take the tenant. They are removed too.
const TENANT_HEADERS: [&str; 2] = ["x-scope-orgid", "x-tenant"];

/// The only route for admins that changes data and destroys none.
const FLUSH_PATH: &str = "/api/v1/admin/flush";

/// How the listeners can be reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ListenerExposure {
    /// Only programs on this machine can connect.
    pub(crate) loopback: bool,
    /// Connections are encrypted.
    pub(crate) tls: bool,
    /// Other machines can connect, and either no token is required or connections are not
    /// encrypted.
    pub(crate) insecure: bool,
}

/// The format of error responses: OTLP or JSON API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ErrorFormat {
    /// `grpc-status`.
    OtlpGrpc,
    /// `google.rpc.Status` in the encoding of the request.
    OtlpHttp,
    /// The JSON error of the API.
    Api,
}

/// Routes with authentication. Only these can be served.
#[derive(Clone)]
pub(crate) struct ProtectedRouter(Router);

impl ProtectedRouter {
    pub(crate) fn into_router(self) -> Router {
        self.0
    }

    /// Routes that check their requests themselves.
    pub(super) fn checked(router: Router) -> ProtectedRouter {
        ProtectedRouter(router)
    }
}

/// Why a request was rejected.
#[derive(Clone, Debug)]
pub(super) struct AuthError {
    pub(super) status: StatusCode,
    pub(super) reason: &'static str,
    pub(super) message: String,
}

/// What a request shows to be authenticated.
struct Presented {
    /// The header `authorization` or that of Datadog, and the token in it.
    authorization: Option<Option<String>>,
    cookie: Option<String>,
    peer: Option<Peer>,
    /// Whether it changes nothing, or comes from a page of this server.
    may_use_cookie: bool,
    /// Whether it is no change by a page of another site. Without tokens, this is the only
    /// protection against such a page.
    may_be_anonymous: bool,
}

/// Marks a request that a proxy has passed on. Its connection says nothing about its client.
#[derive(Clone)]
struct Forwarded;

/// The result of authentication, added to each request.
#[derive(Clone)]
struct AuthResult(Result<Principal, AuthError>);

/// Authenticates requests by tokens and sessions, and limits failed attempts. Clones share their
/// state.
#[derive(Clone)]
pub(crate) struct AuthLayer {
    pub(super) shared: Arc<AuthState>,
}

pub(super) struct AuthState {
    pub(super) credentials: Credentials,
    pub(super) exposure: ListenerExposure,
    attempts: AuthThrottle,
    allowed_origins: AllowedOrigins,
    hosts: AllowedHosts,
    metrics: AuthMetrics,
    ingest: Ingest,
}

impl AuthLayer {
    pub(crate) fn new(
        credentials: Credentials,
        exposure: ListenerExposure,
        (allowed_origins, hosts): (AllowedOrigins, AllowedHosts),
        metrics: AuthMetrics,
        ingest: Ingest,
    ) -> AuthLayer {
        AuthLayer {
            shared: Arc::new(AuthState {
                credentials,
                exposure,
                attempts: AuthThrottle::default(),
                allowed_origins,
                hosts,
                metrics,
                ingest,
            }),
        }
    }

    /// Requires a scope for these routes.
    pub(crate) fn require_scope(
        &self,
        scope: TokenScope,
        form: ErrorFormat,
        router: Router,
    ) -> Router {
        router.route_layer(middleware::from_fn_with_state(
            RequiredScope { guard: self.clone(), scope, form },
            required,
        ))
    }

    /// Allows pages of the configured origins to send to these routes.
    pub(crate) fn with_cors(&self, router: Router) -> Router {
        router.route_layer(middleware::from_fn_with_state(
            self.shared.allowed_origins.clone(),
            cors::share,
        ))
    }

    /// Authenticates each request before it reaches a route.
    pub(crate) fn with_authentication(&self, router: Router) -> ProtectedRouter {
        ProtectedRouter(router.layer(middleware::from_fn_with_state(self.clone(), identify)))
    }

    fn presented(&self, request: &Request) -> Presented {
        let headers = request.headers();
        let is_read = matches!(*request.method(), Method::GET | Method::HEAD)
            && !AllowedOrigins::is_websocket(request);
        Presented {
            authorization: (headers.get(AUTHORIZATION).map(|shown| token_in(shown.to_str().ok()?)))
                .or_else(|| Some(headers.get("dd-api-key")?.to_str().ok().map(str::to_owned))),
            cookie: session_cookie(headers).map(str::to_owned),
            peer: request.extensions().get::<Peer>().copied(),
            may_use_cookie: is_read || AllowedOrigins::is_own_page(request),
            may_be_anonymous: self.shared.allowed_origins.may_change(request),
        }
    }

    async fn identify(&self, presented: Presented) -> Result<Principal, AuthError> {
        let credentials = &self.shared.credentials;
        let token = presented.authorization.as_ref().and_then(Option::as_deref);
        if let Some(anonymous) = credentials.anonymous(token).await {
            return presented.may_be_anonymous.then_some(anonymous).ok_or_else(cross_site);
        }
        if presented.authorization.is_some() {
            let token = token.ok_or_else(|| unauthenticated("not_bearer", NOT_BEARER))?;
            return self.authenticate(presented.peer, token).await;
        }
        let caller =
            credentials.of_cookie(presented.cookie.as_deref()).await.map_err(|refusal| {
                error_of(refusal, |invalid| unauthenticated("session", explain(invalid)))
            })?;
        // Browsers add the cookie to every request, also to those that another site causes.
        presented.may_use_cookie.then_some(caller).ok_or_else(cross_site)
    }

    pub(super) fn cookies(&self, request: &Parts) -> Cookies {
        Cookies::of(request, self.shared.exposure.tls)
    }

    /// Counts a failure of an address. False if it has had too many.
    pub(super) fn counts_failure(&self, peer: Option<Peer>) -> bool {
        peer.is_none_or(|peer| self.shared.attempts.failed(peer, Instant::now()))
    }

    /// Authenticates a token. Failures are counted per address.
    pub(super) async fn authenticate(
        &self,
        peer: Option<Peer>,
        text: &str,
    ) -> Result<Principal, AuthError> {
        let credentials = &self.shared.credentials;
        let counted = |invalid| {
            if !self.counts_failure(peer) {
                let message = "too many invalid tokens from this address: retry in a few seconds";
                return AuthError {
                    status: StatusCode::TOO_MANY_REQUESTS,
                    reason: "too_often",
                    message: message.to_owned(),
                };
            }
            let reason = match invalid {
                InvalidToken::Malformed
                | InvalidToken::Wrong
                | InvalidToken::NoRole
                | InvalidToken::BadFilter => "wrong",
                InvalidToken::Revoked => "revoked",
                InvalidToken::Expired | InvalidToken::SignedOut => "expired",
            };
            unauthenticated(reason, explain(invalid))
        };
        credentials.of_token(text).await.map_err(|refusal| error_of(refusal, counted))
    }

    /// Rejects a client without a token that addressed this server by the host name of a web site,
    /// if the request may come from a page of that site (DNS rebinding).
    fn reject_dns_rebinding(&self, parts: &Parts, needed: TokenScope) -> Result<(), AuthError> {
        let is_program = needed == TokenScope::Ingest && !hosts::is_from_a_page(&parts.headers);
        if !self.shared.exposure.loopback || is_program {
            return Ok(());
        }
        let Some(name) = self.shared.hosts.foreign(&parts.uri, &parts.headers) else {
            return Ok(());
        };
        let message = format!(
            "the host name {name:?} is not allowed: use http://localhost or http://127.0.0.1, \
             allow the name with --allowed-hosts, or create a token with `needle token create`"
        );
        Err(AuthError { status: StatusCode::FORBIDDEN, reason: "host", message })
    }

    /// Rejects a request without a token that destroys data, unless its user could also delete the
    /// data folder.
    async fn reject_other_user(&self, parts: &Parts, needed: TokenScope) -> Result<(), AuthError> {
        let is_guarded = match needed {
            TokenScope::Ingest => false,
            // These delete boards, saved searches and rules. With --insecure-listen, the browser is
            // on another machine or outside the container.
            TokenScope::Read => parts.method == Method::DELETE && self.shared.exposure.loopback,
            TokenScope::Admin => !parts.method.is_safe() && parts.uri.path() != FLUSH_PATH,
        };

        // A client in this process has no connection.
        let connection = parts.extensions.get::<Option<SocketEnds>>().filter(|_| is_guarded);
        let Some(ends) = connection.copied() else { return Ok(()) };
        if let Some(ends) = ends.filter(|_| parts.extensions.get::<Forwarded>().is_none())
            && needle_query::blocking(move || ends.is_own_user_or_root()).await
        {
            return Ok(());
        }
        let message = format!(
            "{NOT_OWN_USER}, on its machine and without a proxy: run the command there as that \
             user (sudo, docker exec), or create a token with `needle token create --scope admin`"
        );
        Err(AuthError { status: StatusCode::FORBIDDEN, reason: "other_user", message })
    }

    /// Builds the response to a rejected request.
    fn deny(&self, form: ErrorFormat, refused: AuthError, parts: &Parts) -> Response {
        self.shared.metrics.refused(refused.reason);
        tracing::debug!(reason = refused.reason, "request rejected");
        let AuthError { status, message, .. } = refused;
        let mut response = match form {
            ErrorFormat::OtlpGrpc => self.shared.ingest.grpc_error_response(parts, status, message),
            ErrorFormat::OtlpHttp => self.shared.ingest.http_error_response(parts, status, message),
            ErrorFormat::Api => needle_web::deny(status, message),
        };
        let headers = response.headers_mut();
        if status == StatusCode::UNAUTHORIZED && form != ErrorFormat::OtlpGrpc {
            headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        if status == StatusCode::TOO_MANY_REQUESTS {
            headers.insert(RETRY_AFTER, HeaderValue::from(AuthThrottle::retry_after_seconds()));
        }
        response
    }
}

async fn identify(State(guard): State<AuthLayer>, mut request: Request, next: Next) -> Response {
    for name in PROXY_HEADERS.into_iter().chain(TENANT_HEADERS) {
        let removed = request.headers_mut().remove(HeaderName::from_static(name));
        if removed.is_some() && PROXY_HEADERS.contains(&name) {
            request.extensions_mut().insert(Forwarded);
        }
    }
    let presented = guard.presented(&request);
    let identified = AuthResult(guard.identify(presented).await);
    request.extensions_mut().insert(identified);
    next.run(request).await
}

/// The tenant of a request. `None` if the request is not authenticated.
pub(super) fn tenant_of(request: &Request) -> Option<Tenant> {
    let AuthResult(caller) = request.extensions().get()?;
    caller.as_ref().ok().map(|caller| caller.rights.tenant.clone())
}

/// The scope that a group of routes requires.
#[derive(Clone)]
struct RequiredScope {
    guard: AuthLayer,
    scope: TokenScope,
    form: ErrorFormat,
}

async fn required(
    State(RequiredScope { guard, scope, form }): State<RequiredScope>,
    request: Request,
    next: Next,
) -> Response {
    let (mut parts, body) = request.into_parts();
    let caller = match parts.extensions.remove::<AuthResult>() {
        Some(AuthResult(Ok(caller))) if caller.rights.allows(scope) => caller,
        Some(AuthResult(Ok(caller))) => {
            return guard.deny(form, forbidden(&caller, scope), &parts);
        }
        Some(AuthResult(Err(refused))) => return guard.deny(form, refused, &parts),
        // The authentication layer is missing, which is a bug. The request is rejected.
        None => return guard.deny(form, unauthenticated("unguarded", MISSING), &parts),
    };
    if caller.token.is_none() && caller.user.is_none() {
        if let Err(refused) = guard.reject_dns_rebinding(&parts, scope) {
            return guard.deny(form, refused, &parts);
        }
        if let Err(refused) = guard.reject_other_user(&parts, scope).await {
            return guard.deny(form, refused, &parts);
        }
    }
    parts.extensions.insert(caller.rights.tenant.clone());
    parts.extensions.insert(caller.rights.identity.clone());
    if form != ErrorFormat::Api {
        // An accepted write is completed even if its token is revoked meanwhile, and the client
        // gets the result.
        return next.run(Request::from_parts(parts, body)).await;
    }
    let is_admin = caller.rights.allows(TokenScope::Admin);
    parts.extensions.insert(if is_admin { Access::Admin } else { Access::Read });
    parts.extensions.insert(needle_web::AccessEnded(caller.ended.clone()));
    let (denied_as, ended) = (parts.clone(), caller.ended.clone());
    tokio::select! {
        response = next.run(Request::from_parts(parts, body)) => {
            response.map(|body| {
                let ended = ended.cancelled_owned();
                Body::from_stream(body.into_data_stream().take_until(ended))
            })
        }
        () = caller.ended.cancelled() => {
            let message = "the token was revoked, or the session is over: sign in again";
            let reason = if caller.token.is_some() { "revoked" } else { "missing" };
            let refused = unauthenticated(reason, message);
            guard.deny(form, refused, &denied_as)
        }
    }
}

/// How the refusal of another user begins.
pub(crate) const NOT_OWN_USER: &str =
    "without a token, only root and the user of the server may delete data";
const MISSING: &str = "a token is required: create one on the server with `needle token create` \
                       and pass it with --token or NEEDLE_TOKEN, or in the header `authorization: \
                       Bearer TOKEN` (exporters: \
                       OTEL_EXPORTER_OTLP_HEADERS=authorization=Bearer%20TOKEN); people can run \
                       `needle login`";
const LOST: &str = "this cluster requires tokens, but its catalog has none, perhaps after a repair \
                    or a failover: create new ones with `needle token create` with --store and \
                    --catalog";
const DELETED: &str = "the tokens of this server were deleted: create one with `needle token \
                       create`, or restart the server to go on without tokens";
const UNAVAILABLE: &str = "the server cannot read its tokens or sessions: retry, and see its log \
                           for the cause";
const NOT_BEARER: &str = "the authorization header is neither `Bearer TOKEN` nor `Basic` with the \
                          token as password: send a token from `needle token create`";

fn explain(unknown: InvalidToken) -> &'static str {
    match unknown {
        InvalidToken::Malformed => {
            "this is not a complete token: copy all of it, starting with `ndl_`"
        }
        InvalidToken::Wrong => {
            "unknown token: it belongs to another server, or the token file was replaced; create \
             one with `needle token create`"
        }
        InvalidToken::Revoked => {
            "this token was revoked: create a new one on the server with `needle token create`"
        }
        InvalidToken::NoRole => {
            "the settings of this server have none of the roles of this token: add them as \
             [[access.roles]], or create a new token"
        }
        InvalidToken::BadFilter => {
            "the filter of this token is not valid, and the log of the server says why: create a \
             new token with `needle token create`"
        }
        InvalidToken::SignedOut => {
            "you are signed out, or your session is over: run `needle login`"
        }
        InvalidToken::Expired => {
            "this token has expired: create a new one on the server with `needle token create`"
        }
    }
}

/// The error for a refusal. `invalid` gives that for a token that is not valid.
fn error_of(refusal: Refusal, invalid: impl FnOnce(InvalidToken) -> AuthError) -> AuthError {
    match refusal {
        Refusal::Invalid(token) => invalid(token),
        Refusal::Missing => unauthenticated("missing", MISSING),
        Refusal::TokensLost => unauthenticated("lost", LOST),
        Refusal::TokensDeleted => unauthenticated("lost", DELETED),
        // Exporters retry after 503, and drop their records after 401.
        Refusal::Unavailable => AuthError {
            status: StatusCode::SERVICE_UNAVAILABLE,
            reason: "unavailable",
            message: UNAVAILABLE.to_owned(),
        },
    }
}

pub(super) fn unauthenticated(reason: &'static str, message: &str) -> AuthError {
    AuthError { status: StatusCode::UNAUTHORIZED, reason, message: message.to_owned() }
}

pub(super) fn forbidden(caller: &Principal, needed: TokenScope) -> AuthError {
    let has = caller.rights.scope();
    let message = match caller.user {
        Some(_) => format!("you have the scope {has}, but this request needs {needed}"),
        None => format!(
            "this token has the scope {has}, but this request needs {needed}: create one with \
             `needle token create --scope {needed}`"
        ),
    };
    AuthError { status: StatusCode::FORBIDDEN, reason: "scope", message }
}

pub(super) fn cross_site() -> AuthError {
    let message = "cross-site requests of browsers are rejected: add the origin to cors_origins if \
                   its pages may send records";
    AuthError { status: StatusCode::FORBIDDEN, reason: "cross_site", message: message.to_owned() }
}

/// Returns the token in an authorization header: `Bearer TOKEN`, or `Basic` with any user name and
/// the token as password (RFC 7617). Many log shippers support only the latter. The clients of
/// Splunk and Elasticsearch call these two `Splunk` and `ApiKey`.
pub(super) fn token_in(authorization: &str) -> Option<String> {
    let (scheme, credentials) = authorization.split_once(' ')?;
    let credentials = credentials.trim();
    let is = |names: [&str; 2]| names.iter().any(|name| scheme.eq_ignore_ascii_case(name));
    if is(["bearer", "splunk"]) {
        return Some(credentials.to_owned());
    }
    let pair = String::from_utf8(BASE64.decode(credentials).ok()?).ok()?;
    let (_, password) = pair.split_once(':')?;
    is(["basic", "apikey"]).then(|| password.to_owned())
}
