//! `GET /api/v1/journeys/time`.

use axum::response::Response;
use needle_api::TimeSpentAnswer;
use serde::Deserialize;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter, number};
use crate::error::ApiError;

const JOURNEYS_MAX: usize = 100;

/// Which journeys.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct TimeSpentParameters {
    /// In the query language: journeys with a matching record; empty or `*` is every journey.
    q: Option<String>,
    /// Read no more than this many of them, chosen at random; 100 at most.
    #[param(value_type = Option<usize>)]
    limit: Option<String>,
}

/// Where the time of the journeys with a match goes: self time by service and operation, added up.
#[utoipa::path(
    get,
    path = "/api/v1/journeys/time",
    tag = "journeys",
    params(TimeSpentParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "Steps", body = TimeSpentAnswer))
)]
pub(crate) async fn time_spent(
    InRange(call, parameters): InRange<TimeSpentParameters>,
) -> Result<Response, ApiError> {
    let scope = call.scope("time_spent", parameters.q.as_deref()).await?;
    let limit = number("limit", parameters.limit, JOURNEYS_MAX)?;
    call.json(call.engine.time_spent(&call.tenant, scope, limit)).await
}
