//! Defines the values that the steps of a query compute with.
//!
//! The values of one attribute may differ in type from row to row. So a column of scalars is
//! binary: each value is a letter for its type, and then its bytes. Nothing stores this form.

use std::borrow::Cow;
use std::cmp::Ordering;

use arrow::array::builder::make_view;
use arrow::array::{Array as _, ArrayRef, BinaryViewArray, Int64Array};
use chrono::{DateTime, SecondsFormat};

use super::value::{ColumnValue, Value, ValueKind};

/// The letter of a text.
const TEXT: u8 = b's';

/// A value of any type.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Scalar<'a> {
    /// No value.
    #[default]
    Null,
    /// A boolean.
    Bool(bool),
    /// A number.
    Number(Number),
    /// Text.
    Text(Cow<'a, str>),
    /// Nanoseconds since the epoch.
    Time(i64),
    /// Nanoseconds.
    Duration(Number),
    /// A list or an object, as typed JSON.
    Json(Cow<'a, str>),
}

/// An exact integer, or a double that is not NaN.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Number {
    /// An integer.
    Int(i64),
    /// A double.
    Double(f64),
}

impl Number {
    /// The number that a text is; `inf` and `nan` are words.
    pub fn parse(text: &str) -> Option<Number> {
        let double = || text.parse().ok().filter(|number: &f64| number.is_finite());
        text.parse().ok().map(Number::Int).or_else(|| double().map(Number::Double))
    }

    /// The nearest double.
    #[inline]
    pub fn as_f64(self) -> f64 {
        match self {
            Number::Int(number) => number as f64,
            Number::Double(number) => number,
        }
    }

    /// An integer if it has no fraction and fits into one.
    #[inline]
    pub fn narrowed(self) -> Number {
        match self {
            Number::Double(number) if number.fract() == 0.0 && number.abs() < i64::MAX as f64 => {
                Number::Int(number as i64)
            }
            other => other,
        }
    }

    /// The exact order of two numbers.
    #[inline]
    pub fn order(self, other: Number) -> Ordering {
        match (self.narrowed(), other.narrowed()) {
            (Number::Int(one), Number::Int(other)) => one.cmp(&other),
            (one, other) => one.as_f64().total_cmp(&other.as_f64()),
        }
    }
}

/// What a number measures.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unit {
    /// Nothing: it is a plain number.
    #[default]
    None,
    /// Nanoseconds.
    Duration,
    /// Nanoseconds since the epoch.
    Time,
}

impl Unit {
    /// The value of a number with this unit.
    #[inline]
    pub fn of(self, number: Number) -> Scalar<'static> {
        match (self, number) {
            (_, Number::Double(number)) if !number.is_finite() => Scalar::Null,
            (Unit::None, _) => Scalar::Number(number),
            (Unit::Duration, _) => Scalar::Duration(number),
            (Unit::Time, Number::Int(nanos)) => Scalar::Time(nanos),
            (Unit::Time, Number::Double(nanos)) => match Number::Double(nanos.round()).narrowed() {
                Number::Int(nanos) => Scalar::Time(nanos),
                Number::Double(_) => Scalar::Null,
            },
        }
    }

    /// The unit and the number of a value; none for a text.
    #[inline]
    pub fn split(value: &Scalar<'_>) -> Option<(Unit, Number)> {
        match value {
            Scalar::Number(number) => Some((Unit::None, *number)),
            Scalar::Duration(nanos) => Some((Unit::Duration, *nanos)),
            Scalar::Time(nanos) => Some((Unit::Time, Number::Int(*nanos))),
            _ => None,
        }
    }
}

impl<'a> Scalar<'a> {
    /// An integer.
    #[inline]
    pub fn int(number: i64) -> Scalar<'a> {
        Scalar::Number(Number::Int(number))
    }

    /// A double; null for NaN.
    #[inline]
    pub fn double(number: f64) -> Scalar<'a> {
        if number.is_nan() { Scalar::Null } else { Scalar::Number(Number::Double(number)) }
    }

    /// The value of a column. An integer beyond 64 bits is text, so that it keeps its digits.
    pub fn of(value: ColumnValue<'a>) -> Scalar<'a> {
        match value.kind() {
            ValueKind::Empty => Scalar::Null,
            ValueKind::Int => {
                value.integer().map_or_else(|| Scalar::Text(value.text()), Scalar::int)
            }
            ValueKind::Double => value.number().map_or(Scalar::Null, Scalar::double),
            ValueKind::Bool => value.truth().map_or(Scalar::Null, Scalar::Bool),
            ValueKind::String | ValueKind::Bytes => Scalar::Text(value.text()),
            ValueKind::Array | ValueKind::Map => Scalar::Json(value.text()),
        }
    }

    /// The value of an attribute.
    pub fn of_value(value: &Value) -> Scalar<'static> {
        Scalar::of(ColumnValue::Text(value.kind(), &value.text())).into_owned()
    }

    /// The attribute that shows it: a time in RFC 3339, a duration in nanoseconds.
    pub fn to_value(&self) -> Value {
        match self {
            Scalar::Null => Value::Empty,
            Scalar::Bool(truth) => Value::Bool(*truth),
            Scalar::Number(Number::Int(number)) | Scalar::Duration(Number::Int(number)) => {
                Value::Int(*number)
            }
            Scalar::Number(Number::Double(number)) | Scalar::Duration(Number::Double(number)) => {
                Value::Double(*number)
            }
            Scalar::Text(text) => Value::String(text.to_string()),
            Scalar::Time(nanos) => Value::String(
                DateTime::from_timestamp_nanos(*nanos).to_rfc3339_opts(SecondsFormat::Nanos, true),
            ),
            Scalar::Json(json) => Value::from_json(json).unwrap_or_default(),
        }
    }

    /// Its text; none for null.
    pub fn text(&self) -> Option<Cow<'_, str>> {
        match self {
            Scalar::Null => None,
            Scalar::Text(text) | Scalar::Json(text) => Some(Cow::Borrowed(text)),
            other => Some(other.to_value().text().into()),
        }
    }

    /// The number, also if it is written as text.
    #[inline]
    pub fn number(&self) -> Option<Number> {
        match self {
            Scalar::Number(number) => Some(*number),
            Scalar::Text(text) => Number::parse(text),
            _ => None,
        }
    }

    /// The same value with its own text.
    pub fn into_owned(self) -> Scalar<'static> {
        match self {
            Scalar::Null => Scalar::Null,
            Scalar::Bool(truth) => Scalar::Bool(truth),
            Scalar::Number(number) => Scalar::Number(number),
            Scalar::Text(text) => Scalar::Text(text.into_owned().into()),
            Scalar::Time(nanos) => Scalar::Time(nanos),
            Scalar::Duration(nanos) => Scalar::Duration(nanos),
            Scalar::Json(json) => Scalar::Json(json.into_owned().into()),
        }
    }

    /// Appends its form in a column of scalars. Null has no bytes.
    #[inline]
    pub fn encode(&self, out: &mut Vec<u8>) {
        let mut write = |letter: u8, bytes: &[u8]| {
            out.push(letter);
            out.extend_from_slice(bytes);
        };
        match self {
            Scalar::Null => {}
            Scalar::Bool(truth) => write(b'b', &[u8::from(*truth)]),
            Scalar::Number(Number::Int(number)) => write(b'i', &number.to_le_bytes()),
            Scalar::Number(Number::Double(number)) => write(b'd', &number.to_le_bytes()),
            Scalar::Text(text) => write(TEXT, text.as_bytes()),
            Scalar::Time(nanos) => write(b't', &nanos.to_le_bytes()),
            Scalar::Duration(Number::Int(nanos)) => write(b'I', &nanos.to_le_bytes()),
            Scalar::Duration(Number::Double(nanos)) => write(b'D', &nanos.to_le_bytes()),
            Scalar::Json(json) => write(b'j', json.as_bytes()),
        }
    }

    /// The value that [`Scalar::encode`] wrote; null for other bytes.
    #[inline]
    pub fn decode(bytes: &'a [u8]) -> Scalar<'a> {
        let Some((letter, rest)) = bytes.split_first() else { return Scalar::Null };
        let int = || rest.try_into().ok().map(i64::from_le_bytes);
        let double = || rest.try_into().ok().map(f64::from_le_bytes);
        let text = || std::str::from_utf8(rest).ok().map(Cow::Borrowed);
        let value = match *letter {
            b'b' => Some(Scalar::Bool(rest == [1])),
            b'i' => int().map(Scalar::int),
            b'd' => double().map(Scalar::double),
            TEXT => text().map(Scalar::Text),
            b't' => int().map(Scalar::Time),
            b'I' => int().map(Number::Int).map(Scalar::Duration),
            b'D' => double().map(Number::Double).map(Scalar::Duration),
            b'j' => text().map(Scalar::Json),
            _ => None,
        };
        value.unwrap_or_default()
    }
}

/// Builds a column of scalars.
#[derive(Debug, Default)]
pub struct ScalarBuilder {
    values: arrow::array::BinaryViewBuilder,
    bytes: Vec<u8>,
}

impl ScalarBuilder {
    /// Adds a row.
    pub fn append(&mut self, value: &Scalar<'_>) {
        self.bytes.clear();
        value.encode(&mut self.bytes);
        self.values.append_option(Some(&self.bytes).filter(|bytes| !bytes.is_empty()));
    }

    /// The column.
    pub fn finish(mut self) -> ArrayRef {
        std::sync::Arc::new(self.values.finish())
    }
}

/// A column of scalars with the texts of one Arrow array.
pub fn text_scalars<'a>(texts: impl Iterator<Item = &'a str> + Clone) -> ArrayRef {
    let mut bytes = Vec::with_capacity(texts.clone().map(|text| 1 + text.len()).sum());
    let view_of = |text: &str| {
        let start = bytes.len();
        bytes.push(TEXT);
        bytes.extend_from_slice(text.as_bytes());
        make_view(&bytes[start..], 0, u32::try_from(start).expect("a batch has less than 4 GiB"))
    };
    let views = texts.map(view_of).collect();
    std::sync::Arc::new(BinaryViewArray::new(views, vec![bytes.into()], None))
}

/// The bytes of each text of a column of scalars; none if it has other values.
pub fn text_lengths(scalars: &BinaryViewArray) -> Option<Int64Array> {
    // A view has its length in 32 bits, and then the first bytes of its value (Arrow,
    // "Variable-size Binary View Layout").
    let views = scalars.views();
    let is_text = |row: usize| (views[row] >> u32::BITS) as u8 == TEXT;
    let are_texts = (0..views.len()).all(|row| is_text(row) || scalars.is_null(row));
    let lengths = views.iter().map(|view| i64::from(*view as u32) - 1);
    are_texts.then(|| Int64Array::new(lengths.collect(), scalars.nulls().cloned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_type_survives_a_column() {
        let values = [
            Scalar::Null,
            Scalar::Bool(true),
            Scalar::Bool(false),
            Scalar::int(i64::MIN),
            Scalar::double(-0.5),
            Scalar::Text("".into()),
            Scalar::Text("größe".into()),
            Scalar::Time(7),
            Scalar::Duration(Number::Int(-7)),
            Scalar::Duration(Number::Double(7.5)),
            Scalar::Json("[1]".into()),
        ];
        for value in values {
            let mut bytes = Vec::new();
            value.encode(&mut bytes);
            assert_eq!(Scalar::decode(&bytes), value);
        }
    }

    #[test]
    fn integers_that_one_double_stands_for_keep_their_order() {
        let (low, high) = (Number::Int(1 << 60), Number::Int((1 << 60) + 1));
        assert_eq!(low.order(high), Ordering::Less);
        assert_eq!(Number::Double(high.as_f64()).order(high), Ordering::Less);
        assert_eq!(Number::Double(-0.0).order(Number::Int(0)), Ordering::Equal);
    }
}
