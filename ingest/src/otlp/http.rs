//! Serves OTLP/HTTP. The body of every error is a `google.rpc.Status` in
//! the encoding of the request.

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::Response;
use axum::routing::{any, post};
use bytes::Bytes;
use http::header::{CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use needle_storage::BodyFormat;
use needle_storage::model::UnixNanos;

use super::{discard_metrics, response, status};
use crate::compression::Compression;
use crate::error::IngestError;
use crate::request::{Reading, media_type, with_counts, with_status};
use crate::service::{Ingest, Transport, tenant_of};
use crate::settings::MetricsPolicy;

pub(crate) fn routes(ingest: &Ingest) -> Router {
    let settings = ingest.settings();
    let mut router = otlp_routes(Router::new(), "", settings.metrics);
    if !settings.path_prefix.is_empty() {
        router = otlp_routes(router, &settings.path_prefix, settings.metrics);
    }
    // Loki 3 takes logs here. With this prefix, the route exists already.
    if settings.path_prefix != "/otlp" {
        router = router.route("/otlp/v1/logs", post(logs).fallback(wrong_method));
    }
    router.with_state(ingest.clone())
}

/// Adds the OTLP paths below `prefix`, with and without a trailing slash. Other paths below it
/// return an OTLP error.
fn otlp_routes(mut router: Router<Ingest>, prefix: &str, metrics: MetricsPolicy) -> Router<Ingest> {
    for slash in ["", "/"] {
        router = router
            .route(&format!("{prefix}/v1/logs{slash}"), post(logs).fallback(wrong_method))
            .route(&format!("{prefix}/v1/traces{slash}"), post(traces).fallback(wrong_method));
        if metrics != MetricsPolicy::Refuse {
            router = router.route(
                &format!("{prefix}/v1/metrics{slash}"),
                post(discard_metrics).fallback(wrong_method),
            );
        }
    }
    router
        .route(&format!("{prefix}/v1/{{*rest}}"), any(not_found))
        .route(&format!("{prefix}/v1development/{{*rest}}"), any(not_found))
}

/// The encoding of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Encoding {
    Protobuf,
    Json,
}

impl Encoding {
    fn content_type(self) -> HeaderValue {
        HeaderValue::from_static(match self {
            Encoding::Protobuf => "application/x-protobuf",
            Encoding::Json => "application/json",
        })
    }

    /// Returns the encoding of an OTLP request, or `None` for any other content type.
    fn of(headers: &HeaderMap) -> Option<Encoding> {
        match media_type(headers).as_str() {
            "application/x-protobuf" | "application/protobuf" => Some(Encoding::Protobuf),
            "application/json" => Some(Encoding::Json),
            _ => None,
        }
    }
}

/// The transport of a request by its content type.
pub(crate) fn transport_of(headers: &HeaderMap) -> Transport {
    match Encoding::of(headers) {
        Some(Encoding::Protobuf) => Transport::HTTP_PROTOBUF,
        _ => Transport::HTTP_JSON,
    }
}

async fn logs(State(ingest): State<Ingest>, request: Request) -> Response {
    export(&ingest, request, BodyFormat::OtlpLogsProtobuf, BodyFormat::OtlpLogsJson).await
}

async fn traces(State(ingest): State<Ingest>, request: Request) -> Response {
    export(&ingest, request, BodyFormat::OtlpTracesProtobuf, BodyFormat::OtlpTracesJson).await
}

/// Accepts metrics and discards them.
async fn discard_metrics(State(ingest): State<Ingest>, request: Request) -> Response {
    let encoding = Encoding::of(request.headers());
    let transport = transport_of(request.headers());
    let result = async {
        let tenant = tenant_of(request.extensions())?;
        let _request_guard = ingest.begin_request()?;
        let encoding =
            encoding.ok_or_else(|| IngestError::content_type(&media_type(request.headers())))?;
        let (_, body, in_flight) =
            ingest.read_http(&tenant, request, Compression::Identity).await?;
        let points = ingest.spawn_cpu(body.len(), move || match encoding {
            Encoding::Protobuf => Ok(discard_metrics::data_points(&body)?),
            Encoding::Json => Ok(discard_metrics::json_data_points(&body)?),
        });
        let points = points.await?;
        drop(in_flight);
        Ok(ingest.count_discarded(points))
    };
    match (result.await, encoding.unwrap_or(Encoding::Json)) {
        (Ok(points), Encoding::Protobuf) => {
            respond(StatusCode::OK, Encoding::Protobuf, discard_metrics::protobuf(points))
        }
        (Ok(points), Encoding::Json) => {
            respond(StatusCode::OK, Encoding::Json, discard_metrics::json(points))
        }
        (Err(error), encoding) => {
            ingest.count_rejected(transport, &error);
            error_response(&error, encoding)
        }
    }
}

async fn export(
    ingest: &Ingest,
    request: Request,
    protobuf: BodyFormat,
    json: BodyFormat,
) -> Response {
    let encoding = Encoding::of(request.headers());
    let (transport, format) = match encoding {
        Some(Encoding::Protobuf) => (Transport::HTTP_PROTOBUF, protobuf),
        Some(Encoding::Json) | None => (Transport::HTTP_JSON, json),
    };
    let known = encoding.ok_or_else(|| IngestError::content_type(&media_type(request.headers())));
    let result = match known {
        Ok(_) => ingest.receive_http(transport, request, Reading::of(format)).await,
        Err(error) => Err(error),
    };
    let encoding = encoding.unwrap_or(Encoding::Json);
    match result.and_then(|received| received.result.usable("number")) {
        Ok(acknowledgement) => {
            let signal = format.signal();
            let body = match encoding {
                Encoding::Protobuf => response::protobuf(signal, &acknowledgement),
                Encoding::Json => response::json(signal, &acknowledgement),
            };
            with_counts(respond(StatusCode::OK, encoding, body), &acknowledgement)
        }
        Err(error) => {
            ingest.count_rejected(transport, &error);
            error_response(&error, encoding)
        }
    }
}

pub(crate) async fn wrong_method(method: Method, request: Request) -> Response {
    let error =
        IngestError::Method { method: method.to_string(), path: request.uri().path().to_owned() };
    error_response(&error, Encoding::of(request.headers()).unwrap_or(Encoding::Json))
}

/// The response for every unknown path.
pub(crate) async fn not_found(request: Request) -> Response {
    let path = request.uri().path();
    let hint = if path.contains("/v1/metrics") || path.contains("/v1development") {
        "needle stores logs and traces; disable this exporter"
    } else if path == "/" {
        "end OTEL_EXPORTER_OTLP_LOGS_ENDPOINT with /v1/logs and \
         OTEL_EXPORTER_OTLP_TRACES_ENDPOINT with /v1/traces, which exporters use unchanged, or set \
         OTEL_EXPORTER_OTLP_ENDPOINT"
    } else {
        "send OTLP to /v1/logs or /v1/traces, JSON or text lines to /api/v1/logs"
    };
    let error =
        IngestError::NotFound { path: path.chars().take(200).collect(), hint: hint.to_owned() };
    error_response(&error, Encoding::of(request.headers()).unwrap_or(Encoding::Json))
}

/// The response to a request that was refused.
pub(crate) fn deny(headers: &HeaderMap, error: &IngestError) -> Response {
    error_response(error, Encoding::of(headers).unwrap_or(Encoding::Json))
}

fn respond(status: StatusCode, encoding: Encoding, body: Vec<u8>) -> Response {
    let mut response = Response::new(Body::from(Bytes::from(body)));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, encoding.content_type());
    response
}

fn error_response(error: &IngestError, encoding: Encoding) -> Response {
    let seconds = error.retry_after_seconds(UnixNanos::now().0);
    let body = match encoding {
        Encoding::Protobuf => status::protobuf(error, seconds),
        Encoding::Json => status::json(error, seconds),
    };
    let mut response = respond(error.http_status(), encoding, body);
    if error.is_temporary() {
        response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(seconds));
    }
    with_status(response, error)
}
