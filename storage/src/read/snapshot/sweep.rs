//! Reads the *sources* of a scan, which are batches and segments, on several threads.
//!
//! The result of a scan is a *total*. Another thread reads a source into a *part*, which is merged
//! into the total in the order of the sources.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::time::Instant;

use super::scan::batch::{Batch, Selection};
use super::scan::large_pages::read_ahead;
use super::scan::recording::Recording;
use super::scan::segments::Candidates;
use super::scan::source::Source;
use super::scan::{RowSink, Scan, ScanError, ScanOrder, live, matches_all};
use super::shared::batch_read::BatchRead;
use super::shared::{Remainder, Sharing};
use super::{Coverage, CoveredTime, ReadError, Snapshot};
use crate::memtable::Extent;
use crate::model::UnixNanos;
use crate::model::field_stats::FieldCounts;
use crate::model::record_place::RecordSource;
use crate::predicate::{Predicate, RequiredColumns};
use crate::read::snapshot::scan::failures::{note_batch, note_shard};
use crate::read::table::ScanPartition;
use crate::scan_threads::{self, ALONE_MAX};
use crate::shard::ShardMeta;

/// A scan reads the directories of at most so many compound shards at a time. One that may stop
/// early begins with one, and goes on in steps of this factor.
const WAVE_COMPOUNDS_MAX: usize = if cfg!(test) { 2 } else { 64 };
const WAVE_GROWTH: usize = 4;

/// Returns the counts of the fields of a shard, if it has them.
pub(super) type CountFields<'a> = dyn Fn() -> Option<FieldCounts> + 'a;

/// The result of a scan so far.
pub(super) trait Total {
    /// The result of one source.
    type Part: Clone + Send + Sync;

    /// Whether a source with records between two times is needed. Once false, it stays so.
    fn needs(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool;
    /// Accepts all records of a compound shard by the counts of their fields. False if its segments
    /// must be read.
    fn take_compound(&mut self, _shard: &ShardMeta, _fields: &CountFields<'_>) -> bool {
        false
    }
    /// Whether the scan may stop at its deadline when it has covered this time.
    fn may_stop_with(&self, _covered: CoveredTime) -> bool {
        true
    }
    fn empty_part(&self) -> Self::Part;
    /// The approximate memory of a part; none if it has reached a limit and cannot be merged.
    fn bytes_of(part: &Self::Part) -> Option<usize>;
    fn merge(&mut self, part: Self::Part);
}

/// A sink that cannot be split. Other threads record their calls, and it receives them in order.
pub(super) trait ReplayedSink: RowSink {
    /// An empty recording that wants the same rows.
    fn recording(&self) -> Recording;
}

impl<S: ReplayedSink> Total for S {
    type Part = Recording;

    fn needs(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.wants(time_min, time_max)
    }

    fn empty_part(&self) -> Recording {
        self.recording()
    }

    fn bytes_of(part: &Recording) -> Option<usize> {
        Some(part.bytes)
    }

    fn merge(&mut self, part: Recording) {
        part.replay(self);
    }
}

/// Reads a source into a total or a part, until the last argument cancels it.
type Read<'a, T> = dyn Fn(&Source, &mut T, &dyn Fn() -> bool) -> Result<(), ScanError> + Sync + 'a;

/// The total of a scan, and how other nodes can contribute to it.
pub(super) type Target<'a, T> = (&'a mut T, Option<&'a Sharing<'a, T>>);

/// Reads sources on this node. Returns those that remain at the deadline.
type ReadHere<'a, T> = dyn FnMut(Vec<Source>, &mut T) -> Result<Vec<Source>, ReadError> + 'a;

impl Source {
    fn is_needed(&self, total: &mut impl Total) -> bool {
        let (time_min, time_max) = self.bounds();
        total.needs(time_min, time_max)
    }
}

/// Which sources a scan reads.
pub(super) struct Sources<'a> {
    pub(super) predicate: &'a Predicate,
    pub(super) candidates: Candidates,
    pub(super) share: ScanPartition,
    pub(super) order: ScanOrder,
}

impl Sources<'_> {
    fn is_in_share(&self, source: &Source) -> bool {
        let number = match source.place() {
            RecordSource::Memory(at) => at,
            RecordSource::Shard(shard, segment) => shard + usize::from(segment),
        };
        number % self.share.of == self.share.number
    }
}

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
        (total, sharing): Target<'_, T>,
    ) -> Result<Coverage, ReadError> {
        match self.derivation.as_deref() {
            Some(rows) => self.sweep_derived(rows, predicate, &columns, cancelled, total),
            None => self.sweep_stored(predicate, columns, cancelled, (total, sharing)),
        }
    }

    pub(super) fn sweep_stored<T: Total<Part: RowSink> + RowSink>(
        &self,
        predicate: &Predicate,
        columns: RequiredColumns,
        cancelled: &dyn Fn() -> bool,
        target: Target<'_, T>,
    ) -> Result<Coverage, ReadError> {
        let scan = self.scan_of(predicate, columns, ScanOrder::Whole);
        let mut coverage = self.coverage_of_parts();
        self.scan_sources(&scan, &self.sources_of(&scan), cancelled, target, &mut coverage)?;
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
        let scan = Scan::new(predicate, columns, &self.hidden, ScanOrder::Whole);
        let mut coverage = self.coverage_of_parts();
        let candidates = self.candidates(predicate.required_keys().as_deref());
        let may_match = |it: &Extent| predicate.may_match_between(it.time_min, it.time_max);
        let segments = self.segments(&candidates, may_match, &mut coverage)?;
        let segments = segments.into_iter().map(Source::Segment);
        let (in_log, here) =
            self.memory_sources().partition::<Vec<_>, _>(|it| self.is_asked_for(it));
        self.scan_in_log(&scan, &in_log, cancelled, sink, &mut coverage)?;
        for source in here.into_iter().chain(segments) {
            note(&mut coverage, &source, self.scan_source(&scan, &source, sink, cancelled))?;
        }
        Ok(coverage)
    }

    /// The batches in memory, and the shards with records that may match.
    pub(super) fn sources<'a>(&self, predicate: &'a Predicate, order: ScanOrder) -> Sources<'a> {
        let candidates = self.candidates(predicate.required_keys().as_deref());
        let share = ScanPartition { number: 0, of: 1 };
        Sources { predicate, candidates, share, order }
    }

    pub(super) fn sources_of<'a>(&self, scan: &Scan<'a>) -> Sources<'a> {
        self.sources(scan.predicate, scan.sweep)
    }

    fn memory_sources(&self) -> impl Iterator<Item = Source> {
        self.batches.iter().enumerate().map(|(at, batch)| Source::Memory(at, batch.clone()))
    }

    /// Passes the matching rows of some sources to a sink. Their failures go into the coverage.
    pub(super) fn scan_sources<T: Total<Part: RowSink> + RowSink>(
        &self,
        scan: &Scan<'_>,
        sources: &Sources<'_>,
        cancelled: &dyn Fn() -> bool,
        (total, sharing): Target<'_, T>,
        coverage: &mut Coverage,
    ) -> Result<(), ReadError> {
        if sharing.is_none() {
            self.scan_batches_of_others(scan, sources, cancelled, total, coverage)?;
        }
        let reads: (&Read<'_, T>, &Read<'_, T::Part>) = (
            &|source, total, cancelled| self.scan_source(scan, source, total, cancelled),
            &|source, part, cancelled| self.scan_source(scan, source, part, cancelled),
        );
        self.read_sources(sources, reads, cancelled, (total, sharing), coverage)
    }

    /// Passes the matching rows that other nodes hold to the sink of a scan that is not shared.
    pub(super) fn scan_batches_of_others(
        &self,
        scan: &Scan<'_>,
        sources: &Sources<'_>,
        cancelled: &dyn Fn() -> bool,
        sink: &mut dyn RowSink,
        coverage: &mut Coverage,
    ) -> Result<(), ReadError> {
        let mut in_log: Vec<Source> = self.memory_sources().collect();
        in_log.retain(|source| self.is_asked_for(source) && sources.is_in_share(source));
        self.scan_in_log(scan, &in_log, cancelled, sink, coverage)
    }

    /// Whether a scan that is not shared asks another node for the rows of a source.
    fn is_asked_for(&self, source: &Source) -> bool {
        !self.is_part && matches!(source, Source::Memory(_, Batch::InLog(_)))
    }

    fn scan_in_log(
        &self,
        scan: &Scan<'_>,
        sources: &[Source],
        cancelled: &dyn Fn() -> bool,
        sink: &mut dyn RowSink,
        coverage: &mut Coverage,
    ) -> Result<(), ReadError> {
        let wanted = sources.iter().filter_map(|source| {
            let (Source::Memory(number, batch), (min, max)) = (source, source.bounds()) else {
                return None;
            };
            (batch.may_match(scan.predicate) && sink.wants(min, max)).then_some(*number)
        });
        let selection = Selection::Matching(Cow::Borrowed(scan.predicate));
        let read = BatchRead { batches: wanted.collect(), selection, columns: Some(&scan.columns) };
        self.read_batches(&read, cancelled, coverage, &mut |number, view, rows, numbers| {
            sink.begin(RecordSource::Memory(number));
            sink.take(view, rows, numbers);
        })
    }

    pub(super) fn scan_source(
        &self,
        scan: &Scan<'_>,
        source: &Source,
        sink: &mut dyn RowSink,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(), ScanError> {
        let (time_min, time_max) = source.bounds();
        if cancelled() {
            return Err(ScanError::Cancelled);
        } else if !sink.wants(time_min, time_max) {
            return Ok(());
        }
        sink.begin(source.place());
        match source {
            Source::Memory(_, batch) => self.load(batch)?.map_or(Ok(()), |batch| {
                live(&batch, &self.hidden, scan.predicate, cancelled, sink)
                    .map_err(|ReadError::Cancelled| ScanError::Cancelled)
            }),
            Source::Segment(segment) => scan.shard(self, &segment.meta, sink, cancelled),
        }
    }

    /// Reads some sources into a total, up to the deadline. It reads them in *waves*, each of which
    /// begins with the directories of its compound shards. Without sharing, the caller reads the
    /// batches of other nodes.
    pub(super) fn read_sources<T: Total>(
        &self,
        sources: &Sources<'_>,
        reads: (&Read<'_, T>, &Read<'_, T::Part>),
        cancelled: &dyn Fn() -> bool,
        (total, sharing): Target<'_, T>,
        coverage: &mut Coverage,
    ) -> Result<(), ReadError> {
        let mut listed = self.listed(sources, total);
        listed.retain(|source| sharing.is_some() || !self.is_asked_for(source));
        let mut rest = listed.into_iter();
        let may_stop = Cell::new(false);
        let is_late = Cell::new(false);
        let stops = || {
            let deadline = self.deadline.filter(|_| may_stop.get());
            is_late.set(deadline.is_some_and(|deadline| Instant::now() >= deadline));
            cancelled() || is_late.get()
        };
        let mut compounds = if sources.order == ScanOrder::Whole { WAVE_COMPOUNDS_MAX } else { 1 };
        let running = self.running_scan();
        let rows_of = |sources: &[Source]| sources.iter().map(Source::stored_rows).sum::<u64>();
        while rest.len() > 0 {
            let wave = next_wave(&mut rest, compounds, total);
            let wave = self.with_segments(wave, sources, cancelled, total, coverage)?;
            let later_rows = rows_of(rest.as_slice()) / sources.share.of as u64;
            let next_of_rest = rest.as_slice().first();
            let mut read_here = |mut own: Vec<Source>, total: &mut T| {
                running.set_unread(rows_of(&own) + later_rows);
                // A page must reach beyond its cursor, or the next page would be the same.
                let is_required = |source: &Source| {
                    covered_without([source].into_iter(), sources.order)
                        .is_some_and(|covered| !total.may_stop_with(covered))
                };
                let required = match next_of_rest.is_some_and(is_required) {
                    true => usize::MAX,
                    false => own.partition_point(is_required),
                };
                let mut finished = 0;
                let read = self.read_each(&own, reads, &stops, total, &mut |at, outcome| {
                    note(coverage, &own[at], outcome)?;
                    running.add_read(own[at].stored_rows());
                    finished = at + 1;
                    may_stop.set(may_stop.get() || finished >= required);
                    Ok(())
                });
                match read {
                    Err(_) if is_late.get() && !cancelled() => Ok(own.split_off(finished)),
                    read => read.map(|()| Vec::new()),
                }
            };
            let unread = match sharing.filter(|_| self.peers.is_some()) {
                Some(it) => {
                    self.read_shared(wave, sources.order, &stops, (total, it), &mut read_here)
                }
                None => read_here(wave, total),
            }?;
            if !unread.is_empty() {
                let unread = unread.iter().chain(rest.as_slice());
                note_unread(unread.filter(|it| it.is_needed(total)), sources.order, coverage);
                return Ok(());
            }
            compounds = (compounds * WAVE_GROWTH).min(WAVE_COMPOUNDS_MAX);
        }
        Ok(())
    }

    /// Reads a wave together with other nodes. Returns the sources that remain at the deadline.
    fn read_shared<T: Total>(
        &self,
        mut wave: Vec<Source>,
        order: ScanOrder,
        stops: &dyn Fn() -> bool,
        (total, sharing): (&mut T, &Sharing<'_, T>),
        read_here: &mut ReadHere<'_, T>,
    ) -> Result<Vec<Source>, ReadError> {
        let mut read_together = |sources: Vec<Source>, total: &mut T, is_shared: bool| {
            let (own, parts) =
                if is_shared { self.share(sources, sharing) } else { (sources, Vec::new()) };
            let mut unread = read_here(own, total)?;
            for part in parts {
                let Remainder { late, mut unanswered } = sharing.finish(part, stops, total);
                unread.extend(late);
                if !unanswered.is_empty() {
                    self.sort(&mut unanswered, order);
                    unread.extend(read_here(unanswered, total)?);
                }
            }
            Ok(unread)
        };
        // Most searches find enough in the batches before their first segment, or in that.
        if order != ScanOrder::Whole
            && let Some(batches) = wave.iter().position(|source| source.segment().is_some())
        {
            let mut later = wave.split_off(batches);
            let mut unread = read_together(wave, total, true)?;
            if unread.is_empty() {
                unread = read_together(later.drain(..1).collect(), total, false)?;
            }
            if !unread.is_empty() {
                return Ok([unread, later].concat());
            }
            later.retain(|source| source.is_needed(total));
            wave = later;
        }
        read_together(wave, total, true)
    }

    /// The needed batches and shards, in the order of the scan.
    fn listed(&self, sources: &Sources<'_>, total: &mut impl Total) -> Vec<Source> {
        let mut all: Vec<Source> = self.memory_sources().collect();
        all.retain(
            |it| matches!(it, Source::Memory(_, batch) if batch.may_match(sources.predicate)),
        );
        let total = RefCell::new(total);
        let is_needed = |&Extent { time_min, time_max, .. }: &Extent| {
            total.borrow_mut().needs(time_min, time_max)
                && sources.predicate.may_match_between(time_min, time_max)
        };
        for at in self.shards_among(&sources.candidates, is_needed) {
            if !sources.predicate.excludes_signal(self.shards[at].signal) {
                all.push(Source::Segment(self.only_segment(at)));
            }
        }
        self.sort(&mut all, sources.order);
        all
    }

    fn sort(&self, sources: &mut [Source], order: ScanOrder) {
        match order {
            ScanOrder::Oldest => sources.sort_by_key(|source| source.bounds().0),
            ScanOrder::Whole if self.deadline.is_none() => {}
            _ => sources.sort_by_key(|source| Reverse(source.bounds().1)),
        }
    }

    /// Replaces the compound shards among some sources by those of their segments that are needed.
    fn with_segments(
        &self,
        wave: Vec<Source>,
        sources: &Sources<'_>,
        cancelled: &dyn Fn() -> bool,
        total: &mut impl Total,
        coverage: &mut Coverage,
    ) -> Result<Vec<Source>, ReadError> {
        let (compounds, mut others): (Vec<_>, Vec<_>) =
            wave.into_iter().partition(Source::is_compound);
        let compounds: Vec<usize> = compounds.iter().filter_map(Source::shard).collect();
        let (mut all, mut by_keys) = (Vec::new(), HashMap::<Vec<_>, _>::new());
        self.for_each_directory(&compounds, cancelled, coverage, &mut |at, directory| {
            let (shard, Some(directory)) = (&self.shards[at], directory) else { return };
            let is_whole = sources.share.of == 1
                && self.hidden.is_empty()
                && matches_all(sources.predicate, shard.signal);
            let unpacked = || self.cache.unpacked_fields(shard, || directory.packed_fields.clone());
            let fields = || directory.fields.clone().or_else(unpacked);
            if is_whole && total.take_compound(shard, &fields) {
                return;
            }
            let mut candidates = &sources.candidates;
            if let Some(fields) = &directory.fields {
                let predicate = sources.predicate.simplify_for(fields);
                if predicate.is_nothing() {
                    return;
                }
                // `id:x` needs the id only where no record has an attribute of that name.
                if let Some(keys) = predicate.required_keys().filter(|_| !candidates.has_keys()) {
                    candidates =
                        by_keys.entry(keys).or_insert_with_key(|it| self.candidates(Some(it)));
                }
            }
            all.extend(candidates.within(at, directory).into_iter().map(Source::Segment));
        })?;
        // Compound shards have the older records.
        all.append(&mut others);
        all.retain(|source| sources.is_in_share(source) && source.is_needed(total));
        self.sort(&mut all, sources.order);
        Ok(all)
    }

    /// Reads each source directly or through a part, and passes its place and outcome to `done`.
    fn read_each<T: Total>(
        &self,
        sources: &[Source],
        (read, read_part): (&Read<'_, T>, &Read<'_, T::Part>),
        cancelled: &dyn Fn() -> bool,
        total: &mut T,
        done: &mut dyn FnMut(usize, Result<(), ScanError>) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        let (began, mut rest) = (Instant::now(), 0..sources.len());
        while self.is_on_one_thread || began.elapsed() < ALONE_MAX {
            let Some(at) = rest.next() else { return Ok(()) };
            done(at, read(&sources[at], total, cancelled))?;
        }
        let rest: Vec<usize> = rest.filter(|at| sources[*at].is_needed(total)).collect();
        let empty = total.empty_part();
        let prepare = |job: usize, has_ended: &dyn Fn() -> bool| {
            let mut part = empty.clone();
            let outcome = read_ahead(|| read_part(&sources[rest[job]], &mut part, has_ended))?;
            T::bytes_of(&part).map(|bytes| ((part, outcome), bytes))
        };
        scan_threads::in_order(rest.len(), cancelled, &prepare, &mut |job, prepared| {
            let source = &sources[rest[job]];
            let outcome = match prepared {
                _ if cancelled() => Err(ScanError::Cancelled),
                // One thread would not have read it, nor seen that it is damaged.
                _ if !source.is_needed(total) => Ok(()),
                Some((part, outcome)) => {
                    total.merge(part);
                    outcome
                }
                None => read(source, total, cancelled),
            };
            done(rest[job], outcome)
        })
    }
}

/// The next needed sources, with at most so many compound shards among them.
fn next_wave(
    rest: &mut std::vec::IntoIter<Source>,
    mut compounds: usize,
    total: &mut impl Total,
) -> Vec<Source> {
    let mut wave = Vec::new();
    while compounds > 0
        && let Some(source) = rest.next()
    {
        if source.is_needed(total) {
            compounds -= usize::from(source.is_compound());
            wave.push(source);
        }
    }
    wave
}

fn note(
    coverage: &mut Coverage,
    source: &Source,
    outcome: Result<(), ScanError>,
) -> Result<(), ReadError> {
    match source {
        Source::Segment(segment) => note_shard(coverage, &segment.meta, outcome),
        Source::Memory(..) => note_batch(coverage, outcome).map(drop),
    }
}

/// Notes the time that a scan has covered without some sources.
fn note_unread<'s>(
    unread: impl Iterator<Item = &'s Source>,
    order: ScanOrder,
    coverage: &mut Coverage,
) {
    let unread: Vec<&Source> = unread.collect();
    let shards: BTreeSet<usize> = unread.iter().filter_map(|source| source.shard()).collect();
    coverage.shards_searched = coverage.shards_searched.saturating_sub(shards.len());
    coverage.covered = covered_without(unread.into_iter(), order);
}

/// The time in which none of some sources has a record; none without sources.
fn covered_without<'s>(
    sources: impl Iterator<Item = &'s Source>,
    order: ScanOrder,
) -> Option<CoveredTime> {
    let bounds = sources.map(Source::bounds);
    match order {
        ScanOrder::Oldest => bounds.map(|(time_min, _)| time_min).min().map(CoveredTime::Until),
        _ => {
            let latest = bounds.map(|(_, time_max)| time_max).max();
            latest.map(|time| CoveredTime::From(time.saturating_add_signed(1)))
        }
    }
}
