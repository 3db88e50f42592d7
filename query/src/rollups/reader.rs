//! Reads the records and the rollups of a time range, and keeps what could not be read.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;

use needle_storage::model::{RecordsView, UnixNanos, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, Coverage, ReadError, Rollup, Snapshot};

/// Receives some rows of a view.
pub(crate) type Visit<'a> = dyn FnMut(&RecordsView<'_>, &[u32]) + 'a;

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
