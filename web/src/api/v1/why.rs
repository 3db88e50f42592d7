//! `GET /api/v1/why`.

use axum::response::Response;
use needle_api::WhyAnswer;
use needle_query as query;
use serde::Deserialize;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter, point};
use crate::error::ApiError;

/// Which requests, and which times.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct WhyParameters {
    /// In the query language: the requests with a matching record, such as `env:production`.
    q: Option<String>,
    /// Start of a time without the incident. Without a baseline, the server looks for one.
    baseline_start: Option<String>,
    /// Its end, exclusive; `start` by default.
    baseline_end: Option<String>,
}

/// The root causes of the incidents of a time range, with the evidence.
#[utoipa::path(
    get,
    path = "/api/v1/why",
    tag = "services",
    params(WhyParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "Causes", body = WhyAnswer))
)]
pub(crate) async fn why(
    InRange(call, parameters): InRange<WhyParameters>,
) -> Result<Response, ApiError> {
    let query::Scope { query, start, end } = call.scope("why", parameters.q.as_deref()).await?;
    let end = end.or_else(|| call.web.settings().end_of_files(start));
    let baseline_start = point("baseline_start", parameters.baseline_start)?;
    let baseline_end = point("baseline_end", parameters.baseline_end)?;
    let request = query::WhyRequest { query, start, end, baseline_start, baseline_end };
    call.json(call.engine.why(&call.tenant, request)).await
}
