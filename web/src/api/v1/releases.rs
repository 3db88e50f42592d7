//! Implements `GET /api/v1/releases`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::completeness::Completeness;
use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, time_range};
use super::response;
use super::time::Rfc3339Time;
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

/// New versions of services.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct ReleasesAnswer {
    /// The oldest first.
    releases: Vec<Release>,
    /// Which data was searched.
    completeness: Completeness,
}

/// The first record of a service with a new `service.version`.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct Release {
    /// `service.name`.
    service: String,
    /// The value of `env`.
    #[schema(required)]
    environment: Option<String>,
    /// The new version.
    version: String,
    /// The version that began last before it.
    previous: String,
    /// The time of the record.
    time: Rfc3339Time,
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
    let release = |query::Release { service, environment, version, previous, time }| Release {
        service,
        environment,
        version,
        previous,
        time: time.into(),
    };
    Ok(response::json(move || ReleasesAnswer {
        releases: answer.releases.into_iter().map(release).collect(),
        completeness: answer.completeness.into(),
    })
    .await)
}
