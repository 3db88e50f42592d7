//! Defines the routes that receive records, and their error responses.

use std::sync::Arc;

use ::http::request::Parts;
use ::http::{Method, StatusCode};
use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use needle_storage::Store;
use needle_storage::model::Signal;
use prometheus_client::registry::Registry;

use crate::error::IngestError;
use crate::otlp::{grpc, grpc_health, http};
use crate::service::{Ingest, Transport, WriteTarget};
use crate::settings::IngestSettings;
use crate::sources::{SOURCES, Source};

impl Ingest {
    /// Creates an ingest service that appends to `store`. Its metrics begin with `needle_ingest_`.
    pub fn new(store: Arc<Store>, settings: IngestSettings, metrics: &mut Registry) -> Ingest {
        let ingest = Ingest::with_target(WriteTarget::Store(store), settings, metrics);
        for transport in [Transport::GRPC, Transport::HTTP_PROTOBUF, Transport::HTTP_JSON] {
            ingest.open_account(Signal::Logs, transport);
            ingest.open_account(Signal::Spans, transport);
        }
        for source in SOURCES.iter().filter(|source| !source.is_otlp()) {
            ingest.open_account(source.formats[0].0.signal(), source.transport());
        }
        ingest
    }

    /// Whether a request brings records to store, on any listener and below any path prefix.
    pub fn is_write(method: &Method, path: &str) -> bool {
        let path = path.strip_suffix('/').unwrap_or(path);
        let ends = ["/v1/logs", "/v1/traces", grpc::LOGS_EXPORT, grpc::TRACES_EXPORT];
        let is_of_source = Source::at(path).is_some_and(|source| !source.is_otlp());
        matches!(*method, Method::POST | Method::PUT)
            && (is_of_source || ends.iter().any(|end| path.ends_with(end)))
    }

    /// The routes of the OTLP/gRPC listener. Clients that do not speak gRPC get an explanation.
    pub fn grpc_routes(&self) -> Router {
        grpc::routes(self)
    }

    /// gRPC health checks for the same listener. They need no authentication.
    pub fn grpc_health_routes(&self) -> Router {
        grpc_health::routes(self)
    }

    /// The routes of the OTLP/HTTP listener.
    pub fn http_routes(&self) -> Router {
        self.routes().fallback(not_found)
    }

    /// The routes of all protocols that need the scope `ingest`.
    pub fn routes(&self) -> Router {
        let all = SOURCES.iter().filter_map(|source| source.http.as_ref());
        let routes = all.fold(Router::new(), |routes, source| routes.merge((source.routes)()));
        http::routes(self).merge(routes.with_state(self.clone()))
    }

    /// The health checks of all protocols. They need no authentication.
    pub fn open_routes(&self) -> Router {
        let all = SOURCES.iter().filter_map(|source| source.http.as_ref());
        let routes = all.fold(Router::new(), |routes, source| routes.merge((source.open_routes)()));
        routes.with_state(self.clone())
    }

    /// The response to a request that was not authenticated or authorized, in the form of its
    /// protocol: 401, 403 or 429.
    pub fn http_error_response(
        &self,
        request: &Parts,
        status: StatusCode,
        why: String,
    ) -> Response {
        let error = IngestError::denied(status, why);
        if let Some(source) = Source::at(request.uri.path()).filter(|source| !source.is_otlp()) {
            return self.refuse_http(source, &error);
        }
        self.count_rejected(http::transport_of(&request.headers), &error);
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
        self.count_rejected(Transport::GRPC, &error);
        grpc::deny(request, &error)
    }
}

async fn not_found(request: Request) -> Response {
    let path = request.uri().path();
    let Some(source) = Source::meant_by(path) else { return http::not_found(request).await };
    let error =
        IngestError::NotFound { path: path.chars().take(200).collect(), hint: source.hint() };
    http::deny(request.headers(), &error)
}
