//! Decides about the shards of a cluster that are in the object store and not in the catalog.

use std::cmp::Reverse;

use object_store::ObjectStore;

use super::read_whole;
use super::record_ids::RecordIds;
use crate::shard::{ShardError, ShardMeta, VerifiedShard, verify_shard};
use crate::store::cluster::{Changes, ClusterAdmin};
use crate::store::open::OpenError;

pub(crate) enum UnlistedShard {
    /// The catalog has none of its records.
    Missing(ShardMeta),
    /// It was replaced or never published: other objects have its records.
    Copy,
    Damaged(String),
}

/// Examines each such shard. Nodes must keep the objects of `state` meanwhile.
pub(crate) fn unlisted_shards(
    cluster: &ClusterAdmin,
    state: &Changes,
) -> Result<Vec<(String, UnlistedShard)>, OpenError> {
    let (mut found, mut intact) = (Vec::new(), Vec::new());
    for path in cluster.unlisted_shards()? {
        match read(&cluster.objects, &path)? {
            Some(Ok(shard)) => intact.push(shard.meta),
            Some(Err(damage)) => found.push((path, UnlistedShard::Damaged(damage))),
            None => {}
        }
    }
    let mut known = RecordIds::default();
    for object in &state.log_objects {
        known.add_frame("", object.record_first.0, object.records as u32);
    }
    for listed in &state.shards {
        let overlaps = |shard: &ShardMeta| {
            shard.record_min <= listed.record_max && listed.record_min <= shard.record_max
        };
        if intact.iter().any(overlaps)
            && let Some(Ok(shard)) = read(&cluster.objects, &listed.path)?
        {
            known.add(&listed.path, &shard.records);
        }
    }
    // The newest first: a merge joins flushes, and a purge removes rows.
    intact.sort_by_key(|shard| (Reverse(shard.flush_ids.iter().count()), shard.rows));
    for shard in intact {
        let Some(Ok(VerifiedShard { records, .. })) = read(&cluster.objects, &shard.path)? else {
            continue;
        };
        // Ids that the catalog has not given out are those of lost commits. Their log objects are
        // still there.
        let is_skipped = |[first, end]: &[u64; 2]| (*first..*end).contains(&shard.record_max.0);
        if shard.record_max >= state.next_record
            || state.skipped_records.iter().any(is_skipped)
            || known.has_any(&records)
        {
            found.push((shard.path, UnlistedShard::Copy));
        } else {
            known.add(&shard.path, &records);
            found.push((shard.path.clone(), UnlistedShard::Missing(shard)));
        }
    }
    Ok(found)
}

/// A shard or its damage; none if it was deleted meanwhile.
fn read(
    objects: &dyn ObjectStore,
    path: &str,
) -> Result<Option<Result<VerifiedShard, String>>, OpenError> {
    let bytes = match read_whole(objects, path) {
        Err(object_store::Error::NotFound { .. }) => return Ok(None),
        read => read?,
    };
    Ok(Some(match verify_shard(path, &bytes, None) {
        Err(error @ ShardError::Newer(_)) => {
            return Err(OpenError::Shards(format!("shard {path} was {error}")));
        }
        Err(error) => Err(error.to_string()),
        Ok(mut shard) => shard.faults.pop().map_or(Ok(shard), Err),
    }))
}
