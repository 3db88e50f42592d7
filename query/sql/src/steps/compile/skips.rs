//! Compiles operations that take only values of some types, so that they count the other values.

use datafusion::logical_expr::{Expr, lit};

use super::plan::{Kind, Plan, Value};
use super::planner::{Planned, Planner};
use crate::skipped::{DURATION_TEXT, TIME_TEXT};
use crate::steps::compute::{Operation, Reading};
use crate::steps::tree::{ColumnId, Expression, Function, Part, Step};

impl Planner<'_> {
    /// The expression that applies an operation to the values of some operands.
    pub(super) fn checked<'e>(
        &self,
        plan: &Plan,
        operation: Operation,
        operands: impl IntoIterator<Item = &'e Expression>,
        mut values: Vec<Expr>,
    ) -> Expr {
        if !operation.may_skip() {
            return operation.of(values);
        }
        values.push(plan.guard.clone().unwrap_or(lit(true)));
        self.counting(operation, operands, &|column| plan.name_of(column)).of(values)
    }

    /// An operation that counts what it skips of some operands.
    pub(super) fn counting<'e>(
        &self,
        operation: Operation,
        operands: impl IntoIterator<Item = &'e Expression>,
        column_name: &dyn Fn(ColumnId) -> Option<String>,
    ) -> Operation {
        let names = Vec::from_iter(operands.into_iter().map(|it| name_of(it, column_name)));
        // A literal has no name, so its note is about the other operand.
        let first = names.iter().flatten().next().map_or(UNNAMED, String::as_str);
        let names = names.iter().map(|name| name.as_deref().unwrap_or(first).to_owned());
        let counter = self.inputs.source.skips.lock().counter(names.collect());
        Operation::Counted(Box::new(operation), Some(counter))
    }

    /// The values of an operand for a function over rows. It is read as numbers, unless an earlier
    /// run has found only durations or times in texts.
    pub(super) fn quantities(
        &self,
        plan: &Plan,
        operand: &Expression,
        value: Value,
        numbers: Reading,
    ) -> Value {
        let name = name_of(operand, &|column| plan.name_of(column));
        let reads = |reason| {
            self.inputs.source.skips.lock().reads_texts(name.as_deref().unwrap_or(UNNAMED), reason)
        };
        let (reading, kind) = match value.kind {
            _ if reads(DURATION_TEXT) => (Reading::Durations, Kind::Duration),
            _ if reads(TIME_TEXT) => (Reading::Times, Kind::Time),
            kind => (numbers, kind),
        };
        let expr = self.checked(plan, Operation::Quantity(reading), [operand], vec![value.expr]);
        Value { expr, kind, is_ordered: matches!(reading, Reading::Doubles) }
    }

    /// Compiles a value that counts only for the rows in which a condition holds.
    pub(super) fn guarded<T>(
        plan: &mut Plan,
        condition: Expr,
        compile: impl FnOnce(&mut Plan) -> Planned<T>,
    ) -> Planned<T> {
        let outer = plan.guard.clone();
        plan.guard = outer.clone().into_iter().chain([condition]).reduce(Expr::and);
        let compiled = compile(plan);
        plan.guard = outer;
        compiled
    }
}

/// Stands in a note for a value that no field or column has.
const UNNAMED: &str = "an expression";

/// The name of the first field or column in an expression.
fn name_of(
    expression: &Expression,
    column_name: &dyn Fn(ColumnId) -> Option<String>,
) -> Option<String> {
    let mut name = None;
    expression.visit(&mut |part| {
        name = name.take().or_else(|| match part {
            Part::Value(Expression::Stored(field)) => Some(field.name.clone()),
            Part::Value(Expression::Call(Function::Member(key), _)) => Some(key.clone()),
            Part::Value(Expression::Column(column)) => column_name(*column),
            _ => None,
        });
        name.is_none()
    });
    name
}

/// Whether an expression returns one of its arguments, which may be a text beside numbers.
pub(super) fn chooses_value(plan: &Plan, expression: &Expression) -> bool {
    match expression {
        Expression::Call(Function::Coalesce, _) | Expression::If(_) => true,
        Expression::Column(column) => plan.assignments.iter().any(|step| match step {
            Step::Set(set) => set.column == *column && chooses_value(plan, &set.value),
            _ => false,
        }),
        _ => false,
    }
}

/// Whether an expression has an operation that may skip a value.
pub(super) fn may_skip(expression: &Expression) -> bool {
    let mut found = false;
    expression.visit(&mut |part| {
        found |= matches!(part, Part::Value(Expression::If(_)))
            || matches!(part, Part::Value(Expression::Call(function, _)) if function.may_skip());
        !found
    });
    found
}
