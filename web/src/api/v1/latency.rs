//! `GET /api/v1/latency`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::completeness::Completeness;
use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, number, time_range};
use super::response;
use super::time::Rfc3339Time;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Which spans, and how time is divided.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct LatencyParameters {
    /// In the query language; empty or `*` is every record with a duration.
    #[param(example = "service:checkout is:root")]
    q: Option<String>,
    /// From this time on, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// Up to this time, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// At most this many buckets of time. Default 60, maximum 10,000.
    #[param(value_type = Option<usize>, minimum = 1)]
    buckets: Option<String>,
}

/// How many records took how long, over time: the numbers of a heat map.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct LatencyAnswer {
    /// Where the first bucket of time begins; null when there is no record and no time range.
    #[schema(required)]
    buckets_start: Option<Rfc3339Time>,
    /// The width of a bucket of time. Buckets begin at whole multiples of it since 1970, UTC.
    interval_ns: u64,
    /// Buckets of time.
    buckets: usize,
    /// By duration, the shortest first, without gaps. A band ends at 1.4 times its beginning.
    bands: Vec<LatencyBand>,
    /// Remarks on the query and on the result of its steps. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// What was searched.
    completeness: Completeness,
}

/// Records of about the same duration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct LatencyBand {
    /// From this duration on, inclusive.
    from_ns: i64,
    /// Up to this duration, exclusive.
    to_ns: i64,
    /// Spans, and logs that state a duration, by bucket of time.
    counts: Vec<u64>,
    /// Those with status or level error, by bucket of time.
    errors: Vec<u64>,
}

/// How long matching records took, over time.
#[utoipa::path(
    get,
    path = "/api/v1/latency",
    tag = "records",
    params(LatencyParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Numbers", body = LatencyAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "No answer in time", body = ErrorBody)
    )
)]
pub(crate) async fn latency(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<LatencyParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("latency", parameters.q.as_deref()).await?;
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let buckets = number("buckets", parameters.buckets, usize::MAX)?;
    let request = query::LatencyRequest { query, start, end, buckets };
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.latency(&tenant, request)).await?;
    Ok(response::json(move || LatencyAnswer::from(answer)).await)
}

impl From<query::LatencyAnswer> for LatencyAnswer {
    fn from(answer: query::LatencyAnswer) -> LatencyAnswer {
        let query::LatencyAnswer { start, interval_ns, buckets, bands, notes, completeness } =
            answer;
        let band = |query::LatencyBand { from_ns, to_ns, counts, errors }| LatencyBand {
            from_ns,
            to_ns,
            counts,
            errors,
        };
        LatencyAnswer {
            buckets_start: start.map(Rfc3339Time::from),
            interval_ns,
            buckets,
            bands: bands.into_iter().map(band).collect(),
            notes,
            completeness: completeness.into(),
        }
    }
}
