//! Receives a request body. The size is limited before and after decompression, and by the bytes
//! that all requests together may hold in memory. The server that mounts the routes sets the time
//! limit: a body that arrives too slowly ends with an I/O error of the kind `TimedOut`.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use http::HeaderMap;
use http::header::CONTENT_LENGTH;
use http_body::Body;
use http_body_util::BodyExt as _;

use crate::body_buffer::BodyBuffer;
use crate::error::IngestError;
use crate::settings::IngestSettings;
use crate::tenant_limits::ByteReservation;

/// Receives a whole body, still compressed. The framing around it may add `framing` bytes to the
/// limit.
pub(crate) async fn receive<B>(
    headers: &HeaderMap,
    mut body: B,
    settings: &IngestSettings,
    framing: usize,
    in_flight: &mut ByteReservation,
) -> Result<Bytes, IngestError>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: Into<BoxError>,
{
    let too_large = IngestError::TooLarge { limit: settings.request_bytes_max, when: "as sent" };
    let limit = settings.request_bytes_max + framing;
    let announced = headers
        .get(CONTENT_LENGTH)
        .and_then(|value| value.to_str().ok())
        .and_then(|text| text.parse::<u64>().ok());
    if announced.is_some_and(|bytes| bytes > limit as u64) {
        return Err(too_large);
    }
    let Some(first) = next(&mut body).await? else { return Ok(Bytes::new()) };
    in_flight.grow(first.len())?;
    let Some(mut chunk) = next(&mut body).await? else {
        return Some(first).filter(|first| first.len() <= limit).ok_or(too_large);
    };
    // Chunks are copied as they arrive. Collecting them until the end would need twice the memory,
    // and each chunk keeps the read buffer that it is a part of. The reservation grows with the
    // data, not to the announced length, because a client may announce more than it sends.
    let length_max = announced.map_or(limit, |bytes| bytes as usize);
    let mut whole = BodyBuffer::new(length_max, 0);
    whole.reserve(first.len(), in_flight)?;
    whole.bytes.extend_from_slice(&first);
    drop(first);
    loop {
        if whole.bytes.len() + chunk.len() > limit {
            return Err(too_large);
        }
        whole.reserve(chunk.len(), in_flight)?;
        whole.bytes.extend_from_slice(&chunk);
        chunk = match next(&mut body).await? {
            Some(chunk) => chunk,
            None => return Ok(whole.finish()),
        };
    }
}

pub(crate) fn idempotency_key(headers: &HeaderMap) -> Result<Option<String>, IngestError> {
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

/// In the extensions of a request. The server lifts its time limit for the body when the route has
/// allowed that, which is after the client was authenticated.
#[derive(Clone, Debug, Default)]
pub struct MayStayOpen(Arc<AtomicBool>);

impl MayStayOpen {
    pub(crate) fn allow(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Whether the body may pause for any time.
    pub fn is_allowed(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Returns the next data frame of a body, or `None` at its end.
async fn next<B>(body: &mut B) -> Result<Option<Bytes>, IngestError>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: Into<BoxError>,
{
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| broken(error.into().as_ref()))?;
        if let Ok(data) = frame.into_data() {
            return Ok(Some(data));
        }
    }
    Ok(None)
}

/// Returns why a body ended early: it timed out, or the connection failed.
fn broken(error: &(dyn std::error::Error + 'static)) -> IngestError {
    let causes = std::iter::successors(Some(error), |error| error.source());
    let mut timed_out =
        causes.filter_map(|cause| cause.downcast_ref::<io::Error>()).map(io::Error::kind);
    match timed_out.any(|kind| kind == io::ErrorKind::TimedOut) {
        true => IngestError::Slow,
        false => IngestError::Broken(error.to_string()),
    }
}

#[cfg(test)]
mod tests;
