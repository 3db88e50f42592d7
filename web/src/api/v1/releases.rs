//! Implements `GET /api/v1/releases`.

use axum::response::Response;
use needle_api::ReleasesAnswer;
use serde::Deserialize;
use utoipa::IntoParams;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter};
use crate::error::ApiError;

/// Which releases.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ReleasesParameters {
    /// The query. Only services and environments with matching records are listed.
    q: Option<String>,
}

/// Lists the times at which services began to report a new version.
#[utoipa::path(
    get,
    path = "/api/v1/releases",
    tag = "services",
    params(ReleasesParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "The releases", body = ReleasesAnswer))
)]
pub(crate) async fn releases(
    InRange(call, parameters): InRange<ReleasesParameters>,
) -> Result<Response, ApiError> {
    let scope = call.scope("releases", parameters.q.as_deref()).await?;
    call.json(call.web.engine().releases(&call.tenant, scope)).await
}
