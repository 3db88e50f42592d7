//! Converts between a column of scalars that all have one type of number and an Arrow array of that
//! type. Steps and conditions compute on such arrays without reading each value as a scalar.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray as _, BinaryViewArray, Float64Array, Int64Array};
use arrow::buffer::{NullBuffer, ScalarBuffer};
use arrow::datatypes::{DataType, Float64Type, Int64Type, TimestampNanosecondType};

use super::scalar::{Number, Scalar, Unit};

/// A view has its length in 32 bits, and then a value of up to 12 bytes (Arrow, "Variable-size
/// Binary View Layout"). So the bits of a number follow the length and the letter of its type.
const HEAD_BITS: u32 = 40;

/// Numbers of one type and one unit.
#[derive(Clone, Debug)]
pub struct NumberColumn {
    /// What they measure. Times are integers.
    pub unit: Unit,
    /// Their values.
    pub numbers: Numbers,
}

/// An Arrow array of numbers.
#[derive(Clone, Debug)]
pub enum Numbers {
    /// Integers.
    Ints(Int64Array),
    /// Doubles that are not NaN.
    Doubles(Float64Array),
}

impl NumberColumn {
    /// The numbers of an array; none if it has other values, or numbers of several types.
    pub fn of(array: &dyn Array) -> Option<NumberColumn> {
        let (unit, numbers) = match array.data_type() {
            DataType::Int64 => (Unit::None, Numbers::Ints(array.as_primitive().clone())),
            DataType::Float64 => {
                let doubles = array.as_primitive::<Float64Type>();
                let has_nan = doubles.values().iter().any(|number| number.is_nan());
                (Unit::None, (!has_nan).then(|| Numbers::Doubles(doubles.clone()))?)
            }
            DataType::Timestamp(..) => {
                let times = array.as_primitive_opt::<TimestampNanosecondType>()?;
                (Unit::Time, Numbers::Ints(times.reinterpret_cast::<Int64Type>()))
            }
            DataType::BinaryView => return NumberColumn::of_scalars(array.as_binary_view()),
            _ => return None,
        };
        Some(NumberColumn { unit, numbers })
    }

    fn of_scalars(scalars: &BinaryViewArray) -> Option<NumberColumn> {
        let views = scalars.views();
        let nulls = scalars.nulls();
        let Some(first) = (0..views.len()).find(|row| scalars.is_valid(*row)) else {
            let numbers = Numbers::Ints(Int64Array::new_null(views.len()));
            return Some(NumberColumn { unit: Unit::None, numbers });
        };
        let (unit, number) = Unit::split(&Scalar::decode(scalars.value(first)))?;
        let differs = |view: &u128| (view ^ views[first]) as u64 & ((1 << HEAD_BITS) - 1) != 0;
        let is_mixed = match nulls {
            Some(nulls) => nulls.valid_indices().any(|row| differs(&views[row])),
            None => views.iter().any(differs),
        };
        if is_mixed {
            return None;
        }
        let bits = views.iter().map(|view| (view >> HEAD_BITS) as u64);
        let numbers = match number {
            Number::Int(_) => {
                Numbers::Ints(Int64Array::new(bits.map(u64::cast_signed).collect(), nulls.cloned()))
            }
            Number::Double(_) => Numbers::Doubles(Float64Array::new(
                bits.map(f64::from_bits).collect(),
                nulls.cloned(),
            )),
        };
        Some(NumberColumn { unit, numbers })
    }

    /// The same values as a column of scalars.
    pub fn scalars(&self) -> ArrayRef {
        let head = |zero| {
            let mut bytes = Vec::new();
            self.unit.of(zero).encode(&mut bytes);
            bytes.len() as u128 | u128::from(bytes[0]) << u32::BITS
        };
        let view = |head: u128, bits: u64| head | u128::from(bits) << HEAD_BITS;
        let views: ScalarBuffer<u128> = match &self.numbers {
            Numbers::Ints(ints) => {
                let head = head(Number::Int(0));
                ints.values().iter().map(|number| view(head, number.cast_unsigned())).collect()
            }
            Numbers::Doubles(doubles) => {
                let head = head(Number::Double(0.0));
                doubles.values().iter().map(|number| view(head, number.to_bits())).collect()
            }
        };
        Arc::new(BinaryViewArray::new(views, Vec::new(), self.numbers.nulls().cloned()))
    }
}

impl Numbers {
    /// The array.
    pub fn array(&self) -> &dyn Array {
        match self {
            Numbers::Ints(ints) => ints,
            Numbers::Doubles(doubles) => doubles,
        }
    }

    /// Which rows are null.
    pub fn nulls(&self) -> Option<&NullBuffer> {
        self.array().nulls()
    }

    /// The number of a row. That of a null has no meaning.
    #[inline]
    pub fn get(&self, row: usize) -> Number {
        match self {
            Numbers::Ints(ints) => Number::Int(ints.values()[row]),
            Numbers::Doubles(doubles) => Number::Double(doubles.values()[row]),
        }
    }

    /// The nearest doubles.
    pub fn doubles(&self) -> Float64Array {
        match self {
            Numbers::Ints(ints) => ints.unary(|number| number as f64),
            Numbers::Doubles(doubles) => doubles.clone(),
        }
    }
}
