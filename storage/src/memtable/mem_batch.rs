//! Stores accepted records that are not yet in a shard, as batches in memory. They have an index of
//! their ids, and a filter of their words once people search them. Other searches scan the columns.

use std::cell::LazyCell;
use std::collections::{HashMap, HashSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use arrow::array::{Array, ArrayRef, AsArray as _, RecordBatch, UInt64Array, new_null_array};
use arrow::compute::concat;
use arrow::datatypes::{DataType, UInt64Type};
use arrow::error::ArrowError;

use super::word_filter::WordFilter;
use crate::line_forms::with_forms;
use crate::model::field_stats::FieldCounts;
use crate::model::id_terms::{for_each_id_hash, for_each_id_term};
use crate::model::{
    DictionaryBuilder, DictionaryView, IdHash, IdTerm, Record, RecordId, RecordsView, Signal,
    Tenant, UnixNanos, record_batches,
};
use crate::predicate::{Predicate, hash_of_id_word};
use crate::wal::{DecodedRequest, Frame, RawRequest, SharedDecoder};

/// Small batches are coalesced up to this many rows, so that a query reads few of them.
const COALESCED_ROWS_MAX: usize = 16_384;
/// And up to this many bytes. Copying larger ones costs ingest more than it saves queries.
const COALESCED_BYTES_MAX: usize = 1 << 19;
/// Each join has a fixed cost for every column. So it waits for this many batches, unless fewer
/// have half of the bytes.
const COALESCED_BATCHES_MIN: usize = 8;
/// The alternatives of a query may name each row so often before all rows are tested.
const CANDIDATES_PER_ROW_MAX: usize = 4;

/// Accepted records of one tenant and signal, in order of acceptance.
#[derive(Debug)]
pub(crate) struct MemBatch {
    pub(crate) tenant: Tenant,
    pub(crate) signal: Signal,
    pub(crate) records: RecordBatch,
    pub(crate) bytes: usize,
    pub(crate) time_min: UnixNanos,
    pub(crate) time_max: UnixNanos,
    /// The hashes of ids and the rows that have them, sorted.
    ids: Vec<(IdHash, u32)>,
    /// Which fields the records have; computed at the first use.
    fields: OnceLock<FieldCounts>,
    /// Built at the second search for words, because it costs more than one scan.
    words: OnceLock<WordFilter>,
    /// Built at the first search for an id in every value.
    id_words: OnceLock<WordFilter>,
    was_searched: AtomicBool,
}

impl MemBatch {
    /// The batch of a decoded request. Its records get their ids when it is committed.
    pub(crate) fn new(tenant: Tenant, decoded: DecodedRequest) -> MemBatch {
        let DecodedRequest { signal, records, .. } = decoded;
        // Builders reserve capacity for many rows. Without this a request of one line would use,
        // and count as, the memory of a hundred.
        let (schema, mut columns, _) = with_forms(signal, records).into_parts();
        columns.iter_mut().for_each(Array::shrink_to_fit);
        let records = RecordBatch::try_new(schema, columns).expect("the columns keep their types");
        let view = RecordsView::new(signal, &records);
        let mut ids = Vec::with_capacity(records.num_rows() * 3);
        let (mut time_min, mut time_max) = (UnixNanos::MAX, UnixNanos::MIN);
        for row in 0..view.len() {
            for_each_id_hash(&view, row, |key| ids.push((key, row as u32)));
            time_min = time_min.min(view.time(row));
            time_max = time_max.max(view.time(row));
        }
        ids.sort_unstable();
        let bytes = records.get_array_memory_size() + ids.len() * size_of::<(IdHash, u32)>();
        MemBatch {
            tenant,
            signal,
            records,
            bytes,
            time_min,
            time_max,
            ids,
            fields: OnceLock::new(),
            words: OnceLock::new(),
            id_words: OnceLock::new(),
            was_searched: AtomicBool::new(false),
        }
    }

    /// Batches of records that have their ids already, and are part of no store.
    pub(crate) fn of_records(records: &[Record]) -> impl Iterator<Item = MemBatch> + use<> {
        record_batches(records).into_iter().map(|(signal, records)| {
            let decoded = DecodedRequest { signal, records, has_own_timestamps: true };
            MemBatch::new(Tenant::default(), decoded)
        })
    }

    /// The records of a frame of the log, numbered from `first`; none if it has none. A panic of
    /// the decoder is an error.
    pub(crate) fn of_frame(
        frame: &Frame,
        first: RecordId,
        decoder: &SharedDecoder,
    ) -> Result<Option<MemBatch>, String> {
        let request = frame.request().map_err(|error| error.to_string())?;
        MemBatch::of_request(request, frame.record_count, first, decoder)
    }

    /// Like [`MemBatch::of_frame`], for the request of a frame that has so many record ids.
    pub(crate) fn of_request(
        request: RawRequest,
        ids: u32,
        first: RecordId,
        decoder: &SharedDecoder,
    ) -> Result<Option<MemBatch>, String> {
        let ids = ids as usize;
        let decoded = catch_unwind(AssertUnwindSafe(|| match request.format.is_decoded() {
            true => request.decoded_body(decoder.message_parser()),
            false => decoder.decode_numbered(&request, ids),
        }));
        let decoded = decoded.unwrap_or_else(|_| Err("the decoder failed".to_owned()))?;
        match decoded.records.num_rows() {
            0 => Ok(None),
            // A record id that is assigned twice would do more harm than a quarantined request.
            rows if rows > ids => Err(format!("it has {rows} records and {ids} record ids")),
            _ => {
                let mut batch = MemBatch::new(request.tenant, decoded);
                batch.number(first);
                Ok(Some(batch))
            }
        }
    }

    /// Numbers the records, starting with `first`.
    pub(crate) fn number(&mut self, first: RecordId) {
        let rows = self.records.num_rows() as u64;
        let mut columns: Vec<ArrayRef> = self.records.columns().to_vec();
        columns[0] = Arc::new(UInt64Array::from_iter_values(first.0..first.0 + rows));
        self.records = RecordBatch::try_new(self.records.schema(), columns)
            .expect("the record id column keeps its type");
    }

    pub(crate) fn view(&self) -> RecordsView<'_> {
        RecordsView::new(self.signal, &self.records)
    }

    /// How many rows have each field.
    pub(crate) fn fields(&self) -> &FieldCounts {
        self.fields.get_or_init(|| {
            let mut counts = FieldCounts::default();
            counts.add(&self.view(), &(0..self.records.num_rows() as u32).collect::<Vec<_>>());
            counts
        })
    }

    /// The lowest record id in it.
    pub(crate) fn record_first(&self) -> RecordId {
        RecordId(self.record_ids()[0])
    }

    /// The highest record id in it.
    pub(crate) fn record_last(&self) -> RecordId {
        RecordId(self.record_ids()[self.records.num_rows() - 1])
    }

    fn record_ids(&self) -> &[u64] {
        self.records.column(0).as_primitive::<UInt64Type>().values()
    }

    /// The rows that may match, judging by ids and words, ascending.
    pub(crate) fn candidates(&self, predicate: &Predicate) -> Vec<u32> {
        self.narrow(predicate).unwrap_or_else(|| (0..self.records.num_rows() as u32).collect())
    }

    /// None if any row may match.
    fn narrow(&self, predicate: &Predicate) -> Option<Vec<u32>> {
        if let Some(keys) = predicate.required_keys() {
            let mut rows: Vec<u32> =
                keys.into_iter().flat_map(|key| self.rows_of_key(key)).collect();
            rows.sort_unstable();
            rows.dedup();
            return Some(rows);
        }

        let words = predicate.required_words();
        match predicate {
            _ if !words.is_empty() => {
                let filter = || self.words.get_or_init(|| WordFilter::of_texts(&self.view()));
                self.was_searched.swap(true, Ordering::Relaxed).then(|| filter().rows_with(&words))
            }
            Predicate::AnyValue(test) => test.id_word().map(|word| self.rows_with_id_word(word)),
            Predicate::And(all) => all.iter().find_map(|condition| self.narrow(condition)),
            Predicate::Or(any) => {
                let mut rows = Vec::new();
                for condition in any {
                    rows.extend(self.narrow(condition)?);
                    // The false matches of many words add up to more than a scan costs.
                    if rows.len() > self.records.num_rows() * CANDIDATES_PER_ROW_MAX {
                        return None;
                    }
                }
                // The stable sort merges the parts, which are sorted already.
                rows.sort();
                rows.dedup();
                Some(rows)
            }
            _ => None,
        }
    }

    /// The rows that may have an id word in a text, in another value, or as an id, ascending.
    fn rows_with_id_word(&self, word: &str) -> Vec<u32> {
        let texts = self.words.get_or_init(|| WordFilter::of_texts(&self.view()));
        let values = self.id_words.get_or_init(|| WordFilter::of_id_words(&self.view()));
        let mut rows = [texts, values].map(|filter| filter.rows_with(&[word])).concat();
        rows.extend(hash_of_id_word(word).into_iter().flat_map(|hash| self.rows_of_key(hash)));
        rows.sort_unstable();
        rows.dedup();
        rows
    }

    fn rows_of_key(&self, wanted: IdHash) -> impl Iterator<Item = u32> {
        let from = self.ids.partition_point(|(key, _)| *key < wanted);
        self.ids[from..].iter().take_while(move |(key, _)| *key == wanted).map(|(_, row)| *row)
    }

    /// The rows that have one of the ids, ascending, without duplicates.
    pub(crate) fn rows_with(&self, terms: &[IdTerm]) -> Vec<usize> {
        let view = LazyCell::new(|| self.view());
        let mut rows: Vec<usize> = Vec::new();
        for (term, wanted) in terms.iter().flat_map(|term| term.keys().map(move |key| (term, key)))
        {
            let candidates = self.rows_of_key(wanted).map(|row| row as usize);
            rows.extend(candidates.filter(|row| carries(&view, *row, term)));
        }
        rows.sort_unstable();
        rows.dedup();
        rows
    }

    /// Joins several batches of one tenant and signal into one.
    pub(crate) fn join(run: &[Arc<MemBatch>]) -> Result<MemBatch, ArrowError> {
        let first = &run[0];
        let parts = |at| Vec::from_iter(run.iter().map(|batch| &**batch.records.column(at)));
        let columns = (0..first.records.num_columns()).map(|at| join_column(&parts(at)));
        let columns = columns.collect::<Result<_, _>>()?;
        let records = RecordBatch::try_new(first.records.schema(), columns)?;
        let mut ids: Vec<(IdHash, u32)> =
            Vec::with_capacity(run.iter().map(|batch| batch.ids.len()).sum());
        let mut rows = 0;
        for batch in run {
            ids.extend(batch.ids.iter().map(|(key, row)| (*key, row + rows)));
            rows += batch.records.num_rows() as u32;
        }
        // The stable sort merges the parts, which are sorted already.
        ids.sort();
        Ok(MemBatch {
            tenant: first.tenant.clone(),
            signal: first.signal,
            bytes: records.get_array_memory_size() + ids.len() * size_of::<(IdHash, u32)>(),
            records,
            time_min: run.iter().map(|batch| batch.time_min).min().unwrap_or(UnixNanos::MAX),
            time_max: run.iter().map(|batch| batch.time_max).max().unwrap_or(UnixNanos::MIN),
            ids,
            fields: OnceLock::new(),
            words: OnceLock::new(),
            id_words: OnceLock::new(),
            was_searched: AtomicBool::new(false),
        })
    }
}

/// Joins the parts of a column. For columns of nulls and for dictionaries, Arrow's `concat` has a
/// high cost for each part, and it keeps the texts of each (`concat_fallback` in arrow-select).
fn join_column(parts: &[&dyn Array]) -> Result<ArrayRef, ArrowError> {
    if let DataType::Dictionary(..) = parts[0].data_type() {
        let mut texts = DictionaryBuilder::default();
        for part in parts.iter().map(|part| DictionaryView::new(*part)) {
            texts.append_rows(&[part], (0..part.keys.len()).map(|row| (0, row)));
        }
        return Ok(texts.finish());
    }
    if parts.iter().all(|part| part.null_count() == part.len()) {
        return Ok(new_null_array(parts[0].data_type(), parts.iter().map(|it| it.len()).sum()));
    }
    concat(parts)
}

/// Selects the batches to coalesce, in order of acceptance: of one tenant and signal, with none of
/// theirs in between. The joined batches are at most twice as large as the batch after them. So a
/// record is copied a logarithmic number of times, and the number of batches stays small.
pub(crate) fn to_coalesce(batches: &[Arc<MemBatch>]) -> Option<Vec<Arc<MemBatch>>> {
    let mut runs: HashMap<(&Tenant, Signal), Run> = HashMap::new();
    for batch in batches.iter().rev() {
        let run = runs.entry((&batch.tenant, batch.signal)).or_default();
        if run.takes(batch) {
            run.add(batch);
        } else if run.is_worth_joining() {
            break;
        } else {
            *run = Run::default();
            run.add(batch);
        }
    }
    let mut run = runs.into_values().find(Run::is_worth_joining)?.batches;
    run.reverse();
    Some(run)
}

/// Batches to coalesce, the newest first.
#[derive(Default)]
struct Run {
    batches: Vec<Arc<MemBatch>>,
    rows: usize,
    bytes: usize,
}

impl Run {
    fn takes(&self, older: &MemBatch) -> bool {
        let rows = older.records.num_rows();
        let is_like = self.batches.is_empty() || rows <= 2 * self.rows;
        is_like
            && self.rows + rows <= COALESCED_ROWS_MAX
            && self.bytes + older.bytes <= COALESCED_BYTES_MAX
    }

    fn is_worth_joining(&self) -> bool {
        self.batches.len() >= COALESCED_BATCHES_MIN
            || self.batches.len() > 1 && 2 * self.bytes >= COALESCED_BYTES_MAX
    }

    fn add(&mut self, older: &Arc<MemBatch>) {
        self.batches.push(older.clone());
        self.rows += older.records.num_rows();
        self.bytes += older.bytes;
    }
}

/// Replaces the batches that were coalesced by the result. False if they are no longer in the list:
/// either all of them are in it or none.
pub(crate) fn replace(
    batches: &mut Vec<Arc<MemBatch>>,
    run: &[Arc<MemBatch>],
    joined: &Arc<MemBatch>,
) -> bool {
    let Some(place) =
        run.last().and_then(|last| batches.iter().position(|batch| Arc::ptr_eq(batch, last)))
    else {
        return false;
    };
    batches[place] = joined.clone();
    let replaced: HashSet<*const MemBatch> = run.iter().map(Arc::as_ptr).collect();
    batches.retain(|batch| !replaced.contains(&Arc::as_ptr(batch)));
    true
}

/// Whether a record has an id.
pub(crate) fn carries(view: &RecordsView<'_>, row: usize, wanted: &IdTerm) -> bool {
    let mut found = false;
    for_each_id_term(view, row, |term| found |= term == *wanted);
    found
}

#[cfg(test)]
mod tests;
