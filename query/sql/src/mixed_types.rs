//! Lets a statement compute with a *mixed* value: an attribute that has numbers in some records and
//! text in others. Its column is text, and the metadata of the column marks it. So the mark follows
//! the value through aliases, subqueries and groups.
//!
//! The type rules of DataFusion decide each use. If an operation does not take the text as it is
//! but takes a number, it gets the number, and other values count as NULL. So do operations that
//! only order their operands. `ORDER BY` puts the numbers first, and then the texts.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use arrow::datatypes::{DataType, Field};
use datafusion::common::tree_node::{
    Transformed, TreeNode as _, TreeNodeRecursion, TreeNodeRewriter as _,
};
use datafusion::common::{DFSchema, Result, ScalarValue};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{
    BinaryExpr, Expr, ExprSchemable as _, LogicalPlan, Operator, SortExpr,
};
use datafusion::optimizer::analyzer::type_coercion::TypeCoercionRewriter;

use crate::json;
use crate::numbers::{self, NumberType, Widening};

/// Key in the metadata of a mixed column: whether its numbers are known to include doubles.
const MIXED_KEY: &str = "needle.mixed";

/// Key in the same metadata: the name of the column in its table.
const NAME_KEY: &str = "needle.mixed.name";

/// The metadata that marks a column of a table as mixed.
pub(crate) fn mark(name: &str, has_doubles: bool) -> HashMap<String, String> {
    let entries = [(MIXED_KEY, if has_doubles { "double" } else { "int" }), (NAME_KEY, name)];
    entries.map(|(key, value)| (key.to_owned(), value.to_owned())).into()
}

/// The mixed columns of tables that a plan reads as numbers. A sort does not, as it keeps texts.
pub(crate) fn read_as_numbers(plan: &LogicalPlan) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    _ = plan.apply_with_subqueries(|step| {
        let schema = merge_schema(&step.inputs());
        let mut note = |part: &Expr| {
            if numbers::is_in_text(part) && !matches!(step, LogicalPlan::Sort(_)) {
                let columns = part.column_refs().into_iter();
                let fields = columns.filter_map(|it| schema.qualified_field_from_column(it).ok());
                names.extend(fields.filter_map(|(_, it)| it.metadata().get(NAME_KEY).cloned()));
            }
            Ok(TreeNodeRecursion::Continue)
        };
        step.apply_expressions(|expression| expression.apply(&mut note))
    });
    names
}

/// Whether a column is marked as mixed.
pub(crate) fn is_marked(field: &Field) -> bool {
    field.metadata().contains_key(MIXED_KEY)
}

/// Converts the mixed values in one step of a plan where they are used as numbers.
pub(crate) fn convert(step: LogicalPlan, widening: Widening) -> Result<Transformed<LogicalPlan>> {
    let uses = Uses { schema: merge_schema(&step.inputs()), widening };
    let names = NamePreserver::new(&step);
    let is_sort = matches!(step, LogicalPlan::Sort(_));
    let step = step.map_expressions(|expression| {
        if uses.source_of(&expression).is_none() {
            return Ok(Transformed::no(expression));
        }
        let name = (!is_sort).then(|| names.save(&expression));
        let converted =
            expression.transform_up(|part| uses.converted(part).map(Transformed::yes))?;
        Ok(match name {
            Some(name) => converted.update_data(|converted| name.restore(converted)),
            None => converted,
        })
    })?;
    step.transform_data(|mut step| {
        let LogicalPlan::Sort(sort) = &mut step else { return Ok(Transformed::no(step)) };
        let is_changed = uses.order(&mut sort.expr);
        Ok(Transformed::new_transformed(step, is_changed))
    })
}

/// The uses of mixed values in the expressions of one step.
struct Uses {
    schema: DFSchema,
    widening: Widening,
}

impl Uses {
    /// An operation, with numbers in place of its mixed operands if it needs them.
    fn converted(&self, mut operation: Expr) -> Result<Expr> {
        let mut operands_max = usize::MAX;
        match &mut operation {
            Expr::OuterReferenceColumn(field, _) if self.marked(field).is_some() => {
                if field.data_type().is_null() {
                    *field = Arc::new(field.as_ref().clone().with_data_type(DataType::Utf8View));
                }
                return Ok(operation);
            }
            Expr::Alias(_)
            | Expr::Cast(_)
            | Expr::TryCast(_)
            | Expr::BinaryExpr(BinaryExpr { op: Operator::And | Operator::Or, .. }) => {
                return Ok(operation);
            }
            // WITHIN GROUP repeats its first argument as its order.
            Expr::AggregateFunction(call) if call.func.supports_within_group_clause() => {}
            Expr::AggregateFunction(call) => {
                self.order(&mut call.params.order_by);
                operands_max = call.params.args.len();
            }
            Expr::WindowFunction(call) => {
                if !call.params.window_frame.can_accept_multi_orderby() {
                    // A range of values needs exactly one key.
                    for key in &mut call.params.order_by {
                        key.expr = self.number_of(&key.expr).unwrap_or_else(|| key.expr.clone());
                    }
                }
                self.order(&mut call.params.order_by);
                operands_max = call.params.args.len();
            }
            _ => {}
        }
        let numeric = self.with_numbers(&operation, operands_max)?;
        let needs_numbers = |_: &Expr| orders(&operation) || !self.is_accepted(&operation);
        Ok(numeric.filter(needs_numbers).filter(|it| self.is_accepted(it)).unwrap_or(operation))
    }

    /// An operation with numbers in place of the mixed texts among its first operands, if any.
    fn with_numbers(&self, operation: &Expr, operands_max: usize) -> Result<Option<Expr>> {
        let all = operands(operation);
        let is_ordered = orders(operation);
        let is_exact = is_comparison(operation) && all.iter().any(|it| is_large_integer(it));
        let type_of = |operand: &&Expr| {
            let source = if is_ordered { self.value_of(operand) } else { self.source_of(operand) };
            let number_type = source.filter(|_| self.is_text(operand))?;
            Some(if is_exact { NumberType::Decimal } else { number_type })
        };
        let types: Vec<Option<NumberType>> = all.iter().take(operands_max).map(type_of).collect();
        if types.iter().all(Option::is_none) {
            return Ok(None);
        }
        let mut types = types.into_iter();
        let numeric = operation.clone().map_children(|operand| {
            Ok(Transformed::yes(match types.next().flatten() {
                Some(number_type) => numbers::in_text(operand, number_type),
                None => operand,
            }))
        });
        Ok(Some(numeric?.data))
    }

    /// Whether an operation takes its operands without turning a text into a number, or a number
    /// into a text.
    fn is_accepted(&self, operation: &Expr) -> bool {
        let are_numbers = |operation: &Expr| -> Vec<Option<bool>> {
            let types = operands(operation).into_iter().map(|it| it.get_type(&self.schema).ok());
            types.map(|it| it.filter(|it| !it.is_null()).map(|it| it.is_numeric())).collect()
        };
        let coerced = TypeCoercionRewriter::new(&self.schema).f_up(operation.clone());
        coerced.is_ok_and(|coerced| {
            let mut pairs = are_numbers(operation).into_iter().zip(are_numbers(&coerced.data));
            pairs.all(|(before, after)| before.is_none() || before == after)
        })
    }

    /// Sorts each mixed key by its numbers, and then by its texts. False if there is none.
    fn order(&self, keys: &mut Vec<SortExpr>) -> bool {
        let length = keys.len();
        let parts = |key: SortExpr| {
            let Some(number) = self.number_of(&key.expr) else { return vec![key] };
            let nulls = key.expr.clone().is_null().sort(!key.nulls_first, false);
            vec![nulls, number.sort(key.asc, false), key]
        };
        *keys = std::mem::take(keys).into_iter().flat_map(parts).collect();
        keys.len() > length
    }

    /// The number in a mixed value.
    fn number_of(&self, value: &Expr) -> Option<Expr> {
        let number_type = self.value_of(value).filter(|_| self.is_text(value))?;
        Some(numbers::in_text(value.clone(), number_type))
    }

    /// The type of the numbers, if an expression passes a mixed value on unchanged.
    fn value_of(&self, expression: &Expr) -> Option<NumberType> {
        let passes_on = match expression {
            Expr::Alias(_) | Expr::Case(_) => true,
            Expr::ScalarFunction(call) => ["coalesce", "nullif", "nvl"].contains(&call.name()),
            _ => false,
        };
        if passes_on {
            operands(expression).into_iter().filter_map(|operand| self.value_of(operand)).max()
        } else {
            self.own(expression)
        }
    }

    /// The type of the numbers, if an expression is computed from a mixed value.
    fn source_of(&self, expression: &Expr) -> Option<NumberType> {
        let mut widest = None;
        _ = expression.apply(|part| {
            widest = widest.max(self.own(part));
            Ok(TreeNodeRecursion::Continue)
        });
        widest
    }

    fn own(&self, expression: &Expr) -> Option<NumberType> {
        match expression {
            Expr::Column(column) => {
                self.marked(self.schema.qualified_field_from_column(column).ok()?.1)
            }
            Expr::OuterReferenceColumn(field, _) => self.marked(field),
            Expr::ScalarFunction(call) if call.name() == json::ANY_VALUE => {
                Some(self.number_type(false))
            }
            _ => None,
        }
    }

    fn marked(&self, field: &Field) -> Option<NumberType> {
        field.metadata().get(MIXED_KEY).map(|numbers| self.number_type(numbers == "double"))
    }

    fn number_type(&self, has_doubles: bool) -> NumberType {
        if has_doubles || self.widening.texts { NumberType::Double } else { NumberType::Int }
    }

    fn is_text(&self, expression: &Expr) -> bool {
        expression.get_type(&self.schema).is_ok_and(|data_type| data_type.is_string())
    }
}

fn operands(operation: &Expr) -> Vec<&Expr> {
    let mut all = Vec::new();
    _ = operation.apply_children(|operand| {
        all.push(operand);
        Ok(TreeNodeRecursion::Continue)
    });
    all
}

/// Whether an operation takes operands of any type and uses only their order.
fn orders(operation: &Expr) -> bool {
    use Operator::{Gt, GtEq, Lt, LtEq};
    let name = match operation {
        Expr::BinaryExpr(BinaryExpr { op: Lt | LtEq | Gt | GtEq, .. }) | Expr::Between(_) => {
            return true;
        }
        Expr::AggregateFunction(call) => call.func.name(),
        Expr::WindowFunction(call) => call.fun.name(),
        Expr::ScalarFunction(call) => call.name(),
        _ => return false,
    };
    ["min", "max", "least", "greatest"].contains(&name)
}

fn is_comparison(operation: &Expr) -> bool {
    match operation {
        Expr::BinaryExpr(BinaryExpr { op, .. }) => !op.is_numerical_operators(),
        other => matches!(other, Expr::Between(_) | Expr::InList(_)),
    }
}

/// Whether a literal is an integer that a double would round.
fn is_large_integer(expression: &Expr) -> bool {
    match expression {
        Expr::Literal(ScalarValue::Int64(Some(number)), _) => {
            number.unsigned_abs() >= 1 << f64::MANTISSA_DIGITS
        }
        other => matches!(other, Expr::Literal(ScalarValue::UInt64(_), _)),
    }
}
