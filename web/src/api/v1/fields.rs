//! Implements `GET /api/v1/fields`, `GET /api/v1/fields/{name}/values` and `GET /api/v1/facets`.

use axum::extract::{FromRequestParts, Path};
use axum::http::request::Parts;
use axum::response::Response;
use needle_api::{FacetsAnswer, FieldValuesAnswer, FieldsAnswer};
use needle_query as query;
use serde::Deserialize;

use super::call::InRange;
use super::parameters::{QueryParameter, RangeParameters, TimeoutParameter, names, number};
use crate::error::{ApiError, ErrorBody};

/// Parameters for the values of a field.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct FieldValuesParameters {
    /// The query. An empty one and `*` match everything.
    q: Option<String>,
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
    params(QueryParameter, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "Fields", body = FieldsAnswer))
)]
pub(crate) async fn fields(
    InRange(call, parameters): InRange<QueryParameter>,
) -> Result<Response, ApiError> {
    let scope = call.scope("fields", parameters.q.as_deref()).await?;
    call.json(call.engine.fields(&call.tenant, scope)).await
}

/// Lists the most frequent values of a field of matching records.
#[utoipa::path(
    get,
    path = "/api/v1/fields/{name}/values",
    tag = "fields",
    params(("name" = String, Path, description = "A field, in any of its names: service, level, \
        http.route, resource.host.name"), FieldValuesParameters, RangeParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Values", body = FieldValuesAnswer),
        (status = 400, description = "Bad field, query or parameter", body = ErrorBody)
    )
)]
pub(crate) async fn values(
    FieldNamePath(name): FieldNamePath,
    InRange(call, parameters): InRange<FieldValuesParameters>,
) -> Result<Response, ApiError> {
    let of = call.scope("field_values", parameters.q.as_deref()).await?;
    let limit = number("limit", parameters.limit, usize::MAX)?;
    let prefix = parameters.prefix.unwrap_or_default();
    let request = query::FieldValuesRequest { name, of, prefix, limit };
    call.json(call.engine.field_values(&call.tenant, request)).await
}

/// Parameters for the values of several fields.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct FacetsParameters {
    /// The query. An empty one and `*` match everything.
    q: Option<String>,
    /// Up to 32 names of fields, separated by commas. The values of a field are counted without the
    /// conditions that select some of them.
    names: Option<String>,
    /// Only values with this text, compared without case. It adds up to 32 fields in which the
    /// newest 200 records with the text have it.
    find: Option<String>,
    /// Maximum number of values of a field: 20 by default, up to 1,000.
    #[param(value_type = Option<usize>, minimum = 1)]
    limit: Option<String>,
}

/// Lists the fields of matching records, and the most frequent values of some of them.
#[utoipa::path(
    get,
    path = "/api/v1/facets",
    tag = "fields",
    params(FacetsParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "Fields and values", body = FacetsAnswer))
)]
pub(crate) async fn facets(
    InRange(call, parameters): InRange<FacetsParameters>,
) -> Result<Response, ApiError> {
    let request = query::FacetsRequest {
        of: call.scope("facets", parameters.q.as_deref()).await?,
        names: names(parameters.names.as_deref()),
        find: parameters.find.unwrap_or_default(),
        limit: number("limit", parameters.limit, usize::MAX)?,
    };
    call.json(call.engine.facets(&call.tenant, request)).await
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
