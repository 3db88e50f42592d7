//! Entry points for fuzzing (`tests/fuzz`): the parsers of all files on disk, each for bytes in
//! memory. Other code should not use them, and they change with the formats.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use bytes::Bytes;
use futures::executor::block_on;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _};
use rusqlite::Connection;

use crate::catalog::shard_of_row;
use crate::id_index::VerifiedRuns;
use crate::memtable::MemBatch;
use crate::model::{IdHash, RecordId, Tenant};
use crate::ownership::ShardName;
use crate::predicate::Predicate;
use crate::read::snapshot::{Summarizer, summarize};
use crate::shard;
use crate::shard::{CompoundWriter, FlushIdSet, RowRanges, ShardError, ShardMeta, ShardReader};
use crate::store::cluster::log_object;
pub use crate::store::cluster::{catalog_password, password_in_file, store_settings};
use crate::wal::{
    DecodedRequest, Frame, RawRequest, ScannedRegion, SegmentFile, SeqNo, SharedDecoder,
    for_each_region,
};

/// A region of a log file.
#[derive(Debug)]
pub enum LogPiece {
    /// A complete frame: its length, and its request.
    Frame(usize, Result<RawRequest, String>),
    /// Bytes that are no frame, and a frame follows.
    Damaged(Range<usize>),
    /// Bytes that are no frame, at the end.
    Torn(Range<usize>),
}

/// The regions of a log file in order, and the offset for the next frame.
pub fn log(bytes: &Bytes) -> (Vec<LogPiece>, usize) {
    let mut pieces = Vec::new();
    let file = SegmentFile { bytes: bytes.clone(), is_newest: true };
    let Ok(end) = for_each_region::<Infallible>(&file, SeqNo(0), &mut |piece| {
        pieces.push(match piece {
            ScannedRegion::Frame(frame) => {
                LogPiece::Frame(frame.bytes(), frame.request().map_err(|error| error.to_string()))
            }
            ScannedRegion::Damaged(range) => LogPiece::Damaged(range),
            ScannedRegion::Torn(range) => LogPiece::Torn(range),
        });
        Ok(())
    });
    (pieces, end)
}

/// Parses a log object of a cluster. Returns the description of its decoder, and its requests.
pub fn log_object(bytes: Bytes) -> Result<(String, Vec<RawRequest>), String> {
    let (description, frames) = log_object::parse(bytes)?;
    let requests: Result<_, _> = frames.iter().map(Frame::request).collect();
    Ok((description, requests.map_err(|error| error.to_string())?))
}

/// Encodes requests as a log object.
pub fn log_object_of(description: &str, requests: &[RawRequest]) -> std::io::Result<Vec<u8>> {
    let frames = requests.iter().map(|request| Frame::new(request, 1, None));
    Ok(log_object::encode(description, frames.collect::<Result<Vec<_>, _>>()?.iter()))
}

/// Decodes a request as replay does, with so many record ids. Returns none if it has no records.
pub fn replayed(
    request: RawRequest,
    ids: u32,
    decoder: &SharedDecoder,
) -> Result<Option<DecodedRequest>, String> {
    let batch = MemBatch::of_request(request, ids, RecordId(1), decoder)?;
    Ok(batch.map(|batch| DecodedRequest {
        signal: batch.signal,
        records: batch.records.clone(),
        has_own_timestamps: true,
    }))
}

/// Returns the request that the log stores for records that were redacted.
pub fn changed_request(sent: &RawRequest, records: &DecodedRequest) -> Result<RawRequest, String> {
    records.in_place_of(sent).map_err(|error| error.to_string())
}

/// The number of rows of a shard and its damage, or why it cannot be read. Every word and value is
/// looked up in its index.
pub fn shard(bytes: &Bytes) -> Result<(usize, Vec<String>), String> {
    let examined =
        shard::verify_shard("shard.parquet", bytes, None).map_err(|error| error.to_string())?;
    Ok((examined.records.len(), examined.faults))
}

/// Verifies a shard, and then reads the parts that only a search or a repair reads. Returns how
/// many conditions its outliers and its dictionaries decide, or the number of its intact segments.
pub fn searched_shard(bytes: &Bytes, conditions: &[Predicate]) -> Result<usize, String> {
    let search = || -> Result<usize, ShardError> {
        let meta = shard::verify_shard("shard.parquet", bytes, None)?.meta;
        if meta.is_compound() {
            return Ok(shard::intact_segments(bytes).len());
        }
        let reader = ShardReader::of_bytes(&meta, bytes.clone())?;
        let all = reader.all();
        reader.records(
            &all.and(&RowRanges::of_rows(vec![0, 2, 300, 4_000])),
            true,
            &mut |_, _| {},
        )?;
        drop(reader.packed_fields().map(|fields| fields.unpack()));
        let mut decided = 0;
        for condition in conditions {
            let condition = reader.known(condition);
            drop(reader.narrow(&condition));
            decided += usize::from(reader.rows_by_code(&all, &condition)?.is_some());
            decided += usize::from(reader.outlier_rows(&[condition]).is_some());
        }
        Ok(decided)
    };
    // A scan also catches the panics of a decoder.
    let searched = catch_unwind(AssertUnwindSafe(search)).map_err(|_| "the decoder failed")?;
    searched.map_err(|error| error.to_string())
}

/// Joins shards of one signal into a compound shard with one rollup.
pub fn compound_of(
    shards: &[Bytes],
    summarizer: Summarizer,
) -> Result<Vec<u8>, Box<dyn std::error::Error>> {
    let mut segments = Vec::new();
    for bytes in shards {
        segments.push((shard::verify_shard("", bytes, None)?.meta, bytes.clone()));
    }
    let (first, _) = segments.first().ok_or("there is no shard")?;
    let named = ShardMeta { id: ShardMeta::compound_id(&first.id), ..first.clone() };
    let files = summarize(summarizer, None, &segments, &|| false)?;
    let files = files.into_iter().map(|(name, content)| (name, shard::pack(&content))).collect();
    let mut writer = CompoundWriter::new();
    let mut pieces = writer.add(segments, files)?;
    pieces.extend(writer.finish(named)?.map(|(_, end)| end));
    Ok(pieces.concat())
}

/// The shard for these records; [`shard`] reads it like any other.
pub fn shard_of(records: &DecodedRequest) -> Result<Bytes, String> {
    let mut batch = MemBatch::new(Tenant::default(), records.clone());
    batch.number(RecordId(1));
    let built = shard::build(
        "fuzz",
        &batch.tenant,
        batch.signal,
        &FlushIdSet::one(1),
        std::slice::from_ref(&batch.records),
    );
    built.map(|built| built.bytes).map_err(|error| error.to_string())
}

/// How many of the hashes of ids a run of the id index, named 1, misses for these flush ids, or why
/// it cannot be read.
pub fn id_index_run(
    bytes: &Bytes,
    flush_ids: &BTreeSet<u64>,
    keys: &BTreeSet<u64>,
) -> Result<usize, String> {
    let objects: Arc<dyn ObjectStore> = Arc::new(InMemory::new());
    block_on(objects.put(&Path::from("ids/0000000001.ids"), bytes.clone().into()))
        .map_err(|error| error.to_string())?;
    let runs = VerifiedRuns::read(objects, Path::from("ids")).map_err(|error| error.to_string())?;
    if let Some((_, complaint)) = runs.complaints.first() {
        return Err(complaint.clone());
    }
    let keys: Vec<IdHash> = keys.iter().map(|key| IdHash(*key)).collect();
    runs.missed(flush_ids, &keys).map_err(|error| error.to_string())
}

/// A value in a row of the catalog.
#[derive(Clone, Debug, PartialEq)]
pub enum CatalogValue {
    /// Nothing.
    Null,
    /// A number.
    Integer(i64),
    /// A text.
    Text(String),
    /// Bytes.
    Blob(Vec<u8>),
}

impl rusqlite::ToSql for CatalogValue {
    fn to_sql(&self, target: rusqlite::types::Assign) -> rusqlite::Result<()> {
        match self {
            CatalogValue::Null => rusqlite::types::Null.to_sql(target),
            CatalogValue::Integer(number) => number.to_sql(target),
            CatalogValue::Text(text) => text.to_sql(target),
            CatalogValue::Blob(bytes) => bytes.to_sql(target),
        }
    }
}

/// Columns of a shard's row in the catalog.
pub const CATALOG_COLUMNS: usize = 14;

/// Parses a row of the catalog that describes a shard, and returns its flush ids in their stored
/// form, or the error.
pub fn catalog_row(values: &[CatalogValue; CATALOG_COLUMNS]) -> Result<String, String> {
    thread_local! {
        static CONNECTION: RefCell<Option<Connection>> = const { RefCell::new(None) };
    }
    CONNECTION.with_borrow_mut(|connection| {
        let connection = match connection {
            Some(connection) => connection,
            None => {
                connection.insert(Connection::open_in_memory().map_err(|error| error.to_string())?)
            }
        };
        let select = "select ?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14";
        let mut statement = connection.prepare_cached(select).map_err(|error| error.to_string())?;
        let shard = statement
            .query_row(rusqlite::params_from_iter(values), shard_of_row)
            .map_err(|error| error.to_string())?;
        Ok(shard.flush_ids.to_string())
    })
}

/// Parses and formats a list of flush ids.
pub fn flush_ids(text: &str) -> Result<String, String> {
    text.parse::<FlushIdSet>().map(|ids| ids.to_string()).map_err(|error| error.to_string())
}

/// Parses and formats the name of a shard or the path of a log object.
pub fn object_name(text: &str) -> Option<String> {
    let of_log = log_object::parse_path(&Path::from(text));
    let of_log = of_log.map(|(session, number)| log_object::path(session, number).to_string());
    of_log.or_else(|| Some(ShardName::parse(text)?.id()))
}
