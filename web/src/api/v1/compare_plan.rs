//! Implements `GET /api/v1/compare/plan`.

use axum::response::Response;
use needle_api::ComparePlan;
use needle_query as query;
use serde::Deserialize;
use utoipa::IntoParams;

use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, non_empty, time_range};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// What is selected.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct PlanParameters {
    /// The query. Its steps that make a table or patterns are left out.
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Conditions on all compared records. By default a preset chooses requests, if any exist.
    of: Option<String>,
    /// The condition on the selected records, or one of the presets `failed` and `slowest`.
    #[param(required, example = "failed")]
    pick: Option<String>,
}

/// Finds the step that makes some requests slow, or the service in which they begin to fail.
#[utoipa::path(
    get,
    path = "/api/v1/compare/plan",
    tag = "fields",
    params(PlanParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The plan", body = ComparePlan),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn compare_plan(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<PlanParameters>,
) -> Result<Response, ApiError> {
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let scope =
        query::Scope { query: web.parse("compare", parameters.q.as_deref()).await?, start, end };
    let pick = non_empty(parameters.pick).ok_or_else(|| ApiError::Parameter {
        name: "pick",
        value: String::new(),
        hint: "give a condition, `failed` or `slowest`".to_owned(),
    })?;
    let of = parameters.of.unwrap_or_default();
    let plan = web.within(timeout, web.engine().compare_plan(&tenant, scope, &of, &pick)).await?;
    Ok(response::json(move || plan).await)
}
