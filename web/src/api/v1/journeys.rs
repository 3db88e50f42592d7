//! Implements `GET /api/v1/journeys`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::completeness::Completeness;
use super::parameters::{
    CurrentTenant, OrderName, QueryWithTimeout, SearchParameters, TimeoutParameter, names,
    non_empty,
};
use super::response;
use super::time::Rfc3339Time;
use super::value::Attributes;
use crate::error::{ApiError, ErrorBody};
use crate::settings::WebSettings;
use crate::state::Web;

/// Which journeys, and in which order.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct JourneysParameters {
    /// In the query language; empty or `*` is everything.
    q: Option<String>,
    /// From this time on, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// Up to this time, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
    /// At most this many; more come by `cursor`.
    #[param(value_type = Option<usize>, minimum = 1)]
    limit: Option<String>,
    /// `next_cursor` of the page before.
    cursor: Option<String>,
    /// Has no effect here; see `sort`.
    #[param(inline, value_type = Option<OrderName>)]
    order: Option<String>,
    /// `newest`, by the newest match, is the default; `slowest` lists the journeys that took
    /// longest first.
    #[param(inline, value_type = Option<JourneysSort>)]
    sort: Option<String>,
    /// Names of fields, separated by commas. Each entry gets their values in `fields`.
    fields: Option<String>,
}

/// The order of a list of journeys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ToSchema)]
#[schema(rename_all = "snake_case")]
pub(crate) enum JourneysSort {
    /// By the newest match.
    Newest,
    /// By duration, the longest first.
    Slowest,
}

/// Journeys with a matching record.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct JourneysAnswer {
    /// The journeys, in the requested order.
    journeys: Vec<JourneySummary>,
    /// `cursor` for the next page, or null on the last one.
    #[schema(required)]
    next_cursor: Option<String>,
    /// Remarks on the query and on the result of its steps. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// Which data was searched.
    completeness: Completeness,
}

/// An entry in a list of journeys.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct JourneySummary {
    /// An id that opens the journey.
    id: String,
    /// Time of the first record.
    start: Rfc3339Time,
    /// Time from the first to the last record, in nanoseconds.
    duration_ns: i64,
    /// Service and operation of the root.
    root: String,
    /// The services with records.
    services: Vec<String>,
    /// Number of spans.
    spans: usize,
    /// Number of logs.
    logs: usize,
    /// Number of errors.
    errors: usize,
    /// The first error: the reason of those after it. Null when there is none.
    #[schema(required)]
    first_error: Option<JourneyError>,
    /// For a journey without spans: the method and path of its request, or else its first message.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    title: Option<String>,
    /// The values that it has under the names in the parameter `fields`. Absent without that.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    fields: Option<Attributes>,
}

/// An error of a journey.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct JourneyError {
    /// The service that reported it.
    service: String,
    /// What it says; the first 1,000 bytes of it.
    text: String,
}

/// Finds journeys with a matching record, the newest or the slowest first.
#[utoipa::path(
    get,
    path = "/api/v1/journeys",
    tag = "journeys",
    params(JourneysParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Journeys", body = JourneysAnswer),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn journeys(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<JourneysParameters>,
) -> Result<Response, ApiError> {
    let query = web.parse("journeys", parameters.q.as_deref()).await?;
    let names = names(parameters.fields.as_deref());
    let (request, sort) = parameters.request(query, web.settings())?;
    let found = async {
        let answer = match sort {
            JourneysSort::Newest => web.engine().journeys(&tenant, request).await?,
            JourneysSort::Slowest => web.engine().slowest_journeys(&tenant, request).await?,
        };
        match names.is_empty() {
            true => Ok((answer, Vec::new())),
            false => web.engine().journey_fields(&tenant, answer, names).await,
        }
    };
    let (answer, fields) = web.within(timeout, found).await?;
    Ok(response::json(move || {
        let mut answer = JourneysAnswer::from(answer);
        for (journey, fields) in answer.journeys.iter_mut().zip(fields) {
            journey.fields = Some(Attributes(fields.into()));
        }
        answer
    })
    .await)
}

impl JourneysParameters {
    fn request(
        self,
        query: query::Query,
        settings: &WebSettings,
    ) -> Result<(query::SearchRequest, JourneysSort), ApiError> {
        let JourneysParameters { q, start, end, limit, cursor, order, sort, fields } = self;
        let sort = match non_empty(sort).as_deref() {
            None | Some("newest") => JourneysSort::Newest,
            Some("slowest") => JourneysSort::Slowest,
            Some(other) => {
                let hint = "use newest or slowest".to_owned();
                return Err(ApiError::Parameter { name: "sort", value: other.to_owned(), hint });
            }
        };
        Ok((
            SearchParameters { q, start, end, limit, cursor, order, fields }
                .request(query, settings)?,
            sort,
        ))
    }
}

impl From<query::JourneysAnswer> for JourneysAnswer {
    fn from(answer: query::JourneysAnswer) -> JourneysAnswer {
        let query::JourneysAnswer { journeys, next_cursor, notes, completeness } = answer;
        JourneysAnswer {
            journeys: journeys.into_iter().map(JourneySummary::from).collect(),
            next_cursor,
            notes,
            completeness: completeness.into(),
        }
    }
}

impl From<query::JourneySummary> for JourneySummary {
    fn from(summary: query::JourneySummary) -> JourneySummary {
        let query::JourneySummary {
            id,
            start,
            duration_ns,
            root,
            services,
            spans,
            logs,
            errors,
            first_error,
            title,
            ids: _,
        } = summary;
        JourneySummary {
            id,
            start: start.into(),
            duration_ns,
            root,
            services,
            spans,
            logs,
            errors,
            title,
            fields: None,
            first_error: first_error
                .map(|query::JourneyError { service, text }| JourneyError { service, text }),
        }
    }
}
