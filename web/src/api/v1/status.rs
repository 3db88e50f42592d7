//! `GET /api/v1/status`.

use axum::Extension;
use axum::response::Response;
use needle_query::model::Tenant;

use super::parameters::CurrentTenant;
use super::response;
use crate::access::Access;
use crate::error::ApiError;
use crate::state::Web;
use crate::status::{RefusedSender, StatusAnswer};

/// Where the server listens, which senders it refused, how much room it has.
#[utoipa::path(
    get,
    path = "/api/v1/status",
    tag = "operation",
    responses((status = 200, description = "Status", body = StatusAnswer))
)]
pub(crate) async fn status(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    granted: Option<Extension<Access>>,
) -> Result<Response, ApiError> {
    let is_admin = matches!(granted, Some(Extension(Access::Admin)));
    Ok(response::json(move || answer(&web, &tenant, is_admin)).await)
}

fn answer(web: &Web, tenant: &Tenant, is_admin: bool) -> StatusAnswer {
    let mut status = web.status(tenant);
    // A sender without a valid token may be that of any tenant. A reason may quote a record.
    let is_visible = |sender: &RefusedSender| {
        web.filter().is_none() && sender.tenant.as_ref().map_or(is_admin, |of| of == tenant)
    };
    status.refused.retain(is_visible);
    status.not_ready = web.engine().not_ready();
    status.partial = web.engine().not_readable();
    status
}
