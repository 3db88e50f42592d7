//! `GET /api/v1/journeys/time`.

use axum::response::Response;
use needle_api::TimeSpentAnswer;
use needle_query as query;
use serde::Deserialize;

use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, number, time_range};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

const JOURNEYS_MAX: usize = 100;

/// Which journeys.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct TimeSpentParameters {
    /// In the query language: journeys with a matching record; empty or `*` is every journey.
    q: Option<String>,
    /// Matching records from this time on, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// Matching records up to this time, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Read no more than this many of them, chosen at random; 100 at most.
    #[param(value_type = Option<usize>)]
    limit: Option<String>,
}

/// Where the time of the journeys with a match goes: self time by service and operation, added up.
#[utoipa::path(
    get,
    path = "/api/v1/journeys/time",
    tag = "journeys",
    params(TimeSpentParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Steps", body = TimeSpentAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "No answer in time", body = ErrorBody)
    )
)]
pub(crate) async fn time_spent(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<TimeSpentParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("time_spent", parameters.q.as_deref()).await?;
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let limit = number("limit", parameters.limit, JOURNEYS_MAX)?;
    let request = query::TimeSpentRequest { query, start, end, limit };
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.time_spent(&tenant, request)).await?;
    Ok(response::json(move || answer).await)
}
