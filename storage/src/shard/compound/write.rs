//! Writes a compound shard piece by piece, so that memory does not grow with the file.

use std::collections::BTreeMap;

use bytes::Bytes;
use parquet::arrow::arrow_reader::{ArrowReaderMetadata, ArrowReaderOptions};

use super::parquet_footer::ParquetFooter;
use super::{Extent, RollupEntry, StoredDirectory, StoredSegment};
use crate::model::field_stats::FieldCounts;
use crate::shard::footer::FooterRegion;
use crate::shard::parquet_metadata::footer_entry;
use crate::shard::write::{ShardDescription, entry};
use crate::shard::{
    FIELDS_KEY, FORMAT, PACKED_FIELDS_KEY, PackedFields, SHARD_KEY, ShardError, ShardMeta, footer,
};

const COMPRESSION_LEVEL: i32 = 3;

/// The stored bytes of the files of a rollup, by name.
pub(crate) type RollupFiles = BTreeMap<String, Bytes>;

/// The stored bytes of a file of a rollup.
pub(crate) fn pack(content: &[u8]) -> Bytes {
    zstd::bulk::compress(content, COMPRESSION_LEVEL).expect("memory can be written to").into()
}

/// A compound shard that is being written. The caller stores the bytes that each call returns.
pub(crate) struct CompoundWriter {
    written: u64,
    directory: StoredDirectory,
    parquet: ParquetFooter,
}

impl CompoundWriter {
    pub(crate) fn new() -> CompoundWriter {
        let fields = Some(FieldCounts::default());
        let directory = StoredDirectory { fields, ..StoredDirectory::default() };
        CompoundWriter { written: 0, directory, parquet: ParquetFooter::default() }
    }

    /// Adds a rollup of at least one segment.
    pub(crate) fn add(
        &mut self,
        segments: Vec<(ShardMeta, Bytes)>,
        files: RollupFiles,
    ) -> Result<Vec<Bytes>, ShardError> {
        let (first, mut pieces) = (self.directory.segments.len(), Vec::new());
        for (segment, bytes) in segments {
            self.add_segment(segment, &bytes)?;
            pieces.push(bytes);
        }
        pieces.extend(files.values().cloned());
        let files = files.into_iter().map(|(name, bytes)| (name, self.place(&bytes))).collect();
        let segments = first..self.directory.segments.len();
        self.directory.rollups.push(RollupEntry { segments, files });
        Ok(pieces)
    }

    fn add_segment(&mut self, segment: ShardMeta, bytes: &Bytes) -> Result<(), ShardError> {
        let parquet = ArrowReaderMetadata::load(bytes, ArrowReaderOptions::new())?;
        self.parquet.add(&parquet, self.written)?;
        let packed = || footer_entry::<PackedFields>(&parquet, PACKED_FIELDS_KEY).ok()?.unpack();
        let own = footer_entry(&parquet, FIELDS_KEY).ok().or_else(packed);
        self.directory.fields = self.directory.fields.take().zip(own).map(|(mut all, own)| {
            all.add_all(own);
            all
        });
        self.directory.segments.push(StoredSegment {
            id: segment.id,
            format: segment.format,
            offset: self.written,
            bytes: segment.bytes,
            rows: segment.rows,
            time_min: segment.time_min,
            time_max: segment.time_max,
            record_min: segment.record_min,
            record_max: segment.record_max,
            origins: segment.flush_ids,
            footer: segment.footer,
        });
        self.written += segment.bytes;
        Ok(())
    }

    fn place(&mut self, bytes: &[u8]) -> Extent {
        let (offset, crc32) = (self.written, crc32fast::hash(bytes));
        self.written += bytes.len() as u64;
        Extent { offset, bytes: bytes.len() as u64, crc32 }
    }

    /// The end of the file, and the row of the shard in the catalog; none without segments. `named`
    /// gives the id, the place and the flushes.
    pub(crate) fn finish(
        mut self,
        named: ShardMeta,
    ) -> Result<Option<(ShardMeta, Bytes)>, ShardError> {
        if self.directory.segments.is_empty() {
            return Ok(None);
        }
        let mut bytes = self.parquet.fill_with_nulls(self.written)?;
        self.directory.null_columns = self.place(&bytes);
        let mut shard = self.with_bounds(named);
        let tail = bytes.len();
        self.directory.packed_fields = self.directory.fields.as_ref().and_then(PackedFields::of);
        self.directory.fields.take_if(|_| self.directory.packed_fields.is_some());
        let json = serde_json::to_vec(&self.directory).expect("the directory has string keys only");
        bytes.extend((json.len() as u32).to_le_bytes());
        bytes.extend(json);
        let description = entry(SHARD_KEY, &ShardDescription::of_compound(&shard, self.written));
        self.parquet.write(vec![description, footer::entry()], &mut bytes)?;
        footer::put(&mut bytes[tail..])?;
        shard.footer =
            FooterRegion { offset: self.written, crc32: crc32fast::hash(&bytes[tail..]) };
        shard.bytes = self.written + (bytes.len() - tail) as u64;
        Ok(Some((shard, bytes.into())))
    }

    fn with_bounds(&self, named: ShardMeta) -> ShardMeta {
        let all = self.directory.segments.iter();
        ShardMeta {
            time_min: all.clone().map(|it| it.time_min).min().unwrap_or_default(),
            time_max: all.clone().map(|it| it.time_max).max().unwrap_or_default(),
            record_min: all.clone().map(|it| it.record_min).min().unwrap_or_default(),
            record_max: all.clone().map(|it| it.record_max).max().unwrap_or_default(),
            rows: all.map(|it| it.rows).sum(),
            format: FORMAT,
            offset: 0,
            ..named
        }
    }
}
