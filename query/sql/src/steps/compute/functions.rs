//! Computes the functions that a query calls by name.

use std::collections::HashMap;
use std::sync::OnceLock;

use arrow::array::ArrayRef;
use datafusion::common::{DataFusionError, Result};
use needle_storage::model::{Number, Scalar, ScalarBuilder, Unit, Value, Within};
use needle_storage::predicate::byte_count;
use regex::Regex;
use serde_json::value::RawValue;

use super::arguments::{Arguments, MadeBytes};
use super::arithmetic::{calculate, of_number};
use super::text_format::member;
use super::{labels, template_functions, text_functions};
use crate::error_group::ErrorText;
use crate::limits::COMPUTED_BYTES_MAX;
use crate::steps::tree::Function;

/// The regular expression of an operation, which is compiled when it is first needed.
#[derive(Debug, Default)]
pub(super) struct LazyRegex(OnceLock<Regex>);

impl LazyRegex {
    pub(super) fn get(&self, pattern: &str) -> Result<&Regex> {
        if let Some(regex) = self.0.get() {
            return Ok(regex);
        }
        let regex = Regex::new(pattern).map_err(|error| DataFusionError::External(error.into()))?;
        Ok(self.0.get_or_init(|| regex))
    }
}

/// Computes a function for one row.
pub(super) fn call<'a>(
    function: &Function,
    regex: &LazyRegex,
    arguments: &'a Arguments<'a>,
    row: usize,
    made: &mut MadeBytes<'_>,
) -> Result<Option<Scalar<'a>>> {
    use Function::*;
    if let Member(name) = function {
        let fields = &arguments.columns[0];
        let bytes = fields.values.bytes(fields.index(row));
        return Ok(Some(member(bytes, name, COMPUTED_BYTES_MAX)));
    }
    let first = arguments.get(0, row);
    let second = arguments.second(row);
    let text = |text: String| Scalar::Text(text.into());
    Ok(match function {
        Add | Subtract | Multiply | Divide | Remainder => {
            second.and_then(|second| calculate(function, &first, &second))
        }
        Abs | Round | Floor | Log2 => of_number(function, &first, second.as_ref()),
        Power => first
            .number()
            .zip(second.and_then(|it| it.number()))
            .map(|(base, power)| Unit::None.of(Number::Double(base.as_f64().powf(power.as_f64())))),
        Coalesce => arguments.all(row).find(|value| *value != Scalar::Null),
        Concat => {
            let mut joined = String::new();
            for value in arguments.all(row) {
                let Some(part) = value.text() else { return Ok(None) };
                made.add(part.len())?;
                joined += &part;
            }
            Some(text(joined))
        }
        Lower => first.text().map(|value| text(value.to_lowercase())),
        Upper => first.text().map(|value| text(value.to_uppercase())),
        UrlDecode => first.text().map(|value| text(text_functions::url_decoded(&value))),
        Length => first.text().and_then(|value| value.len().try_into().ok()).map(Scalar::int),
        Replace(pattern) => match first.text().zip(second.as_ref().and_then(Scalar::text)) {
            Some((value, by)) => {
                let regex = regex.get(pattern)?;
                let result = text_functions::replace(regex, &value, &by, |it| made.expect(it))?;
                made.add(result.len())?;
                Some(text(result))
            }
            None => None,
        },
        Duration => text_functions::duration(&first),
        Bytes => first.text().and_then(|value| byte_count(&value)),
        Subnet => first
            .text()
            .zip(second.and_then(|bits| bits.number()))
            .and_then(|(address, bits)| text_functions::subnet(&address, bits))
            .map(text),
        ErrorGroup => {
            let parts: [_; ErrorText::PARTS] = std::array::from_fn(|at| arguments.get(at, row));
            let parts = parts.each_ref().map(|part| part.text().unwrap_or_default());
            let group = ErrorText::of(parts.each_ref().map(AsRef::as_ref)).group();
            made.add(group.len())?;
            Some(text(group))
        }
        _ => return of_labels(function, arguments, row, made),
    })
}

/// The functions for the languages of other tools.
fn of_labels<'a>(
    function: &Function,
    arguments: &'a Arguments<'a>,
    row: usize,
    made: &mut MadeBytes<'_>,
) -> Result<Option<Scalar<'a>>> {
    let first = arguments.get(0, row);
    let second = arguments.second(row).unwrap_or_default();
    let texts = first.text().zip(second.text());
    Ok(match function {
        Function::MemberNamed => texts.and_then(|(json, name)| {
            let members = labels::members(&json);
            members.iter().find(|(key, _)| *key == name).map(|(_, value)| Scalar::of_value(value))
        }),
        Function::ValuesWithin(within) => {
            let Some((json, key)) = texts else { return Ok(None) };
            made.add(json.len())?;
            let values = values_within(*within, &json, &key);
            (!values.is_empty()).then(|| Scalar::of_value(&Value::Array(values)))
        }
        Function::FirstWithin(within, predicate) => texts.and_then(|(json, key)| {
            let parts: Vec<&RawValue> = serde_json::from_str(&json).ok()?;
            let mut parts =
                parts.iter().filter(|part| predicate.0.matches_part(*within, part.get()));
            parts.find_map(|part| {
                values_within(*within, part.get(), &key).first().map(Scalar::of_value)
            })
        }),
        Function::Type => type_name(&first).map(|name| Scalar::Text(name.into())),
        Function::Convert => {
            texts.and_then(|(text, unit)| labels::convert(&text, &unit)).map(Scalar::double)
        }
        Function::Fits => texts.map(|(line, pattern)| Scalar::Bool(labels::fits(&line, &pattern))),
        Function::TemplateCall => {
            let values = Vec::from_iter(arguments.all(row).skip(1));
            let result = first.text().and_then(|name| template_functions::call(&name, &values));
            if let Some(Scalar::Text(text)) = &result {
                made.add(text.len())?;
            }
            result
        }
        Function::Labels => {
            let json = labels::object(&labels::merged(arguments.all(row)));
            made.add(json.len())?;
            Some(Scalar::Json(json.into()))
        }
        Function::Fail => match first.text() {
            Some(message) => return Err(DataFusionError::Execution(message.into_owned())),
            None => None,
        },
        _ => None,
    })
}

/// The values of a key in some events or links. A list counts as its members.
fn values_within(within: Within, json: &str, key: &str) -> Vec<Value> {
    let mut values = Vec::new();
    within.for_each_entry(json, &mut |name, value| match value {
        _ if name != key => {}
        Value::Array(members) => values.extend(members.iter().cloned()),
        _ => values.push(value.clone()),
    });
    values
}

/// Computes the labels of the stream of each row. The rows of a batch have few streams.
pub(super) fn stream_labels(
    arguments: &Arguments<'_>,
    rows: std::ops::Range<usize>,
) -> Result<ArrayRef> {
    let mut values = ScalarBuilder::default();
    let mut made = MadeBytes::new(arguments);
    let mut known: HashMap<_, String, ahash::RandomState> = HashMap::default();
    for row in rows {
        let stream = [0, 1].map(|argument| match arguments.get(argument, row) {
            Scalar::Text(text) | Scalar::Json(text) => text,
            _ => "".into(),
        });
        let json = known.entry(stream).or_insert_with_key(|[service, resource]| {
            labels::object(&labels::stream_labels(service, &labels::members(resource)))
        });
        made.add(json.len())?;
        values.append(&Scalar::Json(json.as_str().into()));
    }
    Ok(values.finish())
}

fn type_name(value: &Scalar<'_>) -> Option<&'static str> {
    Some(match value {
        Scalar::Null => return None,
        Scalar::Bool(_) => "bool",
        Scalar::Number(_) => "number",
        Scalar::Text(_) => "text",
        Scalar::Time(_) => "time",
        Scalar::Duration(_) => "duration",
        Scalar::Json(json) if json.starts_with('[') => "list",
        Scalar::Json(_) => "object",
    })
}
