//! Reads rows as Arrow columns, for aggregations and SQL.

use std::cell::Cell;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{Field, Schema, SchemaRef};

use crate::model::{RecordsView, UnixNanos};
use crate::predicate::RequiredColumns;
use crate::read::snapshot::scan::recording::Recording;
use crate::read::snapshot::scan::time_range::TimeRange;
use crate::read::snapshot::scan::{RowNumbers, RowSink, ScanOrder};
use crate::read::snapshot::sweep::ReplayedSink;
use crate::read::snapshot::sweep::Sources;
use crate::read::snapshot::{Coverage, ReadError, Snapshot, TIME_COLUMNS};
use crate::read::table::{self, ScanPartition, TableColumn, TableScan};
use crate::settings::SEGMENT_ROWS_MAX;

/// A step computes its values for a whole batch, so one of long rows has about so many bytes.
const BATCH_BYTES: usize = 2 << 20;
/// Rows are long from this average size on.
const LONG_ROW_BYTES: usize = 2 << 10;

/// Receives a batch; returns false to end the scan.
type Take<'a> = dyn FnMut(RecordBatch) -> bool + 'a;

impl Snapshot {
    /// Passes the matching rows of one partition to `take`, batch by batch, unordered. All
    /// partitions together have each record once. Ends early when `take` returns false.
    pub fn table(
        &self,
        wanted: &TableScan,
        share: ScanPartition,
        cancelled: &dyn Fn() -> bool,
        take: &mut Take<'_>,
    ) -> Result<Coverage, ReadError> {
        let enough = Cell::new(false);
        let mut sink = Batches {
            wanted,
            schema: schema(&wanted.columns),
            shows_time: shows_time(wanted),
            enough: &enough,
            take,
        };
        // One partition reports the shards, and data that was unreadable at the start.
        let mut coverage =
            if share.number == 0 { self.coverage_of_parts() } else { Coverage::default() };
        let scan = self.scan_of(&wanted.predicate, columns(wanted), ScanOrder::Whole);
        let sources = Sources { share, ..self.sources_of(&scan) };
        let stopped = || enough.get() || cancelled();
        match self.scan_sources(&scan, &sources, &stopped, (&mut sink, None), &mut coverage) {
            Err(error) if !enough.get() => Err(error),
            _ => Ok(coverage),
        }
    }

    /// About the number of batches and segments, at least 1: more partitions are useless.
    pub fn parts(&self) -> usize {
        let segments = self.shard_rows().div_ceil(SEGMENT_ROWS_MAX) as usize;
        (self.batches.len() + segments.max(self.shards.len())).max(1)
    }
}

/// The columns to read.
fn columns(wanted: &TableScan) -> RequiredColumns {
    let columns = RequiredColumns::default().with(&TIME_COLUMNS);
    wanted.columns.iter().fold(columns, |columns, column| column.add_to(columns))
}

/// Columns have no names here: they are identified by position.
fn schema(columns: &[TableColumn]) -> SchemaRef {
    let fields = columns
        .iter()
        .enumerate()
        .map(|(place, column)| Field::new(place.to_string(), column.data_type(), true));
    Arc::new(Schema::new(fields.collect::<Vec<_>>()))
}

fn shows_time(wanted: &TableScan) -> bool {
    wanted.columns.iter().any(TableColumn::shows_time)
}

/// How many of some rows fit into one batch; at least one.
fn rows_in_batch(view: &RecordsView<'_>, rows: &[u32]) -> usize {
    let mut bytes = 0;
    let fitting = rows.iter().take_while(|row| {
        bytes += view.text_bytes(**row as usize);
        bytes <= BATCH_BYTES
    });
    fitting.count().max(1)
}

/// Collects rows into batches.
struct Batches<'a> {
    wanted: &'a TableScan,
    schema: SchemaRef,
    shows_time: bool,
    enough: &'a Cell<bool>,
    take: &'a mut Take<'a>,
}

impl Batches<'_> {
    fn give(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        let bytes = view.batch().get_array_memory_size();
        let has_long_rows = bytes > BATCH_BYTES.max(view.len() * LONG_ROW_BYTES);
        let mut rest = rows;
        while !rest.is_empty() && !self.enough.get() {
            let count = if has_long_rows { rows_in_batch(view, rest) } else { rest.len() };
            let rows;
            (rows, rest) = rest.split_at(count);
            let batch = table::batch(&self.schema, &self.wanted.columns, view, rows);
            self.enough.set(!(self.take)(batch));
        }
    }

    fn range(&self) -> TimeRange {
        TimeRange(self.wanted.start, self.wanted.end)
    }
}

impl ReplayedSink for Batches<'_> {
    fn recording(&self) -> Recording {
        Recording::new(self.range(), self.shows_time).counting(self.wanted.columns.is_empty())
    }
}

impl RowSink for Batches<'_> {
    fn wants(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.range().overlaps(time_min, time_max)
    }

    fn take_unseen(&mut self, time_min: UnixNanos, time_max: UnixNanos, rows: u64) -> bool {
        let unseen = self.wanted.columns.is_empty() && self.range().contains(time_min, time_max);
        if unseen && !self.enough.get() {
            let batch = table::batch_of_nothing(&self.schema, rows);
            self.enough.set(!(self.take)(batch));
        }
        unseen
    }

    fn bounds_suffice(&self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        !self.shows_time && self.range().contains(time_min, time_max)
    }

    fn take_between(
        &mut self,
        view: &RecordsView<'_>,
        rows: &[u32],
        _time_min: UnixNanos,
        _time_max: UnixNanos,
    ) {
        self.give(view, rows);
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], _numbers: RowNumbers<'_>) {
        self.give(view, &self.range().select(view, rows));
    }
}
