//! Flushes records in memory to shards.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{BooleanArray, RecordBatch};
use arrow::compute::filter_record_batch;
use futures::executor::block_on;
use futures::stream::{self, StreamExt as _};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, PutPayload};

use super::claim::{Claim, LocalClaim};
use crate::catalog::{Catalog, CatalogError, Checkpoint, FlushCommit};
use crate::clock::Clock;
use crate::id_index::{MeteredIdIndex, ShardKeys};
use crate::legacy;
use crate::memtable::{ImmutableMemtable, TombstonesByTenant};
use crate::model::message::MessageParser;
use crate::model::{IdHash, RecordId, Signal, Tenant, UnixNanos};
use crate::ownership::{ShardName, shard_path};
use crate::read::snapshot::Summarizer;
use crate::shard::{
    self, AgreeOnTypes, ColumnType, Directory, FlushIdSet, ReadFault, RowRanges, ShardError,
    ShardMeta, ShardReader,
};
use crate::wal::{AcceptedRequest, SeqNo};

/// Why records could not be flushed or merged. They stay readable where they are, and the store
/// retries.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FlushError {
    #[error("building shard {path}: {error}")]
    Build { path: String, error: ShardError },
    #[error("reading shard {path}: {error}")]
    Read { path: String, error: ShardError, fault: ReadFault },
    #[error("the object store failed: {0}")]
    Put(#[from] object_store::Error),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error("measuring the data folder: {0}")]
    Measure(std::io::Error),
}

/// Writes and publishes shards.
#[derive(Debug)]
pub(crate) struct ShardWriter {
    pub(crate) objects: Arc<dyn ObjectStore>,
    pub(crate) catalog: Arc<dyn Catalog>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) dedup_window_ms: u64,
    /// From the settings.
    pub(crate) merge_bytes_max: u64,
    pub(crate) line_columns: shard::LineColumns,
    /// The claim of all work on one machine.
    pub(crate) local_claim: Arc<LocalClaim>,
    /// Finds the flushes that may have an id.
    pub(crate) id_index: Arc<MeteredIdIndex>,
    /// Computes the files of rollups. Without one they have none.
    pub(crate) summarizer: Option<Summarizer>,
    /// Finds the messages of logs that were stored without their place.
    pub(crate) parser: Option<MessageParser>,
}

/// The result of a flush.
#[derive(Debug, Default)]
pub(crate) struct FlushOutput {
    pub(crate) shards: Vec<ShardMeta>,
    /// The hashes of their ids. They are added to the id index after the shards are installed.
    pub(crate) keys: Vec<ShardKeys>,
}

/// The identity of a new shard.
#[derive(Clone, Debug)]
pub(crate) struct NewShard {
    pub(crate) id: String,
    pub(crate) tenant: Tenant,
    pub(crate) signal: Signal,
    pub(crate) flush_ids: FlushIdSet,
}

impl ShardWriter {
    /// Writes the shards of these batches, without deleted records. When this returns they are
    /// durable, but not published yet.
    pub(crate) fn flush(
        &self,
        immutable: &ImmutableMemtable,
        tombstones: &TombstonesByTenant,
        claim: &dyn Claim,
    ) -> Result<FlushOutput, FlushError> {
        let mut groups: BTreeMap<(Tenant, Signal), Vec<RecordBatch>> = BTreeMap::new();
        for batch in &immutable.batches {
            let deleted = tombstones
                .get(&batch.tenant)
                .map(|tombstones| tombstones.rows_of_batch(batch))
                .unwrap_or_default();
            if deleted.len() < batch.records.num_rows() as u64 {
                groups
                    .entry((batch.tenant.clone(), batch.signal))
                    .or_default()
                    .push(without(&batch.records, &deleted)?);
            }
        }
        let first_flush_id = claim.take_flush_ids(groups.len() as u64)?;
        let mut output = FlushOutput::default();
        let mut contents = Vec::new();
        for (flush_id, ((tenant, signal), batches)) in (first_flush_id..).zip(groups) {
            let flush_ids = FlushIdSet::one(flush_id);
            let place = NewShard { id: shard_id(immutable), tenant, signal, flush_ids };
            let (shard, bytes, keys) = self.build_shard(place, &batches)?;
            claim.note_progress()?;
            output.keys.push((shard.flush_ids.clone(), keys));
            output.shards.push(shard);
            contents.push(bytes);
        }
        self.put_shards(&output.shards, contents, claim)?;
        Ok(output)
    }

    /// Publishes shards: when this returns, the log's frames up to `flushed` are no longer needed.
    /// `next_record` is above every record id in a shard.
    pub(crate) fn publish(
        &self,
        shards: &[ShardMeta],
        seen: &[AcceptedRequest],
        flushed: SeqNo,
        next_record: RecordId,
    ) -> Result<(), FlushError> {
        let publication = FlushCommit {
            shards: shards.to_vec(),
            checkpoint: Checkpoint {
                flushed,
                next_record,
                next_flush_id: self.local_claim.next_flush_id(),
            },
            seen: seen.to_vec(),
            seen_since: self.seen_since(),
            id_run: None,
        };
        Ok(self.catalog.publish(&publication)?)
    }

    /// Requests that arrived earlier than this are no longer recognised as duplicates.
    pub(crate) fn seen_since(&self) -> UnixNanos {
        UnixNanos(self.clock.now().0.saturating_sub(self.dedup_window_ms.saturating_mul(1_000_000)))
    }

    /// Builds a shard with the columns of its tenant. See [`NewShard::build`].
    pub(super) fn build_shard(
        &self,
        place: NewShard,
        batches: &[RecordBatch],
    ) -> Result<(ShardMeta, PutPayload, Vec<IdHash>), FlushError> {
        let tenant = place.tenant.clone();
        let agree = |wanted: Vec<ColumnType>| {
            self.column_types(&tenant, &wanted).map_err(|error| ShardError::Form(error.to_string()))
        };
        place.build(batches, &agree, self.line_columns)
    }

    /// Writes shards side by side. After a failure the other writes are cancelled.
    pub(super) fn put_shards(
        &self,
        shards: &[ShardMeta],
        contents: Vec<PutPayload>,
        claim: &dyn Claim,
    ) -> Result<(), FlushError> {
        let paths: Vec<&str> = shards.iter().map(|shard| shard.path.as_str()).collect();
        claim.announce(&paths)?;
        let writes = paths
            .into_iter()
            .zip(contents)
            .map(|(path, bytes)| async move { self.objects.put(&Path::from(path), bytes).await });
        let mut writes = stream::iter(writes).buffer_unordered(claim.writes_at_once());
        while let Some(written) = block_on(writes.next()) {
            written?;
            claim.note_progress()?;
        }
        Ok(())
    }

    /// The columns that these keys have in all shards of a tenant. A catalog that was rebuilt or
    /// restored first learns those of the newest shards.
    fn column_types(
        &self,
        tenant: &Tenant,
        wanted: &[ColumnType],
    ) -> Result<Vec<ColumnType>, CatalogError> {
        const LEARNED_SHARDS_MAX: usize = 200;
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        if !self.catalog.has_column_types(tenant)? {
            let mut shards = self.catalog.shards()?;
            shards.retain(|shard| {
                shard.tenant == *tenant && legacy::shares_column_types(shard.format)
            });
            // A query reports a shard that cannot be read.
            let segments = shards.iter().rev().filter_map(|shard| self.segments_of(shard).ok());
            for segment in segments.flatten().take(LEARNED_SHARDS_MAX) {
                let Ok(reader) = ShardReader::open(self.objects.clone(), segment) else { continue };
                self.catalog.column_types(tenant, &reader.column_types())?;
            }
        }
        self.catalog.column_types(tenant, wanted)
    }

    /// The segments of a shard, without a cache.
    pub(crate) fn segments_of(&self, shard: &ShardMeta) -> Result<Vec<ShardMeta>, ShardError> {
        if !shard.is_compound() {
            return Ok(vec![shard.clone()]);
        }
        let directory = Directory::read(self.objects.clone(), shard)?;
        Ok(directory.segments.into_iter().map(Arc::unwrap_or_clone).collect())
    }
}

impl NewShard {
    /// Builds the shard in memory. Returns also its bytes, and the hashes of its ids.
    pub(crate) fn build(
        self,
        batches: &[RecordBatch],
        agree: &AgreeOnTypes<'_>,
        lines: shard::LineColumns,
    ) -> Result<(ShardMeta, PutPayload, Vec<IdHash>), FlushError> {
        let NewShard { id, tenant, signal, flush_ids } = self;
        let name = || format!("{tenant}/{signal}/{id}", tenant = tenant.as_str());
        let built = shard::build_with(&id, &tenant, signal, &flush_ids, batches, agree, lines)
            .map_err(|error| FlushError::Build { path: name(), error })?;
        let path = shard_path(&tenant, signal, built.time_min, &id);
        let bytes = built.bytes.len() as u64;

        let meta = ShardMeta {
            id,
            tenant,
            signal,
            path,
            offset: 0,
            time_min: built.time_min,
            time_max: built.time_max,
            record_min: built.record_min,
            record_max: built.record_max,
            rows: built.rows,
            bytes,
            format: shard::FORMAT,
            flush_ids,
            footer: built.tail,
        };
        Ok((meta, built.bytes.into(), built.keys))
    }
}

/// The records without these rows.
fn without(records: &RecordBatch, rows: &RowRanges) -> Result<RecordBatch, FlushError> {
    if rows.is_empty() {
        return Ok(records.clone());
    }
    let stay: BooleanArray =
        (0..records.num_rows()).map(|row| Some(!rows.contains(row as u32))).collect();
    filter_record_batch(records, &stay).map_err(|error| FlushError::Build {
        path: "of records in memory".to_owned(),
        error: error.into(),
    })
}

/// The name of a shard: the first and last frame of the log with its records.
fn shard_id(immutable: &ImmutableMemtable) -> String {
    ShardName { first: immutable.first, last: immutable.last, rewrite: None }.id()
}
