//! Defines the routes that receive records, and their error responses.

use ::http::request::Parts;
use ::http::{Method, StatusCode};
use axum::response::Response;

use crate::error::IngestError;
use crate::otlp::{grpc, grpc_health, http};
use crate::service::{Ingest, Transport};

impl Ingest {
    /// Whether a request brings records to store, on any listener and below any path prefix.
    pub fn is_write(method: &Method, path: &str) -> bool {
        let path = path.strip_suffix('/').unwrap_or(path);
        let ends = ["/v1/logs", "/v1/traces", grpc::LOGS_EXPORT, grpc::TRACES_EXPORT];
        method == Method::POST && ends.iter().any(|end| path.ends_with(end))
    }

    /// The routes of the OTLP/gRPC listener. Clients that do not speak gRPC get an explanation.
    pub fn grpc_routes(&self) -> axum::Router {
        grpc::routes(self)
    }

    /// gRPC health checks for the same listener. They need no authentication.
    pub fn grpc_health_routes(&self) -> axum::Router {
        grpc_health::routes(self)
    }

    /// The routes of the OTLP/HTTP listener (protobuf and JSON).
    pub fn http_routes(&self) -> axum::Router {
        self.routes().fallback(http::not_found)
    }

    /// `POST /api/v1/logs`, `/v1/logs` and `/v1/traces`, for a listener that has other routes too.
    pub fn routes(&self) -> axum::Router {
        http::routes(self)
    }

    /// The OTLP/HTTP response to a request that was not authenticated or authorized: 401, 403 or
    /// 429.
    pub fn http_error_response(
        &self,
        request: &Parts,
        status: StatusCode,
        why: String,
    ) -> Response {
        let error = IngestError::denied(status, why);
        self.count_rejected(Transport::of_http(&request.headers, request.uri.path()), &error);
        http::deny(&request.headers, &error)
    }

    /// The OTLP/gRPC response to a request that was not authenticated or authorized.
    pub fn grpc_error_response(
        &self,
        request: &Parts,
        status: StatusCode,
        why: String,
    ) -> Response {
        let error = IngestError::denied(status, why);
        self.count_rejected(Transport::Grpc, &error);
        grpc::deny(request, &error)
    }
}
