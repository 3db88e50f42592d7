//! Runs the steps of a query: compiles them to plans of DataFusion.

mod compile;
mod compute;
mod covered;
mod journeys;
mod pipeline;
mod predicates;
mod tree;

use self::compile::Planner;
pub(crate) use self::compute::{FoldFunction, OperationFunction};
pub use self::covered::covered_time;
pub use self::journeys::*;
pub use self::pipeline::*;
pub use self::tree::*;
use crate::error::SqlError;
use crate::limits::STEPS_STACK_BYTES;
use crate::rows::Rows;

impl Pipeline<'_> {
    /// The result of steps that end in a table, and notes on it.
    pub fn table(&self, inputs: Inputs<'_>) -> Result<(Rows, Vec<String>), SqlError> {
        stacker::grow(STEPS_STACK_BYTES, || Planner::new(self, inputs).table())
    }

    /// Passes the result of steps that end in records to `take`, and returns notes on it.
    pub fn records(
        &self,
        inputs: Inputs<'_>,
        page: RecordPage,
        take: &mut RecordVisitor<'_>,
    ) -> Result<Vec<String>, SqlError> {
        stacker::grow(STEPS_STACK_BYTES, || Planner::new(self, inputs).records(page, take))
    }
}
