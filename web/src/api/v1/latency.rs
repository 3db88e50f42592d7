//! `GET /api/v1/latency`.

use axum::response::Response;
use needle_api::LatencyAnswer;
use needle_query as query;
use serde::Deserialize;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter, number};
use crate::error::ApiError;

/// Which spans, and how time is divided.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct LatencyParameters {
    /// In the query language; empty or `*` is every record with a duration.
    #[param(example = "service:checkout is:root")]
    q: Option<String>,
    /// At most this many buckets of time. Default 60, maximum 10,000.
    #[param(value_type = Option<usize>, minimum = 1)]
    buckets: Option<String>,
}

/// How long matching records took, over time.
#[utoipa::path(
    get,
    path = "/api/v1/latency",
    tag = "records",
    params(LatencyParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "Numbers", body = LatencyAnswer))
)]
pub(crate) async fn latency(
    InRange(call, parameters): InRange<LatencyParameters>,
) -> Result<Response, ApiError> {
    let query::Scope { query, start, end } = call.scope("latency", parameters.q.as_deref()).await?;
    let buckets = number("buckets", parameters.buckets, usize::MAX)?;
    let request = query::HistogramRequest { query, start, end, buckets, ..Default::default() };
    call.json(call.engine.latency(&call.tenant, request)).await
}
