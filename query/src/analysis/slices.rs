//! Chooses slices of time whose requests stand for a period. Shards are sorted by time, so a slice
//! costs its own size, and a sample by ids would read everything.
//!
//! Slices begin at times that are round in binary nanoseconds, and have round lengths. So they stay
//! in place while a time range moves, and their requests can be reused. No clock counts in such
//! units, so a periodic job is neither in all slices nor in none.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;

use needle_storage::model::{UnixNanos, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, Coverage, ReadError};

use crate::journey::bulk::BulkReader;

const SECOND_NS: u64 = 1_000_000_000;
/// Testing a record costs one of so many parts of stitching it.
const TESTED_PER_STITCHED: u64 = 64;
/// An id is looked for in the time of so many slices before its own.
const SLICES_BEFORE: i64 = 12;
const LOOK_BACK_MAX_NS: i64 = 10_000_000_000;
/// The length of a slice has so many bits after its first one.
const LENGTH_BITS: u32 = 2;

/// Divides a period into buckets, and takes one slice of each.
#[derive(Debug)]
pub(super) struct Slicer {
    /// The start of each bucket, and the end of the last.
    borders: Vec<UnixNanos>,
    /// None if the period is read whole.
    size: Option<SampleSize>,
}

/// The records that the slices of a period should have.
#[derive(Clone, Copy, Debug)]
struct SampleSize {
    /// Of one slice. That of a busy bucket has more: its share of those of all slices.
    least: u64,
    all: u64,
    /// The records of the period.
    stored: u64,
}

/// A time whose requests stand for those of its bucket.
pub(super) struct Slice {
    pub(super) time: Range<UnixNanos>,
    bucket: Range<UnixNanos>,
}

impl Slice {
    /// How many times as long its bucket is.
    pub(super) fn weight(&self) -> f32 {
        let length = |time: &Range<UnixNanos>| time.end.since(time.start).max(1) as f32;
        length(&self.bucket) / length(&self.time)
    }

    /// The time that has the same place in the bucket as one has in the slice. With such times, the
    /// requests of all slices are spread as evenly as those of the period.
    pub(super) fn stretched(&self, time: UnixNanos) -> UnixNanos {
        let Range { start, end } = self.time;
        let bucket_ns = self.bucket.end.0 - self.bucket.start.0;
        UnixNanos(self.bucket.start.0 + share(bucket_ns, time.0 - start.0, end.0 - start.0))
    }
}

/// Reads what a slice has, without stitching it.
pub(super) struct RecordCounter<'a, R> {
    pub(super) reader: &'a R,
    pub(super) coverage: &'a mut Coverage,
}

impl<R: BulkReader> RecordCounter<'_, R> {
    pub(super) fn count(
        &mut self,
        predicate: &Predicate,
        time: &Range<UnixNanos>,
    ) -> Result<u64, ReadError> {
        let (start, end) = (Some(time.start), Some(time.end));
        let cancelled = || self.reader.is_cancelled();
        let (count, coverage) = self.reader.snapshot().count(predicate, start, end, &cancelled)?;
        self.coverage.add_failures(coverage.failures);
        Ok(count)
    }

    /// Selects the first match of each id that begins in a slice, and counts all its matches. Most
    /// requests with a record in a short slice have begun earlier, and need not be stitched.
    pub(super) fn first_matches(
        &mut self,
        predicate: &Predicate,
        slice: &Range<UnixNanos>,
    ) -> Result<(Predicate, u64), ReadError> {
        let back_ns = slice.end.since(slice.start).saturating_mul(SLICES_BEFORE);
        let scan = ColumnScan {
            predicate,
            start: Some(slice.start.saturating_add_signed(-back_ns.min(LOOK_BACK_MAX_NS))),
            end: Some(slice.end),
            columns: &[column::RECORD_ID, column::TIMESTAMP, column::TRACE_ID, column::REQUEST_ID],
            attributes: &[],
            also: None,
        };
        let (mut first, mut matches) = (HashMap::<_, _, ahash::RandomState>::default(), 0);
        let hasher = ahash::RandomState::new();
        let coverage = self.reader.scan(&scan, &mut |view, rows| {
            for row in rows.iter().map(|row| *row as usize) {
                let trace = view.trace_id(row).map(|id| hasher.hash_one(id));
                let request = view.request_id(row).map(|id| hasher.hash_one(id));
                let own = (view.time(row), view.record_id(row));
                matches += u64::from(slice.contains(&own.0) && trace.or(request).is_some());
                for id in trace.into_iter().chain(request) {
                    let known = first.entry(id).or_insert(own);
                    *known = own.min(*known);
                }
            }
        })?;
        self.coverage.add_failures(coverage.failures);
        let begun = first.into_values().filter(|(time, _)| slice.contains(time));
        let records = BTreeSet::from_iter(begun).into_iter().map(|(time, id)| (id, time)).collect();
        Ok((Predicate::Among(Arc::new(records)), matches))
    }
}

impl Slicer {
    /// Slices without gaps, with up to about so many borders between them.
    pub(super) fn whole(period: Range<UnixNanos>, borders: u64) -> Slicer {
        let length_ns = period.end.0 - period.start.0;
        let step_ns = length_ns.checked_div(borders).and_then(u64::checked_next_power_of_two);
        let next = |time: &UnixNanos| {
            let next = UnixNanos((time.0 / step_ns? + 1).checked_mul(step_ns?)?);
            (next < period.end).then_some(next)
        };
        let starts = std::iter::successors(Some(period.start), next);
        Slicer { borders: starts.chain([period.end]).collect(), size: None }
    }

    /// So many slices, with about `records` of the `stored` ones together.
    pub(super) fn new(period: Range<UnixNanos>, buckets: u64, records: u64, stored: u64) -> Slicer {
        let length = period.end.0 - period.start.0;
        let border = |number| UnixNanos(period.start.0 + share(length, number, buckets));
        let mut borders = Vec::from_iter((0..=buckets).map(border));
        borders.dedup();
        let size = SampleSize { least: (records / buckets).max(1), all: records, stored };
        Slicer { borders, size: Some(size) }
    }

    pub(super) fn is_whole(&self) -> bool {
        self.size.is_none()
    }

    pub(super) fn period(&self) -> Range<UnixNanos> {
        self.borders[0]..self.borders[self.buckets()]
    }

    pub(super) fn buckets(&self) -> usize {
        self.borders.len() - 1
    }

    /// Lets buckets begin at some times of the period, so that no slice stands for both sides of
    /// one. A border within a second of another one adds nothing.
    pub(super) fn divide_at(&mut self, times: impl IntoIterator<Item = UnixNanos>) {
        for border in times {
            let is_apart = self.borders.iter().all(|known| known.0.abs_diff(border.0) > SECOND_NS);
            if is_apart && !self.is_whole() {
                self.borders.insert(self.borders.partition_point(|known| *known < border), border);
            }
        }
    }

    /// The slice of a bucket. The journey of a match has about `records_per_match` records.
    pub(super) fn slice(
        &self,
        counter: &mut RecordCounter<'_, impl BulkReader>,
        number: usize,
        (predicate, records_per_match): (&Predicate, u64),
    ) -> Result<Slice, ReadError> {
        let bucket = self.borders[number]..self.borders[number + 1];
        let Some(size) = self.size else {
            return Ok(Slice { time: bucket.clone(), bucket });
        };
        let bucket_ns = bucket.end.0 - bucket.start.0;
        let of_width = |width_ns: u64| {
            let start = roundest(bucket.start.0, bucket.end.0 - width_ns);
            UnixNanos(start)..UnixNanos(start + width_ns)
        };
        let records = counter.count(&Predicate::All, &bucket)?;
        let records_max = share(size.all, records, size.stored).max(size.least);
        let is_filtered = !matches!(predicate, Predicate::All);
        let tested_max = records_max * if is_filtered { TESTED_PER_STITCHED } else { 1 };
        let round = |width_ns| {
            if width_ns < bucket_ns { rounded(width_ns).min(bucket_ns) } else { width_ns }
        };
        let mut width_ns = round(share(bucket_ns, tested_max, records));
        let matches_max = (records_max / records_per_match).max(1);
        let matches = counter.count(predicate, &of_width(width_ns))?;
        if matches > 2 * matches_max {
            width_ns = round(share(width_ns, matches_max, matches));
        }
        // Where times are whole seconds, a shorter slice has all records of a second or none.
        if width_ns < SECOND_NS && width_ns < bucket_ns {
            let (found, expected) = (
                counter.count(&Predicate::All, &of_width(width_ns))?,
                share(records, width_ns, bucket_ns),
            );
            if found > 4 * expected.max(records_max) || 16 * found < expected {
                width_ns = SECOND_NS.min(bucket_ns);
            }
        }
        Ok(Slice { time: of_width(width_ns), bucket })
    }
}

/// The number above `low` and up to `high` that ends in the most zero bits.
fn roundest(low: u64, high: u64) -> u64 {
    let bits = (low ^ high).checked_ilog2().unwrap_or(0);
    high >> bits << bits
}

/// The nearest round length.
fn rounded(length_ns: u64) -> u64 {
    let unit = 1 << length_ns.checked_ilog2().unwrap_or(0).saturating_sub(LENGTH_BITS);
    length_ns.saturating_add(unit / 2) / unit * unit
}

/// `whole` times `part / of`, and at most `whole`.
fn share(whole: u64, part: u64, of: u64) -> u64 {
    if part >= of { whole } else { (u128::from(whole) * u128::from(part) / u128::from(of)) as u64 }
}
