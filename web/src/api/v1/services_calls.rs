//! Implements `GET /api/v1/services/calls`.

use axum::response::Response;
use needle_api::CallsAnswer;
use needle_query::CallsRequest;
use serde::Deserialize;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter, non_empty, number};
use crate::error::ApiError;

/// Parameters of the list of calls.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct CallsParameters {
    /// The query for the calling spans. One that tests only the service and the environment is
    /// fast on any time range. An empty query and `*` match everything.
    q: Option<String>,
    /// Only the calls to the service or the target with this name: `postgresql pg-main:5432`.
    target: Option<String>,
    /// Maximum number of entries, and of further ones for background calls: 100 by default.
    #[param(value_type = Option<usize>)]
    limit: Option<String>,
}

/// Returns what services call: statements, routes, queues and models, by their total time.
#[utoipa::path(
    get,
    path = "/api/v1/services/calls",
    tag = "services",
    params(CallsParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "The calls", body = CallsAnswer))
)]
pub(crate) async fn calls(
    InRange(call, parameters): InRange<CallsParameters>,
) -> Result<Response, ApiError> {
    let request = CallsRequest {
        scope: call.scope("calls", parameters.q.as_deref()).await?,
        target: non_empty(parameters.target),
        limit: number("limit", parameters.limit, usize::MAX)?,
    };
    call.json(call.engine.calls(&call.tenant, request)).await
}
