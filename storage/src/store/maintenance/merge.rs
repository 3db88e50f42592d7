//! Merges small shards into large ones and those into compound shards, and rewrites legacy shards.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use super::MaintenanceState;
use crate::compaction::{
    CompoundLimits, FlushError, MergeMode, PurgeFilter, RewriteOutcome, choose_compound,
    choose_shards, is_large, is_mature,
};
use crate::model::{Signal, Tenant, UnixNanos};
use crate::shard::{FORMAT, ShardMeta};
use crate::store::StoreInner;

/// A compound shard covers at most a day, and at most this fraction (one tenth) of the retention.
const PERIOD_NS_MAX: u64 = 86_400_000_000_000;
const PERIOD_SHARE: u64 = 10;

/// How the remaining records of some shards become one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Method {
    /// They are sorted and indexed again.
    Rebuild,
    /// Their segments are copied into a compound shard.
    Concatenate,
}

impl Method {
    fn for_one(shard: &ShardMeta) -> Method {
        if shard.is_compound() { Method::Concatenate } else { Method::Rebuild }
    }
}

impl StoreInner {
    /// Merges the next shards that the policy selects. Returns whether there were any. Fails if
    /// only shards are left that the store fails to read or write.
    pub(crate) fn tick_merge(&self, effort: MergeMode) -> Result<bool, FlushError> {
        let (mut maintenance, _kept) = (self.maintenance.lock(), self.keep_shards());
        maintenance.skipped.begin_step(self.shard_writer.clock.monotonic());
        maintenance.run_step(|maintenance| self.merge_next(maintenance, effort))
    }

    fn merge_next(
        &self,
        maintenance: &mut MaintenanceState,
        effort: MergeMode,
    ) -> Result<bool, FlushError> {
        while !self.is_closing() {
            let (chosen, method) = if let Some(small) = self.choose_merge(maintenance, effort) {
                (small, Method::Rebuild)
            } else if let Some(large) = self.choose_compound(maintenance, effort) {
                (large, Method::Concatenate)
            } else if let Some(legacy) = self.choose_upgrade(maintenance)? {
                let method = Method::for_one(&legacy);
                (vec![legacy], method)
            } else {
                break;
            };
            let now = self.trusted_now(maintenance);
            let leaving = self.purge_filter(maintenance, &chosen[0].tenant, now);
            if self.replace(maintenance, chosen, method, &leaving)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn choose_merge(
        &self,
        maintenance: &MaintenanceState,
        effort: MergeMode,
    ) -> Option<Vec<Arc<ShardMeta>>> {
        let shards = self.state.read().published(|it| it.has_plain);
        let (rows_max, bytes_max) = self.settings.segment_limits();
        let is_small = |shard: &ShardMeta| !self.is_large(maintenance, shard);
        groups(maintenance, &shards, is_small).find_map(|mut group| {
            group.sort_by_key(|shard| (shard.time_min, shard.record_min));
            // Only neighbours are merged, so a claimed shard ends a run.
            group.split(|shard| maintenance.of_others.contains(&shard.path)).find_map(|free| {
                let metas: Vec<&ShardMeta> = free.iter().map(|shard| shard.as_ref()).collect();
                let run = choose_shards(&metas, effort, rows_max, bytes_max)?;
                Some(free[run].iter().map(|shard| Arc::clone(shard)).collect())
            })
        })
    }

    /// Whether a merge has too little memory to rebuild it together with others.
    fn is_large(&self, maintenance: &MaintenanceState, shard: &ShardMeta) -> bool {
        is_large(shard, self.settings.merge_bytes_max as u64)
            || maintenance.too_large.contains(&shard.path)
    }

    fn choose_compound(
        &self,
        maintenance: &MaintenanceState,
        effort: MergeMode,
    ) -> Option<Vec<Arc<ShardMeta>>> {
        let (rows_max, bytes_max) =
            (self.settings.merge_rows_max, self.settings.merged_bytes_max());
        let sizes = CompoundLimits { rows_max, bytes_max, period_ns_max: PERIOD_NS_MAX };
        let shards = self.state.read().published(|it| {
            effort == MergeMode::Full || it.has_plain || sizes.is_small(it.rows_min, it.bytes_min)
        });
        let (segment_rows_max, _) = self.settings.segment_limits();
        let is_candidate = |shard: &ShardMeta| {
            (self.is_large(maintenance, shard) || is_mature(shard.rows, segment_rows_max))
                && shard.format == FORMAT
                && !shard.flush_ids.is_empty()
        };
        groups(maintenance, &shards, is_candidate).find_map(|mut group| {
            group.sort_by_key(|shard| shard.record_min);
            let retention = &maintenance.retention;
            let kept =
                retention.of_tenant(&group[0].tenant).end_of_any(group[0].signal, UnixNanos::MIN);
            let limits =
                CompoundLimits { period_ns_max: PERIOD_NS_MAX.min(kept.0 / PERIOD_SHARE), ..sizes };
            let is_misfit = |shard: &ShardMeta| maintenance.misfits.contains(&shard.path);
            group.split(|shard| maintenance.of_others.contains(&shard.path)).find_map(|free| {
                let metas: Vec<&ShardMeta> = free.iter().map(|shard| shard.as_ref()).collect();
                let run = choose_compound(&metas, effort, limits, &is_misfit)?;
                let is_chosen =
                    |shard: &&Arc<ShardMeta>| run.iter().any(|it| it.path == shard.path);
                Some(free.iter().copied().filter(is_chosen).cloned().collect())
            })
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
            retention: maintenance.retention.of_tenant(tenant),
            now,
        }
    }

    /// Rewrites a shard without expired and deleted records. Returns false if that failed.
    pub(super) fn rewrite(
        &self,
        maintenance: &mut MaintenanceState,
        shard: Arc<ShardMeta>,
        leaving: &PurgeFilter,
    ) -> Result<bool, FlushError> {
        let method = Method::for_one(&shard);
        self.replace(maintenance, vec![shard], method, leaving)
    }

    /// Replaces shards by one, without expired and deleted records. Returns false if the store
    /// closes, if another process has claimed one of them, or if that failed and one of them is
    /// skipped from now on.
    fn replace(
        &self,
        maintenance: &mut MaintenanceState,
        chosen: Vec<Arc<ShardMeta>>,
        method: Method,
        leaving: &PurgeFilter,
    ) -> Result<bool, FlushError> {
        let paths: Vec<&str> = chosen.iter().map(|shard| shard.path.as_str()).collect();
        let Some(work) = self.claim(maintenance, &paths)? else { return Ok(false) };
        let claim = work.claim.as_ref();
        self.shard_writer.delete_drafts()?;
        let metas: Vec<&ShardMeta> = chosen.iter().map(Arc::as_ref).collect();
        let began = Instant::now();
        let outcome = match method {
            Method::Rebuild => self.shard_writer.rewrite(&metas, leaving, claim),
            Method::Concatenate => {
                self.shard_writer.concatenate(&metas, leaving, claim, &|| self.is_closing())
            }
        };
        let written = match outcome {
            Ok(RewriteOutcome::Shard(written)) => Some(written),
            Ok(RewriteOutcome::Nothing) => None,
            Ok(RewriteOutcome::Stopped) => return Ok(false),
            Ok(RewriteOutcome::Misfit(number)) => {
                maintenance.misfits.insert(chosen[number].path.clone());
                return Ok(true);
            }
            Ok(RewriteOutcome::TooLarge(number)) => {
                maintenance.too_large.insert(chosen[number].path.clone());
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

/// The wanted shards that are not skipped, by tenant and signal.
fn groups<'s>(
    maintenance: &MaintenanceState,
    shards: &'s [Arc<ShardMeta>],
    is_wanted: impl Fn(&ShardMeta) -> bool,
) -> impl Iterator<Item = Vec<&'s Arc<ShardMeta>>> {
    let mut groups: BTreeMap<(&Tenant, Signal), Vec<&Arc<ShardMeta>>> = BTreeMap::new();
    for shard in shards.iter().filter(|it| is_wanted(it) && !maintenance.skipped.contains(&it.path))
    {
        groups.entry((&shard.tenant, shard.signal)).or_default().push(shard);
    }
    groups.into_values()
}
