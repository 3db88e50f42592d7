//! Implements `GET /api/v1/services/graph`.

use axum::response::Response;
use needle_api::GraphAnswer;
use needle_query as query;
use serde::Deserialize;

use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, boolean, time_range};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Parameters of the service graph.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct GraphParameters {
    /// The query. A call is included if its calling or called span matches. An inferred call is
    /// included if its journey has a match. An empty query and `*` match everything.
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds. It applies to the start of
    /// a call.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Whether the percentiles of a large time range may come from precomputed sketches. That is
    /// much faster, and their error is at most 0.4 %. Counts stay exact. False by default.
    #[param(value_type = Option<bool>)]
    approximate: Option<String>,
}

/// Returns the service graph: which services call each other, with rates, errors and latencies.
#[utoipa::path(
    get,
    path = "/api/v1/services/graph",
    tag = "services",
    params(GraphParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Services and their calls", body = GraphAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn graph(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<GraphParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("graph", parameters.q.as_deref()).await?;
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let approximate = boolean("approximate", parameters.approximate, false)?;
    let request = query::GraphRequest { query, start, end, approximate };
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.graph(&tenant, request)).await?;
    Ok(response::json(move || answer).await)
}
