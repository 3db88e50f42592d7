//! Serves OTLP/HTTP and `POST /api/v1/logs`. The body of every error is a `google.rpc.Status` in
//! the encoding of the request.

use axum::Router;
use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, Request, State};
use axum::response::Response;
use axum::routing::{any, post};
use bytes::Bytes;
use http::header::{ACCEPT_ENCODING, ALLOW, CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use needle_storage::model::Tenant;
use needle_storage::{BodyFormat, RawRequest};
use serde::Deserialize;
use serde_json::json;

use super::{discard_metrics, response, status};
use crate::body::receive;
use crate::compression::{Compression, EXPANSION};
use crate::error::{ACCEPTED, IngestError};
use crate::lines::options_of;
use crate::service::{ExportResult, Ingest, Transport, now, signal_of, tenant_of};
use crate::settings::MetricsPolicy;
use crate::tenant_limits::ByteReservation;

/// The number of rejected lines that a response lists. The others are counted in `rejected_more`.
const REJECTED_LISTED_MAX: usize = 1000;

pub(crate) fn routes(ingest: &Ingest) -> Router {
    let settings = ingest.settings();
    let mut router = otlp_routes(Router::new(), "", settings.metrics);
    if !settings.path_prefix.is_empty() {
        router = otlp_routes(router, &settings.path_prefix, settings.metrics);
    }
    for path in ["/api/v1/logs", "/api/v1/logs/"] {
        router = router.route(path, post(json_logs).fallback(wrong_method));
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

/// Returns the media type without its parameters.
fn media_type(headers: &HeaderMap) -> String {
    let value = headers.get(CONTENT_TYPE).map_or(&[][..], HeaderValue::as_bytes);
    let value = String::from_utf8_lossy(value);
    value.split(';').next().unwrap_or("").trim().to_ascii_lowercase()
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
    let transport = if encoding == Some(Encoding::Protobuf) {
        Transport::HttpProtobuf
    } else {
        Transport::HttpJson
    };
    let result = async {
        let tenant = tenant_of(request.extensions())?;
        let _request_guard = ingest.begin_request()?;
        let encoding =
            encoding.ok_or_else(|| IngestError::content_type(&media_type(request.headers())))?;
        let (_, body, in_flight) = read(&ingest, &tenant, request).await?;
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
        Some(Encoding::Protobuf) => (Transport::HttpProtobuf, protobuf),
        Some(Encoding::Json) | None => (Transport::HttpJson, json),
    };
    let known = encoding.ok_or_else(|| IngestError::content_type(&media_type(request.headers())));
    let result = match known {
        Ok(_) => accept(ingest, request, transport, format, Parameters::default()).await,
        Err(error) => Err(error),
    };
    let encoding = encoding.unwrap_or(Encoding::Json);
    match result {
        Ok(acknowledgement) => {
            let signal = signal_of(format);
            let body = match encoding {
                Encoding::Protobuf => response::protobuf(signal, &acknowledgement),
                Encoding::Json => response::json(signal, &acknowledgement),
            };
            let mut response = respond(StatusCode::OK, encoding, body);
            // The body has no place for it that exporters ignore.
            if acknowledgement.repeats > 0 {
                response.headers_mut().insert("needle-repeats", acknowledgement.repeats.into());
            }
            response
        }
        Err(error) => {
            ingest.count_rejected(transport, &error);
            error_response(&error, encoding)
        }
    }
}

/// Query parameters of `POST /api/v1/logs`.
#[derive(Debug, Default, Deserialize)]
struct Parameters {
    service: Option<String>,
    timezone: Option<String>,
    /// The others that the reader of lines knows.
    #[serde(skip)]
    options: Vec<(String, String)>,
}

impl Parameters {
    fn of(request: &Request) -> Result<Parameters, IngestError> {
        let invalid = |error: QueryRejection| IngestError::Parameter(error.to_string());
        let Query(parameters) =
            Query::<Parameters>::try_from_uri(request.uri()).map_err(invalid)?;
        let Query(pairs) = Query::try_from_uri(request.uri()).map_err(invalid)?;
        Ok(Parameters { options: options_of(pairs).map_err(IngestError::Parameter)?, ..parameters })
    }
}

/// The `charset` of the content type, for a body that is not UTF-8. Several HTTP clients name
/// ISO-8859-1 by default, whatever they send.
fn charset_of(headers: &HeaderMap, body: &[u8]) -> Option<String> {
    let content_type = headers.get(CONTENT_TYPE)?.to_str().ok()?.to_ascii_lowercase();
    let (_, rest) = content_type.split_once("charset=")?;
    let label = rest.split(';').next()?.trim_matches(['"', ' ']);
    (!label.contains("utf") && std::str::from_utf8(body).is_err()).then(|| label.to_owned())
}

async fn json_logs(State(ingest): State<Ingest>, request: Request) -> Response {
    // All JSON types share one parser, which recognizes the format of each line. `curl -d` sends
    // the type of a form for any data, and many clients send no type.
    let format = match media_type(request.headers()).as_str() {
        "application/json"
        | "application/x-ndjson"
        | "application/ndjson"
        | "application/jsonl"
        | "application/x-jsonlines"
        | "application/json-lines"
        | "application/json-seq"
        | "application/stream+json"
        | "text/json" => Ok(BodyFormat::JsonLogs),
        "text/plain"
        | "text/csv"
        | "application/octet-stream"
        | "application/x-www-form-urlencoded"
        | "" => Ok(BodyFormat::TextLogs),
        other => Err(IngestError::ContentType {
            given: other.to_owned(),
            wanted: "application/json, application/x-ndjson or text/plain",
        }),
    };
    let result = match (format, Parameters::of(&request)) {
        (Ok(format), Ok(parameters)) => {
            accept(&ingest, request, Transport::Api, format, parameters).await
        }
        (Err(error), _) | (_, Err(error)) => Err(error),
    };
    match result {
        Ok(ExportResult { accepted, repeats, rejections, warning, forms }) => {
            let listed = rejections.first.iter().take(REJECTED_LISTED_MAX);
            let rejected: Vec<_> = listed
                .map(|rejection| json!({"line": rejection.place, "reason": rejection.reason}))
                .collect();
            let more = rejections.count - rejected.len();
            let mut body = json!({"accepted": accepted, "rejected": rejected});
            if repeats > 0 {
                body["repeats"] = json!(repeats);
            }
            if more > 0 {
                body["rejected_more"] = json!(more);
            }
            if !warning.is_empty() {
                body["warning"] = json!(warning);
            }
            if !forms.is_empty() {
                body["notices"] = forms
                    .into_iter()
                    .map(|(form, count)| (form.to_owned(), json!(count)))
                    .collect();
            }
            respond(StatusCode::OK, Encoding::Json, body.to_string().into_bytes())
        }
        Err(error) => {
            ingest.count_rejected(Transport::Api, &error);
            error_response(&error, Encoding::Json)
        }
    }
}

/// Receives a request and passes it to the decoder and the store.
async fn accept(
    ingest: &Ingest,
    request: Request,
    transport: Transport,
    format: BodyFormat,
    parameters: Parameters,
) -> Result<ExportResult, IngestError> {
    let arrival = now();
    let tenant = tenant_of(request.extensions())?;
    let _request_guard = ingest.begin_request()?;
    let (headers, body, in_flight) = read(ingest, &tenant, request).await?;
    let idempotency_key = idempotency_key(&headers)?;
    let given = |text: Option<String>| text.filter(|text| !text.is_empty());
    let (service, timezone) = (given(parameters.service), given(parameters.timezone));
    let mut options = parameters.options;
    let charset = (transport == Transport::Api).then(|| charset_of(&headers, &body)).flatten();
    options.extend(charset.map(|label| ("encoding".to_owned(), label)));
    let request = RawRequest { tenant, format, arrival, service, timezone, options, body };
    let acknowledgement = ingest.accept(transport, request, idempotency_key).await;
    drop(in_flight);
    acknowledgement
}

/// Receives a body and decompresses it.
async fn read(
    ingest: &Ingest,
    tenant: &Tenant,
    request: Request,
) -> Result<(HeaderMap, Bytes, ByteReservation), IngestError> {
    let (parts, body) = request.into_parts();
    let compression = Compression::of(&parts.headers)?;
    let mut in_flight = ingest.reserve_bytes_of(tenant)?;
    let body = receive(&parts.headers, body, ingest.settings(), 0, &mut in_flight).await?;
    if compression == Compression::Identity {
        return Ok((parts.headers, body, in_flight));
    }
    let limit = ingest.settings().request_bytes_max;
    let decompressed = ingest.spawn_cpu(EXPANSION * body.len(), move || {
        let body = compression.decompress(body, limit, &mut in_flight)?;
        Ok((body, in_flight))
    });
    let (body, in_flight) = decompressed.await?;
    Ok((parts.headers, body, in_flight))
}

pub(super) fn idempotency_key(headers: &HeaderMap) -> Result<Option<String>, IngestError> {
    const KEY_BYTES_MAX: usize = 256;
    let Some(value) = headers.get("idempotency-key") else { return Ok(None) };
    match value.to_str() {
        Ok(key) if key.len() <= KEY_BYTES_MAX => {
            Ok(Some(key.to_owned()).filter(|key| !key.is_empty()))
        }
        _ => Err(IngestError::Parameter(format!(
            "idempotency-key is longer than {KEY_BYTES_MAX} bytes or not ASCII"
        ))),
    }
}

async fn wrong_method(method: Method, request: Request) -> Response {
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
    let error = IngestError::NotFound { path: path.chars().take(200).collect(), hint };
    error_response(&error, Encoding::of(request.headers()).unwrap_or(Encoding::Json))
}

/// The response to a request that was not authenticated or authorized.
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
    let seconds = error.retry_after_seconds(now().0);
    let body = match encoding {
        Encoding::Protobuf => status::protobuf(error, seconds),
        Encoding::Json => status::json(error, seconds),
    };
    let mut response = respond(error.http_status(), encoding, body);
    let headers = response.headers_mut();
    if error.is_temporary() {
        headers.insert(RETRY_AFTER, HeaderValue::from(seconds));
    }
    match error {
        IngestError::Method { .. } => drop(headers.insert(ALLOW, HeaderValue::from_static("POST"))),
        IngestError::Encoding(_) => {
            drop(headers.insert(ACCEPT_ENCODING, HeaderValue::from_static(ACCEPTED)));
        }
        _ => {}
    }
    response
}
