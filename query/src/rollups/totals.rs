//! Counts records and sketches their durations by service, operation and time, in two tables of a
//! rollup.

use needle_storage::model::{RecordsView, Signal, SpanKind, UnixNanos, column};
use needle_storage::predicate::{DurationReader, Field, FieldTest, Predicate};
use needle_storage::{ReadError, RollupContent};
use serde::{Deserialize, Serialize};

use super::durations::{Durations, ExactBudget};
use super::reader::Reader;
use super::sketch::SketchBuilder;
use crate::rollups::{Cells, Dimensions, Scope, Slots, encode};

/// Wide slots without operations, with all durations: the file of logs, and that of spans. Older
/// rollups of logs have the second, which lacks the durations of Envoy, Caddy, Traefik and `rt`.
pub(crate) const SERVICES_FILES: [&str; 2] = ["services.2", "services.1"];
/// Minutes, with operations unless there are too many. Only requests have durations there.
pub(crate) const MINUTES_FILE: &str = "minutes.1";

const DIMENSIONS: Dimensions = Dimensions { service: true, outcome: true, kind: true, name: false };

/// Makes a scan read the columns with durations.
pub(crate) static HAS_DURATION: Predicate =
    Predicate::Field { field: Field::Duration, test: FieldTest::Exists };

/// Whether a span of this kind is a request of its service.
pub(crate) fn serves_request(kind: SpanKind) -> bool {
    matches!(kind, SpanKind::SERVER | SpanKind::CONSUMER)
}

fn services_file(signal: Signal) -> &'static str {
    SERVICES_FILES[usize::from(signal == Signal::Spans)]
}

/// Whether a file has the durations of a scope.
pub(crate) fn has_durations(file: &str, signal: Signal, scope: &Scope) -> bool {
    file == services_file(signal)
        || (signal == Signal::Spans && serves_request(SpanKind(scope.kind)))
}

/// The payload of a cell.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Total<'a> {
    pub(crate) rows: u64,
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
        self.add_total(Total { rows: 1, times: Some((time, time)), sketch: &[] }, failed, budget);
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
    pub(crate) fn add_total(&mut self, total: Total<'_>, failed: bool, budget: &mut ExactBudget) {
        self.count += total.rows;
        self.failed += if failed { total.rows } else { 0 };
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
    let services = table(reader, services_file(signal), Cells::new(DIMENSIONS, slots))?;
    let mut minutes = table(reader, MINUTES_FILE, Cells::new(operations, slots.minutes()))?;
    if minutes.is_none() && operations.name {
        minutes = table(reader, MINUTES_FILE, Cells::new(DIMENSIONS, slots.minutes()))?;
    }
    files.extend(services.map(|file| (services_file(signal).to_owned(), file)));
    files.extend(minutes.map(|file| (MINUTES_FILE.to_owned(), file)));
    Ok(())
}

fn table(reader: &Reader<'_>, file: &str, mut cells: Cells) -> Result<Option<Vec<u8>>, ReadError> {
    let mut totals: Vec<(u64, Option<SketchBuilder>)> = Vec::new();
    let columns = (&[column::DURATION][..], (file != MINUTES_FILE).then_some(&HAS_DURATION));
    let mut add = |cells: &mut Cells, view: &RecordsView<'_>, rows: &[u32], numbers: &[u32]| {
        for cell in totals.len()..cells.len() {
            let has_sketch = has_durations(file, view.signal, cells.scope(cell as u32));
            totals.push((0, has_sketch.then(SketchBuilder::default)));
        }
        let durations = DurationReader::new(view);
        for (row, cell) in rows.iter().zip(numbers) {
            let (count, sketch) = &mut totals[*cell as usize];
            *count += 1;
            if let Some(sketch) = sketch
                && let Some(duration_ns) = durations.get(*row as usize)
            {
                sketch.add(duration_ns);
            }
        }
    };
    cells.scan(reader, &Predicate::All, columns, &mut add)?;
    let payload = |(cell, (rows, sketch)): (usize, (u64, Option<SketchBuilder>))| {
        let times = (file != MINUTES_FILE).then(|| cells.times(cell));
        encode(&Total { rows, times, sketch: &sketch.unwrap_or_default().finish() })
    };
    let payloads: Vec<Vec<u8>> = totals.into_iter().enumerate().map(payload).collect();
    Ok(cells.finish(&payloads))
}
