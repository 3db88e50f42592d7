//! `GET /api/v1/ids`.

use axum::response::Response;
use needle_api::IdsAnswer;
use needle_query as query;
use serde::Deserialize;

use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, time_range};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Which ids.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct IdsParameters {
    /// The first 8 or more characters, in any case, with or without dashes. `98e252f4…9f15` also
    /// names the end.
    #[param(required, example = "98e252f4")]
    prefix: Option<String>,
    /// On records from this time on, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// On records up to this time, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
}

/// Trace, request and span ids by their beginning, in a time range, the most recently seen first.
#[utoipa::path(
    get,
    path = "/api/v1/ids",
    tag = "journeys",
    params(IdsParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Ids", body = IdsAnswer),
        (status = 400, description = "Bad parameter", body = ErrorBody),
        (status = 504, description = "No answer in time", body = ErrorBody)
    )
)]
pub(crate) async fn ids(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<IdsParameters>,
) -> Result<Response, ApiError> {
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let request = query::IdsRequest { prefix: parameters.prefix.unwrap_or_default(), start, end };
    let answer = web.within(timeout, web.engine().ids(&tenant, request)).await?;
    Ok(response::json(move || answer).await)
}
