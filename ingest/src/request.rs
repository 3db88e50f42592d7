//! Receives a request over HTTP and stores its records, for all protocols.

use axum::extract::{Query, Request};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use http::header::{ACCEPT_ENCODING, ALLOW, CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderMap, HeaderValue, StatusCode};
use needle_storage::model::Tenant;
use needle_storage::model::UnixNanos;
use needle_storage::{BodyFormat, RawRequest};

use crate::body::{idempotency_key, receive};
use crate::compression::{Compression, EXPANSION};
use crate::error::{ACCEPTED, IngestError};
use crate::notes::note_client;
use crate::service::{ExportResult, Ingest, Transport, tenant_of};
use crate::tenant_limits::ByteReservation;

/// How the body of a request is read.
#[derive(Debug)]
pub(crate) struct Reading {
    pub(crate) format: BodyFormat,
    pub(crate) service: Option<String>,
    pub(crate) timezone: Option<String>,
    pub(crate) options: Vec<(String, String)>,
    /// The compression that the protocol has, also without `Content-Encoding`.
    pub(crate) compression: Compression,
}

impl Reading {
    pub(crate) fn of(format: BodyFormat) -> Reading {
        let (service, timezone, options) = Default::default();
        Reading { format, service, timezone, options, compression: Compression::Identity }
    }
}

/// A request whose records are durable.
pub(crate) struct Received {
    pub(crate) result: ExportResult,
    /// After decompression.
    pub(crate) body: Bytes,
    _in_flight: ByteReservation,
}

/// In the extensions of a response: why some records of the request were rejected. Most protocols
/// have no place to tell their clients.
#[derive(Clone, Debug)]
pub struct RejectedRecords(pub String);

impl Ingest {
    /// Receives a request and stores its valid records.
    pub(crate) async fn receive_http(
        &self,
        transport: Transport,
        request: Request,
        Reading { format, service, timezone, mut options, compression }: Reading,
    ) -> Result<Received, IngestError> {
        let (arrival, tenant) = (UnixNanos::now(), tenant_of(request.extensions())?);
        let _request_guard = self.begin_request()?;
        let client = request.extensions().get().copied();
        let (headers, body, _in_flight) = self.read_http(&tenant, request, compression).await?;
        let is_lines = matches!(format, BodyFormat::JsonLogs | BodyFormat::TextLogs);
        let charset = is_lines.then(|| charset_of(&headers, &body)).flatten();
        options.extend(charset.map(|label| ("encoding".to_owned(), label)));
        let mut request =
            RawRequest { tenant, format, arrival, service, timezone, options, body: body.clone() };
        note_client(&mut request, client);
        let result = self.accept(transport, request, idempotency_key(&headers)?).await?;
        Ok(Received { result, body, _in_flight })
    }

    /// Receives a body and decompresses it.
    pub(crate) async fn read_http(
        &self,
        tenant: &Tenant,
        request: Request,
        inner: Compression,
    ) -> Result<(HeaderMap, Bytes, ByteReservation), IngestError> {
        let (parts, body) = request.into_parts();
        let outer = Compression::of(&parts.headers)?;
        let mut in_flight = self.reserve_bytes_of(tenant)?;
        let body = receive(&parts.headers, body, self.settings(), 0, &mut in_flight).await?;
        if [outer, inner] == [Compression::Identity; 2] {
            return Ok((parts.headers, body, in_flight));
        }
        let limit = self.settings().request_bytes_max;
        let decompressed = self.spawn_cpu(EXPANSION * body.len(), move || {
            let mut body = outer.decompress(body, limit, &mut in_flight)?;
            // A client may name the compression of the protocol in the header.
            if inner != outer {
                body = inner.decompress(body, limit, &mut in_flight)?;
            }
            Ok((body, in_flight))
        });
        let (body, in_flight) = decompressed.await?;
        Ok((parts.headers, body, in_flight))
    }
}

/// Adds how many repeated records may have been deleted since they were stored.
pub(crate) fn with_deleted(mut response: Response, deleted: usize) -> Response {
    if deleted > 0 {
        response.headers_mut().insert("needle-deleted", deleted.into());
    }
    response
}

/// Adds what the body of the answer has no place for.
pub(crate) fn with_counts(response: Response, result: &ExportResult) -> Response {
    let mut response = with_deleted(response, result.deleted);
    if result.repeats > 0 {
        response.headers_mut().insert("needle-repeats", result.repeats.into());
    }
    if result.dropped > 0 {
        response.headers_mut().insert("needle-dropped", result.dropped.into());
    }
    if let Some(first) = result.rejections.first.first() {
        response.headers_mut().insert("needle-rejected", result.rejections.count.into());
        response.extensions_mut().insert(RejectedRecords(first.reason.clone()));
    }
    response
}

/// Gives the body of an error its status and its headers.
pub(crate) fn with_status(mut response: Response, error: &IngestError) -> Response {
    *response.status_mut() = error.http_status();
    let header = match error {
        _ if error.is_temporary() => {
            Some((RETRY_AFTER, error.retry_after_seconds(UnixNanos::now().0).into()))
        }
        IngestError::Method { .. } => Some((ALLOW, HeaderValue::from_static("POST"))),
        IngestError::Encoding(_) => Some((ACCEPT_ENCODING, HeaderValue::from_static(ACCEPTED))),
        _ => None,
    };
    if let Some((name, value)) = header {
        response.headers_mut().entry(name).or_insert(value);
    }
    response
}

pub(crate) fn json_response(status: StatusCode, body: impl Into<Bytes>) -> Response {
    (status, [(CONTENT_TYPE, "application/json")], body.into()).into_response()
}

/// The parameters of the address.
pub(crate) fn parameters(request: &Request) -> Vec<(String, String)> {
    Query::try_from_uri(request.uri()).map(|Query(pairs)| pairs).unwrap_or_default()
}

/// Returns the media type without its parameters.
pub(crate) fn media_type(headers: &HeaderMap) -> String {
    let value = headers.get(CONTENT_TYPE).map_or(&[][..], HeaderValue::as_bytes);
    let value = String::from_utf8_lossy(value);
    value.split(';').next().unwrap_or("").trim().to_ascii_lowercase()
}

/// The `charset` of the content type, for a body that is not UTF-8. Several HTTP clients name
/// ISO-8859-1 by default, whatever they send.
fn charset_of(headers: &HeaderMap, body: &[u8]) -> Option<String> {
    let content_type = headers.get(CONTENT_TYPE)?.to_str().ok()?.to_ascii_lowercase();
    let (_, rest) = content_type.split_once("charset=")?;
    let label = rest.split(';').next()?.trim_matches(['"', ' ']);
    (!label.contains("utf") && std::str::from_utf8(body).is_err()).then(|| label.to_owned())
}
