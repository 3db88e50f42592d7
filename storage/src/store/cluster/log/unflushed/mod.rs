//! Lists the log objects that are in no shard, and decides which records a node keeps in memory.
//!
//! Each object has one *holder* among the query nodes, and one *part* for each of its tenants. If
//! the memory is too small for all parts, each tenant keeps equally many bytes of its newest ones.
//! So a tenant that sends little keeps all. An answer says that it lacks the other parts if they
//! are of its tenant and time. An index node reads only what it has claimed.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use super::gaps::{Gaps, Records};
use super::log_object;
use crate::memtable::{BatchSummary, LogBatch, LogObject, MemBatch, StoreState};
use crate::model::{RecordId, Tenant};
use crate::store::cluster::postgres::nodes::QueryNode;
use crate::store::cluster::query_nodes::holder_of;

/// The records of a log object, or why they cannot be read.
pub(super) type Batches = Result<Vec<Arc<MemBatch>>, String>;

/// By version.
#[derive(Debug, Default)]
pub(super) struct UnflushedLog(BTreeMap<u64, Entry>);

#[derive(Debug)]
struct Entry {
    object: LogObject,
    /// When this node first saw it, by the monotonic clock.
    since: Duration,
    /// Sorted by tenant.
    parts: Vec<Part>,
    /// The records of the parts that this node holds.
    batches: Vec<Arc<MemBatch>>,
    /// Whether one query node holds it, and not every one.
    is_shared: bool,
    /// If a flush could not read it, when the next may try.
    retry_at: Option<Duration>,
}

/// The records of one tenant in a log object.
#[derive(Debug)]
struct Part {
    /// One for each signal. Empty if the catalog does not know what is in the object: then the
    /// object is one part.
    listed: Vec<Arc<LogBatch>>,
    memory: u64,
    state: PartState,
}

#[derive(Debug, PartialEq, Eq)]
enum PartState {
    /// No node has memory for it.
    Waiting,
    HeldByOther,
    /// This node has memory for it, and has not read it for this reason.
    Unread(String),
    Held,
}

/// Records that a node has to read.
#[derive(Debug)]
pub(super) struct Wanted {
    pub(super) object: LogObject,
    /// None for all of them.
    pub(super) tenants: Option<BTreeSet<Tenant>>,
}

/// The records of a log object that a node has in memory.
pub(super) struct Held<'a> {
    pub(super) object: &'a LogObject,
    pub(super) batches: &'a [Arc<MemBatch>],
    pub(super) is_whole: bool,
}

/// A log object to flush, with its records if the node keeps them.
pub(super) type Flushable = (LogObject, Option<Vec<Arc<MemBatch>>>);

/// When log objects are flushed.
#[derive(Clone, Copy, Debug)]
pub(super) struct FlushRule {
    /// The monotonic clock.
    pub(super) now: Duration,
    pub(super) age_max: Duration,
    pub(super) bytes_max: u64,
}

impl Part {
    fn tenant(&self) -> Option<&Tenant> {
        self.listed.first().map(|batch| &batch.summary.tenant)
    }

    fn has(&self, batch: &MemBatch) -> bool {
        self.tenant().is_none_or(|tenant| *tenant == batch.tenant)
    }

    fn is_unread(&self) -> bool {
        matches!(self.state, PartState::Unread(_))
    }
}

impl Entry {
    fn is_whole(&self) -> bool {
        self.parts.iter().all(|part| part.state == PartState::Held)
    }

    /// The parts that have to be read, if there are any.
    fn wanted(&self) -> Option<Wanted> {
        let parts = Vec::from_iter(self.parts.iter().filter(|part| part.is_unread()));
        let tenants = || parts.iter().filter_map(|part| part.tenant().cloned()).collect();
        let tenants = (parts.len() < self.parts.len()).then(tenants);
        (!parts.is_empty()).then(|| Wanted { object: self.object.clone(), tenants })
    }
}

impl UnflushedLog {
    /// Lists an object, with its records if this node has written it.
    pub(super) fn insert(
        &mut self,
        object: LogObject,
        mut summaries: Vec<BatchSummary>,
        is_shared: bool,
        since: Duration,
        batches: Option<Vec<Arc<MemBatch>>>,
    ) {
        let state = || if batches.is_some() { PartState::Held } else { PartState::Waiting };
        let listed = |summary: &BatchSummary| {
            Arc::new(LogBatch { object: object.clone(), summary: summary.clone(), gap: None })
        };
        let part = |own: &[BatchSummary]| Part {
            listed: own.iter().map(listed).collect(),
            memory: own.iter().map(|summary| summary.bytes as u64).sum(),
            state: state(),
        };
        summaries.sort_by(|one, other| one.tenant.cmp(&other.tenant));
        let by_tenant = summaries.chunk_by(|one, other| one.tenant == other.tenant);
        let mut parts: Vec<Part> = by_tenant.map(part).collect();
        if parts.len() <= 1 {
            // The summaries also count the requests that were stored before.
            parts = vec![Part { memory: object.memory, ..part(&summaries) }];
        }
        let entry = Entry {
            object,
            since,
            parts,
            batches: batches.unwrap_or_default(),
            is_shared: is_shared && !summaries.is_empty(),
            retry_at: None,
        };
        self.0.insert(entry.object.version, entry);
    }

    pub(super) fn remove(&mut self, version: u64) {
        self.0.remove(&version);
    }

    /// The memory that all records would take.
    pub(super) fn bytes(&self) -> u64 {
        self.0.values().map(|entry| entry.object.memory).sum()
    }

    /// Gives each of the query nodes the parts that fit into some bytes, and at least one. The
    /// first node is this one. Returns what it has to read from now on, the newest first.
    pub(super) fn keep_newest(&mut self, bytes_max: u64, nodes: &[QueryNode]) -> Vec<Wanted> {
        let mut held = vec![0; nodes.len().max(1)];
        let mut held_by_all = 0;
        let mut holders = HashMap::new();
        for (version, place) in self.in_fair_order(bytes_max.saturating_mul(held.len() as u64)) {
            let entry = &self.0[&version];
            let is_shared = entry.is_shared;
            let holder = if is_shared { holder_of(&entry.object, nodes.iter()) } else { 0 };
            let before = held_by_all + held[holder];
            let memory = entry.parts[place].memory;
            if before == 0 || before + memory <= bytes_max {
                holders.insert((version, place), holder);
            }
            *(if is_shared { &mut held[holder] } else { &mut held_by_all }) += memory;
        }
        let mut wanted = Vec::new();
        for (version, entry) in self.0.iter_mut().rev() {
            let mut has_new = false;
            for (place, part) in entry.parts.iter_mut().enumerate() {
                let state = match holders.get(&(*version, place)) {
                    None => PartState::Waiting,
                    Some(1..) => PartState::HeldByOther,
                    Some(0) if part.state == PartState::Held || part.is_unread() => continue,
                    Some(0) => PartState::Unread("it is not read yet".to_owned()),
                };
                if std::mem::replace(&mut part.state, state) == PartState::Held {
                    entry.batches.retain(|batch| !part.has(batch));
                }
                has_new |= part.is_unread();
            }
            wanted.extend(has_new.then(|| entry.wanted()).flatten());
        }
        wanted
    }

    /// The versions and places of the parts that get memory, until they have `room` bytes. A part
    /// ranks by the bytes that its tenant has in it and in newer objects.
    fn in_fair_order(&self, room: u64) -> Vec<(u64, usize)> {
        let mut newer: HashMap<Option<&Tenant>, u64> = HashMap::new();
        let mut ranked = Vec::new();
        for (version, entry) in self.0.iter().rev() {
            for (place, part) in entry.parts.iter().enumerate() {
                let bytes = newer.entry(part.tenant()).or_default();
                if *bytes < room {
                    *bytes += part.memory;
                    ranked.push((*bytes, Reverse(*version), place, part.memory));
                }
            }
        }
        ranked.sort_unstable();
        let mut taken = 0;
        let within_room = ranked.into_iter().map_while(|(_, Reverse(version), place, memory)| {
            let has_room = taken < room;
            taken += memory;
            has_room.then_some((version, place))
        });
        within_room.collect()
    }

    /// The records that this node has in memory.
    pub(super) fn held(&self) -> impl Iterator<Item = Held<'_>> {
        self.0.values().filter_map(|entry| {
            let is_whole = entry.is_whole();
            let held = Held { object: &entry.object, batches: &entry.batches, is_whole };
            (is_whole || !entry.batches.is_empty()).then_some(held)
        })
    }

    /// The kept records that are not read, the newest first.
    pub(super) fn unread(&self) -> Vec<Wanted> {
        self.0.values().rev().filter_map(Entry::wanted).collect()
    }

    /// Keeps what was read of those parts that are still unread.
    pub(super) fn set_batches(&mut self, read: Vec<(&Wanted, Batches)>) {
        for (Wanted { object, tenants }, batches) in read {
            let entry = self.0.get_mut(&object.version).filter(|entry| entry.object == *object);
            let Some(entry) = entry else { continue };
            let was_read = |part: &Part| {
                tenants.as_ref().zip(part.tenant()).is_none_or(|(read, own)| read.contains(own))
            };
            for part in entry.parts.iter_mut().filter(|part| part.is_unread() && was_read(part)) {
                match &batches {
                    Ok(batches) => {
                        entry.batches.extend(batches.iter().filter(|it| part.has(it)).cloned());
                        part.state = PartState::Held;
                    }
                    Err(reason) => part.state = PartState::Unread(reason.clone()),
                }
            }
        }
    }

    /// Leaves an object out of flushes until a time, because it could not be read.
    pub(super) fn postpone(&mut self, version: u64, until: Duration) {
        self.0.entry(version).and_modify(|entry| entry.retry_at = Some(until));
    }

    /// The oldest objects without a claim, if they are enough, are old enough, or begin at most at
    /// the version that a caller waits for. Otherwise postponed ones: they make no others due.
    pub(super) fn due(
        &self,
        rule: FlushRule,
        wanted: u64,
        claimed: &HashSet<u64>,
    ) -> Vec<Flushable> {
        let first = |is_selected: &dyn Fn(&Entry) -> bool| {
            let (mut entries, mut bytes) = (Vec::new(), 0);
            let free = self.0.values().filter(|entry| {
                !claimed.contains(&entry.object.version) && !entry.parts.iter().any(Part::is_unread)
            });
            for entry in free.filter(|entry| is_selected(entry)) {
                bytes += entry.object.memory;
                entries.push(entry);
                if bytes >= rule.bytes_max {
                    return (entries, true);
                }
            }
            (entries, false)
        };
        let is_urgent = |entry: &&Entry| {
            entry.object.version <= wanted || rule.now.saturating_sub(entry.since) >= rule.age_max
        };
        let (mut entries, is_full) = first(&|entry| entry.retry_at.is_none());
        if !is_full && !entries.first().is_some_and(is_urgent) {
            entries = first(&|entry| entry.retry_at.is_some_and(|time| time <= rule.now)).0;
        }
        let flushable = |it: &Entry| (it.object.clone(), it.is_whole().then(|| it.batches.clone()));
        entries.into_iter().map(flushable).collect()
    }

    /// Makes the kept records visible to queries, and tells them what they lack.
    pub(super) fn install(&self, state: &mut StoreState) {
        let mut gaps = Gaps::default();
        state.first_unread = None;
        state.held_by_others.clear();
        for Entry { object, parts, .. } in self.0.values() {
            let memory: u64 = parts.iter().map(|part| part.memory).sum();
            for part in parts {
                match &part.state {
                    PartState::Held => continue,
                    PartState::Unread(reason) => {
                        let path = log_object::path(object.session, object.number);
                        gaps.add_unreadable(
                            &part.listed,
                            format!("{path} cannot be read: {reason}"),
                        );
                    }
                    PartState::HeldByOther => state.held_by_others.extend(part.listed.clone()),
                    PartState::Waiting if parts.len() == 1 => {
                        gaps.add_waiting(&part.listed, Records::Exactly(object.records));
                    }
                    PartState::Waiting => {
                        let records = (object.records * part.memory).div_ceil(memory.max(1));
                        gaps.add_waiting(&part.listed, Records::About(records));
                    }
                }
                state.first_unread.get_or_insert(object.record_first);
                if part.listed.is_empty() {
                    // Tails report these gaps when they read records below this id.
                    state.opened_at = RecordId(object.record_first.0 + object.records);
                }
            }
        }
        state.accepted.current = self.0.values().flat_map(|it| &it.batches).cloned().collect();
        gaps.install(state);
    }
}

#[cfg(test)]
mod tests;
