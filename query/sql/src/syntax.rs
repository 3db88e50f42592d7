//! Rewrites syntax that the planner of DataFusion does not support.

use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, Expr, Function, FunctionArg, FunctionArgExpr, FunctionArgumentList,
    FunctionArguments, Ident, ObjectName, OrderByKind, SelectItem, SetExpr, Value,
};

use crate::json;
use crate::statement::{DISTINCT_FROM, query_of};
use crate::walk::{Part, take, walk};

/// Replaces the operators of [`DISTINCT_FROM`] by what they stand for.
pub(crate) fn restore_distinct_from(statement: &mut Statement) {
    let Some(query) = query_of(statement) else { return };
    walk(query, &mut |part| {
        let Part::Expression(whole) = part else { return };
        let Expr::BinaryOp { left, op: BinaryOperator::Custom(words), right } = whole else {
            return;
        };
        let restored = match DISTINCT_FROM.iter().position(|known| known == words) {
            Some(0) => Expr::IsDistinctFrom,
            Some(_) => Expr::IsNotDistinctFrom,
            None => return,
        };
        *whole = restored(take(left).into(), take(right).into());
    });
}

/// Replaces `a -> 'k'` and `a ->> 'k'` by JSON functions.
///
/// The generic dialect of sqlparser binds these operators less than comparisons (`PgOther` in its
/// dialect/mod.rs), and reads `a ->> 'k' = 'v'` as `a ->> ('k' = 'v')`. So the function takes the
/// two operands next to the arrow, and the operators around them are joined again.
pub(crate) fn replace_arrows(statement: &mut Statement) {
    let Some(query) = query_of(statement) else { return };
    walk(query, &mut |part| {
        let Part::Expression(whole) = part else { return };
        let Expr::BinaryOp { left, op, right } = whole else { return };
        let name = match op {
            BinaryOperator::Arrow => json::ANY_VALUE,
            BinaryOperator::LongArrow => json::AS_TEXT,
            _ => return,
        };
        let (mut left, mut right) = (take(left), take(right));
        let (text, key) = (last_operand(&mut left), first_operand(&mut right));
        *text = call(name, [take(text), take(key)]);
        *key = left;
        *whole = right;
    });
}

fn first_operand(mut expression: &mut Expr) -> &mut Expr {
    loop {
        expression = match expression {
            Expr::BinaryOp { left: first, .. }
            | Expr::IsNull(first)
            | Expr::IsNotNull(first)
            | Expr::InList { expr: first, .. }
            | Expr::InSubquery { expr: first, .. }
            | Expr::Between { expr: first, .. }
            | Expr::Like { expr: first, .. }
            | Expr::ILike { expr: first, .. }
            | Expr::SimilarTo { expr: first, .. } => first,
            other => return other,
        };
    }
}

fn last_operand(mut expression: &mut Expr) -> &mut Expr {
    loop {
        expression = match expression {
            Expr::BinaryOp { right: last, .. }
            | Expr::Between { high: last, .. }
            | Expr::Like { pattern: last, .. }
            | Expr::ILike { pattern: last, .. } => last,
            other => return other,
        };
    }
}

/// The call of a function.
pub(crate) fn call<const N: usize>(name: &str, arguments: [Expr; N]) -> Expr {
    let args = arguments.map(|value| FunctionArg::Unnamed(FunctionArgExpr::Expr(value))).into();
    let list = FunctionArgumentList { duplicate_treatment: None, args, clauses: Vec::new() };
    Expr::Function(Function {
        name: ObjectName::from(vec![Ident::new(name)]),
        uses_odbc_syntax: false,
        parameters: FunctionArguments::None,
        args: FunctionArguments::List(list),
        filter: None,
        null_treatment: None,
        over: None,
        within_group: Vec::new(),
    })
}

/// Replaces `ORDER BY 2` by the expression in that place. DataFusion 55 refuses the number if the
/// expression computes with aggregate functions and has no alias.
pub(crate) fn replace_positions(statement: &mut Statement) {
    let Some(query) = query_of(statement) else { return };
    walk(query, &mut |part| {
        let Part::Query(query) = part else { return };
        let SetExpr::Select(select) = query.body.as_ref() else { return };
        let Some(OrderByKind::Expressions(keys)) = query.order_by.as_mut().map(|by| &mut by.kind)
        else {
            return;
        };
        for key in keys {
            if let Some(shown) = shown_at(&key.expr, &select.projection) {
                key.expr = shown.clone();
            }
        }
    });
}

/// The expression without an alias that a number refers to.
fn shown_at<'a>(position: &Expr, shown: &'a [SelectItem]) -> Option<&'a Expr> {
    let Expr::Value(position) = position else { return None };
    let Value::Number(digits, _) = &position.value else { return None };
    let (item, before) = shown.get(..digits.parse().ok()?)?.split_last()?;
    let is_one_column = |item: &SelectItem| {
        matches!(item, SelectItem::UnnamedExpr(_) | SelectItem::ExprWithAlias { .. })
    };
    match item {
        SelectItem::UnnamedExpr(Expr::Value(_)) => None,
        SelectItem::UnnamedExpr(expression) if before.iter().all(is_one_column) => Some(expression),
        _ => None,
    }
}
