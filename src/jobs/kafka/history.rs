//! Notices that a partition no longer has the messages that were read: its topic was made again, or
//! a new leader lacks the newest ones.
//!
//! A reader keeps a hash of some stored messages: of each of the newest, and of ever fewer of the
//! older ones. It reads on behind the newest of them that the broker still has.

use needle_ingest::KafkaMessage;
use serde::{Deserialize, Serialize};

/// So many of the newest messages each have a hash.
const DENSE_MESSAGES: i64 = 16;

/// Offsets and hashes, the oldest first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct History(Vec<(i64, u32)>);

fn hash(message: &KafkaMessage) -> u32 {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&message.time_ms.to_le_bytes()).update(&message.key).update(&message.value);
    u32::from_le_bytes(*hasher.finalize().as_bytes().first_chunk().expect("a hash has 32 bytes"))
}

impl History {
    /// Adds the messages before the offset `next`.
    pub(super) fn add(&mut self, messages: &[KafkaMessage], next: i64) {
        // Distances with the same number of bits are a class, which keeps its first and its last.
        let class = |offset: i64| match next.saturating_sub(offset).max(1) {
            near @ ..=DENSE_MESSAGES => -near,
            far => far.ilog2().into(),
        };
        let ends = |all: &[i64]| -> Vec<i64> {
            let classes = all.chunk_by(|one, other| class(*one) == class(*other));
            classes.flat_map(|same| [same[0], same[same.len() - 1]]).collect()
        };
        let readable = || messages.iter().filter(|message| message.unreadable.is_none());
        let known = self.0.iter().map(|(offset, _)| *offset);
        let kept = ends(&Vec::from_iter(known.chain(readable().map(|it| it.offset))));
        let is_kept = |offset: &i64| kept.binary_search(offset).is_ok();
        self.0.retain(|(offset, _)| is_kept(offset));
        self.0.extend(readable().filter(|it| is_kept(&it.offset)).map(|it| (it.offset, hash(it))));
    }

    /// Forgets the messages that the partition no longer has, and returns whether there were some.
    /// It has none from `end` on. `message_at` returns the first from an offset on, if it can.
    pub(super) async fn forget_lost<F: Future<Output = Result<Option<KafkaMessage>, String>>>(
        &mut self,
        end: i64,
        message_at: impl Fn(i64) -> F,
    ) -> Result<bool, String> {
        let count = self.0.len();
        let (mut same, mut lost) = (0, self.0.partition_point(|(offset, _)| *offset < end));
        // The newest is tried first, because nearly always it is there.
        let mut tried = lost.saturating_sub(1);
        while same < lost {
            let (offset, known) = self.0[tried];
            // One that has expired or was compacted says nothing.
            match message_at(offset).await?.filter(|message| message.offset == offset) {
                Some(message) if hash(&message) != known => lost = tried,
                _ => same = tried + 1,
            }
            tried = usize::midpoint(same, lost);
        }
        self.0.truncate(lost);
        Ok(lost < count)
    }

    /// The offset behind the newest message that it knows.
    pub(super) fn next(&self) -> Option<i64> {
        self.0.last().map(|(offset, _)| offset + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(offset: i64, value: &str) -> KafkaMessage {
        KafkaMessage { offset, value: value.into(), ..KafkaMessage::default() }
    }

    #[tokio::test]
    async fn a_reader_goes_on_shortly_before_the_first_message_that_has_changed() {
        let mut read = History::default();
        for first in (0..100_000).step_by(50) {
            read.add(&Vec::from_iter((first..first + 50).map(|it| message(it, "old"))), first + 50);
        }
        assert!(read.0.len() < 50, "{read:?}");
        for (changed, end) in
            [(100_000, 100_000), (99_998, 99_998), (99_990, 200_000), (99_000, 99_500), (0, 5)]
        {
            let mut history = read.clone();
            let at = async |offset| {
                Ok(Some(message(offset, if offset < changed { "old" } else { "new" })))
            };
            assert_eq!(history.forget_lost(end, at).await, Ok(changed < 100_000));
            let (again, lost) = (changed - history.next().unwrap_or(0), 100_000 - changed);
            assert!(
                (0..=if lost < DENSE_MESSAGES { 0 } else { 3 * lost }).contains(&again),
                "{changed}: {again}"
            );
        }
    }
}
