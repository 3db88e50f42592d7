//! Implements `GET /api/v1/ids/in-text`.

use axum::response::Response;
use needle_api::IdsInText;
use serde::Deserialize;
use utoipa::IntoParams;

use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, time_range};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// A pasted text.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct TextParameters {
    /// Any text of up to 32 KiB: an id, its beginning, a header, a log line, a mail.
    text: Option<String>,
    /// The beginning of an id is looked for from this time on: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// And up to this time, exclusive.
    end: Option<String>,
}

/// Finds the stored ids in a text, whatever their format.
#[utoipa::path(
    get,
    path = "/api/v1/ids/in-text",
    tag = "journeys",
    params(TextParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The ids", body = IdsInText),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn ids_in_text(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<TextParameters>,
) -> Result<Response, ApiError> {
    let range = time_range(parameters.start, parameters.end)?;
    let text = parameters.text.unwrap_or_default();
    let answer = web.within(timeout, web.engine().ids_in_text(&tenant, &text, range)).await?;
    Ok(response::json(move || answer).await)
}
