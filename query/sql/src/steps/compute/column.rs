//! Reads the values of any column of a plan as scalars.

use arrow::array::{
    Array, AsArray, BinaryArray, BinaryViewArray, BooleanArray, StringArray, StringViewArray,
};
use arrow::buffer::NullBuffer;
use arrow::datatypes::{
    DataType, Decimal128Type, Float64Type, Int64Type, TimestampNanosecondType, UInt64Type,
};
use needle_storage::model::Scalar;

/// The values of a column. A binary column holds encoded scalars.
#[derive(Clone, Copy)]
pub(crate) struct Values<'a> {
    nulls: Option<&'a NullBuffer>,
    typed: Typed<'a>,
}

#[derive(Clone, Copy)]
enum Typed<'a> {
    Bool(&'a BooleanArray),
    Int(&'a [i64]),
    Unsigned(&'a [u64]),
    Wide(&'a [i128]),
    Double(&'a [f64]),
    Text(&'a StringArray),
    TextView(&'a StringViewArray),
    Time(&'a [i64]),
    Binary(&'a BinaryArray),
    BinaryView(&'a BinaryViewArray),
    Other,
}

impl<'a> Values<'a> {
    pub(crate) fn of(array: &'a dyn Array) -> Values<'a> {
        let typed = match array.data_type() {
            DataType::Boolean => Typed::Bool(array.as_boolean()),
            DataType::Int64 => Typed::Int(array.as_primitive::<Int64Type>().values()),
            DataType::UInt64 => Typed::Unsigned(array.as_primitive::<UInt64Type>().values()),
            DataType::Decimal128(..) => {
                Typed::Wide(array.as_primitive::<Decimal128Type>().values())
            }
            DataType::Float64 => Typed::Double(array.as_primitive::<Float64Type>().values()),
            DataType::Utf8 => Typed::Text(array.as_string()),
            DataType::Utf8View => Typed::TextView(array.as_string_view()),
            DataType::Timestamp(..) => {
                Typed::Time(array.as_primitive::<TimestampNanosecondType>().values())
            }
            DataType::Binary => Typed::Binary(array.as_binary()),
            DataType::BinaryView => Typed::BinaryView(array.as_binary_view()),
            _ => Typed::Other,
        };
        Values { nulls: array.nulls(), typed }
    }

    #[inline]
    pub(super) fn is_null(self, row: usize) -> bool {
        self.nulls.is_some_and(|nulls| nulls.is_null(row))
    }

    #[inline]
    pub(crate) fn get(self, row: usize) -> Scalar<'a> {
        match self.typed {
            _ if self.is_null(row) => Scalar::Null,
            Typed::Bool(truths) => Scalar::Bool(truths.value(row)),
            Typed::Int(numbers) => Scalar::int(numbers[row]),
            Typed::Unsigned(numbers) => wide(numbers[row].into()),
            Typed::Wide(numbers) => wide(numbers[row]),
            Typed::Double(numbers) => Scalar::double(numbers[row]),
            Typed::Text(texts) => Scalar::Text(texts.value(row).into()),
            Typed::TextView(texts) => Scalar::Text(texts.value(row).into()),
            Typed::Time(times) => Scalar::Time(times[row]),
            Typed::Binary(_) | Typed::BinaryView(_) | Typed::Other => {
                Scalar::decode(self.bytes(row))
            }
        }
    }

    /// The bytes of a row of a binary column; none for null.
    #[inline]
    pub(crate) fn bytes(self, row: usize) -> &'a [u8] {
        match self.typed {
            _ if self.is_null(row) => &[],
            Typed::BinaryView(values) => values.value(row),
            Typed::Binary(values) => values.value(row),
            _ => &[],
        }
    }

    /// The nanoseconds of a time; none for other values.
    #[inline]
    pub(super) fn time(self, row: usize) -> Option<i64> {
        if let Typed::Time(times) = self.typed {
            return (!self.is_null(row)).then(|| times[row]);
        }
        if let Scalar::Time(time) = self.get(row) { Some(time) } else { None }
    }

    /// The nanoseconds of a time, or an integer; none for other values.
    #[inline]
    pub(crate) fn integer(self, row: usize) -> Option<i64> {
        use needle_storage::model::Number::Int;
        match self.typed {
            _ if self.is_null(row) => return None,
            Typed::Time(numbers) | Typed::Int(numbers) => return Some(numbers[row]),
            Typed::Unsigned(numbers) => return numbers[row].try_into().ok(),
            _ => {}
        }
        match self.get(row) {
            Scalar::Time(number) | Scalar::Number(Int(number)) => Some(number),
            _ => None,
        }
    }
}

/// An integer, or the nearest double if it has more than 64 bits.
pub(super) fn wide(number: i128) -> Scalar<'static> {
    i64::try_from(number).map_or(Scalar::double(number as f64), Scalar::int)
}

/// Appends bytes with their length.
pub(super) fn write_part(out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    out.extend([0; 4]);
    write(out);
    let length = u32::try_from(out.len() - start - 4).expect("a text has less than 4 GiB");
    out[start..start + 4].copy_from_slice(&length.to_le_bytes());
}

/// The parts that [`write_part`] has appended.
pub(super) fn parts(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = bytes.split_first_chunk()?;
        let (part, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        bytes = rest;
        Some(part)
    })
}
