//! Keeps integers exact for as long as they fit into 64 bits.
//!
//! A plan fixes its types before it reads a row. So a statement first runs with integers. If a sum
//! overflows, or a mixed value has a fraction in a text, it runs again with doubles there.

use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray as _, Decimal128Array, Float64Array, Int64Array};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Float64Type};
use datafusion::common::tree_node::Transformed;
use datafusion::common::{Column, DFSchema, DataFusionError, Result};
use datafusion::logical_expr::{
    self, Aggregate, ColumnarValue, Expr, ExprSchemable as _, LogicalPlan, Projection,
    ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility, Window, ident,
};
use needle_storage::model::Number;

use crate::error::SqlError;

const SUM_OVERFLOWS: &str = "a sum does not fit into 64 bits: cast its values to DOUBLE";
const TEXT_IS_DOUBLE: &str = "a number in a text is no 64-bit integer: cast it to DOUBLE";
const DECIMAL: DataType = DataType::Decimal128(38, 0);

/// Which integers of a statement are computed as doubles.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Widening {
    pub(crate) sums: bool,
    /// The numbers in mixed values.
    pub(crate) texts: bool,
}

impl Widening {
    /// The widening that avoids an error; none if the error has another cause.
    pub(crate) fn after(self, error: &SqlError) -> Option<Widening> {
        let SqlError::Invalid { message, .. } = error else { return None };
        match message.as_str() {
            SUM_OVERFLOWS if !self.sums => Some(Widening { sums: true, ..self }),
            TEXT_IS_DOUBLE if !self.texts => Some(Widening { texts: true, ..self }),
            _ => None,
        }
    }
}

/// The type of the numbers in a text, from the narrowest to the widest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum NumberType {
    Int,
    Double,
    /// Without the fraction, for comparisons with integers that a double would round.
    Decimal,
}

/// The number that a text is, or NULL.
pub(crate) fn in_text(text: Expr, number_type: NumberType) -> Expr {
    function(Operation::Parse(number_type)).call(vec![text])
}

/// Whether an expression is the result of [`in_text`].
pub(crate) fn is_in_text(expression: &Expr) -> bool {
    matches!(expression, Expr::ScalarFunction(call) if call.name().ends_with("_in_text"))
}

/// The functions that other nodes need to run a part of a plan.
pub(crate) fn functions() -> impl Iterator<Item = ScalarUDF> {
    let parsers = [NumberType::Int, NumberType::Double, NumberType::Decimal].map(Operation::Parse);
    parsers.into_iter().chain([Operation::CheckSum]).map(function)
}

/// Checks the sums of integers in one step of a plan. DataFusion's `sum` wraps around
/// (`add_wrapping` in datafusion-functions-aggregate, sum.rs), so a sum of doubles runs beside it.
pub(crate) fn check_sums(
    step: LogicalPlan,
    widening: Widening,
) -> Result<Transformed<LogicalPlan>> {
    let (input, calls) = match &step {
        LogicalPlan::Aggregate(step) => (&step.input, &step.aggr_expr),
        LogicalPlan::Window(step) => (&step.input, &step.window_expr),
        _ => return Ok(Transformed::no(step)),
    };
    let mut shown: Vec<Expr> = step.schema().columns().into_iter().map(Expr::Column).collect();
    let (first, mut all) = (shown.len() - calls.len(), calls.clone());
    for (place, call) in (first..).zip(calls) {
        let Some(wide) = wide_sum(call, input.schema()) else { continue };
        let column = Column::from(step.schema().qualified_field(place));
        let name = format!("wide {}", column.name);
        all.push(wide.alias(&name));
        let wide = logical_expr::cast(ident(name), DataType::Float64);
        let checked =
            || function(Operation::CheckSum).call(vec![shown[place].clone(), wide.clone()]);
        let sum = if widening.sums { wide } else { checked() };
        shown[place] = sum.alias_qualified(column.relation, column.name);
    }
    if all.len() == calls.len() {
        return Ok(Transformed::no(step));
    }
    let both = match &step {
        LogicalPlan::Aggregate(step) => {
            LogicalPlan::Aggregate(Aggregate::try_new(input.clone(), step.group_expr.clone(), all)?)
        }
        _ => LogicalPlan::Window(Window::try_new(all, input.clone())?),
    };
    Ok(Transformed::yes(LogicalPlan::Projection(Projection::try_new(shown, Arc::new(both))?)))
}

/// The same sum in a type that does not overflow, if the call is a sum of 64-bit integers.
fn wide_sum(call: &Expr, schema: &DFSchema) -> Option<Expr> {
    let mut call = call.clone().unalias_nested().data;
    let (arguments, is_distinct) = match &mut call {
        Expr::AggregateFunction(sum) if sum.func.name() == "sum" => {
            (&mut sum.params.args, sum.params.distinct)
        }
        Expr::WindowFunction(sum) if sum.fun.name() == "sum" => {
            (&mut sum.params.args, sum.params.distinct)
        }
        _ => return None,
    };
    let [value] = arguments.as_mut_slice() else { return None };
    if !matches!(value.get_type(schema), Ok(DataType::Int64 | DataType::UInt64)) {
        return None;
    }
    // Different integers may be the same double.
    *value =
        logical_expr::cast(value.clone(), if is_distinct { DECIMAL } else { DataType::Float64 });
    Some(call)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Operation {
    Parse(NumberType),
    /// Returns a sum of integers, or fails if it differs from the sum of doubles by an overflow.
    CheckSum,
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct NumberFunction(Operation, Signature);

fn function(operation: Operation) -> ScalarUDF {
    NumberFunction(operation, Signature::variadic_any(Volatility::Immutable)).into()
}

impl ScalarUDFImpl for NumberFunction {
    fn name(&self) -> &str {
        match self.0 {
            Operation::Parse(NumberType::Int) => "integer_in_text",
            Operation::Parse(NumberType::Double) => "double_in_text",
            Operation::Parse(NumberType::Decimal) => "decimal_in_text",
            Operation::CheckSum => "checked_sum",
        }
    }

    fn signature(&self) -> &Signature {
        &self.1
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        Ok(match self.0 {
            Operation::Parse(NumberType::Int) => DataType::Int64,
            Operation::Parse(NumberType::Double) => DataType::Float64,
            Operation::Parse(NumberType::Decimal) => DECIMAL,
            Operation::CheckSum => types[0].clone(),
        })
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let arrays = ColumnarValue::values_to_arrays(&call.args)?;
        let result = match self.0 {
            Operation::Parse(number_type) => parsed(&arrays[0], number_type),
            Operation::CheckSum => checked(&arrays[0], &arrays[1]),
        };
        result.map(ColumnarValue::Array)
    }
}

fn parsed(texts: &ArrayRef, number_type: NumberType) -> Result<ArrayRef> {
    let texts = cast(texts, &DataType::Utf8View)?;
    let texts = texts.as_string_view().iter();
    let double = |text: &str| Number::parse(text).map(Number::as_f64);
    let integer = |text: Option<&str>| match text.and_then(Number::parse) {
        Some(Number::Double(_)) => Err(DataFusionError::Execution(TEXT_IS_DOUBLE.to_owned())),
        Some(Number::Int(number)) => Ok(Some(number)),
        None => Ok(None),
    };
    let decimal = |text: &str| text.parse().ok().or_else(|| Some(double(text)? as i128));
    Ok(match number_type {
        NumberType::Int => Arc::new(texts.map(integer).collect::<Result<Int64Array>>()?),
        NumberType::Double => Arc::new(texts.map(|text| double(text?)).collect::<Float64Array>()),
        NumberType::Decimal => {
            let numbers: Decimal128Array = texts.map(|text| decimal(text?)).collect();
            Arc::new(numbers.with_data_type(DECIMAL))
        }
    })
}

fn checked(sums: &ArrayRef, wide: &ArrayRef) -> Result<ArrayRef> {
    // An overflow changes a sum by a multiple of 2^64, which is far more than any rounding.
    const DIFFERENCE_MAX: f64 = i64::MAX as f64;
    let narrow = cast(sums, &DataType::Float64)?;
    let pairs = narrow.as_primitive::<Float64Type>().iter().zip(wide.as_primitive::<Float64Type>());
    if pairs.filter_map(|(narrow, wide)| Some(narrow? - wide?)).any(|it| it.abs() > DIFFERENCE_MAX)
    {
        return Err(DataFusionError::Execution(SUM_OVERFLOWS.to_owned()));
    }
    Ok(sums.clone())
}
