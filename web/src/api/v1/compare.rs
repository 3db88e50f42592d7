//! Implements `GET /api/v1/compare`.

use axum::response::Response;
use needle_api::CompareAnswer;
use needle_query as query;
use serde::Deserialize;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter, non_empty, number};
use crate::error::ApiError;

/// Parameters of a comparison.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct CompareParameters {
    /// The query for the selected records.
    #[param(required, example = "status:error")]
    q: Option<String>,
    /// The query for the baseline. By default, it consists of all other records in the time range.
    baseline: Option<String>,
    /// Maximum number of fields: 20 by default, up to 1,000.
    #[param(value_type = Option<usize>, minimum = 1)]
    limit: Option<String>,
}

/// Finds the fields and values that differ most between the selected records and the baseline.
#[utoipa::path(
    get,
    path = "/api/v1/compare",
    tag = "fields",
    params(CompareParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "Differences", body = CompareAnswer))
)]
pub(crate) async fn compare(
    InRange(call, parameters): InRange<CompareParameters>,
) -> Result<Response, ApiError> {
    let query::Scope { query, start, end } = call.scope("compare", parameters.q.as_deref()).await?;
    let baseline = match non_empty(parameters.baseline) {
        Some(text) => Some(call.web.parse("compare", Some(&text)).await?),
        None => None,
    };
    let limit = number("limit", parameters.limit, usize::MAX)?;
    let request = query::CompareRequest { query, baseline, start, end, limit };
    call.json(call.engine.compare(&call.tenant, request)).await
}
