//! Makes this node a worker for the plans of other query nodes.

use std::sync::Arc;

use datafusion::execution::session_state::SessionStateBuilder;
use needle_storage::{PeerSettings, Store};
use prometheus_client::registry::Registry;
use tonic::service::Routes;

use crate::distributed::QueryPeers;
use crate::execute::Executor;
use crate::steps::{FoldFunction, OperationFunction};
use crate::{json, numbers};

impl Executor {
    /// Shares large scans with the other query nodes. Returns the service that they call.
    pub fn join_peers(
        &mut self,
        store: Arc<Store>,
        settings: &PeerSettings,
        metrics: &mut Registry,
    ) -> Result<Routes, String> {
        let peers = QueryPeers::new(store, settings, &self.memory, metrics, add_functions)
            .map_err(|error| format!("cannot call other nodes: {}", error.message()))?;
        Ok(self.peers.insert(Arc::new(peers)).routes())
    }
}

/// A plan names its functions. Our codec is not asked for them, because that of
/// datafusion-distributed comes first and accepts all (`ComposedPhysicalExtensionCodec`).
fn add_functions(session: &mut SessionStateBuilder) {
    let of_sql = json::functions().chain(numbers::functions()).map(Arc::new);
    let scalar = of_sql.chain([OperationFunction::of_worker()]);
    session.scalar_functions().get_or_insert_default().extend(scalar);
    session.aggregate_functions().get_or_insert_default().extend(FoldFunction::of_worker());
}
