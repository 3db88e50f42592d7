//! Implements `GET /api/v1/histogram`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::completeness::Completeness;
use super::parameters::{
    CurrentTenant, QueryWithTimeout, TimeoutParameter, non_empty, number, time_range,
};
use super::response;
use super::time::Rfc3339Time;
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

/// Numbers of records over time. Each list of counts has an entry for each bucket, in the same
/// order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct HistogramAnswer {
    /// The number of all matching records in each bucket. Empty if there are neither records nor a
    /// time range.
    buckets: Vec<Bucket>,
    /// Width of a bucket in nanoseconds. Buckets start at multiples of it since 1970, UTC.
    interval_ns: u64,
    /// Number of matching records in all buckets.
    total: u64,
    /// With `by`: the groups, largest first, and the records without a value last.
    groups: Vec<HistogramGroup>,
    /// With `by`: the records that are in no group, or null if there are none.
    #[schema(required)]
    other: Option<OtherValues>,
    /// Remarks on the query and on the result of its steps. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// Which data was searched.
    completeness: Completeness,
}

/// The number of records in a period of time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct Bucket {
    /// Start of the bucket. The first one can start before `start`, but only contains records from
    /// then on.
    start: Rfc3339Time,
    /// Number of matching records.
    count: u64,
}

/// Numbers of records with the same value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct HistogramGroup {
    /// The value, or null for records without one.
    #[schema(required)]
    value: Option<String>,
    /// Number of records in all buckets.
    total: u64,
    /// Number of records in each bucket.
    counts: Vec<u64>,
}

/// Numbers of records whose values have no group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct OtherValues {
    /// Number of these values, or null if there are too many to count. Then even a frequent value
    /// can be missing from the groups, if it first occurs late.
    #[schema(required)]
    values: Option<usize>,
    /// Number of records in all buckets.
    total: u64,
    /// Number of records in each bucket.
    counts: Vec<u64>,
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
    Ok(response::json(move || HistogramAnswer::from(answer)).await)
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

impl From<query::HistogramAnswer> for HistogramAnswer {
    fn from(answer: query::HistogramAnswer) -> HistogramAnswer {
        let query::HistogramAnswer {
            start,
            interval_ns,
            counts,
            groups,
            other,
            notes,
            completeness,
        } = answer;
        let first = start.unwrap_or_default();
        let start =
            |bucket: usize| first.0.saturating_add(interval_ns.saturating_mul(bucket as u64));
        let buckets = counts.iter().enumerate();
        HistogramAnswer {
            total: counts.iter().sum(),
            buckets: buckets
                .map(|(bucket, count)| Bucket {
                    start: query::model::UnixNanos(start(bucket)).into(),
                    count: *count,
                })
                .collect(),
            interval_ns,
            groups: groups.into_iter().map(HistogramGroup::from).collect(),
            other: other.map(OtherValues::from),
            notes,
            completeness: completeness.into(),
        }
    }
}

impl From<query::HistogramGroup> for HistogramGroup {
    fn from(group: query::HistogramGroup) -> HistogramGroup {
        let query::HistogramGroup { value, total, counts } = group;
        HistogramGroup { value, total, counts }
    }
}

impl From<query::OtherValues> for OtherValues {
    fn from(other: query::OtherValues) -> OtherValues {
        let query::OtherValues { values, total, counts } = other;
        OtherValues { values, total, counts }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use needle_query::model::UnixNanos;
    use serde_json::json;

    #[test]
    fn buckets_have_times_and_groups_have_counts_for_each() {
        let group = |value: Option<&str>, counts: [u64; 2]| query::HistogramGroup {
            value: value.map(str::to_owned),
            total: counts.iter().sum(),
            counts: counts.to_vec(),
        };
        let answer = query::HistogramAnswer {
            start: Some(UnixNanos(60_000_000_000)),
            interval_ns: 60_000_000_000,
            counts: vec![4, 2],
            groups: vec![group(Some("cart"), [3, 0]), group(None, [0, 2])],
            other: Some(query::OtherValues { values: None, counts: vec![1, 0], total: 1 }),
            ..query::HistogramAnswer::default()
        };
        let mut written = serde_json::to_value(HistogramAnswer::from(answer)).unwrap();
        assert_eq!(written["completeness"].take()["state"], "complete");
        assert_eq!(
            written,
            json!({
                "buckets": [
                    {"start": "1970-01-01T00:01:00.000000000Z", "count": 4},
                    {"start": "1970-01-01T00:02:00.000000000Z", "count": 2},
                ],
                "interval_ns": 60_000_000_000_u64,
                "total": 6,
                "groups": [{"value": "cart", "total": 3, "counts": [3, 0]},
                    {"value": null, "total": 2, "counts": [0, 2]}],
                "other": {"values": null, "total": 1, "counts": [1, 0]},
                "completeness": null,
            })
        );
    }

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
