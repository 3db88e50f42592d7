//! Implements `GET /api/v1/cluster`.

use axum::response::Response;
use needle_api::{ClusterAnswer, ClusterNode};
use needle_query::{ClusterReport, NodeReport};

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
    Ok(response::json(move || answer(report)).await)
}

fn answer(report: Option<ClusterReport>) -> ClusterAnswer {
    let Some(ClusterReport { nodes, unflushed_records, unflushed_s }) = report else {
        return ClusterAnswer { nodes: Vec::new(), unflushed_records: 0, unflushed_s: 0.0 };
    };
    let node = |node: NodeReport| {
        let NodeReport { session, name, roles, version, commit, .. } = node;
        let NodeReport { silent_s, claims, cache_hits, cache_misses, .. } = node;
        ClusterNode {
            session,
            name,
            roles,
            version,
            commit,
            silent_s,
            claims,
            cache_hits,
            cache_misses,
        }
    };
    ClusterAnswer { nodes: nodes.into_iter().map(node).collect(), unflushed_records, unflushed_s }
}
