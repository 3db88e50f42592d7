//! Implements `GET /api/v1/journeys`.

use axum::response::Response;
use needle_api::JourneysAnswer;
use needle_api::record::Attributes;
use needle_query as query;
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};

use super::parameters::{
    CurrentTenant, OrderName, QueryWithTimeout, SearchParameters, TimeoutParameter, names,
    non_empty,
};
use super::response;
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
    let (mut answer, fields) = web.within(timeout, found).await?;
    Ok(response::json(move || {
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
