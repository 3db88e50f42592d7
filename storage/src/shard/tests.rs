//! Tests shards with damaged bytes: a read returns an error, or the original rows; never anything
//! else.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use arrow::array::RecordBatch;
use futures::executor::block_on;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _};

use super::meta::ShardMeta;
use super::*;
use crate::id_index::tests::watched::Watched;
use crate::model::{
    CanonicalId, LogRow, LogsBuilder, RowIds, Severity, Signal, SpanRow, SpansBuilder, Tenant,
    UnixNanos, ValueKind,
};
use crate::predicate::{Comparison, Field, FieldTest, Literal, Predicate, RequiredColumns};
use crate::shard::flush_ids::FlushIdSet;

fn built() -> (ShardMeta, Vec<u8>) {
    let mut builder = LogsBuilder::with_capacity(0);
    builder.set_resource(Some(r#"{"service.name":"shop"}"#), Some("shop"));
    for n in 0..3_000_u64 {
        let request_id = format!("request-{}", n / 5);
        let body = format!("line {n} of {request_id}: {}", n.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        builder.attributes().push_int("n", n as i64);
        builder.append(&LogRow {
            timestamp: UnixNanos(n * 1_000),
            ids: RowIds { request_id: Some(&request_id), ..RowIds::default() },
            severity: Severity::INFO,
            body: Some((ValueKind::String, &body)),
            ..LogRow::default()
        });
    }
    stored(Signal::Logs, builder.finish())
}

/// A shard of these records: its row in the catalog, and its file.
pub(super) fn stored(signal: Signal, records: RecordBatch) -> (ShardMeta, Vec<u8>) {
    let built = build("id", &Tenant::default(), signal, &FlushIdSet::one(7), &[records]).unwrap();
    let meta = ShardMeta {
        id: "id".to_owned(),
        tenant: Tenant::default(),
        signal,
        path: "shard.parquet".to_owned(),
        offset: 0,
        time_min: built.time_min,
        time_max: built.time_max,
        record_min: built.record_min,
        record_max: built.record_max,
        rows: built.rows,
        bytes: built.bytes.len() as u64,
        format: FORMAT,
        flush_ids: FlushIdSet::one(7),
        footer: built.tail,
    };
    (meta, built.bytes.to_vec())
}

/// An open shard of these records.
pub(crate) fn opened(signal: Signal, records: RecordBatch) -> ShardReader {
    let (meta, bytes) = stored(signal, records);
    let objects: Arc<dyn ObjectStore> = Arc::new(InMemory::new());
    block_on(objects.put(&Path::from(meta.path.as_str()), bytes.into())).unwrap();
    ShardReader::open(objects, meta).unwrap()
}

/// All rows, and the rows of an id by the index.
fn read(meta: &ShardMeta, bytes: Vec<u8>) -> Result<(Vec<RecordBatch>, Vec<u32>), ShardError> {
    let objects: Arc<dyn ObjectStore> = Arc::new(InMemory::new());
    block_on(objects.put(&Path::from(meta.path.as_str()), bytes.into()))?;
    let reader = ShardReader::open(objects, meta.clone())?;
    if let Some(failure) = reader.index_failure() {
        return Err(ShardError::Form(failure.to_owned()));
    }
    let rows = reader.rows_with(&[CanonicalId::of("request-77").unwrap().term()])?;
    Ok((reader.batches()?, rows.rows().collect()))
}

#[test]
fn a_flipped_bit_is_an_error_wherever_it_is() {
    let (meta, bytes) = built();
    let (expected, rows) = read(&meta, bytes.clone()).unwrap();
    assert_eq!((rows.len(), expected.iter().map(RecordBatch::num_rows).sum::<usize>()), (5, 3_000));
    let mut random = 7_u64;
    let mut found = 0;
    for _ in 0..400 {
        // Knuth's linear congruential generator, so that every run flips the same bits.
        random =
            random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        let mut flipped = bytes.clone();
        let at = (random >> 24) as usize % flipped.len();
        flipped[at] ^= 1_u8 << (random >> 61);
        match catch_unwind(AssertUnwindSafe(|| read(&meta, flipped))).expect("no panic") {
            Err(error) => {
                assert!(error.to_string().contains("damaged"), "{error}");
                found += 1;
            }
            // The damaged bytes were not read, such as terms of the index that the search did not
            // need.
            Ok(answer) => assert_eq!(answer, (expected.clone(), rows.clone())),
        }
    }
    assert!(found > 100, "{found} of 400: about half of the file is read");
}

#[test]
fn without_a_catalog_the_footer_is_verified_by_its_own_checksum() {
    let (meta, bytes) = built();
    assert!(verify_shard("whole", &bytes.clone().into(), None).is_ok());
    let start = meta.footer.offset as usize;
    for at in start..bytes.len() {
        let mut flipped = bytes.clone();
        flipped[at] ^= 1 << (at % 8);
        let examined = verify_shard("flipped", &flipped.into(), None);
        assert!(examined.is_err(), "a bit of byte {} of the tail went unnoticed", at - start);
    }
}

#[test]
fn with_a_damaged_index_columns_are_scanned() {
    let (meta, bytes) = built();
    let (_, rows) = read(&meta, bytes.clone()).unwrap();
    let objects: Arc<dyn ObjectStore> = Arc::new(InMemory::new());
    let path = Path::from(meta.path.as_str());
    block_on(objects.put(&path, bytes.clone().into())).unwrap();
    let reader = ShardReader::open(objects.clone(), meta).unwrap();
    let mut damaged = bytes;
    for range in reader.index_ranges() {
        damaged[range].iter_mut().for_each(|byte| *byte ^= 1);
    }
    block_on(objects.put(&path, damaged.into())).unwrap();
    let term = CanonicalId::of("request-77").unwrap().term();
    assert!(reader.id_candidates(term.keys()).is_err());
    assert!(reader.rows_with(&[term]).unwrap().rows().eq(rows));
}

#[test]
fn a_shard_and_its_index_are_opened_with_one_read() {
    let (meta, bytes) = built();
    let objects = Arc::new(Watched::new());
    objects.set(&Path::from(meta.path.as_str()), &bytes);
    let reader =
        ShardReader::open_with(objects.clone(), meta, Arc::new(ReadCache::new(1 << 20))).unwrap();
    assert_eq!((reader.index_failure(), objects.gets.load(Ordering::Relaxed)), (None, 1));
}

#[test]
fn a_truncated_file_is_an_error() {
    let (meta, bytes) = built();
    for end in [0, 1, bytes.len() / 2, bytes.len() - 1] {
        assert!(read(&meta, bytes[..end].to_vec()).is_err(), "cut at {end}");
    }
}

#[test]
fn a_footer_that_hides_a_column_is_a_fault() {
    let (meta, bytes) = built();
    let hides = |bytes: &[u8]| {
        let examined = verify_shard(&meta.path, &bytes.to_vec().into(), None).unwrap();
        examined.faults.iter().any(|fault| {
            fault.contains(r#"the columns {"request_id"} as empty, but they have values"#)
        })
    };
    assert!(!hides(&bytes));
    // The length stays the same, so that the rest of the footer is intact.
    let empty = memchr::memmem::find(&bytes, b"empty_columns").unwrap();
    let at = empty + memchr::memmem::find(&bytes[empty..], b"\"event_name\"").unwrap();
    let mut hiding = bytes;
    hiding[at..at + 12].copy_from_slice(b"\"request_id\"");
    footer::put(&mut hiding[meta.footer.offset as usize..]).unwrap();
    assert!(hides(&hiding));
}

#[test]
fn fields_of_events_scopes_and_links_are_found_by_the_index() {
    let mut spans = SpansBuilder::with_capacity(0);
    spans.set_scope(Some(r#"{"name":"io.http","attributes":{"team":"blue"}}"#));
    let links = r#"[{"span_id":"00f067aa0ba902b8","attributes":{"queue":"jobs"}}]"#;
    for n in 0..6_000 {
        let event =
            r#"[{"name":"exception","attributes":{"exception.type":"java.io.IOException"}}]"#;
        let events = if n == 5_000 { event } else { "" };
        let links = if n == 10 { links } else { "" };
        spans.append(&SpanRow {
            start: UnixNanos(n),
            name: "GET",
            events,
            links,
            ..SpanRow::default()
        });
    }
    let reader = opened(Signal::Spans, spans.finish());
    let rows = |key: &str, value: &str| {
        let test = FieldTest::Compare(Comparison::Equal, Literal::of(value));
        let predicate = Predicate::Field { field: Field::Anywhere(vec![key.to_owned()]), test };
        let candidates = reader.among_all(reader.narrow(&predicate));
        let mut found = Vec::new();
        let columns = RequiredColumns::of(&predicate);
        reader
            .read(&candidates, Projection::Columns(&columns), &mut |view, numbers| {
                let matching = (0..view.len()).filter(|row| predicate.matches(view, *row));
                found.extend(matching.map(|row| numbers[row]));
                Ok(true)
            })
            .unwrap();
        (candidates.len(), found)
    };
    let (read, found) = rows("exception.type", "java.io.IOException");
    assert_eq!(found, [5_000]);
    assert!(read <= 2_048, "{read} rows are read for one");
    assert_eq!(rows("queue", "jobs").1, [10]);
    assert_eq!(rows("team", "blue").1.len(), 6_000);
    assert_eq!(rows("missing", "x").0, 0, "what no record has is not looked for");
}
