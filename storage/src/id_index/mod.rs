//! Maps an id to the shards that may have it, over the whole retention.
//!
//! The index has entries of a key (the hash of an id) and a *flush id*, the number of the flush
//! that wrote the records. A merged shard has several flush ids, so merging shards changes nothing
//! here: a lookup returns flush ids, and the store maps them to the current shards. If the index
//! does not cover a shard, or cannot be read, the store searches the shard directly. So the index
//! only saves reads, and never decides alone that an id does not exist. It can be deleted at any
//! time and is rebuilt from the shards.
//!
//! Entries are stored in *runs*, which are sorted, immutable and merged like a log-structured merge
//! tree (`policy.rs`). A key costs one read in each. There are at most seven open runs. A store
//! with more than 2^30 ids also has closed ones: those of today, and one for each earlier day.
//!
//! `docs/internals/file-format.md` documents the bytes of a run: a header, tables, and blocks of
//! 4 KiB. All but the last blocks are in separate objects (*pieces*), for object stores that cannot
//! append.
//!
//! A key is the high 48 bits of an id's hash, in every run, so that merging loses nothing. Among N
//! ids an absent one matches with p = N / 2^48: 1/190 with 30 days of 100 TB. An entry takes
//! 48 - log2(N) + 1.6 + ceil(log2(groups)) bits, about 4.5 bytes.
//!
//! A *group* is a set of flush ids whose records are now in one shard. An entry refers to a group,
//! and applies to all its flush ids. Coverage is recorded per flush id.
//!
//! Memory: an open run takes 8 bytes for each block and 24 for each range of flush ids, a closed
//! one 8 bytes for each piece. A merge also has one piece, and some blocks of each run.

mod block;
mod check;
mod flush_groups;
mod group_pages;
mod header;
mod keys_by_shard;
mod merge;
pub(crate) mod metered;
mod policy;
mod registry;
mod run;
mod run_store;
mod runs;
mod tables;
#[cfg(test)]
pub(crate) mod tests;
mod walk;
mod write;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use object_store::ObjectStore;
use object_store::path::Path;
use parking_lot::{Mutex, RwLock};

use crate::model::IdHash;
use block::{Entry, EntryEncoding, KEY_BITS};
pub(crate) use check::VerifiedRuns;
use flush_groups::FlushGroups;
pub(crate) use header::VERSION as RUN_VERSION;
pub(crate) use keys_by_shard::KeysByShard;
pub(crate) use merge::MergeContext;
pub(crate) use metered::{MeteredIdIndex, ShardKeys, keys_of};
pub(crate) use policy::IndexTask;
use policy::{Policy, RUNS_MAX, Task};
pub(crate) use registry::{RunRegistry, RunSize};
use run::Run;
use run_store::{RunFiles, RunStore};
pub(crate) use run_store::{run_file, run_of};
use runs::{Runs, WholeRun};
use write::{NewRun, RunWriter};

/// The sizes of runs. Only tests have others than [`Limits::DEFAULT`].
#[derive(Clone, Copy, Debug)]
struct Limits {
    piece_blocks: u32,
    /// A run with so many entries is closed.
    closed_entries: u64,
}

impl Limits {
    /// Pieces of 4 MiB, and merges of about two minutes.
    const DEFAULT: Limits = Limits { piece_blocks: 1 << 10, closed_entries: 1 << 30 };
}

/// Gives the number of a new run. With none, the index counts by itself.
pub(crate) type NextRun<'a> = &'a dyn Fn() -> Result<Option<u64>, String>;

/// The number of a flush: rising, never used twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct FlushId(pub(crate) u64);

/// Maps ids to flush ids. All methods can be called from many threads; lookups never block.
#[derive(Debug)]
pub(crate) struct IdIndex {
    folder: RunStore,
    limits: Limits,
    runs: RwLock<Arc<Runs>>,
    /// The number that the next run gets.
    next_run: AtomicU64,
    /// One addition at a time, so that no flush id is added twice.
    adding: Mutex<()>,
    /// One merge at a time.
    merging: Mutex<()>,
    /// Runs that lookups no longer use; their objects are deleted when the last lookup has ended.
    leaving: Mutex<Vec<Arc<Run>>>,
    /// In a cluster: the list of runs, which every node follows. It also decides when objects are
    /// deleted.
    registry: Option<Arc<dyn RunRegistry>>,
    /// Runs of that list which could not be read yet.
    unopened: Mutex<Vec<RunSize>>,
    /// Runs of that list which have an older version. They cover nothing.
    outdated: Mutex<BTreeSet<u64>>,
}

impl From<FlushId> for crate::shard::FlushIdSet {
    fn from(FlushId(number): FlushId) -> crate::shard::FlushIdSet {
        crate::shard::FlushIdSet::one(number)
    }
}

/// The result of a lookup.
#[derive(Debug, Default)]
pub(crate) struct LookupResult {
    /// Flush ids that may have one of the keys.
    pub(crate) flush_ids: BTreeSet<FlushId>,
    /// The number of reads.
    pub(crate) reads: usize,
    /// Errors of unreadable runs. Their flush ids are not covered.
    pub(crate) unreadable: Vec<String>,
    groups: Vec<FoundGroup>,
    searched: Arc<Runs>,
}

/// A group that has some keys of a lookup.
#[derive(Debug, Default)]
struct FoundGroup {
    flush_ids: Vec<FlushId>,
    /// The high bits of the hashes.
    keys: Vec<u64>,
}

impl LookupResult {
    /// What this lookup covered: if one of these flush ids was not found, it has none of the keys.
    /// (The index itself may cover more by now, because others were added after the lookup.)
    pub(crate) fn covered(&self) -> &crate::shard::FlushIdSet {
        &self.searched.covered
    }

    /// Whether the shard of this flush id must be searched: it was found, or this lookup did not
    /// cover it.
    pub(crate) fn may_hold(&self, flush_id: FlushId) -> bool {
        self.flush_ids.contains(&flush_id) || !self.covered().contains(flush_id.0)
    }

    /// Whether a shard or a segment must be searched.
    pub(crate) fn may_be_in(&self, shard: &crate::shard::ShardMeta) -> bool {
        let mut flush_ids = shard.flush_ids.iter();
        shard.flush_ids.is_empty() || flush_ids.any(|flush_id| self.may_hold(FlushId(flush_id)))
    }
}

/// The size of the id index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct IdIndexSize {
    /// The number of runs, with all slices of one counted once; a lookup reads once in each.
    pub(crate) runs: usize,
    /// Ids, once for each group of flush ids that has them.
    pub(crate) entries: u64,
    /// Bytes in the object store.
    pub(crate) bytes: u64,
}

/// Why the id index could not be read or written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum IdIndexError {
    /// The object store returned an error.
    #[error(
        "cannot {action} {path}: {error}; shards that the id index does not cover are searched \
         one by one"
    )]
    Refused {
        /// The operation that failed.
        action: &'static str,
        /// The object.
        path: String,
        /// The error.
        error: object_store::Error,
    },
    /// An object does not match its checksums.
    #[error(
        "{path} is damaged ({found}): it is removed, and its shards are searched one by one until \
         they are added again"
    )]
    Damaged {
        /// The object.
        path: String,
        /// A description of the damage.
        found: String,
    },
    /// An older version of needle wrote the run.
    #[error(
        "{path} has format {found}, this version of needle reads {known}: \
         it is removed and rebuilt from the shards"
    )]
    Older {
        /// The object.
        path: String,
        /// The format of the run.
        found: u8,
        /// The format that this program reads.
        known: u8,
    },
    /// The ids of a shard could not be read.
    #[error("{0}")]
    Shard(String),
    /// The catalog of the cluster did not accept a change.
    #[error("the list of runs of the id index was not changed: {0}")]
    Registry(String),
    /// A newer version of needle wrote the run.
    #[error(
        "{path} has format {found}, this version of needle reads up to {known}: \
         install the newer version, or remove the file to rebuild it"
    )]
    Newer {
        /// The object.
        path: String,
        /// The format of the run.
        found: u8,
        /// The newest format that this program reads.
        known: u8,
    },
}

impl IdIndex {
    /// Opens the id index in a folder of the store, and returns the errors of unreadable runs,
    /// which cover nothing. It can be interrupted at any point and repeated. Only one process at a
    /// time may have the folder open.
    pub(crate) fn open(
        objects: Arc<dyn ObjectStore>,
        path: Path,
    ) -> Result<(IdIndex, Vec<String>), IdIndexError> {
        IdIndex::open_with(objects, path, Limits::DEFAULT)
    }

    fn open_with(
        objects: Arc<dyn ObjectStore>,
        path: Path,
        limits: Limits,
    ) -> Result<(IdIndex, Vec<String>), IdIndexError> {
        let folder = RunStore { objects, path };
        let (listed, unfinished) = folder.list()?;
        unfinished.iter().try_for_each(|path| folder.delete(path))?;
        let (mut runs, mut unreadable) = (Vec::new(), Vec::new());
        for (&run, listed) in &listed {
            if listed.bytes.is_none() {
                folder.delete_run(run, listed.pieces.keys().copied())?;
                continue;
            }
            match Run::open(&folder, run, listed) {
                Ok(run) => runs.push(Arc::new(run)),
                Err(older @ IdIndexError::Older { .. }) => {
                    tracing::info!("{older}");
                    folder.delete_run(run, listed.pieces.keys().copied())?;
                }
                Err(error) => {
                    unreadable.push(error.to_string());
                    if matches!(error, IdIndexError::Damaged { .. }) {
                        folder.delete_run(run, listed.pieces.keys().copied())?;
                    }
                }
            }
        }
        let runs = Runs::of(runs);
        let unneeded = [runs.copies(), runs.unused.clone()].concat();
        let id_index = IdIndex {
            folder,
            limits,
            runs: RwLock::new(Arc::new(runs)),
            next_run: AtomicU64::new(listed.keys().last().map_or(1, |last| last + 1)),
            adding: Mutex::default(),
            merging: Mutex::default(),
            leaving: Mutex::default(),
            registry: None,
            unopened: Mutex::default(),
            outdated: Mutex::default(),
        };
        id_index.replace(&unneeded, None)?;
        drop(unneeded);
        id_index.collect();
        Ok((id_index, unreadable))
    }

    /// The flush ids that may have one of the keys.
    pub(crate) fn find(&self, keys: &[IdHash]) -> LookupResult {
        let mut hits = LookupResult::default();
        let runs = self.runs();
        let mut searched = Vec::new();
        for (run, (found, reads)) in runs.whole.iter().zip(self.find_in_each(&runs.whole, keys)) {
            hits.reads += reads;
            match found {
                Ok(groups) => {
                    hits.flush_ids.extend(groups.iter().flat_map(|group| &group.flush_ids));
                    hits.groups.extend(groups);
                    searched.push(run);
                }
                Err(error) => {
                    self.give_up_damaged(&run.slices, &error);
                    hits.unreadable.push(error.to_string());
                }
            }
        }
        hits.searched = match hits.unreadable.is_empty() {
            true => runs.clone(),
            false => Arc::new(Runs::of(searched.iter().flat_map(|it| it.slices.clone()).collect())),
        };
        hits
    }

    /// What each run has of the keys, and how many reads that took. A node of a cluster has small
    /// runs on its disk, and asks the object store for the large ones at the same time.
    fn find_in_each(
        &self,
        runs: &[WholeRun],
        keys: &[IdHash],
    ) -> Vec<(Result<Vec<FoundGroup>, IdIndexError>, usize)> {
        let find = |run: &WholeRun| {
            let mut reads = 0;
            (run.find(keys, &mut reads), reads)
        };
        std::thread::scope(|scope| {
            let is_remote = |run: &WholeRun| self.registry.is_some() && run.header().pieces() > 0;
            let begun: Vec<_> =
                runs.iter().map(|run| is_remote(run).then(|| scope.spawn(|| find(run)))).collect();
            let ended = begun.into_iter().map(|thread| thread?.join().ok());
            ended.zip(runs).map(|(found, run)| found.unwrap_or_else(|| find(run))).collect()
        })
    }

    /// The flush ids for which lookups are conclusive.
    pub(crate) fn covered(&self) -> crate::shard::FlushIdSet {
        self.runs().covered.clone()
    }

    /// How large it is.
    pub(crate) fn size(&self) -> IdIndexSize {
        let runs = self.runs();
        IdIndexSize {
            runs: runs.whole.len(),
            entries: runs.all.iter().map(|run| run.header.entries).sum(),
            bytes: runs.all.iter().map(|run| run.bytes()).sum(),
        }
    }

    /// Whether lookups need more reads than intended until runs are merged.
    pub(crate) fn has_too_many_open_runs(&self) -> bool {
        let is_open = |run: &&WholeRun| !policy::is_closed(run, self.limits.closed_entries);
        self.runs().whole.iter().filter(is_open).count() > RUNS_MAX
    }

    /// Adds all keys of these shards, under the flush ids of each shard, as one run. When this
    /// returns, the run is durable and all the flush ids are covered.
    pub(crate) fn add_run(
        &self,
        shards: &[(impl Into<crate::shard::FlushIdSet> + Clone, Vec<IdHash>)],
        next_run: NextRun<'_>,
    ) -> Result<(), IdIndexError> {
        let _one_at_a_time = self.adding.lock();
        match self.write(shards, next_run)? {
            Some(run) => self.replace(&[], Some(Arc::new(run))),
            None => Ok(()),
        }
    }

    /// Writes the run for [`IdIndex::add_run`]; none if there is nothing to add. Shards with a
    /// common flush id become one group. Flush ids that are already covered are left out. The
    /// others of the same shard may then have more than their own keys, which is harmless, because
    /// a flush id only leads to its shard.
    fn write(
        &self,
        shards: &[(impl Into<crate::shard::FlushIdSet> + Clone, Vec<IdHash>)],
        next_run: NextRun<'_>,
    ) -> Result<Option<Run>, IdIndexError> {
        let covered = self.covered();
        let uncovered = shards
            .iter()
            .map(|(flush_ids, keys)| (flush_ids.clone().into().without(&covered), keys));
        let added: Vec<(crate::shard::FlushIdSet, &Vec<IdHash>)> =
            uncovered.filter(|(flush_ids, _)| !flush_ids.is_empty()).collect();
        if added.is_empty() {
            return Ok(None);
        }
        let own_table = |(flush_ids, _): &(crate::shard::FlushIdSet, _)| {
            FlushGroups::of(&flush_ids.iter().map(|flush_id| (FlushId(flush_id), 0)).collect())
        };
        let table = FlushGroups::join(&Vec::from_iter(added.iter().map(own_table)), Some);
        let entries = added.iter().flat_map(|(flush_ids, keys)| {
            let group = flush_ids.last().and_then(|last| table.group_of(FlushId(last)));
            let group = group.expect("the table has every flush id");
            keys.iter().map(move |key| Entry { key: key.key(KEY_BITS), group })
        });
        let mut entries: Vec<Entry> = entries.collect();
        entries.sort_unstable();
        entries.dedup();
        let coding = EntryEncoding::of(entries.len() as u64, table.groups());
        let new = NewRun::whole(self.number(next_run)?, coding, self.limits.piece_blocks, table);
        let mut writer = RunWriter::new(&self.folder, new);
        entries.into_iter().try_for_each(|entry| writer.push(entry))?;
        Ok(Some(writer.finish()?))
    }

    /// The next change of the runs, without those whose names another process has claimed. See
    /// [`MergeContext`] for the other parameters.
    pub(crate) fn next_task(
        &self,
        today: u32,
        place: &dyn Fn(FlushId) -> Option<FlushId>,
        is_taken: &dyn Fn(&str) -> bool,
    ) -> Option<IndexTask> {
        self.collect();
        let policy = Policy { closed_entries: self.limits.closed_entries, today, place, is_taken };
        let mut runs = self.runs();
        // A run that cannot be read at the moment makes the other slices look unused.
        if !runs.unused.is_empty() && !self.unopened.lock().is_empty() {
            runs = Arc::new(Runs { unused: Vec::new(), ..Runs::of(runs.all.clone()) });
        }
        policy.next_task(&runs).map(IndexTask)
    }

    /// Does a task, unless another process has done it. Returns false if it was stopped.
    pub(crate) fn run_task(
        &self,
        task: IndexTask,
        context: &MergeContext<'_>,
    ) -> Result<bool, IdIndexError> {
        let _one_at_a_time = self.merging.lock();
        if !task.is_due(&self.runs()) {
            return Ok(true);
        }
        let done = match &task.0 {
            Task::Remove(unused) => self.replace(unused, None).map(|()| true),
            Task::Merge { parts, generation } => self.merge(parts, *generation, context),
            Task::Slice { lead, parts, number } => self.add_slice(lead, parts, *number, context),
        };
        if matches!(done, Err(IdIndexError::Damaged { .. })) {
            drop(self.verify_runs(&task.inputs()));
        }
        drop(task);
        self.collect();
        done
    }

    /// Verifies everything and returns the errors. Damaged runs cover nothing from then on.
    #[cfg(test)]
    fn verify(&self) -> Result<Vec<String>, IdIndexError> {
        self.verify_runs(&self.runs().all)
    }

    fn verify_runs(&self, runs: &[Arc<Run>]) -> Result<Vec<String>, IdIndexError> {
        let (listed, _) = self.folder.list()?;
        let mut complaints = Vec::new();
        for run in runs {
            let listed = listed.get(&run.header.run).unwrap_or(const { &RunFiles::NOTHING });
            // The header and the tables are read from disk, too, because the next start needs them.
            let sound =
                Run::open(&self.folder, run.header.run, listed).and_then(|run| run.verify());
            if let Err(error) = sound {
                self.give_up_damaged(std::slice::from_ref(run), &error);
                complaints.push(error.to_string());
            }
        }
        Ok(complaints)
    }

    fn runs(&self) -> Arc<Runs> {
        self.runs.read().clone()
    }

    fn number(&self, next_run: NextRun<'_>) -> Result<u64, IdIndexError> {
        let given = next_run().map_err(IdIndexError::Registry)?;
        Ok(given.unwrap_or_else(|| self.next_run.fetch_add(1, Ordering::Relaxed)))
    }

    /// Stops using damaged runs. Those that are only unreadable at the moment may be read later.
    fn give_up_damaged(&self, runs: &[Arc<Run>], error: &IdIndexError) {
        if matches!(error, IdIndexError::Damaged { .. })
            && let Err(error) = self.replace(runs, None)
        {
            tracing::warn!(%error, "a damaged run of the id index stays in use");
        }
    }

    /// Replaces runs by the merged one, or by none.
    fn replace(&self, parts: &[Arc<Run>], merged: Option<Arc<Run>>) -> Result<(), IdIndexError> {
        if let Some(registry) = &self.registry {
            let replaced: Vec<u64> = parts.iter().map(|run| run.header.run).collect();
            let size = merged.as_deref().map(RunSize::of);
            registry.replace(&replaced, size.as_ref()).map_err(IdIndexError::Registry)?;
        }
        let mut runs = self.runs.write();
        let is_part = |run: &Arc<Run>| parts.iter().any(|part| Arc::ptr_eq(part, run));
        let (left, mut kept): (Vec<_>, Vec<_>) = runs.all.iter().cloned().partition(is_part);
        // In a cluster, another thread may have followed the list already.
        kept.retain(|run| merged.as_ref().is_none_or(|new| new.header.run != run.header.run));
        kept.extend(merged);
        *runs = Arc::new(Runs::of(kept));
        if self.registry.is_none() {
            self.leaving.lock().extend(left);
        }
        Ok(())
    }

    /// Deletes the objects of replaced runs that no lookup uses any more.
    fn collect(&self) {
        self.leaving.lock().retain(|run| {
            let is_held = Arc::strong_count(run) > 1;
            is_held
                || run
                    .delete()
                    .inspect_err(|error| {
                        tracing::warn!(%error, "a replaced part of the id index cannot be deleted \
                            yet");
                    })
                    .is_err()
        });
    }
}
