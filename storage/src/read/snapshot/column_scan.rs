//! Scans selected columns row by row, batch by batch.

use crate::model::{RecordsView, UnixNanos, column};
use crate::predicate::{Predicate, RequiredColumns, TIME_COLUMNS};
use crate::read::snapshot::scan::time_range::TimeRange;

use super::scan::recording::Recording;
use super::scan::{RowNumbers, RowSink};
use super::sweep::ReplayedSink;

/// The rows and columns to scan.
#[derive(Clone, Copy, Debug)]
pub struct ColumnScan<'a> {
    /// The condition for the rows.
    pub predicate: &'a Predicate,
    /// From this time on, inclusive.
    pub start: Option<UnixNanos>,
    /// Up to this time, exclusive.
    pub end: Option<UnixNanos>,
    /// The columns to read, besides those that the predicate needs. `timestamp` stands for the time
    /// of either signal.
    pub columns: &'a [&'static str],
    /// The attributes to read.
    pub attributes: &'a [&'a str],
    /// Another predicate that the caller evaluates on the view; its columns are read as well.
    pub also: Option<&'a Predicate>,
}

/// Receives some rows of a view.
pub(super) type RowVisitor<'a> = dyn FnMut(&RecordsView<'_>, &[u32]) + 'a;

impl ColumnScan<'_> {
    /// Whether the caller reads the times of rows.
    pub(super) fn needs_time(&self) -> bool {
        let also = self.also.map(RequiredColumns::of).unwrap_or_default();
        also.with(self.columns).contain(column::TIMESTAMP)
    }

    /// The columns to read.
    pub(super) fn columns(&self) -> RequiredColumns {
        let columns = RequiredColumns::default()
            .with(&TIME_COLUMNS)
            .with(self.columns)
            .with_attributes(self.attributes);
        self.also.map_or(columns.clone(), |also| columns.with_predicate(also))
    }
}

/// Passes on every row between two times.
pub(super) struct TimeBounded<'a> {
    pub(super) range: TimeRange,
    pub(super) needs_time: bool,
    pub(super) visit: &'a mut RowVisitor<'a>,
}

impl ReplayedSink for TimeBounded<'_> {
    fn recording(&self) -> Recording {
        Recording::new(self.range, self.needs_time)
    }
}

impl RowSink for TimeBounded<'_> {
    fn wants(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.range.overlaps(time_min, time_max)
    }

    fn bounds_suffice(&self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        !self.needs_time && self.range.contains(time_min, time_max)
    }

    fn take_between(&mut self, view: &RecordsView<'_>, rows: &[u32], _: UnixNanos, _: UnixNanos) {
        if !rows.is_empty() {
            (self.visit)(view, rows);
        }
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], _numbers: RowNumbers<'_>) {
        let rows = self.range.select(view, rows);
        if !rows.is_empty() {
            (self.visit)(view, &rows);
        }
    }
}
