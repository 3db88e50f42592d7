//! Writes columns as a Parquet file piece by piece, so that memory does not grow with the file.

use std::sync::Arc;

use arrow::array::{ArrayRef, Int64Array, RecordBatch, StringArray, TimestampMicrosecondArray};
use parquet::arrow::ArrowWriter;
use parquet::basic::{Compression, ZstdLevel};
use parquet::file::properties::WriterProperties;

/// Rows are collected up to this encoded size, and then written together.
const ROW_GROUP_BYTES: usize = 32 << 20;

/// The values of a column in some rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ColumnValues {
    /// Text.
    Text(Vec<Option<String>>),
    /// Integers.
    Integer(Vec<Option<i64>>),
    /// Times in microseconds since 1970, UTC. Spark refuses a file with times in nanoseconds
    /// (<https://issues.apache.org/jira/browse/SPARK-40819>).
    Time(Vec<Option<i64>>),
}

/// A Parquet file that is being written to memory; the caller takes the finished bytes out.
pub struct ColumnFile {
    writer: ArrowWriter<Vec<u8>>,
}

impl ColumnFile {
    /// A file that begins with these columns, which may have no rows yet.
    pub fn new(columns: Vec<(&str, ColumnValues)>) -> Result<ColumnFile, String> {
        let rows = batch(columns)?;
        let properties = WriterProperties::builder()
            .set_compression(Compression::ZSTD(ZstdLevel::default()))
            .set_max_row_group_bytes(Some(ROW_GROUP_BYTES))
            .build();
        let mut writer = ArrowWriter::try_new(Vec::new(), rows.schema(), Some(properties))
            .map_err(|error| error.to_string())?;
        writer.write(&rows).map_err(|error| error.to_string())?;
        Ok(ColumnFile { writer })
    }

    /// Adds rows to the same columns.
    pub fn write(&mut self, columns: Vec<(&str, ColumnValues)>) -> Result<(), String> {
        self.writer.write(&batch(columns)?).map_err(|error| error.to_string())
    }

    /// The bytes that were finished since the last call.
    pub fn take(&mut self) -> Result<Vec<u8>, String> {
        self.writer.sync().map_err(|error| error.to_string())?;
        Ok(std::mem::take(self.writer.inner_mut()))
    }

    /// The rest of the file.
    pub fn finish(self) -> Result<Vec<u8>, String> {
        self.writer.into_inner().map_err(|error| error.to_string())
    }
}

fn batch(columns: Vec<(&str, ColumnValues)>) -> Result<RecordBatch, String> {
    let array = |values| -> ArrayRef {
        match values {
            ColumnValues::Text(values) => Arc::new(StringArray::from(values)),
            ColumnValues::Integer(values) => Arc::new(Int64Array::from(values)),
            ColumnValues::Time(values) => {
                Arc::new(TimestampMicrosecondArray::from(values).with_timezone("UTC"))
            }
        }
    };
    let columns = columns.into_iter().map(|(name, values)| (name, array(values), true));
    RecordBatch::try_from_iter_with_nullable(columns).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;

    use super::*;

    fn columns(rows: std::ops::Range<i64>) -> Vec<(&'static str, ColumnValues)> {
        let text = |row: i64| (row % 3 > 0).then(|| format!("row {row}"));
        vec![
            ("time", ColumnValues::Time(rows.clone().map(Some).collect())),
            ("text", ColumnValues::Text(rows.clone().map(text).collect())),
            (
                "number",
                ColumnValues::Integer(rows.map(|row| (row % 2 > 0).then_some(row)).collect()),
            ),
        ]
    }

    #[test]
    fn pieces_are_one_file_with_all_rows_in_order() {
        let mut file = ColumnFile::new(columns(0..0)).unwrap();
        let mut bytes = file.take().unwrap();
        for piece in 0..10 {
            file.write(columns(piece * 100..(piece + 1) * 100)).unwrap();
            bytes.extend(file.take().unwrap());
        }
        bytes.extend(file.finish().unwrap());
        let reader = ParquetRecordBatchReaderBuilder::try_new(Bytes::from(bytes)).unwrap();
        let batches: Vec<RecordBatch> = reader.build().unwrap().collect::<Result<_, _>>().unwrap();
        let read = arrow::compute::concat_batches(&batches[0].schema(), &batches).unwrap();
        assert_eq!(read, batch(columns(0..1000)).unwrap());
    }
}
