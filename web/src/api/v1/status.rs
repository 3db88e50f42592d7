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
use crate::status;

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

/// A port.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct Listener {
    /// `otlp-grpc`, `otlp-http`, `http`, `peer`, or the name of a protocol.
    name: &'static str,
    /// Address and port that the server listens on.
    #[schema(example = "127.0.0.1:4317")]
    address: String,
    /// Whether clients have to use TLS.
    tls: bool,
}

/// A protocol by which this node can receive records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct Protocol {
    /// Its name. With a port of its own, also that of its listener and its flag.
    name: &'static str,
    /// Its name for people.
    title: &'static str,
    /// The path on the listener `http` that its clients are configured with.
    path: Option<&'static str>,
    /// Whether it can have a port of its own.
    has_port: bool,
}

/// A sender whose requests were refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct RefusedSender {
    /// Its address.
    peer: String,
    /// The listener that it used.
    listener: &'static str,
    /// What it did wrong, and what to do.
    reason: String,
    /// Requests refused for this reason.
    requests: u64,
    /// The latest of them: RFC 3339.
    #[schema(value_type = String, format = DateTime)]
    last: Timestamp,
}

/// Space on a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct DiskSpace {
    /// What the server may still write.
    free_bytes: u64,
    /// What fits in all.
    total_bytes: u64,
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
    let status::ServerStatus { version, started, listeners, protocols, refused, disk, retention } =
        web.status();
    let [logs_ms, spans_ms] =
        Signal::ALL.map(|signal| retention.of_tenant(tenant).kept_ms(signal, ""));
    let listener = |status::Listener { name, address, tls }| Listener { name, address, tls };
    let protocol =
        |status::Protocol { name, title, path, has_port }| Protocol { name, title, path, has_port };
    let sender = |status::RefusedSender { peer, listener, reason, requests, last, .. }| {
        RefusedSender { peer, listener, reason, requests, last }
    };
    // A sender without a valid token may be that of any tenant. A reason may quote a record.
    let is_visible = |sender: &status::RefusedSender| {
        web.filter().is_none() && sender.tenant.as_ref().map_or(is_admin, |of| of == tenant)
    };
    StatusAnswer {
        version,
        started,
        protocols: protocols.into_iter().map(protocol).collect(),
        not_ready: web.engine().not_ready(),
        partial: web.engine().not_readable(),
        listeners: listeners.into_iter().map(listener).collect(),
        refused: refused.into_iter().filter(is_visible).map(sender).collect(),
        disk: disk.map(|status::DiskSpace { free_bytes, total_bytes }| DiskSpace {
            free_bytes,
            total_bytes,
        }),
        retention: Retention { logs_ms, spans_ms },
    }
}
