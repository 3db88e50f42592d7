//! Runs a store while clients send to it, and while it flushes, merges, expires and deletes
//! records, until a fault of its disk occurs. Then the store is reopened, possibly several times,
//! and all records in it are checked.

use std::sync::Arc;
use std::time::{Duration, Instant};

use needle_ingest::{IngestSettings, decoder};
use needle_storage::model::{Record, Tenant, Value};
use needle_storage::predicate::{IdKind, IdTest, Predicate};
use needle_storage::{
    AppendError, BodyFormat, Clock as _, OpenError, RawRequest, Search, SharedDecoder, Store,
    StoreSettings, SystemClock, WriteRequest,
};
use prometheus_client::registry::Registry;
use tokio::task::JoinSet;

use crate::disk::{Fault, IgnoredSyncs, SimulatedDisk};
use crate::oracle::{Answer, Batch, FoundRecord, Oracle, Verdict};
use crate::random::Random;

/// Intentional bugs, to check that the tests detect them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Bug {
    pub(crate) ignored_syncs: IgnoredSyncs,
    /// Duplicates are not detected.
    pub(crate) ignores_duplicates: bool,
    /// A start does not sync the data that a killed process left in the kernel.
    pub(crate) starts_unsynced: bool,
}

/// A store on a simulated disk.
pub(crate) struct Life {
    folder: tempfile::TempDir,
    disk: SimulatedDisk,
    random: Random,
    oracle: Oracle,
    producers: u64,
    bug: Bug,
    /// The probability that a store is opened before its log is replayed.
    replays_behind: f64,
    pub(crate) ends: Ends,
}

/// The number of ended processes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Ends {
    /// The process was killed, and the next one saw the data that it left in the kernel.
    pub(crate) killed: u64,
    /// The process ended while it opened the store, by a kill or a power cut.
    pub(crate) while_opening: u64,
}

impl Ends {
    pub(crate) fn add(&mut self, other: Ends) {
        self.killed += other.killed;
        self.while_opening += other.while_opening;
    }
}

/// An operation on the store.
#[derive(Clone, Copy, Debug)]
enum Step {
    Send,
    SendTogether,
    Again,
    Flush,
    Merge,
    Retire,
    Collect,
    Index,
    Delete,
}

/// The frequency of an operation is the number of its entries.
const STEPS: [Step; 24] = [
    Step::Send,
    Step::Send,
    Step::Send,
    Step::Send,
    Step::Send,
    Step::Send,
    Step::Send,
    Step::Send,
    Step::SendTogether,
    Step::SendTogether,
    Step::SendTogether,
    Step::Again,
    Step::Again,
    Step::Again,
    Step::Flush,
    Step::Flush,
    Step::Flush,
    Step::Flush,
    Step::Merge,
    Step::Merge,
    Step::Retire,
    Step::Collect,
    Step::Index,
    Step::Delete,
];

impl Life {
    pub(crate) fn new(seed: u64, number: u64, bug: Bug) -> Life {
        let disk = SimulatedDisk::default();
        let folder = tempfile::tempdir().expect("a folder for the catalog");
        let random = Random::of(seed, number);
        Life {
            folder,
            disk,
            random,
            oracle: Oracle::default(),
            producers: 0,
            bug,
            replays_behind: 0.5,
            ends: Ends::default(),
        }
    }

    /// A store whose log is always replayed in the background.
    pub(crate) fn replaying_behind(seed: u64, number: u64) -> Life {
        Life { replays_behind: 1.0, ..Life::new(seed, number, Bug::default()) }
    }

    /// Opens the store, runs `steps` operations, and closes it. The caller can plan faults of the
    /// disk.
    pub(crate) async fn live(&mut self, steps: usize) -> Result<(), OpenError> {
        let store = self.open()?;
        self.repeat_unanswered(&store).await;
        for _ in 0..steps {
            self.step(&store).await;
        }
        Ok(())
    }

    /// Plans a fault within the next operations of the disk, and runs the store until it occurs.
    pub(crate) async fn live_with(
        &mut self,
        operations: u64,
        fault: Fault,
        steps: usize,
    ) -> Result<(), OpenError> {
        self.disk.plan(operations, fault);
        self.live(steps).await
    }

    /// Runs the store while the disk becomes full, until there is space again. Returns whether the
    /// disk was full, and whether the same process accepts records afterwards.
    pub(crate) async fn live_through(
        &mut self,
        operations: u64,
        fault: Fault,
        steps: usize,
    ) -> Result<(bool, bool), OpenError> {
        let store = self.open()?;
        self.disk.plan(operations, fault);
        for _ in 0..steps {
            self.step(&store).await;
        }
        let was_full = self.was_hit();
        self.disk.recover();
        self.send_new(&store, 1).await;
        let answer = self.oracle.batches.last().map(|batch| batch.answer);
        Ok((was_full, answer == Some(Answer::Yes)))
    }

    pub(crate) fn operations(&self) -> u64 {
        self.disk.operations()
    }

    /// Whether the planned fault occurred.
    pub(crate) fn was_hit(&self) -> bool {
        self.disk.happened().is_some()
    }

    /// Simulates a power cut.
    pub(crate) fn cut(&mut self) {
        self.disk.cut(&mut self.random);
    }

    /// Runs several processes that are killed. Each leaves its unsynced data to the next one.
    pub(crate) async fn live_and_be_killed(&mut self, steps: usize) {
        while self.random.happens(0.5) {
            if self.random.happens(0.5) {
                let scale = self.random.between(1, 8);
                self.disk.plan(self.random.between(1, 1 << scale), Fault::Kill);
            } else {
                self.disk.plan_at_creation(self.random.between(1, 3), Fault::Kill);
            }
            // If the kill prevents the start, the next start is checked.
            _ = self.live(steps).await;
            self.ends.killed += u64::from(self.was_hit());
            self.disk.recover();
        }
    }

    /// Kills a process after so many operations of a request. The next process acknowledges the
    /// retry, and writes nothing else that would sync the log.
    pub(crate) async fn retry_after_kill(&mut self, operations: u64) -> Result<(), OpenError> {
        self.replays_behind = 0.0;
        let store = self.open()?;
        self.disk.plan(operations, Fault::Kill);
        self.send_new(&store, 1).await;
        drop(store);

        self.disk.recover();
        let store = self.open()?;
        self.send(&store, &[0]).await;
        self.disk.plan(1, Fault::Cut);
        Ok(())
    }

    /// Opens the store after a power cut, sometimes with further cuts and kills during the start.
    /// Checks the records immediately, and after everything was flushed and merged.
    pub(crate) async fn judge(&mut self) -> Result<Verdict, OpenError> {
        while self.random.happens(0.3) {
            let operations = self.random.between(1, 12);
            let fault = *self.random.pick(&[Fault::Cut, Fault::Kill]);
            self.disk.plan(operations, fault);
            // The store may be open before the fault occurs.
            self.ends.while_opening += u64::from(self.open().is_err());
            match fault {
                Fault::Cut => self.cut(),
                _ => self.disk.recover(),
            }
        }
        self.disk.recover();
        let store = self.open()?;
        wait_replayed(&store);
        let mut verdict = self.oracle.judge(everything(&store).iter().map(found_record));
        if self.random.happens(0.5) {
            store.flush().await.expect("the disk is well");
            // An intentional bug may damage a shard, which a merge reports.
            let merged = store.merge().await;
            assert!(merged.is_ok() || self.bug != Bug::default(), "the disk is well: {merged:?}");
            let later = self.oracle.judge(everything(&store).iter().map(found_record));
            verdict.add(&Verdict { audited: 0, ..later });
        }
        Ok(verdict)
    }

    fn open(&mut self) -> Result<Arc<Store>, OpenError> {
        let settings = StoreSettings {
            data: self.folder.path().to_owned(),
            wal_segment_bytes: 16 << 10,
            blocking_replay_bytes_max: if self.random.happens(self.replays_behind) {
                0
            } else {
                u64::MAX
            },
            disk_reserve_bytes: 4096,
            // Only the steps flush records.
            flush_interval_ms: 86_400_000,
            ..StoreSettings::default()
        };
        let starting = IgnoredSyncs { files: true, folders: true };
        self.disk.ignore_syncs(if self.bug.starts_unsynced {
            starting
        } else {
            self.bug.ignored_syncs
        });
        let store = Store::open_with(
            &settings,
            decode(),
            self.disk.handle(),
            Arc::new(SystemClock::default()),
            None,
            &mut Registry::default(),
        );
        self.disk.ignore_syncs(self.bug.ignored_syncs);
        store
    }

    async fn step(&mut self, store: &Arc<Store>) {
        // Failed requests are already recorded in the oracle as not acknowledged.
        match *self.random.pick(&STEPS) {
            Step::Send => self.send_new(store, 1).await,
            Step::SendTogether => {
                let batches = self.random.between(2, 5);
                self.send_new(store, batches).await;
            }
            Step::Again => self.send_again(store).await,
            Step::Flush => _ = store.flush().await,
            Step::Merge => _ = store.merge().await,
            Step::Retire => _ = store.tick_purge(),
            Step::Collect => _ = store.tick_gc(),
            Step::Index => _ = store.tick_id_index(),
            Step::Delete => self.delete(store).await,
        }
    }

    async fn send_new(&mut self, store: &Arc<Store>, batches: u64) {
        let first = self.oracle.batches.len();
        for _ in 0..batches {
            self.producers += 1;
            let records = if self.random.happens(0.1) {
                self.random.between(100, 400)
            } else {
                self.random.between(1, 20)
            };
            let first = self.random.below(1_000);
            let batch = Batch {
                producer: self.producers,
                first,
                records,
                answer: Answer::No,
                deletion: Answer::No,
            };
            self.oracle.batches.push(batch);
        }
        let all: Vec<usize> = (first..self.oracle.batches.len()).collect();
        self.send(store, &all).await;
    }

    /// Sends an acknowledged batch several times at once. Duplicates must not be stored.
    async fn send_again(&mut self, store: &Arc<Store>) {
        let answered = |batch: &Batch| batch.answer == Answer::Yes && batch.deletion == Answer::No;
        let known: Vec<usize> = (0..self.oracle.batches.len())
            .filter(|at| answered(&self.oracle.batches[*at]))
            .collect();
        if !known.is_empty() {
            let at = *self.random.pick(&known);
            let times = self.random.between(1, 3) as usize;
            self.send(store, &vec![at; times]).await;
        }
    }

    /// After the start, clients retry most of the requests without a response.
    async fn repeat_unanswered(&mut self, store: &Arc<Store>) {
        let unanswered = (0..self.oracle.batches.len())
            .filter(|at| self.oracle.batches[*at].answer == Answer::Unknown);
        let unanswered: Vec<usize> = unanswered.collect();
        let again: Vec<usize> =
            unanswered.into_iter().filter(|_| self.random.happens(0.7)).collect();
        self.send(store, &again).await;
    }

    /// Sends batches concurrently, and records the responses.
    async fn send(&mut self, store: &Arc<Store>, batches: &[usize]) {
        let mut sending = JoinSet::new();
        for (copy, at) in batches.iter().enumerate() {
            let (store, batch) = (store.clone(), self.oracle.batches[*at].clone());
            // With the intentional bug, a duplicate is stored like a new request.
            let key = self
                .bug
                .ignores_duplicates
                .then(|| format!("{at} {copy} {}", self.random.number()));
            let at = *at;
            sending.spawn(async move { (at, send(&store, &batch, key).await) });
        }
        while let Some(sent) = sending.join_next().await {
            let (at, answer) = sent.expect("a sender does not panic");
            let known = &mut self.oracle.batches[at].answer;
            *known = match (*known, answer) {
                (Answer::Yes, _) | (_, Answer::Yes) => Answer::Yes,
                (Answer::Unknown, _) | (_, Answer::Unknown) => Answer::Unknown,
                _ => Answer::No,
            };
        }
    }

    async fn delete(&mut self, store: &Arc<Store>) {
        let answered =
            |batch: &&mut Batch| batch.answer == Answer::Yes && batch.deletion == Answer::No;
        let mut known: Vec<&mut Batch> = self.oracle.batches.iter_mut().filter(answered).collect();
        if known.is_empty() {
            return;
        }
        let at = self.random.below(known.len() as u64) as usize;
        let batch = &mut known[at];
        batch.deletion = Answer::Unknown;
        let test = IdTest::of(IdKind::Any, &batch.order()).expect("an order is an id");
        if store.delete(&Tenant::default(), test.terms()).await.is_ok() {
            batch.deletion = Answer::Yes;
        }
    }
}

fn decode() -> SharedDecoder {
    decoder(&IngestSettings::default())
}

async fn send(store: &Store, batch: &Batch, idempotency_key: Option<String>) -> Answer {
    let arrival = SystemClock::default().now();
    let request = RawRequest {
        tenant: Tenant::default(),
        format: BodyFormat::JsonLogs,
        arrival,
        service: None,
        timezone: None,
        options: Vec::new(),
        body: batch.body().into(),
    };
    let decoded = decode().decode(&request).expect("the batch is sound");
    match store.append(WriteRequest { request, decoded, idempotency_key }).await {
        Ok(_) => Answer::Yes,
        // The request was rejected before anything was written.
        Err(AppendError::Full { .. } | AppendError::Backlog { .. } | AppendError::ShuttingDown) => {
            Answer::No
        }
        // The data may have reached the disk.
        Err(AppendError::Disk(_) | AppendError::Poisoned(_)) => Answer::Unknown,
    }
}

/// Waits until no data is missing. If the replay fails, this reaches the deadline.
fn wait_replayed(store: &Store) {
    let deadline = Instant::now() + Duration::from_secs(120);
    while !store.not_readable().is_empty() {
        assert!(Instant::now() < deadline, "the log is not replayed: {:?}", store.not_ready());
        std::thread::yield_now();
    }
}

fn everything(store: &Store) -> Vec<Record> {
    let search = Search {
        predicate: Predicate::All,
        start: None,
        end: None,
        ascending: true,
        after: None,
        limit: usize::MAX,
    };
    let found =
        store.snapshot(&Tenant::default()).search(&search, &|| false).expect("the disk is well");
    // Unreadable records are not in the result, so they count as lost.
    found.records
}

fn found_record(record: &Record) -> FoundRecord<'_> {
    let Record::Log(log) = record else {
        return FoundRecord { service: "", message: "", sequence: None, padding: None };
    };
    let attribute = |key: &str| {
        log.common.attributes.iter().find(|(own, _)| own == key).map(|(_, value)| value)
    };

    FoundRecord {
        service: &log.common.service,
        message: log.body.as_ref().and_then(text).unwrap_or_default(),
        sequence: if let Some(Value::Int(sequence)) = attribute("sequence") {
            Some(*sequence)
        } else {
            None
        },
        padding: attribute("padding").and_then(text),
    }
}

fn text(value: &Value) -> Option<&str> {
    if let Value::String(text) = value { Some(text) } else { None }
}
