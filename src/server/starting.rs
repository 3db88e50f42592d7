//! Answers requests while a node waits for its cluster. No token can be checked yet, so these
//! routes serve nothing but the state of the start.

use axum::http::{StatusCode, header};
use axum::routing::get;
use axum::{Json, Router};
use serde_json::json;
use tokio::sync::watch;

use super::auth::ProtectedRouter;

/// `/healthz` and `/readyz` as a running server has them, and 503 for all else. Clients of gRPC
/// take that as `UNAVAILABLE` and retry
/// (<https://github.com/grpc/grpc/blob/master/doc/http-grpc-status-mapping.md>).
pub(crate) fn routes(reason: watch::Receiver<String>) -> ProtectedRouter {
    let readiness = move || {
        let body = json!({"status": "not_ready", "reasons": [*reason.borrow()]});
        async { (StatusCode::SERVICE_UNAVAILABLE, Json(body)) }
    };
    let refusal = async || {
        let message = "the node waits for its catalog or its object store: retry, or see /readyz";
        let body = json!({"error": {"code": "storage", "message": message}});
        (StatusCode::SERVICE_UNAVAILABLE, [(header::RETRY_AFTER, "1")], Json(body))
    };
    let health = get(async || Json(json!({"status": "ok"})));
    let routes = Router::new()
        .route("/healthz", health.clone())
        .route("/health", health)
        .route("/readyz", get(readiness))
        .fallback(refusal);
    ProtectedRouter::checked(routes)
}
