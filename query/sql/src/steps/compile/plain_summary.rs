//! Finishes the table of a summary without a plan, which would take longer than the summary itself.
//!
//! A summary is *plain* if its steps only do arithmetic, replace nulls, sort, and at last limit.

use std::collections::HashMap;
use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, RecordBatch};
use arrow::compute::{SortColumn, SortOptions, lexsort_to_indices, take_record_batch};
use datafusion::common::Result;
use needle_storage::model::ScalarBuilder;

use super::expression::{kind_of, kind_of_call};
use super::plan::{Kind, TimeRange};
use super::planner::{Planned, Planner};
use super::summary::kind;
use crate::rows::Rows;
use crate::steps::compute::Operation;
use crate::steps::tree::{
    Aggregation, ColumnId, Direction, Expression, Function, Output, Step, TIME_COLUMN,
};

/// No memory pool counts the columns here. So a query with more values takes a plan.
const VALUES_MAX: usize = 16;
const LITERAL_BYTES_MAX: usize = 32;

/// Rows, and the name and the kind of each column.
pub(super) type PlainSummary = (Rows, Vec<(String, Kind)>);

type Column = (ArrayRef, Kind);

impl Planner<'_> {
    /// The result, if the steps are a plain summary.
    pub(super) fn plain_summary(
        &self,
        steps: &[Step],
        range: TimeRange,
    ) -> Planned<Option<PlainSummary>> {
        let Some(plain) = PlainSteps::of(steps) else { return Ok(None) };
        let batch = self.summarized(plain.aggregation, range)?;
        Ok(batch.map(|batch| plain.apply(self, &batch)).transpose()?)
    }
}

struct PlainSteps<'s> {
    aggregation: &'s Aggregation,
    outputs: Vec<&'s Output>,
    order: Vec<(ColumnId, Direction)>,
    limit: Option<usize>,
}

impl<'s> PlainSteps<'s> {
    fn of(steps: &'s [Step]) -> Option<PlainSteps<'s>> {
        let (Step::Aggregate(aggregation), rest) = steps.split_first()? else { return None };
        let (outputs, order) = (aggregation.outputs.iter().collect(), aggregation.order());
        let mut plain = PlainSteps { aggregation, outputs, order, limit: None };
        for step in rest {
            match step {
                _ if plain.limit.is_some() => return None,
                Step::Set(output) => plain.outputs.push(output),
                Step::Sort(keys) => {
                    for (key, direction) in keys.iter().rev() {
                        let Expression::Column(column) = key else { return None };
                        plain.order.insert(0, (*column, *direction));
                    }
                }
                Step::Limit { count, by } if by.is_empty() => plain.limit = Some(*count),
                _ => return None,
            }
        }
        let values = plain.outputs.iter().map(|output| computed_values(&output.value));
        (values.sum::<Option<usize>>()? <= VALUES_MAX).then_some(plain)
    }

    /// `batch` has the columns time, group and calls.
    fn apply(&self, planner: &Planner<'_>, batch: &RecordBatch) -> Result<PlainSummary> {
        let Aggregation { buckets, groups, calls, .. } = self.aggregation;
        let time = buckets.iter().map(|buckets| (TIME_COLUMN, buckets.column, Kind::Time));
        let groups = groups.iter().map(|group| (group.name.as_str(), group.column, Kind::Text));
        let mut shown = Vec::from_iter(time.chain(groups));
        let given = shown.iter().map(|(_, id, kind)| (*id, *kind));
        let given = given.chain(calls.iter().map(|(id, call)| (*id, kind(call))));
        let mut columns: HashMap<ColumnId, Column> =
            given.zip(batch.columns()).map(|((id, kind), it)| (id, (it.clone(), kind))).collect();
        for Output { name, column, value } in &self.outputs {
            let name_of = |id| shown.iter().find(|it| it.1 == id).map(|it| it.0.to_owned());
            let counting = |operation, operands: &[Expression]| {
                planner.counting(operation, operands, &name_of)
            };
            let (values, kind) = computed(value, &columns, batch.num_rows(), &counting)?;
            columns.insert(*column, (values, kind));
            match shown.iter_mut().find(|(other, ..)| other == name) {
                Some(known) => *known = (name, *column, kind),
                None => shown.push((name, *column, kind)),
            }
        }
        let order = self.order.iter().map(|(id, direction)| sorted_by(&columns[id].0, *direction));
        let rows = lexsort_to_indices(&order.collect::<Result<Vec<_>>>()?, self.limit)?;
        let table = shown.iter().map(|(name, id, _)| (name, columns[id].0.clone(), true));
        let table = take_record_batch(&RecordBatch::try_from_iter_with_nullable(table)?, &rows)?;
        let names = shown.into_iter().map(|(name, _, kind)| (name.to_owned(), kind));
        Ok((Rows::of(table), names.collect()))
    }
}

/// The number of the literals and calls of an expression; none if it needs a plan.
fn computed_values(expression: &Expression) -> Option<usize> {
    use Function::{Add, Coalesce, Divide, Multiply, Subtract};
    match expression {
        Expression::Column(_) => Some(0),
        Expression::Literal(value) => {
            value.text().is_none_or(|text| text.len() <= LITERAL_BYTES_MAX).then_some(1)
        }
        Expression::Call(Add | Subtract | Multiply | Divide | Coalesce, arguments) => {
            arguments.iter().map(computed_values).chain([Some(1)]).sum()
        }
        _ => None,
    }
}

fn computed(
    expression: &Expression,
    columns: &HashMap<ColumnId, Column>,
    rows: usize,
    counting: &dyn Fn(Operation, &[Expression]) -> Operation,
) -> Result<Column> {
    Ok(match expression {
        Expression::Column(column) => columns[column].clone(),
        Expression::Literal(value) => {
            let mut values = ScalarBuilder::default();
            (0..rows).for_each(|_| values.append(value));
            (values.finish(), kind_of(value))
        }
        Expression::Call(function, operands) => {
            let arguments = operands.iter().map(|it| computed(it, columns, rows, counting));
            let (mut arguments, kinds): (Vec<_>, Vec<_>) = arguments.collect::<Result<_>>()?;
            let mut operation = Operation::Call(function.clone());
            if operation.may_skip() {
                operation = counting(operation, operands);
                arguments.push(Arc::new(BooleanArray::from(vec![true; rows])));
            }
            (operation.apply(arguments, rows)?, kind_of_call(function, kinds.last().copied()))
        }
        _ => unreachable!("a plain summary has no other expression"),
    })
}

fn sorted_by(column: &ArrayRef, direction: Direction) -> Result<SortColumn> {
    Ok(SortColumn {
        values: Operation::SortKey.apply(vec![column.clone()], column.len())?,
        options: Some(SortOptions::new(direction == Direction::Descending, false)),
    })
}
