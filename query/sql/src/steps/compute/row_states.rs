//! Turns each row into a state of its own. DataFusion asks for that if a first stage finds few rows
//! in each group (`GroupsAccumulator::convert_to_state`).

use arrow::array::{Array as _, ArrayRef, BooleanArray};
use datafusion::common::Result;
use datafusion::logical_expr::{EmitTo, GroupsAccumulator};

/// The state of each row by itself.
pub(super) fn states_of_rows(
    mut empty: impl GroupsAccumulator,
    values: &[ArrayRef],
    filter: Option<&BooleanArray>,
) -> Result<Vec<ArrayRef>> {
    let rows = values[0].len();
    empty.update_batch(values, &Vec::from_iter(0..rows), filter, rows)?;
    empty.state(EmitTo::All)
}
