//! Defines how a journey reads its *neighbors*, other journeys of its time, and caches what they
//! show.

use std::collections::HashMap;
use std::sync::Arc;

use needle_storage::model::{IdTerm, Tenant, UnixNanos};
use needle_storage::{ColumnScan, Coverage, ExcludedRecords, ReadError, Snapshot, SnapshotVersion};
use parking_lot::Mutex;

use super::SearchReader;
use crate::limits::NEIGHBORS_CACHED_MAX;
use crate::rollups::reader::Visit;
use crate::stitch::{CallGraph, OffsetObservation, RecordVisitor};

/// A call graph takes about as much memory as the offsets of so many journeys.
const OFFSETS_PER_GRAPH: usize = 8;

/// What neighbors are read from.
pub(crate) trait NeighborReader: SearchReader {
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
}

/// Names the requests that a call graph is learned from.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SampleKey {
    pub(super) service: Arc<str>,
    pub(super) label: Option<Arc<str>>,
    pub(super) block: UnixNanos,
}

/// What the neighbors in some records have shown.
#[derive(Debug, Default)]
pub(crate) struct Learned {
    /// By the id of a journey.
    pub(super) offsets: HashMap<String, Arc<Vec<OffsetObservation>>>,
    pub(super) call_graphs: HashMap<SampleKey, Arc<CallGraph>>,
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
            let size = learned.offsets.len() + OFFSETS_PER_GRAPH * learned.call_graphs.len();
            own != tenant || !version.is_of(snapshot) || size >= NEIGHBORS_CACHED_MAX
        });
        let new = || (tenant.clone(), snapshot.version(), Learned::default());
        use_it(&mut cached.get_or_insert_with(new).2)
    }
}
