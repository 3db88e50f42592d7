//! Gathers the requests of an ingest node into groups, and writes several groups at once.
//!
//! Object stores charge for each write, and the catalog takes a limited number of commits. So a
//! busy node writes once in `commit_interval_ms`, or when a group is full. A large group may grow
//! for a second interval.

use std::collections::VecDeque;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::ScopedJoinHandle;
use std::time::{Duration, Instant};

use crate::store::StoreInner;
use crate::store::cluster::Node;
use crate::store::group_commit::Waiting;

const WRITES_AT_ONCE: usize = 4;
/// How many log objects a node that was idle writes without waiting for `commit_interval_ms`.
const BURST_WRITES: u32 = 240;
/// A group is full when its object has this size, or its records take the memory of a flush.
const OBJECT_BYTES_MAX: usize = 8 << 20;
/// A group whose records take this much memory may grow for a second interval. It is written when
/// no request has arrived for a moment, because its senders are probably waiting for their answers.
const LARGE_GROUP_BYTES: usize = 8 << 20;
const QUIET_FOR: Duration = Duration::from_millis(50);

/// Decides when the waiting requests are written.
#[derive(Debug)]
struct Pace {
    interval: Duration,
    memory_max: usize,
    last_write: Instant,
    /// Each write moves this forward by the interval.
    paid_until: Instant,
}

impl Pace {
    fn due(&self, waiting: &Waiting, is_writing: bool) -> Instant {
        if waiting.memory >= self.memory_max || waiting.frame_bytes >= OBJECT_BYTES_MAX {
            return waiting.last_arrival;
        }
        if waiting.memory >= LARGE_GROUP_BYTES {
            return (waiting.last_arrival + QUIET_FOR).min(self.last_write + 2 * self.interval);
        }
        let has_credit = self.paid_until <= self.last_write + self.interval * BURST_WRITES;
        if has_credit && !is_writing { self.last_write } else { self.last_write + self.interval }
    }

    fn note_write(&mut self, now: Instant) {
        let burst = self.interval * BURST_WRITES;
        self.paid_until = self.paid_until.clamp(now, now + burst) + self.interval;
        self.last_write = now;
    }
}

impl Node {
    /// Stores the requests of the queue until it is closed.
    pub(crate) fn write_all(&self, store: &StoreInner) {
        // Several groups have to fit into memory: one gathers while others are written.
        let memory_max = store.settings.flush_bytes.min(store.settings.memtable_bytes_max / 3);
        let (interval, now) =
            (Duration::from_millis(self.settings.commit_interval_ms), Instant::now());
        let mut pace = Pace { interval, memory_max, last_write: now, paid_until: now };
        let writing = &AtomicUsize::new(0);
        let is_writing = || writing.load(Ordering::Acquire) > 0;
        std::thread::scope(|scope| {
            let mut writes = VecDeque::<ScopedJoinHandle<'_, ()>>::new();
            while let Some(group) = store.queue.take(memory_max, |it| pace.due(it, is_writing())) {
                pace.note_write(Instant::now());
                writing.fetch_add(1, Ordering::AcqRel);
                writes.push_back(scope.spawn(move || {
                    store.commit(group);
                    writing.fetch_sub(1, Ordering::AcqRel);
                    store.queue.wake();
                }));
                let is_full = writes.len() == WRITES_AT_ONCE;
                if let Some(oldest) = writes.pop_front_if(|it| is_full || it.is_finished()) {
                    oldest.join().unwrap_or_else(|panic| resume_unwind(panic));
                }
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: Duration = Duration::from_millis(250);

    #[test]
    fn requests_wait_only_on_a_busy_node_and_until_their_group_is_full() {
        let now = Instant::now();
        let mut pace =
            Pace { interval: INTERVAL, memory_max: 40 << 20, last_write: now, paid_until: now };
        let wait = |pace: &Pace, memory_mib: usize, frame_mib: usize, is_writing| {
            let (memory, frame_bytes) = (memory_mib << 20, frame_mib << 20);
            pace.due(&Waiting { memory, frame_bytes, last_arrival: now }, is_writing) - now
        };
        (0..BURST_WRITES).for_each(|_| pace.note_write(now));
        assert_eq!(wait(&pace, 1, 0, false), Duration::ZERO);
        assert_eq!(wait(&pace, 1, 0, true), INTERVAL);
        pace.note_write(now);
        assert_eq!(wait(&pace, 1, 0, false), INTERVAL);
        assert_eq!(wait(&pace, 9, 1, false), QUIET_FOR);
        assert_eq!(wait(&pace, 40, 1, true), Duration::ZERO);
        assert_eq!(wait(&pace, 9, 8, true), Duration::ZERO);
    }
}
