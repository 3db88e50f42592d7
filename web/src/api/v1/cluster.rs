//! Implements `GET /api/v1/cluster`.

use axum::response::Response;
use needle_api::ClusterAnswer;

use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// The nodes of the cluster, and the records that are in no shard yet.
#[utoipa::path(
    get,
    path = "/api/v1/cluster",
    tag = "operation",
    responses(
        (status = 200, description = "The cluster", body = ClusterAnswer),
        (status = 500, description = "The catalog does not answer", body = ErrorBody)
    )
)]
pub(crate) async fn cluster(web: Web) -> Result<Response, ApiError> {
    web.require_no_filter()?;
    let report = web.engine().cluster_report().await?;
    Ok(response::json(move || report.unwrap_or_default()).await)
}
