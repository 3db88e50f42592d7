//! Reads the whole records of a *page*: the first of some hits that fit into a number of bytes, and
//! at least one. Every read of whole records by their places goes through here.
//!
//! The size of a record is known only when it is read, and the hits of one source are read
//! together. So each record goes into the slot of its hit, and the last slots are dropped while the
//! page is too large. The page never holds more than its bytes, and it ends at the same hit in
//! whatever order the sources are read.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use super::top_k::PendingHit;
use crate::model::Record;
use crate::model::record_place::{PlacedRecords, RecordPlace, RecordSource};
use crate::read::snapshot::scan::batch::Selection;
use crate::read::snapshot::shared::batch_read::BatchRead;
use crate::read::snapshot::{Coverage, ReadError, Snapshot, scan};
use crate::shard::{RowPiece, RowRanges, ShardError, ShardReader};

/// The hits that have slots at once.
const HITS_AT_ONCE: usize = 16_384;
/// If a page has more records of a segment, none are cached.
const KEPT_RECORDS_MAX: usize = 256;
/// Records are charged whenever they have grown by so many bytes.
pub(super) const CHARGE_STEP_BYTES: usize = 64 << 10;
/// A page of a shard is in memory as it is stored, as columns, and as the lines made of these.
const DECODING_COPIES: usize = 3;

/// The memory that a page asks for.
#[derive(Clone, Copy, Debug)]
pub enum PageCharge {
    /// For the records of the page.
    Records {
        /// Their measured size so far.
        record_bytes: usize,
        /// An estimate of that size when the page is complete.
        expected_bytes: usize,
        /// An estimate of what the next read needs beside the records.
        reading_bytes: usize,
    },
    /// An estimate of the bytes for a scan that finds or counts records.
    Scan(usize),
}

/// Reserves memory for a page. Returns false if there is none.
pub type PageMemory = dyn Fn(PageCharge) -> bool + Send + Sync;

/// The row of a hit in its source, and its slot.
type WantedRow = (u32, usize);

impl Snapshot {
    /// The same records. A read ends as cancelled if it gets no memory for its page.
    #[must_use]
    pub fn with_page_memory(self, reserve: Arc<PageMemory>) -> Snapshot {
        Snapshot { page_memory: Some(reserve), ..self }
    }

    /// The same records, with pages of at most so many bytes.
    #[must_use]
    pub fn with_smaller_pages(&self, bytes_max: usize) -> Snapshot {
        Snapshot { page_bytes_max: bytes_max.min(self.page_bytes_max), ..self.clone() }
    }

    /// The size of its pages, by [`Record::page_bytes`]. Only a single record may be larger.
    pub fn page_bytes_max(&self) -> usize {
        self.page_bytes_max
    }

    /// A page of the complete records at some locations of this snapshot.
    pub fn records_at(
        &self,
        places: &[RecordPlace],
        cancelled: &dyn Fn() -> bool,
    ) -> Result<PlacedRecords, ReadError> {
        let mut coverage = self.coverage();
        let hits: Vec<PendingHit> = places
            .iter()
            .map(|at| PendingHit { place: Default::default(), source: at.source(), row: at.row })
            .collect();
        let (records, places) = self.fetch_page(&hits, &mut coverage, cancelled)?;
        Ok(PlacedRecords { records, places, coverage })
    }

    /// Reserves the memory of records of this size, which a caller has gathered or made larger.
    pub fn hold_records(&self, record_bytes: usize) -> Result<(), ReadError> {
        let charge =
            PageCharge::Records { record_bytes, expected_bytes: record_bytes, reading_bytes: 0 };
        if self.reserve(charge) { Ok(()) } else { Err(ReadError::Cancelled) }
    }

    /// Reserves the memory for decoding columns of this size. Returns false if there is none.
    pub(in crate::read::snapshot) fn hold_scanned_page(&self, bytes: usize) -> bool {
        self.reserve(PageCharge::Scan(DECODING_COPIES * bytes))
    }

    fn reserve(&self, charge: PageCharge) -> bool {
        self.page_memory.as_ref().is_none_or(|reserve| reserve(charge))
    }

    /// The page of some hits, and the number of the hits on it. The records of an unreadable shard
    /// are missing, and the error is in the coverage.
    pub(crate) fn fetch_page(
        &self,
        hits: &[PendingHit],
        coverage: &mut Coverage,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(Vec<Record>, usize), ReadError> {
        let (mut records, mut fetched) = (Vec::new(), 0);
        let page = PageReader {
            snapshot: self,
            hits: hits.len(),
            slots: Mutex::default(),
            is_refused: AtomicBool::new(false),
        };
        for next in hits.chunks(HITS_AT_ONCE) {
            page.slots.lock().open(next.len());
            page.read(next, coverage, cancelled)?;
            let slots = std::mem::take(&mut page.slots.lock().records);
            let taken = slots.len();
            records.extend(slots.into_iter().flatten().map(|(record, _)| record));
            fetched += taken;
            if taken < next.len() {
                break;
            }
        }
        Ok((records, fetched))
    }
}

/// The records of a page so far.
#[derive(Default)]
struct PageSlots {
    /// For each of the present hits that may still be on the page: its record and the size of that.
    records: Vec<Option<(Record, usize)>>,
    /// The number of the empty ones among these.
    unread: usize,
    /// The number and the size of all records, with those of earlier hits.
    count: usize,
    bytes: usize,
    charged_bytes: usize,
}

impl PageSlots {
    fn open(&mut self, hits: usize) {
        (self.records, self.unread) = (vec![None; hits], hits);
    }

    fn put(&mut self, slot: usize, record: Record, bytes: usize, bytes_max: usize) {
        let Some(empty) = self.records.get_mut(slot) else { return };
        *empty = Some((record, bytes));
        (self.unread, self.count, self.bytes) =
            (self.unread - 1, self.count + 1, self.bytes + bytes);
        while self.bytes > bytes_max
            && let Some(last) = self.records.pop_if(|last| last.is_none() || self.count > 1)
        {
            match last {
                Some((_, bytes)) => (self.count, self.bytes) = (self.count - 1, self.bytes - bytes),
                None => self.unread -= 1,
            }
        }
    }
}

/// Fills a page, also from several threads.
struct PageReader<'a> {
    snapshot: &'a Snapshot,
    /// The number of all hits.
    hits: usize,
    slots: Mutex<PageSlots>,
    is_refused: AtomicBool,
}

impl PageReader<'_> {
    fn read(
        &self,
        hits: &[PendingHit],
        coverage: &mut Coverage,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(), ReadError> {
        let mut by_source: BTreeMap<RecordSource, Vec<WantedRow>> = BTreeMap::new();
        for (slot, hit) in hits.iter().enumerate() {
            by_source.entry(hit.source).or_default().push((hit.row, slot));
        }

        // The sources of the first hits come first, so little is read beyond the end of the page.
        let mut sources = Vec::from_iter(by_source);
        sources.sort_unstable_by_key(|(_, wanted)| wanted[0].1);
        let (mut batches, mut segments) = (Vec::new(), Vec::new());
        for (source, wanted) in sources {
            match source {
                RecordSource::Memory(number) => batches.push((number, wanted)),
                RecordSource::Shard(shard, segment) => segments.push(((shard, segment), wanted)),
            }
        }

        let stops = || cancelled() || self.is_refused.load(Ordering::Relaxed);
        self.read_batches(batches, coverage, &stops)?;
        self.read_segments(segments, coverage, &stops)?;
        if stops() || !self.charge(0) { Err(ReadError::Cancelled) } else { Ok(()) }
    }

    fn read_batches(
        &self,
        wanted: Vec<(usize, Vec<WantedRow>)>,
        coverage: &mut Coverage,
        stops: &dyn Fn() -> bool,
    ) -> Result<(), ReadError> {
        let batches = Vec::from_iter(wanted.iter().map(|(number, _)| *number));
        let wanted = BTreeMap::from_iter(wanted);
        let rows = wanted.iter().map(|(at, own)| (*at, own.iter().map(|(row, _)| *row).collect()));
        let read = BatchRead { batches, selection: Selection::At(rows.collect()), columns: None };
        let is_done = || stops() || self.slots.lock().unread == 0;
        let outcome =
            self.snapshot.read_batches(&read, &is_done, coverage, &mut |at, view, rows, _| {
                let mut reader = view.reader();
                for (row, (_, slot)) in rows.iter().zip(&wanted[&at]) {
                    let bytes = view.text_bytes(*row as usize);
                    if !self.wants(*slot) || (bytes > CHARGE_STEP_BYTES && !self.charge(bytes)) {
                        break;
                    }
                    self.put(*slot, reader.record(*row as usize));
                }
            });
        if stops() { outcome } else { Ok(()) }
    }

    fn read_segments(
        &self,
        places: Vec<((usize, u8), Vec<WantedRow>)>,
        coverage: &mut Coverage,
        stops: &dyn Fn() -> bool,
    ) -> Result<(), ReadError> {
        let (mut segments, mut wanted) = (Vec::new(), Vec::new());
        for (place, mut rows) in places {
            if self.wants(rows[0].1)
                && let Some(segment) = self.snapshot.segment_at(place, coverage)?
            {
                rows.sort_unstable();
                segments.push(segment);
                wanted.push(rows);
            }
        }

        // Other threads leave large pages to this one, so that only one is in memory at a time.
        let read_small = |job: usize, reader: &ShardReader| {
            let (mut large, keep) = (Vec::new(), wanted[job].len() <= KEPT_RECORDS_MAX);
            for (piece, rows) in pieces(reader, &wanted[job]) {
                if piece.is_large() {
                    large.push((piece, rows.to_vec()));
                } else {
                    self.read_rows(reader, rows, keep)?;
                }
            }
            Ok(large)
        };
        self.snapshot.read_segments(&segments, stops, coverage, &read_small, &mut |job, large| {
            large.into_iter().try_for_each(|(piece, mut rows)| {
                scan::guarded(&self.snapshot.cache, &segments[job].meta, &mut |reader| {
                    self.read_large(reader, &piece, &mut rows, stops)
                })
            })
        })
    }

    /// Reads rows of a large page of a shard, each time as many as may fill half of this page.
    fn read_large(
        &self,
        reader: &ShardReader,
        piece: &RowPiece,
        rows: &mut [WantedRow],
        stops: &dyn Fn() -> bool,
    ) -> Result<(), ShardError> {
        const READS_MAX: usize = 16;
        let row_bytes = piece.page_bytes.div_ceil(piece.page_rows);
        let at_once = self.snapshot.page_bytes_max / 2 / row_bytes;
        let at_once = at_once.max(piece.page_rows.div_ceil(READS_MAX));
        rows.sort_unstable_by_key(|(_, slot)| *slot);
        for next in rows.chunks_mut(at_once) {
            if stops() || !self.wants(next[0].1) || !self.charge(DECODING_COPIES * piece.page_bytes)
            {
                break;
            }
            next.sort_unstable();
            self.read_rows(reader, next, true)?;
        }
        Ok(())
    }

    /// Reads those of some ascending rows that may still be on the page.
    fn read_rows(
        &self,
        reader: &ShardReader,
        wanted: &[WantedRow],
        keep: bool,
    ) -> Result<(), ShardError> {
        let end = self.end();
        let rows = wanted.iter().filter(|(_, slot)| *slot < end).map(|(row, _)| *row);
        reader.records(&RowRanges::of_rows(rows.collect()), keep, &mut |row, record| {
            self.put(wanted[wanted.partition_point(|(other, _)| *other < row)].1, record);
        })
    }

    /// The slot from which on nothing has to be read.
    fn end(&self) -> usize {
        if self.is_refused.load(Ordering::Relaxed) { 0 } else { self.slots.lock().records.len() }
    }

    fn wants(&self, slot: usize) -> bool {
        slot < self.end()
    }

    fn put(&self, slot: usize, record: Record) {
        if self.is_refused.load(Ordering::Relaxed) {
            return;
        }
        let bytes = record.page_bytes();
        let mut slots = self.slots.lock();
        slots.put(slot, record, bytes, self.snapshot.page_bytes_max);
        if slots.bytes > slots.charged_bytes + CHARGE_STEP_BYTES {
            drop(slots);
            self.charge(0);
        }
    }

    /// Reserves the memory of the records, and so many bytes for the next read.
    fn charge(&self, reading_bytes: usize) -> bool {
        let mut slots = self.slots.lock();
        let (record_bytes, count) = (slots.bytes, slots.count.max(1));
        slots.charged_bytes = record_bytes;
        drop(slots);

        // A query that lacks memory begins again, so it asks early for all that it may need.
        let expected_bytes = (record_bytes / count).saturating_mul(self.hits);
        let expected_bytes = expected_bytes.min(self.snapshot.page_bytes_max).max(record_bytes);
        let charge = PageCharge::Records { record_bytes, expected_bytes, reading_bytes };
        let is_granted = self.snapshot.reserve(charge);
        self.is_refused.fetch_or(!is_granted, Ordering::Relaxed);
        is_granted
    }
}

/// The pieces of some ascending rows, each with its rows. That of the first hit comes first.
fn pieces<'w>(reader: &ShardReader, wanted: &'w [WantedRow]) -> Vec<(RowPiece, &'w [WantedRow])> {
    let rows = RowRanges::of_rows(wanted.iter().map(|(row, _)| *row).collect());
    let with_rows = |piece: RowPiece| {
        let ranges = piece.rows.ranges();
        let place = |row: u32| wanted.partition_point(|(other, _)| *other < row);
        let own = &wanted[place(ranges[0].start)..place(ranges[ranges.len() - 1].end)];
        (piece, own)
    };
    let mut pieces = Vec::from_iter(reader.pieces(&rows).into_iter().map(with_rows));
    pieces.sort_by_cached_key(|(_, own)| own.iter().map(|(_, slot)| *slot).min());
    pieces
}
