//! Tells queries which records of the log this node cannot search.
//!
//! Records with a known tenant and time become batches whose read fails, so a query that does not
//! need them is complete.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use crate::memtable::{BatchSummary, DataGap, LogBatch, StoreState};
use crate::model::{Signal, Tenant};

#[derive(Default)]
pub(super) struct Gaps {
    unreadable: Vec<LogBatch>,
    /// A backlog has many objects. So those of one tenant, signal and minute are joined.
    waiting: BTreeMap<(Tenant, Signal, [u64; 2]), LogBatch>,
    /// By tenant. None stands for the objects whose content the catalog does not know.
    waiting_records: HashMap<Option<Tenant>, Records>,
    /// The reasons for unreadable objects whose content the catalog does not know.
    unknown: Vec<String>,
}

/// A number of records. The catalog counts those of an object, and not those of each tenant in it.
#[derive(Clone, Copy)]
pub(super) enum Records {
    Exactly(u64),
    About(u64),
}

impl Records {
    fn plus(self, other: Records) -> Records {
        use Records::{About, Exactly};
        match (self, other) {
            (Exactly(one), Exactly(other)) => Exactly(one + other),
            (Exactly(one) | About(one), Exactly(other) | About(other)) => About(one + other),
        }
    }

    fn waiting(self) -> String {
        let number = match self {
            Records::Exactly(records) => records.to_string(),
            Records::About(records) => format!("about {records}"),
        };
        format!(
            "{number} records wait for an index node, and are not searched until then: they exceed \
             storage.memtable_bytes_max of the query nodes"
        )
    }
}

impl Gaps {
    pub(super) fn add_unreadable(&mut self, listed: &[Arc<LogBatch>], reason: String) {
        let failing = |it: &Arc<LogBatch>| LogBatch { gap: Some(reason.clone()), ..(**it).clone() };
        self.unreadable.extend(listed.iter().map(failing));
        self.unknown.extend(listed.is_empty().then_some(reason));
    }

    pub(super) fn add_waiting(&mut self, listed: &[Arc<LogBatch>], records: Records) {
        const MINUTE_NS: u64 = 60_000_000_000;
        let sum = self.waiting_records.entry(listed.first().map(|it| it.summary.tenant.clone()));
        sum.and_modify(|sum| *sum = sum.plus(records)).or_insert(records);
        for batch in listed {
            let BatchSummary { tenant, signal, time_min, time_max, .. } = &batch.summary;
            let minutes = [time_min, time_max].map(|time| time.0 / MINUTE_NS);
            let joined = self.waiting.entry((tenant.clone(), *signal, minutes));
            let joined = joined.or_insert_with(|| (**batch).clone());
            joined.summary.time_min = joined.summary.time_min.min(*time_min);
            joined.summary.time_max = joined.summary.time_max.max(*time_max);
            let end = batch.object.record_first.0 + batch.object.records;
            joined.object.records = end - joined.object.record_first.0;
        }
    }

    pub(super) fn install(mut self, state: &mut StoreState) {
        let reason = |tenant| self.waiting_records.get(&tenant).map(|records| records.waiting());
        let waiting = self.waiting.into_iter();
        let waiting = waiting.map(|(key, batch)| LogBatch { gap: reason(Some(key.0)), ..batch });
        state.held_by_others.extend(self.unreadable.into_iter().chain(waiting).map(Arc::new));
        self.unknown.extend(reason(None));
        state.unreadable =
            self.unknown.into_iter().map(|reason| DataGap { tenant: None, reason }).collect();
    }
}
