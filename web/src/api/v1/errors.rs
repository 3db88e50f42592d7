//! Implements `GET /api/v1/errors`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::completeness::Completeness;
use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, number, time_range};
use super::record::Record;
use super::response;
use super::time::Rfc3339Time;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Which errors.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ErrorsParameters {
    /// The query. Its steps that make a table or patterns are left out.
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Maximum number of groups: 50 by default, at most 1,000.
    #[param(value_type = Option<usize>, minimum = 1)]
    limit: Option<String>,
    /// Maximum number of buckets in a trend.
    #[param(value_type = Option<usize>, minimum = 1)]
    buckets: Option<String>,
}

/// Errors in groups.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct ErrorsAnswer {
    /// The most frequent groups.
    groups: Vec<ErrorGroup>,
    /// Number of all groups.
    total_groups: usize,
    /// Number of all errors: the records with `has:error OR has:exception`.
    total: u64,
    /// Start of the first bucket. Null without records and without a time range.
    #[schema(required)]
    start: Option<Rfc3339Time>,
    /// Width of a bucket in nanoseconds.
    interval_ns: u64,
    /// Notes on the query. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// Which data was searched.
    completeness: Completeness,
}

/// The errors of one service that have the same type and stack, or the same pattern.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct ErrorGroup {
    /// Names the group in other answers too.
    id: String,
    /// `service.name`.
    service: String,
    /// The type of the exception.
    #[schema(required)]
    r#type: Option<String>,
    /// The pattern, or for a stack the first line of the newest message.
    message: String,
    /// The innermost frame of the stack.
    #[schema(required)]
    location: Option<String>,
    /// The stack trace of the example.
    #[schema(required)]
    stack: Option<String>,
    /// Number of errors.
    count: u64,
    /// Their number in each bucket.
    trend: Vec<u64>,
    /// The first one, up to 30 days before the time range.
    first_seen: Rfc3339Time,
    /// The last one in the time range.
    last_seen: Rfc3339Time,
    /// `service.version` of the first one that has it.
    #[schema(required)]
    first_version: Option<String>,
    /// Whether the first one is in the time range, and earlier records exist.
    is_new: bool,
    /// The query for its records.
    query: String,
    /// The newest one.
    example: Record,
    /// Ids of up to five of the newest ones.
    journeys: Vec<String>,
}

/// Lists errors in groups, the most frequent first.
#[utoipa::path(
    get,
    path = "/api/v1/errors",
    tag = "records",
    params(ErrorsParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The groups", body = ErrorsAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn errors(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<ErrorsParameters>,
) -> Result<Response, ApiError> {
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let scope =
        query::Scope { query: web.parse("errors", parameters.q.as_deref()).await?, start, end };
    let limit = number("limit", parameters.limit, usize::MAX)?;
    let buckets = number("buckets", parameters.buckets, usize::MAX)?;
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.errors(&tenant, scope, limit, buckets)).await?;
    Ok(response::json(move || ErrorsAnswer {
        groups: answer.groups.into_iter().map(ErrorGroup::from).collect(),
        total_groups: answer.total_groups,
        total: answer.total,
        start: answer.start.map(Rfc3339Time::from),
        interval_ns: answer.interval_ns,
        notes: answer.notes,
        completeness: answer.completeness.into(),
    })
    .await)
}

impl From<query::ErrorGroup> for ErrorGroup {
    fn from(group: query::ErrorGroup) -> ErrorGroup {
        ErrorGroup {
            id: group.id,
            service: group.service,
            r#type: group.kind,
            message: group.message,
            location: group.location,
            stack: group.stack,
            count: group.count,
            trend: group.trend,
            first_seen: group.first_seen.into(),
            last_seen: group.last_seen.into(),
            first_version: group.first_version,
            is_new: group.is_new,
            query: group.query,
            example: group.example.into(),
            journeys: group.journeys,
        }
    }
}
