//! Refuses a shortened retention that would delete most of the stored records, or most of those of
//! a tenant with its own retention, until the operator confirms it. So a typo such as `7m` for `7d`
//! deletes nothing. Until then the previous retention applies.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use super::MaintenanceState;
use crate::catalog::{Catalog, CatalogError};
use crate::compaction::{FlushError, PurgeFilter};
use crate::memtable::Tombstones;
use crate::model::{Tenant, UnixNanos};
use crate::retention::Retention;
use crate::settings::StoreSettings;
use crate::shard::{ReadFault, ShardMeta};
use crate::store::StoreInner;

/// The retention that applies.
#[derive(Debug, Default)]
pub(crate) struct RetentionGuard {
    /// The retention in the settings.
    requested: Arc<Retention>,
    in_force: Arc<Retention>,
    /// Whether the retention in the settings was found to delete too much.
    is_refused: bool,
}

/// The number of records that a retention would delete.
#[derive(Clone, Copy, Debug, Default)]
struct RetentionImpact {
    rows: u64,
    /// The number of all records.
    all: u64,
}

/// For each tenant with its own retention, and for all others together.
type Impacts = BTreeMap<Option<Tenant>, RetentionImpact>;

impl RetentionGuard {
    /// The retention of the settings, unless it is shorter than the previous one. Then the previous
    /// one applies until the effect is known.
    pub(crate) fn open(
        catalog: &dyn Catalog,
        settings: &StoreSettings,
        is_empty: bool,
    ) -> Result<RetentionGuard, CatalogError> {
        let requested = Arc::new(settings.retention.clone());
        let before = catalog.retention()?.unwrap_or_default();
        let is_clear =
            is_empty || settings.allow_shorter_retention || !requested.is_shorter_than(&before);
        if is_clear && *requested != before {
            catalog.save_retention(&requested)?;
        }
        let in_force = if is_clear { requested.clone() } else { Arc::new(before) };
        Ok(RetentionGuard { requested, in_force, is_refused: false })
    }

    pub(super) fn in_force(&self) -> Arc<Retention> {
        self.in_force.clone()
    }

    fn is_decided(&self) -> bool {
        self.is_refused || Arc::ptr_eq(&self.requested, &self.in_force)
    }
}

impl StoreInner {
    /// Applies a shorter retention if it deletes at most half of the records, otherwise logs why
    /// not. `now` is the trusted time. Without one, only a result that forbids the new retention
    /// counts.
    pub(super) fn tick_retention(
        &self,
        maintenance: &mut MaintenanceState,
        now: Option<UnixNanos>,
    ) -> Result<(), FlushError> {
        if maintenance.retention.is_decided() {
            return Ok(());
        }
        let time = now.unwrap_or_else(|| self.shard_writer.clock.now());
        let shards = self.state.read().published(|_| true);
        let Some(taken) = self.retention_impact(maintenance, &shards, time)? else { return Ok(()) };
        if let Some((tenant, taken)) = taken.iter().find(|(_, it)| it.rows > it.all / 2) {
            maintenance.retention.is_refused = true;
            self.metrics.retention_held.set(1);
            tracing::error!(
                records = taken.rows,
                of = taken.all,
                tenant = tenant.as_ref().map(Tenant::as_str),
                "the new retention would delete more than half of the records, so the previous one \
                 stays in force: correct it, or start once with --yes to apply it"
            );
        } else if now.is_some() {
            self.shard_writer.catalog.save_retention(&maintenance.retention.requested)?;
            maintenance.retention.in_force = maintenance.retention.requested.clone();
            maintenance.forget_due();
        }
        Ok(())
    }

    /// The records that the new retention would delete and the current one does not. Records of a
    /// damaged shard count as kept. None if the store fails, so that a later round decides.
    fn retention_impact(
        &self,
        maintenance: &mut MaintenanceState,
        shards: &[Arc<ShardMeta>],
        now: UnixNanos,
    ) -> Result<Option<Impacts>, FlushError> {
        let both =
            [&maintenance.retention.requested, &maintenance.retention.in_force].map(Arc::clone);
        let mut impacts = Impacts::new();
        for shard in shards {
            let [requested, before] = both.each_ref().map(|retention| PurgeFilter {
                tombstones: Arc::new(Tombstones::default()),
                retention: retention.shared_for(&shard.tenant),
                now: Some(now),
            });
            let mut named = both.iter().flat_map(|it| &it.tenants).map(|it| &it.tenant);
            let taken = impacts.entry(named.find(|it| **it == shard.tenant).cloned()).or_default();
            let began = Instant::now();
            let past = self.past(shard, &before);
            match past.and_then(|past| Ok((past, self.past(shard, &requested)?))) {
                Ok((past_before, past)) => {
                    taken.all += shard.rows - past_before;
                    taken.rows += past.saturating_sub(past_before);
                }
                Err(error) => {
                    return self.skip(maintenance, &shard.path, error, began).map(|()| None);
                }
            }
        }
        Ok(Some(impacts))
    }

    fn past(&self, shard: &ShardMeta, leaving: &PurgeFilter) -> Result<u64, FlushError> {
        if leaving.none_expired(shard) {
            return Ok(0);
        }
        if leaving.all_expired(shard) {
            return Ok(shard.rows);
        }
        match self.expired_rows(shard, leaving) {
            Err(FlushError::Read { fault: ReadFault::Damage, .. }) => Ok(0),
            past => past,
        }
    }
}
