//! Implements `GET /api/v1/fields` and `GET /api/v1/fields/{name}/values`.

use axum::extract::{FromRequestParts, Path};
use axum::http::request::Parts;
use axum::response::Response;
use needle_api::{FieldValuesAnswer, FieldsAnswer};
use needle_query as query;
use serde::Deserialize;

use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, number, time_range};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Parameters for the list of fields.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct FieldsParameters {
    /// The query. An empty one and `*` match everything.
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
}

/// Parameters for the values of a field.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct FieldValuesParameters {
    /// The query. An empty one and `*` match everything.
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Only values with this prefix, compared without case.
    prefix: Option<String>,
    /// Maximum number of values: 20 by default, up to 1,000.
    #[param(value_type = Option<usize>, minimum = 1)]
    limit: Option<String>,
}

/// Lists the fields of matching records, with their types and numbers of records.
#[utoipa::path(
    get,
    path = "/api/v1/fields",
    tag = "fields",
    params(FieldsParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Fields", body = FieldsAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn fields(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<FieldsParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("fields", parameters.q.as_deref()).await?;
    let request = parameters.request(query)?;
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.fields(&tenant, request)).await?;
    Ok(response::json(move || answer).await)
}

/// Lists the most frequent values of a field of matching records.
#[utoipa::path(
    get,
    path = "/api/v1/fields/{name}/values",
    tag = "fields",
    params(("name" = String, Path, description = "A field, in any of its names: service, level, \
        http.route, resource.host.name"), FieldValuesParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Values", body = FieldValuesAnswer),
        (status = 400, description = "Bad field, query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn values(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    FieldNamePath(name): FieldNamePath,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<FieldValuesParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("field_values", parameters.q.as_deref()).await?;
    let request = parameters.request(query, name)?;
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.field_values(&tenant, request)).await?;
    Ok(response::json(move || answer).await)
}

/// The name of a field in the path.
pub(crate) struct FieldNamePath(String);

impl<S: Send + Sync> FromRequestParts<S> for FieldNamePath {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        let name = Path::<String>::from_request_parts(parts, state).await;
        name.map(|Path(name)| FieldNamePath(name))
            .map_err(|rejection| ApiError::Path(rejection.body_text()))
    }
}

impl FieldsParameters {
    fn request(self, query: query::Query) -> Result<query::FieldsRequest, ApiError> {
        let (start, end) = time_range(self.start, self.end)?;
        Ok(query::FieldsRequest { query, start, end })
    }
}

impl FieldValuesParameters {
    fn request(
        self,
        query: query::Query,
        name: String,
    ) -> Result<query::FieldValuesRequest, ApiError> {
        let of = FieldsParameters { q: self.q, start: self.start, end: self.end }.request(query)?;
        let limit = number("limit", self.limit, usize::MAX)?;
        Ok(query::FieldValuesRequest { name, of, prefix: self.prefix.unwrap_or_default(), limit })
    }
}
