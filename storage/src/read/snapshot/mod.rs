//! Reads a consistent view of all accepted records, each once.

mod by_sequence;
mod column_scan;
mod compare;
mod coverage;
mod derived;
mod field_profiles;
mod field_values;
mod fields;
mod histogram;
mod parts;
mod places;
mod recording;
mod rollups;
mod scan;
mod segments;
mod staged_filter;
mod sweep;
mod table;
mod templates;
#[cfg(test)]
mod tests;
mod top_k;
mod unstored;

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Instant;

use super::record_place::{RecordPlace, RecordSource};
use super::shard_cache::ShardCache;
use crate::id_index::{MeteredIdIndex, keys_of};
use crate::memtable::{MemBatch, ShardList, StoreState, Tombstones};
use crate::model::field_stats::{FieldCounts, field_columns};
use crate::model::{IdTerm, Record, RecordId, Signal, Tenant, UnixNanos, column};
use crate::predicate::{Predicate, RequiredColumns, TIME_COLUMNS};
use crate::shard::{Projection, RowRanges, ShardError, ShardReader};

pub use by_sequence::{MatchesByPredicate, RecordsSince};
pub use column_scan::ColumnScan;
use column_scan::{RowVisitor, TimeBounded};
pub use compare::RecordSets;
pub use coverage::{Coverage, CoveredTime};
pub use derived::{Derivation, DerivedRow, DerivedRowVisitor, ReadFields};
pub use field_profiles::{FieldProfile, GroupsOfRows};
pub use field_values::{
    ComparedField, ComparedPlace, FieldComparison, SelectedAndBaseline, SkipReason, ValueCounts,
};
use fields::Fields;
use histogram::HistogramCollector;
pub use histogram::{Group, Histogram, HistogramCounts, IntegerStats, TimeBuckets};
pub use parts::SnapshotPart;
pub use places::{IdScan, PlacedRowVisitor};
pub(crate) use rollups::summarize;
pub use rollups::{Rollup, RollupContent, Summarizer};
use scan::{Scan, ScanOrder};
use segments::Segment;
pub use templates::{FoundTemplates, TemplateScan};
use top_k::{PendingHit, TopK};

/// The parameters of a search.
#[derive(Clone, Debug)]
pub struct Search {
    /// The condition for the records.
    pub predicate: Predicate,
    /// From this time on, inclusive.
    pub start: Option<UnixNanos>,
    /// Up to this time, exclusive.
    pub end: Option<UnixNanos>,
    /// Oldest first instead of newest first.
    pub ascending: bool,
    /// Only records after this position in the requested order.
    pub after: Option<(UnixNanos, RecordId)>,
    /// The maximum number of records.
    pub limit: usize,
}

/// Records found.
#[derive(Clone, Debug, Default)]
pub struct FoundRecords {
    /// In the requested order, which is total: by time and record id.
    pub records: Vec<Record>,
    /// Whether there are more.
    pub more: bool,
    /// What was read.
    pub coverage: Coverage,
}

/// Why a read has no result. A partly readable result is returned with [`Coverage`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The query was cancelled.
    #[error("cancelled")]
    Cancelled,
}

/// How much of each record a search by id reads.
#[derive(Clone, Copy, Debug)]
pub struct HeaderProjection<'a> {
    /// The attribute keys that the headers of logs include.
    pub log_attributes: &'a [&'a str],
    /// The attribute keys that the headers of spans include.
    pub span_attributes: &'a [&'a str],
    /// Up to this many records are read completely. Of further ones only the headers are read:
    /// times, ids, names, statuses.
    pub whole_max: usize,
}

impl<'a> HeaderProjection<'a> {
    fn attributes(&self, signal: Signal) -> &'a [&'a str] {
        match signal {
            Signal::Logs => self.log_attributes,
            Signal::Spans => self.span_attributes,
        }
    }
}

/// Records that the caller already has.
#[derive(Clone, Copy, Default)]
pub struct ExcludedRecords<'a>(Option<&'a dyn Fn(RecordId) -> bool>);

impl<'a> ExcludedRecords<'a> {
    /// Those for which `is_known` returns true.
    pub fn of(is_known: &'a dyn Fn(RecordId) -> bool) -> ExcludedRecords<'a> {
        ExcludedRecords(Some(is_known))
    }

    /// None.
    pub fn nothing() -> ExcludedRecords<'a> {
        ExcludedRecords(None)
    }

    /// Whether a record is known.
    pub fn has(&self, record_id: RecordId) -> bool {
        self.0.is_some_and(|is_known| is_known(record_id))
    }

    /// The rows of a shard whose records the caller does not have.
    fn without(&self, shard: &ShardReader, rows: RowRanges) -> Result<RowRanges, ShardError> {
        if self.0.is_none() {
            return Ok(rows);
        }
        let mut unknown = Vec::new();
        shard.read(
            &rows,
            Projection::Columns(&RequiredColumns::default().with(&[column::RECORD_ID])),
            &mut |view, numbers| {
                unknown.extend(
                    (0..view.len())
                        .filter(|row| !self.has(view.record_id(*row)))
                        .map(|row| numbers[row]),
                );
                Ok(true)
            },
        )?;
        Ok(RowRanges::of_rows(unknown))
    }
}

/// A consistent view of one tenant's records. Methods block, so call them on a thread that may.
/// They call `cancelled` between steps.
#[derive(Clone)]
pub struct Snapshot {
    batches: Vec<Arc<MemBatch>>,
    shards: Arc<ShardList>,
    next_record: RecordId,
    cache: Arc<ShardCache>,
    id_index: Arc<MeteredIdIndex>,
    tombstones: Arc<Tombstones>,
    /// Data that could not be read at the start.
    damaged: Vec<String>,
    /// That data, and records that are still to be replayed.
    unreadable: Vec<String>,
    /// Whether other nodes of the cluster may know later records.
    is_outdated: bool,
    /// Records from this id on were accepted after the start.
    opened_at: RecordId,
    /// During the replay of the log: earlier records are readable only below this id.
    replayed: Option<RecordId>,
    /// What scans read instead of the stored records.
    derivation: Option<Arc<dyn Derivation>>,
    /// Whether scans use no other threads.
    is_on_one_thread: bool,
    /// When scans stop with a partial result.
    deadline: Option<Instant>,
    /// Keeps the nodes of a cluster from deleting what this snapshot reads.
    _catalog_version: Arc<u64>,
}

/// Identifies a snapshot, without keeping any file open.
#[derive(Clone, Debug)]
pub struct SnapshotVersion {
    next_record: RecordId,
    batches: usize,
    /// None if there are no shards.
    shards: Option<Weak<ShardList>>,
    /// None if nothing is deleted.
    tombstones: Option<Weak<Tombstones>>,
    unreadable: Vec<String>,
}

impl SnapshotVersion {
    /// Whether every query on `snapshot` has the same result.
    pub fn is_of(&self, snapshot: &Snapshot) -> bool {
        self.next_record == snapshot.next_record
            && self.batches == snapshot.batches.len()
            && self.shards.as_ref().map_or(snapshot.shards.is_empty(), |shards| {
                shards.as_ptr() == Arc::as_ptr(&snapshot.shards)
            })
            && self.tombstones.as_ref().map_or(snapshot.tombstones.is_empty(), |hidden| {
                hidden.as_ptr() == Arc::as_ptr(&snapshot.tombstones)
            })
            && self.unreadable == snapshot.unreadable
    }
}

/// The number of records that are read first, while their size is unknown, and the most that are
/// read at once.
const FIRST_RECORDS: usize = 128;
const RECORDS_AT_ONCE: usize = 16_384;

/// The columns that determine the position in the order.
const PLACE_COLUMNS: [&str; 4] =
    [column::RECORD_ID, column::TIMESTAMP, column::START, column::ORIGINAL_TIME];

impl Snapshot {
    /// The currently readable records of a tenant.
    pub(crate) fn new(
        state: &StoreState,
        tenant: &Tenant,
        cache: Arc<ShardCache>,
        id_index: Arc<MeteredIdIndex>,
    ) -> Snapshot {
        Snapshot {
            batches: state.batches().filter(|batch| batch.tenant == *tenant).cloned().collect(),
            shards: state.shards_of(tenant),
            next_record: state.next_record,
            cache,
            id_index,
            tombstones: state.tombstones_of(tenant),
            damaged: state.damaged_of(tenant),
            unreadable: state.unreadable_of(tenant),
            is_outdated: state.outdated.is_some(),
            opened_at: state.opened_at,
            replayed: state.replay.map(|progress| progress.readable),
            derivation: None,
            is_on_one_thread: false,
            deadline: None,
            _catalog_version: state.catalog_version.clone(),
        }
    }

    /// Whether every query has the same result in both.
    pub fn is_same(&self, other: &Snapshot) -> bool {
        self.next_record == other.next_record
            && self.batches.len() == other.batches.len()
            && Arc::ptr_eq(&self.shards, &other.shards)
            && (Arc::ptr_eq(&self.tombstones, &other.tombstones)
                || (self.tombstones.is_empty() && other.tombstones.is_empty()))
            && self.unreadable == other.unreadable
    }

    /// Identifies this snapshot without keeping its records in memory.
    pub fn version(&self) -> SnapshotVersion {
        SnapshotVersion {
            next_record: self.next_record,
            batches: self.batches.len(),
            shards: (!self.shards.is_empty()).then(|| Arc::downgrade(&self.shards)),
            tombstones: (!self.tombstones.is_empty()).then(|| Arc::downgrade(&self.tombstones)),
            unreadable: self.unreadable.clone(),
        }
    }

    /// The initial coverage: no shard was searched, but data that could not be read at the start is
    /// listed.
    fn coverage(&self) -> Coverage {
        Coverage { failures: self.unreadable.clone(), ..Coverage::default() }
    }

    /// The end of a read in order of acceptance that starts at `from`: records that are still to be
    /// replayed come before newer ones.
    fn accepted_until(&self, from: RecordId) -> RecordId {
        self.replayed.filter(|_| from < self.opened_at).unwrap_or(self.next_record).max(from)
    }

    /// Data that is missing from a read in order of acceptance that starts at `from`. Data that
    /// could not be read at the start is older than records accepted after it.
    fn coverage_from(&self, from: RecordId) -> Coverage {
        if from >= self.opened_at {
            Coverage::default()
        } else {
            Coverage { failures: self.damaged.clone(), ..Coverage::default() }
        }
    }

    /// Matching records in order, up to the limit. Shards that cannot improve the result are not
    /// read.
    pub fn search(
        &self,
        search: &Search,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<FoundRecords, ReadError> {
        let (hits, more, mut coverage) = self.nearest(search, cancelled)?;
        let (records, fetched) = self.fetch_page(&hits, &mut coverage, cancelled)?;
        // A next page would skip the records that were not searched.
        let more = (more || fetched < hits.len()) && coverage.covered.is_none();
        Ok(FoundRecords { records, more, coverage })
    }

    /// The places of the matches of a search, and whether there are more.
    fn nearest(
        &self,
        search: &Search,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(Vec<PendingHit>, bool, Coverage), ReadError> {
        let (mut nearest, mut coverage) = (TopK::new(search), self.coverage_of_parts());
        // The earlier the result is full, the fewer sources are read.
        let order = if search.ascending { ScanOrder::Oldest } else { ScanOrder::Newest };
        let columns = RequiredColumns::default().with(&PLACE_COLUMNS);
        let scan = Scan::new(&search.predicate, columns, &self.tombstones, order);
        self.scan_sources(&scan, &self.sources_of(&scan), cancelled, &mut nearest, &mut coverage)?;
        let (hits, more) = nearest.finish();
        Ok((hits, more, coverage))
    }

    /// The records of the first hits, up to `page_bytes_max`, and the number of these hits.
    fn fetch_page(
        &self,
        hits: &[PendingHit],
        coverage: &mut Coverage,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(Vec<Record>, usize), ReadError> {
        let bytes_max = self.cache.page_bytes_max;
        let (mut records, mut bytes, mut fetched, mut at_once) = (Vec::new(), 0, 0, FIRST_RECORDS);
        while fetched < hits.len() && bytes < bytes_max {
            if cancelled() {
                return Err(ReadError::Cancelled);
            }
            let next = &hits[fetched..hits.len().min(fetched + at_once)];
            let more = self.fetch(next, coverage)?;
            bytes += more.iter().map(Record::size_bytes).sum::<usize>();
            records.extend(more);
            fetched += next.len();
            // The number of records that would fill half of the remaining space, assuming the
            // average size so far.
            at_once = (bytes_max.saturating_sub(bytes) / (bytes / fetched).max(1) / 2)
                .clamp(1, RECORDS_AT_ONCE);
        }
        Ok((records, fetched))
    }

    /// Every record that has one of the ids and is not among `known`, oldest first.
    pub fn by_ids(
        &self,
        terms: &[IdTerm],
        known: &ExcludedRecords<'_>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<FoundRecords, ReadError> {
        let mut records = Vec::new();
        let outline =
            HeaderProjection { log_attributes: &[], span_attributes: &[], whole_max: usize::MAX };
        let coverage =
            self.outline_by_ids(terms, known, outline, cancelled, &mut |record, _| {
                records.push(record);
            })?;
        records.sort_by_key(|record| (record.common().time, record.common().record_id));
        Ok(FoundRecords { records, more: false, coverage })
    }

    /// Passes every record that has one of the ids and is not among `known` to `take`, unordered.
    /// If there are many, some have only their header, with the location for
    /// [`Snapshot::records_at`].
    pub fn outline_by_ids(
        &self,
        terms: &[IdTerm],
        known: &ExcludedRecords<'_>,
        outline: HeaderProjection<'_>,
        cancelled: &dyn Fn() -> bool,
        take: &mut dyn FnMut(Record, Option<RecordPlace>),
    ) -> Result<Coverage, ReadError> {
        let mut coverage = self.coverage_of_parts();
        let mut left = outline.whole_max as u64;
        for (number, batch) in self.batches.iter().enumerate() {
            let mut rows: Vec<usize> = self.memory_rows_with(batch, terms).collect();
            if rows.is_empty() {
                continue;
            }
            let view = batch.view();
            rows.retain(|row| !known.has(view.record_id(*row)));
            let whole = left >= rows.len() as u64;
            left = left.saturating_sub(rows.len() as u64);
            let mut reader = if whole {
                view.reader()
            } else {
                view.outline_reader(outline.attributes(batch.signal))
            };
            for row in rows {
                let place = RecordPlace::in_memory(number, row as u32);
                take(reader.record(row), (!whole).then_some(place));
            }
        }
        let searched = self.candidates(Some(&keys_of(terms)));
        for Segment { source, meta: shard } in &self.segments(&searched, &mut coverage)? {
            if cancelled() {
                return Err(ReadError::Cancelled);
            }
            let attributes = outline.attributes(shard.signal);
            let columns = RequiredColumns::of_outline(attributes);
            let read = scan::guarded(&self.cache, shard, &mut |reader| {
                let rows = known.without(reader, self.shard_rows_with(reader, terms)?)?;
                let whole = left >= rows.len();
                left = left.saturating_sub(rows.len());
                let wanted =
                    if whole { Projection::Records } else { Projection::Columns(&columns) };
                reader.read(&rows, wanted, &mut |view, numbers| {
                    let mut records =
                        if whole { view.reader() } else { view.outline_reader(attributes) };
                    for (local, row) in numbers.iter().enumerate() {
                        let place = RecordPlace::of(*source, *row);
                        take(records.record(local), (!whole).then_some(place));
                    }
                    Ok(!cancelled())
                })
            });
            coverage.note(shard, read)?;
        }
        Ok(coverage)
    }

    /// The complete records at some locations of this snapshot, in their order. Those of an
    /// unreadable shard are missing, and the error is in the coverage.
    pub fn records_at(&self, places: &[RecordPlace]) -> Result<(Vec<Record>, Coverage), ReadError> {
        let mut coverage = self.coverage();
        let hits: Vec<PendingHit> = places
            .iter()
            .map(|at| PendingHit { place: Default::default(), source: at.source(), row: at.row })
            .collect();
        Ok((self.fetch(&hits, &mut coverage)?, coverage))
    }

    /// The number of records that have one of the ids and were accepted before `until`.
    pub fn count_with(&self, terms: &[IdTerm], until: RecordId) -> (u64, Coverage) {
        let is_later = |record_id| record_id >= until;
        let mut count = 0;
        for batch in &self.batches {
            let view = LazyCell::new(|| batch.view());
            let rows = self.memory_rows_with(batch, terms);
            count += rows.filter(|row| !is_later(view.record_id(*row))).count() as u64;
        }
        let mut coverage = self.coverage_of_parts();
        let searched = self.segments(&self.candidates(Some(&keys_of(terms))), &mut coverage);
        for Segment { meta: shard, .. } in &searched.expect("nothing cancels it") {
            let later = if is_later(shard.record_max) {
                ExcludedRecords::of(&is_later)
            } else {
                ExcludedRecords::nothing()
            };
            let read = scan::guarded(&self.cache, shard, &mut |reader| {
                count += later.without(reader, self.shard_rows_with(reader, terms)?)?.len();
                Ok(())
            });
            coverage.note(shard, read).expect("nothing cancels it");
        }
        (count, coverage)
    }

    /// Rows of a batch in memory that have one of the ids and are not deleted, ascending.
    fn memory_rows_with(&self, batch: &MemBatch, terms: &[IdTerm]) -> impl Iterator<Item = usize> {
        let deleted = self.tombstones.rows_of_batch(batch);
        batch.rows_with(terms).into_iter().filter(move |row| !deleted.contains(*row as u32))
    }

    /// Rows of a shard that have one of the ids and are not deleted.
    fn shard_rows_with(
        &self,
        shard: &ShardReader,
        terms: &[IdTerm],
    ) -> Result<RowRanges, ShardError> {
        Ok(shard.rows_with(terms)?.without(&self.tombstones.rows_of_shard(shard)?))
    }

    /// Calls `visit` with every requested row, several at a time, unordered; each record once. The
    /// view has the requested columns.
    pub fn scan_columns<'a>(
        &self,
        look: &ColumnScan<'_>,
        cancelled: &dyn Fn() -> bool,
        visit: &'a mut RowVisitor<'a>,
    ) -> Result<Coverage, ReadError> {
        let mut sink =
            TimeBounded { start: look.start, end: look.end, needs_time: look.needs_time(), visit };
        self.sweep(look.predicate, look.columns(), cancelled, &mut sink)
    }

    /// The number of matching records. If a whole page or shard matches, only its metadata is read.
    pub fn count(
        &self,
        predicate: &Predicate,
        start: Option<UnixNanos>,
        end: Option<UnixNanos>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(u64, Coverage), ReadError> {
        let whole = Histogram {
            predicate: predicate.clone(),
            start,
            end,
            buckets: TimeBuckets::ONE,
            by: None,
            integers: None,
        };
        let HistogramCounts { groups, coverage, .. } = self.histogram(&whole, cancelled)?;
        Ok((groups.iter().map(Group::total).sum(), coverage))
    }

    /// The number of matching records, by time and by the values of a facet. It reads the columns
    /// of the predicate and of the facet, and the times of pages that overlap several buckets.
    /// Of a shard whose summary has the result, it reads no column.
    pub fn histogram(
        &self,
        histogram: &Histogram,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<HistogramCounts, ReadError> {
        let mut bars = HistogramCollector::new(histogram);
        let coverage =
            self.sweep(&histogram.predicate, histogram.columns(), cancelled, &mut bars)?;
        Ok(bars.finish(coverage))
    }

    /// Which fields matching records have, and how many records have each. If a whole shard
    /// matches, its footer has the counts; otherwise nearly every column is read.
    pub fn fields(
        &self,
        predicate: &Predicate,
        start: Option<UnixNanos>,
        end: Option<UnixNanos>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(FieldCounts, Coverage), ReadError> {
        let columns = RequiredColumns::default()
            .with(&field_columns())
            .with(&TIME_COLUMNS)
            .with_every_attribute();
        let mut sink = Fields { start, end, counts: FieldCounts::default(), of_parts: true };
        let coverage = self.sweep(predicate, columns, cancelled, &mut sink)?;
        Ok((sink.counts, coverage))
    }

    /// The range of all record times, from the metadata of batches and shards; none if there are no
    /// records.
    pub fn time_bounds(&self) -> Option<(UnixNanos, UnixNanos)> {
        let live = self.batches.iter().map(|batch| (batch.time_min, batch.time_max));
        let bounds = live.chain(self.shards.iter().map(|shard| (shard.time_min, shard.time_max)));
        bounds.reduce(|one, other| (one.0.min(other.0), one.1.max(other.1)))
    }

    /// The id that the next accepted record will get.
    pub fn next_record_id(&self) -> RecordId {
        self.next_record
    }

    /// Whether this node could not catch up with its cluster, so that other nodes may know records
    /// from [`Snapshot::next_record_id`] on.
    pub fn is_outdated(&self) -> bool {
        self.is_outdated
    }

    /// The records of these hits, in their order. Those of an unreadable shard are missing, and the
    /// error is in the coverage.
    fn fetch(
        &self,
        hits: &[PendingHit],
        coverage: &mut Coverage,
    ) -> Result<Vec<Record>, ReadError> {
        let mut records: Vec<Option<Record>> = vec![None; hits.len()];
        let mut by_source: BTreeMap<RecordSource, Vec<(u32, usize)>> = BTreeMap::new();
        for (at, hit) in hits.iter().enumerate() {
            by_source.entry(hit.source).or_default().push((hit.row, at));
        }
        for (source, mut wanted) in by_source {
            match source {
                RecordSource::Memory(number) => {
                    let view = self.batches[number].view();
                    let mut reader = view.reader();
                    wanted
                        .into_iter()
                        .for_each(|(row, at)| records[at] = Some(reader.record(row as usize)));
                }
                RecordSource::Shard(shard, segment) => {
                    wanted.sort_unstable();
                    let rows = RowRanges::of_rows(wanted.iter().map(|(row, _)| *row).collect());
                    self.read_segment((shard, segment), coverage, &mut |reader| {
                        reader.records(&rows, &mut |row, record| {
                            let at = wanted.partition_point(|(other, _)| *other < row);
                            records[wanted[at].1] = Some(record);
                        })
                    })?;
                }
            }
        }
        Ok(records.into_iter().flatten().collect())
    }
}

/// Whether a time between two may be in a range.
fn overlaps(
    (time_min, time_max): (UnixNanos, UnixNanos),
    start: UnixNanos,
    end: Option<UnixNanos>,
) -> bool {
    time_max >= start && end.is_none_or(|end| time_min < end)
}
