//! Remembers some stored messages of a partition, so that a reader notices when the partition has
//! other messages at their offsets. librdkafka notices that only while it runs: `rdkafka` cannot
//! give it the leader epoch of a stored offset.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use needle_ingest::KafkaMessage;

/// A mark is at most so many times as far from the end as the next newer one.
const SPACING: i64 = 4;

/// The offset and the hash of a stored message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize)]
pub(crate) struct Mark {
    pub(crate) offset: i64,
    hash: u32,
}

impl Mark {
    pub(crate) fn of(message: &KafkaMessage) -> Mark {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&message.time_ms.to_le_bytes()).update(&message.key).update(&message.value);
        let hash = *hasher.finalize().as_bytes().first_chunk().expect("a hash has 32 bytes");
        Mark { offset: message.offset, hash: u32::from_le_bytes(hash) }
    }
}

/// Adds messages to a history, whose oldest mark comes first. It keeps the newest message, and ever
/// fewer of the older ones.
pub(crate) fn add(history: &mut Vec<Mark>, messages: &[KafkaMessage]) {
    let Some(newest) = messages.last() else { return };
    let known = history.iter().map(|mark| mark.offset);
    let offsets = Vec::from_iter(known.chain(messages.iter().map(|message| message.offset)));
    let distance = |offset: i64| newest.offset - offset + 1;
    let mark = |at: usize| match at.checked_sub(history.len()) {
        Some(at) => Mark::of(&messages[at]),
        None => history[at],
    };
    let mut at = offsets.len() - 1;
    let mut kept = vec![mark(at)];
    while at > 0 {
        let reach = distance(offsets[at]).saturating_mul(SPACING);
        at = offsets.partition_point(|offset| distance(*offset) > reach).min(at - 1);
        kept.push(mark(at));
    }
    kept.reverse();
    *history = kept;
}

/// Returns a history as a short text: the steps between its offsets, and its hashes.
pub(crate) fn encode(history: &[Mark]) -> String {
    let mut previous = 0;
    let steps = Vec::from_iter(history.iter().map(|mark| {
        (mark.offset - std::mem::replace(&mut previous, mark.offset), mark.hash.to_le_bytes())
    }));
    STANDARD_NO_PAD.encode(postcard::to_vec(&steps).expect("a list has a length"))
}

/// Reads the text of a history. None if it is empty or damaged.
pub(crate) fn decode(text: &str) -> Option<Vec<Mark>> {
    let bytes = STANDARD_NO_PAD.decode(text).ok()?;
    let steps: Vec<(i64, [u8; 4])> = postcard::from_bytes(&bytes).ok()?;
    let mut offset: i64 = 0;
    let marks = steps.into_iter().map(|(step, hash)| {
        offset = offset.checked_add(step).filter(|_| step >= 0)?;
        Some(Mark { offset, hash: u32::from_le_bytes(hash) })
    });
    marks.collect()
}
