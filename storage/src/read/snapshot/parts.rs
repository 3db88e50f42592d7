//! Splits the shards of a snapshot between the query nodes of a cluster.
//!
//! The *owner* of a segment is the node with the highest hash of segment and node (rendezvous
//! hashing). So a node reads the same segments for every query and has them in its cache, and a new
//! node takes over only its share.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

use super::{Coverage, Snapshot, overlaps};
use crate::catalog::Tombstone;
use crate::memtable::{ShardList, Tombstones};
use crate::model::UnixNanos;
use crate::read::table::TableScan;
use crate::shard::ShardMeta;

/// Some shards of a snapshot, with everything that another node needs to read them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SnapshotPart {
    shards: Vec<Arc<ShardMeta>>,
    tombstones: Vec<Tombstone>,
}

/// The place of the owner of a segment among the addresses of some nodes.
pub(super) fn owner_of(segment: &ShardMeta, nodes: &[impl AsRef<str>]) -> usize {
    let seed = XxHash3_64::oneshot_with_seed(segment.offset, segment.path.as_bytes());
    // A parsed address ends with a slash.
    let name = |node: usize| nodes[node].as_ref().trim_end_matches('/');
    let rank = |node: &usize| XxHash3_64::oneshot_with_seed(seed, name(*node).as_bytes());
    (0..nodes.len()).max_by_key(rank).expect("there is a node")
}

impl Snapshot {
    /// The number of records in all shards.
    pub fn shard_rows(&self) -> u64 {
        self.shards.iter().map(|shard| shard.rows).sum()
    }

    /// The number of records in the shards that a scan may read.
    pub fn scanned_rows(&self, scan: &TableScan) -> u64 {
        self.scanned(scan).iter().map(|segment| segment.rows).sum()
    }

    /// For each node, the segments of a scan that it owns.
    pub fn split(&self, scan: &TableScan, nodes: &[&str]) -> Vec<SnapshotPart> {
        let mut parts = vec![self.part_of(Vec::new()); nodes.len()];
        for segment in self.scanned(scan) {
            parts[owner_of(&segment, nodes)].shards.push(segment);
        }
        parts
    }

    pub(super) fn part_of(&self, shards: Vec<Arc<ShardMeta>>) -> SnapshotPart {
        SnapshotPart { shards, tombstones: self.tombstones.iter().cloned().collect() }
    }

    /// The snapshot of these shards only, with or without the records in memory.
    pub fn with_part(&self, part: SnapshotPart, with_memory: bool) -> Snapshot {
        Snapshot {
            batches: if with_memory { self.batches.clone() } else { Vec::new() },
            shards: Arc::new(ShardList::new(part.shards)),
            tombstones: Arc::new(Tombstones::new(part.tombstones)),
            unreadable: Vec::new(),
            peers: None,
            ..self.clone()
        }
    }

    /// The coverage when all parts were read.
    pub fn coverage_of_parts(&self) -> Coverage {
        Coverage { shards_searched: self.shards.len(), ..self.coverage() }
    }

    /// The segments that a scan may read. A shard whose directory cannot be read is listed whole,
    /// so that its scan reports it.
    fn scanned(&self, scan: &TableScan) -> Vec<Arc<ShardMeta>> {
        let (start, end) = (scan.start.unwrap_or(UnixNanos::MIN), scan.end);
        let is_wanted = |shard: &ShardMeta| overlaps((shard.time_min, shard.time_max), start, end);
        let mut candidates = self.candidates(scan.predicate.required_keys().as_deref());
        candidates.shards.retain(|shard| is_wanted(&self.shards[*shard]));
        let mut whole: BTreeSet<usize> = candidates.shards.iter().copied().collect();
        let (mut segments, unread) = (Vec::new(), &mut Coverage::default());
        let listed =
            self.for_each_directory(&candidates.shards, &|| false, unread, &mut |at, it| {
                if let Some(directory) = it {
                    whole.remove(&at);
                    segments.extend(candidates.within(at, directory).into_iter().map(|it| it.meta));
                }
            });
        listed.expect("nothing cancels it");
        segments.retain(|segment| is_wanted(segment));
        whole.into_iter().map(|shard| self.shards[shard].clone()).chain(segments).collect()
    }
}
