//! Starts tails, and lets them read the store.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use futures::{Stream, StreamExt};
use needle_sql::MemoryCharge;
use needle_storage::model::{Record, RecordId, Tenant};
use needle_storage::predicate::{Predicate, RecordFilter};
use needle_storage::{MatchesByPredicate, ReadError, RecordsSince};
use parking_lot::Mutex;

use super::memory::{AnswerMemory, PAGE_COPIES};
use super::selection::fields_bytes;
use super::sql::query_error;
use super::visible::VisibleRecords;
use super::{QueryEngine, StepRunner};
use crate::error::QueryError;
use crate::language::Query;
use crate::limits::{TAIL_BACKFILL_MAX, TAIL_BATCH_BYTES, TAIL_COUNT_MAX_MS};
use crate::response::{CompletenessState, SearchRequest, TailCursor, TailEvent};
use crate::search::query_ids::add_words_as_ids;
use crate::search::whole_records::{FoundParts, add_continuations};
use crate::tail::{self, TailDispatcher, TailRequest};

/// A tail whose older records are not found in this time is refused. So it leaves the queue.
const BACKFILL_SEARCH_MAX: Duration = Duration::from_secs(30);
/// A client that reads none of them for so long loses the rest, if other queries wait.
const BACKFILL_STALL_MAX: Duration = Duration::from_secs(10);

/// The smallest page of a backfill that cannot know how many rows it has to read.
const SURPLUS_ROWS: usize = 256;

/// The dispatcher of each tenant and filter that has open tails.
pub(super) type TailDispatchers =
    Arc<Mutex<HashMap<(Tenant, Option<RecordFilter>), Weak<TailDispatcher<StoreTailSource>>>>>;

impl QueryEngine {
    /// Streams new matching records, starting at `cursor`, or else at the present after up to
    /// `backfill` older matches. Sends a heartbeat event after this long without a match.
    pub async fn tail(
        &self,
        tenant: &Tenant,
        query: Query,
        cursor: Option<TailCursor>,
        backfill: usize,
        heartbeat: Duration,
    ) -> Result<impl Stream<Item = TailEvent> + Send + 'static + use<>, QueryError> {
        query.expect_row_by_row()?;
        query.expect_no_requests()?;
        let query = match query.is_pasted() {
            true => Query::parse_with(query.text(), &self.recent_keys(tenant).await?)?,
            false => query,
        };
        let backfill = cursor.map_or(backfill, |cursor| cursor.older_left);
        if backfill > TAIL_BACKFILL_MAX {
            return Err(QueryError::Parameter(format!(
                "{backfill} older records are too many (maximum {TAIL_BACKFILL_MAX}): search for \
                 them, and start the tail without them"
            )));
        }
        let records = self.records_of(tenant);
        let present = tokio::task::spawn_blocking(move || records.latest());
        let present = present.await.map_err(|error| QueryError::Storage(error.to_string()))?;
        // A cursor beyond the end belongs to another data folder, and the tail starts at the
        // present. But a node that could not catch up does not know the end.
        let end = if present.is_outdated() { RecordId(u64::MAX) } else { present.next_record_id() };
        let from = cursor.map(|cursor| cursor.next_record.min(end));
        let text = query.text().trim().to_owned();
        let mut predicate = query.filter.clone();
        add_words_as_ids(query.translated_text(), &mut predicate);
        add_continuations(&mut predicate, FoundParts::First);
        let mut request = TailRequest { query: text, predicate, cursor: from, heartbeat };
        let mut older = Vec::new();
        let memory = Arc::<AnswerMemory>::default();
        if backfill > 0 {
            let engine = self.with_answer_memory(Arc::downgrade(&memory));
            let newest = engine.newest_rows(tenant, query.clone(), backfill, from);
            let newest = tokio::time::timeout(BACKFILL_SEARCH_MAX, newest).await;
            let (until, records, is_complete) = newest.unwrap_or(Err(QueryError::TimedOut))?;
            older.extend((!is_complete).then_some(TailEvent::Gap { skipped: 0, cursor: until }));
            let event = |(older_left, record): (usize, Record)| TailEvent::Record {
                record: Arc::new(record.into()),
                cursor: TailCursor { older_left, ..until.into() },
            };
            older.extend(records.into_iter().enumerate().rev().map(event));
            request.cursor = Some(until);
        }
        let budget = self.budget.clone();
        let is_awaited = move || !memory.is_empty() && budget.is_memory_awaited();
        let older = tail::backfill(older, is_awaited, BACKFILL_STALL_MAX);
        let events = tail::follow(self.tail_dispatcher(tenant), request);
        if !query.has_steps() {
            return Ok(older.chain(events.left_stream()));
        }
        let executor = self.executor.clone();
        let runner = StepRunner::sharing(query, executor.clone());
        let steps = move |records: &[Record]| {
            let rows = runner.run(records, Predicate::All)?.rows;
            let charge = MemoryCharge::new(&executor);
            let charged = charge.grow(rows.iter().map(|row| fields_bytes(&row.fields)).sum());
            charged.map_err(|error| query_error(error, ""))?;
            Ok((rows, charge))
        };
        let was_sent = move |event: &TailEvent| match (event, cursor) {
            (TailEvent::Record { cursor: own, .. }, Some(from)) => {
                own.next_record == from.next_record && own.rows_sent <= from.rows_sent
            }
            _ => false,
        };
        let rows = tail::with_steps(events, Arc::new(steps), heartbeat);
        let rows = rows.filter(move |event| std::future::ready(!was_sent(event)));
        Ok(older.chain(rows.right_stream()))
    }

    /// The id `until`, or else that of the next record; the newest matches or rows of steps before
    /// it; and whether all of these could be searched and fit into memory.
    async fn newest_rows(
        &self,
        tenant: &Tenant,
        query: Query,
        limit: usize,
        until: Option<RecordId>,
    ) -> Result<(RecordId, Vec<Record>, bool), QueryError> {
        let bytes_max = self.response_bytes_max() / PAGE_COPIES;
        self.run("tail", tenant, move |context| {
            let selection = context.select(&query, None, None)?;
            let (mut request, mut newest) = (SearchRequest::default(), Vec::new());
            let is_same =
                |one: &Record, other: &Record| one.common().record_id == other.common().record_id;

            // A page may have later records, and the last rows of a record come behind the limit.
            let surplus = if until.is_some() || query.has_steps() { SURPLUS_ROWS } else { 0 };
            let has_enough = |rows: &[Record]| {
                let Some(oldest) = rows.get(limit - 1) else { return false };
                !query.has_steps() || rows.last().is_some_and(|last| !is_same(oldest, last))
            };
            let until = until.unwrap_or(context.snapshot.next_record_id());
            let mut is_complete = true;
            let mut bytes = 0;
            while !has_enough(&newest) {
                if bytes >= bytes_max {
                    is_complete = false;
                    break;
                }
                request.limit = limit.saturating_sub(newest.len()).max(surplus);
                let mut page = context.report.complete(selection.page(&request))?;
                page.records.retain(|record| record.common().record_id < until);
                bytes += page.records.iter().map(Record::size_bytes).sum::<usize>();
                context.snapshot.hold_records(bytes)?;
                is_complete &= page.completeness.state != CompletenessState::Partial;
                newest.extend(page.records);
                let Some(cursor) = page.next_cursor else { break };
                request.cursor = Some(cursor);
            }
            // The caller reverses them, and the rows of one record keep the order of its list.
            newest.chunk_by_mut(is_same).for_each(<[Record]>::reverse);
            newest.truncate(limit);
            Ok((until, newest, is_complete))
        })
        .await
    }

    /// The dispatcher of a tenant's tails. It is created for the first tail and dropped with the
    /// last.
    fn tail_dispatcher(&self, tenant: &Tenant) -> Arc<TailDispatcher<StoreTailSource>> {
        let key = (tenant.clone(), self.filter.clone());
        let mut dispatchers = self.tail_dispatchers.lock();
        if let Some(dispatcher) = dispatchers.get(&key).and_then(Weak::upgrade) {
            return dispatcher;
        }
        dispatchers.retain(|_, dispatcher| dispatcher.strong_count() > 0);
        let source = StoreTailSource(self.records_of(tenant));
        let dispatcher = TailDispatcher::start(source, self.store.accepted());
        dispatchers.insert(key, Arc::downgrade(&dispatcher));
        dispatcher
    }
}

/// The store as a source for tails.
pub(super) struct StoreTailSource(VisibleRecords);

impl tail::TailSource for StoreTailSource {
    fn next_record_id(&self) -> RecordId {
        self.0.snapshot().next_record_id()
    }

    fn first_accepted_from(&self, from: RecordId) -> RecordId {
        self.0.snapshot().first_accepted_from(from)
    }

    fn deletion_epoch(&self) -> u64 {
        self.0.deletion_epoch()
    }

    fn count_from(&self, from: RecordId, predicate: &Predicate) -> Option<u64> {
        let started = Instant::now();
        let is_late = || started.elapsed() > Duration::from_millis(TAIL_COUNT_MAX_MS);
        let (recent, _) = self.0.snapshot().accepted_since(from);
        let (matches, _) = recent.count(predicate, None, None, &is_late).ok()?;
        (!is_late()).then_some(matches)
    }

    fn accepted_from(
        &self,
        from: RecordId,
        predicate: &Predicate,
        limit: usize,
    ) -> Result<RecordsSince, ReadError> {
        self.0.snapshot().with_smaller_pages(TAIL_BATCH_BYTES).accepted_from(from, predicate, limit)
    }

    fn accepted_between(
        &self,
        from: RecordId,
        until: RecordId,
        predicates: &[&Predicate],
    ) -> Result<MatchesByPredicate, ReadError> {
        self.0.snapshot().accepted_between(from, until, predicates)
    }
}
