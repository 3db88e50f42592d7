//! Serializes responses.

use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use needle_api::record::{Conversion, Converted, Record};
use needle_query::RowMaker;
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

/// Serializes an answer with stored records, and with their rows if the client has asked for them.
pub(crate) async fn with_records<T: Serialize + Send + 'static>(
    answer: T,
    has_rows: bool,
) -> Response {
    let conversion: Conversion =
        if has_rows { |record| RowMaker::default().record(record) } else { Record::from };
    json(move || Converted { answer, conversion }).await
}
