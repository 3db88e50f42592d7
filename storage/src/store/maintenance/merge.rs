//! Merges small shards into large ones, and rewrites shards of older formats.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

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
    /// Merges the next shards that the policy selects. Returns whether there were any.
    pub(crate) fn tick_merge(&self, effort: MergeMode) -> Result<bool, FlushError> {
        let mut maintenance = self.maintenance.lock();
        let chosen = self
            .choose_merge(&maintenance, effort)
            .or_else(|| self.of_older_format(&mut maintenance));
        let Some(chosen) = chosen else { return Ok(false) };
        let now = self.trusted_now(&mut maintenance);
        let leaving = self.purge_filter(&maintenance, &chosen[0].tenant, now);
        self.rewrite(&mut maintenance, chosen, &leaving)?;
        Ok(true)
    }

    /// The newest shard of an older format. Replaced files stay for a while, so the upgrade pauses
    /// while they take much space.
    fn of_older_format(&self, maintenance: &mut MaintenanceState) -> Option<Vec<Arc<ShardMeta>>> {
        const OBSOLETE_BYTES_MAX: u64 = 256 << 20;
        if maintenance.garbage_bytes() >= OBSOLETE_BYTES_MAX {
            return None;
        }
        let is_older = |shard: &Arc<ShardMeta>| {
            shard.format < crate::shard::FORMAT && !maintenance.unreadable.contains(&shard.path)
        };
        let shards = self.state.read().published();
        let older = shards.iter().cloned().rfind(is_older);
        older.or_else(|| self.lacking_terms(maintenance, &shards)).map(|shard| vec![shard])
    }

    /// The newest shard whose index lacks terms. Only its footer shows that, so each footer is read
    /// once, a few in each round. One machine begins with that when a query has opened such a
    /// shard. An index node does not see the queries, so it begins at once.
    fn lacking_terms(
        &self,
        maintenance: &mut MaintenanceState,
        shards: &[Arc<ShardMeta>],
    ) -> Option<Arc<ShardMeta>> {
        const FOOTERS_MAX: usize = 64;
        if !self.mode.is_shared() && !self.cache.saw_lacking_terms() {
            return None;
        }
        let unexamined = maintenance
            .unexamined
            .get_or_insert_with(|| shards.iter().map(|shard| shard.path.clone()).collect());
        if unexamined.is_empty() {
            return None;
        }
        let by_path: HashMap<_, _> = shards.iter().map(|shard| (&shard.path, shard)).collect();
        unexamined
            .retain(|path| by_path.contains_key(path) && !maintenance.unreadable.contains(path));
        for _ in 0..FOOTERS_MAX {
            let shard = Arc::clone(by_path[&unexamined.pop()?]);
            let open = || ShardReader::open(self.shard_writer.objects.clone(), (*shard).clone());
            // A shard that cannot be opened now is examined after the next start.
            if reading(&shard, open).ok()?.lacks_terms() {
                // It stays in the list until it is replaced, because the rewrite may fail.
                unexamined.push(shard.path.clone());
                return Some(shard);
            }
        }
        None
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
                || maintenance.unreadable.contains(&shard.path)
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

    /// Rewrites shards as one, without expired and deleted records.
    pub(super) fn rewrite(
        &self,
        maintenance: &mut MaintenanceState,
        chosen: Vec<Arc<ShardMeta>>,
        leaving: &PurgeFilter,
    ) -> Result<(), FlushError> {
        let metas: Vec<&ShardMeta> = chosen.iter().map(Arc::as_ref).collect();
        let written = match self.shard_writer.rewrite(&metas, leaving) {
            Ok(RewriteOutcome::Shard(written)) => Some(written),
            Ok(RewriteOutcome::Nothing) => None,
            Ok(RewriteOutcome::TooLarge) => {
                let largest = chosen
                    .iter()
                    .max_by_key(|shard| shard.bytes)
                    .expect("a merge has at least two sources");
                maintenance.too_large.insert(largest.path.clone());
                return Ok(());
            }
            Err(FlushError::Read { path, error }) => {
                tracing::error!(shard = %path, %error, "a shard cannot be rewritten and stays \
                                                        unchanged");
                self.metrics.merge_failures.inc();
                maintenance.unreadable.insert(path);
                return Ok(());
            }
            Err(error) => {
                self.metrics.merge_failures.inc();
                return Err(error);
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
        Ok(())
    }
}
