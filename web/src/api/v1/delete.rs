//! Implements `DELETE /api/v1/records` and `/api/v1/admin/retention`.

use std::ops::Range;

use axum::response::Response;
use needle_api::{DeleteAnswer, RetentionAnswer};
use needle_query::{
    DeleteBy, DeleteReading, DeleteRequest, DeletionMark, RetentionMark, WordMatch,
};
use serde::Deserialize;

use super::call::{Call, InRange};
use super::parameters::{
    CurrentTenant, NoParameters, Parameters, RangeParameters, TimeoutParameter, boolean, non_empty,
};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Numbers that are nanoseconds before March 1973, and so plainly a time in a larger unit. Clients
/// write 0 or 1 for "from the beginning".
const TOO_FEW_NANOS: Range<u64> = 2..100_000_000_000_000_000;

/// Parameters of a deletion.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct DeleteParameters {
    /// A trace, request or span id, in any format. Give either this or `q`.
    id: Option<String>,
    /// A condition of the query language, without steps.
    q: Option<String>,
    /// Whether to only count the records; `false` by default.
    #[param(value_type = Option<bool>)]
    dry_run: Option<String>,
    /// With `q`: `origin` reads names such as `service` as the filter of a role does, and `mention`
    /// as a search does. Without it, both must select the same records.
    by: Option<String>,
    /// With `q`: `whole` keeps the records that have a word or phrase only within a longer address,
    /// id or path, and `part` deletes them too. Without it, such a record refuses the deletion.
    #[serde(rename = "match")]
    word_match: Option<String>,
    /// `before` of a dry run, to delete only what that has counted.
    before: Option<String>,
}

/// Deletes the stored records that have an id or match a condition. After the response, no query
/// finds them. A flush with a merge removes their bytes. This cannot be undone. The timeout applies
/// only to a dry run.
#[utoipa::path(
    delete,
    path = "/api/v1/records",
    tag = "records",
    params(DeleteParameters, RangeParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The records are deleted or counted", body = DeleteAnswer),
        (status = 400, description = "Bad parameter, or a condition that is empty or only partly understood", body = ErrorBody)
    )
)]
pub(crate) async fn delete(
    InRange(call, parameters): InRange<DeleteParameters>,
    Parameters(range): Parameters<RangeParameters>,
) -> Result<Response, ApiError> {
    call.web.require_no_filter()?;
    // A client that writes `dry_run` without a value wants no deletion.
    let is_dry_run = boolean("dry_run", parameters.dry_run.clone(), parameters.dry_run.is_some())?;
    check_bound("start", range.start)?;
    check_bound("end", range.end)?;
    let mark = mark("before", parameters.before.clone(), DeletionMark::parse)?;
    let request = request(&call, parameters).await?;
    if is_dry_run {
        return call.json(call.web.engine().preview_deletion(&call.tenant, request, mark)).await;
    }

    let Call { web, tenant, .. } = call;
    // A deletion goes on if its client leaves, so its task also logs it.
    let deletion = tokio::spawn(async move {
        let answer = web.engine().delete(&tenant, request.clone(), mark).await;
        let what = request.without_values(answer.as_ref().is_ok_and(|it| it.deleted > 0));
        let outcome = match &answer {
            Ok(DeleteAnswer { deleted, dead_letters: letters @ 1.., .. }) => {
                format!("{deleted} records, {letters} dead letters")
            }
            Ok(answer) => format!("{} records", answer.deleted),
            Err(error @ needle_query::QueryError::Storage(_)) => format!("failed: {error}"),
            // The reason may repeat the condition.
            Err(_) => "refused".to_owned(),
        };
        web.audit("records.delete", &tenant, format!("{what}: {outcome}"));
        answer
    });
    let answer = deletion.await.map_err(|_| ApiError::Panic)??;
    Ok(response::json(move || answer).await)
}

/// Refuses an end of the time range that a search accepts, but that is probably a mistake.
fn check_bound(name: &'static str, text: Option<String>) -> Result<(), ApiError> {
    let Some(value) = text else { return Ok(()) };
    let hint = if value.is_empty() {
        "give a time, or leave the parameter out to delete without this bound"
    } else if value.parse().is_ok_and(|number: u64| TOO_FEW_NANOS.contains(&number)) {
        "it looks like seconds, milliseconds or microseconds: give unix nanoseconds or RFC 3339"
    } else {
        return Ok(());
    };
    Err(ApiError::Parameter { name, value, hint: hint.to_owned() })
}

/// Parses the mark of a preview. An empty one is refused, because it would widen the removal.
fn mark<T>(
    name: &'static str,
    text: Option<String>,
    parse: fn(&str) -> Option<T>,
) -> Result<Option<T>, ApiError> {
    let Some(value) = text else { return Ok(None) };
    let hint = format!("use `{name}` from the answer of the preview");
    parse(&value).map(Some).ok_or(ApiError::Parameter { name, value, hint })
}

/// Parses a parameter that has two values.
fn choice<T: Copy>(
    name: &'static str,
    text: Option<String>,
    values: [(&str, T); 2],
) -> Result<Option<T>, ApiError> {
    let Some(value) = text else { return Ok(None) };
    let chosen = values.iter().find(|(word, _)| *word == value).map(|(_, chosen)| Some(*chosen));
    let hint = format!("use {} or {}", values[0].0, values[1].0);
    chosen.ok_or(ApiError::Parameter { name, value, hint })
}

async fn request(call: &Call, parameters: DeleteParameters) -> Result<DeleteRequest, ApiError> {
    let refused = |value, hint: &str| ApiError::Parameter { name: "id", value, hint: hint.into() };
    let readings = [("origin", DeleteBy::Origin), ("mention", DeleteBy::Mention)];
    let word_matches = [("whole", WordMatch::Whole), ("part", WordMatch::Part)];
    let reading = DeleteReading {
        by: choice("by", parameters.by, readings)?,
        word_match: choice("match", parameters.word_match, word_matches)?,
    };
    let has_scope =
        call.start.is_some() || call.end.is_some() || reading != DeleteReading::default();
    match (non_empty(parameters.id), parameters.q) {
        (None, Some(q)) => {
            Ok(DeleteRequest::Matching(call.scope("delete", Some(&q)).await?.into(), reading))
        }
        (Some(id), None) if !has_scope => Ok(DeleteRequest::Id(id)),
        (Some(id), _) => {
            Err(refused(id, "it takes no `q`, `start`, `end`, `by` or `match`: write id:… in `q`"))
        }
        (None, None) => Err(refused(
            String::new(),
            "use the trace, request or span id of the records to delete, or a condition in `q`",
        )),
    }
}

/// Counts the stored records that a change of the retention would delete. They stay until an admin
/// of the tenant `default` confirms the change.
#[utoipa::path(
    get,
    path = "/api/v1/admin/retention",
    tag = "operation",
    responses((status = 200, description = "The change that waits, if any", body = RetentionAnswer))
)]
pub(crate) async fn retention(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    Parameters(NoParameters {}): Parameters<NoParameters>,
) -> Result<Response, ApiError> {
    web.require_whole_server(&tenant)?;
    let answer = web.engine().retention_change().await?;
    Ok(response::json(move || answer).await)
}

/// Parameters of a confirmation.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ConfirmParameters {
    /// The id of the change, from `GET /api/v1/admin/retention`.
    change: String,
    /// `preview` of the same answer, to delete only what that has counted.
    preview: Option<String>,
}

/// Confirms a change of the retention. The server then deletes the expired records.
#[utoipa::path(
    post,
    path = "/api/v1/admin/retention",
    tag = "operation",
    params(ConfirmParameters),
    responses(
        (status = 200, description = "The change is confirmed", body = RetentionAnswer),
        (status = 400, description = "No change with this id waits, or it deletes more than its preview", body = ErrorBody)
    )
)]
pub(crate) async fn confirm_retention(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    Parameters(ConfirmParameters { change, preview }): Parameters<ConfirmParameters>,
) -> Result<Response, ApiError> {
    web.require_whole_server(&tenant)?;
    let mark = mark("preview", preview, RetentionMark::parse)?;
    // As a deletion, it goes on if its client leaves.
    let confirmation = tokio::spawn(async move {
        let answer = web.engine().confirm_retention(&change, mark).await?;
        web.audit(
            "retention.confirm",
            &tenant,
            format!("change {change}: {} records", answer.matched),
        );
        Ok::<_, ApiError>(answer)
    });
    let answer = confirmation.await.map_err(|_| ApiError::Panic)??;
    Ok(response::json(move || answer).await)
}
