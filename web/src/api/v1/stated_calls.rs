//! Implements `/api/v1/stated-calls`.

use axum::body::Bytes;
use axum::http::StatusCode;
use axum::response::Response;
use needle_api::{StatedCall, StatedCallsAnswer};
use needle_query::model::Tenant;
use serde::Deserialize;

use super::parameters::{CurrentTenant, NoParameters, Parameters};
use super::response::{self, blocking};
use crate::documents::SaveError;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Names a stated call.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct StatedCallParameters {
    /// The service that calls.
    from: String,
    /// The service that is called.
    to: String,
}

/// The calls between services that users have stated.
#[utoipa::path(
    get,
    path = "/api/v1/stated-calls",
    operation_id = "list_stated_calls",
    tag = "journeys",
    responses((status = 200, description = "The calls", body = StatedCallsAnswer))
)]
pub(crate) async fn list(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    _no_parameters: Parameters<NoParameters>,
) -> Result<Response, ApiError> {
    web.require_no_filter()?;
    let answer = web.engine().stated_calls().list(&tenant);
    Ok(response::json(move || answer).await)
}

/// States that one service calls another one, or never does. All nodes use it within seconds, also
/// for the records that are stored already.
#[utoipa::path(
    put,
    path = "/api/v1/stated-calls",
    operation_id = "state_call",
    tag = "journeys",
    request_body = StatedCall,
    responses(
        (status = 200, description = "The calls after the change", body = StatedCallsAnswer),
        (status = 400, description = "The call is invalid", body = ErrorBody)
    )
)]
pub(crate) async fn save(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    body: Bytes,
) -> Result<Response, ApiError> {
    let refused = |error| SaveError::Refused(format!("invalid request body: {error}"));
    change(web, tenant, serde_json::from_slice(&body).map_err(refused)?, true).await
}

/// Removes the saved statement about two services.
#[utoipa::path(
    delete,
    path = "/api/v1/stated-calls",
    operation_id = "remove_stated_call",
    tag = "journeys",
    params(StatedCallParameters),
    responses(
        (status = 200, description = "The calls after the change", body = StatedCallsAnswer),
        (status = 400, description = "Bad parameter", body = ErrorBody)
    )
)]
pub(crate) async fn remove(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    Parameters(StatedCallParameters { from, to }): Parameters<StatedCallParameters>,
) -> Result<Response, ApiError> {
    change(web, tenant, StatedCall { from, to, never: false }, false).await
}

async fn change(
    web: Web,
    tenant: Tenant,
    call: StatedCall,
    is_kept: bool,
) -> Result<Response, ApiError> {
    let save = move || {
        let engine = web.engine();
        let saved = engine.save_stated_call(&tenant, &call, is_kept).map_err(|error| {
            let problem = format!("the stated calls are not available: {error}");
            ApiError::Denied(StatusCode::SERVICE_UNAVAILABLE, problem)
        })?;
        saved.map_err(SaveError::Refused)?;

        let verb = if call.never { "never calls" } else { "calls" };
        let action = if is_kept { "call.save" } else { "call.delete" };
        web.audit(action, &tenant, format!("{} {verb} {}", call.from, call.to));
        Ok::<_, ApiError>(engine.stated_calls().list(&tenant))
    };
    let answer = blocking(save).await?;
    Ok(response::json(move || answer).await)
}
