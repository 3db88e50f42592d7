//! Serves the two routes of a sign-in by OIDC. Both end in a redirect, also after a failure: the UI
//! then shows the problem.

use axum::Router;
use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, HeaderValue, SET_COOKIE};
use axum::http::request::Parts;
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use axum::routing::get;
use needle_query::one_line;
use needle_web::AuditEvent;
use serde::Deserialize;

use super::auth::AuthLayer;
use super::connection_limit::Peer;
use super::cookies::{Cookies, PROBLEM};
use super::sessions::{Holder, LIFETIME};
use crate::oidc::{Attempt, BEGIN_PATH, CALLBACK_PATH, Callback, Oidc};
use crate::tokens::random_text;

/// The time that a user has at the provider.
const ATTEMPT_SECONDS: u64 = 15 * 60;
const PROBLEM_SECONDS: u64 = 30;
const PROBLEM_BYTES_MAX: usize = 500;
/// Browsers keep cookies of up to 4,096 bytes (RFC 6265, section 6.1).
const PAGE_BYTES_MAX: usize = 2_500;

#[derive(Default, Deserialize)]
struct Begin {
    page: Option<String>,
}

impl AuthLayer {
    /// The routes. They need no scope because they are used to sign in.
    pub(crate) fn oidc_routes(&self) -> Router {
        let routes = Router::new().route(BEGIN_PATH, get(begin)).route(CALLBACK_PATH, get(finish));
        routes.with_state(self.clone())
    }
}

/// Each attempt has its own cookie, so that several tabs can sign in at once.
fn attempt_cookie(state: &str) -> String {
    let name = state.chars().filter(char::is_ascii_alphanumeric).take(8);
    format!("needle_attempt_{}", String::from_iter(name))
}

/// A page follows the external address, so it cannot lead to another host.
fn checked_page(page: &str) -> &str {
    let page = page.split_once('?').filter(|_| page.len() > PAGE_BYTES_MAX).map_or(page, |it| it.0);
    let is_plain = page.len() <= PAGE_BYTES_MAX && page.bytes().all(|it| it.is_ascii_graphic());
    if is_plain && page.starts_with('/') { page } else { "/" }
}

fn redirect(url: &str, cookies: impl IntoIterator<Item = HeaderValue>) -> Response {
    let cookies = AppendHeaders(cookies.into_iter().map(|cookie| (SET_COOKIE, cookie)));
    (cookies, [(CACHE_CONTROL, "no-store")], Redirect::to(url)).into_response()
}

fn no_provider() -> Response {
    let message = "this server has no OIDC provider: sign in with a token, or set --oidc-issuer";
    needle_web::deny(StatusCode::NOT_FOUND, message.to_owned())
}

fn problem_cookie(cookies: &Cookies, problem: &str) -> HeaderValue {
    cookies.set_text(PROBLEM, &one_line(problem, PROBLEM_BYTES_MAX), PROBLEM_SECONDS)
}

async fn begin(State(guard): State<AuthLayer>, request: Parts) -> Response {
    let Some(oidc) = &guard.shared.credentials.oidc else { return no_provider() };
    let Query(Begin { page }) = Query::try_from_uri(&request.uri).unwrap_or_default();
    let (page, cookies) = (checked_page(page.as_deref().unwrap_or("/")), guard.cookies(&request));
    let begun = async {
        let attempt = Attempt(random_text()?);
        Ok::<_, String>((oidc.authorization_url(&attempt).await?, attempt))
    };
    match begun.await {
        Ok((url, attempt)) => {
            let (name, text) = (attempt_cookie(&attempt.state()), format!("{} {page}", attempt.0));
            redirect(url.as_str(), [cookies.set_text(&name, &text, ATTEMPT_SECONDS)])
        }
        Err(problem) => {
            tracing::warn!("a sign-in by OIDC cannot begin: {problem}");
            redirect(&format!("{}{page}", oidc.external_url), [problem_cookie(&cookies, &problem)])
        }
    }
}

async fn finish(State(guard): State<AuthLayer>, request: Parts) -> Response {
    let Some(oidc) = &guard.shared.credentials.oidc else { return no_provider() };
    let Query::<Callback>(sent) = Query::try_from_uri(&request.uri).unwrap_or_default();
    let (name, cookies) = (attempt_cookie(&sent.state), guard.cookies(&request));
    let kept = cookies.text(&request.headers, &name).unwrap_or_default();
    let (secret, page) = kept.split_once(' ').unwrap_or_default();
    let attempt = Some(Attempt(secret.to_owned()));
    let attempt = attempt.filter(|attempt| !secret.is_empty() && attempt.state() == sent.state);
    let peer = request.extensions.get::<Peer>().copied();
    let mut set = vec![cookies.set_text(&name, "", 0)];
    match open_session((&guard, oidc), peer, attempt, &sent).await {
        Ok(session) => {
            set.push(cookies.set_session(&session, LIFETIME.as_secs()));
            set.push(cookies.set_text(PROBLEM, "", 0));
        }
        Err(problem) => set.push(problem_cookie(&cookies, &problem)),
    }
    redirect(&format!("{}{}", oidc.external_url, checked_page(page)), set)
}

/// Returns the value of the session cookie.
async fn open_session(
    (guard, oidc): (&AuthLayer, &Oidc),
    peer: Option<Peer>,
    attempt: Option<Attempt>,
    sent: &Callback,
) -> Result<String, String> {
    let user = match attempt {
        Some(attempt) => oidc.user_of(&attempt, sent).await,
        None => Err("the state is not that of a recent sign-in in this browser: try again".into()),
    };
    let mut user = user.inspect_err(|problem| {
        if guard.counts_failure(peer) {
            let problem = one_line(problem, PROBLEM_BYTES_MAX);
            AuditEvent::new("sign-in.refused", "unknown", None, problem).log();
        }
    })?;
    let (own, others) = user.groups.drain(..).partition(|group| oidc.groups.has(group));
    user.groups = own;
    if user.groups.is_empty() {
        let claim = &oidc.settings.groups_claim;
        let what = format!("oidc.groups has none of the claim {claim}: [{}]", others.join(", "));
        AuditEvent::new("sign-in.refused", &user.described(), None, what).log();
        return Err(format!(
            "{} is in no group with access: ask the operator of needle, or sign out at the \
             provider and use another account",
            user.name
        ));
    }
    guard.shared.credentials.sign_in(Holder::User(user)).await
}
