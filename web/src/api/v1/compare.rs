//! Implements `GET /api/v1/compare`.

use axum::response::Response;
use needle_api::CompareAnswer;
use needle_query as query;
use serde::Deserialize;

use super::parameters::{
    CurrentTenant, QueryWithTimeout, TimeoutParameter, non_empty, number, time_range,
};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Parameters of a comparison.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct CompareParameters {
    /// The query for the selected records.
    #[param(required, example = "status:error")]
    q: Option<String>,
    /// The query for the baseline. By default, it consists of all other records in the time range.
    baseline: Option<String>,
    /// Start of the time range, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// End of the time range, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// Maximum number of fields: 20 by default, up to 1,000.
    #[param(value_type = Option<usize>, minimum = 1)]
    limit: Option<String>,
}

/// Finds the fields and values that differ most between the selected records and the baseline.
#[utoipa::path(
    get,
    path = "/api/v1/compare",
    tag = "fields",
    params(CompareParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Differences", body = CompareAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn compare(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<CompareParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("compare", parameters.q.as_deref()).await?;
    let baseline = match non_empty(parameters.baseline.clone()) {
        Some(text) => Some(web.parse("compare", Some(&text)).await?),
        None => None,
    };
    let request = parameters.request(query, baseline)?;
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.compare(&tenant, request)).await?;
    Ok(response::json(move || answer).await)
}

impl CompareParameters {
    fn request(
        self,
        query: query::Query,
        baseline: Option<query::Query>,
    ) -> Result<query::CompareRequest, ApiError> {
        let (start, end) = time_range(self.start, self.end)?;
        let limit = number("limit", self.limit, usize::MAX)?;
        Ok(query::CompareRequest { query, baseline, start, end, limit })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use needle_query::model::UnixNanos;

    #[test]
    fn all_parameters_are_passed_on() {
        let text = |text: &str| Some(text.to_owned());
        let parsed = |text| query::Query::parse(text).unwrap();
        let parameters = CompareParameters {
            q: text("a"),
            baseline: text("b"),
            start: text("5"),
            end: text("9"),
            limit: text("3"),
        };
        let request = parameters.request(parsed("a"), Some(parsed("b"))).unwrap();
        assert_eq!(
            (
                request.query.text(),
                request.baseline.as_ref().map(query::Query::text),
                request.limit
            ),
            ("a", Some("b"), Some(3))
        );
        assert_eq!((request.start, request.end), (Some(UnixNanos(5)), Some(UnixNanos(9))));
    }
}
