//! Finds out which shards are intact, and saves the intact segments of damaged compound shards.

use std::collections::HashSet;

use bytes::Bytes;
use futures::executor::block_on;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};

use super::plan::{IntactShard, QuarantinedShard, examine_shard};
use crate::catalog::RecoveredCatalog;
use crate::check::{read_whole, wrong_rollups};
use crate::local_object_store::is_lost;
use crate::model::Tenant;
use crate::ownership::{ShardName, is_compound_file, shard_file_name, shard_name, shard_path};
use crate::read::snapshot::Summarizer;
use crate::shard::{ShardError, ShardMeta, VerifiedShard, intact_segments, verify_shard};
use crate::side_by_side;
use crate::store::open::OpenError;

/// A file with a bad sector is read in pieces of this length.
const PIECE_BYTES: u64 = 256 << 10;

/// Examines the shards of a data folder or a cluster.
#[derive(Clone, Copy)]
pub(super) struct Examiner<'a> {
    pub(super) objects: &'a dyn ObjectStore,
    pub(super) summarizer: Option<Summarizer>,
    pub(super) dry_run: bool,
}

impl Examiner<'_> {
    /// Verifies a shard's file and returns its content or its damage. An error means that it cannot
    /// be examined; it may be intact.
    pub(super) fn shard(&self, path: &str) -> Result<Result<VerifiedShard, String>, OpenError> {
        self.bytes(path, read_whole(self.objects, path))
    }

    fn bytes(
        &self,
        path: &str,
        read: Result<Bytes, object_store::Error>,
    ) -> Result<Result<VerifiedShard, String>, OpenError> {
        let bytes = match read {
            Err(error) if is_lost(&error) => return Ok(Err(error.to_string())),
            Err(error) => {
                return Err(OpenError::Shards(format!(
                    "{error}; nothing was changed: give this user read permission"
                )));
            }
            Ok(bytes) => bytes,
        };
        match verify_shard(path, &bytes, None) {
            Err(error @ ShardError::Newer(_)) => {
                Err(OpenError::Shards(format!("shard {path} was {error}")))
            }
            Err(error) => Ok(Err(error.to_string())),
            Ok(mut shard) => {
                if let Some(summarizer) = self.summarizer.filter(|_| shard.faults.is_empty()) {
                    shard.faults = wrong_rollups(summarizer, path, &bytes);
                }
                Ok(Ok(shard))
            }
        }
    }

    /// Verifies the listed shards that are needle's own: those of the old catalog, and those that
    /// are where needle writes them. Returns the intact ones and the damaged ones.
    pub(super) fn listed(
        &self,
        listed: &[ObjectMeta],
        old: &RecoveredCatalog,
    ) -> Result<(Vec<IntactShard>, Vec<QuarantinedShard>), OpenError> {
        let (mut sound, mut quarantined) = (Vec::new(), Vec::new());
        let known: HashSet<&str> = old.shards.iter().map(|shard| shard.path.as_str()).collect();
        let own = listed.iter().filter_map(|object| {
            let path = object.location.as_ref();
            let name = if known.contains(path) { shard_file_name(path) } else { shard_name(path) };
            Some((path, name?, object.size))
        });
        let own: Vec<(&str, ShardName, u64)> = own.collect();
        let read = |(path, ..): &(&str, _, _)| read_whole(self.objects, path);
        for (&(path, name, _), read) in side_by_side::read(&own, |(.., bytes)| *bytes, read) {
            let examined = self.bytes(path, read)?;
            if !known.contains(path) && examined.as_ref().is_ok_and(|it| is_moved(&it.meta)) {
                continue;
            }
            match examine_shard(path, name, examined, old) {
                Ok(shard) => sound.push(shard),
                Err(why) => quarantined.push(QuarantinedShard::damaged(path, name, why)),
            }
        }
        // A replaced shard may have records that were deleted since.
        for damaged in quarantined.iter_mut().filter(|it| !old.replaced.contains(&it.path)) {
            damaged.rows.of =
                old.shards.iter().find(|it| it.path == damaged.path).map(|it| it.rows);
            for saved in self.save_segments(&damaged.path)? {
                let path = saved.meta.path.clone();
                let name = shard_name(&path).expect("a segment has the id of a shard");
                damaged.rows.saved += saved.meta.rows;
                // An interrupted repair has saved it already.
                sound.retain(|shard| shard.meta.path != path);
                sound.extend(examine_shard(&path, name, Ok(saved), old).map(IntactShard::saved));
            }
        }
        Ok((sound, quarantined))
    }

    /// Writes the intact segments of a damaged shard as shards of their own.
    pub(super) fn save_segments(&self, path: &str) -> Result<Vec<VerifiedShard>, OpenError> {
        if !is_compound_file(path) {
            return Ok(Vec::new());
        }
        let mut saved = Vec::new();
        for (mut segment, bytes) in intact_segments(&self.readable_bytes(path)?) {
            let ShardMeta { tenant, signal, time_min, id, .. } = &segment.meta;
            segment.meta.path = shard_path(tenant, *signal, *time_min, id);
            if shard_name(&segment.meta.path).is_none() {
                continue;
            }
            if !self.dry_run {
                block_on(self.objects.put(&segment.meta.path.as_str().into(), bytes.into()))?;
            }
            saved.push(segment);
        }
        Ok(saved)
    }

    /// The bytes of an object, with zeros for those that the disk has lost.
    fn readable_bytes(&self, path: &str) -> Result<Bytes, OpenError> {
        match read_whole(self.objects, path) {
            Err(object_store::Error::NotFound { .. }) => return Ok(Bytes::new()),
            Err(error) if is_lost(&error) => {}
            read => return Ok(read?),
        }
        let (path, mut bytes) = (Path::from(path), Vec::new());
        let length = block_on(self.objects.head(&path)).map_or(0, |object| object.size);
        for start in (0..length).step_by(PIECE_BYTES as usize) {
            let end = length.min(start + PIECE_BYTES);
            bytes.extend(block_on(self.objects.get_range(&path, start..end)).unwrap_or_default());
            bytes.resize(end as usize, 0);
        }
        Ok(bytes.into())
    }
}

/// Whether a shard is in the folder of another tenant or signal, as after `cp -r default old`.
fn is_moved(shard: &ShardMeta) -> bool {
    let mut folders = shard.path.split('/');
    // Earlier versions put `Shop` and `shop` into one folder where the file system ignores case.
    let is_of_tenant = |tenant: Tenant| tenant.as_str().eq_ignore_ascii_case(shard.tenant.as_str());
    !folders.next().and_then(Tenant::of_folder).is_some_and(is_of_tenant)
        || folders.next() != Some(shard.signal.as_str())
}
