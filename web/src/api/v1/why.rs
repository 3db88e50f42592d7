//! `GET /api/v1/why`.

use axum::response::Response;
use needle_api::WhyAnswer;
use needle_query as query;
use serde::Deserialize;

use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, point, time_range};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Which requests, and which times.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct WhyParameters {
    /// In the query language: the requests with a matching record, such as `env:production`.
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Start of a time without the trouble. Without a baseline, the server looks for one.
    baseline_start: Option<String>,
    /// Its end, exclusive; `start` by default.
    baseline_end: Option<String>,
}

/// The services in which the trouble of a time range began, with the evidence.
#[utoipa::path(
    get,
    path = "/api/v1/why",
    tag = "services",
    params(WhyParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Causes", body = WhyAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "No answer in time", body = ErrorBody)
    )
)]
pub(crate) async fn why(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<WhyParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("why", parameters.q.as_deref()).await?;
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let baseline_start = point("baseline_start", parameters.baseline_start)?;
    let baseline_end = point("baseline_end", parameters.baseline_end)?;
    let request = query::WhyRequest { query, start, end, baseline_start, baseline_end };
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.why(&tenant, request)).await?;
    Ok(response::json(move || answer).await)
}
