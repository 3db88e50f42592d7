//! Reads the times of the responses that have failed or have a status of 4xx, except for spans
//! with the status `error`.
//!
//! Their status is an attribute, which is costly to test in every record. So a table of a rollup
//! lists their times.

use std::collections::BTreeMap;

use needle_storage::model::{RecordsView, Signal, UnixNanos, column};
use needle_storage::predicate::{Comparison, Field, Predicate};
use needle_storage::{ColumnScan, PartialResult, ReadError, RollupContent};

use crate::rollups::reader::Reader;
use crate::rollups::{Cells, Dimensions, Question, Slots, decode, encode};
use crate::services::requests::served_spans;
use crate::stitch::access_lines;

/// A change of [`predicate`] needs a new number.
const FILE: &str = "responses.2";
const DIMENSIONS: Dimensions =
    Dimensions { service: true, outcome: false, kind: false, name: false };
const MILLISECOND_NS: u64 = 1_000_000;

/// The times of some responses in milliseconds: first those of 4xx, then the failed ones. The
/// payload of a cell has the difference of each to the one before.
type Times = [Vec<u64>; 2];

/// Receives a service, whether the responses have failed, and some times.
type TimeVisitor<'v> = dyn FnMut(&str, bool, &mut dyn Iterator<Item = UnixNanos>) + 'v;

/// Selects these responses.
pub(crate) fn predicate() -> Predicate {
    let is_error = Predicate::compare(Field::Status, Comparison::Equal, "error");
    let is_served = Predicate::And(vec![served_spans(false), Predicate::Not(Box::new(is_error))]);
    let is_response = Predicate::Or(vec![Predicate::Signal(Signal::Logs), is_served]);
    let is_bad = Predicate::Or(vec![access_lines::refused(), Predicate::HasFailedResponse]);
    Predicate::And(vec![is_bad, is_response])
}

/// Each of some rows, with whether its response has failed.
pub(crate) fn classes<'r>(
    view: &RecordsView<'_>,
    rows: &'r [u32],
) -> impl Iterator<Item = (usize, bool)> + use<'r> {
    let mut failed = Predicate::HasFailedResponse.select(view, rows).into_iter().peekable();
    rows.iter().map(move |row| (*row as usize, failed.next_if_eq(row).is_some()))
}

/// Adds the table to the files of a rollup.
pub(crate) fn write(
    reader: &Reader<'_>,
    slots: Slots,
    files: &mut RollupContent,
) -> Result<(), ReadError> {
    let mut cells = Cells::new(DIMENSIONS, slots.whole());
    let mut by_cell: Vec<Times> = Vec::new();
    let mut add = |cells: &mut Cells, view: &RecordsView<'_>, rows: &[u32], numbers: &[u32]| {
        by_cell.resize_with(cells.len(), Times::default);
        for (cell, (row, has_failed)) in numbers.iter().zip(classes(view, rows)) {
            let times = &mut by_cell[*cell as usize][usize::from(has_failed)];
            times.push(view.time(row).0 / MILLISECOND_NS);
        }
    };
    cells.scan(reader, &predicate(), (&[], Some(&Predicate::HasFailedResponse)), &mut add)?;
    let payloads = Vec::from_iter(by_cell.into_iter().map(|times| encode(&times.map(differences))));
    files.extend(cells.finish(&payloads).map(|file| (FILE.to_owned(), file)));
    Ok(())
}

fn differences(mut times: Vec<u64>) -> Vec<u64> {
    times.sort_unstable();
    let earlier = [0].iter().chain(&times);
    times.iter().zip(earlier).map(|(time, earlier)| time - earlier).collect()
}

/// Visits the times of the matching responses, which are cut to milliseconds.
pub(crate) fn for_each(
    reader: &Reader<'_>,
    filter: &Predicate,
    visit: &mut TimeVisitor<'_>,
) -> Result<(), ReadError> {
    // Whole milliseconds select the same records in a table and in a scan.
    let whole = |time: UnixNanos| UnixNanos(time.0 - time.0 % MILLISECOND_NS);
    let start = reader.start.map(whole);
    let end = reader.end.map(whole);
    let mut visit_all = |service: &str, times: &Times| {
        for (has_failed, own) in [false, true].into_iter().zip(times) {
            let all = own.iter().map(|time| UnixNanos(time * MILLISECOND_NS));
            let mut within = all.filter(|it| Some(*it) >= start && end.is_none_or(|end| *it < end));
            visit(service, has_failed, &mut within);
        }
    };

    // The times are in the payloads, so no slot is cut.
    let predicates = [filter];
    let question = Question::new(&[FILE], &predicates, (None, None));
    let rest = question.ask(reader.snapshot, reader.rollups()?, reader.cancelled, &mut |cell| {
        let mut times: Times = decode(cell.payload);
        for own in &mut times {
            (1..own.len()).for_each(|at| own[at] += own[at - 1]);
        }
        visit_all(&cell.scope.service, &times);
    })?;

    let scan = ColumnScan {
        predicate: &Predicate::And(vec![filter.clone(), predicate()]),
        start,
        end,
        columns: &[column::TIMESTAMP, column::SERVICE_NAME],
        attributes: &[],
        also: Some(&Predicate::HasFailedResponse),
    };
    let take = &mut |TimesByService(all): &TimesByService| {
        all.iter().for_each(|(service, times)| visit_all(service, times));
    };
    reader.include(rest.scan(|part| {
        part.snapshot.scan_partial_results(&scan, &(), &Default::default, reader.cancelled, take)
    })?);
    Ok(())
}

#[derive(Default)]
struct TimesByService(BTreeMap<String, Times>);

impl PartialResult for TimesByService {
    fn add(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        for (row, has_failed) in classes(view, rows) {
            let times = self.0.entry(view.service(row).to_owned()).or_default();
            times[usize::from(has_failed)].push(view.time(row).0 / MILLISECOND_NS);
        }
    }

    fn finish(&mut self) -> usize {
        let names: usize =
            self.0.keys().map(|name| size_of::<(String, Times)>() + name.len()).sum();
        let times: usize = self.0.values().flatten().map(Vec::capacity).sum();
        names + times * size_of::<u64>()
    }
}
