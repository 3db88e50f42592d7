//! Serializes responses.

use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
pub(crate) use needle_query::blocking;
use serde::Serialize;

/// Converts and serializes a response as JSON. This happens on a blocking thread, because a journey
/// with 100,000 spans has tens of megabytes and would delay other requests.
pub(crate) async fn json<T: Serialize>(convert: impl FnOnce() -> T + Send + 'static) -> Response {
    let body =
        blocking(move || serde_json::to_vec(&convert()).expect("wire types are always JSON"));
    ([(header::CONTENT_TYPE, HeaderValue::from_static("application/json"))], body.await)
        .into_response()
}
