//! Implements `GET /api/v1/suggestions`.

use axum::response::Response;
use needle_api::SuggestionsAnswer;

use super::call::InRange;
use super::parameters::{QueryParameter, RangeParameters, TimeoutParameter};
use crate::error::ApiError;

/// Tries looser searches than a query, and says which one finds more.
#[utoipa::path(
    get,
    path = "/api/v1/suggestions",
    tag = "records",
    params(QueryParameter, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "What they find", body = SuggestionsAnswer))
)]
pub(crate) async fn suggestions(
    InRange(call, parameters): InRange<QueryParameter>,
) -> Result<Response, ApiError> {
    let scope = call.scope("suggestions", parameters.q.as_deref()).await?;
    // At the timeout, the answer says which query was not tried.
    let engine = call.web.engine_within(call.timeout.allowing_partial());
    call.json(engine.suggestions(&call.tenant, scope)).await
}
