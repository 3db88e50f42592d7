//! Purges deleted and expired records from the shards.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use super::MaintenanceState;
use super::gc::ObsoleteFile;
use crate::catalog::Tombstone;
use crate::compaction::{FlushError, PurgeFilter, reading};
use crate::id_index::keys_of;
use crate::memtable::StoreState;
use crate::model::{IdTerm, RecordId, UnixNanos};
use crate::shard::{ShardError, ShardMeta, ShardReader};
use crate::store::StoreInner;

/// What earlier rounds found in a shard.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PurgeState {
    /// The shard has no records that tombstones up to this number hide.
    clean: u64,
    /// When enough records are expired to rewrite the shard.
    due: Option<UnixNanos>,
}

impl MaintenanceState {
    /// Clears the results that depend on the retention.
    pub(super) fn forget_due(&mut self) {
        self.kept_longest.clear();
        self.purge_states.values_mut().for_each(|looked| looked.due = None);
    }

    /// Records that tombstones up to this number hide nothing in this shard.
    pub(super) fn note_clean(&mut self, path: &str, number: u64) {
        self.purge_states.entry(path.to_owned()).or_default().clean = number;
    }
}

impl StoreInner {
    /// Purges the next shard, or several that are completely expired. Returns whether there was
    /// anything to purge. Fails if only shards are left that cannot be purged.
    pub(crate) fn tick_purge(&self) -> Result<bool, FlushError> {
        let mut maintenance = self.maintenance.lock();
        maintenance.skipped.begin_step(self.shard_writer.clock.monotonic());
        let now = self.trusted_now(&mut maintenance);
        let shards = self.state.read().published();
        maintenance.keep_only(&shards);
        self.tick_retention(&mut maintenance, &shards, now)?;
        if now.is_none() && self.state.read().tombstones.is_empty() {
            return maintenance.skipped.end_step();
        }
        if self.purge_whole_shard(&mut maintenance, &shards, now)? {
            return Ok(true);
        }
        maintenance.run_step(|maintenance| self.purge_next(maintenance, &shards, now))
    }

    fn purge_next(
        &self,
        maintenance: &mut MaintenanceState,
        shards: &[Arc<ShardMeta>],
        now: Option<UnixNanos>,
    ) -> Result<bool, FlushError> {
        for shard in shards {
            if self.closing.load(Ordering::Relaxed) {
                return Ok(false);
            }
            let leaving = self.purge_filter(maintenance, &shard.tenant, now);
            let began = Instant::now();
            match self.look(maintenance, shard, &leaving) {
                Ok(false) => continue,
                Ok(true) if maintenance.skipped.contains(&shard.path) => {}
                Ok(true) => {
                    if self.rewrite(maintenance, shard.clone(), &leaving)? {
                        return Ok(true);
                    }
                }
                Err(error) => self.skip(maintenance, &shard.path, error, began)?,
            }
            maintenance.skipped.note_unpurged(&shard.path);
        }
        self.remove_tombstones(maintenance)?;
        Ok(false)
    }

    /// The current time, if the clock is trusted.
    pub(super) fn trusted_now(&self, maintenance: &mut MaintenanceState) -> Option<UnixNanos> {
        let state = self.state.read();
        maintenance
            .trusted_clock
            .now(self.shard_writer.clock.as_ref(), state.next_record, |now| state.newest(now))
    }

    /// Removes the shards of which every record is expired, in one transaction.
    fn purge_whole_shard(
        &self,
        maintenance: &mut MaintenanceState,
        shards: &[Arc<ShardMeta>],
        now: Option<UnixNanos>,
    ) -> Result<bool, FlushError> {
        let whole: Vec<_> = shards
            .iter()
            .filter(|shard| self.purge_filter(maintenance, &shard.tenant, now).all_expired(shard))
            .cloned()
            .collect();
        if whole.is_empty() {
            return Ok(false);
        }
        self.end_whole(maintenance, whole)?;
        Ok(true)
    }

    /// Removes shards with all their records, in one transaction.
    pub(super) fn end_whole(
        &self,
        maintenance: &mut MaintenanceState,
        whole: Vec<Arc<ShardMeta>>,
    ) -> Result<(), FlushError> {
        self.shard_writer
            .catalog
            .replace(None, &whole.iter().map(Arc::as_ref).collect::<Vec<_>>())?;
        self.metrics.records_removed.inc_by(whole.iter().map(|shard| shard.rows).sum());
        self.end(maintenance, None, whole);
        Ok(())
    }

    /// Whether a shard should be rewritten now. A skipped shard is not read, so it counts unless
    /// the catalog and the id index rule that out.
    fn look(
        &self,
        maintenance: &mut MaintenanceState,
        shard: &ShardMeta,
        leaving: &PurgeFilter,
    ) -> Result<bool, FlushError> {
        let is_skipped = maintenance.skipped.contains(&shard.path);
        let looked = maintenance.purge_states.entry(shard.path.clone()).or_default();
        let newer = leaving.tombstones.since(looked.clean);
        let concerned = newer.iter().filter(|tombstone| shard.record_min < tombstone.before);
        let terms: Vec<IdTerm> = concerned.map(|tombstone| tombstone.term.clone()).collect();
        let hits = (!terms.is_empty()).then(|| self.shard_writer.id_index.find(&keys_of(&terms)));
        if let Some(hits) = hits.filter(|hits| hits.may_be_in(shard)) {
            let has_deleted = |reader: &ShardReader| Ok(!newer.rows_of_shard(reader)?.is_empty());
            if is_skipped
                || self.read_segments(shard, |it| hits.may_be_in(it), has_deleted)?.contains(&true)
            {
                return Ok(true);
            }
        }
        looked.clean = leaving.tombstones.newest().max(looked.clean);
        if !leaving.partly_expired(shard) {
            return Ok(false);
        }
        let due = match looked.due {
            Some(due) => due,
            None if is_skipped => return Ok(true),
            None => {
                let ends = self.read_segments(shard, |_| true, |it| leaving.sampled_ends(it))?;
                PurgeFilter::next_purge(ends.concat())
            }
        };
        looked.due = Some(due);
        Ok(leaving.now.is_some_and(|now| due <= now))
    }

    /// Reads the wanted segments of a shard.
    pub(super) fn read_segments<T>(
        &self,
        shard: &ShardMeta,
        is_wanted: impl Fn(&ShardMeta) -> bool,
        mut read: impl FnMut(&ShardReader) -> Result<T, ShardError>,
    ) -> Result<Vec<T>, FlushError> {
        reading(shard, || {
            let segments = self.shard_writer.segments_of(shard)?;
            let wanted = segments.iter().filter(|segment| is_wanted(segment));
            wanted.map(|segment| read(self.cache.get(segment)?.as_ref())).collect()
        })
    }

    /// How many records of a shard are expired.
    pub(super) fn expired_rows(
        &self,
        shard: &ShardMeta,
        leaving: &PurgeFilter,
    ) -> Result<u64, FlushError> {
        let rows = self.read_segments(shard, |it| !leaving.none_expired(it), |it| leaving.past(it));
        Ok(rows?.into_iter().sum())
    }

    /// Replaces shards by a new one, or by none, for queries. The files of the old ones become
    /// obsolete.
    pub(super) fn end(
        &self,
        maintenance: &mut MaintenanceState,
        written: Option<ShardMeta>,
        ended: Vec<Arc<ShardMeta>>,
    ) {
        if self.mode.is_shared() {
            // The catalog says what queries read, and when files may be deleted.
            return self.mode.catch_up(self);
        }
        let mut state = self.state.write();
        state.replace(written, &ended);
        self.measure(&state);
        drop(state);
        let since = self.shard_writer.clock.monotonic();
        maintenance
            .obsolete_files
            .extend(ended.into_iter().map(|shard| ObsoleteFile::of(shard, since)));
    }

    /// Removes tombstones that no longer hide anything: no record in memory is older, and every
    /// older shard was checked.
    fn remove_tombstones(&self, maintenance: &MaintenanceState) -> Result<(), FlushError> {
        let lifted: Vec<u64> = {
            let state = self.state.read();
            let all = state.tombstones.values().flat_map(|own| own.iter());
            all.filter(|tombstone| hides_nothing(tombstone, &state, maintenance))
                .map(|tombstone| tombstone.number)
                .collect()
        };
        if !lifted.is_empty() {
            self.shard_writer.catalog.forget_tombstones(&lifted)?;
            let mut state = self.state.write();
            state.remove_tombstones(&lifted);
            self.measure(&state);
        }
        Ok(())
    }
}

fn hides_nothing(
    tombstone: &Tombstone,
    state: &StoreState,
    maintenance: &MaintenanceState,
) -> bool {
    if state.replay.is_some() || !state.postponed.is_empty() {
        // Records that it hides may still be in the log, or in a postponed frame.
        return false;
    }
    let concerned = |first: RecordId| first < tombstone.before;
    let live = state
        .batches()
        .any(|batch| batch.tenant == tombstone.tenant && concerned(batch.record_first()));
    let looked_at = |shard: &ShardMeta| {
        maintenance
            .purge_states
            .get(&shard.path)
            .is_some_and(|looked| looked.clean >= tombstone.number)
    };
    let in_shards = state.shards.iter().any(|shard| {
        shard.tenant == tombstone.tenant && concerned(shard.record_min) && !looked_at(shard)
    });
    !live && !in_shards && !state.first_unread.is_some_and(concerned)
}
