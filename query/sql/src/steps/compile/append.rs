//! Compiles the step `append`.

use datafusion::logical_expr::ident;
use needle_storage::model::Scalar;

use super::plan::{Input, Kind, Plan, Value, sorted};
use super::planner::{Planned, Planner};
use super::step::show;
use crate::rows::Rows;
use crate::steps::compute::{Operation, literal};
use crate::steps::pipeline::Pipeline;
use crate::steps::tree::{Appended, Function};

impl Planner<'_> {
    /// The rows of a table, and those of another query for the same time range.
    pub(super) fn append(&self, table: &Plan, appended: &Appended) -> Planned<Plan> {
        let Appended { filter, steps, columns } = appended;
        let pipeline = Pipeline { filter: self.prepared(filter), steps, ..self.pipeline.clone() };
        let planner = Planner::new(&pipeline, self.inputs);
        let first = self.aligned(table, appended)?;
        let second = planner.aligned(&planner.plan(steps, table.range)?, appended)?;
        self.doubts.borrow_mut().add(&planner.doubts.borrow());
        let rows = self.in_memory(first.schema(), [first.batches(), second.batches()].concat())?;
        let mut plan = Plan::of(Input::Computed(rows), table.range);
        for (place, (name, column)) in columns.iter().enumerate() {
            let kind = shown(table, name).map_or(Kind::Text, |value| value.kind);
            let value = Value::of(ident(place.to_string()), kind);
            plan.columns.insert(*column, value.clone());
            show(&mut plan, name, value);
        }
        Ok(plan)
    }

    /// The rows of a table as scalars and in order, with null in the columns that it lacks.
    fn aligned(&self, table: &Plan, appended: &Appended) -> Planned<Rows> {
        let columns = appended.columns.iter().enumerate().map(|(place, (name, _))| {
            let value = shown(table, name).map_or(literal(&Scalar::Null), |it| it.expr.clone());
            Operation::Call(Function::Coalesce).of(vec![value]).alias(place.to_string())
        });
        let order = [table.order.as_slice(), &table.member_order].concat();
        let rows = sorted(table.build(self.inputs.source)?, order)?;
        self.collect(rows.project(columns)?, table.is_local)
    }
}

fn shown<'p>(table: &'p Plan, name: &str) -> Option<&'p Value> {
    let column = table.shown.iter().find(|(other, _)| other.as_deref() == Some(name));
    column.map(|(_, value)| value)
}
