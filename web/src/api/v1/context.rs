//! Implements `GET /api/v1/context`.

use axum::response::Response;
use needle_api::ContextAnswer;
use needle_query as query;
use serde::Deserialize;
use utoipa::IntoParams;

use super::parameters::{
    CurrentTenant, QueryWithTimeout, TimeoutParameter, boolean, non_empty, number, point,
};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// The records on each side, by default and at most.
const SIDE_RECORDS: usize = 50;
const SIDE_RECORDS_MAX: usize = 5_000;

/// Which record, and how many around it.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ContextParameters {
    /// Its `record_id`.
    #[param(required, example = "17")]
    record_id: Option<String>,
    /// Its `timestamp`, with all digits.
    #[param(required, example = "2026-03-01T03:00:00.123456789Z")]
    time: Option<String>,
    /// Number of earlier records: 50 by default, at most 5,000.
    #[param(value_type = Option<usize>)]
    before: Option<String>,
    /// The same for later records.
    #[param(value_type = Option<usize>)]
    after: Option<String>,
    /// `file`, `pod`, `instance`, `host` or `service`; by default the first that the record has.
    same: Option<String>,
    /// A query without steps. Only its matches count as earlier and later records.
    within: Option<String>,
    /// Whether each record and each span event gets its `row`; `false` by default.
    #[param(value_type = Option<bool>)]
    rows: Option<String>,
}

/// Returns a record with those around it in the same file, pod, instance, host or service.
#[utoipa::path(
    get,
    path = "/api/v1/context",
    tag = "records",
    params(ContextParameters, TimeoutParameter),
    responses(
        (status = 200, description = "The records", body = ContextAnswer),
        (status = 404, description = "There is no such record", body = ErrorBody)
    )
)]
pub(crate) async fn context(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { parameters, timeout }: QueryWithTimeout<ContextParameters>,
) -> Result<Response, ApiError> {
    let missing = |name, field| ApiError::Parameter {
        name,
        value: String::new(),
        hint: format!("give the `{field}` of a record"),
    };
    let has_rows = boolean("rows", parameters.rows, false)?;
    let record_id = number("record_id", parameters.record_id, usize::MAX)?;
    let request = query::ContextRequest {
        record_id: record_id.ok_or_else(|| missing("record_id", "record_id"))? as u64,
        time: point("time", parameters.time)?.ok_or_else(|| missing("time", "timestamp"))?,
        before: number("before", parameters.before, SIDE_RECORDS_MAX)?.unwrap_or(SIDE_RECORDS),
        after: number("after", parameters.after, SIDE_RECORDS_MAX)?.unwrap_or(SIDE_RECORDS),
        same: non_empty(parameters.same),
        within: non_empty(parameters.within),
    };
    let answer = web.within(timeout, web.engine().context(&tenant, request)).await?;
    let answer = answer.ok_or(ApiError::UnknownRecord)?;
    Ok(response::with_records(answer, has_rows).await)
}
