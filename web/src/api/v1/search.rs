//! Implements `GET /api/v1/search` and `GET /api/v1/count`.

use axum::response::Response;
use needle_api::record::{Attributes, Record};
use needle_api::{Completeness, CountAnswer};
use needle_query as query;
use serde::Serialize;
use utoipa::ToSchema;

use super::parameters::{
    CountParameters, CurrentTenant, QueryWithTimeout, SearchParameters, TimeoutParameter, names,
};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// The matching records.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct SearchAnswer {
    /// The records, in the requested order.
    records: Vec<Record>,
    /// `cursor` for the next page, or null on the last one. After a timeout, the next page has the
    /// time that is not covered.
    #[schema(required)]
    next_cursor: Option<String>,
    /// Warnings that the query may not mean what the user intended. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// Which data was searched.
    completeness: Completeness,
}

/// Searches for records, page by page.
#[utoipa::path(
    get,
    path = "/api/v1/search",
    tag = "records",
    params(SearchParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Records", body = SearchAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn search(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<SearchParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("search", parameters.q.as_deref()).await?;
    let names = names(parameters.fields.as_deref());
    let request = parameters.request(query, web.settings())?;
    // A page that times out has a cursor, so a client that pages misses nothing.
    let engine = web.engine_within(timeout.allowing_partial());
    let found = async {
        match engine.search(&tenant, request).await? {
            answer if names.is_empty() => Ok((answer, Vec::new())),
            answer => engine.record_fields(&tenant, answer, names).await,
        }
    };
    let (answer, fields) = web.within(timeout, found).await?;
    Ok(response::json(move || {
        let mut answer = SearchAnswer::from(answer);
        for (record, fields) in answer.records.iter_mut().zip(fields) {
            record.fields = Some(Attributes(fields.into()));
        }
        answer
    })
    .await)
}

/// Counts matching records.
#[utoipa::path(
    get,
    path = "/api/v1/count",
    tag = "records",
    params(CountParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The number", body = CountAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn count(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<CountParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("count", parameters.q.as_deref()).await?;
    let request = parameters.request(query)?;
    let engine = web.engine_within(timeout);
    let answer = web.within(timeout, engine.count(&tenant, request)).await?;
    Ok(response::json(move || answer).await)
}

impl From<query::SearchAnswer> for SearchAnswer {
    fn from(answer: query::SearchAnswer) -> SearchAnswer {
        let query::SearchAnswer { records, next_cursor, notes, completeness } = answer;
        SearchAnswer {
            records: records.into_iter().map(Record::from).collect(),
            next_cursor,
            notes,
            completeness,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use needle_query::model;
    use serde_json::json;

    #[test]
    fn a_partial_response_has_the_reasons() {
        let answer = query::SearchAnswer {
            records: vec![model::Record::Log(model::Log::default())],
            next_cursor: Some("c".to_owned()),
            notes: vec!["no record has the field `x`".to_owned()],
            completeness: query::Completeness {
                state: query::CompletenessState::Partial,
                reasons: vec!["shard 7 cannot be read".to_owned()],
                shards_searched: 6,
                shards_failed: 1,
                covered: None,
            },
        };
        let written = serde_json::to_value(SearchAnswer::from(answer)).unwrap();
        assert_eq!(written["records"][0]["kind"], "log");
        assert_eq!(written["next_cursor"], "c");
        assert_eq!(written["notes"], json!(["no record has the field `x`"]));
        assert_eq!(
            written["completeness"],
            json!({"state": "partial", "reasons": ["shard 7 cannot be read"], "shards_searched": 6,
                "shards_failed": 1})
        );
    }

    #[test]
    fn the_last_page_has_a_null_cursor() {
        let written =
            serde_json::to_value(SearchAnswer::from(query::SearchAnswer::default())).unwrap();
        assert_eq!(
            written,
            json!({
                "records": [],
                "next_cursor": null,
                "completeness": {"state": "complete", "reasons": [], "shards_searched": 0,
                    "shards_failed": 0},
            })
        );
    }
}
