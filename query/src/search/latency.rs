//! Counts how long records took over time: the numbers of a heat map. Logs count if they state a
//! duration.
//!
//! Durations fall into bands, two for each power of two, so that a band's end is 1.4 times its
//! beginning.

use std::collections::{BTreeMap, HashMap};

use needle_storage::model::failure::FailureReader;
use needle_storage::model::{RecordsView, UnixNanos, column};
use needle_storage::predicate::{DurationReader, Predicate};
use needle_storage::{ColumnScan, Coverage, PartialResult, ReadError, Snapshot, TimeBuckets};

use super::histogram;
use crate::error::QueryError;
use crate::output::completeness::completeness;
use crate::response::{HistogramRequest, LatencyAnswer, LatencyBand, Notes};
use crate::rollups::totals::{DURATION_AND_FAILURE, HAS_DURATION};

const COLUMNS: [&str; 1] = [column::TIMESTAMP];
const BANDS_PER_POWER: f64 = 2.0;

/// Which records are read, and how their times are divided.
pub(crate) struct Plan {
    pub(crate) predicate: Predicate,
    start: Option<UnixNanos>,
    end: Option<UnixNanos>,
    buckets: Option<TimeBuckets>,
}

impl Plan {
    pub(crate) fn of(
        request: &HistogramRequest,
        predicate: Predicate,
        bounds: Option<(UnixNanos, UnixNanos)>,
    ) -> Result<Plan, QueryError> {
        let HistogramRequest { start, end, .. } = request;
        let predicate = Predicate::And(vec![HAS_DURATION.clone(), predicate]);
        Ok(Plan {
            predicate,
            start: *start,
            end: *end,
            buckets: histogram::buckets(request, bounds)?,
        })
    }

    /// Counts the matching records of a snapshot.
    pub(crate) fn run(
        &self,
        snapshot: &Snapshot,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<LatencyAnswer, ReadError> {
        let scan = ColumnScan {
            predicate: &self.predicate,
            start: self.start,
            end: self.end,
            columns: &COLUMNS,
            attributes: &[],
            also: Some(&DURATION_AND_FAILURE),
        };
        let mut tally = self.tally();
        let grid = Grid::of(tally.buckets);
        let empty = || Cells { grid, counts: HashMap::default() };
        let coverage =
            snapshot
                .scan_partial_results(&scan, &grid, &empty, cancelled, &mut |it| tally.add(it))?;
        Ok(self.answer(tally, &coverage))
    }

    fn tally(&self) -> Tally {
        Tally { buckets: self.buckets.unwrap_or(TimeBuckets::ONE), bands: BTreeMap::new() }
    }

    fn answer(&self, tally: Tally, coverage: &Coverage) -> LatencyAnswer {
        let completeness = completeness(coverage);
        let Some(TimeBuckets { first, width_ns, count }) = self.buckets else {
            return LatencyAnswer { completeness, ..LatencyAnswer::default() };
        };
        LatencyAnswer {
            buckets_start: Some(first),
            interval_ns: width_ns,
            buckets: count,
            bands: tally.bands(),
            notes: Notes::default(),
            completeness,
        }
    }
}

/// The borders of buckets without a first and a last one. They stay while a time range moves.
#[derive(Clone, Copy, serde::Serialize)]
struct Grid {
    width_ns: u64,
    /// The earliest border.
    offset_ns: u64,
}

impl Grid {
    fn of(buckets: TimeBuckets) -> Grid {
        Grid { width_ns: buckets.width_ns, offset_ns: buckets.first.0 % buckets.width_ns }
    }

    /// The last border up to a time, or 0 before the earliest.
    fn start_of(self, time: UnixNanos) -> UnixNanos {
        let after_first = time.0.checked_sub(self.offset_ns);
        UnixNanos(after_first.map_or(0, |nanos| time.0 - nanos % self.width_ns))
    }
}

/// The counts of some records.
struct Cells {
    grid: Grid,
    /// The records and the failed ones, by the start of their bucket and by their band.
    counts: HashMap<(UnixNanos, i32), [u64; 2], ahash::RandomState>,
}

impl PartialResult for Cells {
    fn add(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        let durations = DurationReader::new(view);
        let failures = FailureReader::new(view);
        for row in rows.iter().map(|row| *row as usize) {
            let band = band_of(durations.get(row).unwrap_or(0));
            let cell = self.counts.entry((self.grid.start_of(view.time(row)), band));
            let [count, errors] = cell.or_default();
            *count += 1;
            *errors += u64::from(failures.is_failure(row));
        }
    }

    fn finish(&mut self) -> usize {
        self.counts.capacity() * size_of::<((UnixNanos, i32), [u64; 2])>()
    }
}

/// Counts records by time and duration.
struct Tally {
    buckets: TimeBuckets,
    /// Records and failed ones by bucket of time.
    bands: BTreeMap<i32, [Vec<u64>; 2]>,
}

impl Tally {
    fn add(&mut self, cells: &Cells) {
        let empty = || [vec![0; self.buckets.count], vec![0; self.buckets.count]];
        for ((start, band), [count, failed]) in &cells.counts {
            let bucket = self.buckets.of(*start);
            let [counts, errors] = self.bands.entry(*band).or_insert_with(empty);
            counts[bucket] += count;
            errors[bucket] += failed;
        }
    }

    fn bands(mut self) -> Vec<LatencyBand> {
        let (Some(first), Some(last)) =
            (self.bands.keys().next().copied(), self.bands.keys().next_back().copied())
        else {
            return Vec::new();
        };
        let empty = || [vec![0; self.buckets.count], vec![0; self.buckets.count]];
        (first..=last)
            .map(|band| {
                let [counts, errors] = self.bands.remove(&band).unwrap_or_else(empty);
                LatencyBand {
                    from_ns: beginning_of(band),
                    to_ns: beginning_of(band + 1),
                    counts,
                    errors,
                }
            })
            .collect()
    }
}

/// Durations below a microsecond share the first band.
fn band_of(duration_ns: i64) -> i32 {
    let micros = duration_ns.max(0) as f64 / 1e3;
    if micros < 1.0 { -1 } else { (micros.log2() * BANDS_PER_POWER).floor() as i32 }
}

fn beginning_of(band: i32) -> i64 {
    if band < 0 { 0 } else { ((f64::from(band) / BANDS_PER_POWER).exp2() * 1e3).ceil() as i64 }
}

#[cfg(test)]
mod tests {
    use needle_storage::model::{Signal, SpanRow, SpansBuilder};

    use super::*;

    #[test]
    fn every_duration_lies_in_its_band() {
        for duration_ns in [0, 999, 1_500, 2_000, 1_000_000, 1_400_000, 3_000_000_000, i64::MAX / 4]
        {
            let band = band_of(duration_ns);
            let (from, to) = (beginning_of(band), beginning_of(band + 1));
            assert!(from <= duration_ns && duration_ns < to, "{duration_ns} in {from}..{to}");
        }
    }

    #[test]
    fn spans_are_counted_by_time_and_duration_without_gaps() {
        let mut spans = SpansBuilder::with_capacity(3);
        for (start, duration_ns, status_code) in
            [(5, 1_000_000, 0), (15, 1_000_000, 2), (25, 4_000_000, 0)]
        {
            let start = UnixNanos(start);
            spans.append(&SpanRow {
                start,
                end: start.saturating_add_signed(duration_ns),
                status_code,
                ..SpanRow::default()
            });
        }
        let request = HistogramRequest {
            start: Some(UnixNanos(0)),
            end: Some(UnixNanos(30)),
            buckets: Some(3),
            ..HistogramRequest::default()
        };
        let plan = Plan::of(&request, Predicate::All, None).expect("a plan");
        let mut tally = plan.tally();
        let mut cells = Cells { grid: Grid::of(tally.buckets), counts: HashMap::default() };
        cells.add(&RecordsView::new(Signal::Spans, &spans.finish()), &[0, 1, 2]);
        tally.add(&cells);
        let answer = plan.answer(tally, &Coverage::default());
        assert_eq!((answer.interval_ns, answer.buckets), (10, 3));
        assert_eq!(
            (&*answer.bands[0].counts, &*answer.bands[0].errors),
            (&[1, 1, 0][..], &[0, 1, 0][..])
        );
        assert_eq!(answer.bands.last().map(|band| &*band.counts), Some(&[0, 0, 1][..]));
        assert!(answer.bands.windows(2).all(|pair| pair[0].to_ns == pair[1].from_ns));
    }
}
