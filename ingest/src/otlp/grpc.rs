//! Serves OTLP/gRPC: the `Export` methods. Each call has one message. Framing and compression are
//! handled here with the code and limits of HTTP bodies, because tonic's own code reads only the
//! first member of a gzip stream and returns status codes that OTLP clients handle differently.

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use bytes::{BufMut, Bytes, BytesMut};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, StatusCode, Version};
use http_body_util::{BodyExt as _, Full};
use needle_storage::model::UnixNanos;
use needle_storage::model::{Signal, Tenant};
use needle_storage::{BodyFormat, RawRequest};

use super::{discard_metrics, response, status};
use crate::body::{idempotency_key, receive};
use crate::compression::{Compression, EXPANSION};
use crate::error::IngestError;
use crate::notes::note_client;
use crate::service::{Ingest, Transport, tenant_of};
use crate::settings::MetricsPolicy;
use crate::tenant_limits::ByteReservation;

pub(crate) const LOGS_EXPORT: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";
pub(crate) const TRACES_EXPORT: &str =
    "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
const METRICS_EXPORT: &str = "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export";

/// The header of a gRPC message: one byte of flags and four of length.
const FRAME_BYTES: usize = 5;
const ENCODINGS: HeaderValue = HeaderValue::from_static("gzip,zstd,snappy,deflate,lz4,identity");

pub(crate) fn routes(ingest: &Ingest) -> Router {
    let mut router = Router::new()
        .route(LOGS_EXPORT, any(|ingest, request| export(ingest, request, Signal::Logs)))
        .route(TRACES_EXPORT, any(|ingest, request| export(ingest, request, Signal::Spans)));
    if ingest.settings().metrics != MetricsPolicy::Refuse {
        router = router.route(METRICS_EXPORT, any(discard_metrics));
    }
    router.fallback(unknown_method).with_state(ingest.clone())
}

async fn export(State(ingest): State<Ingest>, request: Request, signal: Signal) -> Response {
    if !is_grpc(&request) {
        return not_grpc();
    }
    respond(&ingest, accept(&ingest, request, signal).await)
}

async fn discard_metrics(State(ingest): State<Ingest>, request: Request) -> Response {
    if !is_grpc(&request) {
        return not_grpc();
    }
    let result = async {
        let tenant = tenant_of(request.extensions())?;
        let _request_guard = ingest.begin_request()?;
        let (_, message, in_flight) = read(&ingest, &tenant, request).await?;
        let points = ingest
            .spawn_cpu(message.len(), move || Ok(discard_metrics::data_points(&message)?))
            .await?;
        drop(in_flight);
        Ok(discard_metrics::protobuf(ingest.count_discarded(points)))
    };
    respond(&ingest, result.await)
}

async fn accept(ingest: &Ingest, request: Request, signal: Signal) -> Result<Vec<u8>, IngestError> {
    let arrival = UnixNanos::now();
    let tenant = tenant_of(request.extensions())?;
    let _request_guard = ingest.begin_request()?;
    let client = request.extensions().get().copied();
    let (headers, body, in_flight) = read(ingest, &tenant, request).await?;
    let key = idempotency_key(&headers)?;
    let format = match signal {
        Signal::Logs => BodyFormat::OtlpLogsProtobuf,
        Signal::Spans => BodyFormat::OtlpTracesProtobuf,
    };
    let mut request = RawRequest {
        tenant,
        format,
        arrival,
        service: None,
        timezone: None,
        options: Vec::new(),
        body,
    };
    note_client(&mut request, client);
    let acknowledgement = ingest.accept(Transport::GRPC, request, key).await?.usable("number")?;
    drop(in_flight);
    Ok(response::protobuf(signal, &acknowledgement))
}

/// Receives the message of a call and decompresses it.
async fn read(
    ingest: &Ingest,
    tenant: &Tenant,
    request: Request,
) -> Result<(HeaderMap, Bytes, ByteReservation), IngestError> {
    let (parts, body) = request.into_parts();
    let compression = Compression::named(parts.headers.get("grpc-encoding"))?;
    let mut in_flight = ingest.reserve_bytes_of(tenant)?;
    let limit = ingest.settings().request_bytes_max;
    let framed =
        receive(&parts.headers, body, ingest.settings(), FRAME_BYTES, &mut in_flight).await?;
    let (compressed, message) = unframe(framed, limit)?;
    if !compressed {
        return Ok((parts.headers, message, in_flight));
    }
    if compression == Compression::Identity {
        return Err(IngestError::Frame(
            "the message is compressed but grpc-encoding is missing".to_owned(),
        ));
    }
    let decompressed = ingest.spawn_cpu(EXPANSION * message.len(), move || {
        let message = compression.decompress(message, limit, &mut in_flight)?;
        Ok((message, in_flight))
    });
    let (message, in_flight) = decompressed.await?;
    Ok((parts.headers, message, in_flight))
}

/// Returns the message of a unary call, and whether it is compressed.
pub(super) fn unframe(mut framed: Bytes, limit: usize) -> Result<(bool, Bytes), IngestError> {
    let Some((head, _)) = framed.split_first_chunk::<FRAME_BYTES>() else {
        return Err(IngestError::Frame(format!(
            "expected one message, got {} bytes",
            framed.len()
        )));
    };
    let [flags, length @ ..] = *head;
    let length = u32::from_be_bytes(length) as usize;
    let compressed = match flags {
        0 => false,
        1 => true,
        _ => {
            return Err(IngestError::Frame(format!(
                "the compressed flag is {flags:#04x}, expected 0 or 1"
            )));
        }
    };
    if length > limit {
        return Err(IngestError::TooLarge { limit, when: "as sent" });
    }
    let message = framed.split_off(FRAME_BYTES);
    if message.len() != length {
        return Err(IngestError::Frame(format!(
            "the header announces {length} bytes, but {} were sent",
            message.len()
        )));
    }
    Ok((compressed, message))
}

fn respond(ingest: &Ingest, result: Result<Vec<u8>, IngestError>) -> Response {
    match result {
        Ok(message) => message_response(&message),
        Err(error) => {
            ingest.count_rejected(Transport::GRPC, &error);
            let mut response = grpc_status(&error).into_http::<Body>();
            if matches!(error, IngestError::Encoding(_)) {
                response.headers_mut().insert("grpc-accept-encoding", ENCODINGS);
            }
            response
        }
    }
}

/// Builds the response of a successful call.
pub(super) fn message_response(message: &[u8]) -> Response {
    let mut frame = BytesMut::with_capacity(FRAME_BYTES + message.len());
    frame.put_u8(0);
    frame.put_u32(message.len() as u32);
    frame.put_slice(message);
    let trailers = HeaderMap::from_iter([(
        http::HeaderName::from_static("grpc-status"),
        HeaderValue::from_static("0"),
    )]);
    let body = Full::new(frame.freeze()).with_trailers(std::future::ready(Some(Ok(trailers))));
    let mut response = Response::new(Body::new(body));
    response
        .headers_mut()
        .insert(http::header::CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    response
}

/// Builds the gRPC status of an error, with its details.
fn grpc_status(error: &IngestError) -> tonic::Status {
    status::grpc(error, error.retry_after_seconds(UnixNanos::now().0))
}

async fn unknown_method(request: Request) -> Response {
    if !is_grpc(&request) {
        return not_grpc();
    }
    let path: String = request.uri().path().chars().take(200).collect();
    let message = format!(
        "method {path} is not supported: needle stores logs and traces, disable this exporter"
    );
    tonic::Status::unimplemented(message).into_http()
}

/// The response to a call that was not authenticated or authorized.
pub(crate) fn deny(request: &Parts, error: &IngestError) -> Response {
    match speaks_grpc(request.version, &request.headers) {
        true => grpc_status(error).into_http(),
        false => not_grpc(),
    }
}

pub(super) fn is_grpc(request: &Request) -> bool {
    speaks_grpc(request.version(), request.headers())
}

fn speaks_grpc(version: Version, headers: &HeaderMap) -> bool {
    let content_type =
        headers.get(http::header::CONTENT_TYPE).map_or(&[][..], HeaderValue::as_bytes);
    version >= Version::HTTP_2 && content_type.starts_with(b"application/grpc")
}

/// Explains the port to clients that do not speak gRPC.
pub(super) fn not_grpc() -> Response {
    let words = "this port accepts OTLP/gRPC only: send OTLP/HTTP to the otlp-http port (default \
                 4318), or set the protocol of the exporter to grpc\n";
    (StatusCode::UNSUPPORTED_MEDIA_TYPE, words).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_one_whole_message() {
        assert_eq!(
            unframe(Bytes::from_static(b"\x01\0\0\0\x02ab"), 2).unwrap(),
            (true, Bytes::from_static(b"ab"))
        );
        assert!(matches!(
            unframe(Bytes::from_static(b"\0\0\0\0\x03abc"), 2),
            Err(IngestError::TooLarge { limit: 2, .. })
        ));
        for framed in [&b""[..], b"\0\0\0\0", b"\0\0\0\0\x03ab", b"\0\0\0\0\x01ab", b"\x02\0\0\0\0"]
        {
            assert!(
                matches!(unframe(Bytes::copy_from_slice(framed), 9), Err(IngestError::Frame(_))),
                "{framed:?}"
            );
        }
    }
}
