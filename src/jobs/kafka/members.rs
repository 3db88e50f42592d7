//! Lists the ingest nodes that read for one Kafka group, so that each takes a share of the
//! partitions. The nodes may disagree for a moment: that costs work, and stores nothing twice.
//!
//! Each node counts up its entry in a document. It removes an entry that has not changed for the
//! duration of a lease, by its own monotonic clock.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use needle_storage::{DocumentKey, DocumentKind, MetadataError, MetadataStore};
use parking_lot::Mutex;

type Renewals = BTreeMap<String, u64>;

/// The view of one node. Cheap to clone.
#[derive(Clone)]
pub(super) struct Members {
    metadata: Arc<dyn MetadataStore>,
    key: DocumentKey,
    own: String,
    lease: Duration,
    /// The entry of each node, and since when it is unchanged.
    seen: Arc<Mutex<BTreeMap<String, (u64, Instant)>>>,
}

impl Members {
    pub(super) fn new(metadata: Arc<dyn MetadataStore>, group: &str, lease: Duration) -> Members {
        let name = blake3::hash(group.as_bytes()).to_hex();
        let key =
            DocumentKind::new("kafka-members").and_then(|it| DocumentKey::new(None, it, &name));
        let (key, own) = (key.expect("both names are valid"), uuid::Uuid::new_v4().to_string());
        Members { metadata, key, own, lease, seen: Arc::default() }
    }

    /// Renews the entry of this node. Returns its place among the nodes, and their number.
    pub(super) async fn renew(&self) -> Result<(usize, usize), String> {
        self.change(|members, nodes| members.renew_at(nodes, Instant::now())).await
    }

    /// Lets the others take the partitions at once.
    pub(super) async fn leave(&self) -> Result<(), String> {
        self.change(|members, nodes| _ = nodes.remove(&members.own)).await
    }

    fn renew_at(&self, nodes: &mut Renewals, now: Instant) -> (usize, usize) {
        *nodes.entry(self.own.clone()).or_default() += 1;
        let mut seen = self.seen.lock();
        seen.retain(|id, (renewals, _)| nodes.get(id) == Some(renewals));
        nodes.retain(|id, renewals| {
            let (_, since) = seen.entry(id.clone()).or_insert((*renewals, now));
            *id == self.own || now - *since < self.lease
        });
        (nodes.keys().take_while(|id| **id != self.own).count(), nodes.len())
    }

    async fn change<T: Send + 'static>(
        &self,
        change: fn(&Members, &mut Renewals) -> T,
    ) -> Result<T, String> {
        let members = self.clone();
        let changed = tokio::task::spawn_blocking(move || {
            members.metadata.update(&members.key, |content| {
                // The nodes of a damaged document add themselves again.
                let stored = content.as_deref().and_then(|it| serde_json::from_slice(it).ok());
                let mut nodes = stored.unwrap_or_default();
                let outcome = change(&members, &mut nodes);
                *content = serde_json::to_vec(&nodes).ok();
                Ok::<T, MetadataError>(outcome)
            })
        });
        changed.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use needle_storage::MemoryMetadata;

    use super::*;

    #[test]
    fn a_silent_node_loses_its_place_after_the_lease() {
        let (metadata, start) = (Arc::new(MemoryMetadata::default()), Instant::now());
        let [a, b] = [(); 2].map(|()| Members::new(metadata.clone(), "g", Duration::from_secs(9)));
        let mut nodes = Renewals::new();
        let mut renew =
            |it: &Members, second| it.renew_at(&mut nodes, start + Duration::from_secs(second));
        assert_eq!(renew(&a, 0), (0, 1));
        let ((of_b, count), (of_a, _)) = (renew(&b, 0), renew(&a, 1));
        assert_eq!((of_a + of_b, count), (1, 2));
        assert_eq!([renew(&a, 9), renew(&a, 10)], [(of_a, 2), (0, 1)]);
        assert_eq!(renew(&b, 11), (of_b, 2));
    }
}
