//! Counts access lines and sketches their durations with a table of a rollup, and scans the rest.

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::{RecordsView, Signal, UnixNanos, column};
use needle_storage::predicate::{DurationReader, Predicate};
use needle_storage::{ColumnScan, ReadError, Rollup, RollupContent, TimeBuckets};
use serde::{Deserialize, Serialize};

use super::Count;
use super::by_service::{ByService, of_services};
use crate::rollups::reader::Reader;
use crate::rollups::sketch::SketchBuilder;
use crate::rollups::totals::{HAS_DURATION, Total, widened};
use crate::rollups::{Cells, Dimensions, Question, Rest, Slots, decode, encode};
use crate::stitch::access_lines;

/// It has slots of a minute. A change of [`access_lines::all`] needs a new number.
const FILE: &str = "access.3";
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
    failed: bool,
    #[serde(borrow)]
    total: Total<'a>,
}

#[derive(Clone, Default)]
struct Counted {
    rows: u64,
    times: Option<(UnixNanos, UnixNanos)>,
    sketch: SketchBuilder,
}

/// Adds the table to the files of a rollup.
pub(crate) fn write(
    reader: &Reader<'_>,
    slots: Slots,
    files: &mut RollupContent,
) -> Result<(), ReadError> {
    let (inbound, failed) = (access_lines::inbound(), access_lines::failed());
    let also = Predicate::And(vec![inbound.clone(), failed.clone(), HAS_DURATION.clone()]);
    let mut cells = Cells::new(DIMENSIONS, slots.minutes());
    // For each cell by whether they are inbound, and whether they have failed.
    let mut by_cell: Vec<[[Counted; 2]; 2]> = Vec::new();
    let mut add = |cells: &mut Cells, view: &RecordsView<'_>, rows: &[u32], numbers: &[u32]| {
        by_cell.resize_with(cells.len(), Default::default);
        let (inbound, failed) = (inbound.select(view, rows), failed.select(view, rows));
        let (mut inbound, mut failed) = (inbound.iter().peekable(), failed.iter().peekable());
        let durations = DurationReader::new(view);
        for (row, cell) in rows.iter().zip(numbers) {
            let [is_inbound, has_failed] =
                [&mut inbound, &mut failed].map(|it| usize::from(it.next_if_eq(&row).is_some()));
            let counted = &mut by_cell[*cell as usize][is_inbound][has_failed];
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

fn payload(cell: [[Counted; 2]; 2]) -> Vec<u8> {
    let counted = (0..).zip(cell.into_iter().flatten()).filter(|(_, it)| it.rows > 0);
    let counted: Vec<_> =
        counted.map(|(at, it)| (at, it.rows, it.times, it.sketch.finish())).collect();
    let stored = counted.iter().map(|(at, rows, times, sketch)| StoredLines {
        is_inbound: at / 2 == 1,
        failed: at % 2 == 1,
        total: Total { rows: *rows, times: *times, sketch },
    });
    encode(&stored.collect::<Vec<_>>())
}

/// The access lines of some services that match a predicate.
pub(super) struct LineQuery<'a> {
    pub(super) services: &'a BTreeSet<String>,
    pub(super) lines: Lines,
    pub(super) predicate: &'a Predicate,
}

/// Receives lines of a service, a time in their bucket, and whether they have failed.
type TotalVisitor<'a> = dyn FnMut(&str, UnixNanos, bool, Total<'_>) + 'a;

impl LineQuery<'_> {
    /// Their number, for each of the services that has any.
    pub(super) fn count(&self, reader: &Reader<'_>) -> Result<BTreeMap<String, Count>, ReadError> {
        let mut counts = ByService::<Count>::default();
        if !self.services.is_empty() {
            let rollups = (reader.rollups()?, TimeBuckets::ONE);
            let rest = self.ask(reader, rollups, &mut |name, _, failed, total| {
                counts.get_mut(name).add(total.rows, failed);
            })?;
            let failed = access_lines::failed();
            self.scan(reader, &rest, &[column::SERVICE_NAME], Some(&failed), &mut |view, rows| {
                let failed = failed.select(view, rows);
                counts.for_each(view, rows, |count, row| {
                    count.add(1, failed.binary_search(&(row as u32)).is_ok());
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
                take(&cell.scope.service, cell.time, lines.failed, lines.total);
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
