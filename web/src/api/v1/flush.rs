//! Implements `POST /api/v1/admin/flush`.

use axum::response::Response;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::parameters::{Parameters, boolean};
use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Parameters of a flush.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct FlushParameters {
    /// Whether to merge shards afterwards, until no merge is due; `false` by default.
    #[param(value_type = Option<bool>)]
    merge: Option<String>,
}

/// The result of a flush.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct FlushAnswer {
    /// Whether the records in memory were flushed.
    flushed: bool,
    /// Whether shards were merged.
    merged: bool,
}

/// Flushes the records in memory to shards. The response is sent when this is finished.
#[utoipa::path(
    post,
    path = "/api/v1/admin/flush",
    tag = "operation",
    params(FlushParameters),
    responses(
        (status = 200, description = "The flush is finished", body = FlushAnswer),
        (status = 400, description = "Bad parameter", body = ErrorBody)
    )
)]
pub(crate) async fn flush(
    web: Web,
    Parameters(parameters): Parameters<FlushParameters>,
) -> Result<Response, ApiError> {
    let merge = boolean("merge", parameters.merge, false)?;
    web.engine().flush(merge).await?;
    Ok(response::json(move || FlushAnswer { flushed: true, merged: merge }).await)
}
