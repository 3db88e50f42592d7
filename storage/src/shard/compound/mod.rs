//! Reads and writes compound shards.
//!
//! A *compound shard* is one file that contains other shards unchanged, its *segments*. So a merge
//! into millions of rows copies bytes, and a lookup opens only the segment that has the id. Any
//! other shard counts as its own only segment.
//!
//! A *rollup* is a few consecutive segments, and files with what was computed of their records. The
//! *directory* locates both. A Parquet footer lists the row groups of all segments for other
//! readers.
//!
//! ```text
//! rollup          segments, each a whole shard file; then the files of the rollup
//! ...
//! null columns    for row groups that lack a column of another segment
//! --- footer region ---
//! directory       length (4 bytes), JSON
//! Parquet footer
//! ```

mod parquet_footer;
mod salvage;
#[cfg(test)]
mod tests;
mod write;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use object_store::ObjectStore;
use parquet::arrow::arrow_reader::{ArrowReaderMetadata, ArrowReaderOptions};
use serde::{Deserialize, Serialize};

use super::file::{ShardFile, get};
use super::footer::FooterRegion;
use super::parquet_metadata::footer_entry;
use super::write::{ShardDescription, read_meta};
use super::{
    FORMAT, FlushIdSet, PackedFields, ReadCache, SHARD_KEY, ShardError, ShardMeta, footer,
    page_reader,
};
use crate::model::field_stats::FieldCounts;
use crate::model::{RecordId, UnixNanos};
pub(crate) use parquet_footer::ColumnUnion;
pub(crate) use salvage::intact_segments;
pub(crate) use write::{CompoundWriter, RollupFiles, pack};

/// The place of a record has 8 bits for the number of its segment.
pub(crate) const SEGMENTS_MAX: usize = 256;

/// The content of a compound shard.
#[derive(Debug)]
pub(crate) struct Directory {
    pub(crate) segments: Vec<Arc<ShardMeta>>,
    /// Each segment is in one of them.
    pub(crate) rollups: Vec<RollupEntry>,
    /// How many rows have each field, if every segment has counted that.
    pub(crate) fields: Option<FieldCounts>,
    /// In their place, if there are many.
    pub(crate) packed_fields: Option<PackedFields>,
    null_columns: Extent,
    /// The length of its stored form.
    bytes: usize,
}

/// A rollup in the directory.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct RollupEntry {
    /// The numbers of its segments.
    pub(crate) segments: Range<usize>,
    pub(crate) files: BTreeMap<String, Extent>,
}

/// Bytes of a compound shard that are in no segment.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Extent {
    offset: u64,
    pub(crate) bytes: u64,
    crc32: u32,
}

#[derive(Default, Serialize, Deserialize)]
struct StoredDirectory {
    segments: Vec<StoredSegment>,
    rollups: Vec<RollupEntry>,
    fields: Option<FieldCounts>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    packed_fields: Option<PackedFields>,
    null_columns: Extent,
}

#[derive(Serialize, Deserialize)]
struct StoredSegment {
    id: String,
    format: u32,
    offset: u64,
    bytes: u64,
    rows: u64,
    time_min: UnixNanos,
    time_max: UnixNanos,
    record_min: RecordId,
    record_max: RecordId,
    origins: FlushIdSet,
    footer: FooterRegion,
}

impl Directory {
    /// Reads the directory of a compound shard with one request.
    pub(crate) fn read(
        objects: Arc<dyn ObjectStore>,
        shard: &ShardMeta,
    ) -> Result<Directory, ShardError> {
        if shard.format > FORMAT {
            return Err(ShardError::Newer(shard.format));
        }
        let file = ShardFile::open(objects, shard, Arc::new(ReadCache::new(0)))?;
        Directory::parse(shard, &file.read(shard.footer.offset..shard.bytes)?)
    }

    /// The catalog's row and the directory of a whole file; none if it is no compound shard.
    pub(crate) fn of_file(
        path: &str,
        bytes: &Bytes,
    ) -> Result<Option<(ShardMeta, Directory)>, ShardError> {
        let parquet = ArrowReaderMetadata::load(bytes, ArrowReaderOptions::new())?;
        let description: ShardDescription = footer_entry(&parquet, SHARD_KEY)?;
        let Some(offset) = description.directory else { return Ok(None) };
        let tail = usize::try_from(offset).ok().and_then(|offset| bytes.get(offset..));
        let tail = tail.ok_or_else(|| invalid("it begins after the end of the file"))?;
        footer::verify(tail, true)?;
        if description.format > FORMAT {
            return Err(ShardError::Newer(description.format));
        }
        let region = FooterRegion { offset, crc32: crc32fast::hash(tail) };
        let shard = read_meta(&description, path, bytes.len() as u64, region)?;
        let directory = Directory::parse(&shard, tail)?;
        Ok(Some((shard, directory)))
    }

    fn parse(shard: &ShardMeta, tail: &[u8]) -> Result<Directory, ShardError> {
        let json = tail
            .split_first_chunk()
            .and_then(|(length, rest)| rest.get(..u32::from_le_bytes(*length) as usize))
            .ok_or_else(|| invalid("it is cut"))?;
        let StoredDirectory { segments, rollups, fields, packed_fields, null_columns } =
            serde_json::from_slice(json).map_err(invalid)?;
        let segments = segments.into_iter().map(|it| Arc::new(it.in_shard(shard))).collect();
        let directory =
            Directory { segments, rollups, fields, packed_fields, null_columns, bytes: json.len() };
        match directory.is_consistent(shard) {
            true => Ok(directory),
            false => Err(invalid("it does not list each row and each byte once")),
        }
    }

    fn is_consistent(&self, shard: &ShardMeta) -> bool {
        fn follow(mut ranges: impl Iterator<Item = (u64, u64)>, end: u64) -> bool {
            let next = |at: u64, (start, length)| at.checked_add(length).filter(|_| start == at);
            ranges.try_fold(0, next) == Some(end)
        }
        let mut parts: Vec<(u64, u64)> = self.extents().map(|it| (it.offset, it.bytes)).collect();
        parts.extend(self.segments.iter().map(|segment| (segment.offset, segment.bytes)));
        parts.sort_unstable();
        let numbers = self.rollups.iter().map(|rollup| &rollup.segments);
        let rows = self.segments.iter().map(|segment| u128::from(segment.rows));
        (1..=SEGMENTS_MAX).contains(&self.segments.len())
            && rows.sum::<u128>() == u128::from(shard.rows)
            && follow(parts.into_iter(), shard.footer.offset)
            && numbers.clone().all(|numbers| !numbers.is_empty())
            && follow(numbers.map(|it| (it.start as u64, it.len() as u64)), self.len())
    }

    fn len(&self) -> u64 {
        self.segments.len() as u64
    }

    fn extents(&self) -> impl Iterator<Item = &Extent> {
        self.rollups.iter().flat_map(|rollup| rollup.files.values()).chain([&self.null_columns])
    }

    /// The offsets of the parts outside of segments that do not match their checksums.
    pub(super) fn damaged_extents(&self, file: &Bytes) -> Vec<u64> {
        let damaged = self.extents().filter(|extent| extent.of_file(file).is_err());
        damaged.map(|extent| extent.offset).collect()
    }

    /// Its approximate memory.
    pub(crate) fn memory_bytes(&self) -> usize {
        3 * self.bytes
    }
}

impl StoredSegment {
    fn in_shard(self, shard: &ShardMeta) -> ShardMeta {
        ShardMeta {
            id: self.id,
            tenant: shard.tenant.clone(),
            signal: shard.signal,
            path: shard.path.clone(),
            offset: self.offset,
            time_min: self.time_min,
            time_max: self.time_max,
            record_min: self.record_min,
            record_max: self.record_max,
            rows: self.rows,
            bytes: self.bytes,
            format: self.format,
            flush_ids: self.origins,
            footer: self.footer,
        }
    }
}

impl RollupEntry {
    /// The stored bytes of one of its files; none if it has no such file.
    pub(crate) fn read(
        &self,
        objects: &dyn ObjectStore,
        path: &str,
        name: &str,
    ) -> Result<Option<Bytes>, ShardError> {
        let Some(extent) = self.files.get(name) else { return Ok(None) };
        extent.verify(get(objects, &path.into(), extent.range(), None)?).map(Some)
    }
}

impl Extent {
    fn range(&self) -> Range<u64> {
        self.offset..self.offset + self.bytes
    }

    /// Its stored bytes, from those of the whole shard.
    pub(crate) fn of_file(&self, file: &Bytes) -> Result<Bytes, ShardError> {
        self.verify(file.slice(self.offset as usize..self.range().end as usize))
    }

    fn verify(&self, bytes: Bytes) -> Result<Bytes, ShardError> {
        match crc32fast::hash(&bytes) == self.crc32 {
            true => Ok(bytes),
            false => Err(ShardError::Form(format!("it is damaged at byte {}", self.offset))),
        }
    }
}

/// The content of a file of a rollup, from its stored bytes.
pub(crate) fn unpack(stored: &Bytes) -> Result<Bytes, ShardError> {
    Ok(page_reader::decompress(stored)?)
}

fn invalid(reason: impl std::fmt::Display) -> ShardError {
    ShardError::Form(format!("its directory is invalid: {reason}"))
}
