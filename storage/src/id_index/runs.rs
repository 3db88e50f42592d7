//! Arranges the runs of the id index: which of them lookups read, and which are no longer needed.
//!
//! A large merge writes its result in *slices*: one run for each range of keys. Lookups read its
//! sources until all slices exist, and the slices from then on.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use super::block::{Entry, sorted_keys};
use super::header::Header;
use super::run::Run;
use super::{FlushId, FoundGroup, IdIndexError};
use crate::model::IdHash;
use crate::shard::FlushIdSet;

/// All runs that a process has opened.
#[derive(Debug, Default)]
pub(super) struct Runs {
    pub(super) all: Vec<Arc<Run>>,
    /// What lookups read, oldest first.
    pub(super) whole: Vec<WholeRun>,
    pub(super) unfinished: Vec<UnfinishedMerge>,
    /// Sources of finished merges, and slices that will never be complete.
    pub(super) unused: Vec<Arc<Run>>,
    /// The flush ids that lookups cover. Most are consecutive, so this is short.
    pub(super) covered: FlushIdSet,
}

/// A run with all keys, or all slices of a merge in the order of their keys.
#[derive(Clone, Debug)]
pub(super) struct WholeRun {
    pub(super) slices: Vec<Arc<Run>>,
}

/// A merge that lacks slices.
#[derive(Debug)]
pub(super) struct UnfinishedMerge {
    pub(super) lead: Arc<Run>,
    pub(super) sources: Vec<WholeRun>,
    pub(super) missing: Vec<u16>,
}

impl Runs {
    pub(super) fn of(mut all: Vec<Arc<Run>>) -> Runs {
        all.sort_by_key(|run| run.header.run);
        let mut by_lead = BTreeMap::<u64, BTreeMap<u16, Arc<Run>>>::new();
        for run in &all {
            let slices = by_lead.entry(run.header.slice.lead).or_default();
            slices.entry(run.header.slice.number).or_insert_with(|| run.clone());
        }
        by_lead.retain(|_, slices| slices.contains_key(&0));
        let (complete, begun): (Vec<_>, Vec<_>) = by_lead
            .into_values()
            .partition(|slices| slices.len() == usize::from(slices[&0].header.slice.count));
        let replaced: HashSet<u64> =
            complete.iter().flat_map(|slices| &slices[&0].tables.sources).copied().collect();
        let whole = complete.into_iter().map(|it| WholeRun { slices: it.into_values().collect() });
        let whole: Vec<WholeRun> = whole.filter(|it| !replaced.contains(&it.number())).collect();

        let mut used: HashSet<u64> =
            whole.iter().flat_map(|it| &it.slices).map(|run| run.header.run).collect();
        let mut unfinished = Vec::new();
        for slices in begun {
            let lead = slices[&0].clone();
            let source = |number: &u64| whole.iter().find(|it| it.number() == *number).cloned();
            let Some(sources) = lead.tables.sources.iter().map(source).collect() else { continue };
            used.extend(slices.values().map(|run| run.header.run));
            let missing = (0..lead.header.slice.count).filter(|it| !slices.contains_key(it));
            unfinished.push(UnfinishedMerge { missing: missing.collect(), lead, sources });
        }
        Runs {
            unused: all.iter().filter(|run| !used.contains(&run.header.run)).cloned().collect(),
            covered: FlushIdSet::union(whole.iter().map(WholeRun::covered)),
            all,
            whole,
            unfinished,
        }
    }

    /// Whether a run is read by lookups, and is no source of an unfinished merge.
    pub(super) fn is_free(&self, number: u64) -> bool {
        self.whole.iter().any(|run| run.number() == number)
            && self.unfinished.iter().all(|merge| !merge.lead.tables.sources.contains(&number))
    }

    /// The runs that another run covers completely: a crash between writing a merged run and
    /// removing its parts leaves both.
    pub(super) fn copies(&self) -> Vec<Arc<Run>> {
        let mut runs: Vec<&WholeRun> = self.whole.iter().collect();
        runs.sort_by_key(|run| Reverse((run.covered().count(), run.number())));
        let mut kept = Vec::<&WholeRun>::new();
        let mut copies = Vec::new();
        for run in runs {
            match kept.iter().any(|other| run.covered().are_within(other.covered())) {
                true => copies.extend(run.slices.iter().cloned()),
                false => kept.push(run),
            }
        }
        copies
    }
}

impl WholeRun {
    /// The slice with the table of flush ids.
    pub(super) fn lead(&self) -> &Run {
        &self.slices[0]
    }

    pub(super) fn header(&self) -> &Header {
        &self.lead().header
    }

    pub(super) fn number(&self) -> u64 {
        self.header().run
    }

    pub(super) fn covered(&self) -> &FlushIdSet {
        &self.lead().tables.covered
    }

    pub(super) fn entries(&self) -> u64 {
        self.slices.iter().map(|slice| slice.header.entries).sum()
    }

    /// Passes the entries with one of the sorted keys to `take`.
    pub(super) fn find_entries(
        &self,
        keys: &[u64],
        reads: &mut usize,
        take: &mut dyn FnMut(Entry),
    ) -> Result<(), IdIndexError> {
        self.slices.iter().try_for_each(|slice| {
            let own = slice.keys();
            let before = |end: u64| keys.partition_point(|key| *key < end);
            slice.find(&keys[before(own.start)..before(own.end)], reads, take)
        })
    }

    /// The groups that may have one of the ids.
    pub(super) fn find(
        &self,
        hashes: &[IdHash],
        reads: &mut usize,
    ) -> Result<Vec<FoundGroup>, IdIndexError> {
        let mut found = BTreeMap::<u32, FoundGroup>::new();
        self.find_entries(&sorted_keys(hashes), reads, &mut |Entry { key, group }| {
            found.entry(group).or_default().keys.push(key);
        })?;
        for range in self.lead().members(&found.keys().copied().collect(), reads)? {
            let group = found.get_mut(&range.group).expect("its members were requested");
            group.flush_ids.extend((range.first..=range.last).map(FlushId));
        }
        Ok(found.into_values().collect())
    }
}
