//! Reads the records of a time range by service, and in windows that bound the memory.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::RangeInclusive;

use needle_storage::model::{RecordsView, UnixNanos, column};
use needle_storage::predicate::{Field, FieldTest, Predicate};
use needle_storage::{ColumnScan, Coverage, ReadError, Snapshot};
use regex::RegexBuilder;

use crate::limits::REQUEST_WINDOW_RECORDS;

/// How far the records of one request may lie outside of a window. Also the shortest window.
pub(super) const MARGIN_NS: i64 = 60_000_000_000;

/// A part of the time range.
pub(super) type Window = RangeInclusive<UnixNanos>;

type Visit<'a> = dyn FnMut(&RecordsView<'_>, &[u32]) + 'a;

/// Scans a snapshot between two times, and keeps what the scans could not read.
pub(crate) struct Reader<'a> {
    pub(super) snapshot: &'a Snapshot,
    cancelled: &'a dyn Fn() -> bool,
    pub(crate) start: Option<UnixNanos>,
    pub(crate) end: Option<UnixNanos>,
    coverage: RefCell<Coverage>,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(
        snapshot: &'a Snapshot,
        cancelled: &'a dyn Fn() -> bool,
        (start, end): (Option<UnixNanos>, Option<UnixNanos>),
    ) -> Reader<'a> {
        Reader { snapshot, cancelled, start, end, coverage: RefCell::default() }
    }

    /// What all scans have searched.
    pub(crate) fn coverage(self) -> Coverage {
        self.coverage.into_inner()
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

    pub(super) fn run(
        &self,
        scan: &ColumnScan<'_>,
        visit: &mut Visit<'_>,
    ) -> Result<(), ReadError> {
        let covered = self
            .snapshot
            .scan_columns(scan, self.cancelled, &mut |view, rows| visit(view, rows))?;
        self.coverage.borrow_mut().include(covered);
        Ok(())
    }

    /// Those of the services that have a matching record.
    pub(super) fn services_with(
        &self,
        wanted: &Predicate,
        services: &BTreeSet<String>,
    ) -> Result<BTreeSet<String>, ReadError> {
        let mut found = ByService::<()>::default();
        if !services.is_empty() {
            let predicate = Predicate::And(vec![of_services(services), wanted.clone()]);
            self.scan(&predicate, &[column::SERVICE_NAME], None, &mut |view, rows| {
                found.for_each(view, rows, |(), _| {});
            })?;
        }
        Ok(found.into_iter().map(|(name, ())| name).collect())
    }

    /// Divides the time range so that few matching records lie in each window. `records_max` is an
    /// upper bound for all of them.
    pub(super) fn windows(
        &self,
        predicate: &Predicate,
        records_max: u64,
    ) -> Result<Vec<Window>, ReadError> {
        let mut starts = vec![self.start.unwrap_or(UnixNanos::MIN)];
        if records_max == 0 {
            return Ok(Vec::new());
        } else if records_max > REQUEST_WINDOW_RECORDS {
            let mut by_minute = BTreeMap::<u64, u64>::new();
            let minute = |time: UnixNanos| time.0 - time.0 % MARGIN_NS.unsigned_abs();
            self.scan(predicate, &[column::TIMESTAMP], None, &mut |view, rows| {
                let minute = |row: &u32| minute(view.time(*row as usize));
                for same in rows.chunk_by(|one, other| minute(one) == minute(other)) {
                    *by_minute.entry(minute(&same[0])).or_default() += same.len() as u64;
                }
            })?;
            let mut held = 0;
            for (minute, records) in by_minute {
                if held > 0 && held + records > REQUEST_WINDOW_RECORDS {
                    starts.push(UnixNanos(minute));
                    held = 0;
                }
                held += records;
            }
        }
        let lasts = starts[1..].iter().map(|next| next.saturating_add_signed(-1));
        let lasts = lasts.chain([UnixNanos(u64::MAX)]);
        Ok(starts.iter().zip(lasts).map(|(first, last)| *first..=last).collect())
    }

    /// The end of a scan that goes beyond a window by `margin_ns`, but not beyond the time range.
    pub(super) fn end_after(&self, window: &Window, margin_ns: i64) -> Option<UnixNanos> {
        let end = window.end().0.checked_add_signed(margin_ns + 1).map(UnixNanos);
        end.into_iter().chain(self.end).min()
    }
}

/// The records of these services.
pub(super) fn of_services(names: &BTreeSet<String>) -> Predicate {
    // One pattern is tested once for each different name, and compares no names as numbers.
    let escaped: Vec<String> = names.iter().map(|name| regex::escape(name)).collect();
    let named = RegexBuilder::new(&format!("^(?:{})$", escaped.join("|")))
        .size_limit(usize::MAX)
        .build()
        .expect("escaped texts are a valid pattern");
    Predicate::Field { field: Field::Service, test: FieldTest::Regex(named) }
}

/// A value for each service.
#[derive(Debug, Default)]
pub(super) struct ByService<T> {
    numbers: HashMap<String, usize, ahash::RandomState>,
    values: Vec<(String, T)>,
}

impl<T: Default> ByService<T> {
    /// Calls `visit` with each row and the value of its service.
    pub(super) fn for_each(
        &mut self,
        view: &RecordsView<'_>,
        rows: &[u32],
        mut visit: impl FnMut(&mut T, usize),
    ) {
        let names = view.services();
        let mut known = vec![None; names.map_or(0, |names| names.texts())];
        let mut unnamed = None;
        for row in rows.iter().map(|row| *row as usize) {
            let code = names.and_then(|names| names.code(row));
            let number = code.map_or(&mut unnamed, |code| &mut known[code]);
            let number = *number.get_or_insert_with(|| self.number(view.service(row)));
            visit(&mut self.values[number].1, row);
        }
    }

    pub(super) fn get_mut(&mut self, name: &str) -> &mut T {
        let number = self.number(name);
        &mut self.values[number].1
    }

    fn number(&mut self, name: &str) -> usize {
        self.numbers.get(name).copied().unwrap_or_else(|| {
            self.numbers.insert(name.to_owned(), self.values.len());
            self.values.push((name.to_owned(), T::default()));
            self.values.len() - 1
        })
    }

    pub(super) fn into_iter(self) -> impl Iterator<Item = (String, T)> {
        self.values.into_iter()
    }
}
