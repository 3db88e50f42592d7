//! Holds the arguments of an operation for a batch of rows, and reserves memory for its results.

use std::ops::Range;
use std::sync::Arc;

use arrow::array::{ArrayRef, Float64Array, Int64Array};
use arrow::datatypes::DataType;
use datafusion::common::{DataFusionError, Result};
use datafusion::execution::memory_pool::MemoryReservation;
use needle_storage::model::{Number, NumberColumn, Numbers, Scalar};

use super::column::Values;
use crate::copied_bytes::copied_bytes;
use crate::error::COMPUTED_VALUES;
use crate::limits::COMPUTED_BYTES_MAX;
use crate::live_values::CHARGED_BYTES_MIN;

/// The arguments of a call.
pub(super) struct Arguments<'a> {
    pub(super) columns: Vec<Argument<'a>>,
    /// The memory for what the call makes of them.
    pub(super) memory: Option<Arc<MemoryReservation>>,
}

/// The values of one argument.
#[derive(Clone, Copy)]
pub(super) struct Argument<'a> {
    pub(super) array: &'a ArrayRef,
    pub(super) values: Values<'a>,
    /// Whether the array has one value for all rows.
    pub(super) is_constant: bool,
}

impl<'a> Argument<'a> {
    pub(super) fn of(array: &'a ArrayRef, is_constant: bool) -> Argument<'a> {
        Argument { array, values: Values::of(array), is_constant }
    }

    pub(super) fn are_scalars(&self) -> bool {
        *self.array.data_type() == DataType::BinaryView
    }

    /// The index of the value of a row.
    pub(super) fn index(&self, row: usize) -> usize {
        if self.is_constant { 0 } else { row }
    }
}

impl<'a> Arguments<'a> {
    /// Makes sure that so many bytes are reserved, unless they are few.
    pub(super) fn reserve(&self, bytes: usize) -> Result<()> {
        match &self.memory {
            Some(reserved) if bytes >= reserved.size() + CHARGED_BYTES_MIN => {
                reserved.try_resize(bytes)
            }
            _ => Ok(()),
        }
    }

    /// The size of the values of some rows.
    pub(super) fn bytes(&self, rows: Range<usize>) -> usize {
        let of = |Argument { array, is_constant, .. }: &Argument<'_>| match is_constant {
            true => copied_bytes(array, 0..1) * rows.len(),
            false => copied_bytes(array, rows.clone()),
        };
        self.columns.iter().map(of).sum()
    }

    #[inline]
    pub(super) fn get(&self, argument: usize, row: usize) -> Scalar<'a> {
        let argument = &self.columns[argument];
        argument.values.get(argument.index(row))
    }

    /// The value of the second argument, if there is one.
    #[inline]
    pub(super) fn second(&self, row: usize) -> Option<Scalar<'a>> {
        (self.columns.len() > 1).then(|| self.get(1, row))
    }

    #[inline]
    pub(super) fn time(&self, argument: usize, row: usize) -> Option<i64> {
        let argument = &self.columns[argument];
        argument.values.time(argument.index(row))
    }

    /// The numbers of an argument for all rows, if they have one type.
    pub(super) fn numbers(&self, argument: usize, rows: usize) -> Option<NumberColumn> {
        let Argument { array, is_constant, .. } = self.columns.get(argument)?;
        let mut column = NumberColumn::of(array)?;
        if *is_constant {
            column.numbers = match column.numbers.get(0) {
                _ if array.is_null(0) => Numbers::Ints(Int64Array::new_null(rows)),
                Number::Int(number) => Numbers::Ints(Int64Array::from_value(number, rows)),
                Number::Double(number) => Numbers::Doubles(Float64Array::from_value(number, rows)),
            };
        }
        Some(column)
    }

    /// Whether none of them is null in a row.
    pub(super) fn are_valid(&self, row: usize) -> bool {
        self.columns.iter().all(|argument| !argument.values.is_null(argument.index(row)))
    }

    pub(super) fn all(&self, row: usize) -> impl Iterator<Item = Scalar<'a>> {
        (0..self.columns.len()).map(move |argument| self.get(argument, row))
    }
}

/// Counts and reserves the bytes that a function makes of one batch.
pub(super) struct MadeBytes<'a> {
    bytes: usize,
    arguments: &'a Arguments<'a>,
}

impl<'a> MadeBytes<'a> {
    pub(super) fn new(arguments: &'a Arguments<'a>) -> MadeBytes<'a> {
        MadeBytes { bytes: 0, arguments }
    }

    /// Counts the bytes of a value.
    pub(super) fn add(&mut self, bytes: usize) -> Result<()> {
        self.expect(bytes)?;
        self.bytes += bytes;
        Ok(())
    }

    /// Reserves memory for a value that is still growing, and does not count it yet.
    pub(super) fn expect(&self, bytes: usize) -> Result<()> {
        let total = self.bytes.saturating_add(bytes);
        if total > COMPUTED_BYTES_MAX {
            return Err(DataFusionError::ResourcesExhausted(COMPUTED_VALUES.to_owned()));
        }
        self.arguments.reserve(total)
    }
}
