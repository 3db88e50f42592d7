//! Divides the records of a rollup into cells, and writes a table.

use std::collections::BTreeMap;

use indexmap::IndexSet;
use needle_storage::model::{RecordsView, UnixNanos, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, ReadError};
use serde::Serialize;

use super::reader::Reader;
use super::scope::{Dimensions, ENVIRONMENT_KEYS, Scope, Scopes};
use super::{StoredSlot, StoredTable};
use crate::limits::{
    ROLLUP_BYTES_FREE, ROLLUP_CELL_RECORDS_MIN, ROLLUP_CELLS_FREE, ROLLUP_RECORD_BYTES_MAX,
};

const MINUTE_NS: u64 = 60_000_000_000;
/// The possible widths of a slot. Each divides the next, and the usual buckets of a chart.
const SLOT_MINUTES: [u64; 6] = [1, 5, 15, 60, 360, 1_440];
/// So many wide slots have all but one of [`OUTLYING_SHARE`] records. Late records get further
/// ones.
const USUAL_SLOTS_MAX: usize = 4;
const OUTLYING_SHARE: u64 = 20;

/// How the records of a rollup are divided by time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Slots {
    width_ns: u64,
    /// The number of the records.
    pub(crate) rows: u64,
}

impl Slots {
    /// Few wide slots for all records of a reader.
    pub(crate) fn wide(reader: &Reader<'_>) -> Result<Slots, ReadError> {
        let by_minute = reader.count_by_minute(&Predicate::All)?;
        let rows: u64 = by_minute.values().sum();
        let has_few_slots = |minutes: &u64| {
            let mut by_slot = BTreeMap::<u64, u64>::new();
            for (minute, count) in &by_minute {
                *by_slot.entry(minute.0 / (minutes * MINUTE_NS)).or_default() += count;
            }
            let mut counts: Vec<u64> = by_slot.into_values().collect();
            counts.sort_unstable();
            counts.iter().rev().skip(USUAL_SLOTS_MAX).sum::<u64>() <= rows / OUTLYING_SHARE
        };
        let widest = SLOT_MINUTES[SLOT_MINUTES.len() - 1];
        let minutes = SLOT_MINUTES.into_iter().find(has_few_slots).unwrap_or(widest);
        Ok(Slots { width_ns: minutes * MINUTE_NS, rows })
    }

    /// Slots of a minute for the same records.
    pub(crate) fn minutes(self) -> Slots {
        Slots { width_ns: MINUTE_NS, ..self }
    }

    /// One slot for all of the same records.
    pub(crate) fn whole(self) -> Slots {
        Slots { width_ns: u64::MAX, ..self }
    }

    /// The number of the slot of a time.
    pub(crate) fn of(self, time: UnixNanos) -> u64 {
        time.0 / self.width_ns
    }

    /// The most cells that are worth storing.
    pub(crate) fn cells_max(self) -> usize {
        ROLLUP_CELLS_FREE + (self.rows / ROLLUP_CELL_RECORDS_MIN) as usize
    }
}

/// Receives some rows of a view, and the number of the cell of each.
type CellVisitor<'a> = dyn FnMut(&mut Cells, &RecordsView<'_>, &[u32], &[u32]) + 'a;

/// Numbers the cells of a table in order of their first row.
#[derive(Clone)]
pub(crate) struct Cells {
    slots: Slots,
    scopes: Scopes,
    /// The slot and the scope of each.
    cells: IndexSet<(u64, u32), ahash::RandomState>,
    /// The times of the first and of the last record of each.
    times: Vec<(UnixNanos, UnixNanos)>,
    /// Whether the table is given up, because it would be too large.
    is_too_large: bool,
}

impl Cells {
    pub(crate) fn new(dimensions: Dimensions, slots: Slots) -> Cells {
        let (scopes, cells) = (Scopes::new(dimensions), IndexSet::default());
        Cells { slots, scopes, cells, times: Vec::new(), is_too_large: false }
    }

    pub(crate) fn len(&self) -> usize {
        self.cells.len()
    }

    pub(crate) fn scope(&self, cell: u32) -> &Scope {
        self.scopes.get(self.cells[cell as usize].1)
    }

    /// The times of the first and of the last record of a cell.
    pub(crate) fn times(&self, cell: usize) -> (UnixNanos, UnixNanos) {
        self.times[cell]
    }

    pub(crate) fn give_up(&mut self) {
        self.is_too_large = true;
    }

    /// Scans some records, and passes their rows to `visit` with the number of the cell of each.
    /// The views also have `columns`, and those that `also` needs.
    pub(crate) fn scan(
        &mut self,
        reader: &Reader<'_>,
        predicate: &Predicate,
        (columns, also): (&[&'static str], Option<&Predicate>),
        visit: &mut CellVisitor<'_>,
    ) -> Result<(), ReadError> {
        let columns =
            &[&self.scopes.dimensions().columns(), columns, &[column::TIMESTAMP]].concat();
        let attributes = &ENVIRONMENT_KEYS;
        let scan = ColumnScan { predicate, start: None, end: None, columns, attributes, also };
        reader.run(&scan, &mut |view, rows| {
            if let Some(cells) = self.of_rows(view, rows) {
                visit(self, view, rows, &cells);
            }
        })
    }

    /// The number of the cell of each of some rows; none if the table is given up.
    pub(crate) fn of_rows(&mut self, view: &RecordsView<'_>, rows: &[u32]) -> Option<Vec<u32>> {
        if self.is_too_large {
            return None;
        }
        let mut numbers = self.scopes.of_rows(view, rows);
        let mut cell = 0;
        for (row, number) in rows.iter().zip(&mut numbers) {
            let time = view.time(*row as usize);
            let key = (self.slots.of(time), *number);
            // Neighbours are often in one cell.
            if self.cells.get_index(cell) != Some(&key) {
                cell = self.cells.insert_full(key).0;
                self.times.resize(self.cells.len(), (time, time));
            }
            let (first, last) = &mut self.times[cell];
            (*first, *last, *number) = (time.min(*first), time.max(*last), cell as u32);
        }
        self.is_too_large = self.cells.len() > self.slots.cells_max();
        (!self.is_too_large).then_some(numbers)
    }

    /// The table with the payload of each cell; none if it is too large.
    pub(crate) fn finish(self, payloads: &[Vec<u8>]) -> Option<Vec<u8>> {
        if self.is_too_large {
            return None;
        }
        let dimensions = self.scopes.dimensions();
        let (scopes, places) = self.scopes.sorted();
        let mut slots: BTreeMap<u64, StoredSlot<'_>> = BTreeMap::new();
        for (((slot, scope), (first, last)), payload) in
            self.cells.iter().zip(self.times).zip(payloads)
        {
            let new = || StoredSlot { time_min: first, time_max: last, cells: Vec::new() };
            let slot = slots.entry(*slot).or_insert_with(new);
            (slot.time_min, slot.time_max) = (slot.time_min.min(first), slot.time_max.max(last));
            slot.cells.push((places[*scope as usize], payload));
        }
        slots.values_mut().for_each(|slot| slot.cells.sort_unstable_by_key(|(scope, _)| *scope));
        let table = StoredTable { dimensions, scopes, slots: slots.into_values().collect() };
        within_limit(encode(&table), self.slots)
    }
}

pub(crate) fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(value).expect("its lists and maps know their lengths")
}

/// A file of a rollup, unless it takes too much space for its records.
pub(crate) fn within_limit(file: Vec<u8>, slots: Slots) -> Option<Vec<u8>> {
    (file.len() as u64 <= ROLLUP_BYTES_FREE + slots.rows * ROLLUP_RECORD_BYTES_MAX).then_some(file)
}
