//! Writes the Parquet footer of a compound shard, which other readers use. It has the row groups of
//! all segments, and the union of their columns.
//!
//! Parquet locates each column chunk by its own offset, and needs a chunk for every column in every
//! row group (`ColumnMetaData` and `RowGroup` in parquet.thrift).

use std::collections::HashMap;
use std::sync::Arc;

use arrow::array::{RecordBatch, new_null_array};
use arrow::datatypes::{FieldRef, Schema};
use bytes::Bytes;
use indexmap::IndexMap;
use object_store::ObjectStore;
use parquet::arrow::arrow_reader::{ArrowReaderMetadata, ArrowReaderOptions};
use parquet::arrow::{ARROW_SCHEMA_META_KEY, ArrowWriter, encode_arrow_schema};
use parquet::errors::ParquetError;
use parquet::file::metadata::{
    ColumnChunkMetaData, FileMetaData, KeyValue, ParquetMetaData, ParquetMetaDataWriter,
    RowGroupMetaData,
};
use parquet::file::properties::{DEFAULT_CREATED_BY, WriterProperties, WriterVersion};
use parquet::schema::types::{ColumnPath, SchemaDescPtr, SchemaDescriptor, Type, TypePtr};

use crate::shard::file::ShardFile;
use crate::shard::{ReadCache, ShardError, ShardMeta};

/// Each column costs about 100 bytes in each row group that lacks it.
const COLUMNS_MAX: usize = 512;

/// The columns of several shards.
#[derive(Default)]
pub(crate) struct ColumnUnion {
    /// By name in lower case, because Spark and DuckDB ignore the case of a name.
    columns: IndexMap<String, (FieldRef, TypePtr)>,
}

impl ColumnUnion {
    /// Adds the columns of a stored shard. False if it cannot share a file with the earlier ones.
    pub(crate) fn add_shard(
        &mut self,
        objects: Arc<dyn ObjectStore>,
        shard: &ShardMeta,
    ) -> Result<bool, ShardError> {
        let file = ShardFile::open(objects, shard, Arc::new(ReadCache::new(0)))?;
        Ok(self.add(&ArrowReaderMetadata::load(&file, ArrowReaderOptions::new())?))
    }

    fn add(&mut self, parquet: &ArrowReaderMetadata) -> bool {
        let types = parquet.parquet_schema().root_schema().get_fields();
        let mut columns = parquet.schema().fields().iter().zip(types);
        columns.all(|(field, stored)| {
            let known = self.columns.entry(field.name().to_lowercase());
            known.or_insert_with(|| (field.clone(), stored.clone())).0 == *field
        }) && self.columns.len() <= COLUMNS_MAX
    }

    fn fields(&self) -> impl Iterator<Item = &FieldRef> {
        self.columns.values().map(|(field, _)| field)
    }
}

/// The row groups so far.
#[derive(Default)]
pub(super) struct ParquetFooter {
    columns: ColumnUnion,
    groups: Vec<RowGroup>,
}

struct RowGroup {
    rows: i64,
    /// With their offsets in the compound shard.
    chunks: HashMap<ColumnPath, ColumnChunkMetaData>,
}

impl ParquetFooter {
    /// Adds the row groups of a segment that begins at `offset`.
    pub(super) fn add(
        &mut self,
        parquet: &ArrowReaderMetadata,
        offset: u64,
    ) -> Result<(), ShardError> {
        if !self.columns.add(parquet) {
            return Err(ShardError::Form("the columns of its segments do not match".to_owned()));
        }
        for source in parquet.metadata().row_groups() {
            let mut group = RowGroup { rows: source.num_rows(), chunks: HashMap::new() };
            group.add(source, offset)?;
            self.groups.push(group);
        }
        Ok(())
    }

    /// Gives each row group the columns that it lacks. Returns their bytes, which begin at
    /// `offset`.
    pub(super) fn fill_with_nulls(&mut self, offset: u64) -> Result<Vec<u8>, ShardError> {
        let mut bytes = Vec::new();
        for group in &mut self.groups {
            let has =
                |field: &FieldRef| group.chunks.keys().any(|it| it.parts()[0] == *field.name());
            let missing: Vec<FieldRef> =
                self.columns.fields().filter(|field| !has(field)).cloned().collect();
            if !missing.is_empty() {
                let (chunks, metadata) = null_columns(missing, group.rows as usize)?;
                group.add(metadata.row_group(0), offset + bytes.len() as u64)?;
                bytes.extend(chunks);
            }
        }
        Ok(bytes)
    }

    /// Appends the footer. It has no page indexes, whose offsets are those within the segments.
    pub(super) fn write(self, entries: Vec<KeyValue>, out: &mut Vec<u8>) -> Result<(), ShardError> {
        let arrow =
            encode_arrow_schema(&Schema::new(Vec::from_iter(self.columns.fields().cloned())));
        let arrow = KeyValue::new(ARROW_SCHEMA_META_KEY.to_owned(), arrow);
        let types = self.columns.columns.into_values().map(|(_, stored)| stored).collect();
        let root = Type::group_type_builder("arrow_schema").with_fields(types).build()?;
        let schema = Arc::new(SchemaDescriptor::new(Arc::new(root)));
        let file = FileMetaData::new(
            WriterVersion::PARQUET_1_0.as_num(),
            self.groups.iter().map(|group| group.rows).sum(),
            Some(DEFAULT_CREATED_BY.to_owned()),
            Some([arrow].into_iter().chain(entries).collect()),
            schema.clone(),
            None,
        );
        let groups = self.groups.into_iter().map(|group| group.finish(&schema));
        let metadata = ParquetMetaData::new(file, groups.collect::<Result<_, _>>()?);
        Ok(ParquetMetaDataWriter::new(out, &metadata).finish()?)
    }
}

impl RowGroup {
    /// Adds the chunks of a row group of a file that begins at `offset`.
    fn add(&mut self, source: &RowGroupMetaData, offset: u64) -> Result<(), ParquetError> {
        let shifted = |at: i64| at + offset as i64;
        for chunk in source.columns() {
            let builder = chunk.clone().into_builder();
            let moved = builder
                .set_data_page_offset(shifted(chunk.data_page_offset()))
                .set_dictionary_page_offset(chunk.dictionary_page_offset().map(shifted))
                .set_column_index_offset(None)
                .set_column_index_length(None)
                .set_offset_index_offset(None)
                .set_offset_index_length(None);
            self.chunks.insert(chunk.column_path().clone(), moved.build()?);
        }
        Ok(())
    }

    fn finish(mut self, schema: &SchemaDescPtr) -> Result<RowGroupMetaData, ParquetError> {
        let chunks = schema.columns().iter().filter_map(|column| self.chunks.remove(column.path()));
        let chunks: Vec<ColumnChunkMetaData> = chunks.collect();
        RowGroupMetaData::builder(schema.clone())
            .set_num_rows(self.rows)
            .set_total_byte_size(chunks.iter().map(ColumnChunkMetaData::uncompressed_size).sum())
            .set_file_offset(chunks.first().map_or(0, |chunk| chunk.byte_range().0 as i64))
            .set_column_metadata(chunks)
            .build()
    }
}

/// A file with one row group of nulls: its bytes up to the last page, and its metadata.
fn null_columns(
    fields: Vec<FieldRef>,
    rows: usize,
) -> Result<(Bytes, ParquetMetaData), ShardError> {
    let nulls = fields.iter().map(|field| new_null_array(field.data_type(), rows)).collect();
    let batch = RecordBatch::try_new(Arc::new(Schema::new(fields)), nulls)?;
    let properties = WriterProperties::builder()
        .set_dictionary_enabled(false)
        .set_data_page_row_count_limit(rows)
        .set_max_row_group_row_count(Some(rows));
    let mut file = Vec::new();
    let mut writer = ArrowWriter::try_new(&mut file, batch.schema(), Some(properties.build()))?;
    writer.write(&batch)?;
    writer.flush()?;
    let end = writer.bytes_written();
    let metadata = writer.close()?;
    Ok((Bytes::from(file).slice(..end), metadata))
}
