//! Implements `GET /api/v1/releases`.

use axum::response::Response;
use needle_api::ReleasesAnswer;
use needle_query as query;
use serde::Deserialize;
use utoipa::IntoParams;

use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, time_range};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Which releases.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ReleasesParameters {
    /// The query. Only services and environments with matching records are listed.
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
}

/// Lists the times at which services began to report a new version.
#[utoipa::path(
    get,
    path = "/api/v1/releases",
    tag = "services",
    params(ReleasesParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The releases", body = ReleasesAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn releases(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<ReleasesParameters>,
) -> Result<Response, ApiError> {
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let scope =
        query::Scope { query: web.parse("releases", parameters.q.as_deref()).await?, start, end };
    let answer = web.within(timeout, web.engine().releases(&tenant, scope)).await?;
    Ok(response::json(move || answer).await)
}
