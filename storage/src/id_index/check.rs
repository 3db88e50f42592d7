//! Checks the id index without changing it: whether its runs are intact, and whether they lead to
//! every id.

use std::collections::BTreeSet;
use std::sync::Arc;

use object_store::ObjectStore;
use object_store::path::Path;

use super::block::{KEY_BITS, sorted_keys};
use super::flush_groups::FlushGroups;
use super::registry::RunSize;
use super::run::Run;
use super::run_store::RunStore;
use super::runs::Runs;
use super::{FlushId, IdIndexError};
use crate::model::IdHash;
use crate::shard::{ShardMeta, VerifiedShard};

/// Keys that are looked up together.
const KEYS_AT_ONCE: usize = 4_096;

/// The runs of an id index that no process has open.
#[derive(Debug)]
pub(crate) struct VerifiedRuns {
    runs: Runs,
    /// The table of flush ids of each run that lookups read.
    tables: Vec<FlushGroups>,
    /// Damaged objects, each with a description.
    pub(crate) complaints: Vec<(String, String)>,
}

impl VerifiedRuns {
    fn of(runs: Vec<Run>, complaints: Vec<(String, String)>) -> Result<VerifiedRuns, IdIndexError> {
        let runs = Runs::of(runs.into_iter().map(Arc::new).collect());
        let tables = runs.whole.iter().map(|run| Ok(run.lead().flush_groups()?.into_owned()));
        Ok(VerifiedRuns { tables: tables.collect::<Result<_, _>>()?, runs, complaints })
    }

    /// Reads every byte of the id index in a folder.
    pub(crate) fn read(
        objects: Arc<dyn ObjectStore>,
        path: Path,
    ) -> Result<VerifiedRuns, IdIndexError> {
        let folder = RunStore { objects, path };
        let (listed, unfinished) = folder.list()?;
        let mut runs = Vec::new();
        let mut complaints = Vec::new();
        for (run, listed) in listed {
            let path = folder.run(run);
            if listed.bytes.is_none() {
                complaints.push((
                    path.to_string(),
                    "has pieces but no main file: its writing was interrupted".to_owned(),
                ));
                continue;
            }
            match Run::open(&folder, run, &listed).and_then(|run| run.verify().map(|()| run)) {
                Ok(run) => runs.push(run),
                // The next start rebuilds it; until then it covers nothing.
                Err(IdIndexError::Older { .. }) => {}
                Err(error) => complaints.push((path.to_string(), error.to_string())),
            }
        }
        complaints.extend(unfinished.into_iter().map(|path| {
            (path.to_string(), "is incomplete: its writing was interrupted".to_owned())
        }));
        VerifiedRuns::of(runs, complaints)
    }

    /// Reads every byte of the runs that the catalog of a cluster lists. Returns also the numbers
    /// of the damaged ones.
    pub(crate) fn read_listed(
        objects: Arc<dyn ObjectStore>,
        path: Path,
        listed: &[RunSize],
    ) -> Result<(VerifiedRuns, Vec<u64>), IdIndexError> {
        let folder = RunStore { objects, path };
        let (mut runs, mut complaints, mut damaged) = (Vec::new(), Vec::new(), Vec::new());
        for size in listed {
            match Run::open(&folder, size.run, &size.files())
                .and_then(|run| run.verify().map(|()| run))
            {
                Ok(run) => runs.push(run),
                // An index node rebuilds it; until then it covers nothing.
                Err(IdIndexError::Older { .. }) => {}
                Err(IdIndexError::Damaged { path, found }) => {
                    complaints.push((path, found));
                    damaged.push(size.run);
                }
                Err(error) => return Err(error),
            }
        }
        Ok((VerifiedRuns::of(runs, complaints)?, damaged))
    }

    /// The number of intact runs.
    pub(crate) fn len(&self) -> usize {
        self.runs.all.len()
    }

    /// Length of the objects of all intact runs.
    pub(crate) fn bytes(&self) -> u64 {
        self.runs.all.iter().map(|run| run.bytes()).sum()
    }

    /// The highest flush id that any run covers.
    pub(crate) fn highest_flush_id(&self) -> Option<u64> {
        self.runs.covered.last()
    }

    /// How many of the ids in a listed shard a lookup would miss.
    pub(crate) fn missed_in(
        &self,
        listed: &ShardMeta,
        found: &VerifiedShard,
    ) -> Result<usize, IdIndexError> {
        if listed.flush_ids.is_empty() {
            return Ok(0);
        }
        let missed = found.keys.iter().map(|(own, keys)| {
            let flush_ids = if listed.is_compound() { own } else { &listed.flush_ids };
            self.missed(&flush_ids.iter().collect(), keys)
        });
        missed.sum()
    }

    /// How many of the sorted keys of a shard with these flush ids a lookup would miss. If one of
    /// the flush ids is not covered, it misses none, because the shard is searched directly.
    pub(crate) fn missed(
        &self,
        flush_ids: &BTreeSet<u64>,
        keys: &[IdHash],
    ) -> Result<usize, IdIndexError> {
        if !flush_ids.iter().all(|flush_id| self.runs.covered.contains(*flush_id)) {
            return Ok(0);
        }
        let mut missed = keys.to_vec();
        for (run, table) in self.runs.whole.iter().zip(&self.tables) {
            let groups: BTreeSet<u32> =
                flush_ids.iter().filter_map(|number| table.group_of(FlushId(*number))).collect();
            if groups.is_empty() {
                continue;
            }
            let mut found = BTreeSet::new();
            for keys in sorted_keys(&missed).chunks(KEYS_AT_ONCE) {
                run.find_entries(keys, &mut 0, &mut |entry| {
                    found.extend(groups.contains(&entry.group).then_some(entry.key));
                })?;
            }
            missed.retain(|hash| !found.contains(&hash.key(KEY_BITS)));
        }
        Ok(missed.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::LocalDisk;
    use crate::id_index::IdIndex;
    use crate::local_object_store::DurableLocalStore;

    fn keys(flush_id: u64) -> Vec<IdHash> {
        let mut keys: Vec<IdHash> = (0..10_000_u64)
            .map(|n| IdHash((n << 3 | flush_id).wrapping_mul(0x9e37_79b9_7f4a_7c15)))
            .collect();
        keys.sort_unstable();
        keys
    }

    #[test]
    fn missed_ids_are_counted_and_damage_is_reported() {
        let folder = tempfile::tempdir().unwrap();
        let objects: Arc<dyn ObjectStore> =
            Arc::new(DurableLocalStore::new(Arc::new(LocalDisk), folder.path().to_owned()));
        let path = Path::from("ids");
        let (id_index, _) = IdIndex::open(objects.clone(), path.clone()).unwrap();
        id_index.add(&[(FlushId(1), keys(1)), (FlushId(2), keys(2))]).unwrap();
        id_index.add(&[(FlushId(3), keys(3)[..9_000].to_vec())]).unwrap();
        drop(id_index);
        let read = || VerifiedRuns::read(objects.clone(), path.clone()).unwrap();
        let runs = read();
        assert_eq!((runs.len(), runs.highest_flush_id(), runs.complaints.len()), (2, Some(3), 0));
        assert_eq!(runs.missed(&BTreeSet::from([1]), &keys(1)).unwrap(), 0);
        assert_eq!(
            runs.missed(&BTreeSet::from([1, 2]), &keys(2)).unwrap(),
            0,
            "a shard of both flushes is found by either"
        );
        assert_eq!(runs.missed(&BTreeSet::from([3]), &keys(3)).unwrap(), 1_000);
        assert_eq!(
            runs.missed(&BTreeSet::from([3]), &keys(1)).unwrap(),
            10_000,
            "they lead to another shard"
        );
        assert_eq!(
            runs.missed(&BTreeSet::from([3, 4]), &keys(1)).unwrap(),
            0,
            "a shard that is not covered is searched directly"
        );
        let run = folder.path().join("ids/0000000001.ids");
        let whole = std::fs::read(&run).unwrap();
        for at in (0..whole.len()).step_by(997) {
            let mut bytes = whole.clone();
            bytes[at] ^= 1;
            std::fs::write(&run, &bytes).unwrap();
            let runs = read();
            assert_eq!((runs.len(), runs.complaints.len()), (1, 1), "byte {at}");
            assert!(runs.complaints[0].0.ends_with("0000000001.ids"));
            assert!(std::fs::read(&run).unwrap() == bytes, "a check does not remove it");
        }
    }
}
