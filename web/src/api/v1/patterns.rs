//! Implements `GET /api/v1/patterns`.

use axum::response::Response;
use needle_api::PatternsAnswer;
use needle_query as query;
use serde::Deserialize;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter, number, point};
use crate::error::ApiError;

/// Parameters for the patterns of log messages.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct PatternsParameters {
    /// The query, optionally with `| patterns` at the end. An empty one and `*` match everything.
    q: Option<String>,
    /// Maximum number of time buckets: 24 by default, up to 240. Buckets have a round width.
    #[param(value_type = Option<usize>, minimum = 1)]
    buckets: Option<String>,
    /// Maximum number of patterns: 50 by default, up to 1,000.
    #[param(value_type = Option<usize>, minimum = 1)]
    limit: Option<String>,
    /// Patterns that first occur at or after this time (RFC 3339 or unix nanoseconds) are marked as
    /// new and come first. Records before `start` are not searched, so omit `start` to find all
    /// earlier records.
    since: Option<String>,
}

/// Finds the patterns of matching log messages: their texts without variables, with counts over
/// time and samples.
#[utoipa::path(
    get,
    path = "/api/v1/patterns",
    tag = "records",
    params(PatternsParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "Patterns", body = PatternsAnswer))
)]
pub(crate) async fn patterns(
    InRange(call, parameters): InRange<PatternsParameters>,
) -> Result<Response, ApiError> {
    let query::Scope { query, start, end } =
        call.scope("patterns", parameters.q.as_deref()).await?;
    let buckets = number("buckets", parameters.buckets, usize::MAX)?;
    let limit = number("limit", parameters.limit, usize::MAX)?;
    let since = point("since", parameters.since)?;
    let request = query::PatternsRequest { query, start, end, buckets, limit, since };
    call.json(call.engine.patterns(&call.tenant, request)).await
}
