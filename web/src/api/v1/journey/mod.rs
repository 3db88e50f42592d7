//! Implements `GET /api/v1/journey/{id}`: all records that are connected to an id, as a tree.

pub(super) mod diff;
pub(super) mod export;
#[cfg(test)]
mod json_tests;
mod skeleton;

use axum::extract::{FromRequestParts, Path};
use axum::http::request::Parts;
use axum::response::Response;
use needle_query::JourneyRequest;
use needle_query::model::CanonicalId;
use serde::Deserialize;

use super::parameters::{
    CurrentTenant, QueryWithTimeout, TimeoutParameter, boolean, non_empty, number,
};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Parameters of a journey.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct JourneyParameters {
    /// Whether to infer the positions of services that only log and of spans with a lost context;
    /// `true` by default.
    #[param(value_type = Option<bool>)]
    inferred: Option<String>,
    /// Whether to correct times by the estimated clock offsets; `false` by default.
    #[param(value_type = Option<bool>)]
    corrected: Option<String>,
    /// Maximum number of nodes: 10,000 by default. A page has fewer nodes if they have very many
    /// logs.
    #[param(value_type = Option<usize>, minimum = 1)]
    limit: Option<String>,
    /// `next_cursor` of the previous page.
    cursor: Option<String>,
    /// Whether each record and each span event gets its `row`; `false` by default.
    #[param(value_type = Option<bool>)]
    rows: Option<String>,
}

/// Returns the whole tree of a journey in columns.
#[utoipa::path(
    get,
    path = "/api/v1/journey/{id}/skeleton",
    tag = "journeys",
    params(("id" = String, Path, description = "A trace id, span id, request id or correlation id, \
        in any format"), SkeletonParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The tree", body = skeleton::Skeleton),
        (status = 400, description = "Invalid id or parameter", body = ErrorBody),
        (status = 404, description = "No record has the id", body = ErrorBody)
    )
)]
pub(crate) async fn skeleton(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    JourneyIdPath(id): JourneyIdPath,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<SkeletonParameters>,
) -> Result<Response, ApiError> {
    let SkeletonParameters { inferred, corrected } = parameters;
    let request = JourneyParameters { inferred, corrected, ..JourneyParameters::default() }
        .request(id.clone())?;
    match web.within(timeout, web.engine().journey_outline(&tenant, request)).await? {
        Some((journey, snapshot)) => {
            Ok(response::json(move || skeleton::Skeleton::of(journey, snapshot)).await)
        }
        None => Err(web.unknown_id(id)),
    }
}

/// Returns the journey of an id.
#[utoipa::path(
    get,
    path = "/api/v1/journey/{id}",
    tag = "journeys",
    params(("id" = String, Path, description = "A trace id, span id, request id or correlation id, \
        in any format"), JourneyParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The journey", body = needle_api::Journey),
        (status = 400, description = "Invalid id or parameter", body = ErrorBody),
        (status = 404, description = "No record has the id", body = ErrorBody),
        (status = 409, description = "Records of the earlier pages are gone", body = ErrorBody)
    )
)]
pub(crate) async fn journey(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    JourneyIdPath(id): JourneyIdPath,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<JourneyParameters>,
) -> Result<Response, ApiError> {
    let has_rows = boolean("rows", parameters.rows.clone(), false)?;
    let request = parameters.request(id.clone())?;
    match web.within(timeout, web.engine().journey_with_mentions(&tenant, request)).await? {
        Some(journey) => Ok(response::with_records(journey, has_rows).await),
        None => Err(web.unknown_id(id)),
    }
}

impl JourneyParameters {
    fn request(self, id: String) -> Result<JourneyRequest, ApiError> {
        let limit = number("limit", self.limit, usize::MAX)?;
        if limit == Some(0) {
            let hint = "use 1 or more, or omit it".to_owned();
            return Err(ApiError::Parameter { name: "limit", value: "0".to_owned(), hint });
        }
        Ok(JourneyRequest {
            id,
            inferred: boolean("inferred", self.inferred, true)?,
            corrected: boolean("corrected", self.corrected, false)?,
            limit,
            cursor: non_empty(self.cursor),
        })
    }
}

/// Parameters of a journey in columns.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct SkeletonParameters {
    /// Whether to infer the positions of services that only log and of spans with a lost context;
    /// `true` by default.
    #[param(value_type = Option<bool>)]
    inferred: Option<String>,
    /// Whether to correct times by the estimated clock offsets; `false` by default.
    #[param(value_type = Option<bool>)]
    corrected: Option<String>,
}

/// A valid `{id}` in the path.
pub(crate) struct JourneyIdPath(String);

impl<S: Send + Sync> FromRequestParts<S> for JourneyIdPath {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        let Path(id) = Path::<String>::from_request_parts(parts, state)
            .await
            .map_err(|rejection| ApiError::Path(rejection.body_text()))?;
        match unusable(&id) {
            None => Ok(JourneyIdPath(id)),
            Some(hint) => Err(ApiError::Parameter { name: "id", value: id, hint: hint.to_owned() }),
        }
    }
}

/// The reason why a text cannot be an id, or `None` if it can.
fn unusable(id: &str) -> Option<&'static str> {
    if CanonicalId::of(id).is_some() {
        return None;
    }
    Some(if id.trim().len() > 256 {
        "ids longer than 256 bytes are not indexed; search for a word of it instead"
    } else {
        "this is a placeholder that stands for no id; give a trace, span, request or correlation id"
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_placeholder_is_rejected_with_a_reason() {
        for id in ["-", "null", "0", " ", "00000000000000000000000000000000"] {
            assert!(unusable(id).is_some_and(|why| why.contains("placeholder")), "{id}");
        }
        assert!(unusable(&"x".repeat(300)).is_some_and(|why| why.contains("256")));
    }

    #[test]
    fn every_format_of_an_id_is_accepted() {
        for id in [
            "req-1",
            "125A4AFB-6F55-44BA-AD80-413F09F48A28",
            "00f067aa0ba902b7",
            "6554734444506566495",
            "order/7 é",
        ] {
            assert_eq!(unusable(id), None, "{id}");
        }
    }

    #[test]
    fn by_default_positions_are_inferred_and_times_not_corrected() {
        let request = JourneyParameters::default().request("x".to_owned()).unwrap();
        assert!(request.inferred && !request.corrected);
        assert_eq!((request.limit, request.cursor), (None, None));

        let text = |text: &str| Some(text.to_owned());
        let parameters = JourneyParameters {
            inferred: text("false"),
            corrected: text("true"),
            limit: text("500"),
            cursor: text("c"),
            rows: None,
        };
        let request = parameters.request("x".to_owned()).unwrap();
        assert!(!request.inferred && request.corrected);
        assert_eq!((request.limit, request.cursor.as_deref()), (Some(500), Some("c")));

        let nothing = JourneyParameters { limit: text("0"), ..JourneyParameters::default() };
        assert!(nothing.request("x".to_owned()).is_err());
    }
}
