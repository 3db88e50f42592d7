//! Maintains the id index: adds shards that it does not cover, and merges its runs.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use super::MaintenanceState;
use super::claims::WorkClaim;
use crate::compaction::{Claim, FlushError, reading};
use crate::id_index::{FlushId, IdIndexError, MergeContext, ShardKeys};
use crate::model::IdHash;
use crate::model::id_terms::for_each_id_hash;
use crate::predicate::RequiredColumns;
use crate::shard::{FlushIdSet, Projection, ShardError, ShardMeta, ShardReader};
use crate::store::StoreInner;

/// The approximate number of hashes that are added at once: 8 MiB of them. More shards at once
/// leave fewer runs to merge.
const ADDED_KEYS_MAX: usize = 1 << 20;
/// One process at a time adds shards.
const ADDING: &str = "id index";
const DAY_NS: u64 = 86_400_000_000_000;

impl StoreInner {
    /// Adds the next shards that the id index does not cover, and merges its next runs. Returns
    /// whether there were any.
    pub(crate) fn tick_id_index(&self) -> Result<bool, IdIndexError> {
        let mut maintenance = self.maintenance.lock();
        maintenance.skipped.begin_step(self.shard_writer.clock.monotonic());
        let added = self.add_uncovered(&mut maintenance);
        let merged = self.merge_runs(&mut maintenance)?;
        if merged { Ok(true) } else { added }
    }

    fn add_uncovered(&self, maintenance: &mut MaintenanceState) -> Result<bool, IdIndexError> {
        let is_lacking = |it: &Arc<ShardMeta>| !maintenance.skipped.is_damaged(&it.path);
        let id_index = &self.shard_writer.id_index;
        if self.mode.is_shared()
            && !id_index.has_outdated_runs()
            && !self.uncovered().iter().any(is_lacking)
        {
            return Ok(false);
        }
        let Some(work) = self.claim_in_index(maintenance, &[ADDING])? else { return Ok(false) };
        let claim = work.claim.as_ref();
        id_index.remove_outdated()?;
        let mut addition = Addition::default();
        let read = maintenance.run_step(|it| self.read_uncovered(it, claim, &mut addition));
        id_index.add(&addition.keys, &|| next_run(claim))?;
        read.map_err(|error| IdIndexError::Shard(error.to_string()))
    }

    fn merge_runs(&self, maintenance: &mut MaintenanceState) -> Result<bool, IdIndexError> {
        let id_index = &self.shard_writer.id_index;
        let today = (self.shard_writer.clock.now().0 / DAY_NS) as u32;
        loop {
            let is_taken = |name: &str| maintenance.of_others.contains(name);
            let task = id_index.next_task(today, &self.shard_of_flush(), &is_taken);
            let Some(task) = task else { return Ok(false) };
            let names = task.names();
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            let Some(work) = self.claim_in_index(maintenance, &names)? else { continue };
            let claim = work.claim.as_ref();
            let context = MergeContext {
                today,
                place: &self.shard_of_flush(),
                next_run: &|| next_run(claim),
                stop: &|| self.is_closing() || claim.note_progress().is_err(),
            };
            return id_index.run_task(task, &context);
        }
    }

    /// Claims work, and reads the catalog again, because another node may have just done it.
    fn claim_in_index(
        &self,
        maintenance: &mut MaintenanceState,
        names: &[&str],
    ) -> Result<Option<WorkClaim<'_>>, IdIndexError> {
        let claimed = self.claim(maintenance, names);
        let claimed = claimed.map_err(|error| IdIndexError::Registry(error.to_string()))?;
        Ok(claimed.inspect(|_| self.mode.catch_up(self)))
    }

    /// Tells the group of a flush in a merged run; none if its shard is gone.
    fn shard_of_flush(&self) -> impl Fn(FlushId) -> Option<FlushId> + use<> {
        // A flush installs its shards before it adds them to the index. So only entries that exist
        // before the shards are listed can belong to a deleted shard.
        let known = self.shard_writer.id_index.covered();
        let shards = self.state.read().shards.clone();
        move |origin| match shards.of_flush(origin.0).next() {
            // Its segments stay apart, so that a lookup opens only one of them.
            Some(shard) if shards[shard].is_compound() => Some(origin),
            Some(shard) => shards[shard].flush_ids.iter().next().map(FlushId),
            None => Some(origin).filter(|origin| !known.contains(origin.0)),
        }
    }

    /// The shards with flushes that the id index does not cover.
    fn uncovered(&self) -> Vec<Arc<ShardMeta>> {
        let shards = self.state.read().shards.clone();
        let numbers = shards.not_covered(&self.shard_writer.id_index.covered()).into_iter();
        numbers.map(|at| &shards[at]).filter(|it| !it.flush_ids.is_empty()).cloned().collect()
    }

    /// The hashes of a segment belong to all its flushes. They are added under those flushes that
    /// are not covered yet, as one group: each of them leads to this segment, and its columns
    /// decide.
    fn read_uncovered(
        &self,
        maintenance: &mut MaintenanceState,
        claim: &dyn Claim,
        addition: &mut Addition,
    ) -> Result<bool, FlushError> {
        let _kept = self.keep_shards();
        let shards = self.uncovered();
        addition.covered = self.shard_writer.id_index.covered();
        let (mut unread, mut outcome) = (Vec::new(), Ok(()));
        for shard in &shards {
            if addition.wanted_of(&shard.flush_ids).is_empty() {
                continue;
            }
            let may_read = outcome.is_ok() && !self.is_closing();
            if may_read && !maintenance.skipped.contains(&shard.path) {
                let began = Instant::now();
                let renewed = claim.note_progress().map_err(FlushError::from);
                let Err(error) = renewed.and_then(|()| self.add_keys_of(shard, addition)) else {
                    continue;
                };
                outcome = self.skip(maintenance, &shard.path, error, began);
            }
            unread.push(&shard.flush_ids);
        }
        addition.leave_out(&FlushIdSet::union(unread));
        outcome.map(|()| !addition.keys.is_empty())
    }

    fn add_keys_of(&self, shard: &ShardMeta, addition: &mut Addition) -> Result<(), FlushError> {
        reading(shard, || {
            let mut segments = self.shard_writer.segments_of(shard)?;
            // The flushes of segments that a purge has dropped are covered with the first one.
            let own = FlushIdSet::union(segments.iter().map(|it| &it.flush_ids));
            let dropped = shard.flush_ids.without(&own);
            segments[0].flush_ids = FlushIdSet::union([&segments[0].flush_ids, &dropped]);
            for segment in segments {
                let wanted = addition.wanted_of(&segment.flush_ids);
                if !wanted.is_empty() {
                    let reader = ShardReader::open(self.shard_writer.objects.clone(), segment)?;
                    addition.push(wanted, id_keys(&reader)?);
                }
            }
            Ok(())
        })
    }
}

/// The hashes for one new run.
///
/// A flush id is covered with the hashes of all segments that have it. There may be several:
/// 608b8a4 gave flush ids out again in a catalog that was moved without its sequences.
#[derive(Default)]
struct Addition {
    covered: FlushIdSet,
    keys: Vec<ShardKeys>,
    count: usize,
    /// The flush ids of `keys`, once the run is full.
    taken: Option<FlushIdSet>,
}

impl Addition {
    /// The flush ids of a segment under which its hashes belong into this run.
    fn wanted_of(&self, flush_ids: &FlushIdSet) -> FlushIdSet {
        match &self.taken {
            None => flush_ids.without(&self.covered),
            Some(taken) => flush_ids.without(&flush_ids.without(taken)),
        }
    }

    fn push(&mut self, flush_ids: FlushIdSet, keys: Vec<IdHash>) {
        self.count += keys.len();
        self.keys.push((flush_ids, keys));
        if self.count >= ADDED_KEYS_MAX && self.taken.is_none() {
            self.taken = Some(FlushIdSet::union(self.keys.iter().map(|(flush_ids, _)| flush_ids)));
        }
    }

    /// Leaves the flush ids of unread shards uncovered.
    fn leave_out(&mut self, unread: &FlushIdSet) {
        self.keys.iter_mut().for_each(|(flush_ids, _)| *flush_ids = flush_ids.without(unread));
        self.keys.retain(|(flush_ids, _)| !flush_ids.is_empty());
    }
}

fn next_run(claim: &dyn Claim) -> Result<Option<u64>, String> {
    claim.next_run().map_err(|error| error.to_string())
}

/// The hashes of all ids in a shard.
fn id_keys(shard: &ShardReader) -> Result<Vec<IdHash>, ShardError> {
    let mut keys = BTreeSet::new();
    shard.read(&shard.all(), Projection::Columns(&RequiredColumns::of_ids()), &mut |view, _| {
        (0..view.len()).for_each(|row| for_each_id_hash(view, row, |key| _ = keys.insert(key)));
        Ok(true)
    })?;
    Ok(keys.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_run_takes_only_the_flush_ids_that_it_has_already() {
        let ids = |text: &str| text.parse::<FlushIdSet>().unwrap();
        let mut addition = Addition { covered: ids("1"), ..Addition::default() };
        assert_eq!(addition.wanted_of(&ids("1-3")), ids("2-3"));
        addition.push(ids("2-3"), vec![IdHash(7); ADDED_KEYS_MAX]);
        assert_eq!(addition.wanted_of(&ids("3-5")), ids("3"));
        addition.leave_out(&ids("3-5"));
        assert_eq!(addition.keys[0].0, ids("2"));
    }
}
