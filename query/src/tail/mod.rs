//! Streams new records to clients, in the order in which they were accepted.
//!
//! A [`TailDispatcher`] reads accepted records once for all tails, and keeps the latest matches of
//! each query. A tail that is further behind, because it is slow or resumes from a cursor, reads
//! from the store until it has caught up.

mod backfill;
mod dispatcher;
mod steps;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures::Stream;
use needle_storage::model::RecordId;
use needle_storage::predicate::Predicate;
use needle_storage::{MatchesByPredicate, ReadError, RecordsSince};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::limits::{
    TAIL_BATCH_RECORDS, TAIL_BEHIND_MATCHES_MAX, TAIL_BEHIND_RECORDS_MAX, TAIL_ROUND_MIN_MS,
};
use crate::response::TailEvent;
pub(crate) use backfill::backfill;
pub(crate) use dispatcher::TailDispatcher;
use dispatcher::{NextMatch, TailSubscription, behind};
pub(crate) use steps::with_steps;

/// What tails read from. The methods block.
pub(crate) trait TailSource: Send + Sync + 'static {
    /// The id of the next accepted record.
    fn next_record_id(&self) -> RecordId;
    /// The first id from `from` on that a record may have.
    fn first_accepted_from(&self, from: RecordId) -> RecordId;
    /// A number that grows with deletions. Does not block.
    fn deletion_epoch(&self) -> u64;
    /// At least the number of matches from `from` on; none if counting takes too long.
    fn count_from(&self, from: RecordId, predicate: &Predicate) -> Option<u64>;
    /// The first matches that were accepted from `from` on.
    fn accepted_from(
        &self,
        from: RecordId,
        predicate: &Predicate,
        limit: usize,
    ) -> Result<RecordsSince, ReadError>;
    /// The first matches of several predicates that were accepted between two records.
    fn accepted_between(
        &self,
        from: RecordId,
        until: RecordId,
        predicates: &[&Predicate],
    ) -> Result<MatchesByPredicate, ReadError>;
}

/// Parameters of a tail.
pub(crate) struct TailRequest {
    pub(crate) query: String,
    pub(crate) predicate: Predicate,
    /// The first record to send; by default the next accepted one.
    pub(crate) cursor: Option<RecordId>,
    /// The time without events after which a heartbeat is sent.
    pub(crate) heartbeat: Duration,
}

/// The state of a tail.
struct Tail<F> {
    dispatcher: Arc<TailDispatcher<F>>,
    subscription: Arc<TailSubscription>,
    changes: watch::Receiver<()>,
    predicate: Arc<Predicate>,
    cursor: RecordId,
    /// Earlier records are read from the store, which knows whether they have expired.
    started_at: RecordId,
    ready: VecDeque<TailEvent>,
    heartbeat: Duration,
    last_event: Instant,
}

/// Starts a tail. The stream ends when the store shuts down or cannot be read. The client can
/// resume with the cursor of the last event.
pub(crate) fn follow<F: TailSource>(
    dispatcher: Arc<TailDispatcher<F>>,
    request: TailRequest,
) -> impl Stream<Item = TailEvent> + Send + 'static {
    let TailRequest { query, predicate, cursor, heartbeat } = request;
    let now = dispatcher.now();
    let subscription = dispatcher.subscribe(&query, &predicate);
    let tail = Tail {
        changes: subscription.changes(),
        subscription,
        dispatcher,
        predicate: Arc::new(predicate),
        cursor: cursor.unwrap_or(now),
        started_at: now,
        ready: VecDeque::new(),
        heartbeat,
        last_event: Instant::now(),
    };
    futures::stream::unfold(tail, Tail::next)
}

impl<F: TailSource> Tail<F> {
    /// The next event and the new state, or `None` at the end.
    async fn next(mut self) -> Option<(TailEvent, Tail<F>)> {
        loop {
            if let Some(event) = self.ready.pop_front() {
                self.last_event = Instant::now();
                return Some((event, self));
            }
            // Mark changes as seen before reading. So a match that arrives in between ends the wait
            // below.
            self.changes.borrow_and_update();
            let epoch = self.dispatcher.source().deletion_epoch();
            match self.subscription.after(self.cursor, self.started_at, epoch) {
                NextMatch::Event(event) => {
                    self.cursor = cursor_of(&event);
                    self.ready.push_back(event);
                }
                NextMatch::Nothing(until) => {
                    self.cursor = self.cursor.max(until);
                    self.wait().await;
                }
                NextMatch::InStore(from) => {
                    self.cursor = from;
                    self.read_on().await?;
                    if self.ready.is_empty() && self.last_event.elapsed() >= self.heartbeat {
                        self.ready.push_back(TailEvent::Heartbeat { cursor: self.cursor });
                    }
                }
                NextMatch::Closed => return None,
            }
        }
    }

    /// Reads a batch from the store, or skips to the present if the tail is too far behind. Skipped
    /// and unreadable records are reported as a gap.
    async fn read_on(&mut self) -> Option<()> {
        let from = self.cursor;
        let read = move |source: &F, predicate: &Predicate| {
            let next = source.next_record_id();
            let behind = next.0.saturating_sub(source.first_accepted_from(from).0);
            let is_few = |matches: u64| matches <= TAIL_BEHIND_MATCHES_MAX;
            if behind > TAIL_BEHIND_RECORDS_MAX
                && !source.count_from(from, predicate).is_some_and(is_few)
            {
                return Ok((Vec::new(), next, Some(behind)));
            }
            let after = source.accepted_from(from, predicate, TAIL_BATCH_RECORDS)?;
            let skipped = (!after.coverage.failures.is_empty()).then(|| after.next.0 - from.0);
            Ok((after.records, after.next, skipped))
        };
        let (records, next, skipped) = self.blocking(read).await?;
        if next <= from {
            // The next records are still being replayed.
            tokio::time::sleep(Duration::from_millis(TAIL_ROUND_MIN_MS)).await;
        }
        self.ready.extend(records.into_iter().map(|record| {
            let cursor = behind(record.common().record_id).into();
            TailEvent::Record { record: Arc::new(record.into()), cursor }
        }));
        self.ready.extend(skipped.map(|skipped| TailEvent::Gap { skipped, cursor: next }));
        self.cursor = next.max(from);
        Some(())
    }

    /// Waits for a match, or until the next heartbeat is due.
    async fn wait(&mut self) {
        let deadline = self.last_event + self.heartbeat;
        if tokio::time::timeout_at(deadline, self.changes.changed()).await.is_err() {
            self.ready.push_back(TailEvent::Heartbeat { cursor: self.cursor });
        }
    }

    async fn blocking<T: Send + 'static>(
        &self,
        read: impl FnOnce(&F, &Predicate) -> Result<T, ReadError> + Send + 'static,
    ) -> Option<T> {
        let (dispatcher, predicate) = (self.dispatcher.clone(), self.predicate.clone());
        match tokio::task::spawn_blocking(move || read(dispatcher.source(), &predicate)).await {
            Ok(Ok(read)) => Some(read),
            Ok(Err(error)) => {
                tracing::warn!(%error, "a tail ended: its records could not be read");
                None
            }
            Err(error) => {
                tracing::error!(%error, "a tail ended: its reader failed");
                None
            }
        }
    }
}

/// The first new record that follows an event.
fn cursor_of(event: &TailEvent) -> RecordId {
    match event {
        TailEvent::Record { cursor, .. } => cursor.next_record,
        TailEvent::Gap { cursor, .. } | TailEvent::Heartbeat { cursor } => *cursor,
    }
}

#[cfg(test)]
mod tests;
