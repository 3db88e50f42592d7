//! Builds a shard: sorts the rows, chooses the columns, and writes the index and the footer.

use std::collections::BTreeSet;
use std::path::PathBuf;

use arrow::array::{Array, AsArray, RecordBatch};
use arrow::datatypes::{DataType, UInt32Type};
use bytes::Bytes;
use parquet::arrow::ArrowWriter;
use parquet::basic::{Compression, Encoding, ZstdLevel};
use parquet::file::metadata::KeyValue;
use parquet::file::properties::{EnabledStatistics, WriterProperties, WriterPropertiesBuilder};
use parquet::schema::types::ColumnPath;
use serde::{Deserialize, Serialize};

use super::checksums::BlockChecksums;
use super::column_layout::{AgreeOnTypes, ColumnLayout};
use super::file::{IndexFile, PAGES_FILE};
use super::fingerprint_index::FingerprintIndexLayout;
use super::footer::FooterRegion;
use super::index::{BuiltIndex, IndexBuilder};
use super::index_coverage::IndexCoverage;
use super::line_templates::{
    APP_TEMPLATE_COLUMN, LineColumns, LineDescription, Lines, TemplateWriter,
};
use super::meta::ShardMeta;
use super::outliers::{OUTLIERS_FILE, OutliersBuilder, OutliersLayout};
use super::packing::{PLAIN_KEYS_MAX, PackedFields, packed, unpacked};
use super::sections::Sections;
use super::{
    BLOCKS_KEY, FIELDS_KEY, FORMAT, INDEX_KEY, PACKED_FIELDS_KEY, SHARD_KEY, ShardError, footer,
    sort_order, stored_form,
};
use crate::model::field_stats::FieldCounts;
use crate::model::{IdHash, RecordId, RecordsView, Signal, Tenant, UnixNanos, ValueKind, column};
use crate::shard::flush_ids::FlushIdSet;

/// The number of rows of a row group. A lookup reads one or two, and larger groups save little
/// space.
const ROW_GROUP_ROWS: usize = 131_072;
const COMPRESSION_LEVEL: i32 = 3;
/// Bodies are a third of a shard, and the only column that benefits from a higher level: 6 saves an
/// eighth of it.
const TEXT_COMPRESSION_LEVEL: i32 = 6;
/// Ids are random, and repeat only in neighbouring rows. A longer search finds nothing more.
const ID_COMPRESSION_LEVEL: i32 = 1;
/// The number of rows that are copied at a time, so that the columns of a shard are never
/// completely in memory.
const CHUNK_ROWS: usize = 8_192;
/// The maximum length of a dictionary, because every read of a page needs the whole dictionary.
/// Further values are written without it.
const DICTIONARY_BYTES_MAX: usize = 128 << 10;
/// The same for the templates of applications' lines. One of them names all keys of its lines.
const TEMPLATE_DICTIONARY_BYTES_MAX: usize = 1 << 20;
/// The same for resources. Without the dictionary, each row would have a copy of its resource.
const RESOURCE_DICTIONARY_BYTES_MAX: usize = 4 << 20;
/// The same for request ids that stand in several sections.
const ID_DICTIONARY_BYTES_MAX: usize = 512 << 10;
/// The footer lists the keys of the general column if there are at most this many.
const KEYS_MAX: usize = 10_000;

/// A shard in memory that can be written to the object store.
#[derive(Debug)]
pub(crate) struct BuiltShard {
    pub(crate) bytes: Bytes,
    pub(crate) rows: u64,
    pub(crate) time_min: UnixNanos,
    pub(crate) time_max: UnixNanos,
    pub(crate) record_min: RecordId,
    pub(crate) record_max: RecordId,
    pub(crate) tail: FooterRegion,
    /// The hashes of all ids, ascending and unique.
    pub(crate) keys: Vec<IdHash>,
}

/// The footer's description of the shard, from which the catalog can be rebuilt.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct ShardDescription {
    pub(super) format: u32,
    pub(super) id: String,
    pub(super) tenant: String,
    pub(super) signal: String,
    pub(super) rows: u64,
    pub(super) time_min: u64,
    pub(super) time_max: u64,
    pub(super) record_min: u64,
    pub(super) record_max: u64,
    /// Empty in shards that were written before flushes had ids.
    #[serde(default, rename = "origins")]
    pub(super) flush_ids: FlushIdSet,
    /// Columns that are null in all rows.
    #[serde(default)]
    pub(super) empty_columns: BTreeSet<String>,
    /// Attributes whose values are stored in the column of request ids in some rows.
    #[serde(default)]
    pub(super) request_keys: BTreeSet<String>,
    /// Attributes that are stored in the general column in some rows; none if they are not listed.
    #[serde(default, serialize_with = "packed_if_many", deserialize_with = "unpacked")]
    pub(super) general_keys: Option<BTreeSet<String>>,
    /// The number of rows in the shared section; none if the shard has only one section.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) shared_rows: Option<u32>,
    /// None if the shard has no templates of original lines.
    #[serde(default)]
    pub(super) lines: Option<LineDescription>,
    /// None if the shard has no templates of application lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) app_lines: Option<LineDescription>,
    /// Whether the footer region has its own checksum.
    #[serde(default)]
    pub(super) tail_sum: bool,
    /// Where the directory of a compound shard begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) directory: Option<u64>,
}

fn packed_if_many<S: serde::Serializer>(
    keys: &Option<BTreeSet<String>>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let are_many = keys.as_ref().is_some_and(|keys| keys.len() > PLAIN_KEYS_MAX);
    if are_many { packed(keys, serializer) } else { keys.serialize(serializer) }
}

/// The catalog's row of a shard, from its footer.
pub(super) fn read_meta(
    description: &ShardDescription,
    path: &str,
    bytes: u64,
    footer: FooterRegion,
) -> Result<ShardMeta, ShardError> {
    let unknown = || ShardError::Form(format!("unknown signal {:?}", description.signal));
    Ok(ShardMeta {
        id: description.id.clone(),
        tenant: Tenant::new(&description.tenant)
            .map_err(|error| ShardError::Form(error.to_string()))?,
        signal: Signal::named(&description.signal).ok_or_else(unknown)?,
        path: path.to_owned(),
        offset: 0,
        time_min: UnixNanos(description.time_min),
        time_max: UnixNanos(description.time_max),
        record_min: RecordId(description.record_min),
        record_max: RecordId(description.record_max),
        rows: description.rows,
        bytes,
        format: description.format,
        footer,
        flush_ids: description.flush_ids.clone(),
    })
}

impl ShardDescription {
    pub(super) fn of_compound(shard: &ShardMeta, directory: u64) -> ShardDescription {
        ShardDescription {
            format: shard.format,
            id: shard.id.clone(),
            tenant: shard.tenant.as_str().to_owned(),
            signal: shard.signal.as_str().to_owned(),
            rows: shard.rows,
            time_min: shard.time_min.0,
            time_max: shard.time_max.0,
            record_min: shard.record_min.0,
            record_max: shard.record_max.0,
            flush_ids: shard.flush_ids.clone(),
            tail_sum: true,
            directory: Some(directory),
            ..ShardDescription::default()
        }
    }
}

/// The location and the coverage of the index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct IndexDescription {
    pub(super) files: Vec<IndexFile>,
    pub(super) pages: FingerprintIndexLayout,
    pub(super) cover: IndexCoverage,
    #[serde(default)]
    pub(super) outliers: Option<OutliersLayout>,
}

/// Builds a shard whose columns need not match those of others.
pub(crate) fn build(
    id: &str,
    tenant: &Tenant,
    signal: Signal,
    flush_ids: &FlushIdSet,
    batches: &[RecordBatch],
) -> Result<BuiltShard, ShardError> {
    build_with(id, tenant, signal, flush_ids, batches, &Ok, LineColumns::Template)
}

/// Builds the shard `id` of these records.
pub(crate) fn build_with(
    id: &str,
    tenant: &Tenant,
    signal: Signal,
    flush_ids: &FlushIdSet,
    batches: &[RecordBatch],
    agree: &AgreeOnTypes<'_>,
    line_columns: LineColumns,
) -> Result<BuiltShard, ShardError> {
    let views: Vec<RecordsView<'_>> =
        batches.iter().map(|batch| RecordsView::new(signal, batch)).collect();
    let (order, sections) = sort_order::sort(&views);
    let layout = ColumnLayout::choose(signal, &views, agree)?;
    let mut lines = TemplateWriter::new(line_columns);
    let empty = RecordBatch::new_empty(layout.schema());
    let schema = stored_form::split(signal, &empty, &mut lines)?.schema();
    let mut index = IndexBuilder::new(order.len(), sections);
    let mut outliers = OutliersBuilder::default();
    let mut writer = ArrowWriter::try_new(
        Vec::new(),
        schema.clone(),
        Some(properties(signal, &layout, sections, has_coarse_times(&views))),
    )?;
    let mut empty_columns: BTreeSet<String> =
        schema.fields().iter().map(|field| field.name().clone()).collect();
    let mut request_keys = BTreeSet::new();
    let (mut fields, mut general_keys) = (FieldCounts::default(), BTreeSet::new());
    for rows in order.chunks(CHUNK_ROWS) {
        let chunk = layout.gather(batches, &views, rows)?;
        let stored = stored_form::split(signal, &chunk, &mut lines)?;
        empty_columns.retain(|name| {
            stored.column_by_name(name).is_some_and(|column| is_empty_column(column.as_ref()))
        });
        let view = RecordsView::new(signal, &chunk);
        request_keys.extend(view.request_keys().map(str::to_owned));
        fields.add(&view, &(0..view.len() as u32).collect::<Vec<_>>());
        collect_keys(&mut general_keys, view.general_keys());
        index.add(&view);
        outliers.add(&chunk, &view);
        write_pages(&mut writer, &stored, sections.page_rows as usize)?;
    }
    writer.flush()?;
    let general_keys = Some(general_keys).filter(|keys| keys.len() <= KEYS_MAX);
    let description = ShardDescription {
        empty_columns,
        request_keys,
        general_keys,
        shared_rows: sections.shared_rows,
        lines: lines.description(Lines::Original),
        app_lines: lines.description(Lines::Application),
        ..describe(id, tenant, signal, flush_ids, &views)
    };
    let (index, keys) = write_index(&mut writer, index.finish()?, outliers, &description)?;
    let blocks = BlockChecksums::of(writer.inner());
    writer.append_key_value_metadata(entry(BLOCKS_KEY, &blocks));
    writer.append_key_value_metadata(entry(SHARD_KEY, &description));
    writer.append_key_value_metadata(match PackedFields::of(&fields) {
        Some(packed) => entry(PACKED_FIELDS_KEY, &packed),
        None => entry(FIELDS_KEY, &fields),
    });
    writer.append_key_value_metadata(entry(INDEX_KEY, &index));
    let (bytes, tail) = write_footer(writer, blocks.bytes)?;
    Ok(BuiltShard {
        bytes,
        tail,
        keys,
        rows: description.rows,
        time_min: UnixNanos(description.time_min),
        time_max: UnixNanos(description.time_max),
        record_min: RecordId(description.record_min),
        record_max: RecordId(description.record_max),
    })
}

/// Writes one batch for each page, so that the pages of all columns begin at the same rows. The
/// writer ends a page only between two batches, and would divide a map by its entries instead of
/// its rows (`write_batch_internal` in the parquet crate).
fn write_pages(
    writer: &mut ArrowWriter<Vec<u8>>,
    rows: &RecordBatch,
    page_rows: usize,
) -> Result<(), ShardError> {
    for start in (0..rows.num_rows()).step_by(page_rows) {
        writer.write(&rows.slice(start, page_rows.min(rows.num_rows() - start)))?;
    }
    Ok(())
}

/// Writes the files of the index after the rows. Also returns the hashes of all ids.
fn write_index(
    writer: &mut ArrowWriter<Vec<u8>>,
    index: BuiltIndex,
    outliers: OutliersBuilder,
    shard: &ShardDescription,
) -> Result<(IndexDescription, Vec<IdHash>), ShardError> {
    let BuiltIndex { mut files, pages: (pages_file, pages), cover, keys } = index;
    files.push((PAGES_FILE.into(), pages_file));
    let has_all_values = |key: &str| {
        !shard.request_keys.contains(key)
            && shard.general_keys.as_ref().is_some_and(|keys| !keys.contains(key))
    };
    let (tiers, outliers) = outliers.finish(has_all_values).unzip();
    // The small files last: opening the shard reads them completely, and of the others only the
    // end, together with the footer region.
    files.sort_by_key(|(_, bytes)| std::cmp::Reverse(bytes.len()));
    let mut placed = Vec::new();
    for (name, bytes) in
        tiers.map(|bytes| (PathBuf::from(OUTLIERS_FILE), bytes)).into_iter().chain(files)
    {
        placed.push(IndexFile {
            name,
            offset: writer.bytes_written() as u64,
            bytes: bytes.len() as u64,
        });
        writer.write_all(&bytes)?;
    }
    writer.sync()?;
    Ok((IndexDescription { files: placed, pages, cover, outliers }, keys))
}

/// Writes the footer and its checksum. Returns the complete shard and its footer region, which
/// starts at `offset`.
fn write_footer(
    mut writer: ArrowWriter<Vec<u8>>,
    offset: u64,
) -> Result<(Bytes, FooterRegion), ShardError> {
    writer.append_key_value_metadata(footer::entry());
    let mut bytes = writer.into_inner()?;
    footer::put(&mut bytes[offset as usize..])?;
    let bytes = Bytes::from(bytes);
    let crc32 = crc32fast::hash(&bytes[offset as usize..]);
    Ok((bytes, FooterRegion { offset, crc32 }))
}

/// Adds keys, up to one more than the limit, which shows that there are too many.
fn collect_keys<'a>(known: &mut BTreeSet<String>, keys: impl Iterator<Item = &'a str>) {
    for key in keys {
        if known.len() <= KEYS_MAX && !known.contains(key) {
            known.insert(key.to_owned());
        }
    }
}

/// Whether the column is null in all rows, so that an absent column reads the same.
pub(super) fn is_empty_column(column: &dyn Array) -> bool {
    match column.data_type() {
        DataType::UInt32 => {
            column.as_primitive::<UInt32Type>().values().iter().all(|number| *number == 0)
        }
        DataType::Map(..) => column.as_map().entries().is_empty(),
        _ => column.null_count() == column.len(),
    }
}

fn describe(
    id: &str,
    tenant: &Tenant,
    signal: Signal,
    flush_ids: &FlushIdSet,
    views: &[RecordsView<'_>],
) -> ShardDescription {
    let rows = || views.iter().flat_map(|view| (0..view.len()).map(move |row| (view, row)));
    let (mut time_min, mut time_max, mut record_min, mut record_max) = (u64::MAX, 0, u64::MAX, 0);
    for (view, row) in rows() {
        let (time, record) = (view.time(row).0, view.record_id(row).0);
        (time_min, time_max) = (time_min.min(time), time_max.max(time));
        (record_min, record_max) = (record_min.min(record), record_max.max(record));
    }
    ShardDescription {
        format: FORMAT,
        id: id.to_owned(),
        tenant: tenant.as_str().to_owned(),
        signal: signal.as_str().to_owned(),
        rows: views.iter().map(|view| view.len() as u64).sum(),
        time_min,
        time_max,
        record_min,
        record_max,
        flush_ids: flush_ids.clone(),
        tail_sum: true,
        ..ShardDescription::default()
    }
}

pub(super) fn entry(key: &str, value: &impl Serialize) -> KeyValue {
    KeyValue::new(
        key.to_owned(),
        serde_json::to_string(value).expect("the description has string keys only"),
    )
}

/// Whether most times are whole milliseconds, as those of text lines are. Their differences are
/// then few numbers, which compress.
fn has_coarse_times(views: &[RecordsView<'_>]) -> bool {
    const MILLISECOND_NS: u64 = 1_000_000;
    let times = views.iter().flat_map(|view| (0..view.len()).map(|row| view.time(row)));
    let coarse = times.filter(|time| time.0.is_multiple_of(MILLISECOND_NS)).count();
    2 * coarse > views.iter().map(RecordsView::len).sum()
}

fn properties(
    signal: Signal,
    layout: &ColumnLayout,
    sections: Sections,
    has_coarse_times: bool,
) -> WriterProperties {
    let time = signal.time_column();
    let mut properties = WriterProperties::builder()
        .set_compression(zstd(COMPRESSION_LEVEL))
        .set_max_row_group_row_count(Some(ROW_GROUP_ROWS))
        .set_data_page_row_count_limit(sections.page_rows as usize)
        .set_write_batch_size(i32::MAX as usize)
        .set_dictionary_page_size_limit(DICTIONARY_BYTES_MAX)
        .set_column_dictionary_page_size_limit(
            ColumnPath::from(APP_TEMPLATE_COLUMN),
            TEMPLATE_DICTIONARY_BYTES_MAX,
        )
        .set_column_dictionary_page_size_limit(
            ColumnPath::from(column::RESOURCE),
            RESOURCE_DICTIONARY_BYTES_MAX,
        )
        .set_statistics_enabled(EnabledStatistics::None)
        .set_column_statistics_enabled(ColumnPath::from(time), EnabledStatistics::Page);
    // BYTE_STREAM_SPLIT would be smaller for unsorted integers, but Parquet allows it for them only
    // since format 2.11, which DuckDB 1.1, pyarrow 15 and Spark 3.5 do not read.
    for name in [column::RECORD_ID, time, column::OBSERVED_AFTER, column::DURATION] {
        properties = encoded(properties, name, Encoding::DELTA_BINARY_PACKED);
    }
    for name in [column::TRACE_ID, column::SPAN_ID, column::PARENT_SPAN_ID, column::REQUEST_ID] {
        properties = encoded(properties, name, Encoding::PLAIN)
            .set_column_compression(ColumnPath::from(name), zstd(ID_COMPRESSION_LEVEL));
    }
    properties = encoded(properties, column::BODY, Encoding::PLAIN);
    if sections.shared_rows.is_some() {
        // Their dictionary would be that of the first sections, and each read would need it.
        let values = [column::ATTRIBUTES, "key_value", "value"].map(String::from).to_vec();
        properties = properties.set_column_dictionary_enabled(ColumnPath::new(values), false);
    }
    if sections.repeats_ids {
        let ids = ColumnPath::from(column::REQUEST_ID);
        properties = properties
            .set_column_dictionary_enabled(ids.clone(), true)
            .set_column_dictionary_page_size_limit(ids, ID_DICTIONARY_BYTES_MAX);
    }
    for (name, kind) in layout.values_that_differ() {
        properties = encoded(
            properties,
            &name,
            if kind == ValueKind::Int { Encoding::DELTA_BINARY_PACKED } else { Encoding::PLAIN },
        );
    }
    // Bit-packed data hardly compresses, and most counts read these columns.
    let fine_times = [time, column::TIME_NANOS].into_iter().filter(|_| !has_coarse_times);
    for name in fine_times.chain([column::SERVICE_NAME]) {
        properties =
            properties.set_column_compression(ColumnPath::from(name), Compression::UNCOMPRESSED);
    }
    properties
        .set_column_compression(ColumnPath::from(column::BODY), zstd(TEXT_COMPRESSION_LEVEL))
        .build()
}

fn zstd(level: i32) -> Compression {
    Compression::ZSTD(ZstdLevel::try_new(level).expect("a level zstd knows"))
}

fn encoded(
    properties: WriterPropertiesBuilder,
    column: &str,
    encoding: Encoding,
) -> WriterPropertiesBuilder {
    let path = ColumnPath::from(column);
    properties
        .set_column_dictionary_enabled(path.clone(), false)
        .set_column_encoding(path, encoding)
}
