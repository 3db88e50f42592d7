//! Recognises the operations of steps in a plan. All are calls of one function, whose last argument
//! is the operation as JSON.

use datafusion::common::ScalarValue;
use datafusion::physical_expr::ScalarFunctionExpr;
use datafusion::physical_expr::expressions::Literal;

/// The name of the function.
pub(crate) const NAME: &str = "needle_operation";

/// Whether a call is an operation whose results depend only on its arguments. One with values of
/// its own, such as those of a relation, has no JSON.
pub(crate) fn is_pure(call: &ScalarFunctionExpr) -> bool {
    let last = call.args().last().and_then(|argument| argument.downcast_ref::<Literal>());
    let json = last.map(Literal::value).and_then(ScalarValue::try_as_str).flatten();
    call.name() == NAME && json.is_some_and(|json| !json.is_empty())
}
