//! Runs the steps of one round of maintenance. A step fails alone: its failure is logged and
//! counted, and the other steps go on.

use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::compaction::MergeMode;
use crate::metrics::Step;
use crate::store::StoreInner;

pub(crate) struct MaintenanceRound<'a> {
    pub(crate) store: &'a StoreInner,
    pub(crate) effort: MergeMode,
    /// In a cluster: the version at which a caller asked to merge all shards.
    pub(crate) requested_at: Option<u64>,
    /// Whether the next round should follow at once, because it may find more to do.
    pub(crate) has_more: bool,
    /// Whether it has left work to other processes, which may fail at it.
    pub(crate) waits_for_others: bool,
    /// The first failure.
    pub(crate) failure: Option<String>,
}

impl<'a> MaintenanceRound<'a> {
    pub(crate) fn new(store: &'a StoreInner, effort: MergeMode) -> MaintenanceRound<'a> {
        MaintenanceRound {
            store,
            effort,
            requested_at: None,
            has_more: false,
            waits_for_others: false,
            failure: None,
        }
    }

    /// Runs a step. None if it failed.
    pub(crate) fn step<T, E: Display>(
        &mut self,
        step: Step,
        work: impl FnOnce() -> Result<T, E>,
    ) -> Option<T> {
        let reason = match catch_unwind(AssertUnwindSafe(work)) {
            Ok(Ok(result)) => return Some(result),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "it panicked".to_owned(),
        };
        tracing::warn!(step = step.name(), %reason, "maintenance failed and will be retried");
        self.store.metrics.count_failure(step);
        // An error in the id index only makes lookups slower.
        if step != Step::IdIndex {
            self.failure.get_or_insert(reason);
        }
        None
    }

    /// Runs a step that returns whether it changed something.
    pub(super) fn write<E: Display>(&mut self, step: Step, work: impl FnOnce() -> Result<bool, E>) {
        self.has_more |= self.step(step, work) == Some(true);
    }
}
