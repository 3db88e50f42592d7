//! Reads the batches and shards of a scan on several threads.
//!
//! The result of a scan is a *total*. Another thread reads a source into a *part*, which is merged
//! into the total in the order of the sources.

use std::cell::Cell;
use std::cmp::Reverse;
use std::time::{Duration, Instant};

use super::scan::{RowSink, Scan, ScanError, ScanOrder, live};
use super::{Coverage, CoveredTime, ReadError, Snapshot};
use crate::model::UnixNanos;
use crate::predicate::{Predicate, RequiredColumns};
use crate::read::record_place::RecordSource;
use crate::scan_threads;

/// A scan reads so long by itself before it starts threads, which most scans do not need.
const ALONE_MAX: Duration = if cfg!(test) { Duration::ZERO } else { Duration::from_millis(2) };

/// The result of a scan so far.
pub(super) trait Total {
    /// The result of one source.
    type Part: Clone + Send + Sync;

    /// Whether a source with records between two times is needed. Once false, it stays so.
    fn needs(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool;
    fn empty_part(&self) -> Self::Part;
    /// The approximate memory of a part; none if it has reached a limit and cannot be merged.
    fn bytes_of(part: &Self::Part) -> Option<usize>;
    fn merge(&mut self, part: Self::Part);
}

/// Reads a source into a total or a part, until the last argument cancels it.
type Read<'a, T> =
    dyn Fn(RecordSource, &mut T, &dyn Fn() -> bool) -> Result<(), ScanError> + Sync + 'a;

impl Snapshot {
    /// The same records, which scans read on the caller's thread only. They then call `cancelled`
    /// for each piece of their work, so the caller can bound that.
    pub fn on_one_thread(&self) -> Snapshot {
        Snapshot { is_on_one_thread: true, ..self.clone() }
    }

    /// The same records, of which a scan reads the newest first. At the deadline it stops if it has
    /// finished a batch or a shard, and its coverage has the time that it has read.
    pub fn until(&self, deadline: Option<Instant>) -> Snapshot {
        Snapshot { deadline, ..self.clone() }
    }

    /// Passes all matching rows to a sink.
    pub(super) fn sweep<T: Total<Part: RowSink> + RowSink>(
        &self,
        predicate: &Predicate,
        columns: RequiredColumns,
        cancelled: &dyn Fn() -> bool,
        total: &mut T,
    ) -> Result<Coverage, ReadError> {
        match self.derivation.as_deref() {
            Some(rows) => self.sweep_derived(rows, predicate, &columns, cancelled, total),
            None => self.sweep_stored(predicate, columns, cancelled, total),
        }
    }

    pub(super) fn sweep_stored<T: Total<Part: RowSink> + RowSink>(
        &self,
        predicate: &Predicate,
        columns: RequiredColumns,
        cancelled: &dyn Fn() -> bool,
        total: &mut T,
    ) -> Result<Coverage, ReadError> {
        let scan = Scan::new(predicate, columns, &self.tombstones, ScanOrder::Whole);
        let mut coverage = self.coverage_of_parts();
        self.scan_sources(&scan, &self.sources_of(predicate), cancelled, total, &mut coverage)?;
        Ok(coverage)
    }

    /// The same on this thread only, for few rows.
    pub(super) fn sweep_alone(
        &self,
        predicate: &Predicate,
        columns: RequiredColumns,
        cancelled: &dyn Fn() -> bool,
        sink: &mut dyn RowSink,
    ) -> Result<Coverage, ReadError> {
        let scan = Scan::new(predicate, columns, &self.tombstones, ScanOrder::Whole);
        let mut coverage = self.coverage_of_parts();
        for source in self.sources_of(predicate) {
            self.note(&mut coverage, source, self.scan_source(&scan, source, sink, cancelled))?;
        }
        Ok(coverage)
    }

    /// The batches in memory, and the shards with records that may match.
    pub(super) fn sources_of(&self, predicate: &Predicate) -> Vec<RecordSource> {
        let shards = self.shards_that_may_match(predicate).into_iter().map(RecordSource::Shard);
        let mut all: Vec<_> =
            (0..self.batches.len()).map(RecordSource::Memory).chain(shards).collect();
        if self.deadline.is_some() {
            all.sort_by_key(|source| Reverse(self.bounds_of(*source).1));
        }
        all
    }

    /// The earliest and the latest time of a source.
    pub(super) fn bounds_of(&self, source: RecordSource) -> (UnixNanos, UnixNanos) {
        match source {
            RecordSource::Memory(at) => (self.batches[at].time_min, self.batches[at].time_max),
            RecordSource::Shard(at) => (self.shards[at].time_min, self.shards[at].time_max),
        }
    }

    /// Passes the matching rows of some sources to a sink. Their failures go into the coverage.
    pub(super) fn scan_sources<T: Total<Part: RowSink> + RowSink>(
        &self,
        scan: &Scan<'_>,
        sources: &[RecordSource],
        cancelled: &dyn Fn() -> bool,
        total: &mut T,
        coverage: &mut Coverage,
    ) -> Result<(), ReadError> {
        let reads: (&Read<'_, T>, &Read<'_, T::Part>) = (
            &|source, total, cancelled| self.scan_source(scan, source, total, cancelled),
            &|source, part, cancelled| self.scan_source(scan, source, part, cancelled),
        );
        self.read_sources((sources, scan.sweep), reads, cancelled, total, coverage)
    }

    fn scan_source(
        &self,
        scan: &Scan<'_>,
        source: RecordSource,
        sink: &mut dyn RowSink,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(), ScanError> {
        let (time_min, time_max) = self.bounds_of(source);
        if cancelled() {
            return Err(ScanError::Cancelled);
        } else if !sink.wants(time_min, time_max) {
            return Ok(());
        }
        sink.begin(source);
        match source {
            RecordSource::Memory(at) => {
                live(&self.batches[at], &self.tombstones, scan.predicate, cancelled, sink)
                    .map_err(|ReadError::Cancelled| ScanError::Cancelled)
            }
            RecordSource::Shard(at) => scan.shard(&self.cache, &self.shards[at], sink, cancelled),
        }
    }

    /// Reads some sources into a total, up to the deadline. They are in the order of the scan.
    pub(super) fn read_sources<T: Total>(
        &self,
        (sources, order): (&[RecordSource], ScanOrder),
        reads: (&Read<'_, T>, &Read<'_, T::Part>),
        cancelled: &dyn Fn() -> bool,
        total: &mut T,
        coverage: &mut Coverage,
    ) -> Result<(), ReadError> {
        let sources = self.needed(sources, total);
        let (current, is_late) = (Cell::new(0), Cell::new(false));
        let stops = || {
            let deadline = self.deadline.filter(|_| current.get() > 0);
            is_late.set(deadline.is_some_and(|deadline| Instant::now() >= deadline));
            cancelled() || is_late.get()
        };
        let read = self.read_each(&sources, reads, &stops, total, &mut |at, outcome| {
            self.note(coverage, sources[at], outcome)?;
            current.set(at + 1);
            Ok(())
        });
        if read.is_ok() || !is_late.get() || cancelled() {
            return read;
        }
        let unread = self.needed(&sources[current.get()..], total);
        coverage.shards_searched = coverage.shards_searched.saturating_sub(
            unread.iter().filter(|it| matches!(it, RecordSource::Shard(_))).count(),
        );
        coverage.covered = unread.first().map(|next| match (order, self.bounds_of(*next)) {
            (ScanOrder::Oldest, (time_min, _)) => CoveredTime::Until(time_min),
            (_, (_, time_max)) => CoveredTime::From(time_max.saturating_add_signed(1)),
        });
        Ok(())
    }

    fn needed(&self, sources: &[RecordSource], total: &mut impl Total) -> Vec<RecordSource> {
        sources.iter().copied().filter(|source| self.is_needed(*source, total)).collect()
    }

    fn is_needed(&self, source: RecordSource, total: &mut impl Total) -> bool {
        let (time_min, time_max) = self.bounds_of(source);
        total.needs(time_min, time_max)
    }

    /// Reads each source directly or through a part, and passes its place and outcome to `done`.
    fn read_each<T: Total>(
        &self,
        sources: &[RecordSource],
        (read, read_part): (&Read<'_, T>, &Read<'_, T::Part>),
        cancelled: &dyn Fn() -> bool,
        total: &mut T,
        done: &mut dyn FnMut(usize, Result<(), ScanError>) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        let (began, mut rest) = (Instant::now(), 0..sources.len());
        while self.is_on_one_thread || began.elapsed() < ALONE_MAX {
            let Some(at) = rest.next() else { return Ok(()) };
            done(at, read(sources[at], total, cancelled))?;
        }
        let rest: Vec<usize> = rest.filter(|at| self.is_needed(sources[*at], total)).collect();
        let empty = total.empty_part();
        let prepare = |job: usize, has_ended: &dyn Fn() -> bool| {
            let mut part = empty.clone();
            let outcome = read_part(sources[rest[job]], &mut part, has_ended);
            T::bytes_of(&part).map(|bytes| ((part, outcome), bytes))
        };
        scan_threads::in_order(rest.len(), cancelled, &prepare, &mut |job, prepared| {
            let source = sources[rest[job]];
            let outcome = match prepared {
                _ if cancelled() => Err(ScanError::Cancelled),
                // One thread would not have read it, nor seen that it is damaged.
                _ if !self.is_needed(source, total) => Ok(()),
                Some((part, outcome)) => {
                    total.merge(part);
                    outcome
                }
                None => read(source, total, cancelled),
            };
            done(rest[job], outcome)
        })
    }

    fn note(
        &self,
        coverage: &mut Coverage,
        source: RecordSource,
        outcome: Result<(), ScanError>,
    ) -> Result<(), ReadError> {
        match source {
            RecordSource::Shard(at) => coverage.note(&self.shards[at], outcome),
            RecordSource::Memory(_) => outcome.map_err(|_| ReadError::Cancelled),
        }
    }
}
