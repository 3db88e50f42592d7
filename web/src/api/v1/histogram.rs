//! Implements `GET /api/v1/histogram`.

use axum::response::Response;
use needle_api::HistogramAnswer;
use needle_query as query;
use serde::Deserialize;

use super::call::InRange;
use super::parameters::{RangeParameters, TimeoutParameter, non_empty, number};
use crate::error::ApiError;

/// Parameters of a histogram.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct HistogramParameters {
    /// The query. An empty one and `*` match everything.
    q: Option<String>,
    /// Maximum number of buckets: 60 by default, up to 10,000. Buckets have a round width.
    #[param(value_type = Option<usize>, minimum = 1)]
    buckets: Option<String>,
    /// The width of a bucket, instead of their number: `10s`, `1m`, `1h`.
    #[param(example = "1m")]
    interval: Option<String>,
    /// The field to group by: `service`, `level`, `kind`, or any attribute.
    #[param(example = "service")]
    by: Option<String>,
    /// With `by`, the maximum number of groups: 20 by default, up to 1,000.
    #[param(value_type = Option<usize>, minimum = 1)]
    limit: Option<String>,
}

/// Counts matching records over time, and by the values of a field.
///
/// A time range with only a start ends now. Any other open side is the first or the last record.
#[utoipa::path(
    get,
    path = "/api/v1/histogram",
    tag = "records",
    params(HistogramParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "Numbers", body = HistogramAnswer))
)]
pub(crate) async fn histogram(
    InRange(call, parameters): InRange<HistogramParameters>,
) -> Result<Response, ApiError> {
    let query::Scope { query, start, end } =
        call.scope("histogram", parameters.q.as_deref()).await?;
    let request = query::HistogramRequest {
        query,
        start,
        end,
        buckets: number("buckets", parameters.buckets, usize::MAX)?,
        interval: non_empty(parameters.interval),
        by: non_empty(parameters.by),
        values_max: number("limit", parameters.limit, usize::MAX)?,
    };
    call.json(call.engine.histogram(&call.tenant, request)).await
}
