//! Visits the parts of a statement. Each type of visitor compiles the traversal of sqlparser's
//! whole syntax tree again, so all passes share this one.

use std::convert::Infallible;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    Expr, Query, Select, Statement, TableFactor, Value, VisitMut, VisitorMut,
};

/// A part of a statement. An expression is visited after its operands, the others before their
/// parts.
pub(crate) enum Part<'a> {
    Statement,
    Query(&'a mut Query),
    Select(&'a mut Select),
    /// The end of a query or a SELECT.
    End,
    Table,
    /// An expression before its operands.
    ExpressionStart(&'a mut Expr),
    Expression(&'a mut Expr),
}

/// Calls `visit` for `root` and each of its parts.
pub(crate) fn walk(root: &mut impl VisitMut, visit: &mut dyn FnMut(Part<'_>)) {
    let ControlFlow::Continue(()) = root.visit(&mut Walker(visit));
}

/// Leaves NULL in the place of an expression.
pub(crate) fn take(expression: &mut Expr) -> Expr {
    std::mem::replace(expression, Expr::value(Value::Null))
}

struct Walker<'a>(&'a mut dyn FnMut(Part<'_>));

impl Walker<'_> {
    fn call(&mut self, part: Part<'_>) -> ControlFlow<Infallible> {
        self.0(part);
        ControlFlow::Continue(())
    }
}

impl VisitorMut for Walker<'_> {
    type Break = Infallible;

    fn pre_visit_statement(&mut self, _: &mut Statement) -> ControlFlow<Infallible> {
        self.call(Part::Statement)
    }

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<Infallible> {
        self.call(Part::Query(query))
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<Infallible> {
        self.call(Part::Select(select))
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<Infallible> {
        self.call(Part::End)
    }

    fn post_visit_select(&mut self, _: &mut Select) -> ControlFlow<Infallible> {
        self.call(Part::End)
    }

    fn pre_visit_table_factor(&mut self, _: &mut TableFactor) -> ControlFlow<Infallible> {
        self.call(Part::Table)
    }

    fn pre_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<Infallible> {
        self.call(Part::ExpressionStart(expression))
    }

    fn post_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<Infallible> {
        self.call(Part::Expression(expression))
    }
}
