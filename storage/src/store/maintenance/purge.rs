//! Purges deleted and expired records from the shards.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use super::MaintenanceState;
use super::gc::ObsoleteFile;
use crate::catalog::Tombstone;
use crate::compaction::{FlushError, PurgeFilter, reading};
use crate::memtable::{Extent, Tombstones};
use crate::model::{RecordId, Tenant, UnixNanos};
use crate::retention::RetentionInForce;
use crate::shard::{ShardError, ShardMeta, ShardReader};
use crate::store::StoreInner;

/// Expired shards that one transaction removes.
const REMOVED_AT_ONCE: usize = 10_000;

/// What earlier rounds found in a shard.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PurgeState {
    /// The shard has no records that tombstones up to this number hide.
    clean: u64,
    /// When enough records are expired to rewrite the shard.
    due: Option<UnixNanos>,
    /// Whether the shard is known to have no records of the confirmed preview.
    lacks_confirmed: bool,
}

/// The tombstones of a tenant, and where their records may be at one moment.
struct Deletions {
    tenant: Tenant,
    tombstones: Arc<Tombstones>,
    /// The first record that may be in no shard.
    first_unflushed: Option<RecordId>,
    /// The shards that may have deleted records.
    shards: Vec<Arc<ShardMeta>>,
}

impl MaintenanceState {
    /// Takes the retention, and clears the results that depend on an earlier one.
    fn follow(&mut self, retention: Arc<RetentionInForce>) {
        if Arc::ptr_eq(&self.retention, &retention) {
            return;
        }
        self.retention = retention;
        self.kept_longest.clear();
        for looked in self.purge_states.values_mut() {
            *looked = PurgeState { clean: looked.clean, ..PurgeState::default() };
        }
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
        self.tick_retention()?;
        let mut maintenance = self.maintenance.lock();
        if maintenance.has_files_with_deleted(&self.tombstones()) {
            // Their tombstones can go only after them. The lock keeps another thread from leaving
            // such a file before this step ends. The step for garbage reports a failure.
            _ = self.delete_obsolete_files(&mut maintenance);
        }
        let _kept = self.keep_shards();
        maintenance.skipped.begin_step(self.shard_writer.clock.monotonic());
        let now = self.trusted_now(&mut maintenance);
        maintenance.keep_only(&self.state.read().shards);
        maintenance.follow(self.retention.in_force());
        let latest = now.max(maintenance.retention.confirmation.map(|it| it.time));
        if latest.is_none() && self.state.read().tombstones.is_empty() {
            return maintenance.skipped.end_step();
        }
        let retention = maintenance.retention.clone();
        let may_expire =
            |it: &Extent| latest.is_some_and(|now| retention.earliest_end(it.time_min) <= now);
        let expiring = self.state.read().published(may_expire);
        if self.purge_whole_shard(&mut maintenance, &expiring, now)? {
            return Ok(true);
        }
        let deletions = self.deletions();
        let deleted = deletions.iter().flat_map(|it| &it.shards).cloned();
        let mut shards: Vec<Arc<ShardMeta>> = deleted.chain(expiring).collect();
        shards.sort_by(|one, other| (one.time_max, &one.path).cmp(&(other.time_max, &other.path)));
        shards.dedup_by(|one, other| one.path == other.path);
        shards.retain(|shard| !self.state.read().is_unpublished(shard));
        maintenance.run_step(|maintenance| {
            let has_purged = self.purge_next(maintenance, &shards, now)?;
            if !has_purged {
                self.remove_tombstones(maintenance, &deletions)?;
            }
            Ok(has_purged)
        })
    }

    /// For each tenant with tombstones, where their records may be.
    fn deletions(&self) -> Vec<Deletions> {
        let state = self.state.read();
        // Records that they hide may still be in the log, or in a postponed frame.
        let is_replaying = state.replay.is_some() || !state.postponed.is_empty();
        let of_tenant = |(tenant, tombstones): (&Tenant, &Arc<Tombstones>)| {
            let live = state.batches().filter(|batch| batch.tenant == *tenant);
            let firsts = live.map(|batch| batch.record_first()).chain(state.first_unread);
            // An unlisted shard may have deleted records, which would return with its repair.
            let has_unlisted = state.unreadable.iter().any(|it| it.tenant.as_ref() == Some(tenant));
            let any_record = (is_replaying || has_unlisted).then_some(RecordId(0));
            let first_unflushed = firsts.chain(any_record).min();
            (tenant.clone(), tombstones.clone(), first_unflushed, state.shards_of(tenant))
        };
        let tenants: Vec<_> = state.tombstones.iter().map(of_tenant).collect();
        drop(state);
        let looked_up = tenants.into_iter().map(|(tenant, tombstones, first_unflushed, all)| {
            let found = tombstones.locate(&self.shard_writer.id_index).among(&all);
            let shards = found.into_iter().map(|at| all[at].clone()).collect();
            Deletions { tenant, tombstones, first_unflushed, shards }
        });
        looked_up.collect()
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
            if maintenance.of_others.contains(&shard.path) {
                continue;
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
        Ok(false)
    }

    /// The current time, if the clock is trusted.
    pub(super) fn trusted_now(&self, maintenance: &mut MaintenanceState) -> Option<UnixNanos> {
        let state = self.state.read();
        maintenance
            .trusted_clock
            .now(self.shard_writer.clock.as_ref(), state.next_record, |now| state.newest(now))
    }

    /// Removes shards of which every record is expired, in one transaction.
    fn purge_whole_shard(
        &self,
        maintenance: &mut MaintenanceState,
        shards: &[Arc<ShardMeta>],
        now: Option<UnixNanos>,
    ) -> Result<bool, FlushError> {
        let whole: Vec<_> = shards
            .iter()
            .filter(|shard| self.purge_filter(maintenance, &shard.tenant, now).all_expired(shard))
            .take(REMOVED_AT_ONCE)
            .cloned()
            .collect();
        if whole.is_empty() {
            return Ok(false);
        }
        let paths: Vec<&str> = whole.iter().map(|shard| shard.path.as_str()).collect();
        let Some(_claim) = self.claim(maintenance, &paths)? else { return Ok(false) };
        self.end_whole(maintenance, whole)?;
        Ok(true)
    }

    /// Removes shards with all their records, in one transaction.
    pub(super) fn end_whole(
        &self,
        maintenance: &mut MaintenanceState,
        whole: Vec<Arc<ShardMeta>>,
    ) -> Result<(), FlushError> {
        self.shard_writer.delete_drafts()?;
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
        let places =
            newer.reach(shard.record_min).then(|| newer.locate(&self.shard_writer.id_index));
        if let Some(hits) = places.filter(|places| places.may_be_in(shard)) {
            let has_deleted = |reader: &ShardReader| Ok(!newer.rows_of_shard(reader)?.is_empty());
            if is_skipped
                || self.read_segments(shard, |it| hits.may_be_in(it), has_deleted)?.contains(&true)
            {
                return Ok(true);
            }
        }
        looked.clean = leaving.tombstones.newest().max(looked.clean);

        // The records of a confirmed preview go at once, however few of the shard they are.
        let confirmed = PurgeFilter { now: None, ..leaving.clone() };
        let may_have_confirmed = !looked.lacks_confirmed && !confirmed.none_expired(shard);
        if may_have_confirmed && (is_skipped || self.expired_rows(shard, &confirmed)? > 0) {
            return Ok(true);
        }
        looked.lacks_confirmed = true;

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
        state.change_shards(&ended, written.map(Arc::new).as_slice());
        self.measure(&state);
        drop(state);
        let since = self.shard_writer.clock.monotonic();
        maintenance
            .obsolete_files
            .extend(ended.into_iter().map(|shard| ObsoleteFile::of(shard, since)));
    }

    /// Removes tombstones that no longer hide anything: no record in memory is older, every
    /// older shard was checked, and the files of replaced ones are deleted.
    fn remove_tombstones(
        &self,
        maintenance: &MaintenanceState,
        deletions: &[Deletions],
    ) -> Result<(), FlushError> {
        let mut lifted = Vec::new();
        for own in deletions {
            let of_tenant = [(own.tenant.clone(), own.tombstones.clone())].into();
            if maintenance.has_files_with_deleted(&of_tenant) {
                continue;
            }
            let unused = own.tombstones.iter().filter(|it| own.hides_nothing(it, maintenance));
            lifted.extend(unused.map(|tombstone| tombstone.number));
        }
        if !lifted.is_empty() {
            self.shard_writer.catalog.forget_tombstones(&lifted)?;
            let mut state = self.state.write();
            state.remove_tombstones(&lifted);
            self.measure(&state);
        }
        Ok(())
    }
}

impl Deletions {
    fn hides_nothing(&self, tombstone: &Tombstone, maintenance: &MaintenanceState) -> bool {
        let is_concerned = |first: RecordId| first < tombstone.before;
        let is_clean = |shard: &ShardMeta| {
            maintenance.purge_states.get(&shard.path).is_some_and(|it| it.clean >= tombstone.number)
        };
        !self.first_unflushed.is_some_and(is_concerned)
            && self.shards.iter().all(|shard| !is_concerned(shard.record_min) || is_clean(shard))
    }
}
