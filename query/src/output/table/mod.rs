//! Results as tables with typed cells.

mod csv_injection;
mod formats;

use arrow::array::{Array, ArrayRef, AsArray, RecordBatch};
use arrow::datatypes::{
    DataType, Float32Type, Float64Type, Int8Type, Int16Type, Int32Type, Int64Type, TimeUnit,
    TimestampNanosecondType, UInt8Type, UInt16Type, UInt32Type, UInt64Type,
};
use arrow::util::display::{ArrayFormatter, FormatOptions};
use needle_api::{Completeness, CompletenessState};
use needle_sql::Rows;

pub use crate::language::Cell;
use crate::language::ResultTable;
pub use csv_injection::escape_formula;

/// A table with typed cells.
#[derive(Debug)]
pub struct Table {
    /// The name and type of each column.
    pub columns: Vec<TableColumnSummary>,
    /// Which data was searched.
    pub completeness: Completeness,
    /// Warnings, for example that no record has one of the fields.
    pub notes: needle_api::Notes,
    /// Whether its percentiles are exact. If not, their error is up to 0.4 %.
    pub percentiles_exact: bool,
    rows: Rows,
}

/// The name and type of a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableColumnSummary {
    /// The name in the statement.
    pub name: String,
    /// `string`, `int`, `uint`, `double`, `bool`, `timestamp`, `duration` (nanoseconds), `list`,
    /// `json` (text that contains JSON), or the name of another Arrow type, whose values are
    /// converted to text.
    pub kind: String,
}

impl Table {
    pub(crate) fn new(rows: Rows, completeness: Completeness) -> Table {
        let columns =
            rows.columns().map(|(name, kind)| TableColumnSummary { name, kind }).collect();
        Table {
            columns,
            completeness,
            notes: needle_api::Notes::default(),
            percentiles_exact: true,
            rows,
        }
    }

    /// The number of rows.
    pub fn len(&self) -> usize {
        self.rows.batches().iter().map(RecordBatch::num_rows).sum()
    }

    /// About its size as JSON or CSV.
    pub(crate) fn text_bytes(&self) -> usize {
        const CELL_BYTES: usize = 16;
        let arrays = self.rows.batches().iter().flat_map(RecordBatch::columns);
        arrays
            .map(|it| it.to_data().get_slice_memory_size().unwrap_or(0) + it.len() * CELL_BYTES)
            .sum()
    }

    /// Whether the table has no rows.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The rows in order, with a cell for each column.
    pub fn rows(&self) -> impl Iterator<Item = Vec<Cell<'_>>> {
        self.rows.batches().iter().flat_map(move |batch| {
            (0..batch.num_rows()).map(move |row| {
                let cells = batch.columns().iter().zip(&self.columns);
                cells.map(|(array, column)| cell(array, row, column.kind == "json")).collect()
            })
        })
    }
}

impl ResultTable for Table {
    fn column_names(&self) -> Vec<&str> {
        self.columns.iter().map(|column| column.name.as_str()).collect()
    }

    fn rows(&self) -> Box<dyn Iterator<Item = Vec<Cell<'_>>> + '_> {
        Box::new(Table::rows(self))
    }

    fn is_partial(&self) -> bool {
        self.completeness.state == CompletenessState::Partial
    }
}

fn cell(array: &ArrayRef, row: usize, is_json: bool) -> Cell<'_> {
    if array.is_null(row) {
        return Cell::Null;
    }
    match array.data_type() {
        DataType::Null => Cell::Null,
        DataType::Boolean => Cell::Bool(array.as_boolean().value(row)),
        DataType::Int8 => Cell::Int(array.as_primitive::<Int8Type>().value(row).into()),
        DataType::Int16 => Cell::Int(array.as_primitive::<Int16Type>().value(row).into()),
        DataType::Int32 => Cell::Int(array.as_primitive::<Int32Type>().value(row).into()),
        DataType::Int64 => Cell::Int(array.as_primitive::<Int64Type>().value(row)),
        DataType::UInt8 => Cell::UInt(array.as_primitive::<UInt8Type>().value(row).into()),
        DataType::UInt16 => Cell::UInt(array.as_primitive::<UInt16Type>().value(row).into()),
        DataType::UInt32 => Cell::UInt(array.as_primitive::<UInt32Type>().value(row).into()),
        DataType::UInt64 => Cell::UInt(array.as_primitive::<UInt64Type>().value(row)),
        DataType::Float32 => Cell::Double(array.as_primitive::<Float32Type>().value(row).into()),
        DataType::Float64 => Cell::Double(array.as_primitive::<Float64Type>().value(row)),
        DataType::Utf8 if is_json => Cell::Json(array.as_string::<i32>().value(row)),
        DataType::Utf8 => Cell::Text(array.as_string::<i32>().value(row).into()),
        DataType::Timestamp(TimeUnit::Nanosecond, _) => {
            Cell::Time(array.as_primitive::<TimestampNanosecondType>().value(row))
        }
        DataType::List(_) => {
            let items = array.as_list::<i32>();
            let range =
                items.value_offsets()[row] as usize..items.value_offsets()[row + 1] as usize;
            Cell::List(range.map(|at| cell(items.values(), at, false)).collect())
        }
        _ => Cell::Text(shown(array, row).into()),
    }
}

/// A value of any type as text.
fn shown(array: &ArrayRef, row: usize) -> String {
    let formatter =
        ArrayFormatter::try_new(array.as_ref(), &FormatOptions::new().with_display_error(true));
    formatter.map_or_else(|_| "?".to_owned(), |formatter| formatter.value(row).to_string())
}
