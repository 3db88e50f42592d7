//! Reads the values of any column of a plan as scalars.

use arrow::array::{Array, AsArray};
use arrow::datatypes::{
    DataType, Decimal128Type, Float64Type, Int64Type, TimestampNanosecondType, UInt64Type,
};
use needle_storage::model::Scalar;

/// The values of a column. A binary column holds encoded scalars.
#[derive(Clone, Copy)]
pub(crate) struct Values<'a>(pub(crate) &'a dyn Array);

impl<'a> Values<'a> {
    pub(crate) fn get(self, row: usize) -> Scalar<'a> {
        let array = self.0;
        if array.is_null(row) {
            return Scalar::Null;
        }
        match array.data_type() {
            DataType::Boolean => Scalar::Bool(array.as_boolean().value(row)),
            DataType::Int64 => Scalar::int(array.as_primitive::<Int64Type>().value(row)),
            DataType::UInt64 => wide(array.as_primitive::<UInt64Type>().value(row).into()),
            DataType::Decimal128(..) => wide(array.as_primitive::<Decimal128Type>().value(row)),
            DataType::Float64 => Scalar::double(array.as_primitive::<Float64Type>().value(row)),
            DataType::Utf8 => Scalar::Text(array.as_string::<i32>().value(row).into()),
            DataType::Utf8View => Scalar::Text(array.as_string_view().value(row).into()),
            DataType::Timestamp(..) => {
                Scalar::Time(array.as_primitive::<TimestampNanosecondType>().value(row))
            }
            _ => Scalar::decode(self.bytes(row)),
        }
    }

    /// The bytes of a row of a binary column; none for null.
    pub(crate) fn bytes(self, row: usize) -> &'a [u8] {
        match self.0.data_type() {
            _ if self.0.is_null(row) => &[],
            DataType::BinaryView => self.0.as_binary_view().value(row),
            DataType::Binary => self.0.as_binary::<i32>().value(row),
            _ => &[],
        }
    }

    /// The nanoseconds of a time, or an integer; none for other values.
    pub(crate) fn integer(self, row: usize) -> Option<i64> {
        use needle_storage::model::Number::Int;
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
