//! Implements `GET /api/v1/usage`.

use axum::Extension;
use axum::response::Response;
use needle_api::UsageAnswer;
use needle_query::model::Tenant;
use serde::Deserialize;

use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, number};
use super::response;
use crate::access::Access;
use crate::error::ApiError;
use crate::state::Web;

const LIMIT_DEFAULT: usize = 20;

/// Parameters of the usage.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct UsageParameters {
    /// Maximum number of services, and of patterns; 20 by default.
    #[param(value_type = Option<usize>, minimum = 1)]
    limit: Option<String>,
}

/// Which tenants, services and patterns take the space.
#[utoipa::path(
    get,
    path = "/api/v1/usage",
    tag = "operation",
    params(UsageParameters, TimeoutParameter),
    responses((status = 200, description = "The usage", body = UsageAnswer))
)]
pub(crate) async fn usage(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    granted: Option<Extension<Access>>,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<UsageParameters>,
) -> Result<Response, ApiError> {
    web.require_no_filter()?;
    let limit = number("limit", parameters.limit, usize::MAX)?.unwrap_or(LIMIT_DEFAULT);
    let is_operator =
        matches!(granted, Some(Extension(Access::Admin))) && tenant == Tenant::default();
    let mut answer = web.within(timeout, web.engine().usage(&tenant, is_operator)).await?;
    answer.services.truncate(limit);
    answer.patterns.truncate(limit);
    Ok(response::json(move || answer).await)
}
