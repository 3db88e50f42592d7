//! Reads *derived* records: stored records with the fields that a query has computed for them.
//!
//! A query names them by [`DerivedRow`]s, some at a time. A scan reads the columns that it needs of
//! these records, sets the fields, and counts the result like a batch in memory. So its memory does
//! not grow with the number of records.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use super::page::CHARGE_STEP_BYTES;
use crate::memtable::MemBatch;
use crate::model::{
    Record, RecordId, RecordsView, UnixNanos, Value, attribute_column, column_of_set_field,
};
use crate::predicate::{Predicate, RequiredColumns};
use crate::read::snapshot::scan::hidden::HiddenRows;
use crate::read::snapshot::scan::{self, RowNumbers, RowSink};
use crate::read::snapshot::{Coverage, FoundRecords, PLACE_COLUMNS, ReadError, Search, Snapshot};

/// Rows are collected up to this size before their records are read, because each read begins with
/// the list of all shards. Records are counted when they have this size.
const CHUNK_BYTES: usize = if cfg!(test) { 1 << 10 } else { 4 << 20 };

/// A stored record with the fields that a query has computed for it.
#[derive(Clone, Debug, PartialEq)]
pub struct DerivedRow {
    /// The record.
    pub record_id: RecordId,
    /// Its stored time.
    pub time: UnixNanos,
    /// What [`Record::set_field`] is called with.
    pub fields: Vec<(String, Value)>,
}

impl DerivedRow {
    /// The stored record with the fields of this row.
    pub fn applied_to(&self, mut record: Record) -> Record {
        self.fields.iter().for_each(|(name, value)| record.set_field(name, value.clone()));
        record
    }

    fn size_bytes(&self) -> usize {
        let field = |(name, value): &(String, Value)| {
            size_of::<(String, Value)>() + name.len() + value.size_bytes()
        };
        size_of::<DerivedRow>() + self.fields.iter().map(field).sum::<usize>()
    }
}

/// Receives some rows.
pub type DerivedRowVisitor<'a> = dyn FnMut(Vec<DerivedRow>) -> Result<(), ReadError> + 'a;

/// Computes rows. A record can have any number of them.
pub trait Derivation: Send + Sync {
    /// Passes all rows to `take`, in any order. They need only the fields that are read.
    fn rows(&self, read: ReadFields<'_>, take: &mut DerivedRowVisitor<'_>)
    -> Result<(), ReadError>;
}

/// The fields that a scan reads.
#[derive(Clone, Copy, Debug)]
pub struct ReadFields<'a>(&'a RequiredColumns);

impl ReadFields<'_> {
    /// Whether the scan would see it if the field with this name were set.
    pub fn has(&self, name: &str) -> bool {
        column_of_set_field(name).is_some_and(|column| self.0.contain(column))
            || self.0.contain(&attribute_column(name))
    }

    /// Whether the scan reads no field that can be set.
    pub fn is_empty(&self) -> bool {
        self.0.are_among(&PLACE_COLUMNS)
    }
}

impl Snapshot {
    /// The same snapshot, but its counts, histograms, fields, templates, comparisons and column
    /// scans see the derived records. Searches, reads by id and tables still see the stored ones.
    pub fn derived(&self, derivation: Arc<dyn Derivation>) -> Snapshot {
        Snapshot { derivation: Some(derivation), ..self.clone() }
    }

    /// The derived records of the first rows, up to the size of a page, and the number of these
    /// rows. A row of an unreadable shard has no record, and the error is in the coverage.
    pub fn records_of_rows(
        &self,
        rows: &[DerivedRow],
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(FoundRecords, usize), ReadError> {
        let (predicate, limit) = (among(rows), rows.len().max(1));
        let search =
            Search { predicate, start: None, end: None, ascending: true, after: None, limit };
        let (hits, _, mut coverage) = self.nearest(&search, cancelled)?;
        let mut hits: HashMap<_, _> = hits.into_iter().map(|hit| (hit.place.1, hit)).collect();
        let hits: Vec<_> = rows.iter().filter_map(|row| hits.remove(&row.record_id)).collect();
        let (stored, fetched) = self.fetch_page(&hits, &mut coverage, cancelled)?;
        let unfetched: HashSet<RecordId> = hits[fetched..].iter().map(|hit| hit.place.1).collect();
        let stored: HashMap<RecordId, Record> =
            stored.into_iter().map(|record| (record.common().record_id, record)).collect();

        // Steps add fields, and `expand` repeats a record.
        let (mut records, mut taken) = (Vec::new(), 0);
        let (mut bytes, mut charged_bytes) = (0, CHARGE_STEP_BYTES);
        for row in rows {
            if unfetched.contains(&row.record_id) {
                break;
            }
            let record = stored.get(&row.record_id).map(|record| row.applied_to(record.clone()));
            bytes += record.as_ref().map_or(0, Record::page_bytes);
            if bytes > self.page_bytes_max && !records.is_empty() {
                break;
            }
            if bytes > charged_bytes {
                charged_bytes = bytes + CHARGE_STEP_BYTES;
                self.hold_records(bytes)?;
            }
            records.extend(record);
            taken += 1;
        }
        Ok((FoundRecords { records, more: taken < rows.len(), coverage }, taken))
    }

    /// Passes all matching derived records to a sink.
    pub(crate) fn sweep_derived(
        &self,
        derivation: &dyn Derivation,
        predicate: &Predicate,
        columns: &RequiredColumns,
        cancelled: &dyn Fn() -> bool,
        sink: &mut dyn RowSink,
    ) -> Result<Coverage, ReadError> {
        let all_columns = columns.clone().with_predicate(predicate);
        self.for_each_chunk(derivation, &all_columns, &mut |rows| {
            let repeats = rows.windows(2).any(|pair| pair[0].record_id == pair[1].record_id);
            if !repeats && rows.iter().all(|row| row.fields.is_empty()) {
                let stored = Predicate::And(vec![predicate.clone(), among(rows)]);
                return self.sweep_alone(&stored, columns.clone(), cancelled, &mut RowsOnly(sink));
            }
            self.derive(rows, &all_columns, cancelled, &mut |batch| {
                if !sink.wants(batch.time_min, batch.time_max) {
                    return Ok(());
                }
                scan::live(batch, &HiddenRows::default(), predicate, cancelled, sink)
            })
        })
    }

    /// Passes the rows to `read` in chunks that are sorted by record id.
    pub(crate) fn for_each_chunk(
        &self,
        derivation: &dyn Derivation,
        columns: &RequiredColumns,
        read: &mut dyn FnMut(&[DerivedRow]) -> Result<Coverage, ReadError>,
    ) -> Result<Coverage, ReadError> {
        let mut coverage = self.coverage_of_parts();
        let mut read_chunk = |mut chunk: Vec<DerivedRow>| {
            chunk.sort_by_key(|row| row.record_id);
            coverage.add_failures(read(&chunk)?.failures);
            Ok(())
        };
        let (fields, mut chunk, mut bytes) = (ReadFields(columns), Vec::new(), 0);
        derivation.rows(fields, &mut |rows| {
            for mut row in rows {
                row.fields.retain(|(name, _)| fields.has(name));
                bytes += row.size_bytes();
                chunk.push(row);
                if bytes >= CHUNK_BYTES {
                    bytes = 0;
                    read_chunk(std::mem::take(&mut chunk))?;
                }
            }
            Ok(())
        })?;
        if !chunk.is_empty() {
            read_chunk(chunk)?;
        }
        Ok(coverage)
    }

    /// Passes some columns of the derived records of a chunk to `take`.
    pub(crate) fn derive(
        &self,
        rows: &[DerivedRow],
        columns: &RequiredColumns,
        cancelled: &dyn Fn() -> bool,
        take: &mut dyn FnMut(&MemBatch) -> Result<(), ReadError>,
    ) -> Result<Coverage, ReadError> {
        let mut sink = Deriver { rows, records: Vec::new(), bytes: 0, take, outcome: Ok(()) };
        let columns = columns.clone().with(&PLACE_COLUMNS);
        let coverage = self.sweep_alone(&among(rows), columns, cancelled, &mut sink)?;
        sink.pass_on();
        sink.outcome.map(|()| coverage)
    }
}

fn among(rows: &[DerivedRow]) -> Predicate {
    Predicate::Among(Arc::new(rows.iter().map(|row| (row.record_id, row.time)).collect()))
}

/// Keeps a sink from counting the summary of a shard: the sink knows only its own predicate, and
/// the summary also has the records that are not in the chunk.
struct RowsOnly<'a>(&'a mut dyn RowSink);

impl RowSink for RowsOnly<'_> {
    fn wants(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.0.wants(time_min, time_max)
    }

    fn bounds_suffice(&self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.0.bounds_suffice(time_min, time_max)
    }

    fn take_between(
        &mut self,
        view: &RecordsView<'_>,
        rows: &[u32],
        min: UnixNanos,
        max: UnixNanos,
    ) {
        self.0.take_between(view, rows, min, max);
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], numbers: RowNumbers<'_>) {
        self.0.take(view, rows, numbers);
    }
}

/// Turns stored rows into batches of derived records.
struct Deriver<'a> {
    /// Sorted by record id.
    rows: &'a [DerivedRow],
    records: Vec<Record>,
    bytes: usize,
    take: &'a mut dyn FnMut(&MemBatch) -> Result<(), ReadError>,
    outcome: Result<(), ReadError>,
}

impl Deriver<'_> {
    fn pass_on(&mut self) {
        self.bytes = 0;
        for batch in MemBatch::of_records(&std::mem::take(&mut self.records)) {
            if self.outcome.is_ok() {
                self.outcome = (self.take)(&batch);
            }
        }
    }
}

impl RowSink for Deriver<'_> {
    fn wants(&mut self, _: UnixNanos, _: UnixNanos) -> bool {
        self.outcome.is_ok()
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], _: RowNumbers<'_>) {
        let (mut reader, all) = (view.reader(), self.rows);
        for row in rows.iter().map(|row| *row as usize) {
            let record_id = view.record_id(row);
            let first = all.partition_point(|derived| derived.record_id < record_id);
            for derived in all[first..].iter().take_while(|it| it.record_id == record_id) {
                if self.outcome.is_err() {
                    return;
                }
                let record = derived.applied_to(reader.record(row));
                self.bytes += record.size_bytes();
                self.records.push(record);
                if self.bytes >= CHUNK_BYTES {
                    self.pass_on();
                }
            }
        }
    }
}
