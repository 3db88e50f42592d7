//! Decides which partitions a node of a cluster reads.
//!
//! The consumer group assigns them. But the brokers may deny the group to this user, or another
//! program with the same group may get some partitions. So a node also *adopts* a partition whose
//! messages no node stores, until another node reads it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::job::Progress;
use crate::offsets::PartitionId;

#[derive(Default)]
pub(crate) struct Share {
    pub(crate) assigned: BTreeSet<PartitionId>,
    adopted: BTreeSet<PartitionId>,
    /// The offset of each partition with lag, and since when it has that offset.
    waiting: BTreeMap<PartitionId, (i64, Instant)>,
}

impl Share {
    pub(crate) fn assign(&mut self, partitions: BTreeSet<PartitionId>) {
        self.assigned = partitions;
        self.adopted.clear();
    }

    pub(crate) fn contains(&self, id: &PartitionId) -> bool {
        self.assigned.contains(id) || self.adopted.contains(id)
    }

    /// Adopts and returns the partitions whose offset in `lagging` has not moved for `patience`.
    pub(crate) fn adopt(
        &mut self,
        lagging: BTreeMap<PartitionId, i64>,
        progress: &Progress,
        patience: Duration,
    ) -> Vec<PartitionId> {
        self.adopted.retain(|id| !progress.conflicts.contains(id));
        // While the store keeps this node waiting, it keeps the others waiting too.
        self.waiting.retain(|id, it| progress.has_finished && lagging.get(id) == Some(&it.0));
        let mut adopted = Vec::new();
        for (id, offset) in lagging {
            let (_, since) = *self.waiting.entry(id.clone()).or_insert((offset, Instant::now()));
            if since.elapsed() >= patience && !self.contains(&id) {
                adopted.push(id);
            }
        }
        self.adopted.extend(adopted.iter().cloned());
        adopted
    }
}
