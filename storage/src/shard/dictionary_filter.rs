//! Evaluates a filter on a dictionary column: once for each value of the dictionary. Rows are then
//! selected by their codes, page by page, without decoding them.

use std::ops::Range;

use arrow::array::Array as _;
use arrow::datatypes::DataType;
use parquet::errors::Result;
use parquet::file::metadata::ParquetMetaData;

use super::file::ShardFile;
use super::page_reader::{
    GroupRows, PrefetchReader, TransientPage, dictionary_before, page_locations, pages_of,
};
use super::parquet_values::{DefinitionLevels, MatchingCodes, Values};
use super::point_read::{PointColumn, PointReader, opened};
use super::row_ranges::RowRanges;
use crate::model::{ColumnValue, ValueKind};
use crate::predicate::ValueTest;

/// The matching rows in some pages of a row group; none if some values are not in the dictionary.
pub(super) fn matching_rows(
    file: &ShardFile,
    metadata: &ParquetMetaData,
    group: &GroupRows,
    column: &PointColumn,
    test: &ValueTest<'_>,
) -> Result<Option<RowRanges>> {
    let picker = PointReader { file, metadata, group: group.group, rows: &[], keep: false };
    let locations = page_locations(metadata, group.group, column.column).unwrap_or_default();
    if dictionary_before(picker.chunk(column.column), locations).is_none() {
        return Ok(None);
    }
    let group_rows = usize::try_from(metadata.row_group(group.group).num_rows())?;
    let pages = pages_of(locations, group_rows, &group.ranges);
    let mut bytes = PrefetchReader::new(file.clone(), pages.iter().map(|(place, _)| place));
    let mut known: Option<MatchingCodes> = None;
    let (mut places, mut found) = (Vec::new(), RowRanges::default());
    for (place, rows) in &pages {
        let page = TransientPage::read(&mut bytes, picker.chunk(column.column), place, false)?;
        let (presence, values) = opened(column, &page, 0)?;
        let Values::Codes(mut codes) = values else { return Ok(None) };
        let passing = match &known {
            Some(passing) => passing,
            None => known.insert(passing(&picker, column, test)?),
        };
        let first = group.first + u32::try_from(place.first_row_index)?;
        let mut take =
            |rows: Range<usize>| found.push(first + rows.start as u32..first + rows.end as u32);
        if let DefinitionLevels::All = presence {
            codes.places_passing(*rows, passing, &mut take)?;
        } else {
            places.clear();
            codes.places_passing(presence.values(*rows)?, passing, &mut |range| {
                places.extend(range);
            })?;
            presence.each_row(places.drain(..), &mut |row| take(row..row + 1))?;
        }
    }
    Ok(Some(found))
}

/// For each value of the dictionary, whether it matches.
fn passing(
    picker: &PointReader<'_>,
    column: &PointColumn,
    test: &ValueTest<'_>,
) -> Result<MatchingCodes> {
    let value_of: fn(u64) -> ColumnValue<'static> = match column.field.data_type() {
        DataType::Int64 => |number| ColumnValue::Int(number.cast_signed()),
        // Stored as four bytes in the file.
        DataType::Int32 | DataType::UInt8 => |number| ColumnValue::Int(i64::from(number as i32)),
        DataType::Float64 => |number| ColumnValue::Double(f64::from_bits(number)),
        _ => {
            let texts = picker.dictionary_of(column.column)?;
            return Ok(MatchingCodes::of(
                (0..texts.len())
                    .map(|at| test(ColumnValue::Text(ValueKind::String, texts.value(at))))
                    .collect(),
            ));
        }
    };
    let page = picker.dictionary_page(column.column, true)?;
    let mut numbers = Values::Fixed(page.buffer(), column.width);
    let passing = (0..page.num_values() as usize)
        .map(|at| Ok(test(value_of(numbers.number(at)?))))
        .collect::<Result<Vec<bool>>>()?;
    Ok(MatchingCodes::of(passing))
}
