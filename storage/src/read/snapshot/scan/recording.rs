//! Keeps the matching rows of a source for a sink that only the caller's thread can use. Another
//! thread then does the reading, the decoding and the filters.

use arrow::array::RecordBatch;

use super::{RowNumbers, RowSink};
use crate::model::record_place::RecordSource;
use crate::model::{RecordsView, Signal, UnixNanos};
use crate::read::snapshot::scan::time_range::TimeRange;

/// The calls that a sink of the rows between two times would have got.
#[derive(Clone)]
pub(crate) struct Recording {
    range: TimeRange,
    /// Whether the sink reads the time of each row.
    needs_time: bool,
    /// Whether it only counts the rows within its time range.
    only_counts: bool,
    calls: Vec<Call>,
    pub(crate) bytes: usize,
}

#[derive(Clone)]
enum Call {
    Begin(RecordSource),
    Unseen(UnixNanos, UnixNanos, u64),
    Between(Rows, UnixNanos, UnixNanos),
    Take(Rows, Option<Vec<u32>>),
}

#[derive(Clone)]
struct Rows {
    signal: Signal,
    batch: RecordBatch,
    matching: Vec<u32>,
}

impl Recording {
    pub(crate) fn new(range: TimeRange, needs_time: bool) -> Recording {
        Recording { range, needs_time, only_counts: false, calls: Vec::new(), bytes: 0 }
    }

    /// The same for a sink that may need no column at all.
    pub(crate) fn counting(self, only_counts: bool) -> Recording {
        Recording { only_counts, ..self }
    }

    pub(crate) fn replay(self, sink: &mut dyn RowSink) {
        for call in self.calls {
            match call {
                Call::Begin(source) => sink.begin(source),
                Call::Unseen(min, max, rows) => _ = sink.take_unseen(min, max, rows),
                Call::Between(Rows { signal, batch, matching }, min, max) => {
                    sink.take_between(&RecordsView::new(signal, &batch), &matching, min, max);
                }
                Call::Take(Rows { signal, batch, matching }, numbers) => {
                    let numbers = numbers.as_deref().map_or(RowNumbers::Same, RowNumbers::Of);
                    sink.take(&RecordsView::new(signal, &batch), &matching, numbers);
                }
            }
        }
    }

    fn keep(&mut self, view: &RecordsView<'_>, rows: &[u32]) -> Rows {
        let batch = view.batch();
        self.bytes += batch.get_array_memory_size() + 2 * size_of_val(rows);
        Rows { signal: view.signal, batch: batch.clone(), matching: rows.to_vec() }
    }
}

impl RowSink for Recording {
    fn begin(&mut self, source: RecordSource) {
        self.calls.push(Call::Begin(source));
    }

    fn wants(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.range.overlaps(time_min, time_max)
    }

    fn take_unseen(&mut self, time_min: UnixNanos, time_max: UnixNanos, rows: u64) -> bool {
        let is_taken = self.only_counts && self.range.contains(time_min, time_max);
        self.calls.extend(is_taken.then_some(Call::Unseen(time_min, time_max, rows)));
        is_taken
    }

    fn bounds_suffice(&self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        !self.needs_time && self.range.contains(time_min, time_max)
    }

    fn take_between(
        &mut self,
        view: &RecordsView<'_>,
        rows: &[u32],
        min: UnixNanos,
        max: UnixNanos,
    ) {
        if !rows.is_empty() {
            let rows = self.keep(view, rows);
            self.calls.push(Call::Between(rows, min, max));
        }
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], numbers: RowNumbers<'_>) {
        if !rows.is_empty() {
            let numbers = match numbers {
                RowNumbers::Same => None,
                RowNumbers::Of(numbers) => Some(numbers.to_vec()),
            };
            let rows = self.keep(view, rows);
            self.calls.push(Call::Take(rows, numbers));
        }
    }
}
