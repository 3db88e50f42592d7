//! Reads the records of many journeys in two steps: some columns with the location of each row, and
//! later the headers at these locations.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

use crate::id_index::{KeysByShard, keys_of};
use crate::memtable::Extent;
use crate::model::record_place::{RecordPlace, RecordSource};
use crate::model::{IdHash, IdTerm, Record, RecordsView, UnixNanos};
use crate::predicate::{Predicate, RequiredColumns, TIME_COLUMNS};
use crate::read::snapshot::column_scan::ColumnScan;
use crate::read::snapshot::scan::batch::Selection;
use crate::read::snapshot::scan::failures::note_shard;
use crate::read::snapshot::scan::recording::Recording;
use crate::read::snapshot::scan::segments::{Candidates, Segment};
use crate::read::snapshot::scan::time_range::TimeRange;
use crate::read::snapshot::scan::{self, RowNumbers, RowSink};
use crate::read::snapshot::shared::batch_read::BatchRead;
use crate::read::snapshot::sweep::ReplayedSink;
use crate::read::snapshot::{Coverage, HeaderProjection, ReadError, Snapshot};
use crate::shard::{Projection, RowRanges, ShardError, ShardReader};

/// Reading the ids of this many rows costs about as much as looking up one id in an index.
const ROWS_PER_LOOKUP: u64 = 32;
/// An estimate of the rows whose ids cost as much to read as opening a shard. Without it, a search
/// for a few ids would open all shards of a small store.
const ROWS_PER_OPEN: u64 = 32_768;
/// Looking up more ids in a batch of some thousand rows costs more than reading all rows.
const BATCH_LOOKUPS_MAX: usize = if cfg!(test) { 2 } else { 1_024 };

/// Receives some rows of a view, and the location of each of them.
pub type PlacedRowVisitor<'a> = dyn FnMut(&RecordsView<'_>, &[u32], &[RecordPlace]) + 'a;

/// A search for many ids at once.
#[derive(Clone, Debug)]
pub struct IdScan<'a> {
    /// The ids.
    pub terms: &'a [IdTerm],
    /// Times whose records the caller has already.
    pub except: Range<UnixNanos>,
    /// The columns to read, as in a [`ColumnScan`].
    pub columns: &'a [&'static str],
    /// The attributes to read.
    pub attributes: &'a [&'a str],
}

impl IdScan<'_> {
    fn wants(&self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        !(self.except.contains(&time_min) && self.except.contains(&time_max))
    }
}

fn prefers_index(ids: usize, rows: u64) -> bool {
    ids as u64 * ROWS_PER_LOOKUP < rows
}

/// Passes on every row between two times, with its location.
struct Placed<'a, 'v> {
    look: &'a ColumnScan<'a>,
    source: RecordSource,
    visit: &'a mut PlacedRowVisitor<'v>,
}

impl ReplayedSink for Placed<'_, '_> {
    fn recording(&self) -> Recording {
        Recording::new(TimeRange(self.look.start, self.look.end), true)
    }
}

impl RowSink for Placed<'_, '_> {
    fn begin(&mut self, source: RecordSource) {
        self.source = source;
    }

    fn wants(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        TimeRange(self.look.start, self.look.end).overlaps(time_min, time_max)
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], numbers: RowNumbers<'_>) {
        let is_inside = |row: &u32| {
            let time = view.time(*row as usize);
            self.wants(time, time)
        };
        let rows: Vec<u32> = rows.iter().copied().filter(is_inside).collect();
        pass(view, &rows, (self.source, numbers), self.visit);
    }
}

fn pass(
    view: &RecordsView<'_>,
    rows: &[u32],
    (source, numbers): (RecordSource, RowNumbers<'_>),
    visit: &mut PlacedRowVisitor<'_>,
) {
    let places: Vec<_> = rows.iter().map(|row| RecordPlace::of(source, numbers.of(*row))).collect();
    if !rows.is_empty() {
        visit(view, rows, &places);
    }
}

impl Snapshot {
    /// Like [`Snapshot::scan_columns`], for stored records, with their times and locations.
    pub fn scan_places(
        &self,
        look: &ColumnScan<'_>,
        cancelled: &dyn Fn() -> bool,
        visit: &mut PlacedRowVisitor<'_>,
    ) -> Result<Coverage, ReadError> {
        self.note_times(look.predicate, TimeRange(look.start, look.end));
        let mut sink = Placed { look, source: RecordSource::Memory(0), visit };
        self.sweep_stored(look.predicate, look.columns(), cancelled, (&mut sink, None))
    }

    /// Calls `visit` with every row that has one of the ids, and with others, each once. Where the
    /// ids are many for the rows, all rows are read and no index is asked.
    pub fn scan_by_ids(
        &self,
        look: &IdScan<'_>,
        cancelled: &dyn Fn() -> bool,
        visit: &mut PlacedRowVisitor<'_>,
    ) -> Result<Coverage, ReadError> {
        self.note_ids(look.terms);
        let is_wanted = |view: &RecordsView<'_>, row: u32| {
            look.except.is_empty() || !look.except.contains(&view.time(row as usize))
        };
        let columns = RequiredColumns::default()
            .with(&TIME_COLUMNS)
            .with(look.columns)
            .with_attributes(look.attributes);
        let mut coverage = self.coverage_of_parts();
        let batches = self.batches_where(|batch| look.wants(batch.times().0, batch.times().1));
        let selection = match look.terms.len() <= BATCH_LOOKUPS_MAX {
            true => Selection::WithIds(look.terms.into()),
            false => Selection::Matching(Cow::Owned(Predicate::All)),
        };
        let read = BatchRead { batches, selection, columns: Some(&columns) };
        self.read_batches(&read, cancelled, &mut coverage, &mut |number, view, rows, numbers| {
            let rows: Vec<u32> = rows.iter().copied().filter(|row| is_wanted(view, *row)).collect();
            pass(view, &rows, (RecordSource::Memory(number), numbers), visit);
        })?;

        // Each segment is searched only for the keys that the id index has found in it.
        let keys = keys_of(look.terms);
        let candidates = self.candidates_for(look, &keys);
        let has_wanted_times = |it: &Extent| look.wants(it.time_min, it.time_max);
        let mut searched = self.segments(&candidates, has_wanted_times, &mut coverage)?;
        searched.retain(|segment| look.wants(segment.meta.time_min, segment.meta.time_max));
        let by_shard = candidates.hits.as_ref().map(|hits| KeysByShard::new(&keys, hits));
        let find = |_: usize, reader: &ShardReader| {
            let own = by_shard.as_ref().and_then(|found| found.of(&reader.meta));
            self.rows_for(look, own.as_deref().unwrap_or(&keys), reader)
        };
        self.read_segments(&searched, cancelled, &mut coverage, &find, &mut |job, rows| {
            let Segment { source, meta } = &searched[job];
            scan::guarded(&self.cache, meta, &mut |reader| {
                reader.read(&rows, Projection::Columns(&columns), &mut |view, numbers| {
                    let rows = (0..view.len() as u32).filter(|row| is_wanted(view, *row));
                    let places = (*source, RowNumbers::Of(numbers));
                    pass(view, &rows.collect::<Vec<_>>(), places, visit);
                    Ok(!cancelled())
                })
            })
        })?;
        if cancelled() {
            return Err(ReadError::Cancelled);
        }
        Ok(coverage)
    }

    fn candidates_for(&self, look: &IdScan<'_>, keys: &[IdHash]) -> Candidates {
        let is_wanted = |it: &Extent| look.wants(it.time_min, it.time_max);
        let mut rows = 0;
        let has_many_rows = self.shards.select(is_wanted).any(|(_, shard)| {
            rows += shard.rows + ROWS_PER_OPEN;
            prefers_index(look.terms.len(), rows)
        });
        self.candidates(has_many_rows.then_some(keys))
    }

    fn rows_for(
        &self,
        look: &IdScan<'_>,
        keys: &[IdHash],
        shard: &ShardReader,
    ) -> Result<RowRanges, ShardError> {
        let mut rows = RowRanges::default();
        let pages = shard.pages().iter().filter(|page| look.wants(page.time_min, page.time_max));
        pages.for_each(|page| rows.push(page.rows.clone()));
        if prefers_index(keys.len().min(look.terms.len()), rows.len()) {
            rows = rows.and(&shard.rows_that_may_have(keys));
        }
        self.hidden.visible_in_shard(shard, rows)
    }

    /// Passes the header of the record at each location to `take`, with the index of the location,
    /// in no order. The locations are ascending and distinct.
    pub fn outlines_at(
        &self,
        places: &[RecordPlace],
        outline: HeaderProjection<'_>,
        cancelled: &dyn Fn() -> bool,
        take: &mut dyn FnMut(usize, Record),
    ) -> Result<Coverage, ReadError> {
        let mut coverage = self.coverage();
        let (mut first, mut rows, mut firsts) = (0, BTreeMap::new(), BTreeMap::new());
        for run in places.chunk_by(|one, other| one.source() == other.source()) {
            match run[0].source() {
                RecordSource::Memory(number) => {
                    rows.insert(number, run.iter().map(|place| place.row).collect());
                    firsts.insert(number, first);
                }
                RecordSource::Shard(shard, segment) => {
                    let attributes = outline.attributes(self.shards[shard].signal);
                    let columns = RequiredColumns::of_outline(attributes);
                    let rows = RowRanges::of_rows(run.iter().map(|place| place.row).collect());
                    let mut at = first;
                    let mut read = |reader: &ShardReader| {
                        reader.read(&rows, Projection::Columns(&columns), &mut |view, _| {
                            let mut reader = view.outline_reader(attributes);
                            (0..view.len()).for_each(|row| take(at + row, reader.record(row)));
                            at += view.len();
                            Ok(!cancelled())
                        })
                    };
                    if let Some(Segment { meta, .. }) =
                        self.segment_at((shard, segment), &mut coverage)?
                    {
                        note_shard(
                            &mut coverage,
                            &meta,
                            scan::guarded(&self.cache, &meta, &mut read),
                        )?;
                    }
                }
            }
            first += run.len();
            if cancelled() {
                return Err(ReadError::Cancelled);
            }
        }
        let columns = RequiredColumns::of_outline(outline.log_attributes)
            .with_attributes(outline.span_attributes);
        let batches = rows.keys().copied().collect();
        let read = BatchRead { batches, selection: Selection::At(rows), columns: Some(&columns) };
        self.read_batches(&read, cancelled, &mut coverage, &mut |number, view, rows, _| {
            let mut reader = view.outline_reader(outline.attributes(view.signal));
            for (at, row) in (firsts[&number]..).zip(rows) {
                take(at, reader.record(*row as usize));
            }
        })?;
        Ok(coverage)
    }
}
