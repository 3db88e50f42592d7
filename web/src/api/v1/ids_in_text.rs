//! Implements `GET /api/v1/ids/in-text`.

use axum::response::Response;
use needle_api::IdsInText;
use serde::Deserialize;
use utoipa::IntoParams;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter};
use crate::error::ApiError;

/// A pasted text.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct TextParameters {
    /// Any text of up to 32 KiB: an id, its beginning, a header, a log line, a mail.
    text: Option<String>,
}

/// Finds the stored ids in a text, whatever their format.
///
/// The time range applies only to the beginning of an id.
#[utoipa::path(
    get,
    path = "/api/v1/ids/in-text",
    tag = "journeys",
    params(TextParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "The ids", body = IdsInText))
)]
pub(crate) async fn ids_in_text(
    InRange(call, parameters): InRange<TextParameters>,
) -> Result<Response, ApiError> {
    let text = parameters.text.unwrap_or_default();
    call.json(call.web.engine().ids_in_text(&call.tenant, &text, (call.start, call.end))).await
}
