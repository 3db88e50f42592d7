//! Implements `DELETE /api/v1/records`.

use axum::http::HeaderMap;
use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::completeness::Completeness;
use super::flush::refuse_cross_site;
use super::parameters::{CurrentTenant, Parameters, non_empty};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Parameters of a deletion.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct DeleteParameters {
    /// A trace, request or span id, in any format.
    #[param(required, value_type = String)]
    id: Option<String>,
}

/// The result of a deletion.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct DeleteAnswer {
    /// Number of deleted records.
    deleted: u64,
    /// Which data was searched. Records in a shard that could not be read are deleted, but not
    /// counted.
    completeness: Completeness,
}

/// Deletes all stored records with an id. After the response, no query finds them. Their bytes are
/// removed from the files at the next merge. This cannot be undone.
#[utoipa::path(
    delete,
    path = "/api/v1/records",
    tag = "records",
    params(DeleteParameters),
    responses(
        (status = 200, description = "The records are deleted", body = DeleteAnswer),
        (status = 400, description = "Bad parameter, or missing id", body = ErrorBody),
        (status = 403, description = "The request comes from another website", body = ErrorBody)
    )
)]
pub(crate) async fn delete(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    headers: HeaderMap,
    Parameters(parameters): Parameters<DeleteParameters>,
) -> Result<Response, ApiError> {
    refuse_cross_site(&headers)?;
    let id = non_empty(parameters.id).ok_or_else(|| ApiError::Parameter {
        name: "id",
        value: String::new(),
        hint: "use the trace, request or span id of the records to delete".to_owned(),
    })?;
    // A deletion goes on if its client leaves, so its task also logs it.
    let deletion = tokio::spawn(async move {
        let answer = web.engine().delete(&tenant, &id).await;
        let outcome = answer.as_ref().map_or_else(
            |error| format!("failed: {error}"),
            |answer| format!("{} records", answer.count),
        );
        web.audit("records.delete", &tenant, format!("id {id}: {outcome}"));
        answer
    });
    let answer = deletion.await.map_err(|_| ApiError::Panic)??;
    Ok(response::json(move || DeleteAnswer::from(answer)).await)
}

impl From<query::CountAnswer> for DeleteAnswer {
    fn from(answer: query::CountAnswer) -> DeleteAnswer {
        let query::CountAnswer { count, completeness, notes: _ } = answer;
        DeleteAnswer { deleted: count, completeness: completeness.into() }
    }
}
