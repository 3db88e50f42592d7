//! Reads and writes shards. A shard is an immutable Parquet file of records of one tenant and
//! signal, with its own index.
//!
//! The file has the row groups first, then the files of one tantivy segment, then Parquet's footer,
//! whose key-value metadata locates the index. In the index, the doc id is the row number.
//! A [`compound`] shard contains several such files.

mod checksums;
mod column_layout;
mod compound;
mod dictionary_filter;
mod file;
mod fingerprint_index;
pub(crate) mod flush_ids;
mod footer;
mod index;
mod index_coverage;
mod inspect;
mod line_templates;
mod map_read;
pub(crate) mod meta;
mod outliers;
mod packing;
mod page_header;
mod page_reader;
mod parquet_metadata;
mod parquet_values;
mod point_read;
mod postings;
mod read;
mod read_cache;
mod row_ranges;
mod sections;
mod sort_order;
mod store_failure;
mod stored_form;
mod summary;
mod time_columns;
mod verify;
mod word_terms;
mod write;

pub(crate) use column_layout::{AgreeOnTypes, ColumnType};
pub(crate) use compound::{
    ColumnUnion, CompoundWriter, Directory, RollupEntry, RollupFiles, SEGMENTS_MAX,
    intact_segments, pack, unpack,
};
pub(crate) use file::ReadAhead;
pub(crate) use flush_ids::FlushIdSet;
pub(crate) use footer::FooterRegion;
pub(crate) use index::BodyWords;
pub use inspect::{ColumnReport, ShardReport};
pub(crate) use line_templates::{LineColumns, ValuePattern};
pub(crate) use meta::{CacheKey, ShardMeta};
pub(crate) use outliers::OutlierRows;
pub(crate) use packing::PackedFields;
pub(crate) use parquet_metadata::Page;
pub(crate) use read::{Projection, ReadRows, RowPiece, ShardReader};
pub(crate) use read_cache::ReadCache;
pub(crate) use row_ranges::RowRanges;
pub(crate) use store_failure::{ReadFault, classify_read};
pub(crate) use summary::{SUMMARY_COLUMNS, ShardSummary};
pub(crate) use verify::{VerifiedShard, read_verified, verify_checksums, verify_shard};
pub(crate) use write::{build, build_with};

/// The version of the shard format.
pub(crate) const FORMAT: u32 = 7;

/// The key of the metadata entry that describes the shard.
const SHARD_KEY: &str = "needle.shard";
/// The key of the metadata entry with the location and the coverage of the index.
const INDEX_KEY: &str = "needle.index";

/// The key of the metadata entry that counts fields.
const FIELDS_KEY: &str = "needle.fields";
/// The key of the entry that takes its place if there are many keys.
const PACKED_FIELDS_KEY: &str = "needle.packed_fields";
/// The key of the metadata entry with the checksums of blocks.
const BLOCKS_KEY: &str = "needle.blocks";

/// Why a shard could not be built or read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ShardError {
    #[error("parquet: {0}")]
    Parquet(#[from] parquet::errors::ParquetError),
    #[error("arrow: {0}")]
    Arrow(#[from] arrow::error::ArrowError),
    #[error("index: {0}")]
    Index(#[from] tantivy::TantivyError),
    #[error("index: {0}")]
    Io(#[from] std::io::Error),
    #[error("{0}")]
    Object(#[from] object_store::Error),
    #[error("{0}")]
    Form(String),
    #[error(
        "written in format {0} by a newer version of needle, this one reads up to {FORMAT}: \
         install the newer version"
    )]
    Newer(u32),
}

#[cfg(test)]
pub(crate) mod tests;
