//! `GET /api/v1/latency`.

use axum::response::Response;
use needle_api::LatencyAnswer;
use needle_query as query;
use serde::Deserialize;

use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, number, time_range};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Which spans, and how time is divided.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct LatencyParameters {
    /// In the query language; empty or `*` is every record with a duration.
    #[param(example = "service:checkout is:root")]
    q: Option<String>,
    /// From this time on, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// Up to this time, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// At most this many buckets of time. Default 60, maximum 10,000.
    #[param(value_type = Option<usize>, minimum = 1)]
    buckets: Option<String>,
}

/// How long matching records took, over time.
#[utoipa::path(
    get,
    path = "/api/v1/latency",
    tag = "records",
    params(LatencyParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Numbers", body = LatencyAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "No answer in time", body = ErrorBody)
    )
)]
pub(crate) async fn latency(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<LatencyParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("latency", parameters.q.as_deref()).await?;
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let buckets = number("buckets", parameters.buckets, usize::MAX)?;
    let request = query::LatencyRequest { query, start, end, buckets };
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.latency(&tenant, request)).await?;
    Ok(response::json(move || answer).await)
}
