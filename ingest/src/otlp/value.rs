//! Reads `AnyValue` and `KeyValue` of protobuf and writes them directly into columns.

use std::borrow::Cow;

use needle_storage::model::{AttributesBuilder, ValueKind};

use super::protobuf_reader::{ProtobufReader, each_message};
use super::typed_json::{self, Object};
use super::{DecodeBudget, DecodeError};
use crate::parse_warnings::count;

/// An `AnyValue`. Arrays and maps are not decoded yet.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Any<'a> {
    Empty,
    String(Cow<'a, str>),
    Int(i64),
    Double(f64),
    Bool(bool),
    Bytes(&'a [u8]),
    Array(Cow<'a, [u8]>),
    Map(Cow<'a, [u8]>),
}

impl<'a> Any<'a> {
    /// Reads an `AnyValue`, or a further part of one: protobuf merges the parts of a submessage as
    /// if their bytes were concatenated. The last member of the `oneof` wins. Arrays and maps get
    /// the items of all parts. An index into the string table of profiles (field 8) has no meaning
    /// here and is ignored.
    #[inline]
    pub(crate) fn read(
        &mut self,
        message: &'a [u8],
        budget: &DecodeBudget,
    ) -> Result<(), DecodeError> {
        let mut fields = ProtobufReader::of(message);
        while let Some((field, wire)) = fields.next()? {
            match (field, &mut *self) {
                (1, _) => *self = Any::String(wire.text(&budget.warnings.replacements)?),
                (2, _) => *self = Any::Bool(wire.varint()? != 0),
                (3, _) => *self = Any::Int(wire.varint()? as i64),
                (4, _) => *self = Any::Double(f64::from_bits(wire.fixed64()?)),
                (5, Any::Array(parts)) | (6, Any::Map(parts)) => {
                    parts.to_mut().extend_from_slice(wire.bytes()?);
                }
                (5, _) => *self = Any::Array(wire.bytes()?.into()),
                (6, _) => *self = Any::Map(wire.bytes()?.into()),
                (7, _) => *self = Any::Bytes(wire.bytes()?),
                (8, _) => count(&budget.warnings.string_indexes),
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns the kind and column text of this value. Text that has to be built is written to
    /// `scratch`.
    pub(crate) fn column<'s>(
        &'s self,
        scratch: &'s mut String,
        budget: &mut DecodeBudget,
    ) -> Result<(ValueKind, &'s str), DecodeError> {
        scratch.clear();
        let kind = match self {
            Any::Empty => ValueKind::Empty,
            Any::String(text) => return Ok((ValueKind::String, text)),
            Any::Int(number) => {
                typed_json::push_integer(scratch, *number);
                ValueKind::Int
            }
            Any::Double(number) => {
                needle_storage::model::Value::Double(*number).write_text(scratch);
                ValueKind::Double
            }
            Any::Bool(yes) => {
                scratch.push_str(if *yes { "true" } else { "false" });
                ValueKind::Bool
            }
            Any::Bytes(bytes) => {
                use base64::Engine as _;
                base64::engine::general_purpose::STANDARD.encode_string(bytes, scratch);
                ValueKind::Bytes
            }
            Any::Array(_) | Any::Map(_) => {
                self.write_json(scratch, budget)?;
                if matches!(self, Any::Array(_)) { ValueKind::Array } else { ValueKind::Map }
            }
        };
        Ok((kind, scratch))
    }

    /// Appends this value as typed JSON. The budget limits the depth and thereby the recursion.
    pub(crate) fn write_json(
        &self,
        out: &mut String,
        budget: &mut DecodeBudget,
    ) -> Result<(), DecodeError> {
        match self {
            Any::Empty => out.push_str("null"),
            Any::String(text) => typed_json::push_string(out, text),
            Any::Int(number) => typed_json::push_integer(out, *number),
            Any::Double(number) => typed_json::push_double(out, *number),
            Any::Bool(yes) => out.push_str(if *yes { "true" } else { "false" }),
            Any::Bytes(bytes) => typed_json::push_bytes(out, bytes),
            Any::Array(message) | Any::Map(message) => {
                match (budget.descend(), self) {
                    (Err(_), _) => {
                        typed_json::push_string(out, budget.warnings.replacements.too_deep());
                    }
                    (Ok(()), Any::Array(_)) => write_array(message, out, budget)?,
                    (Ok(()), _) => write_map(message, 1, out, budget)?,
                }
                budget.ascend();
            }
        }
        Ok(())
    }
}

fn write_array(
    message: &[u8],
    out: &mut String,
    budget: &mut DecodeBudget,
) -> Result<(), DecodeError> {
    out.push('[');
    let mut first = true;
    each_message(message, 1, |inner| {
        budget.element()?;
        if !first {
            out.push(',');
        }
        first = false;
        let mut any = Any::Empty;
        any.read(inner, budget)?;
        any.write_json(out, budget)?;
        Ok(())
    })?;
    out.push(']');
    Ok(())
}

/// Appends the `KeyValue`s in field `number` of `message` as a typed JSON object. Ignores other
/// fields.
pub(crate) fn write_map(
    message: &[u8],
    number: u32,
    out: &mut String,
    budget: &mut DecodeBudget,
) -> Result<(), DecodeError> {
    let mut object = Object::begin(out);
    each_message(message, number, |inner| {
        budget.element()?;
        let (key, any) = key_value(inner, budget)?;
        any.write_json(object.attribute(&key), budget)?;
        Ok(())
    })?;
    object.end();
    Ok(())
}

/// Reads a `KeyValue`.
#[inline]
pub(crate) fn key_value<'a>(
    message: &'a [u8],
    budget: &DecodeBudget,
) -> Result<(Cow<'a, str>, Any<'a>), DecodeError> {
    let (mut key, mut any) = (Cow::Borrowed(""), Any::Empty);
    let mut fields = ProtobufReader::of(message);
    while let Some((field, wire)) = fields.next()? {
        match field {
            1 => key = wire.text(&budget.warnings.replacements)?,
            2 => any.read(wire.bytes()?, budget)?,
            3 => count(&budget.warnings.string_indexes),
            _ => {}
        }
    }
    Ok((key, any))
}

/// Adds a `KeyValue` to the attributes of the current row.
pub(crate) fn push_attribute(
    message: &[u8],
    attributes: &mut AttributesBuilder,
    scratch: &mut String,
    budget: &mut DecodeBudget,
) -> Result<(), DecodeError> {
    budget.element()?;
    let (key, any) = key_value(message, budget)?;
    let (kind, text) = any.column(scratch, budget)?;
    attributes.push_with(&key, kind, |out| out.push_str(text));
    Ok(())
}
