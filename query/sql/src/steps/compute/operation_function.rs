//! Makes an [`Operation`] a scalar function of DataFusion.
//!
//! All operations share one name. The last argument is the operation as JSON, so that another node
//! can run a plan that it receives.

use std::collections::HashMap;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, LazyLock};

use arrow::array::ArrayRef;
use arrow::datatypes::DataType;
use datafusion::common::{DataFusionError, Result, ScalarValue, internal_err};
use datafusion::logical_expr::{
    ColumnarValue, Expr, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility, lit,
};
use parking_lot::Mutex;

use super::arguments::{Argument, Arguments};
use super::compiled::Compiled;
use super::operation::Operation;
use crate::live_values::LiveValues;
use crate::operation_call;

impl Operation {
    /// The expression that applies it.
    pub(crate) fn of(self, mut arguments: Vec<Expr>) -> Expr {
        // The values of a relation have no JSON, and a plan with them stays on this node.
        arguments.push(lit(serde_json::to_string(&self).unwrap_or_default()));
        ScalarUDF::new_from_impl(OperationFunction::Planned(Arc::new(Compiled::of(self))))
            .call(arguments)
    }

    /// Applies it to some columns without a plan.
    pub(crate) fn apply(self, columns: Vec<ArrayRef>, rows: usize) -> Result<ArrayRef> {
        let columns = columns.iter().map(|array| Argument::of(array, false));
        let arguments = Arguments { columns: columns.collect(), memory: None };
        Compiled::of(self).apply(&arguments, rows)
    }
}

/// Two are equal if one is a clone of the other.
#[derive(Debug)]
pub(crate) enum OperationFunction {
    /// On the node that makes the plan.
    Planned(Arc<Compiled>),
    /// On another node: the operations of one task so far, by their JSON.
    Received(Mutex<HashMap<String, Arc<Compiled>>>),
}

impl OperationFunction {
    /// The function for a task of another node.
    pub(crate) fn of_worker() -> Arc<ScalarUDF> {
        Arc::new(OperationFunction::Received(Mutex::default()).into())
    }

    fn compiled(&self, json: Option<ColumnarValue>) -> Result<Arc<Compiled>> {
        match (self, json) {
            (OperationFunction::Planned(compiled), _) => Ok(compiled.clone()),
            (
                OperationFunction::Received(known),
                Some(ColumnarValue::Scalar(ScalarValue::Utf8(Some(json)))),
            ) => {
                let mut known = known.lock();
                if let Some(compiled) = known.get(&json) {
                    return Ok(compiled.clone());
                }
                let operation = serde_json::from_str(&json)
                    .map_err(|error| DataFusionError::External(error.into()))?;
                Ok(known.entry(json).or_insert(Arc::new(Compiled::of(operation))).clone())
            }
            _ => internal_err!("the last argument names no operation"),
        }
    }
}

impl PartialEq for OperationFunction {
    fn eq(&self, other: &OperationFunction) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for OperationFunction {}

impl Hash for OperationFunction {
    fn hash<H: Hasher>(&self, state: &mut H) {
        std::ptr::from_ref(self).hash(state);
    }
}

impl ScalarUDFImpl for OperationFunction {
    fn name(&self) -> &str {
        operation_call::NAME
    }

    /// The optimizer copies other functions into the filters after them (`push_down_filter`). A
    /// chain of `set a = a + a` would then double with each step.
    fn signature(&self) -> &Signature {
        static ANY: LazyLock<Signature> =
            LazyLock::new(|| Signature::variadic_any(Volatility::Volatile));
        &ANY
    }

    /// A plan that is received has the type of each function in it.
    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(self.compiled(None)?.return_type())
    }

    fn invoke_with_args(&self, mut call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let compiled = self.compiled(call.args.pop())?;
        let array = |argument: ColumnarValue| match argument {
            ColumnarValue::Array(array) => Ok((array, false)),
            ColumnarValue::Scalar(constant) => Ok((constant.to_array()?, true)),
        };
        let arrays = call.args.into_iter().map(array).collect::<Result<Vec<_>>>()?;
        let columns = arrays.iter().map(|(array, is_one)| Argument::of(array, *is_one)).collect();
        let arguments =
            Arguments { columns, memory: LiveValues::reservation(&call.config_options) };
        let made = compiled.apply(&arguments, call.number_rows)?;
        drop(arguments);
        drop(arrays);
        LiveValues::charge(&call.config_options, &made)?;
        Ok(ColumnarValue::Array(made))
    }
}
