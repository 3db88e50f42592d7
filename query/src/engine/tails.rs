//! Starts tails, and lets them read the store.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::{Stream, StreamExt};
use needle_storage::model::{Record, RecordId, Tenant};
use needle_storage::predicate::{Predicate, RecordFilter};
use needle_storage::{MatchesByPredicate, ReadError, RecordsSince, Search};
use parking_lot::Mutex;

use super::visible::VisibleRecords;
use super::{QueryEngine, StepRunner};
use crate::error::QueryError;
use crate::language::Query;
use crate::limits::TAIL_BACKFILL_MAX;
use crate::response::{CompletenessState, SearchRequest, TailEvent};
use crate::search::prefer_ids::prefer_ids;
use crate::tail::{self, TailDispatcher, TailRequest};

/// The dispatcher of each tenant and filter that has open tails.
pub(super) type TailDispatchers =
    Arc<Mutex<HashMap<(Tenant, Option<RecordFilter>), Weak<TailDispatcher<StoreTailSource>>>>>;

impl QueryEngine {
    /// Streams new matching records, starting at `cursor` or at the present, after up to `backfill`
    /// older matches. Sends a heartbeat event after this long without a match.
    pub async fn tail(
        &self,
        tenant: &Tenant,
        query: Query,
        cursor: Option<RecordId>,
        backfill: usize,
        heartbeat: Duration,
    ) -> Result<impl Stream<Item = TailEvent> + Send + 'static + use<>, QueryError> {
        query.expect_row_by_row()?;
        query.expect_no_requests()?;
        let query = match query.is_pasted() {
            true => Query::parse_with(query.text(), &self.known_keys(tenant, true).await?)?,
            false => query,
        };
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
        let cursor = cursor.map(|cursor| cursor.min(end));
        let (text, predicate) = (query.text().trim().to_owned(), query.filter.clone());
        let mut request = TailRequest { query: text, predicate, cursor, backfill, heartbeat };
        if !query.has_steps() {
            return Ok(tail::follow(self.tail_dispatcher(tenant), request).left_stream());
        }
        let mut older = Vec::new();
        if cursor.is_none() && backfill > 0 {
            let (until, records, is_complete) =
                self.newest_rows(tenant, query.clone(), backfill).await?;
            older.extend((!is_complete).then_some(TailEvent::Gap { skipped: 0, cursor: until }));
            let event = |record: Record| TailEvent::Record {
                record: Arc::new(record.into()),
                cursor: until,
            };
            older.extend(records.into_iter().rev().map(event));
            request.cursor = Some(until);
        }
        let runner = StepRunner::sharing(query, self.executor.clone());
        let steps = move |records: &[Record]| Ok(runner.run(records, Predicate::All)?.rows);
        let events = tail::follow(self.tail_dispatcher(tenant), request);
        let events = tail::with_steps(events, Arc::new(steps), heartbeat);
        Ok(futures::stream::iter(older).chain(events).right_stream())
    }

    /// The id of the next record, the newest rows that the steps make of those before it, and
    /// whether all of these could be searched.
    async fn newest_rows(
        &self,
        tenant: &Tenant,
        query: Query,
        limit: usize,
    ) -> Result<(RecordId, Vec<Record>, bool), QueryError> {
        self.run("tail", tenant, move |context| {
            let selection = context.select(&query, None, None)?;
            let (mut request, mut newest) = (SearchRequest::default(), Vec::new());
            let mut is_complete = true;
            while newest.len() < limit {
                request.limit = limit - newest.len();
                let page = context.report.complete(selection.page(&request))?;
                is_complete &= page.completeness.state != CompletenessState::Partial;
                newest.extend(page.records);
                let Some(cursor) = page.next_cursor else { break };
                request.cursor = Some(cursor);
            }
            // The caller reverses them, and the rows of one record keep the order of its list.
            let is_same =
                |one: &Record, other: &Record| one.common().record_id == other.common().record_id;
            newest.chunk_by_mut(is_same).for_each(<[Record]>::reverse);
            Ok((context.snapshot.next_record_id(), newest, is_complete))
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

    fn newest(
        &self,
        predicate: &Predicate,
        until: RecordId,
        limit: usize,
    ) -> Result<(Vec<Record>, bool), ReadError> {
        let snapshot = self.0.snapshot();
        let mut predicate = predicate.clone();
        prefer_ids(&mut predicate, &snapshot, &|| false)?;
        let mut newest: Vec<Record> = Vec::new();
        let (mut after, mut is_complete) = (None, true);
        // The search also finds records that were accepted after `until`. They are left out here,
        // because the tail sends them later.
        while newest.len() < limit {
            let wanted = Search {
                predicate: predicate.clone(),
                start: None,
                end: None,
                ascending: false,
                after,
                limit,
            };
            let found = snapshot.search(&wanted, &|| false)?;
            is_complete &= found.coverage.failures.is_empty();
            after = found
                .records
                .last()
                .map(|record| (record.common().time, record.common().record_id));
            newest.extend(
                found.records.into_iter().filter(|record| record.common().record_id < until),
            );
            if !found.more || after.is_none() {
                break;
            }
        }
        newest.truncate(limit);
        newest.reverse();
        Ok((newest, is_complete))
    }

    fn accepted_from(
        &self,
        from: RecordId,
        predicate: &Predicate,
        limit: usize,
    ) -> Result<RecordsSince, ReadError> {
        self.0.snapshot().accepted_from(from, predicate, limit)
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
