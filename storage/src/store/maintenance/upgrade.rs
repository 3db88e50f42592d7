//! Chooses the next [legacy](crate::legacy) shard to rewrite.

use std::sync::Arc;
use std::time::Instant;

use super::MaintenanceState;
use crate::compaction::{FlushError, reading};
use crate::legacy::is_legacy;
use crate::shard::ShardMeta;
use crate::store::StoreInner;

/// Replaced files stay for a while, so the upgrade pauses while they take this much space.
const OBSOLETE_BYTES_MAX: u64 = 256 << 20;
/// A step reads at most so many directories of compound shards.
const DIRECTORIES_MAX: usize = 64;

impl StoreInner {
    /// The newest shard that is a legacy one, or has such a segment.
    pub(super) fn choose_upgrade(
        &self,
        maintenance: &mut MaintenanceState,
    ) -> Result<Option<Arc<ShardMeta>>, FlushError> {
        if maintenance.garbage_bytes() >= OBSOLETE_BYTES_MAX {
            return Ok(None);
        }
        if let Some(compound) = self.find_legacy_segments(maintenance)? {
            return Ok(Some(compound));
        }
        let legacy = self.state.read().published(|it| is_legacy(it.format_min));
        Ok(legacy.into_iter().rfind(|shard| !maintenance.is_unavailable(&shard.path)))
    }

    /// The newest compound shard of the current format with a legacy segment. Only its directory
    /// shows that, so each directory is read once after a start.
    fn find_legacy_segments(
        &self,
        maintenance: &mut MaintenanceState,
    ) -> Result<Option<Arc<ShardMeta>>, FlushError> {
        let shards = self.state.read().shards.clone();
        let unexamined = maintenance.unexamined.get_or_insert_with(|| {
            shards.iter().filter(|it| it.is_compound() && !is_legacy(it.format)).cloned().collect()
        });
        unexamined.retain(|shard| shards.find(shard).is_some());

        let newest = maintenance.unexamined.iter().flatten().rev();
        let available = newest.filter(|shard| !maintenance.is_unavailable(&shard.path));
        for shard in Vec::from_iter(available.take(DIRECTORIES_MAX).cloned()) {
            let began = Instant::now();
            match reading(&shard, || self.shard_writer.segments_of(&shard)) {
                // It stays in the list until it is replaced, because the rewrite may fail.
                Ok(segments) if segments.iter().any(|it| is_legacy(it.format)) => {
                    return Ok(Some(shard));
                }
                Ok(_) => {
                    let unexamined = maintenance.unexamined.get_or_insert_default();
                    unexamined.retain(|other| !Arc::ptr_eq(other, &shard));
                }
                Err(error) => self.skip(maintenance, &shard.path, error, began)?,
            }
        }
        Ok(None)
    }
}
