//! Holds back a change of the retention that would delete stored records, until an admin confirms
//! that change. So a typo such as `7m` for `7d` deletes nothing.
//!
//! The settings have the *requested* retention, and the catalog has the *confirmed* one. A change
//! that deletes nothing by any clock confirms itself.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;

use super::retention_preview::RetentionChange;
use crate::catalog::{Catalog, CatalogError};
use crate::metadata::MetadataStore;
use crate::model::{RecordId, UnixNanos};
use crate::retention::{Confirmation, Retention, RetentionInForce};
use crate::settings::StoreSettings;
use crate::store::deleted_ranges::DeletedRanges;
use crate::store::{Store, StoreInner};

/// A change is examined again after this time if some records could not be read.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// The requested and the confirmed retention.
#[derive(Debug)]
pub(crate) struct RetentionGuard {
    pub(super) requested: Retention,
    documents: Arc<dyn MetadataStore>,
    in_force: Mutex<Arc<RetentionInForce>>,
    is_waiting: AtomicBool,
    /// When the change is examined next, by the monotonic clock; none once its effect is known.
    examine_at: Mutex<Option<Duration>>,
    are_rules_checked: AtomicBool,
    /// The id after those of the records from before the start.
    first_new_record: OnceLock<RecordId>,
}

impl RetentionGuard {
    /// Reads the confirmed retention. An empty store and `--yes` confirm the requested one.
    pub(crate) fn open(
        catalog: &dyn Catalog,
        documents: Arc<dyn MetadataStore>,
        settings: &StoreSettings,
        is_empty: bool,
        writes_shards: bool,
    ) -> Result<RetentionGuard, CatalogError> {
        let requested = settings.retention.clone();
        let mut confirmed = catalog.retention()?.unwrap_or_default();
        if is_empty || (writes_shards && settings.allow_shorter_retention) {
            if writes_shards && requested != confirmed {
                catalog.save_retention(&requested)?;
                if !is_empty {
                    audit("serve --yes", "the retention of the settings, without a preview");
                }
            }
            confirmed = requested.clone();
        }
        let guard = RetentionGuard {
            in_force: Mutex::new(Arc::new(RetentionInForce {
                rules: Vec::new(),
                confirmation: None,
            })),
            documents,
            requested,
            is_waiting: AtomicBool::new(false),
            examine_at: Mutex::new(Some(Duration::ZERO)),
            are_rules_checked: AtomicBool::new(false),
            first_new_record: OnceLock::new(),
        };
        guard.set_confirmed(confirmed);
        Ok(guard)
    }

    pub(crate) fn in_force(&self) -> Arc<RetentionInForce> {
        self.in_force.lock().clone()
    }

    fn set_confirmed(&self, confirmed: Retention) {
        if self.in_force().rules.first() == Some(&confirmed) {
            return;
        }
        let confirmation =
            Confirmation::read(&*self.documents, &confirmed).unwrap_or_else(|error| {
                tracing::warn!(%error, "records expire only when the clock is trusted");
                None
            });
        let mut rules = vec![confirmed, self.requested.clone()];
        rules.dedup();
        let mut in_force = self.in_force.lock();
        self.is_waiting.store(rules.len() > 1, Ordering::Relaxed);
        *in_force = Arc::new(RetentionInForce { rules, confirmation });
    }

    fn is_waiting(&self) -> bool {
        self.is_waiting.load(Ordering::Relaxed)
    }
}

/// Writes a confirmation that came through no route to the audit log of the server.
fn audit(who: &str, what: &str) {
    tracing::info!(target: "audit", action = "retention.confirm", who, what);
}

impl Store {
    /// Whether the retention of the settings is not confirmed yet.
    pub fn retention_is_waiting(&self) -> bool {
        self.shared.retention.is_waiting()
    }

    /// Counts what the retention of the settings would delete now, or at the time of an earlier
    /// preview. Returns none if it is confirmed.
    pub async fn retention_change(
        &self,
        previewed_at: Option<UnixNanos>,
    ) -> Result<Option<RetentionChange>, String> {
        self.blocking(move |store| {
            store.mode.catch_up(store);
            store.read_confirmed_retention().map_err(|error| error.to_string())?;
            let time = previewed_at.unwrap_or_else(|| store.shard_writer.clock.now());
            Ok(store.retention.is_waiting().then(|| store.preview_retention(time)))
        })
        .await
    }

    /// Confirms the retention of the settings. The next purge deletes the records of the change.
    pub async fn confirm_retention(&self, change: &RetentionChange) -> Result<(), String> {
        let confirmation = Confirmation { time: change.time, before: change.before };
        self.blocking(move |store| {
            // The document comes first, because other nodes read it when the catalog has changed.
            let RetentionGuard { documents, requested, .. } = &store.retention;
            let save = || {
                confirmation.save(&**documents, requested).map_err(|error| error.to_string())?;
                store.confirm_retention().map_err(|error| error.to_string())
            };

            // A shorter retention is the remedy for a full disk, so it must work on one.
            store.with_reserve(save)?;
            store.closed.1.notify_all();
            Ok(())
        })
        .await?;

        // An import that is repeated after a longer retention must not seem to succeed.
        let mut deleted: BTreeMap<_, DeletedRanges> = BTreeMap::new();
        for records in &change.records {
            let ranges = deleted.entry(&records.tenant).or_default();
            ranges.add_until(&records.service, change.newest.unwrap_or(change.time));
        }
        for (tenant, ranges) in deleted {
            self.note_deletion(tenant, ranges).await;
        }
        Ok(())
    }
}

impl StoreInner {
    /// Confirms a change if the times of the shards show that it deletes nothing. It reads no file.
    pub(crate) fn apply_harmless_retention(&self) {
        if self.retention.is_waiting() && self.is_older_data_readable() && !self.may_expire() {
            // The maintenance thread tries again, and reports the failure.
            _ = self.confirm_harmless_retention();
        }
    }

    /// Confirms a change that deletes nothing, or logs what it would delete.
    pub(super) fn tick_retention(&self) -> Result<(), CatalogError> {
        self.read_confirmed_retention()?;
        if !self.is_older_data_readable() {
            return Ok(());
        }
        if !self.retention.are_rules_checked.swap(true, Ordering::Relaxed) {
            self.unmatched_rules().iter().for_each(|warning| tracing::warn!("{warning}"));
        }
        // The lock lets a purge wait for the result of another thread.
        let mut examine_at = self.retention.examine_at.lock();
        let now = self.shard_writer.clock.monotonic();
        if !self.retention.is_waiting() || examine_at.is_none_or(|time| now < time) {
            return Ok(());
        }
        if self.is_retention_harmless() {
            return self.confirm_harmless_retention();
        }
        let change = self.count_expiring(self.shard_writer.clock.now());
        let is_known = !change.records.is_empty() && change.failures.is_empty();
        *examine_at = (!is_known).then_some(now + RETRY_INTERVAL);
        if self.metrics.retention_held.set(1) == 0 {
            tracing::error!(
                "{change}, so they stay for now: correct the retention, confirm it with `needle \
                 delete --retention`, or start once with --yes"
            );
        }
        Ok(())
    }

    /// Learns whether another node has confirmed the change that this one waits for.
    pub(crate) fn read_confirmed_retention(&self) -> Result<(), CatalogError> {
        if self.retention.is_waiting() && self.mode.is_shared() {
            self.note_confirmed(self.shard_writer.catalog.retention()?.unwrap_or_default());
        }
        Ok(())
    }

    fn confirm_harmless_retention(&self) -> Result<(), CatalogError> {
        self.confirm_retention()?;
        audit("the settings", "a new retention, past which no record is yet");
        Ok(())
    }

    fn confirm_retention(&self) -> Result<(), CatalogError> {
        self.shard_writer.catalog.save_retention(&self.retention.requested)?;
        self.note_confirmed(self.retention.requested.clone());
        Ok(())
    }

    fn note_confirmed(&self, confirmed: Retention) {
        self.retention.set_confirmed(confirmed);
        if !self.retention.is_waiting() {
            self.metrics.retention_held.set(0);
        }
    }

    /// Whether the records from before the start are in memory or in shards.
    fn is_older_data_readable(&self) -> bool {
        let state = self.state.read();
        let first_new = *self.retention.first_new_record.get_or_init(|| state.next_record);
        state.replay.is_none() && state.first_unread.is_none_or(|first| first >= first_new)
    }
}
