//! Counts and logs requests to a wrong port, path or protocol.
//!
//! Many exporters do not report error responses, and an application without logging shows nothing
//! at all. The server therefore counts these requests and logs the first of each kind per minute.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::{Request, State};
use axum::http::header::{CONTENT_TYPE, HeaderMap, HeaderValue, USER_AGENT};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::Response;
use needle_ingest::Source;
use parking_lot::Mutex;

use super::hosts::is_from_a_page;
use super::metrics::{Misdirected, ServerMetrics};

/// Each path is logged once per interval.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// The largest number of paths that are logged per interval.
const LOGGED_PATHS_MAX: usize = 20;
/// The largest number of logged characters of a path or user agent.
const LOGGED_CHARS_MAX: usize = 200;

/// Watches the requests of one listener. Clones share their state.
#[derive(Clone)]
pub(super) struct Watch {
    listener: &'static str,
    metrics: ServerMetrics,
    logged: Arc<Mutex<Logged>>,
}

struct Logged {
    since: Instant,
    paths: HashSet<(&'static str, String)>,
}

impl Watch {
    pub(super) fn new(listener: &'static str, metrics: ServerMetrics) -> Watch {
        Watch {
            listener,
            metrics,
            logged: Arc::new(Mutex::new(Logged { since: Instant::now(), paths: HashSet::new() })),
        }
    }

    /// Returns whether this is the first such request of the interval.
    fn is_first(&self, reason: &'static str, path: &str, now: Instant) -> bool {
        let mut logged = self.logged.lock();
        if now.saturating_duration_since(logged.since) >= LOG_INTERVAL {
            *logged = Logged { since: now, paths: HashSet::new() };
        }
        logged.paths.len() < LOGGED_PATHS_MAX && logged.paths.insert((reason, path.to_owned()))
    }
}

/// A layer around all routes of a listener.
pub(super) async fn watch(State(watch): State<Watch>, request: Request, next: Next) -> Response {
    let asked = ProbeRequest {
        is_grpc: request
            .headers()
            .get(CONTENT_TYPE)
            .is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc")),
        is_from_the_ui: matches!(*request.method(), Method::GET | Method::HEAD)
            && (request.uri().path().contains("/api/") || is_from_a_page(request.headers())),
        method: request.method().clone(),
        path: shortened(request.uri().path()),
    };
    let user_agent = request.headers().get(USER_AGENT).cloned();
    let response = next.run(request).await;
    if let Some(reason) = asked.misdirected(watch.listener, response.status(), response.headers()) {
        watch
            .metrics
            .misdirected
            .get_or_create(&Misdirected { listener: watch.listener, reason })
            .inc();
        if watch.is_first(reason, &asked.path, Instant::now()) {
            let user_agent =
                String::from_utf8_lossy(user_agent.as_ref().map_or(&[][..], HeaderValue::as_bytes))
                    .into_owned();
            // Both come from the client, so they are logged in quotes and escaped.
            let (path, user_agent) = (&asked.path, shortened(&user_agent));
            tracing::warn!(
                listener = watch.listener,
                method = %asked.method,
                path,
                user_agent,
                "{}",
                match Source::meant_by(path).filter(|_| reason == "unknown_path") {
                    Some(source) => format!("a client uses an unknown path: {}", source.hint()),
                    None => advice(reason).to_owned(),
                }
            );
        }
    }
    response
}

/// The parts of a request that show what the client wanted.
struct ProbeRequest {
    is_grpc: bool,
    /// Whether it reads from the API or comes from a page.
    is_from_the_ui: bool,
    method: Method,
    path: String,
}

impl ProbeRequest {
    /// Returns why no route matched, based on the response, or `None` if a route matched.
    fn misdirected(
        &self,
        listener: &str,
        status: StatusCode,
        headers: &HeaderMap,
    ) -> Option<&'static str> {
        // `UNIMPLEMENTED`. An unsupported compression has this status too, with a list of supported
        // ones.
        let is_unimplemented = headers.get("grpc-status").is_some_and(|code| code == "12")
            && !headers.contains_key("grpc-accept-encoding");
        let is_refused = matches!(
            status,
            StatusCode::NOT_FOUND
                | StatusCode::METHOD_NOT_ALLOWED
                | StatusCode::UNSUPPORTED_MEDIA_TYPE
        );
        if !is_unimplemented && !is_refused {
            return None;
        }
        match status {
            _ if is_unimplemented => Some("unknown_grpc_method"),
            _ if listener == "otlp-grpc" => Some("http_to_grpc_port"),
            _ if self.is_grpc => Some("grpc_to_http_port"),
            // An id without records, or a missing icon of a page.
            StatusCode::NOT_FOUND if listener == "http" && self.is_from_the_ui => None,
            StatusCode::NOT_FOUND => Some("unknown_path"),
            StatusCode::METHOD_NOT_ALLOWED => Some("wrong_method"),
            _ => Some("content_type_or_encoding"),
        }
    }
}

/// Returns what the operator of the client can do.
fn advice(reason: &str) -> &'static str {
    match reason {
        "http_to_grpc_port" => {
            "a client sends HTTP to the gRPC port: use the otlp-http port, or set the protocol to \
             grpc"
        }
        "grpc_to_http_port" => {
            "a client sends gRPC to an HTTP port: use the otlp-grpc port, or set the protocol to \
             http/protobuf"
        }
        "unknown_grpc_method" => {
            "a client calls an unsupported gRPC method: needle accepts OTLP logs and traces"
        }
        "unknown_path" => {
            "a client uses an unknown path: send OTLP to /v1/logs and /v1/traces, other logs to \
             /api/v1/logs"
        }
        "wrong_method" => "a client uses an unsupported HTTP method: send records with POST",
        _ => {
            "a client sends an unsupported content type or compression: the response lists the \
             supported ones"
        }
    }
}

fn shortened(text: &str) -> String {
    text.chars().take(LOGGED_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_path_is_logged_once_per_minute_up_to_a_limit() {
        let (watch, now) = (Watch::new("http", ServerMetrics::default()), Instant::now());
        assert!(
            watch.is_first("unknown_path", "/_bulk", now)
                && watch.is_first("unknown_path", "/loki/api/v1/push", now)
        );
        assert!(!watch.is_first("unknown_path", "/_bulk", now));
        let logged =
            (0..100).filter(|n| watch.is_first("unknown_path", &format!("/{n}"), now)).count();
        assert_eq!(logged, LOGGED_PATHS_MAX - 2);
        assert!(watch.is_first("unknown_path", "/_bulk", now + LOG_INTERVAL));
    }
}
