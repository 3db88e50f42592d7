//! Computes with scalars: the functions that the plans of steps call.

mod arguments;
mod arithmetic;
mod by_columns;
mod calendar;
mod column;
mod compiled;
mod decimal;
mod distinct_groups;
mod fold;
mod fold_function;
mod functions;
mod operation;
mod operation_function;
mod packed_values;
mod row_states;
mod skips;
mod template_functions;
mod template_printing;
mod text_format;
mod text_functions;

pub(super) use arithmetic::holds;
pub(super) use calendar::{Calendar, Windows};
pub(super) use column::Values;
pub(super) use fold::{Fold, Sample};
pub(crate) use fold_function::FoldFunction;
use needle_storage::line_forms::labels;
pub(super) use operation::{Operation, Reading, RelatedValues, literal};
pub(crate) use operation_function::OperationFunction;
pub(super) use text_format::{SPELLING, parsed_fields};
