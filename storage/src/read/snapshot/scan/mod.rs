//! Finds matching rows in one batch in memory or one shard.

pub(crate) mod batch;
mod bodies;
pub(crate) mod failures;
pub(crate) mod hidden;
pub(super) mod large_pages;
pub(crate) mod recording;
pub(crate) mod segments;
pub(crate) mod source;
mod staged_filter;
pub(crate) mod time_range;
mod unwanted_texts;

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use crate::memtable::MemBatch;
use crate::model::record_place::RecordSource;
use crate::model::{RecordsView, Signal, UnixNanos};
use crate::predicate::{
    Field, FieldTest, Predicate, RequiredColumns, TIME_COLUMNS, matching_among,
};
use crate::read::partial_cache::CachedQuestion;
use crate::read::shard_cache::ShardCache;
use crate::shard::{Page, RowRanges, ShardError, ShardMeta, ShardReader, ShardSummary};

use super::{ReadError, Snapshot};
use hidden::HiddenRows;
use staged_filter::{FilterSteps, ShardFilters, Take};

/// Why a shard could not be scanned.
pub(crate) enum ScanError {
    Cancelled,
    Unreadable(String),
}

/// What is known of a shard without reading its rows.
pub(crate) struct SummarySource<'a> {
    pub(super) signal: Signal,
    pub(super) load: &'a dyn Fn() -> Option<Arc<ShardSummary>>,
    /// Whether no row has this field. It opens the shard.
    pub(super) lacks: &'a dyn Fn(&Field) -> bool,
}

/// Receives matching rows.
pub(crate) trait RowSink {
    /// Learns where the next rows are stored.
    fn begin(&mut self, _source: RecordSource) {}
    /// Whether rows between two times are needed. The answer may depend on earlier rows.
    fn wants(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool;
    /// Counts the matching rows of a shard from its summary. False if the rows must be read.
    fn take_summary(&mut self, _shard: &SummarySource<'_>) -> bool {
        false
    }

    /// Accepts all rows of a matching shard by its metadata alone. False if the rows must be read.
    fn take_shard(&mut self, _shard: &ShardReader, _cache: &ShardCache) -> bool {
        false
    }
    /// Accepts matching rows between two times without reading them. False if the rows must be
    /// read.
    fn take_unseen(&mut self, _time_min: UnixNanos, _time_max: UnixNanos, _rows: u64) -> bool {
        false
    }
    /// Whether the time range of the rows is sufficient, so that their own times need not be read.
    fn bounds_suffice(&self, _time_min: UnixNanos, _time_max: UnixNanos) -> bool {
        false
    }
    /// Receives matching rows whose time range is sufficient.
    fn take_between(
        &mut self,
        _view: &RecordsView<'_>,
        _rows: &[u32],
        _time_min: UnixNanos,
        _time_max: UnixNanos,
    ) {
    }
    /// Receives matching rows of a view.
    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], numbers: RowNumbers<'_>);
}

/// Maps the rows of a view to the rows of their batch or shard.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RowNumbers<'a> {
    /// The same as in the view.
    Same,
    /// These.
    Of(&'a [u32]),
}

impl RowNumbers<'_> {
    /// The number of a row in its batch or shard.
    pub(super) fn of(self, row: u32) -> u32 {
        match self {
            RowNumbers::Same => row,
            RowNumbers::Of(numbers) => numbers[row as usize],
        }
    }
}

/// The order in which the pages of a shard are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ScanOrder {
    /// The latest first, a few at a time, so that the scan can stop early.
    Newest,
    /// The earliest first, a few at a time.
    Oldest,
    /// In storage order, all at once.
    Whole,
}

/// The number of pages that are read at once if a scan may stop early: few at first, then more, so
/// that the cost per read stays low.
const FIRST_PAGES: usize = 2;
const PAGES_MAX: usize = 64;
/// The rows that may match a search are kept if a shard has so many rows for each of their ranges.
const ROWS_PER_KEPT_RANGE: u64 = if cfg!(test) { 2 } else { 16 };

/// The matching rows of a batch in memory that are not hidden, ascending.
pub(super) fn matching(
    batch: &MemBatch,
    hidden: &HiddenRows,
    predicate: &Predicate,
    cancelled: &dyn Fn() -> bool,
) -> Result<Vec<u32>, ReadError> {
    if !predicate.may_match_between(batch.time_min, batch.time_max) {
        return Ok(Vec::new());
    }
    let candidates = batch.candidates(predicate);
    if candidates.is_empty() {
        return Ok(candidates);
    }
    // Fields that no record of the batch has are removed from the predicate.
    let known = predicate.looks_within().then(|| predicate.simplify_for(batch.fields()));
    let predicate = known.as_ref().unwrap_or(predicate);
    let rows = matching_among(predicate, &batch.view(), candidates, cancelled)
        .ok_or(ReadError::Cancelled)?;
    Ok(hidden.visible_in_batch(batch, rows))
}

/// Passes every matching row of a batch in memory that is not hidden to a sink.
pub(super) fn live(
    batch: &MemBatch,
    hidden: &HiddenRows,
    predicate: &Predicate,
    cancelled: &dyn Fn() -> bool,
    sink: &mut dyn RowSink,
) -> Result<(), ReadError> {
    let rows = matching(batch, hidden, predicate, cancelled)?;
    if rows.is_empty() {
        return Ok(());
    }
    let view = batch.view();
    if sink.bounds_suffice(batch.time_min, batch.time_max) {
        sink.take_between(&view, &rows, batch.time_min, batch.time_max);
    } else {
        sink.take(&view, &rows, RowNumbers::Same);
    }
    Ok(())
}

/// A scan of several shards, which threads share.
pub(super) struct Scan<'a> {
    pub(super) predicate: &'a Predicate,
    conditions: FilterSteps<'a>,
    /// The columns to read of matching rows.
    pub(super) columns: RequiredColumns,
    hidden: &'a HiddenRows,
    pub(super) sweep: ScanOrder,
    /// For each shard, the rows that may match after the earlier scans with this predicate. They
    /// serve any columns, and also a time range that cuts the shard.
    known_rows: Option<CachedQuestion>,
}

/// A scan within one shard.
struct ShardScan<'a> {
    scan: &'a Scan<'a>,
    reader: &'a ShardReader,
    filters: ShardFilters,
    cancelled: &'a dyn Fn() -> bool,
    /// The rows that were tested and do not match, if the scan keeps its known rows.
    rejected: RefCell<RowRanges>,
}

impl<'a> Scan<'a> {
    /// A scan that reads these columns of matching rows.
    pub(super) fn new(
        predicate: &'a Predicate,
        columns: RequiredColumns,
        hidden: &'a HiddenRows,
        sweep: ScanOrder,
    ) -> Scan<'a> {
        let conditions = FilterSteps::of(predicate);
        Scan { predicate, conditions, columns, hidden, sweep, known_rows: None }
    }

    pub(super) fn with_known_rows(self, known_rows: Option<CachedQuestion>) -> Scan<'a> {
        Scan { known_rows, ..self }
    }

    /// Passes every matching row of a shard to a sink, if the sink needs it and it is not hidden.
    pub(super) fn shard(
        &self,
        snapshot: &Snapshot,
        meta: &ShardMeta,
        sink: &mut dyn RowSink,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(), ScanError> {
        let cache = &*snapshot.cache;
        let may_match = self.predicate.may_match_between(meta.time_min, meta.time_max);
        if !may_match || self.predicate.excludes_signal(meta.signal) {
            return Ok(());
        }
        // A summary also counts hidden rows. If it is unreadable, the scan reports why.
        let summary = || catch_unwind(AssertUnwindSafe(|| cache.summary(meta).ok()?)).ok()?;
        let lacks = |field: &Field| {
            let present = Predicate::Field { field: field.clone(), test: FieldTest::Exists };
            let lacks = || cache.get(meta).is_ok_and(|reader| reader.known(&present).is_nothing());
            catch_unwind(AssertUnwindSafe(lacks)).unwrap_or(false)
        };
        let known = SummarySource { signal: meta.signal, load: &summary, lacks: &lacks };
        if self.hidden.is_empty() && sink.take_summary(&known) {
            return Ok(());
        }
        let known_rows = self.known_rows.as_ref().and_then(|it| it.get::<RowRanges>(meta, ()));
        if known_rows.as_ref().is_some_and(|rows| rows.is_empty()) {
            return Ok(());
        }

        let mut stopped = false;
        guarded(cache, meta, &mut |reader| {
            let is_all = matches_all(self.predicate, reader.meta.signal);
            let (may_match, filters) = match &known_rows {
                Some(rows) => (RowRanges::clone(rows), self.conditions.in_shard(&[])),
                None if is_all => (reader.all(), self.conditions.in_shard(&[])),
                None => self.conditions.begin_shard(reader, self.predicate),
            };
            let candidates = self.hidden.visible_in_shard(reader, may_match.clone())?;
            if is_all && candidates.len() == reader.meta.rows && sink.take_shard(reader, cache) {
                return Ok(());
            }
            let columns = || self.columns.clone().with_predicate(self.predicate);
            if !snapshot.may_decode(reader, &candidates, columns) {
                stopped = true;
                return Ok(());
            }
            let rejected = RefCell::default();
            let within = ShardScan { scan: self, reader, filters, cancelled, rejected };
            stopped = within.read_candidates(&candidates, sink)?;

            let rejected = within.rejected.into_inner();
            let has_learned = known_rows.is_none() || !rejected.is_empty();
            if let Some(question) = self.known_rows.as_ref().filter(|_| has_learned) {
                let left = may_match.without(&rejected);
                if left.ranges().len() as u64 * ROWS_PER_KEPT_RANGE <= meta.rows {
                    let bytes = size_of_val(left.ranges());
                    question.put(meta, (), Arc::new(left), bytes);
                }
            }
            Ok(())
        })?;
        if stopped { Err(ScanError::Cancelled) } else { Ok(()) }
    }
}

impl ShardScan<'_> {
    /// Reads the pages of some rows in the order of the scan. Returns whether the query was
    /// cancelled.
    fn read_candidates(
        &self,
        candidates: &RowRanges,
        sink: &mut dyn RowSink,
    ) -> Result<bool, ShardError> {
        let Scan { predicate, sweep, .. } = *self.scan;
        let may_match = |page: &&Page| predicate.may_match_between(page.time_min, page.time_max);
        let mut pages = Vec::from_iter(self.reader.pages().iter().filter(may_match));
        match sweep {
            ScanOrder::Newest => pages.sort_by_key(|page| std::cmp::Reverse(page.time_max)),
            ScanOrder::Oldest => pages.sort_by_key(|page| page.time_min),
            ScanOrder::Whole => {}
        }

        let mut at_once = if sweep == ScanOrder::Whole { pages.len() } else { FIRST_PAGES };
        let mut pages = pages
            .into_iter()
            .map(|page| (page, candidates.within(page.rows.clone())))
            .filter(|(_, rows)| !rows.is_empty());
        loop {
            let next: Vec<(&Page, RowRanges)> = pages.by_ref().take(at_once).collect();
            if next.is_empty() {
                return Ok(false);
            } else if self.read(next, sink)? {
                return Ok(true);
            }
            at_once = (at_once * 2).min(PAGES_MAX.max(at_once));
        }
    }

    /// Passes on the matching rows of some pages. Returns whether the query was cancelled.
    fn read_matching(
        &self,
        pages: &[(&Page, RowRanges)],
        columns: &RequiredColumns,
        take: &mut Take<'_>,
    ) -> Result<bool, ShardError> {
        let keeps_rows = self.scan.known_rows.is_some();
        let mut matches = Vec::new();
        let goes_on = self.scan.conditions.read(
            (self.reader, &self.filters),
            rows_of(pages),
            columns,
            self.cancelled,
            &mut |view, matching, numbers| {
                if keeps_rows {
                    matches.extend(matching.iter().map(|row| numbers[*row as usize]));
                }
                take(view, matching, numbers);
            },
        )?;
        if keeps_rows && goes_on {
            let rejected = rows_of(pages).without(&RowRanges::of_rows(matches));
            self.rejected.replace_with(|earlier| rejected.or(earlier));
        }
        Ok(!goes_on)
    }

    /// Reads some pages. Returns whether the query was cancelled.
    fn read(
        &self,
        pages: Vec<(&Page, RowRanges)>,
        sink: &mut dyn RowSink,
    ) -> Result<bool, ShardError> {
        let all_match = matches_all(self.scan.predicate, self.reader.meta.signal);
        let mut looked_at = |page: &Page, rows: &RowRanges| {
            sink.wants(page.time_min, page.time_max)
                && !(all_match && sink.take_unseen(page.time_min, page.time_max, rows.len()))
        };
        let pages =
            pages.into_iter().filter(|(page, rows)| looked_at(page, rows)).collect::<Vec<_>>();
        let (between, others): (Vec<_>, Vec<_>) = pages
            .into_iter()
            .partition(|(page, _)| sink.bounds_suffice(page.time_min, page.time_max));
        Ok(self.read_between(between, sink)? || self.read_rows(&others, sink)?)
    }

    /// Reads rows with their times.
    fn read_rows(
        &self,
        pages: &[(&Page, RowRanges)],
        sink: &mut dyn RowSink,
    ) -> Result<bool, ShardError> {
        self.read_matching(pages, &self.scan.columns, &mut |view, matching, numbers| {
            sink.take(view, matching, RowNumbers::Of(numbers));
        })
    }

    /// Reads rows for which the time range of the page is sufficient.
    fn read_between(
        &self,
        mut pages: Vec<(&Page, RowRanges)>,
        sink: &mut dyn RowSink,
    ) -> Result<bool, ShardError> {
        pages.sort_unstable_by_key(|(page, _)| page.rows.start);
        let columns = self.scan.columns.clone().without(&TIME_COLUMNS);
        self.read_matching(&pages, &columns, &mut |view, matching, numbers| {
            let mut rest = matching;
            while let Some(first) = rest.first() {
                let first = numbers[*first as usize];
                let (end, (time_min, time_max)) = together(
                    &pages[pages.partition_point(|(page, _)| page.rows.end <= first)..],
                    sink,
                );
                let (taken, after) =
                    rest.split_at(rest.partition_point(|row| numbers[*row as usize] < end));
                sink.take_between(view, taken, time_min, time_max);
                rest = after;
            }
        })
    }
}

/// The end of the first pages that can be read together, and their time range.
fn together(pages: &[(&Page, RowRanges)], sink: &dyn RowSink) -> (u32, (UnixNanos, UnixNanos)) {
    let (first, _) = &pages[0];
    let mut end = first.rows.end;
    let mut bounds = (first.time_min, first.time_max);
    for (page, _) in &pages[1..] {
        let wider = (bounds.0.min(page.time_min), bounds.1.max(page.time_max));
        if !sink.bounds_suffice(wider.0, wider.1) {
            break;
        }
        (end, bounds) = (page.rows.end, wider);
    }
    (end, bounds)
}

/// The rows of some pages.
fn rows_of(pages: &[(&Page, RowRanges)]) -> RowRanges {
    let mut ranges: Vec<_> = pages.iter().flat_map(|(_, rows)| rows.ranges().to_vec()).collect();
    ranges.sort_unstable_by_key(|range| range.start);
    let mut rows = RowRanges::default();
    ranges.into_iter().for_each(|range| rows.push(range));
    rows
}

/// Whether every record of the signal matches.
pub(super) fn matches_all(predicate: &Predicate, signal: Signal) -> bool {
    match predicate {
        Predicate::All => true,
        Predicate::Signal(wanted) => *wanted == signal,
        Predicate::And(all) => all.iter().all(|inner| matches_all(inner, signal)),
        _ => false,
    }
}

/// Opens and reads a shard. Damaged bytes may make a decoder panic; then this shard counts as
/// unreadable and the others are read.
pub(super) fn guarded(
    cache: &ShardCache,
    meta: &ShardMeta,
    read: &mut dyn FnMut(&ShardReader) -> Result<(), ShardError>,
) -> Result<(), ScanError> {
    let attempt = catch_unwind(AssertUnwindSafe(|| {
        let reader = cache.get(meta)?;
        if let Some(failure) = reader.index_failure() {
            tracing::warn!(shard = %reader.meta.path, %failure, "the index is not used; columns \
                are scanned");
        }
        read(&reader)
    }));
    unreadable_if_failed(attempt)
}

/// The outcome of a read that may have panicked.
pub(super) fn unreadable_if_failed<T>(
    attempt: std::thread::Result<Result<T, ShardError>>,
) -> Result<T, ScanError> {
    match attempt {
        Ok(Ok(read)) => Ok(read),
        Ok(Err(error)) => Err(ScanError::Unreadable(error.to_string())),
        Err(_) => Err(ScanError::Unreadable("its bytes make the decoder panic".to_owned())),
    }
}
