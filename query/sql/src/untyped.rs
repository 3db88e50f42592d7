//! Gets a statement with mixed values past the planner. The planner refuses `text + 1` before
//! [`crate::mixed_types`] can convert the text, but it accepts a value without a type nearly
//! anywhere. So it sees tables whose mixed columns have no type, and the plan gets the real ones.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Schema};
use datafusion::catalog::TableProvider;
use datafusion::common::tree_node::{Transformed, TreeNode as _};
use datafusion::common::{Result, plan_err};
use datafusion::datasource::empty::EmptyTable;
use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{
    ColumnarValue, Expr, LogicalPlan, LogicalPlanBuilder, ScalarFunctionArgs, ScalarUDFImpl,
    Signature, Volatility,
};
use datafusion::prelude::SessionContext;
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{self, FunctionArg, FunctionArgExpr, FunctionArguments};
use needle_storage::model::Signal;

use crate::statement::query_of;
use crate::walk::{Part, take, walk};
use crate::{mixed_types, syntax};

/// The tables that the planner does not see.
pub(crate) struct Untyped(Vec<Replaced>);

struct Replaced {
    name: &'static str,
    table: Arc<dyn TableProvider>,
    untyped: Arc<EmptyTable>,
}

impl Untyped {
    /// Replaces the tables of a context that have mixed columns.
    pub(crate) async fn prepare(
        context: &SessionContext,
        statement: &mut Statement,
    ) -> Result<Untyped> {
        let mut replaced = Vec::new();
        for name in Signal::ALL.map(Signal::as_str) {
            let table = context.table_provider(name).await?;
            let Some(schema) = without_types(&table.schema()) else { continue };
            let untyped = Arc::new(EmptyTable::new(Arc::new(schema)));
            context.deregister_table(name)?;
            context.register_table(name, untyped.clone())?;
            replaced.push(Replaced { name, table, untyped });
        }
        if !replaced.is_empty() {
            context.register_udf(AsNumber(Signature::any(1, Volatility::Immutable)).into());
            wrap_arguments(context, statement);
        }
        Ok(Untyped(replaced))
    }

    /// Undoes that in one step of the plan.
    pub(crate) fn restore(&self, step: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
        let LogicalPlan::TableScan(scan) = &step else { return unwrap_arguments(step) };
        let is_scanned = |one: &&Replaced| {
            scan.table_name.table() == one.name && scan.source.schema() == one.untyped.schema()
        };
        let Some(one) = self.0.iter().find(is_scanned) else { return Ok(Transformed::no(step)) };
        let source = provider_as_source(one.table.clone());
        LogicalPlanBuilder::scan(scan.table_name.clone(), source, None)?
            .build()
            .map(Transformed::yes)
    }
}

/// None if the schema has no mixed column.
fn without_types(schema: &Schema) -> Option<Schema> {
    let fields = schema.fields().iter().map(|field| match field.as_ref().clone() {
        field if mixed_types::is_marked(&field) => field.with_data_type(DataType::Null),
        field => field,
    });
    let fields: Vec<Field> = fields.collect();
    fields.iter().any(mixed_types::is_marked).then(|| Schema::new(fields))
}

/// Some aggregate functions, such as `sum`, refuse a value without a type. They see a number.
fn wrap_arguments(context: &SessionContext, statement: &mut Statement) {
    let (state, Some(query)) = (context.state(), query_of(statement)) else { return };
    walk(query, &mut |part| {
        let Part::Expression(ast::Expr::Function(call)) = part else { return };
        let function = state.aggregate_functions().get(&call.name.to_string().to_lowercase());
        if function.is_none_or(|function| function.return_type(&[DataType::Null]).is_ok()) {
            return;
        }
        let value = match (call.within_group.first_mut(), &mut call.args) {
            (Some(key), _) => &mut key.expr,
            (None, FunctionArguments::List(list)) => match list.args.first_mut() {
                Some(FunctionArg::Unnamed(FunctionArgExpr::Expr(value))) => value,
                _ => return,
            },
            _ => return,
        };
        *value = syntax::call(AsNumber::NAME, [take(value)]);
    });
}

fn unwrap_arguments(step: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    let names = NamePreserver::new(&step);
    step.map_expressions(|expression| {
        let name = names.save(&expression);
        let unwrapped = expression.transform_up(|part| match part {
            Expr::ScalarFunction(mut call) if call.name() == AsNumber::NAME => {
                Ok(Transformed::yes(call.args.pop().unwrap_or_default()))
            }
            other => Ok(Transformed::no(other)),
        })?;
        Ok(unwrapped.update_data(|expression| name.restore(expression)))
    })
}

/// Its argument, which is a number if it has no type. It does not show in the name of a column.
#[derive(Debug, PartialEq, Eq, Hash)]
struct AsNumber(Signature);

impl AsNumber {
    const NAME: &'static str = "untyped_as_number";
}

impl ScalarUDFImpl for AsNumber {
    fn name(&self) -> &str {
        AsNumber::NAME
    }

    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        Ok(arguments.iter().map(|argument| argument.schema_name().to_string()).collect())
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        Ok(if types[0].is_null() { DataType::Float64 } else { types[0].clone() })
    }

    fn invoke_with_args(&self, _: ScalarFunctionArgs) -> Result<ColumnarValue> {
        plan_err!("{} is not supported: remove it", AsNumber::NAME)
    }
}
