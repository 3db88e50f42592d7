//! Implements `GET /api/v1/errors`.

use axum::response::Response;
use needle_api::ErrorsAnswer;
use needle_query as query;
use serde::Deserialize;
use utoipa::IntoParams;

use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, number, time_range};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Which errors.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ErrorsParameters {
    /// The query. Its steps that make a table or patterns are left out.
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Maximum number of groups: 50 by default, at most 1,000.
    #[param(value_type = Option<usize>, minimum = 1)]
    limit: Option<String>,
    /// Maximum number of buckets in a trend.
    #[param(value_type = Option<usize>, minimum = 1)]
    buckets: Option<String>,
}

/// Lists errors in groups, the most frequent first.
#[utoipa::path(
    get,
    path = "/api/v1/errors",
    tag = "records",
    params(ErrorsParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The groups", body = ErrorsAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn errors(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<ErrorsParameters>,
) -> Result<Response, ApiError> {
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let scope =
        query::Scope { query: web.parse("errors", parameters.q.as_deref()).await?, start, end };
    let limit = number("limit", parameters.limit, usize::MAX)?;
    let buckets = number("buckets", parameters.buckets, usize::MAX)?;
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.errors(&tenant, scope, limit, buckets)).await?;
    Ok(response::json(move || answer).await)
}
