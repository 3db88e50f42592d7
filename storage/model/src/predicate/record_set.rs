//! Names records that an earlier read has found, so that another read can select them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{RecordId, UnixNanos};

/// Some records. With their times, a scan skips the shards and pages that have none of them.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordSet {
    /// Ascending.
    ids: Vec<RecordId>,
    /// Ascending, and so not in the order of the ids.
    times: Vec<UnixNanos>,
}

impl RecordSet {
    /// The memory that a set needs for each record, at most.
    pub const RECORD_BYTES: usize = size_of::<RecordId>() + size_of::<UnixNanos>();

    /// The number of records.
    pub fn len(&self) -> usize {
        self.ids.len()
    }

    /// Whether it has no record.
    pub fn is_empty(&self) -> bool {
        self.ids.is_empty()
    }

    /// Whether it has this record.
    pub fn contains(&self, record_id: RecordId) -> bool {
        self.ids.binary_search(&record_id).is_ok()
    }

    /// Whether one of the records has a time between these two, both inclusive.
    pub(super) fn has_time_between(&self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        // A column of times shows every time after 2262 as the largest that it can hold.
        let time_min = time_min.min(UnixNanos(i64::MAX.unsigned_abs()));
        let first = self.times.partition_point(|time| *time < time_min);
        self.times.get(first).is_some_and(|time| *time <= time_max)
    }
}

impl FromIterator<(RecordId, UnixNanos)> for RecordSet {
    fn from_iter<I: IntoIterator<Item = (RecordId, UnixNanos)>>(records: I) -> RecordSet {
        let (mut ids, mut times): (Vec<_>, Vec<_>) = records.into_iter().unzip();
        ids.sort_unstable();
        ids.dedup();
        times.sort_unstable();
        times.dedup();
        RecordSet { ids, times }
    }
}

impl fmt::Debug for RecordSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} records", self.len())
    }
}
