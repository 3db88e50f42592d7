//! Implements `GET /api/v1/query/combined`.

use axum::response::Response;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::parameters::Parameters;
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Two queries.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct CombinedParameters {
    /// Any query.
    q: Option<String>,
    /// The query whose records `q` runs on. Its steps that make a table or patterns are left out.
    within: Option<String>,
}

/// One query that is made of two.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct CombinedQuery {
    /// Its text.
    query: String,
}

/// Writes the query that runs one query on the records of another.
#[utoipa::path(
    get,
    path = "/api/v1/query/combined",
    tag = "records",
    params(CombinedParameters),
    responses(
        (status = 200, description = "The query", body = CombinedQuery),
        (status = 400, description = "Bad query or parameter", body = ErrorBody)
    )
)]
pub(crate) async fn combined_query(
    web: Web,
    Parameters(parameters): Parameters<CombinedParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("describe", parameters.q.as_deref()).await?;
    let scope = web.parse("describe", parameters.within.as_deref()).await?;
    Ok(response::json(move || CombinedQuery { query: query.text_within(&scope) }).await)
}
