//! Answers a request in the form of its protocol.

use axum::extract::Request;
use axum::response::{IntoResponse as _, Response};

use crate::error::IngestError;
use crate::request::{Reading, with_counts, with_status};
use crate::service::{ExportResult, Ingest};
use crate::sources::source::Source;

impl Ingest {
    /// Stores the records of a request. The answer is `success` unless none of them is valid.
    pub(crate) async fn answer_http(
        &self,
        source: &Source,
        request: Request,
        reading: Reading,
        success: impl FnOnce(&ExportResult) -> Response,
    ) -> Response {
        let received = self.receive_http(source.transport(), request, reading).await;
        match received.and_then(|received| received.result.usable("record")) {
            Ok(result) => with_counts(success(&result), &result),
            Err(error) => self.refuse_http(source, &error),
        }
    }

    /// Counts a request that was refused, and answers it in the form of its protocol.
    pub(crate) fn refuse_http(&self, source: &Source, error: &IngestError) -> Response {
        self.count_rejected(source.transport(), error);
        let body =
            source.http.as_ref().map_or_else(|| plain_refusal(error), |it| (it.refusal)(error));
        with_status(body, error)
    }
}

/// An error as one line of text.
pub(crate) fn plain_refusal(error: &IngestError) -> Response {
    format!("{error}\n").into_response()
}

/// The answer to a method that a path does not have.
pub(crate) async fn wrong_method(request: Request) -> Response {
    let (method, path) = (request.method().to_string(), request.uri().path().to_owned());
    let error = IngestError::Method { method, path };
    with_status(plain_refusal(&error), &error)
}
