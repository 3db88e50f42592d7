//! Reads the records that have one of some ids.

use crate::id_index::keys_of;
use crate::model::record_place::{RecordPlace, RecordSource};
use crate::model::{ExcludedRecords, IdTerm, Record, RecordId, Signal, column};
use crate::predicate::RequiredColumns;
use crate::read::snapshot::scan::batch::Selection;
use crate::read::snapshot::scan::segments::Segment;
use crate::read::snapshot::shared::batch_read::BatchRead;
use crate::read::snapshot::{Coverage, FoundRecords, ReadError, Snapshot, scan};
use crate::shard::{Projection, RowRanges, ShardError, ShardReader};

/// Another thread reads up to so many records of a segment. The caller reads more itself, so that
/// they do not wait in memory.
const FEW_ROWS_MAX: u64 = if cfg!(test) { 2 } else { 1_024 };

/// How much of each record a search by id reads.
#[derive(Clone, Copy, Debug)]
pub struct HeaderProjection<'a> {
    /// The attribute keys that the headers of logs include.
    pub log_attributes: &'a [&'a str],
    /// The attribute keys that the headers of spans include.
    pub span_attributes: &'a [&'a str],
    /// Up to this many records are read completely. Of further ones only the headers are read:
    /// times, ids, names, statuses.
    pub whole_max: usize,
}

impl<'a> HeaderProjection<'a> {
    pub(crate) fn attributes(&self, signal: Signal) -> &'a [&'a str] {
        match signal {
            Signal::Logs => self.log_attributes,
            Signal::Spans => self.span_attributes,
        }
    }
}

/// The rows that a search by id reads of one segment.
struct WantedRows<'a> {
    source: RecordSource,
    rows: RowRanges,
    /// The attributes of the headers; none if the records are read completely.
    header: Option<&'a [&'a str]>,
}

impl WantedRows<'_> {
    fn are_few(&self) -> bool {
        self.rows.len() <= FEW_ROWS_MAX
    }

    fn read(
        &self,
        reader: &ShardReader,
        cancelled: &dyn Fn() -> bool,
        take: &mut dyn FnMut(Record, Option<RecordPlace>),
    ) -> Result<(), ShardError> {
        let columns = self.header.map(RequiredColumns::of_outline);
        let wanted = columns.as_ref().map_or(Projection::Records, Projection::Columns);
        reader.read(&self.rows, wanted, &mut |view, numbers| {
            let mut records =
                self.header.map_or_else(|| view.reader(), |keys| view.outline_reader(keys));
            for (local, row) in numbers.iter().enumerate() {
                take(
                    records.record(local),
                    self.header.map(|_| RecordPlace::of(self.source, *row)),
                );
            }
            Ok(!cancelled())
        })
    }
}

impl Snapshot {
    /// Every record that has one of the ids and is not among `known`, oldest first.
    pub fn by_ids(
        &self,
        terms: &[IdTerm],
        known: &ExcludedRecords<'_>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<FoundRecords, ReadError> {
        let mut records = Vec::new();
        let outline =
            HeaderProjection { log_attributes: &[], span_attributes: &[], whole_max: usize::MAX };
        let coverage =
            self.outline_by_ids(terms, known, outline, cancelled, &mut |record, _| {
                records.push(record);
            })?;
        records.sort_by_key(|record| (record.common().time, record.common().record_id));
        Ok(FoundRecords { records, more: false, coverage })
    }

    /// Passes every record that has one of the ids and is not among `known` to `take`, unordered.
    /// If there are many, some have only their header, with the location for
    /// [`Snapshot::records_at`].
    pub fn outline_by_ids(
        &self,
        terms: &[IdTerm],
        known: &ExcludedRecords<'_>,
        outline: HeaderProjection<'_>,
        cancelled: &dyn Fn() -> bool,
        take: &mut dyn FnMut(Record, Option<RecordPlace>),
    ) -> Result<Coverage, ReadError> {
        self.note_ids(terms);
        let mut coverage = self.coverage_of_parts();
        let mut left = outline.whole_max as u64;
        let read = self.batch_read_of(terms, None);
        self.read_batches(&read, cancelled, &mut coverage, &mut |number, view, rows, numbers| {
            let mut rows = rows.to_vec();
            rows.retain(|row| !known.has(view.record_id(*row as usize)));
            let whole = left >= rows.len() as u64;
            left = left.saturating_sub(rows.len() as u64);
            let mut reader = match whole {
                true => view.reader(),
                false => view.outline_reader(outline.attributes(view.signal)),
            };
            for row in rows {
                let place = RecordPlace::in_memory(number, numbers.of(row));
                take(reader.record(row as usize), (!whole).then_some(place));
            }
        })?;
        let (segments, rows) = self.stored_rows_with(terms, known, cancelled, &mut coverage)?;
        let wanted = segments.iter().zip(rows).map(|(segment, rows)| {
            let is_whole = left >= rows.len();
            left = left.saturating_sub(rows.len());
            let header = (!is_whole).then(|| outline.attributes(segment.meta.signal));
            WantedRows { source: segment.source, rows, header }
        });
        let wanted: Vec<WantedRows<'_>> = wanted.collect();
        let read = |job: usize, reader: &ShardReader| {
            let mut found = Vec::new();
            if wanted[job].are_few() {
                wanted[job].read(reader, &|| false, &mut |it, place| found.push((it, place)))?;
            }
            Ok(found)
        };
        self.read_segments(&segments, cancelled, &mut coverage, &read, &mut |job, found| {
            found.into_iter().for_each(|(record, place)| take(record, place));
            match wanted[job].are_few() {
                true => Ok(()),
                false => scan::guarded(&self.cache, &segments[job].meta, &mut |reader| {
                    wanted[job].read(reader, cancelled, take)
                }),
            }
        })?;
        Ok(coverage)
    }

    /// The number of records that have one of the ids and were accepted before `until`.
    pub fn count_with(&self, terms: &[IdTerm], until: RecordId) -> (u64, Coverage) {
        self.note_ids(terms);
        let is_later = |record_id| record_id >= until;
        let (mut count, mut coverage) = (0, self.coverage_of_parts());
        let columns = RequiredColumns::default().with(&[column::RECORD_ID]);
        let read = self.batch_read_of(terms, Some(&columns));
        let counted =
            self.read_batches(&read, &|| false, &mut coverage, &mut |_, view, rows, _| {
                let earlier = rows.iter().filter(|row| !is_later(view.record_id(**row as usize)));
                count += earlier.count() as u64;
            });
        counted.expect("nothing cancels it");
        let has_later = self.shards.extent().is_some_and(|all| is_later(all.record_max));
        let later =
            if has_later { ExcludedRecords::of(&is_later) } else { ExcludedRecords::nothing() };
        let found = self.stored_rows_with(terms, &later, &|| false, &mut coverage);
        count += found.expect("nothing cancels it").1.iter().map(RowRanges::len).sum::<u64>();
        (count, coverage)
    }

    /// The segments with rows that have one of the ids and are not among `known`, and these rows.
    fn stored_rows_with(
        &self,
        terms: &[IdTerm],
        known: &ExcludedRecords<'_>,
        cancelled: &dyn Fn() -> bool,
        coverage: &mut Coverage,
    ) -> Result<(Vec<Segment>, Vec<RowRanges>), ReadError> {
        let searched =
            self.segments(&self.candidates(Some(&keys_of(terms))), |_| true, coverage)?;
        let needs_ids = !known.is_nothing();
        let read = |_: usize, reader: &ShardReader| {
            let rows = self.shard_rows_with(reader, terms)?;
            let ids = needs_ids.then(|| record_ids(reader, &rows)).transpose()?;
            Ok((rows, ids))
        };
        let unknown = |ids: Vec<(u32, RecordId)>| {
            let unknown = ids.into_iter().filter(|(_, record_id)| !known.has(*record_id));
            RowRanges::of_rows(unknown.map(|(row, _)| row).collect())
        };
        let mut found = Vec::new();
        self.read_segments(&searched, cancelled, coverage, &read, &mut |job, (rows, ids)| {
            let rows = ids.map_or(rows, unknown);
            found.extend((!rows.is_empty()).then(|| (searched[job].clone(), rows)));
            Ok(())
        })?;
        Ok(found.into_iter().unzip())
    }

    fn batch_read_of<'a>(
        &self,
        terms: &'a [IdTerm],
        columns: Option<&'a RequiredColumns>,
    ) -> BatchRead<'a> {
        let selection = Selection::WithIds(terms.into());
        BatchRead { batches: self.batches_where(|_| true), selection, columns }
    }

    /// Rows of a shard that have one of the ids and are not hidden.
    fn shard_rows_with(
        &self,
        shard: &ShardReader,
        terms: &[IdTerm],
    ) -> Result<RowRanges, ShardError> {
        self.hidden.visible_in_shard(shard, shard.rows_with(terms)?)
    }
}

/// Each of some rows with its record id.
fn record_ids(shard: &ShardReader, rows: &RowRanges) -> Result<Vec<(u32, RecordId)>, ShardError> {
    let (columns, mut ids) = (RequiredColumns::default().with(&[column::RECORD_ID]), Vec::new());
    shard.read(rows, Projection::Columns(&columns), &mut |view, numbers| {
        ids.extend((0..view.len()).map(|row| (numbers[row], view.record_id(row))));
        Ok(true)
    })?;
    Ok(ids)
}
