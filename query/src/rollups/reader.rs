//! Reads the records and the rollups of a time range, and keeps what could not be read.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;

use needle_storage::model::{RecordsView, UnixNanos, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, Coverage, ReadError, Rollup, RollupContent, Snapshot};

use super::Slots;
use crate::limits::COMPUTED_ROLLUP_ROWS_MIN;

/// Receives some rows of a view.
pub(crate) type Visit<'a> = dyn FnMut(&RecordsView<'_>, &[u32]) + 'a;

/// Adds some files to those of a rollup.
type WriteFiles = fn(&Reader<'_>, Slots, &mut RollupContent) -> Result<(), ReadError>;

/// Scans a snapshot between two times.
pub(crate) struct Reader<'a> {
    pub(crate) snapshot: &'a Snapshot,
    pub(crate) cancelled: &'a dyn Fn() -> bool,
    pub(crate) start: Option<UnixNanos>,
    pub(crate) end: Option<UnixNanos>,
    coverage: RefCell<Coverage>,
    rollups: OnceCell<Vec<Rollup>>,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(
        snapshot: &'a Snapshot,
        cancelled: &'a dyn Fn() -> bool,
        (start, end): (Option<UnixNanos>, Option<UnixNanos>),
    ) -> Reader<'a> {
        let (coverage, rollups) = Default::default();
        Reader { snapshot, cancelled, start, end, coverage, rollups }
    }

    pub(crate) fn range(&self) -> (Option<UnixNanos>, Option<UnixNanos>) {
        (self.start, self.end)
    }

    /// What all scans have searched.
    pub(crate) fn coverage(self) -> Coverage {
        self.coverage.into_inner()
    }

    /// Adds what another scan has searched.
    pub(crate) fn include(&self, coverage: Coverage) {
        self.coverage.borrow_mut().include(coverage);
    }

    /// Adds what a lookup could not read.
    pub(crate) fn add_failures(&self, coverage: Coverage) {
        self.coverage.borrow_mut().add_failures(coverage.failures);
    }

    /// The rollups with records in the time range.
    pub(crate) fn rollups(&self) -> Result<&[Rollup], ReadError> {
        if let Some(known) = self.rollups.get() {
            return Ok(known);
        }
        let rollups = self.snapshot.rollups(self.start, self.end, self.cancelled)?;
        Ok(self.rollups.get_or_init(|| rollups))
    }

    /// The same, and a rollup with the files of `write` for each large shard of spans that has none
    /// yet. The store keeps these under `name`, so a repeated query does not read their spans.
    pub(crate) fn rollups_with_computed(
        &self,
        name: &str,
        write: WriteFiles,
    ) -> Result<Vec<Rollup>, ReadError> {
        let compute = |records: &Snapshot| {
            let reader = Reader::new(records, self.cancelled, (None, None));
            let mut files = RollupContent::new();
            write(&reader, Slots::wide(&reader)?, &mut files)?;
            Ok(reader.coverage().failures.is_empty().then_some(files))
        };
        let rows_min = COMPUTED_ROLLUP_ROWS_MIN;
        let mut rollups = self.snapshot.computed_rollups(self.range(), rows_min, name, &compute)?;
        rollups.extend_from_slice(self.rollups()?);
        Ok(rollups)
    }

    /// Visits the matching rows with some columns, and those that `also` needs.
    pub(crate) fn scan(
        &self,
        predicate: &Predicate,
        columns: &[&'static str],
        also: Option<&Predicate>,
        visit: &mut Visit<'_>,
    ) -> Result<(), ReadError> {
        let (start, end) = (self.start, self.end);
        self.run(&ColumnScan { predicate, start, end, columns, attributes: &[], also }, visit)
    }

    pub(crate) fn run(
        &self,
        scan: &ColumnScan<'_>,
        visit: &mut Visit<'_>,
    ) -> Result<(), ReadError> {
        let visit = &mut |view: &RecordsView<'_>, rows: &[u32]| visit(view, rows);
        self.include(self.snapshot.scan_columns(scan, self.cancelled, visit)?);
        Ok(())
    }

    /// The number of matching records, by the start of their minute.
    pub(crate) fn count_by_minute(
        &self,
        predicate: &Predicate,
    ) -> Result<BTreeMap<UnixNanos, u64>, ReadError> {
        const MINUTE_NS: u64 = 60_000_000_000;
        let mut by_minute = BTreeMap::new();
        self.scan(predicate, &[column::TIMESTAMP], None, &mut |view, rows| {
            let minute = |row: &u32| view.time(*row as usize).0 / MINUTE_NS;
            for same in rows.chunk_by(|one, other| minute(one) == minute(other)) {
                let start = UnixNanos(minute(&same[0]) * MINUTE_NS);
                *by_minute.entry(start).or_default() += same.len() as u64;
            }
        })?;
        Ok(by_minute)
    }
}
