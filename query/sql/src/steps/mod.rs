//! Runs the steps of a query: compiles them to plans of DataFusion.

mod compile;
mod compute;
mod covered;
mod journeys;
mod pipeline;

use needle_language::tree;

use self::compile::Planner;
pub(crate) use self::compute::{FoldFunction, OperationFunction};
pub use self::covered::covered_time;
pub use self::journeys::*;
pub use self::pipeline::*;
pub use self::tree::*;
use crate::error::SqlError;
use crate::limits::STEPS_STACK_BYTES;
use crate::rows::Rows;
pub use needle_storage::line_forms::label_name;
pub use needle_storage::line_forms::labels::{
    Labels, SERVICE_LABEL, convert, fits, labels_of, stream_labels,
};

impl Pipeline<'_> {
    /// The result of steps that end in a table, and notes on it.
    pub fn table(&self, inputs: Inputs<'_>) -> Result<(Rows, Vec<String>), SqlError> {
        stacker::grow(STEPS_STACK_BYTES, || Planner::new(self, inputs).table())
    }

    /// What the first step computes, if the caller could do that without reading records.
    pub fn wanted_totals(&self, inputs: Inputs<'_>) -> Option<WantedTotals> {
        Planner::new(self, inputs).wanted_totals()
    }

    /// The same as [`Pipeline::table`], from the rows for [`Pipeline::wanted_totals`].
    pub fn table_of_totals(
        &self,
        inputs: Inputs<'_>,
        totals: Vec<TotalsRow>,
    ) -> Result<(Rows, Vec<String>), SqlError> {
        let mut planner = Planner::new(self, inputs);
        planner.totals = Some(totals);
        stacker::grow(STEPS_STACK_BYTES, || planner.table())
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
