//! Implements `GET /api/v1/ids/in-text`.

use axum::response::Response;
use needle_query as query;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::ids::FoundIdKind;
use super::parameters::{CurrentTenant, QueryWithTimeout, TimeoutParameter, time_range};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// A pasted text.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct TextParameters {
    /// Any text of up to 32 KiB: an id, its beginning, a header, a log line, a mail.
    text: Option<String>,
    /// The beginning of an id is looked for from this time on: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// And up to this time, exclusive.
    end: Option<String>,
}

/// The stored ids that a text means. There are none if it is a query.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct IdsInText {
    /// In the order of the text; 20 at most.
    ids: Vec<MeantId>,
    /// Whether there are more.
    more: bool,
}

/// An id that records carry.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct MeantId {
    /// The id.
    id: String,
    /// Number of its records. Null if it was found by its beginning.
    #[schema(required)]
    records: Option<u64>,
    /// What it is the id of, if it was found by its beginning.
    #[schema(required)]
    kind: Option<FoundIdKind>,
    /// Then also the service of its latest record.
    #[schema(required)]
    service: Option<String>,
}

/// Finds the stored ids in a text, whatever their format.
#[utoipa::path(
    get,
    path = "/api/v1/ids/in-text",
    tag = "journeys",
    params(TextParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The ids", body = IdsInText),
        (status = 400, description = "Bad query or parameter", body = ErrorBody),
        (status = 504, description = "Timed out", body = ErrorBody)
    )
)]
pub(crate) async fn ids_in_text(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<TextParameters>,
) -> Result<Response, ApiError> {
    let range = time_range(parameters.start, parameters.end)?;
    let text = parameters.text.unwrap_or_default();
    let answer = web.within(timeout, web.engine().ids_in_text(&tenant, &text, range)).await?;
    let meant = |query::MeantId { id, records, found }| {
        let (kind, service) = found.unzip();
        MeantId { id, records, kind: kind.map(FoundIdKind::from), service }
    };
    Ok(response::json(move || IdsInText {
        ids: answer.ids.into_iter().map(meant).collect(),
        more: answer.more,
    })
    .await)
}
