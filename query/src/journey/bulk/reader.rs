//! Reads what bulk stitching needs from a snapshot, and adds up what could not be read.

use std::cell::RefCell;

use needle_storage::model::{Record, RecordId};
use needle_storage::{Coverage, ReadError, RecordPlace, Snapshot};

use crate::journey;
use crate::journey::neighbors::NeighborReader;

/// What many journeys are read from.
pub(crate) trait BulkReader: NeighborReader {
    fn snapshot(&self) -> &Snapshot;
    /// Records from this id on are left out.
    fn until(&self) -> RecordId;
    /// The memory for the ids of the records of one period.
    fn graph_bytes_max(&self) -> usize;
}

/// A reader, and the coverage of its reads so far.
pub(super) struct Reading<'a, R> {
    pub(super) reader: &'a R,
    coverage: RefCell<Coverage>,
    /// The number of journeys that reached a limit, and the limit of the first.
    cut: RefCell<(usize, String)>,
}

impl<'a, R: BulkReader> Reading<'a, R> {
    pub(super) fn new(reader: &'a R) -> Reading<'a, R> {
        Reading { reader, coverage: RefCell::default(), cut: RefCell::default() }
    }

    pub(super) fn check(&self) -> Result<(), ReadError> {
        if self.reader.is_cancelled() { Err(ReadError::Cancelled) } else { Ok(()) }
    }

    pub(super) fn cover(&self, coverage: Coverage) {
        self.coverage.borrow_mut().include(coverage);
    }

    /// Notes that a journey reached a limit.
    pub(super) fn note_limit(&self, limit: &str) {
        let (count, first) = &mut *self.cut.borrow_mut();
        *count += 1;
        if first.is_empty() || limit < first.as_str() {
            limit.clone_into(first);
        }
    }

    pub(super) fn finish(self) -> Coverage {
        let (mut coverage, (count, first)) = (self.coverage.into_inner(), self.cut.into_inner());
        match count {
            0 => {}
            1 => coverage.failures.push(format!("1 journey is partial: {first}")),
            _ => coverage.failures.push(format!("{count} journeys are partial, such as: {first}")),
        }
        coverage
    }

    /// Runs a read that ends early if `is_enough` says so. False if it did.
    pub(super) fn unless(
        &self,
        is_enough: &dyn Fn() -> bool,
        read: impl FnOnce(&Snapshot, &dyn Fn() -> bool) -> Result<Coverage, ReadError>,
    ) -> Result<bool, ReadError> {
        match read(self.reader.snapshot(), &|| is_enough() || self.reader.is_cancelled()) {
            Ok(coverage) => self.cover(coverage),
            Err(ReadError::Cancelled) => self.check()?,
        }
        Ok(!is_enough())
    }

    /// Passes the outline at each place to `take`, with the number that stands beside the place.
    pub(super) fn outlines(
        &self,
        mut wanted: Vec<(RecordPlace, usize)>,
        mut take: impl FnMut(usize, Record, RecordPlace),
    ) -> Result<(), ReadError> {
        wanted.sort_unstable();
        let runs: Vec<&[_]> = wanted.chunk_by(|one, other| one.0 == other.0).collect();
        let places: Vec<RecordPlace> = runs.iter().map(|run| run[0].0).collect();
        self.unless(&|| false, |snapshot, cancelled| {
            snapshot.outlines_at(&places, journey::projection(0), cancelled, &mut |at, record| {
                let (place, first) = runs[at][0];
                runs[at][1..].iter().for_each(|(_, other)| take(*other, record.clone(), place));
                take(first, record, place);
            })
        })?;
        Ok(())
    }
}
