//! Keeps a folder whose repair loses records from updating its earlier backups.

use std::collections::HashSet;

use futures::executor::block_on;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};

use super::RepairPlan;
use super::log::LoggedFrames;
use crate::catalog::{FlushCommit, RecoveredCatalog};
use crate::compaction::ShardName;
use crate::ownership::Identity;

/// Whether the plan loses records, or cannot rule that out.
pub(super) fn is_possible(
    plan: &RepairPlan,
    listed: &[ObjectMeta],
    old: &RecoveredCatalog,
    log: &LoggedFrames,
) -> bool {
    let present: HashSet<&str> = listed.iter().map(|object| object.location.as_ref()).collect();
    if old.shards.iter().any(|shard| !present.contains(shard.path.as_str())) {
        return true;
    }

    // The next start replays the records of later shards from the log.
    let flushed = plan.publication.checkpoint.flushed;
    let mut damaged =
        plan.quarantined.iter().filter(|shard| !shard.is_copy && shard.name.first <= flushed);
    if damaged.any(|shard| shard.rows.lost(&shard.path).is_some()) {
        return true;
    }

    // Without a catalog, a lost shard looks like an expired one.
    !old.is_sound && has_gap(&plan.publication, log)
}

/// Whether records before the newest one are neither in a shard nor in the log.
fn has_gap(new: &FlushCommit, log: &LoggedFrames) -> bool {
    let rows: u64 = new.shards.iter().map(|shard| shard.rows).sum();
    let next = new.checkpoint.flushed.next();
    if log.holds(&ShardName { first: next, last: next, rewrite: None }) {
        return new.shards.iter().any(|shard| shard.record_max.0 > rows);
    }
    new.checkpoint.next_record.0 > rows + 1
}

/// Notes the loss in the identity of the folder.
pub(super) fn note(objects: &dyn ObjectStore) -> object_store::Result<()> {
    let mut identity = Identity::read(objects)?;
    identity.note_loss();
    block_on(objects.put(&Identity::path().into(), identity.to_bytes().into())).map(drop)
}
