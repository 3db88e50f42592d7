//! Keeps the processes of a cluster from doing the same maintenance. On one machine every claim
//! succeeds.

use std::sync::Arc;

use super::MaintenanceState;
use crate::catalog::CatalogError;
use crate::store::StoreInner;

/// Work that this process has claimed, until this is dropped.
pub(super) struct WorkClaim<'a>(&'a StoreInner);

impl Drop for WorkClaim<'_> {
    fn drop(&mut self) {
        self.0.mode.release();
    }
}

impl StoreInner {
    /// While the result lives, no shard is deleted that is listed now or later, even if another
    /// process replaces it.
    pub(super) fn keep_shards(&self) -> Arc<u64> {
        self.state.read().catalog_version.clone()
    }

    /// Claims shards by their paths, or other work by its name. None if another process has one of
    /// them: then the rest of the round leaves all its work alone.
    pub(super) fn claim(
        &self,
        maintenance: &mut MaintenanceState,
        names: &[&str],
    ) -> Result<Option<WorkClaim<'_>>, CatalogError> {
        let taken = self.mode.claim(names)?;
        let claim = taken.is_empty().then(|| WorkClaim(self));
        maintenance.of_others.extend(taken);
        Ok(claim)
    }
}
