//! Interprets the Parquet metadata of a shard: its pages, its columns and its footer entries.

use std::ops::Range;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Schema};
use parquet::arrow::arrow_reader::{ArrowReaderMetadata, ArrowReaderOptions};
use parquet::file::metadata::{PageIndexPolicy, ParquetMetaData};
use parquet::file::page_index::column_index::ColumnIndexMetaData;

use super::ShardError;
use super::page_reader::{GroupRows, dictionary_before, page_locations, pages_of, range_of};
use super::point_read::PointColumn;
use crate::model::{Signal, UnixNanos, attribute_key, dictionary_type};

/// Consecutive rows, and their time range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Page {
    pub(crate) rows: Range<u32>,
    pub(crate) time_min: UnixNanos,
    pub(crate) time_max: UnixNanos,
}

/// The bytes of some fields of the schema, which are ascending, in some row groups.
pub(super) fn chunk_ranges(
    metadata: &ParquetMetaData,
    groups: impl Iterator<Item = usize>,
    fields: &[usize],
) -> impl Iterator<Item = Range<u64>> {
    let schema = metadata.file_metadata().schema_descr();
    let is_wanted = |column| fields.binary_search(&schema.get_column_root_idx(column)).is_ok();
    let chunks = groups.flat_map(|group| metadata.row_group(group).columns().iter().enumerate());
    chunks.filter(move |(column, _)| is_wanted(*column)).map(|(_, chunk)| {
        let (start, length) = chunk.byte_range();
        start..start.saturating_add(length)
    })
}

/// The bytes of their dictionaries, and of their pages with some rows.
pub(super) fn page_ranges(
    metadata: &ParquetMetaData,
    groups: &[GroupRows],
    fields: &[usize],
) -> impl Iterator<Item = Range<u64>> + use<> {
    let schema = metadata.file_metadata().schema_descr();
    let is_wanted = |at: &usize| fields.binary_search(&schema.get_column_root_idx(*at)).is_ok();
    let mut places = Vec::new();
    for rows in groups {
        let group = metadata.row_group(rows.group);
        for column in (0..schema.num_columns()).filter(is_wanted) {
            let locations = page_locations(metadata, rows.group, column).unwrap_or_default();
            places.extend(dictionary_before(group.column(column), locations));
            places.extend(pages_of(locations, 0, &rows.ranges).into_iter().map(|(place, _)| place));
        }
    }
    places.into_iter().map(|place| range_of(&place))
}

/// For each field of the schema: its column for point reads, if it supports them.
pub(super) fn picked_columns(parquet: &ArrowReaderMetadata) -> Vec<Option<PointColumn>> {
    let fields = parquet.schema().fields();
    let mut columns = vec![Vec::new(); fields.len()];
    for column in 0..parquet.parquet_schema().num_columns() {
        columns[parquet.parquet_schema().get_column_root_idx(column)].push(column);
    }
    let picked = |(field, columns): (&FieldRef, Vec<usize>)| match columns.as_slice() {
        [column] => PointColumn::of(field, *column, parquet.metadata()),
        _ => None,
    };
    fields.iter().zip(columns).map(picked).collect()
}

/// Text columns that have a dictionary in every page are read as dictionary columns, so that a
/// value is tested once, not once per row.
pub(super) fn with_dictionaries(
    parquet: ArrowReaderMetadata,
) -> Result<ArrowReaderMetadata, ShardError> {
    let metadata = parquet.metadata().clone();
    let has_dictionary = |name: &str| {
        metadata.row_groups().iter().all(|group| {
            let chunk = group.columns().iter().find(|chunk| chunk.column_path().parts() == [name]);
            chunk.is_some_and(|chunk| chunk.dictionary_page_offset().is_some())
        })
    };
    let fields = parquet.schema().fields().iter().map(|field| {
        let text = attribute_key(field.name()).is_some() && *field.data_type() == DataType::Utf8;
        if text && has_dictionary(field.name()) {
            Arc::new(Field::new(field.name(), dictionary_type(), true))
        } else {
            field.clone()
        }
    });
    let schema = Arc::new(Schema::new(fields.collect::<Vec<_>>()));
    let options = ArrowReaderOptions::new()
        .with_page_index_policy(PageIndexPolicy::Required)
        .with_schema(schema);
    Ok(ArrowReaderMetadata::try_new(metadata, options)?)
}

/// The pages of the time column, with their time ranges; without a page index, each row group is
/// one page without a range.
pub(super) fn pages(signal: Signal, step_nanos: i64, metadata: &ParquetMetaData) -> Vec<Page> {
    let time = signal.time_column();
    let mut pages = Vec::new();
    let mut first = 0;
    for (number, group) in metadata.row_groups().iter().enumerate() {
        let end = u32::try_from(group.num_rows()).unwrap_or(0).saturating_add(first);
        let column = group.columns().iter().position(|chunk| chunk.column_path().parts() == [time]);
        match column.and_then(|column| page_bounds(metadata, number, column, step_nanos)) {
            Some(bounds) => {
                let starts: Vec<u32> =
                    bounds.iter().map(|(start, ..)| start.saturating_add(first)).collect();
                let ends = starts.iter().copied().skip(1).chain([end]);
                let ranges = starts.iter().copied().zip(ends);
                pages.extend(bounds.into_iter().zip(ranges).map(
                    |((_, time_min, time_max), (start, end))| Page {
                        rows: start..end,
                        time_min,
                        time_max,
                    },
                ));
            }
            None => pages.push(Page {
                rows: first..end,
                time_min: UnixNanos::MIN,
                time_max: UnixNanos::MAX,
            }),
        }
        first = end;
    }
    pages
}

/// First row, earliest and latest time of each page of a column of times.
fn page_bounds(
    metadata: &ParquetMetaData,
    group: usize,
    column: usize,
    step_nanos: i64,
) -> Option<Vec<(u32, UnixNanos, UnixNanos)>> {
    let ColumnIndexMetaData::INT64(bounds) = metadata.column_index()?.get(group)?.get(column)?
    else {
        return None;
    };
    let places = metadata.offset_index()?.get(group)?.get(column)?.page_locations();
    if places.len() != bounds.min_values().len() {
        return None;
    }
    // A column saturates in the year 2262; later times sort after everything else.
    let latest =
        |time: i64| if time == i64::MAX { UnixNanos::MAX } else { UnixNanos::from_column(time) };
    let times = bounds.min_values().iter().zip(bounds.max_values());
    let bounds = places.iter().zip(times).map(|(place, (min, max))| {
        let first = u32::try_from(place.first_row_index).unwrap_or(0);
        let max = max.saturating_mul(step_nanos).saturating_add(step_nanos - 1);
        (first, UnixNanos::from_column(min.saturating_mul(step_nanos)), latest(max))
    });
    Some(bounds.collect())
}

pub(super) fn footer_entry<T: serde::de::DeserializeOwned>(
    parquet: &ArrowReaderMetadata,
    key: &str,
) -> Result<T, ShardError> {
    let entries = parquet.metadata().file_metadata().key_value_metadata();
    let entry = entries
        .and_then(|entries| entries.iter().find(|entry| entry.key == key))
        .and_then(|entry| entry.value.as_deref());
    let json = entry.ok_or_else(|| {
        ShardError::Form(format!("the footer has no entry {key}: it is not a shard of needle"))
    })?;
    serde_json::from_str(json)
        .map_err(|error| ShardError::Form(format!("footer entry {key}: {error}")))
}
