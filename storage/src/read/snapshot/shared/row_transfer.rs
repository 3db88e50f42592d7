//! Sends selected rows of [batches](super::batch_read) from their holder to the node that was
//! asked.
//!
//! ```text
//! size  field of the response (little-endian)
//!    1  "R", after any number of blanks
//!       for each batch with selected rows:
//!    4    its number
//!    4    the length of the stream
//!         an Arrow IPC stream: the columns, and last the numbers of the rows
//!       if the response is full:
//!    4    all bits but the lowest set
//!    4    the number of the batches that it answers; the caller asks again for the others
//!    4  all bits set
//!       JSON: the versions of the log objects that the holder cannot read
//! ```

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray as _, RecordBatch, UInt32Array};
use arrow::compute::take;
use arrow::datatypes::UInt32Type;
use arrow::error::ArrowError;
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use bytes::Buf as _;
use serde::{Deserialize, Serialize};

use crate::memtable::{LogBatch, MemBatch};
use crate::read::snapshot::scan::batch::Selection;
use crate::read::snapshot::scan::hidden::HiddenRows;
use crate::read::snapshot::{Coverage, ReadError, Snapshot, SnapshotPart};

const BEGIN: &[u8] = b"R";
const END: u32 = u32::MAX;
const FULL: u32 = u32::MAX - 1;

#[derive(Serialize, Deserialize)]
pub(crate) struct RowRequest<'a> {
    /// With their numbers in the snapshot of the caller.
    pub(crate) batches: Cow<'a, [(usize, Arc<LogBatch>)]>,
    pub(crate) selection: Selection<'a>,
    /// None for all columns.
    pub(crate) columns: Option<Vec<String>>,
    #[serde(rename = "tombstones")]
    pub(crate) hidden: HiddenRows,
    /// The response ends with the batch that reaches this size.
    pub(crate) bytes_max: Option<usize>,
}

/// The answer of a holder.
pub(crate) struct RowResponse {
    pub(crate) found: Vec<SelectedRows>,
    /// If it is full, the number of the batches that it answers.
    pub(crate) answered: Option<usize>,
    /// The versions of the log objects that the holder cannot read.
    pub(crate) unread_objects: BTreeSet<u64>,
}

/// The selected rows of one batch.
pub(crate) struct SelectedRows {
    pub(crate) batch: usize,
    /// The number of each row in the whole batch.
    pub(crate) numbers: Vec<u32>,
    pub(crate) records: RecordBatch,
}

impl RowRequest<'_> {
    pub(crate) const NAME: &'static str = "rows";

    /// The caller may be able to read what this node cannot, and otherwise reports it.
    pub(crate) fn respond(
        self,
        node: &Snapshot,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Vec<u8>, String> {
        let RowRequest { batches, selection, columns, hidden, bytes_max } = self;
        let (numbers, batches): (Vec<usize>, Vec<_>) = batches.into_owned().into_iter().unzip();
        let part = node.with_part(SnapshotPart { shards: Vec::new(), batches, hidden }, false);
        let (mut response, mut coverage) = (BEGIN.to_vec(), Coverage::default());
        let (all, mut written) = (part.batches_where(|_| true), Ok(()));
        let mut answered = None;
        let read = part.for_each_loaded(&all, cancelled, &mut coverage, &mut |at, batch| {
            if bytes_max.is_some_and(|bytes_max| response.len() > bytes_max) {
                answered = Some(at as u32);
                return Err(ReadError::Cancelled);
            }
            let rows = selection.rows((numbers[at], batch), &part.hidden, cancelled)?;
            if !rows.is_empty() && written.is_ok() {
                written = stream_of(batch, rows, columns.as_deref()).map(|stream| {
                    response.extend((numbers[at] as u32).to_le_bytes());
                    response.extend((stream.len() as u32).to_le_bytes());
                    response.extend(stream);
                });
            }
            Ok(())
        });
        match answered {
            Some(count) => response.extend([FULL, count].into_iter().flat_map(u32::to_le_bytes)),
            None => read.map_err(|error| error.to_string())?,
        }
        written.map_err(|error| error.to_string())?;
        response.extend(END.to_le_bytes());
        response
            .extend(serde_json::to_vec(&*part.unread_objects.lock()).expect("they are numbers"));
        Ok(response)
    }
}

fn stream_of(
    batch: &MemBatch,
    rows: Vec<u32>,
    names: Option<&[String]>,
) -> Result<Vec<u8>, ArrowError> {
    let (rows, mut columns) = (UInt32Array::from(rows), Vec::<(&str, ArrayRef)>::new());
    for (field, column) in batch.records.schema_ref().fields().iter().zip(batch.records.columns()) {
        if names.is_none_or(|names| names.contains(field.name())) {
            columns.push((field.name(), take(column, &rows, None)?));
        }
    }
    columns.push(("row", Arc::new(rows)));
    let records = RecordBatch::try_from_iter(columns)?;
    let mut writer = StreamWriter::try_new(Vec::new(), records.schema_ref())?;
    writer.write(&records)?;
    writer.into_inner()
}

/// None unless the response is complete.
pub(crate) fn decode(response: &[u8]) -> Option<RowResponse> {
    let (mut rest, mut found) = (response.trim_ascii_start().strip_prefix(BEGIN)?, Vec::new());
    let mut answered = None;
    loop {
        let batch = match rest.try_get_u32_le().ok()? {
            END => {
                let unread_objects = serde_json::from_slice(rest).ok()?;
                return Some(RowResponse { found, answered, unread_objects });
            }
            FULL => {
                answered = Some(rest.try_get_u32_le().ok().filter(|count| *count > 0)? as usize);
                continue;
            }
            number => number as usize,
        };
        let length = rest.try_get_u32_le().ok()? as usize;
        let stream = rest.split_off(..length)?;
        let mut records = StreamReader::try_new(stream, None).ok()?.next()?.ok()?;
        let numbers = records.remove_column(records.num_columns().checked_sub(1)?);
        let numbers = numbers.as_primitive_opt::<UInt32Type>()?.values().to_vec();
        found.push(SelectedRows { batch, numbers, records });
    }
}
