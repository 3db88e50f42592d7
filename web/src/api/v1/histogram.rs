//! Implements `GET /api/v1/histogram`.

use axum::response::Response;
use needle_api::HistogramAnswer;
use needle_query as query;
use serde::Deserialize;

use super::parameters::{
    CurrentTenant, QueryWithTimeout, TimeoutParameter, non_empty, number, time_range,
};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Parameters of a histogram.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct HistogramParameters {
    /// The query. An empty one and `*` match everything.
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds. By default, the time of
    /// the first record.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds. By default, the time of the
    /// last record.
    end: Option<String>,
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
#[utoipa::path(
    get,
    path = "/api/v1/histogram",
    tag = "records",
    params(HistogramParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Numbers", body = HistogramAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn histogram(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<HistogramParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("histogram", parameters.q.as_deref()).await?;
    let request = parameters.request(query)?;
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.histogram(&tenant, request)).await?;
    Ok(response::json(move || answer).await)
}

impl HistogramParameters {
    fn request(self, query: query::Query) -> Result<query::HistogramRequest, ApiError> {
        let (start, end) = time_range(self.start, self.end)?;
        Ok(query::HistogramRequest {
            query,
            start,
            end,
            buckets: number("buckets", self.buckets, usize::MAX)?,
            interval: non_empty(self.interval),
            by: non_empty(self.by),
            values_max: number("limit", self.limit, usize::MAX)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use needle_query::model::UnixNanos;

    #[test]
    fn all_parameters_are_passed_on() {
        let text = |text: &str| Some(text.to_owned());
        let parameters = HistogramParameters {
            q: text("level:error"),
            start: text("5"),
            end: text("9"),
            buckets: text("7"),
            interval: text(""),
            by: text("service"),
            limit: text("3"),
        };
        let request = parameters.request(query::Query::parse("level:error").unwrap()).unwrap();
        assert_eq!(
            (request.query.text(), request.start, request.end),
            ("level:error", Some(UnixNanos(5)), Some(UnixNanos(9)))
        );
        assert_eq!(
            (request.buckets, request.interval, request.by.as_deref(), request.values_max),
            (Some(7), None, Some("service"), Some(3))
        );
        let error = HistogramParameters { buckets: text("many"), ..HistogramParameters::default() }
            .request(query::Query::default())
            .unwrap_err();
        assert_eq!(error.to_string(), "buckets is \"many\": use a whole number");
    }
}
