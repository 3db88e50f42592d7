//! Tests the file of a compound shard: for other Parquet readers, and with damaged bytes.

use arrow::array::{AsArray as _, RecordBatch, UInt64Array};
use arrow::datatypes::Int64Type;
use parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;

use super::*;
use crate::model::{LogRow, LogsBuilder, Signal, ValueKind, column};
use crate::predicate::{Comparison, Field, Predicate, RequiredColumns};
use crate::shard::tests::stored;
use crate::shard::{Projection, ShardReader, verify_shard};

const ROWS: i64 = 300;

/// A shard whose logs have their number in one attribute. Their text has Parquet's magic bytes.
fn segment(key: &str) -> (ShardMeta, Bytes) {
    let mut logs = LogsBuilder::with_capacity(0);
    logs.set_service(Some("PAR1"));
    for number in 0..ROWS {
        logs.attributes().push_int(key, number);
        if key == "wide" && number < 35 {
            logs.attributes().push_int(&format!("rare{number}"), 1);
        }
        let body = Some((ValueKind::String, "PAR1PAR1"));
        logs.append(&LogRow { timestamp: UnixNanos(number as u64), body, ..LogRow::default() });
    }
    let (schema, mut columns, _) = logs.finish().into_parts();
    let record_ids = UInt64Array::from_iter_values(0..ROWS as u64);
    columns[schema.index_of(column::RECORD_ID).unwrap()] = Arc::new(record_ids);
    let (shard, bytes) = stored(Signal::Logs, RecordBatch::try_new(schema, columns).unwrap());
    (shard, bytes.into())
}

/// A compound shard with one rollup for each key.
fn compound(keys: &[&str]) -> Result<(ShardMeta, Bytes), ShardError> {
    let (mut writer, mut pieces) = (CompoundWriter::new(), Vec::new());
    for key in keys {
        let files = RollupFiles::from([("key".to_owned(), pack(key.as_bytes()))]);
        pieces.extend(writer.add(vec![segment(key)], files)?);
    }
    let named = ShardMeta { id: ShardMeta::compound_id("id"), ..segment("any").0 };
    let (shard, end) = writer.finish(named)?.unwrap();
    pieces.push(end);
    Ok((shard, pieces.concat().into()))
}

#[test]
fn a_parquet_reader_gets_all_rows_with_the_columns_of_all_segments() {
    let (_, file) = compound(&["first", "second", "first"]).unwrap();
    let reader = ParquetRecordBatchReaderBuilder::try_new(file).unwrap().build().unwrap();
    let batches: Vec<RecordBatch> = reader.map(Result::unwrap).collect();
    let values = |key: &str| -> Vec<Option<i64>> {
        let schema = batches[0].schema();
        let at = schema.fields().iter().position(|it| it.name().contains(key)).unwrap();
        batches.iter().flat_map(|it| it.column(at).as_primitive::<Int64Type>()).collect()
    };
    let (numbers, nulls) = (Vec::from_iter((0..ROWS).map(Some)), vec![None; ROWS as usize]);
    assert_eq!(values("first"), [&numbers[..], &nulls, &numbers].concat());
    assert_eq!(values("second"), [&nulls[..], &numbers, &nulls].concat());
}

#[test]
fn columns_whose_names_differ_only_in_case_do_not_share_a_file() {
    let error = compound(&["user", "User"]).unwrap_err();
    assert!(error.to_string().contains("columns of its segments do not match"), "{error}");
}

#[test]
fn the_file_has_its_row_of_the_catalog_its_segments_and_its_rollups() {
    let (shard, file) = compound(&["first", "second"]).unwrap();
    let (read, directory) = Directory::of_file(&shard.path, &file).unwrap().unwrap();
    assert_eq!(read, shard);
    for (number, key) in ["first", "second"].into_iter().enumerate() {
        let verified = verify_shard("", &directory.segments[number].bytes_in(&file), None).unwrap();
        assert_eq!((verified.meta.rows, verified.faults), (ROWS as u64, Vec::new()));
        let stored = directory.rollups[number].files["key"].of_file(&file).unwrap();
        assert_eq!(unpack(&stored).unwrap(), key);
    }
}

#[test]
fn each_flipped_bit_is_found_and_costs_at_most_one_segment() {
    let (shard, file) = compound(&["first", "second", "third"]).unwrap();
    let (_, directory) = Directory::of_file("", &file).unwrap().unwrap();
    assert_eq!(verify_shard("", &file, None).unwrap().faults, Vec::<String>::new());
    let in_extents = directory.extents().map(|extent| extent.offset + extent.bytes / 2);
    for at in (0..shard.bytes).step_by(shard.bytes as usize / 60).chain(in_extents) {
        let mut flipped = file.to_vec();
        flipped[at as usize] ^= 1 << (at % 8);
        let flipped = Bytes::from(flipped);
        let is_sound = verify_shard("", &flipped, None).is_ok_and(|it| it.faults.is_empty());
        assert!(!is_sound, "byte {at}");
        let others = directory.segments.iter();
        let others = others.filter(|it| !(it.offset..it.offset + it.bytes).contains(&at));
        let saved = intact_segments(&flipped).into_iter().map(|(_, bytes)| bytes);
        assert!(saved.eq(others.map(|segment| segment.bytes_in(&file))), "byte {at}");
    }
}

#[test]
fn the_counts_of_many_keys_are_packed_and_added_up() {
    let (_, file) = compound(&["wide", "first", "wide"]).unwrap();
    let (_, directory) = Directory::of_file("", &file).unwrap().unwrap();
    let all = directory.packed_fields.unwrap().unpack().unwrap();
    let rows = ["wide", "first", "rare7"].map(|key| all.attributes[key][&'i']);
    assert_eq!((directory.fields, all.attributes.len(), rows), (None, 37, [600, 300, 2]));
    let (meta, bytes) = segment("wide");
    let reader = ShardReader::of_bytes(&meta, bytes).unwrap();
    assert_eq!(reader.packed_fields().unwrap().unpack().unwrap().attributes.len(), 36);
    let condition =
        Predicate::compare(Field::Attribute(vec!["rare7".into()]), Comparison::Less, "2");
    let columns = RequiredColumns::of(&condition);
    let mut found = 0;
    let read = reader.read(&reader.all(), Projection::Columns(&columns), &mut |view, _| {
        found += (0..view.len()).filter(|row| condition.matches(view, *row)).count();
        Ok(true)
    });
    assert_eq!(read.map(|()| found).unwrap(), 1);
}
