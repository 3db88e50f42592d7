//! Implements `GET /api/v1/errors`.

use axum::response::Response;
use needle_api::ErrorsAnswer;
use serde::Deserialize;
use utoipa::IntoParams;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter, number};
use crate::error::ApiError;

/// Which errors.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ErrorsParameters {
    /// The query. Its steps that make a table or patterns are left out.
    q: Option<String>,
    /// Maximum number of groups: 50 by default, at most 1,000.
    #[param(value_type = Option<usize>, minimum = 1)]
    limit: Option<String>,
    /// Maximum number of buckets in a trend.
    #[param(value_type = Option<usize>, minimum = 1)]
    buckets: Option<String>,
}

/// Lists errors in groups, the most frequent first.
#[utoipa::path(
    get,
    path = "/api/v1/errors",
    tag = "records",
    params(ErrorsParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "The groups", body = ErrorsAnswer))
)]
pub(crate) async fn errors(
    InRange(call, parameters): InRange<ErrorsParameters>,
) -> Result<Response, ApiError> {
    let scope = call.scope("errors", parameters.q.as_deref()).await?;
    let limit = number("limit", parameters.limit, usize::MAX)?;
    let buckets = number("buckets", parameters.buckets, usize::MAX)?;
    call.json(call.engine.errors(&call.tenant, scope, limit, buckets)).await
}
