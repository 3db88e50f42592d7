//! Reads the records that have one of some ids.

use std::cell::Cell;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::page::CHARGE_STEP_BYTES;
use crate::id_index::keys_of;
use crate::model::record_place::{RecordPlace, RecordSource};
use crate::model::{ExcludedRecords, IdTerm, Record, RecordId, RecordsView, Signal, column};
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
    /// Up to this many records are read completely, if they fill at most half a page. Of further
    /// ones only the headers are read: times, ids, names, statuses.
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

/// The bytes that are left for the complete records of a search by id.
struct WholeRoom(AtomicUsize);

impl WholeRoom {
    fn new(bytes: usize) -> WholeRoom {
        WholeRoom(AtomicUsize::new(bytes))
    }

    fn left(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }

    /// Passes on the records of some rows of a view with all columns: complete while they fit, and
    /// else as headers with these attributes.
    fn pass(
        &self,
        view: &RecordsView<'_>,
        rows: impl Iterator<Item = (usize, RecordPlace)>,
        attributes: &[&str],
        take: &mut RecordVisitor<'_>,
    ) {
        let (mut whole, mut headers) = (view.reader(), None);
        for (row, place) in rows {
            let record = (view.text_bytes(row) < self.left()).then(|| whole.record(row));
            match record.filter(|record| self.take(record.page_bytes())) {
                Some(record) => take(record, None),
                None => {
                    let headers = headers.get_or_insert_with(|| view.outline_reader(attributes));
                    take(headers.record(row), Some(place));
                }
            }
        }
    }

    /// Whether a record of this size fits. After one that does not, no other is tried.
    fn take(&self, bytes: usize) -> bool {
        let rest = |left: usize| left.saturating_sub(bytes);
        self.0.update(Ordering::Relaxed, Ordering::Relaxed, rest) >= bytes
    }
}

/// Receives a record, and its location if it is a header.
type RecordVisitor<'a> = dyn FnMut(Record, Option<RecordPlace>) + 'a;

/// The rows that a search by id reads of one segment.
struct WantedRows<'a> {
    source: RecordSource,
    rows: RowRanges,
    /// The attributes of the headers.
    attributes: &'a [&'a str],
    /// None if only headers are read.
    room: Option<&'a WholeRoom>,
}

impl WantedRows<'_> {
    fn are_few(&self) -> bool {
        self.rows.len() <= FEW_ROWS_MAX
    }

    fn read(
        &self,
        reader: &ShardReader,
        cancelled: &dyn Fn() -> bool,
        take: &mut RecordVisitor<'_>,
    ) -> Result<(), ShardError> {
        let Some(room) = self.room else {
            return self.read_headers(reader, &self.rows, cancelled, take);
        };
        for piece in reader.pieces(&self.rows) {
            // Decoding a large page takes several times its size, and that is not charged here.
            if room.left() == 0 || (piece.is_large() && piece.page_bytes > room.left() / 4) {
                self.read_headers(reader, &piece.rows, cancelled, take)?;
                continue;
            }
            reader.read(&piece.rows, Projection::Records, &mut |view, numbers| {
                let places = numbers.iter().map(|row| RecordPlace::of(self.source, *row));
                room.pass(view, places.enumerate(), self.attributes, take);
                Ok(!cancelled())
            })?;
        }
        Ok(())
    }

    fn read_headers(
        &self,
        reader: &ShardReader,
        rows: &RowRanges,
        cancelled: &dyn Fn() -> bool,
        take: &mut RecordVisitor<'_>,
    ) -> Result<(), ShardError> {
        let columns = RequiredColumns::of_outline(self.attributes);
        reader.read(rows, Projection::Columns(&columns), &mut |view, numbers| {
            let mut headers = view.outline_reader(self.attributes);
            for (local, row) in numbers.iter().enumerate() {
                take(headers.record(local), Some(RecordPlace::of(self.source, *row)));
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
        let unpaged = Snapshot { page_bytes_max: usize::MAX, ..self.clone() };
        let coverage =
            unpaged.outline_by_ids(terms, known, outline, cancelled, &mut |record, _| {
                records.push(record);
            })?;
        records.sort_by_key(|record| (record.common().time, record.common().record_id));
        Ok(FoundRecords { records, more: false, coverage })
    }

    /// Passes every record that has one of the ids and is not among `known` to `take`, unordered.
    /// If they are many or large, some have only their header, with the location for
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
        let (mut whole_bytes, mut charged_bytes) = (0, 0);
        let is_refused = Cell::new(false);
        let cancelled = &|| is_refused.get() || cancelled();
        let take = &mut |record: Record, place: Option<RecordPlace>| {
            whole_bytes += if place.is_none() { record.page_bytes() } else { 0 };
            if whole_bytes > charged_bytes + CHARGE_STEP_BYTES {
                charged_bytes = whole_bytes;
                is_refused.update(|was| was || self.hold_records(whole_bytes).is_err());
            }
            take(record, place);
        };

        let mut coverage = self.coverage_of_parts();
        let (room, no_room) = (WholeRoom::new(self.page_bytes_max / 2), WholeRoom::new(0));
        let mut left = outline.whole_max as u64;
        let read = self.batch_read_of(terms, None);
        self.read_batches(&read, cancelled, &mut coverage, &mut |number, view, rows, numbers| {
            let mut rows = rows.to_vec();
            rows.retain(|row| !known.has(view.record_id(*row as usize)));
            let room = if left >= rows.len() as u64 { &room } else { &no_room };
            left = left.saturating_sub(rows.len() as u64);
            let placed = |row: u32| (row as usize, RecordPlace::in_memory(number, numbers.of(row)));
            room.pass(view, rows.into_iter().map(placed), outline.attributes(view.signal), take);
        })?;
        let (segments, rows) = self.stored_rows_with(terms, known, cancelled, &mut coverage)?;
        let wanted = segments.iter().zip(rows).map(|(segment, rows)| {
            let room = (left >= rows.len()).then_some(&room);
            left = left.saturating_sub(rows.len());
            let attributes = outline.attributes(segment.meta.signal);
            WantedRows { source: segment.source, rows, attributes, room }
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
        if is_refused.get() { Err(ReadError::Cancelled) } else { Ok(coverage) }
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
