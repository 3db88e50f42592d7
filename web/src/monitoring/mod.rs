//! Implements the routes for monitoring the server: `/healthz`, `/readyz`, `/metrics`.

mod exposition;
mod shared_series;

use axum::Json;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use needle_query::model::Tenant;
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::routes;

use crate::access::{Access, Routes};
use crate::error::ApiError;
use crate::identity::CurrentTenant;
use crate::state::Web;

/// Adds the routes.
pub(crate) fn routes(routes: Routes) -> Routes {
    routes
        .route(Access::Open, routes!(healthz))
        .route(Access::Open, routes!(health))
        .route(Access::Open, routes!(readyz))
        .route(Access::Read, routes!(metrics))
}

/// Whether the process is running.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
struct Health {
    /// Always `ok`. A process that is not running sends no response.
    status: &'static str,
}

/// Whether the server accepts records and queries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
struct Readiness {
    /// `ready` or `not_ready`.
    status: &'static str,
    /// The reasons why the server is not ready. Empty if it is.
    reasons: Vec<String>,
    /// What is missing from all responses, although records are accepted. Absent if nothing is
    /// missing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    partial: Vec<String>,
    /// Only in a cluster: the roles of this node, such as `ingest,index`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    roles: Option<String>,
}

/// Checks whether the process is running.
#[utoipa::path(get, path = "/healthz", tag = "operation",
    responses((status = 200, description = "The process is running", body = Health)))]
async fn healthz() -> Json<Health> {
    Json(Health { status: "ok" })
}

/// An alias of `/healthz`.
#[utoipa::path(get, path = "/health", tag = "operation",
    responses((status = 200, description = "The process is running", body = Health)))]
async fn health() -> Json<Health> {
    healthz().await
}

/// Checks whether the server accepts records and queries.
#[utoipa::path(
    get,
    path = "/readyz",
    tag = "operation",
    responses((status = 200, description = "The server is ready", body = Readiness),
        (status = 503, description = "The server is not ready; `reasons` says why",
            body = Readiness))
)]
async fn readyz(web: Web) -> Response {
    let mut reasons = web.engine().not_ready();
    reasons.extend((web.refusal)());
    if web.closing().is_cancelled() {
        reasons.push("the server is shutting down".to_owned());
    }
    readiness(reasons, web.engine().not_readable(), web.roles_of_node.clone())
}

fn readiness(reasons: Vec<String>, partial: Vec<String>, roles: Option<String>) -> Response {
    match reasons.is_empty() {
        true => (StatusCode::OK, Json(Readiness { status: "ready", reasons, partial, roles }))
            .into_response(),
        false => (
            StatusCode::SERVICE_UNAVAILABLE,
            Json(Readiness { status: "not_ready", reasons, partial, roles }),
        )
            .into_response(),
    }
}

/// Returns the metrics of the process as OpenMetrics if the client accepts it, otherwise as
/// Prometheus text. Only the tenant `default` gets the series of drop rules and Kafka topics.
#[utoipa::path(
    get,
    path = "/metrics",
    tag = "operation",
    responses((status = 200, description = "Metrics", body = String, content_type = "text/plain"))
)]
async fn metrics(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    web.require_no_filter()?;
    let accept = headers.get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
    let (content_type, mut text) = exposition::write(web.registry(), accept);
    if tenant != Tenant::default() {
        text = shared_series::select(&text);
    }
    Ok(([(header::CONTENT_TYPE, content_type)], text).into_response())
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body_util::BodyExt;

    #[tokio::test]
    async fn a_server_that_is_not_ready_has_reasons() {
        assert_eq!(readiness(Vec::new(), Vec::new(), None).status(), StatusCode::OK);
        let response = readiness(vec!["the disk is full".to_owned()], Vec::new(), None);
        assert_eq!(response.status(), StatusCode::SERVICE_UNAVAILABLE);
        let body = response.into_body().collect().await.unwrap().to_bytes();
        assert_eq!(body, r#"{"status":"not_ready","reasons":["the disk is full"]}"#);
    }

    #[tokio::test]
    async fn a_server_that_replays_its_log_is_ready_and_lists_what_is_missing() {
        let response = readiness(Vec::new(), vec!["replaying the log: 3 of 9 MB".to_owned()], None);
        assert_eq!(response.status(), StatusCode::OK);
        let body = response.into_body().collect().await.unwrap().to_bytes();
        assert_eq!(
            body,
            r#"{"status":"ready","reasons":[],"partial":["replaying the log: 3 of 9 MB"]}"#
        );
    }
}
