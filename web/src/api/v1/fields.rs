//! Implements `GET /api/v1/fields` and `GET /api/v1/fields/{name}/values`.

use axum::extract::{FromRequestParts, Path};
use axum::http::request::Parts;
use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::completeness::Completeness;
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

/// The fields of matching records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct FieldsAnswer {
    /// The fields, most frequent first.
    fields: Vec<Field>,
    /// Whether some attribute keys are missing because there are too many.
    more: bool,
    /// Remarks on the query and on the result of its steps. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// Which data was searched.
    completeness: Completeness,
}

/// A field that some of the records have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct Field {
    /// The name of the field in queries.
    name: String,
    /// The most frequent type of its values: `string`, `int`, `double`, `bool`, `bytes`, `array`,
    /// `map`, `empty`, `level`, `duration`, `id`.
    r#type: &'static str,
    /// Number of records with the field.
    count: u64,
    /// The part of a record that contains the field.
    place: FieldScope,
    /// All types of its values, most frequent first.
    types: Vec<FieldType>,
}

/// The part of a record that contains a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = Place)]
pub(crate) enum FieldScope {
    /// A field that all logs or all spans have.
    Record,
    /// An attribute of the record.
    Attribute,
    /// An attribute of the resource that sent the record.
    Resource,
    /// The name, version or an attribute of the instrumentation scope.
    Scope,
    /// The name or an attribute of a span event.
    Event,
    /// An id or an attribute of a span link.
    Link,
}

/// The number of records with values of one type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct FieldType {
    /// The name of the type.
    r#type: &'static str,
    /// Number of records.
    count: u64,
}

/// The most frequent values of a field.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct FieldValuesAnswer {
    /// The values, most frequent first.
    values: Vec<FieldValue>,
    /// Number of records with other values.
    other: u64,
    /// Number of records without the field.
    without: u64,
    /// Whether these are certainly the most frequent values. If there are too many different
    /// values, a frequent one can be missing if it first occurs late.
    exact: bool,
    /// Remarks on the query and on the result of its steps. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// Which data was searched.
    completeness: Completeness,
}

/// A value of a field.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct FieldValue {
    /// The value as text.
    value: String,
    /// Number of records with the value.
    count: u64,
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
    Ok(response::json(move || FieldsAnswer::from(answer)).await)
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
    Ok(response::json(move || FieldValuesAnswer::from(answer)).await)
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

impl From<query::FieldsAnswer> for FieldsAnswer {
    fn from(answer: query::FieldsAnswer) -> FieldsAnswer {
        let query::FieldsAnswer { fields, more, notes, completeness } = answer;
        FieldsAnswer {
            fields: fields.into_iter().map(Field::from).collect(),
            more,
            notes,
            completeness: completeness.into(),
        }
    }
}

impl From<query::FieldSummary> for Field {
    fn from(field: query::FieldSummary) -> Field {
        let query::FieldSummary { types, name, count, place } = field;
        Field {
            r#type: types.first().map_or("empty", |(name, _)| name),
            name,
            count,
            place: place.into(),
            types: types.into_iter().map(|(r#type, count)| FieldType { r#type, count }).collect(),
        }
    }
}

impl From<query::FieldPlace> for FieldScope {
    fn from(place: query::FieldPlace) -> FieldScope {
        match place {
            query::FieldPlace::Record => FieldScope::Record,
            query::FieldPlace::Attribute => FieldScope::Attribute,
            query::FieldPlace::Resource => FieldScope::Resource,
            query::FieldPlace::Scope => FieldScope::Scope,
            query::FieldPlace::Event => FieldScope::Event,
            query::FieldPlace::Link => FieldScope::Link,
        }
    }
}

impl From<query::FieldValuesAnswer> for FieldValuesAnswer {
    fn from(answer: query::FieldValuesAnswer) -> FieldValuesAnswer {
        let query::FieldValuesAnswer { values, other, without, exact, notes, completeness } =
            answer;
        FieldValuesAnswer {
            values: values.into_iter().map(|(value, count)| FieldValue { value, count }).collect(),
            other,
            without,
            exact,
            notes,
            completeness: completeness.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_field_has_its_types_and_its_place() {
        let field = query::FieldSummary {
            name: "code".to_owned(),
            place: query::FieldPlace::Attribute,
            count: 5,
            types: vec![("int", 3), ("string", 2)],
        };
        assert_eq!(
            serde_json::to_value(Field::from(field)).unwrap(),
            json!({
                "name": "code", "type": "int", "count": 5, "place": "attribute",
                "types": [{"type": "int", "count": 3}, {"type": "string", "count": 2}],
            })
        );
    }

    #[test]
    fn other_values_are_summed() {
        let answer = query::FieldValuesAnswer {
            values: vec![("cart".to_owned(), 5)],
            other: 2,
            without: 1,
            ..Default::default()
        };
        let mut written = serde_json::to_value(FieldValuesAnswer::from(answer)).unwrap();
        assert_eq!(written["completeness"].take()["state"], "complete");
        assert_eq!(
            written,
            json!({"values": [{"value": "cart", "count": 5}], "other": 2, "without": 1,
                "exact": false, "completeness": null})
        );
    }
}
