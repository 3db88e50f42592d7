//! Implements `GET /api/v1/aggregate`.

use axum::http::HeaderMap;
use axum::response::Response;
use needle_query as query;
use serde::Deserialize;

use super::parameters::{
    CurrentTenant, QueryWithTimeout, TimeoutParameter, boolean, non_empty, time_range,
};
use super::table::{self, ResponseFormat, TableAnswer};
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Parameters of an aggregation.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct AggregateParameters {
    /// The query, with a pipe that says what to count.
    #[param(value_type = String, example = "level>=warn | count() by service every 1m")]
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// The zone in which the buckets of `every` without `in` begin: a name such as `Europe/Berlin`,
    /// or an offset such as `+01:00`. UTC by default.
    timezone: Option<String>,
    /// Whether the percentiles of a large time range may come from precomputed sketches. That is
    /// much faster, and their error is at most 0.4 %. Counts stay exact. False by default.
    #[param(value_type = Option<bool>)]
    approximate: Option<String>,
}

/// Aggregates matching records: counts, rates, sums, averages and percentiles, by fields and over
/// time.
///
/// The columns are `time` (the start of each bucket, with `every`), the fields after `by`, and the
/// functions, with the same names as in the query. The `accept` header selects JSON, CSV, an Arrow
/// stream or Parquet.
#[utoipa::path(
    get,
    path = "/api/v1/aggregate",
    tag = "records",
    params(AggregateParameters, TimeoutParameter),
    responses(
        (
            status = 200,
            description = "The rows. In formats other than JSON, the header `needle-completeness` \
                says whether they are complete",
            content(
                (TableAnswer = "application/json"),
                (String = "text/csv"),
                (Vec<u8> = "application/vnd.apache.arrow.stream"),
                (Vec<u8> = "application/vnd.apache.parquet")
            )
        ),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 406, description = "The format is not supported", body = ErrorBody),
        (status = 422, description = "The result needs too much memory", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn aggregate(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    headers: HeaderMap,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<AggregateParameters>,
) -> Result<Response, ApiError> {
    let form = ResponseFormat::of(&headers)?;
    let query = web.parse("aggregate", parameters.q.as_deref()).await?;
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let zone = non_empty(parameters.timezone).map(|value| {
        query::zone_of(&value).map_err(|hint| ApiError::Parameter { name: "timezone", value, hint })
    });
    let (zone, approximate) =
        (zone.transpose()?, boolean("approximate", parameters.approximate, false)?);
    let request = query::AggregateRequest { query, start, end, zone, approximate };
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.aggregate(&tenant, request)).await?;
    table::answer(answer, form).await
}
