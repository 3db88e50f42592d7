//! Decides which brokers the reader fetches from, so that its memory does not grow with their
//! number.
//!
//! librdkafka has no limit for all brokers together:
//!
//! - The thread of each broker asks for `fetch.max.bytes` whenever the queue of messages is below
//!   its limit, with one request at a time (`rd_kafka_toppar_fetch_decide`,
//!   `rd_kafka_broker_consumer_serve`). So all brokers answer into the same room.
//! - That thread decompresses the whole response (`rd_kafka_fetch_reply_handle_partition`).
//! - A broker returns its first batch whole, however small `fetch.max.bytes` is
//!   (`CONFIGURATION.md`). So a smaller value does not make room for any number of brokers.
//!
//! So only some brokers have a *turn*, and the partitions of the others are paused. While all
//! brokers fit, each keeps its turn.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A broker that has delivered messages for so many batches gives way to one that waits.
const TURN_BATCHES: u32 = 16;
/// A broker that has delivered nothing gives way after so many batches that had room.
const SILENT_BATCHES: u32 = 10;

/// The id of a broker. `None` stands for the partitions without a leader.
pub(crate) type Broker = Option<i32>;

pub(crate) struct Turns {
    brokers_max: usize,
    current: BTreeMap<Broker, Turn>,
    /// The other brokers. The first has waited longest.
    waiting: VecDeque<Broker>,
}

#[derive(Default)]
struct Turn {
    delivering_batches: u32,
    silent_batches: u32,
    is_over: bool,
}

impl Turns {
    pub(crate) fn new(brokers_max: usize) -> Turns {
        Turns { brokers_max, current: BTreeMap::new(), waiting: VecDeque::new() }
    }

    /// Returns whether the partitions of a broker may be fetched.
    pub(crate) fn has_turn(&self, broker: Broker) -> bool {
        self.current.contains_key(&broker)
    }

    /// Divides the turns among `brokers`. Those in `behind` have messages that are not read yet.
    pub(crate) fn divide(&mut self, brokers: &BTreeSet<Broker>, behind: &BTreeSet<Broker>) {
        self.current.retain(|broker, _| brokers.contains(broker));
        self.waiting.retain(|broker| brokers.contains(broker));
        let known = BTreeSet::from_iter(self.waiting.iter().chain(self.current.keys()).copied());
        self.waiting.extend(brokers.difference(&known));

        // Only a broker with messages ends the turn of another, so an idle reader pauses nothing.
        let mut ended = Vec::new();
        while let Some(next) = self.waiting.iter().position(|broker| behind.contains(broker)) {
            if self.current.len() >= self.brokers_max {
                let mut turns = self.current.iter();
                let over = turns.find(|(broker, turn)| turn.is_over || !behind.contains(broker));
                let Some((&broker, _)) = over else { break };
                self.current.remove(&broker);
                ended.push(broker);
            }
            self.begin(next);
        }
        self.waiting.extend(ended);

        // A broker with a turn delivers a new message before the planner has seen it.
        while self.current.len() < self.brokers_max && !self.waiting.is_empty() {
            self.begin(0);
        }
    }

    /// Counts a batch that has new messages of the brokers in `delivering`.
    pub(crate) fn count_batch(&mut self, delivering: &BTreeSet<Broker>, is_full: bool) {
        for (broker, turn) in &mut self.current {
            if delivering.contains(broker) {
                turn.delivering_batches += 1;
                turn.is_over = turn.delivering_batches >= TURN_BATCHES;
            } else if turn.delivering_batches > 0 {
                // Its response is probably read to the end, so a pause now drops no messages.
                turn.is_over = true;
            } else if !is_full {
                // After a full batch, its response may still wait behind those of the others.
                turn.silent_batches += 1;
                turn.is_over = turn.silent_batches >= SILENT_BATCHES;
            }
        }
    }

    /// Gives a turn to the broker at this index of `waiting`.
    fn begin(&mut self, index: usize) {
        if let Some(broker) = self.waiting.remove(index) {
            self.current.insert(broker, Turn::default());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(ids: &[i32]) -> BTreeSet<Broker> {
        ids.iter().copied().map(Some).collect()
    }

    fn divide(turns: &mut Turns, brokers: &[i32], behind: &[i32]) -> Vec<i32> {
        turns.divide(&set(brokers), &set(behind));
        turns.current.keys().flatten().copied().collect()
    }

    #[test]
    fn an_added_broker_waits_until_another_has_no_messages() {
        let mut turns = Turns::new(2);
        assert_eq!(divide(&mut turns, &[1, 2], &[]), [1, 2]);
        assert_eq!(divide(&mut turns, &[1, 2, 3, 4], &[]), [1, 2]);
        assert_eq!(divide(&mut turns, &[1, 2, 3, 4], &[1, 2, 4]), [1, 2]);
        assert_eq!(divide(&mut turns, &[1, 2, 3, 4], &[1, 4]), [1, 4]);
        assert_eq!(divide(&mut turns, &[3, 4], &[]), [3, 4]);
    }

    #[test]
    fn neither_a_busy_nor_a_silent_broker_keeps_its_turn() {
        let all = [1, 2, 3];
        let mut turns = Turns::new(1);
        for _ in 0..TURN_BATCHES {
            assert_eq!(divide(&mut turns, &all, &all), [1]);
            turns.count_batch(&set(&[1]), true);
        }
        for _ in 0..SILENT_BATCHES {
            assert_eq!(divide(&mut turns, &all, &all), [2]);
            turns.count_batch(&set(&[]), false);
        }
        assert_eq!(divide(&mut turns, &all, &all), [3]);
    }

    #[test]
    fn a_turn_lasts_until_its_response_is_read() {
        let all = [1, 2, 3];
        let mut turns = Turns::new(2);
        assert_eq!(divide(&mut turns, &all, &all), [1, 2]);
        turns.count_batch(&set(&[1]), true);
        assert_eq!(divide(&mut turns, &all, &all), [1, 2]);
        turns.count_batch(&set(&[2]), true);
        assert_eq!(divide(&mut turns, &all, &all), [2, 3]);
    }
}
