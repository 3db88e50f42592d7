//! Reads values from JSON texts in SQL. The functions have the names and the arguments of those in
//! the crate datafusion-functions-json: a text, and then a path of keys and positions. They return
//! NULL if the text is no JSON, or has no value of their type there.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

use arrow::array::{
    Array as _, ArrayRef, AsArray as _, BooleanArray, Float64Array, Int64Array, StringViewArray,
    UInt64Array,
};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Int64Type};
use datafusion::common::{Result, plan_err};
use datafusion::logical_expr::{
    ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use serde_json::value::RawValue;

/// The function that returns a value of any type, as text.
pub(crate) const ANY_VALUE: &str = "json_get";
/// The same for values that are only used as text.
pub(crate) const AS_TEXT: &str = "json_as_text";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Reading {
    Text,
    String,
    Int,
    Float,
    Bool,
    Json,
    Contains,
    Length,
}

const FUNCTIONS: [(&str, Reading); 9] = [
    (ANY_VALUE, Reading::Text),
    (AS_TEXT, Reading::Text),
    ("json_get_str", Reading::String),
    ("json_get_int", Reading::Int),
    ("json_get_float", Reading::Float),
    ("json_get_bool", Reading::Bool),
    ("json_get_json", Reading::Json),
    ("json_contains", Reading::Contains),
    ("json_length", Reading::Length),
];

/// All JSON functions.
pub(crate) fn functions() -> impl Iterator<Item = ScalarUDF> {
    FUNCTIONS.into_iter().map(|(name, reading)| {
        let signature = Signature::variadic_any(Volatility::Immutable);
        JsonFunction { name, reading, signature }.into()
    })
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct JsonFunction {
    name: &'static str,
    reading: Reading,
    signature: Signature,
}

impl ScalarUDFImpl for JsonFunction {
    fn name(&self) -> &str {
        self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        let fits = |(place, data_type): (usize, &DataType)| {
            data_type.is_string() || data_type.is_null() || (place > 0 && data_type.is_integer())
        };
        if !types.iter().enumerate().all(fits) {
            return plan_err!(
                "{0} takes a text, and then keys and positions: write {0}(body, 'items', 0)",
                self.name
            );
        }
        Ok(match self.reading {
            Reading::Text | Reading::String | Reading::Json => DataType::Utf8View,
            Reading::Int => DataType::Int64,
            Reading::Float => DataType::Float64,
            Reading::Bool | Reading::Contains => DataType::Boolean,
            Reading::Length => DataType::UInt64,
        })
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let uniform = |array: &ArrayRef| match array.data_type().is_integer() {
            true => cast(array, &DataType::Int64),
            false => cast(array, &DataType::Utf8View),
        };
        let arrays = ColumnarValue::values_to_arrays(&call.args)?;
        let arrays = arrays.iter().map(uniform).collect::<Result<Vec<_>, _>>()?;
        let found = arrays[0].as_string_view().iter().enumerate().map(|(row, json)| {
            let whole = serde_json::from_str::<&RawValue>(json?).ok()?.get();
            arrays[1..].iter().try_fold(whole, |json, steps| member(json, steps, row))
        });
        Ok(ColumnarValue::Array(read(self.reading, found)))
    }
}

/// The member of an object or a list that a row of `steps` names.
fn member<'a>(json: &'a str, steps: &ArrayRef, row: usize) -> Option<&'a str> {
    if steps.is_null(row) {
        return None;
    }
    let member = match steps.as_primitive_opt::<Int64Type>() {
        Some(positions) => *items(json)?.get(usize::try_from(positions.value(row)).ok()?)?,
        None => *entries(json)?.get(steps.as_string_view().value(row))?,
    };
    Some(member.get())
}

fn items(json: &str) -> Option<Vec<&RawValue>> {
    serde_json::from_str(json).ok()
}

fn entries(json: &str) -> Option<HashMap<String, &RawValue>> {
    serde_json::from_str(json).ok()
}

fn read<'a>(reading: Reading, found: impl Iterator<Item = Option<&'a str>>) -> ArrayRef {
    let string = |json: &str| serde_json::from_str::<String>(json).ok();
    let text = |json: &'a str| match json {
        "null" => None,
        _ if json.starts_with('"') => string(json).map(Cow::Owned),
        _ => Some(Cow::Borrowed(json)),
    };
    let length = |json: &str| {
        let length = items(json).map(|all| all.len()).or_else(|| Some(entries(json)?.len()));
        length.map(|length| length as u64)
    };
    match reading {
        Reading::Text => Arc::new(found.map(|json| text(json?)).collect::<StringViewArray>()),
        Reading::String => Arc::new(found.map(|json| string(json?)).collect::<StringViewArray>()),
        Reading::Int => {
            Arc::new(found.map(|json| json?.parse::<i64>().ok()).collect::<Int64Array>())
        }
        Reading::Float => {
            Arc::new(found.map(|json| json?.parse::<f64>().ok()).collect::<Float64Array>())
        }
        Reading::Bool => {
            Arc::new(found.map(|json| json?.parse::<bool>().ok()).collect::<BooleanArray>())
        }
        Reading::Json => Arc::new(found.collect::<StringViewArray>()),
        Reading::Contains => {
            Arc::new(found.map(|json| Some(json.is_some())).collect::<BooleanArray>())
        }
        Reading::Length => Arc::new(found.map(|json| length(json?)).collect::<UInt64Array>()),
    }
}
