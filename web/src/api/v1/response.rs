//! Serializes responses.

use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;

/// Converts and serializes a response as JSON. This happens on a blocking thread, because a journey
/// with 100,000 spans has tens of megabytes and would delay other requests.
pub(crate) async fn json<T: Serialize>(convert: impl FnOnce() -> T + Send + 'static) -> Response {
    let body =
        blocking(move || serde_json::to_vec(&convert()).expect("wire types are always JSON"));
    ([(header::CONTENT_TYPE, HeaderValue::from_static("application/json"))], body.await)
        .into_response()
}

/// Runs work that blocks where it holds up no other request.
pub(crate) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let done = tokio::task::spawn_blocking(work).await;
    // The task is never cancelled, so this is a panic. It is passed on to the request.
    done.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
}
