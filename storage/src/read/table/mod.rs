//! Defines table scans, and computes their columns from the rows of a batch.

mod arrays;
mod column_file;
mod file;

use serde::{Deserialize, Serialize};

use crate::model::UnixNanos;
use crate::predicate::Predicate;
pub use crate::predicate::{ColumnPredicate, RecordColumn, TableColumn, ValueType};

pub(crate) use arrays::{batch, batch_of_nothing, integers};
pub use column_file::{ColumnFile, ColumnValues};
pub use file::parquet_file;

/// The parameters of a table scan.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TableScan {
    /// The condition for the rows.
    pub predicate: Predicate,
    /// From this time on, inclusive.
    pub start: Option<UnixNanos>,
    /// Up to this time, exclusive.
    pub end: Option<UnixNanos>,
    /// The columns, in their order. Only these, and those that the predicate needs, are read.
    pub columns: Vec<TableColumn>,
}

/// One partition of a parallel scan. All partitions together have each record once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScanPartition {
    /// Its number, from 0 on.
    pub number: usize,
    /// The number of partitions; at least 1.
    pub of: usize,
}
