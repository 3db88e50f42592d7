//! Decides which log is read next, and keeps its batches in the journal until they are stored.
//!
//! A log is read only when the server has answered all its batches and the queue has room. So its
//! lines arrive in their order, and the lines that must wait stay in their file and take no memory.
//! They then go into one larger batch. The logs take turns, so a busy one delays no other for long.
//! A few busy logs need not wait for a free request, so many quiet ones do not hold them back.
//!
//! A deleted file is lost when this process ends. So its log waits only for room in the queue, and
//! its lines reach the journal during an outage too.

use std::collections::{HashMap, HashSet, VecDeque};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use jiff::Timestamp;

use super::super::SendCommand;
use super::super::queue::{Queue, Ticket};
use super::followed_file::RECORD_SILENCE;
use super::journal::Journal;
use super::outbox::{Outbox, PendingBatch};
use super::position::Log;
use super::tracker::Tracker;
use crate::cli::output::plural;
use crate::terminal::note;

/// How many descriptors a follower may use.
#[derive(Clone, Copy)]
pub(super) struct Limits {
    pub(super) open_max: usize,
    pub(super) requests_max: usize,
}

/// Reads logs into batches. Its caller sends them.
pub(super) struct Follower<'a> {
    tracker: Tracker<'a>,
    journal: Journal,
    outbox: Outbox,
    queue: Queue<Arc<PendingBatch>>,
    /// For the key of each log, the tracker's indexes of its contents. A rotated log has several.
    contents: HashMap<u64, Vec<usize>>,
    /// The keys of the logs that may have new lines. The first has waited longest.
    due: VecDeque<u64>,
    /// The keys of the logs whose last read has left lines for another batch.
    busy: HashSet<u64>,
    /// So many busy logs leave at least half of the requests to the others.
    busy_max: usize,
    /// Whether the journal may lack a change of the positions.
    is_changed: bool,
}

impl<'a> Follower<'a> {
    /// Continues where the last run stopped.
    pub(super) fn new(
        command: &'a SendCommand,
        mut journal: Journal,
        limits: Limits,
        now: Timestamp,
    ) -> anyhow::Result<Follower<'a>> {
        let mut state = journal.read()?;
        let outbox = Outbox::of(std::mem::take(&mut state.batches));
        Ok(Follower {
            tracker: Tracker::new(command, state, journal.files(), limits.open_max, now),
            journal,
            outbox,
            queue: Queue::new(limits.requests_max),
            contents: HashMap::new(),
            due: VecDeque::new(),
            busy: HashSet::new(),
            busy_max: limits.requests_max / 2,
            is_changed: true,
        })
    }

    /// Says which files are followed.
    pub(super) fn summary(&self) -> String {
        const NAMED_MAX: usize = 5;
        let (followed, skipped) = self.tracker.sent_and_skipped();
        let names = skipped.iter().take(NAMED_MAX).map(|path| path.display().to_string());
        let names = names.collect::<Vec<_>>().join(", ");
        let archives = match skipped.len() {
            0 => String::new(),
            count => format!(
                ", not {} (`needle send` imports them): {names}{}",
                plural(count as u64, "older file"),
                if count > NAMED_MAX { " and others" } else { "" }
            ),
        };
        format!("following {}{archives}", plural(followed, "file"))
    }

    /// Finds new, renamed and changed files, and makes each log due.
    pub(super) fn search(&mut self, now: Timestamp) {
        self.tracker.search(now, &mut self.outbox);
        self.is_changed = true;

        // Only a search adds, removes and renames contents.
        self.contents.clear();
        for (index, position) in self.tracker.positions().enumerate() {
            self.contents.entry(key_of(&position.log)).or_default().push(index);
        }
        self.due.retain(|log| self.contents.contains_key(log));
        self.busy.retain(|log| self.contents.contains_key(log));
        self.poll();
    }

    /// Makes each log due. One that is due already keeps its place.
    pub(super) fn poll(&mut self) {
        let due: HashSet<u64> = self.due.iter().copied().collect();
        let mut others = Vec::from_iter(self.contents.keys().filter(|log| !due.contains(log)));
        others.sort_by_key(|log| self.contents[log][0]);
        self.due.extend(others);
    }

    /// Returns whether `read` has a log to read.
    pub(super) fn can_read(&self) -> bool {
        self.due.iter().any(|log| self.has_room_for(*log))
    }

    fn has_deleted_lines(&self, log: u64) -> bool {
        self.contents[&log].iter().any(|index| self.tracker.has_deleted_lines(*index))
    }

    /// Returns whether the queue takes the next batch of a log.
    fn has_room_for(&self, log: u64) -> bool {
        if self.has_deleted_lines(log) {
            return !self.queue.has_all_bytes();
        }
        let is_preferred = self.busy.len() <= self.busy_max && self.busy.contains(&log);
        let is_full = if is_preferred { self.queue.has_all_bytes() } else { self.queue.is_full() };
        !is_full && !self.queue.has_file(log)
    }

    /// Reads the logs that are due while the queue has room, and saves their batches.
    pub(super) fn read(&mut self, clock: &dyn Fn() -> Timestamp) -> anyhow::Result<()> {
        // The last run or a search may have left batches.
        let mut new = Vec::new();
        self.empty_outbox(&mut new);

        // A log that has more goes behind those that must wait.
        let mut unfinished = Vec::new();
        for log in std::mem::take(&mut self.due) {
            if !self.has_room_for(log) {
                self.due.push_back(log);
            } else if self.read_log(log, clock(), &mut new) {
                self.busy.insert(log);
                unfinished.push(log);
            } else {
                self.busy.remove(&log);
            }
        }
        self.due.extend(unfinished);
        self.save(&new)
    }

    /// Reads the unsent lines into the journal while the queue has room, those of deleted files
    /// first. Any other file may be deleted before the next run.
    pub(super) fn save_rest(&mut self, now: Timestamp) -> anyhow::Result<()> {
        self.search(now);
        let mut new = Vec::new();
        self.empty_outbox(&mut new);
        let mut logs = Vec::from(std::mem::take(&mut self.due));
        logs.sort_by_key(|log| !self.has_deleted_lines(*log));
        for log in logs {
            while !self.queue.has_all_bytes() && self.read_log(log, now, &mut new) {}
            // There is no time to wait for more lines of the last record.
            self.read_log(log, now + RECORD_SILENCE, &mut new);
        }
        self.save(&new)
    }

    /// Writes the changed positions and some new batches to the journal.
    fn save(&mut self, new: &[Arc<PendingBatch>]) -> anyhow::Result<()> {
        if !std::mem::take(&mut self.is_changed) {
            return Ok(());
        }
        let unsent = self.queue.jobs().map(Arc::as_ref);
        let new = Vec::from_iter(new.iter().map(Arc::as_ref));
        self.journal.save(self.tracker.arguments(), self.tracker.positions(), &new, unsent)
    }

    /// Returns the next batch that may be sent. The journal has it.
    pub(super) fn start(&mut self) -> Option<(Ticket, Arc<PendingBatch>)> {
        self.queue.start()
    }

    /// Notes that the server has stored a batch.
    pub(super) fn finish(&mut self, ticket: Ticket) -> anyhow::Result<()> {
        self.journal.mark_sent(&self.queue.finish(ticket).id)
    }

    /// Returns whether a batch has started and not finished.
    pub(super) fn has_requests(&self) -> bool {
        self.queue.has_requests()
    }

    /// Reads up to a batch of each content of a log, the oldest first. Returns whether it has more.
    fn read_log(&mut self, log: u64, now: Timestamp, new: &mut Vec<Arc<PendingBatch>>) -> bool {
        self.is_changed = true;
        let mut has_more = false;
        for index in self.contents[&log].clone() {
            // A log may have many rotated files with a full batch each.
            if self.queue.has_all_bytes() {
                return true;
            }
            has_more |= self.tracker.read(index, now, &mut self.outbox);
            self.empty_outbox(new);
        }
        has_more
    }

    /// Prints the messages of the outbox, and adds its batches to the queue and to `new`.
    fn empty_outbox(&mut self, new: &mut Vec<Arc<PendingBatch>>) {
        let (notes, batches) = self.outbox.take();
        notes.iter().for_each(|text| note(text));
        for batch in batches.into_iter().map(Arc::new) {
            self.queue.push(key_of(&batch.log), batch.clone(), batch.body.len(), None);
            new.push(batch);
        }
    }
}

/// Returns a number that stands for a log. Two logs with the same one only wait for each other.
fn key_of(log: &Log) -> u64 {
    let mut hasher = DefaultHasher::new();
    log.path.hash(&mut hasher);
    hasher.finish()
}
