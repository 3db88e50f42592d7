//! Reads the requests of a slice. The next query reuses them, unless one has got a further record.

use std::ops::Range;
use std::sync::Arc;

use needle_sql::steps::Seeds;
use needle_storage::model::{RecordId, UnixNanos};
use needle_storage::predicate::Predicate;
use needle_storage::{Coverage, ReadError, ReusableResult, ReusableResults};

use super::causes::Names;
use super::requests::{ARRIVAL_NS, Read, RequestReader};
use super::slices::Slice;
use crate::journey::bulk::BulkReader;

/// The requests whose first match is in a slice. So a long one is not more likely.
#[derive(Clone)]
pub(super) struct SliceRequests {
    pub(super) requests: Vec<Read>,
    /// The records of all journeys that were read, and the matches that have led to them.
    pub(super) records: u64,
    pub(super) matches: u64,
    names: Names,
    coverage: Coverage,
    /// The records of the requests that are new errors. A visit prefers these to its other errors.
    new_errors: Vec<RecordId>,
    /// From this time on, no request is arriving.
    settled_at: UnixNanos,
    is_settled: bool,
}

impl ReusableResult for SliceRequests {
    const CHECKED_ROWS_MAX: u64 = 500_000;

    fn bytes(&self) -> Option<usize> {
        let of_requests = self.requests.iter().map(|it| size_of::<Read>() + it.request.bytes());
        let bytes = self.names.bytes() + of_requests.sum::<usize>();
        (self.is_settled && self.coverage.failures.is_empty()).then_some(bytes)
    }
}

impl<R: BulkReader> RequestReader<'_, R> {
    /// The requests of a slice, with the names of this reader.
    pub(super) fn of_slice(
        &mut self,
        slice: &Slice,
        known: &ReusableResults<'_>,
    ) -> Result<SliceRequests, ReadError> {
        let is_sample = slice.weight() > 1.0;
        let fits = |known: &SliceRequests| {
            known.settled_at <= self.now && known.new_errors == self.new_errors_of(&known.requests)
        };
        let compute = |snapshot| {
            let reader = self.reader.on_snapshot(snapshot);
            self.beside(&reader).read_slice(&slice.time, is_sample)
        };
        let cancelled = || self.reader.is_cancelled();
        let found = known.get_or_compute((&slice.time, is_sample), fits, compute, &cancelled)?;
        let mut found = Arc::unwrap_or_clone(found);

        // Shards may have been added or merged since a complete result was read.
        let mut coverage = std::mem::take(&mut found.coverage);
        if coverage.failures.is_empty() {
            coverage.shards_searched = self.reader.snapshot().shard_count();
        }
        self.coverage.include(coverage);

        let renamed = self.names.add_all(&found.names);
        found.requests.iter_mut().for_each(|read| read.request.rename(&renamed));
        Ok(found)
    }

    fn read_slice(
        mut self,
        time: &Range<UnixNanos>,
        is_sample: bool,
    ) -> Result<SliceRequests, ReadError> {
        let predicate = self.predicate;
        let mut seeds =
            Seeds { predicate: predicate.clone(), start: Some(time.start), end: Some(time.end) };
        let mut requests = self.without_ids(&seeds)?;

        let mut matches = 0;
        if is_sample {
            (seeds.predicate, matches) = self.counter().first_matches(predicate, time)?;
        }
        let earliest =
            if matches!(predicate, Predicate::All) { time.start } else { UnixNanos::MIN };
        let journeys = self.journeys(&seeds, earliest)?;
        let records = journeys.iter().map(|read| read.request.records.len() as u64).sum();
        matches += journeys.iter().filter(|_| !is_sample).map(|read| read.matches).sum::<u64>();
        requests.extend(journeys.into_iter().filter(|read| time.contains(&read.request.time)));
        requests.shrink_to_fit();
        requests.iter_mut().for_each(|read| read.request.shrink());

        let end = requests.iter().map(|read| read.end).fold(time.end, Ord::max);
        let settled_at = end.saturating_add_signed(ARRIVAL_NS.cast_signed());
        Ok(SliceRequests {
            new_errors: self.new_errors_of(&requests),
            requests,
            records,
            matches,
            names: self.names,
            coverage: self.coverage,
            settled_at,
            is_settled: settled_at <= self.now,
        })
    }

    fn new_errors_of(&self, requests: &[Read]) -> Vec<RecordId> {
        let records = requests.iter().flat_map(|read| &read.request.records);
        records.copied().filter(|record| self.new_errors.contains(record)).collect()
    }
}
