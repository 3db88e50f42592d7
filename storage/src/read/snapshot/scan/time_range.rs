//! Tells which times and rows are within the time range of a scan.

use crate::model::{RecordsView, UnixNanos};

/// The start, inclusive, and the end, exclusive.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimeRange(pub(crate) Option<UnixNanos>, pub(crate) Option<UnixNanos>);

impl TimeRange {
    /// Whether it contains all times between two.
    #[inline]
    pub(crate) fn contains(self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.0.is_none_or(|start| time_min >= start) && self.1.is_none_or(|end| time_max < end)
    }

    /// Whether it contains a time between two.
    #[inline]
    pub(crate) fn overlaps(self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.contains(time_max, time_min)
    }

    /// Those of some rows whose time it contains.
    pub(crate) fn select(self, view: &RecordsView<'_>, rows: &[u32]) -> Vec<u32> {
        let is_inside = |row: &u32| {
            let time = view.time(*row as usize);
            self.contains(time, time)
        };
        rows.iter().copied().filter(is_inside).collect()
    }
}
