//! Converts between the columns that readers get and those of the file, which has times in two
//! parts and templates in the place of lines.

use arrow::array::RecordBatch;
use arrow::error::ArrowError;

use super::line_templates::{self, TemplateWriter, ValuePattern};
use super::time_columns;
use crate::model::Signal;

/// The batch as it is stored.
pub(super) fn split(
    signal: Signal,
    batch: &RecordBatch,
    lines: &mut TemplateWriter,
) -> Result<RecordBatch, ArrowError> {
    time_columns::split(signal, &lines.split(signal, batch)?)
}

/// The batch as readers get it.
pub(super) fn join(signal: Signal, stored: RecordBatch) -> Result<RecordBatch, ArrowError> {
    line_templates::join(signal, time_columns::join(signal, stored)?)
}

/// The same for the rows that may match a search with this pattern, and their numbers.
pub(super) fn join_candidates(
    signal: Signal,
    stored: RecordBatch,
    numbers: &[u32],
    pattern: &ValuePattern,
) -> Result<(RecordBatch, Vec<u32>), ArrowError> {
    line_templates::join_candidates(signal, time_columns::join(signal, stored)?, numbers, pattern)
}
