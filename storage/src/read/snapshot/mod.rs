//! Reads a consistent view of all accepted records, each once.

mod column_scan;
mod counts;
mod progress;
mod read_log;
mod read_set;
mod records;
mod reuse;
mod rollups;
mod scan;
mod scan_by_segment;
mod shared;
mod sweep;
#[cfg(test)]
mod tests;
mod unstored;
mod worker;

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Instant;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::shard_cache::ShardCache;
use crate::catalog::{Target, Tombstone};
use crate::id_index::MeteredIdIndex;
use crate::memtable::{ShardList, StoreState, Tombstones};
use crate::model::field_stats::{FieldCounts, field_columns};
use crate::model::{Record, RecordId, RecordPlace, Tenant, UnixNanos, column};
use crate::predicate::{Predicate, RecordFilter, RequiredColumns, TIME_COLUMNS};
use crate::read::snapshot::scan::time_range::TimeRange;

pub use crate::model::{Coverage, CoveredTime, ExcludedRecords, ReadError};
pub use column_scan::ColumnScan;
use column_scan::{RowVisitor, TimeBounded};
pub use counts::compare::RecordSets;
pub use counts::distinct::DistinctValues;
pub use counts::field_profiles::{FieldProfile, GroupsOfRows};
pub use counts::field_values::{
    ComparedField, ComparedPlace, FieldComparison, SelectedAndBaseline, SkipReason, ValueCounts,
};
use counts::fields::{FieldScan, Fields};
use counts::histogram::HistogramCollector;
pub use counts::histogram::{
    Group, Histogram, HistogramCounts, IntegerStats, Measure, TimeBuckets,
};
pub use counts::templates::{FoundTemplates, TemplateScan};
pub use counts::usage::StoredSize;
pub use progress::ScanProgress;
pub use read_log::ReadLog;
use read_set::{NewRecords, Origin, ReadSet};
pub use read_set::{ReusableResult, ReusableResults};
pub use records::by_id::HeaderProjection;
pub use records::by_sequence::{MatchesByPredicate, RecordsSince};
pub use records::derived::{Derivation, DerivedRow, DerivedRowVisitor, ReadFields};
pub use records::page::{PageCharge, PageMemory};
pub use records::places::{IdScan, PlacedRowVisitor};
use records::top_k::{PendingHit, TopK};
pub use reuse::PartialResult;
pub(crate) use rollups::summarize;
pub use rollups::{Rollup, RollupContent, Summarizer};
use scan::ScanOrder;
use scan::batch::Batch;
use scan::hidden::{HiddenRows, PREVIEW_NUMBER};
pub use scan_by_segment::{ScanBySegment, UnreadPart, UnreadParts};
pub use shared::parts::SnapshotPart;
pub(crate) use shared::parts::first_in_rank;
pub(crate) use shared::peers::ScanPeers;
use shared::{SharedScan as _, Sharing};

/// The parameters of a search.
#[derive(Clone, Debug, Serialize, Deserialize)]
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

impl Search {
    /// Whether a page that has covered this time ends after its beginning.
    pub fn advances_with(&self, covered: CoveredTime) -> bool {
        let is_ahead = |begin| match covered {
            CoveredTime::From(_) => covered.border() < begin,
            CoveredTime::Until(_) => covered.border() > begin,
        };
        let outside = match covered {
            CoveredTime::From(_) => CoveredTime::From(self.end.unwrap_or(UnixNanos(u64::MAX))),
            CoveredTime::Until(_) => CoveredTime::Until(self.start.unwrap_or_default()),
        };
        is_ahead(outside.border()) && self.after.is_none_or(is_ahead)
    }
}

/// Records found.
#[derive(Clone, Debug, Default)]
pub struct FoundRecords {
    /// In the requested order, which is total: by time and record id.
    pub records: Vec<Record>,
    /// Whether more records were found. At a deadline, the time that is not covered may have more.
    pub more: bool,
    /// What was read.
    pub coverage: Coverage,
}

/// A consistent view of one tenant's records. Methods block, so call them on a thread that may.
/// They call `cancelled` between steps.
#[derive(Clone)]
pub struct Snapshot {
    /// None for records that are in no store.
    origin: Option<Origin>,
    batches: Vec<Batch>,
    shards: Arc<ShardList>,
    next_record: RecordId,
    cache: Arc<ShardCache>,
    id_index: Arc<MeteredIdIndex>,
    hidden: HiddenRows,
    /// The [epoch](crate::Store::deletion_epoch) at which it was taken.
    deletion_epoch: u64,
    /// While a reusable result is computed: what it has read.
    read_set: Option<Arc<Mutex<ReadSet>>>,
    pub(crate) read_log: Option<ReadLog>,
    /// The records that reusable results were last checked against.
    new_records: Arc<Mutex<Option<NewRecords>>>,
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
    progress: Option<Arc<ScanProgress>>,
    page_bytes_max: usize,
    page_memory: Option<Arc<PageMemory>>,
    /// In a cluster: the other query nodes.
    peers: Option<Arc<dyn ScanPeers>>,
    /// Whether another node has sent these records, so that this one reads them all.
    is_part: bool,
    /// The versions of the log objects that this node has failed to read.
    unread_objects: Arc<Mutex<BTreeSet<u64>>>,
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
    filter: Option<RecordFilter>,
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
            && self.tombstones.as_ref().map_or(snapshot.hidden.tombstones.is_empty(), |hidden| {
                hidden.as_ptr() == Arc::as_ptr(&snapshot.hidden.tombstones)
            })
            && self.filter == snapshot.hidden.filter
            && self.unreadable == snapshot.unreadable
    }
}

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
        peers: Option<Arc<dyn ScanPeers>>,
    ) -> Snapshot {
        let here = state.batches().filter(|batch| batch.tenant == *tenant).cloned();
        let in_log = state.held_by_others.iter().filter(|it| it.summary.tenant == *tenant).cloned();
        let batches = Vec::from_iter(here.map(Batch::Here).chain(in_log.map(Batch::InLog)));
        let shards = state.shards_of(tenant);
        Snapshot {
            origin: Some(Origin {
                tenant: tenant.clone(),
                removal_epoch: state.removal_epoch(tenant),
                sources: (batches.len(), shards.len()),
            }),
            batches,
            shards,
            next_record: state.next_record,
            page_bytes_max: cache.page_bytes_max,
            cache,
            id_index,
            hidden: HiddenRows { tombstones: state.tombstones_of(tenant), filter: None },
            deletion_epoch: state.deletion_epoch,
            read_set: None,
            read_log: None,
            new_records: Arc::default(),
            damaged: state.damaged_of(tenant),
            unreadable: state.unreadable_of(tenant),
            is_outdated: state.outdated.is_some(),
            opened_at: state.opened_at,
            replayed: state.replay.map(|progress| progress.readable),
            derivation: None,
            is_on_one_thread: false,
            deadline: None,
            progress: None,
            page_memory: None,
            peers,
            is_part: false,
            unread_objects: Arc::default(),
            _catalog_version: state.catalog_version.clone(),
        }
    }

    /// The records that match a filter. To every read, the others are as if they were deleted.
    #[must_use]
    pub fn filtered(mut self, filter: Option<RecordFilter>) -> Snapshot {
        self.hidden.filter = filter;
        self.new_records = Arc::default();
        self
    }

    /// The records that these targets would leave.
    pub(crate) fn without_targets(
        &self,
        tenant: &Tenant,
        targets: Vec<Target>,
        before: RecordId,
    ) -> Snapshot {
        let tombstone =
            |target| Tombstone { number: PREVIEW_NUMBER, tenant: tenant.clone(), target, before };
        let all = self.hidden.tombstones.iter().cloned().chain(targets.into_iter().map(tombstone));
        let tombstones = Arc::new(Tombstones::new(all.collect()));
        Snapshot { hidden: HiddenRows { tombstones, ..self.hidden.clone() }, ..self.clone() }
    }

    /// The filter of its reader.
    pub fn filter(&self) -> Option<&RecordFilter> {
        self.hidden.filter.as_ref()
    }

    /// Whether every query has the same result in both.
    pub fn is_same(&self, other: &Snapshot) -> bool {
        self.version().is_of(other)
    }

    /// Identifies this snapshot without keeping its records in memory.
    pub fn version(&self) -> SnapshotVersion {
        let HiddenRows { tombstones, filter } = &self.hidden;
        SnapshotVersion {
            next_record: self.next_record,
            batches: self.batches.len(),
            shards: (!self.shards.is_empty()).then(|| Arc::downgrade(&self.shards)),
            tombstones: (!tombstones.is_empty()).then(|| Arc::downgrade(tombstones)),
            filter: filter.clone(),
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

    /// Matching records in order, up to the limit and the size of a page. Shards that cannot
    /// improve the result are not read.
    pub fn search(
        &self,
        search: &Search,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<FoundRecords, ReadError> {
        let (hits, more, mut coverage) = self.covered_hits(search, cancelled)?;
        let (records, fetched) = self.fetch_page(&hits, &mut coverage, cancelled)?;
        Ok(FoundRecords { records, more: more || fetched < hits.len(), coverage })
    }

    /// The same with only the times, ids and names of the records. So large records do not end it
    /// before the limit.
    pub fn search_headers(
        &self,
        search: &Search,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<FoundRecords, ReadError> {
        let (hits, more, mut coverage) = self.covered_hits(search, cancelled)?;
        let place = |(at, hit): (usize, &PendingHit)| (RecordPlace::of(hit.source, hit.row), at);
        let mut wanted = Vec::from_iter(hits.iter().enumerate().map(place));
        wanted.sort_unstable();
        let places = Vec::from_iter(wanted.iter().map(|(place, _)| *place));

        let mut records = vec![None; hits.len()];
        let header = HeaderProjection { log_attributes: &[], span_attributes: &[], whole_max: 0 };
        let read = self.outlines_at(&places, header, cancelled, &mut |at, record| {
            records[wanted[at].1] = Some(record);
        })?;
        coverage.add_failures(read.failures);
        Ok(FoundRecords { records: records.into_iter().flatten().collect(), more, coverage })
    }

    /// The hits of a search in the time that it has covered, and whether there are more.
    fn covered_hits(
        &self,
        search: &Search,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(Vec<PendingHit>, bool, Coverage), ReadError> {
        let (mut hits, mut more, coverage) = self.nearest(search, cancelled)?;
        // An unread source may have records that belong before a hit outside of the covered time.
        if let Some(covered) = coverage.covered {
            hits.retain(|hit| covered.contains(hit.place.0));
            more &= hits.len() == search.limit;
        }

        // A record after a full page does not change it.
        let last = hits.last().filter(|_| more && search.ascending);
        let end = last.map(|last| last.place.0.saturating_add_signed(1)).or(search.end);
        self.note_times(&search.predicate, TimeRange(search.start, end));
        Ok((hits, more, coverage))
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
        let scan = self.scan_of(&search.predicate, columns, order);
        let sharing = Sharing::new(search, TopK::add_remote);
        let target = (&mut nearest, Some(&sharing));
        self.scan_sources(&scan, &self.sources_of(&scan), cancelled, target, &mut coverage)?;
        let (hits, more) = nearest.finish();
        Ok((hits, more, coverage))
    }

    /// Calls `visit` with every requested row, several at a time, unordered; each record once. The
    /// view has the requested columns.
    pub fn scan_columns<'a>(
        &self,
        look: &ColumnScan<'_>,
        cancelled: &dyn Fn() -> bool,
        visit: &'a mut RowVisitor<'a>,
    ) -> Result<Coverage, ReadError> {
        let range = TimeRange(look.start, look.end);
        self.note_times(look.predicate, range);
        let mut sink = TimeBounded { range, needs_time: look.needs_time(), visit };
        self.sweep(look.predicate, look.columns(), cancelled, (&mut sink, None))
    }

    /// Whether at most so many records are stored. It reads no more shards than that.
    pub fn has_at_most(&self, records_max: u64) -> bool {
        let unflushed = self.batches.iter().map(Batch::record_ids);
        let unflushed = unflushed.map(|(first, last)| 1 + last.0.saturating_sub(first.0));
        let mut counts = self.shards.iter().map(|shard| shard.rows).chain(unflushed);
        counts.try_fold(records_max, u64::checked_sub).is_some()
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
            measure: None,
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
        let mut bars = HistogramCollector::new(histogram, self.cache.page_bytes_max / 2);
        let question = bars.question();
        let sharing = Sharing::new(histogram, HistogramCollector::add_remote);
        let target = (&mut bars, histogram.is_shared().then_some(&sharing));
        let rows = (&histogram.predicate, histogram.range());
        let coverage =
            self.sweep_reusing(question.as_ref(), rows, histogram.columns(), cancelled, target)?;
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
        let mut sink = Fields { range: TimeRange(start, end), counts: FieldCounts::default() };
        let scan = FieldScan { predicate: predicate.clone(), start, end };
        let sharing = Sharing::new(&scan, |sink: &mut Fields, it, _| sink.counts.add_all(it));
        // Footers have the counts of all records.
        let is_counted = matches!(predicate, Predicate::All) && self.hidden.is_empty();
        let question = (!is_counted).then_some(&FieldScan::NAME);
        let rows = (predicate, sink.range);
        let target = (&mut sink, Some(&sharing));
        let coverage = self.sweep_reusing(question, rows, columns, cancelled, target)?;
        Ok((sink.counts, coverage))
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

    /// Whether it is that of a node, whose shards are in an object store.
    pub fn is_in_cluster(&self) -> bool {
        self.peers.is_some()
    }
}
