//! Chooses slices of time whose requests stand for a period. Shards are sorted by time, so a slice
//! costs its own size, and a sample by ids would read everything.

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
/// A record of a slice costs so many of a whole period, because its ids are looked up.
const SLICED_COST: u64 = 3;
/// An id is looked for in the time of so many slices before its own.
const SLICES_BEFORE: i64 = 12;
const LOOK_BACK_MAX_NS: i64 = 10_000_000_000;
/// The fraction of the golden ratio. Its multiples place the slices, so that no periodic job is in
/// all of them or in none.
const GOLDEN: f64 = 0.618_033_988_749_895;

/// Divides a period into buckets, and takes one slice of each.
#[derive(Debug)]
pub(super) struct Slicer {
    period: Range<UnixNanos>,
    pub(super) buckets: u64,
    /// For one slice.
    records_max: u64,
}

/// Reads what a slice has, without stitching it.
pub(super) struct Counter<'a, R> {
    pub(super) reader: &'a R,
    pub(super) coverage: &'a mut Coverage,
}

impl<R: BulkReader> Counter<'_, R> {
    pub(super) fn count(
        &mut self,
        predicate: &Predicate,
        time: &Range<u64>,
    ) -> Result<u64, ReadError> {
        let (start, end) = (Some(UnixNanos(time.start)), Some(UnixNanos(time.end)));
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
    /// A period with at most `records_max` records is one slice.
    pub(super) fn new(
        counter: &mut Counter<'_, impl BulkReader>,
        period: Range<UnixNanos>,
        (buckets, records_max): (u64, u64),
    ) -> Result<Slicer, ReadError> {
        let records = counter.count(&Predicate::All, &(period.start.0..period.end.0))?;
        let buckets = if records <= records_max { 1 } else { buckets };
        Ok(Slicer { period, buckets, records_max: (records_max / SLICED_COST / buckets).max(1) })
    }

    /// The slice of a bucket, and how many times as long the bucket is. The journey of a match has
    /// about `records_per_match` records.
    pub(super) fn slice(
        &self,
        counter: &mut Counter<'_, impl BulkReader>,
        number: u64,
        (predicate, records_per_match): (&Predicate, u64),
    ) -> Result<(Range<UnixNanos>, f32), ReadError> {
        if self.buckets == 1 {
            return Ok((self.period.clone(), 1.0));
        }
        let length = self.period.end.0 - self.period.start.0;
        let border = |number: u64| self.period.start.0 + share(length, number, self.buckets);
        let bucket = border(number)..border(number + 1);
        let bucket_ns = bucket.end - bucket.start;
        let of_width = |width_ns: u64| {
            let place = (bucket_ns - width_ns) as f64 * ((number + 1) as f64 * GOLDEN).fract();
            let start = bucket.start + (place as u64).min(bucket_ns - width_ns);
            start..start + width_ns
        };
        let records = counter.count(&Predicate::All, &bucket)?;
        let is_filtered = !matches!(predicate, Predicate::All);
        let tested_max = self.records_max * if is_filtered { TESTED_PER_STITCHED } else { 1 };
        let mut width_ns = share(bucket_ns, tested_max, records);
        let matches_max = (self.records_max / records_per_match).max(1);
        let matches = counter.count(predicate, &of_width(width_ns))?;
        if matches > 2 * matches_max {
            width_ns = share(width_ns, matches_max, matches);
        }
        // Where times are whole seconds, a shorter slice has all records of a second or none.
        if width_ns < SECOND_NS && width_ns < bucket_ns {
            let (found, expected) = (
                counter.count(&Predicate::All, &of_width(width_ns))?,
                share(records, width_ns, bucket_ns),
            );
            if found > 4 * expected.max(self.records_max) || 16 * found < expected {
                width_ns = SECOND_NS.min(bucket_ns);
            }
        }
        let slice = of_width(width_ns);
        let weight = bucket_ns as f32 / width_ns.max(1) as f32;
        Ok((UnixNanos(slice.start)..UnixNanos(slice.end), weight))
    }
}

/// `whole` times `part / of`, and at most `whole`.
fn share(whole: u64, part: u64, of: u64) -> u64 {
    if part >= of { whole } else { (u128::from(whole) * u128::from(part) / u128::from(of)) as u64 }
}
