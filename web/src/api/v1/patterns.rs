//! Implements `GET /api/v1/patterns`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::completeness::Completeness;
use super::parameters::{
    CurrentTenant, QueryWithTimeout, TimeoutParameter, number, point, time_range,
};
use super::record::Record;
use super::response;
use super::time::Rfc3339Time;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Parameters for the patterns of log messages.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct PatternsParameters {
    /// The query, optionally with `| patterns` at the end. An empty one and `*` match everything.
    q: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Maximum number of time buckets: 24 by default, up to 240. Buckets have a round width.
    #[param(value_type = Option<usize>, minimum = 1)]
    buckets: Option<String>,
    /// Maximum number of patterns: 50 by default, up to 1,000.
    #[param(value_type = Option<usize>, minimum = 1)]
    limit: Option<String>,
    /// Patterns that first occur at or after this time (RFC 3339 or unix nanoseconds) are marked as
    /// new and come first. Records before `start` are not searched, so omit `start` to find all
    /// earlier records.
    since: Option<String>,
}

/// The patterns of log messages.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct PatternsAnswer {
    /// The patterns: new ones first, then the most frequent.
    patterns: Vec<Pattern>,
    /// Number of all patterns, including those beyond the limit.
    total: usize,
    /// Number of new patterns, or null without `since`.
    #[schema(required)]
    new_total: Option<usize>,
    /// Number of records with a pattern.
    records: u64,
    /// Number of records without a pattern, because there are too many different messages.
    beyond: u64,
    /// Start of the first bucket, or null if there are neither records nor a time range.
    #[schema(required)]
    buckets_start: Option<Rfc3339Time>,
    /// Width of a bucket in nanoseconds. Buckets start at multiples of it since 1970, UTC.
    interval_ns: u64,
    /// Remarks on the query and on the result of its steps. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// Which data was searched.
    completeness: Completeness,
}

/// Messages that differ only in their variables.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct Pattern {
    /// The message, with `<num>`, `<hex>`, `<uuid>`, `<ip>`, `<time>`, `<duration>`, `<path>`,
    /// `<url>` or `<*>` in place of variables.
    #[schema(example = "user <*> logged in from <ip>")]
    pattern: String,
    /// Number of records.
    count: u64,
    /// Time of the first record.
    first: Rfc3339Time,
    /// Time of the last record.
    last: Rfc3339Time,
    /// Whether the first record is not older than `since`.
    new: bool,
    /// The services, most frequent first.
    services: Vec<NamedCount>,
    /// The levels, from trace to fatal.
    levels: Vec<NamedCount>,
    /// Number of records in each bucket.
    buckets: Vec<u64>,
    /// Up to three of the newest records, newest first.
    samples: Vec<Record>,
}

/// The number of records for a service or level.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct NamedCount {
    /// The name of the service or level.
    name: String,
    /// Number of records.
    count: u64,
}

/// Finds the patterns of matching log messages: their texts without variables, with counts over
/// time and samples.
#[utoipa::path(
    get,
    path = "/api/v1/patterns",
    tag = "records",
    params(PatternsParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Patterns", body = PatternsAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn patterns(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<PatternsParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("patterns", parameters.q.as_deref()).await?;
    let request = parameters.request(query)?;
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.patterns(&tenant, request)).await?;
    Ok(response::json(move || PatternsAnswer::from(answer)).await)
}

impl PatternsParameters {
    fn request(self, query: query::Query) -> Result<query::PatternsRequest, ApiError> {
        let (start, end) = time_range(self.start, self.end)?;
        Ok(query::PatternsRequest {
            query,
            start,
            end,
            buckets: number("buckets", self.buckets, usize::MAX)?,
            limit: number("limit", self.limit, usize::MAX)?,
            since: point("since", self.since)?,
        })
    }
}

impl From<query::PatternsAnswer> for PatternsAnswer {
    fn from(answer: query::PatternsAnswer) -> PatternsAnswer {
        let query::PatternsAnswer {
            patterns,
            total,
            new_total,
            records,
            overflow,
            start,
            interval_ns,
            notes,
            completeness,
        } = answer;
        PatternsAnswer {
            patterns: patterns.into_iter().map(Pattern::from).collect(),
            total,
            new_total,
            records,
            beyond: overflow,
            buckets_start: start.map(Rfc3339Time::from),
            interval_ns,
            notes,
            completeness: completeness.into(),
        }
    }
}

impl From<query::Pattern> for Pattern {
    fn from(found: query::Pattern) -> Pattern {
        let query::Pattern {
            pattern,
            count,
            first,
            last,
            is_new,
            services,
            levels,
            buckets,
            samples,
        } = found;
        let levels =
            levels.into_iter().map(|(name, count)| NamedCount { name: name.to_owned(), count });
        let services = services.into_iter().map(|(name, count)| NamedCount { name, count });
        Pattern {
            pattern,
            count,
            first: first.into(),
            last: last.into(),
            new: is_new,
            services: services.collect(),
            levels: levels.collect(),
            buckets,
            samples: samples.into_iter().map(Record::from).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use needle_query::model::UnixNanos;
    use serde_json::json;

    #[test]
    fn a_pattern_has_its_services_levels_and_counts() {
        let pattern = query::Pattern {
            pattern: "user <*> left".to_owned(),
            count: 3,
            first: UnixNanos(0),
            last: UnixNanos(1),
            is_new: true,
            services: vec![("web".to_owned(), 3)],
            levels: vec![("info", 2), ("error", 1)],
            buckets: vec![1, 2],
            samples: Vec::new(),
        };
        assert_eq!(
            serde_json::to_value(Pattern::from(pattern)).unwrap(),
            json!({
                "pattern": "user <*> left", "count": 3, "new": true, "buckets": [1, 2],
                "samples": [],
                "first": "1970-01-01T00:00:00.000000000Z", "last": "1970-01-01T00:00:00.000000001Z",
                "services": [{"name": "web", "count": 3}],
                "levels": [{"name": "info", "count": 2}, {"name": "error", "count": 1}],
            })
        );
    }

    #[test]
    fn all_parameters_are_passed_on() {
        let text = |text: &str| Some(text.to_owned());
        let parameters = PatternsParameters {
            q: text("level:error | patterns"),
            start: text("5"),
            end: text("9"),
            buckets: text("7"),
            limit: text("3"),
            since: text("8"),
        };
        let request =
            parameters.request(query::Query::parse("level:error | patterns").unwrap()).unwrap();
        assert_eq!(
            (request.query.text(), request.start, request.end),
            ("level:error | patterns", Some(UnixNanos(5)), Some(UnixNanos(9)))
        );
        assert_eq!(
            (request.buckets, request.limit, request.since),
            (Some(7), Some(3), Some(UnixNanos(8)))
        );
        let error = PatternsParameters { since: text("soon"), ..PatternsParameters::default() }
            .request(query::Query::default())
            .unwrap_err()
            .to_string();
        assert!(error.starts_with("since is \"soon\": give RFC 3339"), "{error}");
    }
}
