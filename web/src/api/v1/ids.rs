//! `GET /api/v1/ids`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::completeness::Completeness;
use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, time_range};
use super::response;
use super::time::Rfc3339Time;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Which ids.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct IdsParameters {
    /// The first 8 or more characters, in any case, with or without dashes. `98e252f4…9f15` also
    /// names the end.
    #[param(required, example = "98e252f4")]
    prefix: Option<String>,
    /// On records from this time on, inclusive: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// On records up to this time, exclusive: RFC 3339 or unix nanoseconds.
    end: Option<String>,
}

/// Ids that begin so.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct IdsAnswer {
    /// The most recently seen first; 20 at most.
    ids: Vec<FoundId>,
    /// Whether there are more than these.
    more: bool,
    /// Where the searched time begins; null when the store is empty and no time was given.
    #[schema(required)]
    start: Option<Rfc3339Time>,
    /// Where it ends.
    #[schema(required)]
    end: Option<Rfc3339Time>,
    /// What was searched.
    completeness: Completeness,
}

/// One id. `GET /api/v1/journey/{id}` opens it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct FoundId {
    /// As it was sent.
    id: String,
    /// What it is the id of.
    kind: FoundIdKind,
    /// The latest record in the searched time that has it.
    last_seen: Rfc3339Time,
    /// The service that sent this record.
    service: String,
}

/// What an id is the id of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FoundIdKind {
    /// A trace.
    Trace,
    /// A request, or something else that several records share.
    Request,
    /// A span.
    Span,
}

/// Trace, request and span ids by their beginning, in a time range, the most recently seen first.
#[utoipa::path(
    get,
    path = "/api/v1/ids",
    tag = "journeys",
    params(IdsParameters, TimeoutParameter),
    responses(
        (status = 200, description = "Ids", body = IdsAnswer),
        (status = 400, description = "Bad parameter", body = ErrorBody),
        (status = 504, description = "No answer in time", body = ErrorBody)
    )
)]
pub(crate) async fn ids(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<IdsParameters>,
) -> Result<Response, ApiError> {
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let request = query::IdsRequest { prefix: parameters.prefix.unwrap_or_default(), start, end };
    let answer = web.within(timeout, web.engine().ids(&tenant, request)).await?;
    Ok(response::json(move || IdsAnswer::from(answer)).await)
}

impl From<query::IdsAnswer> for IdsAnswer {
    fn from(answer: query::IdsAnswer) -> IdsAnswer {
        let query::IdsAnswer { ids, more, start, end, completeness } = answer;
        IdsAnswer {
            ids: ids.into_iter().map(FoundId::from).collect(),
            more,
            start: start.map(Rfc3339Time::from),
            end: end.map(Rfc3339Time::from),
            completeness: completeness.into(),
        }
    }
}

impl From<query::FoundId> for FoundId {
    fn from(found: query::FoundId) -> FoundId {
        let query::FoundId { kind, id, last_seen, service } = found;
        FoundId { id, kind: kind.into(), last_seen: last_seen.into(), service }
    }
}

impl From<query::FoundIdKind> for FoundIdKind {
    fn from(kind: query::FoundIdKind) -> FoundIdKind {
        match kind {
            query::FoundIdKind::Trace => FoundIdKind::Trace,
            query::FoundIdKind::Request => FoundIdKind::Request,
            query::FoundIdKind::Span => FoundIdKind::Span,
        }
    }
}
