//! Takes over the offsets of 608b8a4, which has a document for each partition.

use serde::Deserialize;
use serde_json::{Value, json};

use crate::history::{self, Mark};
use crate::offsets::{Checkpoint, Claim, OffsetStore, Offsets, PartitionId, document_key};

/// Stands in the place of an offset, so that a node of 608b8a4 stops and logs it.
const NOTICE: &str = "a newer version of needle reads this partition: upgrade this node";

/// The document of a partition.
#[derive(Deserialize)]
pub(crate) struct ReleasedOffsets {
    id: String,
    /// All messages before it are stored.
    next: i64,
    /// The end of the claimed batch; `next` if there is none.
    claimed: i64,
    #[serde(default)]
    history: Vec<Mark>,
}

impl ReleasedOffsets {
    /// Closes the document of a partition to 608b8a4, and returns its offsets. The closed document
    /// still has them, so this can run again. In a cluster, it also closes one that is missing.
    pub(crate) fn take(
        store: &OffsetStore,
        id: &PartitionId,
        is_cluster: bool,
    ) -> Result<Option<ReleasedOffsets>, String> {
        let key = document_key(&format!("{}\0{}", store.group, id.topic), id.partition);
        let taken = store.metadata.update(&key, |content| {
            let found: Value = store.parse(&key, content.as_deref().unwrap_or(b"null"))?;
            let offsets = found.get("moved").unwrap_or(&found);
            if is_cluster || content.is_some() {
                *content = Some(json!({ "next": NOTICE, "moved": offsets }).to_string().into());
            }
            store.parse(&key, offsets.to_string().as_bytes())
        });
        taken.map_err(|error| error.to_string())
    }

    pub(crate) fn add_to(&self, offsets: &mut Offsets, id: &PartitionId) {
        offsets.set(id, Checkpoint { next: self.claimed, history: history::encode(&self.history) });
        if self.next < self.claimed {
            let ranges = vec![(id.clone(), self.next..self.claimed)];
            offsets.claims.push(Claim { id: self.id.clone(), ranges, is_released: true });
        }
    }
}
