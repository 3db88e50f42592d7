//! Reports what a shard consists of, and how many bytes each part takes.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use parquet::arrow::arrow_reader::{ArrowReaderMetadata, ArrowReaderOptions};
use parquet::file::metadata::{PageIndexPolicy, RowGroupMetaData};

use super::checksums::BlockChecksums;
use super::compound::Directory;
use super::footer::FooterRegion;
use super::meta::ShardMeta;
use super::parquet_metadata::footer_entry;
use super::read::ShardReader;
use super::write::{IndexDescription, ShardDescription, read_meta};
use super::{BLOCKS_KEY, INDEX_KEY, SHARD_KEY, ShardError, footer};
use crate::disk::{Disk, LocalDisk};
use crate::legacy::is_legacy;

/// The content of a shard's file.
#[derive(Clone, Debug, Default, serde::Serialize)]
pub struct ShardReport {
    /// The file.
    pub path: PathBuf,
    /// Its length.
    pub bytes: u64,
    /// The version of the shard format.
    pub format: u32,
    /// Its id.
    pub id: String,
    /// The tenant of its records.
    pub tenant: String,
    /// The signal of its records: `logs` or `spans`.
    pub signal: String,
    /// The number of records.
    pub rows: u64,
    /// The earliest time, in Unix nanoseconds.
    pub time_min: u64,
    /// The latest time, in Unix nanoseconds.
    pub time_max: u64,
    /// The lowest record id.
    pub record_min: u64,
    /// The highest record id.
    pub record_max: u64,
    /// The flushes in it.
    #[serde(rename = "origins")]
    pub flush_ids: String,
    /// The number of shards that it contains, or 1.
    pub segments: usize,
    /// The files of its rollups: name and bytes.
    pub rollups: Vec<(String, u64)>,
    /// The number of row groups.
    pub row_groups: usize,
    /// Its columns, in order.
    pub columns: Vec<ColumnReport>,
    /// The parts of its index: name and bytes.
    pub index: Vec<(String, u64)>,
    /// Words in the index of each segment.
    pub words: u64,
    /// The number of frequent words, whose rows are not stored.
    pub words_frequent: u64,
    /// Entries of the fingerprint index: ids, values of fields, numbers.
    pub page_entries: u64,
    /// The length of the page indexes and the footer.
    pub tail_bytes: u64,
    /// CRC-32 of the footer region, which is also in the catalog.
    pub tail_crc32: u32,
    /// Blocks with a checksum.
    pub blocks: usize,
    /// Offsets of blocks whose checksum does not match.
    pub damaged_blocks: Vec<u64>,
    /// Why the index cannot be used, if it cannot.
    pub index_failure: Option<String>,
}

/// A column of a shard.
#[derive(Clone, Debug, Default, serde::Serialize)]
pub struct ColumnReport {
    /// Its path.
    pub name: String,
    /// Its physical type.
    pub kind: String,
    /// Its encodings.
    pub encodings: Vec<String>,
    /// Bytes in the file.
    pub bytes: u64,
    /// Bytes before compression.
    pub encoded_bytes: u64,
    /// Pages of values.
    pub pages: usize,
}

impl ShardReport {
    /// Reads and describes a whole shard file.
    pub fn read(path: &Path) -> Result<ShardReport, String> {
        let failed = |error: &dyn std::fmt::Display| format!("{}: {error}", path.display());
        let bytes = read_file(path).map_err(|error| failed(&error))?;
        report(path, bytes).map_err(|error| failed(&error))
    }
}

fn read_file(path: &Path) -> std::io::Result<Bytes> {
    let file = LocalDisk.open_read(path)?;
    let mut bytes = vec![0; usize::try_from(file.len()?).map_err(std::io::Error::other)?];
    file.read_at(&mut bytes, 0)?;
    Ok(bytes.into())
}

fn report(path: &Path, bytes: Bytes) -> Result<ShardReport, ShardError> {
    match Directory::of_file("", &bytes)? {
        Some((shard, directory)) => report_compound(path, shard, &directory, &bytes),
        None => report_segment(path, bytes),
    }
}

fn report_compound(
    path: &Path,
    shard: ShardMeta,
    directory: &Directory,
    bytes: &Bytes,
) -> Result<ShardReport, ShardError> {
    let mut all = ShardReport {
        path: path.to_owned(),
        bytes: shard.bytes,
        format: shard.format,
        id: shard.id,
        tenant: shard.tenant.as_str().to_owned(),
        signal: shard.signal.as_str().to_owned(),
        rows: shard.rows,
        time_min: shard.time_min.0,
        time_max: shard.time_max.0,
        record_min: shard.record_min.0,
        record_max: shard.record_max.0,
        flush_ids: shard.flush_ids.to_string(),
        tail_bytes: shard.bytes - shard.footer.offset,
        tail_crc32: shard.footer.crc32,
        damaged_blocks: directory.damaged_extents(bytes),
        ..ShardReport::default()
    };
    for (name, file) in directory.rollups.iter().flat_map(|rollup| &rollup.files) {
        // The files of one kind differ in what follows a slash.
        add_bytes(&mut all.rollups, name.split('/').next().unwrap_or(name), file.bytes);
    }
    for segment in &directory.segments {
        match report_segment(path, segment.bytes_in(bytes)) {
            Ok(report) => all.add_segment(report, segment.offset),
            Err(_) => all.damaged_blocks.push(segment.offset + segment.footer.offset),
        }
    }
    all.damaged_blocks.sort_unstable();
    Ok(all)
}

impl ShardReport {
    fn add_segment(&mut self, segment: ShardReport, offset: u64) {
        self.segments += 1;
        self.row_groups += segment.row_groups;
        self.words += segment.words;
        self.words_frequent += segment.words_frequent;
        self.page_entries += segment.page_entries;
        self.tail_bytes += segment.tail_bytes;
        self.blocks += segment.blocks;
        self.damaged_blocks.extend(segment.damaged_blocks.iter().map(|block| offset + block));
        self.index_failure = self.index_failure.take().or(segment.index_failure);
        for (name, bytes) in segment.index {
            // The files of tantivy begin with a random id.
            let kind = name.split_once('.').filter(|(id, _)| id.len() == 32);
            let kind = kind.map_or(name.clone(), |(_, ending)| format!("*.{ending}"));
            add_bytes(&mut self.index, &kind, bytes);
        }
        for column in segment.columns {
            let Some(sum) = self.columns.iter_mut().find(|it| it.name == column.name) else {
                self.columns.push(column);
                continue;
            };
            sum.bytes += column.bytes;
            sum.encoded_bytes += column.encoded_bytes;
            sum.pages += column.pages;
            let new = column.encodings.into_iter().filter(|it| !sum.encodings.contains(it));
            sum.encodings.extend(new.collect::<Vec<_>>());
        }
    }
}

fn add_bytes(parts: &mut Vec<(String, u64)>, name: &str, bytes: u64) {
    match parts.iter_mut().find(|(known, _)| known == name) {
        Some((_, sum)) => *sum += bytes,
        None => parts.push((name.to_owned(), bytes)),
    }
}

fn report_segment(path: &Path, bytes: Bytes) -> Result<ShardReport, ShardError> {
    let options = ArrowReaderOptions::new().with_page_index_policy(PageIndexPolicy::Required);
    let parquet = ArrowReaderMetadata::load(&bytes, options)?;
    let description: ShardDescription = footer_entry(&parquet, SHARD_KEY)?;
    let blocks: BlockChecksums = footer_entry(&parquet, BLOCKS_KEY)?;
    let (before, tail) =
        bytes.split_at(usize::try_from(blocks.bytes).unwrap_or(usize::MAX).min(bytes.len()));
    footer::verify(tail, description.tail_sum)?;
    let tail_crc32 = crc32fast::hash(tail);
    let index = (!is_legacy(description.format)).then(|| footer_entry(&parquet, INDEX_KEY));
    let index: Option<IndexDescription> = index.transpose()?;
    let reader = open(&description, &blocks, tail_crc32, bytes.clone())?;
    let (words, words_frequent) = reader.words()?;
    let parts = index.iter().flat_map(|index| &index.files);
    Ok(ShardReport {
        path: path.to_owned(),
        bytes: bytes.len() as u64,
        format: description.format,
        segments: 1,
        rollups: Vec::new(),
        row_groups: parquet.metadata().num_row_groups(),
        columns: columns(&parquet),
        index: parts.map(|file| (file.name.display().to_string(), file.bytes)).collect(),
        words,
        words_frequent,
        page_entries: index.as_ref().map_or(0, |index| u64::from(index.pages.entries)),
        tail_bytes: tail.len() as u64,
        tail_crc32,
        blocks: blocks.len(),
        damaged_blocks: blocks.all_damaged(before),
        index_failure: reader.index_failure().map(str::to_owned),
        id: description.id,
        tenant: description.tenant,
        signal: description.signal,
        rows: description.rows,
        time_min: description.time_min,
        time_max: description.time_max,
        record_min: description.record_min,
        record_max: description.record_max,
        flush_ids: description.flush_ids.to_string(),
    })
}

/// Opens the shard in memory, as queries do from the data folder.
pub(super) fn open(
    description: &ShardDescription,
    blocks: &BlockChecksums,
    tail_crc32: u32,
    bytes: Bytes,
) -> Result<ShardReader, ShardError> {
    let meta = read_meta(
        description,
        "shard.parquet",
        bytes.len() as u64,
        FooterRegion { offset: blocks.bytes, crc32: tail_crc32 },
    )?;
    ShardReader::of_bytes(&meta, bytes)
}

fn columns(parquet: &ArrowReaderMetadata) -> Vec<ColumnReport> {
    let metadata = parquet.metadata();
    let mut columns: BTreeMap<usize, ColumnReport> = BTreeMap::new();
    for (number, group) in metadata.row_groups().iter().enumerate() {
        let pages = metadata.offset_index().and_then(|index| index.get(number));
        for (at, chunk) in RowGroupMetaData::columns(group).iter().enumerate() {
            let column = columns.entry(at).or_default();
            column.name = chunk.column_path().string();
            column.kind = chunk.column_type().to_string();
            column.bytes += u64::try_from(chunk.compressed_size()).unwrap_or(0);
            column.encoded_bytes += u64::try_from(chunk.uncompressed_size()).unwrap_or(0);
            column.pages += pages
                .and_then(|pages| pages.get(at))
                .map_or(0, |pages| pages.page_locations().len());
            for encoding in chunk.encodings() {
                let name = encoding.to_string();
                if !column.encodings.contains(&name) {
                    column.encodings.push(name);
                }
            }
        }
    }
    columns.into_values().collect()
}
