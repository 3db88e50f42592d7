//! Parses `AnyValue`, `KeyValue` lists and other objects of OTLP/JSON.
//!
//! Fields come in any order and any may be `null`. An object is therefore first split into its
//! fields as raw slices of the body, and the caller then parses each slice by its type. Keys are
//! accepted in lowerCamelCase, as the specification requires, and in snake_case, which several
//! clients send.

use std::borrow::Cow;
use std::fmt;

use base64::Engine as _;
use base64::alphabet;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use needle_storage::model::{Attributes, Value};
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use super::json_scalar::Scalar;
use super::{DecodeBudget, DecodeError};
use crate::parse_warnings::{ParseWarnings, count};

/// An error that rejects one record, or the whole request.
#[derive(Debug)]
pub(super) enum JsonError {
    Record(String),
    Request(DecodeError),
}

impl JsonError {
    /// The error for a fault outside of all records.
    pub(super) fn of_request(self) -> DecodeError {
        match self {
            JsonError::Record(reason) => DecodeError::Json(reason),
            JsonError::Request(error) => error,
        }
    }
}

impl From<String> for JsonError {
    fn from(reason: String) -> Self {
        JsonError::Record(reason)
    }
}

impl From<DecodeError> for JsonError {
    fn from(error: DecodeError) -> Self {
        JsonError::Request(error)
    }
}

impl From<serde_json::Error> for JsonError {
    /// A value of the wrong type rejects its record. Text that is not JSON rejects the request.
    fn from(error: serde_json::Error) -> Self {
        if error.is_data() {
            JsonError::Record(error.to_string())
        } else {
            JsonError::Request(DecodeError::Json(error.to_string()))
        }
    }
}

pub(super) type JsonResult<T> = Result<T, JsonError>;

/// Calls `field` with the name and raw value of each field of the object `json` that is not `null`.
/// The name is converted to lowerCamelCase.
pub(super) fn each_field<'a>(
    warnings: &ParseWarnings,
    json: &'a RawValue,
    mut field: impl FnMut(&str, &'a RawValue) -> JsonResult<()>,
) -> JsonResult<()> {
    let mut failed = None;
    let fields = EachField(|name: Cow<'a, str>, value: &'a RawValue| {
        failed = field(&warnings.camel_case(name), value).err();
        failed.is_none()
    });
    let read = serde_json::Deserializer::from_str(json.get()).deserialize_map(fields);
    failed.map_or_else(|| Ok(read?), Err)
}

struct EachField<F>(F);

impl<'de, F: FnMut(Cow<'de, str>, &'de RawValue) -> bool> Visitor<'de> for EachField<F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON object")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut access: A) -> Result<(), A::Error> {
        while let Some(name) = access.next_key::<Cow<'de, str>>()? {
            let value: &'de RawValue = access.next_value()?;
            if value.get() != "null" && !(self.0)(name, value) {
                return Err(serde::de::Error::custom("invalid field"));
            }
        }
        Ok(())
    }
}

/// Calls `item` with each item of the list `json` that is not `null`.
pub(super) fn each_item<'a>(
    json: &'a RawValue,
    mut item: impl FnMut(&'a RawValue) -> JsonResult<()>,
) -> JsonResult<()> {
    let mut failed = None;
    let items = EachItem(|value: &'a RawValue| {
        failed = item(value).err();
        failed.is_none()
    });
    let read = serde_json::Deserializer::from_str(json.get()).deserialize_seq(items);
    failed.map_or_else(|| Ok(read?), Err)
}

struct EachItem<F>(F);

impl<'de, F: FnMut(&'de RawValue) -> bool> Visitor<'de> for EachItem<F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON array")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut access: A) -> Result<(), A::Error> {
        while let Some(value) = access.next_element::<&'de RawValue>()? {
            if value.get() != "null" && !(self.0)(value) {
                return Err(serde::de::Error::custom("invalid item"));
            }
        }
        Ok(())
    }
}

/// Parses a scalar. Errors begin with the name of the field.
pub(super) fn scalar<'a>(name: &str, json: &'a RawValue) -> JsonResult<Scalar<'a>> {
    serde_json::from_str(json.get()).map_err(|error: serde_json::Error| {
        match JsonError::from(error) {
            JsonError::Record(reason) => JsonError::Record(format!("{name}: {reason}")),
            request => request,
        }
    })
}

/// Parses the `KeyValue` list of `attributes`.
pub(super) fn attributes(json: &RawValue, budget: &mut DecodeBudget) -> JsonResult<Attributes> {
    let mut entries = Vec::new();
    let read = serde_json::Deserializer::from_str(json.get())
        .deserialize_any(KeyValues { entries: &mut entries, budget });
    settle(read, budget)?;
    Ok(entries)
}

/// Parses an `AnyValue`.
pub(super) fn any_value(json: &RawValue, budget: &mut DecodeBudget) -> JsonResult<Value> {
    let read = AnyValue { budget }.deserialize(&mut serde_json::Deserializer::from_str(json.get()));
    settle(read, budget)
}

/// Converts an error of serde, which is only text. The budget knows whether a limit was exceeded.
fn settle<T>(read: Result<T, serde_json::Error>, budget: &mut DecodeBudget) -> JsonResult<T> {
    read.map_err(|error| {
        let limit = budget.exceeded();
        budget.reset_depth();
        limit.map_or_else(|| JsonError::from(error), JsonError::Request)
    })
}

/// serde_json allows 127 levels, and a map takes four of them. Every time the depth reaches this
/// many arrays and maps, the value is parsed by a deserializer of its own.
const LEVELS_READ_AT_ONCE: usize = 20;

struct AnyValue<'b> {
    budget: &'b mut DecodeBudget,
}

impl<'de> DeserializeSeed<'de> for AnyValue<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for AnyValue<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an AnyValue object such as {\"stringValue\":\"...\"}")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Empty)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        use serde::de::Error as _;
        let mut value = Value::Empty;
        while let Some(name) = access.next_key::<Cow<'de, str>>()? {
            let name = self.budget.warnings.camel_case(name);
            let set = match name.as_ref() {
                "arrayValue" | "kvlistValue" => {
                    let wrapped = Wrapped { map: name == "kvlistValue", budget: self.budget };
                    if wrapped.budget.depth() % LEVELS_READ_AT_ONCE == LEVELS_READ_AT_ONCE - 1 {
                        let json: &RawValue = access.next_value()?;
                        wrapped
                            .deserialize(&mut serde_json::Deserializer::from_str(json.get()))
                            .map_err(A::Error::custom)?
                    } else {
                        access.next_value_seed(wrapped)?
                    }
                }
                "stringValue" | "boolValue" | "intValue" | "doubleValue" | "bytesValue" => {
                    let scalar: Scalar<'de> = access.next_value()?;
                    if scalar.is_null() {
                        None
                    } else {
                        Some(scalar_value(&name, scalar).map_err(A::Error::custom)?)
                    }
                }
                other => {
                    if other == "stringValueStrindex" {
                        count(&self.budget.warnings.string_indexes);
                    }
                    access.next_value::<IgnoredAny>()?;
                    None
                }
            };
            value = set.unwrap_or(value);
        }
        Ok(value)
    }
}

fn scalar_value(name: &str, scalar: Scalar<'_>) -> Result<Value, String> {
    let value = match name {
        "stringValue" => scalar.text().map(|text| Value::String(text.into_owned())),
        "boolValue" => scalar.boolean().map(Value::Bool),
        "intValue" => scalar.signed().map(Value::Int),
        "doubleValue" => scalar.double().map(Value::Double),
        _ => scalar.text().and_then(|text| base64_bytes(&text)).map(Value::Bytes),
    };
    value.map_err(|reason| format!("{name}: {reason}"))
}

/// Decodes base64 in the standard or URL-safe alphabet, with or without padding.
fn base64_bytes(text: &str) -> Result<Vec<u8>, String> {
    const CONFIG: GeneralPurposeConfig = GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true);
    const STANDARD: GeneralPurpose = GeneralPurpose::new(&alphabet::STANDARD, CONFIG);
    const URL_SAFE: GeneralPurpose = GeneralPurpose::new(&alphabet::URL_SAFE, CONFIG);
    STANDARD
        .decode(text)
        .or_else(|_| URL_SAFE.decode(text))
        .map_err(|error| format!("invalid base64: {error}"))
}

/// The object `{"values":[...]}` of an array or a map. It is empty without `values`.
struct Wrapped<'b> {
    budget: &'b mut DecodeBudget,
    map: bool,
}

impl<'de> DeserializeSeed<'de> for Wrapped<'_> {
    type Value = Option<Value>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Option<Value>, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Wrapped<'_> {
    type Value = Option<Value>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object with `values`")
    }

    fn visit_unit<E>(self) -> Result<Option<Value>, E> {
        Ok(None)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Option<Value>, A::Error> {
        if self.budget.descend().is_err() {
            self.budget.ascend();
            // serde_json skips without recursion.
            while access.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
            return Ok(Some(Value::String(
                self.budget.warnings.replacements.too_deep().to_owned(),
            )));
        }
        let (mut values, mut entries) = (Vec::new(), Vec::new());
        while let Some(name) = access.next_key::<Cow<'de, str>>()? {
            match name.as_ref() {
                "values" if self.map => {
                    entries.clear();
                    access.next_value_seed(KeyValues {
                        entries: &mut entries,
                        budget: self.budget,
                    })?;
                }
                "values" => {
                    values.clear();
                    access.next_value_seed(Values { values: &mut values, budget: self.budget })?;
                }
                _ => drop(access.next_value::<IgnoredAny>()?),
            }
        }
        self.budget.ascend();
        Ok(Some(if self.map { Value::Map(entries) } else { Value::Array(values) }))
    }
}

/// A list of `AnyValue`s. A `null` in it is an empty value.
struct Values<'b> {
    values: &'b mut Vec<Value>,
    budget: &'b mut DecodeBudget,
}

/// A list of `KeyValue`s.
struct KeyValues<'b> {
    entries: &'b mut Attributes,
    budget: &'b mut DecodeBudget,
}

macro_rules! list_seed {
    ($seed:ident) => {
        impl<'de> DeserializeSeed<'de> for $seed<'_> {
            type Value = ();

            fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
                deserializer.deserialize_any(self)
            }
        }
    };
}
list_seed!(Values);
list_seed!(KeyValues);

impl<'de> Visitor<'de> for Values<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array of AnyValue objects")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<(), A::Error> {
        use serde::de::Error as _;
        while let Some(value) = access.next_element_seed(AnyValue { budget: self.budget })? {
            self.budget.element().map_err(A::Error::custom)?;
            self.values.push(value);
        }
        Ok(())
    }
}

impl<'de> Visitor<'de> for KeyValues<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array of {\"key\":...,\"value\":...} objects")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<(), A::Error> {
        use serde::de::Error as _;
        while let Some(entry) = access.next_element_seed(OneKeyValue { budget: self.budget })? {
            self.budget.element().map_err(A::Error::custom)?;
            self.entries.push(entry);
        }
        Ok(())
    }
}

struct OneKeyValue<'b> {
    budget: &'b mut DecodeBudget,
}

impl<'de> DeserializeSeed<'de> for OneKeyValue<'_> {
    type Value = (String, Value);

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for OneKeyValue<'_> {
    type Value = (String, Value);

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object with `key` and `value`")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Self::Value, A::Error> {
        use serde::de::Error as _;
        let (mut key, mut value) = (String::new(), Value::Empty);
        while let Some(name) = access.next_key::<Cow<'de, str>>()? {
            match name.as_ref() {
                "key" => {
                    key = access
                        .next_value::<Scalar<'de>>()?
                        .text()
                        .map_err(A::Error::custom)?
                        .into_owned();
                }
                "value" => value = access.next_value_seed(AnyValue { budget: self.budget })?,
                other => {
                    if self.budget.warnings.camel_case(other.into()) == "keyStrindex" {
                        count(&self.budget.warnings.string_indexes);
                    }
                    access.next_value::<IgnoredAny>()?;
                }
            }
        }
        Ok((key, value))
    }
}
