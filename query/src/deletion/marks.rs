//! Defines the *marks* that tie a removal to its preview. A client gets one as text, and sends it
//! back. The server keeps nothing meanwhile, so any node can act on the preview of another.

use std::fmt;

use needle_storage::DeadLetter;
use needle_storage::model::{RecordId, UnixNanos};

/// What the dry run of a deletion has seen: `RECORD`, or `RECORD-DIGEST` with dead letters.
#[derive(Clone, Copy, Debug)]
pub struct DeletionMark {
    /// The first record that it has not examined.
    pub(super) until: RecordId,
    /// Identifies the dead letters that it has counted; 0 for none.
    letters_digest: u64,
}

impl DeletionMark {
    pub(super) fn new(until: RecordId, letters: &[DeadLetter]) -> DeletionMark {
        DeletionMark { until, letters_digest: digests(letters).last().unwrap_or_default() }
    }

    /// Parses the text of a mark.
    pub fn parse(text: &str) -> Option<DeletionMark> {
        let (until, digest) = text.split_once('-').unwrap_or((text, "0"));
        let until = RecordId(until.parse().ok()?);
        Some(DeletionMark { until, letters_digest: digest.parse().ok()? })
    }

    /// How many letters the dry run has counted. Returns none if one of them is gone, or if an
    /// older one has arrived.
    pub(super) fn counted(self, letters: &[DeadLetter]) -> Option<usize> {
        digests(letters).position(|digest| digest == self.letters_digest)
    }
}

/// The digests of no letter, of the first one, of the first two, and so on.
fn digests(letters: &[DeadLetter]) -> impl Iterator<Item = u64> {
    let mut hasher = blake3::Hasher::new();
    let of_some = letters.iter().map(move |letter| {
        let mut bytes = [0; 8];
        hasher.update(letter.path().as_bytes()).finalize_xof().fill(&mut bytes);
        u64::from_le_bytes(bytes)
    });
    std::iter::once(0).chain(of_some)
}

impl fmt::Display for DeletionMark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.letters_digest {
            0 => write!(f, "{}", self.until.0),
            digest => write!(f, "{}-{digest}", self.until.0),
        }
    }
}

/// What the preview of a retention has seen: `TIME-COUNT`.
#[derive(Clone, Copy, Debug)]
pub struct RetentionMark {
    /// The time at which it has judged the age of records.
    pub(super) time: UnixNanos,
    /// The number of expired records.
    pub(super) count: u64,
}

impl RetentionMark {
    /// Parses the text of a mark.
    pub fn parse(text: &str) -> Option<RetentionMark> {
        let (time, count) = text.split_once('-')?;
        Some(RetentionMark { time: UnixNanos(time.parse().ok()?), count: count.parse().ok()? })
    }
}

impl fmt::Display for RetentionMark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.time.0, self.count)
    }
}
