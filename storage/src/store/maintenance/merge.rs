//! Merges small shards into large ones, and rewrites shards of older formats.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Instant;

use super::MaintenanceState;
use crate::compaction::{
    FlushError, MergeMode, PurgeFilter, RewriteOutcome, choose_shards, reading,
};
use crate::model::{Signal, Tenant, UnixNanos};
use crate::shard::{ShardMeta, ShardReader};
use crate::store::StoreInner;

/// A shard whose file has this fraction of `merge_bytes_max` is not merged. Records take about 15
/// times as much in memory, so fewer than three such shards would fit. A full flush of records
/// with many fields has this size, though it has few rows.
const MATURE_BYTES_SHARE: u64 = 40;

impl StoreInner {
    /// Merges the next shards that the policy selects. Returns whether there were any. Fails if
    /// only shards are left that the store fails to read or write.
    pub(crate) fn tick_merge(&self, effort: MergeMode) -> Result<bool, FlushError> {
        let mut maintenance = self.maintenance.lock();
        maintenance.skipped.begin_step(self.shard_writer.clock.monotonic());
        maintenance.run_step(|maintenance| self.merge_next(maintenance, effort))
    }

    fn merge_next(
        &self,
        maintenance: &mut MaintenanceState,
        effort: MergeMode,
    ) -> Result<bool, FlushError> {
        while !self.is_closing() {
            let chosen = match self.choose_merge(maintenance, effort) {
                Some(chosen) => chosen,
                None => match self.of_older_format(maintenance)? {
                    Some(shard) => vec![shard],
                    None => break,
                },
            };
            let now = self.trusted_now(maintenance);
            let leaving = self.purge_filter(maintenance, &chosen[0].tenant, now);
            if self.rewrite(maintenance, chosen, &leaving)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The newest shard of an older format. Replaced files stay for a while, so the upgrade pauses
    /// while they take much space.
    fn of_older_format(
        &self,
        maintenance: &mut MaintenanceState,
    ) -> Result<Option<Arc<ShardMeta>>, FlushError> {
        const OBSOLETE_BYTES_MAX: u64 = 256 << 20;
        if maintenance.garbage_bytes() >= OBSOLETE_BYTES_MAX {
            return Ok(None);
        }
        let is_older = |shard: &Arc<ShardMeta>| {
            shard.format < crate::shard::FORMAT && !maintenance.skipped.contains(&shard.path)
        };
        let shards = self.state.read().published();
        match shards.iter().cloned().rfind(is_older) {
            None => self.lacking_terms(maintenance, &shards),
            older => Ok(older),
        }
    }

    /// The newest shard whose index lacks terms. Only its footer shows that, so each footer is read
    /// once, a few in each round. One machine begins with that when a query has opened such a
    /// shard. An index node does not see the queries, so it begins at once.
    fn lacking_terms(
        &self,
        maintenance: &mut MaintenanceState,
        shards: &[Arc<ShardMeta>],
    ) -> Result<Option<Arc<ShardMeta>>, FlushError> {
        const FOOTERS_MAX: usize = 64;
        if !self.mode.is_shared() && !self.cache.saw_lacking_terms() {
            return Ok(None);
        }
        let unexamined = maintenance
            .unexamined
            .get_or_insert_with(|| shards.iter().map(|shard| shard.path.clone()).collect());
        if unexamined.is_empty() {
            return Ok(None);
        }
        let by_path: HashMap<_, _> = shards.iter().map(|shard| (&shard.path, shard)).collect();
        unexamined.retain(|path| by_path.contains_key(path));
        let next = unexamined.iter().rev().filter(|path| !maintenance.skipped.contains(path));
        let next: Vec<_> = next.take(FOOTERS_MAX).map(|path| by_path[path]).collect();
        for shard in next {
            let open = || ShardReader::open(self.shard_writer.objects.clone(), (**shard).clone());
            let began = Instant::now();
            match reading(shard, open) {
                // It stays in the list until it is replaced, because the rewrite may fail.
                Ok(reader) if reader.lacks_terms() => return Ok(Some(shard.clone())),
                Ok(_) => maintenance
                    .unexamined
                    .get_or_insert_default()
                    .retain(|path| *path != shard.path),
                Err(error) => self.skip(maintenance, &shard.path, error, began)?,
            }
        }
        Ok(None)
    }

    fn choose_merge(
        &self,
        maintenance: &MaintenanceState,
        effort: MergeMode,
    ) -> Option<Vec<Arc<ShardMeta>>> {
        let shards = self.state.read().published();
        let left_alone = |shard: &ShardMeta| {
            shard.bytes * MATURE_BYTES_SHARE >= self.settings.merge_bytes_max as u64
                || maintenance.too_large.contains(&shard.path)
                || maintenance.skipped.contains(&shard.path)
        };
        let mut groups: BTreeMap<(&Tenant, Signal), Vec<&Arc<ShardMeta>>> = BTreeMap::new();
        for shard in shards.iter().filter(|shard| !left_alone(shard)) {
            groups.entry((&shard.tenant, shard.signal)).or_default().push(shard);
        }
        groups.into_values().find_map(|mut group| {
            group.sort_by_key(|shard| (shard.time_min, shard.record_min));
            let metas: Vec<&ShardMeta> = group.iter().map(|shard| shard.as_ref()).collect();
            let settings = &self.settings;
            let run = choose_shards(
                &metas,
                effort,
                settings.merge_rows_max,
                settings.merged_bytes_max(),
            )?;
            Some(group[run].iter().map(|shard| Arc::clone(shard)).collect())
        })
    }

    /// The filter for a tenant's expired and deleted records.
    pub(super) fn purge_filter(
        &self,
        maintenance: &MaintenanceState,
        tenant: &Tenant,
        now: Option<UnixNanos>,
    ) -> PurgeFilter {
        PurgeFilter {
            tombstones: self.state.read().tombstones_of(tenant),
            retention: maintenance.retention.in_force(),
            now,
        }
    }

    /// Rewrites shards as one, without expired and deleted records. Returns false if that failed,
    /// and one of them is skipped from now on.
    pub(super) fn rewrite(
        &self,
        maintenance: &mut MaintenanceState,
        chosen: Vec<Arc<ShardMeta>>,
        leaving: &PurgeFilter,
    ) -> Result<bool, FlushError> {
        let metas: Vec<&ShardMeta> = chosen.iter().map(Arc::as_ref).collect();
        let began = Instant::now();
        let written = match self.shard_writer.rewrite(&metas, leaving) {
            Ok(RewriteOutcome::Shard(written)) => Some(written),
            Ok(RewriteOutcome::Nothing) => None,
            Ok(RewriteOutcome::TooLarge) => {
                let largest = chosen
                    .iter()
                    .max_by_key(|shard| shard.bytes)
                    .expect("a merge has at least two sources");
                maintenance.too_large.insert(largest.path.clone());
                return Ok(true);
            }
            Err(error) => {
                self.metrics.merge_failures.inc();
                let path = match &error {
                    FlushError::Read { path, .. } => path.clone(),
                    _ => chosen[0].path.clone(),
                };
                return self.skip(maintenance, &path, error, began).map(|()| false);
            }
        };
        let rows_read: u64 = chosen.iter().map(|shard| shard.rows).sum();
        let rows_written = written.as_ref().map_or(0, |written| written.rows);
        self.metrics.merges.inc_by(u64::from(chosen.len() > 1));
        self.metrics.merged_records.inc_by(rows_written);
        self.metrics.records_removed.inc_by(rows_read - rows_written);
        if let Some(written) = &written {
            maintenance.note_clean(&written.path, leaving.tombstones.newest());
        }
        self.end(maintenance, written, chosen);
        Ok(true)
    }
}
