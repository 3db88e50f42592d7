//! Reads dictionary columns of text, and the separate columns of single attributes.

use std::ops::Range;

use arrow::array::{
    Array, AsArray, BooleanArray, Float64Array, Int32Array, Int64Array, StringArray,
};
use arrow::buffer::NullBuffer;
use arrow::datatypes::{DataType, Float64Type, Int32Type, Int64Type};

use crate::column_specs::attribute_key;
use crate::value::{ColumnValue, ValueKind};

/// A text column with a dictionary.
#[derive(Clone, Copy, Debug)]
pub struct DictionaryView<'a> {
    /// For each row, the index of its text.
    pub keys: &'a Int32Array,
    values: &'a StringArray,
}

impl<'a> DictionaryView<'a> {
    /// Reads an array of [`dictionary_type`](crate::dictionary_type).
    pub fn new(array: &'a dyn Array) -> DictionaryView<'a> {
        let dictionary = array.as_dictionary::<Int32Type>();
        DictionaryView { keys: dictionary.keys(), values: dictionary.values().as_string() }
    }

    /// The text of a row.
    #[inline]
    pub fn get(&self, row: usize) -> Option<&'a str> {
        self.code(row).map(|code| self.values.value(code))
    }

    /// The position of a row's text in the dictionary.
    #[inline]
    pub fn code(&self, row: usize) -> Option<usize> {
        self.keys.is_valid(row).then(|| self.keys.value(row) as usize)
    }

    /// The positions of all rows' texts in the dictionary; none if a row has no text.
    pub(crate) fn codes(&self) -> Option<&'a [i32]> {
        (self.keys.null_count() == 0).then(|| self.keys.values().as_ref())
    }

    /// How many texts the dictionary has.
    pub fn texts(&self) -> usize {
        self.values.len()
    }

    /// The texts of the dictionary.
    pub fn values(&self) -> &'a StringArray {
        self.values
    }
}

/// The separate column of an attribute key.
#[derive(Clone, Copy, Debug)]
pub struct AttributeColumn<'a> {
    /// The key.
    pub key: &'a str,
    /// The value of each row.
    pub values: AttributeValues<'a>,
}

/// The array of an attribute's column.
#[derive(Clone, Copy, Debug)]
pub enum AttributeValues<'a> {
    /// Texts.
    Text(&'a StringArray),
    /// Texts, each stored once.
    Dictionary(DictionaryView<'a>),
    /// Integers.
    Int(&'a Int64Array),
    /// Floating-point numbers.
    Double(&'a Float64Array),
    /// Booleans.
    Bool(&'a BooleanArray),
}

impl<'a> AttributeColumn<'a> {
    pub(super) fn of(name: &'a str, array: &'a dyn Array) -> Option<AttributeColumn<'a>> {
        let key = attribute_key(name)?;
        let values = match array.data_type() {
            DataType::Utf8 => AttributeValues::Text(array.as_string()),
            DataType::Dictionary(..) => AttributeValues::Dictionary(DictionaryView::new(array)),
            DataType::Int64 => AttributeValues::Int(array.as_primitive::<Int64Type>()),
            DataType::Float64 => AttributeValues::Double(array.as_primitive::<Float64Type>()),
            DataType::Boolean => AttributeValues::Bool(array.as_boolean()),
            _ => return None,
        };
        Some(AttributeColumn { key, values })
    }

    /// The value of a row, if it has one of the column's kind.
    #[inline]
    pub fn get(&self, row: usize) -> Option<ColumnValue<'a>> {
        match self.values {
            AttributeValues::Text(texts) => {
                texts.is_valid(row).then(|| ColumnValue::Text(ValueKind::String, texts.value(row)))
            }
            AttributeValues::Dictionary(texts) => {
                texts.get(row).map(|text| ColumnValue::Text(ValueKind::String, text))
            }
            AttributeValues::Int(numbers) => {
                numbers.is_valid(row).then(|| ColumnValue::Int(numbers.value(row)))
            }
            AttributeValues::Double(numbers) => {
                numbers.is_valid(row).then(|| ColumnValue::Double(numbers.value(row)))
            }
            AttributeValues::Bool(values) => {
                values.is_valid(row).then(|| ColumnValue::Bool(values.value(row)))
            }
        }
    }

    /// Calls `visit` with the column text of each value in some rows, at least once.
    pub fn for_each_text(&self, rows: Range<usize>, mut visit: impl FnMut(&str)) {
        match self.values {
            AttributeValues::Text(texts) => {
                rows.filter(|row| texts.is_valid(*row)).for_each(|row| visit(texts.value(row)));
            }
            AttributeValues::Int(numbers) => {
                let mut digits = itoa::Buffer::new();
                let mut recent = [None; 256];
                let values =
                    rows.filter(|row| numbers.is_valid(*row)).map(|row| numbers.value(row));
                let is_new =
                    |value: &i64| recent[usize::from(*value as u8)].replace(*value) != Some(*value);
                values.filter(is_new).for_each(|value| visit(digits.format(value)));
            }
            AttributeValues::Bool(values) => {
                let own = values.slice(rows.start, rows.len());
                let counts = [("true", own.true_count()), ("false", own.false_count())];
                counts.iter().filter(|(_, count)| *count > 0).for_each(|(text, _)| visit(text));
            }
            _ => rows.filter_map(|row| self.get(row)).for_each(|value| visit(&value.text())),
        }
    }

    /// The kind of its values, and how many rows have one.
    pub fn present(&self) -> (ValueKind, usize) {
        let valid = |array: &dyn Array| array.len() - array.null_count();
        match self.values {
            AttributeValues::Text(texts) => (ValueKind::String, valid(texts)),
            AttributeValues::Dictionary(texts) => (ValueKind::String, valid(texts.keys)),
            AttributeValues::Int(numbers) => (ValueKind::Int, valid(numbers)),
            AttributeValues::Double(numbers) => (ValueKind::Double, valid(numbers)),
            AttributeValues::Bool(values) => (ValueKind::Bool, valid(values)),
        }
    }

    /// Which rows have no value.
    pub fn nulls(&self) -> Option<&'a NullBuffer> {
        match self.values {
            AttributeValues::Text(texts) => texts.nulls(),
            AttributeValues::Dictionary(texts) => texts.keys.nulls(),
            AttributeValues::Int(numbers) => numbers.nulls(),
            AttributeValues::Double(numbers) => numbers.nulls(),
            AttributeValues::Bool(values) => values.nulls(),
        }
    }

    /// The dictionary of the column, if it has one.
    pub fn dictionary(&self) -> Option<DictionaryView<'a>> {
        match self.values {
            AttributeValues::Dictionary(texts) => Some(texts),
            _ => None,
        }
    }
}
