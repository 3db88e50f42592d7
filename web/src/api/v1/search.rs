//! Implements `GET /api/v1/search` and `GET /api/v1/count`.

use axum::response::Response;
use needle_api::record::{Attributes, Record};
use needle_api::{Completeness, CountAnswer, Notes, otlp};
use needle_query::{self as query, RowMaker};
use serde::{Serialize, Serializer};
use utoipa::ToSchema;

use super::call::InRange;
use super::parameters::{
    QueryParameter, RangeParameters, SearchParameters, TimeoutParameter, boolean, names,
};
use super::response;
use crate::error::ApiError;

/// The matching records.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct SearchAnswer {
    /// The records, in the requested order.
    #[schema(value_type = Vec<Record>)]
    records: PageRecords,
    /// `cursor` for the next page, or null on the last one. After a timeout, the next page has the
    /// time that is not covered.
    #[schema(required)]
    next_cursor: Option<String>,
    /// Notes on the query and its result.
    #[serde(flatten)]
    notes: Notes,
    /// Which data was searched.
    completeness: Completeness,
}

/// The records of a page, in the form of the API or of OTLP.
#[derive(Clone, Debug, PartialEq)]
struct PageRecords {
    all: Vec<Record>,
    is_otlp: bool,
}

impl Serialize for PageRecords {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.is_otlp {
            serializer.collect_seq(self.all.iter().map(otlp::request))
        } else {
            self.all.serialize(serializer)
        }
    }
}

/// Searches for records, page by page.
#[utoipa::path(
    get,
    path = "/api/v1/search",
    tag = "records",
    params(SearchParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "Records", body = SearchAnswer))
)]
pub(crate) async fn search(
    InRange(call, parameters): InRange<SearchParameters>,
) -> Result<Response, ApiError> {
    let scope = call.scope("search", parameters.q.as_deref()).await?;
    let names = names(parameters.fields.as_deref());
    let has_rows = boolean("rows", parameters.rows.clone(), false)?;
    let is_otlp = boolean("otlp", parameters.otlp.clone(), false)?;
    let marked = has_rows.then(|| scope.query.clone());
    let request = parameters.request(scope, call.web.settings())?;
    // A page that times out has a cursor, so a client that pages misses nothing.
    let engine = call.web.engine_within(call.timeout.allowing_partial());
    let found = async {
        match engine.search(&call.tenant, request).await? {
            answer if names.is_empty() => Ok((answer, Vec::new())),
            answer => engine.record_fields(&call.tenant, answer, names).await,
        }
    };
    let (answer, fields) = call.web.within(call.timeout, found).await?;
    Ok(response::json(move || {
        let rows = marked.as_ref().map(RowMaker::of);
        let mut answer = SearchAnswer::of(answer, rows.as_ref());
        answer.records.is_otlp = is_otlp;
        for (record, fields) in answer.records.all.iter_mut().zip(fields) {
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
    params(QueryParameter, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "The number", body = CountAnswer))
)]
pub(crate) async fn count(
    InRange(call, parameters): InRange<QueryParameter>,
) -> Result<Response, ApiError> {
    let query::Scope { query, start, end } = call.scope("count", parameters.q.as_deref()).await?;
    let request = query::SearchRequest { query, start, end, ..Default::default() };
    call.json(call.engine.count(&call.tenant, request)).await
}

impl SearchAnswer {
    /// The JSON form of an answer, with rows if there is a maker for them.
    fn of(answer: query::SearchAnswer, rows: Option<&RowMaker>) -> SearchAnswer {
        let query::SearchAnswer { records, next_cursor, notes, completeness } = answer;
        let convert = |record| match rows {
            Some(rows) => rows.record(record),
            None => Record::from(record),
        };
        let mut records = Vec::from_iter(records.into_iter().map(convert));
        query::put_usual_pairs_last(&mut records);
        let records = PageRecords { all: records, is_otlp: false };
        SearchAnswer { records, next_cursor, notes, completeness }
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
            notes: vec!["no record has the field `x`".to_owned()].into(),
            completeness: query::Completeness {
                state: query::CompletenessState::Partial,
                reasons: vec!["shard 7 cannot be read".to_owned()],
                shards_searched: 6,
                shards_failed: 1,
                covered: None,
            },
        };
        let written = serde_json::to_value(SearchAnswer::of(answer, None)).unwrap();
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
            serde_json::to_value(SearchAnswer::of(query::SearchAnswer::default(), None)).unwrap();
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
