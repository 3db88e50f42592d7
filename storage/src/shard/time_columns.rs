//! Stores the times of a shard as microseconds and a remainder, and joins the two when they are
//! read. Spark refuses a file with a timestamp of nanoseconds
//! (<https://issues.apache.org/jira/browse/SPARK-40819>).

use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray as _, RecordBatch, TimestampNanosecondArray};
use arrow::datatypes::{
    Field, Schema, TimestampMicrosecondType, TimestampNanosecondType, UInt32Type,
};
use arrow::error::ArrowError;

use crate::legacy;
use crate::model::{Signal, column};

const NANOS_PER_MICRO: i64 = 1_000;

/// The batch as it is stored: the remainder follows the column of times.
pub(super) fn split(signal: Signal, batch: &RecordBatch) -> Result<RecordBatch, ArrowError> {
    let at = batch.schema_ref().index_of(signal.time_column())?;
    let times = batch.column(at).as_primitive::<TimestampNanosecondType>();
    let micros =
        times.unary::<_, TimestampMicrosecondType>(|time| time.div_euclid(NANOS_PER_MICRO));
    let rest = times.unary::<_, UInt32Type>(|time| time.rem_euclid(NANOS_PER_MICRO) as u32);
    replace(
        batch,
        at,
        [
            (signal.time_column(), Arc::new(micros.with_timezone("UTC"))),
            (column::TIME_NANOS, Arc::new(rest)),
        ],
    )
}

/// The batch with times in nanoseconds. A remainder that is 0 in all rows need not be in it.
pub(super) fn join(signal: Signal, batch: RecordBatch) -> Result<RecordBatch, ArrowError> {
    let Some((at, _)) = batch.schema_ref().column_with_name(signal.time_column()) else {
        return Ok(batch);
    };
    let Some(micros) = batch.column(at).as_primitive_opt::<TimestampMicrosecondType>() else {
        return Ok(batch);
    };
    let mut times: Vec<i64> =
        micros.values().iter().map(|time| time.wrapping_mul(NANOS_PER_MICRO)).collect();
    if let Some(rest) = batch.column_by_name(column::TIME_NANOS) {
        for (time, rest) in times.iter_mut().zip(rest.as_primitive::<UInt32Type>().values()) {
            *time = time.wrapping_add(i64::from(*rest));
        }
    }
    let times = TimestampNanosecondArray::from(times).with_timezone("UTC");
    replace(&batch, at, [(signal.time_column(), Arc::new(times))])
}

/// How many nanoseconds one step of the stored column of times has.
pub(super) fn step_nanos(format: u32) -> i64 {
    if legacy::has_times_in_nanos(format) { 1 } else { NANOS_PER_MICRO }
}

fn replace<const N: usize>(
    batch: &RecordBatch,
    at: usize,
    new: [(&str, ArrayRef); N],
) -> Result<RecordBatch, ArrowError> {
    let (mut fields, mut columns) =
        (batch.schema_ref().fields().to_vec(), batch.columns().to_vec());
    fields.splice(
        at..=at,
        new.iter()
            .map(|(name, values)| Arc::new(Field::new(*name, values.data_type().clone(), false))),
    );
    columns.splice(at..=at, new.map(|(_, values)| values));
    RecordBatch::try_new(Arc::new(Schema::new(fields)), columns)
}
