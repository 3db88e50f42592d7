//! Gives a query its records: those of a snapshot, or those of them that an earlier page saw.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use needle_sql::{Executor, QuerySource, note_on_list};
use needle_storage::model::{IdTerm, RecordId, Tenant, column};
use needle_storage::predicate::Predicate;
use needle_storage::{
    ColumnScan, Coverage, ExcludedRecords, FieldCounts, FoundRecords, PlacedRecords, ReadError,
    RecordPlace, ReusableResults, ScanProgress, Search, Snapshot,
};

use super::memory::{Held, QueryMemory};
use super::report::{Report, TimeRange};
use crate::error::QueryError;
use crate::journey::late_ids::{self, LateIdKey};
use crate::journey::neighbors::{Learned, NeighborCache, NeighborReader};
use crate::journey::{self, bulk};
use crate::language::Query;
use crate::limits::{BULK_GRAPH_BYTES_MAX, JOURNEY_RECORD_BYTES, LISTED_JOURNEY_BYTES_MAX};
use crate::response::StatedCall;
use crate::rollups::reader::Visit;
use crate::search::query_ids::add_carried_words;
use crate::search::skipped::SkippedRecords;
use crate::search::warnings::NEWEST_SHARDS;
use crate::search::whole_records::{FoundParts, add_continuations, not, surplus_parts};
use crate::search::{self, warnings};
use crate::services::requests::Resolved;
use crate::stitch::{JourneyLimit, RecordVisitor};

/// The memory of a journey is counted after each so many records.
const JOURNEY_RECORDS_PER_CHARGE: usize = 4_096;

/// What one query reads from: a consistent view of the tenant's records.
#[derive(Clone)]
pub(super) struct QueryContext {
    pub(super) snapshot: Arc<Snapshot>,
    /// The readers of journeys leave out the records from this id on.
    until: RecordId,
    cancelled_flag: Arc<AtomicBool>,
    tenant: Tenant,
    neighbor_cache: NeighborCache,
    pub(super) executor: Executor,
    /// None for records that are in no store.
    pub(super) memory: Option<Arc<QueryMemory>>,
    pub(super) journey_limit: JourneyLimit,
    /// What the records of its journeys count as.
    journeys_are: Held,
    late_id_keys: Vec<LateIdKey>,
    pub(super) stated_calls: Arc<[StatedCall]>,
    found_parts: FoundParts,
    pub(super) report: Report,
    pub(super) deadline: Option<Instant>,
    /// What `is:request` and `is:failed` select in the steps of the query.
    pub(super) requests: Option<Arc<Resolved>>,
}

impl QueryContext {
    pub(super) fn new(
        snapshot: Arc<Snapshot>,
        cancelled_flag: Arc<AtomicBool>,
        tenant: Tenant,
        neighbor_cache: NeighborCache,
        executor: Executor,
    ) -> QueryContext {
        let (until, report) = (snapshot.next_record_id(), Report::default());
        QueryContext {
            snapshot,
            until,
            cancelled_flag,
            tenant,
            neighbor_cache,
            executor,
            memory: None,
            journey_limit: JourneyLimit::default(),
            journeys_are: Held::Work,
            late_id_keys: Vec::new(),
            stated_calls: Arc::default(),
            found_parts: FoundParts::First,
            report,
            deadline: None,
            requests: None,
        }
    }

    /// The same view for the readers of journeys, without the records from `until` on.
    pub(super) fn before(&self, until: RecordId) -> QueryContext {
        QueryContext { until, ..self.clone() }
    }

    /// The same query, whose filters also find the later parts of a record.
    pub(super) fn with_later_parts(&self) -> QueryContext {
        QueryContext { found_parts: FoundParts::AllLater, ..self.clone() }
    }

    /// The same query on an earlier snapshot.
    pub(super) fn on(&self, snapshot: Arc<Snapshot>) -> QueryContext {
        QueryContext { until: snapshot.next_record_id(), snapshot, ..self.clone() }
    }

    /// The same query, whose answer is one journey within a limit.
    pub(super) fn for_journey(&self, limit: &JourneyLimit, late: &[LateIdKey]) -> QueryContext {
        let (journey_limit, journeys_are) = (limit.clone(), Held::Answer);
        QueryContext { journey_limit, journeys_are, late_id_keys: late.to_vec(), ..self.clone() }
    }

    /// The same query with an empty report. The flag cancels it, and `progress` has its scans.
    pub(super) fn watched(
        &self,
        cancelled_flag: Arc<AtomicBool>,
        progress: &Arc<ScanProgress>,
    ) -> QueryContext {
        let snapshot = Arc::new(self.snapshot.reporting_to(progress));
        QueryContext { snapshot, cancelled_flag, report: Report::default(), ..self.clone() }
    }

    /// The same query for a read of its own, whose notes are not those of the answer.
    pub(super) fn unreported(&self) -> QueryContext {
        QueryContext { report: Report::default(), ..self.clone() }
    }

    /// The snapshot for the only scan of a query. With more scans, a partial one would make the
    /// answer wrong also for the time that it has covered.
    pub(super) fn until_deadline(&self) -> Snapshot {
        self.snapshot.until(self.deadline)
    }

    pub(super) fn is_late(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    fn hides_records(&self) -> bool {
        self.until < self.snapshot.next_record_id()
    }

    fn outlines(
        &self,
        terms: &[IdTerm],
        known: &ExcludedRecords<'_>,
        whole_max: usize,
        cancelled: &dyn Fn() -> bool,
        take: &mut RecordVisitor<'_>,
    ) -> Result<Coverage, ReadError> {
        let is_excluded = |record_id| record_id >= self.until || known.has(record_id);
        let excluded =
            if self.hides_records() { ExcludedRecords::of(&is_excluded) } else { *known };
        let stops = || cancelled() || self.lacks_memory();
        let mut count = 0_usize;
        let mut visit = |record, place| {
            count += 1;
            if count.is_multiple_of(JOURNEY_RECORDS_PER_CHARGE) {
                // Records beyond the limit are only counted.
                let bytes = count.saturating_mul(JOURNEY_RECORD_BYTES);
                let bytes = bytes.min(self.journey_limit.bytes_max());
                self.memory.iter().for_each(|it| _ = it.hold_about(self.journeys_are, bytes));
            }
            take(record, place);
        };
        let snapshot = &self.snapshot;
        let mut coverage =
            journey::read_outlines(snapshot, terms, &excluded, whole_max, &stops, &mut visit)?;
        let keys = &self.late_id_keys;
        coverage
            .add_failures(late_ids::read(snapshot, keys, terms, &excluded, &stops, &mut visit)?);
        Ok(coverage)
    }

    fn lacks_memory(&self) -> bool {
        self.memory.as_ref().is_some_and(|memory| memory.is_refused())
    }

    pub(super) fn cancelled(&self) -> impl Fn() -> bool {
        || self.cancelled_flag.load(Ordering::Relaxed)
    }

    /// Lets the bare words in the filter of `query` also find the records that carry them as ids,
    /// and those whose lines came in several requests.
    pub(super) fn resolve_words(
        &self,
        query: &Query,
        predicate: &mut Predicate,
        range: TimeRange,
    ) -> Result<(), QueryError> {
        add_carried_words(query.translated_text(), predicate, &self.snapshot, &self.cancelled())?;
        let unwanted =
            [surplus_parts(predicate, self.found_parts), self.excluded_parts(predicate, range)?];
        add_continuations(predicate, self.found_parts);
        for parts in unwanted.into_iter().flatten() {
            *predicate = Predicate::And(vec![predicate.clone(), not(parts)]);
        }
        Ok(())
    }

    /// The notes of the parser and the warnings for a response. If the known fields cannot be read
    /// in time, the response is sent without the warnings about them.
    pub(super) fn notes(
        &self,
        query: &Query,
        predicate: &Predicate,
        range: TimeRange,
        is_empty: bool,
    ) -> Vec<String> {
        const WAIT_MAX: Duration = Duration::from_secs(5);
        let (is_cancelled, began) = (self.cancelled(), Instant::now());
        let cancelled = || is_cancelled() || began.elapsed() > WAIT_MAX;
        let known = |extent| self.known_fields(extent, range, &cancelled);
        let is_part =
            || self.snapshot.around(range.0, range.1).shard_count() < self.snapshot.shard_count();
        let mut warnings = warnings::of(predicate, &query.steps, is_empty, known);
        if self.snapshot.shard_count() > NEWEST_SHARDS && !warnings.is_empty() && is_part() {
            warnings.iter_mut().for_each(warnings::limit_to_range);
        }
        let on_words = warnings::on_words_in_where(query, || known(warnings::Known::Noted));
        [query.notes.clone(), warnings, on_words].concat()
    }

    /// The warnings on the fields of a condition, however long it takes to read the known ones.
    pub(super) fn warnings_on_fields(&self, condition: &Predicate) -> Vec<String> {
        let known = |extent| self.known_fields(extent, (None, None), &self.cancelled());
        warnings::of(condition, &[], false, known)
    }

    fn known_fields(
        &self,
        extent: warnings::Known,
        (start, end): TimeRange,
        cancelled: &dyn Fn() -> bool,
    ) -> Option<FieldCounts> {
        let own = || self.snapshot.around(start, end);
        let near = || own().with_newest(&self.snapshot, NEWEST_SHARDS);
        let read = match extent {
            warnings::Known::Newest(shards) => own().newest(shards).known_fields(cancelled),
            warnings::Known::Noted => near().known_fields(cancelled),
            warnings::Known::All => near().fields(&Predicate::All, None, None, cancelled),
        };
        read.ok().map(|(counts, _)| counts)
    }

    /// Reports if the newest records have the values of a name in a list.
    pub(super) fn note_list(&self, name: &str) {
        for shards in [1, NEWEST_SHARDS].into_iter().filter(|_| name.contains('.')) {
            let known = self.snapshot.newest(shards).known_fields(&self.cancelled());
            let Ok((known, _)) = known else { return };
            self.report.add_notes(Vec::from_iter(note_on_list(name, &known)));
            if known.attributes.contains_key(name) || known.resource.contains_key(name) {
                return;
            }
        }
    }

    /// Counts the records with skipped values between two times, for the report. The answer waits
    /// only so long for the counts.
    pub(super) fn count_skipped(&self, skipped: SkippedRecords, (start, end): TimeRange) {
        const WAIT_MAX: Duration = Duration::from_secs(2);
        let is_cancelled = self.cancelled();
        let began = Instant::now();
        let cancelled = || is_cancelled() || self.is_late() || began.elapsed() > WAIT_MAX;
        for ((name, reason), records) in skipped {
            match self.snapshot.count(&records, start, end, &cancelled) {
                Ok((count, _)) => self.report.add_skipped([((name, reason), count)], (start, end)),
                Err(_) => self.report.add_notes(vec![format!(
                    "the values of `{name}` that have another type than their comparison could not \
                     be counted in time: use a shorter time range"
                )]),
            }
        }
    }

    /// The source for the SQL tables of this query.
    pub(super) fn source(&self) -> QuerySource {
        QuerySource::new(self.snapshot.clone(), self.cancelled_flag.clone())
    }
}

impl journey::SearchReader for QueryContext {
    fn search(&self, search: &Search) -> Result<FoundRecords, ReadError> {
        search::before(&self.snapshot, Snapshot::search, search, self.until, &self.cancelled())
    }

    fn search_headers(&self, search: &Search) -> Result<FoundRecords, ReadError> {
        let find = Snapshot::search_headers;
        search::before(&self.snapshot, find, search, self.until, &self.cancelled())
    }
}

impl journey::JourneyReader for QueryContext {
    fn by_ids(
        &self,
        terms: &[IdTerm],
        known: &ExcludedRecords<'_>,
        whole_max: usize,
        take: &mut RecordVisitor<'_>,
    ) -> Result<Coverage, ReadError> {
        self.outlines(terms, known, whole_max, &self.cancelled(), take)
    }

    fn records_at(&self, places: &[RecordPlace]) -> Result<PlacedRecords, ReadError> {
        self.snapshot.records_at(places, &self.cancelled())
    }

    fn page_bytes_max(&self) -> usize {
        self.snapshot.page_bytes_max()
    }

    fn limit(&self) -> JourneyLimit {
        self.journey_limit.clone()
    }
}

impl bulk::BulkReader for QueryContext {
    fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    fn graph_bytes_max(&self) -> usize {
        const RECORD_BYTES: usize = 128;
        let bytes = BULK_GRAPH_BYTES_MAX.min(self.executor.bytes_max() / 2);
        let expected =
            bytes.min((self.snapshot.shard_rows() as usize).saturating_mul(RECORD_BYTES));
        self.memory.iter().for_each(|memory| _ = memory.hold_about(Held::Work, expected));
        bytes
    }

    fn until(&self) -> RecordId {
        self.until
    }
}

impl NeighborReader for QueryContext {
    fn scan(&self, scan: &ColumnScan<'_>, visit: &mut Visit<'_>) -> Result<Coverage, ReadError> {
        if !self.hides_records() {
            return self.snapshot.scan_columns(scan, &self.cancelled(), visit);
        }
        let columns = [scan.columns, &[column::RECORD_ID]].concat();
        let scan = ColumnScan { columns: &columns, ..*scan };
        self.snapshot.scan_columns(&scan, &self.cancelled(), &mut |view, rows| {
            let is_earlier = |row: &u32| view.record_id(*row as usize) < self.until;
            visit(view, &rows.iter().copied().filter(is_earlier).collect::<Vec<_>>());
        })
    }

    fn few_by_ids(
        &self,
        terms: &[IdTerm],
        known: &ExcludedRecords<'_>,
        max: usize,
        take: &mut RecordVisitor<'_>,
    ) -> Result<Option<Coverage>, ReadError> {
        let taken = Cell::new(0);
        let enough = || taken.get() > max || self.cancelled_flag.load(Ordering::Relaxed);
        let read = self.outlines(terms, known, 0, &enough, &mut |record, place| {
            taken.set(taken.get() + 1);
            if taken.get() <= max {
                take(record, place);
            }
        });
        match read {
            Err(ReadError::Cancelled) if !self.cancelled_flag.load(Ordering::Relaxed) => Ok(None),
            Ok(_) if taken.get() > max => Ok(None),
            read => read.map(Some),
        }
    }

    fn with_cache<T>(&self, use_it: impl FnOnce(&mut Learned) -> T) -> Option<T> {
        // A read set would lack the reads behind a cached result.
        let may_cache = !self.hides_records() && !self.snapshot.notes_reads();
        may_cache.then(|| self.neighbor_cache.with(&self.tenant, &self.snapshot, use_it))
    }

    fn reusable(&self, question: &str, predicate: &Predicate) -> ReusableResults<'_> {
        let hidden_from = self.hides_records().then_some(self.until.0);
        self.snapshot.reusable(&(question, hidden_from, &*self.stated_calls), predicate)
    }

    fn on_snapshot(&self, snapshot: Snapshot) -> QueryContext {
        QueryContext { snapshot: Arc::new(snapshot), ..self.clone() }
    }

    fn for_list(self) -> QueryContext {
        QueryContext { journey_limit: self.journey_limit.at_most(LISTED_JOURNEY_BYTES_MAX), ..self }
    }

    fn stated_calls(&self) -> &[StatedCall] {
        &self.stated_calls
    }

    fn is_cancelled(&self) -> bool {
        self.cancelled_flag.load(Ordering::Relaxed) || self.lacks_memory()
    }
}
