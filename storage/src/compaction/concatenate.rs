//! Writes compound shards: joins large shards, and drops deleted and expired records. It copies the
//! segments and rollups that keep all their records. One rollup at a time is in memory.

use std::sync::Arc;

use bytes::Bytes;

use super::claim::Claim;
use super::compound_policy::ROLLUP_SEGMENTS_MAX;
use super::flush::{FlushError, NewShard, ShardWriter};
use super::purge_filter::PurgeFilter;
use super::rewrite::{RewriteOutcome, reading};
use super::upload::Upload;
use crate::legacy::is_legacy;
use crate::model::UnixNanos;
use crate::ownership::shard_path;
use crate::read::snapshot::summarize;
use crate::shard::{
    ColumnUnion, CompoundWriter, Directory, FlushIdSet, RollupEntry, RollupFiles, SEGMENTS_MAX,
    ShardError, ShardMeta, ShardReader, pack, read_verified,
};

/// The segments of a rollup take at most this fraction (one half) of the memory for a merge.
const ROLLUP_BYTES_SHARE: u64 = 2;

/// A rollup to write.
struct PlannedRollup {
    segments: Vec<Arc<ShardMeta>>,
    /// If its source is a compound shard, the rollup there.
    stored: Option<RollupEntry>,
}

impl ShardWriter {
    /// Writes one compound shard with the remaining records of `shards`, and publishes it in their
    /// place.
    pub(crate) fn concatenate(
        &self,
        shards: &[&ShardMeta],
        leaving: &PurgeFilter,
        claim: &dyn Claim,
        stop: &dyn Fn() -> bool,
    ) -> Result<RewriteOutcome, FlushError> {
        let rollups = match self.plan_rollups(shards)? {
            Ok(rollups) => rollups,
            Err(misfit) => return Ok(RewriteOutcome::Misfit(misfit)),
        };
        let named = name_compound(shards, &rollups, claim)?;
        let path = named.path.clone();
        let failed = |error| FlushError::Build { path: path.clone(), error };
        claim.announce(&[&path])?;
        let mut upload = Upload::new(self.objects.as_ref(), path.as_str().into());
        let mut writer = CompoundWriter::new();
        for PlannedRollup { segments, mut stored } in rollups {
            let mut remaining = Vec::new();
            for segment in &segments {
                let purged = self.purged(segment, leaving, claim)?;
                claim.note_progress()?;
                stored = stored.filter(|_| purged.as_ref().is_some_and(|it| it.0.id == segment.id));
                remaining.extend(purged);
            }
            if remaining.is_empty() {
                continue;
            }
            let copied = stored.and_then(|stored| self.stored_files(&segments[0], &stored));
            let files = copied.or_else(|| self.new_files(&remaining, stop)).filter(|_| !stop());
            let Some(files) = files else { return Ok(RewriteOutcome::Stopped) };
            for piece in writer.add(remaining, files).map_err(failed)? {
                upload.write(piece)?;
                claim.note_progress()?;
            }
        }
        let Some((written, end)) = writer.finish(named).map_err(failed)? else {
            self.catalog.replace(None, shards)?;
            return Ok(RewriteOutcome::Nothing);
        };
        upload.write(end)?;
        upload.finish()?;
        self.catalog.replace(Some(&written), shards)?;
        Ok(RewriteOutcome::Shard(written))
    }

    /// The inner error is the number of the first shard that does not fit to those before it.
    fn plan_rollups(
        &self,
        shards: &[&ShardMeta],
    ) -> Result<Result<Vec<PlannedRollup>, usize>, FlushError> {
        let (mut rollups, mut columns) = (Vec::<PlannedRollup>::new(), ColumnUnion::default());
        for (number, shard) in shards.iter().copied().enumerate() {
            if shard.is_compound() {
                let directory = reading(shard, || Directory::read(self.objects.clone(), shard))?;
                rollups.extend(directory.rollups.into_iter().map(|stored| PlannedRollup {
                    segments: directory.segments[stored.segments.clone()].to_vec(),
                    stored: Some(stored),
                }));
            } else {
                let segment = Arc::new(shard.clone());
                match rollups.last_mut().filter(|last| self.has_room(last, shard)) {
                    Some(last) => last.segments.push(segment),
                    None => rollups.push(PlannedRollup { segments: vec![segment], stored: None }),
                }
            }
            let segments: usize = rollups.iter().map(|rollup| rollup.segments.len()).sum();
            let fits = reading(shard, || columns.add_shard(self.objects.clone(), shard))?;
            if number > 0 && (!fits || segments > SEGMENTS_MAX) {
                return Ok(Err(number));
            }
        }
        Ok(Ok(rollups))
    }

    fn has_room(&self, rollup: &PlannedRollup, shard: &ShardMeta) -> bool {
        let bytes: u64 = rollup.segments.iter().map(|segment| segment.bytes).sum();
        rollup.stored.is_none()
            && rollup.segments.len() < ROLLUP_SEGMENTS_MAX
            && bytes + shard.bytes <= self.merge_bytes_max / ROLLUP_BYTES_SHARE
    }

    /// A segment in the current format, without its deleted and expired records; none if no record
    /// remains. It keeps its id if it is unchanged.
    fn purged(
        &self,
        segment: &ShardMeta,
        leaving: &PurgeFilter,
        claim: &dyn Claim,
    ) -> Result<Option<(ShardMeta, Bytes)>, FlushError> {
        if leaving.all_expired(segment) {
            return Ok(None);
        }
        let bytes = reading(segment, || read_verified(self.objects.as_ref(), segment))?;
        let changed = reading(segment, || -> Result<_, ShardError> {
            let reader = ShardReader::of_bytes(segment, bytes.clone())?.with_parser(self.parser);
            let remaining = || Ok((leaving.surviving_records(&reader)?, reader.column_types()));
            (is_legacy(segment.format) || leaving.drops_any(&reader)?).then(remaining).transpose()
        })?;
        let Some((batches, columns)) = changed else { return Ok(Some((segment.clone(), bytes))) };
        if batches.iter().all(|batch| batch.num_rows() == 0) {
            return Ok(None);
        }
        let place = NewShard {
            id: claim.rewritten_id(&[segment])?,
            tenant: segment.tenant.clone(),
            signal: segment.signal,
            flush_ids: segment.flush_ids.clone(),
        };
        // With its own columns, it still fits to the other segments.
        let (rewritten, bytes, _) =
            place.build(&batches, &|_| Ok(columns.clone()), self.line_columns)?;
        Ok(Some((rewritten, bytes.into())))
    }

    /// None if a file cannot be read. They are then computed again.
    fn stored_files(&self, segment: &ShardMeta, rollup: &RollupEntry) -> Option<RollupFiles> {
        let read = |name: &String| {
            let bytes = rollup.read(self.objects.as_ref(), &segment.path, name).ok()??;
            Some((name.clone(), bytes))
        };
        rollup.files.keys().map(read).collect()
    }

    /// None if it was stopped.
    fn new_files(
        &self,
        segments: &[(ShardMeta, Bytes)],
        stop: &dyn Fn() -> bool,
    ) -> Option<RollupFiles> {
        let Some(summarizer) = self.summarizer else { return Some(RollupFiles::new()) };
        let files = summarize(summarizer, self.parser, segments, stop).ok()?;
        Some(files.into_iter().map(|(name, content)| (name, pack(&content))).collect())
    }
}

/// Names a compound shard. It keeps the flushes of dropped segments, by which a repair knows that
/// it is the newer shard.
fn name_compound(
    shards: &[&ShardMeta],
    rollups: &[PlannedRollup],
    claim: &dyn Claim,
) -> Result<ShardMeta, FlushError> {
    let id = ShardMeta::compound_id(&claim.rewritten_id(shards)?);
    // The median, so that one wrong clock does not move all records to another day.
    let segments = rollups.iter().flat_map(|rollup| &rollup.segments);
    let mut times: Vec<UnixNanos> = segments.map(|segment| segment.time_min).collect();
    times.sort_unstable();
    let (first, time) = (shards[0], times[times.len() / 2]);
    Ok(ShardMeta {
        path: shard_path(&first.tenant, first.signal, time, &id),
        id,
        flush_ids: FlushIdSet::union(shards.iter().map(|shard| &shard.flush_ids)),
        ..first.clone()
    })
}
