//! Stores the messages of this node's partitions. A batch has those of all partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use needle_ingest::{KafkaMessage, KafkaRun};
use tokio_util::sync::CancellationToken;

use crate::client::{Client, Event, Purpose, REQUEST_TIMEOUT};
use crate::job::{KafkaJob, Plan};
use crate::offsets::{Claim, PartitionId};
use crate::position::Position;
use crate::probe::Probe;
use crate::turns::{Broker, Turns};

/// A batch ends after this time, or with so many bytes in memory.
const BATCH_INTERVAL: Duration = Duration::from_millis(500);
const BATCH_BYTES: usize = 8 << 20;
/// The reader looks so often whether a partition has moved to a broker without a turn.
const POLL_TIMEOUT: Duration = Duration::from_millis(10);
/// The pause after a failure.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// The time between two tries to repeat a claimed batch. The reader reads on meanwhile.
const RECOVERY_INTERVAL: Duration = Duration::from_secs(5);
/// A claimed batch waits so long for a missing topic. Without it, the rest may be stored twice.
const MISSING_TOPIC_WAIT: Duration = Duration::from_secs(120);

/// A fetch has stalled if it stands at another offset than the end of its partition for so many
/// batches that have room. A full batch and a busy store do not count.
const STALL_BATCHES: u32 = 60;

/// Why a batch has ended.
#[derive(PartialEq, Eq)]
enum Ending {
    /// The client holds no more messages.
    Drained,
    /// Its time is over, and the client may hold more.
    Due,
    Full,
    Damaged(String),
    /// A topic was made again, so the following messages may be at the wrong offsets.
    Remade,
}

pub(crate) struct Reader {
    job: Arc<KafkaJob>,
    fetching: Client,
    control: Arc<Client>,
    stop: CancellationToken,
    positions: BTreeMap<PartitionId, Position>,
    turns: Turns,
    /// The partitions that `fetching` has paused, because their broker has no turn.
    paused: BTreeSet<PartitionId>,
    /// When to look for claims that a crash or another node has left.
    recovery_due: Option<Instant>,
    /// Since when each try to repeat them has failed.
    recovery_failed: Option<Instant>,
    /// The claim of a stored batch, until it is removed.
    finished: Option<String>,
}

impl Reader {
    pub(crate) fn new(
        job: Arc<KafkaJob>,
        fetching: Client,
        control: Arc<Client>,
        stop: CancellationToken,
    ) -> Reader {
        Reader {
            turns: Turns::new(job.settings.brokers_max),
            paused: BTreeSet::new(),
            job,
            fetching,
            control,
            stop,
            positions: BTreeMap::new(),
            recovery_due: None,
            recovery_failed: None,
            finished: None,
        }
    }

    /// Reads until the stop. After a failure, it begins again at the saved offsets.
    pub(crate) fn run(&mut self) {
        while !self.stop.is_cancelled() && !self.job.ended.is_cancelled() {
            if let Err(error) = self.read_batch() {
                self.job.fail("reader", &error);
                self.positions.clear();
                std::thread::sleep(RETRY_PAUSE);
            }
        }
    }

    fn read_batch(&mut self) -> Result<(), String> {
        self.remove_claim()?;
        let plan = self.job.plan.lock().clone();
        self.follow(&plan)?;
        if self.recovery_due.take_if(|due| *due <= Instant::now()).is_some() {
            self.recover()?;
        }

        // At a start, the responses for a repeated batch are freed before the others arrive.
        self.take_turns(&plan)?;
        self.begin_fetches(&plan)?;
        let ending = self.gather(&plan)?;
        self.count_turns(&plan, ending == Ending::Full);

        self.adjust(&plan, ending == Ending::Drained);
        if let Some((claim, runs)) = self.claim()? {
            self.store(&claim, &runs)?;
            self.finished = Some(claim.id);
            self.remove_claim()?;
        }
        match ending {
            Ending::Damaged(reason) => self.skip_damage(&plan, &reason)?,
            Ending::Remade => self.reconnect()?,
            Ending::Drained | Ending::Due => self.end_stall(&plan)?,
            Ending::Full => {}
        }
        self.job.progress.lock().has_finished = true;
        Ok(())
    }

    /// Begins again with a new client. The old one ignores the leaders of a topic that was made
    /// again, because their epochs are lower (`rd_kafka_toppar_leader_update`).
    fn reconnect(&mut self) -> Result<(), String> {
        self.fetching = Client::new(&self.job, Purpose::Fetch)?;
        self.positions.clear();
        self.paused.clear();
        Ok(())
    }

    /// Reconnects if the client no longer fetches a partition.
    fn end_stall(&mut self, plan: &Plan) -> Result<(), String> {
        for (id, position) in &mut self.positions {
            let bounds = plan.bounds.get(id);
            let awaits_turn = self.paused.contains(id) && position.is_behind(bounds);
            if !awaits_turn && position.count_standstill(bounds) >= STALL_BATCHES {
                self.job.fail("stall", &format!("{id}: the broker sends no messages"));
                return self.reconnect();
            }
        }
        Ok(())
    }

    /// Gives a position to each partition of the plan, and drops the others.
    fn follow(&mut self, plan: &Plan) -> Result<(), String> {
        if !self.positions.keys().eq(&plan.partitions) {
            self.positions.retain(|id, _| plan.partitions.contains(id));
            self.fetching.stop_fetching(|id| !self.positions.contains_key(id))?;
            let offsets = self.job.offsets.load()?;
            for id in &plan.partitions {
                if let Some(saved) = offsets.get(id).filter(|_| !self.positions.contains_key(id)) {
                    self.positions.insert(id.clone(), Position::new(saved.clone()));
                    self.recovery_due.get_or_insert_with(Instant::now);
                }
            }
        }
        Ok(())
    }

    /// Pauses the partitions whose broker has no turn, and resumes the others.
    fn take_turns(&mut self, plan: &Plan) -> Result<(), String> {
        let brokers = self.brokers_of(plan, |_, _| true);
        let behind = self.brokers_of(plan, |id, position| position.is_behind(plan.bounds.get(id)));
        self.turns.divide(&brokers, &behind);

        let mut pausing = Vec::new();
        let mut resuming = Vec::new();
        for id in self.positions.keys() {
            match (self.turns.has_turn(self.broker_of(plan, id)), self.paused.contains(id)) {
                (false, false) => pausing.push(id),
                (true, true) => resuming.push(id),
                _ => {}
            }
        }

        // The old turns end first, so that no more brokers are asked than fit.
        self.fetching.pause(pausing.iter().copied())?;
        self.paused.extend(pausing.into_iter().cloned());
        self.fetching.resume(resuming.iter().copied())?;
        for id in resuming {
            self.paused.remove(id);
        }
        Ok(())
    }

    /// Tells the turns which brokers have delivered the messages of the batch.
    fn count_turns(&mut self, plan: &Plan, is_full: bool) {
        let delivering = self.brokers_of(plan, |_, position| !position.messages.is_empty());
        self.turns.count_batch(&delivering, is_full);
    }

    /// Returns the brokers of some partitions.
    fn brokers_of(
        &self,
        plan: &Plan,
        is_meant: impl Fn(&PartitionId, &Position) -> bool,
    ) -> BTreeSet<Broker> {
        let meant = self.positions.iter().filter(|(id, position)| is_meant(id, position));
        meant.map(|(id, _)| self.broker_of(plan, id)).collect()
    }

    /// Returns the broker that serves a partition. The client learns of a move before the planner.
    fn broker_of(&self, plan: &Plan, id: &PartitionId) -> Broker {
        let of_client = self.fetching.callbacks().brokers.lock().get(id).copied();
        of_client.or_else(|| *plan.leaders.get(id)?)
    }

    /// Makes the client fetch the partitions that are not paused, each where its position says.
    fn begin_fetches(&mut self, plan: &Plan) -> Result<(), String> {
        let positions = self.positions.iter_mut().filter(|(id, _)| !self.paused.contains(id));
        let starts = positions.filter_map(|(id, position)| {
            let start = plan.bounds.get(id).map(|bounds| bounds.start);
            position.restart(start).map(|offset| (id.clone(), offset))
        });
        let starts = BTreeMap::from_iter(starts);
        if starts.is_empty() { Ok(()) } else { self.fetching.fetch_from(&starts) }
    }

    /// Hands fetched messages to their positions, until the batch ends.
    fn gather(&mut self, plan: &Plan) -> Result<Ending, String> {
        let began = Instant::now();
        let mut bytes = 0;
        let mut ending = Ending::Due;
        while bytes < BATCH_BYTES && began.elapsed() < BATCH_INTERVAL && !self.stop.is_cancelled() {
            let event = self.fetching.poll(POLL_TIMEOUT);
            if self.fetching.callbacks().has_remade_topic.load(Ordering::Relaxed) {
                self.positions.values_mut().for_each(Position::check_again);
                return Ok(Ending::Remade);
            }
            // The broker that answers next may have other messages.
            if self.fetching.callbacks().was_disconnected.swap(false, Ordering::Relaxed) {
                self.positions.values_mut().for_each(Position::check_again);
            }
            ending = match event {
                Event::Message(id, message) => {
                    bytes += memory_bytes(&message);
                    match self.positions.get_mut(&id) {
                        Some(position) => position.take(message),
                        None => drop(self.fetching.stop_fetching(|other| *other == id)),
                    }
                    Ending::Due
                }
                Event::Damaged(reason) => return Ok(Ending::Damaged(reason)),
                Event::End | Event::Nothing => Ending::Drained,
            };

            // The partitions of one broker may have spread over many.
            if self.fetching.callbacks().has_moved_partition.swap(false, Ordering::Relaxed) {
                self.take_turns(plan)?;
            }
        }
        Ok(if bytes < BATCH_BYTES { ending } else { Ending::Full })
    }

    /// Accounts for the offsets that have brought no message.
    fn adjust(&mut self, plan: &Plan, is_drained: bool) {
        for (id, offset) in self.fetching.positions() {
            if let Some((position, offset)) = self.positions.get_mut(&id).zip(offset) {
                position.pass_markers(offset);
            }
        }
        let mut doubted = Vec::new();
        for (id, earlier) in &plan.bounds {
            let Some(position) = self.positions.get_mut(id) else { continue };
            if let Some(lost) = position.rewound.take() {
                let problem = format!(
                    "{id}: the partition has lost messages that were read, up to the offset {}: \
                     reading on at {}",
                    lost.end, lost.start
                );
                self.job.warn_each_time(&problem);
            }
            doubted.extend(position.needs_bounds(earlier).then_some(id));
        }
        if doubted.is_empty() {
            return;
        }
        // After a failure, which the planner reports, the next batch asks again.
        for (id, bounds) in self.control.bounds(&doubted, RETRY_PAUSE).unwrap_or_default() {
            if let Some(position) = self.positions.get_mut(&id) {
                self.job.count_expired(&id, position.apply(&bounds, is_drained));
            }
        }
    }

    /// Saves the positions, and claims their messages. It leaves out and forgets the partitions in
    /// which another node has read on.
    fn claim(&mut self) -> Result<Option<(Claim, Vec<KafkaRun>)>, String> {
        let positions = self.positions.iter_mut();
        let changed = positions.filter_map(|(id, it)| it.checkpoint().map(|new| (id, it, new)));
        let changed = Vec::from_iter(changed);
        if changed.is_empty() {
            return Ok(None);
        }
        let name = uuid::Uuid::new_v4().to_string();
        let (claim, conflicts) = self.job.offsets.update(|offsets| {
            let mut claim = Claim { id: name.clone(), ranges: Vec::new(), is_released: false };
            let mut conflicts = BTreeSet::new();
            for (id, Position { saved, messages, .. }, new) in &changed {
                if offsets.get(id) != Some(saved) {
                    conflicts.insert(PartitionId::clone(id));
                    continue;
                }
                offsets.set(id, new.clone());
                if let Some((first, last)) = messages.first().zip(messages.last()) {
                    claim.ranges.push((PartitionId::clone(id), first.offset..last.offset + 1));
                }
            }
            if !claim.ranges.is_empty() {
                offsets.claims.push(claim.clone());
            }
            (claim, conflicts)
        })?;
        let mut runs = Vec::new();
        for (id, position, new) in changed {
            position.saved = new;
            if !position.messages.is_empty() && !conflicts.contains(id) {
                runs.push(run_of(id, std::mem::take(&mut position.messages)));
            }
        }
        self.positions.retain(|id, _| !conflicts.contains(id));
        self.job.progress.lock().conflicts.extend(conflicts);
        Ok((!runs.is_empty()).then_some((claim, runs)))
    }

    fn store(&self, claim: &Claim, runs: &[KafkaRun]) -> Result<(), String> {
        let job = &self.job;
        let key = claim.key(runs);
        let rejections = job.block_on(job.ingest.store_kafka(&job.settings.tenant, &key, runs))?;
        if let Some(reason) = rejections.reason {
            job.warn("message", &format!("a record was rejected: {reason}"));
        }
        if !rejections.letters.is_empty() {
            match job.store.keep_messages(&job.settings.tenant, rejections.letters) {
                Ok(kept) => _ = job.metrics.dead_letters.inc_by(kept as u64),
                Err(error) => job.warn("letter", &format!("cannot keep a dead letter: {error}")),
            }
        }
        Ok(())
    }

    fn remove_claim(&mut self) -> Result<(), String> {
        if let Some(id) = &self.finished {
            self.job.offsets.update(|offsets| offsets.claims.retain(|claim| claim.id != *id))?;
            self.finished = None;
        }
        Ok(())
    }

    /// Repeats each claimed batch that has messages of this node's partitions.
    fn recover(&mut self) -> Result<(), String> {
        for claim in self.job.offsets.load()?.claims {
            if claim.ranges.iter().any(|(id, _)| self.positions.contains_key(id))
                && let Err(error) = self.repeat(&claim)
            {
                self.job.fail("claim", &format!("cannot repeat an unfinished batch: {error}"));
                self.recovery_due = Some(Instant::now() + RECOVERY_INTERVAL);
                self.recovery_failed.get_or_insert_with(Instant::now);
            }
        }
        if self.recovery_due.is_none() {
            self.recovery_failed = None;
        }
        Ok(())
    }

    /// Fetches and stores a claimed batch. The ranges of a missing topic stay claimed.
    fn repeat(&self, claim: &Claim) -> Result<(), String> {
        let topics =
            BTreeSet::from_iter(claim.ranges.iter().map(|(id, _)| Some(id.topic.as_str())));
        let leaders = self.control.list(topics)?.leaders;
        let ranges = Vec::from_iter(claim.ranges.iter().filter(|it| leaders.contains_key(&it.0)));
        let ids = Vec::from_iter(ranges.iter().map(|(id, _)| id));
        let is_patient = self.recovery_failed.is_none_or(|it| it.elapsed() < MISSING_TOPIC_WAIT);
        let is_awaited = |id: &PartitionId| match leaders.get(id) {
            Some(leader) => leader.is_none(),
            None => is_patient || self.positions.contains_key(id),
        };
        if let Some((id, _)) = claim.ranges.iter().find(|(id, _)| is_awaited(id)) {
            return Err(format!("{id} is missing, or has no leader"));
        }
        let bounds = self.control.bounds(&ids, REQUEST_TIMEOUT)?;
        let mut wanted = BTreeMap::new();
        for (id, range) in &ranges {
            let kept = bounds.get(id).ok_or_else(|| format!("{id} has no leader"))?;
            wanted.insert(id.clone(), range.start.max(kept.start)..range.end.min(kept.end));
        }
        let mut read = Probe::new(&self.job, &self.stop)?.read(wanted)?;
        let runs = ids.iter().map(|id| run_of(id, read.remove(*id).unwrap_or_default()));
        self.store(claim, &Vec::from_iter(runs))?;
        if ranges.len() < claim.ranges.len() {
            self.job.warn_each_time(
                "a topic of an unfinished batch is missing: its other messages may be stored twice",
            );
        }
        for (id, range) in &ranges {
            self.job.count_expired(id, bounds[id].start.min(range.end) - range.start);
        }
        self.job.offsets.update(|offsets| {
            for same in offsets.claims.iter_mut().filter(|it| it.id == claim.id) {
                same.ranges.retain(|(id, _)| !leaders.contains_key(id));
            }
            offsets.claims.retain(|it| !it.ranges.is_empty());
        })
    }

    /// Finds the partition whose next batch fails with this reason, and goes on behind that batch.
    fn skip_damage(&mut self, plan: &Plan, reason: &str) -> Result<(), String> {
        let ids = Vec::from_iter(plan.bounds.keys().filter(|id| self.positions.contains_key(id)));
        let bounds = self.control.bounds(&ids, REQUEST_TIMEOUT)?;
        let probe = Probe::new(&self.job, &self.stop)?;
        let mut is_found = false;
        for (id, position) in &mut self.positions {
            let Some((from, bounds)) = position.fetching().zip(bounds.get(id)) else { continue };
            if let Some(end) = probe.end_of_damage(id, from..bounds.end, reason)? {
                probe.reject(id, position.skip(end), reason);
                is_found = true;
            }
        }
        if is_found { Ok(()) } else { Err(reason.to_owned()) }
    }
}

fn run_of(id: &PartitionId, messages: Vec<KafkaMessage>) -> KafkaRun {
    KafkaRun { topic: id.topic.clone(), partition: id.partition, messages }
}

fn memory_bytes(message: &KafkaMessage) -> usize {
    let headers = message.headers.iter().map(|it| size_of_val(it) + it.0.len() + it.1.len());
    size_of_val(message) + message.key.len() + message.value.len() + headers.sum::<usize>()
}
