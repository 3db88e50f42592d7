//! Maintains the id index: adds shards that it does not cover, and merges its runs.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use super::MaintenanceState;
use crate::compaction::{FlushError, reading};
use crate::id_index::{IdIndexError, ShardKeys};
use crate::model::IdHash;
use crate::model::id_terms::for_each_id_hash;
use crate::predicate::RequiredColumns;
use crate::shard::{FlushIdSet, Projection, ShardError, ShardMeta, ShardReader};
use crate::store::StoreInner;

/// The approximate number of hashes that are added at once: 8 MiB of them. More shards at once
/// leave fewer runs to merge.
const ADDED_KEYS_MAX: usize = 1 << 20;
/// One process at a time changes the runs.
const CLAIM: &str = "id index";

impl StoreInner {
    /// Adds the next shards that the id index does not cover, and merges its next runs. Returns
    /// whether there were any.
    pub(crate) fn tick_id_index(&self) -> Result<bool, IdIndexError> {
        let mut maintenance = self.maintenance.lock();
        maintenance.skipped.begin_step(self.shard_writer.clock.monotonic());
        let _claim = if self.mode.is_shared() {
            let has_uncovered =
                self.uncovered().iter().any(|it| !maintenance.skipped.is_damaged(&it.path));
            if !has_uncovered && !self.shard_writer.id_index.is_merge_due(self.shard_of_flush()) {
                return Ok(false);
            }
            let claimed = self.claim(&mut maintenance, &[CLAIM]);
            let claimed = claimed.map_err(|error| IdIndexError::Registry(error.to_string()))?;
            let Some(claim) = claimed else { return Ok(false) };
            // Another node may have just done it.
            self.mode.catch_up(self);
            Some(claim)
        } else {
            None
        };
        let mut keys = Vec::new();
        let added = maintenance.run_step(|maintenance| self.read_uncovered(maintenance, &mut keys));
        self.shard_writer.id_index.add(&keys)?;
        let merged =
            self.shard_writer.id_index.tick_merge(self.shard_of_flush(), || self.is_closing())?;
        Ok(merged || added.map_err(|error| IdIndexError::Shard(error.to_string()))?)
    }

    /// Tells the group of a flush in a merged run; none if its shard is gone.
    fn shard_of_flush(&self) -> impl Fn(u32) -> Option<u32> + use<> {
        // A flush installs its shards before it adds them to the index. So only entries that exist
        // before the shards are listed can belong to a deleted shard.
        let known = self.shard_writer.id_index.covered();
        let shards = self.state.read().shards.clone();
        move |origin| match shards.of_flush(origin) {
            // Its segments stay apart, so that a lookup opens only one of them.
            Some(shard) if shards[shard].is_compound() => Some(origin),
            Some(shard) => shards[shard].flush_ids.iter().next(),
            None => Some(origin).filter(|origin| !known.contains(*origin)),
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
        added: &mut Vec<ShardKeys>,
    ) -> Result<bool, FlushError> {
        let _kept = self.keep_shards();
        let (shards, covered) = (self.uncovered(), self.shard_writer.id_index.covered());
        let mut count = 0;
        for shard in &shards {
            if self.closing.load(Ordering::Relaxed) || count >= ADDED_KEYS_MAX {
                break;
            }
            if maintenance.skipped.contains(&shard.path) {
                continue;
            }
            let began = Instant::now();
            match self.keys_of(shard, &shard.flush_ids.without(&covered), ADDED_KEYS_MAX - count) {
                Ok(keys) => {
                    count += keys.iter().map(|(_, keys)| keys.len()).sum::<usize>();
                    added.extend(keys);
                }
                Err(error) => self.skip(maintenance, &shard.path, error, began)?,
            }
        }
        Ok(!added.is_empty())
    }

    /// The hashes of the segments with uncovered flushes, until there are `keys_max` of them.
    fn keys_of(
        &self,
        shard: &ShardMeta,
        uncovered: &FlushIdSet,
        keys_max: usize,
    ) -> Result<Vec<ShardKeys>, FlushError> {
        reading(shard, || {
            let mut segments = self.shard_writer.segments_of(shard)?;
            // The flushes of segments that a purge has dropped are covered with the first one.
            let others = FlushIdSet::union(segments[1..].iter().map(|it| &it.flush_ids));
            segments[0].flush_ids = shard.flush_ids.without(&others);
            let (mut all, mut count) = (Vec::new(), 0);
            for segment in segments {
                if count < keys_max && segment.flush_ids.iter().any(|it| uncovered.contains(it)) {
                    let reader = ShardReader::open(self.shard_writer.objects.clone(), segment)?;
                    let keys = id_keys(&reader)?;
                    count += keys.len();
                    all.push((reader.meta.flush_ids, keys));
                }
            }
            Ok(all)
        })
    }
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
