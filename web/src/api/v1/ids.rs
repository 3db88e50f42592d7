//! `GET /api/v1/ids`.

use axum::response::Response;
use needle_api::IdsAnswer;
use needle_query as query;
use serde::Deserialize;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter};
use crate::error::ApiError;

/// Which ids.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct IdsParameters {
    /// The first 8 or more characters, in any case, with or without dashes. `98e252f4…9f15` also
    /// names the end.
    #[param(required, example = "98e252f4")]
    prefix: Option<String>,
}

/// Trace, request and span ids by their beginning, in a time range, the most recently seen first.
#[utoipa::path(
    get,
    path = "/api/v1/ids",
    tag = "journeys",
    params(IdsParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "Ids", body = IdsAnswer))
)]
pub(crate) async fn ids(
    InRange(call, parameters): InRange<IdsParameters>,
) -> Result<Response, ApiError> {
    let prefix = parameters.prefix.unwrap_or_default();
    let request = query::IdsRequest { prefix, start: call.start, end: call.end };
    call.json(call.web.engine().ids(&call.tenant, request)).await
}
