//! Counts access lines and sketches their durations with a table of a rollup, and scans the rest.

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::failure::FailureReader;
use needle_storage::model::{RecordsView, Signal, UnixNanos, column};
use needle_storage::predicate::{DurationReader, Predicate};
use needle_storage::{ColumnScan, ReadError, Rollup, RollupContent, TimeBuckets};
use serde::{Deserialize, Serialize};

use super::Count;
use super::by_service::{ByService, of_services};
use crate::rollups::reader::Reader;
use crate::rollups::sketch::SketchBuilder;
use crate::rollups::totals::{DURATION_AND_FAILURE, Total, widened};
use crate::rollups::{Cells, Dimensions, Question, Rest, Slots, decode, encode};
use crate::stitch::access_lines;

/// It has slots of a minute. A change of [`access_lines::all`] or of what a failure is needs a
/// new number.
const FILE: &str = "access.4";
const DIMENSIONS: Dimensions =
    Dimensions { service: true, outcome: true, kind: false, name: false };

/// Which access lines of a service are its requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lines {
    /// A sidecar also writes the calls of its service.
    Inbound,
    /// A gateway writes only such lines.
    All,
}

impl Lines {
    pub(super) fn predicate(self) -> Predicate {
        match self {
            Lines::Inbound => access_lines::inbound(),
            Lines::All => access_lines::all(),
        }
    }
}

/// Some access lines of a cell. The payload is a list of them.
#[derive(Serialize, Deserialize)]
struct StoredLines<'a> {
    is_inbound: bool,
    #[serde(borrow)]
    total: Total<'a>,
}

#[derive(Clone, Default)]
struct Counted {
    rows: u64,
    failed: u64,
    times: Option<(UnixNanos, UnixNanos)>,
    sketch: SketchBuilder,
}

/// Adds the table to the files of a rollup.
pub(crate) fn write(
    reader: &Reader<'_>,
    slots: Slots,
    files: &mut RollupContent,
) -> Result<(), ReadError> {
    let inbound = access_lines::inbound();
    let also = Predicate::And(vec![inbound.clone(), DURATION_AND_FAILURE.clone()]);
    let mut cells = Cells::new(DIMENSIONS, slots.minutes());
    // For each cell by whether they are inbound.
    let mut by_cell: Vec<[Counted; 2]> = Vec::new();
    let mut add = |cells: &mut Cells, view: &RecordsView<'_>, rows: &[u32], numbers: &[u32]| {
        by_cell.resize_with(cells.len(), Default::default);
        let mut inbound = inbound.select(view, rows).into_iter().peekable();
        let failures = FailureReader::new(view);
        let durations = DurationReader::new(view);
        for (row, cell) in rows.iter().zip(numbers) {
            let is_inbound = inbound.next_if_eq(row).is_some();
            let counted = &mut by_cell[*cell as usize][usize::from(is_inbound)];
            counted.failed += u64::from(failures.response(*row as usize).is_some());
            let time = view.time(*row as usize);
            (counted.rows, counted.times) =
                (counted.rows + 1, widened(counted.times, Some((time, time))));
            durations.get(*row as usize).into_iter().for_each(|it| counted.sketch.add(it));
        }
    };
    cells.scan(reader, &access_lines::all(), (&[], Some(&also)), &mut add)?;
    let payloads: Vec<Vec<u8>> = by_cell.into_iter().map(payload).collect();
    files.extend(cells.finish(&payloads).map(|file| (FILE.to_owned(), file)));
    Ok(())
}

fn payload(cell: [Counted; 2]) -> Vec<u8> {
    let counted = [false, true].into_iter().zip(cell).filter(|(_, it)| it.rows > 0);
    let counted: Vec<_> = counted
        .map(|(is_inbound, it)| (is_inbound, it.rows, it.failed, it.times, it.sketch.finish()))
        .collect();
    let stored = counted.iter().map(|(is_inbound, rows, failed, times, sketch)| StoredLines {
        is_inbound: *is_inbound,
        total: Total { rows: *rows, failed: *failed, times: *times, sketch },
    });
    encode(&stored.collect::<Vec<_>>())
}

/// The access lines of some services that match a predicate.
pub(super) struct LineQuery<'a> {
    pub(super) services: &'a BTreeSet<String>,
    pub(super) lines: Lines,
    pub(super) predicate: &'a Predicate,
}

/// Receives lines of a service, and a time in their bucket.
type TotalVisitor<'a> = dyn FnMut(&str, UnixNanos, Total<'_>) + 'a;

impl LineQuery<'_> {
    /// Their number, for each of the services that has any.
    pub(super) fn count(&self, reader: &Reader<'_>) -> Result<BTreeMap<String, Count>, ReadError> {
        let mut counts = ByService::<Count>::default();
        if !self.services.is_empty() {
            let rollups = (reader.rollups()?, TimeBuckets::ONE);
            let rest = self.ask(reader, rollups, &mut |name, _, total| {
                counts.get_mut(name).add_part(total.into());
            })?;
            let also = Some(&Predicate::HasFailedResponse);
            self.scan(reader, &rest, &[column::SERVICE_NAME], also, &mut |view, rows| {
                let failures = FailureReader::new(view);
                counts.for_each(view, rows, |count, row| {
                    count.add_part(Count::single(failures.response(row).is_some()));
                });
            })?;
        }
        Ok(counts.into_iter().collect())
    }

    /// Passes the lines that some rollups have counted to `take`.
    pub(super) fn ask<'s>(
        &self,
        reader: &Reader<'s>,
        (rollups, buckets): (&[Rollup], TimeBuckets),
        take: &mut TotalVisitor<'_>,
    ) -> Result<Rest<'s>, ReadError> {
        let logs = Predicate::Signal(Signal::Logs);
        let wanted = Predicate::And(vec![logs, of_services(self.services), self.predicate.clone()]);
        let predicates = [&wanted];
        let question = Question { buckets, ..Question::new(&[FILE], &predicates, reader.range()) };
        question.ask(reader.snapshot, rollups, reader.cancelled, &mut |cell| {
            let stored = decode::<Vec<StoredLines<'_>>>(cell.payload).into_iter();
            for lines in stored.filter(|it| it.is_inbound || self.lines == Lines::All) {
                take(&cell.scope.service, cell.time, lines.total);
            }
        })
    }

    /// Visits the other lines.
    pub(super) fn scan(
        &self,
        reader: &Reader<'_>,
        rest: &Rest<'_>,
        columns: &[&'static str],
        also: Option<&Predicate>,
        visit: &mut crate::rollups::reader::Visit<'_>,
    ) -> Result<(), ReadError> {
        let all = vec![of_services(self.services), self.lines.predicate(), self.predicate.clone()];
        let predicate = &Predicate::And(all);
        let scan = ColumnScan { predicate, start: None, end: None, columns, attributes: &[], also };
        rest.scan_columns(reader, &scan, visit)
    }
}
