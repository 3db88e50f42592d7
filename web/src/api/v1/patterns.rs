//! Implements `GET /api/v1/patterns`.

use axum::response::Response;
use needle_api::PatternsAnswer;
use needle_query as query;
use serde::Deserialize;

use super::parameters::{
    CurrentTenant, QueryWithTimeout, TimeoutParameter, number, point, time_range,
};
use super::response;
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
    Ok(response::json(move || answer).await)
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

#[cfg(test)]
mod tests {
    use super::*;
    use needle_query::model::UnixNanos;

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
