//! Implements `GET /api/v1/services/graph`.

use axum::response::Response;
use needle_api::GraphAnswer;
use needle_query as query;
use serde::Deserialize;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter, boolean};
use crate::error::ApiError;

/// Parameters of the service graph.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct GraphParameters {
    /// The query. A call is included if its calling or called span matches. An inferred call is
    /// included if its journey has a match. An empty query and `*` match everything.
    q: Option<String>,
    /// Whether the percentiles of a large time range may come from precomputed sketches. That is
    /// much faster, and their error is at most 0.4 %. Counts stay exact. False by default.
    #[param(value_type = Option<bool>)]
    approximate: Option<String>,
    /// Whether a peer is named by its target, such as `postgresql pg-main:5432`. By default it is
    /// named by its host, so a database and a cache on one host are one node.
    #[param(value_type = Option<bool>)]
    targets: Option<String>,
}

/// Returns the service graph: which services call each other, with rates, errors and latencies.
///
/// The time range applies to the start of a call.
#[utoipa::path(
    get,
    path = "/api/v1/services/graph",
    tag = "services",
    params(GraphParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "Services and their calls", body = GraphAnswer))
)]
pub(crate) async fn graph(
    InRange(call, parameters): InRange<GraphParameters>,
) -> Result<Response, ApiError> {
    let query::Scope { query, start, end } = call.scope("graph", parameters.q.as_deref()).await?;
    let approximate = boolean("approximate", parameters.approximate, false)?;
    let request = query::ServicesRequest { query, start, end, approximate };
    let naming = match boolean("targets", parameters.targets, false)? {
        true => query::PeerNaming::Targets,
        false => query::PeerNaming::Hosts,
    };
    call.json(call.engine.graph(&call.tenant, request, naming)).await
}
