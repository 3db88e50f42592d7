//! Implements `GET /api/v1/cluster`.

use axum::response::Response;
use needle_query::{ClusterReport, NodeReport};
use serde::Serialize;
use utoipa::ToSchema;

use super::response;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// The nodes of a cluster, and what they have to do.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct ClusterAnswer {
    /// The nodes. Empty on one machine.
    nodes: Vec<ClusterNode>,
    /// Records that are in no shard yet.
    unflushed_records: u64,
    /// How long the oldest of them waits, in seconds.
    unflushed_s: f64,
}

/// A node.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct ClusterNode {
    /// Its session. A node that starts again gets another.
    session: u64,
    /// Its name.
    name: String,
    /// What it does: `ingest`, `index`, `query`, or several, separated by commas.
    roles: String,
    /// The version of needle that it runs.
    version: String,
    /// The commit of that program, or null if it names none. Nodes share the work of a query only
    /// if they have the same version and commit.
    #[schema(required)]
    commit: Option<String>,
    /// Seconds since its last sign of life.
    silent_s: f64,
    /// Log objects that it is flushing.
    claims: u64,
    /// Reads of the object store that its cache answered.
    cache_hits: u64,
    /// Reads of the object store that its cache did not answer.
    cache_misses: u64,
}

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
