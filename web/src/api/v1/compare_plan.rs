//! Implements `GET /api/v1/compare/plan`.

use axum::response::Response;
use needle_api::ComparePlan;
use serde::Deserialize;
use utoipa::IntoParams;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter, non_empty};
use crate::error::ApiError;

/// What is selected.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct PlanParameters {
    /// The query. Its steps that make a table or patterns are left out.
    q: Option<String>,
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
    params(PlanParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "The plan", body = ComparePlan))
)]
pub(crate) async fn compare_plan(
    InRange(call, parameters): InRange<PlanParameters>,
) -> Result<Response, ApiError> {
    let scope = call.scope("compare", parameters.q.as_deref()).await?;
    let pick = non_empty(parameters.pick).ok_or_else(|| ApiError::Parameter {
        name: "pick",
        value: String::new(),
        hint: "give a condition, `failed` or `slowest`".to_owned(),
    })?;
    let of = parameters.of.unwrap_or_default();
    call.json(call.web.engine().compare_plan(&call.tenant, scope, &of, &pick)).await
}
