//! `GET /api/v1/status`.

use axum::Extension;
use axum::response::Response;
use jiff::Timestamp;
use needle_query::model::{Signal, Tenant};
use serde::Serialize;
use utoipa::ToSchema;

use super::parameters::CurrentTenant;
use super::response;
use crate::access::Access;
use crate::error::ApiError;
use crate::state::Web;
use crate::status::{DiskSpace, Listener, Protocol, RefusedSender, ServerStatus};

/// Whether the server receives and keeps everything.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct StatusAnswer {
    /// The version of the program.
    version: &'static str,
    /// When it started: RFC 3339.
    #[schema(value_type = String, format = DateTime)]
    started: Timestamp,
    /// Why records are not accepted just now; empty when they are.
    not_ready: Vec<String>,
    /// What every answer is missing just now; empty when nothing is.
    partial: Vec<String>,
    /// Where the server listens.
    listeners: Vec<Listener>,
    /// What it can receive.
    protocols: Vec<Protocol>,
    /// Senders of this tenant that were refused lately, the latest first. The scope `admin` also
    /// sees those without a valid token.
    refused: Vec<RefusedSender>,
    /// The disk of the data folder; null where it cannot be read.
    #[schema(required)]
    disk: Option<DiskSpace>,
    /// How long records are kept.
    retention: Retention,
}

/// How long the records of this tenant are kept, where services have no retention of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct Retention {
    /// Log records, in milliseconds; null: they never expire.
    #[schema(required)]
    logs_ms: Option<u64>,
    /// Spans, in milliseconds; null: they never expire.
    #[schema(required)]
    spans_ms: Option<u64>,
}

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
    let ServerStatus { version, started, listeners, protocols, refused, disk, retention } =
        web.status();
    let [logs_ms, spans_ms] =
        Signal::ALL.map(|signal| retention.of_tenant(tenant).kept_ms(signal, ""));
    // A sender without a valid token may be that of any tenant. A reason may quote a record.
    let is_visible = |sender: &RefusedSender| {
        web.filter().is_none() && sender.tenant.as_ref().map_or(is_admin, |of| of == tenant)
    };
    StatusAnswer {
        version,
        started,
        protocols,
        not_ready: web.engine().not_ready(),
        partial: web.engine().not_readable(),
        listeners,
        refused: refused.into_iter().filter(is_visible).collect(),
        disk,
        retention: Retention { logs_ms, spans_ms },
    }
}
