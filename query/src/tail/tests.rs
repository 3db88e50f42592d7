use futures::StreamExt as _;
use needle_storage::model::Record;
use needle_storage::model::{CommonFields, Log};
use parking_lot::Mutex;

use super::*;

/// Numbered records, of which the even ones match. The test sends the number of accepted records.
struct Numbers {
    accepted: watch::Receiver<RecordId>,
    /// The positions at which tails read from the store.
    reads: Mutex<Vec<RecordId>>,
    /// The positions of the dispatcher's reads, with the number of predicates.
    rounds: Mutex<Vec<(RecordId, usize)>>,
    deleted: Mutex<Vec<u64>>,
    /// Ids that no record has.
    unused: Mutex<std::ops::Range<u64>>,
}

fn record(n: u64) -> Record {
    Record::Log(Log {
        common: CommonFields { record_id: RecordId(n), ..CommonFields::default() },
        ..Log::default()
    })
}

/// A `Predicate::Not` matches all records, a `Predicate::Or` few, and others the even ones.
fn matches(predicate: &Predicate, n: u64) -> bool {
    match predicate {
        Predicate::Not(_) => true,
        Predicate::Or(_) => n % 150_000 == 7,
        _ => n.is_multiple_of(2),
    }
}

impl TailSource for Numbers {
    fn next_record_id(&self) -> RecordId {
        *self.accepted.borrow()
    }

    fn first_accepted_from(&self, from: RecordId) -> RecordId {
        let unused = self.unused.lock();
        if unused.contains(&from.0) { RecordId(unused.end) } else { from }
    }

    fn deletion_epoch(&self) -> u64 {
        self.deleted.lock().len() as u64
    }

    fn count_from(&self, from: RecordId, predicate: &Predicate) -> Option<u64> {
        let all = self.first_accepted_from(from).0..self.next_record_id().0;
        Some(all.filter(|n| matches(predicate, *n)).count() as u64)
    }

    fn accepted_from(
        &self,
        from: RecordId,
        predicate: &Predicate,
        limit: usize,
    ) -> Result<RecordsSince, ReadError> {
        self.reads.lock().push(from);
        let (from, deleted) = (self.first_accepted_from(from), self.deleted.lock());
        let next = self.next_record_id().0.min(from.0 + limit as u64 * 2);
        Ok(RecordsSince {
            records: (from.0..next)
                .filter(|n| matches(predicate, *n) && !deleted.contains(n))
                .map(record)
                .collect(),
            next: RecordId(next),
            ..RecordsSince::default()
        })
    }

    fn accepted_between(
        &self,
        from: RecordId,
        until: RecordId,
        predicates: &[&Predicate],
    ) -> Result<MatchesByPredicate, ReadError> {
        self.rounds.lock().push((from, predicates.len()));
        let matched =
            |n| (0..predicates.len()).filter(|at| matches(predicates[*at], n)).collect::<Vec<_>>();
        let records = (self.first_accepted_from(from).0..until.0)
            .map(|n| (record(n), matched(n)))
            .filter(|(_, matched)| !matched.is_empty());
        Ok(MatchesByPredicate {
            records: records.collect(),
            next: until,
            ..MatchesByPredicate::default()
        })
    }
}

const NEVER: Duration = Duration::from_secs(3_600);

fn start_dispatcher(accepted: u64) -> (watch::Sender<RecordId>, Arc<TailDispatcher<Numbers>>) {
    let (sender, receiver) = watch::channel(RecordId(accepted));
    let source = Numbers {
        accepted: receiver.clone(),
        reads: Mutex::default(),
        rounds: Mutex::default(),
        deleted: Mutex::default(),
        unused: Mutex::default(),
    };
    (sender, TailDispatcher::start(source, receiver))
}

fn request(cursor: Option<u64>, heartbeat: Duration) -> TailRequest {
    TailRequest {
        query: "even".to_owned(),
        predicate: Predicate::All,
        cursor: cursor.map(RecordId),
        heartbeat,
    }
}

fn tail(
    accepted: u64,
    cursor: Option<u64>,
    heartbeat: Duration,
) -> (watch::Sender<RecordId>, impl Stream<Item = TailEvent>) {
    let (sender, dispatcher) = start_dispatcher(accepted);
    (sender, follow(dispatcher, request(cursor, heartbeat)))
}

async fn take(
    stream: &mut (impl Stream<Item = TailEvent> + Unpin),
    count: usize,
) -> Vec<(u64, u64)> {
    let mut shown = Vec::new();
    for _ in 0..count {
        match stream.next().await.expect("the stream goes on") {
            TailEvent::Record { record, cursor } => {
                shown.push((record.record().common().record_id.0, cursor.next_record.0));
            }
            other => panic!("not a record: {other:?}"),
        }
    }
    shown
}

#[tokio::test]
async fn a_tail_starts_at_the_present_and_sends_accepted_records() {
    let (sender, stream) = tail(10, None, NEVER);
    let mut stream = Box::pin(stream);
    sender.send(RecordId(15)).expect("a receiver");
    assert_eq!(take(&mut stream, 3).await, [(10, 11), (12, 13), (14, 15)]);
    let waiting = tokio::spawn(async move { take(&mut stream, 1).await });
    tokio::task::yield_now().await;
    sender.send(RecordId(17)).expect("a receiver");
    assert_eq!(waiting.await.expect("no panic"), [(16, 17)]);
}

#[tokio::test]
async fn a_cursor_resumes_without_gaps_or_duplicates() {
    let (_sender, stream) = tail(9, Some(5), NEVER);
    let mut stream = Box::pin(stream);
    assert_eq!(take(&mut stream, 2).await, [(6, 7), (8, 9)]);
    // Another node is ahead of this one.
    let (sender, stream) = tail(3, Some(7), NEVER);
    let mut stream = Box::pin(stream);
    sender.send(RecordId(10)).expect("a receiver");
    assert_eq!(take(&mut stream, 1).await, [(8, 9)]);
}

#[tokio::test]
async fn a_tail_that_is_far_behind_receives_a_gap() {
    let behind = TAIL_BEHIND_RECORDS_MAX + 7;
    let (sender, stream) = tail(behind, Some(0), NEVER);
    let mut stream = Box::pin(stream);
    let first = stream.next().await;
    assert!(
        matches!(first, Some(TailEvent::Gap { skipped, cursor }) if skipped == behind
            && cursor == RecordId(behind)),
        "{first:?}"
    );
    sender.send(RecordId(behind + 2)).expect("a receiver");
    assert_eq!(take(&mut stream, 1).await, [(behind + 1, behind + 2)]);
}

#[tokio::test]
async fn a_backlog_within_the_limit_is_sent_completely() {
    let (_sender, stream) = tail(9_000, Some(0), NEVER);
    let mut stream = Box::pin(stream);
    let shown = take(&mut stream, 4_500).await;
    assert!(shown.iter().map(|(n, _)| *n).eq((0..9_000).step_by(2)));
}

#[tokio::test]
async fn a_silent_tail_sends_heartbeats_and_ends_with_the_store() {
    let (sender, stream) = tail(10, None, Duration::from_millis(1));
    let mut stream = Box::pin(stream);
    for _ in 0..3 {
        assert!(matches!(stream.next().await, Some(TailEvent::Heartbeat { cursor: RecordId(10) })));
    }
    drop(sender);
    while let Some(event) = stream.next().await {
        assert!(matches!(event, TailEvent::Heartbeat { .. }));
    }
}

#[tokio::test]
async fn tails_with_the_same_query_share_one_read() {
    let (sender, dispatcher) = start_dispatcher(10);
    let mut tails: Vec<_> =
        (0..5).map(|_| Box::pin(follow(dispatcher.clone(), request(None, NEVER)))).collect();
    let odd = TailRequest {
        query: "all".to_owned(),
        predicate: Predicate::Not(Box::new(Predicate::All)),
        ..request(None, NEVER)
    };
    let mut all = Box::pin(follow(dispatcher.clone(), odd));
    sender.send(RecordId(14)).expect("a receiver");
    for tail in &mut tails {
        assert_eq!(take(tail, 2).await, [(10, 11), (12, 13)]);
    }
    assert_eq!(take(&mut all, 4).await, [(10, 11), (11, 12), (12, 13), (13, 14)]);
    let source = dispatcher.source();
    assert!(
        source.rounds.lock().iter().all(|(_, predicates)| *predicates == 2),
        "{:?}",
        source.rounds.lock()
    );
    assert_eq!(*source.reads.lock(), []);
}

#[tokio::test]
async fn a_slow_tail_reads_dropped_matches_from_the_store() {
    let (sender, dispatcher) = start_dispatcher(0);
    let mut slow = Box::pin(follow(dispatcher.clone(), request(Some(0), NEVER)));
    let mut fast = Box::pin(follow(dispatcher.clone(), request(Some(0), NEVER)));
    for until in (200..=4_000).step_by(200) {
        sender.send(RecordId(until)).expect("a receiver");
        assert_eq!(take(&mut fast, 100).await.last(), Some(&(until - 2, until - 1)));
    }
    assert_eq!(*dispatcher.source().reads.lock(), [], "a fast tail does not read from the store");
    assert!(take(&mut slow, 2_000).await.into_iter().map(|(n, _)| n).eq((0..4_000).step_by(2)));
    assert!(!dispatcher.source().reads.lock().is_empty(), "the ring holds less than all of it");
}

#[tokio::test]
async fn matches_found_before_a_deletion_are_not_sent_after_it() {
    let (sender, dispatcher) = start_dispatcher(0);
    let mut slow = Box::pin(follow(dispatcher.clone(), request(None, NEVER)));
    sender.send(RecordId(6)).expect("a receiver");
    assert_eq!(take(&mut slow, 1).await, [(0, 1)]);
    dispatcher.source().deleted.lock().push(2);
    assert_eq!(take(&mut slow, 1).await, [(4, 5)]);
}

#[tokio::test]
async fn a_resumed_tail_reads_the_store_although_the_buffer_has_its_matches() {
    let (sender, dispatcher) = start_dispatcher(0);
    let mut open = Box::pin(follow(dispatcher.clone(), request(None, NEVER)));
    sender.send(RecordId(6)).expect("a receiver");
    take(&mut open, 3).await;
    // They have expired, which is no deletion.
    *dispatcher.source().unused.lock() = 0..3;
    let mut resumed = Box::pin(follow(dispatcher, request(Some(0), NEVER)));
    assert_eq!(take(&mut resumed, 1).await, [(4, 5)]);
}

#[tokio::test]
async fn ids_that_a_repair_skipped_are_no_gap() {
    let far = 1 << 32;
    let (sender, dispatcher) = start_dispatcher(10);
    *dispatcher.source().unused.lock() = 10..far;
    let mut open = Box::pin(follow(dispatcher.clone(), request(None, NEVER)));
    sender.send(RecordId(far + 2)).expect("a receiver");
    assert_eq!(take(&mut open, 1).await, [(far, far + 1)]);
    let mut resumed = Box::pin(follow(dispatcher, request(Some(10), NEVER)));
    assert_eq!(take(&mut resumed, 1).await, [(far, far + 1)]);
}

#[tokio::test]
async fn a_dispatcher_that_is_too_far_behind_sends_a_gap_to_its_tails() {
    let (sender, dispatcher) = start_dispatcher(0);
    let mut tail = Box::pin(follow(dispatcher.clone(), request(None, NEVER)));
    let behind = TAIL_BEHIND_RECORDS_MAX + 7;
    sender.send(RecordId(behind)).expect("a receiver");
    let event = tail.next().await;
    assert!(
        matches!(event, Some(TailEvent::Gap { skipped, cursor }) if skipped == behind
            && cursor == RecordId(behind)),
        "{event:?}"
    );
    sender.send(RecordId(behind + 2)).expect("a receiver");
    assert_eq!(take(&mut tail, 1).await, [(behind + 1, behind + 2)]);
}

#[tokio::test]
async fn a_tail_with_few_matches_misses_none_among_many_records() {
    let (sender, dispatcher) = start_dispatcher(0);
    let rare = TailRequest { predicate: Predicate::Or(Vec::new()), ..request(None, NEVER) };
    let mut tail = Box::pin(follow(dispatcher, rare));
    sender.send(RecordId(2 * TAIL_BEHIND_RECORDS_MAX)).expect("a receiver");
    assert_eq!(take(&mut tail, 3).await, [7, 150_007, 300_007].map(|n| (n, n + 1)));
}
