//! Wraps the id index for the store: counts its use, logs its errors, and rebuilds what is damaged.
//! An error in it makes queries slower, and never changes their result.

use std::sync::Arc;

use object_store::ObjectStore;
use object_store::path::Path;

use crate::id_index::{
    FlushId, IdIndex, IdIndexError, IndexTask, LookupResult, MergeContext, NextRun, RunRegistry,
    RunSize,
};
use crate::metrics::Metrics;
use crate::model::{IdHash, IdTerm};
use crate::shard::FlushIdSet;

/// Its folder, beside the folders of the tenants.
const FOLDER: &str = "_needle/ids";

/// The hashes of all ids of one shard, and the flushes in it.
pub(crate) type ShardKeys = (FlushIdSet, Vec<IdHash>);

/// Maps ids to the flushes whose records may have them.
#[derive(Debug)]
pub(crate) struct MeteredIdIndex {
    index: IdIndex,
    metrics: Metrics,
}

impl MeteredIdIndex {
    /// Opens the id index of a data folder. Unreadable parts are logged, and rebuilt in the
    /// background.
    pub(crate) fn open(
        objects: Arc<dyn ObjectStore>,
        metrics: Metrics,
    ) -> Result<MeteredIdIndex, IdIndexError> {
        let (index, unreadable) = IdIndex::open(objects, Path::from(FOLDER))?;
        let lookup = MeteredIdIndex { index, metrics };
        lookup.complain(&unreadable);
        lookup.measure();
        Ok(lookup)
    }

    /// The id index of a cluster, which follows the list of runs in the catalog.
    pub(crate) fn shared(
        objects: Arc<dyn ObjectStore>,
        metrics: Metrics,
        registry: Arc<dyn RunRegistry>,
    ) -> MeteredIdIndex {
        let index = IdIndex::shared(objects, Path::from(FOLDER), registry);
        MeteredIdIndex { index, metrics }
    }

    /// Applies a change of that list. New runs are opened only if it `may_read`. Returns whether
    /// no read has failed.
    pub(crate) fn follow(
        &self,
        is_whole: bool,
        added: &[RunSize],
        removed: &[u64],
        may_read: bool,
    ) -> bool {
        if !is_whole && added.is_empty() && removed.is_empty() {
            return true;
        }
        let followed = self.index.follow(is_whole, added, removed, may_read);
        self.measure();
        followed.inspect_err(|error| self.complain(&[error.to_string()])).is_ok()
    }

    /// Opens the listed runs that could not be read so far.
    pub(crate) fn open_remaining(&self) -> Result<(), IdIndexError> {
        let opened = self.index.open_remaining();
        self.measure();
        opened
    }

    /// Whether the list of a cluster has runs of an older version.
    pub(crate) fn has_outdated_runs(&self) -> bool {
        !self.index.outdated.lock().is_empty()
    }

    /// See [`IdIndex::remove_outdated`].
    pub(crate) fn remove_outdated(&self) -> Result<(), IdIndexError> {
        self.index.remove_outdated()
    }

    /// Writes a run with the keys of new shards, which the caller publishes with them.
    pub(crate) fn write(
        &self,
        keys: &[ShardKeys],
        next_run: NextRun<'_>,
    ) -> Result<Option<RunSize>, IdIndexError> {
        Ok(self.index.write(keys, next_run)?.as_ref().map(RunSize::of))
    }

    /// Deletes the objects of a run that is no longer listed.
    pub(crate) fn delete_run(&self, run: u64, pieces: u32) -> Result<(), IdIndexError> {
        self.index.delete_run(run, pieces)
    }

    /// The flushes that may have one of the keys; one lookup for all keys.
    pub(crate) fn find(&self, keys: &[IdHash]) -> LookupResult {
        let hits = self.index.find(keys);
        self.metrics.id_index_lookups.inc();
        self.metrics.id_index_reads.inc_by(hits.reads as u64);
        if !hits.unreadable.is_empty() {
            self.complain(&hits.unreadable);
            self.measure();
        }
        hits
    }

    /// The flushes for which a lookup is conclusive: if it does not find them, their shards need
    /// not be searched.
    pub(crate) fn covered(&self) -> FlushIdSet {
        self.index.covered()
    }

    /// Adds the keys of shards that are published and installed. If a shard cannot be added, each
    /// lookup searches it until the maintenance thread adds it.
    pub(crate) fn add_flushed(&self, keys: &[ShardKeys]) {
        if let Err(error) = self.add(keys, &|| Ok(None)) {
            tracing::warn!(%error, "a new shard is not in the id index yet");
        }
    }

    /// Adds the keys of shards.
    pub(crate) fn add(
        &self,
        keys: &[ShardKeys],
        next_run: NextRun<'_>,
    ) -> Result<(), IdIndexError> {
        let added = self.index.add_run(keys, next_run);
        self.measure();
        added
    }

    /// Whether lookups need more reads than intended until runs are merged.
    pub(crate) fn has_too_many_parts(&self) -> bool {
        self.index.has_too_many_open_runs()
    }

    /// See [`IdIndex::next_task`].
    pub(crate) fn next_task(
        &self,
        today: u32,
        place: &dyn Fn(FlushId) -> Option<FlushId>,
        is_taken: &dyn Fn(&str) -> bool,
    ) -> Option<IndexTask> {
        self.index.next_task(today, place, is_taken)
    }

    /// See [`IdIndex::run_task`].
    pub(crate) fn run_task(
        &self,
        task: IndexTask,
        context: &MergeContext<'_>,
    ) -> Result<bool, IdIndexError> {
        let done = self.index.run_task(task, context);
        self.measure();
        done
    }

    fn complain(&self, unreadable: &[String]) {
        for complaint in unreadable {
            tracing::error!("{complaint}");
            self.metrics.id_index_damaged_runs.inc();
        }
    }

    fn measure(&self) {
        let size = self.index.size();
        self.metrics.id_index_runs.set(size.runs as i64);
        self.metrics.id_index_bytes.set(size.bytes as i64);
    }
}

/// The keys of these terms.
pub(crate) fn keys_of(terms: &[IdTerm]) -> Vec<IdHash> {
    terms.iter().flat_map(IdTerm::keys).collect()
}

#[cfg(test)]
mod tests;
