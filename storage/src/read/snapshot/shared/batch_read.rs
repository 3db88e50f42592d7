//! Reads rows of the batches of a snapshot: the records that are in no shard yet.
//!
//! In a cluster, most batches are in the memory of another node, their *holder*. The holder selects
//! the rows, and sends only the needed columns. If it fails, this node decodes the batch itself.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use super::peers::response_of;
use super::row_transfer::{self, RowRequest, SelectedRows};
use crate::memtable::{LogBatch, MemBatch};
use crate::model::{RecordsView, logs_schema, spans_schema};
use crate::predicate::RequiredColumns;
use crate::read::snapshot::scan::batch::{Batch, Selection};
use crate::read::snapshot::scan::failures::note_batch;
use crate::read::snapshot::scan::{RowNumbers, ScanError};
use crate::read::snapshot::{Coverage, ReadError, Snapshot};
use crate::scan_threads::{self, ALONE_MAX};

/// A predicate may select all rows, so one request is for batches of at most this size.
const REQUEST_BYTES_MAX: usize = 8 << 20;
const REQUESTS_AT_ONCE: usize = 16;
/// Few rows may be large, too. So a holder ends its response at this size, and is asked again.
const RESPONSE_BYTES_MAX: usize = if cfg!(test) { 4 << 10 } else { 8 << 20 };

/// Rows to read of some batches.
pub(crate) struct BatchRead<'a> {
    /// The numbers of the batches.
    pub(crate) batches: Vec<usize>,
    pub(crate) selection: Selection<'a>,
    /// None for all columns.
    pub(crate) columns: Option<&'a RequiredColumns>,
}

/// Receives the number of a batch, and its selected rows in their order.
pub(crate) type BatchVisitor<'a> = dyn FnMut(usize, &RecordsView<'_>, &[u32], RowNumbers<'_>) + 'a;

/// The address of a node, and some of the batches that it holds.
type HeldBatches = (String, Vec<(usize, Arc<LogBatch>)>);

impl Snapshot {
    /// The numbers of the wanted batches.
    pub(crate) fn batches_where(&self, mut is_wanted: impl FnMut(&Batch) -> bool) -> Vec<usize> {
        (0..self.batches.len()).filter(|number| is_wanted(&self.batches[*number])).collect()
    }

    /// The other node that holds a batch; none if this one reads it.
    pub(super) fn holder_of<'b>(&self, batch: &'b Batch) -> Option<(String, &'b Arc<LogBatch>)> {
        let Batch::InLog(batch) = batch else { return None };
        Some((self.peers.as_ref().filter(|_| !self.is_part)?.holder(batch)?, batch))
    }

    /// The records of a batch, decoded on this node; none if it has none.
    pub(crate) fn load(&self, batch: &Batch) -> Result<Option<Arc<MemBatch>>, ScanError> {
        match batch {
            Batch::Here(batch) => Ok(Some(batch.clone())),
            Batch::InLog(batch) => {
                let peers = self.peers.as_ref().expect("only a cluster has log objects");
                peers.load(batch).map_err(|reason| {
                    self.unread_objects.lock().insert(batch.object.version);
                    ScanError::Unreadable(reason)
                })
            }
        }
    }

    /// Calls `visit` for each batch with selected rows, in no order. Those that cannot be read go
    /// into the coverage.
    pub(crate) fn read_batches(
        &self,
        read: &BatchRead<'_>,
        cancelled: &dyn Fn() -> bool,
        coverage: &mut Coverage,
        visit: &mut BatchVisitor<'_>,
    ) -> Result<(), ReadError> {
        let (own, requests) = self.by_holder(read);
        let call = |(node, batches): HeldBatches| {
            let request = RowRequest {
                selection: read.selection.of(&batches),
                batches: Cow::Borrowed(&batches),
                columns: read.columns.map(column_names),
                hidden: self.hidden.clone(),
                bytes_max: Some(RESPONSE_BYTES_MAX),
            };
            let request = serde_json::to_vec(&request).expect("its maps have simple keys");
            let peers = self.peers.as_ref().expect("it has named the holder");
            (peers.call(&node, RowRequest::NAME, request), node, batches)
        };
        let mut waiting = VecDeque::from(requests);
        let first = waiting.drain(..waiting.len().min(REQUESTS_AT_ONCE));
        let mut running: VecDeque<_> = first.map(call).collect();
        self.read_here(&own, read, cancelled, coverage, visit)?;
        while let Some((pending, node, mut batches)) = running.pop_front() {
            let response = row_transfer::decode(&response_of(&pending, cancelled));
            let answered = response.as_ref().and_then(|response| response.answered);
            if let Some(count) = answered.filter(|count| *count < batches.len()) {
                waiting.push_front((node, batches.split_off(count)));
            }
            running.extend(waiting.pop_front().map(call));
            let mut unread: Vec<usize> = batches.iter().map(|(number, _)| *number).collect();
            let found = response.map_or_else(Vec::new, |response| {
                unread.retain(|number| self.batches[*number].is_in(&response.unread_objects));
                response.found
            });
            self.read_here(&unread, read, cancelled, coverage, visit)?;
            for SelectedRows { batch, numbers, records } in found {
                let view = RecordsView::new(self.batches[batch].signal(), &records);
                let rows = Vec::from_iter(0..numbers.len() as u32);
                visit(batch, &view, &rows, RowNumbers::Of(&numbers));
            }
        }
        Ok(())
    }

    /// The batches that this node reads, and the requests for the others.
    fn by_holder(&self, read: &BatchRead<'_>) -> (Vec<usize>, Vec<HeldBatches>) {
        let is_limited = matches!(read.selection, Selection::Matching(_));
        let (mut own, mut full) = (Vec::new(), Vec::new());
        let mut open = BTreeMap::<String, (usize, Vec<_>)>::new();
        for number in read.batches.iter().copied() {
            let Some((node, batch)) = self.holder_of(&self.batches[number]) else {
                own.push(number);
                continue;
            };
            let (bytes, batches) = open.entry(node.clone()).or_default();
            if is_limited && *bytes > 0 && *bytes + batch.summary.bytes > REQUEST_BYTES_MAX {
                *bytes = 0;
                full.push((node, std::mem::take(batches)));
            }
            *bytes += batch.summary.bytes;
            batches.push((number, batch.clone()));
        }
        full.extend(open.into_iter().map(|(node, (_, batches))| (node, batches)));
        (own, full)
    }

    fn read_here(
        &self,
        numbers: &[usize],
        read: &BatchRead<'_>,
        cancelled: &dyn Fn() -> bool,
        coverage: &mut Coverage,
        visit: &mut BatchVisitor<'_>,
    ) -> Result<(), ReadError> {
        self.for_each_loaded(numbers, cancelled, coverage, &mut |number, batch| {
            let rows = read.selection.rows((number, batch), &self.hidden, cancelled)?;
            if !rows.is_empty() {
                visit(number, &batch.view(), &rows, RowNumbers::Same);
            }
            Ok(())
        })
    }

    /// Calls `take` with the records of some batches, in order. Log objects are read side by side.
    pub(super) fn for_each_loaded(
        &self,
        numbers: &[usize],
        cancelled: &dyn Fn() -> bool,
        coverage: &mut Coverage,
        take: &mut dyn FnMut(usize, &MemBatch) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        let load = |job: usize| self.load(&self.batches[numbers[job]]);
        let mut finish = |job: usize, loaded: Option<_>| {
            if cancelled() {
                return Err(ReadError::Cancelled);
            }
            let batch = note_batch(coverage, loaded.unwrap_or_else(|| load(job)))?;
            batch.flatten().map_or(Ok(()), |batch| take(numbers[job], &batch))
        };
        // Most batches are decoded already, and take less time than a thread needs to start.
        let (began, mut first) = (Instant::now(), 0);
        while let Some(next) = numbers.get(first)
            && (self.is_on_one_thread
                || matches!(self.batches[*next], Batch::Here(_))
                || began.elapsed() < ALONE_MAX)
        {
            finish(first, None)?;
            first += 1;
        }
        let prepare = |job: usize, _: &dyn Fn() -> bool| {
            let loaded = load(first + job);
            let bytes = loaded.iter().flatten().map(|batch| batch.bytes).sum();
            Some((loaded, bytes))
        };
        let jobs = numbers.len() - first;
        if jobs == 0 {
            return Ok(());
        }
        scan_threads::in_order(jobs, cancelled, &prepare, &mut |job, loaded| {
            finish(first + job, loaded)
        })
    }
}

/// The names of some columns in a batch in memory.
fn column_names(columns: &RequiredColumns) -> Vec<String> {
    let schemas = [logs_schema(), spans_schema()];
    let names = schemas.iter().flat_map(|schema| schema.fields()).map(|field| field.name());
    names.filter(|name| columns.contain(name)).cloned().collect()
}
