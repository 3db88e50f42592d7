//! Follows one partition: decides which fetched messages are new, and where to fetch.
//!
//! A fetch begins at the newest mark of the history. If the partition lacks that message, its topic
//! was made again or its end was cut. The reader then tries the older marks in turn, and reads on
//! behind the first that is unchanged.

use std::ops::Range;

use needle_ingest::KafkaMessage;

use crate::history::{self, Mark};
use crate::offsets::Checkpoint;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    /// The fetch has to begin again, at the newest mark.
    #[default]
    Stopped,
    /// The fetch has to begin again, behind a damaged batch.
    Skipping,
    /// The next message should be that of the newest mark.
    Checking,
    Reading,
}

/// The state of a partition that this node reads.
#[derive(Debug, Default)]
pub(crate) struct Position {
    /// What the document has, unless another node has read on.
    pub(crate) saved: Checkpoint,
    /// The messages for the next batch.
    pub(crate) messages: Vec<KafkaMessage>,
    /// The offsets that are read again, until the reader has reported them.
    pub(crate) rewound: Option<Range<i64>>,
    state: State,
    /// The offset of the first message that is new.
    next: i64,
    /// The lowest offset that the fetch should deliver next.
    fetch: i64,
    history: Vec<Mark>,
    /// While the partition has lost messages: an offset before which none is new.
    loss: Option<i64>,
    /// Offsets that the fetch has left out. They have expired, or hold no messages.
    gaps: Vec<Range<i64>>,
    /// Whether the current fetch has delivered a message.
    has_delivered: bool,
    /// The position of the client, which may be that of an earlier fetch.
    passed: i64,
    /// The batches since the fetch has delivered a message or was at the end.
    standstill: u32,
    /// Whether `saved` is out of date.
    is_changed: bool,
}

impl Position {
    pub(crate) fn new(saved: Checkpoint) -> Position {
        let mut history = history::decode(&saved.history).unwrap_or_default();
        history.retain(|mark| mark.offset < saved.next);
        Position { next: saved.next, history, saved, ..Position::default() }
    }

    /// Returns the offset that the fetch has reached. None if it has to begin again.
    pub(crate) fn fetching(&self) -> Option<i64> {
        matches!(self.state, State::Checking | State::Reading).then_some(self.fetch)
    }

    /// Returns the offset at which the fetch has to begin again, if it has to. `start` is the
    /// offset of the partition's oldest message.
    pub(crate) fn restart(&mut self, start: Option<i64>) -> Option<i64> {
        match (self.state, self.history.last()) {
            (State::Checking | State::Reading, _) => return None,
            (State::Skipping, _) => self.state = State::Reading,
            (State::Stopped, Some(mark)) => {
                self.fetch = mark.offset;
                self.state = State::Checking;
            }
            (State::Stopped, None) => {
                self.end_check();
                // The message before the first new one becomes the first mark.
                self.fetch = self.next - i64::from(start.is_some_and(|start| start < self.next));
            }
        }
        self.has_delivered = false;
        Some(self.fetch)
    }

    /// Asks for a new check of the newest mark.
    pub(crate) fn check_again(&mut self) {
        if self.state == State::Reading {
            self.state = State::Stopped;
        }
    }

    /// Takes the next message of the fetch.
    pub(crate) fn take(&mut self, message: KafkaMessage) {
        let Some(expected) = self.fetching() else { return };
        self.standstill = 0;
        if message.offset < expected {
            // librdkafka goes back to where a new leader has cut the log, or else to its start
            // (`rd_kafka_toppar_handle_OffsetForLeaderEpoch`, `rd_kafka_offset_reset`).
            return self.note_loss(message.offset);
        }
        if self.state == State::Checking {
            // A mark that has expired or was compacted shows no loss.
            let is_removed = message.offset > expected && self.loss.is_none();
            if !is_removed && self.history.last() != Some(&Mark::of(&message)) {
                return self.note_loss(0);
            }
            self.end_check();
        }
        self.has_delivered = true;
        self.fetch = message.offset + 1;
        if message.offset > self.next {
            self.gaps.push(self.next..message.offset);
        }
        if message.offset >= self.next {
            self.advance(self.fetch);
            self.messages.push(message);
        } else if self.history.is_empty() {
            self.history.push(Mark::of(&message));
            self.is_changed = true;
        }
    }

    /// Moves to the position of the client, which also passes the markers of transactions.
    pub(crate) fn pass_markers(&mut self, position: i64) {
        self.passed = position;
        if self.state == State::Reading && self.has_delivered {
            self.advance(position);
        }
    }

    /// Goes on behind a damaged batch, and returns the number of its offsets that were new.
    pub(crate) fn skip(&mut self, end: i64) -> i64 {
        if self.loss.is_some() {
            self.note_loss(0);
            return 0;
        }
        self.state = State::Skipping;
        self.fetch = end;
        self.advance(end)
    }

    /// Returns whether the partition has new messages, to judge by earlier bounds. The position of
    /// the client does not count, because a stopped fetch drops the messages that it gets.
    pub(crate) fn is_behind(&self, bounds: Option<&Range<i64>>) -> bool {
        bounds.is_some_and(|it| !it.is_empty() && self.next < it.end)
    }

    /// Counts a batch, and returns for how many the fetch has stood away from the partition's end.
    pub(crate) fn count_standstill(&mut self, bounds: Option<&Range<i64>>) -> u32 {
        let is_away =
            bounds.is_some_and(|it| !it.is_empty() && ![self.next, self.passed].contains(&it.end));
        self.standstill = if is_away { self.standstill + 1 } else { 0 };
        self.standstill
    }

    /// Returns whether `apply` has work, to judge by earlier bounds.
    pub(crate) fn needs_bounds(&self, earlier: &Range<i64>) -> bool {
        !self.gaps.is_empty() || self.is_beyond(earlier) || self.is_before_empty(earlier)
    }

    /// Applies the current bounds of the partition, and returns the number of expired messages.
    /// `is_drained` says that the client holds no fetched messages.
    pub(crate) fn apply(&mut self, bounds: &Range<i64>, is_drained: bool) -> i64 {
        let gaps = self.gaps.drain(..);
        let mut expired: i64 = gaps.map(|gap| (gap.end.min(bounds.start) - gap.start).max(0)).sum();
        if self.is_beyond(bounds) {
            self.note_loss(bounds.start);
            self.history.retain(|mark| mark.offset < bounds.end);
        } else if is_drained && self.is_before_empty(bounds) {
            expired += self.advance(bounds.start);
        }
        expired
    }

    /// Returns the checkpoint behind `messages`, if the document needs a new one.
    pub(crate) fn checkpoint(&mut self) -> Option<Checkpoint> {
        std::mem::take(&mut self.is_changed).then(|| {
            history::add(&mut self.history, &self.messages);
            Checkpoint { next: self.next, history: history::encode(&self.history) }
        })
    }

    fn is_beyond(&self, bounds: &Range<i64>) -> bool {
        self.state == State::Checking && self.fetch >= bounds.end
    }

    fn is_before_empty(&self, bounds: &Range<i64>) -> bool {
        bounds.is_empty() && self.next < bounds.start && self.loss.is_none()
    }

    /// Moves forward to an offset, and returns by how much.
    fn advance(&mut self, offset: i64) -> i64 {
        let step = (offset - self.next).max(0);
        self.next += step;
        self.is_changed |= step > 0;
        step
    }

    fn note_loss(&mut self, first_new: i64) {
        if self.state == State::Checking {
            self.history.pop();
            // A saved history without that mark would hide the loss after a crash.
            self.is_changed = false;
        }
        self.loss = self.loss.max(Some(first_new));
        self.state = State::Stopped;
    }

    fn end_check(&mut self) {
        if let Some(first_new) = self.loss.take() {
            let next = first_new.max(self.history.last().map_or(0, |mark| mark.offset + 1));
            self.rewound = Some(next..self.next);
            self.next = next;
            self.is_changed = true;
        }
        self.state = State::Reading;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const READ: i64 = 10_000;

    fn message(offset: i64, value: &str) -> KafkaMessage {
        KafkaMessage { offset, value: value.into(), ..KafkaMessage::default() }
    }

    fn after_reading() -> Position {
        let mut position = Position::default();
        position.restart(None);
        for offset in 0..READ {
            position.take(message(offset, "old"));
            if offset % 50 == 49 {
                position.saved = position.checkpoint().unwrap();
                position.messages.clear();
            }
        }
        assert!(position.saved.history.len() < 120, "{position:?}");
        position
    }

    /// Fetches a partition whose messages from `changed` on are new. Returns the offsets to store.
    fn fetch(position: &mut Position, changed: i64, bounds: Range<i64>) -> Vec<i64> {
        while let Some(from) = position.restart(Some(bounds.start)) {
            let from = if from > bounds.end { bounds.start } else { from.max(bounds.start) };
            for offset in from..bounds.end {
                position.take(message(offset, if offset < changed { "old" } else { "new" }));
            }
            if position.is_beyond(&bounds) {
                position.apply(&bounds, true);
            }
        }
        position.messages.iter().map(|message| message.offset).collect()
    }

    #[test]
    fn a_reader_goes_on_shortly_before_the_first_message_that_has_changed() {
        let saved = after_reading().saved;
        for changed in [0, 1, 5_000, 9_000, 9_980, 9_998, 9_999, READ] {
            for end in [changed + 1, (READ - 1).max(changed + 1), READ + 500] {
                let stored = fetch(&mut Position::new(saved.clone()), changed, 0..end);
                assert_eq!(stored, Vec::from_iter(stored[0]..end));
                let twice = changed - stored[0];
                assert!((0..=3 * (READ - changed)).contains(&twice), "{changed} {end}: {twice}");
            }
        }
    }

    #[test]
    fn a_start_at_the_newest_message_also_notices_a_new_topic() {
        let mut position = Position::new(Checkpoint { next: 100, ..Checkpoint::default() });
        assert!(fetch(&mut position, 100, 0..100).is_empty());
        let mut position = Position::new(position.checkpoint().unwrap());
        assert_eq!(fetch(&mut position, 0, 0..150), Vec::from_iter(0..150));
    }

    #[test]
    fn a_cut_that_the_client_has_found_stores_nothing_twice() {
        let mut position = after_reading();
        position.take(message(9_123, "new"));
        assert_eq!(fetch(&mut position, 9_123, 0..9_200), Vec::from_iter(9_123..9_200));
    }

    #[test]
    fn a_partition_is_behind_if_its_messages_came_while_it_was_stopped() {
        let mut position = after_reading();
        assert!(!position.is_behind(Some(&(0..READ))));
        position.check_again();
        position.take(message(READ, "new"));
        position.pass_markers(READ + 1);
        assert!(position.is_behind(Some(&(0..READ + 1))));
    }

    #[test]
    fn only_gaps_before_the_start_of_the_partition_count_as_expired() {
        for end in [READ + 30, READ + 40] {
            let mut position = Position::new(after_reading().saved);
            let bounds = READ + 30..end;
            assert_eq!(fetch(&mut position, READ, bounds.clone()), Vec::from_iter(bounds.clone()));
            assert_eq!(position.apply(&bounds, true), 30);
            position.take(message(READ + 50, "behind a transaction"));
            assert_eq!(position.apply(&(READ + 30..READ + 51), true), 0);
        }
    }
}
