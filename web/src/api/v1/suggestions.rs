//! Implements `GET /api/v1/suggestions`.

use axum::response::Response;
use needle_api::SuggestionsAnswer;
use serde::Deserialize;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter, boolean};
use crate::error::ApiError;

#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct SuggestionsParameters {
    /// The query. An empty one and `*` match everything.
    q: Option<String>,
    /// Whether the client shows the answer of `errors`; `false` by default.
    #[param(value_type = Option<bool>)]
    errors: Option<String>,
}

/// Tries looser searches than a query, and says which one finds more.
#[utoipa::path(
    get,
    path = "/api/v1/suggestions",
    tag = "records",
    params(SuggestionsParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "What they find", body = SuggestionsAnswer))
)]
pub(crate) async fn suggestions(
    InRange(call, parameters): InRange<SuggestionsParameters>,
) -> Result<Response, ApiError> {
    let scope = call.scope("suggestions", parameters.q.as_deref()).await?;
    // At the timeout, the answer says which query was not tried.
    let engine = call.web.engine_within(call.timeout.allowing_partial());
    if boolean("errors", parameters.errors, false)? {
        return call.json(engine.suggestions_beside_errors(&call.tenant, scope)).await;
    }
    call.json(engine.suggestions(&call.tenant, scope)).await
}
