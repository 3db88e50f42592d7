//! Shares one id index between the nodes of a cluster. Its runs are listed in the catalog, and
//! every node follows the list.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use object_store::ObjectStore;
use object_store::path::Path;
use parking_lot::{Mutex, RwLock};

use super::run::Run;
use super::run_store::{RunFiles, RunStore};
use super::{IdIndex, IdIndexError, Limits, Runs};
use crate::side_by_side;

/// The list of runs that all nodes see.
pub(crate) trait RunRegistry: Send + Sync + Debug {
    /// Replaces runs by another, or by none. Fails if one of them is no longer listed.
    fn replace(&self, replaced: &[u64], written: Option<&RunSize>) -> Result<(), String>;
}

/// The objects of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct RunSize {
    pub(crate) run: u64,
    /// Length of its main object.
    pub(crate) bytes: u64,
    /// Further objects, and the length of each.
    pub(crate) pieces: u32,
    pub(crate) piece_bytes: u64,
}

impl RunSize {
    pub(super) fn of(run: &Run) -> RunSize {
        RunSize {
            run: run.header.run,
            bytes: run.header.object_bytes(),
            pieces: run.header.pieces(),
            piece_bytes: run.header.piece_bytes(),
        }
    }

    pub(super) fn files(&self) -> RunFiles {
        let pieces: BTreeMap<u32, u64> =
            (0..self.pieces).map(|piece| (piece, self.piece_bytes)).collect();
        RunFiles { bytes: Some(self.bytes), pieces }
    }
}

impl IdIndex {
    /// An id index whose runs are listed elsewhere. It is empty until it follows the list.
    pub(super) fn shared(
        objects: Arc<dyn ObjectStore>,
        path: Path,
        registry: Arc<dyn RunRegistry>,
    ) -> IdIndex {
        IdIndex {
            folder: RunStore { objects, path },
            limits: Limits::DEFAULT,
            runs: RwLock::default(),
            next_run: AtomicU64::new(0),
            adding: Mutex::default(),
            merging: Mutex::default(),
            leaving: Mutex::default(),
            registry: Some(registry),
            unopened: Mutex::default(),
            outdated: Mutex::default(),
        }
    }

    /// Applies a change of the list: all runs are new if it `is_whole`. It opens new runs if it
    /// `may_read`, in groups, up to the first group with a failure. The shards of an unopened run
    /// are searched one by one until [`IdIndex::open_remaining`] succeeds.
    pub(super) fn follow(
        &self,
        is_whole: bool,
        added: &[RunSize],
        removed: &[u64],
        may_read: bool,
    ) -> Result<(), IdIndexError> {
        let known = self.runs();
        let mut new: Vec<RunSize> = added.to_vec();
        new.retain(|size| known.all.iter().all(|known| known.header.run != size.run));
        let mut opened = Vec::new();
        let mut read = Ok(());
        for group in side_by_side::groups(&new, |_| 0).filter(|_| may_read) {
            for run in side_by_side::each(group, |size| self.open_listed(size)) {
                read = read.and(run.map(|run| opened.extend(run)));
            }
            if read.is_err() {
                break;
            }
        }
        let stays = |run: u64| {
            !removed.contains(&run) && (!is_whole || added.iter().any(|size| size.run == run))
        };
        let mut unopened = self.unopened.lock();
        unopened.retain(|size| stays(size.run) && !new.contains(size));
        self.outdated.lock().retain(|run| stays(*run));
        new.retain(|size| !self.outdated.lock().contains(&size.run));
        unopened.extend(new.iter().filter(|it| opened.iter().all(|run| run.header.run != it.run)));
        self.change_runs(stays, opened);
        read
    }

    /// Tries the runs again that could not be opened. Returns the first error.
    pub(super) fn open_remaining(&self) -> Result<(), IdIndexError> {
        let (remaining, mut result) = (self.unopened.lock().clone(), Ok(()));
        for size in remaining {
            result = result.and(self.open_listed(&size).map(|run| {
                let mut unopened = self.unopened.lock();
                // The list may have lost the run meanwhile.
                if let Some(at) = unopened.iter().position(|known| *known == size) {
                    unopened.remove(at);
                    self.change_runs(|_| true, Vec::from_iter(run));
                }
            }));
        }
        result
    }

    /// Opens a run of the list; none if it is outdated.
    fn open_listed(&self, size: &RunSize) -> Result<Option<Run>, IdIndexError> {
        match Run::open(&self.folder, size.run, &size.files()) {
            Err(IdIndexError::Older { .. }) => {
                self.outdated.lock().insert(size.run);
                Ok(None)
            }
            opened => opened.map(Some),
        }
    }

    /// Takes the outdated runs off the list.
    pub(super) fn remove_outdated(&self) -> Result<(), IdIndexError> {
        let Some(registry) = &self.registry else { return Ok(()) };
        // A run for which this fails stays harmless, and is noticed again at the next start.
        let outdated = std::mem::take(&mut *self.outdated.lock());
        let removed = outdated.into_iter().try_for_each(|run| registry.replace(&[run], None));
        removed.map_err(IdIndexError::Registry)
    }

    fn change_runs(&self, stays: impl Fn(u64) -> bool, mut opened: Vec<Run>) {
        let mut runs = self.runs.write();
        let mut all = runs.all.clone();
        all.retain(|run| stays(run.header.run));
        opened.retain(|new| all.iter().all(|run| run.header.run != new.header.run));
        all.extend(opened.into_iter().map(Arc::new));
        *runs = Arc::new(Runs::of(all));
    }

    /// Deletes the objects of a run that is no longer listed.
    pub(super) fn delete_run(&self, run: u64, pieces: u32) -> Result<(), IdIndexError> {
        self.folder.delete_run(run, 0..pieces)
    }
}
