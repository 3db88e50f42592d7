//! Records as columns of a Parquet file.

use std::collections::HashMap;

use anyhow::anyhow;
use jiff::Timestamp;
use needle_storage::{ColumnFile, ColumnValues};
use serde_json::value::RawValue;

/// The type of a column.
#[derive(Clone, Copy)]
enum ColumnType {
    /// Microseconds.
    Time,
    /// The nanoseconds that the time in this field has beyond its microseconds.
    Nanos(&'static str),
    Integer,
    /// Strings as they are; lists and objects as JSON.
    Text,
}

/// The columns, by their names in the API's JSON.
const COLUMNS: [(&str, ColumnType); 26] = [
    ("timestamp", ColumnType::Time),
    ("kind", ColumnType::Text),
    ("service", ColumnType::Text),
    ("severity", ColumnType::Text),
    ("severity_number", ColumnType::Integer),
    ("name", ColumnType::Text),
    ("body", ColumnType::Text),
    ("duration_ns", ColumnType::Integer),
    ("status", ColumnType::Text),
    ("status_message", ColumnType::Text),
    ("span_kind", ColumnType::Text),
    ("trace_id", ColumnType::Text),
    ("span_id", ColumnType::Text),
    ("parent_span_id", ColumnType::Text),
    ("request_ids", ColumnType::Text),
    ("attributes", ColumnType::Text),
    ("resource", ColumnType::Text),
    ("scope", ColumnType::Text),
    ("events", ColumnType::Text),
    ("links", ColumnType::Text),
    ("event_name", ColumnType::Text),
    ("observed_timestamp", ColumnType::Time),
    ("trace_state", ColumnType::Text),
    ("record_id", ColumnType::Text),
    ("time_nanos", ColumnType::Nanos("timestamp")),
    ("observed_time_nanos", ColumnType::Nanos("observed_timestamp")),
];

/// A Parquet file of records.
pub(super) struct ParquetRecords(ColumnFile);

impl ParquetRecords {
    pub(super) fn new() -> anyhow::Result<ParquetRecords> {
        Ok(ParquetRecords(ColumnFile::new(columns(&[])?).map_err(unwritable)?))
    }

    /// Adds records, and returns the bytes that are finished.
    pub(super) fn page(&mut self, records: &[Box<RawValue>]) -> anyhow::Result<Vec<u8>> {
        self.0.write(columns(records)?).map_err(unwritable)?;
        self.0.take().map_err(unwritable)
    }

    /// The end of the file.
    pub(super) fn end(self) -> anyhow::Result<Vec<u8>> {
        self.0.finish().map_err(unwritable)
    }
}

fn unwritable(error: String) -> anyhow::Error {
    anyhow!("cannot write Parquet: {error}")
}

fn columns(records: &[Box<RawValue>]) -> anyhow::Result<Vec<(&'static str, ColumnValues)>> {
    let records = records
        .iter()
        .map(|raw| serde_json::from_str(raw.get()))
        .collect::<Result<Vec<HashMap<&str, &RawValue>>, _>>()?;
    let values = |name: &'static str| records.iter().map(move |record| record.get(name).copied());
    let column = |(name, kind): (&'static str, ColumnType)| {
        let values = match kind {
            ColumnType::Time => {
                ColumnValues::Time(values(name).map(|value| Some(time(value)?.0)).collect())
            }
            ColumnType::Nanos(of) => {
                ColumnValues::Integer(values(of).map(|value| Some(time(value)?.1)).collect())
            }
            ColumnType::Integer => {
                ColumnValues::Integer(values(name).map(|value| value?.get().parse().ok()).collect())
            }
            ColumnType::Text => ColumnValues::Text(values(name).map(text).collect()),
        };
        (name, values)
    };
    Ok(COLUMNS.map(column).into())
}

/// A time in microseconds, and the remaining nanoseconds.
fn time(value: Option<&RawValue>) -> Option<(i64, i64)> {
    let time: Timestamp = serde_json::from_str(value?.get()).ok()?;
    Some((time.as_microsecond(), i64::from(time.subsec_nanosecond() % 1_000)))
}

fn text(value: Option<&RawValue>) -> Option<String> {
    let json = value?.get();
    Some(serde_json::from_str(json).unwrap_or_else(|_| json.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_have_the_type_of_their_column() {
        let record = RawValue::from_string(
            r#"{"kind":"log","timestamp":"2026-11-20T13:03:12.000000001Z","severity_number":17,
                "body":"a \"b\"","attributes":{"code":51}}"#
                .to_owned(),
        )
        .unwrap();
        let columns: HashMap<_, _> = columns(&[record]).unwrap().into_iter().collect();
        assert_eq!(columns["timestamp"], ColumnValues::Time(vec![Some(1_795_179_792_000_000)]));
        assert_eq!(columns["time_nanos"], ColumnValues::Integer(vec![Some(1)]));
        assert_eq!(columns["severity_number"], ColumnValues::Integer(vec![Some(17)]));
        assert_eq!(columns["duration_ns"], ColumnValues::Integer(vec![None]));
        assert_eq!(columns["body"], ColumnValues::Text(vec![Some("a \"b\"".to_owned())]));
        assert_eq!(
            columns["attributes"],
            ColumnValues::Text(vec![Some(r#"{"code":51}"#.to_owned())])
        );
    }
}
