//! Chooses the one node of a cluster that runs a job.
//!
//! The holder rewrites a document again and again. Another node takes it by compare-and-swap after
//! it has seen no change for the duration of the lease. Each node measures that on its own
//! monotonic clock, so the clocks of the nodes may differ.

use std::sync::Arc;
use std::time::{Duration, Instant};

use needle_storage::{
    Document, DocumentKey, DocumentKind, DocumentVersion, MetadataError, MetadataStore,
};
use serde::{Deserialize, Serialize};

/// The view of one node on the lease of a job. Its methods may block.
pub(super) struct Lease {
    metadata: Arc<dyn MetadataStore>,
    key: DocumentKey,
    duration: Duration,
    own: Holder,
    is_held: bool,
    /// The version of another holder, and since when it is unchanged.
    seen: Option<(DocumentVersion, Instant)>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Holder {
    /// Random for each process.
    id: String,
    /// A node with a higher rank takes the lease at once.
    rank: u8,
    renewals: u64,
}

impl Lease {
    pub(super) fn new(
        metadata: Arc<dyn MetadataStore>,
        job: &str,
        rank: u8,
        duration: Duration,
    ) -> Lease {
        let key = DocumentKind::new("leases").and_then(|kind| DocumentKey::new(None, kind, job));
        let own = Holder { id: uuid::Uuid::new_v4().to_string(), rank, renewals: 0 };
        let key = key.expect("the name of a job is a word");
        Lease { metadata, key, duration, own, is_held: false, seen: None }
    }

    /// The time between two calls of [`Lease::claim`].
    pub(super) fn interval(&self) -> Duration {
        self.duration / 3
    }

    /// The outcome of the last claim that had an answer. So a holder that loses the catalog goes
    /// on, and can report that.
    pub(super) fn is_held(&self) -> bool {
        self.is_held
    }

    /// Renews the lease, or takes it if that is allowed.
    pub(super) fn claim(&mut self, now: Instant) -> Result<(), MetadataError> {
        let found = self.metadata.get(&self.key)?;
        self.is_held = if found.as_ref().is_none_or(|found| self.may_replace(found, now)) {
            self.own.renewals += 1;
            let content = serde_json::to_vec(&self.own).expect("a holder has texts and numbers");
            let expected = found.as_ref().map(Document::version);
            self.metadata.compare_and_swap(&self.key, expected, Some(&content))?
        } else {
            false
        };
        Ok(())
    }

    /// Lets another node take the lease at once.
    pub(super) fn release(&mut self) -> Result<(), MetadataError> {
        if std::mem::take(&mut self.is_held)
            && let Some(found) = self.metadata.get(&self.key)?
            && holder(&found).id == self.own.id
        {
            self.metadata.compare_and_swap(&self.key, Some(found.version()), None)?;
        }
        Ok(())
    }

    fn may_replace(&mut self, found: &Document, now: Instant) -> bool {
        let unchanged = self.seen.filter(|(version, _)| *version == found.version());
        let (_, since) = *self.seen.insert(unchanged.unwrap_or((found.version(), now)));
        let holder = holder(found);
        holder.id == self.own.id || holder.rank < self.own.rank || now - since >= self.duration
    }
}

/// A damaged document is a holder that never renews.
fn holder(document: &Document) -> Holder {
    serde_json::from_slice(&document.content).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use needle_storage::MemoryMetadata;

    use super::*;

    #[test]
    fn the_lease_passes_on_after_silence_a_release_or_to_a_higher_rank() {
        let (metadata, start) = (Arc::new(MemoryMetadata::default()), Instant::now());
        let [mut a, mut b, mut higher] =
            [0, 0, 1].map(|rank| Lease::new(metadata.clone(), "job", rank, Duration::from_secs(9)));
        let holds = |lease: &mut Lease, second| {
            lease.claim(start + Duration::from_secs(second)).unwrap();
            lease.is_held()
        };
        assert_eq!([holds(&mut a, 0), holds(&mut b, 0)], [true, false]);
        assert_eq!([holds(&mut a, 8), holds(&mut b, 9), holds(&mut b, 17)], [true, false, false]);
        assert_eq!([holds(&mut b, 18), holds(&mut a, 19)], [true, false]);
        a.release().unwrap();
        assert!(!holds(&mut a, 20), "only the holder releases");
        b.release().unwrap();
        assert_eq!(
            [holds(&mut a, 21), holds(&mut higher, 21), holds(&mut a, 22)],
            [true, true, false]
        );
    }
}
