//! Makes the logical plan of a statement: DataFusion plans it, and then each step gets the numbers
//! of mixed values and the checks of its sums.

use std::sync::Arc;

use datafusion::common::Result;
use datafusion::common::tree_node::Transformed;
use datafusion::logical_expr::{LogicalPlan, Union};
use datafusion::prelude::{SQLOptions, SessionContext};
use datafusion::sql::parser::Statement;

use crate::numbers::{self, Widening};
use crate::untyped::Untyped;
use crate::using_joins::{self, UsingPlanner};
use crate::{mixed_types, syntax};

/// Plans a statement on the tables of a context.
pub(crate) async fn plan(
    context: &SessionContext,
    statement: &Statement,
    widening: Widening,
) -> Result<LogicalPlan> {
    let mut statement = statement.clone();
    context.register_relation_planner(Arc::new(UsingPlanner::prepare(&mut statement)))?;
    if let Ok(plan) = context.state().statement_to_plan(statement.clone()).await {
        return finished(plan, None, widening);
    }
    // The planner refuses some valid statements. It accepts them in another form.
    syntax::replace_positions(&mut statement);
    let untyped = Untyped::prepare(context, &mut statement).await?;
    finished(context.state().statement_to_plan(statement).await?, Some(&untyped), widening)
}

/// The options that refuse a plan which changes anything.
pub(crate) fn only_reads() -> SQLOptions {
    SQLOptions::new().with_allow_ddl(false).with_allow_dml(false).with_allow_statements(false)
}

fn finished(
    plan: LogicalPlan,
    untyped: Option<&Untyped>,
    widening: Widening,
) -> Result<LogicalPlan> {
    let plan = plan.transform_up_with_subqueries(|step| Ok(using_joins::remove_marker(step)))?.data;

    // After a step has changed, the types of later ones may be outdated.
    let mut is_changed = false;
    let finish = |step: LogicalPlan| {
        let step = match untyped {
            Some(untyped) => untyped.restore(step)?,
            None => Transformed::no(step),
        };
        let step = step.transform_data(|step| mixed_types::convert(step, widening))?;
        is_changed |= step.transformed;
        let step = if is_changed { retyped(step.data)? } else { step.data };
        let step = numbers::check_sums(step, widening)?;
        is_changed |= step.transformed;
        Ok(Transformed::new_transformed(step.data, is_changed))
    };
    Ok(plan.transform_up_with_subqueries(finish)?.data)
}

fn retyped(step: LogicalPlan) -> Result<LogicalPlan> {
    match step {
        // `recompute_schema` keeps the types of a union.
        LogicalPlan::Union(union) => {
            Union::try_new_with_loose_types(union.inputs).map(LogicalPlan::Union)
        }
        other => other.recompute_schema(),
    }
}
