//! Groups the spans of a scan by trace, in bounded memory.
//!
//! A first scan counts the spans of each trace. A second one keeps a trace only until it has all of
//! them, which is soon: a shard stores the spans of a trace together. If too many spans wait,
//! further traces are left for another scan.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use needle_storage::model::RecordsView;

use crate::limits::{GRAPH_SPANS_AT_ONCE, GRAPH_TRACES_AT_ONCE};

/// The traces whose hashes are in one range. Traces with the same hash are one group.
pub(super) struct TraceGroups<T> {
    hasher: ahash::RandomState,
    hashes: RangeInclusive<u64>,
    unread: HashMap<u64, UnreadTrace, ahash::RandomState>,
    waiting: HashMap<u64, Vec<T>, ahash::RandomState>,
    /// The number of spans that the waiting traces have when they are complete.
    reserved: usize,
}

#[derive(Default)]
struct UnreadTrace {
    spans: u32,
    is_postponed: bool,
}

impl<T> TraceGroups<T> {
    pub(super) fn new() -> TraceGroups<T> {
        TraceGroups {
            hasher: ahash::RandomState::new(),
            hashes: 0..=u64::MAX,
            unread: HashMap::default(),
            waiting: HashMap::default(),
            reserved: 0,
        }
    }

    /// Counts some spans. The range shrinks if it has too many traces.
    pub(super) fn count(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        for (hash, rows) in runs(&self.hasher, view, rows) {
            if self.hashes.contains(&hash) {
                self.unread.entry(hash).or_default().spans += rows.len() as u32;
            }
            while self.unread.len() > GRAPH_TRACES_AT_ONCE {
                let start = *self.hashes.start();
                self.hashes = start..=start.midpoint(*self.hashes.end());
                self.unread.retain(|hash, _| self.hashes.contains(hash));
            }
        }
    }

    /// Whether the range needs another scan.
    pub(super) fn has_unread(&self) -> bool {
        !self.unread.is_empty()
    }

    /// Reads some spans. Returns the groups that they complete.
    pub(super) fn read(
        &mut self,
        view: &RecordsView<'_>,
        rows: &[u32],
        mut read: impl FnMut(usize) -> Option<T>,
    ) -> Vec<Vec<T>> {
        let mut complete = Vec::new();
        for (hash, rows) in runs(&self.hasher, view, rows) {
            let unread = self.unread.get_mut(&hash).filter(|trace| !trace.is_postponed);
            let Some(trace) = unread else { continue };
            let spans = rows.iter().filter_map(|row| read(*row as usize));
            let expected = trace.spans as usize;
            let mut group = match self.waiting.remove(&hash) {
                Some(group) => {
                    self.reserved -= group.capacity();
                    group
                }
                None if rows.len() < expected && self.reserved >= GRAPH_SPANS_AT_ONCE => {
                    trace.is_postponed = true;
                    continue;
                }
                None => Vec::with_capacity(expected),
            };
            group.extend(spans);
            if rows.len() < expected {
                trace.spans -= rows.len() as u32;
                self.reserved += group.capacity();
                self.waiting.insert(hash, group);
            } else {
                self.unread.remove(&hash);
                complete.push(group);
            }
        }
        complete
    }

    /// Ends a scan. Returns the groups that stay incomplete, because a shard was unreadable.
    pub(super) fn end_scan(&mut self) -> impl Iterator<Item = Vec<T>> {
        self.unread.retain(|_, trace| std::mem::take(&mut trace.is_postponed));
        self.reserved = 0;
        self.waiting.drain().map(|(_, group)| group)
    }

    /// Continues with the hashes after the range. False if there are none.
    pub(super) fn next_range(&mut self) -> bool {
        self.hashes.end().checked_add(1).map(|start| self.hashes = start..=u64::MAX).is_some()
    }
}

/// Consecutive rows of one trace, with its hash.
fn runs<'r>(
    hasher: &ahash::RandomState,
    view: &RecordsView<'_>,
    rows: &'r [u32],
) -> impl Iterator<Item = (u64, &'r [u32])> {
    let trace = |row: &u32| view.trace_id(*row as usize);
    let runs = rows.chunk_by(move |one, other| trace(one) == trace(other));
    runs.filter_map(move |rows| Some((hasher.hash_one(trace(&rows[0])?), rows)))
}
