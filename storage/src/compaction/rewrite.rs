//! Rewrites shards: merges small ones into large ones, and drops deleted and expired records. One
//! transaction adds the new shard and removes the old ones. Their files stay until no query reads
//! them.

use std::panic::{AssertUnwindSafe, catch_unwind};

use arrow::array::RecordBatch;
use futures::executor::block_on;
use object_store::ObjectStoreExt as _;
use object_store::path::Path;

use super::claim::Claim;
use super::flush::{FlushError, NewShard, ShardWriter};
use super::merge_policy::too_large;
use super::purge_filter::PurgeFilter;
use crate::ownership::{is_in_nested_place, shard_name};
use crate::shard::{FlushIdSet, ShardError, ShardMeta, ShardReader, classify_read};

/// The result of rewriting shards.
#[derive(Debug)]
pub(crate) enum RewriteOutcome {
    /// The merged shard.
    Shard(ShardMeta),
    /// None of their records was left.
    Nothing,
    /// Nothing was done, because the shard with this number needs too much memory.
    TooLarge(usize),
    /// Nothing was done, because the shard with this number cannot share a file with those before.
    Misfit(usize),
    /// Nothing was done, because the store closes.
    Stopped,
}

impl ShardWriter {
    /// Writes one shard with the remaining records of `shards`, and publishes it in their place.
    pub(crate) fn rewrite(
        &self,
        shards: &[&ShardMeta],
        leaving: &PurgeFilter,
        claim: &dyn Claim,
    ) -> Result<RewriteOutcome, FlushError> {
        let readers = shards.iter().map(|shard| {
            reading(shard, || ShardReader::open(self.objects.clone(), (*shard).clone()))
                .map(|reader| reader.with_parser(self.parser))
        });
        let readers: Vec<ShardReader> = readers.collect::<Result<_, _>>()?;
        let sizes = Vec::from_iter(readers.iter().map(ShardReader::memory_bytes));
        if let Some(number) = too_large(&sizes, self.merge_bytes_max) {
            return Ok(RewriteOutcome::TooLarge(number));
        }
        let mut batches: Vec<RecordBatch> = Vec::new();
        for reader in &readers {
            batches.extend(reading(&reader.meta, || leaving.surviving_records(reader))?);
            claim.note_progress()?;
        }
        if batches.iter().all(|batch| batch.num_rows() == 0) {
            self.catalog.replace(None, shards)?;
            return Ok(RewriteOutcome::Nothing);
        }
        let place = NewShard {
            id: claim.rewritten_id(shards)?,
            tenant: shards[0].tenant.clone(),
            signal: shards[0].signal,
            flush_ids: FlushIdSet::union(shards.iter().map(|shard| &shard.flush_ids)),
        };
        // The id index already has these ids, from the flushes in the shards.
        let (written, bytes, _) = self.build_shard(place, &batches)?;
        self.put_shards(std::slice::from_ref(&written), vec![bytes], claim)?;
        self.catalog.replace(Some(&written), shards)?;
        Ok(RewriteOutcome::Shard(written))
    }

    /// On one machine, deletes the files of rewrites that have failed. That must precede each
    /// replacement of shards: a start knows such a file only by its listed sources.
    pub(crate) fn delete_drafts(&self) -> Result<(), FlushError> {
        let drafts = self.local_claim.drafts.lock().clone();
        for path in drafts {
            if self.catalog.abandon(&path)? {
                self.collect(&[&path])?;
            }
            self.local_claim.drafts.lock().retain(|other| *other != path);
        }
        Ok(())
    }

    /// Deletes the files of replaced shards that no query reads.
    pub(crate) fn collect(&self, replaced: &[&str]) -> Result<(), FlushError> {
        for path in replaced {
            // A repair of an earlier version listed the shards of backups in subfolders, too.
            if shard_name(path).is_none() && block_on(is_in_nested_place(&self.objects, path))? {
                continue;
            }
            match block_on(self.objects.delete(&Path::from(*path))) {
                // Deleted before a crash, and still in the list.
                Ok(()) | Err(object_store::Error::NotFound { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        self.catalog.forget_replaced(replaced)?;
        Ok(())
    }
}

/// Runs a function that reads a shard. Damaged bytes may make a decoder panic; then the shard stays
/// unchanged.
pub(crate) fn reading<T>(
    shard: &ShardMeta,
    read: impl FnOnce() -> Result<T, ShardError>,
) -> Result<T, FlushError> {
    let (read, fault) = classify_read(|| catch_unwind(AssertUnwindSafe(read)));
    let read = read
        .unwrap_or_else(|_| Err(ShardError::Form("its bytes make the decoder panic".to_owned())));
    read.map_err(|error| FlushError::Read { path: shard.path.clone(), error, fault })
}
