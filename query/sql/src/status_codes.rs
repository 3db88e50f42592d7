//! Lets `status >= 500` test the status code of a span, as it does in the query language. The
//! column `status` of `spans` is a text, such as `error`, which no number equals.

use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{BinaryOperator, Expr, Ident, Select, TableFactor, Value};
use needle_storage::model::Signal;

use crate::statement::{plain_name, query_of, signal};
use crate::walk::{Part, walk};

/// The column of `spans` that such a comparison reads.
pub(crate) const STATUS_CODE: &str = "status as code";
pub(crate) const STATUS: &str = "status";

/// Replaces the `status` of a span by [`STATUS_CODE`] where it is compared with numbers.
pub(crate) fn replace(statement: &mut Statement) {
    let Some(query) = query_of(statement) else { return };
    // For each enclosing query and SELECT, its names for `spans`.
    let (mut scopes, mut is_shadowed) = (Vec::<Vec<Option<String>>>::new(), false);
    walk(query, &mut |part| match part {
        Part::Query(query) => {
            let mut tables = query.with.iter().flat_map(|with| &with.cte_tables);
            is_shadowed |= tables.any(|table| is_spans(&table.alias.name.value));
            scopes.push(Vec::new());
        }
        Part::Select(select) => scopes.push(names_of_spans(select)),
        Part::End => _ = scopes.pop(),
        Part::Expression(comparison) if !is_shadowed => {
            let (table, name) = match compared_with_numbers(comparison) {
                Some(Expr::Identifier(name)) => (None, name),
                Some(Expr::CompoundIdentifier(names)) => match names.as_mut_slice() {
                    [table, name] => (Some(plain_name(table)), name),
                    _ => return,
                },
                _ => return,
            };
            if plain_name(name) == STATUS && scopes.last().is_some_and(|it| it.contains(&table)) {
                *name = Ident::with_quote('"', STATUS_CODE);
            }
        }
        _ => {}
    });
}

fn is_spans(table: &str) -> bool {
    signal(table) == Some(Signal::Spans)
}

/// What can stand before the `status` of a span in a SELECT. `None` is no table at all.
fn names_of_spans(select: &Select) -> Vec<Option<String>> {
    let joined = select.from.iter().flat_map(|from| &from.joins).map(|join| &join.relation);
    let relations = select.from.iter().map(|from| &from.relation).chain(joined);
    let mut names: Vec<_> = relations
        .filter_map(|relation| match relation {
            TableFactor::Table { name, alias, .. } if is_spans(&name.to_string()) => {
                let alias = alias.as_ref().map(|alias| plain_name(&alias.name));
                Some(alias.or_else(|| Some(Signal::Spans.as_str().to_owned())))
            }
            _ => None,
        })
        .collect();
    if !names.is_empty() {
        names.push(None);
    }
    names
}

/// The operand of a comparison whose other operands are numbers.
fn compared_with_numbers(comparison: &mut Expr) -> Option<&mut Expr> {
    use BinaryOperator::{Eq, Gt, GtEq, Lt, LtEq, NotEq};
    let is_number =
        |it: &Expr| matches!(it, Expr::Value(value) if matches!(value.value, Value::Number(..)));
    match comparison {
        Expr::BinaryOp { left, op: Eq | NotEq | Lt | LtEq | Gt | GtEq, right } => {
            if is_number(right) { Some(left) } else { is_number(left).then_some(right) }
        }
        Expr::Between { expr, low, high, .. } if is_number(low) && is_number(high) => Some(expr),
        Expr::InList { expr, list, .. } if list.iter().all(is_number) => Some(expr),
        _ => None,
    }
}
