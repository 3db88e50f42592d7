//! Defines how a journey reads its *neighbors*, other journeys of its time, and caches what they
//! show.

use std::collections::HashMap;
use std::sync::Arc;

use needle_storage::model::{IdTerm, Tenant};
use needle_storage::predicate::Predicate;
use needle_storage::{
    ColumnScan, Coverage, ExcludedRecords, ReadError, ReusableResults, Snapshot, SnapshotVersion,
};
use parking_lot::Mutex;

use super::SearchReader;
use crate::limits::NEIGHBORS_CACHED_MAX;
use crate::response::StatedCall;
use crate::rollups::reader::Visit;
use crate::stitch::{OffsetObservation, RecordVisitor};

/// What neighbors are read from.
pub(crate) trait NeighborReader: SearchReader + Sized {
    /// Calls `visit` with the rows of a scan.
    fn scan(&self, scan: &ColumnScan<'_>, visit: &mut Visit<'_>) -> Result<Coverage, ReadError>;
    /// Outlines of the records that carry one of the terms and are not in `known`, or `None` if
    /// there are more than `max`.
    fn few_by_ids(
        &self,
        terms: &[IdTerm],
        known: &ExcludedRecords<'_>,
        max: usize,
        take: &mut RecordVisitor<'_>,
    ) -> Result<Option<Coverage>, ReadError>;
    /// Calls `use_it` with what is cached for its records, unless they have no cache.
    fn with_cache<T>(&self, use_it: impl FnOnce(&mut Learned) -> T) -> Option<T>;
    /// The results of a question about its records that match a predicate.
    fn reusable(&self, question: &str, predicate: &Predicate) -> ReusableResults<'_>;
    /// The same reader for the snapshot from which such a result is computed.
    fn on_snapshot(&self, snapshot: Snapshot) -> Self;
    /// The same reader for an entry of a list or of a sample, which has fewer records at most.
    fn for_list(self) -> Self;
    /// The calls that users have stated for its records.
    fn stated_calls(&self) -> &[StatedCall];
    fn is_cancelled(&self) -> bool;
}

/// What the neighbors in some records have shown.
#[derive(Debug, Default)]
pub(crate) struct Learned {
    /// By the id of a journey.
    pub(super) offsets: HashMap<String, Arc<Vec<OffsetObservation>>>,
}

/// Caches what neighbors show until records are added or deleted. Users often open one journey
/// after another from the same time. Only one tenant is kept, so the memory does not grow with the
/// number of tenants.
#[derive(Clone, Debug, Default)]
pub(crate) struct NeighborCache(Arc<Mutex<Option<(Tenant, SnapshotVersion, Learned)>>>);

impl NeighborCache {
    /// Calls `use_it` with what is cached for a snapshot.
    pub(crate) fn with<T>(
        &self,
        tenant: &Tenant,
        snapshot: &Snapshot,
        use_it: impl FnOnce(&mut Learned) -> T,
    ) -> T {
        let mut cached = self.0.lock();
        cached.take_if(|(own, version, learned)| {
            let size = learned.offsets.len();
            own != tenant || !version.is_of(snapshot) || size >= NEIGHBORS_CACHED_MAX
        });
        let new = || (tenant.clone(), snapshot.version(), Learned::default());
        use_it(&mut cached.get_or_insert_with(new).2)
    }
}
