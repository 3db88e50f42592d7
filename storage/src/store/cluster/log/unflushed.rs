//! Lists the log objects that are in no shard, and decides which of them a node keeps in memory.
//!
//! A query node keeps the newest that fit its memory, and its answers say that they lack the
//! others. An index node reads only what it has claimed.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use super::log_object;
use crate::memtable::{DataGap, MemBatch, StoreState};
use crate::model::RecordId;
use crate::store::cluster::postgres::changes::LogObject;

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
    /// None if the node does not keep its records.
    batches: Option<Batches>,
    /// If a flush could not read it, when the next may try.
    retry_at: Option<Duration>,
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

impl UnflushedLog {
    pub(super) fn insert(&mut self, object: LogObject, since: Duration, batches: Option<Batches>) {
        self.0.insert(object.version, Entry { object, since, batches, retry_at: None });
    }

    pub(super) fn remove(&mut self, version: u64) {
        self.0.remove(&version);
    }

    /// The memory that all records would take.
    pub(super) fn bytes(&self) -> u64 {
        self.0.values().map(|entry| entry.object.memory).sum()
    }

    /// Keeps the newest objects that fit into some bytes, and at least one. Returns those of them
    /// that have to be read.
    pub(super) fn keep_newest(&mut self, bytes_max: u64) -> Vec<LogObject> {
        let (mut bytes, mut unread) = (0, Vec::new());
        for entry in self.0.values_mut().rev() {
            let is_first = bytes == 0;
            bytes += entry.object.memory;
            if bytes > bytes_max && !is_first {
                entry.batches = None;
            } else if entry.batches.is_none() {
                entry.batches = Some(Err("the object store does not answer".to_owned()));
                unread.push(entry.object.clone());
            }
        }
        unread
    }

    /// The kept objects that could not be read.
    pub(super) fn unread(&self) -> Vec<LogObject> {
        let unread = self.0.values().filter(|entry| matches!(entry.batches, Some(Err(_))));
        unread.map(|entry| entry.object.clone()).collect()
    }

    /// Keeps what was read of those objects that are still unread.
    pub(super) fn set_batches(&mut self, read: Vec<(&LogObject, Batches)>) {
        for (object, batches) in read {
            if let Some(known) = self.0.get_mut(&object.version)
                && known.object == *object
                && matches!(known.batches, Some(Err(_)))
            {
                known.batches = Some(batches);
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
                !claimed.contains(&entry.object.version) && !matches!(entry.batches, Some(Err(_)))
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
        let flushable = |it: &Entry| (it.object.clone(), it.batches.clone().and_then(Result::ok));
        entries.into_iter().map(flushable).collect()
    }

    /// Makes the kept records visible to queries, and tells them what they lack.
    pub(super) fn install(&self, state: &mut StoreState) {
        let (mut batches, mut gaps, mut waiting) = (Vec::new(), Vec::new(), 0);
        state.first_unread = None;
        for Entry { object, batches: own, .. } in self.0.values() {
            match own {
                Some(Ok(own)) => {
                    batches.extend(own.iter().cloned());
                    continue;
                }
                Some(Err(reason)) => {
                    let path = log_object::path(object.session, object.number);
                    gaps.push(format!("{path} cannot be read: {reason}"));
                }
                None => waiting += object.records,
            }
            state.first_unread.get_or_insert(object.record_first);
            // Tails report the gaps when they read records below this id.
            state.opened_at = RecordId(object.record_first.0 + object.records);
        }
        gaps.extend((waiting > 0).then(|| {
            format!(
                "{waiting} records wait for an index node, and are not searched until then: they \
                 exceed storage.memtable_bytes_max of this node"
            )
        }));
        state.accepted.current = batches;
        state.unreadable =
            gaps.into_iter().map(|reason| DataGap { tenant: None, reason }).collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// Versions 1 to 5, each with 10 records of 100 bytes, and seen at that second.
    fn log() -> UnflushedLog {
        let mut log = UnflushedLog::default();
        for version in 1..=5 {
            let object = LogObject {
                version,
                session: 1,
                number: version,
                bytes: 1,
                record_first: RecordId(10 * version),
                records: 10,
                memory: 100,
                repeated: Vec::new(),
            };
            log.insert(object, SECOND * version as u32, None);
        }
        log
    }

    #[test]
    fn a_node_keeps_the_newest_objects_and_says_what_it_lacks() {
        let (mut log, mut state) = (log(), StoreState::default());
        let mut keep = |bytes_max| {
            let unread = log.keep_newest(bytes_max);
            log.set_batches(unread.iter().map(|object| (object, Ok(Vec::new()))).collect());
            log.install(&mut state);
            let lacking = state.unreadable.first().map(|gap| gap.reason[..2].to_owned());
            (Vec::from_iter(unread.iter().map(|it| it.version)), lacking, state.first_unread)
        };
        assert_eq!(keep(250), (vec![5, 4], Some("30".to_owned()), Some(RecordId(10))));
        assert_eq!(keep(1), (vec![], Some("40".to_owned()), Some(RecordId(10))));
        assert_eq!(keep(500), (vec![4, 3, 2, 1], None, None));
    }

    #[test]
    fn objects_are_due_by_size_by_age_or_on_request_and_postponed_ones_alone() {
        let due = |log: &UnflushedLog, (second, bytes_max), wanted, claimed: &[u64]| {
            let rule = FlushRule { now: SECOND * second, age_max: SECOND * 60, bytes_max };
            let due = log.due(rule, wanted, &claimed.iter().copied().collect());
            Vec::from_iter(due.iter().map(|(object, _)| object.version))
        };
        let mut log = log();
        assert_eq!(due(&log, (10, 600), 0, &[]), [0; 0]);
        assert_eq!(due(&log, (10, 150), 0, &[1]), [2, 3]);
        assert_eq!(due(&log, (61, 600), 0, &[]), [1, 2, 3, 4, 5]);
        assert_eq!(due(&log, (61, 600), 0, &[1]), [0; 0]);
        assert_eq!(due(&log, (10, 600), 2, &[1]), [2, 3, 4, 5]);
        log.postpone(1, SECOND * 61);
        assert_eq!(due(&log, (60, 600), 1, &[]), [0; 0]);
        assert_eq!(due(&log, (61, 600), 1, &[]), [1]);
    }
}
