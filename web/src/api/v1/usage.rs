//! Implements `GET /api/v1/usage`.

use axum::Extension;
use axum::response::Response;
use needle_query as query;
use needle_query::model::Tenant;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::completeness::Completeness;
use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, number};
use super::response;
use crate::access::Access;
use crate::error::{ApiError, ErrorBody};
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

/// What takes the space of the shards. Each list has the largest first.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub(crate) struct UsageAnswer {
    /// The tenant of the client. Services and patterns are its own.
    tenant: String,
    /// That tenant; all of them for the scope `admin` of the tenant `default`. Bytes are exact.
    tenants: Vec<SpaceUsed>,
    /// Bytes are estimates.
    services: Vec<SpaceUsed>,
    /// Number of all services, including those beyond the limit.
    services_total: usize,
    /// Bytes are estimates. If `sampled_share` is below 1, records are too.
    patterns: Vec<SpaceOfPattern>,
    /// Number of all patterns, including those beyond the limit.
    patterns_total: usize,
    /// The share of the logs that was read for the patterns.
    sampled_share: f64,
    /// Records of the tenant that are in no shard yet, and so in no list.
    unflushed_records: u64,
    /// Which data was read.
    completeness: Completeness,
}

/// The space of a tenant or a service.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub(crate) struct SpaceUsed {
    /// Its name.
    name: String,
    /// The size of its logs and spans, with their index.
    bytes: u64,
    /// Number of logs.
    logs: u64,
    /// Their part of the size.
    log_bytes: u64,
    /// Number of spans.
    spans: u64,
    /// Their part of the size.
    span_bytes: u64,
}

/// The space of the logs of one service that have one pattern.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub(crate) struct SpaceOfPattern {
    /// The text with placeholders.
    pattern: String,
    /// The service.
    service: String,
    /// Their size, with attributes and index.
    bytes: u64,
    /// Their number.
    logs: u64,
}

/// Which tenants, services and patterns take the space.
#[utoipa::path(
    get,
    path = "/api/v1/usage",
    tag = "operation",
    params(UsageParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The usage", body = UsageAnswer),
        (status = 400, description = "Bad parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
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
    let usage = web.within(timeout, web.engine().usage(&tenant, is_operator)).await?;
    let pattern = |query::PatternUsage { service, pattern, size }| SpaceOfPattern {
        pattern,
        service,
        bytes: size.bytes,
        logs: size.records,
    };
    Ok(response::json(move || UsageAnswer {
        tenant: tenant.as_str().to_owned(),
        tenants: usage.tenants.into_iter().map(SpaceUsed::from).collect(),
        services_total: usage.services.len(),
        services: usage.services.into_iter().take(limit).map(SpaceUsed::from).collect(),
        patterns_total: usage.patterns.len(),
        patterns: usage.patterns.into_iter().take(limit).map(pattern).collect(),
        sampled_share: usage.sampled_share,
        unflushed_records: usage.unflushed_records,
        completeness: usage.completeness.into(),
    })
    .await)
}

impl From<query::SignalUsage> for SpaceUsed {
    fn from(query::SignalUsage { name, logs, spans }: query::SignalUsage) -> SpaceUsed {
        SpaceUsed {
            name,
            bytes: logs.bytes + spans.bytes,
            logs: logs.records,
            log_bytes: logs.bytes,
            spans: spans.records,
            span_bytes: spans.bytes,
        }
    }
}
