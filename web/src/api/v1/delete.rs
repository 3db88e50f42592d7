//! Implements `DELETE /api/v1/records`.

use axum::response::Response;
use needle_api::DeleteAnswer;
use serde::Deserialize;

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

/// Deletes all stored records with an id. After the response, no query finds them. Their bytes are
/// removed from the files at the next merge. This cannot be undone.
#[utoipa::path(
    delete,
    path = "/api/v1/records",
    tag = "records",
    params(DeleteParameters),
    responses(
        (status = 200, description = "The records are deleted", body = DeleteAnswer),
        (status = 400, description = "Bad parameter, or missing id", body = ErrorBody)
    )
)]
pub(crate) async fn delete(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    Parameters(parameters): Parameters<DeleteParameters>,
) -> Result<Response, ApiError> {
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
    let answer = DeleteAnswer { deleted: answer.count, completeness: answer.completeness };
    Ok(response::json(move || answer).await)
}
