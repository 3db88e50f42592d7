//! Counts records and sketches their durations by service, operation and time, in two tables of a
//! rollup.

use std::sync::LazyLock;

use needle_storage::model::failure::{FailureReader, IS_FAILURE};
use needle_storage::model::{RecordsView, Signal, SpanKind, UnixNanos, column};
use needle_storage::predicate::{DurationReader, Field, FieldTest, Predicate};
use needle_storage::{ReadError, RollupContent};
use serde::{Deserialize, Serialize};

use super::durations::{Durations, ExactBudget};
use super::reader::Reader;
use super::sketch::SketchBuilder;
use crate::rollups::{Cells, Dimensions, Scope, Slots, encode};

/// Wide slots without operations, with all durations. A change of what a failure is needs a new
/// number for both files.
pub(crate) const SERVICES_FILE: &str = "services.3";
/// Minutes, with operations unless there are too many. Only requests have durations there.
pub(crate) const MINUTES_FILE: &str = "minutes.2";

const DIMENSIONS: Dimensions = Dimensions { service: true, outcome: true, kind: true, name: false };

/// Makes a scan read the columns with durations.
pub(crate) static HAS_DURATION: Predicate =
    Predicate::Field { field: Field::Duration, test: FieldTest::Exists };

/// Makes a scan read the columns with durations and with failures.
pub(crate) static DURATION_AND_FAILURE: LazyLock<Predicate> =
    LazyLock::new(|| Predicate::And(vec![HAS_DURATION.clone(), IS_FAILURE.clone()]));

/// Whether a span of this kind is a request of its service.
pub(crate) fn serves_request(kind: SpanKind) -> bool {
    matches!(kind, SpanKind::SERVER | SpanKind::CONSUMER)
}

/// Whether a file has the durations of a scope.
pub(crate) fn has_durations(file: &str, signal: Signal, scope: &Scope) -> bool {
    file == SERVICES_FILE || (signal == Signal::Spans && serves_request(SpanKind(scope.kind)))
}

/// The payload of a cell.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Total<'a> {
    pub(crate) rows: u64,
    /// Those of them that have failed.
    pub(crate) failed: u64,
    /// The times of the first and of the last; none in the table of minutes.
    pub(crate) times: Option<(UnixNanos, UnixNanos)>,
    pub(crate) sketch: &'a [u8],
}

/// Some records or requests.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) count: u64,
    pub(crate) failed: u64,
    pub(crate) durations: Durations,
    /// The times of the first and of the last.
    pub(crate) times: Option<(UnixNanos, UnixNanos)>,
}

impl Tally {
    pub(crate) fn add(
        &mut self,
        time: UnixNanos,
        failed: bool,
        duration_ns: Option<i64>,
        budget: &mut ExactBudget,
    ) {
        let (failed, times) = (u64::from(failed), Some((time, time)));
        self.add_total(Total { rows: 1, failed, times, sketch: &[] }, budget);
        if let Some(duration_ns) = duration_ns {
            self.durations.add(duration_ns, budget);
        }
    }

    pub(crate) fn add_part(&mut self, part: &Tally, budget: &mut ExactBudget) {
        self.count += part.count;
        self.failed += part.failed;
        self.times = widened(self.times, part.times);
        self.durations.add_part(&part.durations, budget);
    }

    #[inline]
    pub(crate) fn add_total(&mut self, total: Total<'_>, budget: &mut ExactBudget) {
        self.count += total.rows;
        self.failed += total.failed;
        self.times = widened(self.times, total.times);
        self.durations.add_sketch(total.sketch, budget);
    }
}

/// The first and the last time of two periods.
#[inline]
pub(crate) fn widened(
    one: Option<(UnixNanos, UnixNanos)>,
    other: Option<(UnixNanos, UnixNanos)>,
) -> Option<(UnixNanos, UnixNanos)> {
    match (one, other) {
        (Some(one), Some(other)) => Some((one.0.min(other.0), one.1.max(other.1))),
        _ => one.or(other),
    }
}

/// Adds both tables to the files of a rollup.
pub(crate) fn write(
    reader: &Reader<'_>,
    signal: Signal,
    slots: Slots,
    files: &mut RollupContent,
) -> Result<(), ReadError> {
    let operations = Dimensions { name: signal == Signal::Spans, ..DIMENSIONS };
    let services = table(reader, SERVICES_FILE, Cells::new(DIMENSIONS, slots))?;
    let mut minutes = table(reader, MINUTES_FILE, Cells::new(operations, slots.minutes()))?;
    if minutes.is_none() && operations.name {
        minutes = table(reader, MINUTES_FILE, Cells::new(DIMENSIONS, slots.minutes()))?;
    }
    files.extend(services.map(|file| (SERVICES_FILE.to_owned(), file)));
    files.extend(minutes.map(|file| (MINUTES_FILE.to_owned(), file)));
    Ok(())
}

/// A [`Total`] while its records are counted.
struct CellTotal {
    rows: u64,
    failed: u64,
    sketch: Option<SketchBuilder>,
}

fn table(reader: &Reader<'_>, file: &str, mut cells: Cells) -> Result<Option<Vec<u8>>, ReadError> {
    let mut totals: Vec<CellTotal> = Vec::new();
    let also = if file == MINUTES_FILE { &*IS_FAILURE } else { &*DURATION_AND_FAILURE };
    let columns = (&[column::DURATION][..], Some(also));
    let mut add = |cells: &mut Cells, view: &RecordsView<'_>, rows: &[u32], numbers: &[u32]| {
        for cell in totals.len()..cells.len() {
            let has_sketch = has_durations(file, view.signal, cells.scope(cell as u32));
            let sketch = has_sketch.then(SketchBuilder::default);
            totals.push(CellTotal { rows: 0, failed: 0, sketch });
        }
        let durations = DurationReader::new(view);
        let failures = FailureReader::new(view);
        for (row, cell) in rows.iter().zip(numbers) {
            let CellTotal { rows: count, failed, sketch } = &mut totals[*cell as usize];
            *count += 1;
            *failed += u64::from(failures.is_failure(*row as usize));
            if let Some(sketch) = sketch
                && let Some(duration_ns) = durations.get(*row as usize)
            {
                sketch.add(duration_ns);
            }
        }
    };
    cells.scan(reader, &Predicate::All, columns, &mut add)?;
    let payload = |(cell, CellTotal { rows, failed, sketch })| {
        let times = (file != MINUTES_FILE).then(|| cells.times(cell));
        encode(&Total { rows, failed, times, sketch: &sketch.unwrap_or_default().finish() })
    };
    let payloads: Vec<Vec<u8>> = totals.into_iter().enumerate().map(payload).collect();
    Ok(cells.finish(&payloads))
}
