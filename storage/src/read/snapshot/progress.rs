//! Tells a caller with a deadline how far its scans are, and where the newest records begin.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::Snapshot;
use crate::model::{Signal, UnixNanos};
use crate::read::snapshot::scan::time_range::TimeRange;

/// The rows in the segments of all scans of a snapshot.
#[derive(Debug, Default)]
pub struct ScanProgress {
    read: AtomicU64,
    unread: AtomicU64,
}

impl ScanProgress {
    /// The rows that scans have finished.
    pub fn read(&self) -> u64 {
        self.read.load(Ordering::Relaxed)
    }

    /// The rows that the running scans still have to read.
    pub fn unread(&self) -> u64 {
        self.unread.load(Ordering::Relaxed)
    }
}

/// What one scan contributes to the progress. When it is dropped, it has no unread rows.
pub(super) struct RunningScan {
    all: Option<Arc<ScanProgress>>,
    unread: Cell<u64>,
}

impl RunningScan {
    pub(super) fn set_unread(&self, rows: u64) {
        // The addition wraps, so it also subtracts.
        let change = rows.wrapping_sub(self.unread.replace(rows));
        self.all.as_ref().inspect(|all| _ = all.unread.fetch_add(change, Ordering::Relaxed));
    }

    pub(super) fn add_read(&self, rows: u64) {
        self.all.as_ref().inspect(|all| _ = all.read.fetch_add(rows, Ordering::Relaxed));
        self.hand_over(rows);
    }

    /// Notes that another scan reads some of its rows.
    pub(super) fn hand_over(&self, rows: u64) {
        self.set_unread(self.unread.get().saturating_sub(rows));
    }
}

impl Drop for RunningScan {
    fn drop(&mut self) {
        self.set_unread(0);
    }
}

impl Snapshot {
    /// The same records, whose scans report their progress.
    pub fn reporting_to(&self, progress: &Arc<ScanProgress>) -> Snapshot {
        Snapshot { progress: Some(progress.clone()), ..self.clone() }
    }

    pub(super) fn running_scan(&self) -> RunningScan {
        RunningScan { all: self.progress.clone(), unread: Cell::new(0) }
    }

    /// The time from which on the shards have about a share, from 0 to 1, of their records between
    /// a first and a last time.
    pub fn start_of_newest(&self, (first, last): (UnixNanos, UnixNanos), share: f64) -> UnixNanos {
        let mut periods = Vec::new();
        for signal in Signal::ALL {
            let range = TimeRange(Some(first), Some(last));
            let shards = self.shards.select(|it| range.overlaps(it.times().0, it.times().1));
            let shards = shards.map(|(_, shard)| shard).filter(|shard| shard.signal == signal);
            // One late record can make a shard begin long before the rest of its records.
            let mut previous = UnixNanos::MIN;
            for shard in shards {
                let (start, end) = (shard.time_min.max(previous), shard.time_max);
                periods.push(Period { start, end, rows: shard.rows });
                previous = end;
            }
        }
        let rows_from = |time: UnixNanos| -> f64 {
            periods.iter().map(|it| it.rows_from(time) - it.rows_from(last)).sum()
        };
        let (wanted, mut low, mut high) = (rows_from(first) * share, first.0, last.0);
        while low < high {
            let middle = low.midpoint(high);
            match rows_from(UnixNanos(middle)) > wanted {
                true => low = middle + 1,
                false => high = middle,
            }
        }
        UnixNanos(high)
    }
}

/// Rows that are assumed to be spread evenly from a start to an end, inclusive.
struct Period {
    start: UnixNanos,
    end: UnixNanos,
    rows: u64,
}

impl Period {
    fn rows_from(&self, time: UnixNanos) -> f64 {
        let length_from = |start: UnixNanos| match self.end.0.checked_sub(start.0) {
            Some(length) => length as f64 + 1.0,
            None => 0.0,
        };
        self.rows as f64 * length_from(time.max(self.start)) / length_from(self.start)
    }
}
