//! Senders whose requests were refused lately, with what they did wrong: a wrong port or protocol
//! is otherwise silence.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{self, Next};
use axum::response::Response;
use jiff::Timestamp;
use needle_ingest::{RejectedRecords, Source};
use needle_storage::model::Tenant;
use needle_web::RefusedSender;
use parking_lot::Mutex;

use super::auth::tenant_of;
use super::connection_limit::Peer;

/// Senders that are kept apart for each tenant; beyond them the one that was refused longest ago is
/// dropped.
const SENDERS_MAX: usize = 50;
const PATH_CHARACTERS_MAX: usize = 80;
/// `UNAUTHENTICATED` of gRPC.
const GRPC_UNAUTHENTICATED: &[u8] = b"16";

/// The senders that were refused on all listeners.
#[derive(Clone, Debug)]
pub(crate) struct RefusedSenders {
    /// Where OTLP is accepted, over gRPC and over HTTP; none if this node accepts no records.
    otlp: Option<[SocketAddr; 2]>,
    senders: Arc<Mutex<Vec<RefusedSender>>>,
}

impl RefusedSenders {
    /// None yet. `otlp` is where OTLP is accepted, over gRPC and over HTTP.
    pub(crate) fn new(otlp: Option<[SocketAddr; 2]>) -> RefusedSenders {
        RefusedSenders { otlp, senders: Arc::default() }
    }

    /// Adds what a listener refuses from now on.
    pub(crate) fn watch(&self, listener: &'static str, routes: Router) -> Router {
        routes.layer(middleware::from_fn_with_state((self.clone(), listener), observe))
    }

    /// Adds a sender of a protocol that has no answers. One a minute is also logged.
    pub(super) fn of_port(&self, listener: &'static str, sender: Option<IpAddr>, reason: String) {
        let (peer, now) = (sender.map(|it| it.to_string()).unwrap_or_default(), Timestamp::now());
        let is_recent = |it: &RefusedSender| {
            it.listener == listener && it.last.as_second() / 60 == now.as_second() / 60
        };
        if !self.senders.lock().iter().any(is_recent) {
            tracing::warn!(listener, peer, "a client {reason}");
        }
        self.add((Some(Tenant::default()), peer), listener, reason, now);
    }

    /// What adds the problems of the job that reads from Kafka.
    pub(crate) fn of_kafka(&self) -> impl Fn(&Tenant, &str) + use<> {
        let senders = self.clone();
        move |tenant, problem| {
            let sender = (Some(tenant.clone()), "Kafka".to_owned());
            senders.add(sender, "kafka", problem.to_owned(), Timestamp::now());
        }
    }

    /// The latest first.
    pub(crate) fn list(&self) -> Vec<RefusedSender> {
        let mut senders = self.senders.lock().clone();
        senders.sort_by_key(|sender| std::cmp::Reverse(sender.last));
        senders
    }

    fn add(
        &self,
        (tenant, peer): (Option<Tenant>, String),
        listener: &'static str,
        reason: String,
        now: Timestamp,
    ) {
        let mut senders = self.senders.lock();
        if let Some(known) = senders.iter_mut().find(|known| {
            (&known.tenant, &known.peer, known.listener, &known.reason)
                == (&tenant, &peer, listener, &reason)
        }) {
            known.requests += 1;
            known.last = now;
            return;
        }
        let of_tenant = (0..senders.len()).filter(|index| senders[*index].tenant == tenant);
        if of_tenant.clone().count() >= SENDERS_MAX
            && let Some(oldest) = of_tenant.min_by_key(|index| senders[*index].last)
        {
            senders.swap_remove(oldest);
        }
        senders.push(RefusedSender { tenant, peer, listener, reason, requests: 1, last: now });
    }

    /// What a sender did wrong; none when its request was accepted, or was not about sending.
    fn reason(
        &self,
        listener: &str,
        path: &str,
        speaks_grpc: bool,
        response: &Response,
    ) -> Option<String> {
        let (source, meant) = (Source::at(path), Source::meant_by(path));
        let sends = listener != "http" || source.or(meant).is_some();
        if let Some(RejectedRecords(reason)) = response.extensions().get() {
            return Some(format!("sent a record that was rejected: {reason}"));
        }
        let Some([grpc, http]) = self.otlp.map(|otlp| otlp.map(|address| address.port())) else {
            return (sends || speaks_grpc).then(|| {
                "sends to a node that accepts no records: use one with the role ingest".to_owned()
            });
        };
        if listener == "otlp-grpc" && !speaks_grpc {
            return Some(format!(
                "sends HTTP to the gRPC port: use port {http}, or the protocol grpc"
            ));
        }
        if listener != "otlp-grpc" && speaks_grpc {
            return Some(format!(
                "sends gRPC to an HTTP port: use port {grpc}, or the protocol http/protobuf"
            ));
        }
        let status = match response.headers().get("grpc-status").map(|status| status.as_bytes()) {
            Some(GRPC_UNAUTHENTICATED) => StatusCode::UNAUTHORIZED,
            _ => response.status(),
        };
        match status {
            _ if !sends => None,
            StatusCode::UNAUTHORIZED => {
                Some("has no valid token: create one with `needle token create`".to_owned())
            }
            StatusCode::NOT_FOUND => {
                let path: String =
                    path.chars().filter(|c| !c.is_control()).take(PATH_CHARACTERS_MAX).collect();
                let hint = meant.map_or("use /v1/traces or /v1/logs".to_owned(), Source::hint);
                Some(format!("sends to {path}: {hint}"))
            }
            StatusCode::UNSUPPORTED_MEDIA_TYPE => {
                Some("sends an unsupported content type or compression".to_owned())
            }
            // It is to try again, and does.
            StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT => None,
            status if status.is_client_error() => Some(format!(
                "was refused with status {}{}: its own log has the reason",
                status.as_u16(),
                source
                    .filter(|_| listener == "http")
                    .map_or_else(String::new, |it| format!(" at {}", it.paths[0]))
            )),
            _ => None,
        }
    }
}

fn speaks_grpc(headers: &HeaderMap) -> bool {
    headers.get(CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"))
}

async fn observe(
    State((refused, listener)): State<(RefusedSenders, &'static str)>,
    request: Request,
    next: Next,
) -> Response {
    let peer = request.extensions().get::<Peer>().copied();
    let tenant = tenant_of(&request);
    let (path, speaks_grpc) = (request.uri().path().to_owned(), speaks_grpc(request.headers()));
    let response = next.run(request).await;
    if let Some(reason) = refused.reason(listener, &path, speaks_grpc, &response) {
        refused.add(
            (tenant, peer.map_or_else(String::new, |peer| peer.to_string())),
            listener,
            reason,
            Timestamp::now(),
        );
    }
    response
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use axum::routing::post;
    use tower::ServiceExt as _;

    use super::*;

    fn refused() -> RefusedSenders {
        RefusedSenders::new(Some([4317, 4318].map(|port| ([127, 0, 0, 1], port).into())))
    }

    async fn send(
        refused: &RefusedSenders,
        listener: &'static str,
        path: &str,
        content_type: &str,
    ) {
        let routes = Router::new()
            .route("/v1/traces", post(|| async { StatusCode::OK }))
            .route("/v1/logs", post(|| async { StatusCode::UNAUTHORIZED }))
            .route("/api/v1/sql", post(|| async { StatusCode::BAD_REQUEST }));
        let request =
            Request::post(path).header(CONTENT_TYPE, content_type).body(Body::empty()).unwrap();
        refused.watch(listener, routes).oneshot(request).await.unwrap();
    }

    #[tokio::test]
    async fn a_sender_on_the_wrong_port_is_named_with_the_right_one() {
        let refused = refused();
        send(&refused, "otlp-grpc", "/v1/traces", "application/x-protobuf").await;
        send(
            &refused,
            "otlp-http",
            "/opentelemetry.proto.collector.trace.v1.TraceService/Export",
            "application/grpc",
        )
        .await;
        send(&refused, "otlp-http", "/v1/trace", "application/json").await;
        send(&refused, "http", "/v1/logs", "application/json").await;
        send(&refused, "http", "/v1/logs", "application/json").await;
        let mut reasons: Vec<(String, u64)> =
            refused.list().into_iter().map(|sender| (sender.reason, sender.requests)).collect();
        reasons.sort();
        let starts = [
            "has no valid token",
            "sends HTTP to the gRPC port: use port 4318",
            "sends gRPC to an HTTP port: use port 4317",
            "sends to /v1/trace:",
        ];
        assert_eq!(reasons.len(), starts.len(), "{reasons:?}");
        for ((reason, requests), start) in reasons.iter().zip(starts) {
            assert!(reason.starts_with(start), "{reason}");
            assert_eq!(*requests, if start.starts_with("has") { 2 } else { 1 }, "{reason}");
        }
    }

    #[tokio::test]
    async fn accepted_requests_and_queries_are_no_refused_senders() {
        let refused = refused();
        send(&refused, "otlp-http", "/v1/traces", "application/x-protobuf").await;
        send(&refused, "http", "/api/v1/sql", "application/json").await;
        assert_eq!(refused.list(), []);
    }

    #[test]
    fn the_list_is_bounded_and_keeps_the_latest() {
        let refused = refused();
        for second in 0..=SENDERS_MAX as i64 {
            refused.add(
                (None, format!("10.0.0.{second}")),
                "http",
                "x".to_owned(),
                Timestamp::from_second(second).unwrap(),
            );
        }
        let senders = refused.list();
        assert_eq!(
            (senders.len(), senders[0].peer.as_str(), senders[SENDERS_MAX - 1].peer.as_str()),
            (SENDERS_MAX, "10.0.0.50", "10.0.0.1")
        );
    }
}
