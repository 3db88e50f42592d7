//! Implements `GET /api/v1/journeys` and `GET /api/v1/journeys/count`.

use axum::response::Response;
use needle_api::record::Attributes;
use needle_api::{JourneyCounts, JourneysAnswer};
use needle_query::JourneyKind;
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};

use super::call::InRange;
use super::parameters::{
    OrderName, QueryParameter, RangeParameters, SearchParameters, TimeoutParameter, boolean, names,
    non_empty,
};
use super::response;
use crate::error::ApiError;

/// Which journeys, and in which order.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct JourneysParameters {
    /// In the query language; empty or `*` is everything.
    q: Option<String>,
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
    /// `background` lists only the journeys that stay within one service and have no request of it,
    /// such as polls. `requests` lists all others. A page may then be short and have a cursor.
    only: Option<String>,
    /// Names of fields, separated by commas. Each entry gets their values in `fields`.
    fields: Option<String>,
    /// Whether each entry gets the row of its first match in `matched`; `false` by default.
    #[param(value_type = Option<bool>)]
    rows: Option<String>,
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
    params(JourneysParameters, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "Journeys", body = JourneysAnswer))
)]
pub(crate) async fn journeys(
    InRange(call, parameters): InRange<JourneysParameters>,
) -> Result<Response, ApiError> {
    let scope = call.scope("journeys", parameters.q.as_deref()).await?;
    let JourneysParameters { q, limit, cursor, order, sort, only, fields, rows } = parameters;
    let marked = boolean("rows", rows, false)?.then(|| scope.clone());
    let names = names(fields.as_deref());
    let sort = match non_empty(sort).as_deref() {
        None | Some("newest") => JourneysSort::Newest,
        Some("slowest") => JourneysSort::Slowest,
        Some(other) => {
            let hint = "use newest or slowest".to_owned();
            return Err(ApiError::Parameter { name: "sort", value: other.to_owned(), hint });
        }
    };
    let mut request =
        SearchParameters { q, limit, cursor, order, fields, rows: None, otlp: None, suggest: None }
            .request(scope, call.web.settings())?;
    request.only = match non_empty(only).as_deref() {
        None => None,
        Some("requests") => Some(JourneyKind::Request),
        Some("background") => Some(JourneyKind::Background),
        Some(other) => {
            let hint = "use requests or background".to_owned();
            return Err(ApiError::Parameter { name: "only", value: other.to_owned(), hint });
        }
    };
    let found = async {
        let mut answer = match sort {
            JourneysSort::Newest => call.web.engine().journeys(&call.tenant, request).await?,
            JourneysSort::Slowest => {
                call.web.engine().slowest_journeys(&call.tenant, request).await?
            }
        };
        if let Some(scope) = marked {
            answer = call.web.engine().journey_matches(&call.tenant, answer, scope).await?;
        }
        match names.is_empty() {
            true => Ok((answer, Vec::new())),
            false => call.web.engine().journey_fields(&call.tenant, answer, names).await,
        }
    };
    let (mut answer, fields) = call.web.within(call.timeout, found).await?;
    Ok(response::json(move || {
        for (journey, fields) in answer.journeys.iter_mut().zip(fields) {
            journey.fields = Some(Attributes(fields.into()));
        }
        answer
    })
    .await)
}

/// Counts the journeys with a matching record: those of requests, and those of background work.
#[utoipa::path(
    get,
    path = "/api/v1/journeys/count",
    tag = "journeys",
    params(QueryParameter, RangeParameters, TimeoutParameter),
    responses((status = 200, description = "The numbers", body = JourneyCounts))
)]
pub(crate) async fn journey_counts(
    InRange(call, parameters): InRange<QueryParameter>,
) -> Result<Response, ApiError> {
    let scope = call.scope("journeys", parameters.q.as_deref()).await?;
    call.json(call.engine.journey_counts(&call.tenant, scope)).await
}
