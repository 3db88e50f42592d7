//! Reads accepted records once for all tails of a tenant, evaluates each different predicate once,
//! and serializes each record once.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::Duration;

use needle_storage::model::RecordId;
use needle_storage::predicate::Predicate;
use needle_storage::{MatchesByPredicate, ReadError};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::limits::{
    TAIL_BEHIND_RECORDS_MAX, TAIL_ROUND_MIN_MS, TAIL_ROUND_RECORDS, TAILS_BYTES_MAX,
};
use crate::response::{TailEvent, TailedRecord};

use super::TailSource;

/// Reads the accepted records of a tenant as long as there are tails.
pub(crate) struct TailDispatcher<F> {
    source: F,
    accepted: watch::Receiver<RecordId>,
    shared: Mutex<DispatcherState>,
}

struct DispatcherState {
    /// Records before this one have been read.
    next: RecordId,
    subscriptions: Vec<Weak<TailSubscription>>,
    is_closed: bool,
}

/// The query of one or more tails, with its latest matches.
pub(crate) struct TailSubscription {
    query: String,
    predicate: Predicate,
    buffer: Mutex<MatchBuffer>,
    /// Notifies the tails of a match, or of the end.
    changed: watch::Sender<()>,
}

/// The latest matches of a query.
struct MatchBuffer {
    /// The buffer contains all matches from this record on.
    from: RecordId,
    /// The buffer contains all matches before this record.
    next: RecordId,
    events: VecDeque<BufferedMatch>,
    bytes: usize,
    is_closed: bool,
}

struct BufferedMatch {
    /// The cursor after this match.
    cursor: RecordId,
    bytes: usize,
    /// The record, or `None` for a gap.
    record: Option<Arc<TailedRecord>>,
    /// The id of the record, or the start of the gap.
    from: RecordId,
    /// The deletion epoch before the record was read.
    epoch: u64,
}

/// The next event after a cursor.
#[derive(Debug)]
pub(super) enum NextMatch {
    /// A match or a gap.
    Event(TailEvent),
    /// There is no match before this record.
    Nothing(RecordId),
    /// The buffer no longer contains the next match, or that may be deleted: read the store from
    /// this record on.
    InStore(RecordId),
    /// The store was closed.
    Closed,
}

impl<F: TailSource> TailDispatcher<F> {
    /// Starts to read accepted records, until the last reference is dropped. Must be called within
    /// a Tokio runtime.
    pub(crate) fn start(source: F, accepted: watch::Receiver<RecordId>) -> Arc<TailDispatcher<F>> {
        let shared = DispatcherState {
            next: *accepted.borrow(),
            subscriptions: Vec::new(),
            is_closed: false,
        };
        let dispatcher = Arc::new(TailDispatcher {
            source,
            accepted: accepted.clone(),
            shared: Mutex::new(shared),
        });
        tokio::spawn(TailDispatcher::run(Arc::downgrade(&dispatcher), accepted));
        dispatcher
    }

    pub(super) fn source(&self) -> &F {
        &self.source
    }

    /// The id of the next accepted record.
    pub(super) fn now(&self) -> RecordId {
        *self.accepted.borrow()
    }

    /// Subscribes to a query. Tails with the same query share a subscription.
    pub(super) fn subscribe(&self, query: &str, predicate: &Predicate) -> Arc<TailSubscription> {
        let mut shared = self.shared.lock();
        if let Some(same) = shared
            .subscriptions
            .iter()
            .filter_map(Weak::upgrade)
            .find(|subscription| subscription.query == query)
        {
            return same;
        }
        let buffer = MatchBuffer {
            from: shared.next,
            next: shared.next,
            events: VecDeque::new(),
            bytes: 0,
            is_closed: shared.is_closed,
        };
        let subscription = Arc::new(TailSubscription {
            query: query.to_owned(),
            predicate: predicate.clone(),
            buffer: Mutex::new(buffer),
            changed: watch::Sender::new(()),
        });
        shared.subscriptions.push(Arc::downgrade(&subscription));
        subscription
    }

    /// Reads whenever records were accepted, with a minimum time between two rounds. Records that
    /// arrive in between are read together.
    async fn run(dispatcher: Weak<TailDispatcher<F>>, mut accepted: watch::Receiver<RecordId>) {
        loop {
            let round = Instant::now();
            accepted.borrow_and_update();
            let Some(dispatcher) = dispatcher.upgrade() else { return };
            let result = tokio::task::spawn_blocking(move || dispatcher.read_round()).await;
            let is_done = match result {
                Ok(Ok(is_done)) => is_done,
                Ok(Err(error)) => {
                    tracing::warn!(%error, "tails end: their records could not be read");
                    break;
                }
                Err(error) => {
                    tracing::error!(%error, "tails end: their reader failed");
                    break;
                }
            };
            if is_done {
                tokio::time::sleep_until(round + Duration::from_millis(TAIL_ROUND_MIN_MS)).await;
                if accepted.changed().await.is_err() {
                    break;
                }
            }
        }
        if let Some(dispatcher) = dispatcher.upgrade() {
            dispatcher.close();
        }
    }

    fn close(&self) {
        let mut shared = self.shared.lock();
        shared.is_closed = true;
        for subscription in shared.subscriptions.iter().filter_map(Weak::upgrade) {
            subscription.buffer.lock().is_closed = true;
            subscription.changed.send_replace(());
        }
    }

    /// Reads some of the accepted records. Returns whether those were all.
    pub(super) fn read_round(&self) -> Result<bool, ReadError> {
        let (from, subscriptions) = self.task();
        let epoch = self.source.deletion_epoch();
        let accepted = self.source.next_record_id();
        let first = self.source.first_accepted_from(from).min(accepted);
        let is_behind = accepted.0 - first.0 > TAIL_BEHIND_RECORDS_MAX;
        let until = if is_behind {
            accepted
        } else {
            RecordId(accepted.0.min(first.0.saturating_add(TAIL_ROUND_RECORDS)))
        };
        let found = if is_behind || subscriptions.is_empty() {
            MatchesByPredicate { next: until, ..MatchesByPredicate::default() }
        } else {
            let predicates: Vec<&Predicate> =
                subscriptions.iter().map(|subscriptions| &subscriptions.predicate).collect();
            self.source.accepted_between(from, until, &predicates)?
        };
        // A round of large records ends early.
        let until = until.min(found.next);
        let gap = (!found.coverage.failures.is_empty()).then_some(from);
        let mut shared = self.shared.lock();
        shared.next = until;
        // Subscriptions that were added during this round start after it. Their tails read the
        // records of this round from the store.
        for late in shared
            .subscriptions
            .iter()
            .filter_map(Weak::upgrade)
            .filter(|late| !subscriptions.iter().any(|one| Arc::ptr_eq(one, late)))
        {
            late.buffer.lock().begin(until);
        }
        if is_behind {
            // Each tail reads from the store, unless it has too many matches there.
            for subscription in &subscriptions {
                subscription.buffer.lock().begin(until);
                subscription.changed.send_replace(());
            }
        }
        distribute(&subscriptions, found, gap, epoch);
        Ok(until == accepted)
    }

    /// The first record to read, and the subscriptions.
    fn task(&self) -> (RecordId, Vec<Arc<TailSubscription>>) {
        let mut shared = self.shared.lock();
        shared.subscriptions.retain(|subscription| subscription.strong_count() > 0);
        (shared.next, shared.subscriptions.iter().filter_map(Weak::upgrade).collect())
    }
}

/// Distributes the matches, and a gap that starts at `gap` if there is one.
fn distribute(
    subscriptions: &[Arc<TailSubscription>],
    found: MatchesByPredicate,
    gap: Option<RecordId>,
    epoch: u64,
) {
    let bytes_max = TAILS_BYTES_MAX / subscriptions.len().max(1);
    let mut has_match = vec![gap.is_some(); subscriptions.len()];
    for (record, matched) in found.records {
        let record_id = record.common().record_id;
        // The serialized form takes about as much memory as the record.
        let bytes = 2 * record.size_bytes();
        let record = Arc::new(TailedRecord::from(record));
        let entry = |record: Arc<TailedRecord>| BufferedMatch {
            cursor: behind(record_id),
            bytes,
            record: Some(record),
            from: record_id,
            epoch,
        };
        for at in matched {
            subscriptions[at].buffer.lock().push(entry(record.clone()), bytes_max);
            has_match[at] = true;
        }
    }
    for (subscription, has_match) in subscriptions.iter().zip(has_match) {
        let mut buffer = subscription.buffer.lock();
        if let Some(from) = gap {
            buffer.push(
                BufferedMatch {
                    cursor: found.next,
                    bytes: size_of::<BufferedMatch>(),
                    record: None,
                    from,
                    epoch,
                },
                bytes_max,
            );
        }
        buffer.next = buffer.next.max(found.next);
        drop(buffer);
        if has_match {
            subscription.changed.send_replace(());
        }
    }
}

impl TailSubscription {
    /// A receiver that is notified of new matches.
    pub(super) fn changes(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// The next event at or after a cursor. A record comes from the buffer only if it is not before
    /// `started_at` and was read in this deletion epoch.
    pub(super) fn after(&self, cursor: RecordId, started_at: RecordId, epoch: u64) -> NextMatch {
        let buffer = self.buffer.lock();
        if buffer.is_closed {
            return NextMatch::Closed;
        }
        if cursor < buffer.from {
            return NextMatch::InStore(cursor);
        }
        let first = buffer.events.partition_point(|entry| entry.cursor <= cursor);
        let Some(entry) = buffer.events.get(first) else { return NextMatch::Nothing(buffer.next) };
        NextMatch::Event(match &entry.record {
            Some(_) if entry.epoch < epoch || entry.from < started_at => {
                return NextMatch::InStore(entry.from);
            }
            Some(record) => {
                TailEvent::Record { record: record.clone(), cursor: entry.cursor.into() }
            }
            None => TailEvent::Gap { skipped: entry.cursor.0 - entry.from.0, cursor: entry.cursor },
        })
    }
}

impl MatchBuffer {
    /// Adds an entry and removes the oldest ones if the buffer is too large. The last entry is
    /// never removed.
    fn push(&mut self, entry: BufferedMatch, bytes_max: usize) {
        self.bytes += entry.bytes;
        self.events.push_back(entry);
        while self.bytes > bytes_max && self.events.len() > 1 {
            let Some(oldest) = self.events.pop_front() else { break };
            self.bytes -= oldest.bytes;
            self.from = oldest.cursor;
        }
    }

    fn begin(&mut self, from: RecordId) {
        self.events.clear();
        self.bytes = 0;
        (self.from, self.next) = (from, from);
    }
}

/// The cursor after a record.
pub(super) fn behind(record_id: RecordId) -> RecordId {
    RecordId(record_id.0.saturating_add(1))
}
